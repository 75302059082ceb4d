/**
 * Admin queries about consumer lag: for one consumer group (208), for the whole broker (317), as
 * time spans (303), and relative to other consumer groups (308).
 */

import { pushAll } from '@ringledger/base'
import {
  extBool,
  jsonBody,
  type MessageQueue,
  type OffsetWrapper,
  objectKeyMap,
  orderLevelOf,
  RequestCode,
  ResponseCode,
  requireExt,
  retryTopicOf,
  sqsTopicOf,
} from '@ringledger/protocol'
import type { TopicConfig } from '@ringledger/store/state'
import { ownAddress } from '../../../shared/addresses/own-host.ts'
import { messageQueue } from '../../common/context/change-responses.ts'
import { RequestError } from '../../common/context/request.ts'
import { jsonResponse, Lazy } from '../../common/context/sliced-json.ts'
import { loaded, type Steps } from '../../common/context/sliced-requests.ts'
import { keptStoreTimeAt } from '../../common/messages/queue-reader.ts'
import { StatName } from '../../common/stats/stats.ts'
import { topicToRead } from '../../common/topics/light-topics.ts'
import {
  type ConsumerLag,
  oldestUnconsumed,
  queueLag,
  refreshLag,
} from '../backlog/consumer-lag.ts'
import {
  consumedTopics,
  hasHadRetries,
  isConsumed,
  laggingSources,
  type SourceContext,
} from '../backlog/sources.ts'
import type { AnyHandler, Handler, Needs, SlicedHandler } from '../context.ts'
import { derivedReportOf } from '../derived/reports.ts'

interface LagFields {
  readonly lag?: ConsumerLag
  /** The store time of the oldest unconsumed message, if there is one and it can be read. */
  readonly oldestTimestamp?: number
}

type QueueProgress = readonly [queue: MessageQueue, progress: OffsetWrapper & LagFields]

/** The consumer group's progress in each queue of the topic. */
function progressOf(
  config: TopicConfig,
  group: string,
  context: Needs<'clock' | 'offsets' | 'openWork' | 'settings' | 'store'>,
  withLag: boolean,
): QueueProgress[] {
  const topic = config.topicName
  return Array.from({ length: config.readQueueNums }, (_, queueId) => {
    const queue = context.store.queues.find(topic, queueId)
    const stored = context.offsets.query(topic, group, queueId)
    const consumerOffset =
      stored >= 0 ? stored : (queue && context.offsets.creations.earliestStartIn(queue, group)) || 0
    const lastMs = stored > 0 ? keptStoreTimeAt(context, queue, stored - 1) : 0
    const oldest = withLag && queue ? oldestUnconsumed(context, queue, group) : undefined
    const oldestTimestamp = oldest === undefined ? -1 : keptStoreTimeAt(context, queue, oldest)
    const { bounds } = context.offsets
    const delayed = withLag && queue ? queue.maxOffset - bounds.visibleTo(context, queue, group) : 0
    const progress = {
      brokerOffset: queue?.maxOffset ?? 0,
      consumerOffset,
      lastTimestamp: Math.max(lastMs, 0),
      pullOffset: Math.max(context.offsets.pullOffset(topic, group, queueId), consumerOffset),
      ...(withLag && { lag: queueLag(context, topic, group, queueId) }),
      ...(oldestTimestamp > 0 && { oldestTimestamp }),
      ...(delayed > 0 && { delayed }),
    }
    return [messageQueue(context, topic, queueId), progress] as const
  })
}

function consumeTps(topic: string, group: string, context: Needs<'clock' | 'stats'>): number {
  const nowMs = context.clock.monotonicMs()
  const view = context.stats.view(StatName.GROUP_GET_NUMS, `${topic}@${group}`, nowMs)
  return view?.minute.tps ?? 0
}

/** Undefined: all. */
function requestedTopics(ext: Readonly<Record<string, string>>): string[] | undefined {
  const asked = [ext.topic ?? '', ...(ext.topicList ?? '').split(';')]
    .map((topic) => topic.trim())
    .filter((topic) => topic !== '')
  return asked.length === 0 ? undefined : asked
}

/**
 * The sources that a response lists. RocketMQ's tools expect only the topics that they asked for,
 * and a POP retry topic or a lite topic only with its consumer offset.
 */
