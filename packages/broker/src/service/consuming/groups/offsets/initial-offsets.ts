/**
 * Where a consumer group starts in a queue for which it has no offset, for pulls and pops:
 *
 * 1. A queue added after the consumer group subscribed: at its first message. Paused consumers
 * would otherwise skip messages, so the offset is written when the queue is added. If the topic is
 * new to this broker group, other brokers are queried for its consumer groups. The same holds for
 * a queue that becomes readable, whose stranded messages must arrive.
 * 2. A queue that never had a message, or whose first one is recent: at its first message.
 * 3. Any other queue: where the client chooses, usually at the end. For a consumer group that an
 * operator has created, that is the end at its creation (`creation-offsets.ts`).
 *
 * An offset returned to a consumer is stored, so that it still applies after a pause.
 */

import { totalmem } from 'node:os'
import {
  isDlqTopic,
  isReaderName,
  isRetryTopic,
  isSystemTopic,
  sqsTopicOf,
  topicsOfNames,
} from '@ringledger/protocol'
import {
  GROWTH_REMEMBERED_MS,
  type GrowthRow,
  growthAgeMs,
  queueCountOf,
  type StateRecord,
} from '@ringledger/store/state'
import type { ClusterResponses } from '../../../../shared/cluster-questions.ts'
import type { BrokerService } from '../../../common/context/broker-service.ts'
import type { GroupQueue } from '../../../common/context/open-work.ts'
import type { BrokerReport } from '../../../common/context/report.ts'
import { unitOf } from '../../../common/context/store-view.ts'
import { boundTopicOf, isLiteQueue } from '../../../common/topics/lite-names.ts'
import type { Needs } from '../../context.ts'

const RETRY_MS = 10_000
const MAX_ASKED_AT_ONCE = 200
const OFFSETS_PER_DUTY = 500

/**
 * Instead of rules 2 and 3; undefined for other consumer groups. A reader gets offsets in all
 * queues when it starts, and a lane before it opens, so a queue without one was added later. An
 * SQS queue has all messages of its topic.
 */
export function derivedStartOf(
  { topic, group, queueId }: GroupQueue,
  { store: { queues, state } }: Needs<'store'>,
): number | undefined {
  if (isReaderName(group)) return queues.minOffset(topic, queueId)
  if (sqsTopicOf(state.groups.get(group)) === topic) return queues.minOffset(topic, queueId)
  if (state.derived.baselineOf(group) === undefined || isRetryTopic(topic)) return undefined
  const ownsNothing = state.derived.spansOf(group, topic).length === 0
  return ownsNothing ? queues.maxOffset(topic, queueId) : queues.minOffset(topic, queueId)
}

/** Rule 2. */
export function beginsAtFirst(
  topic: string,
  queueId: number,
  context: Needs<'settings' | 'store'>,
): boolean {
  const queue = context.store.queues.find(topic, queueId)
  if (queue === undefined || queue.maxOffset === 0) return true
  // A test must find the same after a reset as on a new broker.
  if (context.settings.development && queue.removedOffset > 0) return true
  const firstPosition = firstPositionOf(topic, queueId, context)
  if (firstPosition === undefined) return false
  // RocketMQ checks whether the message is in the part of the log that it assumes to be cached.
  const behindBytes = context.store.dispatchedPosition - firstPosition
  return behindBytes <= (totalmem() * context.settings.accessMessageInMemoryMaxRatio) / 100
}

/**
 * Of the queue's first message; undefined when that has left the log, or there was none. For a lite
 * topic the oldest kept message counts: its consumer group may have popped the earlier ones, and
 * lost both its first offset in a failover and its checkpoint to retention.
 */
function firstPositionOf(
  topic: string,
  queueId: number,
  { store }: Needs<'store'>,
): number | undefined {
  const queue = store.queues.find(topic, queueId)
  if (queue === undefined || (queue.localMinOffset > 0 && !isLiteQueue(topic))) return undefined
  return store.reads.mayBlock('first offset', () => unitOf(queue, queue.localMinOffset))
    ?.physicalOffset
}

