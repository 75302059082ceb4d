/**
 * A replica's ticker: one tick every `tickMs`. While idle, it quiesces for several ticks and
 * delivers them afterwards, so that an idle replica rarely wakes. Invariant: a quiescent period
 * never counts for more ticks than its owner allowed, however late the process wakes, because
 * messages that arrived meanwhile are still unread.
 */
import type { TickTimer } from './tick-timer.ts'

export interface TickerOptions {
  readonly tickMs: number
  /** Not `isLast`: another tick follows at once. */
  tick(isLast: boolean): void
  /** For how many ticks the ticker may quiesce now; below 2, not at all. Called after a tick. */
  restTicks(): number
  readonly timer: TickTimer
}

export class Ticker {
  readonly #options: TickerOptions
  #runs = false
  /** The length of the present rest; 0: none. */
  #restTicks = 0

  constructor(options: TickerOptions) {
    this.#options = options
  }

  get isQuiescent(): boolean {
    return this.#restTicks > 0
  }

  start(): void {
    this.#runs = true
    this.#quiesce(0)
  }

  stop(): void {
    this.#options.timer.stop()
    this.#runs = false
    this.#restTicks = 0
  }

  /** Restarts the quiescent period. Returns its elapsed ticks, which are never delivered. */
  restartQuiescence(): number {
    if (this.#restTicks === 0) return 0
    const passed = this.#options.timer.passedMs() / this.#options.tickMs
    this.#quiesce(this.#restTicks)
    return Math.min(passed, this.#restTicks)
  }

  /** Something happens: ticks come one by one again. */
  wake(): void {
    const idleTicks = this.#restTicks
    if (idleTicks === 0) return
    const passed = this.#options.timer.passedMs() / this.#options.tickMs
    this.#quiesce(0)
    this.#makeUpFor(Math.min(Math.floor(passed), idleTicks - 1))
  }

  readonly #onDue = (): void => {
    const rested = this.#restTicks
    this.#restTicks = 0
    this.#makeUpFor(Math.max(1, rested))
    if (!this.#runs) return
    const ticks = this.#options.restTicks()
    if (ticks >= 2) this.#quiesce(ticks)
    else if (rested > 0) this.#quiesce(0)
  }

  #quiesce(ticks: number): void {
    this.#restTicks = ticks
    this.#options.timer.repeat(Math.max(1, ticks) * this.#options.tickMs, this.#onDue)
  }

  #makeUpFor(ticks: number): void {
    for (let left = ticks; left > 0; left--) this.#options.tick(left === 1)
  }
}
