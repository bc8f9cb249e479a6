import { api, call, type Schema } from '../api/client'
import { useQuery } from '../api/hooks'
import { cli } from '../command'
import { age, bytes, day, duration, known, none, number, percent } from '../format'
import { t } from '../i18n'
import { href } from '../router'
import { ActionButton } from '../ui/action'
import { Meter } from '../ui/charts'
import { Card, Page, Stat } from '../ui/layout'
import { Loaded, Notice } from '../ui/status'
import { Table, type Column } from '../ui/table'
import { Badge, Stacked } from '../ui/values'

type Cluster = Schema['Cluster']
type Node = Schema['Node']

export function ClusterPage() {
  const query = useQuery((signal) => call(api.GET('/cluster', { signal })))
  return (
    <Page title={t('Cluster')} actions={query.data && <small>{t('Cluster ID: {id}', { id: query.data.id })}</small>}>
      <Loaded query={query}>
        {(cluster) => (
          <>
            {new Set(cluster.nodes.map((node) => node.version).filter(Boolean)).size > 1 && (
              <Notice tone="warn">{t('The nodes run different versions. New features start when the last one is upgraded.')}</Notice>
            )}
            <div class="stats">
              <Stat label={t('Nodes up')}>
                {cluster.nodes.filter((node) => node.up).length} / {cluster.nodes.length}
              </Stat>
              <Stat label={t('Shards')}>{cluster.shards.length}</Stat>
              <Stat label={t('Partitions moving')}>{number(cluster.moving)}</Stat>
              <Stat label={t('Feature level')}>{cluster.featureLevel}</Stat>
            </div>
            <Nodes {...cluster} />
            <div class="columns">
              <Shards {...cluster} />
              <Quorum {...cluster.quorum} />
            </div>
          </>
        )}
      </Loaded>
    </Page>
  )
}

export function NodeState({ id, up, drained }: Node) {
  return (
    <div class="row">
      <a href={href(['settings'], { node: id })}>{t('Node {id}', { id })}</a>
      <Badge tone={up ? 'good' : 'bad'}>{up ? t('Up') : t('Down')}</Badge>
      {drained && <Badge tone="warn">{t('Drained')}</Badge>}
    </div>
  )
}

export function Disk({ diskFree, diskTotal, diskDaysLeft = Infinity }: Node) {
  if (diskTotal <= 0) return none
  const used = 1 - diskFree / diskTotal
  const forecast = diskDaysLeft < 365 ? ` · ${t('full in {time}', { time: duration(diskDaysLeft * day) })}` : ''
  return (
    <Stacked note={t('{size} free', { size: bytes(diskFree) }) + forecast}>
      <Meter share={used}>{percent(used)}</Meter>
    </Stacked>
  )
}

export function replicaColumns(): Column<Pick<Schema['Shard'], 'leader' | 'replicas' | 'inSync'>>[] {
  return [
    { label: t('Leader'), cell: ({ leader }) => (leader < 0 ? <Badge tone="bad">{t('Offline')}</Badge> : leader) },
    { label: t('Replicas'), cell: ({ replicas }) => replicas.join(', ') },
    {
      label: t('In sync'),
      cell: ({ replicas, inSync }) => <Badge tone={inSync.length < replicas.length ? 'warn' : 'good'}>{inSync.join(', ') || none}</Badge>,
    },
  ]
}

