import { can, canOnCluster } from '../access'
import { api, call, type Schema } from '../api/client'
import { useQuery } from '../api/hooks'
import { cli, userName } from '../command'
import { bytes, duration, number } from '../format'
import { t } from '../i18n'
import { param, setParams } from '../router'
import { ActionButton } from '../ui/action'
import { Dialog, DialogButton } from '../ui/dialog'
import { Input, useSearchForm } from '../ui/form'
import { Card, Details, Page, Tabs } from '../ui/layout'
import { NoMatch } from '../ui/list'
import { Empty, Loaded, NoneVisible, NoSuchPage } from '../ui/status'
import { pageSize, Table } from '../ui/table'
import { Badge, protocolNames, Stacked, Time, TopicLink } from '../ui/values'

const tabs = new Map([
  ['sessions', Sessions],
  ['retained', RetainedMessages],
])

export function MqttPage({ tab = 'sessions' }: { tab?: string }) {
  const Content = tabs.get(tab) ?? NoSuchPage
  return (
    <Page title={protocolNames.mqtt}>
      <Tabs base={['mqtt']} current={tab} tabs={{ sessions: t('Sessions'), retained: t('Retained messages') }} />
      <Content />
    </Page>
  )
}

const paging = () => ({ after: param('after') || undefined, limit: pageSize })

function Search({ name, label }: { name: 'prefix' | 'filter'; label: string }) {
  const { bind, onSubmit } = useSearchForm([name], { after: '' })
  return (
    <form class="filters" role="search" onSubmit={onSubmit}>
      <Input label={label} placeholder={t('All')} {...bind(name)} />
      <button>{t('Search')}</button>
    </form>
  )
}

/** The lists have no total, because counting them would read every shard in full. */
function Continuation({ next }: { next?: string }) {
  if (!next && !param('after')) return null
  return (
    <div class="toolbar">
      <button disabled={!param('after')} onClick={() => setParams({ after: '' })}>
        {t('First page')}
      </button>
      <button disabled={!next} onClick={() => setParams({ after: next })}>
        {t('Next page')}
      </button>
    </div>
  )
}

const State = ({ connected }: { connected: boolean }) => (
  <Badge tone={connected ? 'good' : 'neutral'}>{connected ? t('Connected') : t('Disconnected')}</Badge>
)

function Sessions() {
  const query = { prefix: param('prefix') || undefined, ...paging() }
  const list = useQuery((signal) => call(api.GET('/mqtt/sessions', { params: { query }, signal })), [query])
  const empty = <Empty title={t('No MQTT sessions')} hint={t('A session appears when an MQTT client connects.')} command={cli('doctor')} />
  return (
    <Card>
      <Search name="prefix" label={t('Client ID prefix')} />
      <Loaded query={list}>
        {({ sessions, next }) => (
          <>
            <Table
              rows={sessions}
              rowKey={(session) => session.clientId}
              empty={query.prefix || query.after ? <NoMatch /> : empty}
              columns={[
                {
                  label: t('Client ID'),
                  kind: 'name',
                  cell: (session) => <Stacked note={`MQTT ${session.version}`}>{session.clientId}</Stacked>,
                },
                { label: t('State'), cell: State },
                { label: t('Since'), cell: (session) => <Time at={session.disconnectedAt ?? session.connectedAt} /> },
                { label: t('User'), kind: 'name', cell: (session) => userName(session.principal) },
                { label: t('Node'), cell: (session) => session.node },
              ]}
              actions={(session) => <SessionActions client={session.clientId} />}
            />
            <Continuation next={next} />
          </>
        )}
      </Loaded>
    </Card>
  )
}

function SessionActions({ client }: { client: string }) {
  return (
    <>
      <DialogButton label={t('Details')}>
        <Session client={client} />
      </DialogButton>
      {canOnCluster('alter') && (
        <ActionButton
          label={t('Delete')}
          title={t('Delete the session of {client}', { client })}
          hint={t('The client will be disconnected and its will published. Its subscriptions and undelivered messages are discarded.')}
          danger
          command={cli('mqtt session delete', [client])}
          run={() => call(api.DELETE('/mqtt/session', { params: { query: { client } } }))}
        />
      )}
    </>
  )
}

function Session({ client }: { client: string }) {
  const details = useQuery((signal) => call(api.GET('/mqtt/session', { params: { query: { client } }, signal })), [client])
  const unsubscribe = ({ filter }: Schema['MqttSubscription']) => (
    <ActionButton
      label={t('Unsubscribe')}
      title={t('Unsubscribe from {filter}', { filter })}
      hint={t('The client will not be notified, and may subscribe again.')}
      danger
      command={cli('mqtt session unsubscribe', [client, filter])}
      run={() => call(api.DELETE('/mqtt/subscription', { params: { query: { client, filter } } }))}
    />
  )
  return (
    <Dialog kind="drawer" title={client}>
      <Loaded query={details}>
        {(session) => (
          <>
            <Details
              entries={[
                [t('State'), <State {...session} />],
                [t('Address'), session.address],
                [t('Listener'), session.listener],
                [t('Session expiry'), duration(session.expiryMs)],
                [t('Will topic'), session.willTopic],
                [t('In flight'), number(session.inFlight)],
                [t('Queued in memory'), number(session.queued)],
              ]}
            />
            <div class="card">
              <Table
                rows={session.subscriptions}
                rowKey={({ filter }) => filter}
                empty={<Empty title={t('No subscriptions')} />}
                columns={[
                  { label: t('Topic filter'), kind: 'name', cell: ({ filter }) => filter },
                  { label: 'QoS', cell: ({ qos }) => qos },
                ]}
                actions={canOnCluster('alter') && unsubscribe}
              />
            </div>
          </>
        )}
      </Loaded>
    </Dialog>
  )
}

function RetainedMessages() {
  const query = { filter: param('filter') || undefined, ...paging() }
  const list = useQuery((signal) => call(api.GET('/mqtt/retained', { params: { query }, signal })), [query])
  const empty = <NoneVisible title={t('No retained messages')} hint={t('MQTT clients store them by publishing with the retain flag.')} />
  return (
    <Card>
      <Search name="filter" label={t('Topic filter')} />
      <Loaded query={list}>
        {({ messages, next }) => (
          <>
            <Table
              rows={messages}
              rowKey={({ name }) => name}
              empty={query.filter || query.after ? <NoMatch /> : empty}
              columns={[
                { label: t('MQTT topic'), kind: 'name', cell: ({ name, qos }) => <Stacked note={`QoS ${qos}`}>{name}</Stacked> },
                { label: t('Topic'), kind: 'name', cell: ({ topic }) => <TopicLink topic={topic} /> },
                { label: t('Stored at'), cell: ({ timestamp }) => <Time at={timestamp} /> },
                { label: t('Size'), kind: 'number', cell: (message) => bytes(message.bytes) },
                { label: t('Payload'), kind: 'preview', cell: ({ payload }) => payload ?? <span class="muted">{t('Binary')}</span> },
              ]}
              actions={(message) => can('write', message) && <DeleteRetained name={message.name} />}
            />
            <Continuation next={next} />
          </>
        )}
      </Loaded>
    </Card>
  )
}

function DeleteRetained({ name }: { name: string }) {
  return (
    <ActionButton
      label={t('Delete')}
      title={t('Delete the retained message of {name}', { name })}
      hint={t('New subscribers will no longer receive it. Its record stays in the topic.')}
      danger
      command={cli('mqtt retained delete', [name])}
      run={() => call(api.DELETE('/mqtt/retained', { params: { query: { name } } }))}
    />
  )
}
