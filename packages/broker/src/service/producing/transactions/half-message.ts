/**
 * Half messages: the form in which a transactional message waits in the half topic, and its
 * conversion when the transaction ends. Fields and properties match RocketMQ 5.
 */

import {
  type MessageCopy,
  MessageSysFlag,
  MessageView,
  offsetMessageIdOfHost,
  PropertyName,
  ResponseCode,
  SystemTopic,
  transactionType,
} from '@ringledger/protocol'
import { messagesWithKey } from '@ringledger/store'
import { RequestError } from '../../common/context/request.ts'
import { unitOf } from '../../common/context/store-view.ts'
import { firstOffsetOf, isMoved, movedCopy } from '../../common/messages/moved-messages.ts'
import type { OutgoingMessage } from '../../common/messages/put-message.ts'
import { readStoredMessage, reusedBuffer } from '../../common/messages/read-message.ts'
import type { Needs } from '../context.ts'
import { dropTimerProperties } from '../timers/timer-message.ts'

const { TRANSACTION_MASK, TRANSACTION_COMMIT_TYPE } = MessageSysFlag

/**
 * Converts a sent message to a half message. Drops its delay level and delivery time; RocketMQ's
 * clients drop the delay as well.
 */
export function toHalfMessage(message: OutgoingMessage, producerGroup: string): OutgoingMessage {
  const properties = new Map(message.properties)
  properties.delete(PropertyName.DELAY)
  dropTimerProperties(properties)
  properties.set(PropertyName.TRANSACTION_PREPARED, 'true')
  if (!properties.has(PropertyName.PRODUCER_GROUP)) {
    properties.set(PropertyName.PRODUCER_GROUP, producerGroup)
  }
  const key = properties.get(PropertyName.UNIQ_KEY)
  if (key !== undefined) properties.set(PropertyName.TRANSACTION_ID, key)
  properties.set(PropertyName.REAL_TOPIC, message.topic)
  properties.set(PropertyName.REAL_QUEUE_ID, String(message.queueId))
  const sysFlag = message.sysFlag & ~TRANSACTION_MASK
  return { ...message, topic: SystemTopic.TRANS_HALF, queueId: 0, properties, sysFlag }
}

/** The message as consumers get it once it is committed. */
export function toCommitted(half: MessageView, topic: string, queueId: number): MessageCopy {
  const copy = half.copyTo(topic, queueId)
  if (isMoved(half)) copy.properties.delete(PropertyName.FIRST_STORE_TIME)
  copy.properties.delete(PropertyName.REAL_TOPIC)
  copy.properties.delete(PropertyName.REAL_QUEUE_ID)
  copy.sysFlag = (half.sysFlag & ~TRANSACTION_MASK) | TRANSACTION_COMMIT_TYPE
  copy.preparedTransactionOffset = half.physicalOffset
  return copy
}

/** A copy for another topic, with the number of checks so far. */
export function movedHalf(half: MessageView, topic: string, checks: number): MessageCopy {
  const copy = half.copyTo(topic, 0)
  copy.properties.delete(PropertyName.FIRST_STORE_TIME)
  copy.properties.set(PropertyName.TRANSACTION_CHECK_TIMES, String(checks))
  return copy
}

/** A transaction ends with its topic, even if a new topic has that name. */
export function deletedTopic({ properties }: MessageView): RequestError {
  const topic = properties.get(PropertyName.REAL_TOPIC) ?? ''
  const remark = `topic[${topic}] not exist, or was deleted after the transaction began`
  return new RequestError(ResponseCode.TOPIC_NOT_EXIST, remark)
}

/** The half message at a position that a client names; undefined when there is none. See `reusedBuffer`. */
export function readHalf(context: Needs<'store'>, physicalOffset: number): MessageView | undefined {
  const bytes = readStoredMessage(context, physicalOffset, reusedBuffer)
  if (bytes === undefined) return undefined
  const half = new MessageView(bytes)
  // Its unit proves that it is of the half topic, and that the topic was not deleted since.
  const unit = unitOf(context.store.queues.find(SystemTopic.TRANS_HALF, 0), half.queueOffset)
  return unit?.physicalOffset === physicalOffset ? half : undefined
}

/** Clients know a message without a unique key by its offset message id. */
export function keyOf({ properties, storeHost, physicalOffset }: MessageView): string {
  return properties.get(PropertyName.UNIQ_KEY) || offsetMessageIdOfHost(storeHost, physicalOffset)
}

/** The copy that replaces a half message or an abandoned one. The key index must find it. */
export function keyedCopy(message: MessageView): MessageCopy {
  const copy = movedCopy(message)
  if (!message.properties.get(PropertyName.UNIQ_KEY)) {
    copy.properties.set(PropertyName.UNIQ_KEY, keyOf(message))
  }
  return copy
}

/** The physical offset to which a message of this topic was last moved, if it has moved. */
export function lastMovedTo(
  context: Needs<'store'>,
  topic: string,
  key: string,
  firstOffset: number,
): number | undefined {
  const copies = messagesWithKey(context, topic, key)
  return copies.find((copy) => isMoved(copy) && firstOffsetOf(copy) === firstOffset)?.physicalOffset
}

/** Whether a later copy in its topic has replaced the message. */
export function wasReplaced(context: Needs<'store'>, message: MessageView): boolean {
  const position = lastMovedTo(context, message.topic, keyOf(message), firstOffsetOf(message))
  return position !== undefined && position > message.physicalOffset
}

/** Whether the message was in the half topic before, at another offset. */
export function isCopy(half: MessageView): boolean {
  const { properties } = half
  return (
    isMoved(half) ||
    properties.has(PropertyName.TRANSACTION_CHECK_TIMES) ||
    properties.has(PropertyName.TRANSACTION_PREPARED_QUEUE_OFFSET)
  )
}

/**
 * Whether an earlier leader wrote the committed message but not its op message. RocketMQ rewrites
 * half messages at new offsets, so such a copy is matched by its born time.
 */
export function wasCommitted(context: Needs<'store'>, half: MessageView): boolean {
  const { properties, bornTimestampMs, physicalOffset } = half
  const topic = properties.get(PropertyName.REAL_TOPIC)
  const key = properties.get(PropertyName.UNIQ_KEY)
  if (topic === undefined || key === undefined) return false
  return messagesWithKey(context, topic, key).some((message) => {
    if (transactionType(message.sysFlag) !== TRANSACTION_COMMIT_TYPE) return false
    if (message.preparedTransactionOffset === physicalOffset) return true
    return isCopy(half) && message.bornTimestampMs === bornTimestampMs
  })
}

/** The message's own check immunity time; undefined if it has none. */
export function ownImmunityMs({ properties }: MessageView): number | undefined {
  const text = properties.get(PropertyName.CHECK_IMMUNITY_TIME_IN_SECONDS)
  return text !== undefined && /^\d{1,9}$/.test(text) ? Number(text) * 1_000 : undefined
}
