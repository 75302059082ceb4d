/**
 * Admin requests for lite topics from `mqadmin` of RocketMQ 5.5: information on the broker
 * (200074), a parent topic (200075), a lite topic (200076), a client (200077) or a consumer group
 * (200078), and triggering dispatch to a consumer group (200079).
 */

import { extInt, jsonBody, RequestCode, ResponseCode, requireExt } from '@ringledger/protocol'
import {
  authorize,
  consumerGroupNeed,
  metadataNeed,
  topicNeed,
} from '../../common/context/authorize.ts'
import { invalid, RequestError, SUCCESS } from '../../common/context/request.ts'
import type { QueueView } from '../../common/context/store-view.ts'
import { storeTimeAt } from '../../common/messages/store-time.ts'
import {
  boundTopicOf,
  isLiteParent,
  liteQueueOf,
  namesIn,
  takesWholeParent,
} from '../../common/topics/lite-names.ts'
import type { AnyHandler, Handler, Needs, SlicedHandler } from '../context.ts'
import { isSubscribedTo, queuesBelow } from '../groups/lite-queues.ts'
import { checkLiteConsumerGroup } from '../pop/model/ack-request.ts'
import { topicMissing } from '../pull/pull-request.ts'

const MAX_RETURNED = 10_000
/** Each timestamp needs a read from the log. */
const MAX_TIMES = 1_000

interface Lag {
  readonly liteTopic: string
  readonly lagCount: number
  readonly queue: QueueView
  readonly next: number
}

const handleBroker: SlicedHandler<
  'lightQueues' | 'liteClients' | 'settings' | 'store' | 'subscriptionGroups' | 'topics'
> = function* (_request, context) {
  const { lightQueues, liteClients, settings, store, topics, subscriptionGroups } = context
  const topicMeta: Record<string, number> = {}
  for (const config of topics.all()) {
    if (isLiteParent(config)) topicMeta[config.topicName] = expirationOf(context, config.topicName)
    yield
  }
  const groupMeta: Record<string, string[]> = {}
  let offsetTableSize = 0
  for (const { groupName, attributes } of subscriptionGroups.all()) {
    yield
    const parent = attributes['lite.bind.topic']
    if (parent === undefined) continue
    if (!Object.hasOwn(groupMeta, parent)) groupMeta[parent] = []
    groupMeta[parent]?.push(groupName)
    store.state.forEachTopicOfGroup(groupName, () => {
      offsetTableSize += 1
    })
  }
  let cqTableSize = 0
  store.queues.forEachEnd(() => {
    cqTableSize += 1
  })
  const body = {
    storeType: 'default',
    maxLmqNum: settings.maxLmqConsumeQueueNum,
    currentLmqNum: lightQueues.count,
    liteSubscriptionCount: liteClients.subscriptionCount,
    cqTableSize,
    offsetTableSize,
    eventMapSize: liteClients.clientCount,
    topicMeta,
    groupMeta,
  }
  return { code: ResponseCode.SUCCESS, body: jsonBody(body) }
}

const handleParent: Handler<'lightQueues' | 'store' | 'subscriptionGroups' | 'topics'> = (
  { ext },
  context,
) => {
  const topic = requireParent(requireExt(ext, 'topic'), context)
  const groups = [...context.subscriptionGroups.all()].filter(
    (group) => boundTopicOf(group) === topic,
  )
  const body = {
    topic,
    ttl: expirationOf(context, topic),
    groups: groups.map(({ groupName }) => groupName),
    lmqNum: context.lightQueues.count,
    liteTopicCount: queuesBelow(topic, context).length,
  }
  return { code: ResponseCode.SUCCESS, body: jsonBody(body) }
}

