/**
 * The steps of every pop: authorize, limit, scan, and then commit, hold back or wait. A `PopSource`
 * knows the queues. Invariant: a client receives a message only after its checkpoint has committed,
 * so the message is redelivered even if the client or this replica fails.
 */

import type { ErrorCode } from '@ringledger/base'
import { interrupted } from '@ringledger/base'
import { ResponseCode } from '@ringledger/protocol'
import { NO_MEMORY_REMARK } from '../../../../shared/client-memory.ts'
import type { AppendResult } from '../../../../shared/core-port-api.ts'
import {
  type PopHead,
  type Popped,
  type QueueMessages,
  sizeOfMessages,
} from '../../../../shared/pop/popped.ts'
import { reauthorizeConsumer } from '../../../common/context/authorize.ts'
import { failRequest, respondLater } from '../../../common/context/failures.ts'
import { Join } from '../../../common/context/join.ts'
import { requireUnpaused } from '../../../common/context/pause.ts'
import type { Ticket } from '../../../common/context/request.ts'
import { appendFailure } from '../../../common/messages/put-message.ts'
import type { Allowance } from '../../../common/port/response-memory.ts'
import type { Receiver } from '../../../common/quotas/quotas.ts'
import type { ConsumingContext } from '../../context.ts'
import { RECHECK_MS } from '../../groups/members/waiting-queues.ts'
import { authorizePopped } from '../../pull/denied-origins.ts'
import { afterFetch } from '../../scan/after-fetch.ts'
import type { Checkpoint, OrderState } from '../model/checkpoint.ts'
import type { PopRequest } from '../model/pop-request.ts'
import { flowControlRemark } from '../model/pop-responses.ts'
import { ORDERED_QUEUE_ID } from '../model/receipt.ts'
import type { ScannedQueue } from '../model/scanned-messages.ts'
import type { OrderedQueues } from '../order/ordered-queues.ts'
import type { CheckpointLog } from '../records/checkpoint-log.ts'
import type { PopQueue } from '../records/pop-queue.ts'
import type { DueMessages, Selection } from './due-messages.ts'
import type { Isolation } from './isolation.ts'
import type { PopCursor } from './long-polling.ts'
import { messageCountOf, type PopScanResult, type ScanOrder } from './pop-scan.ts'
import type { PrefetchLimit } from './prefetch-limit.ts'

/** All checkpoints are in queue 0 of the revive topic. */
const REVIVE_QUEUE_ID = 0
/** Time for the forwarding replica to return. Without it, a large message would wake every poll. */
const CREDIT_MS = 20
/** The longest that a pop of an SQS queue waits for copies, a reset, or its look-ahead. */
const COMMIT_MS = 1_000
/** For work that must outlive the client's connection. */
export const NO_CLIENT: Ticket = { connectionId: -1, opaque: 0, oneWay: true, code: 0 }
export const NOTHING: PopScanResult = { queues: [], restCount: 0, hasUnread: false, delayMs: 0 }
const AT_LIMIT: PopScanResult = { ...NOTHING, isAtLimit: true }

export type OnDelivered = (popped: Popped, ticket: Ticket, pop: PopRequest) => void

export interface Pop extends PopRequest, Receiver {
  /** Gets the messages. Every other outcome goes to the ticket. */
  readonly onPopped: OnDelivered
  /** Kept for its next scan. */
  cursor?: PopCursor | undefined
}

