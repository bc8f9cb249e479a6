import type { Schema } from '../../api/client'
import { protobufFields } from './protobuf'

/** The maximum number of body bytes to decode and display. The full body can be downloaded. */
export const maxShownBytes = 64 * 1024

/** Limits JSON indentation, which would otherwise grow quadratically for a body of nested brackets. */
const maxIndent = 16

export interface Token {
  text: string
  kind?: 'member' | 'string' | 'literal'
}

/** jsonTokens indents JSON, or returns undefined for other text. Tokens are kept verbatim, because parsing would round 64-bit IDs. */
export function jsonTokens(json: string): Token[] | undefined {
  try {
    JSON.parse(json)
  } catch {
    return undefined
  }
  let depth = 0
  const newline = () => '\n' + '  '.repeat(Math.min(depth, maxIndent))
  const tokens = json.match(/"(?:[^"\\]|\\.)*"|\{\}|\[\]|[{}[\],:]|[^\s{}[\],:]+/g) ?? []
  return tokens.map((text, i) => {
    switch (text) {
      case '{':
      case '[':
        depth++
        return { text: text + newline() }
      case '}':
      case ']':
        depth--
        return { text: newline() + text }
      case ',':
        return { text: text + newline() }
      case ':':
        return { text: ': ' }
      default:
        if (tokens[i + 1] === ':') return { text, kind: 'member' }
        return { text, kind: text.startsWith('"') ? 'string' : 'literal' }
    }
  })
}

/** indentJSON leaves a large text, or one that is not JSON, as it is. */
export function indentJSON(json: string) {
  const tokens = json.length <= maxShownBytes ? jsonTokens(json) : undefined
  return tokens?.map((token) => token.text).join('') ?? json
}

export function hexDump(data: Uint8Array) {
  const lines = []
  for (let at = 0; at < data.length; at += 16) {
    const row = [...data.subarray(at, at + 16)]
    const ascii = row.map((byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '.')).join('')
    lines.push(`${at.toString(16).padStart(6, '0')}  ${hex(data.subarray(at, at + 16), ' ').padEnd(47)}  ${ascii}`)
  }
  return lines.join('\n')
}

/** A key or value as the API encodes it. Null is a missing key or a tombstone. */
export interface Field {
  text: string | null
  encoding?: 'base64'
  /** Present if the data names a registered schema. */
  decoded?: Schema['DecodedPart']
}

/** fieldBytes returns the bytes to display and the size of the whole field. */
export function fieldBytes({ text, encoding }: Field) {
  if (encoding) {
    const binary = atob(text ?? '')
    return { data: Uint8Array.from(binary.slice(0, maxShownBytes), (char) => char.charCodeAt(0)), size: binary.length }
  }
  const encoded = new TextEncoder().encode(text ?? '')
  return { data: encoded.subarray(0, maxShownBytes), size: encoded.length }
}

const hex = (data: Uint8Array, separator = '') => [...data].map((byte) => byte.toString(16).padStart(2, '0')).join(separator)
const view = (data: Uint8Array) => new DataView(data.buffer, data.byteOffset, data.length)

/** The last character may be incomplete, because lists have only a prefix of each value. */
function text(data: Uint8Array, charset: string) {
  try {
    return new TextDecoder(charset, { fatal: true, ignoreBOM: charset === 'utf-8' }).decode(data, { stream: true })
  } catch {
    return undefined
  }
}

/** Numbers are big-endian, as Kafka's serializers write them. A decoder returns undefined for data that it cannot decode. */
const decoders = {
  text: (data) => new TextDecoder('utf-8', { ignoreBOM: true }).decode(data),
  json: (data) => (jsonTokens(text(data, 'utf-8') ?? '') ? text(data, 'utf-8') : undefined),
  hex: (data) => hex(data, ' '),
  base64: (data) => btoa([...data].map((byte) => String.fromCharCode(byte)).join('')),
  integer: (data) => ([1, 2, 4, 8].includes(data.length) ? String(BigInt.asIntN(8 * data.length, BigInt(`0x${hex(data)}`))) : undefined),
  float(data) {
    if (data.length === 4) return String(Number(view(data).getFloat32(0).toPrecision(7)))
    return data.length === 8 ? String(view(data).getFloat64(0)) : undefined
  },
  uuid: (data) => (data.length === 16 ? hex(data).replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-') : undefined),
  protobuf: (data) => protobufFields(data)?.join('\n'),
  gb18030: (data) => text(data, 'gb18030'),
  utf16: (data) => text(data, data[0] === 0xff && data[1] === 0xfe ? 'utf-16le' : 'utf-16be'),
} satisfies Record<string, (data: Uint8Array) => string | undefined>

export type Decoder = keyof typeof decoders

export const asDecoder = (name: string) => (Object.hasOwn(decoders, name) ? (name as Decoder) : '')

export const decode = (data: Uint8Array, decoder: Decoder): string | undefined => decoders[decoder](data)
