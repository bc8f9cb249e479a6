import type { SchemaType } from '../../api/registry'

/** A larger text is shown without colours, because each token is an element. */
const maxHighlightedChars = 200_000

// The name of each group is a CSS class. An unclosed token ends with its line or the text, so that matching stays linear.
const quoted = (quote: string) => `${quote}(?:[^${quote}\\\\\\n]|\\\\.)*${quote}?`
const keywords =
  'syntax|edition|package|import|public|weak|option|message|enum|service|rpc|returns|stream|oneof|map|repeated|optional|required|' +
  'reserved|extend|extensions|group'
const scalars = 'double|float|[su]?int(?:32|64)|s?fixed(?:32|64)|bool|string|bytes'

const json = new RegExp(`(?<string>${quoted('"')})(?<colon>:)?|(?<literal>-?\\d[\\d.eE+-]*|true|false|null)`, 'g')
const protobuf = new RegExp(
  [
    '(?<comment>//.*|/\\*[^]*?(?:\\*/|$))',
    `(?<string>${quoted('"')}|${quoted("'")})`,
    '(?<literal>-?\\d[\\w.]*|(?:true|false)\\b)',
    `(?<member>(?:${keywords})\\b(?! =)|(?:syntax|edition)\\b)`,
    `(?<scalar>(?:${scalars})\\b(?! =))`,
    '[\\w.]+',
  ].join('|'),
  'g',
)

/** Highlighted colours the text of a schema, or one of its lines. It only wraps parts of the text in elements. */
export function Highlighted({ text, type }: { text: string; type: SchemaType }) {
  if (text.length > maxHighlightedChars) return <>{text}</>
  const parts = []
  let end = 0
  for (const { 0: token, index, groups = {} } of text.matchAll(type === 'PROTOBUF' ? protobuf : json)) {
    const kind = groups.colon ? 'member' : Object.keys(groups).find((name) => groups[name] !== undefined)
    if (!kind) continue
    parts.push(text.slice(end, index), <span class={kind}>{token}</span>)
    end = index + token.length
  }
  return <>{[...parts, text.slice(end)]}</>
}
