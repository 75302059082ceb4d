/**
 * Builds and caches the scrape response. Invariant: expensive responses use about 1% of a core,
 * whatever the scrape interval and the number of topics, because they are cached in proportion to
 * their cost. The cache is compressed, because many topics make a long text.
 */

import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { constants, createGzip } from 'node:zlib'
import type { Clock } from '@ringledger/base'

/** A response that costs no more than this is never cached. */
const CHEAP_MS = 5
const CACHE_FACTOR = 100

export interface ScrapeText {
  readonly pieces: Iterable<string>
  /** CPU time spent on it so far. */
  readonly workMs: number
}

export class ScrapeResponse {
  readonly #make: () => Promise<ScrapeText>
  readonly #clock: Clock
  readonly #workedMs: () => number
  #packed: Promise<Buffer> | undefined
  #isValidUntilMs = 0

  /** `workedMs`: CPU time of this thread so far. */
  constructor(make: () => Promise<ScrapeText>, clock: Clock, workedMs: () => number) {
    this.#make = make
    this.#clock = clock
    this.#workedMs = workedMs
  }

  /** The text, compressed with gzip. */
  get(): Promise<Buffer> {
    if (this.#packed === undefined || this.#clock.monotonicMs() >= this.#isValidUntilMs) {
      // Concurrent scrapes share the result.
      this.#isValidUntilMs = Number.POSITIVE_INFINITY
      this.#packed = this.#pack()
    }
    return this.#packed
  }

  async #pack(): Promise<Buffer> {
    let costMs = 0
    try {
      const beforeMs = this.#workedMs()
      const { pieces, workMs } = await this.#make()
      const gzip = createGzip({ level: constants.Z_BEST_SPEED })
      const packed = await pipeline(Readable.from(pieces, { objectMode: true }), gzip, buffer)
      costMs = workMs + this.#workedMs() - beforeMs
      return packed
    } finally {
      const restMs = costMs <= CHEAP_MS ? 0 : costMs * CACHE_FACTOR
      this.#isValidUntilMs = this.#clock.monotonicMs() + restMs
    }
  }
}
