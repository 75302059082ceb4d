/**
 * Read-only POP requests: whether there are messages (NOTIFICATION, 200054), which ones
 * (PEEK_MESSAGE, 200052), and how many pops are long-polling (POLLING_INFO, 200055).
 */

import { extBool, extInt, ResponseCode, requireExt } from '@ringledger/protocol'
import { afterReads } from '../../../common/context/after-reads.ts'
import { respondLater } from '../../../common/context/failures.ts'
import { requireUnpaused } from '../../../common/context/pause.ts'
import type { BrokerRequest, Response, Ticket } from '../../../common/context/request.ts'
import type { ConsumingContext } from '../../context.ts'
import { EVERYTHING } from '../../groups/members/subscription.ts'
import { MAX_MESSAGES_PER_POP } from '../model/checkpoint.ts'
import {
  checkGroup,
  checkPoll,
  checkTopic,
  type PopRequest,
  readPoll,
} from '../model/pop-request.ts'
import { flowControlRemark } from '../model/pop-responses.ts'
import { popRetryTopicsOf } from '../model/receipt.ts'
import type { OrderedQueues } from '../order/ordered-queues.ts'
import type { PopPositions } from '../records/pop-positions.ts'
import type { DueMessages } from './due-messages.ts'
import { PopScan, type PopScanResult } from './pop-scan.ts'

type Notification = Omit<PopRequest, 'maxMessages' | 'invisibleMs' | 'fromFirst'> & {
  isNotice: true
}

export class PeekHandler {
  readonly #context: ConsumingContext
  readonly #positions: PopPositions
  readonly #ordered: OrderedQueues
  readonly #due: DueMessages
  readonly #scan: PopScan

  constructor(
    context: ConsumingContext,
    positions: PopPositions,
    ordered: OrderedQueues,
    due: DueMessages,
  ) {
    this.#due = due
    this.#context = context
    this.#ordered = ordered
    this.#positions = positions
    const readOnly = {
      next: (topic: string, group: string, queueId: number) =>
        positions.next(topic, group, queueId),
      applyReset: () => {},
      skipTo: () => {},
    }
    this.#scan = new PopScan(context, readOnly)
  }

  /** Responds when there is a message, or at the deadline. */
  notify(request: BrokerRequest): void {
    const { ext, ticket } = request
    const requiresQueue = extBool(ext, 'requiresQueue', false)
    const waiting = checkPoll({ ...readPoll(request), requiresQueue }, this.#context)
    const isOrdered = extBool(ext, 'order', false)
    this.#notify({ ...waiting, isOrdered, attemptId: ext.attemptId, isNotice: true }, ticket)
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
      subscription: EVERYTHING,
      fromFirst: true,
      isOrdered: false,
      attemptId: undefined,
    }
    const order = this.#scan.drawOrder(wanted)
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
    const { clock, consumers, popLongPolls, role, respond } = this.#context
    requireUnpaused(this.#context)
    consumers.readModes.notePop(wanted.topic.topicName, wanted.group, clock.monotonicMs())
    if (this.#due.has(wanted) || this.#hasMessage(wanted)) {
      respond(ticket, noticeResponse(true, false))
      return
    }
    const mayWait = clock.monotonicMs() < wanted.deadlineMs && !role.isDraining && !ticket.oneWay
    const resume = (): void => this.#resume(wanted, ticket)
    const cursor = mayWait && popLongPolls.cursors.obtain(wanted.topic.topicName, wanted.group)
    if (cursor && popLongPolls.suspend(cursor, wanted, ticket, wanted.deadlineMs, resume)) return
    respond(ticket, noticeResponse(false, mayWait))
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
    const end = this.#context.offsets.bounds.visibleTo(this.#context, queue, group)
    return end > Math.max(next, queue.minOffset)
  }
}

function noticeResponse(hasMessage: boolean, isFull: boolean): Response {
  const ext = { hasMsg: String(hasMessage), pollingFull: String(isFull) }
  return { code: ResponseCode.SUCCESS, ext }
}
