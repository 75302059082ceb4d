/**
 * Encodes the response to a ReceiveMessage: in the socket's thread for ordinary messages, and in
 * the broker thread for those that need one of its decisions.
 */
import { MessageWriter, OK, proto, writeStatus } from '@ringledger/grpc'
import {
  isDlqTopic,
  isRetryTopic,
  msgPhysicalOffset,
  msgReconsumeTimes,
} from '@ringledger/protocol'
import { addToCount } from '../counts.ts'
import type { QueueMessages } from '../pop/popped.ts'
import { DeliveryView } from './delivery-view.ts'
import { writeMessage } from './stored-messages.ts'

const RESPONSE = proto.numbers('ReceiveMessageResponse')

/** Reused: each response is copied out before the next one is encoded. */
const writer = new MessageWriter()
const view = new DeliveryView()

export interface ReceiveHead {
  /** The topic that the client requested. */
  readonly topic: string
  readonly invisibleMs: number
  /** Wall clock. */
  readonly deliveredAtMs: number
}

export interface MessageToEncode {
  readonly bytes: Buffer
  readonly start: number
  /** The common prefix of its queue's receipt handles. */
  readonly handleStart: string
  readonly offset: number
  /** 1 for the first time. */
  readonly attempt: number
  /** The decompressed body, which replaces the stored one. */
  readonly body: Buffer | undefined
  /** See `Delivery`. */
  readonly firstPopMs?: number | undefined
}

/** `language`: the client's. The result is valid until the next call. */
export function encodeReceive(
  { topic, invisibleMs, deliveredAtMs }: ReceiveHead,
  messages: readonly MessageToEncode[],
  language: string | undefined,
): Buffer {
  writer.begin().time(RESPONSE.deliveryTimestamp, deliveredAtMs).prefix(0)
  for (let at = messages.length - 1; at >= 0; at--) {
    const { bytes, start, handleStart, offset, attempt, body, firstPopMs } = messages[
      at
    ] as MessageToEncode
    const from = writer.sizeBytes
    const delivery = { topic, handleStart, offset, invisibleMs, attempt, language, firstPopMs }
    writeMessage(writer, view.read(bytes, start), body, delivery)
    writer.wrap(RESPONSE.message, from).prefix(from)
  }
  const from = writer.sizeBytes
  return writeStatus(writer, OK).prefix(from).finish()
}

export function handleOf({ handleStart, offset, bytes, start }: MessageToEncode): string {
  return `${handleStart}${offset} ${msgPhysicalOffset(bytes, start)}`
}

/** The attempt of the queue's message number `at`, which begins at `start`. */
export function attemptOf(
  { topic, counts }: QueueMessages,
  at: number,
  bytes: Buffer,
  start: number,
): number {
  // An ordered queue counts its own deliveries, and a retry brings the earlier ones. Those of a
  // dead letter were another consumer group's.
  const isFirstCopy = isDlqTopic(topic) || (counts !== undefined && !isRetryTopic(topic))
  return addToCount(isFirstCopy ? 0 : msgReconsumeTimes(bytes, start), (counts?.[at] ?? 0) + 1)
}
