/**
 * Rate-limits log lines about rejected requests, so that a retrying client cannot hide others.
 * Invariants: the same reason for the same client is logged once a minute, and there are at most
 * `MAX_TOLD` lines a minute in total. Kept because it is a released export; RingLedger itself uses
 * `LogRateLimiter` of @ringledger/base.
 */
import type { Clock } from '@ringledger/base'

const MINUTE_MS = 60_000
const MAX_TOLD = 100
const MAX_REASON_LENGTH = 256

export interface DueRefusal {
  /** The identical rejections since this one was last logged. */
  readonly repeated: number
  /** The rejections since the last line that were suppressed by the overall limit. */
  readonly untold: number
}

/** @deprecated Use `LogRateLimiter` of `@ringledger/base`. */
export class RefusalPace {
  readonly #clock: Clock
  /** By client and reason, in the order in which they were logged. */
  readonly #told = new Map<string, { atMs: number; repeated: number }>()
  #untold = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * `client` has no port, which changes with each connection. Undefined if nothing is to be logged.
   */
  due(client: string, reason: string): DueRefusal | undefined {
    const nowMs = this.#clock.monotonicMs()
    const key = `${client}\n${reason.slice(0, MAX_REASON_LENGTH)}`
    const known = this.#told.get(key)
    if (known !== undefined && nowMs - known.atMs < MINUTE_MS) {
      known.repeated += 1
      return undefined
    }
    this.#told.delete(key)
    if (!this.#hasCapacity(nowMs)) {
      this.#untold += 1
      return undefined
    }
    this.#told.set(key, { atMs: nowMs, repeated: 0 })
    const untold = this.#untold
    this.#untold = 0
    return { repeated: known?.repeated ?? 0, untold }
  }

  /** Evicts old records; their repetitions count as suppressed. */
  #hasCapacity(nowMs: number): boolean {
    for (const [key, { atMs, repeated }] of this.#told) {
      if (this.#told.size < MAX_TOLD) break
      if (nowMs - atMs < MINUTE_MS) return false
      this.#told.delete(key)
      this.#untold += repeated
    }
    return true
  }
}

/** @deprecated `LogRateLimiter` of `@ringledger/base` writes its own summaries. */
export function otherRefusals({ repeated, untold }: DueRefusal): string {
  const same = repeated > 0 ? `; ${repeated} more of them since the last such line` : ''
  return untold > 0 ? `${same}; ${untold} other rejections were not logged` : same
}
