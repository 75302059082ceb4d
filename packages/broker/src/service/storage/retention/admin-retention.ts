/**
 * Requests that free disk space without a surprise: the leader tells up to where the log is
 * consumed, and how many unconsumed messages a deletion would take. Each replica deletes its own.
 */

import { firstNotBefore } from '@ringledger/base'
import {
  extLong,
  jsonBody,
  RequestCode,
  ResponseCode,
  requireExt,
  SystemTopic,
} from '@ringledger/protocol'
import { orWhenCorrupt } from '@ringledger/store'
import { changedAttributes } from '../../common/configs/admin-topic-attributes.ts'
import { RequestError, SUCCESS } from '../../common/context/request.ts'
import { loaded, type Steps, sorted } from '../../common/context/sliced-requests.ts'
import { type QueueView, unitOf } from '../../common/context/store-view.ts'
import { type Backlog, retentionPeriodMs } from '../../consuming/api.ts'
import type { AnyHandler, Handler, SlicedHandler, StorageContext } from '../context.ts'

/** The largest counts that a response names. Its total covers all. */
const MAX_ROWS = 20

/** `ignoredTopics` do not hold the log back. The response counts their messages instead. */
const handleConsumedPosition: SlicedHandler = function* ({ ext }, context) {
  const { retention, store } = context
  const ignored = new Set(ext.ignoredTopics?.split(','))
  // A message that moves to another queue during the search arrives beyond this position.
  let position = store.dispatchedPosition
  let holder: { topic: string; group: string } | undefined
  const holdAt = (at: number, topic: string, group: string): void => {
    if (at < position) [position, holder] = [at, { topic, group }]
  }
  holdAt(
    yield* loaded(context, () => retention.openTransactionPosition),
    SystemTopic.TRANS_HALF,
    '',
  )
  yield* context.consuming.forEachBacklog(
    (topic) => !ignored.has(topic),
    ({ queue, topic, group, oldestOffset }) => {
      const offset = Math.max(oldestOffset, queue.loggedMinOffset)
      if (offset < queue.maxOffset) holdAt(positionOf(context, queue, offset), topic, group)
    },
  )
  // Its consumers are turned away, so their topics are unknown.
  for (const group of context.subscriptionGroups.rejected()) holdAt(0, '', group)
  const { endPosition, isAll } = retention.segmentsBelow(position)
  const unconsumed = yield* count(
    context,
    (topic) => ignored.has(topic),
    ({ queue }) => offsetAt(queue, endPosition),
  )
  const body = jsonBody({ position: endPosition, holder: isAll ? undefined : holder, unconsumed })
  return { code: ResponseCode.SUCCESS, body }
}

/** A corrupt unit must not make a message look newer, so it holds back the whole log. */
function positionOf({ store }: StorageContext, queue: QueueView, offset: number): number {
  const unit = unitOf(queue, offset)
  const isIntact =
    unit !== undefined &&
    orWhenCorrupt(-1, () => store.reader.sizeAt(unit.physicalOffset)) === unit.sizeBytes
  return isIntact ? unit.physicalOffset : 0
}

/** The first queue offset whose message is at or after the position. */
function offsetAt(queue: QueueView, position: number): number {
  const isBefore = (offset: number): boolean =>
    (unitOf(queue, offset)?.physicalOffset ?? 0) < position
  return firstNotBefore(queue.loggedMinOffset, queue.maxOffset, isBefore)
}

/**
 * Counts what would have expired now with another `fileReservedTime`, or with a change to the
 * `attributes` of one `topic`, or if that `isDeleted`. It is an upper bound, because segments and
 * packs expire as a whole, and filters are not applied.
 */
