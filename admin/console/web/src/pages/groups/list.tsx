import type { ComponentChildren } from 'preact'
import { isRestricted } from '../../access'
import { api, call, session } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { quote } from '../../command'
import { number } from '../../format'
import { t } from '../../i18n'
import { href } from '../../router'
import { Page } from '../../ui/layout'
import { List, listParams } from '../../ui/list'
import { NoneVisible } from '../../ui/status'
import { Badge, GroupLink, Stacked, Unauthorized } from '../../ui/values'
import { GroupState, GroupType, LagTrend, skippedRecords, timeLag } from './values'

export const GroupsPage = () => (
  <Page title={t('Groups')}>
    <GroupList />
  </Page>
)

/** A group's figures cover only the topics that the user may view. */
const visible = ({ topics }: { topics: number }, value: ComponentChildren) => (topics === 0 && isRestricted() ? <Unauthorized /> : value)

/** With a topic, GroupList shows only the groups that consume that topic, and their lag on it. */
export function GroupList({ topic }: { topic?: string }) {
  const query = { ...listParams(['name', 'members', 'lag', 'lagMs']), topic }
  const groups = useQuery((signal) => call(api.GET('/groups', { params: { query }, signal })), [query])
  const consume = `kcat -b ${quote(session.value?.kafka ?? '')} -G billing ${quote(topic ?? 'orders')}`
  return (
    <List
      query={groups}
      rowKey={(row) => row.group}
      empty={<NoneVisible title={t('No groups yet')} hint={t('A group appears when its first consumer joins.')} command={consume} />}
      columns={[
        {
          label: t('Name'),
          kind: 'name',
          sort: 'name',
          cell: (row) => (
            <Stacked
              note={
                row.clash && (
                  <a href={href(['groups', row.group, 'subscriptions'])}>
                    <Badge tone="bad">{t('Subscriptions differ')}</Badge>
                  </a>
                )
              }
            >
              <GroupLink group={row.group} />
            </Stacked>
          ),
        },
        { label: t('Type'), cell: (row) => <GroupType type={row.type} /> },
        { label: t('State'), cell: (row) => <GroupState {...row} /> },
        { label: t('Members'), kind: 'number', sort: 'members', cell: (row) => number(row.members) },
        { label: t('Topics'), kind: 'number', cell: (row) => visible(row, number(row.topics)) },
        { label: t('Lag'), kind: 'number', sort: 'lag', cell: (row) => visible(row, <LagTrend lag={row.lag} response={row} />) },
        { label: t('Time lag'), kind: 'number', sort: 'lagMs', cell: (row) => visible(row, timeLag(row)) },
        { label: t('Skipped'), kind: 'number', cell: skippedRecords },
      ]}
    />
  )
}
