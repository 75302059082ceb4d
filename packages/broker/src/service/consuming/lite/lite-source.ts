/**
 * The source of pops from lite topics; one pop reads from several of them. Each is consumed in
 * order, with the checkpoints of ordered queues. Invariant: a client receives the next messages of
 * a lite topic only after all earlier ones are acknowledged or have timed out.
 */

import { ResponseCode } from '@ringledger/protocol'
import { defaultTopicConfig } from '@ringledger/store/state'
import type { PopHead, Popped, QueueMessages } from '../../../shared/pop/popped.ts'
import type { Response, Ticket } from '../../common/context/request.ts'
import { type Allowance, allowanceAfter } from '../../common/port/response-memory.ts'
import { takesWholeParent } from '../../common/topics/lite-names.ts'
import type { ConsumingContext } from '../context.ts'
import type { Isolation } from '../pop/delivery/isolation.ts'
import { NOTHING, type PopSource, type PopTables } from '../pop/delivery/pop-delivery.ts'
import { PopScan, type PopScanResult, type ScanOrder } from '../pop/delivery/pop-scan.ts'
import type { PopRequest } from '../pop/model/pop-request.ts'
import { ORDERED_QUEUE_ID } from '../pop/model/receipt.ts'
import { cutToPlainLimit, type ScannedQueue } from '../pop/model/scanned-messages.ts'
import type { OrderedQueues } from '../pop/order/ordered-queues.ts'
import type { LiteClient } from './lite-clients.ts'
import type { LitePop, LitePopParameters } from './lite-requests.ts'

/** A lite topic has one queue and no retry topic. */
const ONLY_ORDER = { retryDice: 0, queueDice: 0 }
/** Lite topics whose messages a pop starts to fetch for the next pops. */
const MAX_SKIPPED = 32

interface Found extends PopScanResult {
  readonly queues: ScannedQueue[]
}

export class LiteSource implements PopSource<LitePop> {
  readonly #context: ConsumingContext
  readonly #ordered: OrderedQueues
  readonly #isolation: Isolation
  readonly #scan: PopScan

  constructor(context: ConsumingContext, { ordered, isolation }: PopTables) {
    this.#context = context
    this.#ordered = ordered
    this.#isolation = isolation
    this.#scan = new PopScan(context, ordered)
  }

  admit(pop: LitePop, ticket: Ticket): void {
    pop.liteClientId = this.#clientOf(pop, ticket)?.id
  }

  drawOrder(): ScanOrder {
    return ONLY_ORDER
  }

  find(pop: LitePop, _order: ScanOrder, allowance: Allowance): PopScanResult {
    const { attemptId, liteClientId } = pop
    if (liteClientId === undefined || this.#isolation.isPaused(pop)) return NOTHING
    const client = this.#context.liteClients.get(liteClientId) as LiteClient
    const found = this.#scanReady(pop, client, allowance)
    const selected = this.#isolation.select(pop, found.queues)
    const queues = pop.needsPlainBodies ? cutToPlainLimit(selected) : selected
    // The lite topics that are left out keep their turn.
    for (const { topic } of queues) client.readyQueues.delete(topic)
    // The client may retry before it gets the response.
    if (attemptId && queues.length > 0) {
      client.lastPop = { attemptId, queues: queues.map(({ topic }) => topic) }
    }
    if (queues === found.queues) return found
    this.#scan.releaseOthers(found.queues, queues)
    if (queues.length > 0) this.wakeAnother(pop)
    return { ...NOTHING, queues }
  }

  suspend(pop: LitePop, ticket: Ticket, deadlineMs: number, resume: () => void): boolean {
    const { polls } = this.#context.liteClients
    return polls.suspend(pop.liteClientId ?? pop.clientId, pop, ticket, deadlineMs, resume)
  }

  wakeAnother({ group }: LitePop, { heldBackQueue }: PopScanResult = NOTHING): void {
    if (heldBackQueue === undefined) this.#context.liteClients.wakeWholeGroup(group)
    else this.#context.liteClients.wake(heldBackQueue, group)
  }

  emptyHeader(pop: LitePop, { popTimeMs }: PopHead): Record<string, string> {
    return headOf(pop, popTimeMs)
  }

  finish(pop: LitePop, found: PopScanResult, delivered: readonly QueueMessages[]): void {
    for (const { offsets, bytes } of delivered) {
      this.#context.stats.pulled(pop.parent, pop.group, offsets.length, bytes.length)
    }
    this.#scan.release(found.queues)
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

  /** Runs as an attempt, which aborts only as long as it has found nothing. */
  #scanReady(pop: LitePop, client: LiteClient, total: Allowance): Found {
    const found = { ...NOTHING, queues: [] as ScannedQueue[] }
    const unread: string[] = []
    let left = pop.maxMessages
    let leftBytes = pop.maxBytes ?? this.#context.settings.maxTransferBytesOnMessageInMemory
    let allowance = total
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
        const { neededBytes } = scanned
        if (neededBytes) return { ...found, neededBytes, heldBackQueue: queueName }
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
  const { group, invisibleMs, deadlineMs, subscription, attemptId } = pop
  return {
    group,
    topic: defaultTopicConfig(queueName, 1),
    queueId: 0,
    // A lite topic is one key.
    maxMessages: pop.needsDistinctKeys ? 1 : maxMessages,
    invisibleMs,
    deadlineMs,
    subscription,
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