/** Queues that were added to a topic. */
interface Growth {
  readonly row: GrowthRow
  /** The topic is new to this broker group. */
  readonly isNew: boolean
  readonly sinceMs: number
  /** The locally known consumer groups were added to `groups`. */
  isListed: boolean
  /** The consumer groups that have yet to get their offsets. */
  readonly groups: Set<string>
}

type Context = Needs<'clock' | 'consumers' | 'offsets' | 'role' | 'settings' | 'store'>

/** Rule 1. */
export class InitialOffsets implements BrokerService {
  readonly runsOn = 'leader'
  readonly #context: Context
  readonly #ask: BrokerReport['askCluster']
  /** By topic, oldest first. Every replica tracks them, because it may be the next leader. */
  readonly #growths = new Map<string, Growth>()
  /** Those of them with offsets to write. */
  readonly #unfinished = new Map<string, Growth>()
  /** New topics whose consumer groups on other brokers were not queried yet. */
  readonly #unasked = new Set<string>()
  /** Those that were, without a response so far: when to query again, earliest first. */
  readonly #asked = new Map<string, number>()
  /** Later than now while too many offsets wait to be written. */
  #writeAtMs = 0
  nextMs: number = Number.POSITIVE_INFINITY

  constructor(context: Context, { askCluster }: Pick<BrokerReport, 'askCluster'>) {
    this.#context = context
    this.#ask = askCluster
    this.onReplaced()
  }

  onReplaced(): void {
    for (const [topic] of this.#context.store.state.growths.rows()) this.#remember(topic)
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'deleteTopic') this.#forget(record.topic)
    if (record.kind === 'deleteGroup' && record.cleanOffset) {
      for (const { groups } of this.#unfinished.values()) groups.delete(record.group)
    }
    if (record.kind === 'deleteOffsets') {
      for (const topic of record.topics) this.#unfinished.get(topic)?.groups.delete(record.group)
    }
    if (record.kind === 'topic') this.#remember(record.config.topicName)
  }

  #remember(topic: string): void {
    const { clock, settings, store } = this.#context
    const row = store.state.growths.get(topic)
    const known = this.#growths.get(topic)
    if (row === undefined || row === known?.row || this.#isInternal(topic)) return
    const ageMs = growthAgeMs(row, clock.wallMs())
    if (ageMs >= GROWTH_REMEMBERED_MS) return
    const sinceMs = clock.monotonicMs() - ageMs
    for (const [old, growth] of this.#growths) {
      if (sinceMs - growth.sinceMs < GROWTH_REMEMBERED_MS) break
      this.#forget(old)
    }
    const [, firstQueueId] = row
    const isNew = firstQueueId === 0
    if (isNew && settings.nameServers.length > 0) this.#unasked.add(topic)
    const growth = { row, isNew, sinceMs, isListed: false, groups: known?.groups ?? new Set() }
    this.#growths.delete(topic)
    this.#growths.set(topic, growth)
    this.#unfinished.set(topic, growth)
    this.nextMs = 0
  }

  #forget(topic: string): void {
    for (const topics of [this.#growths, this.#unfinished, this.#unasked, this.#asked]) {
      topics.delete(topic)
    }
  }

  /** Whether the topic belongs to the brokers or to a single consumer group. */
  #isInternal(topic: string): boolean {
    const { brokerClusterName, brokerName } = this.#context.settings
    const isOfName = topicsOfNames(brokerClusterName, brokerName).includes(topic)
    return isOfName || isSystemTopic(topic) || isRetryTopic(topic) || isDlqTopic(topic)
  }

