// The members of a group, their subscriptions, and the state that a RocketMQ consumer reports about itself.
import { api, call, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { age, duration, known, number, rate } from '../../format'
import { t } from '../../i18n'
import { Dialog, DialogButton } from '../../ui/dialog'
import { Card, Details } from '../../ui/layout'
import { Empty, Loaded, NoneVisible, Notice } from '../../ui/status'
import { Table } from '../../ui/table'
import { Badge, Stacked, TopicLink } from '../../ui/values'

type Group = Schema['Group']
type Member = Schema['Member']

const host = (member: Member) => member.host.replace(/^\//, '') // Kafka's form of an address without a name

const partitions = (assigned: Member['assigned']) =>
  assigned &&
  Object.entries(assigned).map(([topic, numbers]) => (
    <div key={topic} class="row">
      <TopicLink topic={topic} />
      <span>{numbers.join(', ')}</span>
    </div>
  ))

const NoMembers = () => <Empty title={t('No members')} hint={t('No consumer of this group is connected.')} />

export function Members(group: Group) {
  const { members, assignor } = group
  return (
    <Card title={t('Members')} actions={assignor && <small>{t('Assignor: {assignor}', { assignor })}</small>}>
      <Table
        rows={members}
        rowKey={(member) => member.id}
        empty={<NoMembers />}
        columns={[
          {
            label: t('Client'),
            kind: 'name',
            cell: ({ id, instance = id, client }) => <Stacked note={instance !== client && instance}>{client}</Stacked>,
          },
          { label: t('Host'), kind: 'word', cell: host },
          // RocketMQ consumers divide the queues themselves, so only their running info has the assignment.
          members.some(({ assigned = {} }) => Object.keys(assigned).length > 0) && {
            label: t('Assigned partitions'),
            cell: ({ assigned }) => partitions(assigned),
          },
        ]}
        actions={(member) => (
          <DialogButton label={t('Running info')}>
            <Dialog kind="drawer" title={member.client}>
              {group.runningInfo ? <RunningInfo group={group.group} client={member.client} /> : <MemberDetails {...member} />}
            </Dialog>
          </DialogButton>
        )}
      />
    </Card>
  )
}

/** The coordinator's view of a member that does not report its own state. */
function MemberDetails(member: Member) {
  return (
    <Details
      entries={[
        [t('Member ID'), member.id],
        [t('Instance ID'), member.instance],
        [t('Host'), host(member)],
        [t('Member epoch'), member.epoch],
        [t('Topic pattern'), member.pattern],
        [t('Assigned partitions'), partitions(member.assigned)],
        [t('Target assignment'), partitions(member.target)],
      ]}
    />
  )
}

const ago = (time: number) => (time > 0 ? t('{time} ago', { time: age(time) }) : '')

function RunningInfo(query: { group: string; client: string }) {
  const info = useQuery((signal) => call(api.GET('/group/running-info', { params: { query }, signal })))
  return (
    <Loaded query={info}>
      {({ topics, queues, properties }) => (
        <>
          {topics.length > 0 && (
            <Card title={t('Rates')}>
              <Table
                rows={topics}
                rowKey={(row) => row.topic}
                columns={[
                  { label: t('Topic'), kind: 'name', cell: (row) => <TopicLink topic={row.topic} /> },
                  { label: t('Pulled'), kind: 'number', cell: (row) => rate(row.pullRate) },
                  { label: t('Consumed'), kind: 'number', cell: (row) => rate(row.consumeRate) },
                  { label: t('Failed'), kind: 'number', cell: (row) => rate(row.failureRate) },
                  { label: t('Pull time'), kind: 'number', cell: (row) => duration(row.pullMs) },
                  { label: t('Consume time'), kind: 'number', cell: (row) => duration(row.consumeMs) },
                ]}
              />
            </Card>
          )}
          {queues.length > 0 && (
            <Card title={t('Assigned queues')}>
              <Table
                rows={queues}
                size={20}
                rowKey={(row) => `${row.topic}/${row.broker}/${row.queueId}`}
                columns={[
                  { label: t('Topic'), kind: 'name', cell: (row) => <TopicLink topic={row.topic} /> },
                  {
                    label: t('Queue'),
                    kind: 'word',
                    cell: (row) => (
                      <>
                        {row.broker} / {row.queueId} {row.locked && <Badge>{t('Locked')}</Badge>}
                      </>
                    ),
                  },
                  { label: t('Offset'), kind: 'number', cell: (row) => known(row.offset) },
                  { label: t('Buffered'), kind: 'number', cell: (row) => number(row.buffered) },
                  { label: t('Last pull'), kind: 'number', cell: (row) => ago(row.lastPull) },
                  { label: t('Last consumed'), kind: 'number', cell: (row) => ago(row.lastConsume) },
                ]}
              />
            </Card>
          )}
          <div class="wide-names">
            <h3>{t('Client settings')}</h3>
            <Details entries={Object.entries(properties)} />
          </div>
        </>
      )}
    </Loaded>
  )
}

/** A missing row lists the members that do not subscribe to a topic of the others. */
type Row = Schema['Subscription'] & { missing?: boolean }

function subscriptionRows({ subscriptions, members }: Group) {
  return [...new Set(subscriptions.map(({ topic }) => topic))].flatMap((topic): Row[] => {
    const rows = subscriptions.filter((row) => row.topic === topic)
    const subscribed = new Set(rows.flatMap((row) => row.members))
    const others = members.map(({ id }) => id).filter((id) => !subscribed.has(id))
    return rows[0]?.conflict && others.length > 0 ? [...rows, { topic, members: others, conflict: true, missing: true }] : rows
  })
}

function filter({ missing, expressionType, expression }: Row) {
  if (missing) return <Badge tone="bad">{t('Not subscribed')}</Badge>
  if (!expression || expression === '*') return <span class="muted">{t('All messages')}</span>
  return (
    <>
      <Badge>{expressionType}</Badge> <code>{expression}</code>
    </>
  )
}

export function Subscriptions(group: Group) {
  const clients = new Map(group.members.map(({ id, client }) => [id, client]))
  const patterns = [...new Set(group.members.flatMap(({ pattern }) => pattern ?? []))]
  return (
    <Card title={t('Subscriptions')}>
      {group.subscriptions.some(({ conflict }) => conflict) && (
        <Notice tone="warn">
          <strong>{t('Subscriptions differ')}</strong>
          <p>
            {t(
              'Each member filters its share of the queues by its own subscription, so the group misses messages. Give all members the same subscriptions.',
            )}
          </p>
        </Notice>
      )}
      {patterns.length > 0 && (
        <div class="toolbar">
          <Details entries={patterns.map((pattern) => [t('Topic pattern'), <code>{pattern}</code>])} />
        </div>
      )}
      <Table
        rows={subscriptionRows(group)}
        rowKey={(row) => JSON.stringify([row.topic, row.expressionType, row.expression])}
        empty={group.members.length === 0 ? <NoMembers /> : patterns.length === 0 && <NoneVisible title={t('No subscriptions')} />}
        columns={[
          {
            label: t('Topic'),
            kind: 'name',
            cell: ({ topic, conflict }) => (
              <div class="row">
                <TopicLink topic={topic} />
                {conflict && <Badge tone="bad">{t('Conflict')}</Badge>}
              </div>
            ),
          },
          { label: t('Filter'), cell: filter },
          { label: t('Members'), cell: ({ members }) => members.map((id) => <div key={id}>{clients.get(id) ?? id}</div>) },
        ]}
      />
    </Card>
  )
}
