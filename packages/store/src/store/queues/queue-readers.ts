/**
 * Where the consumer groups that have read a queue from this replica continue. It shows whether one
 * of them has stopped or fallen behind, and will need the messages that arrive now.
 */

/** A consumer group that is further behind has a backlog. */
const NEAR_UNITS = 256
/** A consumer group that has not read for so long no longer counts. */
const FORGET_MS: number = 30 * 60_000
const MAX_READERS = 64

export class QueueReaders {
  readonly #readers = new Map<string, { nextOffset: number; readAtMs: number }>()
  /** A lower bound. It is exact until `#slowestUntilMs`. */
  #slowestOffset = Number.POSITIVE_INFINITY
  #slowestUntilMs = 0
  #fullUntilMs = 0

  note(group: string, nextOffset: number, nowMs: number): void {
    const reader = this.#readers.get(group)
    if (reader !== undefined) {
      reader.nextOffset = nextOffset
      reader.readAtMs = nowMs
    } else if (this.#hasCapacity(nowMs)) {
      this.#readers.set(group, { nextOffset, readAtMs: nowMs })
    }
    this.#slowestOffset = Math.min(this.#slowestOffset, nextOffset)
    this.#slowestUntilMs = 0
  }

  /** Consumer groups that are gone must not keep the present ones out. */
  #hasCapacity(nowMs: number): boolean {
    if (this.#readers.size >= MAX_READERS && nowMs >= this.#fullUntilMs) {
      this.#fullUntilMs = nowMs + FORGET_MS
      for (const [group, { readAtMs }] of this.#readers) {
        if (nowMs - readAtMs >= FORGET_MS) this.#readers.delete(group)
      }
    }
    return this.#readers.size < MAX_READERS
  }

  /** Called for every message, so it looks at the consumer groups only if one may be behind. */
  hasBacklog(maxOffset: number, nowMs: number): boolean {
    if (maxOffset - this.#slowestOffset <= NEAR_UNITS) return false
    if (nowMs < this.#slowestUntilMs) return true
    this.#slowestOffset = Number.POSITIVE_INFINITY
    for (const [group, { nextOffset, readAtMs }] of this.#readers) {
      if (nowMs - readAtMs >= FORGET_MS) this.#readers.delete(group)
      else if (nextOffset < this.#slowestOffset) {
        this.#slowestOffset = nextOffset
        this.#slowestUntilMs = readAtMs + FORGET_MS
      }
    }
    return maxOffset - this.#slowestOffset > NEAR_UNITS
  }
}