const handleTopic: Handler<'liteClients' | 'store' | 'topics'> = ({ ext }, context) => {
  const parentTopic = requireParent(requireExt(ext, 'parentTopic'), context)
  const liteTopic = requireExt(ext, 'liteTopic')
  const queueName = liteQueueOf(parentTopic, liteTopic)
  const queue = context.store.queues.find(queueName, 0)
  const maxOffset = queue?.maxOffset ?? 0
  const subscribers = [...context.liteClients.subscribersOf(queueName)]
  const body = {
    parentTopic,
    liteTopic,
    subscriber: subscribers.map(({ id, group, isWholeGroup }) => ({
      clientId: isWholeGroup ? '*' : id,
      group,
    })),
    topicOffset: {
      minOffset: queue?.minOffset ?? 0,
      maxOffset,
      lastUpdateTimestamp: maxOffset > 0 ? storeTimeAt(context, queue, maxOffset - 1) : 0,
    },
    // This broker accepts every lite topic that a client sends to it.
    shardingToBroker: true,
  }
  return { code: ResponseCode.SUCCESS, body: jsonBody(body) }
}

const handleClient: Handler<
  'access' | 'clock' | 'liteClients' | 'subscriptionGroups' | 'topics'
> = (request, context) => {
  const { ext } = request
  const parentTopic = requireParent(requireExt(ext, 'parentTopic'), context)
  const group = requireExt(ext, 'group')
  checkLiteConsumerGroup(group, parentTopic, context)
  const clientId = requireExt(ext, 'clientId')
  const client = context.liteClients.get(clientId)
  if (client !== undefined) {
    authorize(request, metadataNeed(consumerGroupNeed(client.group, ['Get'])), context)
  }
  const most = Math.min(extInt(ext, 'maxCount', MAX_RETURNED), MAX_RETURNED)
  const { clock } = context
  const lastSeenMs =
    client === undefined ? -1 : clock.wallMs() - (clock.monotonicMs() - client.lastSeenMs)
  const isWhole = client !== undefined && takesWholeParent(context.subscriptionGroups.get(group))
  const queueNames = isWhole ? [`${parentTopic}@${group}`] : [...(client?.queues ?? [])]
  const body = {
    parentTopic,
    group,
    clientId,
    lastAccessTime: lastSeenMs,
    lastConsumeTime: 0,
    liteTopicCount: client === undefined ? -1 : queueNames.length,
    liteTopicSet: queueNames.slice(0, Math.max(0, most)),
  }
  return { code: ResponseCode.SUCCESS, body: jsonBody(body) }
}

const handleGroup: Handler<'access' | 'consumers' | 'offsets' | 'store' | 'subscriptionGroups'> = (
  request,
  context,
) => {
  const { ext } = request
  const group = requireExt(ext, 'group')
  const parentTopic = requireLiteGroup(group, context)
  // Whoever may update the consumer group can bind it to any topic.
  authorize(request, metadataNeed(topicNeed(parentTopic, ['Sub', 'Get'])), context)
  const { liteTopic } = ext
  if (liteTopic) return lagIn(group, parentTopic, liteTopic, context)
  const most = Math.max(0, Math.min(extInt(ext, 'topK', 0), MAX_TIMES))
  const lags = queuesBelow(parentTopic, context)
    .map((queue) => lagOf(queue, group, context))
    .filter(({ lagCount }) => lagCount > 0)
    .sort((left, right) => right.lagCount - left.lagCount)
  const times = lags.slice(0, MAX_TIMES).map(({ queue, next, ...lag }) => ({
    liteTopic: lag.liteTopic,
    lagCount: lag.lagCount,
    earliestUnconsumedTimestamp: storeTimeAt(context, queue, next),
  }))
  const byTime = [...times].sort(
    (left, right) => left.earliestUnconsumedTimestamp - right.earliestUnconsumedTimestamp,
  )
  const body = {
    group,
    parentTopic,
    totalLagCount: lags.reduce((sum, { lagCount }) => sum + lagCount, 0),
    earliestUnconsumedTimestamp: byTime[0]?.earliestUnconsumedTimestamp ?? -1,
    lagCountTopK: times.slice(0, most),
    lagTimestampTopK: byTime.slice(0, most),
    ...(ext.withUnread === 'true' && { unreadCount: unreadBy(group, parentTopic, context) }),
  }
  return { code: ResponseCode.SUCCESS, body: jsonBody(body) }
}

