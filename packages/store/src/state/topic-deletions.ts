/**
 * Where in the log each topic was last deleted. Its messages stay in the key index and in the
 * system topics of delayed messages, and must not count for a new topic of that name. Invariant:
 * a deletion is remembered for as long as the log has anything from before it, in whichever order
 * and however often it is noted.
 */
import { LIGHT_TOPIC_PREFIX } from '@ringledger/protocol'

export type DeletionRow = [topic: string, position: number]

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
  }

  /** The log now begins at `position`. */
  forgetBelow(position: number): void {
    for (const [topic, deletedAt] of this.#positions) {
      if (deletedAt < position) this.#positions.delete(topic)
    }
  }

  /** The oldest first. */
  rows(): DeletionRow[] {
    return [...this.#positions].sort((a, b) => a[1] - b[1])
  }

  clear(): void {
    this.#positions.clear()
  }
}
