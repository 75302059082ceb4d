/**
 * Counts stored messages and bytes per topic, as dispatch adds them. Invariant: only the leader
 * counts, so that the sum over a broker group's replicas is correct.
 */

import { isDlqTopic, isRetryTopic, isSystemTopic, SystemTopic } from '@ringledger/protocol'
import type { AddedMessages } from '@ringledger/store'
import type { RoleView } from '../context/role.ts'
import type { QueuesView } from '../context/store-view.ts'
import { type BrokerStats, StatName, WHOLE_BROKER } from './stats.ts'
import type { TopicHistograms } from './topic-histograms.ts'

export interface PutCountsDependencies {
  readonly queues: Pick<QueuesView, 'takeAdded'>
  readonly stats: BrokerStats
  /** Without the broker's copies. */
  readonly sizes: TopicHistograms
  readonly role: RoleView
}

const TOPICS_PER_STEP = 4
/** More than there are topics. Under load, new messages could keep a refresh from ending. */
const MAX_STEPS = 25_000

/**
 * Whether the topic holds what clients sent, and not the broker's records or copies. A delayed or
 * transactional message thus counts once, when it reaches its topic.
 */
export function isInbound(topic: string): boolean {
  if (isSystemTopic(topic)) return topic === SystemTopic.BENCHMARK || topic === SystemTopic.TRACE
  return !isRetryTopic(topic) && !isDlqTopic(topic)
}

export class PutCounts {
  readonly #dependencies: PutCountsDependencies
  #isFirst = true

  constructor(dependencies: PutCountsDependencies) {
    this.#dependencies = dependencies
  }

  /** Brings the counters up to date. */
  *refresh(): Generator<undefined, void, undefined> {
    for (let step = 0; step < MAX_STEPS && this.refreshSome(TOPICS_PER_STEP); step++) yield
  }

  /** The same for up to `limit` topics; true while there are more. */
  refreshSome(limit: number): boolean {
    const isCounted = this.#dependencies.role.serving && !this.#isFirst
    const { queues, stats } = this.#dependencies
    let messages = 0
    let bytes = 0
    const hasMore = queues.takeAdded(limit, (added) => {
      if (!isCounted) return
      if (!added.isTopicDeleted) this.#count(added)
      if (!isInbound(added.topic)) return
      messages += added.messages
      bytes += added.bytes
    })
    if (messages > 0) {
      stats.add(StatName.BROKER_PUT_NUMS, WHOLE_BROKER, messages, messages)
      stats.add(StatName.BROKER_PUT_SIZE, WHOLE_BROKER, bytes, messages)
    }
    if (!hasMore) this.#isFirst = false
    return hasMore
  }

  #count(added: AddedMessages): void {
    const { stats, sizes } = this.#dependencies
    const { topic, messages, bytes, copies } = added
    stats.add(StatName.TOPIC_PUT_NUMS, topic, messages, messages)
    stats.add(StatName.TOPIC_PUT_SIZE, topic, bytes, messages)
    const sent = added.sizes.map((count, bucket) => count - (copies?.sizes[bucket] ?? 0))
    sizes.addAll(topic, sent, bytes - (copies?.bytes ?? 0))
  }
}
