/**
 * A histogram in shared memory: one thread counts, any thread reads. Each block has one writer, as
 * in `Counters`. Counting allocates nothing. A reader may see a value in the sum that is not in its
 * bucket yet.
 */
import { assert } from '@ringledger/base'
import { allocateRegion } from './region.ts'

/** Passed to other threads in `workerData`. */
export interface HistogramShared {
  /** Highest value of each bucket, ascending. Higher values are counted after the last one. */
  readonly bounds: readonly number[]
  readonly words: SharedArrayBuffer
}

export class Histogram {
  readonly bounds: readonly number[]
  /** One for each bound, one for higher values, and the sum. */
  readonly #words: Float64Array
  readonly #sumAt: number

  static allocate(bounds: readonly number[]): HistogramShared {
    const isAscending = bounds.every((bound, index) => index === 0 || bound > bounds[index - 1]!)
    assert(bounds.length > 0 && isAscending, 'bounds ascend')
    return { bounds: [...bounds], words: allocateRegion((bounds.length + 2) * 8) }
  }

  constructor({ bounds, words }: HistogramShared) {
    this.bounds = bounds
    this.#words = new Float64Array(words, 0, bounds.length + 2)
    this.#sumAt = bounds.length + 1
  }

  /** Only the writer calls this: `times` events had this value. */
  add(value: number, times = 1): void {
    const { bounds } = this
    const words = this.#words
    let bucket = 0
    while (bucket < bounds.length && value > bounds[bucket]!) bucket++
    words[bucket] = words[bucket]! + times
    words[this.#sumAt] = words[this.#sumAt]! + value * times
  }

  get sum(): number {
    return this.#words[this.#sumAt]!
  }

  /** Events of each bucket; the last number is that of higher values. */
  counts(): number[] {
    return Array.from(this.#words.subarray(0, this.#sumAt))
  }
}
