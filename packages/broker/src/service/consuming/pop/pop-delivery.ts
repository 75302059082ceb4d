/**
 * Delivers messages to pops. Invariant: a client receives a message only after its checkpoint has
 * committed, so the message is redelivered even if the client or this replica fails.
 */

import type { ErrorCode } from '@ringledger/base'
import { ResponseCode } from '@ringledger/protocol'
import { NO_MEMORY_REMARK } from '../../../shared/client-memory.ts'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import {
  type Popped,
  popHeader,
  type QueueMessages,
  sizeOfMessages,
} from '../../../shared/pop/popped.ts'
import { reauthorizeConsumer } from '../../common/context/authorize.ts'
import type { BrokerContext } from '../../common/context/context.ts'
import { failureResponse, respondLater } from '../../common/context/failures.ts'
import type { Ticket } from '../../common/context/request.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import type { Receiver } from '../../common/quotas/quotas.ts'
import { requireOffsetCapacity } from '../groups/consumer-offset.ts'
import { afterFetch } from '../scan/after-fetch.ts'
import type { CheckpointLog } from './checkpoint-log.ts'
import { checkMarks, updateMarks } from './cursors.ts'
import { holdBack } from './held-back-pops.ts'
import type { Isolation } from './isolation.ts'
import type { PopCursor } from './long-polling.ts'
import type { OrderedQueues } from './order/ordered-queues.ts'
import type { PopPositions } from './pop-positions.ts'
import type { PopQueue } from './pop-queue.ts'
import type { PopRequest } from './pop-request.ts'
import { flowControlRemark } from './pop-responses.ts'
import { messageCountOf, PopScan, type PopScanResult } from './pop-scan.ts'
import { ORDERED_QUEUE_ID } from './receipt.ts'

/** All checkpoints are in queue 0 of the revive topic. */
const REVIVE_QUEUE_ID = 0
const NOTHING: PopScanResult = { queues: [], restCount: 0, hasUnread: false, delayMs: 0 }

export type OnDelivered = (popped: Popped, ticket: Ticket, pop: PopRequest) => void

export interface Pop extends PopRequest, Receiver {
  /** Gets the messages. Every other outcome goes to the ticket. */
  readonly onPopped: OnDelivered
  /** Kept for its next scan. */
  cursor: PopCursor | undefined
}

/** A pop that waits for its checkpoints. */
interface TakenPop {
  readonly pop: Pop
  readonly ticket: Ticket
  readonly found: PopScanResult
  readonly sizeBytes: number
  readonly popTimeMs: number
  readonly endPosition: number
}

function reviveQueueOf({ isOrdered }: PopRequest): number {
  return isOrdered ? ORDERED_QUEUE_ID : REVIVE_QUEUE_ID
}

export class PopDelivery {
  readonly #context: BrokerContext
  readonly #log: CheckpointLog
  readonly #ordered: OrderedQueues
  readonly #isolation: Isolation
  readonly #scan: PopScan
  readonly #orderedScan: PopScan

  constructor(
    context: BrokerContext,
    log: CheckpointLog,
    positions: PopPositions,
    ordered: OrderedQueues,
    isolation: Isolation,
  ) {
    this.#context = context
    this.#log = log
    this.#ordered = ordered
    this.#isolation = isolation
    this.#scan = new PopScan(context, positions, isolation)
    this.#orderedScan = new PopScan(context, ordered, isolation)
  }

