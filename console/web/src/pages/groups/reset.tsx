// Offsets are reset in two steps: the first is a dry run, and the second shows its result before anything changes.
import { api, call, type Schema } from '../../api/client'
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

export function ResetOffsets({ described, initial = blank }: { described: Schema['Group']; initial?: Form }) {
  const { form, bind } = useForm(initial)
  return (
    <Action
      title={t('Reset offsets: choose a position')}
      label={t('Dry run')}
      {...change(described.group, request(form, true))}
      done={(moves) => openDialog(<Review described={described} form={form} moves={moves} />)}
    >
      {described.members.length > 0 && <Notice tone="warn">{t('The group has members. Stop them before you reset its offsets.')}</Notice>}
      <Select
        label={t('Move to')}
        {...bind('to')}
        options={{
          earliest: t('The oldest message'),
          latest: t('The end'),
          time: t('A time'),
          offset: t('An offset'),
          shift: t('A distance from the current offset'),
        }}
      />
      {form.to === 'offset' && <Input label={t('Offset')} type="number" min={0} required {...bind('offset')} />}
      {form.to === 'shift' && (
        <Input label={t('Distance')} hint={t('A negative number goes back.')} type="number" required {...bind('shift')} />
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

function Review({ described, form, moves }: { described: Schema['Group']; form: Form; moves: Schema['Move'][] }) {
  return (
    <Action
      title={t('Reset offsets: review')}
      label={t('Reset offsets')}
      danger
      {...change(described.group, request(form, false))}
      back={() => openDialog(<ResetOffsets described={described} initial={form} />)}
    >
      <p>{t('This is the result of the dry run. Nothing has changed yet.')}</p>
      <Table
        rows={moves}
        size={10}
        rowKey={(move) => `${move.topic}/${move.partition}`}
        empty={<Empty title={t('No committed offsets')} />}
        columns={[
          { label: t('Topic'), kind: 'name', cell: (move) => move.topic },
          { label: t('Partition'), kind: 'number', cell: (move) => move.partition },
          { label: t('Offset'), kind: 'number', cell: (move) => `${known(move.from)} → ${number(move.to)}` },
          { label: t('Effect'), kind: 'number', cell: effect },
        ]}
      />
    </Action>
  )
}
