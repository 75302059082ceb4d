/**
 * The broker thread's write path: routes delayed messages to the schedule topic, encodes, appends,
 * and maps failures to RocketMQ's response codes. Invariant: the core thread never receives a
 * message above a size limit.
 */

import type { WriteKind } from '@ringledger/base'
import { type ErrorCode, LedgerError } from '@ringledger/base'
import type { MessageCopy, MessageView, Properties, ReadonlyProperties } from '@ringledger/protocol'
import {
  encodeMessage,
  formatProperties,
  MAX_PROPERTIES_BYTES,
  type MessageInit,
  MessageParts,
  MessageSysFlag,
  messageParts,
  messageSize,
  PropertyName,
  ResponseCode,
  SystemTopic,
} from '@ringledger/protocol'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import type { Needs } from '../context/context.ts'
import { RequestError } from '../context/request.ts'

/** Larger messages are rare, and get a buffer of their own. */
const SPACE_BYTES = 64 * 1024
/** Reused for every message that is encoded, and for its topic and properties. */
const messageSpace = Buffer.allocUnsafeSlow(SPACE_BYTES)
const textSpace = Buffer.allocUnsafeSlow(SPACE_BYTES)

export interface OutgoingMessage {
  topic: string
  queueId: number
  readonly body: Buffer
  readonly properties: Map<string, string>
  readonly flag: number
  readonly sysFlag: number
  readonly bornTimestampMs: number
  readonly bornHost: Buffer
  readonly reconsumeTimes: number
  preparedTransactionOffset?: number
}

/** The message's delay level, 0 for none. @throws RequestError when it is not a number. */
export function delayLevelOf(properties: ReadonlyProperties): number {
  const text = properties.get(PropertyName.DELAY)
  if (text === undefined) return 0
  if (!/^-?\d{1,10}$/.test(text)) {
    throw new RequestError(ResponseCode.SYSTEM_ERROR, `the delay level is not a number: ${text}`)
  }
  return Number(text)
}

/**
 * Sends a message with a delay level to the schedule topic, with its own topic in its properties.
 * A level above the highest counts as the highest.
 */
export function routeDelayed(
  message: { topic: string; queueId: number; readonly properties: Properties },
  levels: number,
): void {
  const wanted = delayLevelOf(message.properties)
  if (wanted <= 0 || levels === 0) return
  const level = Math.min(wanted, levels)
  message.properties.set(PropertyName.DELAY, String(level))
  message.properties.set(PropertyName.REAL_TOPIC, message.topic)
  message.properties.set(PropertyName.REAL_QUEUE_ID, String(message.queueId))
  message.topic = SystemTopic.SCHEDULE
  message.queueId = level - 1
}

/**
 * The bytes are valid until the next message is encoded, which is enough for an append.
 * `laterBytes` is reserved for properties that are added on a later delivery.
 * @throws RequestError when the message exceeds a limit
 */
export function encodeOutgoing(
  context: Needs<'settings' | 'storeHost'>,
  message: OutgoingMessage,
  laterBytes = 0,
): Buffer {
  const { maxMessageSize } = context.settings
  if (message.body.length > maxMessageSize) {
    throw illegal(`the body is ${message.body.length} bytes, the limit is ${maxMessageSize}`)
  }
  const parts = new MessageParts()
  parts.topic = parts.properties = textSpace
  parts.topicEnd = parts.propertiesStart = textSpace.write(message.topic)
  // Properties that do not fit are far above the limit even when truncated.
  const propertiesBytes = textSpace.write(formatProperties(message.properties), parts.topicEnd)
  if (propertiesBytes + laterBytes > MAX_PROPERTIES_BYTES) {
    throw illegal(`the properties are longer than ${MAX_PROPERTIES_BYTES - laterBytes} bytes`)
  }
  parts.propertiesEnd = parts.topicEnd + propertiesBytes
  parts.body = message.body
  parts.bodyEnd = message.body.length
  parts.queueId = message.queueId
  parts.flag = message.flag
  parts.sysFlag = message.sysFlag
  parts.bornTimestampMs = message.bornTimestampMs
  parts.bornHost = message.bornHost
  parts.storeHost = context.storeHost
  parts.reconsumeTimes = message.reconsumeTimes
  parts.preparedTransactionOffset = message.preparedTransactionOffset ?? 0
  const sizeBytes = messageSize(parts)
  const bytes = sizeBytes > SPACE_BYTES ? Buffer.allocUnsafe(sizeBytes) : messageSpace
  return bytes.subarray(0, encodeMessage(bytes, 0, parts))
}

