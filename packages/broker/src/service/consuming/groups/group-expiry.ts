/**
 * Deletes the consumer groups that broadcasting consumers have created and left, since applications
 * often make up a name for each process. Invariant: a deletion loses nothing, because the next
 * heartbeat would create exactly the same consumer group and retry topic.
 */
import { isDeepStrictEqual } from 'node:util'
import { retryTopicOf } from '@ringledger/protocol'
import type { ConsumerGroupConfig, StateRecord } from '@ringledger/store/state'
import type { BrokerService } from '../../common/context/broker-service.ts'
import { hasOtherUser } from '../../common/topics/retry-users.ts'
import type { Needs } from '../context.ts'
import { retryTopicConfig } from './members/retry-topics.ts'

export const GROUP_EXPIRY_MS = 3_600_000
const CHECK_MS = 60_000
/** The deletions of one duty are applied together, and each one walks several tables. */
const GROUPS_PER_DUTY = 16

type Context = Needs<
  | 'changes'
  | 'consumers'
  | 'log'
  | 'offsets'
  | 'openWork'
  | 'settings'
  | 'store'
  | 'subscriptionGroups'
>

export class GroupExpiry implements BrokerService {
  readonly runsOn = 'leader'
  /** The regular duties are frequent enough. */
  readonly nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: Context
  #unchecked: string[] = []
  #checkAtMs = 0

  constructor(context: Context) {
    this.#context = context
  }

  /** Consumers may have used other leaders until now. */
  start(): void {
    this.#unchecked = []
    this.#context.subscriptionGroups.idleSinceMs.clear()
  }

  onRecord(record: StateRecord): void {
    const { idleSinceMs } = this.#context.subscriptionGroups
    if (record.kind === 'deleteGroup') idleSinceMs.delete(record.group)
    else if (record.kind === 'group') idleSinceMs.delete(record.config.groupName)
  }

  duty(nowMs: number): boolean {
    const { changes, subscriptionGroups } = this.#context
    if (this.#unchecked.length === 0 && nowMs >= this.#checkAtMs) {
      this.#checkAtMs = nowMs + CHECK_MS
      for (const { groupName, isTransient } of subscriptionGroups.all()) {
        if (isTransient) this.#unchecked.push(groupName)
      }
    }
    // A change in flight may be an operator's, for one of these consumer groups.
    if (this.#unchecked.length === 0 || changes.size > 0) return false
    for (const group of this.#unchecked.splice(-GROUPS_PER_DUTY)) {
      const config = subscriptionGroups.get(group)
      if (!config?.isTransient) continue
      if (this.#isIdle(group, nowMs) && this.#losesNothing(config)) this.#delete(group)
    }
    return this.#unchecked.length > 0
  }

  #isIdle(group: string, nowMs: number): boolean {
    const { idleSinceMs } = this.#context.subscriptionGroups
    const isConnected = this.#context.consumers.registered(group) !== undefined
    const sinceMs = isConnected ? nowMs : (idleSinceMs.get(group) ?? nowMs)
    idleSinceMs.set(group, sinceMs)
    return nowMs - sinceMs >= GROUP_EXPIRY_MS
  }

  #losesNothing(config: ConsumerGroupConfig): boolean {
    const { openWork, settings, store } = this.#context
    const group = config.groupName
    if (!settings.autoCreateSubscriptionGroup || this.#hasOffsets(group)) return false
    if (store.state.groupTopics.hasDeadLetterQueue(group)) return false
    const topic = retryTopicOf(group)
    const stored = store.state.topics.get(topic)
    if (stored === undefined) return true
    const { delayedRetries } = openWork()
    return (
      isDeepStrictEqual(stored, retryTopicConfig(config)) &&
      !hasOtherUser(this.#context, topic, group) &&
      !this.#hadMessages(topic) &&
      delayedRetries.refresh() &&
      delayedRetries.totalOf(topic) === 0
    )
  }

  #hasOffsets(group: string): boolean {
    const { offsets, store } = this.#context
    for (const pair of offsets.unstoredPairs()) if (pair.group === group) return true
    let hasOffsets = false
    store.state.forEachTopicOfGroup(group, (topic) => {
      hasOffsets ||= store.state.hasOffsets(topic, group)
    })
    return hasOffsets
  }

  #hadMessages(topic: string): boolean {
    let count = 0
    this.#context.store.queues.forEachQueueOf(topic, ({ maxOffset }) => {
      count += maxOffset
    })
    return count > 0
  }

  /** The retry topic goes first: after a failover in between, the next leader starts again. */
  #delete(group: string): void {
    const { changes, log, subscriptionGroups } = this.#context
    const topic = retryTopicOf(group)
    if (changes.propose({ kind: 'deleteTopic', topic, wasUnused: true }, () => {})) return
    subscriptionGroups.expire(group, () => {
      log(`deleted the unused broadcasting consumer group ${group}`)
    })
  }
}
