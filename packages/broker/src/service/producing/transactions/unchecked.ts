/**
 * Open transactions whose check-backs find no producer. They stay open, because their producer may
 * have committed locally, until it returns or an operator abandons them.
 */

import { type MessageView, PropertyName, type UncheckedTransactions } from '@ringledger/protocol'

/** Pairs of topic and producer group that are reported. */
const MAX_PAIRS = 1_000

type Tally = { -readonly [Field in keyof UncheckedTransactions]: UncheckedTransactions[Field] }

/** Counts them during a round of check-backs. */
export class UncheckedTally {
  /** Of the last complete round. */
  reported: readonly UncheckedTransactions[] = []
  readonly #pairs = new Map<string, Tally>()

  add({ properties }: MessageView, ageMs: number): void {
    const topic = properties.get(PropertyName.REAL_TOPIC) ?? ''
    const producerGroup = properties.get(PropertyName.PRODUCER_GROUP) ?? ''
    const key = `${topic} ${producerGroup}`
    if (this.#pairs.size >= MAX_PAIRS && !this.#pairs.has(key)) return
    const tally = this.#pairs.getOrInsert(key, {
      topic,
      producerGroup,
      messages: 0,
      oldestAgeMs: 0,
    })
    tally.messages += 1
    tally.oldestAgeMs = Math.max(tally.oldestAgeMs, Math.floor(ageMs))
  }

  endRound(): void {
    this.reported = [...this.#pairs.values()]
    this.#pairs.clear()
  }
}
