/** QUERY_CONSUME_QUEUE (321): a queue's units, and which of them a consumer group's tags match. */

import { pushAll } from '@ringledger/base'
import { extInt, extLong, ResponseCode, requireExt } from '@ringledger/protocol'
import { RequestError } from '../../common/context/request.ts'
import { jsonResponse, Lazy } from '../../common/context/sliced-json.ts'
import { loaded } from '../../common/context/sliced-requests.ts'
import type { SlicedHandler } from '../context.ts'
import { subscriptionData } from './admin-clients.ts'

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
          const isMatch = subscription?.selector.mayMatch(tagsCode) ?? false
          units.push({ eval: isMatch, physicOffset, physicSize, tagsCode })
          return true
        },
      )
      return units
    }
    pushAll(queueData, yield* loaded(context, read))
    yield
  }
  return yield* jsonResponse({
    maxQueueIndex: queue.maxOffset,
    minQueueIndex,
    queueData: Lazy.array(queueData),
    subscriptionData: subscription === undefined ? undefined : subscriptionData(subscription),
  })
}
