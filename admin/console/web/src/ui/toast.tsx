import { Store, useStore } from '../store'

const visibleMs = 5000
const message = new Store('')
let timer: number | undefined

export function toast(text: string) {
  message.set(text)
  clearTimeout(timer)
  timer = window.setTimeout(() => message.set(''), visibleMs)
}

export function ToastOutlet() {
  const text = useStore(message)
  return <div role="status">{text && <p class="toast">{text}</p>}</div>
}
