/**
 * The slow path of sends (10, 310, 320), on the broker thread: unknown topics, retry topics,
 * delays, batches and unusual headers. The order of the checks determines the error code that a
 * client gets.
 */
import {
  countBatchElements,
  groupOfRetryOrDlqTopic,
  isDlqTopic,
  isForbiddenToSend,
  isRetryTopic,
  isWriteable,
  MessageSysFlag,
  PropertyName,
  parseProperties,
  ResponseCode,
  RocketMqVersion,
  SystemTopic,
  topicNameProblem,
  transactionType,
} from '@ringledger/protocol'
import {
  isDeduplicated,
  isPaused,
  isSharedStatic,
  ownQueuesOf,
  queueCountOf,
  type TopicConfig,
} from '@ringledger/store/state'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import type { RequestOrigin } from '../../common/context/authorize.ts'
import { failureResponse, topicText } from '../../common/context/failures.ts'
import {
  type BrokerRequest,
  invalid,
  RequestError,
  type Response,
  type Ticket,
} from '../../common/context/request.ts'
import type { OutgoingMessage } from '../../common/messages/put-message.ts'
import {
  appendFailure,
  appendMessage,
  delayLevelOf,
  encodeOutgoing,
  illegal,
  routeDelayed,
} from '../../common/messages/put-message.ts'
import { sendResponse } from '../../common/messages/send-response.ts'
import { withTopic } from '../../common/messages/with-topic.ts'
import type { SendCharge } from '../../common/quotas/quotas.ts'
import { deadLetterTarget, newTopicOf } from '../../common/retries/retry-writer.ts'
import { StatName } from '../../common/stats/stats.ts'
import { isLightTopic } from '../../common/topics/light-topics.ts'
import { isTopicReady } from '../../common/topics/retry-history.ts'
import type { Handler, Needs, ProducingContext } from '../context.ts'
import { cancelTimer } from '../timers/recall.ts'
import {
  dropTimerProperties,
  isTimerCancellation,
  isTimerMessage,
  recallHandleOf,
  routeTimer,
} from '../timers/timer-message.ts'
import { toHalfMessage } from '../transactions/half-message.ts'
import { withoutInherited } from './inherited-properties.ts'
import { nameLiteQueue } from './lite-sends.ts'
import { authorizeProperties } from './named-resources.ts'
import { queueOfPriority } from './priority.ts'
import { sendBatch } from './send-batch.ts'
import { sendDeduplicated } from './send-deduplicated.ts'
import { type PendingSend, readSendRequest, type SendRequest } from './send-request.ts'
import { type StoredSend, storedResponse } from './stored-send.ts'

type Receiver = Pick<PendingSend, 'ticket' | 'onStored' | 'append'>

const MULTI_TAGS = MessageSysFlag.MULTI_TAGS
const PREPARED = MessageSysFlag.TRANSACTION_PREPARED_TYPE

export const handleSend: Handler = (request, context) => {
  try {
    const { ticket, version, body } = request
    const send = readSendRequest(request)
    context.quotas.checkSend(send.topic, request)
    const properties = parseProperties(send.properties)
    noteRequester(request, properties, context)
    const onStored = (stored: StoredSend): void => {
      context.respond(ticket, storedResponse(context, stored))
    }
    const pending = withoutInherited({ send, ticket, version, body, properties, onStored })
    sendMessage(pending, request, context)
    return undefined
  } catch (error) {
    return sendResponse(context, failureResponse(context, error))
  }
}

/** The reply to a request must find its sender. The fast path leaves requests to this thread. */
function noteRequester(
  { ticket: { connectionId }, isForwarded, caller }: BrokerRequest,
  properties: ReadonlyMap<string, string>,
  { calls, clock, producers }: Needs<'calls' | 'clock' | 'producers'>,
): void {
  const clientId = properties.get(PropertyName.REPLY_TO_CLIENT)
  if (clientId === undefined || isForwarded || calls.speaksGrpc(connectionId)) return
  // A consumer that sends a received request on is not its requester.
  if (properties.has(PropertyName.CLUSTER)) return
  producers.noteRequester(connectionId, clientId, caller, clock.monotonicMs())
}