  /** The topic is new here, and those that consume it elsewhere may not have their offsets yet. */
  isPending(topic: string): boolean {
    const growth = this.#growths.get(topic)
    if (!growth?.isNew) return false
    if (this.#context.clock.monotonicMs() - growth.sinceMs >= GROWTH_REMEMBERED_MS) return false
    return this.#unasked.has(topic) || this.#asked.has(topic) || this.#unfinished.has(topic)
  }

  start(): void {
    const { clock, settings } = this.#context
    const nowMs = clock.monotonicMs()
    for (const [topic, growth] of this.#growths) {
      growth.isListed = false
      this.#unfinished.set(topic, growth)
      // The offsets that followed a response in an earlier term may not have been committed.
      const isNew = growth.isNew && nowMs - growth.sinceMs < GROWTH_REMEMBERED_MS
      if (isNew && settings.nameServers.length > 0) {
        this.#asked.delete(topic)
        this.#unasked.add(topic)
      }
    }
    this.#writeAtMs = 0
    this.nextMs = nowMs
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    const [unfinished] = this.#unfinished
    if (unfinished !== undefined && nowMs >= this.#writeAtMs) {
      if (!this.#writeSome(...unfinished)) this.#writeAtMs = nowMs + RETRY_MS
      return true
    }
    if (this.#askSome(nowMs)) return true
    const [askAtMs = Number.POSITIVE_INFINITY] = this.#asked.values()
    this.nextMs = unfinished === undefined ? askAtMs : Math.min(askAtMs, this.#writeAtMs)
    return false
  }

  /** False if no query is due. */
  #askSome(nowMs: number): boolean {
    const topics = this.#unasked.values().take(MAX_ASKED_AT_ONCE).toArray()
    for (const [topic, askAtMs] of this.#asked) {
      if (askAtMs > nowMs || topics.length >= MAX_ASKED_AT_ONCE) break
      topics.push(topic)
    }
    for (const topic of topics) {
      this.#unasked.delete(topic)
      this.#asked.delete(topic)
      this.#asked.set(topic, nowMs + RETRY_MS)
    }
    if (topics.length > 0) this.#ask({ routes: [], consumers: topics })
    return topics.length > 0
  }

  onClusterResponses({ consumers }: ClusterResponses): void {
    if (!this.#context.role.serving) return
    for (const [topic, groups] of consumers) {
      const growth = this.#growths.get(topic)
      if (growth === undefined) continue
      for (const group of groups) growth.groups.add(group)
      this.#unfinished.set(topic, growth)
      this.#unasked.delete(topic)
      this.#asked.delete(topic)
      this.nextMs = 0
    }
  }

  /** False: too many offsets are waiting to be written. */
  #writeSome(topic: string, growth: Growth): boolean {
    const { offsets, clock, store } = this.#context
    if (!growth.isListed) {
      for (const { name, subscriptions } of this.#context.consumers.allRegistered()) {
        if (subscriptions.has(topic)) growth.groups.add(name)
      }
      store.state.forEachGroupOfTopic(topic, (group) => growth.groups.add(group))
    }
    growth.isListed = true
    const queueIds = this.#newQueues(topic, growth)
    let count = 0
    for (const group of growth.groups) {
      if (count >= OFFSETS_PER_DUTY) return true
      count += 1 + queueIds.length
      // Broadcasting clients keep their offsets themselves, and lite ones have them in lite topics.
      const needsNone =
        this.#context.consumers.of(group).keepsOwnOffsets ||
        boundTopicOf(store.state.groups.get(group)) === topic
      for (const queueId of needsNone ? [] : queueIds) {
        if (offsets.query(topic, group, queueId) >= 0) continue
        if (!offsets.mayStore(topic, group)) break
        if (!offsets.update(topic, group, queueId, 0, clock.monotonicMs())) return false
      }
      growth.groups.delete(group)
    }
    this.#unfinished.delete(topic)
    return true
  }

  /** Excludes added queues that already had messages, as in a migrated store. */
  #newQueues(topic: string, { row }: Growth): number[] {
    const [, firstQueueId, firstOpenedId, position] = row
    const { store } = this.#context
    const queueIds: number[] = []
    const queueCount = queueCountOf(store.state.topics.get(topic))
    for (let id = Math.min(firstQueueId, firstOpenedId); id < queueCount; id++) {
      const isEmpty = store.queues.maxOffset(topic, id) === 0
      const firstPosition = firstPositionOf(topic, id, this.#context) ?? Number.NEGATIVE_INFINITY
      if (isEmpty || id >= firstOpenedId || firstPosition >= position) queueIds.push(id)
    }
    return queueIds
  }
}
