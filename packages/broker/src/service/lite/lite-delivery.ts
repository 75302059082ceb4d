/**
 * Delivers messages of lite topics; one pop reads from several of them. Each is consumed in order,
 * with the checkpoints of ordered queues. Invariant: a client receives messages only after their
 * checkpoint has committed, and the next ones only after all are acknowledged or have timed out.
 */
import type { ErrorCode } from '@ringledger/base'
import { ResponseCode } from '@ringledger/protocol'
import type { AppendResult } from '../../shared/core-port-api.ts'
import { defaultTopicConfig } from '../../state/configs.ts'
import type { BrokerContext } from '../context/context.ts'
import { failureResponse, respondLater } from '../context/failures.ts'
import type { Response, Ticket } from '../context/request.ts'
import { type Subscription, tagSubscription } from '../groups/subscription.ts'
import { appendFailure } from '../messages/put-message.ts'
import type { OrderedQueues } from '../pop/ordered-queues.ts'
import type { PopRequest } from '../pop/pop-request.ts'
import { type Popped, PopScan, type ScannedQueue } from '../pop/pop-scan.ts'
import { ORDERED_QUEUE_ID } from '../pop/receipt.ts'
import { takesWholeParent } from '../topics/lite-names.ts'
import type { LiteClient } from './lite-clients.ts'
import type { LitePop, LitePopParameters } from './lite-requests.ts'

const EVERYTHING = tagSubscription('', '*', 0) as Subscription

interface DeliveredLiteQueue extends ScannedQueue {
  /** How often each message was popped before. */
  readonly counts: readonly number[]
}

export class LiteDelivery {
  readonly #context: BrokerContext
  readonly #ordered: OrderedQueues
  readonly #scan: PopScan

  constructor(context: BrokerContext, ordered: OrderedQueues) {
    this.#context = context
    this.#ordered = ordered
    this.#scan = new PopScan(context, ordered)
  }

  /** Responds immediately or after a long poll. */
  pop(pop: LitePop, ticket: Ticket): void {
    const { connections } = this.#context
    if (ticket.oneWay || !connections.has(ticket.connectionId)) return
    const client = this.#clientOf(pop, ticket)
    const found = client === undefined ? [] : this.#find(pop, client)
    if (client !== undefined && found.length > 0) this.#deliver(pop, client, found, ticket)
    else if (this.#ordered.quota.isFull(pop.group)) this.#reject(pop, ticket)
    else this.#wait(pop, client?.id ?? pop.clientId, ticket)
  }

  /** The client whose subscriptions apply; undefined if it has not subscribed yet. */
  #clientOf({ clientId, group, parent }: LitePop, ticket: Ticket): LiteClient | undefined {
    const { connections, lightQueues, liteClients, subscriptionGroups } = this.#context
    const { connectionId } = ticket
    if (takesWholeParent(subscriptionGroups.get(group))) {
      return liteClients.touchGroup(group, parent, connectionId, () => lightQueues.names())
    }
    const client = liteClients.get(clientId)
    if (client?.group !== group) return undefined
    // A new leader restores subscriptions from the log, but not connections.
    if (!connections.has(client.connectionId)) client.connectionId = connectionId
    return client
  }

  #find(pop: LitePop, client: LiteClient): ScannedQueue[] {
    const found: ScannedQueue[] = []
    const unread: string[] = []
    let left = pop.maxMessages
    let leftBytes = this.#context.settings.maxTransferBytesOnMessageInMemory
    for (const queueName of candidates(pop, client)) {
      if (left <= 0 || leftBytes <= 0) break
      if (this.#ordered.exceedsQuota(queueName, pop.group, 0)) continue
      client.readyQueues.delete(queueName)
      const { queues, restCount, hasUnread } = this.#scan.run(asOrdered(pop, queueName, left))
      const [queue] = queues
      if (queue === undefined) {
        // A corrupt message will be repaired, so check the queue again.
        if (hasUnread || restCount > 0) unread.push(queueName)
        continue
      }
      found.push(queue)
      left -= queue.offsets.length
      leftBytes -= queue.bytes.length
    }
    for (const queueName of unread) client.readyQueues.add(queueName)
    return found
  }

