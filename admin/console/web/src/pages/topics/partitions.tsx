import { useState } from 'preact/hooks'
import { can, canOnCluster } from '../../access'
import { api, call, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { topicName } from '../../api/names'
import { cli } from '../../command'
import { bytes, known, number, percent, sum } from '../../format'
import { t } from '../../i18n'
import { href } from '../../router'
import { Action } from '../../ui/action'
import { Meter } from '../../ui/charts'
import { DialogButton } from '../../ui/dialog'
import { Input } from '../../ui/form'
import { Card } from '../../ui/layout'
import { Failure } from '../../ui/status'
import { Table } from '../../ui/table'
import { Badge, Stacked } from '../../ui/values'
import { replicaColumns } from '../cluster'
import { MovePartition, UnpinButton, useCanUnpin } from './moves'

type Partition = Schema['Partition']

export const records = ({ start, end }: Partition) => (start < 0 || end < 0 ? 0 : end - start)

export function Partitions({ name: topic, partitions, ...details }: Schema['TopicDetails']) {
  const placements = useQuery(
    async (signal) => (canOnCluster('describe') ? call(api.GET('/topics/{topic}/placement', { params: { path: { topic } }, signal })) : []),
    [topic],
  )
  const canUnpin = useCanUnpin()
  const canMove = canOnCluster('alter') && details.movable
  const canPurge = can('delete', details) && !details.readOnly
  const counts = partitions.map(records)
  const largest = counts.reduce((a, b) => Math.max(a, b), 0)
  const mean = sum(counts) / counts.length
  const tiered = partitions.some((p) => p.tiers)
  const skew = (p: Partition) => (mean > 0 ? (records(p) > mean ? '+' : '') + percent(records(p) / mean - 1) : '')
  return (
    <Card
      title={t('Partitions (queues)')}
      actions={
        can('alter', details) &&
        !details.readOnly && (
          <DialogButton label={t('Add partitions')}>
            <AddPartitions topic={topic} count={partitions.length} />
          </DialogButton>
        )
      }
    >
      <Failure error={placements.error} />
      <Table<Partition>
        rows={partitions}
        rowKey={(p) => p.partition}
        columns={[
          { label: t('Partition'), cell: ({ partition }) => <a href={href(['topics', topicName(topic)], { partition })}>{partition}</a> },
          canOnCluster('describe') && { label: t('Shard'), cell: (p) => shardCell(placements.data?.[p.partition]) },
          ...replicaColumns(),
          { label: t('Start offset'), kind: 'number', cell: (p) => known(p.start) },
          { label: t('End offset'), kind: 'number', cell: (p) => known(p.end) },
          { label: t('Messages'), kind: 'number', cell: (p) => <Meter share={records(p) / largest}>{number(records(p))}</Meter> },
          { label: t('Skew'), kind: 'number', cell: skew },
          canOnCluster('describe') && { label: t('Size'), kind: 'number', cell: (p) => bytes(p.bytes ?? 0) },
          tiered && { label: t('Local size'), kind: 'number', cell: (p) => bytes(p.tiers?.localBytes ?? 0) },
          tiered && { label: t('Remote size'), kind: 'number', cell: (p) => bytes(p.tiers?.remoteBytes ?? 0) },
        ]}
        actions={
          (canPurge || canMove) &&
          ((p) => (
            <>
              {canMove && canUnpin && placements.data?.[p.partition]?.pinned && <UnpinButton topic={topic} partition={p.partition} />}
              {canMove && (
                <DialogButton label={t('Move')}>
                  <MovePartition topic={topic} partition={p.partition} />
                </DialogButton>
              )}
              {canPurge && (
                <DialogButton label={t('Purge')} kind="danger">
                  <PurgePartition topic={topic} {...p} />
                </DialogButton>
              )}
            </>
          ))
        }
      />
    </Card>
  )
}

function shardCell(placement?: Schema['PartitionPlacement']) {
  if (!placement) return undefined
  const { shard, pinned, move } = placement
  return (
    <Stacked note={move && t('Moving to {shard}', { shard: move.to })}>
      {shard} {pinned && <Badge tone="accent">{t('Pinned')}</Badge>}
    </Stacked>
  )
}

function AddPartitions({ topic, count }: { topic: string; count: number }) {
  const [partitions, setPartitions] = useState(String(count + 1))
  return (
    <Action
      title={t('Add partitions')}
      label={t('Save')}
      command={cli('topic alter', [topic], { partitions })}
      run={() => call(api.PATCH('/topics/{topic}', { params: { path: { topic } }, body: { partitions: Number(partitions) } }))}
    >
      <Input
        label={t('Total partitions')}
        hint={t(
          'Keys of Kafka and RocketMQ producers will move to other partitions, so a consumer with a backlog can receive them out of order. MQTT topic names and gRPC message groups stay where they are. Partitions cannot be removed.',
        )}
        type="number"
        required
        min={count + 1}
        value={partitions}
        onChange={setPartitions}
      />
    </Action>
  )
}

function PurgePartition({ topic, partition, start, end }: Partition & { topic: string }) {
  const [before, setBefore] = useState(String(end))
  return (
    <Action
      title={t('Purge partition {partition}', { partition })}
      label={t('Purge')}
      danger
      confirm={topicName(topic)}
      command={cli('topic purge', [topic], { partition, before: before || 'OFFSET' })}
      run={() => call(api.POST('/topics/{topic}/purge', { params: { path: { topic }, query: { partition, before: Number(before) } } }))}
    >
      <Input label={t('Delete messages below this offset')} type="number" required min={start} value={before} onChange={setBefore} />
    </Action>
  )
}
