/**
 * Collects metric samples for export. Invariant: no metric exceeds its cardinality limit; further
 * series are merged into one, as in RocketMQ. Samples are flat lists, because they are copied
 * between threads.
 */
import { assert } from '@ringledger/base'
import { METRICS, widthOf } from './catalogue.ts'

/** The label with which RocketMQ's metrics library marks the overflow series. */
export const OVERFLOW_LABEL = 'otel_metric_overflow'

export interface SampleList {
  /**
   * Of a histogram the counts of all its buckets, higher values, and their sum; otherwise one for
   * each series.
   */
  readonly values: number[]
  /** For each series as many as the metric has labels, in its order. */
  readonly labels: string[]
  /** The overflow series: sums, or the maximum for an age. Undefined: nothing was merged. */
  rest?: number[]
}

export type SamplePiece = ReadonlyMap<string, SampleList>

export class MetricSamples {
  readonly #maxSeries: number
  readonly #counts = new Map<string, number>()
  #lists = new Map<string, SampleList>()
  #size = 0

  constructor(maxSeries: number) {
    this.#maxSeries = maxSeries
  }

  /** Samples since the last `take`. */
  get size(): number {
    return this.#size
  }

  /** `metric` and its labels are those of the catalogue. */
  add(metric: string, value: number, ...labels: readonly string[]): void {
    const list = this.#listOf(metric, 1, labels)
    if (this.#isFull(metric, 1)) list.rest = joined(metric, list.rest, [value])
    else {
      this.#size += 1
      list.values.push(value)
      for (const label of labels) list.labels.push(label)
    }
  }

  /** `counts`: for each bound of the catalogue, and for higher values. */
  addHistogram(
    metric: string,
    counts: readonly number[],
    sum: number,
    ...labels: readonly string[]
  ): void {
    const list = this.#listOf(metric, counts.length + 1, labels)
    // Prometheus keeps a series for each of them, and one for all events.
    if (this.#isFull(metric, counts.length + 2)) {
      list.rest = joined(metric, list.rest, [...counts, sum])
      return
    }
    this.#size += counts.length + 1
    for (const count of counts) list.values.push(count)
    list.values.push(sum)
    for (const label of labels) list.labels.push(label)
  }

  /** Returns the samples added since the last call. */
  take(): SamplePiece {
    const piece = this.#lists
    this.#lists = new Map()
    this.#size = 0
    return piece
  }

  #listOf(metric: string, width: number, labels: readonly string[]): SampleList {
    const known = this.#lists.get(metric)
    if (known !== undefined) return known
    const definition = METRICS[metric]
    assert(definition?.labels.length === labels.length, `metric ${metric} has its labels`)
    assert(width === widthOf(definition), `metric ${metric} has its buckets`)
    const list = { values: [], labels: [] }
    this.#lists.set(metric, list)
    return list
  }

  /** Counts `series` more for the metric, unless that exceeds the limit. */
  #isFull(metric: string, series: number): boolean {
    const count = (this.#counts.get(metric) ?? 0) + series
    // At least one is shown.
    if (count > Math.max(this.#maxSeries, series)) return true
    this.#counts.set(metric, count)
    return false
  }
}

/** The pieces of one snapshot as one. */
export function joinPieces(pieces: readonly SamplePiece[]): SamplePiece {
  const all = new Map<string, SampleList>()
  for (const piece of pieces) {
    for (const [metric, list] of piece) {
      const known = all.get(metric)
      if (known === undefined) {
        all.set(metric, list)
        continue
      }
      for (const value of list.values) known.values.push(value)
      for (const label of list.labels) known.labels.push(label)
      if (list.rest !== undefined) known.rest = joined(metric, known.rest, list.rest)
    }
  }
  return all
}

function joined(
  metric: string,
  rest: readonly number[] | undefined,
  values: readonly number[],
): number[] {
  const isAge = METRICS[metric]?.type === 'gauge' && metric.endsWith('_milliseconds')
  return values.map((value, at) => {
    const before = rest?.[at] ?? 0
    return isAge ? Math.max(before, value) : before + value
  })
}
