import { canOnCluster } from '../access'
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
import { PartitionMoves } from './topics/moves'
import { Upgrade } from './upgrade'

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
              <Notice tone="warn">{t('The nodes run different versions. New features are enabled after the upgrade is finalized.')}</Notice>
            )}
            {cluster.placement && <PlacementNotices {...cluster.placement} />}
            <div class="stats">
              <Stat label={t('Nodes up')}>
                {cluster.nodes.filter((node) => node.up).length} / {cluster.nodes.length}
              </Stat>
              <Stat label={t('Shards')}>{cluster.shards.length}</Stat>
              <Stat label={t('Partitions moving')}>{number(cluster.moving)}</Stat>
              {cluster.placement && cluster.nodes.length > 1 && (
                <Stat label={t('Skew: replicas / leaders')}>
                  {cluster.placement.replicaSkew} / {cluster.placement.leaderSkew}
                </Stat>
              )}
              <Stat label={t('Feature level')}>{cluster.featureLevel}</Stat>
            </div>
            {cluster.upgrade && <Upgrade {...cluster.upgrade} />}
            {!!cluster.placement?.moving.length && <PartitionMoves moves={cluster.placement.moving} />}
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

function PlacementNotices({ balancer, paused, moves, partitionMoves, partitionBalancer, nodes, shards }: Schema['Placement']) {
  const violations = shards.filter((shard) => shard.rackViolation).map((shard) => shard.name)
  const planned = moves.length + partitionMoves.length
  const automatic = moves.length > 0 ? balancer : partitionBalancer
  return (
    <>
      {violations.length > 0 && (
        <Notice tone="warn">{t('Replicas share a rack although another is available: {shards}', { shards: violations.join(', ') })}</Notice>
      )}
      {planned > 0 && (
        <Notice tone="warn">
          {t('The cluster is not balanced. Planned moves: {count}.', { count: planned })}{' '}
          {automatic ? paused && t('The balancer is waiting: {reason}.', { reason: paused }) : <code>{cli('node rebalance', [])}</code>}
        </Notice>
      )}
      {nodes
        .filter((node) => node.drained)
        .map(({ id, canStop, waiting = '' }) => (
          <Notice key={id} tone={canStop ? 'good' : 'warn'}>
            {canStop
              ? t('Node {id} is drained and can be stopped.', { id })
              : t('Do not stop node {id} yet: {reason}.', { id, reason: waiting })}
          </Notice>
        ))}
    </>
  )
}

export function NodeState({ id, up, drained }: Node) {
  const name = t('Node {id}', { id })
  return (
    <div class="row">
      {canOnCluster('describeConfigs') ? <a href={href(['settings'], { node: id })}>{name}</a> : name}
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

function Nodes({ nodes, placement }: Cluster) {
  const load = (id: number) => placement?.nodes.find((node) => node.id === id)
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
          { label: t('Replicas'), kind: 'number', cell: (node) => load(node.id)?.replicas },
          { label: t('Preferred leaders'), kind: 'number', cell: (node) => load(node.id)?.leaders },
          { label: t('Version'), cell: (node) => node.version },
          { label: t('Uptime'), kind: 'number', cell: (node) => (node.up && node.started > 0 ? age(node.started) : '') },
          { label: t('Disk'), kind: 'number', cell: (node) => <Disk {...node} /> },
        ]}
        actions={nodes.length > 1 && canOnCluster('alter') && ((node) => <NodeActions {...node} />)}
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
          hint={t('Replicas that have not finished moving will stay on this node.')}
          command={cli('node drain', [id], { cancel: true })}
          run={() => call(api.DELETE('/nodes/{node}/drain', { params }))}
        />
      ) : (
        <ActionButton
          label={t('Drain')}
          title={title}
          hint={t('The replicas and the voter role of this node will move to other nodes. Clients keep working during the drain.')}
          command={cli('node drain', [id], { wait: 0 })}
          run={() => call(api.POST('/nodes/{node}/drain', { params }))}
        />
      )}
      {!up && (
        <ActionButton
          label={t('Remove')}
          title={title}
          hint={t('The node will be removed from the cluster. Remove a node only after it is permanently stopped.')}
          danger
          confirm={String(id)}
          command={cli('node remove', [id])}
          run={() => call(api.DELETE('/nodes/{node}', { params }))}
        />
      )}
    </>
  )
}

function Shards({ shards, placement }: Cluster) {
  const shardPlacement = (name: string) => placement?.shards.find((shard) => shard.name === name)
  return (
    <Card title={t('Shards')}>
      <Table<Schema['Shard']>
        rows={shards}
        rowKey={(shard) => shard.name}
        columns={[
          {
            label: t('Broker name'),
            kind: 'name',
            cell: ({ name }) => (
              <div class="row">
                {name}
                {shardPlacement(name)?.rackViolation && <Badge tone="warn">{t('Rack violation')}</Badge>}
                {shardPlacement(name)?.pinned && <Badge>{t('Pinned')}</Badge>}
                {shardPlacement(name)?.surplus && <Badge tone="warn">{t('Being retired')}</Badge>}
              </div>
            ),
          },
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
          { label: t('Lag (entries)'), kind: 'number', cell: (member) => known(member.lag) },
        ]}
        actions={
          members.length > 1 && canOnCluster('alter') && ((member) => <VoterAction id={member.id} isVoter={voters.includes(member)} />)
        }
      />
    </Card>
  )
}

function VoterAction({ id, isVoter }: { id: number; isVoter: boolean }) {
  const params = { path: { node: id } }
  const title = t('Node {id}', { id })
  return isVoter ? (
    <ActionButton
      label={t('Remove voter')}
      title={title}
      hint={t('The node will become an observer. A quorum with fewer voters tolerates fewer failures.')}
      danger
      command={cli('quorum remove', [id])}
      run={() => call(api.DELETE('/quorum/voters/{node}', { params }))}
    />
  ) : (
    <ActionButton
      label={t('Add voter')}
      title={title}
      hint={t('The node will become a voter in the metadata quorum.')}
      command={cli('quorum add', [id])}
      run={() => call(api.PUT('/quorum/voters/{node}', { params }))}
    />
  )
}
