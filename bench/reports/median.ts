/** The middle of measured values. */

import type { MetricsSnapshot } from '../scenarios/scenario.ts'

/** NaN when there are no values. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b)
  const middle = sorted.length >> 1
  const high = sorted[middle] ?? Number.NaN
  if (sorted.length % 2 === 1) return high
  return ((sorted[middle - 1] ?? Number.NaN) + high) / 2
}

/** The mean for ratios: that of their inverses is its inverse. */
export function geometricMean(values: readonly number[]): number {
  return Math.exp(values.reduce((sum, value) => sum + Math.log(value), 0) / values.length)
}

/** Counts of errors are added up instead, because a median would hide them. */
const TOTALS: readonly string[] = ['failed', 'duplicates']

/** The median of each metric over several rounds. */
export function medians(rounds: readonly MetricsSnapshot[]): MetricsSnapshot {
  const entries = Object.keys(rounds[0] ?? {}).map((name) => {
    const values = rounds.map((round) => round[name] ?? Number.NaN)
    return [name, TOTALS.includes(name) ? values.reduce((a, b) => a + b) : median(values)]
  })
  return Object.fromEntries(entries)
}