const handleExpiringMessages: SlicedHandler = function* ({ ext }, context) {
  const { clock, settings, store } = context
  if (ext.isDeleted === 'true') {
    const unconsumed = yield* count(
      context,
      (topic) => topic === ext.topic,
      ({ queue }) => queue.maxOffset,
    )
    return { code: ResponseCode.SUCCESS, body: jsonBody({ unconsumed }) }
  }
  const hours =
    ext.fileReservedTime === undefined
      ? settings.fileReservedTime
      : extLong(ext, 'fileReservedTime')
  const current = store.state.topics.get(ext.topic ?? '')
  const changed = current && {
    attributes: changedAttributes(current.attributes, ext.attributes ?? ''),
  }
  const isShorter = (topic: string): boolean => {
    const config = store.state.topics.get(topic)
    const beforeMs = retentionPeriodMs(settings.fileReservedTime, config)
    return retentionPeriodMs(hours, changed ?? config) < beforeMs
  }
  // A change costs nothing of a topic whose period stays, so its history need not be searched.
  const isChange = ext.topic !== undefined || ext.fileReservedTime !== undefined
  const isWanted = (topic: string): boolean =>
    !isChange || (topic === (ext.topic ?? topic) && isShorter(topic))
  const wallMs = clock.wallMs()
  const unconsumed = yield* count(context, isWanted, ({ queue, topic }) => {
    const periodMs = retentionPeriodMs(hours, changed ?? store.state.topics.get(topic))
    return periodMs <= 0
      ? queue.maxOffset
      : store.history.offsetByTime(queue, wallMs - periodMs, 'lower')
  })
  return { code: ResponseCode.SUCCESS, body: jsonBody({ unconsumed }) }
}

/** A message counts once for each consumer group that has not consumed it. */
function* count(
  context: StorageContext,
  isWanted: (topic: string) => boolean,
  firstKeptOffset: (backlog: Backlog) => number,
): Steps<object> {
  const counts = new Map<string, { topic: string; group: string; messages: number }>()
  let total = 0
  yield* context.consuming.forEachBacklog(isWanted, (backlog) => {
    const { topic, group } = backlog
    const messages = backlog.countBelow(firstKeptOffset(backlog))
    if (messages === 0) return
    const key = `${topic} ${group}`
    counts.set(key, { topic, group, messages: messages + (counts.get(key)?.messages ?? 0) })
    total += messages
  })
  const rows = yield* sorted([...counts.values()], (left, right) => right.messages - left.messages)
  return { total, rows: rows.slice(0, MAX_ROWS) }
}

const handleDeleteConsumed: Handler<
  'changes' | 'clock' | 'offsets' | 'retention' | 'role' | 'settings'
> = ({ ext }, { changes, clock, offsets, retention, role, settings }) => {
  // A position means nothing in the log of another broker group, which may have taken the address.
  if (requireExt(ext, 'brokerName') !== settings.brokerName) {
    throw new RequestError(
      ResponseCode.SYSTEM_ERROR,
      `this replica belongs to ${settings.brokerName}`,
    )
  }
  const position = extLong(ext, 'position')
  const { sizeBytes } = retention.segmentsBelow(position)
  const deletes = ext.dryRun !== 'true'
  if (deletes && role.serving) {
    // The first replica with space takes over, and would count these messages as expired.
    changes.urgeOffsets()
    offsets.flushWithPositions(clock.monotonicMs())
  }
  if (deletes) retention.deleteConsumedNow(position)
  const segmentCount = String(retention.pollCountBelow(position))
  return { code: ResponseCode.SUCCESS, ext: { sizeBytes: String(sizeBytes), segmentCount } }
}

/** The queues of a topic are deleted together with it, so nothing is left to clean. */
const handleNothingToClean: Handler = () => SUCCESS

/**
 * Deletes files that refer only to deleted messages. A queue keeps its next offset. RocketMQ loses
 * it with the files, and new messages then get offsets that were already consumed.
 */
const handleCleanQueues: Handler<'retention'> = (_request, { retention }) => {
  retention.cleanQueuesNow()
  return SUCCESS
}

/**
 * Deletes expired files at any hour, in up to 20 rounds, as RocketMQ does. A tool follows the
 * progress with `dryRun`.
 */
const handleDeleteExpiredLog: Handler<'retention'> = ({ ext }, { retention }) => {
  if (ext.dryRun !== 'true') retention.deleteExpiredNow()
  const segmentCount = String(retention.pollExpiredCount())
  return { code: ResponseCode.SUCCESS, ext: { segmentCount } }
}

export const ADMIN_RETENTION_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map<
  number,
  AnyHandler
>([
  [RequestCode.GET_CONSUMED_POSITION, handleConsumedPosition],
  [RequestCode.GET_EXPIRING_MESSAGES, handleExpiringMessages],
  [RequestCode.DELETE_CONSUMED_COMMITLOG, handleDeleteConsumed],
  [RequestCode.CLEAN_EXPIRED_CONSUMEQUEUE, handleCleanQueues],
  [RequestCode.CLEAN_UNUSED_TOPIC, handleNothingToClean],
  [RequestCode.DELETE_EXPIRED_COMMITLOG, handleDeleteExpiredLog],
])
