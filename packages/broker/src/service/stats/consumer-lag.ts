/**
 * Consumer lag, for every report of it. Consumer offsets alone miss two kinds of unconsumed
 * messages: a pop advances the offset before its acknowledgement, and a message that was sent back
 * waits in the schedule topic. Invariant: these functions read no message from the log, except for
 * the bounded step of `refreshLag`.
 */
import { isRetryTopic, retryTopicOf } from '@ringledger/protocol'
import type { Needs } from '../context/context.ts'
import type { OpenCheckpoint } from '../context/open-work.ts'
import type { QueueView } from '../context/store-view.ts'
import { boundTopicOf, namesIn } from '../topics/lite-names.ts'
import { existingPopRetryTopics } from '../topics/pop-retry-topics.ts'
import { isForeignRetryTopic } from '../topics/retry-owners.ts'

/** `messages` is the sum of the other three. */
export interface ConsumerLag {
  messages: number
  /** Waiting for their first delivery. */
  ready: number
  /** Delivered, but not yet committed or acknowledged. */
  inflight: number
  /** Waiting for a redelivery, whether it is due or not. */
  retrying: number
}

type QueueLagContext = Needs<'clock' | 'offsets' | 'openWork' | 'store'>
export type SubscriptionContext = Needs<'clock' | 'groups' | 'openWork' | 'popConsumers' | 'store'>
export type LagContext = QueueLagContext & SubscriptionContext & Needs<'groups'>

/**
 * Call this once before a series of the functions below. False: their results are lower bounds,
 * because this replica is not the leader, or is still replaying pops or counting delayed retries.
 */
export function refreshLag({ openWork }: Needs<'openWork'>): boolean {
  return openWork().delayedRetries.refresh() && openWork().pop.checkpoints !== undefined
}

/** The lag in one topic, without its retry topics. */
export function topicLag(context: QueueLagContext, topic: string, group: string): ConsumerLag {
  const lag = noLag()
  // A light queue has no configuration.
  const queueCount = context.store.state.topics.get(topic)?.readQueueNums ?? 1
  for (let queueId = 0; queueId < queueCount; queueId++) {
    addLag(lag, queueLag(context, topic, group, queueId))
  }
  return lag
}

/** Without a consumer offset, all messages of the queue count. */
export function queueLag(
  { clock, offsets, openWork, store }: QueueLagContext,
  topic: string,
  group: string,
  queueId: number,
): ConsumerLag {
  const delayed = openWork().delayedRetries.countOf(topic, queueId)
  const queue = store.queues.find(topic, queueId)
  if (queue === undefined) return { ...noLag(), messages: delayed, retrying: delayed }
  const { maxOffset } = queue
  const committed = offsets.firstUnconsumed(topic, group, queueId)
  const next = committed >= maxOffset ? maxOffset : Math.max(committed, queue.minOffset)
  const pulled = Math.min(offsets.pullOffset(topic, group, queueId), maxOffset)
  let poppedBelow = 0
  let poppedAbove = 0
  const { checkpoints } = openWork().pop
  checkpoints?.forEach({ topic, group, queueId }, (checkpoint) => {
    const below = openMaskBelow(checkpoint, next)
    // An ordered pop stays open until the queue's next message, even if its own ones are deleted.
    const gone = below === 0 ? 0 : openMaskBelow(checkpoint, queue.minOffset)
    const isOver = gone !== 0 && checkpoint.deadlineMs <= clock.monotonicMs()
    poppedBelow += bitCount(isOver ? below & ~gone : below)
    poppedAbove += bitCount(checkpoint.openMask & ~below)
  })
  let failed = 0
  const nowMs = clock.monotonicMs()
  for (const message of checkpoints?.windowOf({ topic, group, queueId })?.delivered() ?? []) {
    if (message.stateAt(nowMs) !== 'inflight') failed += Number(message.offset >= next)
    else if (message.offset >= next) poppedAbove += 1
    else poppedBelow += 1
  }
  const unfinished = offsets.missed.unfinishedIn(queue, group, next, maxOffset)
  const delivered = Math.min(Math.max(pulled - next, poppedAbove), unfinished)
  const waiting = unfinished - delivered
  const ready = isRetryTopic(topic) ? 0 : Math.max(0, waiting - failed)
  const inflight = delivered + poppedBelow
  const retrying = waiting - ready + delayed
  return { messages: ready + inflight + retrying, ready, inflight, retrying }
}

