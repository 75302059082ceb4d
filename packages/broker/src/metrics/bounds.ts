/** Upper bounds of histogram buckets. RocketMQ's metrics keep RocketMQ's bounds. */

/** Send latency. A superset of `REQUEST_TIME_BOUNDS_MS`. */
export const SEND_TIME_BOUNDS_MS: readonly number[] = [
  0.1, 0.2, 0.3, 0.5, 0.7, 1, 1.5, 2, 3, 5, 7, 10, 15, 20, 30, 50, 70, 100, 150, 200, 300, 500, 700,
  1_000, 2_000, 3_000, 4_000, 5_000, 10_000,
]
export const REQUEST_TIME_BOUNDS_MS: readonly number[] = [1, 3, 5, 7, 10, 100, 1_000, 2_000, 3_000]
export const CREATION_TIME_BOUNDS_MS: readonly number[] = [10, 100, 1_000, 3_000, 5_000]
/** Seconds. */
export const TRANSACTION_TIME_BOUNDS: readonly number[] = [5, 60, 600, 3_600, 43_200, 86_400]

/** Converts counts for `bounds` into counts for a subset; the last one is the overflow bucket. */
export function regrouped(
  counts: readonly number[],
  bounds: readonly number[],
  wanted: readonly number[],
): number[] {
  const result = new Array<number>(wanted.length + 1).fill(0)
  let group = 0
  for (const [bucket, count] of counts.entries()) {
    const bound = bounds[bucket] ?? Number.POSITIVE_INFINITY
    while (group < wanted.length && bound > (wanted[group] as number)) group++
    result[group] = (result[group] as number) + count
  }
  return result
}

/** Estimates the quantile `part` by interpolation within its bucket; 0 without samples. */
export function quantile(
  counts: readonly number[],
  bounds: readonly number[],
  part: number,
): number {
  const total = counts.reduce((sum, count) => sum + count, 0)
  let left = total * part
  for (const [bucket, count] of counts.entries()) {
    if (count === 0 || left > count) {
      left -= count
      continue
    }
    const low = bounds[bucket - 1] ?? 0
    const high = bounds[bucket] ?? low
    return low + ((high - low) * left) / count
  }
  return total === 0 ? 0 : (bounds.at(-1) ?? 0)
}
