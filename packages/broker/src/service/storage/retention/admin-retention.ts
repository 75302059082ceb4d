/**
 * Requests that free disk space without a surprise: the leader tells up to where the log is
 * consumed, and how many unconsumed messages a deletion would take. Each replica deletes its own.
 */

import { firstNotBefore } from '@ringledger/base'
import {
  extLong,
  isDlqTopic,
  jsonBody,
  RequestCode,
  ResponseCode,
  requireExt,
  SystemTopic,
} from '@ringledger/protocol'
import { keepsUnconsumed } from '@ringledger/settings'
import { changedAttributes } from '../../common/configs/admin-topic-attributes.ts'
import { RequestError, SUCCESS } from '../../common/context/request.ts'
import { type Steps, sorted } from '../../common/context/sliced-requests.ts'
import { type QueueView, unitOf } from '../../common/context/store-view.ts'
import { type Backlog, retentionPeriodMs } from '../../consuming/api.ts'
import type { AnyHandler, Handler, SlicedHandler, StorageContext } from '../context.ts'
import type { Holder, OnHold } from './holds.ts'
import { type HoldOf, searchHolds } from './oldest-messages.ts'

/** The largest counts that a response names. Its total covers all. */
const MAX_ROWS = 20
const FOREVER = Number.POSITIVE_INFINITY

/** These segments have not expired, so even a reader that retention does not wait for keeps them. */
const anyHoldOf: HoldOf = ({ topic, group, oldestOffset }) => ({
  offset: oldestOffset,
  holder: { kind: 'consumerGroup', topic, group },
})

/** `ignoredTopics` do not hold the log back. The response counts their messages instead. */
const handleConsumedPosition: SlicedHandler = function* ({ ext }, context) {
  const ignored = new Set(ext.ignoredTopics?.split(','))
  let position = Number.POSITIVE_INFINITY
  let holder: Omit<Holder, 'kind'> | undefined
  const hold: OnHold = (at, { topic, group }) => {
    if (at < position) [position, holder] = [at, { topic, group }]
  }
  const options = { isWanted: (topic: string) => !ignored.has(topic), skipsUnread: false }
  const searchedTo = yield* searchHolds(context, anyHoldOf, hold, options)
  // Its consumers are turned away, so their topics are unknown.
  for (const group of context.subscriptionGroups.rejected()) {
    hold(0, { kind: 'consumerGroup', topic: '', group })
  }
  if (searchedTo <= position) [position, holder] = [searchedTo, undefined]
  const { endPosition, isAll } = context.retention.segmentsBelow(position)
  const unconsumed = yield* count(
    context,
    (topic) => ignored.has(topic),
    ({ queue }) => offsetAt(queue, endPosition),
  )
  const body = jsonBody({ position: endPosition, holder: isAll ? undefined : holder, unconsumed })
  return { code: ResponseCode.SUCCESS, body }
}

/** The first queue offset whose message is at or after the position. */
function offsetAt(queue: QueueView, position: number): number {
  const isBefore = (offset: number): boolean =>
    (unitOf(queue, offset)?.physicalOffset ?? 0) < position
  return firstNotBefore(queue.loggedMinOffset, queue.maxOffset, isBefore)
}

/**
 * Counts what would have expired now with another `fileReservedTime`, or if retention
 * `deletesUnconsumed`, or with a change to the `attributes` of one `topic`, or if that `isDeleted`.
 * It is an upper bound, because segments and packs expire as a whole, and filters are not applied.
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
  const isChange = ['topic', 'fileReservedTime', 'deletesUnconsumed'].some((name) => name in ext)
  const keeps = keepsUnconsumed(settings)
  const wallMs = clock.wallMs()
  const isWanted = (topic: string): boolean => topic === (ext.topic ?? topic)
  const unconsumed = yield* count(context, isWanted, ({ queue, topic, group, keptOffset }) => {
    const isPending = isDlqTopic(topic) || topic === SystemTopic.TRANS_CHECK_MAX_TIME
    const isKept = keeps && (keptOffset !== undefined || (group === '' && isPending))
    const config = store.state.topics.get(topic)
    const beforeMs = retentionPeriodMs(isKept ? FOREVER : settings.fileReservedTime, config)
    const staysKept = isKept && ext.deletesUnconsumed !== 'true'
    const periodMs = retentionPeriodMs(staysKept ? FOREVER : hours, changed ?? config)
    // A change costs nothing of a topic whose period stays, so its history need not be searched.
    if (periodMs >= (isChange ? beforeMs : FOREVER)) return 0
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