/** The offset of the oldest stored message that is waiting or in flight, if there is one. */
export function oldestUnconsumed(
  { offsets, openWork }: QueueLagContext,
  queue: QueueView,
  group: string,
): number | undefined {
  const { topic, queueId } = queue
  let oldest = offsets.firstUnconsumed(topic, group, queueId)
  if (oldest < queue.maxOffset) oldest = Math.max(oldest, queue.minOffset)
  openWork().pop.checkpoints?.forEach({ topic, group, queueId }, (checkpoint) => {
    if (checkpoint.order !== undefined || checkpoint.startOffset >= oldest) return
    const open = checkpoint.openOffsets().find((offset) => offset >= queue.keptMinOffset)
    oldest = Math.min(oldest, open ?? oldest)
  })
  return oldest < queue.maxOffset ? oldest : undefined
}

/** Open messages at or after the consumer offset are ordered ones, or the offset was reset. */
export function openMaskBelow(checkpoint: OpenCheckpoint, offset: number): number {
  if (checkpoint.startOffset >= offset) return 0
  const bit = checkpoint.bitOf(offset)
  return bit === 0 ? checkpoint.openMask : checkpoint.openMask & (bit - 1)
}

export function bitCount(mask: number): number {
  const pairs = mask - ((mask >>> 1) & 0x55555555)
  const nibbles = (pairs & 0x33333333) + ((pairs >>> 2) & 0x33333333)
  return Math.imul((nibbles + (nibbles >>> 4)) & 0x0f0f0f0f, 0x01010101) >>> 24
}

/** The topics that the consumer group subscribes to, or has consumer offsets in. */
export function* consumedTopics(
  context: SubscriptionContext & Needs<'openWork' | 'store'>,
  group: string,
): Generator<undefined, Set<string>> {
  const { state } = context.store
  const topics = new Set(
    context.groups.declarationsOf(group).flatMap((one) => [...one.subscriptions.keys()]),
  )
  topics.delete(boundTopicOf(state.groups.get(group)) ?? '')
  const committed: string[] = []
  state.forEachTopicOfGroup(group, (topic) => committed.push(topic))
  for (const topic of committed) {
    if (isConsumed(context, topic, group)) topics.add(topic)
    yield
  }
  for (const topic of topics) {
    if (isForeignRetryTopic(context, topic, group)) topics.delete(topic)
    yield
  }
  const retryTopic = retryTopicOf(group)
  const hasRetries = state.topics.has(retryTopic) && isConsumed(context, retryTopic, group)
  if (topics.size > 0 && hasRetries) topics.add(retryTopic)
  return topics
}

/**
 * A running consumer group does not lag on a topic that none of its consumers subscribes to. A lite
 * one reads lite topics, and never their parent's own queues, even if it has offsets there. Retries
 * count without a subscription to their topic, because they follow a change to POP.
 */
export function isConsumed(context: SubscriptionContext, topic: string, group: string): boolean {
  if (topic === boundTopicOf(context.store.state.groups.get(group))) return false
  const declarations = context.groups.declarationsOf(group)
  const parent = namesIn(topic)?.parent ?? topic
  return (
    declarations.length === 0 ||
    (topic === retryTopicOf(group) && hasHadRetries(context, topic)) ||
    declarations.some(({ subscriptions }) => {
      return subscriptions.size === 0 || subscriptions.has(topic) || subscriptions.has(parent)
    }) ||
    // Consumers behind a proxy or a follower send no heartbeats to this replica.
    context.popConsumers.of(group, context.clock.monotonicMs())?.subscriptions.has(parent) === true
  )
}

function hasHadRetries({ openWork, store }: Needs<'openWork' | 'store'>, topic: string): boolean {
  const queueCount = store.state.topics.get(topic)?.readQueueNums ?? 0
  for (let id = 0; id < queueCount; id++) {
    if (store.queues.maxOffset(topic, id) + openWork().delayedRetries.countOf(topic, id) > 0) {
      return true
    }
  }
  return false
}

/**
 * Adds the existing POP retry topics. Nobody subscribes to them, and they have no consumer offset
 * before their first pop. Omits those that hold only the retries of other consumer groups.
 */
export function* withRetryTopics(
  context: Needs<'openWork' | 'store'>,
  group: string,
  topics: Iterable<string>,
): Generator<string> {
  const { store } = context
  const seen = new Set<string>()
  for (const topic of topics) {
    for (const name of [topic, ...existingPopRetryTopics(store.state, topic, group)]) {
      if (seen.size < seen.add(name).size && !isForeignRetryTopic(context, name, group)) yield name
    }
  }
}

export function noLag(): ConsumerLag {
  return { messages: 0, ready: 0, inflight: 0, retrying: 0 }
}

export function addLag(sum: ConsumerLag, lag: ConsumerLag): void {
  sum.messages += lag.messages
  sum.ready += lag.ready
  sum.inflight += lag.inflight
  sum.retrying += lag.retrying
}
