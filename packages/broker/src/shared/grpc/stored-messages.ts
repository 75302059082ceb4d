/** Encodes stored messages as gRPC messages. */

import { hash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import type { MessageWriter } from '@ringledger/grpc'
import { Encoding, proto } from '@ringledger/grpc'
import {
  ByteRange,
  decompressBody,
  isRetryTopic,
  MessageSysFlag,
  msgBodyRange,
  msgSysFlag,
  PropertyName,
} from '@ringledger/protocol'
import { addToCount } from '../counts.ts'
import { type DeliveryView, systemProperty } from './delivery-view.ts'
import { writeResource } from './fields.ts'
import { MessageType } from './message-types.ts'

const MESSAGE = proto.numbers('Message')
const PROPERTY = proto.numbers('Property')
const SYSTEM = proto.numbers('SystemProperties')
const DIGEST = proto.numbers('Digest')
const DEAD_LETTER = proto.numbers('DeadLetterQueue')
const DigestType = { CRC32: 1, SHA1: 3 } as const
/** From here on a checksum has eight digits. */
const LEAST_FULL_CRC = 0x1000_0000
const GZIP_MAGIC = 0x1f8b
/** With all else in a response, this fits a frame. */
const MAX_PLAIN_BODY_BYTES = 8 * 1_024 * 1_024
const SPACE = 0x20
const range = new ByteRange()

const TAGS = systemProperty(PropertyName.TAGS)
const KEYS = systemProperty(PropertyName.KEYS)
const ID = systemProperty(PropertyName.UNIQ_KEY)
const ORIGIN_ID = systemProperty(PropertyName.ORIGIN_MESSAGE_ID)
const DELIVER_MS = systemProperty(PropertyName.TIMER_DELIVER_MS)
const DELAY = systemProperty(PropertyName.DELAY)
const BORN_HOST = systemProperty(PropertyName.BORN_HOST)
const GROUP = systemProperty(PropertyName.SHARDING_KEY)
const TRACE_CONTEXT = systemProperty(PropertyName.TRACE_CONTEXT)
const LITE_TOPIC = systemProperty(PropertyName.LITE_TOPIC)
const PRIORITY = systemProperty(PropertyName.PRIORITY)
const PREPARED = systemProperty(PropertyName.TRANSACTION_PREPARED)
const MOVED_FROM = systemProperty(PropertyName.MOVED_FROM)
const FIRST_POP = systemProperty(PropertyName.FIRST_POP_TIME)
const DEDUPLICATION_ID = systemProperty(PropertyName.DEDUPLICATION_ID)
const DEAD_TOPIC = systemProperty(PropertyName.DLQ_ORIGIN_TOPIC)
const DEAD_ID = systemProperty(PropertyName.DLQ_ORIGIN_MESSAGE_ID)

/** Java's highest int. Producers may write anything there. */
const MAX_PRIORITY = 2_147_483_647

export interface Delivery {
  /** The topic that the client requested. */
  readonly topic: string
  /** The handle without the message's offsets in its queue and in the log. */
  readonly handleStart: string
  readonly offset: number
  readonly invisibleMs: number
  /** 1 for the first time. */
  readonly attempt: number
  /** The language that the client reports. */
  readonly language: string | undefined
  /** Only for an SQS queue: the wall time of the first pop of this copy of the message. */
  readonly firstPopMs?: number | undefined
}

/** Remoting producers compress with zlib, zstd or LZ4, for which gRPC has no encoding. */
export function needsDecompression(bytes: Buffer, start: number): boolean {
  if ((msgSysFlag(bytes, start) & MessageSysFlag.COMPRESSED) === 0) return false
  const body = msgBodyRange(bytes, start, range)
  return body.end - body.start >= 2 && bytes.readUInt16BE(body.start) !== GZIP_MAGIC
}

/** The plain body of such a message; undefined for others, and if it is corrupt or too large. */
export function decompressed(
  bytes: Buffer,
  start: number,
  maxBytes: number = MAX_PLAIN_BODY_BYTES,
): Buffer | undefined {
  if (!needsDecompression(bytes, start)) return undefined
  const body = msgBodyRange(bytes, start, range)
  return decompressBody(bytes.subarray(body.start, body.end), msgSysFlag(bytes, start), maxBytes)
}

/** Writes the fields of a `Message`. `plainBody`: from `decompressed`. */
export function writeMessage(
  writer: MessageWriter,
  message: DeliveryView,
  plainBody: Buffer | undefined,
  delivery: Delivery | undefined,
): void {
  const { bytes, own, sysFlag } = message
  const body = plainBody ?? bytes.subarray(message.body.start, message.body.end)
  writer.blob(MESSAGE.body, body)
  const system = writer.sizeBytes
  const isCompressed = plainBody === undefined && (sysFlag & MessageSysFlag.COMPRESSED) !== 0
  writer.int(SYSTEM.bodyEncoding, isCompressed ? Encoding.GZIP : Encoding.IDENTITY)
  writeDigest(writer, body, delivery?.language)
  writeSystemProperties(writer, message, delivery)
  writer.wrap(MESSAGE.systemProperties, system)
  for (let at = own.length - 4; at >= 0; at -= 4) {
    const entry = writer.sizeBytes
    writeText(writer, PROPERTY.value, message, own[at + 2] as number, own[at + 3] as number)
    writeText(writer, PROPERTY.name, message, own[at] as number, own[at + 1] as number)
    writer.wrap(MESSAGE.userProperties, entry)
  }
  writeResource(writer, MESSAGE.topic, delivery?.topic ?? message.topicName)
}

/**
 * All clients format a SHA-1 alike, but not a CRC32. CRC32 is cheaper, so Java clients get it:
 * their format is upper case, and only leading zeros could differ.
 */
function writeDigest(writer: MessageWriter, body: Buffer, language: string | undefined): void {
  const from = writer.sizeBytes
  const crc = language === 'JAVA' ? crc32(body) : 0
  const isCrc = crc >= LEAST_FULL_CRC
  if (isCrc) writer.digits(crc, 16).wrap(DIGEST.checksum, from)
  else writer.text(DIGEST.checksum, hash('sha1', body, 'hex').toUpperCase())
  writer.int(DIGEST.type, isCrc ? DigestType.CRC32 : DigestType.SHA1).wrap(SYSTEM.bodyDigest, from)
}

/** A producer may name any time, but a client rejects a Timestamp after the year 9999. */
function validTimeMs(timeMs: number): number {
  return Math.min(Math.max(Math.floor(timeMs), 0), 253_402_300_799_999)
}

function writeSystemProperties(
  writer: MessageWriter,
  message: DeliveryView,
  delivery: Delivery | undefined,
): void {
  if (delivery?.firstPopMs !== undefined) writeForQueue(writer, message, delivery.firstPopMs)
  writeDeadLetter(writer, message)
  const priority = Number(message.text(PRIORITY) ?? -1)
  if (priority >= 0 && priority <= MAX_PRIORITY && Number.isInteger(priority))
    writer.int(SYSTEM.priority, priority)
  writeProperty(writer, SYSTEM.liteTopic, message, LITE_TOPIC)
  writeProperty(writer, SYSTEM.traceContext, message, TRACE_CONTEXT)
  writeProperty(writer, SYSTEM.messageGroup, message, GROUP)
  writer.int(SYSTEM.deliveryAttempt, delivery?.attempt ?? addToCount(message.reconsumeTimes, 1))
  if (delivery !== undefined) writer.time(SYSTEM.invisibleDuration, delivery.invisibleMs)
  // The sequence number of a FIFO queue's message outlasts its move.
  const isMoved = message.has(MOVED_FROM) && isRetryTopic(message.topicName)
  const offset = isMoved
    ? Number.parseInt(message.text(MOVED_FROM) ?? '', 10) || 0
    : message.queueOffset
  writer.int(SYSTEM.queueOffset, offset).int(SYSTEM.queueId, message.queueId)
  if (delivery !== undefined) writeHandle(writer, delivery, message.physicalOffset)
  const deliverAtMs = Number(message.text(DELIVER_MS) ?? 0)
  if (deliverAtMs > 0) writer.time(SYSTEM.deliveryTimestamp, validTimeMs(deliverAtMs))
  writer.text(SYSTEM.storeHost, message.storeHost)
  writer.time(SYSTEM.storeTimestamp, message.storeTimestampMs)
  writer.text(SYSTEM.bornHost, message.text(BORN_HOST) ?? message.bornHost)
  writer.time(SYSTEM.bornTimestamp, validTimeMs(message.bornTimestampMs))
  writer.int(SYSTEM.messageType, typeOf(message))
  if (message.has(ID)) writeProperty(writer, SYSTEM.messageId, message, ID)
  // The Go client gives the messages of a batch no id. A retry keeps that of the first copy.
  else writer.text(SYSTEM.messageId, message.text(ORIGIN_ID) ?? message.offsetId)
  writeKeys(writer, message)
  writeProperty(writer, SYSTEM.tag, message, TAGS)
}

function writeForQueue(writer: MessageWriter, message: DeliveryView, firstPopMs: number): void {
  // In other topics the property is that of a message which a consumer has forwarded.
  const wasReceived = isRetryTopic(message.topicName) && message.reconsumeTimes > 0
  const earlierMs = wasReceived ? Number(message.text(FIRST_POP)) : 0
  writer.time(SYSTEM.firstDeliveryTimestamp, validTimeMs(earlierMs || firstPopMs))
  writeProperty(writer, SYSTEM.deduplicationId, message, DEDUPLICATION_ID)
}

/** Avoids a string, whose creation and encoding would dominate the cost of a delivery. */
function writeHandle(writer: MessageWriter, delivery: Delivery, physicalOffset: number): void {
  const from = writer.sizeBytes
  writer.digits(physicalOffset, 10).characters(' ').digits(delivery.offset, 10)
  writer.characters(delivery.handleStart).wrap(SYSTEM.receiptHandle, from)
}

function writeProperty(
  writer: MessageWriter,
  field: number,
  message: DeliveryView,
  property: number,
): void {
  if (!message.has(property)) return
  writeText(writer, field, message, message.startOf(property), message.endOf(property))
}

/**
 * A client drops a whole response for one string that is not UTF-8, so such bytes become U+FFFD, as
 * they do in Java's remoting client.
 */
function writeText(
  writer: MessageWriter,
  field: number,
  { bytes, arePropertiesUtf8 }: DeliveryView,
  start: number,
  end: number,
): void {
  if (arePropertiesUtf8) writer.range(field, bytes, start, end)
  else writer.text(field, bytes.toString('utf8', start, end))
}

/** They are one property, with spaces between them. */
function writeKeys(writer: MessageWriter, message: DeliveryView): void {
  const { bytes } = message
  const start = message.startOf(KEYS)
  let end = message.endOf(KEYS)
  for (let at = end - 1; at >= start; at--) {
    if (at > start && bytes[at] !== SPACE) continue
    const key = bytes[at] === SPACE ? at + 1 : at
    if (key < end) writeText(writer, SYSTEM.keys, message, key, end)
    end = at
  }
}

function writeDeadLetter(writer: MessageWriter, message: DeliveryView): void {
  if (!message.has(DEAD_TOPIC) || !message.has(DEAD_ID)) return
  const from = writer.sizeBytes
  writeProperty(writer, DEAD_LETTER.messageId, message, DEAD_ID)
  writeProperty(writer, DEAD_LETTER.topic, message, DEAD_TOPIC)
  writer.wrap(SYSTEM.deadLetterQueue, from)
}

function typeOf(message: DeliveryView): MessageType {
  if (message.text(PREPARED) === 'true') return MessageType.TRANSACTION
  if (message.has(LITE_TOPIC)) return MessageType.LITE
  if (message.has(DELAY) || message.has(DELIVER_MS)) return MessageType.DELAY
  if (message.has(GROUP)) return MessageType.FIFO
  return message.has(PRIORITY) ? MessageType.PRIORITY : MessageType.NORMAL
}