function* listedTopics(
  context: SourceContext,
  group: string,
  withLag: boolean,
  topics?: readonly string[],
): Steps<Set<string>> {
  const listed = new Set<string>()
  const selection = { topics, skipsUnreadLiteTopics: !withLag }
  for (const consumed of yield* consumedTopics(context, group, selection)) {
    for (const { name } of laggingSources(consumed)) {
      const isPart = name !== consumed.topic
      const isExpected = !isPart || (topics === undefined && context.offsets.hasAny(name, group))
      if ((withLag && isPart) || (isExpected && isConsumed(context, name, group))) listed.add(name)
      yield
    }
  }
  // A consumer group that has never consumed has an empty table, although its retry topic exists.
  const retries = retryTopicOf(group)
  const isUsed =
    context.consumers.registered(group) !== undefined ||
    context.offsets.hasAny(retries, group) ||
    hasHadRetries(context, retries)
  if (topics === undefined && listed.size === 1 && !isUsed) listed.delete(retries)
  return listed
}

/**
 * With `withLag`, a RingLedger extension, each queue also has its lag, and POP retry topics are
 * included. RocketMQ's tools subtract the offsets, and get the response that they expect. They
 * recognize a broadcasting consumer group by its empty table.
 */
export const handleConsumeStats: SlicedHandler = function* ({ ext }, context) {
  const group = requireExt(ext, 'consumerGroup')
  const withLag = extBool(ext, 'withLag', false)
  const completeness = withLag && { isLagComplete: refreshLag(context) }
  const topics = yield* listedTopics(context, group, withLag, requestedTopics(ext))
  const entries: QueueProgress[] = []
  const isBroadcasting = context.consumers.of(group).keepsOwnOffsets
  let tps = 0
  for (const topic of topics) {
    const config = topicToRead(context, topic)
    if (config === undefined) continue
    if (!isBroadcasting) {
      pushAll(entries, yield* loaded(context, () => progressOf(config, group, context, withLag)))
    }
    tps += consumeTps(topic, group, context)
    yield
  }
  const offsetTable = Lazy.object(entries, (entry) => entry)
  const model = withLag && isBroadcasting && { isBroadcasting }
  // Tools ask for blocked keys only where there can be some.
  const orderLevel = withLag && orderLevelOf(context.subscriptionGroups.get(group))
  const order = orderLevel && { orderLevel }
  const suspects = withLag && context.openWork().pop.checkpoints?.suspectsOf(group)
  const extensions = { ...completeness, ...model, ...order, ...(suspects && { suspects }) }
  const derived = withLag && derivedReportOf(context, group)
  return yield* jsonResponse({
    consumeTps: tps,
    offsetTable,
    ...extensions,
    ...(withLag && sqsTopicOf(context.subscriptionGroups.get(group)) && { isSqsQueue: true }),
    ...(derived && { derived }),
  })
}

export const handleBrokerConsumeStats: SlicedHandler = function* ({ ext }, context) {
  const isOrder = extBool(ext, 'isOrder', false)
  const withLag = extBool(ext, 'withLag', false)
  if (withLag) refreshLag(context)
  let totalDiff = 0
  let totalInflightDiff = 0
  const consumeStatsList: Lazy[] = []
  for (const { groupName } of [...context.subscriptionGroups.all()]) {
    const statsList: object[] = []
    const reported = yield* listedTopics(context, groupName, withLag)
    for (const topic of context.consumers.of(groupName).keepsOwnOffsets ? [] : reported) {
      if (!withLag && !context.offsets.hasAny(topic, groupName)) continue
      const config = topicToRead(context, topic)
      if (config === undefined || (isOrder && !config.order)) continue
      const entries = yield* loaded(context, () => progressOf(config, groupName, context, withLag))
      for (const [, { brokerOffset, consumerOffset, pullOffset }] of entries) {
        totalDiff += brokerOffset - consumerOffset
        totalInflightDiff += pullOffset - consumerOffset
      }
      const offsetTable = objectKeyMap(entries)
      statsList.push({ consumeTps: consumeTps(topic, groupName, context), offsetTable })
      yield
    }
    consumeStatsList.push(Lazy.of({ [groupName]: Lazy.array(statsList) }))
    yield
  }
  return yield* jsonResponse({
    brokerAddr: ownAddress(context.settings),
    consumeStatsList: Lazy.array(consumeStatsList),
    totalDiff,
    totalInflightDiff,
  })
}

