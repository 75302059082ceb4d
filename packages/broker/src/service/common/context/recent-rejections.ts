/**
 * Remembers rejected requests for `mqadmin doctor`, and tells a lasting rejection from a passing
 * one. Successes are never recorded, so a rejection has ended when its next repetition is overdue.
 * Invariant: the table is bounded, and a rejection that still repeats is never displaced.
 */

/** Clients repeat heartbeats and rebalances within this time. A longer pause starts a new series. */
const MAX_PAUSE_MS = 35_000
const REMEMBERED_MS = 120_000
const MAX_ENTRIES = 100
/** Rejections within this time are one round: a client's retries, or the pulls of its queues. */
const ROUND_MS = 1_000
const LASTING_ROUNDS = 5
const GRACE_MS = 5_000
const LASTING_MS = 15_000

interface Series<Detail> {
  detail: Detail
  count: number
  rounds: number
  readonly firstMs: number
  roundMs: number
  lastMs: number
  longestPauseMs: number
}

export interface Lasting<Detail> {
  /** Of the latest rejection. */
  readonly detail: Detail
  readonly count: number
  readonly durationMs: number
}

export class RecentRejections<Detail> {
  /** The least recently rejected first. */
  readonly #series = new Map<string, Series<Detail>>()

  note(key: string, detail: Detail, nowMs: number): void {
    let series = this.#series.get(key)
    if (series === undefined && !this.#makeRoom(nowMs)) return
    if (series === undefined || nowMs - series.lastMs > MAX_PAUSE_MS) {
      series = {
        detail,
        count: 0,
        rounds: 1,
        firstMs: nowMs,
        roundMs: nowMs,
        lastMs: nowMs,
        longestPauseMs: 0,
      }
    }
    if (nowMs - series.roundMs >= ROUND_MS) {
      series.rounds += 1
      series.roundMs = nowMs
    }
    series.detail = detail
    series.count += 1
    series.longestPauseMs = Math.max(series.longestPauseMs, nowMs - series.lastMs)
    series.lastMs = nowMs
    this.#series.delete(key)
    this.#series.set(key, series)
  }

  /** Those of the last 2 min, also if they happened once. */
  recent(nowMs: number): Detail[] {
    const all = [...this.#series.values()]
    return all.filter(({ lastMs }) => nowMs - lastMs < REMEMBERED_MS).map(({ detail }) => detail)
  }

  lasting(nowMs: number): Lasting<Detail>[] {
    return [...this.#series.values()].flatMap((series) => {
      const { detail, count, rounds, firstMs, lastMs, longestPauseMs } = series
      const durationMs = Math.floor(lastMs - firstMs)
      const continues = nowMs - lastMs <= Math.min(2 * longestPauseMs + GRACE_MS, MAX_PAUSE_MS)
      const lasts = continues && rounds >= LASTING_ROUNDS && durationMs >= LASTING_MS
      return lasts ? [{ detail, count, durationMs }] : []
    })
  }

  forget(isObsolete: (detail: Detail) => boolean): void {
    for (const [key, { detail }] of this.#series) if (isObsolete(detail)) this.#series.delete(key)
  }

  #makeRoom(nowMs: number): boolean {
    const [oldest] = this.#series
    if (oldest === undefined || this.#series.size < MAX_ENTRIES) return true
    return nowMs - oldest[1].lastMs > MAX_PAUSE_MS && this.#series.delete(oldest[0])
  }
}
