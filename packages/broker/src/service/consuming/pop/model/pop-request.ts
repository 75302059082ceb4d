/** Parses and validates the parameters of POP_MESSAGE (200050) and NOTIFICATION (200054). */

import {
  broadcastsToReaders,
  extBool,
  extInt,
  extLong,
  groupNameProblem,
  isReadable,
  LIGHT_TOPIC_PREFIX,
  MESSAGE_MODEL,
  ResponseCode,
  requireExt,
  sqsTopicOf,
} from '@ringledger/protocol'
import { type ConsumerGroupConfig, isBatchTopic, type TopicConfig } from '@ringledger/store/state'
import { type BrokerRequest, invalid, RequestError } from '../../../common/context/request.ts'
import { appendFailure } from '../../../common/messages/put-message.ts'
import type { Needs } from '../../context.ts'
import type { PopClient } from '../../groups/members/pop-consumers.ts'
import type { Subscription } from '../../groups/members/subscription.ts'
import { namedSubscription, topicMissing } from '../../pull/pull-request.ts'
import { MAX_MESSAGES_PER_POP } from './checkpoint.ts'

/** No client waits longer. */
const MAX_POLL_MS = 120_000
/** A century. Keeps the numbers in a receipt safe integers. */
const MAX_CLIENT_AHEAD_MS = 100 * 365 * 24 * 3_600_000
/** Twelve hours are the most that RocketMQ's clients ask for. */
export const MAX_INVISIBLE_MS: number = 3 * 24 * 3_600_000
const FROM_FIRST = 0
/** The broker keeps such ids for thousands of queues. RocketMQ's clients use 36 characters. */
const MAX_ID_LENGTH = 255
/** In RocketMQ `enablePropertyFilter` applies only to pulls. */
const WITH_FILTERS = { settings: { enablePropertyFilter: true } }

export interface PopRequest {
  readonly group: string
  readonly topic: TopicConfig
  /** -1: any queue. */
  readonly queueId: number
  readonly maxMessages: number
  /** Default: `maxTransferBytesOnMessageInMemory`. */
  readonly maxBytes?: number
  readonly invisibleMs: number
  /** How far the client's clock is ahead. Changes only the invisible time in the response. */
  readonly clientAheadMs?: number | undefined
  /** Monotonic time until which it may wait for messages. */
  readonly deadlineMs: number
  readonly subscription: Subscription
  /** A new consumer group starts at a queue's first message instead of its newest. */
  readonly fromFirst: boolean
  readonly isOrdered: boolean
  /** The client reuses this id when it retries after a lost response. */
  readonly attemptId: string | undefined
  /** The client id of a gRPC push consumer, which holds the messages of many pops at once. */
  readonly pushConsumer?: string | undefined
  /** The push consumer runs all its messages at once, so none of them waits in the client. */
  readonly startsAll?: boolean | undefined
  /** The client continues with its batch after a failure, so a batch must not repeat a key. */
  readonly needsDistinctKeys?: boolean | undefined
  /** Ordered only: its response has the bodies decompressed, which limits their number. */
  readonly needsPlainBodies?: boolean | undefined
  /** The consumer continues without the responses to its acknowledgements of unordered messages. */
  readonly acksMayWait?: boolean | undefined
  /** The consumer group is an SQS queue of the topic. */
  readonly isOfQueue?: boolean | undefined
}

/** The protocol-independent parameters of a long poll. */
export interface PollParameters {
  readonly group: string
  readonly topic: string
  /** -1: any queue. */
  readonly queueId: number
  readonly waitMs: number
  readonly expression: string | undefined
  readonly expressionType: string | undefined
  readonly client: PopClient
  /** In a broadcasting consumer group: the name under which this client has its offsets. */
  readonly reader?: string | undefined
  /** The request fails unless the consumer group is an SQS queue of the topic. */
  readonly requiresQueue?: boolean | undefined
}

export interface PopParameters
  extends PollParameters,
    Pick<
      PopRequest,
      | 'maxMessages'
      | 'invisibleMs'
      | 'clientAheadMs'
      | 'fromFirst'
      | 'isOrdered'
      | 'attemptId'
      | 'pushConsumer'
      | 'startsAll'
      | 'needsDistinctKeys'
      | 'needsPlainBodies'
      | 'acksMayWait'
    > {}

export function readPop(
  request: BrokerRequest,
  context: Needs<'clock' | 'settings'>,
): PopParameters {
  const { ext } = request
  return {
    maxMessages: checkMaxMessages(extInt(ext, 'maxMsgNums'), context),
    invisibleMs: checkInvisibleTime(extLong(ext, 'invisibleTime')),
    clientAheadMs: clientAheadMsOf(extLong(ext, 'bornTime', 0), context),
    ...readPoll(request),
    fromFirst: extInt(ext, 'initMode', FROM_FIRST) === FROM_FIRST,
    isOrdered: extBool(ext, 'order', false),
    attemptId: checkId('attemptId', ext.attemptId),
  }
}

/** Validates a client id or an attempt id. */
export function checkId<Id extends string | undefined>(field: string, id: Id): Id {
  if (id === undefined || id.length <= MAX_ID_LENGTH) return id
  throw invalid(`${field} has ${id.length} characters, the limit is ${MAX_ID_LENGTH}`)
}

export function checkMaxMessages(wanted: number, { settings }: Needs<'settings'>): number {
  if (wanted <= MAX_MESSAGES_PER_POP) return Math.max(1, wanted)
  throw invalid(`the broker[${settings.brokerIP1}] pop message's num is greater than 32`)
}

