/**
 * How much each consumer group reads *cold*: from neither the arena nor the recent log. Owns the
 * flow control: a group with a threshold reads no more than that per period, on average. A read is
 * never cut short; the group waits afterwards until it has paid for it.
 */
import type { Clock } from '@ringledger/base'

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
  /** Bytes that it has read ahead of its rate, at the monotonic time `owedAtMs`. */
  owedBytes: number
  owedAtMs: number
}

export class ColdReads {
  readonly #clock: Clock
  readonly #thresholdOf: (group: string) => number | undefined
  /** The one that has read last is last. */
  readonly #readers = new Map<string, ColdReader>()

  constructor(clock: Clock, thresholdOf: (group: string) => number | undefined) {
    this.#clock = clock
    this.#thresholdOf = thresholdOf
  }

  get readers(): ReadonlyMap<string, Readonly<ColdReader>> {
    return this.#readers
  }

  add(group: string, sizeBytes: number): void {
    const wallMs = this.#clock.wallMs()
    const reader = this.#readers.get(group) ?? newReader(wallMs)
    this.#readers.delete(group)
    if (this.#readers.size >= MAX_GROUPS) this.#readers.delete(this.#readers.keys().next().value!)
    this.#readers.set(group, reader)
    reader.periodBytes = this.periodBytesOf(reader) + sizeBytes
    reader.period = this.#period
    reader.totalBytes += sizeBytes
    reader.lastMs = wallMs
    if (this.#payOff(group, reader) !== undefined) reader.owedBytes += sizeBytes
  }

  /** How long the group must wait before its next cold read. */
  delayMs(group: string): number {
    const reader = this.#readers.get(group)
    if (reader === undefined || reader.owedBytes <= 0) return 0
    const bytesPerMs = this.#payOff(group, reader)
    return bytesPerMs === undefined ? 0 : Math.max(0, reader.owedBytes / bytesPerMs - BURST_MS)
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

  /** Returns the group's rate in bytes per ms; undefined if it has no threshold. */
  #payOff(group: string, reader: ColdReader): number | undefined {
    const thresholdBytes = this.#thresholdOf(group)
    if (thresholdBytes === undefined) {
      reader.owedBytes = 0
      return undefined
    }
    const bytesPerMs = thresholdBytes / COLD_PERIOD_MS
    const nowMs = this.#clock.monotonicMs()
    reader.owedBytes = Math.max(0, reader.owedBytes - (nowMs - reader.owedAtMs) * bytesPerMs)
    reader.owedAtMs = nowMs
    return bytesPerMs
  }
}

function newReader(firstMs: number): ColdReader {
  return { totalBytes: 0, periodBytes: 0, period: 0, firstMs, lastMs: 0, owedBytes: 0, owedAtMs: 0 }
}
