/**
 * Delivers messages of lite topics; one pop reads from several of them. Each is consumed in order,
 * with the checkpoints of ordered queues. Invariant: a client receives messages only after their
 * checkpoint has committed, and the next ones only after all are acknowledged or have timed out.
 */

import type { ErrorCode } from '@ringledger/base'
import { ResponseCode } from '@ringledger/protocol'
import { defaultTopicConfig } from '@ringledger/store/state'
import { NO_MEMORY_REMARK } from '../../../shared/client-memory.ts'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import type { Popped } from '../../../shared/pop/popped.ts'
import { reauthorizeConsumer } from '../../common/context/authorize.ts'
import type { BrokerContext } from '../../common/context/context.ts'
import { failureResponse, respondLater } from '../../common/context/failures.ts'
import type { Response, Ticket } from '../../common/context/request.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import { allowanceAfter } from '../../common/port/response-memory.ts'
import { takesWholeParent } from '../../common/topics/lite-names.ts'
import { type Subscription, tagSubscription } from '../groups/subscription.ts'
import { holdBack } from '../pop/held-back-pops.ts'
import type { IsolatedPop, Isolation } from '../pop/isolation.ts'
import type { OrderedQueues } from '../pop/order/ordered-queues.ts'
import type { PopRequest } from '../pop/pop-request.ts'
import { flowControlRemark } from '../pop/pop-responses.ts'
import { messageCountOf, PopScan } from '../pop/pop-scan.ts'
import { ORDERED_QUEUE_ID } from '../pop/receipt.ts'
import type { ScannedQueue } from '../pop/scanned-messages.ts'
import { afterFetch } from '../scan/after-fetch.ts'
import type { LiteClient } from './lite-clients.ts'
import type { LitePop, LitePopParameters } from './lite-requests.ts'

const EVERYTHING = tagSubscription('', '*', 0) as Subscription
/** A lite topic has one queue and no retry topic. */
const ONLY_ORDER = { retryDice: 0, queueDice: 0 }
/** Lite topics whose messages a pop starts to fetch for the next pops. */
const MAX_SKIPPED = 32

interface Found {
  readonly client: LiteClient | undefined
  readonly queues: ScannedQueue[]
  /** Above 0: flow control has kept the pop from cold messages, and does so for this time. */
  delayMs: number
  /** It is a quota that does so, and for all messages. */
  isOverQuota?: boolean
  /** The lite topic whose next message does not fit into the client's memory. */
  heldBack?: { readonly queueName: string; readonly neededBytes: number }
}

interface DeliveredLiteQueue extends ScannedQueue {
  /** How often each message was popped before. */
  readonly counts: readonly number[]
}

export class LiteDelivery {
  readonly #context: BrokerContext
  readonly #ordered: OrderedQueues
  readonly #isolation: Isolation
  readonly #scan: PopScan

  constructor(context: BrokerContext, ordered: OrderedQueues, isolation: Isolation) {
    this.#context = context
    this.#ordered = ordered
    this.#isolation = isolation
    this.#scan = new PopScan(context, ordered)
  }

