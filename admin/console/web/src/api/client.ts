import createClient from 'openapi-fetch'
import { t } from '../i18n'
import { Store } from '../store'
import { rememberNames } from './names'
import type { components, paths } from './schema'

export type Schema = components['schemas']

/** Must exceed the console's longest long poll. */
export const requestTimeoutMs = 60_000

export const apiUrl = new URL('api/v1', location.origin + location.pathname).href

export const api = createClient<paths>({
  baseUrl: apiUrl,
  fetch: (request) => fetch(request, { signal: AbortSignal.any([request.signal, AbortSignal.timeout(requestTimeoutMs)]) }),
})

/** The session is undefined until the node's first response. */
export const session = new Store<Schema['Session'] | undefined>(undefined)

export class ApiError extends Error {
  constructor(
    readonly code: Schema['Error']['code'] | 'unreachable',
    message: string,
  ) {
    super(message)
  }
}

export const isTemporary = (error: Error) => error instanceof ApiError && (error.code === 'unreachable' || error.code === 'unavailable')

/** call returns the response body of a request, or throws an ApiError. */
export async function call<T>(request: Promise<{ data?: T; error?: Schema['Error']; response: Response }>): Promise<T> {
  const { data, error, response } = await request.catch(() => {
    throw new ApiError('unreachable', t('Check that the node is running, or open the console of another node.'))
  })
  rememberNames(data)
  if (response.ok) return data as T
  if (error?.code === 'login_required' && session.value) session.set({ ...session.value, loggedIn: false, loginRequired: true })
  // A reverse proxy may respond with its own error page.
  throw new ApiError(error?.code ?? 'unavailable', error?.message ?? `HTTP ${response.status}`)
}
