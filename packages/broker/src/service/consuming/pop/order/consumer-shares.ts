/**
 * Divides the keys of a queue among push consumers. They prefetch a thousand messages, so the keys
 * would otherwise collect at the slowest one. Invariant: of the consumers that ask for messages,
 * the one that holds the fewest may always take more.
 */

/** A consumer may hold twice as many messages as the least loaded one, plus these. */
const EXTRA_MESSAGES = 4
/** A consumer that wants more messages asks again within this time after a response. */
const NEXT_POP_MS = 1_000
/** Clients choose their ids. Further consumers get a share, but limit nobody. */
const MAX_ASKING = 1_024

export class ConsumerShares {
  readonly #heldCounts = new Map<string, number>()
  readonly #asksUntilMs = new Map<string, number>()

  /** The consumer's pop gets its response by this monotonic time. */
  notePop(consumer: string, respondedMs: number): void {
    if (this.#asksUntilMs.size >= MAX_ASKING && !this.#asksUntilMs.has(consumer)) return
    this.#asksUntilMs.set(consumer, respondedMs + NEXT_POP_MS)
  }

  add(consumer: string, change: number): void {
    const count = this.heldBy(consumer) + change
    if (count === 0) this.#heldCounts.delete(consumer)
    else this.#heldCounts.set(consumer, count)
  }

  heldBy(consumer: string): number {
    return this.#heldCounts.get(consumer) ?? 0
  }

  /** How many messages each consumer may hold. */
  get share(): number {
    let least = Number.POSITIVE_INFINITY
    if (this.#asksUntilMs.size < 2) return least
    for (const consumer of this.#asksUntilMs.keys()) least = Math.min(least, this.heldBy(consumer))
    return 2 * least + EXTRA_MESSAGES
  }

  /** Forgets the consumers that have stopped asking. True: the share may have grown. */
  expire(nowMs: number): boolean {
    const { size } = this.#asksUntilMs
    for (const [consumer, untilMs] of this.#asksUntilMs) {
      if (untilMs <= nowMs) this.#asksUntilMs.delete(consumer)
    }
    return this.#asksUntilMs.size < size
  }
}