  /** Responds immediately or after a long poll. */
  pop(pop: Pop, ticket: Ticket, nowMs: number): void {
    if (ticket.oneWay) return
    this.#context.consumers.readModes.notePop(pop.topic.topicName, pop.group, nowMs)
    if (this.#hasNothing(pop, ticket)) this.#wait(pop, ticket, NOTHING, nowMs)
    else this.#search(pop, ticket, true, nowMs)
  }

  checkInvariants(): void {
    for (const cursor of this.#context.popLongPolls.cursors.all()) {
      checkMarks(cursor, this.#log.positions)
    }
  }

  /** Whether the pop can only wait, as most pops of a consumer that keeps up do. */
  #hasNothing(pop: Pop, { connectionId }: Ticket): boolean {
    const { cursor } = pop
    if (pop.isOrdered || cursor?.hasEnded !== false || this.#isolation.watches(pop)) return false
    if (!this.#context.connections.has(connectionId)) return false
    cursor.isUsed = true
    return !updateMarks(cursor, this.#log.positions) && !this.#log.limit.isFull(pop.group)
  }

  /** `isFirst`: no quota has delayed the pop yet. */
  #search(pop: Pop, ticket: Ticket, isFirst: boolean, nowMs: number): void {
    const { clock, connections, popLongPolls, quotas, settings, topics } = this.#context
    const { topicName } = pop.topic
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
      const cursor = pop.isOrdered ? undefined : this.#updatedCursorOf(pop, nowMs)
      return scan.run(limits === most ? pop : { ...pop, ...limits }, order, true, allowance, cursor)
    }
    afterFetch(this.#context, ticket, read, (found) => {
      const { limit } = this.#log
      // The message that woke this pop is still there for others.
      if (found === undefined) popLongPolls.wakeOne(topicName, pop.group, pop.queueId)
      else if (found.queues.length > 0) this.#deliver(pop, ticket, found)
      else if (found.neededBytes) this.#holdBack(pop, ticket, found.neededBytes)
      else if (limit.isFull(pop.group)) this.#reject(pop, ticket, limit.reject(pop.group))
      else this.#wait(pop, ticket, found, clock.monotonicMs())
      return undefined
    })
  }

  #cursorOf(pop: Pop): PopCursor {
    if (pop.cursor?.hasEnded !== false) {
      pop.cursor = this.#context.popLongPolls.cursors.obtain(pop.topic.topicName, pop.group)
    }
    return pop.cursor
  }

  #updatedCursorOf(pop: Pop, nowMs: number): PopCursor {
    const cursor = this.#cursorOf(pop)
    cursor.isUsed = true
    if (nowMs >= cursor.copiesUntilMs) cursor.copiesUntilMs = 0
    updateMarks(cursor, this.#log.positions)
    return cursor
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
    respond(ticket, { ...popHeader(pop, head, [], ResponseCode.POLLING_FULL), remark })
  }

  #holdBack(pop: Pop, ticket: Ticket, neededBytes: number): void {
    const { topic, group, queueId, deadlineMs } = pop
    const resume = (): void => this.#resume(pop, ticket, false)
    const wakeAnother = (): void =>
      this.#context.popLongPolls.wakeOne(topic.topicName, group, queueId)
    if (holdBack({ ticket, neededBytes, deadlineMs, resume, wakeAnother }, this.#context)) return
    this.#reject(pop, ticket, NO_MEMORY_REMARK)
  }

  #wait(pop: Pop, ticket: Ticket, found: PopScanResult, nowMs: number): void {
    const { restCount, hasUnread, delayMs, isOverQuota } = found
    const { role, popLongPolls, clock } = this.#context
    const isOver = nowMs >= pop.deadlineMs || role.isDraining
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
    this.#context.respond(ticket, popHeader(pop, head, [], code))
  }

  #hold(pop: Pop, ticket: Ticket, delayMs: number): boolean {
    const { clock, popLongPolls } = this.#context
    const delayedToMs = delayMs > 0 ? clock.monotonicMs() + delayMs : pop.deadlineMs
    const untilMs = Math.min(delayedToMs, pop.deadlineMs)
    const resume = (): void => this.#resume(pop, ticket, delayMs === 0)
    return popLongPolls.hold(this.#cursorOf(pop), pop, ticket, untilMs, resume)
  }

