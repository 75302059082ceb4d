/**
 * GET_BLOCKED_KEYS (900110) and DEAD_LETTER_BLOCKING_MESSAGE (900111). Invariant: a blocking
 * message releases its key only after its dead letter has committed.
 */

import type { Need } from '@ringledger/acl'
import type { BlockedKey, BlockedKeys, BlockingMessage, FullWindow } from '@ringledger/protocol'
import { extInt, extLong, RequestCode, ResponseCode, requireExt } from '@ringledger/protocol'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import { consumerGroupNeed, metadataNeed, topicNeed } from '../../common/context/authorize.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import { requireServing } from '../../common/context/change-responses.ts'
import type { Unnamed } from '../../common/context/open-work.ts'
import {
  type BrokerRequest,
  RequestError,
  type Response,
  SUCCESS,
  type Ticket,
} from '../../common/context/request.ts'
import { callback, loaded, type Steps } from '../../common/context/sliced-requests.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import { physicalOffsetAt } from '../../common/messages/queue-reader.ts'
import { isLiteQueue } from '../../common/topics/lite-names.ts'
import { poppedTopicOf } from '../../common/topics/pop-retry-topics.ts'
import type { ConsumingContext, SlicedHandler } from '../context.ts'
import type { PoppedQueue } from '../pop/model/checkpoint.ts'
import { ORDERED_QUEUE_ID } from '../pop/model/receipt.ts'
import { blockedKeysOf, fullWindowOf, withNames } from '../pop/order/blocked-keys.ts'
import { KeyWindow } from '../pop/order/key-window.ts'
import { keyOfName } from '../pop/order/message-key.ts'
import type { Head, OrderWindow } from '../pop/order/window.ts'
import type { Windows } from '../pop/order/windows.ts'
import type { PopService } from '../pop/pop-service.ts'
import { sendBack } from '../pull/send-back.ts'

const DEFAULT_LISTED = 100
const MAX_LISTED = 1_000
const TO_DEAD_LETTERS = -1

type Allows = (need: Need) => boolean

