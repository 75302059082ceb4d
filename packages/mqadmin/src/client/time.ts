/**
 * Reads and formats times, in local time as in Apache's tools. It uses `Date`, because `Temporal`
 * takes a POSIX zone such as TZ=CST-8 for UTC.
 */
import { UsageError } from './errors.ts'

/** Apache's option and output, ISO 8601, and our output. */
const CALENDAR =
  /^(\d{4})-(\d\d)-(\d\d)[#T ](\d\d):(\d\d)(?::(\d\d)(?:[:.,](\d{3}))?)? ?(Z|[+-]\d\d:?\d\d)?$/
/** RocketMQ's `consumeTimestamp`. As milliseconds, it would be centuries away. */
const COMPACT = /^(20\d\d)(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)$/
const SPELLINGS = 'milliseconds, yyyy-MM-dd#HH:mm:ss:SSS, yyyyMMddHHmmss or ISO 8601'

/**
 * Reads a time in one of the `SPELLINGS`. Without a zone, it is local time.
 * @throws UsageError
 */
export function parseTime(text: string): number {
  const parts = CALENDAR.exec(text) ?? COMPACT.exec(text)
  if (parts === null && /^\d{1,16}$/.test(text)) return Number(text)
  const [, year, month, day, hours, minutes, seconds = '00', ms = '000', zone = ''] = parts ?? []
  const fields = `${year}-${month}-${day}T${hours}:${minutes}:${seconds}.${ms}`
  const timeMs = Date.parse(fields + zone)
  // `Date` would take February 30 for a day in March.
  if (new Date(`${fields}Z`).toJSON() === `${fields}Z` && !Number.isNaN(timeMs)) return timeMs
  throw new UsageError(`'${text}' is not a time: use ${SPELLINGS}`)
}

/** For the last time of a range: one without milliseconds includes its whole second or minute. */
export function parseEndTime(text: string): number {
  const parts = CALENDAR.exec(text) ?? COMPACT.exec(text)
  const isExact = parts === null || parts[7] !== undefined
  return parseTime(text) + (isExact ? 0 : parts[6] === undefined ? 59_999 : 999)
}

/**
 * The time as `yyyy-MM-dd HH:mm:ss.SSS`, in local time. Undefined for 0 and less, which mean
 * "never".
 */
export function formatTime(timestampMs: number): string | undefined {
  if (!(timestampMs > 0)) return undefined
  const date = new Date(timestampMs)
  if (Number.isNaN(date.getTime())) return undefined
  const two = (value: number) => String(value).padStart(2, '0')
  const day = `${date.getFullYear()}-${two(date.getMonth() + 1)}-${two(date.getDate())}`
  const time = `${two(date.getHours())}:${two(date.getMinutes())}:${two(date.getSeconds())}`
  return `${day} ${time}.${String(date.getMilliseconds()).padStart(3, '0')}`
}

/** `formatTime` with the zone, such as `+08:00`, for a time that may be used on another host. */
export function formatZonedTime(timestampMs: number): string {
  const time = formatTime(timestampMs)
  if (time === undefined) return 'an unknown time'
  const minutes = -new Date(timestampMs).getTimezoneOffset()
  const offset = new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16)
  return `${time}${minutes < 0 ? '-' : '+'}${offset}`
}
