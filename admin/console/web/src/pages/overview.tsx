import { api, call, type Schema } from '../api/client'
import { useQuery } from '../api/hooks'
import { cli } from '../command'
import { bytes, dateTime, number, rate } from '../format'
import { t } from '../i18n'
import { href } from '../router'
import { Chart } from '../ui/charts'
import { Card, Page, Stat } from '../ui/layout'
import { Loaded, NoneVisible, Notice } from '../ui/status'
import { Table } from '../ui/table'
import { GroupLink, protocolNames, protocolTones } from '../ui/values'
import { Addresses } from './addresses'
import { Disk, NodeState } from './cluster'
import { GroupType, timeLag } from './groups/values'

type Overview = Schema['Overview']

export function OverviewPage() {
  const query = useQuery((signal) => call(api.GET('/overview', { signal })))
  return (
    <Page title={t('Overview')}>
      <Loaded query={query}>
        {(overview) => (
          <>
            {!query.error && <Health {...overview} />}
            {overview.topics === 0 && (
              <Card>
                <NoneVisible
                  title={t('No topics yet')}
                  hint={t('A topic is created automatically when its first message is produced.')}
                  command={cli('produce', ['hello', 'world'])}
                />
              </Card>
            )}
            <Totals {...overview} />
            <div class="columns">
              <Rates title={t('Messages written')} rates={overview.rates} direction="In" />
              <Rates title={t('Messages read')} rates={overview.rates} direction="Out" />
            </div>
            <div class="columns">
              <LargestLag {...overview} />
              <Nodes {...overview} />
            </div>
          </>
        )}
      </Loaded>
      <Addresses />
    </Page>
  )
}

function describe({ code, node = 0, count = 0, dir = '', peer = 0 }: Schema['Problem']) {
  return {
    node_down: t('Node {node} is down.', { node }),
    no_quorum: t('The metadata quorum has no leader.'),
    partitions_offline: t('Partitions without a leader: {count}.', { count }),
    under_replicated: t('Under-replicated partitions: {count}.', { count }),
    disk_nearly_full: t('The disk of node {node} is nearly full.', { node }),
    disk_full: t('The disk of node {node} is full.', { node }),
    disk_hung: t('The disk of {dir} on node {node} is hung.', { node, dir }),
    disk_slow: t('The disk of {dir} on node {node} is far slower than those of the other nodes.', { node, dir }),
    fenced: t('Node {node} is fenced: it cannot reach the leader of the metadata quorum.', { node }),
    stale_metadata: t('The metadata of node {node} is stale.', { node }),
    broken_link: t('Node {node} cannot reach node {peer}.', { node, peer }),
  }[code]
}

function Health({ health, problems }: Overview) {
  if (health === 'ok')
    return (
      <Notice tone="good">
        <strong>{t('The cluster is healthy.')}</strong> {t('All nodes are up and all replicas are in sync.')}
      </Notice>
    )
  return (
    <Notice tone={health === 'warning' ? 'warn' : 'bad'}>
      <strong>{t('The cluster needs attention.')}</strong> <a href={href(['cluster'])}>{problems.map(describe).join(' ')}</a>
    </Notice>
  )
}

function Totals(overview: Overview) {
  return (
    <div class="stats">
      <Stat label={t('Topics')} to={href(['topics'])}>
        {number(overview.topics)}
      </Stat>
      <Stat label={t('Data size')} to={href(['topics'], { sort: 'bytes', desc: 1 })}>
        {bytes(overview.bytes)}
      </Stat>
      <Stat label={t('Groups')} to={href(['groups'])}>
        {number(overview.groups)}
      </Stat>
      <Stat label={t('Delayed')} to={href(['delayed'])}>
        {number(overview.delayed)}
      </Stat>
      <Stat label={t('Half messages')} to={href(['transactions'])}>
        {number(overview.halfMessages)}
      </Stat>
      <Stat label={t('Dead letters')} to={href(['dlq'])}>
        {number(overview.deadLetters)}
      </Stat>
    </div>
  )
}

function Rates({ title, rates, direction }: { title: string; rates: Schema['Rate'][]; direction: 'In' | 'Out' }) {
  const mqtt = rates.some((sample) => sample.mqttIn + sample.mqttOut > 0) ? (['mqtt'] as const) : []
  const series = (['kafka', 'rocketmq', ...mqtt] as const).map((protocol) => ({
    name: protocolNames[protocol],
    tone: protocolTones[protocol],
    values: rates.map((sample) => sample[`${protocol}${direction}`]),
  }))
  const link =
    direction === 'In' ? (
      <a href={href(['topics'], { sort: 'rate', desc: 1 })}>{t('By topic')}</a>
    ) : (
      <a href={href(['clients'])}>{t('Clients')}</a>
    )
  return (
    <Card title={title} actions={link}>
      <Chart
        kind="area"
        label={title}
        series={series}
        times={rates.map(({ time }) => dateTime(time).slice(11, 19))}
        format={rate}
        summary={(values) => values.at(-1) ?? 0}
      />
    </Card>
  )
}

function LargestLag({ worstLag }: Overview) {
  return (
    <Card title={t('Largest lag')} actions={<a href={href(['groups'], { sort: 'lag', desc: 1 })}>{t('All groups')}</a>}>
      <Table
        rows={worstLag}
        rowKey={(row) => row.group}
        empty={<NoneVisible title={t('No consumer lag')} />}
        columns={[
          { label: t('Group'), kind: 'name', cell: (row) => <GroupLink group={row.group} /> },
          { label: t('Type'), cell: (row) => <GroupType type={row.type} /> },
          { label: t('Lag'), kind: 'number', cell: (row) => number(row.lag) },
          { label: t('Time lag'), kind: 'number', cell: timeLag },
        ]}
      />
    </Card>
  )
}

function Nodes({ nodes }: Overview) {
  return (
    <Card title={t('Nodes')} actions={<a href={href(['cluster'])}>{t('Cluster')}</a>}>
      <Table
        rows={nodes}
        rowKey={(node) => node.id}
        columns={[
          { label: t('Node'), kind: 'name', cell: (node) => <NodeState {...node} /> },
          { label: t('Clients'), kind: 'number', cell: (node) => <a href={href(['clients'])}>{number(node.clients)}</a> },
          { label: t('Disk'), kind: 'number', cell: (node) => <Disk {...node} /> },
        ]}
      />
    </Card>
  )
}
