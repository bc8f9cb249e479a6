import { useMemo, useRef } from 'preact/hooks'
import type { Schema } from '../../api/client'
import { duration, none, number } from '../../format'
import { t } from '../../i18n'
import { Sparkline } from '../../ui/charts'
import { Badge, type Tone } from '../../ui/values'

export function GroupType({ type }: Pick<Schema['GroupRow'], 'type'>) {
  const types: Record<typeof type, [Tone, string]> = {
    classic: ['kafka', t('Kafka classic')],
    consumer: ['kafka', 'Kafka KIP-848'],
    share: ['kafka', t('Kafka share')],
    rocketmq: ['rocketmq', 'RocketMQ'],
    pop: ['rocketmq', 'RocketMQ POP'],
    mqtt: ['accent', 'MQTT'],
    offsets: ['neutral', t('Offsets only')],
  }
  const [tone, label] = types[type]
  return <Badge tone={tone}>{label}</Badge>
}

export function GroupState({ state, paused }: { state: string; paused?: boolean }) {
  if (paused) return <Badge tone="warn">{t('Paused')}</Badge>
  if (state === 'Stable') return <Badge tone="good">{t('Stable')}</Badge>
  if (state === 'Empty' || state === 'Dead') return <Badge>{t('No members')}</Badge>
  return <Badge tone="warn">{t('Rebalancing')}</Badge>
}

export const timeLag = ({ lagMs }: { lagMs: number }) => (lagMs > 0 ? duration(lagMs) : none)

/** Skipped records were deleted before the group consumed them. */
export const skippedRecords = ({ skipped }: { skipped: number }) => (skipped > 0 ? number(skipped) : none)

const maxSamples = 60

/** LagTrend plots the lag since the page was opened. Each response adds a sample. */
export function LagTrend({ lag, response }: { lag: number; response: object }) {
  const samples = useRef([lag])
  const values = useMemo(() => (samples.current = [...samples.current, lag].slice(-maxSamples)), [response])
  return (
    <>
      {number(lag)}
      <Sparkline values={values} />
    </>
  )
}
