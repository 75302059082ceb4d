/**
 * A rate-limited, repeating scrub that compares each committed message with its consume queue unit.
 * A corrupt unit would hide its message or deliver a different one.
 */
import { type EventLog, LedgerError } from '@ringledger/base'
import type { QueueRepair } from './queue-repair.ts'

/** At most 256 KiB of the log per second, which takes 0.1% of a CPU core. */
const STEP_BYTES = 64 * 1024
const STEP_INTERVAL_MS = 250
const RETRY_MS = 1_000
/** Between two passes over the whole log. */
const REST_MS = 60 * 60 * 1000

export class QueueScrub {
  readonly #repair: QueueRepair
  readonly #log: EventLog
  #position: number
  #retriedPosition = -1
  #dueMs = 0

  constructor(repair: QueueRepair, fromPosition: number, log: EventLog) {
    this.#repair = repair
    this.#position = fromPosition
    this.#log = log
  }

  /** Checks a small range if a step is due. A pass covers the log from `first` to `end`. */
  tick(nowMs: number, first: number, end: number): void {
    if (nowMs < this.#dueMs && this.#dueMs - nowMs <= REST_MS) return
    this.#dueMs = nowMs + STEP_INTERVAL_MS
    this.#position = Math.max(this.#position, first)
    if (this.step(STEP_BYTES, end)) return
    // A corrupt entry is usually repaired within milliseconds, and the pass continues there.
    if (this.#position < end && this.#retriedPosition !== this.#position) {
      this.#retriedPosition = this.#position
      this.#dueMs = nowMs + RETRY_MS
      return
    }
    this.#position = first
    this.#dueMs = nowMs + REST_MS
  }

  /** Checks about `maxBytes` of the log; false when `end` is reached. */
  step(maxBytes: number, end: number): boolean {
    const stop = this.#position + maxBytes
    try {
      while (this.#position < stop && this.#position < end) {
        this.#position = this.#repair.checkEntry(this.#position, end)
      }
    } catch (error) {
      if (!(error instanceof LedgerError) || error.code !== 'CORRUPT') throw error
      // The log scrub finds and repairs the corruption.
      this.#log(
        `consume queue scrub stopped at position ${this.#position}: ${error.message}`,
        'store.check_incomplete',
        { position: this.#position },
      )
      return false
    }
    return this.#position < end
  }
}
