/**
 * Log lines about entries that were refused. A leader sends them again over every new connection,
 * so one line in ten seconds says how often that happened.
 */

const LINE_TICKS = 400

export class RejectionLines {
  readonly #log: (line: string) => void
  /** Since the last line. */
  #rejections = 0
  #nextLineTick = 0

  constructor(log: (line: string) => void) {
    this.#log = log
  }

  add(tick: number, from: string, problem: string): void {
    this.#rejections++
    if (tick < this.#nextLineTick) return
    this.#nextLineTick = tick + LINE_TICKS
    const count =
      this.#rejections > 1 ? ` (${this.#rejections} times since the last such line)` : ''
    this.#log(`refused entries from ${from}: ${problem}${count}`)
    this.#rejections = 0
  }
}
