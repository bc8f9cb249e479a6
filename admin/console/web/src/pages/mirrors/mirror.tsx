import { useState } from 'preact/hooks'
import { api, call, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { cli } from '../../command'
import { bytes, dateTime, known, none, number } from '../../format'
import { t } from '../../i18n'
import { href, navigate } from '../../router'
import { Action, ActionButton } from '../../ui/action'
import { Dialog, DialogButton } from '../../ui/dialog'
import { Checkbox, useForm } from '../../ui/form'
import { Card, Details, Page } from '../../ui/layout'
import { Loaded } from '../../ui/status'
import { Table } from '../../ui/table'
import { Badge, GroupLink, Time, TopicLink, type Tone } from '../../ui/values'
import { Lines, ThrottleInput, throttleOf } from './create'
import { MirrorLag, MirrorSource, MirrorState } from './list'

type Status = Schema['MirrorStatus']

export function MirrorPage({ mirror }: { mirror: string }) {
  const query = useQuery((signal) => call(api.GET('/mirrors/{mirror}', { params: { path: { mirror } }, signal })), [mirror])
  const actions = query.data && (
    <>
      <Controls mirror={mirror} state={query.data.state} />
      <DialogButton label={t('Throttle')}>
        <Throttle {...query.data} />
      </DialogButton>
      <DialogButton label={t('Delete')} kind="danger">
        <DeleteMirror {...query.data} />
      </DialogButton>
    </>
  )
  return (
    <Page title={mirror} parent={<a href={href(['mirrors'])}>{t('Mirrors')}</a>} actions={actions}>
      <Loaded query={query}>{(status) => <Overview {...status} />}</Loaded>
    </Page>
  )
}

function Overview(status: Status) {
  const { pending, lastContact, bytesPerSecond, findings = [] } = status
  const unlisted = (lines: string[]) => lines.filter((line) => !findings.some(({ name }) => line.startsWith(`[${name}]`)))
  return (
    <div class="stack">
      <Lines tone="bad" lines={unlisted(status.problems)} />
      {status.state === 'promoting' && <Lines tone="warn" lines={unlisted(status.waiting)} />}
      <Lines tone="warn" lines={status.warnings} />
      <Details
        entries={[
          [t('State'), <MirrorState {...status} />],
          [t('Source'), <MirrorSource {...status} />],
          [t('Last contact'), lastContact ? <Time at={lastContact} /> : none],
          [t('Lag'), <MirrorLag {...status} />],
          [t('Throttle'), bytesPerSecond ? t('{n}/s', { n: bytes(bytesPerSecond) }) : t('Unlimited')],
          [t('Delayed and half messages at the source'), pending && number(pending.delayed + pending.half)],
        ]}
      />
      {findings.length > 0 && <Findings mirror={status.name} findings={findings} />}
      {status.reverse && <Reversal {...status.reverse} />}
      <Card title={t('Topics')}>
        <Table
          rows={status.topics}
          rowKey={({ name }) => name}
          columns={[
            { label: t('Topic'), kind: 'name', cell: ({ name }) => <TopicLink topic={name} /> },
            { label: t('State'), cell: MirrorState },
            { label: t('Partitions'), kind: 'number', cell: ({ partitions }) => number(partitions) },
            { label: t('Lag'), kind: 'number', cell: MirrorLag },
            { label: t('Lost offsets'), kind: 'number', cell: ({ lost }) => (lost > 0 ? <Badge tone="bad">{number(lost)}</Badge> : '') },
          ]}
          actions={({ name }) => (
            <DialogButton label={t('Details')}>
              <TopicDetails mirror={status.name} topic={name} />
            </DialogButton>
          )}
        />
      </Card>
      {status.groups.length > 0 && (
        <Card title={t('Groups')}>
          <Table
            rows={status.groups}
            rowKey={({ name }) => name}
            columns={[
              { label: t('Group'), kind: 'name', cell: ({ name }) => <GroupLink group={name} /> },
              { label: t('State'), cell: GroupState },
            ]}
          />
        </Card>
      )}
    </div>
  )
}

function Reversal({ topics, waiting }: Schema['MirrorReversal']) {
  const states: Record<Schema['MirrorReversedTopic']['state'], [string, Tone]> = {
    reversing: [t('Copying back'), 'good'],
    finishing: [t('Finishing'), 'warn'],
    finished: [t('Clients can return'), 'accent'],
  }
  return (
    <>
      <Lines tone="warn" lines={waiting} />
      <Card title={t('Copied back to the source')}>
        <Table
          rows={topics}
          rowKey={({ name }) => name}
          columns={[
            { label: t('Topic'), kind: 'name', cell: ({ name }) => <TopicLink topic={name} /> },
            { label: t('State'), cell: ({ state }) => <Badge tone={states[state][1]}>{states[state][0]}</Badge> },
            { label: t('Partitions'), kind: 'number', cell: ({ partitions }) => number(partitions) },
            { label: t('Lag'), kind: 'number', cell: ({ lag }) => known(lag) },
            { label: t('Lost offsets'), kind: 'number', cell: ({ lost }) => (lost > 0 ? <Badge tone="bad">{number(lost)}</Badge> : '') },
          ]}
        />
      </Card>
    </>
  )
}

function Findings({ mirror, findings }: { mirror: string; findings: Schema['MirrorFinding'][] }) {
  return (
    <Card title={t('Differences from the source')}>
      <Table
        rows={findings}
        rowKey={({ name }) => name}
        columns={[
          { label: t('Name'), kind: 'name', cell: ({ name, temporary }) => <Badge tone={temporary ? 'warn' : 'bad'}>{name}</Badge> },
          { label: t('Details'), kind: 'name', cell: ({ text }) => text },
          { label: t('Command'), kind: 'name', cell: ({ command }) => <code>{command}</code> },
        ]}
        actions={({ name, text, required }) =>
          !required && (
            <ActionButton
              label={t('Accept')}
              title={`${t('Accept')}: ${name}`}
              hint={text}
              command={cli('mirror accept', [mirror, name])}
              run={() => call(api.POST('/mirrors/{mirror}/accept', { params: { path: { mirror }, query: { finding: name } } }))}
            />
          )
        }
      />
    </Card>
  )
}

function GroupState({ state }: Schema['MirrorGroup']) {
  const states: Record<typeof state, [string, Tone]> = {
    copied: [t('Same offsets as the source'), 'good'],
    clamped: [t('Ahead of the copy'), 'warn'],
    moved: [t('Consumes from this cluster'), 'accent'],
    failed: [t('Failed'), 'bad'],
  }
  return <Badge tone={states[state][1]}>{states[state][0]}</Badge>
}

function TopicDetails({ mirror, topic }: { mirror: string; topic: string }) {
  const params = { path: { mirror }, query: { topic, partitions: true } }
  const query = useQuery((signal) => call(api.GET('/mirrors/{mirror}', { params, signal })), [params])
  const abortedText = ({ producerId, partition, firstOffset }: Schema['MirrorTransaction']) =>
    t('The transaction of producer {producerId} in partition {partition} was aborted from offset {firstOffset}.', {
      producerId,
      partition,
      firstOffset,
    })
  return (
    <Dialog kind="drawer" title={topic}>
      <Loaded query={query}>
        {({ topics }) =>
          topics.map(({ name, state, lagAtSwitch, events = [], aborted = [], details = [] }) => (
            <div class="stack" key={name}>
              <div class="row">
                <Controls mirror={mirror} topic={name} state={state} />
              </div>
              <Lines tone="bad" lines={events.map(({ time, text }) => `${dateTime(time)} ${text}`)} />
              <Lines tone="warn" lines={aborted.map(abortedText)} />
              {lagAtSwitch !== undefined && <Details entries={[[t('Lag at the switch'), known(lagAtSwitch)]]} />}
              <div class="card">
                <Table
                  rows={details}
                  rowKey={({ partition }) => partition}
                  columns={[
                    { label: t('Partition'), cell: ({ partition }) => partition },
                    { label: t('Source'), cell: ({ source }) => source },
                    { label: t('Copied up to'), kind: 'number', cell: ({ copied }) => known(copied) },
                    { label: t('End at the source'), kind: 'number', cell: ({ sourceEnd }) => known(sourceEnd) },
                    { label: t('Problems'), kind: 'name', cell: ({ error }) => error },
                  ]}
                />
              </div>
            </div>
          ))
        }
      </Loaded>
    </Dialog>
  )
}

/** Controls has the buttons that change the state of a mirror, or of one of its topics. */
function Controls({ mirror, topic, state }: { mirror: string; topic?: string; state: Status['state'] }) {
  const name = topic ?? mirror
  const control = (action: 'pause' | 'resume' | 'promote' | 'failover', label: string) => ({
    label,
    title: `${label}: ${name}`,
    command: cli(`mirror ${action}`, [mirror], { topic }),
    run: () => call(api.POST(`/mirrors/{mirror}/${action}`, { params: { path: { mirror }, query: { topic } } })),
  })
  if (state === 'promoted' || state === 'switching') return null
  return (
    <>
      {state === 'mirroring' ? (
        <>
          <ActionButton
            {...control('pause', t('Pause'))}
            hint={t('Copying stops. The source may delete records before they are copied.')}
          />
          <ActionButton
            {...control('promote', t('Promote'))}
            hint={t('Stop the producers at the source first. The copies become writable when the source is idle and fully copied.')}
          />
        </>
      ) : (
        <ActionButton {...control('resume', t('Resume'))} hint={t('Copying continues, and a waiting promotion is canceled.')} />
      )}
      <ActionButton
        {...control('failover', t('Fail over'))}
        hint={t('The copies become writable now. Records that are not copied are missing, and open transactions are aborted.')}
        danger
        confirm={name}
      />
    </>
  )
}

function Throttle({ name, bytesPerSecond }: Status) {
  const [value, onChange] = useState(bytesPerSecond ? String(bytesPerSecond / 2 ** 20) : '')
  const body = { bytesPerSecond: throttleOf(value) }
  return (
    <Action
      title={t('Throttle')}
      label={t('Save')}
      command={cli('mirror update', [name], { throttle: body.bytesPerSecond })}
      run={() => call(api.PATCH('/mirrors/{mirror}', { params: { path: { mirror: name } }, body }))}
    >
      <ThrottleInput value={value} onChange={onChange} />
    </Action>
  )
}

function DeleteMirror({ name, state }: Status) {
  const { form, bind } = useForm({ deleteTopics: false, force: false })
  return (
    <Action
      title={t('Delete the mirror {name}', { name })}
      label={t('Delete')}
      danger
      confirm={name}
      command={cli('mirror delete', [name], { 'delete-topics': form.deleteTopics, force: form.force })}
      run={() => call(api.DELETE('/mirrors/{mirror}', { params: { path: { mirror: name }, query: form } }))}
      done={() => navigate(['mirrors'])}
    >
      <p>{t('Promoted topics and copied group offsets stay. The source is not changed.')}</p>
      {state !== 'promoted' && <Checkbox label={t('Also delete the copies that are not promoted')} {...bind('deleteTopics')} />}
      <Checkbox label={t('Give up the messages and offsets that are only at the source')} {...bind('force')} />
    </Action>
  )
}
