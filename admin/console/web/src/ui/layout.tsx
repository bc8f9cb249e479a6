import type { ComponentChildren as Children } from 'preact'
import { useEffect } from 'preact/hooks'
import { showControls } from '../bidi'
import { t } from '../i18n'
import { href } from '../router'

interface PageProps {
  title: string
  /** The link to the parent list page. */
  parent?: Children
  /** A line below the title. */
  note?: Children
  actions?: Children
  children: Children
}

export function Page({ title, parent, note, actions, children }: PageProps) {
  useEffect(() => void (document.title = `${showControls(title)} · duolog`), [title])
  return (
    <>
      <header class="spread">
        <div>
          {parent}
          <h1>{title}</h1>
          {note && <small>{note}</small>}
        </div>
        <div class="row">{actions}</div>
      </header>
      {children}
    </>
  )
}

export function Card({ title, actions, children }: { title?: string; actions?: Children; children: Children }) {
  return (
    <section class="card" aria-label={title}>
      {title && (
        <header class="spread">
          <h2>{title}</h2>
          <div class="row">{actions}</div>
        </header>
      )}
      {children}
    </section>
  )
}

export function Tabs({ base, current, tabs }: { base: string[]; current: string; tabs: Record<string, string> }) {
  return (
    <nav class="tabs" aria-label={t('Sections')}>
      {Object.entries(tabs).map(([name, label]) => (
        <a key={name} href={href([...base, name])} aria-current={name === current && 'page'}>
          {label}
        </a>
      ))}
    </nav>
  )
}

/** A Stat displays one statistic. Stats are grouped in an element with the class "stats". */
export function Stat({ label, to, children }: { label: string; to?: string; children: Children }) {
  const content = (
    <>
      <small>{label}</small>
      <strong>{children}</strong>
    </>
  )
  return to ? (
    <a class="stat" href={to}>
      {content}
    </a>
  ) : (
    <div class="stat">{content}</div>
  )
}

/** Details lists names and values, and omits undefined values. */
export function Details({ entries }: { entries: [string, Children][] }) {
  return (
    <dl class="details">
      {entries.map(
        ([name, value], i) =>
          value !== undefined && (
            <div key={i}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ),
      )}
    </dl>
  )
}
