/**
 * Hands out messages to pops. Owns the rule that a client gets a message only after its check point
 * has committed, so that the message returns whatever becomes of the client and of this node.
 */
import type { ErrorCode } from '@ringledger/base'
import { ResponseCode } from '@ringledger/protocol'
import type { AppendResult } from '../../shared/core-port-api.ts'
import type { BrokerContext } from '../context/context.ts'
import { answerLater, failureAnswer } from '../context/failures.ts'
import type { Ticket } from '../context/request.ts'
import { appendFailure } from '../messages/put-message.ts'
import { CheckPoint } from './check-point.ts'
import type { CheckPointLog } from './check-point-log.ts'
import type { OrderedQueues } from './ordered-queues.ts'
import { emptyAnswer, type GivenQueue, type OnPopped } from './pop-answer.ts'
import type { PopPositions } from './pop-positions.ts'
import type { PopRequest } from './pop-request.ts'
import { type Found, type FoundQueue, PopScan } from './pop-scan.ts'
import { ORDERED_QUEUE_ID } from './receipt.ts'
import type { OnWritten } from './revive-queue.ts'
import { holdForMessages } from './waiting.ts'

/** Everything is in the first queue of the revive topic. */
const REVIVE_QUEUE_ID = 0
const NOTHING: Found = { queues: [], restCount: 0, hasUnread: false }

export interface Pop extends PopRequest {
  /** Gets the messages. Every other outcome goes to the ticket. */
  readonly onPopped: OnPopped
}

function reviveQueueOf({ isOrdered }: PopRequest): number {
  return isOrdered ? ORDERED_QUEUE_ID : REVIVE_QUEUE_ID
}

export class PopDelivery {
  readonly #context: BrokerContext
  readonly #log: CheckPointLog
  readonly #positions: PopPositions
  readonly #ordered: OrderedQueues
  readonly #scan: PopScan
  readonly #orderedScan: PopScan

  constructor(
    context: BrokerContext,
    log: CheckPointLog,
    positions: PopPositions,
    ordered: OrderedQueues,
  ) {
    this.#context = context
    this.#log = log
    this.#positions = positions
    this.#ordered = ordered
    this.#scan = new PopScan(context, positions)
    this.#orderedScan = new PopScan(context, ordered)
  }

  /** Answers now or later. */
  pop(pop: Pop, ticket: Ticket): void {
    const { connections } = this.#context
    if (ticket.oneWay || !connections.has(ticket.connectionId)) return
    const isFull = this.#log.quota.isFull(pop.group)
    // Ordered messages that are popped again need no further check point.
    const found = isFull && !pop.isOrdered ? NOTHING : this.#scanOf(pop).run(pop)
    if (found.queues.length > 0) this.#give(pop, ticket, found)
    else if (isFull) this.#reject(pop, ticket)
    else this.#wait(pop, ticket, found)
  }

