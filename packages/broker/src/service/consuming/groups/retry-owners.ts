/**
 * Separates consumer groups whose retry topics have the same name. `%RETRY%a_b_c` is the pull retry
 * topic of consumer group `a_b_c`, and the V1 POP retry topic of (`a`, `b_c`) and of (`a_b`, `c`).
 * A pair whose V1 name has another user writes to its V2 name, which is unique. Retries from before
 * that, or in a migrated store, are told apart by their properties. Invariant: a message is
 * withheld from a consumer group only on evidence that it belongs to another.
 */
import {
  decodeMessage,
  isRetryTopic,
  PropertyName,
  RETRY_TOPIC_PREFIX,
  type StoredMessage,
} from '@ringledger/protocol'
import { messagesWithKey, orWhenCorrupt, PENDING } from '@ringledger/store'
import type { QueueView } from '../../common/context/store-view.ts'
import { popRetryTopicsOf } from '../../common/topics/pop-retry-topics.ts'
import { hasOtherUser, pairsNamed, type RetryPair } from '../../common/topics/retry-users.ts'
import type { Needs } from '../context.ts'

export { hasOtherUser, pairsNamed, usersOf } from '../../common/topics/retry-users.ts'

type Context = Needs<'store'>
type Retry = Pick<StoredMessage, 'topic' | 'properties' | 'reconsumeTimes' | 'bornTimestampMs'>

/** Messages that one call of `hasOwnRetries` reads. */
const READS_PER_SEARCH = 1_024
const MAX_ORPHANED = 1_024

/** By store: the retry topics of the consumer groups that this leader last deleted. */
const orphaned = new WeakMap<object, string[]>()

/**
 * Tools delete `%RETRY%group` in a second request, also for a consumer group that never existed.
 */
export function noteGroupDeletion({ store }: Context, group: string): void {
  const name = RETRY_TOPIC_PREFIX + group
  if (!store.state.topics.has(name)) return
  orphaned.set(store, [...(orphaned.get(store) ?? []).slice(1 - MAX_ORPHANED), name])
}

export function isOfDeletedGroup({ store }: Context, name: string): boolean {
  return orphaned.get(store)?.includes(name) ?? false
}

/** Where the pair's next retry is written. */
export function popRetryTarget(
  context: Needs<'settings' | 'store'>,
  topic: string,
  group: string,
): string {
  const [first, second] = popRetryTopicsOf(topic, group)
  return context.settings.enableRetryTopicV2 || hasOtherUser(context, first, group) ? second : first
}

/** Whether the consumer group reads this topic as its own, and may meet foreign retries there. */
export function mayBeShared({ store: { state } }: Context, name: string, reader: string): boolean {
  if (!isRetryTopic(name)) return false
  const isPuller = name.slice(RETRY_TOPIC_PREFIX.length) === reader
  return pairsNamed(name).some(({ group, topic }) =>
    isPuller ? state.groups.has(group) || state.topics.has(topic) : group === reader,
  )
}

/** Only where `mayBeShared`. Runs as an attempt. */
function isOwnRetry(context: Context, retry: Retry, reader: string): boolean {
  return belongsTo(context, retry, reader, (topic) => hasOriginal(context, topic, retry))
}

/** Only where `mayBeShared`, for a copy of a message of this topic. Reads nothing. */
export function isOwnRetryOf(
  context: Context,
  retry: Retry,
  reader: string,
  topic: string,
): boolean {
  return belongsTo(context, retry, reader, (candidate) => candidate === topic)
}

function belongsTo(
  context: Context,
  retry: Retry,
  reader: string,
  isCopyFrom: (topic: string) => boolean,
): boolean {
  const { topic: name, properties } = retry
  const puller = name.slice(RETRY_TOPIC_PREFIX.length)
  const wasDelayedHere = properties.get(PropertyName.REAL_TOPIC) === name
  const wasSentBack = wasDelayedHere || properties.has(PropertyName.RETRY_TOPIC)
  // A dead letter that was resent to POP consumers has lost the traces of its deliveries.
  const wasResent =
    !wasSentBack && retry.reconsumeTimes === 0 && properties.has(PropertyName.ORIGIN_MESSAGE_ID)
  if (!wasResent && !properties.has(PropertyName.FIRST_POP_TIME)) {
    return reader === puller || !(wasSentBack || context.store.state.groups.has(puller))
  }
  const named = properties.get(PropertyName.ORIGIN_GROUP)
  if (named === reader) return true
  // A message that an application has forwarded can have the traces of both kinds.
  if (reader === puller) return wasSentBack
  const pairs = pairsNamed(name)
  if (named === puller || pairs.some(({ group }) => group === named)) return false
  const { groups, topics } = context.store.state
  const own = pairs.find(({ group }) => group === reader) as RetryPair
  const others = pairs.filter(
    (pair) => pair !== own && (groups.has(pair.group) || topics.has(pair.topic)),
  )
  const isOfOther = others.some(({ topic }) => isCopyFrom(topic))
  return !isOfOther || isCopyFrom(own.topic)
}