/**
 * Stores a message of any protocol. The caller has authorized its topic, and checked the quotas.
 * @throws RequestError
 */
export function sendMessage(
  unpaid: PendingSend,
  origin: RequestOrigin,
  context: ProducingContext,
): undefined {
  const { send } = unpaid
  if (!context.role.serving) throw appendFailure('NOT_LEADER')
  checkTopic(send.topic, context)
  authorizeProperties(origin, unpaid, context)
  checkKind(unpaid, context)
  const { body } = unpaid
  // It is rejected below. Even a brief charge of that size would make the fast path reject others.
  if (body.length > context.settings.maxMessageSize) return sendToTopic(unpaid, context)
  const messages = send.batch ? Math.max(1, countBatchElements(body, 0, body.length)) : 1
  const charge = context.quotas.chargeSend(send.topic, origin, messages, body.length)
  try {
    return sendToTopic(charged(unpaid, charge, context), context)
  } catch (error) {
    charge.refund?.()
    throw error
  }
}

function sendToTopic(pending: PendingSend, context: ProducingContext): undefined {
  const { send } = pending
  const config = context.topics.get(send.topic)
  if (config !== undefined) {
    const source = retrySourceOf(pending)
    const isReady = source === undefined || isTopicReady(context, config, source)
    return isReady ? sendTo(config, pending, context) : sendAfterCreation(config, pending, context)
  }
  const created = context.topics.fromDefaultTopic(
    send.topic,
    send.defaultTopic,
    send.defaultTopicQueueNums,
  )
  if (created === undefined) {
    throw new RequestError(
      ResponseCode.TOPIC_NOT_EXIST,
      `topic[${send.topic}] not exist, apply first please!`,
    )
  }
  return sendAfterCreation(created, pending, context)
}

/** Above a quota, the message is stored as usual, but the response waits. A failure is refunded. */
function charged(
  pending: PendingSend,
  { dueMs, addUsage, refund }: SendCharge,
  { quotas, respond }: Needs<'quotas' | 'respond'>,
): PendingSend {
  const { ticket, onStored: succeed } = pending
  // The ticket has a copy of the request.
  const keptBytes = pending.body.length
  const onStored = (stored: StoredSend): void => {
    addUsage()
    if (dueMs === 0) succeed(stored)
    else quotas.respondAt(dueMs, keptBytes, () => succeed(stored))
  }
  if (refund === undefined) return { ...pending, onStored }
  const onResponse = (failure: Response): void => {
    refund()
    respond(ticket, failure)
  }
  return { ...pending, onStored, ticket: { ...ticket, onResponse } }
}

/** @throws RequestError when clients may not send to this topic. */
export function checkTopic(
  topic: string,
  context: Needs<'lightQueues' | 'settings' | 'topics'>,
): void {
  const config = context.topics.get(topic)
  if (config?.order && !isWriteable(context.settings.brokerPermission)) {
    throw new RequestError(
      ResponseCode.NO_PERMISSION,
      `the broker[${context.settings.brokerIP1}] sending message is forbidden`,
    )
  }
  const problem = topicNameProblem(topic)
  if (problem !== undefined) throw invalid(problem)
  if (config === undefined && isLightTopic(topic) && context.lightQueues.isOn) {
    throw new RequestError(
      ResponseCode.NO_PERMISSION,
      `Sending message to topic[${topic}] is forbidden: it is a light queue, which only ` +
        'references messages of other topics that name it in ' +
        `${PropertyName.INNER_MULTI_DISPATCH}.`,
    )
  }
  if (isForbiddenToSend(topic)) {
    throw new RequestError(
      ResponseCode.NO_PERMISSION,
      `Sending message to topic[${topic}] is forbidden.`,
    )
  }
}

