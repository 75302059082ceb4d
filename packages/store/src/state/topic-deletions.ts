/**
 * Where in the log each topic was last deleted. Its messages stay in the key index and in the
 * system topics of delayed messages, and must not count for a new topic of that name. Invariant:
 * the table has the newest deletions, in whichever order and however often they are noted.
 */
import { LIGHT_TOPIC_PREFIX } from '@ringledger/protocol'

export type DeletionRow = [topic: string, position: number]

export const MAX_DELETIONS = 1_000

export class TopicDeletions {
  readonly #positions = new Map<string, number>()

  /** Whether a message at this physical offset belongs to a topic that was deleted since. */
  covers(topic: string, physicalOffset: number): boolean {
    return physicalOffset < (this.#positions.get(topic) ?? 0)
  }

  note(topic: string, position: number): void {
    // Light queues expire in large numbers, and their messages belong to other topics.
    if (topic.startsWith(LIGHT_TOPIC_PREFIX) || this.covers(topic, position)) return
    this.#positions.set(topic, position)
    if (this.#positions.size <= MAX_DELETIONS) return
    const [oldest] = this.#positions.entries().reduce((a, b) => (a[1] < b[1] ? a : b))
    this.#positions.delete(oldest)
  }

  /** The oldest first. */
  rows(): DeletionRow[] {
    return [...this.#positions].sort((a, b) => a[1] - b[1])
  }

  clear(): void {
    this.#positions.clear()
  }
}
