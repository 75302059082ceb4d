/** Parses and validates the header of PULL_MESSAGE (11) and LITE_PULL_MESSAGE (361). */
import {
  broadcastsToReaders,
  extInt,
  extLong,
  isReadable,
  isRetryTopic,
  isToolRead,
  MESSAGE_MODEL,
  PullSysFlag,
  RequestCode,
  ResponseCode,
  requireExt,
} from '@ringledger/protocol'
import type { ConsumerGroupConfig, TopicConfig } from '@ringledger/store/state'
import { INT_MAX, type PullRequest } from '../../../shared/pull-header.ts'
import { filtersDisabled } from '../../common/context/failures.ts'
import { type BrokerRequest, invalid, RequestError } from '../../common/context/request.ts'
import { topicToRead } from '../../common/topics/light-topics.ts'
import type { ConsumingContext, Needs, PullCall } from '../context.ts'
import { BROADCASTING } from '../groups/members/consumer-groups.ts'
import {
  filterSubscription,
  isTagExpression,
  type Subscription,
  tagSubscription,
} from '../groups/members/subscription.ts'
import { hasRivals } from '../scan/contest.ts'
import { ownSubscriptionsOf } from './own-subscriptions.ts'

/** A decoded pull. */
export function readPullRequest({ ext }: Pick<BrokerRequest, 'ext'>): PullRequest {
  return {
    group: requireExt(ext, 'consumerGroup'),
    topic: requireExt(ext, 'topic'),
    queueId: extInt(ext, 'queueId'),
    queueOffset: extLong(ext, 'queueOffset'),
    maxMessages: extInt(ext, 'maxMsgNums'),
    maxBytes: extInt(ext, 'maxMsgBytes', INT_MAX),
    sysFlag: extInt(ext, 'sysFlag'),
    commitOffset: extLong(ext, 'commitOffset'),
    suspendTimeoutMs: extLong(ext, 'suspendTimeoutMillis'),
    subVersion: extLong(ext, 'subVersion'),
    subscriptionText: ext.subscription,
    expressionType: ext.expressionType,
  }
}

interface FilterSetting {
  readonly settings: Pick<ConsumingContext['settings'], 'enablePropertyFilter'>
}

export interface CheckedPull extends Pick<BrokerRequest, 'caller'> {
  readonly connectionId: number
  readonly pull: PullRequest
  readonly topic: TopicConfig
  readonly group: ConsumerGroupConfig
  readonly subscription: Subscription
}

/** Why a pull is forbidden, for the ext field `forbiddenType`. */
const Forbidden = { BROKER: 1, GROUP: 2, TOPIC: 3, BROADCASTING: 4 } as const

function forbidden(type: number, remark: string): RequestError {
  const error = new RequestError(ResponseCode.NO_PERMISSION, remark)
  return error.withFields({ forbiddenType: String(type) })
}

export function checkPull(
  { pull, ticket, caller, language }: PullCall,
  context: Needs<
    | 'connections'
    | 'consumers'
    | 'lightQueues'
    | 'offsets'
    | 'settings'
    | 'store'
    | 'subscriptionGroups'
    | 'topics'
  >,
): CheckedPull {
  const { connectionId } = ticket
  const { settings } = context
  if (!isReadable(settings.brokerPermission)) {
    throw forbidden(
      Forbidden.BROKER,
      `the broker[${settings.brokerIP1}] pulling message is forbidden`,
    )
  }
  if (ticket.code === RequestCode.LITE_PULL_MESSAGE && !settings.litePullMessageEnable) {
    throw forbidden(
      Forbidden.BROKER,
      `the broker[${settings.brokerIP1}] for lite pull consumer is forbidden`,
    )
  }
  const group = checkGroup(pull, context)
  if (broadcastsToReaders(group)) requireBroadcasting(pull.group, connectionId, context)
  const topic = checkQueue(pull, connectionId, context)
  // A Java client is asked for its subscription, which is more current than the roster.
  const subscription = subscriptionOf(connectionId, pull, group, context, language !== 'JAVA')
  return { connectionId, pull, topic, group, subscription, caller }
}

/** The subscription of a resumed long poll: its consumer may have changed it meanwhile. */
export function currentSubscription(
  { connectionId, pull, group, subscription }: CheckedPull,
  context: Needs<'consumers' | 'offsets' | 'settings'>,
): Subscription {
  return isNamed(pull) ? subscription : subscriptionOf(connectionId, pull, group, context, true)
}

/** Whether the request carries its own subscription. Otherwise that of a heartbeat applies. */
function isNamed(pull: PullRequest): boolean {
  return (pull.sysFlag & PullSysFlag.SUBSCRIPTION) !== 0
}

function subscriptionOf(
  connectionId: number,
  pull: PullRequest,
  group: ConsumerGroupConfig,
  context: Needs<'consumers' | 'offsets' | 'settings'>,
  usesRoster: boolean,
): Subscription {
  return isNamed(pull)
    ? namedSubscription(pull, context)
    : ifEnabled(registeredSubscription(connectionId, pull, group, context, usesRoster), context)
}

function ifEnabled(subscription: Subscription, { settings }: FilterSetting): Subscription {
  if (subscription.filter !== undefined && !settings.enablePropertyFilter) {
    throw filtersDisabled(subscription.expressionType)
  }
  return subscription
}