/** Retries that RocketMQ or 0.2.0 stored name no consumer group, but the key index has the topic. */
function hasOriginal(context: Context, topic: string, retry: Retry): boolean {
  const key = retry.properties.get(PropertyName.UNIQ_KEY)
  if (key === undefined) return false
  return messagesWithKey(context, topic, key).some(
    ({ bornTimestampMs }) => bornTimestampMs === retry.bornTimestampMs,
  )
}

/** Undefined for a message that is unreadable. Runs as an attempt. */
export function messageAt(
  { store: { reader } }: Context,
  position: number,
): StoredMessage | undefined {
  return orWhenCorrupt(undefined, () => {
    const bytes = Buffer.allocUnsafe(Math.max(0, reader.sizeAt(position)))
    const isThere = bytes.length > 0 && reader.read(position, bytes.length, bytes, 0)
    return isThere ? decodeMessage(bytes, 0) : undefined
  })
}

/** Undefined for a message that is unreadable or misplaced. Runs as an attempt. */
export function retryAt(
  context: Context,
  { topic }: QueueView,
  queueOffset: number,
  physicalOffset: number,
): StoredMessage | undefined {
  const retry = messageAt(context, physicalOffset)
  return retry?.topic === topic && retry.queueOffset === queueOffset ? retry : undefined
}

/** Only where `mayBeShared`. A corrupt original may be the one that makes it the reader's own. */
export function isForeign(context: Context, retry: Retry, reader: string): boolean {
  return orWhenCorrupt(false, () => !isOwnRetry(context, retry, reader))
}

/** False for a message that is unreadable or misplaced, so that its reader has it repaired. */
function isForeignAt(
  context: Context,
  queue: QueueView,
  queueOffset: number,
  physicalOffset: number,
  reader: string,
): boolean {
  const retry = retryAt(context, queue, queueOffset, physicalOffset)
  return retry !== undefined && isForeign(context, retry, reader)
}

/** By queue and consumer group: offsets that hold only foreign retries. `to` is excluded. */
const searched = new WeakMap<QueueView, Map<string, { from: number; to: number }>>()

/**
 * Whether the consumer group has a retry in queue 0 from this offset on. Undefined: not known yet,
 * and the next call continues the search. Never waits for the disk, and never reads the history,
 * because each scrape calls it.
 */
export function hasOwnRetries(
  context: Context,
  name: string,
  reader: string,
  fromOffset: number,
): boolean | undefined {
  const queue = context.store.queues.find(name, 0)
  if (queue === undefined) return false
  const from = Math.max(fromOffset, queue.minOffset)
  const ranges = searched.get(queue) ?? new Map<string, { from: number; to: number }>()
  const known = ranges.get(reader)
  const isValid = known && known.from <= from && from <= known.to && known.to <= queue.maxOffset
  const range = isValid ? known : { from, to: from }
  searched.set(queue, ranges.set(reader, range))
  if (queue.isInHistory(range.to)) return undefined
  const found = context.store.reads.prefetch(() => {
    const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
    for (const end = range.to + READS_PER_SEARCH; range.to < queue.maxOffset; range.to++) {
      if (range.to === end) return undefined
      const isThere = queue.unitAt(range.to, unit)
      const isOwn = isThere && !isForeignAt(context, queue, range.to, unit.physicalOffset, reader)
      context.store.reads.abortIfMissed()
      if (isOwn) return true
    }
    return false
  })
  return found === PENDING ? undefined : found
}

/** Whether the consumer group has retries there that it has not acknowledged; undefined: maybe. */
export function hasOpenRetries(
  context: Needs<'offsets' | 'openWork' | 'store'>,
  name: string,
  group: string,
): boolean | undefined {
  let isPopped = false
  context
    .openWork()
    .pop.checkpoints?.forEach({ topic: name, group, queueId: 0 }, ({ openMask }) => {
      isPopped ||= openMask !== 0
    })
  return isPopped || hasOwnRetries(context, name, group, context.offsets.query(name, group, 0))
}

/** Whether the topic has the name of a pair's V1 retry topic, but holds nothing for that pair. */
export function isForeignRetryTopic(
  context: Needs<'offsets' | 'openWork' | 'store'>,
  name: string,
  group: string,
): boolean {
  if (!pairsNamed(name).some((pair) => pair.group === group)) return false
  const hasOffset = context.store.state.offset(name, group, 0) >= 0
  const isShared = hasOtherUser(context, name, group)
  if (hasOffset && !isShared) return false
  // No later call would find out whose the retries in the history are.
  const queue = context.store.queues.find(name, 0)
  const hasUnknown = queue?.isInHistory(queue.minOffset) === true
  return !(hasOpenRetries(context, name, group) ?? (hasOffset || !isShared || hasUnknown))
}
