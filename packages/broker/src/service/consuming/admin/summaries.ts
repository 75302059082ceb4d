/**
 * One row of metrics for each topic or consumer group, for lists. Invariant: a user gets only the
 * metrics of the topics and consumer groups on which it has `Get`, or those of all consumer groups
 * with `Get` on the cluster.
 */

import { pushAll } from '@ringledger/base'
import {
  dlqTopicOf,
  extBool,
  isDlqTopic,
  isRetryTopic,
  isSystemGroup,
  RequestCode,
  type TopicConfig,
} from '@ringledger/protocol'
import { lengthOf } from '@ringledger/store/state'
import {
  authorize,
  consumerGroupNeed,
  metadataNeed,
  topicNeed,
} from '../../common/context/authorize.ts'
import type { BrokerRequest } from '../../common/context/request.ts'
import { jsonResponse, Lazy } from '../../common/context/sliced-json.ts'
import type { Steps } from '../../common/context/sliced-requests.ts'
import { queuesOf } from '../../common/context/store-view.ts'
import { StatName } from '../../common/stats/stats.ts'
import { remainingIn } from '../../common/topics/removed-messages.ts'
import { refreshLag, topicLag } from '../backlog/consumer-lag.ts'
import { isDeletedGroup } from '../backlog/deleted-groups.ts'
import {
  consumedTopics,
  laggingSources,
  readersOf,
  type SourceContext,
} from '../backlog/sources.ts'
import type { AnyHandler, Needs, SlicedHandler } from '../context.ts'
import { ACCOUNTING_COLUMNS, accountingRow } from './admin-accounting.ts'
import { resendingOf } from './dead-letter-copy.ts'

type Need = ReturnType<typeof topicNeed>

/** Retry and dead-letter topics, of which each consumer group has some, only with `all`. */
const handleTopicSummaries: SlicedHandler = function* (request, context) {
  yield* context.putCounts.refresh()
  const isLagComplete = refreshLag(context)
  const withAll = extBool(request.ext, 'all', false)
  const histories = context.store.state.history.topics
  const hasHistory = histories.size > 0
  const topics = []
  for (const config of [...context.topics.all()]) {
    const topic = config.topicName
    yield
    if (!withAll && (isRetryTopic(topic) || isDlqTopic(topic))) continue
    if (!mayGet(request, topicNeed(topic, ['Get']), context)) continue
    let [outTps, lag] = [0, 0]
    for (const group of readersOf(context, topic)) {
      yield
      if (!mayGet(request, consumerGroupNeed(group, ['Get']), context)) continue
      if (isDeletedGroup(context, group)) continue
      const progress = yield* progressOf(group, [topic], context)
      outTps += progress.outTps
      lag += progress.lag
    }
    const inTps = tpsOf(StatName.TOPIC_PUT_NUMS, topic, context)
    const messages = yield* messagesIn(config, context)
    const historyBytes = hasHistory ? [histories.get(topic)?.sizeBytes ?? 0] : []
    topics.push([topic, config.readQueueNums, messages, inTps, outTps, lag, ...historyBytes])
  }
  const columns = ['topic', 'queues', 'messages', 'inTps', 'outTps', 'lag']
  if (hasHistory) columns.push('historyBytes')
  return yield* jsonResponse({ isLagComplete, columns, rows: Lazy.array(topics) })
}

/**
 * With `topic`: only the consumer groups that read it, and only their lag there.
 * `withAccounting` adds the columns of the message accounting.
 */
const handleConsumerGroupSummaries: SlicedHandler = function* (request, context) {
  const { topic: wanted } = request.ext
  const { store, subscriptionGroups } = context
  if (wanted !== undefined) authorize(request, metadataNeed(topicNeed(wanted, ['Get'])), context)
  const withAccounting = extBool(request.ext, 'withAccounting', false)
  const withOrder = extBool(request.ext, 'withOrder', false)
  const names: string[] = []
  if (wanted === undefined) for (const one of subscriptionGroups.all()) names.push(one.groupName)
  if (withAccounting) pushAll(names, subscriptionGroups.rejected())
  const isLagComplete = refreshLag(context)
  // GET_BROKER_CONSUME_STATS shows such a user every consumer group, too.
  const name = context.settings.brokerClusterName
  const seesAll = mayGet(request, { type: 'Cluster', name, actions: ['Get'] }, context)
  const groups = []
  for (const group of wanted === undefined ? names : readersOf(context, wanted)) {
    yield
    const isShown = seesAll || mayGet(request, consumerGroupNeed(group, ['Get']), context)
    if (isSystemGroup(group) || !isShown) continue
    if (isDeletedGroup(context, group) && !subscriptionGroups.isRejected(group)) continue
    const topics = wanted === undefined ? undefined : [wanted]
    const { outTps, lag } = yield* progressOf(group, topics, context)
    const hasLetters = store.state.groupTopics.hasDeadLetterQueue(group)
    const letters = hasLetters ? context.topics.get(dlqTopicOf(group)) : undefined
    const deadLetters = letters === undefined ? 0 : yield* messagesIn(letters, context)
    const row = [group, context.consumers.of(group).members.length, outTps, lag, deadLetters]
    // Despite its name `ordered`, the column means that dead letters cannot be resent.
    if (withOrder) row.push(Number(resendingOf(group, context) === 'impossible'))
    groups.push(withAccounting ? [...row, ...(yield* accountingRow(context, group, wanted))] : row)
  }
  const columns = ['group', 'consumers', 'outTps', 'lag', 'deadLetters']
  if (withOrder) columns.push('ordered')
  if (withAccounting) pushAll(columns, ACCOUNTING_COLUMNS)
  return yield* jsonResponse({ isLagComplete, columns, rows: Lazy.array(groups) })
}

function mayGet({ caller, code }: BrokerRequest, need: Need, { access }: Needs<'access'>): boolean {
  return access?.gate.allows(caller, code, metadataNeed(need)) ?? true
}

/** Over the last minute, rounded to hundredths. */
function tpsOf(name: StatName, key: string, { clock, stats }: Needs<'clock' | 'stats'>): number {
  return Math.round(stats.rate(name, key, 60_000, clock.monotonicMs()) * 100) / 100
}

function* messagesIn(config: TopicConfig, { store }: Needs<'store'>): Steps<number> {
  const queues = queuesOf(store.queues, config.topicName)
  let count = 0
  for (const queue of queues) {
    const isScattered = isDlqTopic(config.topicName)
    count += isScattered ? lengthOf(remainingIn(queue, config)) : queue.maxOffset - queue.minOffset
    yield
  }
  return count
}

/** Broadcasting consumers keep their offsets themselves, so they have no lag. */
function* progressOf(
  group: string,
  topics: readonly string[] | undefined,
  context: SourceContext & Needs<'stats'>,
): Steps<{ outTps: number; lag: number }> {
  const isBroadcast = context.consumers.of(group).keepsOwnOffsets
  let [outTps, lag] = [0, 0]
  const consumed = yield* consumedTopics(context, group, { topics })
  for (const { name: topic } of consumed.flatMap(laggingSources)) {
    if (context.stats.hasPulled(topic, group))
      outTps += tpsOf(StatName.GROUP_GET_NUMS, `${topic}@${group}`, context)
    if (!isBroadcast) lag += topicLag(context, topic, group).messages
    yield
  }
  return { outTps, lag }
}

export const SUMMARY_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map([
  [RequestCode.GET_TOPIC_SUMMARIES, handleTopicSummaries],
  [RequestCode.GET_CONSUMER_GROUP_SUMMARIES, handleConsumerGroupSummaries],
])
