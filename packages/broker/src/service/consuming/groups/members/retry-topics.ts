/**
 * Creates every consumer group's retry topic. RocketMQ's tools find a consumer group by that
 * topic's route, and gRPC consumers never cause its creation. Invariant: a deleted consumer group
 * gets none.
 */
import { isSystemGroup, retryTopicOf, TopicPerm } from '@ringledger/protocol'
import {
  type ConsumerGroupConfig,
  defaultTopicConfig,
  type StateRecord,
  type TopicConfig,
} from '@ringledger/store/state'
import type { TermService } from '../../../common/context/term.ts'
import type { Needs } from '../../context.ts'

/** Creations in flight. They may all be applied in one duty. */
const AT_ONCE = 50
const AGAIN_MS = 1_000

export class RetryTopics implements TermService {
  readonly #context: Needs<'clock' | 'subscriptionGroups' | 'topics'>
  readonly #missing = new Set<string>()
  #againMs = 0
  #inFlight = 0

  constructor(context: Needs<'clock' | 'subscriptionGroups' | 'topics'>) {
    this.#context = context
    // Includes consumer groups that were migrated or stored without a retry topic.
    for (const config of this.#context.subscriptionGroups.all()) this.#look(config)
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'group') this.#look(record.config)
    else if (record.kind === 'deleteGroup') this.#missing.delete(record.group)
  }

  get nextMs(): number {
    const mayCreate = this.#missing.size > 0 && this.#inFlight < AT_ONCE
    return mayCreate ? this.#againMs : Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    const { subscriptionGroups, topics } = this.#context
    const onDone = (): void => {
      this.#inFlight -= 1
    }
    for (const group of this.#missing.values().take(AT_ONCE - this.#inFlight)) {
      const config = subscriptionGroups.get(group)
      // A second record would undo what has happened to the topic since.
      const isMissing = config !== undefined && topics.get(retryTopicOf(group)) === undefined
      const topic = isMissing ? retryTopicConfig(config) : undefined
      if (topic !== undefined && topics.create(topic, onDone) !== undefined) {
        this.#againMs = nowMs + AGAIN_MS
        return true
      }
      if (topic !== undefined) this.#inFlight += 1
      this.#missing.delete(group)
    }
    return true
  }

  #look(config: ConsumerGroupConfig): void {
    const topic = isSystemGroup(config.groupName) ? undefined : retryTopicConfig(config)
    if (topic === undefined || this.#context.topics.get(topic.topicName) !== undefined) return
    this.#missing.add(config.groupName)
  }
}

/** Undefined if the consumer group has no retry queues. */
export function retryTopicConfig(config: ConsumerGroupConfig): TopicConfig | undefined {
  if (config.retryQueueNums <= 0) return undefined
  const name = retryTopicOf(config.groupName)
  return defaultTopicConfig(name, config.retryQueueNums, TopicPerm.READ_WRITE)
}
