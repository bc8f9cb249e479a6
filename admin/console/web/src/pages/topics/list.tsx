import { api, call, session, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { cli } from '../../command'
import { bytes, duration, number, rate } from '../../format'
import { t } from '../../i18n'
import { param } from '../../router'
import { DialogButton } from '../../ui/dialog'
import { Page } from '../../ui/layout'
import { CheckboxFilter, List, listParams } from '../../ui/list'
import { NoneVisible } from '../../ui/status'
import { aliasNote, Badge, Stacked, TopicLink, Unauthorized } from '../../ui/values'
import { CreateTopic } from './create'

export function TopicsPage() {
  const query = { ...listParams(['name', 'partitions', 'records', 'bytes', 'rate']), internal: param('internal') !== '' }
  const topics = useQuery((signal) => call(api.GET('/topics', { params: { query }, signal })), [query])
  // Type and retention require DescribeConfigs on the topic.
  const hasConfigs = topics.data?.items.some((topic) => topic.messageType) ?? false
  return (
    <Page
      title={t('Topics')}
      actions={
        session.value?.canCreateTopics && (
          <DialogButton label={t('Create topic')} kind="primary">
            <CreateTopic />
          </DialogButton>
        )
      }
    >
      <List
        query={topics}
        rowKey={(topic) => topic.name}
        filters={<CheckboxFilter name="internal" label={t('Show internal topics')} />}
        empty={
          <NoneVisible
            title={t('No topics yet')}
            hint={t('Kafka and RocketMQ clients share every topic.')}
            command={cli('topic create', ['orders'], { partitions: 4 })}
          />
        }
        columns={[
          {
            label: t('Name'),
            kind: 'name',
            sort: 'name',
            cell: (topic) => (
              <Stacked note={aliasNote(topic.name, topic.alias)}>
                <TopicLink topic={topic.name} />{' '}
                {topic.readOnly && <Badge tone="warn">{topic.readOnly === 'mirror' ? t('Read-only mirror') : t('Read-only')}</Badge>}
              </Stacked>
            ),
          },
          hasConfigs && { label: t('Type'), cell: topicType },
          { label: t('Partitions'), kind: 'number', sort: 'partitions', cell: (topic) => number(topic.partitions) },
          { label: t('Messages'), kind: 'number', sort: 'records', cell: (topic) => number(topic.records) },
          { label: t('Size'), kind: 'number', sort: 'bytes', cell: (topic) => bytes(topic.bytes) },
          { label: t('Write rate'), kind: 'number', sort: 'rate', cell: (topic) => rate(topic.rate) },
          hasConfigs && { label: t('Retention'), kind: 'number', cell: retention },
        ]}
      />
    </Page>
  )
}

function retention({ messageType, retentionMs }: Schema['TopicRow']) {
  if (!messageType) return <Unauthorized />
  return retentionMs < 0 ? t('Forever') : duration(retentionMs)
}

function topicType({ internal, compacted, messageType }: Schema['TopicRow']) {
  if (internal) return <Badge>{t('Internal')}</Badge>
  if (!messageType) return <Unauthorized />
  if (compacted) return <Badge tone="accent">{t('Compacted')}</Badge>
  return messageType === 'NORMAL' ? <span class="muted">{t('Normal')}</span> : <Badge tone="accent">{messageType}</Badge>
}