/** A `leastMs` of 0 allows immediate redelivery. */
export function checkInvisibleTime(invisibleMs: number, leastMs: 0 | 1 = 1): number {
  if (invisibleMs >= leastMs && invisibleMs <= MAX_INVISIBLE_MS) return invisibleMs
  throw invalid(`invisibleTime is ${invisibleMs} ms, but must be between ${leastMs} ms and 3 days`)
}

/** The fields of requests that wait for messages: pops and notifications. */
export function readPoll(request: BrokerRequest): PollParameters {
  const { ext, ticket, language, version } = request
  return {
    group: requireExt(ext, 'consumerGroup'),
    topic: requireExt(ext, 'topic'),
    queueId: extInt(ext, 'queueId', -1),
    waitMs: waitOf(request),
    expression: ext.exp,
    expressionType: ext.expType,
    client: { connectionId: ticket.connectionId, clientId: ext.clientId ?? '', language, version },
  }
}

/** Creates the consumer group if it is new. @throws RequestError */
export function checkPoll(
  poll: PollParameters,
  context: Needs<'clock' | 'consumers' | 'role' | 'settings' | 'subscriptionGroups' | 'topics'>,
): Pick<PopRequest, 'group' | 'topic' | 'queueId' | 'deadlineMs' | 'subscription' | 'isOfQueue'> {
  const { group, topic: topicName, queueId, waitMs, expression, expressionType, client } = poll
  if (!context.role.serving) throw appendFailure('NOT_LEADER')
  if (poll.requiresQueue) requireQueue(group, topicName, context)
  const topic = checkTopic(topicName, queueId, context)
  const config = checkGroup(group, context)
  if (broadcastsToReaders(config) && poll.reader === undefined) {
    throw new RequestError(
      ResponseCode.NO_PERMISSION,
      `the consumer group ${group} has ${MESSAGE_MODEL}=broadcasting, and a pop does not tell its client: connect gRPC clients to the brokers instead of a proxy, and let remoting clients pull`,
    )
  }
  const subscription = namedSubscription(
    {
      topic: topicName,
      subscriptionText: expression === '' ? undefined : expression,
      subVersion: 0,
      expressionType,
    },
    WITH_FILTERS,
  )
  const nowMs = context.clock.monotonicMs()
  context.consumers.notePopClient(client, group, subscription, nowMs)
  // Those that pop without heartbeats have replaced the broadcasting consumers.
  if (config.isBroadcasting && context.consumers.registered(group) === undefined) {
    context.consumers.history.noteModel(group, false)
    context.subscriptionGroups.storeModel(group, false)
  }
  const isOfQueue = sqsTopicOf(config) === topicName
  const deadlineMs = nowMs + waitMs
  return { group: poll.reader ?? group, topic, queueId, subscription, deadlineMs, isOfQueue }
}

/** A poll must neither create a deleted queue again, nor outlive it. @throws RequestError */
export function requireQueue(
  group: string,
  topic: string,
  { subscriptionGroups }: Needs<'subscriptionGroups'>,
): void {
  if (sqsTopicOf(subscriptionGroups.get(group)) === topic) return
  const remark = `there is no SQS queue ${group} for the topic ${topic}`
  throw new RequestError(ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, remark)
}

/** How long the request may wait from now on. Its `bornTime`, from another clock, is ignored. */
export function waitOf({ ext }: BrokerRequest): number {
  return Math.max(0, Math.min(extLong(ext, 'pollTime', 0), MAX_POLL_MS))
}

/**
 * Java's consumer silently drops messages once its own clock has passed `popTime + invisibleTime`.
 * The response therefore adds the lead of that clock to the invisible time that it reports.
 */
export function clientAheadMsOf(bornTimeMs: number, { clock }: Needs<'clock'>): number {
  const aheadMs = bornTimeMs - clock.wallMs()
  return Math.max(0, Math.min(aheadMs, MAX_CLIENT_AHEAD_MS))
}

export function checkTopic(
  name: string,
  queueId: number,
  context: Needs<'settings' | 'topics'>,
): TopicConfig {
  const { settings, topics } = context
  const topic = topics.get(name)
  if (topic === undefined) throw topicMissing(name)
  if (!isReadable(settings.brokerPermission) || !isReadable(topic.perm)) {
    throw new RequestError(
      ResponseCode.NO_PERMISSION,
      `the topic[${name}] pop message is forbidden`,
    )
  }
  if (queueId >= topic.readQueueNums) {
    throw invalid(
      `queueId[${queueId}] is illegal, topic:[${name}] topicConfig.readQueueNums:[${topic.readQueueNums}]`,
    )
  }
  if (isBatchTopic(topic)) {
    throw new RequestError(
      ResponseCode.SYSTEM_ERROR,
      `the topic[${name}] has batch queues (queue.type=BatchCQ), which can be pulled but not popped`,
    )
  }
  return topic
}

export function checkGroup(
  name: string,
  context: Needs<'subscriptionGroups'>,
): ConsumerGroupConfig {
  const group = context.subscriptionGroups.findOrCreate(name)
  if (group === undefined) {
    throw new RequestError(
      ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST,
      `subscription group [${name}] does not exist`,
    )
  }
  // Only these names are not validated at a creation, and redelivery needs a topic named after it.
  const problem = name.startsWith(LIGHT_TOPIC_PREFIX) ? groupNameProblem(name) : undefined
  if (problem !== undefined) {
    throw invalid(`${name} cannot pop: ${problem}`)
  }
  if (!group.consumeEnable) {
    throw new RequestError(ResponseCode.NO_PERMISSION, `subscription group no permission, ${name}`)
  }
  return group
}
