import { useState } from 'preact/hooks'
import { canOnCluster } from '../../access'
import { api, call, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { topicName } from '../../api/names'
import { cli } from '../../command'
import { bytes, percent } from '../../format'
import { t } from '../../i18n'
import { href } from '../../router'
import { Action, ActionButton } from '../../ui/action'
import { Meter } from '../../ui/charts'
import { Checkbox, Select } from '../../ui/form'
import { Card } from '../../ui/layout'
import { Failure, Notice } from '../../ui/status'
import { Table } from '../../ui/table'
import { Stacked } from '../../ui/values'

type Move = Schema['PartitionMove']

export function PartitionMoves({ moves }: { moves: Move[] }) {
  const states = { planned: t('Queued'), queued: t('Queued'), copying: t('Copying'), waiting: t('Waiting'), switching: t('Switching') }
  const share = (move: Move) => (move.bytes > 0 ? Math.min(move.copied / move.bytes, 1) : 0)
  return (
    <Card title={t('Partitions moving')}>
      <Table
        rows={moves}
        rowKey={(move) => `${move.topic}/${move.partition}`}
        columns={[
          {
            label: t('Topic'),
            kind: 'name',
            cell: ({ topic }) => <a href={href(['topics', topicName(topic), 'partitions'])}>{topicName(topic)}</a>,
          },
          { label: t('Partition'), cell: (move) => move.partition },
          { label: t('Shards'), cell: ({ from, to }) => `${from} → ${to}` },
          { label: t('State'), cell: (move) => <Stacked note={move.detail}>{states[move.state]}</Stacked> },
          { label: t('Size'), kind: 'number', cell: (move) => bytes(move.bytes) },
          { label: t('Copied'), kind: 'number', cell: (move) => <Meter share={share(move)}>{percent(share(move))}</Meter> },
        ]}
        actions={
          canOnCluster('alter') &&
          (({ topic, partition }) => (
            <ActionButton
              label={t('Cancel move')}
              title={t('Move partition {partition}', { partition })}
              hint={t('The partition will stay in its shard, and its copy will be deleted.')}
              command={cli('partition cancel', [topic, partition])}
              run={() => call(api.DELETE('/topics/{topic}/moves', { params: { path: { topic }, query: { partition } } }))}
            />
          ))
        }
      />
    </Card>
  )
}

/** Below this feature level, every move pins its partition, and only all pins together can be removed. */
const unpinLevel = 15

/** useCanUnpin returns undefined until the feature level is known. */
export function useCanUnpin() {
  const { data } = useQuery(async (signal) => (canOnCluster('alter') ? call(api.GET('/upgrade', { signal })) : undefined), [], {
    poll: false,
  })
  return data && data.featureLevel >= unpinLevel
}

interface Props {
  topic: string
  partition: number
}

export function UnpinButton({ topic, partition }: Props) {
  return (
    <ActionButton
      label={t('Unpin')}
      title={t('Unpin partition {partition}', { partition })}
      hint={t('The balancer may then move the partition to another shard.')}
      command={cli('partition unpin', [topic, partition])}
      run={() => call(api.DELETE('/topics/{topic}/pins', { params: { path: { topic }, query: { partition } } }))}
    />
  )
}

function describeShard({ name, leader }: Schema['Shard'], current?: string) {
  const text = leader < 0 ? t('{name}, no leader', { name }) : t('{name}, led by node {leader}', { name, leader })
  return name === current ? t('{shard} (current)', { shard: text }) : text
}

export function MovePartition({ topic, partition }: Props) {
  const params = { path: { topic } }
  const { data, error, loading } = useQuery(
    (signal) => Promise.all([call(api.GET('/cluster', { signal })), call(api.GET('/topics/{topic}/placement', { params, signal }))]),
    [],
    { poll: false },
  )
  const canUnpin = useCanUnpin()
  const placement = data?.[1][partition]
  const [shard, setShard] = useState('')
  const [chosenPin, setPin] = useState<boolean>()
  const pin = chosenPin ?? placement?.pinned ?? false
  const stays = shard === placement?.shard
  const unchanged = stays && pin === placement.pinned && !placement.move
  const needsPin = canUnpin === false && !pin
  const unpinned = !pin || undefined
  return (
    <Action
      title={t('Move partition {partition}', { partition })}
      label={stays && pin ? t('Pin') : t('Move')}
      disabled={!shard || unchanged || needsPin}
      command={cli('partition move', [topic, partition], { shard: shard || 'SHARD', unpinned, wait: 0 })}
      run={() => call(api.POST('/topics/{topic}/moves', { params, body: { shard, partitions: [partition], unpinned } }))}
    >
      <Failure error={error} />
      <div aria-busy={loading}>
        <Select
          label={t('Target shard')}
          hint={stays ? t('The partition is already in this shard.') : t('Clients keep working during the move.')}
          options={[
            ['', t('Select a shard')],
            ...(data?.[0].shards ?? []).map((each) => [each.name, describeShard(each, placement?.shard)] as const),
          ]}
          value={shard}
          onChange={setShard}
        />
      </div>
      <Checkbox label={t('Pin the partition, so that the balancer does not move it')} value={pin} onChange={setPin} />
      {needsPin && (
        <Notice tone="warn">{t('Until the upgrade is finalized, every move pins its partition. Select the checkbox above.')}</Notice>
      )}
      {placement && shard && !stays && shard !== placement.broker && (
        <p>{t('RocketMQ clients keep using {broker}, which forwards their requests to this shard.', { broker: placement.broker })}</p>
      )}
    </Action>
  )
}
