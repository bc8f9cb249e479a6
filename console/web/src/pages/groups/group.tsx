import { api, call, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { assignments, cli } from '../../command'
import { known, number, sum } from '../../format'
import { t } from '../../i18n'
import { href, navigate } from '../../router'
import { ActionButton } from '../../ui/action'
import { Meter } from '../../ui/charts'
import { Configs } from '../../ui/configs'
import { DialogButton } from '../../ui/dialog'
import { Card, Page, Stat, Tabs } from '../../ui/layout'
import { Empty, Loaded, NoSuchPage } from '../../ui/status'
import { Table } from '../../ui/table'
import { Stacked, TopicLink } from '../../ui/values'
import { ResetOffsets } from './reset'
import { GroupState, LagTrend, timeLag } from './values'

type Group = Schema['Group']

const tabs = new Map([
  ['offsets', Offsets],
  ['members', Members],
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
            <div class="stats">
              <Stat label={t('State')}>
                <GroupState {...details} />
              </Stat>
              <Stat label={t('Members')}>{number(details.members.length)}</Stat>
              <Stat label={t('Lag')}>
                <LagTrend lag={sum(details.offsets.map((row) => Math.max(0, row.lag)))} response={details} />
              </Stat>
              <Stat label={t('Time lag')}>{timeLag({ lagMs: details.offsets.reduce((max, row) => Math.max(max, row.lagMs), 0) })}</Stat>
            </div>
            <Tabs base={['groups', group]} current={tab} tabs={{ offsets: t('Offsets'), members: t('Members'), settings: t('Settings') }} />
            <Content {...details} />
          </>
        )}
      </Loaded>
    </Page>
  )
}

function GroupActions(details: Group) {
  const { group, paused, kind } = details
  const params = { query: { group } }
  return (
    <>
      <DialogButton label={t('Reset offsets')} kind="primary">
        <ResetOffsets details={details} />
      </DialogButton>
      {paused && (
        <ActionButton
          label={t('Resume')}
          title={t('Resume {name}', { name: group })}
          hint={t('Consumers will resume from their current offsets.')}
          command={cli('group resume', [group])}
          run={() => call(api.POST('/group/resume', { params }))}
        />
      )}
      {!paused && kind === '' && (
        <ActionButton
          label={t('Pause')}
          title={t('Pause {name}', { name: group })}
          hint={t('RocketMQ consumers will receive no messages until the group is resumed.')}
          command={cli('group pause', [group])}
          run={() => call(api.POST('/group/pause', { params }))}
        />
      )}
      <ActionButton
        label={t('Delete')}
        title={t('Delete {name}', { name: group })}
        hint={t('The group and its committed offsets will be deleted. The group must have no members.')}
        danger
        command={cli('group delete', [group])}
        run={() => call(api.DELETE('/group', { params }))}
        done={() => navigate(['groups'])}
      />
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
            <Empty title={t('No committed offsets')} command={cli('group reset', [group], { 'to-earliest': true, topic: 'orders' })} />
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
                  <a href={href(['topics', topic], { start: 'offset', partition, at: committed })}>{number(committed)}</a>
                ),
            },
            { label: t('End offset'), kind: 'number', cell: (row) => known(row.end) },
            { label: t('Lag'), kind: 'number', cell: (row) => <Meter share={row.lag / maxLag}>{known(row.lag)}</Meter> },
            { label: t('Time lag'), kind: 'number', cell: timeLag },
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

function Members({ members, assignor }: Group) {
  return (
    <Card title={t('Members')} actions={assignor && <small>{t('Assignor: {assignor}', { assignor })}</small>}>
      <Table
        rows={members}
        rowKey={(member) => member.id}
        empty={<Empty title={t('No members')} hint={t('No consumer of this group is connected.')} />}
        columns={[
          { label: t('Client'), kind: 'name', cell: (member) => <Stacked note={member.instance ?? member.id}>{member.client}</Stacked> },
          { label: t('Host'), cell: (member) => member.host },
          {
            label: t('Assigned partitions'),
            cell: ({ assigned }) =>
              assigned &&
              Object.entries(assigned).map(([topic, partitions]) => (
                <div key={topic} class="row">
                  <TopicLink topic={topic} />
                  <span>{partitions.join(', ')}</span>
                </div>
              )),
          },
        ]}
      />
    </Card>
  )
}

function GroupConfigs({ group }: Group) {
  const params = { query: { group } }
  const query = useQuery((signal) => call(api.GET('/group/configs', { params, signal })))
  return (
    <Configs
      query={query}
      source="group"
      command={({ set, unset }) => cli('group alter', [group], { config: assignments(set), 'delete-config': unset })}
      apply={(body) => call(api.PATCH('/group/configs', { params, body }))}
    />
  )
}
