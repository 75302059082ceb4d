/**
 * Delivery order of priority messages: each priority has a queue, and the highest comes first. POP
 * reads the queues in that order. Pull consumers poll all queues concurrently, so pulls of lower
 * priorities are suspended. Invariant: no queue waits for one that its consumer group does not
 * read.
 */
import type { ConsumerGroupConfig, TopicConfig } from '@ringledger/store/state'
import type { StoreView } from '../../common/context/store-view.ts'

/** A client that has buffered enough messages of a queue pulls again only after consuming them. */
const IDLE_QUEUE_MS = 10_000
/** A starting client sends the first pulls for its queues sequentially. */
const STARTUP_MS = 1_000
const MAX_QUEUES = 100_000

interface Groups {
  readonly random: () => number
  readonly subscriptionGroups: { get(group: string): ConsumerGroupConfig | undefined }
}

interface Queues {
  readonly settings: { readonly priorityOrderAsc: boolean }
  readonly store: Pick<StoreView, 'queues'>
  /** Committed offsets, -1 for none. */
  readonly offsets: { query(topic: string, group: string, queueId: number): number }
}

interface Reader {
  readonly topic: TopicConfig
  readonly group: string
}

/**
 * A consumer group's `priority.factor` is the percentage of requests served in priority order. The
 * others ignore priority, so that low priorities do not starve.
 */
export function readsByPriority(
  { topic, group }: Reader,
  { random, subscriptionGroups }: Groups,
): boolean {
  if (topic.attributes['message.type'] !== 'PRIORITY') return false
  const factor = subscriptionGroups.get(group)?.attributes['priority.factor'] ?? '100'
  return random() * 100 < Number(factor)
}

export class PriorityOrder {
  /** Each consumer group's pull offset per queue, and the time of its last pull. */
  readonly #read = new Map<string, { readonly offset: number; readonly atMs: number }>()
  /** When consumer groups began to read topics. */
  readonly #begun = new Map<string, number>()

  /** Records a pull from `offset`. */
  note({ topic, group }: Reader, queueId: number, offset: number, nowMs: number): void {
    if (this.#read.size >= MAX_QUEUES) {
      this.#read.clear()
      this.#begun.clear()
    }
    const reader = `${topic.topicName}@${group}`
    if (!this.#begun.has(reader)) this.#begun.set(reader, nowMs)
    this.#read.set(`${reader}@${queueId}`, { offset, atMs: nowMs })
  }

  forgetTopic(topic: string): void {
    this.#forget(0, topic)
  }

  forgetGroup(group: string): void {
    this.#forget(1, group)
  }

  /** Keys begin with `topic@group`. */
  #forget(part: 0 | 1, name: string): void {
    for (const table of [this.#read, this.#begun]) {
      for (const key of table.keys()) {
        if (key.includes(name) && key.split('@')[part] === name) table.delete(key)
      }
    }
  }

  /** Whether the consumer group has unread messages of a higher priority than this queue's. */
  isBefore(
    { topic, group }: Reader,
    queueId: number,
    nowMs: number,
    { settings, store, offsets }: Queues,
  ): boolean {
    const { topicName, readQueueNums } = topic
    const begunMs = this.#begun.get(`${topicName}@${group}`) ?? nowMs
    const isBeginning = nowMs - begunMs < STARTUP_MS
    const step = settings.priorityOrderAsc ? 1 : -1
    for (let other = queueId + step; other >= 0 && other < readQueueNums; other += step) {
      const read = this.#read.get(`${topicName}@${group}@${other}`)
      if (read === undefined ? !isBeginning : nowMs - read.atMs > IDLE_QUEUE_MS) continue
      const offset = read?.offset ?? offsets.query(topicName, group, other)
      if (Math.max(0, offset) < store.queues.maxOffset(topicName, other)) return true
    }
    return false
  }
}
