import type { ComponentChildren } from 'preact'
import { isRestricted } from '../access'
import { ApiError } from '../api/client'
import type { Query } from '../api/hooks'
import { t } from '../i18n'
import { Copyable } from './copyable'
import { Icon } from './icon'

export function Notice({ tone, children }: { tone: 'good' | 'warn' | 'bad'; children: ComponentChildren }) {
  return (
    <div class={`notice ${tone}`} role={tone === 'bad' ? 'alert' : 'status'}>
      <Icon name={tone === 'good' ? 'check' : 'alert'} />
      <div>{children}</div>
    </div>
  )
}

function headline(error: Error) {
  switch (error instanceof ApiError && error.code) {
    case 'unreachable':
      return t('The node is not responding.')
    case 'unavailable':
      return t('The cluster is temporarily unavailable.')
    case 'login_failed':
      return t('Authentication failed.')
    case 'forbidden':
      return t('Authorization denied.')
    case 'api_closed':
    case 'unknown_host':
      return t('The console is not enabled for this address.')
    case 'not_found':
      return t('Not found.')
    case 'invalid':
      return t('Invalid input.')
    default:
      return t('The request failed.')
  }
}

export function Failure({ error }: { error?: Error }) {
  return (
    error && (
      <Notice tone="bad">
        <strong>{headline(error)}</strong>
        <p>
          {error instanceof ApiError && error.code === 'login_failed' ? t('Check the username and password, or the token.') : error.message}
        </p>
      </Notice>
    )
  )
}

/** Loaded renders the result of a query. If a refresh fails, the last result remains below the error. */
export function Loaded<T>({ query, children }: { query: Query<T>; children: (data: T) => ComponentChildren }) {
  if (query.error instanceof ApiError && query.error.code === 'forbidden')
    return (
      <div class="loaded" aria-busy={query.loading}>
        <NoAccess hint={query.error.message} />
      </div>
    )
  return (
    <div class="loaded" aria-busy={query.loading}>
      <Failure error={query.error} />
      {query.data !== undefined ? children(query.data) : !query.error && <p class="empty muted">{t('Loading…')}</p>}
    </div>
  )
}

export function Empty({ title, hint, command }: { title: string; hint?: string; command?: string }) {
  return (
    <div class="empty">
      <Icon name="empty" />
      <strong>{title}</strong>
      {hint && <p class="muted">{hint}</p>}
      {command && <Copyable text={command} />}
    </div>
  )
}

export function NoAccess({ hint }: { hint: string }) {
  return (
    <div class="empty">
      <Icon name="lock" />
      <strong>{t('You are not authorized to view this')}</strong>
      <p class="muted">{hint}</p>
    </div>
  )
}

/** NoneVisible is Empty for a list that ACLs filter. It does not tell a restricted user that nothing exists. */
export function NoneVisible(empty: Parameters<typeof Empty>[0]) {
  if (!isRestricted()) return <Empty {...empty} />
  return <Empty title={t('Nothing to show for your user')} hint={t('This list omits the resources that you are not authorized to view.')} />
}

export const NoSuchPage = () => <Empty title={t('Page not found')} />

export function UnresponsiveNodes({ nodes }: { nodes: number[] }) {
  return (
    nodes.length > 0 && (
      <Notice tone="warn">{t('Statistics are incomplete. These nodes did not respond: {nodes}.', { nodes: nodes.join(', ') })}</Notice>
    )
  )
}