function Nodes({ nodes }: Cluster) {
  return (
    <Card title={t('Nodes')}>
      <Table
        rows={nodes}
        rowKey={(node) => node.id}
        columns={[
          {
            label: t('Node'),
            kind: 'name',
            cell: (node) => (
              <Stacked
                note={
                  <>
                    {[...node.roles, node.rack].filter(Boolean).join(' · ')}
                    <br />
                    {node.dataDir}
                  </>
                }
              >
                <NodeState {...node} />
              </Stacked>
            ),
          },
          {
            label: t('Listeners'),
            cell: (node) =>
              node.listeners.map(({ name, address }) => (
                <div key={name}>
                  <code>
                    <span class="muted">{name}://</span>
                    {address}
                  </code>
                </div>
              )),
          },
          { label: t('Version'), cell: (node) => node.version },
          { label: t('Uptime'), kind: 'number', cell: (node) => (node.up && node.started > 0 ? age(node.started) : '') },
          { label: t('Disk'), kind: 'number', cell: (node) => <Disk {...node} /> },
        ]}
        actions={(node) => nodes.length > 1 && <NodeActions {...node} />}
      />
    </Card>
  )
}

function NodeActions({ id, up, drained }: Node) {
  const params = { path: { node: id } }
  const title = t('Node {id}', { id })
  return (
    <>
      {drained ? (
        <ActionButton
          label={t('Cancel drain')}
          title={title}
          hint={t('Replicas that are still moving stay on this node.')}
          command={cli('node drain', [id], { cancel: true })}
          run={() => call(api.DELETE('/nodes/{node}/drain', { params }))}
        />
      ) : (
        <ActionButton
          label={t('Drain')}
          title={title}
          hint={t('The replicas of this node move to other nodes. Clients keep working meanwhile.')}
          command={cli('node drain', [id], { wait: 0 })}
          run={() => call(api.POST('/nodes/{node}/drain', { params }))}
        />
      )}
      {!up && (
        <ActionButton
          label={t('Remove')}
          title={title}
          hint={t('The cluster forgets this node. Do this only if it has stopped for good.')}
          danger
          confirm={String(id)}
          command={cli('node remove', [id])}
          run={() => call(api.DELETE('/nodes/{node}', { params }))}
        />
      )}
    </>
  )
}

function Shards({ shards }: Cluster) {
  return (
    <Card title={t('Shards')}>
      <Table<Schema['Shard']>
        rows={shards}
        rowKey={(shard) => shard.name}
        columns={[
          { label: t('Broker name'), kind: 'name', cell: (shard) => shard.name },
          ...replicaColumns(),
          { label: t('Partitions'), kind: 'number', cell: (shard) => number(shard.partitions) },
        ]}
      />
    </Card>
  )
}

function Quorum({ leader, epoch, voters, observers }: Schema['Quorum']) {
  const members = [...voters, ...observers]
  return (
    <Card title={t('Metadata quorum')} actions={<small>{t('Epoch {epoch}', { epoch })}</small>}>
      {leader < 0 && <Notice tone="bad">{t('The metadata quorum has no leader.')}</Notice>}
      <Table
        rows={members}
        rowKey={(member) => member.id}
        columns={[
          { label: t('Node'), cell: (member) => member.id },
          {
            label: t('Role'),
            cell: (member) =>
              member.id === leader ? (
                <Badge tone="accent">{t('Leader')}</Badge>
              ) : (
                <Badge>{voters.includes(member) ? t('Voter') : t('Observer')}</Badge>
              ),
          },
          { label: t('Entries behind'), kind: 'number', cell: (member) => known(member.lag) },
        ]}
        actions={(member) => members.length > 1 && <VoterAction id={member.id} votes={voters.includes(member)} />}
      />
    </Card>
  )
}

function VoterAction({ id, votes }: { id: number; votes: boolean }) {
  const params = { path: { node: id } }
  const title = t('Node {id}', { id })
  return votes ? (
    <ActionButton
      label={t('Remove voter')}
      title={title}
      hint={t('The node only follows the quorum. Fewer voters tolerate fewer failures.')}
      danger
      command={cli('quorum remove', [id])}
      run={() => call(api.DELETE('/quorum/voters/{node}', { params }))}
    />
  ) : (
    <ActionButton
      label={t('Add voter')}
      title={title}
      hint={t('The node votes in the metadata quorum.')}
      command={cli('quorum add', [id])}
      run={() => call(api.PUT('/quorum/voters/{node}', { params }))}
    />
  )
}