export class BlockedKeyRequests implements BrokerService {
  readonly runsOn = 'leader'
  readonly nextMs: number = Number.POSITIVE_INFINITY
  readonly handlers: ReadonlyMap<number, SlicedHandler> = new Map([
    [RequestCode.GET_BLOCKED_KEYS, this.#list.bind(this)],
    [RequestCode.DEAD_LETTER_BLOCKING_MESSAGE, this.#deadLetter.bind(this)],
  ])
  readonly #context: ConsumingContext
  readonly #pop: PopService

  constructor(context: ConsumingContext, pop: PopService) {
    this.#context = context
    this.#pop = pop
  }

  duty(): boolean {
    return false
  }

  *#list({ code, ext, caller, ticket }: BrokerRequest): Steps<Response> {
    const context = this.#context
    const allows: Allows = (need) => context.access?.gate.allows(caller, code, need) ?? true
    const maxCount = Math.max(0, Math.min(extInt(ext, 'maxCount', DEFAULT_LISTED), MAX_LISTED))
    let oldest: Unnamed<BlockedKey>[] = []
    let blockedCount = 0
    const counts = new Map<string, number>()
    const fullWindows: FullWindow[] = []
    for (const window of (yield* this.#windows(ticket)).all()) {
      yield
      if (!isWanted(window.queue, ext, allows)) continue
      const blocked = yield* this.#blockedIn(window, ext.key, allows)
      blockedCount += blocked.length
      if (blocked.length > 0) {
        const { group } = window.queue
        counts.set(group, (counts.get(group) ?? 0) + blocked.length)
        oldest = oldest.concat(blocked).sort(byAge).slice(0, maxCount)
      }
      const full = fullWindows.length < MAX_LISTED ? fullWindowOf(context, window) : undefined
      if (full !== undefined) fullWindows.push(yield* this.#shown(full, allows))
    }
    const keys: BlockedKey[] = []
    for (const one of oldest) keys.push(yield* this.#shown(one, allows))
    requireServing(context)
    const nowMs = context.clock.wallMs()
    const body: BlockedKeys = { nowMs, blockedCount, groupCounts: [...counts], keys, fullWindows }
    return { code: ResponseCode.SUCCESS, body: Buffer.from(JSON.stringify(body)) }
  }

  *#blockedIn(
    window: OrderWindow,
    key: string | undefined,
    allows: Allows,
  ): Steps<Unnamed<BlockedKey>[]> {
    const context = this.#context
    const { topic, group, queueId } = window.queue
    const minOffset = yield* loaded(context, () => context.store.queues.minOffset(topic, queueId))
    // In queue order, the next pop starts at the consumer offset, which a pull may have moved.
    const passed = window instanceof KeyWindow ? 0 : context.offsets.query(topic, group, queueId)
    const blocked = blockedKeysOf(context, window).filter(
      ({ offset, state }) => offset >= Math.max(minOffset, passed) || state === 'inflight',
    )
    if (key === undefined) return blocked
    const hash = keyOfName(key)
    const matching: BlockedKey[] = []
    for (const one of blocked) {
      const known = window instanceof KeyWindow ? window.headAt(one.offset)?.key : undefined
      if (known !== undefined && known.hash !== hash) continue
      const named = yield* this.#shown(one, allows)
      if (named.key === key) matching.push(named)
    }
    return matching
  }

  /** The message group and the id are parts of the message, and need the permission to read it. */
  *#shown<Found extends PoppedQueue & { readonly offset: number }>(
    found: Found,
    allows: Allows,
  ): Steps<Found & BlockingMessage> {
    yield
    const mayRead = allows(topicNeed(poppedTopicOf(found.topic, found.group), ['Get']))
    return mayRead ? yield* withNames(this.#context, found) : { ...found, key: '', messageId: '' }
  }

  *#deadLetter(request: BrokerRequest): Steps<Response> {
    const { ext, ticket } = request
    const [group, topic] = [requireExt(ext, 'consumerGroup'), requireExt(ext, 'topic')]
    const [queueId, offset] = [extInt(ext, 'queueId'), extLong(ext, 'offset')]
    const windows = yield* this.#windows(ticket)
    const window = windows.get(topic, group, queueId)
    const isFirst = window instanceof KeyWindow || window?.firstUnfinished === offset
    const head = isFirst ? window?.headAt(offset) : undefined
    if (!head?.delivery?.openBit(offset)) throw blocksNothing({ topic, group, queueId }, offset)
    if (windows.withheld.has(head)) {
      throw new RequestError(ResponseCode.SYSTEM_BUSY, 'another request is moving this message')
    }
    windows.withheld.add(head)
    try {
      yield* this.#move(head, offset, ticket)
    } finally {
      windows.withheld.delete(head)
      windows.wake(head.window)
    }
    return SUCCESS
  }

  *#move(head: Head, offset: number, ticket: Ticket): Steps {
    const context = this.#context
    const { topic, group, queueId } = head.window.queue
    // The checkpoint of its last pop may be in flight, and only a committed one has a receipt.
    const written = yield* callback<AppendResult>((done) =>
      this.#pop.checkpointLog.confirmLeadership(done),
    )
    if (!written.ok) throw appendFailure(written.code)
    const { delivery } = head
    if (!delivery?.openBit(offset)) throw blocksNothing(head.window.queue, offset)
    const { startOffset, popTimeMs, invisibleMs } = delivery
    const receipt = { startOffset, popTimeMs, invisibleMs, reviveQueueId: ORDERED_QUEUE_ID }
    const message = { topic, group, queueId, offset, receipt }
    const position = yield* loaded(context, () => {
      const queue = context.store.queues.find(topic, queueId)
      return queue && offset >= queue.minOffset
        ? physicalOffsetAt(context, queue, offset)
        : undefined
    })
    if (position === undefined) {
      const remark = 'the message was deleted: its key continues when its delivery ends'
      throw new RequestError(ResponseCode.NO_MESSAGE, remark)
    }
    const back = {
      group,
      offset: position,
      delayLevel: TO_DEAD_LETTERS,
      maxRetries: 0,
      isPopped: true,
    }
    yield* succeeded(ticket, (own) => {
      const response = sendBack(back, own, context)
      if (response !== undefined) context.respond(own, response)
    })
    yield* succeeded(ticket, (own) => this.#pop.acknowledge([message], own, () => {}))
    requireServing(context)
    if (!this.#pop.orderedQueues.isFinished(message, offset)) {
      const remark =
        'the dead letter was written, but a reset or a failover has brought the message back'
      throw new RequestError(ResponseCode.SYSTEM_BUSY, remark)
    }
  }

  /** Waits until a new leader has replayed them. */
  *#windows(ticket: Ticket): Steps<Windows> {
    requireServing(this.#context)
    yield* succeeded(ticket, (own) => {
      this.#pop.whenReplayed(own, () => this.#context.respond(own, SUCCESS))
    })
    requireServing(this.#context)
    return this.#pop.orderedQueues.windows
  }
}

/** Runs an operation that responds to a ticket. @throws RequestError with its failure */
function* succeeded({ connectionId, code }: Ticket, run: (own: Ticket) => void): Steps {
  const response = yield* callback<Response>((onResponse) => {
    run({ connectionId, code, opaque: 0, oneWay: false, onResponse })
  })
  if (response.code !== ResponseCode.SUCCESS)
    throw new RequestError(response.code, response.remark ?? '')
}

/** A lite topic blocks no other, and there may be a million. */
function isWanted(
  { topic, group }: PoppedQueue,
  ext: BrokerRequest['ext'],
  allows: Allows,
): boolean {
  if (isLiteQueue(topic) || group !== (ext.consumerGroup || group)) return false
  const popped = poppedTopicOf(topic, group)
  if (ext.topic && ext.topic !== popped && ext.topic !== topic) return false
  const needs = [consumerGroupNeed(group, ['Get']), topicNeed(popped, ['Get'])]
  return needs.every((need) => allows(metadataNeed(need)))
}

function byAge(a: Unnamed<BlockedKey>, b: Unnamed<BlockedKey>): number {
  return a.sinceMs - b.sinceMs || a.offset - b.offset
}

function blocksNothing({ topic, group, queueId }: PoppedQueue, offset: number): RequestError {
  const message = `the message at offset ${offset} of ${topic}, queue ${queueId}`
  const reason = 'it was acknowledged, or has not been delivered'
  return new RequestError(
    ResponseCode.NO_MESSAGE,
    `${message} blocks no key of ${group}: ${reason}`,
  )
}
