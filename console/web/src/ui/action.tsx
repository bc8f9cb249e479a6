import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { refresh, useSubmit } from '../api/hooks'
import { t } from '../i18n'
import { Copyable } from './copyable'
import { closeDialog, Dialog, DialogButton } from './dialog'
import { Input } from './form'
import { Failure } from './status'
import { toast } from './toast'

interface ActionProps<Result> {
  title: string
  /** The text of the button that carries it out. */
  label: string
  /** The command line that does the same. */
  command: string
  run: () => Promise<Result>
  /** done follows a success, after the dialog has closed. The default is a short confirmation. */
  done?: (result: Result) => void
  /** back leads to the step before this one. */
  back?: () => void
  danger?: boolean
  /** A name that must be typed first, where data is lost for good. */
  confirm?: string
  children?: ComponentChildren
}

/** Every change goes through an Action, so every change shows its command line and its error. */
export function Action<Result>({
  title,
  label,
  command,
  run,
  done = () => toast(t('Done.')),
  back,
  danger,
  confirm,
  children,
}: ActionProps<Result>) {
  const [typed, setTyped] = useState('')
  const open = useRef(true)
  useLayoutEffect(() => () => void (open.current = false), [])

  // Closing the dialog does not stop a request that is under way, so its outcome is still reported.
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
          <small>{t('The same on the command line')}</small>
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
            disabled={confirm !== undefined && typed !== confirm}
          >
            {label}
          </button>
        </div>
      </form>
    </Dialog>
  )
}

/** ActionButton is for a change that needs no input. Its hint tells the consequence. */
export function ActionButton<Result>({ hint, ...action }: ActionProps<Result> & { hint: string }) {
  return (
    <DialogButton label={action.label} kind={action.danger ? 'danger' : undefined}>
      <Action {...action}>
        <p>{hint}</p>
      </Action>
    </DialogButton>
  )
}
