import { Fragment, type ComponentChildren, type VNode } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { t } from '../i18n'
import { Store, useStore } from '../store'
import { IconButton } from './icon'

// The open dialog is rendered outside the page, so that a page refresh never changes the dialog's target.
const current = new Store<VNode | null>(null)
let opened = 0

export const openDialog = (dialog: VNode) => current.set(<Fragment key={++opened}>{dialog}</Fragment>)
export const closeDialog = () => current.set(null)
export const DialogOutlet = () => useStore(current)

addEventListener('hashchange', closeDialog)

export function Dialog({ title, kind, children }: { title: string; kind?: 'drawer'; children: ComponentChildren }) {
  const ref = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => {
    const dialog = ref.current!
    dialog.showModal()
    if (kind !== 'drawer') dialog.querySelector<HTMLElement>('input, select, textarea')?.focus()
    return () => dialog.close() // returns focus to the button that opened the dialog
  }, [])
  return (
    <dialog ref={ref} class={kind} aria-label={title} onCancel={closeDialog}>
      <div class="spread">
        <h2>{title}</h2>
        <IconButton icon="close" label={t('Close')} onClick={closeDialog} />
      </div>
      {children}
    </dialog>
  )
}

/** DialogButton opens its child as a dialog. */
export function DialogButton({ label, kind, children }: { label: string; kind?: 'primary' | 'danger'; children: VNode }) {
  return (
    <button type="button" class={kind} aria-haspopup="dialog" onClick={() => openDialog(children)}>
      {label}
    </button>
  )
}
