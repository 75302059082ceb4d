/**
 * Makes sends wait in their sockets while dispatch lags, so consumers see what is acknowledged.
 * Entries that leave the arena first cost dispatch several times as much, and under sustained load
 * it would never catch up. Invariant: a stalled dispatch delays sends once, by `MAX_DELAY_MS`.
 */
import type { Clock } from '@ringledger/base'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'

export const MAX_DELAY_MS = 500
/** The rest of the arena is for entries that are not committed yet. */
const ARENA_SHARE = 1 / 4
/** After a stall, each dispatched byte admits half a new one, until the lag is normal again. */
const ADMITTED_SHARE = 1 / 2

type Positions = Pick<LogArena, 'committed' | 'dispatched' | 'sizeBytes'>

/** Whether sends may wait for dispatch to leave this position. */
export function delaysSends(arena: Positions, dispatchedPosition: number): boolean {
  return arena.committed - dispatchedPosition > arena.sizeBytes * ARENA_SHARE
}

export class DispatchBackpressure {
  readonly #arena: Positions
  readonly #clock: Clock
  #dispatched = 0
  #maxLagBytes = 0
  /** NaN while sends do not wait. */
  #untilMs = Number.NaN

  constructor(arena: Positions, clock: Clock) {
    this.#arena = arena
    this.#clock = clock
  }

  /** Call it in every turn. Returns true while sends must wait. */
  update(): boolean {
    const arena = this.#arena
    const { dispatched } = arena
    const lagBytes = arena.committed - dispatched
    const admittedBytes = (dispatched - this.#dispatched) * ADMITTED_SHARE
    this.#dispatched = dispatched
    if (admittedBytes > 0) {
      this.#maxLagBytes = Math.min(this.#maxLagBytes - admittedBytes, lagBytes + admittedBytes)
    }
    if (lagBytes > this.#maxLagBytes && delaysSends(arena, dispatched)) {
      const nowMs = this.#clock.monotonicMs()
      if (Number.isNaN(this.#untilMs)) this.#untilMs = nowMs + MAX_DELAY_MS
      if (nowMs < this.#untilMs) return true
      this.#maxLagBytes = Number.POSITIVE_INFINITY
    }
    this.#untilMs = Number.NaN
    return false
  }
}
