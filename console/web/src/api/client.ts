import createClient from 'openapi-fetch'
import { t } from '../i18n'
import { Store } from '../store'
import type { components, paths } from './schema'

export type Schema = components['schemas']

/** Longer than the longest poll that the console asks for. */
const requestTimeoutMs = 60_000

export const apiUrl = new URL('api/v1', location.origin + location.pathname).href

export const api = createClient<paths>({
  baseUrl: apiUrl,
  fetch: (request) => fetch(request, { signal: AbortSignal.any([request.signal, AbortSignal.timeout(requestTimeoutMs)]) }),
})

/** The session is undefined until the node has first answered. */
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

/** call returns the answer of a request, or throws an ApiError. */
export async function call<T>(request: Promise<{ data?: T; error?: Schema['Error']; response: Response }>): Promise<T> {
  const { data, error, response } = await request.catch(() => {
    throw new ApiError('unreachable', t('Check that the node runs, or open the console of another node.'))
  })
  if (response.ok) return data as T
  if (error?.code === 'login_required' && session.value) session.set({ ...session.value, loggedIn: false, loginRequired: true })
  // A proxy in front of the node may answer with a page of its own.
  throw new ApiError(error?.code ?? 'unavailable', error?.message ?? `HTTP ${response.status}`)
}
