/**
 * Half messages: the form in which a transactional message waits in the half topic, and its
 * conversion when the transaction ends. Fields and properties match RocketMQ 5.
 */
import {
  decodeMessage,
  MessageSysFlag,
  PropertyName,
  type StoredMessage,
  SystemTopic,
  transactionType,
} from '@ringledger/protocol'
import { messagesWithKey } from '@ringledger/store'
import type { Needs } from '../context/context.ts'
import { unitOf } from '../context/store-view.ts'
import type { OutgoingMessage } from '../messages/put-message.ts'
import { readStoredMessage } from '../messages/read-message.ts'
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
export function toCommitted(half: StoredMessage, topic: string, queueId: number): OutgoingMessage {
  const properties = new Map(half.properties)
  properties.delete(PropertyName.REAL_TOPIC)
  properties.delete(PropertyName.REAL_QUEUE_ID)
  return {
    ...copyOf(half, properties),
    topic,
    queueId,
    sysFlag: (half.sysFlag & ~TRANSACTION_MASK) | TRANSACTION_COMMIT_TYPE,
    preparedTransactionOffset: half.physicalOffset,
  }
}

/** A copy for another system topic, with the number of checks so far. */
export function movedHalf(half: StoredMessage, topic: string, checks: number): OutgoingMessage {
  const properties = new Map(half.properties)
  properties.set(PropertyName.TRANSACTION_CHECK_TIMES, String(checks))
  return { ...copyOf(half, properties), topic, queueId: 0, sysFlag: half.sysFlag }
}

function copyOf(
  half: StoredMessage,
  properties: Map<string, string>,
): Omit<OutgoingMessage, 'topic' | 'queueId' | 'sysFlag'> {
  const { body, flag, bornTimestampMs, bornHost, reconsumeTimes } = half
  return { body, properties, flag, bornTimestampMs, bornHost, reconsumeTimes }
}

/** The half message at a position that a client names; undefined when there is none. */
export function readHalf(
  context: Needs<'store'>,
  physicalOffset: number,
): StoredMessage | undefined {
  const bytes = readStoredMessage(context, physicalOffset)
  if (bytes === undefined) return undefined
  const half = decodeMessage(bytes, 0)
  if (half.topic !== SystemTopic.TRANS_HALF) return undefined
  // If the topic was deleted, its offsets belong to other messages now.
  const unit = unitOf(context.store.queues.find(SystemTopic.TRANS_HALF, 0), half.queueOffset)
  return unit?.physicalOffset === physicalOffset ? half : undefined
}

/** Whether the message was in the half topic before, at another offset. */
export function isCopy({ properties }: StoredMessage): boolean {
  return (
    properties.has(PropertyName.TRANSACTION_CHECK_TIMES) ||
    properties.has(PropertyName.TRANSACTION_PREPARED_QUEUE_OFFSET)
  )
}

/**
 * Whether an earlier leader wrote the committed message but not its op message. RocketMQ rewrites
 * half messages at new offsets, so such a copy is matched by its born time.
 */
export function wasCommitted(context: Needs<'store'>, half: StoredMessage): boolean {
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
export function ownImmunityMs({ properties }: StoredMessage): number | undefined {
  const text = properties.get(PropertyName.CHECK_IMMUNITY_TIME_IN_SECONDS)
  return text !== undefined && /^\d{1,9}$/.test(text) ? Number(text) * 1_000 : undefined
}
