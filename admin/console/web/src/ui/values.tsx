import type { ComponentChildren } from 'preact'
import { topicName } from '../api/names'
import { dateTime, none } from '../format'
import { t } from '../i18n'
import { href } from '../router'

export type Tone = 'kafka' | 'rocketmq' | 'accent' | 'neutral' | 'good' | 'warn' | 'bad'

export function Badge({ tone = 'neutral', children }: { tone?: Tone; children: ComponentChildren }) {
  return <span class={`badge ${tone}`}>{children}</span>
}

export const protocolNames = { kafka: 'Kafka', rocketmq: 'RocketMQ', grpc: 'RocketMQ gRPC', mqtt: 'MQTT' }
export const protocolTones = { kafka: 'kafka', rocketmq: 'rocketmq', grpc: 'rocketmq', mqtt: 'accent' } as const

export function Protocol({ name }: { name: keyof typeof protocolNames }) {
  return <Badge tone={protocolTones[name]}>{protocolNames[name]}</Badge>
}

export function Time({ at }: { at: string | number }) {
  const text = dateTime(at)
  return <time title={text}>{text.slice(0, 19)}</time>
}

/** Stacked is a cell with a second, smaller line. */
export function Stacked({ note, children }: { note: ComponentChildren; children: ComponentChildren }) {
  return (
    <>
      <div>{children}</div>
      {note && <small>{note}</small>}
    </>
  )
}

export const TopicLink = ({ topic }: { topic: string }) => <a href={href(['topics', topicName(topic)])}>{topicName(topic)}</a>

/** A topic has an alias if its name is not valid in one of the protocols. */
export const aliasNote = (name: string, alias?: string) =>
  alias && (/^[\w.-]+$/.test(name) ? t('RocketMQ alias: {alias}', { alias }) : t('Kafka alias: {alias}', { alias }))

/** Unauthorized replaces a value that ACLs may hide. */
export const Unauthorized = () => <span class="muted">{t('No access')}</span>

export const GroupLink = ({ group }: { group: string }) => <a href={href(['groups', group])}>{group}</a>

/** TraceLink shows the key of a pending message and links to its trace. */
export function TraceLink({ keys, uniqKey, topic }: { keys: string; uniqKey: string; topic: string }) {
  return keys || uniqKey ? <a href={href(['trace'], { key: uniqKey || keys, topic: topicName(topic) })}>{keys || uniqKey}</a> : none
}
