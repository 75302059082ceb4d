/**
 * CONSUMER_SEND_MSG_BACK (36): a consumer sends a message back for retry. It is redelivered after a
 * delay through the consumer group's retry topic, or goes to the dead-letter topic.
 */

import {
  extInt,
  extLong,
  isWriteable,
  MAX_REASON_LENGTH,
  type MessageCopy,
  MessageSysFlag,
  MessageView,
  PropertyName,
  ResponseCode,
  RocketMqVersion,
  requireExt,
  retryTopicOf,
} from '@ringledger/protocol'
import { addToCount } from '../../../shared/counts.ts'
import { afterReads } from '../../common/context/after-reads.ts'
import { failureResponse } from '../../common/context/failures.ts'
import { RequestError, type Response, SUCCESS, type Ticket } from '../../common/context/request.ts'
import { hasId } from '../../common/messages/message-id.ts'
import {
  appendFailure,
  encodeCopy,
  routeDelayed,
  tryEncodeCopy,
} from '../../common/messages/put-message.ts'
import { readKeptMessage } from '../../common/messages/read-message.ts'
import { isOfEarlierTopic } from '../../common/messages/real-queue.ts'
import { withTopic } from '../../common/messages/with-topic.ts'
import { retryCopy } from '../../common/retries/retry-copy.ts'
import {
  appendRetries,
  deadLetterTarget,
  newTopicOf,
  pullTarget,
} from '../../common/retries/retry-writer.ts'
import { StatName } from '../../common/stats/stats.ts'
import { poppedTopicOf } from '../../common/topics/pop-retry-topics.ts'
import { addOtherMissed } from '../backlog/message-accounting.ts'
import { accountedTopicOf } from '../backlog/sources.ts'
import type { ConsumingContext, Handler, Needs } from '../context.ts'

/** Delay level of the first retry; each further one waits a level longer. */
const FIRST_RETRY_LEVEL = 3
const NO_BODY = Buffer.alloc(0)

export interface SendBack {
  /** The physical offset of the message. */
  readonly offset: number
  /** The id by which the consumer knows it, if the client says. */
  readonly messageId?: string | undefined
  readonly group: string
  /** Below 0: to the dead letters; 0: by the number of attempts. */
  readonly delayLevel: number
  /** Below 0: as many as the consumer group allows. */
  readonly maxRetries: number
  /**
   * Like a POP retry, its dead letter needs no write permission. No client can take it to another
   * broker, and it would block its ordered queue.
   */
  readonly isPopped?: boolean
  /** An extension of RingLedger: why the last attempt has failed. */
  readonly failure?: string | undefined
}

export const handleSendBack: Handler = ({ ext, ticket, version }, context) => {
  const back = {
    offset: extLong(ext, 'offset'),
    messageId: ext.originMsgId,
    failure: ext.reason,
    group: requireExt(ext, 'group'),
    delayLevel: extInt(ext, 'delayLevel'),
    maxRetries: version < RocketMqVersion.V3_4_9 ? -1 : extInt(ext, 'maxReconsumeTimes', -1),
  }
  return sendBack(back, ticket, context)
}

/**
 * The caller has authorized the consumer group and the message. Returns the response, or sends it
 * to the ticket later. @throws RequestError
 */
export function sendBack(
  back: SendBack,
  ticket: Ticket,
  context: ConsumingContext,
): Response | undefined {
  const read = (): Buffer | undefined =>
    context.role.serving ? readKeptMessage(context, back.offset) : undefined
  return afterReads(context, ticket, read, (bytes) => sendBackRead(back, bytes, ticket, context))
}

/** As in RocketMQ, a consumer group without retry queues loses the messages that it sends back. */
function discard(group: string, bytes: Buffer | undefined, context: ConsumingContext): Response {
  if (bytes === undefined) return SUCCESS
  const topic = accountedTopicOf(context, new MessageView(bytes).topic, group)
  addOtherMissed(context, topic, group, { expired: 0, skipped: 1 })
  return SUCCESS
}

