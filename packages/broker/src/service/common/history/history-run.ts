/**
 * Consecutive messages of one queue, as a lookup has returned them from the bucket. Invariant: a
 * run is never modified, so a reader may keep it after the cache has dropped it.
 */
import { firstNotBefore } from '@ringledger/base'
import {
  ByteRange,
  checkMessage,
  MIN_MESSAGE_BYTES,
  msgPhysicalOffset,
  msgQueueId,
  msgQueueOffset,
  msgTopicRange,
  msgTotalSize,
} from '@ringledger/protocol'

const STRUCTURE_ONLY = { verifyBodyCrc: false }

/** Where each of the concatenated messages begins, and the last one ends. Undefined: malformed. */
export function startsOf(bytes: Buffer): number[] | undefined {
  const starts = [0]
  for (let at = 0; at < bytes.length; starts.push(at)) {
    const sizeBytes = at + MIN_MESSAGE_BYTES <= bytes.length ? msgTotalSize(bytes, at) : 0
    if (sizeBytes < MIN_MESSAGE_BYTES || at + sizeBytes > bytes.length) return undefined
    if (checkMessage(bytes, at, sizeBytes, STRUCTURE_ONLY) !== 'ok') return undefined
    at += sizeBytes
  }
  return starts
}

const topicRange = new ByteRange()

function hasTopic(bytes: Buffer, messageAt: number, topic: string): boolean {
  const { start, end } = msgTopicRange(bytes, messageAt, topicRange)
  if (end - start !== topic.length) return false
  for (let at = 0; at < topic.length; at++) {
    if (bytes[start + at] !== topic.charCodeAt(at)) return false
  }
  return true
}

export class HistoryRun {
  /** The offsets from here to `firstOffset` are a gap, which `mqadmin tier skip` has accepted. */
  readonly fromOffset: number
  readonly firstOffset: number
  readonly endOffset: number
  readonly bytes: Buffer
  readonly view: DataView
  readonly #starts: readonly number[]

  /** Undefined unless `bytes` are the queue's messages from `firstOffset` on. */
  static parse(
    queue: { readonly topic: string; readonly queueId: number },
    fromOffset: number,
    firstOffset: number,
    bytes: Buffer,
  ): HistoryRun | undefined {
    const starts = startsOf(bytes)
    if (starts === undefined || firstOffset < fromOffset) return undefined
    for (let at = 0; at < starts.length - 1; at++) {
      const start = starts[at] as number
      const isNext = msgQueueOffset(bytes, start) === firstOffset + at
      const isOfQueue = msgQueueId(bytes, start) === queue.queueId
      if (!isNext || !isOfQueue || !hasTopic(bytes, start, queue.topic)) return undefined
    }
    return new HistoryRun(fromOffset, firstOffset, bytes, starts)
  }

  private constructor(fromOffset: number, firstOffset: number, bytes: Buffer, starts: number[]) {
    this.fromOffset = fromOffset
    this.firstOffset = firstOffset
    this.endOffset = firstOffset + starts.length - 1
    this.bytes = bytes
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    this.#starts = starts
  }

  /** The index in `bytes` of the message at this queue offset, or of the end for `endOffset`. */
  startOf(queueOffset: number): number {
    return this.#starts[queueOffset - this.firstOffset] as number
  }

  /** Undefined in the gap. */
  messageAt(queueOffset: number): Buffer | undefined {
    if (queueOffset < this.firstOffset) return undefined
    return this.bytes.subarray(this.startOf(queueOffset), this.startOf(queueOffset + 1))
  }

  copy(queueOffset: number, target: Buffer, targetOffset: number): true {
    this.bytes.copy(target, targetOffset, this.startOf(queueOffset), this.startOf(queueOffset + 1))
    return true
  }

  messageAtPosition(physicalOffset: number): Buffer | undefined {
    const positionOf = (offset: number): number =>
      msgPhysicalOffset(this.bytes, this.startOf(offset))
    const at = firstNotBefore(
      this.firstOffset,
      this.endOffset,
      (one) => positionOf(one) < physicalOffset,
    )
    return at < this.endOffset && positionOf(at) === physicalOffset ? this.messageAt(at) : undefined
  }
}
