// Routes are in the URL fragment, as in #/topics/orders/messages?key=order-42, so the node serves one page under any path prefix.
import { Store } from './store'

export type Params = Record<string, string | number | undefined>

function decode(segment: string) {
  try {
    return decodeURIComponent(segment)
  } catch {
    return segment // an unescaped name, such as %DLQ%billing
  }
}

function parse() {
  const [path = '', ...query] = location.hash.slice(1).split('?')
  return { path: path.split('/').filter(Boolean).map(decode), params: new URLSearchParams(query.join('?')) }
}

export const route = new Store(parse())
addEventListener('hashchange', () => route.set(parse()))

/** href always starts with "#/", so a stored name cannot produce a link to another site. */
export function href(path: string[], params: Params = {}) {
  const query = new URLSearchParams()
  for (const [name, value] of Object.entries(params)) {
    if (value !== undefined && value !== '') query.set(name, String(value))
  }
  return `#/${path.map(encodeURIComponent).join('/')}${query.size ? `?${query}` : ''}`
}

export function navigate(path: string[], params?: Params) {
  history.pushState(null, '', href(path, params))
  route.set(parse())
}

export const param = (name: string) => route.value.params.get(name) ?? ''

/** setParams updates the filters of the current page without adding a browser history entry. */
export function setParams(params: Params) {
  history.replaceState(null, '', href(route.value.path, { ...Object.fromEntries(route.value.params), ...params }))
  route.set(parse())
}
