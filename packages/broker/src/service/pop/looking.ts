/**
 * Looks at what a group could pop, and takes nothing: whether there are messages (200054), which
 * ones (200052), and how many pops wait for them (200055).
 */
import { extBool, extInt, ResponseCode, requireExt } from '@ringledger/protocol'
import type { BrokerContext } from '../context/context.ts'
import { answerLater } from '../context/failures.ts'
import type { Answer, BrokerRequest, Ticket } from '../context/request.ts'
import { tagSubscription } from '../groups/subscription.ts'
import { MAX_MESSAGES_PER_POP } from './check-point.ts'
import type { OrderedQueues } from './ordered-queues.ts'
import type { PopPositions } from './pop-positions.ts'
import { checkGroup, checkPoll, checkTopic, readPoll } from './pop-request.ts'
import { PopScan } from './pop-scan.ts'
import { popRetryTopicsOf } from './receipt.ts'
import { holdForMessages, type WaitingRequest } from './waiting.ts'

interface Question extends WaitingRequest {
  readonly isOrdered: boolean
  readonly attemptId: string | undefined
}

export class Looking {
  readonly #context: BrokerContext
  readonly #positions: PopPositions
  readonly #ordered: OrderedQueues
  readonly #scan: PopScan

  constructor(context: BrokerContext, positions: PopPositions, ordered: OrderedQueues) {
    this.#context = context
    this.#ordered = ordered
    this.#positions = positions
    const places = {
      next: (topic: string, group: string, queueId: number) =>
        positions.next(topic, group, queueId),
      skipTo: () => {},
    }
    this.#scan = new PopScan(context, places)
  }

  /** Answers when there is a message, or when the time is up. */
  notify(request: BrokerRequest): void {
    const { ext, ticket } = request
    const waiting = checkPoll(readPoll(request, this.#context), this.#context)
    const isOrdered = extBool(ext, 'order', false)
    this.#notify({ ...waiting, isOrdered, attemptId: ext.attemptId }, ticket)
  }

  peek({ ext, ticket }: BrokerRequest): void {
    const { name, group, queueId } = this.#queueOf(ext)
    const topic = checkTopic(name, queueId, this.#context)
    const found = this.#scan.run({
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
    })
    const head = { popTime: '0', invisibleTime: '0', reviveQid: '0' }
    const answer = { ext: { ...head, restNum: String(found.restCount) } }
    const body = Buffer.concat(found.queues.map(({ bytes }) => bytes))
    this.#scan.release(found.queues)
    this.#context.answer(
      ticket,
      body.length > 0
        ? { ...answer, code: ResponseCode.SUCCESS, remark: 'FOUND', body }
        : { ...answer, code: ResponseCode.PULL_NOT_FOUND, remark: 'NO_MESSAGE_IN_QUEUE' },
    )
  }

  countWaiting({ ext, ticket }: BrokerRequest): void {
    const { name, group, queueId } = this.#queueOf(ext)
    const count = this.#context.heldPops.count(name, group, queueId)
    const answer = { code: ResponseCode.SUCCESS, ext: { pollingNum: String(count) } }
    this.#context.answer(ticket, answer)
  }

  #queueOf(ext: BrokerRequest['ext']): { name: string; group: string; queueId: number } {
    const name = requireExt(ext, 'topic')
    const group = requireExt(ext, 'consumerGroup')
    const queueId = extInt(ext, 'queueId', -1)
    checkTopic(name, queueId, this.#context)
    checkGroup(group, this.#context)
    return { name, group, queueId }
  }

  #notify(wanted: Question, ticket: Ticket): void {
    const { clock, held, answer } = this.#context
    if (this.#hasMessage(wanted)) {
      answer(ticket, noticeAnswer(true, false))
      return
    }
    const mayWait = clock.monotonicMs() < wanted.deadlineMs && !held.isDraining && !ticket.oneWay
    const resume = (): void => this.#resume(wanted, ticket)
    if (mayWait && holdForMessages(this.#context, wanted, ticket, resume, true)) return
    answer(ticket, noticeAnswer(false, mayWait))
  }

  #resume(held: Question, ticket: Ticket): void {
    answerLater(this.#context, ticket, () => {
      const topic = checkTopic(held.topic.topicName, held.queueId, this.#context)
      this.#notify({ ...held, topic }, ticket)
    })
  }

  /** Whether it passes the group's filter is not looked at, as in RocketMQ. */
  #hasMessage({ group, topic, queueId, isOrdered, attemptId }: Question): boolean {
    const { topicName, readQueueNums } = topic
    const first = queueId < 0 ? 0 : queueId
    const end = queueId < 0 ? readQueueNums : queueId + 1
    for (let id = first; id < end; id++) {
      const isHeld = isOrdered && this.#ordered.isHeldByOthers(topicName, group, id, attemptId)
      if (!isHeld && this.#isBehind(topicName, group, id)) return true
    }
    if (isOrdered) return false
    return popRetryTopicsOf(topicName, group).some((name) => this.#isBehind(name, group, 0))
  }

  #isBehind(topic: string, group: string, queueId: number): boolean {
    const queue = this.#context.store.queues.find(topic, queueId)
    if (queue === undefined) return false
    const next = this.#positions.next(topic, group, queueId)
    return queue.maxOffset > Math.max(next, queue.minOffset)
  }
}

function noticeAnswer(hasMessage: boolean, isFull: boolean): Answer {
  const ext = { hasMsg: String(hasMessage), pollingFull: String(isFull) }
  return { code: ResponseCode.SUCCESS, ext }
}
