// Decodes the Protobuf wire format without a schema, so fields have numbers instead of names.

/** Limits the recursion, and the number of times that the same bytes are parsed. */
const maxDepth = 8

/** protobufFields returns one line per field, or undefined if the data is not a Protobuf message. */
export function protobufFields(data: Uint8Array, depth = 0): string[] | undefined {
  let at = 0
  function varint() {
    let value = 0n
    for (let shift = 0n; at < data.length && shift < 70n; shift += 7n) {
      const byte = data[at++]!
      value |= BigInt(byte & 0x7f) << shift
      if (byte < 0x80) return BigInt.asIntN(64, value)
    }
    return undefined
  }
  const take = (size = -1n) => (size >= 0 && size <= data.length - at ? data.subarray(at, (at += Number(size))) : undefined)

  const lines: string[] = []
  while (at < data.length) {
    const tag = varint()
    if (tag === undefined || tag < 8 || tag >= 2 ** 32) return undefined
    const [field, type] = [tag >> 3n, Number(tag & 7n)]
    if (type === 0) {
      const value = varint()
      if (value === undefined) return undefined
      lines.push(`${field}: ${value}`)
      continue
    }
    const bytes = take(type === 2 ? varint() : { 1: 8n, 5: 4n }[type])
    if (!bytes) return undefined
    if (type === 2) for (const line of delimited(field, bytes, depth)) lines.push(line)
    else lines.push(`${field}: 0x${hex([...bytes].reverse())}`)
  }
  return lines
}

const hex = (bytes: number[]) => bytes.map((byte) => byte.toString(16).padStart(2, '0')).join('')

/** The wire format does not distinguish strings, messages and bytes. Printable text is taken for a string. */
function delimited(field: bigint, bytes: Uint8Array, depth: number) {
  const text = new TextDecoder().decode(bytes)
  const string = [`${field}: ${JSON.stringify(text)}`]
  if (!/[\p{Cc}\uFFFD]/u.test(text)) return string
  const nested = depth < maxDepth && protobufFields(bytes, depth + 1)
  if (nested) return [`${field} {`, ...nested.map((line) => `  ${line}`), '}']
  return text.includes('\uFFFD') ? [`${field}: 0x${hex([...bytes])}`] : string
}
