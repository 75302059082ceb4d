/**
 * Parses and validates ACK_MESSAGE (200051), BATCH_ACK_MESSAGE (200151) and
 * CHANGE_MESSAGE_INVISIBLETIME (200053).
 */

import { LedgerError, pushAll } from '@ringledger/base'
import {
  extBool,
  extInt,
  extLong,
  isRetryTopic,
  type JsonObject,
  numberMember,
  objectsMember,
  ResponseCode,
  requireExt,
  textMember,
} from '@ringledger/protocol'
import type { ConsumerGroupConfig } from '@ringledger/store/state'
import {
  type BrokerRequest,
  bodyObject,
  invalid,
  RequestError,
} from '../../../common/context/request.ts'
import { isLightTopic } from '../../../common/topics/light-topics.ts'
import { boundTopicOf, isLiteName, liteQueueOf } from '../../../common/topics/lite-names.ts'
import type { Needs } from '../../context.ts'
import { topicMissing } from '../../pull/pull-request.ts'
import { checkInvisibleTime } from './pop-request.ts'
import {
  markedTopic,
  ORDERED_QUEUE_ID,
  popRetryTopicsOf,
  type Receipt,
  readReceipt,
} from './receipt.ts'

const MAX_ACKS_PER_BATCH = 10_000
/** Other requests wait while these are looked up. */
const MAX_MESSAGES_PER_BATCH = 32_768
/** A pop scans at most 801 offsets of a queue. */
const MAX_BIT_SET_BYTES = 128

/** A message and its receipt. */
export interface PoppedMessage {
  readonly topic: string
  readonly group: string
  readonly queueId: number
  readonly offset: number
  readonly receipt: Receipt
}

export interface TimeChange {
  readonly invisibleMs: number
  /** The client postpones the message without having tried to consume it. */
  readonly isSuspended: boolean
  /** An extension of RingLedger: the change is no request for more time, but for a retry. */
  readonly hasFailed?: boolean | undefined
  /**
   * Only for renewals that the broker makes on a consumer's behalf: the invisible time that they
   * set. A message whose time the consumer has changed since is not renewed.
   */
  readonly renewedMs?: number | undefined
  /** The thread that makes such a renewal. */
  readonly renewer?: string | undefined
  /** Its consumer, if that is known to have the message and keeps it. */
  readonly holder?: string | undefined
  /** The renewer has lost its consumer. Unless another renewal follows, the time ends this soon. */
  readonly adoptWithinMs?: number | undefined
}

export function readPopped({ ext }: BrokerRequest): PoppedMessage {
  const topic = requireExt(ext, 'topic')
  const group = requireExt(ext, 'consumerGroup')
  // Clients from before the V2 names do not know their mark, and name the original topic.
  const isUnresolved = !isRetryTopic(topic) && ext.extraInfo?.split(' ')[4] === '2'
  return {
    topic: isUnresolved ? popRetryTopicsOf(topic, group)[1] : topic,
    group,
    queueId: extInt(ext, 'queueId'),
    offset: extLong(ext, 'offset'),
    receipt: readReceipt(requireExt(ext, 'extraInfo')),
  }
}

/** @throws RequestError when there is no such queue or offset */
export function checkPopped(
  message: PoppedMessage,
  context: Needs<'store' | 'topics'>,
): PoppedMessage {
  const { topic, queueId, offset } = message
  const config = context.topics.get(topic)
  if (config === undefined) throw topicMissing(topic)
  if (queueId < 0 || queueId >= config.readQueueNums) {
    throw new RequestError(
      ResponseCode.MESSAGE_ILLEGAL,
      `queueId[${queueId}] is illegal, topic:[${topic}] topicConfig.readQueueNums:[${config.readQueueNums}]`,
    )
  }
  const { queues } = context.store
  // A message that expired after it was popped can still be acknowledged.
  const [min, max] = [queues.keptMinOffset(topic, queueId), queues.maxOffset(topic, queueId)]
  if (offset < min || offset > max) {
    throw new RequestError(
      ResponseCode.NO_MESSAGE,
      `offset is illegal, key:${topic}@${queueId}, commit:${offset}, store:${min}~${max}`,
    )
  }
  return message
}

/**
 * Parses the body of a batch acknowledgement. RocketMQ has a short and a long name for each field.
 */
