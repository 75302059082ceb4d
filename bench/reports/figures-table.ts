/** Formats metrics as text. The end of a metric's name determines its unit. */
import type { Point } from '../scenarios/scenario.ts'

interface Unit {
  readonly ending: string
  readonly text: string
  readonly show: (value: number) => string
}

const MIB = 2 ** 20
const UNITS: readonly Unit[] = [
  { ending: 'PerSecond', text: '/s', show: (value) => grouped(value) },
  { ending: 'Ms', text: ' ms', show: (value) => digits(value) },
  { ending: 'Us', text: ' µs', show: (value) => digits(value) },
  { ending: 'Seconds', text: ' s', show: (value) => digits(value) },
  { ending: 'Bytes', text: ' MiB', show: (value) => digits(value / MIB) },
  { ending: 'Each', text: '/msg', show: (value) => digits(value) },
  { ending: 'PerReceive', text: '/receive', show: (value) => digits(value) },
  { ending: 'Ratio', text: ' ratio', show: (value) => value.toFixed(3) },
  { ending: 'Share', text: ' %', show: (value) => digits(value * 100) },
]
const COUNT: Unit = { ending: '', text: '', show: (value) => grouped(value) }
const LABEL_COLUMNS = 34
const COLUMN_GAP = 2
const LEAST_COLUMNS = 9

/**
 * The heading for a metric: `p99 ms` for `p99Ms`, `sent MiB` for `sentBytes`, `p99 ms at 50 %` (of
 * the peak) for `p99At50Ms`.
 */
export function metricTitle(name: string): string {
  const unit = unitOf(name)
  const bare = name.slice(0, name.length - unit.ending.length).replace(/^p999/, 'p99.9')
  const [what = '', percent] = bare.split(/At(?=\d+$)/)
  const words = wording(what.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`))
  return `${words}${unit.text}${percent === undefined ? '' : ` at ${percent} %`}`
}

/** Metrics and ratios are keys in JSON files and baselines, so only their printed names change. */
const TERMS: readonly (readonly [key: RegExp, printed: string])[] = [
  [/\bprocessor\b/g, 'CPU'],
  [/\brate\b/g, 'throughput'],
  [/\b(node|member)(s?)\b/g, 'replica$2'],
  [/\banswer\b/g, 'response'],
  [/\bunanswered\b/g, 'no response'],
]

/** The printed name of a metric or ratio. */
export function wording(key: string): string {
  return TERMS.reduce((text, [pattern, printed]) => text.replace(pattern, printed), key)
}

export function unitText(name: string): string {
  return unitOf(name).text
}

export function metricText(name: string, value: number | undefined): string {
  if (value === undefined) return ''
  return Number.isFinite(value) ? unitOf(name).show(value) : '–'
}

/** The heading of a table for points like this one. */
export function pointHead(point: Point): string {
  return row(
    `  ${point.group}`,
    Object.keys(point.figures).map((name) => [name, metricTitle(name)]),
  )
}

export function pointRow({ label, figures }: Point): string {
  return row(
    `    ${label}`,
    Object.entries(figures).map(([name, value]) => [name, metricText(name, value)]),
  )
}

/** Whether both points fit into one table. If not, a new heading is needed. */
export function sameTable(a: Point | undefined, b: Point): boolean {
  if (a === undefined || a.group !== b.group) return false
  return Object.keys(a.figures).join() === Object.keys(b.figures).join()
}

function row(name: string, cells: readonly (readonly [name: string, text: string])[]): string {
  const padded = cells.map(([metric, text]) => {
    const columns = Math.max(LEAST_COLUMNS, metricTitle(metric).length)
    return text.padStart(columns + COLUMN_GAP)
  })
  return `${name.padEnd(LABEL_COLUMNS)}${padded.join('')}`.trimEnd()
}

function unitOf(name: string): Unit {
  return UNITS.find(({ ending }) => name.endsWith(ending)) ?? COUNT
}

function grouped(value: number): string {
  return Math.round(value).toLocaleString('en-US')
}

/** Three digits. */
export function digits(value: number): string {
  const rounded = Number(value.toPrecision(3))
  return value.toFixed(rounded < 10 ? 2 : rounded < 100 ? 1 : 0)
}
