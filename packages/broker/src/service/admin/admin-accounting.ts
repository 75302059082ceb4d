/** GET_MESSAGE_ACCOUNTING: what became of the messages that a consumer group has not consumed. */
import { RequestCode, requireExt } from '@ringledger/protocol'
import type { Expiry, TopicAccounting } from '@ringledger/protocol/internal'
import type { BrokerContext } from '../context/context.ts'
import { jsonResponse, Lazy } from '../context/sliced-json.ts'
import {
  type AnyHandler,
  loaded,
  type SlicedHandler,
  type Steps,
} from '../context/sliced-requests.ts'
import { refreshLag } from '../stats/consumer-lag.ts'
import { earlierExpiry } from '../stats/expiry.ts'
import { type Account, accountsOf } from '../stats/message-accounting.ts'
import { keptStoreTimeAt } from '../stats/store-time.ts'

/** Their store times are fetched together. */
const QUEUES_PER_READ = 16

const handleMessageAccounting: SlicedHandler = function* ({ ext }, context) {
  const group = requireExt(ext, 'consumerGroup')
  const isComplete = refreshLag(context)
  const topics: TopicAccounting[] = []
  for (const account of yield* accountsOf(context, group)) {
    topics.push(yield* withExpiry(account, context))
  }
  return yield* jsonResponse({ isComplete, topics: Lazy.array(topics) })
}

function* withExpiry(
  { totals, nextMessages }: Account,
  context: BrokerContext,
): Steps<TopicAccounting> {
  let expiry: Expiry | undefined
  for (let at = 0; at < nextMessages.length; at += QUEUES_PER_READ) {
    const some = nextMessages.slice(at, at + QUEUES_PER_READ)
    const times = yield* loaded(context, () =>
      some.map(({ queue, offset }) =>
        queue.deleted ? -1 : keptStoreTimeAt(context, queue, offset),
      ),
    )
    for (const [index, { queue }] of some.entries()) {
      expiry = earlierExpiry(context, expiry, queue, times[index] as number)
    }
    yield
  }
  return expiry === undefined ? totals : { ...totals, expiry }
}

export const ADMIN_ACCOUNTING_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map([
  [RequestCode.GET_MESSAGE_ACCOUNTING, handleMessageAccounting],
])
