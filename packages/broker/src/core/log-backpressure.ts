/**
 * Makes sends wait in their sockets while the disk or the majority stalls, before the log would
 * reject them. Most stalls are shorter than a client's timeout, and a rejected client retries at
 * once. Invariant: one stall delays sends once, by `MAX_STALL_DELAY_MS`.
 */
import type { Clock } from '@ringledger/base'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'

/** Less than the 3 s that the Java client gives a send. */
export const MAX_STALL_DELAY_MS = 2_000
/** The log rejects entries at 3/4 and at 1/2. The difference is for the sends of one turn. */
const UNSYNCED_SHARE = 1 / 2
const UNCOMMITTED_SHARE = 3 / 8

type Positions = Pick<LogArena, 'appended' | 'committed' | 'durable' | 'sizeBytes'>

export class LogBackpressure {
  readonly #arena: Positions
  readonly #clock: Clock
  /** NaN while the log keeps up. */
  #untilMs = Number.NaN

  constructor(arena: Positions, clock: Clock) {
    this.#arena = arena
    this.#clock = clock
  }

  /** Call it in every turn. Returns true while sends must wait. */
  update(): boolean {
    const { appended, committed, durable, sizeBytes } = this.#arena
    const isStalled =
      appended - durable > sizeBytes * UNSYNCED_SHARE ||
      appended - committed > sizeBytes * UNCOMMITTED_SHARE
    if (!isStalled) {
      this.#untilMs = Number.NaN
      return false
    }
    const nowMs = this.#clock.monotonicMs()
    if (Number.isNaN(this.#untilMs)) this.#untilMs = nowMs + MAX_STALL_DELAY_MS
    return nowMs < this.#untilMs
  }
}
