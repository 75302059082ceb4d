/**
 * How much each consumer group reads *cold*: from neither the arena nor the recent log. Owns the
 * flow control: a group with a threshold reads no more than that per period, on average. A read is
 * never cut short; the group waits afterwards until it has paid for it.
 */

import type { Clock } from '@ringledger/base'
import { setNewest, spend } from '@ringledger/base'

/** RocketMQ's thresholds are bytes per period of this length. */
export const COLD_PERIOD_MS = 5_000
/** A group that was idle may read so far ahead of its rate. */
const BURST_MS = 100
const MAX_GROUPS = 10_000

export interface ColdReader {
  totalBytes: number
  /** In the period with this number. */
  periodBytes: number
  period: number
  /** Wall times. */
  readonly firstMs: number
  lastMs: number
  /** Monotonic: until then it has used up `thresholdBytes`. Another threshold starts anew. */
  spentUntilMs: number
  thresholdBytes: number | undefined
}

export class ColdReads {
  readonly #clock: Clock
  readonly #thresholdOf: (group: string) => number | undefined
  readonly #accountOf: (name: string) => string
  /** In the order of the periods in which they have last read. */
  readonly #readers = new Map<string, ColdReader>()

  /** `accountOf`: the consumer group under whose name and threshold a consumer's reads count. */
  constructor(
    clock: Clock,
    thresholdOf: (group: string) => number | undefined,
    accountOf = (name: string): string => name,
  ) {
    this.#accountOf = accountOf
    this.#clock = clock
    this.#thresholdOf = thresholdOf
  }

  get readers(): ReadonlyMap<string, Readonly<ColdReader>> {
    return this.#readers
  }

  add(name: string, sizeBytes: number): void {
    const group = this.#accountOf(name)
    const wallMs = this.#clock.wallMs()
    const reader = this.#readers.get(group) ?? newReader(wallMs)
    const period = this.#period
    // Moving a group costs more than all the rest, and the order only decides who is forgotten.
    if (reader.period !== period) {
      setNewest(this.#readers, group, reader, MAX_GROUPS)
      reader.period = period
      reader.periodBytes = 0
    }
    reader.periodBytes += sizeBytes
    reader.totalBytes += sizeBytes
    reader.lastMs = wallMs
    const thresholdBytes = this.#followThreshold(group, reader)
    if (thresholdBytes === undefined) return
    const costMs = (sizeBytes / thresholdBytes) * COLD_PERIOD_MS
    reader.spentUntilMs = spend(reader.spentUntilMs, this.#clock.monotonicMs(), costMs, BURST_MS)
  }

  /** How long the group must wait before its next cold read. */
  delayMs(name: string): number {
    const group = this.#accountOf(name)
    const reader = this.#readers.get(group)
    if (reader?.thresholdBytes === undefined) return 0
    this.#followThreshold(group, reader)
    return Math.max(0, reader.spentUntilMs - this.#clock.monotonicMs())
  }

  periodBytesOf(reader: Readonly<ColdReader>): number {
    return reader.period === this.#period ? reader.periodBytes : 0
  }

  forget(group: string): void {
    this.#readers.delete(group)
  }

  get #period(): number {
    return Math.floor(this.#clock.monotonicMs() / COLD_PERIOD_MS)
  }

  #followThreshold(group: string, reader: ColdReader): number | undefined {
    const thresholdBytes = this.#thresholdOf(group)
    if (thresholdBytes !== reader.thresholdBytes) reader.spentUntilMs = Number.NEGATIVE_INFINITY
    reader.thresholdBytes = thresholdBytes
    return thresholdBytes
  }
}

function newReader(firstMs: number): ColdReader {
  return {
    totalBytes: 0,
    periodBytes: 0,
    period: Number.NaN,
    firstMs,
    lastMs: 0,
    spentUntilMs: Number.NEGATIVE_INFINITY,
    thresholdBytes: undefined,
  }
}
