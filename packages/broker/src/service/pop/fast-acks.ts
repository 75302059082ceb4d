/**
 * Fast path for single acknowledgements, the most frequent request under POP. Scans the usual
 * header without decoding it, and batches the responses for one checkpoint. Everything else falls
 * back to `AckRequests`, which gives the same responses.
 */

import {
  AckHeader,
  type ByteRange,
  FRAME_HEADER_AT,
  frameHeaderBytes,
  RequestCode,
  SerializeType,
  scanAckHeader,
} from '@ringledger/protocol'
import { isText } from '@ringledger/protocol/internal'
import type { AppendResult } from '../../shared/core-port-api.ts'
import { writeSuccesses } from '../../shared/response-frames.ts'
import type { Needs } from '../context/context.ts'
import { failureResponse } from '../context/failures.ts'
import { appendFailure } from '../messages/put-message.ts'
import type { Checkpoint, OpenMarks } from './checkpoint.ts'
import type { CheckpointLog } from './checkpoint-log.ts'
import type { OrderedQueues } from './order/ordered-queues.ts'
import { ORDERED_QUEUE_ID } from './receipt.ts'

const PERCENT_SIGN = 0x25

/** Acknowledgements of one client that the same record makes durable. */
interface AckBatch {
  readonly checkpoint: Checkpoint
  readonly connectionId: number
  readonly opaques: number[]
  readonly marks: OpenMarks
}

type FastAcksContext = Needs<'access' | 'respond' | 'log' | 'port' | 'store' | 'topics'>

export class FastAcks {
  readonly #context: FastAcksContext
  readonly #log: CheckpointLog
  readonly #ordered: OrderedQueues
  readonly #header = new AckHeader()
  #last: AckBatch | undefined

  constructor(context: FastAcksContext, log: CheckpointLog, ordered: OrderedQueues) {
    this.#context = context
    this.#log = log
    this.#ordered = ordered
  }

  /** Returns true if the fast path accepted the request and will respond to it. */
  take(connectionId: number, frame: Buffer, start: number, end: number): boolean {
    const header = this.#header
    if (frame[start + 4] !== SerializeType.JSON) return false
    const headerBytes = frameHeaderBytes(frame, start)
    const headerStart = start + FRAME_HEADER_AT
    if (headerStart + headerBytes !== end) return false
    if (!scanAckHeader(frame, headerStart, headerBytes, header)) return false
    // `readPopped` resolves a V2 receipt that comes with the original topic.
    if (header.hasV2Mark && frame[header.topic.start] !== PERCENT_SIGN) return false
    const last = this.#last
    if (last !== undefined && last.connectionId === connectionId && this.#isOf(last, frame)) {
      const bit = last.checkpoint.openBit(header.offset)
      if (bit === 0 || !this.#isAdmitted(connectionId, last.checkpoint, frame, start, end)) {
        return false
      }
      this.#log.doneToo(last.checkpoint, bit, last.marks)
      last.opaques.push(header.opaque)
      return true
    }
    return this.#begin(connectionId, frame, start, end)
  }

  /** The checkpoint has the consumer group and the topic that the header names. */
  #isAdmitted(
    connectionId: number,
    { queue }: Checkpoint,
    frame: Buffer,
    start: number,
    end: number,
  ): boolean {
    const grants = this.#context.access?.grants
    if (grants === undefined) return true
    return (
      grants.admit(connectionId, RequestCode.ACK_MESSAGE, frame, start, end, queue) !== undefined
    )
  }

  /** Whether the header names the same checkpoint, and its record is still pending. */
  #isOf({ checkpoint, marks }: AckBatch, frame: Buffer): boolean {
    if (marks.isWritten) return false
    const { queue } = checkpoint
    const { popTimeMs, startOffset, queueId, topic, group, offset } = this.#header
    // Each key of a pop times out on its own, and may be in a later one already.
    if (checkpoint.order && this.#ordered.deliveryOf(queue, offset) !== checkpoint) return false
    return (
      checkpoint.popTimeMs === popTimeMs &&
      checkpoint.startOffset === startOffset &&
      queue.queueId === queueId &&
      isText(frame, group.start, group.end, queue.group) &&
      isText(frame, topic.start, topic.end, queue.topic)
    )
  }

  #begin(connectionId: number, frame: Buffer, start: number, end: number): boolean {
    const { queueId, popTimeMs, startOffset, reviveQueueId, offset, opaque } = this.#header
    const { topics, store } = this.#context
    const topic = textOf(frame, this.#header.topic)
    const group = textOf(frame, this.#header.group)
    const queue = { topic, group, queueId }
    const checkpoint =
      reviveQueueId === ORDERED_QUEUE_ID
        ? this.#ordered.find(queue, offset, popTimeMs)
        : this.#log.table.find(queue, startOffset, popTimeMs)
    const bit = checkpoint?.openBit(offset) ?? 0
    if (checkpoint === undefined || bit === 0) return false
    if (queueId >= (topics.get(topic)?.readQueueNums ?? 0)) return false
    if (startOffset < store.queues.keptMinOffset(topic, queueId)) return false
    if (!this.#isAdmitted(connectionId, checkpoint, frame, start, end)) return false
    const opaques = [opaque]
    const marks = this.#log.done(checkpoint, bit, (result) => {
      this.#respond(connectionId, opaques, result)
    })
    this.#last = { checkpoint, connectionId, opaques, marks }
    return true
  }

  #respond(connectionId: number, opaques: readonly number[], result: AppendResult): void {
    if (result.ok) {
      writeSuccesses(this.#context.port, connectionId, opaques)
      return
    }
    const failure = failureResponse(this.#context, appendFailure(result.code))
    const code = RequestCode.ACK_MESSAGE
    for (const opaque of opaques) {
      this.#context.respond({ connectionId, opaque, oneWay: false, code }, failure)
    }
  }
}

function textOf(bytes: Buffer, { start, end }: ByteRange): string {
  return bytes.toString('latin1', start, end)
}
