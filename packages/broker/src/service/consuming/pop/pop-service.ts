/**
 * POP consumption: consumers request messages of a topic instead of a queue and acknowledge each
 * one, so there is no rebalancing. RocketMQ's proxy consumes this way for all its clients.
 * `PopService` routes the requests and owns the state of one leader term. Invariant: only the
 * leader serves POP, and only after replaying earlier leaders' checkpoints. docs/design/pop.md
 * describes failover.
 */

import { publicNameOf, RequestCode, ResponseCode } from '@ringledger/protocol'
import { offsetsDeletedBy, type StateRecord } from '@ringledger/store/state'
import type { MetricSamples } from '../../../metrics/samples.ts'
import { RENEWED_MS } from '../../../shared/grpc/call-header.ts'
import { isCopied, type Popped } from '../../../shared/pop/popped.ts'
import { Consumer, type PoppedFrame, type Recipient } from '../../../shared/pop/popped-frames.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import { respondLater } from '../../common/context/failures.ts'
import type { GroupQueue, OpenCheckpoints } from '../../common/context/open-work.ts'
import {
  type BrokerRequest,
  type Caller,
  RequestError,
  type Response,
  type Ticket,
} from '../../common/context/request.ts'
import { TermOwner, type TermScope } from '../../common/context/term.ts'
import { DeferredRequests } from '../../common/messages/deferred-requests.ts'
import type { MovableQueue } from '../../common/messages/moved-messages.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import type { ConsumingContext, Handler } from '../context.ts'
import type { OnWritten } from '../groups/revive-queue.ts'
import { AckRequests, changedResponse, type OnChanged, VOID_RECEIPT } from './acknowledgements.ts'
import { checkMarks } from './delivery/cursors.ts'
import { Isolation } from './delivery/isolation.ts'
import { PeekHandler } from './delivery/peek.ts'
import { NO_CLIENT, type OnDelivered, type Pop, PopDelivery } from './delivery/pop-delivery.ts'
import { PoppedMessages } from './delivery/popped-messages.ts'
import { LimitedPolls, PrefetchLimit } from './delivery/prefetch-limit.ts'
import { type PopServer, RepeatedPop } from './delivery/repeated-pop.ts'
import { TopicSource } from './delivery/topic-source.ts'
import {
  checkPopped,
  inLiteTopic,
  type PoppedMessage,
  readBatch,
  readPopped,
  readTimeChange,
  type TimeChange,
} from './model/ack-request.ts'
import { clientAheadMsOf, type PopParameters, readPop } from './model/pop-request.ts'
import { PopResponses } from './model/pop-responses.ts'
import { blockerOf, measureWindows } from './order/blocked-keys.ts'
import { OrderedQueues } from './order/ordered-queues.ts'
import { SingleKey } from './order/window.ts'
import { PreparedAcks } from './prepared-acks.ts'
import { CheckpointLog } from './records/checkpoint-log.ts'
import { EarlyReceipts } from './records/early-receipts.ts'
import type { PopPositions } from './records/pop-positions.ts'
import { QueueMoves } from './redelivery/queue-moves.ts'
import { QueuePeriods } from './redelivery/queue-periods.ts'
import { Redelivery } from './redelivery/redelivery.ts'
import { RetryMover } from './redelivery/retry-mover.ts'

interface LeaderState {
  readonly log: CheckpointLog
  readonly positions: PopPositions
  readonly ordered: OrderedQueues
  readonly isolation: Isolation
  readonly prefetch: PrefetchLimit
  readonly delivery: PopDelivery
  readonly early: EarlyReceipts
  readonly acks: AckRequests
  readonly preparedAcks: PreparedAcks
  readonly peeks: PeekHandler
  readonly revive: Redelivery
  readonly mover: RetryMover
  readonly periods: QueuePeriods
  readonly moves: QueueMoves
  readonly waiting: DeferredRequests
}