export interface PopSource<P extends Pop> {
  /** A pop has arrived. False: it can only wait, so it needs no scan. */
  begin?(pop: P, ticket: Ticket, nowMs: number): boolean
  /** A pop has waited, and what it names may have changed. @throws RequestError */
  resume?(pop: P, nowMs: number): P
  /** Runs before each scan, even if a limit prevents it. @throws RequestError */
  admit(pop: P, ticket: Ticket): void
  drawOrder(pop: P): ScanOrder
  /** Runs as an attempt. */
  find(pop: P, order: ScanOrder, allowance: Allowance, nowMs: number): PopScanResult
  /** False at the limit of long polls. */
  suspend(pop: P, ticket: Ticket, deadlineMs: number, resume: () => void): boolean
  /** A message wakes only one pop, so a pop that leaves it must wake the next. */
  wakeAnother(pop: P, found?: PopScanResult): void
  emptyHeader(pop: P, head: PopHead): Record<string, string>
  /** The response is sent: counts its messages, and releases the buffers of the scan. */
  finish(pop: P, found: PopScanResult, delivered: readonly QueueMessages[]): void
}

/** A pop that waits for its checkpoints. */
interface TakenPop<P> {
  readonly pop: P
  readonly ticket: Ticket
  readonly found: PopScanResult
  readonly sizeBytes: number
  readonly popTimeMs: number
  readonly endPosition: number
}

function reviveQueueOf({ isOrdered }: PopRequest): number {
  return isOrdered ? ORDERED_QUEUE_ID : REVIVE_QUEUE_ID
}

/** What a leader keeps about the pops of its term. */
export interface PopTables {
  readonly log: CheckpointLog
  readonly ordered: OrderedQueues
  readonly isolation: Isolation
  readonly prefetch: PrefetchLimit
  /** Lite topics have no retries. */
  readonly due?: DueMessages
}

export class PopDelivery<P extends Pop = Pop> {
  readonly #context: ConsumingContext
  readonly #log: CheckpointLog
  readonly #ordered: OrderedQueues
  readonly #isolation: Isolation
  readonly #prefetch: PrefetchLimit
  readonly #due: DueMessages | undefined
  readonly #source: PopSource<P>

  constructor(context: ConsumingContext, tables: PopTables, source: PopSource<P>) {
    this.#context = context
    this.#log = tables.log
    this.#ordered = tables.ordered
    this.#isolation = tables.isolation
    this.#prefetch = tables.prefetch
    this.#due = tables.due
    this.#source = source
  }