function checkGroup(pull: PullRequest, context: Needs<'subscriptionGroups'>): ConsumerGroupConfig {
  const groups = context.subscriptionGroups
  const group = isToolRead(pull.group, pull.sysFlag)
    ? (groups.get(pull.group) ?? groups.wouldBe(pull.group))
    : groups.findOrCreate(pull.group)
  if (group === undefined) {
    throw new RequestError(
      ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST,
      `subscription group [${pull.group}] does not exist`,
    )
  }
  if (!group.consumeEnable) {
    throw forbidden(Forbidden.GROUP, `subscription group no permission, ${pull.group}`)
  }
  return group
}

/** Clustering consumers would divide the messages among them, without any sign of it. */
function requireBroadcasting(group: string, id: number, { consumers }: Needs<'consumers'>): void {
  if (consumers.registered(group)?.members.get(id)?.declaration?.isBroadcasting !== false) return
  throw forbidden(
    Forbidden.GROUP,
    `the consumer group ${group} has ${MESSAGE_MODEL}=broadcasting: set this consumer's message model to BROADCASTING`,
  )
}

function checkQueue(
  pull: PullRequest,
  connectionId: number,
  context: Needs<'connections' | 'lightQueues' | 'store' | 'topics'>,
): TopicConfig {
  const topic = topicToRead(context, pull.topic)
  if (topic === undefined) throw topicMissing(pull.topic)
  if (!isReadable(topic.perm)) {
    throw forbidden(Forbidden.TOPIC, `the topic[${pull.topic}] pulling message is forbidden`)
  }
  if (pull.queueId < 0 || pull.queueId >= topic.readQueueNums) {
    const consumer = context.connections.addressOf(connectionId)
    throw invalid(
      `queueId[${pull.queueId}] is illegal, topic:[${pull.topic}] ` +
        `topicConfig.readQueueNums:[${topic.readQueueNums}] consumer:[/${consumer}]`,
    )
  }
  return topic
}

export function topicMissing(topic: string): RequestError {
  return new RequestError(
    ResponseCode.TOPIC_NOT_EXIST,
    `topic[${topic}] not exist, apply first please!`,
  )
}

/** The request carries its own expression, so the consumer group need not be registered here. */
export function namedSubscription(
  pull: Pick<PullRequest, 'topic' | 'subscriptionText' | 'subVersion' | 'expressionType'>,
  context: FilterSetting,
): Subscription {
  const { topic, subscriptionText, subVersion, expressionType } = pull
  const subscription = isTagExpression(expressionType)
    ? tagSubscription(topic, subscriptionText, subVersion)
    : filterSubscription(topic, subscriptionText, subVersion, expressionType)
  const problem = subscription?.filter?.problem
  const isUsed = problem === undefined || !context.settings.enablePropertyFilter
  if (subscription !== undefined && isUsed) return ifEnabled(subscription, context)
  const remark = "parse the consumer's subscription failed"
  throw new RequestError(
    ResponseCode.SUBSCRIPTION_PARSE_FAILED,
    problem === undefined ? remark : `${remark}: ${problem}`,
  )
}

function registeredSubscription(
  connectionId: number,
  pull: PullRequest,
  config: ConsumerGroupConfig,
  context: Needs<'consumers' | 'offsets'>,
  usesRoster: boolean,
): Subscription {
  const { consumers } = context
  const registered =
    consumers.registered(pull.group) ?? (usesRoster ? consumers.inherited(pull.group) : undefined)
  const isCurrent = (registered?.subscriptions.get(pull.topic)?.subVersion ?? -1) >= pull.subVersion
  const group = isCurrent
    ? registered
    : (consumers.registration.reportOf(connectionId, pull.group) ?? registered)
  if (group === undefined) {
    throw new RequestError(
      ResponseCode.SUBSCRIPTION_NOT_EXIST,
      "the consumer's group info not exist",
    )
  }
  if (group.messageModel === BROADCASTING && !config.consumeBroadcastEnable) {
    throw forbidden(
      Forbidden.BROADCASTING,
      `the consumer group[${pull.group}] can not consume by broadcast way`,
    )
  }
  const newest = group.subscriptions.get(pull.topic)
  if (newest === undefined) {
    throw new RequestError(
      ResponseCode.SUBSCRIPTION_NOT_EXIST,
      "the consumer's subscription not exist",
    )
  }
  // Java's and Go's clients drop the messages of other tags, and commit past them.
  const own = ownSubscriptionsOf(connectionId, pull, context)?.get(pull.topic)
  const isDisputed = (one: Subscription): boolean => hasRivals(context, pull.group, one)
  const mayBeOthers =
    own === undefined &&
    (isRetryTopic(pull.topic) ? group.subscriptions.values().some(isDisputed) : isDisputed(newest))
  if (newest.subVersion < pull.subVersion || mayBeOthers) {
    throw new RequestError(
      ResponseCode.SUBSCRIPTION_NOT_LATEST,
      "the consumer's subscription not latest",
    )
  }
  const subscription = own ?? newest
  const problem = subscription.filter?.problem
  if (problem !== undefined) {
    throw new RequestError(
      ResponseCode.FILTER_DATA_NOT_EXIST,
      `The broker's consumer filter data is not exist!Your expression may be wrong! ${problem}`,
    )
  }
  return subscription
}