/**
 * Properties that the broker adds, least useful first. They are dropped in this order if the
 * format's size limit requires it, because an accepted message must not be lost for their sake.
 */
const DISPENSABLE = [
  PropertyName.FIRST_STORE_TIME,
  PropertyName.MOVED_FROM,
  PropertyName.TIMER_ENQUEUE_MS,
  PropertyName.TIMER_DEQUEUE_MS,
  PropertyName.MSG_REGION,
  PropertyName.TRACE_ON,
  PropertyName.CLUSTER,
  PropertyName.TIMER_ROLL_TIMES,
  PropertyName.TRANSACTION_CHECK_TIMES,
  PropertyName.INNER_MULTI_QUEUE_OFFSET,
  PropertyName.CONSUMED_BY,
] as const

/**
 * Encodes the copy of a stored message. The bytes are valid until the next message is encoded,
 * which is enough for an append. @throws RequestError when its properties are too long
 */
export function encodeCopy({ storeHost }: Needs<'storeHost'>, copy: MessageCopy): Buffer {
  for (let next = 0; ; next++) {
    try {
      return copy.encode(storeHost, messageSpace)
    } catch (error) {
      if (!(error instanceof LedgerError)) throw error
      const name = DISPENSABLE[next]
      if (name === undefined) throw illegal(error.message)
      copy.properties.delete(name)
    }
  }
}

/** The same, but undefined when its properties are too long. */
export function tryEncodeCopy(context: Needs<'storeHost'>, copy: MessageCopy): Buffer | undefined {
  try {
    return encodeCopy(context, copy)
  } catch (error) {
    if (error instanceof RequestError) return undefined
    throw error
  }
}

/** A copy that is a message of its own: it ends no transaction, and has one queue offset. */
export function plainCopy(original: MessageView, topic: string, queueId: number): MessageCopy {
  const copy = original.copyTo(topic, queueId)
  copy.sysFlag &= ~(MessageSysFlag.TRANSACTION_MASK | MessageSysFlag.INNER_BATCH)
  return copy
}

/** Encodes without the configured limits; those of the format still hold. */
export function encodeStored(context: Needs<'storeHost'>, init: MessageInit): Buffer {
  const parts = messageParts({ ...init, storeHost: context.storeHost })
  try {
    const bytes = Buffer.allocUnsafe(messageSize(parts))
    encodeMessage(bytes, 0, parts)
    return bytes
  } catch (error) {
    if (error instanceof LedgerError && error.code === 'TOO_LARGE') throw illegal(error.message)
    throw error
  }
}

/** @throws RequestError when the message cannot be written now; then `onDone` is not called. */
export function appendMessage(
  context: Needs<'port' | 'topics'>,
  topic: string,
  queueId: number,
  bytes: Buffer,
  onDone: (result: AppendResult) => void,
  kind: WriteKind = 'message',
): void {
  const slot = context.topics.slotOf(topic, queueId)
  if (slot < 0) throw appendFailure('CLOSED')
  if (!context.port.append(slot, bytes, onDone, kind)) throw appendFailure('BUSY')
}

/** The error for the client. Producers try another broker after 14, 2 and 1, but not after 13. */
export function appendFailure(code: ErrorCode, fullDiskAdvice = ''): RequestError {
  switch (code) {
    case 'BUSY':
      return new RequestError(
        ResponseCode.SYSTEM_BUSY,
        '[PCBUSY_CLEAN_QUEUE]broker busy, start flow control for a while',
      )
    case 'TOO_LARGE':
      return illegal('the message exceeds the size limit of a log entry')
    case 'NOT_LEADER':
    case 'NOT_SERVING':
    case 'LEADERSHIP_LOST':
    case 'CLOSED':
      return new RequestError(
        ResponseCode.SERVICE_NOT_AVAILABLE,
        `service not available now, this broker does not accept writes: ${code}`,
        code,
      )
    case 'DISK_FULL':
      return new RequestError(
        ResponseCode.SERVICE_NOT_AVAILABLE,
        `service not available now, the disk is full${fullDiskAdvice && `: ${fullDiskAdvice}`}`,
      )
    default:
      return new RequestError(ResponseCode.SYSTEM_ERROR, `the message was not stored: ${code}`)
  }
}

export function illegal(reason: string): RequestError {
  return new RequestError(ResponseCode.MESSAGE_ILLEGAL, `the message is illegal, ${reason}`)
}