  /** Responds immediately or after a long poll. */
  pop(pop: P, ticket: Ticket, nowMs: number): void {
    if (ticket.oneWay) return
    requireUnpaused(this.#context)
    const mustScan = this.#source.begin?.(pop, ticket, nowMs) ?? true
    const mustSearch = mustScan || this.#log.limit.isFull(pop.group) || this.#due?.has(pop)
    if (mustSearch) this.#search(pop, ticket, true, nowMs)
    else this.#wait(pop, ticket, NOTHING, nowMs)
  }

  /** `isFirst`: no quota has delayed the pop yet. */
  #search(pop: P, ticket: Ticket, isFirst: boolean, nowMs: number, mayClaim = true): void {
    const { clock, connections, memory, quotas, settings } = this.#context
    const { limit } = this.#log
    const order = this.#source.drawOrder(pop)
    const read = (): PopScanResult | undefined => {
      if (!connections.has(ticket.connectionId)) return undefined
      if (this.#log.scope.isOver) throw appendFailure('NOT_LEADER')
      requireUnpaused(this.#context)
      this.#reauthorize(pop, ticket)
      this.#source.admit(pop, ticket)
      const hasDue = mayClaim && this.#due?.has(pop)
      // Ordered messages that are popped again need no further checkpoint, and claims end some.
      if (limit.isFull(pop.group) && !pop.isOrdered && !hasDue) return NOTHING
      const room = this.#prefetch.roomFor(pop, nowMs)
      if (room === 0) return AT_LIMIT
      const delayMs = quotas.receiveDelayMs(pop, isFirst)
      if (delayMs > 0) return { ...NOTHING, delayMs, isOverQuota: true }
      const most = {
        maxMessages: Math.min(pop.maxMessages, room),
        maxBytes: settings.maxTransferBytesOnMessageInMemory,
      }
      const limits = quotas.capped(pop, most)
      const limited = limits === most && room >= pop.maxMessages ? pop : { ...pop, ...limits }
      const find = (): PopScanResult => {
        const found = this.#source.find(limited, order, memory.allowanceOf(ticket), nowMs)
        this.#authorizeFound(pop, ticket, found)
        return found
      }
      return hasDue ? this.#findOrClaim(limited, find) : find()
    }
    afterFetch(this.#context, ticket, read, (found) => {
      if (pop.isOfQueue && mayClaim && found?.queues.length)
        this.#due?.setYielding(pop.group, false)
      if (found === undefined) this.#source.wakeAnother(pop)
      else if (found.queues.length > 0) this.#deliver(pop, ticket, found)
      else if (found.due) this.#awaitCopies(pop, ticket, found.due)
      else if (found.neededBytes) this.#holdBack(pop, ticket, found, found.neededBytes)
      else if (limit.isFull(pop.group)) this.#reject(pop, ticket, limit.reject(pop.group))
      else this.#wait(pop, ticket, found, clock.monotonicMs())
      // Messages may have become due while it waited for copies, which another pop may have taken.
      if (!mayClaim && this.#due?.has(pop)) this.#source.wakeAnother(pop)
      return undefined
    })
  }

  #findOrClaim(pop: P, find: () => PopScanResult): PopScanResult {
    const due = this.#due?.select(pop)
    if (!due?.claims.length) return find()
    const yields = due.fillsPop && this.#due?.yields(pop.group)
    const found = yields && !this.#log.limit.isFull(pop.group) ? find() : NOTHING
    return found.queues.length > 0 ? found : { ...NOTHING, due }
  }

  /** No new message wakes it, because the copies would then wait without a receipt. */
  #awaitCopies(pop: P, ticket: Ticket, { claims, fillsPop }: Selection): void {
    const { clock, pullLongPolls, longPolls } = this.#context
    this.#due?.setYielding(pop.group, fillsPop)
    const resume = (): void => this.#resume(pop, ticket, false, false)
    const untilMs = clock.monotonicMs() + COMMIT_MS
    if (!pullLongPolls.suspendUntil(ticket, untilMs, resume)) throw appendFailure('BUSY')
    const join = new Join(claims.length, () => longPolls.cancel(ticket) && resume())
    for (const claim of claims) this.#due?.claim(claim, () => join.done())
  }

  #reauthorize(pop: P, ticket: Ticket): void {
    try {
      reauthorizeConsumer(ticket, pop.caller, pop.group, pop.topic.topicName, this.#context)
    } catch (error) {
      // Another user of the consumer group may be waiting.
      this.#source.wakeAnother(pop)
      throw error
    }
  }

  #authorizeFound(pop: P, ticket: Ticket, found: PopScanResult): void {
    try {
      authorizePopped(pop.topic.topicName, found.queues, pop.caller, ticket, this.#context)
    } catch (error) {
      this.#source.finish(pop, found, [])
      this.#source.wakeAnother(pop, found)
      throw error
    }
  }

