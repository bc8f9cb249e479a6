import { api, call, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { assignments, cli } from '../../command'
import { bytes, number, sum } from '../../format'
import { t } from '../../i18n'
import { href, navigate } from '../../router'
import { ActionButton } from '../../ui/action'
import { Configs } from '../../ui/configs'
import { DialogButton } from '../../ui/dialog'
import { Page, Stat, Tabs } from '../../ui/layout'
import { Loaded, NoSuchPage, Notice } from '../../ui/status'
import { GroupList } from '../groups/list'
import { MessageBrowser } from '../messages/browser'
import { MessageView } from '../messages/message'
import { Produce } from '../messages/produce'
import { CloneTopic } from './create'
import { Partitions, records } from './partitions'

type Topic = Schema['Topic']

export function TopicPage({ topic, path: [tab = 'messages', ...subpath] }: { topic: string; path: string[] }) {
  const query = useQuery((signal) => call(api.GET('/topics/{topic}', { params: { path: { topic } }, signal })))
  return (
    <Page title={topic} parent={<a href={href(['topics'])}>{t('Topics')}</a>} actions={query.data && <TopicActions {...query.data} />}>
      <Loaded query={query}>
        {(details) => (
          <>
            {details.lacks && <Notice tone="warn">{details.lacks}</Notice>}
            <Totals {...details} />
            <Tabs
              base={['topics', topic]}
              current={tab}
              tabs={{ messages: t('Messages'), partitions: t('Partitions'), groups: t('Groups'), settings: t('Settings') }}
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
      if (!offset) return <MessageBrowser topic={topic.name} />
      return (
        <div class="card stack padded">
          <MessageView topic={topic.name} partition={Number(partition)} offset={Number(offset)} />
        </div>
      )
    case 'partitions':
      return <Partitions {...topic} />
    case 'groups':
      return <GroupList topic={topic.name} />
    case 'settings':
      return <TopicConfigs topic={topic.name} />
    default:
      return <NoSuchPage />
  }
}

function Totals({ partitions }: Topic) {
  return (
    <div class="stats">
      <Stat label={t('Messages')}>{number(sum(partitions.map(records)))}</Stat>
      <Stat label={t('Size')}>{bytes(sum(partitions.map((p) => p.bytes ?? 0)))}</Stat>
      <Stat label={t('Partitions')}>{number(partitions.length)}</Stat>
      <Stat label={t('Replicas in sync')}>
        {number(sum(partitions.map((p) => p.inSync.length)))} / {number(sum(partitions.map((p) => p.replicas.length)))}
      </Stat>
    </div>
  )
}

function TopicActions(details: Topic) {
  const topic = details.name
  const params = { path: { topic } }
  return (
    <>
      <DialogButton label={t('Produce')} kind="primary">
        <Produce topic={topic} />
      </DialogButton>
      <DialogButton label={t('Clone')}>
        <CloneTopic {...details} />
      </DialogButton>
      <ActionButton
        label={t('Purge')}
        title={t('Purge {name}', { name: topic })}
        hint={t('All messages will be permanently deleted. The topic and its settings are kept.')}
        danger
        confirm={topic}
        command={cli('topic purge', [topic])}
        run={() => call(api.POST('/topics/{topic}/purge', { params }))}
      />
      <ActionButton
        label={t('Delete')}
        title={t('Delete {name}', { name: topic })}
        hint={t('The topic and all its messages will be permanently deleted.')}
        danger
        confirm={topic}
        command={cli('topic delete', [topic])}
        run={() => call(api.DELETE('/topics/{topic}', { params }))}
        done={() => navigate(['topics'])}
      />
    </>
  )
}

function TopicConfigs({ topic }: { topic: string }) {
  const params = { path: { topic } }
  const query = useQuery((signal) => call(api.GET('/topics/{topic}/configs', { params, signal })))
  return (
    <Configs
      query={query}
      source="topic"
      command={({ set, unset }) => cli('topic alter', [topic], { config: assignments(set), 'delete-config': unset })}
      apply={(body) => call(api.PATCH('/topics/{topic}', { params, body }))}
    />
  )
}
