/**
 * A bounded queue of timer messages, ordered by due time. They are encoded shortly before they are
 * due, so that a burst can be delivered on time.
 */
import type { TimerCopy } from './timer-copy.ts'

/** How long before its due time a message is prepared. */
export const READY_AHEAD_MS = 1_000
const MAX_MESSAGES = 8_192
const MAX_BYTES = 16 * 1024 * 1024
/** Taken ones are removed from the array this many at a time. */
const REMOVED_AT_ONCE = 1_024

export interface ReadyTimer {
  readonly dueMs: number
  readonly queueOffset: number
  readonly copy: TimerCopy | undefined
}

export class ReadyTimers {
  readonly #items: ReadyTimer[] = []
  #taken = 0
  #sizeBytes = 0

  get hasCapacity(): boolean {
    return this.#items.length - this.#taken < MAX_MESSAGES && this.#sizeBytes < MAX_BYTES
  }

  /** When the first one is due; Infinity when there is none. */
  get nextMs(): number {
    return this.#items[this.#taken]?.dueMs ?? Number.POSITIVE_INFINITY
  }

  /** The new item is nearly always the last one due. */
  add(item: ReadyTimer): void {
    let at = this.#items.length
    while (at > this.#taken && this.#items[at - 1]!.dueMs > item.dueMs) at--
    this.#items.splice(at, 0, item)
    this.#sizeBytes += item.copy?.bytes.length ?? 0
  }

  takeDue(nowMs: number): ReadyTimer | undefined {
    const first = this.#items[this.#taken]
    if (first === undefined || first.dueMs > nowMs) return undefined
    this.#taken += 1
    this.#sizeBytes -= first.copy?.bytes.length ?? 0
    if (this.#taken >= REMOVED_AT_ONCE || this.#taken === this.#items.length) {
      this.#items.splice(0, this.#taken)
      this.#taken = 0
    }
    return first
  }
}
