import type { ComponentChildren } from 'preact'
import { useErrorBoundary, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { can } from '../access'
import { api, call, session, type Schema } from '../api/client'
import { useQuery } from '../api/hooks'
import { t } from '../i18n'
import { language } from '../preferences'
import { route } from '../router'
import { useStore } from '../store'
import { closeDialog, DialogOutlet } from '../ui/dialog'
import { Page } from '../ui/layout'
import { Failure, Loaded, NoAccess, NoSuchPage } from '../ui/status'
import { ToastOutlet } from '../ui/toast'
import { Login } from './login'
import { allSections, isAllowed, sections } from './sections'
import { Brand, Preferences, Sidebar } from './sidebar'

/** App re-renders the whole tree when the route, language or session changes, so pages read those without hooks. */
export function App() {
  useStore(language)
  useStore(route)
  const current = useStore(session)
  const [anonymous, setAnonymous] = useState(false)
  // A node with ACLs may accept anonymous requests, but it usually authorizes few of them.
  const loginOptional = current && !current.loginRequired
  if (current && (current.loggedIn || (loginOptional && (anonymous || can('describe', current)))))
    return <Shell key={current.principal} current={current} />
  return (
    <main class="login">
      <div class="card stack padded">
        <h1>
          <Brand />
        </h1>
        {current ? <Login /> : <Connecting />}
        {loginOptional && <button onClick={() => setAnonymous(true)}>{t('Continue without logging in')}</button>}
      </div>
      <Preferences />
    </main>
  )
}

function Connecting() {
  const query = useQuery(async (signal) => session.set(await call(api.GET('/session', { signal }))))
  return <Loaded query={query}>{() => null}</Loaded>
}

function Shell({ current }: { current: Schema['Session'] }) {
  const [name = sections()[0]!.name, ...path] = route.value.path
  const main = useRef<HTMLElement>(null)
  const focusPage = () => main.current?.focus({ preventScroll: true })
  useLayoutEffect(() => {
    scrollTo(0, 0)
    focusPage()
  }, [name, path[0]])
  useLayoutEffect(() => closeDialog, []) // do not show this user's dialog to the next user

  // ACLs can change, and the session can expire.
  useQuery(async (signal) => {
    const latest = await call(api.GET('/session', { signal }))
    if (!signal.aborted && JSON.stringify(latest) !== JSON.stringify(session.value)) session.set(latest)
  })

  const section = allSections().find((each) => each.name === name)
  return (
    <>
      <div class="shell">
        <button class="skip visually-hidden" onClick={focusPage}>
          {t('Skip to content')}
        </button>
        <Sidebar active={name} current={current} />
        <main ref={main} tabIndex={-1} class="stack">
          <ErrorBoundary key={`${name}/${path[0]}`}>
            {section && isAllowed(section) ? (
              section.page(path)
            ) : (
              <Page title={section?.label ?? t('Unknown page')}>
                {section ? <NoAccess hint={t('This page requires a permission on the cluster.')} /> : <NoSuchPage />}
              </Page>
            )}
          </ErrorBoundary>
        </main>
      </div>
      <DialogOutlet />
      <ToastOutlet />
    </>
  )
}

/** ErrorBoundary keeps the other pages usable when one page throws. */
function ErrorBoundary({ children }: { children: ComponentChildren }) {
  const error = useErrorBoundary((cause) => reportError(cause))[0] as Error | undefined
  return error ? <Failure error={error} /> : <>{children}</>
}
