/**
 * POP consumption: consumers request messages of a topic instead of a queue and acknowledge each
 * one, so there is no rebalancing. RocketMQ's proxy consumes this way for all its clients.
 * `PopService` routes the requests and owns the state of one leader term, `PopDelivery` serves
 * pops, and `PeekHandler` serves the read-only requests. Invariant: only the leader serves POP, and
 * only after replaying earlier leaders' checkpoints. docs/design/pop.md describes failover.
 */

import { assert, type ErrorCode } from '@ringledger/base'
import { extBool, extInt, RequestCode, ResponseCode, requireExt } from '@ringledger/protocol'
import type { StateRecord } from '@ringledger/store/state'
import type { MetricSamples } from '../../metrics/samples.ts'
import { NO_MEMORY_REMARK } from '../../shared/client-memory.ts'
import type { AppendResult } from '../../shared/core-port-api.ts'
import { afterReads } from '../context/after-reads.ts'
import { type RequestOrigin, reauthorizeConsumer } from '../context/authorize.ts'
import type { BrokerService } from '../context/broker-service.ts'
import type { BrokerContext, Handler, Needs } from '../context/context.ts'
import { failureResponse, respondLater } from '../context/failures.ts'
import type { OpenCheckpoints } from '../context/open-work.ts'
import { type BrokerRequest, RequestError, type Response, type Ticket } from '../context/request.ts'
import { requireOffsetCapacity } from '../groups/consumer-offset.ts'
import { tagSubscription } from '../groups/subscription.ts'
import { DeferredRequests } from '../messages/deferred-requests.ts'
import { appendFailure } from '../messages/put-message.ts'
import type { OnWritten } from '../messages/revive-queue.ts'
import type { Receiver } from '../quotas/quotas.ts'
import { afterFetch } from '../scan/after-fetch.ts'
import {
  AckRequests,
  changedResponse,
  checkPopped,
  FastAcks,
  inLiteTopic,
  type OnChanged,
  type PoppedMessage,
  readBatch,
  readPopped,
  readTimeChange,
  type TimeChange,
  VOID_RECEIPT,
} from './acknowledgements.ts'
import { Checkpoint, MAX_MESSAGES_PER_POP } from './checkpoint.ts'
import { CheckpointLog } from './checkpoint-log.ts'
import { EarlyReceipts } from './early-receipts.ts'
import { holdBack } from './held-back-pops.ts'
import { OrderedQueues } from './ordered-queues.ts'
import {
  checkGroup,
  checkPoll,
  checkTopic,
  type PopParameters,
  type PopRequest,
  readPoll,
  readPop,
} from './pop-request.ts'
import {
  type DeliveredQueue,
  emptyResponse,
  flowControlRemark,
  messageCountOf,
  type OnPopped,
  PopPositions,
  PopResponses,
  PopScan,
  type PopScanResult,
  type ScannedQueue,
} from './pop-scan.ts'
import { ORDERED_QUEUE_ID, popRetryTopicsOf } from './receipt.ts'
import { Redelivery } from './redelivery.ts'
import { RetryMover } from './retry-mover.ts'

/** All checkpoints are in queue 0 of the revive topic. */
const REVIVE_QUEUE_ID = 0
const NOTHING: PopScanResult = { queues: [], restCount: 0, hasUnread: false, delayMs: 0 }

interface LeaderState {
  readonly log: CheckpointLog
  readonly positions: PopPositions
  readonly ordered: OrderedQueues
  readonly delivery: PopDelivery
  readonly early: EarlyReceipts
  readonly acks: AckRequests
  readonly fastAcks: FastAcks
  readonly peeks: PeekHandler
  readonly revive: Redelivery
  readonly mover: RetryMover
  readonly waiting: DeferredRequests
}

