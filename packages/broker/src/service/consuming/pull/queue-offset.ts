/**
 * Queue offset lookups: GET_MAX_OFFSET (30), GET_MIN_OFFSET (31), SEARCH_OFFSET_BY_TIMESTAMP (29)
 * and GET_EARLIEST_MSG_STORETIME (32).
 */
import { extInt, extLong, RequestCode, ResponseCode, requireExt } from '@ringledger/protocol'
import { type BrokerRequest, RequestError, type Response } from '../../common/context/request.ts'
import type { QueueView } from '../../common/context/store-view.ts'
import type { Handler, Needs } from '../context.ts'
import { offsetResponse } from '../groups/offsets/consumer-offset.ts'
import type { Lookup } from '../groups/offsets/stale-offsets.ts'

/** @throws RequestError instead of taking a queue for empty that this replica may just not know */
function queueOf(
  { ext }: BrokerRequest,
  { role, store }: Needs<'role' | 'store'>,
): QueueView | undefined {
  const topic = requireExt(ext, 'topic')
  const queue = store.queues.find(topic, extInt(ext, 'queueId'))
  if (queue !== undefined || role.serving || !store.mayLackQueues) return queue
  throw new RequestError(
    ResponseCode.SERVICE_NOT_AVAILABLE,
    `this replica is catching up, and may not have the queues of ${topic} yet: ask the leader`,
  )
}

/** The client may continue at this offset. */
function lookupResponse(
  by: Lookup,
  offset: number,
  { ext, ticket }: BrokerRequest,
  { offsets }: Needs<'offsets'>,
): Response {
  const topic = requireExt(ext, 'topic')
  offsets.stale.noteLookup(by, topic, extInt(ext, 'queueId'), offset, ticket.connectionId)
  return offsetResponse(offset)
}

/** Returns 0 for unknown topics and queues, as RocketMQ does. */
export const handleMaxOffset: Handler<'offsets' | 'role' | 'store'> = (request, context) => {
  const queue = queueOf(request, context)
  const created =
    queue && context.offsets.creations.takeExpected(request.ticket.connectionId, queue)
  return lookupResponse('end', created ?? queue?.maxOffset ?? 0, request, context)
}

export const handleMinOffset: Handler<'role' | 'store'> = (request, context) => {
  context.store.history.requireTables()
  return offsetResponse(queueOf(request, context)?.minOffset ?? 0)
}

export const handleSearchOffset: Handler<'offsets' | 'role' | 'store'> = (request, context) => {
  context.store.history.requireTables()
  const queue = queueOf(request, context)
  const timestampMs = extLong(request.ext, 'timestamp')
  if (queue === undefined) return offsetResponse(0)
  const boundary = request.ext.boundaryType?.toLowerCase() === 'upper' ? 'upper' : 'lower'
  return lookupResponse(
    'time',
    context.store.history.offsetByTime(queue, timestampMs, boundary),
    request,
    context,
  )
}

export const handleEarliestStoreTime: Handler<'role' | 'store'> = (request, context) => {
  context.store.history.requireTables()
  const queue = queueOf(request, context)
  const timestampMs = queue === undefined ? -1 : context.store.history.earliestStoreTime(queue)
  return { code: ResponseCode.SUCCESS, ext: { timestamp: String(timestampMs) } }
}

export const QUEUE_OFFSET_HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [RequestCode.GET_MAX_OFFSET, handleMaxOffset],
  [RequestCode.GET_MIN_OFFSET, handleMinOffset],
  [RequestCode.SEARCH_OFFSET_BY_TIMESTAMP, handleSearchOffset],
  [RequestCode.GET_EARLIEST_MSG_STORETIME, handleEarliestStoreTime],
])
