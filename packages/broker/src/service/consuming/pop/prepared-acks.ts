/**
 * The acknowledgements of prepared requests, in either protocol. Invariant: it takes only an open
 * message of a committed checkpoint, and gives the response that `AckRequests` would.
 */
import type { ErrorCode } from '@ringledger/base'
import { statusOf } from '@ringledger/grpc'
import { ResponseCode } from '@ringledger/protocol'
import { writeAcknowledged } from '../../../shared/grpc/call-records.ts'
import type { PreparedCall } from '../../../shared/pop/prepared-calls.ts'
import { writeSuccesses } from '../../../shared/response-frames.ts'
import { failureResponse } from '../../common/context/failures.ts'
import type { PreparedHandler, Ticket } from '../../common/context/request.ts'
import type { QueueView } from '../../common/context/store-view.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import type { Needs } from '../context.ts'
import type { Checkpoint, PoppedQueue } from './model/checkpoint.ts'
import { ORDERED_QUEUE_ID } from './model/receipt.ts'
import type { OrderedQueues } from './order/ordered-queues.ts'
import type { CheckpointLog } from './records/checkpoint-log.ts'
import type { PopQueue } from './records/pop-queue.ts'

interface AckedQueue extends PoppedQueue {
  readonly stored: QueueView
  unordered: PopQueue | undefined
}

/** Acknowledgements of one connection that arrive together, and go into the same round. */
interface AckBatch {
  /** Of the first one. */
  readonly ticket: Ticket
  readonly round: number
  readonly opaques: number[]
  readonly marks: { readonly failure: ErrorCode | undefined }[]
}

type PreparedAcksContext = Needs<'guard' | 'port' | 'requestTimes' | 'respond' | 'store' | 'topics'>

export class PreparedAcks {
  readonly #context: PreparedAcksContext
  readonly #log: CheckpointLog
  readonly #ordered: OrderedQueues
  #last: AckBatch | undefined
  /** It has no open message once it has left the table. */
  #lastFound: Checkpoint | undefined

  constructor(context: PreparedAcksContext, log: CheckpointLog, ordered: OrderedQueues) {
    this.#context = context
    this.#log = log
    this.#ordered = ordered
  }

  /** `topic` may be a retry topic. A change of it must revoke the prepared request. */
  handlerOf(topic: string, group: string): PreparedHandler {
    const queueCount = this.#context.topics.get(topic)?.readQueueNums ?? 0
    const queues: (AckedQueue | undefined)[] = []
    return (ticket, call) => {
      const { queueId } = call
      if (queueId >= queueCount) return false
      const queue = queues[queueId] ?? this.#queueOf(topic, group, queueId)
      if (queue === undefined || !this.#take(ticket, call, queue)) return false
      queues[queueId] = queue
      return true
    }
  }

  #queueOf(topic: string, group: string, queueId: number): AckedQueue | undefined {
    const stored = this.#context.store.queues.find(topic, queueId)
    return stored && { topic, group, queueId, stored, unordered: undefined }
  }

  #take(ticket: Ticket, call: PreparedCall, queue: AckedQueue): boolean {
    const checkpoint = this.#find(queue, call)
    const bit = checkpoint?.openBit(call.offset) ?? 0
    if (checkpoint === undefined || bit === 0) return false
    if (call.offset < queue.stored.keptMinOffset) return false
    const marks = this.#log.done(checkpoint, bit)
    const last = this.#last
    if (last?.round === this.#log.round && isTogether(last.ticket, ticket)) {
      last.opaques.push(ticket.opaque)
      last.marks.push(marks)
    } else this.#begin({ ticket, round: this.#log.round, opaques: [ticket.opaque], marks: [marks] })
    return true
  }

  #find(queue: AckedQueue, call: PreparedCall): Checkpoint | undefined {
    if (call.reviveQueueId === ORDERED_QUEUE_ID) {
      if (this.#ordered.isLateForQueue(queue, call.offset, call.popTimeMs)) return undefined
      return this.#ordered.find(queue, call.offset, call.popTimeMs)
    }
    if (queue.unordered?.isDropped === false) {
      const { startOffset, popTimeMs } = call
      const last = this.#lastFound
      const isOfQueue = last !== undefined && last.queue === queue.unordered
      if (isOfQueue && last.startOffset === startOffset && last.popTimeMs === popTimeMs) return last
      this.#lastFound = queue.unordered.find(startOffset, popTimeMs)
      return this.#lastFound
    }
    // Only a valid receipt may make the log keep a queue.
    const checkpoint = this.#log.table.find(queue, call.startOffset, call.popTimeMs)
    queue.unordered = checkpoint && this.#log.queueOf(queue.topic, queue.group, queue.queueId)
    return checkpoint
  }

  #begin(batch: AckBatch): void {
    this.#last = batch
    this.#log.afterRound(() => this.#respond(batch))
  }

  #respond({ ticket, opaques, marks }: AckBatch): void {
    const { port, requestTimes } = this.#context
    let count = 0
    for (let at = 0; at < opaques.length; at++) {
      const opaque = opaques[at] as number
      const failure = marks[at]?.failure
      if (failure === undefined) opaques[count++] = opaque
      else this.#fail({ ...ticket, opaque }, failure)
    }
    if (count === 0) return
    if (count < opaques.length) opaques.length = count
    requestTimes.responded(ticket, ResponseCode.SUCCESS, count)
    if (ticket.isFromRecord) writeAcknowledged(port, ticket.connectionId, opaques)
    else writeSuccesses(port, ticket.connectionId, opaques)
  }

  #fail(ticket: Ticket, code: ErrorCode): void {
    const failure = failureResponse(this.#context, appendFailure(code))
    const ext = { ackStatus: JSON.stringify(statusOf(failure)) }
    const response = ticket.isFromRecord ? { code: ResponseCode.SUCCESS, ext } : failure
    this.#context.respond(ticket, response)
  }
}

function isTogether(one: Ticket, other: Ticket): boolean {
  return one.connectionId === other.connectionId && one.receivedMs === other.receivedMs
}
