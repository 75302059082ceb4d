/** GET_MESSAGE_ACCOUNTING: what became of the messages that a consumer group has not consumed. */

import {
  type Expiry,
  isExpiringSoon,
  MAX_LISTED_TOPICS,
  RequestCode,
  requireExt,
  type TopicAccounting,
  unconsumedIn,
} from '@ringledger/protocol'
import { metadataNeed, topicNeed } from '../../common/context/authorize.ts'
import { jsonResponse, Lazy } from '../../common/context/sliced-json.ts'
import { loaded, type Steps } from '../../common/context/sliced-requests.ts'
import { keptStoreTimeAt } from '../../common/messages/queue-reader.ts'
import { refreshLag } from '../backlog/consumer-lag.ts'
import { earlierExpiry } from '../backlog/expiry.ts'
import { type Account, accountsOf } from '../backlog/message-accounting.ts'
import { accountedTopicOf } from '../backlog/sources.ts'
import type { AnyHandler, ConsumingContext, SlicedHandler } from '../context.ts'

/** Their store times are fetched together. */
const QUEUES_PER_READ = 16

/** `topicList` selects topics, separated by semicolons. Those without `Get` are left out. */
const handleMessageAccounting: SlicedHandler = function* ({ caller, code, ext }, context) {
  const group = requireExt(ext, 'consumerGroup')
  const mayGet = (topic: string): boolean =>
    context.access?.gate.allows(caller, code, metadataNeed(topicNeed(topic, ['Get']))) ?? true
  const listed = ext.topicList
    ?.split(';', MAX_LISTED_TOPICS)
    .filter((topic) => mayGet(topic) && accountedTopicOf(context, topic, group) === topic)
  const isComplete = refreshLag(context)
  const topics: TopicAccounting[] = []
  for (const account of yield* accountsOf(context, group, listed)) {
    topics.push(yield* withExpiry(account, group, context))
    yield
  }
  const cluster = context.settings.brokerClusterName
  return yield* jsonResponse({ isComplete, cluster, topics: Lazy.array(topics) })
}

export const ACCOUNTING_COLUMNS: readonly string[] = [
  ...['waiting', 'stranded', 'expired', 'newlyExpired', 'skipped'],
  ...['backlog', 'expiringTopics', 'upperBoundTopics', 'unsubscribed'],
]

/**
 * A consumer group's sums over its subscribed topics, or for one topic. `backlog` is what a purge
 * would skip, and `unsubscribed` what it has left unconsumed in its other topics.
 */
export function* accountingRow(
  context: ConsumingContext,
  group: string,
  topic: string | undefined,
): Steps<number[]> {
  let row = ACCOUNTING_COLUMNS.map(() => 0)
  const accounts = yield* accountsOf(context, group, topic === undefined ? undefined : [topic])
  for (const account of accounts) {
    if (topic === undefined && !account.totals.isSubscribed) {
      row = row.with(-1, (row.at(-1) as number) + unconsumedIn(account.totals))
      continue
    }
    const one = yield* withExpiry(account, group, context)
    const stranded = one.stranded.reduce((sum, { messages }) => sum + messages, 0)
    const backlog = account.nextMessages
      .filter(({ queue }) => queue.topic === one.topic)
      .reduce((sum, { queue, offset }) => sum + queue.maxOffset - offset, 0)
    const own = [
      ...[one.waiting, stranded, one.expired, one.newlyExpired, one.skipped],
      ...[backlog, Number(isExpiringSoon(one.expiry)), Number(one.isUpperBound), 0],
    ]
    row = row.map((sum, at) => sum + (own[at] as number))
    yield
  }
  return row
}

function* withExpiry(
  { totals, nextMessages }: Account,
  group: string,
  context: ConsumingContext,
): Steps<TopicAccounting> {
  let expiry: Expiry | undefined
  let oldestMs: number | undefined
  for (let at = 0; at < nextMessages.length; at += QUEUES_PER_READ) {
    const some = nextMessages.slice(at, at + QUEUES_PER_READ)
    const times = yield* loaded(context, () =>
      some.map(({ queue, offset }) =>
        queue.deleted ? -1 : keptStoreTimeAt(context, queue, offset),
      ),
    )
    for (const [index, { queue }] of some.entries()) {
      const storedMs = times[index] as number
      expiry = earlierExpiry(context, expiry, queue, group, storedMs)
      if (storedMs > 0) oldestMs = Math.max(oldestMs ?? 0, context.clock.wallMs() - storedMs)
    }
    yield
  }
  return { ...totals, ...(expiry && { expiry }), ...(oldestMs !== undefined && { oldestMs }) }
}

export const ADMIN_ACCOUNTING_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map([
  [RequestCode.GET_MESSAGE_ACCOUNTING, handleMessageAccounting],
])
