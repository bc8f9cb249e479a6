// An offset reset has two steps: a dry run, then a review of its result before the reset is applied.
import { api, call, type Schema } from '../../api/client'
import { topicName } from '../../api/names'
import type { operations } from '../../api/schema'
import { cli } from '../../command'
import { isoTime, known, number } from '../../format'
import { t } from '../../i18n'
import { Action } from '../../ui/action'
import { openDialog } from '../../ui/dialog'
import { Checkbox, Input, Select, useForm } from '../../ui/form'
import { Empty, Notice } from '../../ui/status'
import { Table } from '../../ui/table'

type Reset = operations['resetGroup']['requestBody']['content']['application/json']

const blank = { to: 'earliest' as Reset['to'], offset: '', time: '', stored: false, shift: '', topic: '', partitions: '' }
type Form = typeof blank

function request({ to, offset, time, stored, shift, topic, partitions }: Form, dryRun: boolean): Reset {
  return {
    to,
    dryRun,
    ...(to === 'offset' && { offset: Number(offset) }),
    ...(to === 'shift' && { shift: Number(shift) }),
    ...(to === 'time' && { time: isoTime(time), stored }),
    ...(topic && { topics: { [topic]: partitions.match(/\d+/g)?.map(Number) ?? [] } }),
  }
}

function change(group: string, body: Reset) {
  const flags = {
    'to-earliest': body.to === 'earliest',
    'to-latest': body.to === 'latest',
    'to-offset': body.offset,
    'to-time': body.time,
    stored: body.stored,
    shift: body.shift,
    topic: Object.entries(body.topics ?? {}).map(([topic, partitions]) => (partitions.length ? `${topic}:${partitions.join(',')}` : topic)),
    'dry-run': body.dryRun,
  }
  return { command: cli('group reset', [group], flags), run: () => call(api.POST('/group/reset', { params: { query: { group } }, body })) }
}

export function ResetOffsets({ details, initial = blank }: { details: Schema['Group']; initial?: Form }) {
  const { form, bind } = useForm(initial)
  return (
    <Action
      title={t('Reset offsets: choose a position')}
      label={t('Dry run')}
      {...change(details.group, request(form, true))}
      done={(moves) => openDialog(<Review details={details} form={form} moves={moves} />)}
    >
      {details.members.length > 0 && <Notice tone="warn">{t('The group has active members. Stop them before resetting offsets.')}</Notice>}
      <Select
        label={t('Reset to')}
        {...bind('to')}
        options={{
          earliest: t('Earliest offset'),
          latest: t('Latest offset'),
          time: t('Timestamp'),
          offset: t('Specific offset'),
          shift: t('Shift from the current offset'),
        }}
      />
      {form.to === 'offset' && <Input label={t('Offset')} type="number" min={0} required {...bind('offset')} />}
      {form.to === 'shift' && (
        <Input label={t('Shift by')} hint={t('A negative value moves the offset backward.')} type="number" required {...bind('shift')} />
      )}
      {form.to === 'time' && (
        <>
          <Input label={t('Local time')} type="datetime-local" step={1} required {...bind('time')} />
          <Checkbox label={t('Use the store time, as RocketMQ does')} {...bind('stored')} />
        </>
      )}
      <div class="pair">
        <Input label={t('Topic')} placeholder={t('All')} {...bind('topic')} />
        {form.topic && (
          <Input
            label={t('Partitions')}
            placeholder={t('All')}
            hint={t('For example: 0, 2')}
            pattern="\d+(, *\d+)*"
            {...bind('partitions')}
          />
        )}
      </div>
    </Action>
  )
}

function effect({ from, to }: Schema['Move']) {
  if (from < 0 || from === to) return ''
  return to < from ? t('Replays {n}', { n: number(from - to) }) : t('Skips {n}', { n: number(to - from) })
}

function Review({ details, form, moves }: { details: Schema['Group']; form: Form; moves: Schema['Move'][] }) {
  return (
    <Action
      title={t('Reset offsets: review')}
      label={t('Reset offsets')}
      danger
      {...change(details.group, request(form, false))}
      back={() => openDialog(<ResetOffsets details={details} initial={form} />)}
    >
      <p>{t('This is the result of the dry run. Nothing has changed yet.')}</p>
      <Table
        rows={moves}
        size={10}
        rowKey={(move) => `${move.topic}/${move.partition}`}
        empty={<Empty title={t('No committed offsets')} />}
        columns={[
          { label: t('Topic'), kind: 'name', cell: (move) => topicName(move.topic) },
          { label: t('Partition'), kind: 'number', cell: (move) => move.partition },
          { label: t('Offset'), kind: 'number', cell: (move) => `${known(move.from)} → ${number(move.to)}` },
          { label: t('Effect'), kind: 'number', cell: effect },
        ]}
      />
    </Action>
  )
}
