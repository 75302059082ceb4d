/**
 * The broker thread's side of the meters in which the module counts and limits sends; see
 * `assembly/quota.ts`. Invariants: only the module writes the counters, and they never fall; both
 * threads change the time until which a quota is spent atomically.
 */
import { spend } from '@ringledger/base'
import {
  MAX_METERS,
  METER_BODY_BYTES,
  METER_BYTES,
  METER_DELAYED,
  METER_DROPPED,
  METER_MESSAGES,
  METER_MS_PER_BYTE,
  METER_MS_PER_MESSAGE,
  METER_REJECTED,
  METER_SPENT_UNTIL_MS,
  METERS,
  QUOTA_BURST_MS,
} from './layout.ts'
import type { SharedMemory } from './webassembly.ts'

export interface MeterCounts {
  readonly messages: number
  readonly bytes: number
  /** Requests that had to wait. */
  readonly delayed: number
  readonly rejected: number
  /** One-way sends that were rejected. */
  readonly dropped: number
}

/** Atomic operations exist only for integers. */
const asFloat = new Float64Array(1)
const asBits = new BigInt64Array(asFloat.buffer)

export class SendMeters {
  readonly #cells: Float64Array
  readonly #bits: BigInt64Array
  #usedCount = 0
  readonly #released = new Set<number>()

  constructor({ buffer }: SharedMemory) {
    const cellCount = (METERS + MAX_METERS * METER_BYTES) / 8
    this.#cells = new Float64Array(buffer, 0, cellCount)
    this.#bits = new BigInt64Array(buffer, 0, cellCount)
  }

  /**
   * The address of a meter; 0 if there is none left. A released one is reused as late as possible,
   * because the core thread learns of the release later.
   */
  allocate(): number {
    if (this.#usedCount < MAX_METERS) return METERS + METER_BYTES * this.#usedCount++
    const [oldest = 0] = this.#released
    this.#released.delete(oldest)
    return oldest
  }

  release(meter: number): void {
    this.setCosts(meter, 0, 0)
    this.#released.add(meter)
  }

  /** The quota starts full. */
  setCosts(meter: number, msPerMessage: number, msPerByte: number): void {
    this.#cells[(meter + METER_MS_PER_MESSAGE) / 8] = msPerMessage
    this.#cells[(meter + METER_MS_PER_BYTE) / 8] = msPerByte
    asFloat[0] = Number.NEGATIVE_INFINITY
    Atomics.store(this.#bits, (meter + METER_SPENT_UNTIL_MS) / 8, asBits[0]!)
  }

  spentUntilMs(meter: number): number {
    asBits[0] = Atomics.load(this.#bits, (meter + METER_SPENT_UNTIL_MS) / 8)
    return asFloat[0]!
  }

  /** Returns the time until which the quota is spent now. */
  spend(meter: number, nowMs: number, costMs: number): number {
    const at = (meter + METER_SPENT_UNTIL_MS) / 8
    for (;;) {
      const seen = Atomics.load(this.#bits, at)
      asBits[0] = seen
      asFloat[0] = spend(asFloat[0]!, nowMs, costMs, QUOTA_BURST_MS)
      if (Atomics.compareExchange(this.#bits, at, seen, asBits[0]!) === seen) return asFloat[0]!
    }
  }

  /** They include those of the meter's earlier owners. */
  countsOf(meter: number): MeterCounts {
    const cell = (offset: number): number => this.#cells[(meter + offset) / 8] as number
    return {
      messages: cell(METER_MESSAGES),
      bytes: cell(METER_BODY_BYTES),
      delayed: cell(METER_DELAYED),
      rejected: cell(METER_REJECTED),
      dropped: cell(METER_DROPPED),
    }
  }
}