/** Rejects kinds of messages that this broker does not store. */
function checkKind(pending: PendingSend, context: Needs<'settings'>): void {
  const { send, properties } = pending
  if (isHalf(pending)) checkHalf(pending, context)
  else if ((transactionType(send.sysFlag) & ~PREPARED) !== 0) {
    throw new RequestError(
      ResponseCode.NO_PERMISSION,
      'a send cannot carry the commit or rollback flag of a transaction',
    )
  }
  // RocketMQ's broker makes inner batches out of clients' batches; no client sends one.
  const isInner = (send.sysFlag & MessageSysFlag.INNER_BATCH) !== 0
  if (isInner || properties.has(PropertyName.INNER_NUM)) {
    throw new RequestError(
      ResponseCode.MESSAGE_ILLEGAL,
      'the message is illegal, inner batches cannot be sent',
    )
  }
  // The delay level takes precedence, as in RocketMQ.
  if (delayLevelOf(properties) > 0) dropTimerProperties(properties)
  else if (send.batch && isTimerMessage(properties)) {
    throw new RequestError(
      ResponseCode.MESSAGE_ILLEGAL,
      'the message is illegal, a batch cannot have a delivery time',
    )
  }
}

/**
 * Whether this is a half message. RocketMQ's clients before 4.6.1 leave the transaction property in
 * a message that a consumer sends back.
 */
function isHalf({ send, properties }: PendingSend): boolean {
  const isPrepared =
    properties.get(PropertyName.TRANSACTION_PREPARED)?.toLowerCase() === 'true' ||
    transactionType(send.sysFlag) === PREPARED
  return isPrepared && !(send.reconsumeTimes > 0 && delayLevelOf(properties) > 0)
}

function checkHalf({ send }: PendingSend, context: Needs<'settings'>): void {
  const { rejectTransactionMessage, brokerIP1 } = context.settings
  if (rejectTransactionMessage) {
    throw new RequestError(
      ResponseCode.NO_PERMISSION,
      `the broker[${brokerIP1}] sending transaction message is forbidden`,
    )
  }
  if (send.batch) {
    throw new RequestError(
      ResponseCode.MESSAGE_ILLEGAL,
      'the message is illegal, a batch cannot be a transaction',
    )
  }
}

/** A consumer whose send-back has failed sends the retry itself, and names its topic. */
function retrySourceOf({ send, properties }: PendingSend): string | undefined {
  return isRetryTopic(send.topic) ? properties.get(PropertyName.RETRY_TOPIC) : undefined
}

/** Keeps a copy of the message, and resumes the send when the topic's record is applied. */
function sendAfterCreation(
  config: TopicConfig,
  pending: PendingSend,
  context: ProducingContext,
): undefined {
  let keptBytes = pending.body.length
  for (const [name, value] of pending.properties) keptBytes += name.length + value.length
  withTopic(config, keptBytes, context, {
    ticket: pending.ticket,
    onError: (error) => sendResponse(context, failureResponse(context, error)),
    body: pending.body,
    source: retrySourceOf(pending),
    proceed: (created, body) => sendTo(created, { ...pending, body }, context),
  })
}

function sendTo(config: TopicConfig, pending: PendingSend, context: ProducingContext): undefined {
  // A transaction is deduplicated at its commit, when its message enters the topic.
  const hasKey = isDeduplicated(config) || pending.deduplicationId !== undefined
  if (!hasKey || isHalf(pending)) return store(config, pending, context)
  return sendDeduplicated(config, pending, context, store)
}

