import { can, canOnCluster, canProduce } from '../../access'
import { api, call, session, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { topicName } from '../../api/names'
import { assignments, cli } from '../../command'
import { bytes, number, sum } from '../../format'
import { t } from '../../i18n'
import { href, navigate } from '../../router'
import { ActionButton } from '../../ui/action'
import { Configs } from '../../ui/configs'
import { DialogButton } from '../../ui/dialog'
import { Page, Stat, Tabs } from '../../ui/layout'
import { Loaded, NoSuchPage, Notice } from '../../ui/status'
import { aliasNote } from '../../ui/values'
import { GroupList } from '../groups/list'
import { MessageBrowser } from '../messages/browser'
import { MessageView } from '../messages/message'
import { Produce } from '../messages/produce'
import { CloneTopic } from './create'
import { Partitions, records } from './partitions'
import { TopicSubjects } from './subjects'

type Topic = Schema['TopicDetails']

export function TopicPage({ topic, path: [requested, ...subpath] }: { topic: string; path: string[] }) {
  const query = useQuery((signal) => call(api.GET('/topics/{topic}', { params: { path: { topic } }, signal })))
  const tab = requested ?? (can('read', query.data) ? 'messages' : 'partitions')
  return (
    <Page
      title={topicName(topic)}
      note={aliasNote(topicName(topic), query.data?.alias)}
      parent={<a href={href(['topics'])}>{t('Topics')}</a>}
      actions={query.data && <TopicActions {...query.data} />}
    >
      <Loaded query={query}>
        {(details) => (
          <>
            {details.lacks && <Notice tone="warn">{details.lacks}</Notice>}
            <Restriction {...details} />
            <Totals {...details} />
            <Tabs
              base={['topics', topicName(topic)]}
              current={tab}
              tabs={{
                ...(can('read', details) && { messages: t('Messages') }),
                partitions: t('Partitions'),
                groups: t('Groups'),
                schemas: t('Schemas'),
                ...(can('describeConfigs', details) && { settings: t('Settings') }),
              }}
            />
            {content(details, tab, subpath)}
          </>
        )}
      </Loaded>
    </Page>
  )
}

function content(topic: Topic, tab: string, [partition, offset]: string[]) {
  switch (tab) {
    case 'messages':
      if (!offset) return <MessageBrowser topic={topic.name} writable={canProduce(topic)} />
      return (
        <div class="card stack padded">
          <MessageView topic={topic.name} partition={Number(partition)} offset={Number(offset)} writable={canProduce(topic)} />
        </div>
      )
    case 'partitions':
      return <Partitions {...topic} />
    case 'groups':
      return <GroupList topic={topic.name} />
    case 'schemas':
      return <TopicSubjects topic={topic.name} />
    case 'settings':
      return <TopicConfigs topic={topic.name} editable={can('alterConfigs', topic)} />
    default:
      return <NoSuchPage />
  }
}

function Restriction({ readOnly, mirror }: Topic) {
  if (!readOnly) return null
  const explanations = {
    mirror: t('A mirror copies this topic from another cluster. It accepts no messages, purges or new partitions until it is promoted.'),
    reversed: t('Clients are returning to the source of a mirror. The topic accepts no messages here.'),
    system: t('This is a system topic. Clients cannot produce to it.'),
  }
  return (
    <Notice tone="warn">
      <strong>{t('Read-only.')}</strong> {explanations[readOnly]}{' '}
      {mirror && canOnCluster('alter') && <a href={href(['mirrors', mirror])}>{t('Open the mirror {name}', { name: mirror })}</a>}
    </Notice>
  )
}

function Totals({ partitions, bytes: size }: Topic) {
  return (
    <div class="stats">
      <Stat label={t('Messages')}>{number(sum(partitions.map(records)))}</Stat>
      <Stat label={t('Size')}>{bytes(size)}</Stat>
      {partitions.some((p) => p.tiers) && (
        <>
          <Stat label={t('Local size')}>{bytes(sum(partitions.map((p) => p.tiers?.localBytes ?? 0)))}</Stat>
          <Stat label={t('Remote size')}>{bytes(sum(partitions.map((p) => p.tiers?.remoteBytes ?? 0)))}</Stat>
        </>
      )}
      <Stat label={t('Partitions')}>{number(partitions.length)}</Stat>
      <Stat label={t('Replicas in sync')}>
        {number(sum(partitions.map((p) => p.inSync.length)))} / {number(sum(partitions.map((p) => p.replicas.length)))}
      </Stat>
    </div>
  )
}

function TopicActions(details: Topic) {
  const topic = details.name
  const name = topicName(topic)
  const params = { path: { topic } }
  return (
    <>
      {canProduce(details) && (
        <DialogButton label={t('Produce')} kind="primary">
          <Produce topic={topic} />
        </DialogButton>
      )}
      {session.value?.canCreateTopics && can('describeConfigs', details) && (
        <DialogButton label={t('Clone')}>
          <CloneTopic {...details} />
        </DialogButton>
      )}
      {can('delete', details) && (
        <>
          {!details.readOnly && (
            <ActionButton
              label={t('Purge')}
              title={t('Purge {name}', { name })}
              hint={t('All messages will be permanently deleted. The topic and its settings are kept.')}
              danger
              confirm={name}
              command={cli('topic purge', [topic])}
              run={() => call(api.POST('/topics/{topic}/purge', { params }))}
            />
          )}
          <ActionButton
            label={t('Delete')}
            title={t('Delete {name}', { name })}
            hint={t('The topic and all its messages will be permanently deleted.')}
            danger
            confirm={name}
            command={cli('topic delete', [topic])}
            run={() => call(api.DELETE('/topics/{topic}', { params }))}
            done={() => navigate(['topics'])}
          />
        </>
      )}
    </>
  )
}

function TopicConfigs({ topic, editable }: { topic: string; editable: boolean }) {
  const params = { path: { topic } }
  const query = useQuery((signal) => call(api.GET('/topics/{topic}/configs', { params, signal })))
  return (
    <Configs
      query={query}
      editable={editable}
      source="topic"
      command={({ set, unset }) => cli('topic alter', [topic], { config: assignments(set), 'delete-config': unset })}
      apply={(body) => call(api.PATCH('/topics/{topic}', { params, body }))}
    />
  )
}
