/** QUERY_CONSUMER_OFFSET (14) and UPDATE_CONSUMER_OFFSET (15). */

import {
  extBool,
  extInt,
  extLong,
  isRetryTopic,
  RequestCode,
  ResponseCode,
  requireExt,
} from '@ringledger/protocol'
import { queueCountOf } from '@ringledger/store/state'
import { afterReads } from '../../../common/context/after-reads.ts'
import { changeError, failureResponse } from '../../../common/context/failures.ts'
import type { GroupQueue } from '../../../common/context/open-work.ts'
import {
  invalid,
  RequestError,
  type Response,
  SUCCESS,
  type Ticket,
} from '../../../common/context/request.ts'
import { appendFailure } from '../../../common/messages/put-message.ts'
import { topicToRead } from '../../../common/topics/light-topics.ts'
import type { Handler, Needs } from '../../context.ts'
import { requireOffsetsOnBroker } from './broadcasting.ts'
import { beginsAtFirst, derivedStartOf } from './initial-offsets.ts'

const FROM_LAST = 'CONSUME_FROM_LAST_OFFSET'
/** The version number of 4.4.0, the last client that uses the VIP channel by default. */
const LAST_VIP_VERSION = 293

const NOT_FOUND: Response = {
  code: ResponseCode.QUERY_NOT_FOUND,
  ext: {},
  remark: 'Not found, maybe this group consumer boot first',
}

export const handleQueryOffset: Handler = ({ ext, ticket }, context) => {
  const { offsets, role, store } = context
  const group = requireExt(ext, 'consumerGroup')
  const topic = requireExt(ext, 'topic')
  const queueId = extInt(ext, 'queueId')
  const queue = { topic, group, queueId }
  offsets.creations.takeExpected(ticket.connectionId, queue)
  const known = offsets.query(topic, group, queueId)
  if (known >= 0) return offsetResponse(known)
  if (!role.serving && store.lacksState) throw mayLackOffsets(topic)
  const isThere = queueId < (topicToRead(context, topic)?.readQueueNums ?? 0)
  // A client that chose for itself could start after the opening of its lane.
  const ofLane = isThere ? derivedStartOf(queue, context) : undefined
  if (ofLane !== undefined) return startAt(ofLane, queue, ticket, context)
  if (!isThere || !extBool(ext, 'setZeroIfNotFound', true)) return notFound(topic, context)
  if (beginsAtFirst(topic, queueId, context)) return startAt(0, queue, ticket, context)
  if (isRetryTopic(topic)) return notFound(topic, context)
  const read = (): number | undefined => {
    const stored = store.queues.find(topic, queueId)
    return stored && offsets.creations.startIn(stored, group)
  }
  return afterReads(context, ticket, read, (created) =>
    chosenStart(created, queue, ticket, context),
  )
}

/** The client's `consumeFromWhere` decides. `created`: the end at the consumer group's creation. */
function chosenStart(
  created: number | undefined,
  queue: GroupQueue,
  ticket: Ticket,
  context: Needs<'clock' | 'consumers' | 'offsets' | 'role'>,
): Response {
  const { consumers, offsets, role } = context
  const registered = consumers.registered(queue.group)
  const startsAtEnd = registered?.consumeFromWhere === FROM_LAST
  if (created === undefined) {
    const restored = startsAtEnd ? offsets.stale.startOffsetOf(queue.topic, queue.queueId) : -1
    if (restored >= 0) return startAt(restored, queue, ticket, context)
  } else if (startsAtEnd && registered.consumeType === 'CONSUME_PASSIVELY') {
    return startAt(created, queue, ticket, context)
  } else if (role.serving) offsets.creations.expectEndLookup(ticket.connectionId, queue, created)
  return notFound(queue.topic, context)
}

function startAt(
  first: number,
  { topic, group, queueId }: GroupQueue,
  { connectionId }: Ticket,
  { clock, consumers, offsets, role }: Needs<'clock' | 'consumers' | 'offsets' | 'role'>,
): Response {
  // Another consumer may have committed while the query waited for the bucket.
  const known = offsets.query(topic, group, queueId)
  if (known >= 0) return offsetResponse(known)
  const isMember = consumers.registered(group)?.members.has(connectionId) ?? false
  if (isMember && role.serving) offsets.update(topic, group, queueId, first, clock.monotonicMs())
  return offsetResponse(first)
}

