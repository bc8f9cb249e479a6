import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { refresh, useSubmit } from '../api/hooks'
import { showControls } from '../bidi'
import { t } from '../i18n'
import { Copyable } from './copyable'
import { closeDialog, Dialog, DialogButton } from './dialog'
import { Input } from './form'
import { Failure } from './status'
import { toast } from './toast'

interface ActionProps<Result> {
  title: string
  /** The label of the submit button. */
  label: string
  /** The equivalent command line. */
  command: string
  run: () => Promise<Result>
  /** done is called on success, after the dialog closes. The default shows a short confirmation. */
  done?: (result: Result) => void
  /** back returns to the previous step. */
  back?: () => void
  danger?: boolean
  /** The input is not complete yet. */
  disabled?: boolean
  /** The name that the user must type to confirm an irreversible action. */
  confirm?: string
  children?: ComponentChildren
}

/** Action is the dialog for every write operation. It shows the equivalent command and any error. */
export function Action<Result>({
  title,
  label,
  command,
  run,
  done = () => toast(t('Done.')),
  back,
  danger,
  disabled,
  confirm,
  children,
}: ActionProps<Result>) {
  const [typed, setTyped] = useState('')
  const open = useRef(true)
  useLayoutEffect(() => () => void (open.current = false), [])

  // Closing the dialog does not cancel an in-flight request, so its result is still reported.
  const { busy, error, onSubmit } = useSubmit(async () => {
    try {
      const result = await run()
      if (open.current) closeDialog()
      done(result)
      refresh()
    } catch (failure) {
      if (open.current) throw failure
      toast(`${t('The request failed.')} ${(failure as Error).message}`)
    }
  })

  return (
    <Dialog title={title}>
      <form class="stack" onSubmit={onSubmit}>
        {children}
        {confirm && <Input label={t('Type {name} to confirm', { name: confirm })} value={typed} onChange={setTyped} />}
        <div class="field">
          <small>{t('Equivalent command')}</small>
          <Copyable text={command} />
        </div>
        <Failure error={error} />
        <div class="row end">
          <button type="button" onClick={back ?? closeDialog}>
            {back ? t('Back') : t('Cancel')}
          </button>
          <button
            type="submit"
            class={danger ? 'primary danger' : 'primary'}
            aria-busy={busy}
            disabled={disabled || (confirm !== undefined && showControls(typed) !== showControls(confirm))}
          >
            {label}
          </button>
        </div>
      </form>
    </Dialog>
  )
}

/** ActionButton opens an Action that needs no input. The hint describes the effect. */
export function ActionButton<Result>({ hint, ...action }: ActionProps<Result> & { hint: string }) {
  return (
    <DialogButton label={action.label} kind={action.danger ? 'danger' : undefined}>
      <Action {...action}>
        <p>{hint}</p>
      </Action>
    </DialogButton>
  )
}
