import { isRestricted } from '../access'
import { api, call, type Schema } from '../api/client'
import { topicName } from '../api/names'
import { useQuery } from '../api/hooks'
import { cli } from '../command'
import { dateTime, duration, number } from '../format'
import { t } from '../i18n'
import { href, param } from '../router'
import { Input, useSearchForm } from '../ui/form'
import { Card, Details, Page } from '../ui/layout'
import { Empty, Loaded, Notice } from '../ui/status'
import { Badge, GroupLink, type Tone } from '../ui/values'
import { Value } from './messages/value'
import { Source } from './messages/message'
import { messagePath } from './messages/location'

const limit = 20

export function TracePage() {
  const { bind, onSubmit } = useSearchForm(['key', 'topic'])
  return (
    <Page title={t('Trace')}>
      <form class="card padded filters" role="search" onSubmit={onSubmit}>
        <Input label={t('Key or message ID')} required {...bind('key')} />
        <Input label={t('Topic')} placeholder={t('All')} {...bind('topic')} />
        <button class="primary">{t('Search')}</button>
      </form>
      {param('key') ? (
        <Traces />
      ) : (
        <Card>
          <Empty
            title={t('Trace a message')}
            hint={t('See when a message was stored, retried or dead-lettered, and which groups have consumed it.')}
            command={cli('trace', ['order-42'])}
          />
        </Card>
      )}
    </Page>
  )
}

function Traces() {
  const query = { key: param('key'), topic: param('topic') || undefined, limit }
  const result = useQuery((signal) => call(api.GET('/trace', { params: { query }, signal })), [query], { poll: false })
  return (
    <Loaded query={result}>
      {(traces) => (
        <>
          {traces.length === 0 && (
            <Card>
              <Empty
                title={isRestricted() ? t('No message in your topics has this key or ID') : t('No message has this key or ID')}
                hint={t('The key must match exactly. Retention may have deleted the message.')}
              />
            </Card>
          )}
          {traces.length === limit && <Notice tone="warn">{t('Only the latest {limit} messages are shown.', { limit })}</Notice>}
          {traces.map((trace, i) => (
            <Trace key={`${i}/${trace.message?.offsetMsgId}`} {...trace} />
          ))}
        </>
      )}
    </Loaded>
  )
}

function Trace({ message, steps, groups = [] }: Schema['Story']) {
  const links = message && (
    <>
      <Source {...message} />
      {message.offset >= 0 && <a href={href(messagePath(message))}>{t('Open message')}</a>}
    </>
  )
  return (
    <Card title={message ? t('Message in {topic}', { topic: topicName(message.topic) }) : t('Client traces only')} actions={links}>
      <div class="columns padded">
        <div class="stack">
          <ol class="timeline">
            {steps.map((step, i) => (
              <Step key={i} {...step} />
            ))}
          </ol>

          {groups.length > 0 && (
            <div>
              <h3>{t('Groups')}</h3>
              <Details entries={groups.map((reader) => [reader.group, <GroupProgress {...reader} />])} />
            </div>
          )}
        </div>
        {message && <Value message={message} />}
      </div>
    </Card>
  )
}

function Step({ what: kind, time, group, place: location, client, tookMs, failed }: Schema['Step']) {
  const kinds: Record<typeof kind, [Tone, string]> = {
    written: ['accent', t('Written')],
    sent: ['accent', t('Sent')],
    prepared: ['warn', t('Prepared as a half message')],
    committed: ['good', t('Committed')],
    'rolled back': ['bad', t('Rolled back')],
    recalled: ['bad', t('Recalled')],
    waits: ['neutral', t('Waiting')],
    stored: ['good', t('Stored')],
    retried: ['warn', t('Retried')],
    'dead letter': ['bad', t('Dead letter')],
    consumed: ['good', t('Consumed')],
  }
  const [tone, label] = kinds[kind]
  return (
    <li class={failed ? 'bad' : tone}>
      <div class="row">
        <strong>{label}</strong>
        {group && (kind === 'sent' || kind === 'prepared' ? group : <GroupLink group={group} />)}
        {failed && <Badge tone="bad">{t('Failed')}</Badge>}
      </div>
      <small>
        {[dateTime(time), location?.replace(/^\S+/, topicName), client, tookMs && duration(tookMs)].filter(Boolean).join(' · ')}
      </small>
    </li>
  )
}

function GroupProgress({ state, behind = 0 }: Schema['Reader']) {
  switch (state) {
    case 'past':
      return <Badge tone="good">{t('Offset committed')}</Badge>
    case 'before':
      return <Badge>{t('Not reached ({n} behind)', { n: number(behind) })}</Badge>
    case 'retries':
      return <Badge tone="warn">{t('Retrying')}</Badge>
    case 'dead letter':
      return <Badge tone="bad">{t('Dead letter')}</Badge>
  }
}
