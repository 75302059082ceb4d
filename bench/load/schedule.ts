/**
 * When each message of an open-loop load is meant to start, regardless of the server. Messages
 * start in one burst per millisecond, the resolution of timers. The mean throughput is exact.
 */
export class Schedule {
  readonly #ratePerMs: number
  readonly #startMs: number
  /** The number of messages. */
  readonly total: number

  /** @throws Error when the throughput or the duration is not above zero. */
  constructor(ratePerSecond: number, seconds: number, startMs: number) {
    if (!(ratePerSecond > 0) || !(seconds > 0)) {
      throw new Error(
        `the throughput and the duration must be above zero, not ${ratePerSecond} and ${seconds}`,
      )
    }
    this.#ratePerMs = ratePerSecond / 1000
    this.#startMs = startMs
    this.total = this.#startedBy(Math.floor(seconds * 1000))
  }

  /** How many messages are due at this time. */
  dueBy(nowMs: number): number {
    if (nowMs < this.#startMs) return 0
    return Math.min(this.total, this.#startedBy(Math.floor(nowMs - this.#startMs)))
  }

  /** The millisecond in which a message is due. Messages are numbered from 0 on. */
  intendedMs(number: number): number {
    let slice = Math.ceil((number + 1) / this.#ratePerMs)
    // The division may round: correct the result so that it agrees with `dueBy`.
    while (slice > 0 && this.#startedBy(slice - 1) > number) slice--
    while (this.#startedBy(slice) <= number) slice++
    return this.#startMs + slice
  }

  #startedBy(milliseconds: number): number {
    return Math.floor(milliseconds * this.#ratePerMs)
  }
}