export function readBatch(request: BrokerRequest): PoppedMessage[] {
  const acks = objectsMember(bodyObject(request), 'acks', MAX_ACKS_PER_BATCH)
  if (acks.length === 0) throw new RequestError(ResponseCode.NO_MESSAGE, 'the batch is empty')
  const messages: PoppedMessage[] = []
  for (const ack of acks) {
    pushAll(messages, readBatchElement(ack))
    if (messages.length <= MAX_MESSAGES_PER_BATCH) continue
    throw invalid(
      `the batch has more than ${MAX_MESSAGES_PER_BATCH} messages: split it into several requests`,
    )
  }
  return messages
}

function readBatchElement(ack: JsonObject): PoppedMessage[] {
  const group = textMember(ack, 'c')
  const mark = textMember(ack, 'r')
  const topic = markedTopic(textMember(ack, 't'), group, mark)
  if (topic === undefined)
    throw new LedgerError('BAD_REQUEST', `"${mark}" is not a valid retry topic mark`)
  const receipt = {
    startOffset: numberOf(ack, 'so'),
    popTimeMs: numberOf(ack, 'pt'),
    invisibleMs: numberOf(ack, 'it'),
    reviveQueueId: numberOf(ack, 'rq'),
  }
  const queueId = numberOf(ack, 'q')
  const bits = Buffer.from(textMember(ack, 'b'), 'base64')
  return setBits(bits).map((at) => {
    return { topic, group, queueId, offset: receipt.startOffset + at, receipt }
  })
}

function numberOf(ack: JsonObject, name: string): number {
  const value = numberMember(ack, name, -1)
  if (!Number.isSafeInteger(value) || value < 0) {
    throw new LedgerError('BAD_REQUEST', `"${name}" must be a non-negative integer`)
  }
  return value
}

/** Java's BitSet, with the lowest bit first. */
function setBits(bytes: Buffer): number[] {
  const set: number[] = []
  if (bytes.length > MAX_BIT_SET_BYTES) {
    throw new LedgerError(
      'BAD_REQUEST',
      `"b" has ${bytes.length} bytes, the limit is ${MAX_BIT_SET_BYTES}`,
    )
  }
  for (let at = 0; at < bytes.length; at++) {
    for (let rest = bytes[at] as number, bit = at * 8; rest !== 0; rest >>= 1, bit++) {
      if (rest & 1) set.push(bit)
    }
  }
  return set
}

export function readTimeChange({ ext }: BrokerRequest): TimeChange {
  const invisibleMs = checkInvisibleTime(extLong(ext, 'invisibleTime'), 0)
  const hasFailed = extBool(ext, 'failed', false)
  return { invisibleMs, isSuspended: extBool(ext, 'suspend', false), hasFailed }
}

/**
 * Maps the message to the queue of a lite topic under its parent topic.
 * @throws RequestError
 */
export function inLiteTopic(
  { topic: parent, group, queueId, offset, receipt }: PoppedMessage,
  liteTopic: string,
  context: Needs<'store' | 'subscriptionGroups'>,
): PoppedMessage {
  checkLiteConsumerGroup(group, parent, context)
  const topic = isLiteName(liteTopic) ? liteQueueOf(parent, liteTopic) : ''
  const max = context.store.queues.maxOffset(topic, 0)
  if (!isLightTopic(topic) || offset < 0 || offset >= max) {
    throw new RequestError(
      ResponseCode.NO_MESSAGE,
      `the lite topic ${liteTopic} of ${parent} has no message at offset ${offset}`,
    )
  }
  if (queueId !== 0 || receipt.reviveQueueId !== ORDERED_QUEUE_ID) {
    throw invalid(`the receipt does not belong to a lite topic message`)
  }
  return { topic, group, queueId: 0, offset, receipt }
}

/** Only a pop needs `consumeEnable`: a subscription goes to all broker groups of the parent. */
export function checkLiteConsumerGroup(
  name: string,
  parent: string,
  { subscriptionGroups }: Needs<'subscriptionGroups'>,
): ConsumerGroupConfig {
  const group = subscriptionGroups.get(name)
  if (group === undefined) {
    throw new RequestError(
      ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST,
      `subscription group [${name}] not exist`,
    )
  }
  const bound = boundTopicOf(group)
  if (bound === parent) return group
  const boundTo = bound ?? 'no parent topic'
  throw invalid(
    `consumer group [${name}] is bound to ${boundTo}, not to ${parent}: see lite.bind.topic`,
  )
}
