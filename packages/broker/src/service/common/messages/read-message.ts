/** Reads stored messages by physical offset or through a consume queue unit. */
import { rethrowIfBroken } from '@ringledger/base'
import {
  ByteRange,
  equalBytes,
  MessageSysFlag,
  msgQueueId,
  msgQueueOffset,
  msgQueueOffsets,
  msgSysFlag,
  msgTopicRange,
  SystemTopic,
} from '@ringledger/protocol'
import { rethrowIfPending } from '@ringledger/store'
import type { Needs } from '../context/context.ts'
import { requireKnownCommit } from '../context/store-view.ts'
import { isLightTopic } from '../topics/light-topics.ts'

const STATE_TOPIC = Buffer.from(SystemTopic.STATE)

/** Allocates the buffer into which a message is read. */
export type Allocate = (sizeBytes: number) => Buffer

const REUSED_BYTES = 64 * 1024
let reusedBytes: Buffer | undefined

/**
 * For a message that is used up before the next one is read in this way. A buffer for each would
 * cost more garbage collection than all other work on it.
 */
export const reusedBuffer: Allocate = (sizeBytes) => {
  if (sizeBytes > REUSED_BYTES) return Buffer.allocUnsafe(sizeBytes)
  reusedBytes ??= Buffer.allocUnsafeSlow(REUSED_BYTES)
  return reusedBytes.subarray(0, sizeBytes)
}

/**
 * A copy of the message at this untrusted offset; undefined if none starts there. State records may
 * contain secrets and are never returned.
 */
export function readStoredMessage(
  context: Needs<'store'>,
  physicalOffset: number,
  allocate: Allocate = Buffer.allocUnsafe,
): Buffer | undefined {
  if (!Number.isSafeInteger(physicalOffset) || physicalOffset < 0) return undefined
  const { reader } = context.store
  const sizeBytes = reader.sizeAt(physicalOffset)
  if (sizeBytes <= 0) return undefined
  const bytes = allocate(sizeBytes)
  if (!reader.read(physicalOffset, sizeBytes, bytes, 0)) return undefined
  const topic = msgTopicRange(bytes, 0, topicRange)
  return equalBytes(bytes, topic.start, topic.end, STATE_TOPIC, 0, STATE_TOPIC.length)
    ? undefined
    : bytes
}

/** Like `readStoredMessage`, but an attempt also reads the history. @throws RequestError */
export function readKeptMessage(
  context: Needs<'store'>,
  physicalOffset: number,
): Buffer | undefined {
  const { logFirstPosition, reads } = context.store
  const isBelowLog = Number.isSafeInteger(physicalOffset) && physicalOffset < logFirstPosition
  const isAttempt = reads.isAttempting || reads.blockingReason === 'oversized'
  if (isBelowLog && isAttempt) return context.store.history.messageAtPosition(physicalOffset)
  const bytes = readStoredMessage(context, physicalOffset)
  if (bytes === undefined) requireKnownCommit(context.store, physicalOffset)
  return bytes
}

/** Copies a message; returns false if it is missing. A disk error is logged and returns false. */
export function readInto(
  physicalOffset: number,
  sizeBytes: number,
  target: Buffer,
  targetOffset: number,
  context: Needs<'log' | 'store'>,
): boolean {
  try {
    return context.store.reader.read(physicalOffset, sizeBytes, target, targetOffset)
  } catch (error) {
    rethrowIfPending(error)
    rethrowIfBroken(error)
    context.log(
      `reading the message at physical offset ${physicalOffset} failed: ${String(error)}`,
      'store.read_failed',
      { position: physicalOffset },
    )
    return false
  }
}

/**
 * Whether the message belongs at this queue offset; a corrupt unit may point to another message.
 * Light queues contain messages of other topics, so they cannot be checked.
 */
export function isOfQueue(
  bytes: Buffer,
  start: number,
  pull: { readonly topic: string; readonly queueId: number },
  queueOffset: number,
): boolean {
  const isAtOffset =
    msgQueueOffset(bytes, start) === queueOffset || isBatchOf(bytes, start, queueOffset, 1)
  if (isAtOffset && msgQueueId(bytes, start) === pull.queueId) {
    const topic = msgTopicRange(bytes, start, topicRange)
    if (topic.end - topic.start !== pull.topic.length) return isLightTopic(pull.topic)
    let at = 0
    while (at < pull.topic.length && bytes[topic.start + at] === pull.topic.charCodeAt(at)) at++
    if (at === pull.topic.length) return true
  }
  return isLightTopic(pull.topic)
}

/** Whether the message is an inner batch that has `units` offsets from `queueOffset` on. */
export function isBatchOf(
  bytes: Buffer,
  start: number,
  queueOffset: number,
  units: number,
): boolean {
  if ((msgSysFlag(bytes, start) & MessageSysFlag.INNER_BATCH) === 0) return false
  const first = msgQueueOffset(bytes, start)
  return queueOffset >= first && queueOffset + units <= first + msgQueueOffsets(bytes, start)
}

const topicRange = new ByteRange()
