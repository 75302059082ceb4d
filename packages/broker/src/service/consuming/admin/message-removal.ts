/**
 * Removes messages from a topic's queues: all of them (PURGE_TOPIC), or some dead letters.
 * Invariant: a removal is based on the newest proposed configuration of the topic, so that it and
 * a concurrent change both take effect.
 */
import { jsonBody, RequestCode, ResponseCode, requireExt } from '@ringledger/protocol'
import {
  lengthOf,
  MAX_RANGES,
  type OffsetRange,
  remainderOf,
  removedRangesOf,
  type TopicConfig,
  unionOf,
  withRemovedRanges,
} from '@ringledger/store/state'
import {
  applied,
  confirmLeadership,
  requireServing,
} from '../../common/context/change-responses.ts'
import { exclusively } from '../../common/context/exclusively.ts'
import { invalid, RequestError, type Response } from '../../common/context/request.ts'
import { callback, type Steps } from '../../common/context/sliced-requests.ts'
import { type QueueView, queuesOf } from '../../common/context/store-view.ts'
import { isLiteParent } from '../../common/topics/lite-names.ts'
import { checkTopicName } from '../../common/topics/system-topics.ts'
import { readersOf } from '../backlog/sources.ts'
import type { AnyHandler, Needs, SlicedHandler } from '../context.ts'

export type Removal = ReadonlyMap<QueueView, readonly OffsetRange[]>
type RemovalContext = Needs<'changes' | 'role' | 'topics'>

/** Records that commit together are applied in one duty. */
const ROWS_PER_SYNC = 250

/** Returns the number of messages that had not been removed before. */
export function* remove(topic: string, removal: Removal, context: RemovalContext): Steps<number> {
  const { config, count } = afterRemoval(topic, removal, context)
  if (removal.size > 0) yield* applied([config], (one) => ({ kind: 'topic', config: one }), context)
  return count
}

/** @throws RequestError if the topic is gone, or its removed messages would be too scattered */
export function afterRemoval(
  topic: string,
  removal: Removal,
  { changes, topics }: RemovalContext,
): { readonly config: TopicConfig; readonly count: number } {
  const known = changes.latestTopic(topic, topics.get(topic))
  // A topic that was created again has other messages at these offsets.
  const isGone = changes.topicsBeingDeleted().has(topic) || removal.keys().some((q) => q.deleted)
  if (known === undefined || isGone) throw missingTopic(topic)
  const removed = new Map(removedRangesOf(known.attributes))
  let count = 0
  for (const [queue, ranges] of removal) {
    const before = removed.get(queue.queueId) ?? []
    const { minOffset, keptMinOffset } = queue
    for (const [from, to] of ranges) {
      count += lengthOf(remainderOf([Math.max(from, minOffset), to], before))
    }
    removed.set(queue.queueId, unionOf([[0, keptMinOffset], ...before, ...ranges]))
  }
  const attributes = withRemovedRanges(known.attributes, removed)
  if (attributes !== undefined) return { config: { ...known, attributes }, count }
  throw invalid(
    `the messages that remain in ${topic} would have more than ${MAX_RANGES} gaps: resend or discard the oldest ones first`,
  )
}

function missingTopic(topic: string): RequestError {
  return new RequestError(ResponseCode.TOPIC_NOT_EXIST, `topic[${topic}] not exist`)
}

const handlePurgeTopic: SlicedHandler<
  'changes' | 'clock' | 'delayLevelsMs' | 'offsets' | 'role' | 'settings' | 'store' | 'topics'
> = function* ({ ext }, context) {
  const topic = requireExt(ext, 'topic')
  requireServing(context)
  checkTopicName(topic, context)
  const config = context.topics.get(topic)
  if (config === undefined) throw missingTopic(topic)
  if (isLiteParent(config)) {
    const reason = `${topic} cannot be purged: its consumers read its lite topics`
    throw invalid(reason)
  }
  const queues = queuesOf(context.store.queues, topic)
  yield* storeExpiredCounts(topic, queues, context)
  // Dead letters that are being moved would outlive it.
  return yield* exclusively(context, topic, purge(topic, queues, context))
}

function* purge(
  topic: string,
  queues: readonly QueueView[],
  context: RemovalContext,
): Steps<Response> {
  const removal = new Map<QueueView, OffsetRange[]>()
  for (const queue of queues) {
    // The first use of `keptMinOffset` reads from disk, so each queue takes a step.
    if (queue.maxOffset > queue.keptMinOffset) removal.set(queue, [[0, queue.maxOffset]])
    yield
  }
  const count = yield* remove(topic, removal, context)
  if (removal.size === 0) yield* confirmLeadership(context)
  return { code: ResponseCode.SUCCESS, body: jsonBody({ count }) }
}

/** Keeps the messages that have expired so far from counting as purged. */
function* storeExpiredCounts(
  topic: string,
  queues: readonly QueueView[],
  context: Needs<'clock' | 'offsets' | 'role' | 'store'>,
): Steps {
  const { clock, offsets } = context
  let unsynced = 0
  for (const group of queues.length === 0 ? [] : readersOf(context, topic)) {
    for (const queue of queues) {
      requireServing(context)
      const rows = queue.deleted ? [] : offsets.missed.rowsForPurge(queue, group)
      offsets.updateCounts(topic, group, rows, clock.monotonicMs())
      unsynced += rows.length
      yield
      if (unsynced < ROWS_PER_SYNC) continue
      unsynced = 0
      yield* callback((done) => offsets.sync(done, clock.monotonicMs()))
    }
  }
}

export const MESSAGE_REMOVAL_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map([
  [RequestCode.PURGE_TOPIC, handlePurgeTopic],
])
