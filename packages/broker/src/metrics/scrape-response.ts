/**
 * The answer to scrapes. Owns the rule that dear answers take about a hundredth of a processor,
 * however often Prometheus asks and however many topics there are: such an answer is given again
 * until then. It is kept packed, because many topics have a long text.
 */

import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { constants, createGzip } from 'node:zlib'
import type { Clock } from '@ringledger/base'

/** So much is always allowed: the figures are those of the moment. */
const CHEAP_MS = 5
const REST_FACTOR = 100

export interface ScrapeText {
  readonly pieces: Iterable<string>
  /** What it has cost so far. */
  readonly workMs: number
}

export class ScrapeResponse {
  readonly #make: () => Promise<ScrapeText>
  readonly #clock: Clock
  readonly #workedMs: () => number
  #packed: Promise<Buffer> | undefined
  #isValidUntilMs = 0

  /** `workedMs`: processor time of this thread so far. */
  constructor(make: () => Promise<ScrapeText>, clock: Clock, workedMs: () => number) {
    this.#make = make
    this.#clock = clock
    this.#workedMs = workedMs
  }

  /** The text, packed with gzip. */
  get(): Promise<Buffer> {
    if (this.#packed === undefined || this.#clock.monotonicMs() >= this.#isValidUntilMs) {
      // Others who ask meanwhile get the same.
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
      const restMs = costMs <= CHEAP_MS ? 0 : costMs * REST_FACTOR
      this.#isValidUntilMs = this.#clock.monotonicMs() + restMs
    }
  }
}
