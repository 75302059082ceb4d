/** Formats values as Java does, which is how Apache's mqadmin prints them. */
import { visible } from '@ringledger/base'
import { formatTime } from '../client/time.ts'

export type Value = string | number | boolean

/**
 * One line of `printf`, for `%s` with a width. Names and ids come from clients, so their control
 * characters are escaped: a line break would add a row to what a script reads.
 */
export function line(format: string, ...values: readonly Value[]): string {
  let at = 0
  const text = format.replace(/%(-?)(\d*)s/g, (_, left: string, width: string) => {
    const value = visible(String(values[at++]))
    return left === '' ? value.padStart(Number(width)) : value.padEnd(Number(width))
  })
  return `${text}\n`
}

/** `Double.toString` */
export function doubleText(value: number): string {
  const isPlain = value === 0 || (Math.abs(value) >= 1e-3 && Math.abs(value) < 1e7)
  const [digits = '', exponent] = (isPlain ? String(value) : value.toExponential()).split('e')
  const decimal = /^-?\d+$/.test(digits) ? `${digits}.0` : digits
  return exponent === undefined ? decimal : `${decimal}E${Number(exponent)}`
}

/** `key=value, key=value`, as in the text of a map or an object. */
export function fieldsText(fields: Iterable<readonly [string | number, unknown]>): string {
  return Array.from(fields, ([name, value]) => `${name}=${value ?? null}`).join(', ')
}

/** `yyyy-MM-dd HH:mm:ss`; undefined for "never". */
export function secondsText(timestampMs: number): string | undefined {
  return formatTime(timestampMs)?.slice(0, -'.SSS'.length)
}

/** fastjson's pretty format: tabs, sorted keys, and numeric keys without quotes. */
export function prettyJson(value: unknown, indent = ''): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  const inner = `${indent}\t`
  const block = (items: readonly string[]): string =>
    `\n${inner}${items.join(`,\n${inner}`)}\n${indent}`
  if (Array.isArray(value)) return `[${block(value.map((item) => prettyJson(item, inner)))}]`
  const members = Object.entries(value)
    .filter(([, member]) => member !== undefined && member !== null)
    .sort(([left], [right]) => left.localeCompare(right, 'en', { numeric: true }))
    .map(([key, member]) => {
      return `${/^\d+$/.test(key) ? key : JSON.stringify(key)}:${prettyJson(member, inner)}`
    })
  return members.length === 0 ? '{}' : `{${block(members)}}`
}