  /** Clients back off after this code. An empty response would claim that there is no message. */
  #reject(pop: P, ticket: Ticket, remark: string): void {
    this.#respondEmpty(pop, ticket, ResponseCode.POLLING_FULL, remark, 0)
  }

  #respondEmpty(pop: P, ticket: Ticket, code: number, remark: string, restCount: number): void {
    const { respond, clock } = this.#context
    const head = { popTimeMs: clock.wallMs(), reviveQueueId: reviveQueueOf(pop), restCount }
    respond(ticket, { code, remark, ext: this.#source.emptyHeader(pop, head) })
  }

  /** The next message does not fit into the client's memory, and stays visible for others. */
  #holdBack(pop: P, ticket: Ticket, found: PopScanResult, neededBytes: number): void {
    const { clock, pullLongPolls, memory, role } = this.#context
    const { credit } = ticket
    const nowMs = clock.monotonicMs()
    const wakeAnother = (): void => this.#source.wakeAnother(pop, found)
    if (credit !== undefined && (!credit.isReserved || neededBytes > credit.sizeBytes)) {
      credit.ask(neededBytes)
      if (!pullLongPolls.suspendUntil(NO_CLIENT, nowMs + CREDIT_MS, wakeAnother)) wakeAnother()
      return
    }
    wakeAnother()
    const leftMs = (credit?.deadlineMs ?? pop.deadlineMs) - nowMs
    const delayMs = memory.retryDelayMs(ticket, neededBytes, leftMs)
    const resume = (): void => this.#resume(pop, ticket, false)
    if (
      delayMs > 0 &&
      !role.isDraining &&
      pullLongPolls.suspendUntil(ticket, nowMs + delayMs, resume)
    )
      return
    this.#reject(pop, ticket, NO_MEMORY_REMARK)
  }

  #wait(pop: P, ticket: Ticket, found: PopScanResult, nowMs: number): void {
    const { restCount, hasUnread, delayMs, isOverQuota, isAtLimit } = found
    const isUnfinished = pop.isOfQueue && (hasUnread || this.#awaitsReset(pop))
    const deadlineMs = pop.deadlineMs + (isUnfinished ? COMMIT_MS : 0)
    const isOver = nowMs >= deadlineMs || this.#context.role.isDraining
    // The message that has woken this pop is still there.
    if (isAtLimit) this.#source.wakeAnother(pop)
    if (!isOver && this.#suspend(pop, ticket, found, nowMs, deadlineMs)) {
      // The rest is read in the next round, after other requests.
      if (hasUnread) this.#source.wakeAnother(pop)
    } else if (delayMs > 0 && !isOverQuota) {
      // gRPC would turn a rejection into an error, and a quota causes none.
      this.#reject(pop, ticket, flowControlRemark(pop.group))
    } else {
      const code = isOver ? ResponseCode.POLLING_TIMEOUT : ResponseCode.POLLING_FULL
      this.#respondEmpty(pop, ticket, code, 'NO_MESSAGE_IN_QUEUE', restCount)
    }
  }

  /** SQS clients expect even a short poll after a purge to find a new message. */
  #awaitsReset({ isOrdered, topic: { topicName, readQueueNums }, group }: P): boolean {
    const ids = Array.from({ length: isOrdered ? readQueueNums : 0 }, (_, id) => id)
    return ids.some((id) => this.#ordered.windows.awaitReset(topicName, group, id))
  }

  #suspend(
    pop: P,
    ticket: Ticket,
    found: PopScanResult,
    nowMs: number,
    deadlineMs: number,
  ): boolean {
    const { delayMs, isAtLimit } = found
    const waitMs = delayMs || (found.awaitsOthers ? RECHECK_MS : Number.POSITIVE_INFINITY)
    const untilMs = Math.min(nowMs + waitMs, deadlineMs)
    const polls = isAtLimit ? this.#prefetch : this.#source
    return polls.suspend(pop, ticket, untilMs, () => this.#resume(pop, ticket, delayMs === 0))
  }

  #resume(pop: P, ticket: Ticket, isFirst: boolean, mayClaim = true): void {
    respondLater(this.#context, ticket, () => {
      if (!this.#context.role.serving) throw appendFailure('NOT_LEADER')
      const nowMs = this.#context.clock.monotonicMs()
      this.#search(this.#source.resume?.(pop, nowMs) ?? pop, ticket, isFirst, nowMs, mayClaim)
    })
  }

  #deliver(pop: P, ticket: Ticket, found: PopScanResult): void {
    const { clock, memory, quotas, store } = this.#context
    let sizeBytes = 0
    for (const queue of found.queues) sizeBytes += sizeOfMessages(queue)
    memory.count(ticket, sizeBytes)
    quotas.chargeReceive(pop, messageCountOf(found.queues), sizeBytes)
    const endPosition = store.dispatchedPosition
    const popTimeMs = this.#repeatedPopTimeMs(pop, found) ?? clock.wallMs()
    const taken = { pop, ticket, found, sizeBytes, popTimeMs, endPosition }
    try {
      if (pop.isOrdered) this.#takeOrdered(taken)
      else this.#takeUnordered(taken)
    } catch (error) {
      // A position that has moved without its checkpoint would skip messages.
      throw interrupted('taking the messages of a pop', error)
    }
  }

  /** In SQS, a receive that repeats its attempt id returns the same receipt handles. */
  #repeatedPopTimeMs(pop: P, { queues }: PopScanResult): number | undefined {
    if (!pop.isOfQueue || pop.attemptId === undefined) return undefined
    const { windows } = this.#ordered
    return queues
      .map(({ topic, queueId }) => windows.get(topic, pop.group, queueId))
      .map((window) => window?.deliveryOfAttempt(pop.attemptId)?.popTimeMs)
      .find((timeMs) => timeMs !== undefined)
  }

  #takeUnordered(taken: TakenPop<P>): void {
    const { pop, found, popTimeMs } = taken
    const nowMs = this.#context.clock.monotonicMs()
    const checkpoints = found.queues.map((queue) => {
      const position = this.#positionIn(pop, queue)
      const checkpoint = this.#log.open(position, queue, popTimeMs, pop.invisibleMs, nowMs)
      checkpoint.acksMayWait = pop.acksMayWait === true
      this.#onTaken(pop, checkpoint, queue)
      return checkpoint
    })
    this.#log.afterRound((failure) => {
      const { queues } = found
      const committed = failure ? queues.filter((_, at) => checkpoints[at]?.id !== -1) : queues
      this.#finish(taken, committed, failure)
    })
  }

  #onTaken(pop: P, checkpoint: Checkpoint, queue: ScannedQueue): void {
    this.#isolation.onDelivered(pop, checkpoint, queue)
    this.#prefetch.onDelivered(pop, checkpoint, queue.offsets.length)
  }

  #positionIn({ cursor, group }: Pop, { topic, queueId }: QueueMessages): PopQueue {
    const known = topic === cursor?.topic ? cursor.queues[queueId]?.position : undefined
    return (known as PopQueue | undefined) ?? this.#log.queueOf(topic, group, queueId)
  }

  #takeOrdered(taken: TakenPop<P>): void {
    const { pop, found, popTimeMs } = taken
    const committed: QueueMessages[] = []
    const onAll = (failure?: ErrorCode): void => this.#finish(taken, committed, failure)
    const join = new Join(found.queues.length, onAll)
    for (const queue of found.queues) {
      const onWritten = (result: AppendResult, { counts, firstPopMs }: OrderState): void => {
        if (result.ok) committed.push({ ...queue, counts, firstPopMs })
        join.done(result.ok ? undefined : result.code)
      }
      this.#onTaken(pop, this.#ordered.take(pop, queue, popTimeMs, onWritten), queue)
    }
  }

  /** `queues`: those whose checkpoints have committed. */
  #finish(taken: TakenPop<P>, queues: readonly QueueMessages[], failure: ErrorCode = 'BUSY'): void {
    const { memory } = this.#context
    const { pop, ticket, found, popTimeMs, endPosition } = taken
    const { restCount } = found
    const reviveQueueId = reviveQueueOf(pop)
    memory.count(ticket, -taken.sizeBytes)
    try {
      if (queues.length === 0) throw appendFailure(failure)
      pop.onPopped({ popTimeMs, reviveQueueId, restCount, queues, endPosition }, ticket, pop)
    } catch (error) {
      failRequest(this.#context, ticket, error)
    }
    this.#source.finish(pop, found, queues)
    const hasRest = restCount > 0 || queues.length < found.queues.length
    if (hasRest || this.#due?.has(pop)) this.#source.wakeAnother(pop)
  }
}
