// Builds the command lines equivalent to console actions. Users paste them into a shell, so every name is quoted.
import { apiUrl, session } from './api/client'

type Flags = Record<string, string | number | boolean | string[] | undefined>

export function quote(word: string) {
  if (/^[\w@%+:,./-][\w@%+=:,./-]*$/.test(word)) return word
  if (!/[\p{Cc}\p{Bidi_Control}]/u.test(word)) return `'${word.replaceAll("'", `'\\''`)}'`
  // Escape control characters, which a terminal would interpret on paste.
  const escape = (char: string) => (char === '\n' ? '\\n' : encodeURIComponent(char).replaceAll('%', '\\x'))
  return `$'${word.replace(/['\\]/g, '\\$&').replace(/[\p{Cc}\p{Bidi_Control}]/gu, escape)}'`
}

export const userName = (principal: string) => principal.replace(/^User:/, '')

const login = () => (session.value?.loggedIn ? userName(session.value.principal) : undefined)

/** connectionFlags reach this cluster as the user of the console. duolog asks for the password. */
function connectionFlags(): Flags {
  const connection = session.value?.connection
  return {
    // The current profile may belong to another cluster. With TLS, it is the usual source of the certificates.
    profile: connection?.tls ? undefined : 'none',
    tls: connection?.tls,
    login: connection?.user,
    'login-mechanism': connection?.mechanism === 'SCRAM-SHA-256' ? undefined : connection?.mechanism,
  }
}

/** kcat builds a kcat command, or returns undefined without a Kafka listener. The password comes from duolog's variable. */
export function kcat(args: (string | number)[]) {
  const connection = session.value?.connection
  if (!connection?.kafka) return undefined
  const { address, tls, user, mechanism } = connection
  const protocol = (user ? 'SASL_' : '') + (tls ? 'SSL' : 'PLAINTEXT')
  const words = ['kcat', '-b', address, ...args.map(String)]
  if (protocol !== 'PLAINTEXT') words.push('-X', `security.protocol=${protocol}`)
  if (user) words.push('-X', `sasl.mechanism=${mechanism ?? 'SCRAM-SHA-256'}`, '-X', `sasl.username=${user}`)
  return words.map(quote).join(' ') + (user ? ' -X sasl.password="${DUOLOG_LOGIN_PASSWORD:?}"' : '')
}

/** cli builds a duolog command. It omits flags that are empty or false. */
export function cli(verb: string, args: (string | number)[] = [], flags: Flags = {}) {
  const all: Flags = { ...flags, bootstrap: flags.bootstrap ?? session.value?.bootstrap, ...connectionFlags() }
  const options = Object.entries(all).flatMap(([name, value]) => {
    if (value === undefined || value === '' || value === false) return []
    return value === true ? [`--${name}`] : [value].flat().flatMap((each) => [`--${name}`, String(each)])
  })
  const operands = args.map(String)
  const words = operands.some((operand) => operand.startsWith('-')) ? [...options, '--', ...operands] : [...operands, ...options]
  return ['duolog', verb, ...words.map(quote)].join(' ')
}

export function url(path: (string | number)[], query: Record<string, string> = {}) {
  const search = new URLSearchParams(query).toString()
  return [apiUrl, ...path.map(encodeURIComponent)].join('/') + (search && `?${search}`)
}

/** curl builds a curl command, for operations that have no duolog subcommand. */
export function curl(method: string, address: string, body?: object) {
  const user = login()
  const words = ['curl', '-X', method, address]
  if (user) words.push('--user', user)
  if (body) words.push('--json', JSON.stringify(body))
  return words.map(quote).join(' ')
}

export const assignments = (values: Record<string, string | number> = {}) =>
  Object.entries(values).map(([name, value]) => `${name}=${value}`)
