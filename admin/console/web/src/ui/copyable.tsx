import { useRef, useState } from 'preact/hooks'
import { t } from '../i18n'
import { IconButton } from './icon'

/** A line must not break between the hyphens of a flag. */
const flag = /(?<= )(--[a-z-]{2,20})/

/** Copyable shows a command line or other text with a copy button. */
export function Copyable({ text }: { text: string }) {
  const code = useRef<HTMLElement>(null)
  const [copied, setCopied] = useState('')
  function copy() {
    // navigator.clipboard is unavailable over plain HTTP, which many clusters use.
    getSelection()?.selectAllChildren(code.current!)
    if (document.execCommand('copy')) setCopied(text)
  }
  return (
    <div class="copyable">
      <code ref={code} tabIndex={0}>
        {text.split(flag).map((part, i) => (i % 2 ? <span class="flag">{part}</span> : part))}
      </code>
      <IconButton icon={copied === text ? 'check' : 'copy'} label={copied === text ? t('Copied') : t('Copy')} onClick={copy} />
    </div>
  )
}
