// Routes live in the URL's fragment, as in #/topics/orders/messages?key=order-42. The node then serves one page, under any path prefix.
import { Store } from './store'

export type Params = Record<string, string | number | undefined>

function decode(segment: string) {
  try {
    return decodeURIComponent(segment)
  } catch {
    return segment // somebody typed a name such as %DLQ%billing without escaping it
  }
}

function parse() {
  const [path = '', ...query] = location.hash.slice(1).split('?')
  return { path: path.split('/').filter(Boolean).map(decode), params: new URLSearchParams(query.join('?')) }
}

export const route = new Store(parse())
addEventListener('hashchange', () => route.set(parse()))

/** href always starts with "#/", so no stored name can turn a link into another site's. */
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

/** setParams changes filters of the current page, without an entry in the browser's history. */
export function setParams(params: Params) {
  history.replaceState(null, '', href(route.value.path, { ...Object.fromEntries(route.value.params), ...params }))
  route.set(parse())
}