function store(config: TopicConfig, pending: PendingSend, context: ProducingContext): undefined {
  const { send, ticket, onStored } = pending
  // A send that has waited brings the configuration from before.
  if (isPaused(context.topics.get(config.topicName))) throw pausedTopic(config.topicName, context)
  const receiver = { ticket, onStored, append: pending.append }
  const wantedQueueId = queueIdOf(config, send, ticket, context)
  nameLiteQueue(config, send.batch, pending.properties, context)
  if (send.batch) return sendBatch(config, wantedQueueId, pending, context)
  const queueId = queueOfPriority(config, pending.properties) ?? wantedQueueId
  if (queueId !== wantedQueueId && isSharedStatic(config)) staticQueueId(config, queueId, context)
  const message: OutgoingMessage = {
    topic: config.topicName,
    queueId,
    body: pending.body,
    properties: pending.properties,
    flag: send.flag,
    sysFlag: (send.sysFlag & ~PREPARED) | (config.topicFilterType === 'MULTI_TAG' ? MULTI_TAGS : 0),
    bornTimestampMs: send.bornTimestampMs,
    bornHost: context.connections.hostOf(ticket.connectionId),
    reconsumeTimes: send.reconsumeTimes,
  }
  stampProperties(message.properties, context)
  // It marks POP retries, which only the broker writes.
  if (isRetryTopic(config.topicName)) message.properties.delete(PropertyName.FIRST_POP_TIME)
  if (isHalf(pending)) {
    context.lightQueues.checkHalf(message)
    return append(toHalfMessage(message, send.producerGroup), queueId, receiver, context)
  }
  const deadLetter = isRetryTopic(config.topicName)
    ? deadLetterOf(config.topicName, pending, context)
    : undefined
  if (deadLetter === undefined) return append(message, queueId, receiver, context)
  message.properties.delete(PropertyName.DELAY)
  // They describe an earlier dead letter, which a consumer has forwarded.
  message.properties.delete(PropertyName.DLQ_ORIGIN_TOPIC)
  message.properties.delete(PropertyName.DLQ_ORIGIN_MESSAGE_ID)
  message.properties.delete(PropertyName.CONSUMED_BY)
  // The light queues have the original, and the consumer may have no permission to write to them.
  message.properties.delete(PropertyName.INNER_MULTI_DISPATCH)
  const counting = { ticket, onStored: countingDeadLetter(config.topicName, pending, context) }
  message.topic = deadLetter.topicName
  message.queueId = 0
  withTopic(deadLetter, message.body.length, context, {
    ticket,
    onError: (error) => sendResponse(context, failureResponse(context, error)),
    body: message.body,
    proceed: (_, body) => append({ ...message, body }, queueId, counting, context),
  })
  return undefined
}

function countingDeadLetter(
  retryTopic: string,
  { properties, onStored }: PendingSend,
  { stats, topics }: Needs<'stats' | 'topics'>,
): PendingSend['onStored'] {
  const source = properties.get(PropertyName.RETRY_TOPIC) ?? ''
  const topic = topics.get(source) === undefined ? retryTopic : source
  return (stored) => {
    stats.add(StatName.DLQ_PUT_NUMS, `${topic}@${groupOfRetryOrDlqTopic(retryTopic)}`, 1)
    onStored(stored)
  }
}

function pausedTopic(topic: string, { settings }: Needs<'settings'>): RequestError {
  return new RequestError(
    ResponseCode.SERVICE_NOT_AVAILABLE,
    `sends to the topic ${topic} are paused on ${settings.brokerName} while its keys move to other ` +
      'queues: retry later. If mqadmin spread or drain was interrupted, repeat it with --ordered',
  )
}

/** @throws RequestError when the topic does not have the queue that the client wants. */
export function queueIdOf(
  config: TopicConfig,
  send: Pick<SendRequest, 'queueId'>,
  ticket: Ticket,
  context: Needs<'connections' | 'random'>,
): number {
  if (isSharedStatic(config)) return staticQueueId(config, send.queueId, context)
  const queues = queueCountOf(config)
  if (send.queueId >= queues) {
    const producer = context.connections.addressOf(ticket.connectionId)
    throw invalid(
      `request queueId[${send.queueId}] is illegal, ${topicText(config)} Producer: ${producer}`,
    )
  }
  if (send.queueId >= 0) return send.queueId
  return Math.floor(context.random() * Math.max(1, config.writeQueueNums))
}

/** Consumers would never look here for another broker group's queue. @throws RequestError */
function staticQueueId(config: TopicConfig, wanted: number, { random }: Needs<'random'>): number {
  const own = ownQueuesOf(config)
  const queueId = wanted < 0 ? own[Math.floor(random() * own.length)] : wanted
  if (queueId !== undefined && own.includes(queueId)) return queueId
  throw new RequestError(
    ResponseCode.NOT_LEADER_FOR_QUEUE,
    `another broker group holds ${wanted < 0 ? 'all queues' : `queue ${wanted}`} of the static ` +
      `topic ${config.topicName}. Only Java remoting clients from 5.0 on follow its mapping`,
  )
}

