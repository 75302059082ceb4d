/** Measures lag in time. Invariant: memory is bounded, however long the lag lasts. */
import { maxOf } from '@ringledger/base'

const MAX_MARKS = 512
const PEAK_SECONDS = 10

/** The age of the oldest position that one counter has passed and another has not reached. */
export class Lag {
  readonly #marks: { position: number; readonly sinceMs: number }[] = []

  /** Returns the lag. `target` may move back, as the end of a truncated log does. */
  update(target: number, reached: number, nowMs: number): number {
    const marks = this.#marks
    if (marks.length === 0 && target <= reached) return 0
    while (marks[0] !== undefined && Math.min(marks[0].position, target) <= reached) marks.shift()
    const last = marks.at(-1)
    if (target > (last?.position ?? reached)) {
      if (marks.length === MAX_MARKS) this.#thin(nowMs)
      marks.push({ position: target, sinceMs: nowMs })
    }
    return nowMs - (marks[0]?.sinceMs ?? nowMs)
  }

  /** Merges neighbouring marks, which overstates a long lag by less than 1% of its peak. */
  #thin(nowMs: number): void {
    const marks = this.#marks
    const spanMs = (nowMs - (marks[0]?.sinceMs ?? nowMs)) / (MAX_MARKS / 4)
    const before = marks.splice(0)
    for (const [at, mark] of before.entries()) {
      const untilMs = before[at + 1]?.sinceMs ?? nowMs
      const last = marks.at(-1)
      if (last === undefined || untilMs - last.sinceMs > spanMs) marks.push(mark)
      else last.position = mark.position
    }
  }
}

/** The highest lag of about the last 10 s. */
export class PeakLag {
  readonly #peaksMs: number[] = new Array(PEAK_SECONDS).fill(0)
  #second = 0
  #peakMs = 0

  /** Returns the peak. */
  update(lagMs: number, nowMs: number): number {
    const peaksMs = this.#peaksMs
    while (this.#second < Math.floor(nowMs / 1_000)) {
      peaksMs[++this.#second % PEAK_SECONDS] = 0
      this.#peakMs = maxOf(peaksMs)
    }
    const slot = this.#second % PEAK_SECONDS
    peaksMs[slot] = Math.max(peaksMs[slot] as number, lagMs)
    this.#peakMs = Math.max(this.#peakMs, lagMs)
    return this.#peakMs
  }
}