/** Messages of subscribed lite topics that are in no lag, because they have no consumer offset. */
function unreadBy(
  group: string,
  parent: string,
  context: Needs<'consumers' | 'offsets' | 'store'>,
): number {
  let count = 0
  for (const { topic, minOffset, maxOffset } of queuesBelow(parent, context)) {
    if (context.offsets.query(topic, group, 0) >= 0) continue
    if (isSubscribedTo(context, group, topic)) count += maxOffset - minOffset
  }
  return count
}

function lagIn(
  group: string,
  parentTopic: string,
  liteTopic: string,
  context: Needs<'offsets' | 'store'>,
) {
  const queue = context.store.queues.find(liteQueueOf(parentTopic, liteTopic), 0)
  const names = { group, parentTopic, liteTopic }
  if (queue === undefined || queue.maxOffset === 0) {
    const body = { ...names, totalLagCount: -1, earliestUnconsumedTimestamp: -1 }
    return { code: ResponseCode.SUCCESS, body: jsonBody(body) }
  }
  const committed = context.offsets.query(queue.topic, group, 0)
  if (committed < 0) return { code: ResponseCode.SUCCESS, body: jsonBody(names) }
  const body = {
    ...names,
    totalLagCount: queue.maxOffset - committed,
    earliestUnconsumedTimestamp: storeTimeAt(context, queue, committed),
    liteTopicOffsetWrapper: {
      brokerOffset: queue.maxOffset,
      consumerOffset: committed,
      lastTimestamp: committed > 0 ? storeTimeAt(context, queue, committed - 1) : 0,
    },
  }
  return { code: ResponseCode.SUCCESS, body: jsonBody(body) }
}

const handleTrigger: Handler<'liteClients' | 'subscriptionGroups'> = ({ ext }, context) => {
  const group = requireExt(ext, 'group')
  requireLiteGroup(group, context)
  const { liteClients } = context
  const clients = liteClients.ofGroup(group)
  liteClients.wakeClients(
    clients.filter(({ id, isWholeGroup }) => isWholeGroup || !ext.clientId || id === ext.clientId),
  )
  return SUCCESS
}

function lagOf(queue: QueueView, group: string, { offsets }: Needs<'offsets'>): Lag {
  const committed = offsets.query(queue.topic, group, 0)
  const next = committed < 0 ? queue.maxOffset : Math.max(committed, queue.minOffset)
  const { liteTopic = '' } = namesIn(queue.topic) ?? {}
  return { liteTopic, lagCount: queue.maxOffset - next, queue, next }
}

function expirationOf({ topics }: Needs<'topics'>, parent: string): number {
  return Number(topics.get(parent)?.attributes['lite.topic.expiration'] ?? -1)
}

function requireParent(name: string, { topics }: Needs<'topics'>): string {
  const config = topics.get(name)
  if (config === undefined) throw topicMissing(name)
  if (!isLiteParent(config)) throw invalid(`Topic [${name}] type not match.`)
  return name
}

function requireLiteGroup(
  name: string,
  { subscriptionGroups }: Needs<'subscriptionGroups'>,
): string {
  const group = subscriptionGroups.get(name)
  if (group === undefined) {
    throw new RequestError(ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, `Group [${name}] not exist.`)
  }
  const parent = boundTopicOf(group)
  if (parent === undefined) throw invalid(`Group [${name}] is not a LITE group.`)
  return parent
}

export const LITE_ADMIN_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map<number, AnyHandler>([
  [RequestCode.GET_BROKER_LITE_INFO, handleBroker],
  [RequestCode.GET_PARENT_TOPIC_INFO, handleParent],
  [RequestCode.GET_LITE_TOPIC_INFO, handleTopic],
  [RequestCode.GET_LITE_CLIENT_INFO, handleClient],
  [RequestCode.GET_LITE_GROUP_INFO, handleGroup],
  [RequestCode.TRIGGER_LITE_DISPATCH, handleTrigger],
])
