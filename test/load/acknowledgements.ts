/**
 * Counts the acknowledgements and failures of a load. A gap is the time between one acknowledgement
 * and the next, on whichever connection.
 */
export class Acknowledgements {
  /** Rejected and unanswered requests, counted by reason. */
  readonly failures: Map<string, number> = new Map()
  count = 0
  #lastMs = 0
  #longestGapMs = 0
  readonly #waiting: { count: number; resolve: () => void }[] = []

  acknowledge(nowMs: number): void {
    if (this.#lastMs > 0) this.#longestGapMs = Math.max(this.#longestGapMs, nowMs - this.#lastMs)
    this.#lastMs = nowMs
    this.count++
    while ((this.#waiting[0]?.count ?? Infinity) <= this.count) this.#waiting.shift()?.resolve()
  }

  fail(reason: string): void {
    this.failures.set(reason, (this.failures.get(reason) ?? 0) + 1)
  }

  /** The longest gap since the last call. One that has not ended yet counts for the next call. */
  takeLongestGapMs(): number {
    const gapMs = this.#longestGapMs
    this.#longestGapMs = 0
    return gapMs
  }

  /** Resolves when `count` more messages than now are acknowledged. */
  more(count: number): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push({ count: this.count + count, resolve })
      this.#waiting.sort((a, b) => a.count - b.count)
    })
  }

  summary(): string {
    const failures = [...this.failures].map(([reason, count]) => `${count} × ${reason}`)
    const gap = `longest gap ${Math.round(this.#longestGapMs)} ms`
    return `${this.count} acknowledged, ${gap}; ${failures.join(', ') || 'no failures'}`
  }
}
