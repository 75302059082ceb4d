/**
 * The time that tests have skipped on a development broker; on any other, none. No clock moves,
 * because clients compute delivery times from their own, and because heartbeats, locks and
 * retention must not expire. Invariant: a skip shortens only the waits that began before it.
 */
import { firstNotBefore } from '@ringledger/base'

/** A message from before a forgotten skip only waits longer. */
const MAX_SKIPS = 100_000

interface Skip {
  /** The end of the log, and the wall time, when it happened. */
  readonly position: number
  readonly wallMs: number
  /** The sum of all earlier skips. */
  readonly earlierMs: number
}

export class SkippedTime {
  /** The messages below this position are from before the last reset. */
  resetPosition = 0
  readonly #skips: Skip[] = []
  #totalMs = 0

  add(durationMs: number, position: number, wallMs: number): void {
    if (this.#skips.length >= MAX_SKIPS) this.#skips.shift()
    this.#skips.push({ position, wallMs, earlierMs: this.#totalMs })
    this.#totalMs += durationMs
  }

  /** Since the message at this physical offset was stored. */
  sinceStoredMs(physicalOffset: number): number {
    return this.#sinceMs('position', physicalOffset + 1)
  }

  sinceTimeMs(wallMs: number): number {
    return this.#sinceMs('wallMs', wallMs)
  }

  #sinceMs(key: 'position' | 'wallMs', from: number): number {
    const skips = this.#skips
    if (skips.length === 0) return 0
    const first = skips[firstNotBefore(0, skips.length, (at) => (skips[at] as Skip)[key] < from)]
    return first === undefined ? 0 : this.#totalMs - first.earlierMs
  }
}