function sendBackRead(
  { offset, messageId, group, delayLevel: wantedLevel, maxRetries, isPopped, failure }: SendBack,
  bytes: Buffer | undefined,
  ticket: Ticket,
  context: ConsumingContext,
): Response | undefined {
  if (!context.role.serving) throw appendFailure('NOT_LEADER')
  // The message of an earlier test must not return in the next one.
  if (bytes !== undefined && offset < context.skipped.resetPosition) return SUCCESS
  const config = context.subscriptionGroups.findOrCreate(group)
  if (config === undefined) {
    throw new RequestError(
      ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST,
      `subscription group not exist, ${group}`,
    )
  }
  const { brokerPermission, brokerIP1 } = context.settings
  if (!isPopped && !isWriteable(brokerPermission)) throw forbidden(`the broker[${brokerIP1}]`)
  // A dead letter needs no retry queue.
  if (config.retryQueueNums <= 0 && wantedLevel >= 0) return discard(group, bytes, context)
  const retryTopic = context.topics.get(retryTopicOf(group))
  if (!isPopped && retryTopic !== undefined && !isWriteable(retryTopic.perm)) {
    throw forbidden(`the topic[${retryTopic.topicName}]`)
  }
  if (bytes === undefined) {
    throw new RequestError(ResponseCode.SYSTEM_ERROR, `look message by offset failed, ${offset}`)
  }
  const original = new MessageView(bytes)
  // Only a restore reuses physical offsets. The client then sends its own copy for retry.
  if (context.store.state.restorePoint !== undefined && messageId && !hasId(original, messageId)) {
    throw new RequestError(
      ResponseCode.SYSTEM_ERROR,
      `the message ${messageId} is not at offset ${offset}: this broker group was restored or ` +
        'lost power since its delivery',
    )
  }
  // Only one message of the batch failed. The client now sends that to the retry topic itself.
  if ((original.sysFlag & MessageSysFlag.INNER_BATCH) !== 0) {
    throw new RequestError(
      ResponseCode.SYSTEM_ERROR,
      `the message at offset ${offset} is an inner batch, which cannot be sent back as a ` +
        'whole',
    )
  }
  const limit = maxRetries < 0 ? config.retryMaxTimes : maxRetries
  const retries = addToCount(original.reconsumeTimes, 0)
  const dead = wantedLevel < 0 || retries >= limit
  const level = wantedLevel > 0 ? wantedLevel : addToCount(retries, FIRST_RETRY_LEVEL)
  const failedTopic = originalTopic(original, group)
  if (!dead && isOfEarlierTopic(failedTopic, offset, context)) return SUCCESS
  const queueCount = dead ? 1 : config.retryQueueNums
  const source = poppedTopicOf(failedTopic, group)
  const target = dead
    ? deadLetterTarget(group)
    : pullTarget(group, source, Math.floor(context.random() * queueCount))
  const reason = dead ? 'sentBackDead' : 'sentBack'
  const message = retryCopy(original, target, { reason, failedTopic, delayLevel: dead ? 0 : level })
  if (dead && failure) addFailure(message, failure, context)
  withTopic(newTopicOf(target, queueCount), original.totalSize, context, {
    ticket,
    // The copy has its own bytes.
    body: NO_BODY,
    source: target.source,
    onError: (error) => failureResponse(context, error),
    proceed: () => append(message, ticket, `${failedTopic}@${group}`, dead, context),
  })
  return undefined
}

/** A dead letter without room for it is stored all the same. */
function addFailure(letter: MessageCopy, failure: string, context: Needs<'storeHost'>): void {
  const text = failure
    .slice(0, MAX_REASON_LENGTH)
    .toWellFormed()
    .replace(/\p{Cc}/gu, ' ')
  letter.properties.set(PropertyName.FAILURE_REASON, text)
  if (tryEncodeCopy(context, letter) === undefined) {
    letter.properties.delete(PropertyName.FAILURE_REASON)
  }
}

/** Clients then try to send the message to another broker. */
function forbidden(place: string): RequestError {
  return new RequestError(ResponseCode.NO_PERMISSION, `${place} sending message is forbidden`)
}

function append(
  message: MessageCopy,
  ticket: Ticket,
  statKey: string,
  dead: boolean,
  context: Needs<
    | 'respond'
    | 'delayLevelsMs'
    | 'guard'
    | 'log'
    | 'port'
    | 'settings'
    | 'stats'
    | 'storeHost'
    | 'topics'
  >,
): undefined {
  routeDelayed(message, context.delayLevelsMs.length)
  appendRetries(context, message, encodeCopy(context, message), (result) => {
    if (result.ok) context.stats.add(StatName.SNDBCK_PUT_NUMS, statKey, 1)
    if (result.ok && dead) context.stats.add(StatName.DLQ_PUT_NUMS, statKey, 1)
    const response = result.ok ? SUCCESS : failureResponse(context, appendFailure(result.code))
    context.respond(ticket, response)
  })
}

/**
 * The topic in which the consumer group failed. Outside of its retry topic, RETRY_TOPIC is
 * inherited from a forwarded message, and names a topic that this consumer group may never read.
 */
function originalTopic({ topic, properties }: MessageView, group: string): string {
  return (topic === retryTopicOf(group) && properties.get(PropertyName.RETRY_TOPIC)) || topic
}
