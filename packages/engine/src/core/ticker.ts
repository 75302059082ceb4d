/**
 * The clock of a node: a tick every `tickMs`. While nothing happens, it rests for several ticks and
 * makes up for them afterwards, so that an idle node hardly wakes. Owns the invariant: a rest never
 * counts for more ticks than its owner has allowed, however late the process wakes. What others
 * sent meanwhile is still unread then.
 */
import type { TickTimer } from './tick-timer.ts'

export interface TickerOptions {
  readonly tickMs: number
  /** Not `isLast`: another tick follows at once. */
  tick(isLast: boolean): void
  /** For how many ticks the clock may rest now; below 2: not at all. Asked after a tick. */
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

  get rests(): boolean {
    return this.#restTicks > 0
  }

  start(): void {
    this.#runs = true
    this.#rest(0)
  }

  stop(): void {
    this.#options.timer.stop()
    this.#runs = false
    this.#restTicks = 0
  }

  /** The rest begins anew, and what has passed of it does not count. */
  restOn(): void {
    if (this.#restTicks > 0) this.#rest(this.#restTicks)
  }

  /** Something happens: ticks come one by one again. */
  wake(): void {
    const idleTicks = this.#restTicks
    if (idleTicks === 0) return
    const passed = this.#options.timer.passedMs() / this.#options.tickMs
    this.#rest(0)
    this.#makeUpFor(Math.min(Math.floor(passed), idleTicks - 1))
  }

  readonly #onDue = (): void => {
    const rested = this.#restTicks
    this.#restTicks = 0
    this.#makeUpFor(Math.max(1, rested))
    if (!this.#runs) return
    const ticks = this.#options.restTicks()
    if (ticks >= 2) this.#rest(ticks)
    else if (rested > 0) this.#rest(0)
  }

  #rest(ticks: number): void {
    this.#restTicks = ticks
    this.#options.timer.repeat(Math.max(1, ticks) * this.#options.tickMs, this.#onDue)
  }

  #makeUpFor(ticks: number): void {
    for (let left = ticks; left > 0; left--) this.#options.tick(left === 1)
  }
}
