// Bidirectional control characters are invisible and reorder the text around them, so "a\u202Egpj.exe" would look like "aexe.jpg".
import { options } from 'preact'

export const showControls = (text: string) =>
  text.replace(/\p{Bidi_Control}/gu, (char) => `<U+${char.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}>`)

/** showControlsEverywhere applies showControls to every rendered text node, so that no page can forget it. */
export function showControlsEverywhere() {
  const next = options.vnode?.bind(options)
  options.vnode = (vnode) => {
    const node = vnode as { props: unknown }
    if (typeof node.props === 'string') node.props = showControls(node.props)
    next?.(vnode)
  }
}
