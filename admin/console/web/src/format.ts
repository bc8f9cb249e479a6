import { t } from './i18n'

/** The placeholder for an empty cell. */
export const none = '–'

export const second = 1000
export const minute = 60 * second
export const hour = 60 * minute
export const day = 24 * hour

// Both languages use the same number format.
const decimal = new Intl.NumberFormat('en', { maximumFractionDigits: 1 })

export const number = (value: number) => decimal.format(value >= 100 ? Math.round(value) : value)
export const rate = (value: number) => t('{n}/s', { n: number(value) })
export const percent = (share: number) => `${Math.round(share * 100)}%`
export const sum = (values: number[]) => values.reduce((a, b) => a + b, 0)

/** The API returns -1 for an unknown offset or leader. */
export const known = (value: number) => (value < 0 ? none : number(value))

export function bytes(value: number) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']
  const power = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), units.length - 1)
  return `${number(value / 1024 ** power)} ${units[power]}`
}

export function duration(ms: number) {
  if (ms < second) return t('{n} ms', { n: Math.max(0, Math.round(ms)) })
  if (ms < minute) return t('{n} s', { n: Math.round(ms / second) })
  if (ms < hour) return t('{n} min', { n: Math.round(ms / minute) })
  if (ms < day) return t('{n} h', { n: number(ms / hour) })
  return t('{n} d', { n: number(ms / day) })
}

export const age = (since: number) => duration(Date.now() - since)

/** dateTime formats a time in the browser's time zone, as 2026-11-25 09:00:00.000. */
export function dateTime(time: string | number) {
  const date = new Date(time)
  const local = new Date(date.getTime() - date.getTimezoneOffset() * minute)
  return Number.isNaN(local.getTime()) ? none : local.toISOString().replace('T', ' ').slice(0, -1)
}

/** isoTime converts a local time to ISO 8601. Invalid input is passed through, so that the node reports the error. */
export const isoTime = (text: string) => (Number.isNaN(Date.parse(text)) ? text : new Date(text).toISOString())

export const optionalNumber = (text: string) => (text === '' ? undefined : Number(text))