  /** Responds immediately or after a long poll. */
  pop(pop: LitePop, ticket: Ticket, isFirst = true): void {
    if (ticket.oneWay) return
    const { connections, quotas, role } = this.#context
    const { term } = role
    const read = (): Found | undefined => {
      if (!connections.has(ticket.connectionId)) return undefined
      if (!role.serving || role.term !== term) throw appendFailure('NOT_LEADER')
      this.#reauthorize(pop, ticket)
      const client = this.#clientOf(pop, ticket)
      const delayMs = quotas.receiveDelayMs(pop, isFirst)
      return delayMs > 0
        ? { client, queues: [], delayMs, isOverQuota: true }
        : this.#find(pop, client, ticket)
    }
    afterFetch(this.#context, ticket, read, (found) => {
      if (found === undefined) return undefined
      const { client, queues } = found
      const { limit } = this.#ordered
      if (client !== undefined && queues.length > 0) this.#deliver(pop, client, queues, ticket)
      else if (found.heldBack !== undefined) this.#holdBack(pop, ticket, found.heldBack)
      else if (limit.isFull(pop.group)) this.#reject(pop, ticket, limit.reject(pop.group))
      else this.#wait(pop, client?.id ?? pop.clientId, ticket, found)
      return undefined
    })
  }

  #reauthorize({ caller, group, parent }: LitePop, ticket: Ticket): void {
    try {
      reauthorizeConsumer(ticket, caller, group, parent, this.#context)
    } catch (error) {
      this.#context.liteClients.wakeWholeGroup(group)
      throw error
    }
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

  #find(pop: LitePop, client: LiteClient | undefined, ticket: Ticket): Found {
    const nothing = { client, queues: [], delayMs: 0 }
    if (client === undefined) return nothing
    const isolated = asIsolated(pop, client)
    if (this.#isolation.isPaused(isolated)) return nothing
    const found = this.#scanReady(pop, client, ticket)
    const queues = this.#isolation.select(isolated, found.queues)
    // The lite topics that are left out keep their turn.
    for (const { topic } of queues) client.readyQueues.delete(topic)
    if (queues === found.queues) return found
    this.#scan.releaseOthers(found.queues, queues)
    if (queues.length > 0) this.#context.liteClients.wakeWholeGroup(pop.group)
    return { ...nothing, queues }
  }

  /** Runs as an attempt, which aborts only as long as it has found nothing. */
  #scanReady(pop: LitePop, client: LiteClient, ticket: Ticket): Found {
    const found: Found = { client, queues: [], delayMs: 0 }
    const unread: string[] = []
    const { settings, quotas } = this.#context
    const most = {
      maxMessages: pop.maxMessages,
      maxBytes: settings.maxTransferBytesOnMessageInMemory,
    }
    let { maxMessages: left, maxBytes: leftBytes } = quotas.capped(pop, most)
    let allowance = this.#context.memory.allowanceOf(ticket)
    try {
      for (const queueName of candidates(pop, client)) {
        if (left <= 0 || leftBytes <= 0) break
        if (this.#ordered.exceedsLimit(queueName, pop.group, 0)) continue
        const mayWait = found.queues.length === 0
        const scanned = this.#scan.run(
          asOrdered(pop, queueName, left),
          ONLY_ORDER,
          mayWait,
          allowance,
        )
        if (scanned.neededBytes) {
          found.heldBack = { queueName, neededBytes: scanned.neededBytes }
          break
        }
        found.delayMs ||= scanned.delayMs
        const [queue] = scanned.queues
        if (queue === undefined) {
          // Its next message is cold, or corrupt and about to be repaired.
          const isUnread = scanned.hasUnread || scanned.restCount > 0
          // A prefetched one keeps its turn. Behind all others, the cache would have dropped it.
          if (mayWait || !isUnread) client.readyQueues.delete(queueName)
          if (isUnread) unread.push(queueName)
          if (!mayWait && unread.length >= MAX_SKIPPED) break
          continue
        }
        found.queues.push(queue)
        left -= queue.offsets.length
        leftBytes -= queue.bytes.length
        allowance = allowanceAfter(allowance, queue.bytes.length)
      }
    } finally {
      for (const queueName of unread) client.readyQueues.add(queueName)
    }
    return found
  }

  #deliver(pop: LitePop, client: LiteClient, found: readonly ScannedQueue[], ticket: Ticket): void {
    const { clock, memory } = this.#context
    const sizeBytes = found.reduce((sum, { bytes }) => sum + bytes.length, 0)
    memory.count(ticket, sizeBytes)
    this.#context.quotas.chargeReceive(pop, messageCountOf(found), sizeBytes)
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
        memory.count(ticket, -sizeBytes)
        if (delivered.length > 0) this.#respond(pop, popTimeMs, delivered)
        else this.#context.respond(ticket, failureResponse(this.#context, appendFailure(failure)))
        this.#scan.release(found)
      }
      const ordered = asOrdered(pop, queue.topic, pop.maxMessages)
      this.#isolation.onDelivered(pop, this.#ordered.take(ordered, queue, popTimeMs, onWritten))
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

  #reject(pop: LitePop, ticket: Ticket, remark: string): void {
    const { respond, clock } = this.#context
    respond(ticket, { code: ResponseCode.POLLING_FULL, remark, ext: headOf(pop, clock.wallMs()) })
  }

  #holdBack(
    pop: LitePop,
    ticket: Ticket,
    { queueName, neededBytes }: NonNullable<Found['heldBack']>,
  ): void {
    const { deadlineMs, group } = pop
    const resume = (): void => this.#resume(pop, ticket, false)
    const wakeAnother = (): void => this.#context.liteClients.wake(queueName, group)
    if (holdBack({ ticket, neededBytes, deadlineMs, resume, wakeAnother }, this.#context)) return
    this.#reject(pop, ticket, NO_MEMORY_REMARK)
  }

  #wait(pop: LitePop, clientId: string, ticket: Ticket, { delayMs, isOverQuota }: Found): void {
    const { role, liteClients, clock } = this.#context
    const isOver = clock.monotonicMs() >= pop.deadlineMs || role.isDraining
    const deadlineMs = Math.min(
      pop.deadlineMs,
      delayMs > 0 ? clock.monotonicMs() + delayMs : Infinity,
    )
    const resume = (): void => this.#resume(pop, ticket, delayMs === 0)
    if (!isOver && liteClients.polls.hold(clientId, pop, ticket, deadlineMs, resume)) return
    if (delayMs > 0 && !isOverQuota) {
      this.#reject(pop, ticket, flowControlRemark(pop.group))
      return
    }
    const code = isOver ? ResponseCode.POLLING_TIMEOUT : ResponseCode.POLLING_FULL
    const ext = headOf(pop, clock.wallMs())
    this.#context.respond(ticket, { code, remark: 'NO_MESSAGE_IN_QUEUE', ext })
  }

  #resume(pop: LitePop, ticket: Ticket, isFirst: boolean): void {
    respondLater(this.#context, ticket, () => {
      if (!this.#context.role.serving) throw appendFailure('NOT_LEADER')
      this.pop(pop, ticket, isFirst)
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

function asIsolated(pop: LitePop, { id: liteClientId }: LiteClient): IsolatedPop {
  const { group, parent, attemptId, pushConsumer } = pop
  const topic = { topicName: parent }
  return { group, topic, queueId: 0, isOrdered: true, attemptId, pushConsumer, liteClientId }
}

function asOrdered(pop: LitePop, queueName: string, maxMessages: number): PopRequest {
  const { group, invisibleMs, deadlineMs, attemptId } = pop
  return {
    group,
    topic: defaultTopicConfig(queueName, 1),
    queueId: 0,
    // A lite topic is one key.
    maxMessages: pop.needsDistinctKeys ? 1 : maxMessages,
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
