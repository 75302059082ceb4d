/**
 * The fast path of dispatch: adds consume queue units and index keys for a batch of committed
 * messages. It handles most messages of topics that already have queues, and leaves the others
 * to `Dispatcher`. Invariant: the result equals that of dispatching with `EntryPlan`.
 */

import type { EntryPlans } from '@ringledger/hot-path'
import { ENTRY_HEADER_BYTES } from '@ringledger/protocol'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import { doneOffsetOfMark } from '../../state/timer-marks.ts'
import { deliverTimeMs, SCHEDULE_TOPIC } from '../entries/entry-plan.ts'
import type { KeyIndex } from '../index/key-index.ts'
import type { SeenKeys } from '../index/seen-keys.ts'
import type { RecentLog } from '../log/recent-log.ts'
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
  recentLog?: RecentLog | undefined
  delayLevelsMs: readonly number[]
  /** The entry between these positions has the mark of a delay level or a timer. */
  onMark(mark: number, position: number, endPosition: number): void
}

export class BulkDispatch {
  /** Everything below this position is dispatched. */
  position = 0
  /** The store timestamp of the last dispatched message. */
  storeTimestampMs = 0
  readonly #dependencies: BulkDispatchDependencies
  /** Indexed by the topic number in the plans. */
  readonly #topics: TopicQueues[] = []
  readonly #known = new Set<TopicQueues>()
  #removals = 0

  constructor(dependencies: BulkDispatchDependencies) {
    this.#dependencies = dependencies
    this.#forgetTopics()
  }

  /**
   * Dispatches up to `limit` entries from the arena, between `position` and `end`. Returns their
   * number, or 0 if the arena overwrote them meanwhile.
   */
  run(position: number, end: number, limit: number): number {
    const { plans, arena, queues } = this.#dependencies
    if (queues.topicRemovals !== this.#removals) this.#forgetTopics()
    const offset = arena.offsetOf(position)
    const count = plans.plan(offset, position, end, arena.sizeBytes, limit)
    if (count === 0 || !arena.holds(position)) return 0
    this.position = position
    for (let plan = 0; plan < count; plan++) this.#execute(plan)
    return count
  }

  /** Registers a topic that has queues, so that its next messages can take the fast path. */
  learn(topic: TopicQueues): void {
    if (this.#known.has(topic)) return
    this.#dependencies.plans.addTopic(topic.topic, this.#topics.length, topic.keyPrefixHash)
    this.#topics.push(topic)
    this.#known.add(topic)
  }

  #execute(plan: number): void {
    const { plans, queues, index, listener } = this.#dependencies
    const topic = this.#topics[plans.topic(plan)]!
    const queueId = plans.queueId(plan)
    const queue = topic.queues.get(queueId) ?? queues.obtain(topic.topic, queueId)
    const queueOffset = plans.queueOffset(plan)
    const physicalOffset = plans.physicalOffset(plan)
    const messageBytes = plans.messageBytes(plan)
    const storeTimestampMs = plans.storeTimestampMs(plan)
    const wait = plans.wait(plan)
    // The unit of a message that waits holds the delivery time instead of the tag hash.
    let tagsCode = wait === 0 ? plans.tagsCode(plan) : wait
    if (wait !== 0 && topic.topic === SCHEDULE_TOPIC) {
      tagsCode = deliverTimeMs(storeTimestampMs, wait, this.#dependencies.delayLevelsMs)
    }
    queue.append(queueOffset, physicalOffset, messageBytes, tagsCode)
    queue.added.add(messageBytes, 1)
    this.#dependencies.recentLog?.offer(queue, physicalOffset, messageBytes)
    this.storeTimestampMs = storeTimestampMs
    const keyCount = plans.keyCount(plan)
    for (let key = 0; key < keyCount; key++) {
      index.put(plans.keyHash(plan, key), physicalOffset, storeTimestampMs)
    }
    if (topic.isStoredOnce && keyCount > 0) this.#dependencies.seenKeys.meet(plans.keyHash(plan, 0))
    this.position = physicalOffset + messageBytes
    if (queue.waiters > 0) listener.onMessage(queue, queueOffset, tagsCode)
    const mark = plans.mark(plan)
    if (mark === 0) return
    if (mark < 0 || doneOffsetOfMark(mark) >= 0) queue.added.markCopy(messageBytes, 1)
    if (mark > 0)
      this.#dependencies.onMark(mark, physicalOffset - ENTRY_HEADER_BYTES, this.position)
  }

  #forgetTopics(): void {
    this.#removals = this.#dependencies.queues.topicRemovals
    this.#topics.length = 0
    this.#known.clear()
    this.#dependencies.plans.topics.clear()
  }
}
