import { can, canOnCluster } from '../access'
import { api, call, type Schema } from '../api/client'
import { useQuery, type Query } from '../api/hooks'
import { cli } from '../command'
import { bytes, dateTime, day, duration, hour, minute, number, sum } from '../format'
import { t } from '../i18n'
import { param, setParams } from '../router'
import { ActionButton } from '../ui/action'
import { Chart } from '../ui/charts'
import { Input, Segments, useSearchForm } from '../ui/form'
import { Card, Page } from '../ui/layout'
import { NoMatch } from '../ui/list'
import { Loaded, NoneVisible, Notice, UnresponsiveNodes } from '../ui/status'
import { Table } from '../ui/table'
import { Time, TopicLink, TraceLink } from '../ui/values'

const spans = [10 * minute, hour, day, 7 * day, 40 * day]
const maxListed = 200

export function DelayedPage() {
  const topic = param('topic') || undefined
  const query = { topic, key: param('key') || undefined, limit: maxListed }
  const list = useQuery((signal) => call(api.GET('/delayed', { params: { query }, signal })), [query], { poll: !query.key })
  return (
    <Page title={t('Delayed messages')} actions={topic && <DeliverAll topic={topic} />}>
      {list.data && list.data.pending > 0 && <DueChart topic={topic} lastDue={list.data.delayed.at(-1)?.due} />}
      <Pending topic={topic} list={list} />
    </Page>
  )
}

/** By default, the chart uses the shortest period that covers the listed messages. */
function DueChart({ topic, lastDue = 0 }: { topic?: string; lastDue?: number }) {
  const fitting = spans.find((span) => Date.now() + span > lastDue) ?? Math.max(...spans)
  const query = { topic, spanMs: spans.find((span) => String(span) === param('span')) ?? fitting }
  const due = useQuery((signal) => call(api.GET('/delayed/due', { params: { query }, signal })), [query])
  const options = Object.fromEntries(spans.map((span) => [span, duration(span)]))
  return (
    <Card
      title={t('Messages by due time')}
      actions={<Segments label={t('Period')} options={options} value={String(query.spanMs)} onChange={(span) => setParams({ span })} />}
    >
      <Loaded query={due}>
        {({ from, stepMs, counts, partial, silent }) => (
          <>
            <UnresponsiveNodes nodes={silent} />
            {partial && <Notice tone="warn">{t('The count reached the scan limit. More messages are due than the chart shows.')}</Notice>}
            <Chart
              kind="bars"
              label={t('Messages by due time')}
              series={[{ name: t('Due in this period'), tone: 'accent', values: counts }]}
              format={number}
              summary={sum}
              times={counts.map((_, i) => dateTime(from + i * stepMs).slice(query.spanMs < day ? 11 : 5, 16))}
            />
          </>
        )}
      </Loaded>
    </Card>
  )
}

function Pending({ topic, list }: { topic?: string; list: Query<{ pending: number; delayed: Schema['Delayed'][] }> }) {
  const { bind, onSubmit } = useSearchForm(['topic', 'key'])
  const empty = (
    <NoneVisible
      title={t('No delayed messages')}
      hint={t('Both Kafka and RocketMQ clients can send delayed messages.')}
      command={cli('produce', [topic ?? 'reminders', 'call Ann'], { delay: '10m' })}
    />
  )
  return (
    <Card>
      <form class="filters" role="search" onSubmit={onSubmit}>
        <Input label={t('Topic')} placeholder={t('All')} {...bind('topic')} />
        <Input label={t('Key')} {...bind('key')} />
        <button>{t('Search')}</button>
      </form>
      <Loaded query={list}>
        {({ pending, delayed }) => (
          <>
            {pending > 0 && (
              <div class="toolbar">
                <small>
                  {canOnCluster('describe')
                    ? t('Pending in all topics: {pending}.', { pending: number(pending) })
                    : t('Pending in your topics: {pending}.', { pending: number(pending) })}{' '}
                  {t('The list shows up to {limit} messages, earliest due time first.', { limit: maxListed })}
                </small>
              </div>
            )}
            <Table
              rows={delayed}
              size={20}
              rowKey={(message) => message.handle}
              empty={param('key') ? <NoMatch /> : empty}
              columns={[
                { label: t('Key'), kind: 'name', cell: (message) => <TraceLink {...message} /> },
                { label: t('Topic'), kind: 'name', cell: (message) => <TopicLink topic={message.topic} /> },
                { label: t('Due at'), cell: (message) => <Time at={message.due} /> },
                { label: t('Time left'), kind: 'number', cell: (message) => duration(message.due - Date.now()) },
                { label: t('Messages'), kind: 'number', cell: (message) => number(message.records) },
                { label: t('Size'), kind: 'number', cell: (message) => bytes(message.bytes) },
              ]}
              actions={(message) => <DelayedActions {...message} />}
            />
          </>
        )}
      </Loaded>
    </Card>
  )
}

function DelayedActions({ handle, ...message }: Schema['Delayed']) {
  const body = { handles: [handle] }
  return (
    <>
      {can('alter', message) && (
        <ActionButton
          label={t('Deliver now')}
          title={t('Deliver now')}
          hint={t('The message will be delivered immediately instead of at its due time.')}
          command={cli('delay flush', [], { handle })}
          run={() => call(api.POST('/delayed/deliver', { body }))}
        />
      )}
      {can('write', message) && (
        <ActionButton
          label={t('Recall')}
          title={t('Recall')}
          hint={t('The message will never be delivered.')}
          danger
          command={cli('delay recall', [handle])}
          run={() => call(api.POST('/delayed/recall', { body }))}
        />
      )}
    </>
  )
}

function DeliverAll({ topic }: { topic: string }) {
  const details = useQuery((signal) => call(api.GET('/topics/{topic}', { params: { path: { topic } }, signal })), [topic], { poll: false })
  if (!can('alter', details.data)) return null
  return (
    <ActionButton
      label={t('Deliver all now')}
      title={t('Deliver all now')}
      hint={t('All delayed messages of {topic} will be delivered immediately, regardless of key.', { topic })}
      danger
      confirm={topic}
      command={cli('delay flush', [topic])}
      run={() => call(api.POST('/delayed/deliver', { body: { topic } }))}
    />
  )
}
