import { api, call, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { cli } from '../../command'
import { bytes, duration, number, rate } from '../../format'
import { t } from '../../i18n'
import { param } from '../../router'
import { DialogButton } from '../../ui/dialog'
import { Page } from '../../ui/layout'
import { CheckboxFilter, List, listParams } from '../../ui/list'
import { Empty } from '../../ui/status'
import { Badge, Stacked, TopicLink } from '../../ui/values'
import { CreateTopic } from './create'

export function TopicsPage() {
  const query = { ...listParams(['name', 'partitions', 'records', 'bytes', 'rate']), internal: param('internal') !== '' }
  const topics = useQuery((signal) => call(api.GET('/topics', { params: { query }, signal })), [query])
  return (
    <Page
      title={t('Topics')}
      actions={
        <DialogButton label={t('Create topic')} kind="primary">
          <CreateTopic />
        </DialogButton>
      }
    >
      <List
        query={topics}
        rowKey={(topic) => topic.name}
        filters={<CheckboxFilter name="internal" label={t('Show internal topics')} />}
        empty={
          <Empty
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
              <Stacked note={topic.alias}>
                <TopicLink topic={topic.name} />
              </Stacked>
            ),
          },
          { label: t('Type'), cell: topicType },
          { label: t('Partitions'), kind: 'number', sort: 'partitions', cell: (topic) => number(topic.partitions) },
          { label: t('Messages'), kind: 'number', sort: 'records', cell: (topic) => number(topic.records) },
          { label: t('Size'), kind: 'number', sort: 'bytes', cell: (topic) => bytes(topic.bytes) },
          { label: t('Write rate'), kind: 'number', sort: 'rate', cell: (topic) => rate(topic.rate) },
          { label: t('Retention'), kind: 'number', cell: retention },
        ]}
      />
    </Page>
  )
}

function retention({ messageType, retentionMs }: Schema['TopicRow']) {
  if (!messageType) return '' // the user is not authorized to read the topic's settings
  return retentionMs < 0 ? t('Forever') : duration(retentionMs)
}

function topicType({ internal, compacted, messageType }: Schema['TopicRow']) {
  if (internal) return <Badge>{t('Internal')}</Badge>
  if (compacted) return <Badge tone="accent">{t('Compacted')}</Badge>
  return messageType === 'NORMAL' ? <span class="muted">{t('Normal')}</span> : messageType && <Badge tone="accent">{messageType}</Badge>
}
