/**
 * Decides whether sends wait in their sockets or are rejected while no leader is known. A failover
 * takes milliseconds. A rejected client retries at once, and many such clients take CPU time from
 * the replicas that hold the election. Invariant: one wait for a leader lasts at most
 * `SEND_HOLD_MS`, however many elections start in that time.
 */

import type { Clock } from '@ringledger/base'
import { SEND_HOLD_MS } from '@ringledger/network'

export class SendHold {
  readonly #clock: Clock
  /** NaN while it is known where sends go. */
  #untilMs = Number.NaN

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The leader has changed; `onServing` or `onLeaderKnown` follows. */
  onRole(): void {
    if (Number.isNaN(this.#untilMs)) this.#untilMs = this.#clock.monotonicMs() + SEND_HOLD_MS
  }

  /** This replica is the leader and accepts sends. */
  onServing(): void {
    this.#untilMs = Number.NaN
  }

  /** Another replica is the leader, and its client address is known. */
  onLeaderKnown(): void {
    this.#untilMs = Number.NaN
  }

  get holds(): boolean {
    return this.#clock.monotonicMs() < this.#untilMs
  }
}
