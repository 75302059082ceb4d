/** Turns the rounds of a measurement into the text of a table, with three significant digits. */

import { UsageError } from '../../arguments.ts'
import type { MetricsSnapshot } from '../../scenarios/scenario.ts'
import { metricText } from '../figures-table.ts'
import { median } from '../median.ts'
import { STAR } from '../page-tables.ts'
import { Load } from './names.ts'
import type { Measurement, Results } from './results.ts'

export interface Row {
  readonly label: string
  /** Of the measurement. */
  readonly name: string
  readonly metric: string
}

/** At a fixed throughput, a median above this is the wait in a growing queue. */
export const OVERLOADED_P50_MS = 100
const NONE = '–'
const MAX_CAUSE_CHARACTERS = 160

export class Figures {
  readonly #measurements: readonly Measurement[]

  constructor({ measurements }: Pick<Results, 'measurements'>) {
    this.#measurements = measurements
  }

  /** NaN unless every round has a result. */
  median(system: string, name: string, metric: string): number {
    const values = this.#values(system, name, metric)
    return values.some(Number.isNaN) ? Number.NaN : rounded(metric, median(values))
  }

  text(system: string, name: string, metric: string): string {
    return metricText(metric, this.median(system, name, metric))
  }

  /** The median, the range, and a star if the system was overloaded; or the cause of a failure. */
  cell(system: string, name: string, metric: string): string {
    const rounds = this.#rounds(system, name)
    if (rounds.length === 0) return ''
    const errors = rounds.flatMap(({ error }) => error ?? [])
    if (errors[0] !== undefined) {
      const some =
        errors.length < rounds.length ? ` in ${errors.length} of ${rounds.length} rounds` : ''
      return `failed${some}: ${causeOf(errors[0])}`
    }
    const values = this.#values(system, name, metric)
    if (values.some(Number.isNaN)) return NONE
    const range = [Math.min(...values), Math.max(...values)].map((value) =>
      metricText(metric, rounded(metric, value)),
    )
    const star = this.#isOverloaded(system, name) ? STAR : ''
    const brackets = values.length > 1 ? ` (${range.join('–')})` : ''
    return `${this.text(system, name, metric)}${brackets}${star}`
  }

  /** The cells of one row. If several have a median, the best is bold. */
  ranked(places: readonly Pick<Measurement, 'system' | 'name'>[], metric: string): string[] {
    const sign = /(PerSecond|Share)$/.test(metric) ? 1 : -1
    const scores = places.map(({ system, name }) => sign * this.median(system, name, metric))
    const finite = scores.filter(Number.isFinite)
    const best = finite.length > 1 ? Math.max(...finite) : Number.NaN
    return places.map(({ system, name }, at) => {
      const cell = this.cell(system, name, metric)
      return scores[at] === best ? cell.replace(/^\S+/, '**$&**') : cell
    })
  }

  /** A column for each system. */
  comparison(corner: string, systems: readonly string[], rows: readonly Row[]): string {
    const lines = rows.map(({ label, name, metric }) => {
      const places = systems.map((system) => ({ system, name }))
      return [label, ...this.ranked(places, metric)]
    })
    return table([corner, ...systems], lines)
  }

  /** A row for each load of one system. `columns` has the metrics by their headings. */
  byLoad(
    corner: string,
    system: string,
    names: readonly string[],
    columns: Readonly<Record<string, string>>,
  ): string {
    const rows = names.map((name) => [
      name,
      ...Object.values(columns).map((metric) => this.cell(system, name, metric)),
    ])
    return table([corner, ...Object.keys(columns)], rows)
  }

  /** `failed` is 1 for an overloaded system, which a chart marks. */
  medians(system: string, name: string, metrics: readonly string[]): MetricsSnapshot {
    const entries = metrics.map((metric) => [metric, this.median(system, name, metric)])
    return { ...Object.fromEntries(entries), failed: Number(this.#isOverloaded(system, name)) }
  }

  #isOverloaded(system: string, name: string): boolean {
    const exceeds = (metric: string, limit: number): boolean =>
      this.#values(system, name, metric).some((value) => value > limit)
    return exceeds('failed', 0) || (name === Load.END_TO_END && exceeds('p50Ms', OVERLOADED_P50_MS))
  }

  #rounds(system: string, name: string): Measurement[] {
    return this.#measurements.filter((one) => one.system === system && one.name === name)
  }

  #values(system: string, name: string, metric: string): number[] {
    return this.#rounds(system, name).map(({ figures }) => figures?.[metric] ?? Number.NaN)
  }
}

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `|${cells.map((cell) => (cell === '' ? ' |' : ` ${cell} |`)).join('')}`
  return [line(head), `|${'---|'.repeat(head.length)}`, ...rows.map(line)].join('\n')
}

/** An error may end with a whole log, and contain characters that have a meaning in a table. */
function causeOf(error: string): string {
  const text = error
    .replace(/^\w*Error:?/, '')
    .replace(/[\s|*`<>[\]]+/g, ' ')
    .trim()
  if (text === '') throw new UsageError('a measurement failed without a cause; use --retry-failed')
  return text.length > MAX_CAUSE_CHARACTERS ? `${text.slice(0, MAX_CAUSE_CHARACTERS)}…` : text
}

/** Other units are printed with three digits anyway. */
function rounded(metric: string, value: number): number {
  return metric.endsWith('PerSecond') ? Number(value.toPrecision(3)) : value
}