export class PopService extends TermOwner<LeaderState> implements BrokerService {
  readonly runsOn = 'leader'
  readonly popped: PoppedMessages
  readonly #context: ConsumingContext
  readonly #responses: PopResponses
  readonly #server: PopServer
  readonly #limitedPolls: LimitedPolls
  readonly handlers: ReadonlyMap<number, Handler> = new Map<number, Handler>([
    [RequestCode.POP_MESSAGE, (request) => this.#onPop(request)],
    [RequestCode.ACK_MESSAGE, (request) => this.#onAck(request)],
    [RequestCode.BATCH_ACK_MESSAGE, (request) => this.#onBatchAck(request)],
    [RequestCode.CHANGE_MESSAGE_INVISIBLETIME, (request) => this.#onChangeTime(request)],
    [RequestCode.NOTIFICATION, (request) => this.#onReadOnly('notify', request)],
    [RequestCode.PEEK_MESSAGE, (request) => this.#onReadOnly('peek', request)],
    [RequestCode.POLLING_INFO, (request) => this.#onReadOnly('countWaiting', request)],
  ])

  constructor(context: ConsumingContext) {
    super()
    this.#context = context
    this.popped = new PoppedMessages(context, (message) => this.release(message))
    this.#server = { context, serve: (pop, ticket, nowMs) => this.#serve(pop, ticket, nowMs) }
    this.#limitedPolls = new LimitedPolls(context.longPolls)
    this.#responses = new PopResponses(context.settings.brokerName)
    context.offsets.missed.windowOf = (queue) => this.leading?.ordered.windows.keyedOf(queue)
  }

  protected begin(scope: TermScope): LeaderState {
    const context = this.#context
    const log = new CheckpointLog(context, scope)
    const { positions } = log
    const ordered = new OrderedQueues(context, log)
    const isolation = new Isolation(context, log, ordered.windows)
    const prefetch = new PrefetchLimit(context, this.#limitedPolls)
    const revive = new Redelivery(context, log)
    const tables = { log, ordered, isolation, prefetch, due: revive.due }
    const early = new EarlyReceipts()
    const { windows } = ordered
    const periods = new QueuePeriods(context, positions, windows)
    const moves = new QueueMoves(context, { log, windows, due: revive.due, periods })
    if (log.isReplayed) moves.restore()
    return {
      log,
      early,
      positions,
      ordered,
      isolation,
      prefetch,
      delivery: new PopDelivery(context, tables, new TopicSource(context, tables)),
      acks: new AckRequests(context, log, ordered, revive.due, early),
      preparedAcks: new PreparedAcks(context, log, ordered),
      peeks: new PeekHandler(context, positions, ordered, revive.due),
      revive,
      mover: new RetryMover(context, positions),
      periods,
      moves,
      waiting: new DeferredRequests(context),
    }
  }

  protected override end({ log, early, prefetch, periods, waiting }: LeaderState): void {
    log.close()
    periods.close()
    prefetch.close(this.#context.clock.monotonicMs())
    early.end('LEADERSHIP_LOST')
    waiting.proceed()
  }

  duty(nowMs: number): boolean {
    const leading = this.leading
    if (leading === undefined) return false
    const { log, positions, ordered, revive, mover, waiting } = leading
    const wasReplayed = log.isReplayed
    leading.isolation.duty(nowMs)
    leading.prefetch.duty(nowMs)
    const hasRead = log.duty(nowMs)
    if (!log.isReplayed) return hasRead
    if (!wasReplayed) {
      this.#context.store.reads.blocking('failover', () => {
        positions.restore(log.recovery)
        ordered.restore(log.orderRecovery)
      })
      revive.due.restore()
      leading.moves.restore()
    }
    ordered.windows.duty(nowMs)
    waiting.proceed()
    if (this.#context.settings.pauseConsumption) return hasRead
    leading.periods.duty(nowMs)
    const hasMoves = mover.duty(nowMs)
    return revive.duty(nowMs) || hasMoves || hasRead
  }

  get nextMs(): number {
    const leading = this.leading
    if (leading === undefined) return Number.POSITIVE_INFINITY
    const { log, ordered, isolation, prefetch, periods, revive, mover, waiting } = leading
    if (!log.isReplayed) return log.nextMs
    if (waiting.size > 0) return 0
    const nextMs = Math.min(log.nextMs, ordered.windows.nextMs, isolation.nextMs, prefetch.nextMs)
    if (this.#context.settings.pauseConsumption) return nextMs
    return Math.min(nextMs, revive.nextMs, mover.nextMs, periods.nextMs)
  }

  checkInvariants(): void {
    if (this.leading === undefined) return
    const { log, ordered, prefetch } = this.leading
    prefetch.checkInvariants()
    log.checkInvariants(ordered.checkInvariants())
    for (const cursor of this.#context.popLongPolls.cursors.all()) checkMarks(cursor, log.positions)
  }

  prepareStop(onDone: () => void): void {
    if (this.leading === undefined) onDone()
    else this.leading.log.popsOnly.end(onDone)
  }

  get openPops(): number {
    const leading = this.leading
    if (leading === undefined) return 0
    // Until the replay completes, assume that there are open pops.
    return leading.log.isReplayed ? leading.log.table.size + leading.revive.inFlight : 1
  }

  get checkpoints(): OpenCheckpoints | undefined {
    const leading = this.leading
    if (!leading?.log.isReplayed) return undefined
    return {
      queues: () => leading.log.table.queues(),
      forEach: (queue, visit) => {
        leading.log.table.forEachOf(queue, visit)
        const window = leading.ordered.windows.get(queue.topic, queue.group, queue.queueId)
        if (window instanceof SingleKey && window.delivery !== undefined) visit(window.delivery)
      },
      blockerOf: ({ topic, group, queueId }, offset, messageGroup) => {
        const window = leading.ordered.windows.get(topic, group, queueId)
        return window && blockerOf(this.#context, window, offset, messageGroup)
      },
      suspectsOf: (group) => leading.isolation.countsOf(group),
      isPushing: (group) => leading.ordered.isPushing(group),
      windowOf: (queue) => leading.ordered.windows.keyedOf(queue),
    }
  }

  /** For `PendingMover`. */
  movableQueues(): Iterable<MovableQueue | undefined> {
    return this.leading?.log.isReplayed ? this.leading.moves.queues() : []
  }

  get prefetch(): PrefetchLimit | undefined {
    return this.leading?.prefetch
  }

  get keyOrderMessages(): number {
    return this.leading?.ordered.windows.tables.budget.size ?? 0
  }

  get limitedGroups(): string[] {
    const limit = this.leading?.log.limit
    const full = [...(limit?.groups() ?? [])].filter((group) => limit?.isFull(group))
    return [...new Set(full.map(publicNameOf))]
  }

  /** RocketMQ reports several revive queues; queue 0 represents all of them here. */
  measure(samples: MetricSamples): void {
    const leading = this.leading
    if (!leading?.log.isReplayed) return
    const { limit, table } = leading.log
    const lateMs = Math.max(0, this.#context.clock.monotonicMs() - table.nextMs)
    samples.add('rocketmq_pop_checkpoint_buffer_size', table.size)
    samples.add('rocketmq_pop_revive_lag_milliseconds', leading.revive.inFlight, '0')
    samples.add('rocketmq_pop_revive_latency_milliseconds', lateMs, '0')
    measureWindows(this.#context, leading.ordered.keyWindows, samples)
    leading.isolation.measure(samples)
    leading.prefetch.measure(samples)
    for (const [group, names] of Map.groupBy(limit.groups(), publicNameOf)) {
      const count = names.reduce((sum, name) => sum + limit.countOf(name), 0)
      const isFull = names.some((name) => limit.isFull(name))
      samples.add('ringledger_open_pops', count, group)
      samples.add('ringledger_pop_limit_reached', Number(isFull), group)
    }
  }

  onRecord(record: StateRecord): void {
    if (this.leading === undefined) return
    const { log, ordered, positions } = this.leading
    ordered.windows.onRecord(record)
    this.leading.periods.onRecord(record)
    if (record.kind === 'deleteTopic') {
      positions.forget(({ topic }) => topic === record.topic)
      log.abandon(({ topic }) => topic === record.topic)
    } else if (record.kind === 'deleteGroup') {
      positions.forget(({ group }) => group === record.group)
      if (!record.cleanOffset) return
      log.noteReset({ group: record.group })
      log.abandon(({ group }) => group === record.group)
    } else if (record.kind === 'deleteOffsets') {
      const isDeleted = offsetsDeletedBy(record)!
      positions.forget(isDeleted)
      for (const topic of record.topics) log.noteReset({ group: record.group, topic })
      log.abandon(isDeleted)
    }
  }

  abandon(isMeant: (queue: GroupQueue) => boolean): void {
    this.checkpointLog.abandon(isMeant)
  }

  sync(onWritten: OnWritten): void {
    this.checkpointLog.confirmLeadership(onWritten)
  }

  get orderedQueues(): OrderedQueues {
    return this.state.ordered
  }

  get checkpointLog(): CheckpointLog {
    return this.state.log
  }

  get mover(): RetryMover {
    return this.state.mover
  }

  get earlyReceipts(): EarlyReceipts {
    return this.state.early
  }

  /** The monotonic time from which the next checkpoints are written. */
  get roundDueMs(): number {
    return this.leading?.log.dueMs ?? 0
  }

  /** How many append results of POP's records this term has had. */
  get resultCount(): number {
    return this.leading?.log.resultCount ?? 0
  }

  /** Grants the prepared request of an authorized acknowledgement, if it has one. */
  grantAcks({ grantPrepared }: BrokerRequest, { topic, group }: PoppedMessage): void {
    if (this.leading?.log.isReplayed)
      grantPrepared?.(this.leading.preparedAcks.handlerOf(topic, group))
  }

  /** Makes a message that its consumer has not got visible again, without counting an attempt. */
  release(message: PoppedMessage): void {
    const change = { invisibleMs: 1, isSuspended: true, renewedMs: RENEWED_MS }
    respondLater(this.#context, NO_CLIENT, () => {
      this.changeInvisibleTime(message, change, NO_CLIENT, () => {})
    })
  }

  /** The socket's thread could not send the messages of a remoting pop. */
  onReturned(connectionId: number, popped: PoppedFrame): void {
    const { opaque, topic, group } = popped.recipient
    const code = RequestCode.POP_MESSAGE
    const ticket = { connectionId, opaque, oneWay: false, code, topic, group }
    this.#respondWithCopies(ticket, popped.recipient, popped)
  }

  /** Here and below, the caller has authorized the consumer group and the topic. */
  prepare(wanted: PopParameters, caller: Caller | undefined, onPopped: OnDelivered): RepeatedPop {
    return new RepeatedPop(this.#server, wanted, caller, onPopped)
  }

  #serve(pop: Pop, ticket: Ticket, nowMs: number): void {
    if (this.leading?.log.isReplayed) this.leading.delivery.pop(pop, ticket, nowMs)
    else this.#serveLater(pop, ticket)
  }

  #serveLater(pop: Pop, ticket: Ticket): void {
    const { clock } = this.#context
    this.whenReplayed(ticket, ({ delivery }) => delivery.pop(pop, ticket, clock.monotonicMs()))
  }

  /** `onFinished` is called for messages that were already acknowledged or redelivered. */
  acknowledge<Message extends PoppedMessage>(
    messages: readonly Message[],
    ticket: Ticket,
    onFinished?: (message: Message, isVoid: boolean) => void,
  ): void {
    this.whenReplayed(ticket, ({ acks }) =>
      acks.acknowledge(messages, this.#responderFor(ticket), onFinished),
    )
  }

  /** Failures go to the ticket. @throws RequestError */
  changeInvisibleTime(
    message: PoppedMessage,
    change: TimeChange,
    ticket: Ticket,
    onChanged: OnChanged,
  ): void {
    this.#requireLeader()
    if (message.offset >= this.#context.store.queues.maxOffset(message.topic, message.queueId)) {
      throw new RequestError(
        ResponseCode.NO_MESSAGE,
        `there is no message at offset ${message.offset}`,
      )
    }
    const guarded: OnChanged = (receipt, wasOpen, isVoid) =>
      respondLater(this.#context, ticket, () => onChanged(receipt, wasOpen, isVoid))
    this.whenReplayed(ticket, ({ acks }) => {
      acks.changeTime(message, change, guarded, this.#responderFor(ticket))
    })
  }

  #onPop(request: BrokerRequest): undefined {
    const wanted = readPop(request, this.#context)
    const { topic, group, waitMs } = wanted
    const pop = this.prepare(wanted, request.caller, this.#respondToRemoting)
    if (!wanted.isOrdered) {
      request.grantPrepared?.((ticket, { timeMs }) => {
        ticket.topic = topic
        ticket.group = group
        pop.run(ticket, waitMs, clientAheadMsOf(timeMs, this.#context))
        return true
      })
    }
    pop.run(request.ticket, waitMs, wanted.clientAheadMs)
  }

  readonly #respondToRemoting: OnDelivered = (popped, ticket, pop) => {
    const recipient = {
      consumer: Consumer.REMOTING,
      opaque: ticket.opaque,
      invisibleMs: pop.invisibleMs,
      clientAheadMs: pop.clientAheadMs ?? 0,
      maxAttempts: 0,
      maxPlainBytes: 0,
      topic: pop.topic.topicName,
      group: pop.group,
      brokerName: '',
      language: '',
    }
    const isSent = !popped.queues.some(isCopied) && this.popped.send(ticket, recipient, popped)
    if (!isSent) this.#respondWithCopies(ticket, recipient, popped)
  }

  #respondWithCopies(ticket: Ticket, recipient: Recipient, popped: Popped): void {
    this.popped.copy(ticket, recipient, popped, (copied) => {
      this.#context.respond(ticket, this.#responses.make(recipient, copied))
    })
  }

  #onAck(request: BrokerRequest): undefined {
    const message = this.#messageIn(request)
    this.grantAcks(request, message)
    this.acknowledge([message], request.ticket)
  }

  #onBatchAck(request: BrokerRequest): undefined {
    this.acknowledge(readBatch(request), request.ticket)
  }

  #onChangeTime(request: BrokerRequest): undefined {
    const { ticket, ext } = request
    const { clock, consumers } = this.#context
    const message = this.#messageIn(request)
    consumers.readModes.noteRenewal(
      message.topic,
      message.group,
      ticket.connectionId,
      clock.monotonicMs(),
    )
    consumers.noteRenewal(ticket.connectionId, message.group, ext.clientId ?? '')
    this.changeInvisibleTime(
      message,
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
    this.#requireLeader()
    if (liteTopic) return inLiteTopic(message, liteTopic, this.#context)
    return checkPopped(message, this.#context)
  }

  #onReadOnly(what: 'notify' | 'peek' | 'countWaiting', request: BrokerRequest): undefined {
    // A deferred request loses its body, but these requests have none.
    this.whenReplayed(request.ticket, ({ peeks }) => peeks[what](request))
  }

  #responderFor(ticket: Ticket): (response: Response) => void {
    return (response) => this.#context.respond(ticket, response)
  }

  /** Defers `run` until a new leader has replayed the records of earlier leaders. */
  whenReplayed(ticket: Ticket, run: (leading: LeaderState) => void): void {
    const leading = this.#requireLeader()
    if (leading.log.isReplayed) run(leading)
    else leading.waiting.add(ticket, () => this.whenReplayed(ticket, run))
  }

  /** Call it before a receipt is looked up: a follower may not have the message yet. */
  #requireLeader(): LeaderState {
    if (this.leading === undefined) throw appendFailure('NOT_LEADER')
    return this.leading
  }
}
