/**
 * Delivers messages to pops. Invariant: a client receives a message only after its checkpoint has
 * committed, so the message is redelivered even if the client or this replica fails.
 */

import type { ErrorCode } from '@ringledger/base'
import { ResponseCode } from '@ringledger/protocol'
import { NO_MEMORY_REMARK } from '../../shared/client-memory.ts'
import type { AppendResult } from '../../shared/core-port-api.ts'
import { reauthorizeConsumer } from '../context/authorize.ts'
import type { BrokerContext } from '../context/context.ts'
import { failureResponse, respondLater } from '../context/failures.ts'
import type { Ticket } from '../context/request.ts'
import { requireOffsetCapacity } from '../groups/consumer-offset.ts'
import { appendFailure } from '../messages/put-message.ts'
import type { Receiver } from '../quotas/quotas.ts'
import { afterFetch } from '../scan/after-fetch.ts'
import type { CheckpointLog } from './checkpoint-log.ts'
import { holdBack } from './held-back-pops.ts'
import type { OrderedQueues } from './order/ordered-queues.ts'
import type { PopPositions } from './pop-positions.ts'
import type { PopRequest } from './pop-request.ts'
import {
  type DeliveredQueue,
  emptyResponse,
  flowControlRemark,
  type OnPopped,
} from './pop-responses.ts'
import { messageCountOf, PopScan, type PopScanResult } from './pop-scan.ts'
import { ORDERED_QUEUE_ID } from './receipt.ts'
import { startLongPoll } from './start-long-poll.ts'

/** All checkpoints are in queue 0 of the revive topic. */
const REVIVE_QUEUE_ID = 0
const NOTHING: PopScanResult = { queues: [], restCount: 0, hasUnread: false, delayMs: 0 }

export interface Pop extends PopRequest, Receiver {
  /** Gets the messages. Every other outcome goes to the ticket. */
  readonly onPopped: OnPopped
}

function reviveQueueOf({ isOrdered }: PopRequest): number {
  return isOrdered ? ORDERED_QUEUE_ID : REVIVE_QUEUE_ID
}

export class PopDelivery {
  readonly #context: BrokerContext
  readonly #log: CheckpointLog
  readonly #ordered: OrderedQueues
  readonly #scan: PopScan
  readonly #orderedScan: PopScan

  constructor(
    context: BrokerContext,
    log: CheckpointLog,
    positions: PopPositions,
    ordered: OrderedQueues,
  ) {
    this.#context = context
    this.#log = log
    this.#ordered = ordered
    this.#scan = new PopScan(context, positions)
    this.#orderedScan = new PopScan(context, ordered)
  }

