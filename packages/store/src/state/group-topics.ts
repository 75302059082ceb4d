/**
 * Which consumer groups have a dead letter queue or POP retry topics. Most have none, and reports
 * would otherwise build and look up several names for each consumer group and topic.
 */
import { DLQ_TOPIC_PREFIX, RETRY_TOPIC_PREFIX } from '@ringledger/protocol'

/** What separates the consumer group from the topic in the V1 and V2 name of a POP retry topic. */
export type RetrySeparator = '_' | '+'

export class GroupTopics {
  readonly #deadLetters = new Set<string>()
  /** Numbers of topics. A V1 name counts for each consumer group that it could belong to. */
  readonly #popRetries = { _: new Map<string, number>(), '+': new Map<string, number>() }

  hasDeadLetterQueue(group: string): boolean {
    return this.#deadLetters.has(group)
  }

  mayHavePopRetries(group: string, separator: RetrySeparator): boolean {
    return this.#popRetries[separator].has(group)
  }

  /** `change`: 1 for a new topic, -1 for a deleted one. */
  count(topic: string, change: 1 | -1): void {
    if (topic.startsWith(DLQ_TOPIC_PREFIX)) {
      this.#deadLetters[change > 0 ? 'add' : 'delete'](topic.slice(DLQ_TOPIC_PREFIX.length))
    }
    if (!topic.startsWith(RETRY_TOPIC_PREFIX)) return
    for (const [separator, counts] of Object.entries(this.#popRetries)) {
      for (let at = topic.indexOf(separator); at > 0; at = topic.indexOf(separator, at + 1)) {
        const group = topic.slice(RETRY_TOPIC_PREFIX.length, at)
        const count = (counts.get(group) ?? 0) + change
        if (count > 0) counts.set(group, count)
        else counts.delete(group)
      }
    }
  }

  clear(): void {
    this.#deadLetters.clear()
    for (const counts of Object.values(this.#popRetries)) counts.clear()
  }
}
