/**
 * Where in the log each topic was last deleted, and created again. Its messages stay in the key
 * index, in retry topics and among the delayed ones, and must not count for the new topic.
 * Invariant: a deletion is remembered for as long as the log has anything from before it, in
 * whichever order and however often it is noted.
 */
import { LIGHT_TOPIC_PREFIX } from '@ringledger/protocol'

export type DeletionRow = [topic: string, position: number]

/** The row of a creation has this before the topic's name. No name begins with it. */
const CREATED = '+'

export class TopicDeletions {
  readonly #positions = new Map<string, number>()
  #lastPosition = 0

  /** Whether a message at this physical offset belongs to a topic that was deleted since. */
  covers(topic: string, physicalOffset: number): boolean {
    return physicalOffset < (this.#positions.get(topic) ?? 0)
  }

  /** The same for a retry, which may be written between the deletion and the next creation. */
  coversRetry(topic: string, physicalOffset: number): boolean {
    return this.covers(topic, physicalOffset) || this.covers(CREATED + topic, physicalOffset)
  }

  /** Nothing from this position on is covered. */
  get lastPosition(): number {
    return this.#lastPosition
  }

  topicDeletedAt(position: number): string | undefined {
    const [name] = this.#positions.entries().find((row) => row[1] === position) ?? []
    return name?.startsWith(CREATED) ? undefined : name
  }

  noteCreation(topic: string, position: number): void {
    // A replica that replays from a snapshot may already know a later deletion.
    if ((this.#positions.get(topic) ?? position) < position) this.note(CREATED + topic, position)
  }

  note(topic: string, position: number): void {
    // Light queues expire in large numbers, and their messages belong to other topics.
    if (topic.startsWith(LIGHT_TOPIC_PREFIX) || this.covers(topic, position)) return
    this.#positions.set(topic, position)
    this.#lastPosition = Math.max(this.#lastPosition, position)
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

  /**
   * A snapshot reads the rows after its topics. If it has a topic that was created meanwhile, a
   * replay cannot recognize that creation, so its row must be there too.
   */
  [Symbol.iterator](): Iterator<DeletionRow> {
    return this.rows().values()
  }

  clear(): void {
    this.#positions.clear()
    this.#lastPosition = 0
  }
}
