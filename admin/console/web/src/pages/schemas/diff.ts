import type { SchemaContent } from '../../api/registry'
import { jsonTokens } from '../messages/decode'

/** schemaText formats a schema for reading. The registry stores Avro and JSON Schema on one line. */
export function schemaText({ schemaType, schema }: SchemaContent) {
  const tokens = schemaType === 'PROTOBUF' ? undefined : jsonTokens(schema)
  return (tokens?.map((token) => token.text).join('') ?? schema).trimEnd()
}

const linesOf = (content: SchemaContent) => [
  ...(content.references ?? []).map(({ name, subject, version }) => `reference ${name}=${subject}:${version}`),
  ...schemaText(content).split(/\r?\n/),
]

export interface Line {
  sign: ' ' | '-' | '+' | '…'
  text: string
}

/** Limits the table of common subsequences. A larger change is shown as a replacement. */
const maxCells = 4_000_000
const contextLines = 3

function edits(a: string[], b: string[]): Line[] {
  const width = b.length + 1
  const common = new Uint16Array(a.length * b.length <= maxCells ? (a.length + 1) * width : 0)
  const at = (i: number, j: number) => common[i * width + j] ?? 0
  for (let i = a.length - 1; i >= 0 && common.length > 0; i--)
    for (let j = b.length - 1; j >= 0; j--)
      common[i * width + j] = a[i] === b[j] ? at(i + 1, j + 1) + 1 : Math.max(at(i + 1, j), at(i, j + 1))
  const lines: Line[] = []
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    if (a[i] === b[j]) {
      lines.push({ sign: ' ', text: a[i++]! })
      j++
    } else if (i < a.length && (j === b.length || at(i + 1, j) >= at(i, j + 1))) lines.push({ sign: '-', text: a[i++]! })
    else lines.push({ sign: '+', text: b[j++]! })
  }
  return lines
}

/** diff returns the changed lines with their context, or nothing if the schemas are equal. */
export function diff(from: SchemaContent, to: SchemaContent): Line[] {
  const [a, b] = [linesOf(from), linesOf(to)]
  const shorter = Math.min(a.length, b.length)
  let [head, tail] = [0, 0]
  while (head < shorter && a[head] === b[head]) head++
  while (head + tail < shorter && a.at(-1 - tail) === b.at(-1 - tail)) tail++
  const same = (text: string): Line => ({ sign: ' ', text })
  const changed = edits(a.slice(head, a.length - tail), b.slice(head, b.length - tail))
  if (changed.length === 0) return []
  const all = [...a.slice(0, head).map(same), ...changed, ...a.slice(a.length - tail).map(same)]
  const shown = all.map((_, i) => all.slice(Math.max(i - contextLines, 0), i + contextLines + 1).some(({ sign }) => sign !== ' '))
  return all.flatMap((line, i): Line[] => (shown[i] ? [line] : shown[i - 1] === false ? [] : [{ sign: '…', text: '' }]))
}
