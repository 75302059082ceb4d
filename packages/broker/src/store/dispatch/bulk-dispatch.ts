/**
 * Gives many committed messages their queue units and index keys in one go, as far as they are
 * ordinary ones of topics that have queues; `Dispatcher` looks at all others by itself. Invariant:
 * what is done here is what `EntryPlan` would have said.
 */
import type { EntryPlans } from '@ringledger/hot-path'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import { SCHEDULE_TOPIC } from '../entries/entry-plan.ts'
import type { KeyIndex } from '../index/key-index.ts'
import type { SeenKeys } from '../index/seen-keys.ts'
import type { ConsumeQueues } from '../queues/consume-queues.ts'
import type { TopicQueues } from '../queues/topic-queue-table.ts'
import type { DispatchListener } from './dispatch-listener.ts'

export interface BulkDispatchDependencies {
  plans: EntryPlans
  arena: LogArena
  queues: ConsumeQueues
  index: KeyIndex
  listener: DispatchListener
  seenKeys: SeenKeys
}

export class BulkDispatch {
  /** Everything below is done. */
  position = 0
  /** Of the newest message that was done. */
  storeTimestampMs = 0
  readonly #parts: BulkDispatchDependencies
  /** By the number that their plans name. */
  readonly #topics: TopicQueues[] = []
  readonly #known = new Set<TopicQueues>()
  #removals = 0

  constructor(parts: BulkDispatchDependencies) {
    this.#parts = parts
    this.#forgetTopics()
  }

  /**
   * Does up to `limit` entries that end at or before `end`, from `position` on, which the arena
   * holds. Returns how many; 0 also where the arena lost them meanwhile.
   */
  run(position: number, end: number, limit: number): number {
    const { plans, arena, queues } = this.#parts
    if (queues.topicRemovals !== this.#removals) this.#forgetTopics()
    const offset = arena.offsetOf(position)
    const count = plans.plan(offset, position, end, arena.sizeBytes, limit)
    if (count === 0 || !arena.holds(position)) return 0
    this.position = position
    for (let plan = 0; plan < count; plan++) this.#carryOut(plan)
    return count
  }

  /** The topic has queues: its next messages may be done here. */
  learn(topic: TopicQueues): void {
    // Where a delayed message is due is in its unit, in place of its tag.
    if (topic.topic === SCHEDULE_TOPIC || this.#known.has(topic)) return
    this.#parts.plans.topics.set(topic.topic, [this.#topics.length, topic.keyPrefixHash])
    this.#topics.push(topic)
    this.#known.add(topic)
  }

  #carryOut(plan: number): void {
    const { plans, queues, index, listener } = this.#parts
    const topic = this.#topics[plans.topic(plan)]!
    const queueId = plans.queueId(plan)
    const queue = topic.queues.get(queueId) ?? queues.obtain(topic.topic, queueId)
    const queueOffset = plans.queueOffset(plan)
    const physicalOffset = plans.physicalOffset(plan)
    const messageBytes = plans.messageBytes(plan)
    const tagsCode = plans.tagsCode(plan)
    const storeTimestampMs = plans.storeTimestampMs(plan)
    queue.append(queueOffset, physicalOffset, messageBytes, tagsCode)
    queue.added.add(messageBytes, 1)
    this.storeTimestampMs = storeTimestampMs
    const keyCount = plans.keyCount(plan)
    for (let key = 0; key < keyCount; key++) {
      index.put(plans.keyHash(plan, key), physicalOffset, storeTimestampMs)
    }
    if (topic.isStoredOnce && keyCount > 0) this.#parts.seenKeys.meet(plans.keyHash(plan, 0))
    this.position = physicalOffset + messageBytes
    if (queue.waiters > 0) listener.onMessage(queue, queueOffset, tagsCode)
  }

  #forgetTopics(): void {
    this.#removals = this.#parts.queues.topicRemovals
    this.#topics.length = 0
    this.#known.clear()
    this.#parts.plans.topics.clear()
  }
}