  /** Responds immediately or after a long poll. */
  pop(pop: Pop, ticket: Ticket, isFirst = true): void {
    if (ticket.oneWay) return
    const { clock, connections, popLongPolls, quotas, settings, topics } = this.#context
    const { topicName } = pop.topic
    this.#context.readers.notePop(topicName, pop.group, clock.monotonicMs())
    const scan = this.#scanOf(pop)
    const order = scan.drawOrder()
    const read = (): PopScanResult | undefined => {
      if (!connections.has(ticket.connectionId)) return undefined
      if (this.#log.isClosed) throw appendFailure('NOT_LEADER')
      if (topics.get(topicName) === undefined) throw appendFailure('CLOSED')
      requireOffsetCapacity(this.#context, topicName, pop.group)
      this.#reauthorize(pop, ticket)
      // Ordered messages that are popped again need no further checkpoint.
      if (this.#log.limit.isFull(pop.group) && !pop.isOrdered) return NOTHING
      const delayMs = quotas.receiveDelayMs(pop, isFirst)
      if (delayMs > 0) return { ...NOTHING, delayMs, isOverQuota: true }
      const most = {
        maxMessages: pop.maxMessages,
        maxBytes: settings.maxTransferBytesOnMessageInMemory,
      }
      const limits = quotas.capped(pop, most)
      const allowance = this.#context.memory.allowanceOf(ticket)
      return scan.run(limits === most ? pop : { ...pop, ...limits }, order, true, allowance)
    }
    afterFetch(this.#context, ticket, read, (found) => {
      // The message that woke this pop is still there for others.
      if (found === undefined) popLongPolls.wakeOne(topicName, pop.group, pop.queueId)
      else if (found.queues.length > 0) this.#deliver(pop, ticket, found)
      else if (found.neededBytes) this.#holdBack(pop, ticket, found.neededBytes)
      else if (!this.#log.limit.isFull(pop.group)) this.#wait(pop, ticket, found)
      else this.#reject(pop, ticket, this.#log.limit.reject(pop.group))
      return undefined
    })
  }

  #reauthorize({ caller, group, topic, queueId }: Pop, ticket: Ticket): void {
    try {
      reauthorizeConsumer(ticket, caller, group, topic.topicName, this.#context)
    } catch (error) {
      // A message wakes only one pop, and another user of the consumer group may be waiting.
      this.#context.popLongPolls.wakeOne(topic.topicName, group, queueId)
      throw error
    }
  }

  #scanOf({ isOrdered }: PopRequest): PopScan {
    return isOrdered ? this.#orderedScan : this.#scan
  }

  /** Clients back off after this code. An empty response would claim that there is no message. */
  #reject(pop: PopRequest, ticket: Ticket, remark: string): void {
    const { respond, clock } = this.#context
    const head = { popTimeMs: clock.wallMs(), reviveQueueId: reviveQueueOf(pop), restCount: 0 }
    respond(ticket, { ...emptyResponse(pop, head, ResponseCode.POLLING_FULL), remark })
  }

  #holdBack(pop: Pop, ticket: Ticket, neededBytes: number): void {
    const { topic, group, queueId, deadlineMs } = pop
    const resume = (): void => this.#resume(pop, ticket, false)
    const wakeAnother = (): void =>
      this.#context.popLongPolls.wakeOne(topic.topicName, group, queueId)
    if (holdBack({ ticket, neededBytes, deadlineMs, resume, wakeAnother }, this.#context)) return
    this.#reject(pop, ticket, NO_MEMORY_REMARK)
  }

  #wait(pop: Pop, ticket: Ticket, found: PopScanResult): void {
    const { restCount, hasUnread, delayMs, isOverQuota } = found
    const { role, popLongPolls, clock } = this.#context
    const isOver = clock.monotonicMs() >= pop.deadlineMs || role.isDraining
    const isWaiting = !isOver && this.#hold(pop, ticket, delayMs)
    if (isWaiting) {
      // The rest is read in the next round, after other requests.
      if (hasUnread) popLongPolls.wakeOne(pop.topic.topicName, pop.group, pop.queueId)
      return
    }
    // gRPC would turn a rejection into an error, and a quota causes none.
    if (delayMs > 0 && !isOverQuota) {
      this.#reject(pop, ticket, flowControlRemark(pop.group))
      return
    }
    const code = isOver ? ResponseCode.POLLING_TIMEOUT : ResponseCode.POLLING_FULL
    const head = { popTimeMs: clock.wallMs(), reviveQueueId: reviveQueueOf(pop), restCount }
    this.#context.respond(ticket, emptyResponse(pop, head, code))
  }

  #hold(pop: Pop, ticket: Ticket, delayMs: number): boolean {
    const deadlineMs = Math.min(pop.deadlineMs, this.#context.clock.monotonicMs() + delayMs)
    const poll = delayMs > 0 ? { ...pop, deadlineMs } : pop
    return startLongPoll(this.#context, poll, ticket, () =>
      this.#resume(pop, ticket, delayMs === 0),
    )
  }

  #resume(suspended: Pop, ticket: Ticket, isFirst: boolean): void {
    const { role, topics, respond } = this.#context
    const topic = topics.get(suspended.topic.topicName)
    if (!role.serving || topic === undefined) {
      const code = topic === undefined ? 'CLOSED' : 'NOT_LEADER'
      respond(ticket, failureResponse(this.#context, appendFailure(code)))
      return
    }
    respondLater(this.#context, ticket, () => this.pop({ ...suspended, topic }, ticket, isFirst))
  }

  #deliver(pop: Pop, ticket: Ticket, found: PopScanResult): void {
    const { clock, memory, popLongPolls } = this.#context
    const scan = this.#scanOf(pop)
    const sizeBytes = found.queues.reduce((sum, { bytes }) => sum + bytes.length, 0)
    memory.count(ticket, sizeBytes)
    this.#context.quotas.chargeReceive(pop, messageCountOf(found.queues), sizeBytes)
    const popTimeMs = clock.wallMs()
    const delivered: DeliveredQueue[] = []
    let failure: ErrorCode = 'BUSY'
    let waiting = 1
    const finish = (): void => {
      waiting -= 1
      if (waiting > 0) return
      memory.count(ticket, -sizeBytes)
      if (delivered.length === 0) {
        this.#context.respond(ticket, failureResponse(this.#context, appendFailure(failure)))
      } else this.#respond(pop, popTimeMs, delivered, found.restCount)
      scan.release(found.queues)
      const hasRest = found.restCount > 0 || delivered.length < found.queues.length
      if (hasRest) popLongPolls.wakeOne(pop.topic.topicName, pop.group, pop.queueId)
    }
    if (pop.isOrdered) {
      for (const queue of found.queues) {
        waiting += 1
        const onWritten = (result: AppendResult, counts?: readonly number[]): void => {
          if (result.ok) delivered.push({ ...queue, counts })
          else failure = result.code
          finish()
        }
        this.#ordered.take(pop, queue, popTimeMs, onWritten)
      }
      finish()
      return
    }
    const nowMs = clock.monotonicMs()
    const checkpoints = found.queues.map((one) => {
      const queue = this.#log.queueOf(one.topic, pop.group, one.queueId)
      return this.#log.open(queue, one, popTimeMs, pop.invisibleMs, nowMs)
    })
    this.#log.afterRound((code) => {
      failure = code ?? failure
      delivered.push(...found.queues.filter((_, at) => checkpoints[at]?.id !== -1))
      finish()
    })
  }

  #respond(
    pop: Pop,
    popTimeMs: number,
    delivered: readonly DeliveredQueue[],
    restCount: number,
  ): void {
    const { stats } = this.#context
    pop.onPopped({ popTimeMs, reviveQueueId: reviveQueueOf(pop), restCount, queues: delivered })
    for (const { topic, offsets, bytes } of delivered) {
      stats.pulled(topic, pop.group, offsets.length, bytes.length)
    }
  }
}
