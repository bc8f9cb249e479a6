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

export function hexDump(data: Uint8Array) {
  const lines = []
  for (let at = 0; at < data.length; at += 16) {
    const row = [...data.subarray(at, at + 16)]
    const hex = row.map((byte) => byte.toString(16).padStart(2, '0')).join(' ')
    const ascii = row.map((byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '.')).join('')
    lines.push(`${at.toString(16).padStart(6, '0')}  ${hex.padEnd(47)}  ${ascii}`)
  }
  return lines.join('\n')
}

/** bodyPrefix returns the bytes to display and the size of the full body. */
export function bodyPrefix({ body = '', bodyBase64, cutFrom }: { body?: string; bodyBase64?: string; cutFrom?: number }) {
  if (bodyBase64) {
    const binary = atob(bodyBase64)
    return { data: Uint8Array.from(binary.slice(0, maxShownBytes), (char) => char.charCodeAt(0)), size: cutFrom ?? binary.length }
  }
  const encoded = new TextEncoder().encode(body)
  return { data: encoded.subarray(0, maxShownBytes), size: cutFrom ?? encoded.length }
}
