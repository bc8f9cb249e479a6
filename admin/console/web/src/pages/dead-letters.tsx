import { useState } from 'preact/hooks'
import { can } from '../access'
import { api, call, type Schema } from '../api/client'
import { useQuery, useSubmit } from '../api/hooks'
import { cli } from '../command'
import { number } from '../format'
import { t } from '../i18n'
import { href } from '../router'
import { Action, ActionButton } from '../ui/action'
import { DialogButton } from '../ui/dialog'
import { Input } from '../ui/form'
import { Card, Page } from '../ui/layout'
import { List, listParams } from '../ui/list'
import { Failure, Loaded, NoneVisible } from '../ui/status'
import type { Column } from '../ui/table'
import { toast } from '../ui/toast'
import { Time, TopicLink } from '../ui/values'
import { MessageBrowser, messageColumns } from './messages/browser'
import { selection } from './messages/search'

type Message = Schema['Message']

const NoDeadLetters = () => (
  <NoneVisible
    title={t('No dead letters')}
    hint={t('A message moves to the dead-letter queue when its group reaches the retry limit.')}
    command={cli('dlq list')}
  />
)

export function DeadLetterGroupsPage() {
  const query = listParams(['name', 'messages', 'retries', 'last'])
  const groups = useQuery((signal) => call(api.GET('/dlq', { params: { query }, signal })), [query])
  return (
    <Page title={t('Retries and dead letters')}>
      <List
        query={groups}
        rowKey={(row) => row.group}
        empty={<NoDeadLetters />}
        columns={[
          { label: t('Group'), kind: 'name', sort: 'name', cell: ({ group }) => <a href={href(['dlq', group])}>{group}</a> },
          {
            label: t('Pending retries'),
            kind: 'number',
            sort: 'retries',
            cell: ({ retries, retryTopic }) =>
              retries && retryTopic ? <a href={href(['delayed'], { topic: retryTopic })}>{number(retries)}</a> : number(retries),
          },
          { label: t('Dead letters'), kind: 'number', sort: 'messages', cell: (row) => number(row.messages) },
          { label: t('Latest dead letter'), kind: 'number', sort: 'last', cell: ({ last }) => (last ? <Time at={last} /> : '') },
        ]}
        actions={(row) => row.messages > 0 && <QueueActions {...row} />}
      />
    </Page>
  )
}

export function useDeadLetters(group: string) {
  const query = useQuery((signal) => call(api.GET('/dlq', { params: { query: { search: group, limit: 1000 } }, signal })))
  return { query, row: query.data?.items.find((row) => row.group === group) }
}

const locationOf = ({ broker, partition, offset }: Message) => `${broker}/${partition}@${offset}`

/** Keeps the redrive request below the node's limit on request bodies. */
const maxSelected = 5000

/** findAll returns the locations of the messages on all pages of the current search. */
async function findAll(topic: string) {
  const { offset, ...criteria } = selection()
  const found: string[] = []
  let start: object = offset !== undefined ? { offset } : criteria.key || criteria.id ? {} : { from: 'earliest' }
  while (found.length < maxSelected) {
    const query = { ...criteria, ...start, limit: 1000, maxBodyBytes: 0 }
    const page = await call(api.GET('/topics/{topic}/messages', { params: { path: { topic }, query } }))
    found.push(...page.messages.map(locationOf))
    if (!page.more) return found
    start = { after: page.next }
  }
  toast(t('Only the oldest {n} messages are selected.', { n: number(maxSelected) }))
  return found.slice(0, maxSelected)
}

export function DeadLettersPage({ group }: { group: string }) {
  const [selected, setSelected] = useState<string[]>([])
  const { query, row } = useDeadLetters(group)
  const topic = row?.messages ? row.topic : undefined
  const selectAll = useSubmit(async () => setSelected(await findAll(topic ?? '')))

  function checkbox(message: Message) {
    const location = locationOf(message)
    const checked = selected.includes(location)
    return (
      <input
        type="checkbox"
        aria-label={location}
        checked={checked}
        onChange={() => setSelected(checked ? selected.filter((other) => other !== location) : [...selected, location])}
      />
    )
  }

  const tools = (
    <>
      <button aria-busy={selectAll.busy} onClick={selectAll.onSubmit}>
        {t('Select all')}
      </button>
      {selected.length > 0 && <button onClick={() => setSelected([])}>{t('Clear selection')}</button>}
    </>
  )
  const { offset, stored, key, value } = messageColumns(topic ?? '', false)
  const columns: Column<Message>[] = [
    { label: t('Select'), cell: checkbox },
    offset,
    stored,
    key,
    { label: t('Origin'), cell: origin },
    { label: t('Attempts'), kind: 'number', cell: (message) => message.reconsumeTimes },
    value,
  ]
  const buttons = row && topic && (
    <>
      {selected.length > 0 && (
        <DialogButton label={t('Redrive selected ({n})', { n: selected.length })} kind="primary">
          <Redrive group={group} locations={selected} done={() => setSelected([])} />
        </DialogButton>
      )}
      <QueueActions {...row} />
    </>
  )
  return (
    <Page title={group} parent={<a href={href(['dlq'])}>{t('Retries and dead letters')}</a>} actions={buttons}>
      <Failure error={selectAll.error} />
      <Loaded query={query}>
        {() =>
          topic ? (
            <MessageBrowser topic={topic} columns={columns} tools={tools} />
          ) : (
            <Card>
              <NoDeadLetters />
            </Card>
          )
        }
      </Loaded>
    </Page>
  )
}

function origin({ properties }: Message) {
  const topic = properties.DLQ_ORIGIN_TOPIC ?? properties.RETRY_TOPIC
  return topic && <TopicLink topic={topic} />
}

function QueueActions({ group, ...queue }: Schema['DeadLetterRow']) {
  if (!can('delete', queue)) return null // both actions delete the messages
  return (
    <>
      <DialogButton label={t('Redrive all')}>
        <Redrive group={group} />
      </DialogButton>
      <ActionButton
        label={t('Purge')}
        title={t('Purge {name}', { name: group })}
        hint={t('All dead letters of the group will be permanently deleted.')}
        danger
        confirm={group}
        command={cli('dlq purge', [group])}
        run={() => call(api.POST('/dlq/purge', { params: { query: { group } } }))}
      />
    </>
  )
}

function Redrive({ group, locations, done }: { group: string; locations?: string[]; done?: () => void }) {
  const [to, setTo] = useState('')
  return (
    <Action
      title={t('Redrive dead letters of {group}', { group })}
      label={t('Redrive')}
      command={cli('dlq resend', [group, ...(locations ?? [])], { to })}
      run={() => call(api.POST('/dlq/resend', { params: { query: { group } }, body: { places: locations, to: to || undefined } }))}
      done={({ resent }) => {
        toast(t('Messages resent: {n}.', { n: number(resent) }))
        done?.()
      }}
    >
      <p>
        {locations
          ? t('The selected messages will be resent. They also remain in the dead-letter queue.')
          : t('All messages will be resent and then deleted from the dead-letter queue.')}
      </p>
      <Input
        label={t('Topic')}
        hint={t('Leave empty to deliver to this group only. With a topic, all of its groups receive the messages.')}
        value={to}
        onChange={setTo}
      />
    </Action>
  )
}
