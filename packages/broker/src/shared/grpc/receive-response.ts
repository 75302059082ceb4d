/**
 * Encodes the response to a ReceiveMessage. For ordinary messages the broker thread only passes on
 * their stored bytes, and the thread that owns the client's socket encodes them, possibly on
 * another replica. Invariant: the client gets the same bytes from either thread.
 */
import { LedgerError } from '@ringledger/base'
import { MessageWriter } from '@ringledger/grpc'
import {
  MIN_MESSAGE_BYTES,
  msgPhysicalOffset,
  msgQueueOffset,
  msgReconsumeTimes,
  msgTotalSize,
} from '@ringledger/protocol'
import type { ReceivedMessages } from './call-header.ts'
import { MessageView } from './message-view.ts'
import { proto } from './schema.ts'
import { OK, writeStatus } from './status.ts'
import { writeMessage } from './stored-messages.ts'

const RESPONSE = proto.numbers('ReceiveMessageResponse')

/** Reused: each response is copied out before the next one is encoded. */
const writer = new MessageWriter()
const view = new MessageView()

type Ext = Readonly<Record<string, string>>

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
  readonly handleStart: Buffer
  readonly offset: number
  /** 1 for the first time. */
  readonly attempt: number
  /** The decompressed body, which replaces the stored one. */
  readonly body: Buffer | undefined
}

/** The messages of one queue. Each has its own offset and attempt, and none is compressed. */
export interface StoredQueue {
  readonly handleStart: string
  readonly count: number
  readonly bytes: Buffer
}

/** `language`: the client's. The result is valid until the next call. */
export function encodeReceive(
  { topic, invisibleMs, deliveredAtMs }: ReceiveHead,
  messages: readonly MessageToEncode[],
  language: string | undefined,
): Buffer {
  writer.begin().time(RESPONSE.deliveryTimestamp, deliveredAtMs).prefix(0)
  for (let at = messages.length - 1; at >= 0; at--) {
    const { bytes, start, handleStart, offset, attempt, body } = messages[at] as MessageToEncode
    const from = writer.sizeBytes
    const delivery = { topic, handleStart, offset, invisibleMs, attempt, language }
    writeMessage(writer, view.read(bytes, start), body, delivery)
    writer.wrap(RESPONSE.message, from).prefix(from)
  }
  const from = writer.sizeBytes
  return writeStatus(writer, OK).prefix(from).finish()
}

export function handleOf({ handleStart, offset, bytes, start }: MessageToEncode): string {
  return `${handleStart.toString()}${offset} ${msgPhysicalOffset(bytes, start)}`
}

/**
 * The response that leaves the encoding to a request with `takesStored`. `renewedGroup`: the
 * consumer group of a push consumer.
 */
export function storedReceive(
  head: ReceiveHead,
  queues: readonly StoredQueue[],
  renewedGroup: string | undefined,
): { ext: Ext; body: Buffer } {
  const ext = {
    storedQueues: queues.map(({ count, handleStart }) => `${count};${handleStart}`).join('\n'),
    topic: head.topic,
    invisibleMs: String(head.invisibleMs),
    deliveredAtMs: String(head.deliveredAtMs),
    renewedGroup: renewedGroup ?? '',
  }
  const parts = queues.map(({ bytes }) => bytes)
  return { ext, body: parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts) }
}

/** Completes a `storedReceive`. @throws LedgerError CORRUPT */
export function encodeStoredReceive(
  ext: Ext,
  bytes: Buffer,
  language: string | undefined,
): { body: Buffer; renewed: ReceivedMessages | undefined } {
  const { storedQueues = '', topic = '', renewedGroup: group } = ext
  const messages: MessageToEncode[] = []
  const handles: string[] = []
  let start = 0
  for (const line of storedQueues.split('\n')) {
    const prefix = line.slice(line.indexOf(';') + 1)
    const handleStart = Buffer.from(prefix)
    for (let left = Number.parseInt(line, 10); left > 0; left--) {
      const sizeBytes = bytes.length - start < MIN_MESSAGE_BYTES ? 0 : msgTotalSize(bytes, start)
      if (sizeBytes < MIN_MESSAGE_BYTES) throw mismatch(storedQueues, bytes)
      const [offset, attempt] = [msgQueueOffset(bytes, start), msgReconsumeTimes(bytes, start) + 1]
      messages.push({ bytes, start, handleStart, offset, attempt, body: undefined })
      if (group) handles.push(`${prefix}${offset} ${msgPhysicalOffset(bytes, start)}`)
      start += sizeBytes
    }
  }
  if (start !== bytes.length) throw mismatch(storedQueues, bytes)
  const [invisibleMs, deliveredAtMs] = [Number(ext.invisibleMs), Number(ext.deliveredAtMs)]
  return {
    body: encodeReceive({ topic, invisibleMs, deliveredAtMs }, messages, language),
    renewed: group ? { group, topic, handles: handles.reverse() } : undefined,
  }
}

function mismatch(storedQueues: string, bytes: Buffer): LedgerError {
  const text = `${bytes.length} bytes are not the messages of ${JSON.stringify(storedQueues)}`
  return new LedgerError('CORRUPT', text)
}
