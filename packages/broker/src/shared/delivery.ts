/**
 * A *delivery*: the broker thread's decision which messages a pull gets, and where in shared memory
 * their entries lie. The thread that owns the socket copies and verifies them
 * (docs/design/reads.md). It returns the frame unchanged if it has any doubt.
 *
 * ```
 * float64 values, little endian:
 *   connection id, opaque, queue id, the `PullHeader`, numbers of messages and pieces, topic's size
 *   for each message: physical offset, queue offset, size
 *   for each piece: source, offset, size
 * then the names of the topic and of the consumer group, in UTF-8
 * ```
 */
import { type FoundMessages, type Pieces, Source } from '@ringledger/store/shared'

/** The ext fields of a response to a pull. */
export interface PullHeader {
  suggestWhichBrokerId: number
  nextBeginOffset: number
  minOffset: number
  maxOffset: number
  topicSysFlag: number
  groupSysFlag: number
}

export interface Delivery {
  readonly connectionId: number
  readonly opaque: number
  readonly topic: string
  readonly group: string
  readonly queueId: number
  readonly header: PullHeader
  readonly messages: FoundMessages
}

/** Byte offsets in a frame. */
export const DeliveryFrame = {
  CONNECTION_ID_AT: 0,
  OPAQUE_AT: 8,
  QUEUE_ID_AT: 16,
  HEADER_AT: 24,
  MESSAGE_COUNT_AT: 72,
  PIECE_COUNT_AT: 80,
  TOPIC_BYTES_AT: 88,
  MESSAGES_AT: 96,
  /** Of a message, and of a piece. */
  RECORD_BYTES: 24,
} as const

const MAX_UTF8_BYTES_PER_CHARACTER = 3

export function maxDeliveryBytes({ messages, topic, group }: Delivery, pieces: Pieces): number {
  const namesBytes = MAX_UTF8_BYTES_PER_CHARACTER * (topic.length + group.length)
  const records = messages.count + pieces.count
  return DeliveryFrame.MESSAGES_AT + records * DeliveryFrame.RECORD_BYTES + namesBytes
}

/** `bytes` and `view` cover the same memory. Returns the size of the frame. */
export function writeDelivery(
  bytes: Buffer,
  view: DataView,
  start: number,
  delivery: Delivery,
  pieces: Pieces,
): number {
  const { header, messages } = delivery
  view.setFloat64(start + DeliveryFrame.CONNECTION_ID_AT, delivery.connectionId, true)
  view.setFloat64(start + DeliveryFrame.OPAQUE_AT, delivery.opaque, true)
  view.setFloat64(start + DeliveryFrame.QUEUE_ID_AT, delivery.queueId, true)
  let at = start + DeliveryFrame.HEADER_AT
  view.setFloat64(at, header.suggestWhichBrokerId, true)
  view.setFloat64(at + 8, header.nextBeginOffset, true)
  view.setFloat64(at + 16, header.minOffset, true)
  view.setFloat64(at + 24, header.maxOffset, true)
  view.setFloat64(at + 32, header.topicSysFlag, true)
  view.setFloat64(at + 40, header.groupSysFlag, true)
  view.setFloat64(start + DeliveryFrame.MESSAGE_COUNT_AT, messages.count, true)
  view.setFloat64(start + DeliveryFrame.PIECE_COUNT_AT, pieces.count, true)
  at = start + DeliveryFrame.MESSAGES_AT
  for (let message = 0; message < messages.count; message++, at += DeliveryFrame.RECORD_BYTES) {
    view.setFloat64(at, messages.physicalOffsets[message]!, true)
    view.setFloat64(at + 8, messages.queueOffsets[message]!, true)
    view.setFloat64(at + 16, messages.sizesBytes[message]!, true)
  }
  for (let value = 0; value < 3 * pieces.count; value++, at += 8) {
    view.setFloat64(at, pieces.values[value]!, true)
  }
  const topicBytes = writeName(bytes, at, delivery.topic)
  view.setFloat64(start + DeliveryFrame.TOPIC_BYTES_AT, topicBytes, true)
  return at + topicBytes + writeName(bytes, at + topicBytes, delivery.group) - start
}

/** For the few letters of a name, a loop costs less than a call into native code. */
export function writeName(bytes: Buffer, at: number, name: string): number {
  for (let letter = 0; letter < name.length; letter++) {
    const code = name.charCodeAt(letter)
    if (code > 0x7f) return bytes.write(name, at)
    bytes[at + letter] = code
  }
  return name.length
}

/** The size of the messages of the delivery at `start`. */
export function deliveredBytes(view: DataView, start: number): number {
  const { MESSAGES_AT, MESSAGE_COUNT_AT, RECORD_BYTES } = DeliveryFrame
  const end = start + MESSAGES_AT + view.getFloat64(start + MESSAGE_COUNT_AT, true) * RECORD_BYTES
  let sizeBytes = 0
  for (let at = start + MESSAGES_AT; at < end; at += RECORD_BYTES) {
    sizeBytes += view.getFloat64(at + 16, true)
  }
  return sizeBytes
}

/** Whether the first message of the delivery at `start` has left the arena. */
export function isOfBacklog(view: DataView, start: number): boolean {
  const { MESSAGES_AT, MESSAGE_COUNT_AT, RECORD_BYTES } = DeliveryFrame
  const count = view.getFloat64(start + MESSAGE_COUNT_AT, true)
  return view.getFloat64(start + MESSAGES_AT + count * RECORD_BYTES, true) !== Source.ARENA
}

export function readPullHeader(view: DataView, start: number): PullHeader {
  const at = start + DeliveryFrame.HEADER_AT
  return {
    suggestWhichBrokerId: view.getFloat64(at, true),
    nextBeginOffset: view.getFloat64(at + 8, true),
    minOffset: view.getFloat64(at + 16, true),
    maxOffset: view.getFloat64(at + 24, true),
    topicSysFlag: view.getFloat64(at + 32, true),
    groupSysFlag: view.getFloat64(at + 40, true),
  }
}

/** For a returned frame. The result does not refer to its memory. */
export function readDelivery(frame: Buffer): Delivery {
  const view = new DataView(frame.buffer, frame.byteOffset, frame.length)
  const value = (at: number): number => view.getFloat64(at, true)
  const { MESSAGES_AT, RECORD_BYTES } = DeliveryFrame
  const count = value(DeliveryFrame.MESSAGE_COUNT_AT)
  const column = (at: number): number[] =>
    Array.from({ length: count }, (_, message) => value(MESSAGES_AT + message * RECORD_BYTES + at))
  const topicAt = MESSAGES_AT + (count + value(DeliveryFrame.PIECE_COUNT_AT)) * RECORD_BYTES
  const groupAt = topicAt + value(DeliveryFrame.TOPIC_BYTES_AT)
  return {
    connectionId: value(DeliveryFrame.CONNECTION_ID_AT),
    opaque: value(DeliveryFrame.OPAQUE_AT),
    topic: frame.toString('utf8', topicAt, groupAt),
    group: frame.toString('utf8', groupAt),
    queueId: value(DeliveryFrame.QUEUE_ID_AT),
    header: readPullHeader(view, 0),
    messages: {
      physicalOffsets: Float64Array.from(column(0)),
      queueOffsets: Float64Array.from(column(8)),
      sizesBytes: Int32Array.from(column(16)),
      count,
    },
  }
}