export const handleConsumeTimeSpan: Handler<
  'clock' | 'openWork' | 'lightQueues' | 'offsets' | 'settings' | 'store' | 'topics'
> = (request, context) => {
  const { ext } = request
  const topic = requireExt(ext, 'topic')
  const group = requireExt(ext, 'group')
  const config = topicToRead(context, topic)
  if (config === undefined) {
    throw new RequestError(ResponseCode.TOPIC_NOT_EXIST, `topic[${topic}] not exist`)
  }
  const consumeTimeSpanSet = Array.from({ length: config.writeQueueNums }, (_, queueId) =>
    timeSpan(topic, group, queueId, context),
  )
  return { code: ResponseCode.SUCCESS, body: jsonBody({ consumeTimeSpanSet }) }
}

function timeSpan(
  topic: string,
  group: string,
  queueId: number,
  context: Needs<'clock' | 'openWork' | 'offsets' | 'settings' | 'store'>,
): object {
  const queue = context.store.queues.find(topic, queueId)
  const maxOffset = queue?.maxOffset ?? 0
  const minTimeStamp = keptStoreTimeAt(context, queue, queue?.minOffset ?? 0)
  const maxTimeStamp = keptStoreTimeAt(context, queue, maxOffset - 1)
  const offset = context.offsets.query(topic, group, queueId)
  const consumeTimeStamp = offset > 0 ? keptStoreTimeAt(context, queue, offset - 1) : minTimeStamp
  const nextMs = offset < maxOffset ? keptStoreTimeAt(context, queue, Math.max(offset, 0)) : -1
  return {
    consumeTimeStamp,
    consumeTimeStampStr: timeText(consumeTimeStamp),
    delayTime: nextMs < 0 ? 0 : Math.max(context.clock.wallMs() - nextMs, 0),
    maxTimeStamp,
    maxTimeStampStr: timeText(maxTimeStamp),
    messageQueue: messageQueue(context, topic, queueId),
    minTimeStamp,
    minTimeStampStr: timeText(minTimeStamp),
  }
}

/** Local time as RocketMQ writes it, for example 2026-11-23#04:16:52:825. */
export function timeText(ms: number): string {
  const date = new Date(ms)
  const two = (value: number): string => String(value).padStart(2, '0')
  const day = `${date.getFullYear()}-${two(date.getMonth() + 1)}-${two(date.getDate())}`
  const time = [date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(':')
  return `${day}#${time}:${String(date.getMilliseconds()).padStart(3, '0')}`
}

/** Java's Long.MAX_VALUE: this queue needs no correction. */
const NO_CORRECTION = 9_223_372_036_854_775_807n

/** For each queue, the smallest offset of any consumer group, unless the compared one is lower. */
export const handleCorrectionOffset: SlicedHandler<'offsets' | 'store'> = function* (
  { ext },
  context,
) {
  const topic = requireExt(ext, 'topic')
  const compared = requireExt(ext, 'compareGroup')
  const ignored = new Set((ext.filterGroups ?? '').split(',').filter((group) => group !== ''))
  const smallest = new Map<number, number>()
  const comparedOffsets = new Map<number, number>()
  const groups: string[] = []
  context.store.state.forEachGroupOfTopic(topic, (group) => groups.push(group))
  for (const group of groups) {
    context.offsets.forEach(topic, group, (queueId, offset) => {
      if (group === compared) comparedOffsets.set(queueId, offset)
      if (ignored.has(group) || offset < context.store.queues.minOffset(topic, queueId)) return
      smallest.set(queueId, Math.min(smallest.get(queueId) ?? offset, offset))
    })
    yield
  }
  const corrections = Array.from(smallest, ([queueId, offset]) => {
    const isBehind = offset > (comparedOffsets.get(queueId) ?? offset)
    return [queueId, isBehind ? NO_CORRECTION : offset] as const
  })
  return {
    code: ResponseCode.SUCCESS,
    body: jsonBody({ correctionOffsets: new Map(corrections) }),
  }
}

export const ADMIN_CONSUME_STATS_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map<
  number,
  AnyHandler
>([
  [RequestCode.GET_CONSUME_STATS, handleConsumeStats],
  [RequestCode.GET_BROKER_CONSUME_STATS, handleBrokerConsumeStats],
  [RequestCode.QUERY_CONSUME_TIME_SPAN, handleConsumeTimeSpan],
  [RequestCode.QUERY_CORRECTION_OFFSET, handleCorrectionOffset],
])
