/**
 * Send latency. Two threads respond to sends, so their histograms are summed. Periodic samples
 * provide the percentiles of the last minute.
 */
import type { Histogram } from 'sharedarraybuffer-ringbuffer'
import { quantile, SEND_TIME_BOUNDS_MS } from '../../../metrics/bounds.ts'

/** With one sample in ten seconds. */
const SAMPLES_PER_MINUTE = 6

export class SendLatency {
  readonly #histograms: readonly Histogram[]
  readonly #samples: number[][] = []

  constructor(histograms: readonly Histogram[]) {
    this.#histograms = histograms
  }

  /** Sends for each bound of `SEND_TIME_BOUNDS_MS`, and slower ones. */
  counts(): number[] {
    const [first, ...others] = this.#histograms.map((histogram) => histogram.counts())
    return (first ?? []).map((count, bucket) =>
      others.reduce((sum, counts) => sum + (counts[bucket] ?? 0), count),
    )
  }

  get sumMs(): number {
    return this.#histograms.reduce((sum, histogram) => sum + histogram.sum, 0)
  }

  /** Called every ten seconds. */
  sample(): void {
    this.#samples.push(this.counts())
    if (this.#samples.length > SAMPLES_PER_MINUTE) this.#samples.shift()
  }

  /** The same as `counts` for about the last minute. */
  recentCounts(): number[] {
    const before = this.#samples[0] ?? []
    return this.counts().map((count, bucket) => count - (before[bucket] ?? 0))
  }

  /** The latency in ms at quantile `part`, over the last minute. */
  recentMs(part: number): number {
    return quantile(this.recentCounts(), SEND_TIME_BOUNDS_MS, part)
  }
}
