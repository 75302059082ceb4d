/**
 * POP: consumers ask for messages of a topic and not of a queue, and acknowledge each one. It needs
 * no division of queues among consumers. RocketMQ's proxy consumes like this for all of its
 * clients. Only the leader does it; docs/design/pop.md says how the next one goes on.
 */
import { assert } from '@ringledger/base'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import type { MetricSamples } from '../../metrics/samples.ts'
import type { StateRecord } from '../../state/records.ts'
import type { BrokerService } from '../context/broker-service.ts'
import type { BrokerContext, Handler } from '../context/context.ts'
import { type Answer, type BrokerRequest, RequestError, type Ticket } from '../context/request.ts'
import { LaterRequests } from '../messages/later-requests.ts'
import { appendFailure } from '../messages/put-message.ts'
import {
  AckRequests,
  changedAnswer,
  checkPopped,
  type OnChanged,
  type PoppedMessage,
  readBatch,
  readPopped,
  readTimeChange,
  type TimeChange,
} from './ack-requests.ts'
import { CheckPointLog } from './check-point-log.ts'
import { FastAcks } from './fast-acks.ts'
import { Looking } from './looking.ts'
import { OrderedQueues } from './ordered-queues.ts'
import { FoundAnswers, type OnPopped } from './pop-answer.ts'
import { PopDelivery } from './pop-delivery.ts'
import { PopPositions } from './pop-positions.ts'
import { checkPoll, type PopParameters, readPop } from './pop-request.ts'
import { inLiteTopic } from './popped-lite.ts'
import { Revive } from './revive.ts'

interface Leading {
  readonly log: CheckPointLog
  readonly positions: PopPositions
  readonly ordered: OrderedQueues
  readonly delivery: PopDelivery
  readonly acks: AckRequests
  readonly fastAcks: FastAcks
  readonly looking: Looking
  readonly revive: Revive
  readonly waiting: LaterRequests
}

