/**
 * The limit of a push consumer with `prefetch.limit=auto`. No client tells its threads, so it is
 * a sum that errs on the high side: a generous base, the messages that the consumer is known to
 * have run at once, and those that it has finished lately. Invariant: only the last part falls.
 */

import type { Clock } from '@ringledger/base'

const BASE_MESSAGES = 256
/** Finished messages count for this long, or for two jobs if those take longer. */
export const RECENT_MS = 3_000
const MIN_STALL_MS = 500

export class PrefetchEstimate {
  /** The most open messages that one acknowledgement has overtaken. Each of them had a thread. */
  overtakenCount = 0
  readonly #clock: Clock
  #base = BASE_MESSAGES
  #recent = 0
  #updatedMs: number
  /** Since the last update. */
  #finishedCount = 0
  #finishedMs: number
  #finishedPopTimeMs = 0
  /** Equal jobs overtake nothing. But a message whose consumer finishes no other is running. */
  #longestJobMs = 0

  constructor(clock: Clock, nowMs: number) {
    this.#clock = clock
    this.#updatedMs = this.#finishedMs = nowMs
  }

  get limit(): number {
    return this.#base + this.overtakenCount + Math.floor(this.#recent)
  }

  /** A busy consumer waits for this much room, so that it does not get single messages. */
  get step(): number {
    return Math.max(1, Math.floor(this.#recent / 16))
  }

  /** It has finished nothing for longer than its jobs have taken so far. */
  isStalled(nowMs: number): boolean {
    return nowMs - this.#finishedMs >= Math.max(MIN_STALL_MS, this.#longestJobMs)
  }

  /** An earlier leader has let the consumer have so many long jobs. */
  inherit(count: number): void {
    this.#base = Math.max(this.#base, count)
  }

  addFinished(count: number, overtakenCount: number, popTimeMs: number): void {
    this.#finishedCount += count
    this.#finishedPopTimeMs = popTimeMs
    if (overtakenCount > this.overtakenCount) this.overtakenCount = overtakenCount
  }

  update(nowMs: number, heldCount: number): void {
    const age = Math.max(0, nowMs - this.#updatedMs) / Math.max(RECENT_MS, 2 * this.#longestJobMs)
    this.#recent = this.#recent * Math.exp(-age) + this.#finishedCount / Math.max(1, age)
    this.#updatedMs = Math.max(nowMs, this.#updatedMs)
    if (this.#finishedCount === 0) return
    const pauseMs = nowMs - this.#finishedMs
    if (heldCount === 0) this.#longestJobMs = 0
    else if (pauseMs > this.#longestJobMs) {
      const jobMs = Math.min(pauseMs, this.#clock.wallMs() - this.#finishedPopTimeMs)
      this.#longestJobMs = Math.max(this.#longestJobMs, jobMs)
    }
    this.#finishedCount = 0
    this.#finishedMs = nowMs
  }
}
