/**
 * Why a consumer group has not finished. It splits the lag of `backlog` by what each
 * message waits for, and adds those that have not reached their queue, such as open transactions.
 */

import { isRetryTopic, type PendingKind, publicNameOf, retryTopicOf } from '@ringledger/protocol'
import { type QueueView, queuesOf } from '../../common/context/store-view.ts'
import { nextOffset, readQueueCount, storedLag } from '../backlog/consumer-lag.ts'
import { accountsOf } from '../backlog/message-accounting.ts'
import {
  accountedTopicOf,
  type ConsumedTopic,
  consumedTopics,
  laggingSources,
} from '../backlog/sources.ts'
import type { ConsumingContext } from '../context.ts'
import { FOR_REPORTS } from '../groups/members/presence.ts'
import { queueKeyOf } from '../pop/model/checkpoint.ts'
import type { PopService } from '../pop/pop-service.ts'
import { type OpenDelivery, openDeliveries } from './open-deliveries.ts'

const REASONS = {
  ready: 'not received yet',
  inflight: 'received, but not acknowledged or committed',
  retrying: 'waiting for a retry',
  blocked: 'in order behind a retry',
  half: 'in an open transaction',
} as const

type Reason = keyof typeof REASONS
export type Pending = Iterable<{ topic: string; kind: PendingKind; dueMs: number }>

export class Unfinished {
  /** The time until the next retry that is not due yet. */
  nextRetryMs: number = Number.POSITIVE_INFINITY
  /** Whether anything is left that does not wait for such a retry. */
  hasWork: boolean
  readonly #context: ConsumingContext
  readonly #pop: PopService
  readonly #group: string
  readonly #isSubscribed: boolean
  /** A test waits for its lane before it sends marked messages. */
  readonly #closedTopic: string | undefined
  /** By topic and reason, as a text. */
  readonly #counts = new Map<string, number>()
  readonly #lagging: QueueView[] = []

