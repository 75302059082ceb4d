/**
 * Admin requests for the store: query consume queue units (321) and statistics (315), and delete
 * expired files (306, 316, 329). GET_BROKER_HA_STATUS (907) does not apply to Raft, and gets an
 * error that explains why.
 */

import {
  extInt,
  extLong,
  jsonBody,
  RequestCode,
  ResponseCode,
  requireExt,
} from '@ringledger/protocol'
import type { Handler, Needs } from '../../common/context/context.ts'
import { RequestError, SUCCESS } from '../../common/context/request.ts'
import { jsonResponse, Lazy } from '../../common/context/sliced-json.ts'
import {
  type AnyHandler,
  loaded,
  type SlicedHandler,
} from '../../common/context/sliced-requests.ts'
import { StatName, type StatWindow, WHOLE_BROKER } from '../../common/stats/stats.ts'
import { subscriptionData } from '../../consuming/admin/admin-clients.ts'
import { passesTags } from '../../consuming/groups/subscription.ts'

const MAX_UNITS = 10_000
const UNITS_PER_STEP = 500

export const handleQueryConsumeQueue: SlicedHandler<'consumers' | 'store'> = function* (
  { ext },
  context,
) {
  const topic = requireExt(ext, 'topic')
  const queueId = extInt(ext, 'queueId')
  const index = Math.max(extLong(ext, 'index'), 0)
  const count = Math.min(Math.max(extInt(ext, 'count'), 0), MAX_UNITS)
  const queue = context.store.queues.find(topic, queueId)
  if (queue === undefined) {
    throw new RequestError(ResponseCode.SYSTEM_ERROR, `${queueId}@${topic} is not exist!`)
  }
  const group = ext.consumerGroup ?? ''
  const subscription = context.consumers.registered(group)?.subscriptions.get(topic)
  const queueData: object[] = []
  const minQueueIndex = yield* loaded(context, () => queue.minOffset)
  // A topic's history has no units.
  const first = Math.max(index, yield* loaded(context, () => queue.localMinOffset))
  const end = Math.min(first + count, queue.maxOffset)
  for (let from = first; from < end; from += UNITS_PER_STEP) {
    const read = (): object[] => {
      const units: object[] = []
      if (queue.deleted) return units
      queue.read(
        from,
        Math.min(UNITS_PER_STEP, end - from),
        (_, physicOffset, physicSize, tagsCode) => {
          const isMatch = subscription !== undefined && passesTags(subscription, tagsCode)
          units.push({ eval: isMatch, physicOffset, physicSize, tagsCode })
          return true
        },
      )
      return units
    }
    queueData.push(...(yield* loaded(context, read)))
    yield
  }
  return yield* jsonResponse({
    maxQueueIndex: queue.maxOffset,
    minQueueIndex,
    queueData: Lazy.array(queueData),
    subscriptionData: subscription === undefined ? undefined : subscriptionData(subscription),
  })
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

const handleHaStatus: Handler<'role'> = ({ code }, { role }) => {
  const { role: ownRole, term, leaderId } = role
  throw new RequestError(
    ResponseCode.REQUEST_CODE_NOT_SUPPORTED,
    ` request type ${code} not supported: the log is replicated by Raft, not by ` +
      `master-slave replication; this replica is ${ownRole} in term ${term}, and the leader ` +
      `is ${leaderId || 'unknown'}`,
  )
}

export const handleStats: SlicedHandler<'clock' | 'putCounts' | 'settings' | 'stats'> = function* (
  { ext },
  context,
) {
  const name = requireExt(ext, 'statsName')
  const key = requireExt(ext, 'statsKey')
  yield* context.putCounts.refresh()
  const nowMs = context.clock.monotonicMs()
  const view = context.stats.view(name, ownKey(name, key, context), nowMs)
  if (view === undefined) {
    throw new RequestError(ResponseCode.SYSTEM_ERROR, `The stats <${name}> not exist`)
  }
  return {
    code: ResponseCode.SUCCESS,
    body: jsonBody({
      statsDay: statsItem(view.day),
      statsHour: statsItem(view.hour),
      statsMinute: statsItem(view.minute),
    }),
  }
}

/** The tools query broker-wide counters under the cluster's name. */
function ownKey(name: string, key: string, { settings }: Needs<'settings'>): string {
  const isWhole = name === StatName.BROKER_PUT_NUMS || name === StatName.BROKER_GET_NUMS
  return isWhole && key === settings.brokerClusterName ? WHOLE_BROKER : key
}

function statsItem({ avgpt, sum, tps }: StatWindow): object {
  return { avgpt, sum, tps }
}

export const ADMIN_STORE_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map<number, AnyHandler>([
  [RequestCode.QUERY_CONSUME_QUEUE, handleQueryConsumeQueue],
  [RequestCode.CLEAN_EXPIRED_CONSUMEQUEUE, handleCleanQueues],
  [RequestCode.CLEAN_UNUSED_TOPIC, handleNothingToClean],
  [RequestCode.DELETE_EXPIRED_COMMITLOG, handleDeleteExpiredLog],
  [RequestCode.GET_BROKER_HA_STATUS, handleHaStatus],
  [RequestCode.VIEW_BROKER_STATS_DATA, handleStats],
])
