import { can, isRestricted } from '../../access'
import { api, call, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { topicName } from '../../api/names'
import { assignments, cli } from '../../command'
import { known, number, sum } from '../../format'
import { t } from '../../i18n'
import { href, navigate } from '../../router'
import { ActionButton } from '../../ui/action'
import { Meter } from '../../ui/charts'
import { Configs } from '../../ui/configs'
import { DialogButton } from '../../ui/dialog'
import { Card, Page, Stat, Tabs } from '../../ui/layout'
import { Loaded, NoneVisible, NoSuchPage, Notice } from '../../ui/status'
import { Table } from '../../ui/table'
import { TopicLink, Unauthorized } from '../../ui/values'
import { useDeadLetters } from '../dead-letters'
import { Members, Subscriptions } from './members'
import { ResetOffsets } from './reset'
import { GroupState, GroupType, LagTrend, skippedRecords, timeLag } from './values'

type Group = Schema['Group']

const tabs = new Map([
  ['offsets', Offsets],
  ['members', Members],
  ['subscriptions', Subscriptions],
  ['settings', GroupConfigs],
])

export function GroupPage({ group, tab = 'offsets' }: { group: string; tab?: string }) {
  const query = useQuery((signal) => call(api.GET('/group', { params: { query: { group } }, signal })))
  const Content = tabs.get(tab) ?? NoSuchPage
  return (
    <Page title={group} parent={<a href={href(['groups'])}>{t('Groups')}</a>} actions={query.data && <GroupActions {...query.data} />}>
      <Loaded query={query}>
        {(details) => (
          <>
            {tab !== 'subscriptions' && details.subscriptions.some(({ conflict }) => conflict) && (
              <Notice tone="warn">
                <a href={href(['groups', group, 'subscriptions'])}>{t('Subscriptions differ')}</a>
              </Notice>
            )}
            <Totals details={details} />
            <Tabs
              base={['groups', group]}
              current={tab}
              tabs={{
                offsets: t('Offsets'),
                members: t('Members'),
                subscriptions: t('Subscriptions'),
                ...(can('describeConfigs', details) && { settings: t('Settings') }),
              }}
            />
            <Content {...details} />
          </>
        )}
      </Loaded>
    </Page>
  )
}

function Totals({ details }: { details: Group }) {
  const { group, type, members, offsets } = details
  const deadLetters = useDeadLetters(group)
  const hidden = offsets.length === 0 && isRestricted()
  const skipped = sum(offsets.map((row) => row.skipped))
  return (
    <div class="stats">
      {type && (
        <Stat label={t('Type')}>
          <GroupType type={type} />
        </Stat>
      )}
      <Stat label={t('State')}>
        <GroupState {...details} />
      </Stat>
      <Stat label={t('Members')}>{number(members.length)}</Stat>
      <Stat label={t('Lag')}>
        {hidden ? <Unauthorized /> : <LagTrend lag={sum(offsets.map((row) => Math.max(0, row.lag)))} response={details} />}
      </Stat>
      {!hidden && <Stat label={t('Time lag')}>{timeLag({ lagMs: offsets.reduce((max, row) => Math.max(max, row.lagMs), 0) })}</Stat>}
      {skipped > 0 && <Stat label={t('Skipped')}>{number(skipped)}</Stat>}
      {(deadLetters.row ?? can('read', details)) && (
        <Stat label={t('Dead letters')} to={href(['dlq', group])}>
          <span class="link" aria-busy={deadLetters.query.loading}>
            {deadLetters.query.data ? number(deadLetters.row?.messages ?? 0) : '…'}
          </span>
        </Stat>
      )}
    </div>
  )
}

function GroupActions(details: Group) {
  const { group, paused, pausable } = details
  const params = { query: { group } }
  return (
    <>
      {can('read', details) && (
        <DialogButton label={t('Reset offsets')} kind="primary">
          <ResetOffsets details={details} />
        </DialogButton>
      )}
      {paused && can('alterConfigs', details) && (
        <ActionButton
          label={t('Resume')}
          title={t('Resume {name}', { name: group })}
          hint={t('Consumers will resume from their current offsets.')}
          command={cli('group resume', [group])}
          run={() => call(api.POST('/group/resume', { params }))}
        />
      )}
      {!paused && pausable && can('alterConfigs', details) && (
        <ActionButton
          label={t('Pause')}
          title={t('Pause {name}', { name: group })}
          hint={t('Consumers will receive no messages until the group is resumed.')}
          command={cli('group pause', [group])}
          run={() => call(api.POST('/group/pause', { params }))}
        />
      )}
      {can('delete', details) && (
        <ActionButton
          label={t('Delete')}
          title={t('Delete {name}', { name: group })}
          hint={t('The group and its committed offsets will be deleted. The group must have no members.')}
          danger
          command={cli('group delete', [group])}
          run={() => call(api.DELETE('/group', { params }))}
          done={() => navigate(['groups'])}
        />
      )}
    </>
  )
}

function Offsets({ group, offsets, lent: inFlight = [] }: Group) {
  const maxLag = offsets.reduce((max, row) => Math.max(max, row.lag), 0)
  return (
    <>
      <Card title={t('Committed offsets')}>
        <Table
          rows={offsets}
          rowKey={(row) => `${row.topic}/${row.partition}`}
          empty={
            <NoneVisible
              title={t('No committed offsets')}
              command={cli('group reset', [group], { 'to-earliest': true, topic: 'orders' })}
            />
          }
          columns={[
            { label: t('Topic'), kind: 'name', cell: (row) => <TopicLink topic={row.topic} /> },
            { label: t('Partition'), kind: 'number', cell: (row) => row.partition },
            {
              label: t('Committed offset'),
              kind: 'number',
              cell: ({ topic, partition, committed }) =>
                committed < 0 ? (
                  ''
                ) : (
                  <a href={href(['topics', topicName(topic)], { start: 'offset', partition, at: committed })}>{number(committed)}</a>
                ),
            },
            { label: t('End offset'), kind: 'number', cell: (row) => known(row.end) },
            { label: t('Lag'), kind: 'number', cell: (row) => <Meter share={row.lag / maxLag}>{known(row.lag)}</Meter> },
            { label: t('Time lag'), kind: 'number', cell: timeLag },
            { label: t('Skipped'), kind: 'number', cell: skippedRecords },
          ]}
        />
      </Card>
      {inFlight.length > 0 && (
        <Card title={t('In flight')}>
          <Table
            rows={inFlight}
            rowKey={(row) => `${row.topic}/${row.partition}`}
            columns={[
              { label: t('Topic'), kind: 'name', cell: (row) => <TopicLink topic={row.topic} /> },
              { label: t('Partition'), kind: 'number', cell: (row) => row.partition },
              { label: t('Unacknowledged'), kind: 'number', cell: (row) => number(row.out) },
              { label: t('Awaiting redelivery'), kind: 'number', cell: (row) => number(row.waiting) },
              { label: t('Oldest offset'), kind: 'number', cell: (row) => known(row.first) },
            ]}
          />
        </Card>
      )}
    </>
  )
}

function GroupConfigs({ group, ...details }: Group) {
  const params = { query: { group } }
  const query = useQuery((signal) => call(api.GET('/group/configs', { params, signal })))
  return (
    <Configs
      query={query}
      editable={can('alterConfigs', details)}
      source="group"
      command={({ set, unset }) => cli('group alter', [group], { config: assignments(set), 'delete-config': unset })}
      apply={(body) => call(api.PATCH('/group/configs', { params, body }))}
    />
  )
}