/** The properties that the broker sets in every message. */
function stampProperties(
  properties: Map<string, string>,
  context: Needs<'clock' | 'settings' | 'uniqueIds'>,
): void {
  const { regionId, traceOn, brokerClusterName } = context.settings
  properties.delete(PropertyName.POP_CK)
  properties.delete(PropertyName.INNER_MULTI_QUEUE_OFFSET)
  if (!properties.has(PropertyName.UNIQ_KEY)) {
    properties.set(PropertyName.UNIQ_KEY, context.uniqueIds.next(context.clock.wallMs()))
  }
  properties.set(PropertyName.MSG_REGION, regionId)
  properties.set(PropertyName.TRACE_ON, String(traceOn))
  properties.set(PropertyName.CLUSTER, brokerClusterName)
}

/**
 * `queueId`: the one reported to the producer, even if the message first waits in another topic.
 */
function append(
  message: OutgoingMessage,
  queueId: number,
  receiver: Receiver,
  context: ProducingContext,
): undefined {
  const newLightQueues = context.lightQueues.newNames(message)
  try {
    return routeAndAppend(message, queueId, newLightQueues, receiver, context)
  } catch (error) {
    context.lightQueues.release(newLightQueues)
    throw error
  }
}

function routeAndAppend(
  message: OutgoingMessage,
  queueId: number,
  newLightQueues: readonly string[],
  { ticket, onStored, append: appendJointly }: Receiver,
  context: ProducingContext,
): undefined {
  const uniqueKey = message.properties.get(PropertyName.UNIQ_KEY)
  // Orderly consumers, and those whose send-back has failed, send their retries themselves.
  const kind = isRetryTopic(message.topic) || isDlqTopic(message.topic) ? 'copy' : 'message'
  context.lightQueues.check(message)
  routeDelayed(message, context.delayLevelsMs.length)
  routeTimer(message, context)
  const places = context.lightQueues.place(message)
  const recallHandle = recallHandleOf(message, context)
  const bytes = encodeOutgoing(context, message, context.lightQueues.laterBytes(message))
  const onDone = (result: AppendResult): void => {
    places?.settle(result.ok)
    if (!result.ok) context.lightQueues.release(newLightQueues)
    try {
      if (!result.ok) throw appendFailure(result.code, context.retention.fullDiskAdvice)
      const { queueOffset, physicalOffset } = result
      onStored({ queueId, queueOffset, physicalOffsets: [physicalOffset], uniqueKey, recallHandle })
    } catch (error) {
      context.respond(ticket, sendResponse(context, failureResponse(context, error)))
    }
  }
  const isRecall = message.topic === SystemTopic.TIMER && isTimerCancellation(message.properties)
  if (appendJointly !== undefined) {
    // These rely on their place among all appends.
    if (isRecall || places) throw illegal('with a deduplication id, it must be sent alone')
    const slot = context.topics.slotOf(message.topic, message.queueId)
    if (slot < 0) throw appendFailure('CLOSED')
    appendJointly(slot, bytes, onDone)
  } else if (isRecall) cancelTimer(context, message, ticket.connectionId, onDone)
  else appendMessage(context, message.topic, message.queueId, bytes, onDone, kind)
  places?.take()
}

/** The dead-letter topic, if the message may not go to its retry topic any more. */
function deadLetterOf(
  retryTopic: string,
  { send, version }: PendingSend,
  context: Needs<'clock' | 'locks' | 'subscriptionGroups'>,
): TopicConfig | undefined {
  const group = groupOfRetryOrDlqTopic(retryTopic) ?? ''
  const config = context.subscriptionGroups.findOrCreate(group)
  if (config === undefined) {
    throw new RequestError(
      ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST,
      `subscription group not exist, ${group}`,
    )
  }
  // The field has this meaning since RocketMQ 3.4.9.
  const wanted = version >= RocketMqVersion.V3_4_9 ? (send.maxReconsumeTimes ?? -1) : -1
  const limit = wanted < 0 ? config.retryMaxTimes : wanted
  const consumesInOrder = context.locks.anyHeld(group, context.clock.monotonicMs())
  const isDead = send.reconsumeTimes > limit || consumesInOrder
  return isDead ? newTopicOf(deadLetterTarget(group)) : undefined
}
