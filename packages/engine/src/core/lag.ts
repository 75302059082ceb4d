/** Measures lag in time. Invariant: memory is bounded, however long the lag lasts. */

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
      if (last !== undefined && marks.length === MAX_MARKS) last.position = target
      else marks.push({ position: target, sinceMs: nowMs })
    }
    return nowMs - (marks[0]?.sinceMs ?? nowMs)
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
      this.#peakMs = Math.max(...peaksMs)
    }
    const slot = this.#second % PEAK_SECONDS
    peaksMs[slot] = Math.max(peaksMs[slot] as number, lagMs)
    this.#peakMs = Math.max(this.#peakMs, lagMs)
    return this.#peakMs
  }
}