  /** Blocks on the disk. `isStale`: its offsets are those of a test before the last reset. */
  constructor(
    context: ConsumingContext,
    pop: PopService,
    group: string,
    pending: Pending,
    isStale: boolean,
  ) {
    this.#context = context
    this.#pop = pop
    this.#group = group
    const consumed = resultOf(consumedTopics(context, group)).filter((one) => one.isSubscribed)
    this.#isSubscribed = consumed.some(
      (one) => one.topic !== retryTopicOf(group) && (!isStale || hasMessages(context, one)),
    )
    this.hasWork = !this.#isSubscribed
    this.#closedTopic = consumed.find(({ topic }) => isAboutToOpen(context, group, topic))?.topic
    this.hasWork ||= this.#closedTopic !== undefined
    const open = Map.groupBy(openDeliveries(context, pop), (one) =>
      queueKeyOf(one.checkpoint.queue),
    )
    for (const { name: topic } of consumed.flatMap(laggingSources)) {
      for (let queueId = 0; queueId < readQueueCount(context, topic); queueId++) {
        const queue = context.store.queues.find(topic, queueId)
        if (queue) this.#addQueue(queue, open.get(queueKeyOf({ topic, group, queueId })) ?? [])
      }
    }
    const topics = new Set(consumed.map(({ topic }) => topic))
    for (const { topic, kind, dueMs } of pending) {
      if (!topics.has(topic)) continue
      const leftMs = dueMs - context.clock.wallMs()
      if (kind === 'half') this.#add(topic, 'half', 1)
      else if (leftMs <= 0) this.#add(topic, 'ready', 1)
      else if (topic === retryTopicOf(group)) this.#addRetry(topic, leftMs)
    }
  }

  /**
   * Ends the long polls of the queues with lag. A remoting push consumer commits only every 5 s,
   * but also with each pull, and a poll passes filtered messages only when it is resumed.
   */
  promptConsumers(): void {
    const { pullLongPolls, popLongPolls, store } = this.#context
    const readers = Array.from(store.state.derived.readerPairs, ({ group }) => group)
    const groups = [this.#group, ...readers.filter((name) => publicNameOf(name) === this.#group)]
    for (const queue of this.#lagging) {
      pullLongPolls.wakeQueue(queue)
      for (const group of groups) popLongPolls.wakeGroup(queue.topic, group)
    }
  }

  /** Blocks on the disk. */
  describe(): string {
    const group = this.#group
    if (!this.#isSubscribed) return 'none of its consumers has subscribed to an existing topic'
    const parts = Array.from(this.#counts, ([text, count]) => `${count} ${text}`)
    if (this.#closedTopic !== undefined) parts.push(`the lane is closed for ${this.#closedTopic}`)
    if (Number.isFinite(this.nextRetryMs)) {
      const seconds = Math.ceil(this.nextRetryMs / 1000)
      parts.push(`the next retry is due in ${seconds} s (set retries to "advance" to skip that)`)
    }
    for (const { totals } of resultOf(accountsOf(this.#context, group))) {
      for (const { reason } of totals.stranded) parts.push(`${totals.topic}: ${reason}`)
    }
    if (this.#context.consumers.of(group).presence(FOR_REPORTS).state !== 'running') {
      parts.push('no consumer is connected')
    }
    return parts.join('; ')
  }

  #addQueue(queue: QueueView, deliveries: readonly OpenDelivery[]): void {
    const { clock } = this.#context
    const { topic, queueId } = queue
    const group = this.#group
    const next = nextOffset(this.#context, queue, group)
    let { messages: rest, inflight } = storedLag(this.#context, queue, group)
    let hasOrderedRetry = false
    for (const { checkpoint, offset, state, visibleAtMs } of deliveries) {
      const leftMs = visibleAtMs - clock.monotonicMs()
      const isOrdered = checkpoint.order !== undefined
      if (isOrdered && leftMs <= 0) continue
      // The lag omits a message whose record is in flight, and the pop of one that is replayed.
      if (offset < next ? checkpoint.openBit(offset) !== 0 : isOrdered) {
        rest -= 1
        inflight -= 1
      }
      // A checkpoint that is being redelivered or replaced has no deadline that counts.
      const isWaiting = leftMs > 0 && (isOrdered || checkpoint.heapIndex >= 0)
      if (state === 'failed' && isWaiting) this.#addRetry(topic, leftMs)
      else this.#add(topic, leftMs > 0 ? 'inflight' : 'ready', 1)
      hasOrderedRetry ||= isOrdered && state === 'failed'
    }
    if (rest <= 0) return
    const { orderedQueues } = this.#pop
    if (hasOrderedRetry && orderedQueues.isBlockedByOthers(topic, group, queueId, undefined)) {
      this.#add(topic, 'blocked', rest)
      return
    }
    const received = Math.min(rest, Math.max(0, inflight))
    this.#add(topic, 'inflight', received)
    this.#add(topic, 'ready', rest - received)
    this.#lagging.push(queue)
  }

  #addRetry(topic: string, leftMs: number): void {
    this.nextRetryMs = Math.min(this.nextRetryMs, leftMs)
    this.#add(topic, 'retrying', 1)
  }

  #add(topic: string, reason: Reason, count: number): void {
    if (count === 0) return
    const text = `of ${accountedTopicOf(this.#context, topic, this.#group)} ${REASONS[reason]}`
    this.#counts.set(text, (this.#counts.get(text) ?? 0) + count)
    this.hasWork ||= reason !== 'retrying' && reason !== 'blocked'
  }
}

function isAboutToOpen(
  { consumers, store }: ConsumingContext,
  group: string,
  topic: string,
): boolean {
  const { derived, groups } = store.state
  if (derived.baselineOf(group) === undefined || isRetryTopic(topic)) return false
  const isWanted =
    groups.get(group)?.consumeEnable !== false && consumers.of(group).subscriptions.has(topic)
  return isWanted && !derived.isOpen(group, topic)
}

function hasMessages({ store }: ConsumingContext, { sources }: ConsumedTopic): boolean {
  const queues = sources.flatMap(({ name }) => queuesOf(store.queues, name))
  return queues.some(({ maxOffset, removedOffset }) => maxOffset > removedOffset)
}

/** Runs all steps at once, so that no message moves between two tables meanwhile. */
function resultOf<Result>(steps: Generator<undefined, Result>): Result {
  for (;;) {
    const step = steps.next()
    if (step.done) return step.value
  }
}
