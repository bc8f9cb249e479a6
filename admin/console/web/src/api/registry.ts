// The schema registry has Confluent's API, which is not part of the OpenAPI file.
import { url } from '../command'
import { call, requestTimeoutMs, type Schema } from './client'
import { topicName } from './names'

export type SchemaType = 'AVRO' | 'PROTOBUF' | 'JSON'

export const typeNames: Record<SchemaType, string> = { AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema' }

export interface SchemaContent {
  schemaType: SchemaType
  schema: string
  references?: { name: string; subject: string; version: number }[]
}

export interface SchemaVersion extends SchemaContent {
  subject: string
  version: number
  id: number
  guid: string
  ts?: number
}

const codes: Record<number, Schema['Error']['code']> = { 403: 'forbidden', 404: 'not_found', 409: 'invalid', 422: 'invalid' }

interface Options {
  query?: Record<string, string>
  body?: object
  signal?: AbortSignal
}

/** registry returns the response body of a request to the schema registry, or throws an ApiError. */
export function registry<T>(method: string, path: (string | number)[], { query, body, signal }: Options = {}) {
  async function send() {
    const response = await fetch(url(['registry', ...path], query), {
      method,
      headers: { 'Content-Type': 'application/json' },
      body: body && JSON.stringify(body),
      signal: AbortSignal.any([AbortSignal.timeout(requestTimeoutMs), ...(signal ? [signal] : [])]),
    })
    if (response.ok) return { response, data: (await response.json()) as T }
    // The HTTP API rejects a request with its own errors, which have a code.
    const error = (await response.json().catch(() => ({}))) as Partial<Schema['Error']>
    const code = error.code ?? codes[response.status] ?? 'unavailable'
    return { response, error: { code, message: error.message ?? `HTTP ${response.status}` } }
  }
  return call<T>(send())
}

export const readVersion = (subject: string, version: number | 'latest', signal?: AbortSignal) =>
  registry<SchemaVersion>('GET', ['subjects', subject, 'versions', version], { signal })

export const listSubjects = (signal?: AbortSignal) => registry<string[]>('GET', ['subjects'], { signal })

/** subjectRole says what a subject of any context describes, if it is named after a topic as serializers do. */
export function subjectRole(subject: string, topic: string) {
  const name = subject.replace(/^:\.[^:]*:/, '')
  const prefix = [topic, topicName(topic)].find((each) => name.startsWith(`${each}-`))
  const rest = prefix === undefined ? '' : name.slice(prefix.length + 1)
  if (rest === 'key' || rest === 'value') return rest
  return /^[A-Za-z_][\w.]*$/.test(rest) ? 'record' : undefined
}
