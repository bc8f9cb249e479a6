// The settings of a node, a topic or a group.
import { useState } from 'preact/hooks'
import type { Schema } from '../api/client'
import type { Query } from '../api/hooks'
import { t } from '../i18n'
import { param, setParams } from '../router'
import { Action, ActionButton } from './action'
import { DialogButton } from './dialog'
import { Input } from './form'
import { Card } from './layout'
import { CheckboxFilter, NoMatch, SearchFilter } from './list'
import { Loaded } from './status'
import { Table } from './table'
import { Badge } from './values'

type Config = Schema['Config'] & { section?: string }

export interface ConfigChange {
  set?: Record<string, string>
  unset?: string[]
}

interface Target {
  command: (change: ConfigChange) => string
  apply: (change: ConfigChange) => Promise<unknown>
  /** The config source that apply writes to. Only values from this source can be reset. */
  source: string
}

function sourceName(source: string) {
  const names: Record<string, string> = {
    default: t('Default'),
    topic: t('Topic'),
    group: t('Group'),
    node: t('Static config'),
    'node, while it runs': t('This node'),
    'all nodes': t('All nodes'),
  }
  return names[source] ?? source
}

interface ConfigsProps extends Target {
  query: Query<Config[]>
  editable: boolean
  /** The titles of the sections, in order. Without a filter, one section is shown at a time. */
  sections?: Record<string, string>
}

export function Configs({ query, sections, ...table }: ConfigsProps) {
  const filtered = param('search') !== '' || param('changed') !== ''
  const matches = (config: Config) =>
    config.name.toLowerCase().includes(param('search').toLowerCase()) && (!param('changed') || config.source !== 'default')

  function bySection(configs: Config[], titles: Record<string, string>) {
    const all = [...new Set([...Object.keys(titles), ...configs.map((config) => config.section ?? '')])]
      .map((name) => ({ name, title: titles[name] ?? (name || t('Other')), rows: configs.filter((config) => config.section === name) }))
      .filter(({ rows }) => rows.length > 0)
    const current = all.find(({ title, name }) => (name || title) === param('section')) ?? all[0]
    if (!current) return <NoMatch />
    return (
      <>
        {!filtered && (
          <nav class="chips" aria-label={t('Sections')}>
            {all.map(({ name, title }) => (
              <button key={name} aria-pressed={name === current.name} onClick={() => setParams({ section: name || title })}>
                {title}
              </button>
            ))}
          </nav>
        )}
        {(filtered ? all : [current]).map(({ name, title, rows }) => (
          <section key={name} aria-label={title}>
            <h2 class="toolbar">{title}</h2>
            <ConfigTable rows={rows} size={rows.length} {...table} />
          </section>
        ))}
      </>
    )
  }

  return (
    <Card>
      <header class="row">
        <SearchFilter />
        <CheckboxFilter name="changed" label={t('Hide defaults')} />
      </header>
      <Loaded query={query}>
        {(configs) =>
          sections ? bySection(configs.filter(matches), sections) : <ConfigTable rows={configs.filter(matches)} size={25} {...table} />
        }
      </Loaded>
    </Card>
  )
}

function ConfigTable({ rows, size, editable, ...target }: Target & { rows: Config[]; size: number; editable: boolean }) {
  return (
    <div class="configs">
      <Table
        rows={rows}
        size={size}
        rowKey={(config) => config.name}
        empty={<NoMatch />}
        columns={[
          { label: t('Name'), kind: 'name', cell: (config) => <ConfigName {...config} /> },
          {
            label: t('Value'),
            kind: 'name',
            cell: ({ value }) => (value === null ? <Badge>{t('Hidden')}</Badge> : value && <code>{breakAfterCommas(value)}</code>),
          },
          {
            label: t('Source'),
            cell: ({ source }) => <Badge tone={source === 'default' ? 'neutral' : 'accent'}>{sourceName(source)}</Badge>,
          },
        ]}
        actions={
          editable && ((config) => (config.readOnly ? <small>{t('Read-only')}</small> : <ConfigActions config={config} {...target} />))
        }
      />
    </div>
  )
}

const breakAfterCommas = (list: string) => list.split(/(?<=,)/).flatMap((item) => [item, <wbr />])

function ConfigName({ name, documentation }: Config) {
  if (!documentation) return name
  return (
    <details>
      <summary>{name}</summary>
      <small lang="en">{documentation}</small>
    </details>
  )
}

function ConfigActions({ config, ...target }: Target & { config: Config }) {
  const reset = { unset: [config.name] }
  return (
    <>
      {config.source === target.source && (
        <ActionButton
          label={t('Reset')}
          title={config.name}
          hint={t('The override will be removed, and the inherited value will apply.')}
          command={target.command(reset)}
          run={() => target.apply(reset)}
        />
      )}
      <DialogButton label={t('Edit')}>
        <EditConfig config={config} {...target} />
      </DialogButton>
    </>
  )
}

function EditConfig({ config, command, apply }: Target & { config: Config }) {
  const [value, setValue] = useState(config.value ?? '')
  const change = { set: { [config.name]: value } }
  return (
    <Action title={config.name} label={t('Save')} command={command(change)} run={() => apply(change)}>
      {config.documentation && (
        <p class="muted" lang="en">
          {config.documentation}
        </p>
      )}
      <Input
        label={t('Value')}
        hint={config.default ? t('The default is {value}.', { value: config.default }) : undefined}
        value={value}
        onChange={setValue}
      />
    </Action>
  )
}
