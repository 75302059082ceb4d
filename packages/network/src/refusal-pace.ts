/**
 * When the log tells that a request was refused. Whoever is refused tries on and on, and others
 * must be seen beside him. Owns two invariants: the same reason for the same client is told once a
 * minute; all together make at most `MAX_TOLD` lines a minute, whatever clients invent.
 */
import type { Clock } from '@ringledger/base'

const MINUTE_MS = 60_000
const MAX_TOLD = 100
const MAX_REASON_LENGTH = 256

export interface DueRefusal {
  /** How often the same was refused since it was told last. */
  readonly repeated: number
  /** Refusals since the last line that were not told at all, because there were too many. */
  readonly untold: number
}

/** @deprecated Use `LogRateLimiter` of `@ringledger/base`. */
export class RefusalPace {
  readonly #clock: Clock
  /** By client and reason; the one that was told first is the first. */
  readonly #told = new Map<string, { atMs: number; repeated: number }>()
  #untold = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** `client` without a port, which is another one each time. Undefined: nothing is told now. */
  due(client: string, reason: string): DueRefusal | undefined {
    const nowMs = this.#clock.monotonicMs()
    const key = `${client}\n${reason.slice(0, MAX_REASON_LENGTH)}`
    const known = this.#told.get(key)
    if (known !== undefined && nowMs - known.atMs < MINUTE_MS) {
      known.repeated += 1
      return undefined
    }
    this.#told.delete(key)
    if (!this.#hasRoom(nowMs)) {
      this.#untold += 1
      return undefined
    }
    this.#told.set(key, { atMs: nowMs, repeated: 0 })
    const untold = this.#untold
    this.#untold = 0
    return { repeated: known?.repeated ?? 0, untold }
  }

  /** Forgets what was told long ago; what was repeated since then counts as not told. */
  #hasRoom(nowMs: number): boolean {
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
  return untold > 0 ? `${same}; ${untold} other refusals were not told` : same
}