export class PopService implements BrokerService {
  readonly runsOn = 'leader'
  readonly #context: BrokerContext
  readonly #answers: FoundAnswers
  #leading: Leading | undefined
  readonly handlers: ReadonlyMap<number, Handler> = new Map<number, Handler>([
    [RequestCode.POP_MESSAGE, (request) => this.#onPop(request)],
    [RequestCode.ACK_MESSAGE, (request) => this.#onAck(request)],
    [RequestCode.BATCH_ACK_MESSAGE, (request) => this.#onBatchAck(request)],
    [RequestCode.CHANGE_MESSAGE_INVISIBLETIME, (request) => this.#onChangeTime(request)],
    [RequestCode.NOTIFICATION, (request) => this.#onLook('notify', request)],
    [RequestCode.PEEK_MESSAGE, (request) => this.#onLook('peek', request)],
    [RequestCode.POLLING_INFO, (request) => this.#onLook('countWaiting', request)],
  ])

  constructor(context: BrokerContext) {
    this.#context = context
    this.#answers = new FoundAnswers(context.settings.brokerName)
    context.openWork.pops = () => this.#openPops
    context.openWork.popLimitedGroups = () => this.#limitedGroups
  }

  start(): void {
    const context = this.#context
    const log = new CheckPointLog(context)
    const positions = new PopPositions(context)
    const ordered = new OrderedQueues(context, log)
    this.#leading = {
      log,
      positions,
      ordered,
      delivery: new PopDelivery(context, log, positions, ordered),
      acks: new AckRequests(context, log, ordered),
      fastAcks: new FastAcks(context, log),
      looking: new Looking(context, positions, ordered),
      revive: new Revive(context, log),
      waiting: new LaterRequests(context),
    }
  }

  stop(): void {
    const leading = this.#leading
    this.#leading = undefined
    leading?.positions.close()
    leading?.log.close()
    leading?.waiting.proceed()
  }

  duty(nowMs: number): boolean {
    const leading = this.#leading
    if (leading === undefined) return false
    const { log, positions, ordered, revive, waiting } = leading
    const wasRead = log.isRead
    const hasRead = log.duty(nowMs)
    if (!log.isRead) return hasRead
    if (!wasRead) {
      positions.restore(log.places)
      ordered.restore(log.places.takeOrdered())
    }
    ordered.duty(nowMs)
    waiting.proceed()
    return revive.duty(nowMs) || hasRead
  }

  get nextMs(): number {
    const leading = this.#leading
    if (leading === undefined) return Number.POSITIVE_INFINITY
    const { log, ordered, revive, waiting } = leading
    if (!log.isRead) return log.nextMs
    return waiting.size > 0 ? 0 : Math.min(log.nextMs, ordered.nextMs, revive.nextMs)
  }

  get #openPops(): number {
    const leading = this.#leading
    if (leading === undefined) return 0
    // Until then it is not known whether there are any.
    return leading.log.isRead ? leading.log.table.size + leading.revive.underWay : 1
  }

  get #limitedGroups(): string[] {
    const quota = this.#leading?.log.quota
    return quota === undefined ? [] : [...quota.groups()].filter((group) => quota.isFull(group))
  }

  /** RocketMQ has several queues for this; the first stands for all. */
  measure(samples: MetricSamples): void {
    const leading = this.#leading
    if (!leading?.log.isRead) return
    const { quota, table } = leading.log
    const lateMs = Math.max(0, this.#context.clock.monotonicMs() - table.nextMs)
    samples.add('rocketmq_pop_checkpoint_buffer_size', table.size)
    samples.add('rocketmq_pop_revive_lag_milliseconds', leading.revive.underWay, '0')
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
    } else if (record.kind === 'deleteGroup') {
      ordered.forget(({ queue }) => queue.group === record.group)
      positions.forget(({ group }) => group === record.group)
      if (record.cleanOffset) log.noteMoved({ group: record.group })
    } else if (record.kind === 'resetOffset') {
      const { group, topic, entries } = record
      log.noteMoved({ group, topic, queueIds: entries.map(([queueId]) => queueId) })
    }
  }

  /** Only between `start` and `stop`. */
  get orderedQueues(): OrderedQueues {
    assert(this.#leading !== undefined, 'queues are popped in order while this node leads')
    return this.#leading.ordered
  }

  takeFrame(connectionId: number, frame: Buffer, start: number, end: number): boolean {
    const leading = this.#leading
    return leading?.log.isRead === true && leading.fastAcks.take(connectionId, frame, start, end)
  }

  /**
   * Messages go to `onPopped`; an empty poll and failures go to the ticket. Here and below, the
   * caller has authorized the consumer group and the topic. @throws RequestError
   */
  pop(wanted: PopParameters, ticket: Ticket, onPopped: OnPopped): void {
    const { maxMessages, invisibleMs, fromFirst, isOrdered, attemptId } = wanted
    const { group, topic, queueId, subscription, deadlineMs } = checkPoll(wanted, this.#context)
    const pop = {
      group,
      topic,
      queueId,
      subscription,
      deadlineMs,
      maxMessages,
      invisibleMs,
      fromFirst,
      isOrdered,
      attemptId,
      onPopped,
    }
    this.whenRead(ticket, ({ delivery }) => delivery.pop(pop, ticket))
  }

  /** `onClosed` hears of messages that were acknowledged before, or have returned. */
  acknowledge<Message extends PoppedMessage>(
    messages: readonly Message[],
    ticket: Ticket,
    onClosed?: (message: Message) => void,
  ): void {
    this.whenRead(ticket, ({ acks }) =>
      acks.acknowledge(messages, this.#answerTo(ticket), onClosed),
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
      throw new RequestError(ResponseCode.NO_MESSAGE, `there is no message ${message.offset}`)
    }
    this.whenRead(ticket, ({ acks }) => {
      acks.changeTime(message, change, onChanged, this.#answerTo(ticket))
    })
  }

  #onPop(request: BrokerRequest): undefined {
    const { ticket } = request
    const wanted = readPop(request, this.#context)
    this.pop(wanted, ticket, (popped) => {
      this.#context.answer(ticket, this.#answers.make(wanted, popped))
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
      (receipt) => {
        this.#context.answer(ticket, changedAnswer(receipt))
      },
    )
  }

  #messageIn(request: BrokerRequest): PoppedMessage {
    const message = readPopped(request)
    const { liteTopic } = request.ext
    if (liteTopic) return inLiteTopic(message, liteTopic, this.#context)
    return checkPopped(message, this.#context)
  }

  #onLook(what: 'notify' | 'peek' | 'countWaiting', request: BrokerRequest): undefined {
    // Its body would be gone, but these have none.
    this.whenRead(request.ticket, ({ looking }) => looking[what](request))
  }

  #answerTo(ticket: Ticket): (answer: Answer) => void {
    return (answer) => this.#context.answer(ticket, answer)
  }

  /** A new leader first reads what earlier ones wrote. */
  whenRead(ticket: Ticket, run: (leading: Leading) => void): void {
    const proceed = (): void => {
      if (this.#leading === undefined) throw appendFailure('NOT_LEADER')
      run(this.#leading)
    }
    const leading = this.#leading
    if (leading === undefined || leading.log.isRead) proceed()
    else leading.waiting.add(ticket, proceed)
  }
}