  #scanOf({ isOrdered }: PopRequest): PopScan {
    return isOrdered ? this.#orderedScan : this.#scan
  }

  /** Clients pause after this code. An empty response would say that there is no message. */
  #reject(pop: PopRequest, ticket: Ticket): void {
    const { answer, clock } = this.#context
    const head = { popTimeMs: clock.wallMs(), reviveQueueId: reviveQueueOf(pop), restCount: 0 }
    const remark = this.#log.quota.reject(pop.group)
    answer(ticket, { ...emptyAnswer(pop, head, ResponseCode.POLLING_FULL), remark })
  }

  #wait(pop: Pop, ticket: Ticket, { restCount, hasUnread }: Found): void {
    const { held, heldPops, clock } = this.#context
    const isOver = clock.monotonicMs() >= pop.deadlineMs || held.isDraining
    const isHeld = !isOver && this.#hold(pop, ticket)
    if (isHeld) {
      // The rest is read in the next round, after other requests.
      if (hasUnread) heldPops.wakeOne(pop.topic.topicName, pop.group, pop.queueId)
      return
    }
    const code = isOver ? ResponseCode.POLLING_TIMEOUT : ResponseCode.POLLING_FULL
    const head = { popTimeMs: clock.wallMs(), reviveQueueId: reviveQueueOf(pop), restCount }
    this.#context.answer(ticket, emptyAnswer(pop, head, code))
  }

  #hold(pop: Pop, ticket: Ticket): boolean {
    return holdForMessages(this.#context, pop, ticket, () => this.#resume(pop, ticket))
  }

  #resume(held: Pop, ticket: Ticket): void {
    const { role, topics, answer } = this.#context
    const topic = topics.get(held.topic.topicName)
    if (!role.serving || topic === undefined) {
      const code = topic === undefined ? 'CLOSED' : 'NOT_LEADER'
      answer(ticket, failureAnswer(this.#context, appendFailure(code)))
      return
    }
    answerLater(this.#context, ticket, () => this.pop({ ...held, topic }, ticket))
  }

  #give(pop: Pop, ticket: Ticket, found: Found): void {
    const { clock, deferred, heldPops } = this.#context
    const scan = this.#scanOf(pop)
    const sizeBytes = found.queues.reduce((sum, { bytes }) => sum + bytes.length, 0)
    if (!deferred.reserve(sizeBytes)) {
      scan.release(found.queues)
      throw appendFailure('BUSY')
    }
    const popTimeMs = clock.wallMs()
    const given: GivenQueue[] = []
    let failure: ErrorCode = 'BUSY'
    let waiting = 1
    const finish = (): void => {
      waiting -= 1
      if (waiting > 0) return
      deferred.release(sizeBytes)
      if (given.length === 0) {
        this.#context.answer(ticket, failureAnswer(this.#context, appendFailure(failure)))
      } else this.#answer(pop, popTimeMs, given, found.restCount)
      scan.release(found.queues)
      const hasRest = found.restCount > 0 || given.length < found.queues.length
      if (hasRest) heldPops.wakeOne(pop.topic.topicName, pop.group, pop.queueId)
    }
    for (const queue of found.queues) {
      waiting += 1
      const onWritten = (result: AppendResult, counts?: readonly number[]): void => {
        if (result.ok) given.push({ ...queue, counts })
        else failure = result.code
        finish()
      }
      if (pop.isOrdered) this.#ordered.take(pop, queue, popTimeMs, onWritten)
      else this.#write(pop, queue, popTimeMs, onWritten)
    }
    finish()
  }

  #write(pop: PopRequest, found: FoundQueue, popTimeMs: number, onWritten: OnWritten): void {
    const { group, invisibleMs } = pop
    const { topic, queueId, offsets, fromOffset, nextOffset } = found
    const messages = { topic, group, queueId, offsets, popTimeMs, invisibleMs }
    const checkPoint = new CheckPoint(messages, this.#context.clock.monotonicMs())
    const taking = this.#positions.take(messages, found)
    const isMoved = this.#positions.takeMoved(topic, group, queueId) || undefined
    const onDone: OnWritten = (result) => {
      if (result.ok) {
        this.#log.table.add(checkPoint)
        this.#positions.written(taking, fromOffset)
      } else this.#positions.failed(taking, fromOffset)
      onWritten(result)
    }
    const recordedTo = this.#context.offsets.query(topic, group, queueId)
    const record = { messages, doneMask: 0, fromOffset, recordedTo, nextOffset, isMoved }
    if (!this.#log.write(checkPoint, record, onDone)) onDone({ ok: false, code: 'BUSY' })
  }

  #answer(pop: Pop, popTimeMs: number, given: readonly GivenQueue[], restCount: number): void {
    const { stats } = this.#context
    pop.onPopped({ popTimeMs, reviveQueueId: reviveQueueOf(pop), restCount, queues: given })
    for (const { topic, offsets, bytes } of given) {
      stats.pulled(topic, pop.group, offsets.length, bytes.length)
    }
  }
}