  #resume(suspended: Pop, ticket: Ticket, isFirst: boolean): void {
    const { clock, consumers, role, topics, respond } = this.#context
    const topic = topics.get(suspended.topic.topicName)
    if (!role.serving || topic === undefined) {
      const code = topic === undefined ? 'CLOSED' : 'NOT_LEADER'
      respond(ticket, failureResponse(this.#context, appendFailure(code)))
      return
    }
    const pop = topic === suspended.topic ? suspended : { ...suspended, topic }
    const nowMs = clock.monotonicMs()
    consumers.readModes.notePop(topic.topicName, pop.group, nowMs)
    respondLater(this.#context, ticket, () => this.#search(pop, ticket, isFirst, nowMs))
  }

  #deliver(pop: Pop, ticket: Ticket, found: PopScanResult): void {
    const { clock, memory, quotas, store } = this.#context
    let sizeBytes = 0
    for (const queue of found.queues) sizeBytes += sizeOfMessages(queue)
    memory.count(ticket, sizeBytes)
    quotas.chargeReceive(pop, messageCountOf(found.queues), sizeBytes)
    const endPosition = store.dispatchedPosition
    const taken = { pop, ticket, found, sizeBytes, popTimeMs: clock.wallMs(), endPosition }
    if (pop.isOrdered) this.#takeOrdered(taken)
    else this.#takeUnordered(taken)
  }

  #takeUnordered(taken: TakenPop): void {
    const { pop, found, popTimeMs } = taken
    const nowMs = this.#context.clock.monotonicMs()
    const checkpoints = found.queues.map((queue) =>
      this.#log.open(this.#positionIn(pop, queue), queue, popTimeMs, pop.invisibleMs, nowMs),
    )
    for (const checkpoint of checkpoints) this.#isolation.onDelivered(pop, checkpoint)
    this.#log.afterRound((failure) => {
      const { queues } = found
      const committed = failure ? queues.filter((_, at) => checkpoints[at]?.id !== -1) : queues
      this.#finish(taken, committed, failure)
    })
  }

  #positionIn({ cursor, group }: Pop, { topic, queueId }: QueueMessages): PopQueue {
    const known = topic === cursor?.topic ? cursor.queues[queueId]?.position : undefined
    return (known as PopQueue | undefined) ?? this.#log.queueOf(topic, group, queueId)
  }

  #takeOrdered(taken: TakenPop): void {
    const { pop, found, popTimeMs } = taken
    const committed: QueueMessages[] = []
    let failure: ErrorCode | undefined
    let waiting = found.queues.length
    for (const queue of found.queues) {
      const onWritten = (result: AppendResult, counts?: readonly number[]): void => {
        if (result.ok) committed.push({ ...queue, counts })
        else failure = result.code
        waiting -= 1
        if (waiting === 0) this.#finish(taken, committed, failure)
      }
      this.#isolation.onDelivered(pop, this.#ordered.take(pop, queue, popTimeMs, onWritten))
    }
  }

  /** `queues`: those whose checkpoints have committed. */
  #finish(taken: TakenPop, queues: readonly QueueMessages[], failure: ErrorCode = 'BUSY'): void {
    const { memory, popLongPolls, respond, stats } = this.#context
    const { pop, ticket, found, popTimeMs, endPosition } = taken
    const { restCount } = found
    const reviveQueueId = reviveQueueOf(pop)
    memory.count(ticket, -taken.sizeBytes)
    if (queues.length === 0) respond(ticket, failureResponse(this.#context, appendFailure(failure)))
    else pop.onPopped({ popTimeMs, reviveQueueId, restCount, queues, endPosition }, ticket, pop)
    for (const queue of queues) {
      stats.pulled(queue.topic, pop.group, queue.offsets.length, sizeOfMessages(queue))
    }
    this.#scanOf(pop).release(found.queues)
    const hasRest = restCount > 0 || queues.length < found.queues.length
    if (hasRest) popLongPolls.wakeOne(pop.topic.topicName, pop.group, pop.queueId)
  }
}
