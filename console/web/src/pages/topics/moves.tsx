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
import { Select, useForm } from '../../ui/form'
import { Card } from '../../ui/layout'
import { Failure } from '../../ui/status'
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

export function MovePartition({ topic, partition }: { topic: string; partition: number }) {
  const params = { path: { topic } }
  const { data, error } = useQuery(
    (signal) => Promise.all([call(api.GET('/cluster', { signal })), call(api.GET('/topics/{topic}/placement', { params, signal }))]),
    [],
    { poll: false },
  )
  const { form, bind } = useForm({ shard: '' })
  const current = data?.[1][partition]?.shard ?? ''
  const broker = data?.[1][partition]?.broker
  const shard = form.shard || current
  const options = Object.fromEntries((data?.[0].shards ?? []).map(({ name, replicas }) => [name, `${name} (${replicas.join(', ')})`]))
  return (
    <Action
      title={t('Move partition {partition}', { partition })}
      label={t('Move')}
      command={cli('partition move', [topic, partition], { shard, wait: 0 })}
      run={() => call(api.POST('/topics/{topic}/moves', { params, body: { shard, partitions: [partition] } }))}
    >
      <Failure error={error} />
      <Select
        label={t('Target shard')}
        hint={t('Clients keep working during the move. The balancer will leave the partition in this shard.')}
        options={options}
        {...bind('shard')}
        value={shard}
      />
      {broker && shard !== broker && (
        <p>{t('RocketMQ clients keep using {broker}, which forwards their requests to this shard.', { broker })}</p>
      )}
    </Action>
  )
}