export class PopService implements BrokerService {
  readonly runsOn = 'leader'
  readonly checksGrants = true
  readonly #context: BrokerContext
  readonly #responses: PopResponses
  #leading: LeaderState | undefined
  readonly handlers: ReadonlyMap<number, Handler> = new Map<number, Handler>([
    [RequestCode.POP_MESSAGE, (request) => this.#onPop(request)],
    [RequestCode.ACK_MESSAGE, (request) => this.#onAck(request)],
    [RequestCode.BATCH_ACK_MESSAGE, (request) => this.#onBatchAck(request)],
    [RequestCode.CHANGE_MESSAGE_INVISIBLETIME, (request) => this.#onChangeTime(request)],
    [RequestCode.NOTIFICATION, (request) => this.#onReadOnly('notify', request)],
    [RequestCode.PEEK_MESSAGE, (request) => this.#onReadOnly('peek', request)],
    [RequestCode.POLLING_INFO, (request) => this.#onReadOnly('countWaiting', request)],
  ])

  constructor(context: BrokerContext) {
    this.#context = context
    this.#responses = new PopResponses(context.settings.brokerName)
  }

  start(): void {
    const context = this.#context
    const log = new CheckpointLog(context)
    const positions = new PopPositions(context)
    const ordered = new OrderedQueues(context, log)
    const early = new EarlyReceipts()
    this.#leading = {
      log,
      early,
      positions,
      ordered,
      delivery: new PopDelivery(context, log, positions, ordered),
      acks: new AckRequests(context, log, ordered, positions, early),
      fastAcks: new FastAcks(context, log),
      peeks: new PeekHandler(context, positions, ordered),
      revive: new Redelivery(context, log),
      mover: new RetryMover(context, positions),
      waiting: new DeferredRequests(context),
    }
  }

  stop(): void {
    const leading = this.#leading
    this.#leading = undefined
    leading?.positions.close()
    leading?.mover.close()
    leading?.log.close()
    leading?.early.end('LEADERSHIP_LOST')
    leading?.waiting.proceed()
  }

  duty(nowMs: number): boolean {
    const leading = this.#leading
    if (leading === undefined) return false
    const { log, positions, ordered, revive, mover, waiting } = leading
    const wasRead = log.isRead
    const hasRead = log.duty(nowMs)
    if (!log.isRead) return hasRead
    if (!wasRead) {
      this.#context.store.reads.blocking('failover', () => {
        positions.restore(log.recovery)
        ordered.restore(log.recovery.takeOrdered())
      })
    }
    ordered.duty(nowMs)
    waiting.proceed()
    const hasMoves = mover.duty(nowMs)
    return revive.duty(nowMs) || hasMoves || hasRead
  }

  get nextMs(): number {
    const leading = this.#leading
    if (leading === undefined) return Number.POSITIVE_INFINITY
    const { log, ordered, revive, mover, waiting } = leading
    if (!log.isRead) return log.nextMs
    return waiting.size > 0 ? 0 : Math.min(log.nextMs, ordered.nextMs, revive.nextMs, mover.nextMs)
  }

  checkInvariants(): void {
    if (this.#leading === undefined) return
    const { log, ordered, positions } = this.#leading
    positions.checkInvariants()
    log.checkInvariants(ordered.checkInvariants())
  }

  get openPops(): number {
    const leading = this.#leading
    if (leading === undefined) return 0
    // Until the replay completes, assume that there are open pops.
    return leading.log.isRead ? leading.log.table.size + leading.revive.inFlight : 1
  }

  get checkpoints(): OpenCheckpoints | undefined {
    const leading = this.#leading
    if (!leading?.log.isRead) return undefined
    return {
      queues: () => leading.log.table.queues(),
      forEach: (queue, visit) => {
        leading.log.table.forEachOf(queue, visit)
        const ordered = leading.ordered.openIn(queue)
        if (ordered !== undefined) visit(ordered)
      },
    }
  }

  get limitedGroups(): string[] {
    const quota = this.#leading?.log.quota
    return quota === undefined ? [] : [...quota.groups()].filter((group) => quota.isFull(group))
  }

  /** RocketMQ reports several revive queues; queue 0 represents all of them here. */
  measure(samples: MetricSamples): void {
    const leading = this.#leading
    if (!leading?.log.isRead) return
    const { quota, table } = leading.log
    const lateMs = Math.max(0, this.#context.clock.monotonicMs() - table.nextMs)
    samples.add('rocketmq_pop_checkpoint_buffer_size', table.size)
    samples.add('rocketmq_pop_revive_lag_milliseconds', leading.revive.inFlight, '0')
    samples.add('rocketmq_pop_revive_latency_milliseconds', lateMs, '0')
    for (const group of quota.groups()) {
      samples.add('ringledger_open_pops', quota.countOf(group), group)
      samples.add('ringledger_pop_limit_reached', Number(quota.isFull(group)), group)
    }
  }

  onRecord(record: StateRecord): void {
    if (this.#leading === undefined) return
    const { log, ordered, positions } = this.#leading
    if (record.kind === 'deleteTopic') {
      ordered.forget(({ queue }) => queue.topic === record.topic)
      positions.forget(({ topic }) => topic === record.topic)
      log.abandon(({ topic }) => topic === record.topic)
    } else if (record.kind === 'deleteGroup') {
      ordered.forget(({ queue }) => queue.group === record.group)
      positions.forget(({ group }) => group === record.group)
      if (!record.cleanOffset) return
      log.noteMoved({ group: record.group })
      log.abandon(({ group }) => group === record.group)
    } else if (record.kind === 'resetOffset') {
      const { group, topic, entries } = record
      log.noteMoved({ group, topic, queueIds: entries.map(([queueId]) => queueId) })
    } else if (record.kind === 'offsets') {
      for (const [topic, group, queueId] of record.entries)
        ordered.dropPassed(topic, group, queueId)
    }
  }

  /** Only between `start` and `stop`. */
  get orderedQueues(): OrderedQueues {
    assert(this.#leading !== undefined, 'ordered queues exist only on the leader')
    return this.#leading.ordered
  }

  /** Only between `start` and `stop`. */
  get checkpointLog(): CheckpointLog {
    assert(this.#leading !== undefined, 'checkpoints exist only on the leader')
    return this.#leading.log
  }

  /** Only between `start` and `stop`. */
  get earlyReceipts(): EarlyReceipts {
    assert(this.#leading !== undefined, 'receipts wait only on the leader')
    return this.#leading.early
  }

  takeFrame(connectionId: number, frame: Buffer, start: number, end: number): boolean {
    const leading = this.#leading
    return leading?.log.isRead === true && leading.fastAcks.take(connectionId, frame, start, end)
  }

  /**
   * Messages go to `onPopped`; an empty poll and failures go to the ticket. Here and below, the
   * caller has authorized the consumer group and the topic. @throws RequestError
   */
  pop(wanted: PopParameters, { ticket, caller }: RequestOrigin, onPopped: OnPopped): void {
    const { maxMessages, invisibleMs, clientAheadMs, fromFirst, isOrdered, attemptId } = wanted
    const { group, topic, queueId, subscription, deadlineMs } = checkPoll(wanted, this.#context)
    const pop = {
      group,
      topic,
      queueId,
      subscription,
      deadlineMs,
      maxMessages,
      invisibleMs,
      clientAheadMs,
      fromFirst,
      isOrdered,
      attemptId,
      caller,
      onPopped,
    }
    this.whenRead(ticket, ({ delivery }) => delivery.pop(pop, ticket))
  }

  /** `onClosed` is called for messages that were already acknowledged or redelivered. */
  acknowledge<Message extends PoppedMessage>(
    messages: readonly Message[],
    ticket: Ticket,
    onClosed?: (message: Message, isVoid: boolean) => void,
  ): void {
    this.whenRead(ticket, ({ acks }) =>
      acks.acknowledge(messages, this.#responderFor(ticket), onClosed),
    )
  }

  /** Failures go to the ticket. @throws RequestError */
  changeInvisibleTime(
    message: PoppedMessage,
    change: TimeChange,
    ticket: Ticket,
    onChanged: OnChanged,
  ): void {
    if (message.offset >= this.#context.store.queues.maxOffset(message.topic, message.queueId)) {
      throw new RequestError(
        ResponseCode.NO_MESSAGE,
        `there is no message at offset ${message.offset}`,
      )
    }
    this.whenRead(ticket, ({ acks }) => {
      acks.changeTime(message, change, onChanged, this.#responderFor(ticket))
    })
  }

  #onPop(request: BrokerRequest): undefined {
    const { ticket } = request
    const wanted = readPop(request, this.#context)
    this.pop(wanted, request, (popped) => {
      this.#context.respond(ticket, this.#responses.make(wanted, popped))
    })
  }

  #onAck(request: BrokerRequest): undefined {
    this.acknowledge([this.#messageIn(request)], request.ticket)
  }

  #onBatchAck(request: BrokerRequest): undefined {
    this.acknowledge(readBatch(request), request.ticket)
  }

  #onChangeTime(request: BrokerRequest): undefined {
    const { ticket } = request
    this.changeInvisibleTime(
      this.#messageIn(request),
      readTimeChange(request),
      ticket,
      (receipt, _wasOpen, isVoid) => {
        this.#context.respond(ticket, isVoid ? VOID_RECEIPT : changedResponse(receipt))
      },
    )
  }

  #messageIn(request: BrokerRequest): PoppedMessage {
    const message = readPopped(request)
    const { liteTopic } = request.ext
    if (liteTopic) return inLiteTopic(message, liteTopic, this.#context)
    return checkPopped(message, this.#context)
  }

  #onReadOnly(what: 'notify' | 'peek' | 'countWaiting', request: BrokerRequest): undefined {
    // A deferred request loses its body, but these requests have none.
    this.whenRead(request.ticket, ({ peeks }) => peeks[what](request))
  }

  #responderFor(ticket: Ticket): (response: Response) => void {
    return (response) => this.#context.respond(ticket, response)
  }

  /** Defers `run` until a new leader has replayed the records of earlier leaders. */
  whenRead(ticket: Ticket, run: (leading: LeaderState) => void): void {
    const proceed = (): void => {
      if (this.#leading === undefined) throw appendFailure('NOT_LEADER')
      run(this.#leading)
    }
    const leading = this.#leading
    if (leading === undefined || leading.log.isRead) proceed()
    else leading.waiting.add(ticket, proceed)
  }
}

export interface Pop extends PopRequest, Receiver {
  /** Gets the messages. Every other outcome goes to the ticket. */
  readonly onPopped: OnPopped
}

function reviveQueueOf({ isOrdered }: PopRequest): number {
  return isOrdered ? ORDERED_QUEUE_ID : REVIVE_QUEUE_ID
}

/**
 * Delivers messages to pops. Invariant: a client receives a message only after its checkpoint has
 * committed, so the message is redelivered even if the client or this replica fails.
 */
export class PopDelivery {
  readonly #context: BrokerContext
  readonly #log: CheckpointLog
  readonly #positions: PopPositions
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
    this.#positions = positions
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
      if (this.#log.quota.isFull(pop.group) && !pop.isOrdered) return NOTHING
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
      else if (!this.#log.quota.isFull(pop.group)) this.#wait(pop, ticket, found)
      else this.#reject(pop, ticket, this.#log.quota.reject(pop.group))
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
    const { respond: response, clock } = this.#context
    const head = { popTimeMs: clock.wallMs(), reviveQueueId: reviveQueueOf(pop), restCount: 0 }
    response(ticket, { ...emptyResponse(pop, head, ResponseCode.POLLING_FULL), remark })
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
    const { role, topics, respond: response } = this.#context
    const topic = topics.get(suspended.topic.topicName)
    if (!role.serving || topic === undefined) {
      const code = topic === undefined ? 'CLOSED' : 'NOT_LEADER'
      response(ticket, failureResponse(this.#context, appendFailure(code)))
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
    for (const queue of found.queues) {
      waiting += 1
      const onWritten = (result: AppendResult, counts?: readonly number[]): void => {
        if (result.ok) delivered.push({ ...queue, counts })
        else failure = result.code
        finish()
      }
      if (pop.isOrdered) this.#ordered.take(pop, queue, popTimeMs, onWritten)
      else this.#write(pop, queue, popTimeMs, onWritten)
    }
    finish()
  }

  #write(pop: PopRequest, found: ScannedQueue, popTimeMs: number, onWritten: OnWritten): void {
    const { group, invisibleMs } = pop
    const { topic, queueId, offsets, fromOffset, nextOffset } = found
    const messages = { topic, group, queueId, offsets, popTimeMs, invisibleMs }
    const checkpoint = new Checkpoint(messages, this.#context.clock.monotonicMs())
    const taking = this.#positions.take(messages, found)
    const isMoved = this.#positions.takeMoved(topic, group, queueId) || undefined
    const onDone: OnWritten = (result) => {
      if (result.ok) {
        this.#log.table.add(checkpoint)
        this.#positions.written(taking, fromOffset)
      } else this.#positions.failed(taking, fromOffset)
      onWritten(result)
    }
    const recordedTo = this.#context.offsets.query(topic, group, queueId)
    const record = { messages, doneMask: 0, fromOffset, recordedTo, nextOffset, isMoved }
    if (!this.#log.write(checkpoint, record, onDone)) onDone({ ok: false, code: 'BUSY' })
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

interface Notification extends WaitingRequest {
  readonly isOrdered: boolean
  readonly attemptId: string | undefined
}

/**
 * Read-only POP requests: whether there are messages (NOTIFICATION, 200054), which ones
 * (PEEK_MESSAGE, 200052), and how many pops are long-polling (POLLING_INFO, 200055).
 */
export class PeekHandler {
  readonly #context: BrokerContext
  readonly #positions: PopPositions
  readonly #ordered: OrderedQueues
  readonly #scan: PopScan

  constructor(context: BrokerContext, positions: PopPositions, ordered: OrderedQueues) {
    this.#context = context
    this.#ordered = ordered
    this.#positions = positions
    const readOnly = {
      next: (topic: string, group: string, queueId: number) =>
        positions.next(topic, group, queueId),
      skipTo: () => {},
    }
    this.#scan = new PopScan(context, readOnly)
  }

  /** Responds when there is a message, or at the deadline. */
  notify(request: BrokerRequest): void {
    const { ext, ticket } = request
    const waiting = checkPoll(readPoll(request), this.#context)
    const isOrdered = extBool(ext, 'order', false)
    this.#notify({ ...waiting, isOrdered, attemptId: ext.attemptId }, ticket)
  }

  peek({ ext, ticket }: BrokerRequest): void {
    const { name, group, queueId } = this.#queueOf(ext)
    const topic = checkTopic(name, queueId, this.#context)
    const wanted = {
      group,
      topic,
      queueId,
      maxMessages: Math.max(1, Math.min(extInt(ext, 'maxMsgNums'), MAX_MESSAGES_PER_POP)),
      invisibleMs: 0,
      deadlineMs: 0,
      subscription: tagSubscription(name, '*', 0)!,
      fromFirst: true,
      isOrdered: false,
      attemptId: undefined,
    }
    const order = this.#scan.drawOrder()
    const read = (): Response => this.#peeked(group, this.#scan.run(wanted, order))
    this.#respond(ticket, read)
  }

  #respond(ticket: Ticket, read: () => Response): void {
    const response = afterReads(this.#context, ticket, read, (found) => found)
    if (response !== undefined) this.#context.respond(ticket, response)
  }

  #peeked(group: string, { queues, restCount, delayMs }: PopScanResult): Response {
    const ext = { popTime: '0', invisibleTime: '0', reviveQid: '0', restNum: String(restCount) }
    const body = Buffer.concat(queues.map(({ bytes }) => bytes))
    this.#scan.release(queues)
    if (body.length > 0) return { ext, code: ResponseCode.SUCCESS, remark: 'FOUND', body }
    if (delayMs > 0) return { code: ResponseCode.SYSTEM_BUSY, remark: flowControlRemark(group) }
    return { ext, code: ResponseCode.PULL_NOT_FOUND, remark: 'NO_MESSAGE_IN_QUEUE' }
  }

  countWaiting({ ext, ticket }: BrokerRequest): void {
    const { name, group, queueId } = this.#queueOf(ext)
    const count = this.#context.popLongPolls.count(name, group, queueId)
    const response = { code: ResponseCode.SUCCESS, ext: { pollingNum: String(count) } }
    this.#context.respond(ticket, response)
  }

  #queueOf(ext: BrokerRequest['ext']): { name: string; group: string; queueId: number } {
    const name = requireExt(ext, 'topic')
    const group = requireExt(ext, 'consumerGroup')
    const queueId = extInt(ext, 'queueId', -1)
    checkTopic(name, queueId, this.#context)
    checkGroup(group, this.#context)
    return { name, group, queueId }
  }

  #notify(wanted: Notification, ticket: Ticket): void {
    const { clock, role, respond: response } = this.#context
    this.#context.readers.notePop(wanted.topic.topicName, wanted.group, clock.monotonicMs())
    if (this.#hasMessage(wanted)) {
      response(ticket, noticeResponse(true, false))
      return
    }
    const mayWait = clock.monotonicMs() < wanted.deadlineMs && !role.isDraining && !ticket.oneWay
    const resume = (): void => this.#resume(wanted, ticket)
    if (mayWait && startLongPoll(this.#context, wanted, ticket, resume, true)) return
    response(ticket, noticeResponse(false, mayWait))
  }

  #resume(suspended: Notification, ticket: Ticket): void {
    respondLater(this.#context, ticket, () => {
      const topic = checkTopic(suspended.topic.topicName, suspended.queueId, this.#context)
      this.#notify({ ...suspended, topic }, ticket)
    })
  }

  /** Ignores the consumer group's filter, as RocketMQ does. */
  #hasMessage({ group, topic, queueId, isOrdered, attemptId }: Notification): boolean {
    const { topicName, readQueueNums } = topic
    const first = queueId < 0 ? 0 : queueId
    const end = queueId < 0 ? readQueueNums : queueId + 1
    const hasIn = (name: string, id: number): boolean =>
      !(isOrdered && this.#ordered.isBlockedByOthers(name, group, id, attemptId)) &&
      this.#isBehind(name, group, id)
    for (let id = first; id < end; id++) if (hasIn(topicName, id)) return true
    return popRetryTopicsOf(topicName, group).some((name) => hasIn(name, 0))
  }

  #isBehind(topic: string, group: string, queueId: number): boolean {
    const queue = this.#context.store.queues.find(topic, queueId)
    if (queue === undefined) return false
    const next = this.#positions.next(topic, group, queueId)
    return queue.maxOffset > Math.max(next, queue.minOffset)
  }
}

function noticeResponse(hasMessage: boolean, isFull: boolean): Response {
  const ext = { hasMsg: String(hasMessage), pollingFull: String(isFull) }
  return { code: ResponseCode.SUCCESS, ext }
}

type WaitingRequest = Pick<
  PopRequest,
  'group' | 'topic' | 'queueId' | 'deadlineMs' | 'subscription'
>

/** Long-polls all queues that the request may read. Returns false at the limit of long polls. */
function startLongPoll(
  { popLongPolls, store, topics }: Needs<'popLongPolls' | 'store' | 'topics'>,
  { group, topic, queueId, deadlineMs, subscription }: WaitingRequest,
  ticket: Ticket,
  resume: () => void,
  isNotice = false,
): boolean {
  const { topicName, readQueueNums } = topic
  const retryTopics = popRetryTopicsOf(topicName, group)
  const poll = {
    connectionId: ticket.connectionId,
    ticket,
    topic: topicName,
    group,
    queueId,
    subscription,
    deadlineMs,
    heapIndex: -1,
    isNotice,
    resume,
  }
  return popLongPolls.hold(poll, retryTopics, () => {
    const queues = Array.from({ length: readQueueNums }, (_, id) =>
      store.queues.obtain(topicName, id),
    )
    for (const name of retryTopics) {
      if (topics.get(name) !== undefined) queues.push(store.queues.obtain(name, 0))
    }
    return queues
  })
}