  #deliver(pop: LitePop, client: LiteClient, found: readonly ScannedQueue[], ticket: Ticket): void {
    const { clock, deferred } = this.#context
    const sizeBytes = found.reduce((sum, { bytes }) => sum + bytes.length, 0)
    if (!deferred.reserve(sizeBytes)) {
      for (const { topic } of found) client.readyQueues.add(topic)
      this.#scan.release(found)
      throw appendFailure('BUSY')
    }
    const { attemptId } = pop
    // The client may retry before it gets this response.
    if (attemptId) client.lastPop = { attemptId, queues: found.map(({ topic }) => topic) }
    const popTimeMs = clock.wallMs()
    const delivered: DeliveredLiteQueue[] = []
    let failure: ErrorCode = 'BUSY'
    let waiting = found.length
    for (const queue of found) {
      const onWritten = (result: AppendResult, counts: readonly number[]): void => {
        if (result.ok) delivered.push({ ...queue, counts })
        else {
          failure = result.code
          client.readyQueues.add(queue.topic)
        }
        waiting -= 1
        if (waiting > 0) return
        deferred.release(sizeBytes)
        if (delivered.length > 0) this.#respond(pop, popTimeMs, delivered)
        else this.#context.answer(ticket, failureResponse(this.#context, appendFailure(failure)))
        this.#scan.release(found)
      }
      this.#ordered.take(asOrdered(pop, queue.topic, pop.maxMessages), queue, popTimeMs, onWritten)
    }
  }

  #respond(pop: LitePop, popTimeMs: number, delivered: readonly DeliveredLiteQueue[]): void {
    const { stats } = this.#context
    const { parent, group } = pop
    pop.onPopped({ popTimeMs, reviveQueueId: ORDERED_QUEUE_ID, restCount: 0, queues: delivered })
    for (const { offsets, bytes } of delivered) {
      stats.pulled(parent, group, offsets.length, bytes.length)
    }
  }

  #reject(pop: LitePop, ticket: Ticket): void {
    const { answer, clock } = this.#context
    const remark = this.#ordered.quota.reject(pop.group)
    answer(ticket, { code: ResponseCode.POLLING_FULL, remark, ext: headOf(pop, clock.wallMs()) })
  }

  #wait(pop: LitePop, clientId: string, ticket: Ticket): void {
    const { held, liteClients, clock } = this.#context
    const isOver = clock.monotonicMs() >= pop.deadlineMs || held.isDraining
    const { deadlineMs } = pop
    const { connectionId } = ticket
    const resume = (): void => this.#resume(pop, ticket)
    const waiting = { clientId, connectionId, deadlineMs, heapIndex: -1, resume }
    if (!isOver && liteClients.hold(waiting)) return
    const code = isOver ? ResponseCode.POLLING_TIMEOUT : ResponseCode.POLLING_FULL
    const ext = headOf(pop, clock.wallMs())
    this.#context.answer(ticket, { code, remark: 'NO_MESSAGE_IN_QUEUE', ext })
  }

  #resume(pop: LitePop, ticket: Ticket): void {
    respondLater(this.#context, ticket, () => {
      if (!this.#context.role.serving) throw appendFailure('NOT_LEADER')
      this.pop(pop, ticket)
    })
  }
}

/** The queues to scan. A client that lost its last response retries with the same attempt id. */
function* candidates(
  { attemptId }: LitePop,
  { lastPop, readyQueues }: LiteClient,
): Generator<string> {
  const again = attemptId && lastPop?.attemptId === attemptId ? lastPop.queues : []
  yield* again
  // There may be thousands, of which a pop needs a few.
  for (const queueName of readyQueues) if (!again.includes(queueName)) yield queueName
}

function asOrdered(pop: LitePop, queueName: string, maxMessages: number): PopRequest {
  const { group, invisibleMs, deadlineMs, attemptId } = pop
  return {
    group,
    topic: defaultTopicConfig(queueName, 1),
    queueId: 0,
    maxMessages,
    invisibleMs,
    deadlineMs,
    subscription: EVERYTHING,
    fromFirst: false,
    isOrdered: true,
    attemptId,
  }
}

/** The client finds the offset of each message in its properties. */
export function litePopResponse(pop: LitePopParameters, { popTimeMs, queues }: Popped): Response {
  const orderCountInfo = queues.flatMap(({ counts = [] }) => counts).join(';')
  return {
    code: ResponseCode.SUCCESS,
    remark: 'FOUND',
    ext: { ...headOf(pop, popTimeMs), orderCountInfo },
    body: Buffer.concat(queues.map(({ bytes }) => bytes)),
  }
}

function headOf({ invisibleMs }: LitePopParameters, popTimeMs: number): Record<string, string> {
  return {
    popTime: String(popTimeMs),
    invisibleTime: String(invisibleMs),
    reviveQid: String(ORDERED_QUEUE_ID),
  }
}
