/**
 * In which order a group gets messages with priorities: each priority has a queue, and the highest
 * comes first. Pops read the queues in that order. Clients that pull ask for all queues at the same
 * time, so pulls of lower ones wait. Owns the rule that no queue waits for one that its group does
 * not read.
 */
import type { ConsumerGroupConfig, TopicConfig } from '../../state/configs.ts'
import type { StoreView } from '../context/store-view.ts'

/** A client with enough messages of a queue asks for more only after it has worked on them. */
const PATIENCE_MS = 10_000
/** A client that begins asks for its queues one after the other. */
const BEGINNING_MS = 1_000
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
 * `priority.factor` of a group says how many requests of a hundred go by priority. The others get
 * what comes, so that messages of low priority are not left for ever.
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
  /** How far groups have read queues, and when they last asked for more. */
  readonly #read = new Map<string, { readonly offset: number; readonly atMs: number }>()
  /** When groups began to read topics. */
  readonly #begun = new Map<string, number>()

  /** The group asks for messages from `offset` on. */
  note({ topic, group }: Reader, queueId: number, offset: number, nowMs: number): void {
    if (this.#read.size >= MAX_QUEUES) {
      this.#read.clear()
      this.#begun.clear()
    }
    const reader = `${topic.topicName}@${group}`
    if (!this.#begun.has(reader)) this.#begun.set(reader, nowMs)
    this.#read.set(`${reader}@${queueId}`, { offset, atMs: nowMs })
  }

  /** Whether the group still has messages to read that come before those of this queue. */
  isBefore(
    { topic, group }: Reader,
    queueId: number,
    nowMs: number,
    { settings, store, offsets }: Queues,
  ): boolean {
    const { topicName, readQueueNums } = topic
    const begunMs = this.#begun.get(`${topicName}@${group}`) ?? nowMs
    const isBeginning = nowMs - begunMs < BEGINNING_MS
    const step = settings.priorityOrderAsc ? 1 : -1
    for (let other = queueId + step; other >= 0 && other < readQueueNums; other += step) {
      const read = this.#read.get(`${topicName}@${group}@${other}`)
      if (read === undefined ? !isBeginning : nowMs - read.atMs > PATIENCE_MS) continue
      const offset = read?.offset ?? offsets.query(topicName, group, other)
      if (Math.max(0, offset) < store.queues.maxOffset(topicName, other)) return true
    }
    return false
  }
}
