/** Per-topic histograms with fixed bounds, since this replica started. */
import { bucketOf } from '@ringledger/store/shared'

/** Further topics are not counted. */
const MAX_TOPICS = 100_000

export interface TopicCounts {
  /** For each bound, and for higher values. */
  readonly counts: number[]
  sum: number
}

export class TopicHistograms {
  readonly bounds: readonly number[]
  readonly #topics = new Map<string, TopicCounts>()

  constructor(bounds: readonly number[]) {
    this.bounds = bounds
  }

  add(topic: string, value: number): void {
    const known = this.#of(topic)
    if (known === undefined) return
    known.counts[bucketOf(value, this.bounds)]! += 1
    known.sum += value
  }

  /** `counts`: many values at once, by bucket. */
  addAll(topic: string, counts: readonly number[], sum: number): void {
    const known = this.#of(topic)
    if (known === undefined) return
    for (let bucket = 0; bucket < counts.length; bucket++) known.counts[bucket]! += counts[bucket]!
    known.sum += sum
  }

  /** The topic was deleted. */
  forget(topic: string): void {
    this.#topics.delete(topic)
  }

  all(): Iterable<readonly [topic: string, counts: TopicCounts]> {
    return this.#topics
  }

  #of(topic: string): TopicCounts | undefined {
    const known = this.#topics.get(topic)
    if (known !== undefined || this.#topics.size >= MAX_TOPICS) return known
    const counts = { counts: new Array<number>(this.bounds.length + 1).fill(0), sum: 0 }
    this.#topics.set(topic, counts)
    return counts
  }
}