export function offsetResponse(offset: number): Response {
  return { code: ResponseCode.SUCCESS, ext: { offset: String(offset) } }
}

/** After "not found" a consumer starts at the end of the queue, and skips its backlog. */
function notFound(topic: string, { role }: Needs<'role'>): Response {
  if (!role.serving) throw mayLackOffsets(topic)
  return NOT_FOUND
}

function mayLackOffsets(topic: string): RequestError {
  return new RequestError(
    ResponseCode.SERVICE_NOT_AVAILABLE,
    `this replica is not the leader, and may not have the offsets of ${topic} yet: ask the leader`,
  )
}

/** @throws RequestError when the limit on consumer offsets keeps the consumer group out. */
export function requireOffsetCapacity(
  { offsets }: Needs<'offsets'>,
  topic: string,
  group: string,
): void {
  const problem = offsets.limitProblem(topic, group)
  if (problem !== undefined) throw new RequestError(ResponseCode.SYSTEM_ERROR, problem)
}

/** The consumers of a stopped lane keep committing the offset that its hand-back has passed. */
function repeatsHandBack(
  { topic, group, queueId }: GroupQueue,
  offset: number,
  { offsets, store: { state } }: Needs<'offsets' | 'store'>,
): boolean {
  if (state.derived.baselineOf(group) === undefined) return false
  return !state.groups.get(group)?.consumeEnable && offset <= offsets.query(topic, group, queueId)
}

export const handleUpdateOffset: Handler = ({ ext, ticket, version }, context) => {
  const group = requireExt(ext, 'consumerGroup')
  const topic = requireExt(ext, 'topic')
  const queueId = extInt(ext, 'queueId')
  const offset = extLong(ext, 'commitOffset')
  if (!context.role.serving) throw appendFailure('NOT_LEADER')
  if (context.subscriptionGroups.get(group) === undefined) {
    throw new RequestError(ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, `Group ${group} not exist!`)
  }
  const config = topicToRead(context, topic)
  if (config === undefined) {
    throw new RequestError(ResponseCode.TOPIC_NOT_EXIST, `Topic ${topic} not exist!`)
  }
  if (queueId < 0 || queueId >= queueCountOf(config)) {
    throw invalid(`queueId ${queueId} does not exist`)
  }
  // RocketMQ's tools also reset offsets with this request, and only while no consumer is online.
  if (context.consumers.registered(group) === undefined) requireOffsetsOnBroker(context, group)
  requireOffsetCapacity(context, topic, group)
  if (offset < 0) throw invalid('the offset is negative')
  const nowMs = context.clock.monotonicMs()
  context.consumers.roster.commits.note(topic, group, queueId, nowMs)
  if (repeatsHandBack({ topic, group, queueId }, offset, context)) return SUCCESS
  context.consumers.readModes.notePull(topic, group, queueId, nowMs)
  const queue = { topic, group, queueId }
  if (
    context.offsets.hasPendingReset(topic, group, queueId) ||
    !context.offsets.announced.admitCommit(queue, offset, ticket.connectionId, nowMs)
  ) {
    return { ...SUCCESS, remark: 'Offset has been previously reset' }
  }
  const { stale } = context.offsets
  const correction = stale.correctionOf(queue, offset, ticket, 'commit')
  const mayUseVip = version <= LAST_VIP_VERSION
  if (
    correction >= 0 &&
    !(mayUseVip && stale.admitsVipCommit(queue, offset, ticket.connectionId))
  ) {
    throw invalid(
      `offset ${offset} may be from before this broker group was restored or crashed: pull ` +
        `from offset ${correction}, or move the offset with "mqadmin resetOffsetByTime"`,
    )
  }
  if (!context.offsets.update(topic, group, queueId, offset, nowMs)) throw appendFailure('BUSY')
  if (ticket.oneWay) return undefined
  context.offsets.sync((failure) => {
    const response =
      failure === undefined ? SUCCESS : failureResponse(context, changeError(failure))
    context.respond(ticket, response)
  }, nowMs)
  return undefined
}

export const CONSUMER_OFFSET_HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [RequestCode.QUERY_CONSUMER_OFFSET, handleQueryOffset],
  [RequestCode.UPDATE_CONSUMER_OFFSET, handleUpdateOffset],
])
