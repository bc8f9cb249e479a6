import { api, call, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { cli } from '../../command'
import { duration, known, number, sum } from '../../format'
import { t } from '../../i18n'
import { href } from '../../router'
import { DialogButton } from '../../ui/dialog'
import { Card, Page } from '../../ui/layout'
import { Empty, Loaded } from '../../ui/status'
import { Table } from '../../ui/table'
import { Badge, protocolNames, Stacked, type Tone } from '../../ui/values'
import { CreateMirror } from './create'

export function MirrorState({ state }: Pick<Schema['MirrorTopic'], 'state'>) {
  const states: Record<typeof state, [string, Tone]> = {
    mirroring: [t('Mirroring'), 'accent'],
    paused: [t('Paused'), 'neutral'],
    promoting: [t('Promoting'), 'warn'],
    switching: [t('Switching'), 'warn'],
    promoted: [t('Promoted'), 'good'],
    failed: [t('Failed'), 'bad'],
  }
  return <Badge tone={states[state][1]}>{states[state][0]}</Badge>
}

export const MirrorLag = ({ lag, lagMs }: { lag: number; lagMs: number }) => (
  <Stacked note={lagMs >= 1000 && duration(lagMs)}>{known(lag)}</Stacked>
)

export const MirrorSource = ({ protocol, addresses }: Schema['MirrorSummary']) => (
  <Stacked note={protocolNames[protocol]}>{addresses.join(', ')}</Stacked>
)

export function MirrorsPage() {
  const list = useQuery((signal) => call(api.GET('/mirrors', { signal })))
  const empty = (
    <Empty
      title={t('No mirrors')}
      hint={t('A mirror copies topics from Kafka, RocketMQ or another duolog cluster, and keeps their offsets.')}
      command={cli('mirror create', ['old'], { 'from-kafka': 'kafka-1:9092', 'dry-run': true })}
    />
  )
  return (
    <Page
      title={t('Mirrors')}
      actions={
        <DialogButton label={t('Create a mirror')} kind="primary">
          <CreateMirror />
        </DialogButton>
      }
    >
      <Card>
        <Loaded query={list}>
          {(mirrors) => (
            <Table
              rows={mirrors}
              rowKey={({ name }) => name}
              empty={empty}
              columns={[
                {
                  label: t('Name'),
                  kind: 'name',
                  cell: ({ name }) => (
                    <a class="row-link" href={href(['mirrors', name])}>
                      {name}
                    </a>
                  ),
                },
                { label: t('State'), cell: MirrorState },
                { label: t('Source'), kind: 'name', cell: MirrorSource },
                { label: t('Topics'), kind: 'number', cell: ({ topicStates }) => number(sum(Object.values(topicStates))) },
                { label: t('Lag'), kind: 'number', cell: MirrorLag },
                {
                  label: t('Problems'),
                  kind: 'number',
                  cell: ({ problems }) => (problems.length > 0 ? <Badge tone="bad">{problems.length}</Badge> : ''),
                },
              ]}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  )
}
