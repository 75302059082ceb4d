/**
 * Counts pending messages by their own topic. Only a message's properties name that, so each one is
 * read once and then remembered. Invariants: a count that lacks messages says so; a step is short;
 * memory is bounded.
 */
import { assert, LedgerError } from '@ringledger/base'
import {
  MessageView,
  PENDING_KINDS,
  type PendingKind,
  type PendingReport,
  PropertyName,
  SystemTopic,
} from '@ringledger/protocol'
import { orWhenCorrupt, PENDING, type ReadWait } from '@ringledger/store'
import { type TopicConfig, waitingRemovedBelow } from '@ringledger/store/state'
import { reusedBuffer } from '../../common/messages/read-message.ts'
import { readQueued } from '../../common/messages/read-or-repair.ts'
import type { Needs } from '../context.ts'
import { type SystemQueue, systemQueues } from './system-queues.ts'

/** At 16 bytes each. Later messages are counted when earlier ones have ended. */
const MAX_TRACKED = 1_000_000
/** Transactions may exceed that by this many, so that timer messages never hide them. */
const TRANSACTION_RESERVE = 100_000
/** A count stops reading after this time, well within the timeout of an admin tool. */
const MAX_READING_MS = 1_000
const OFFSETS_PER_STEP = 2_048

interface Counter {
  readonly topic: string
  readonly kind: PendingKind
  messages: number
}

/** The pending messages of one queue below the offset `next`, as parallel lists. */
interface Tracked {
  next: number
  readonly offsets: number[]
  readonly counters: (Counter | 'unreadable')[]
}

export type CensusContext = Needs<'clock' | 'guard' | 'openWork' | 'store' | 'topics'>

export class Census {
  readonly wait: ReadWait
  /** The last count ran out of time, and another one will get further. */
  wasCutShort = false
  readonly #context: CensusContext
  readonly #queues = new Map<string, Tracked>()
  readonly #counters = new Map<string, Counter>()
  /** Of each counter's topic, when the counter began. */
  readonly #removedBelow = new WeakMap<Counter, number>()
  #trackedCount = 0
  /** The verdicts on abandoned transactions include the log up to this position. */
  #judgedPosition = 0
  #isComplete = true

  constructor(context: CensusContext) {
    this.#context = context
    this.wait = context.store.reads.newWait()
  }

  /** Its pending messages are dropped, even if the topic is created again. */
  onTopicDeleted(topic: string): void {
    for (const kind of PENDING_KINDS) this.#counters.delete(keyOf({ kind, topic }))
  }

  /** A purge drops the delayed messages of a topic. */
  onTopicChanged({ topicName: topic, attributes }: TopicConfig): void {
    for (const kind of ['timer', 'delayed'] as const) {
      const counter = this.#counters.get(keyOf({ kind, topic }))
      const isPurged =
        counter && this.#removedBelow.get(counter) !== waitingRemovedBelow(attributes)
      if (isPurged) this.#counters.delete(keyOf(counter))
    }
  }

  /** One at a time. It makes no progress while `wait` is waiting. */
  *count(): Generator<undefined, PendingReport> {
    const { clock, openWork, store, topics } = this.#context
    const { transactions } = openWork()
    const untilMs = clock.monotonicMs() + MAX_READING_MS
    const areVerdictsStale = transactions.resolvedPosition > this.#judgedPosition
    this.#judgedPosition = store.dispatchedPosition
    this.#isComplete = true
    this.wasCutShort = false
    for (const queue of systemQueues(this.#context)) {
      // Until a new leader has replayed the outcomes, every transaction would seem open.
      if (queue.topic === SystemTopic.TRANS_HALF && transactions.isOpen(0) === undefined) {
        this.#isComplete = false
        continue
      }
      const key = `${queue.topic} ${queue.queueId}`
      const tracked = this.#queues.get(key) ?? { next: 0, offsets: [], counters: [] }
      this.#queues.set(key, tracked)
      const isStale = areVerdictsStale && queue.topic === SystemTopic.TRANS_CHECK_MAX_TIME
      if (isStale) tracked.next = tracked.offsets[0] ?? tracked.next
      yield* this.#dropEnded(queue, tracked)
      yield* this.#addNew(queue, tracked, untilMs)
    }
    const existing = this.#counters.values().filter(({ topic }) => topics.get(topic) !== undefined)
    const counts = Array.from(existing, (one) => ({ ...one }))
    return { counts, isComplete: this.#isComplete, unchecked: transactions.unchecked }
  }

  /** Only between two counts. */
  checkInvariants(): void {
    const all = [...this.#queues.values()].flatMap(({ counters }) => counters)
    assert(all.length === this.#trackedCount, 'every tracked message counts against the limit')
    const byCounter = Map.groupBy(all, (counter) => counter)
    for (const counter of this.#counters.values()) {
      assert(byCounter.get(counter)?.length === counter.messages, 'a count equals its messages')
    }
  }

  /** Also drops the messages from `next` on, which are to be read again. */
  *#dropEnded(queue: SystemQueue, { next, offsets, counters }: Tracked): Generator<undefined> {
    let kept = 0
    for (let at = 0; at < offsets.length; at++) {
      if ((at + 1) % OFFSETS_PER_STEP === 0) yield
      const offset = offsets[at] as number
      let counter = counters[at]
      if (offset < queue.firstOffset || offset >= next || queue.hasEnded?.(offset)) {
        if (typeof counter === 'object') this.#release(counter)
        continue
      }
      if (counter === 'unreadable') counter = yield* this.#acquire(queue, offset)
      if (counter === undefined) continue
      offsets[kept] = offset
      counters[kept++] = counter
    }
    this.#trackedCount -= offsets.length - kept
    offsets.length = kept
    counters.length = kept
  }

  *#addNew(queue: SystemQueue, tracked: Tracked, untilMs: number): Generator<undefined> {
    const { clock, store } = this.#context
    const { topic, queueId, firstOffset } = queue
    const isTimed = topic === SystemTopic.TIMER || topic === SystemTopic.SCHEDULE
    const limit = MAX_TRACKED + (isTimed ? 0 : TRANSACTION_RESERVE)
    const end = store.queues.maxOffset(topic, queueId)
    tracked.next = Math.max(tracked.next, firstOffset, store.queues.minOffset(topic, queueId))
    for (; tracked.next < end; tracked.next++) {
      if (tracked.next % OFFSETS_PER_STEP === 0) yield
      if (queue.hasEnded?.(tracked.next)) continue
      if (this.#trackedCount >= limit || clock.monotonicMs() >= untilMs) {
        this.wasCutShort ||= this.#trackedCount < limit
        this.#isComplete = false
        return
      }
      const counter = yield* this.#acquire(queue, tracked.next)
      if (counter === undefined) continue
      tracked.offsets.push(tracked.next)
      tracked.counters.push(counter)
      this.#trackedCount += 1
    }
  }

  /** Reads a message, and counts it if it is pending. */
  *#acquire(
    queue: SystemQueue,
    offset: number,
  ): Generator<undefined, Counter | 'unreadable' | undefined> {
    for (;;) {
      yield
      const found = this.#context.store.reads.attempt(this.wait, () =>
        orWhenCorrupt('unreadable' as const, () => this.#read(queue, offset)),
      )
      if (found === PENDING) continue
      if (found === 'unreadable') this.#isComplete = false
      if (typeof found !== 'object') return found
      const counter = this.#counters.get(keyOf(found)) ?? found
      if (counter.messages++ > 0) return counter
      const attributes = this.#context.topics.get(counter.topic)?.attributes ?? {}
      this.#removedBelow.set(counter, waitingRemovedBelow(attributes))
      this.#counters.set(keyOf(counter), counter)
      return counter
    }
  }

  #read(queue: SystemQueue, queueOffset: number): Counter | 'unreadable' | undefined {
    const at = { topic: queue.topic, queueId: queue.queueId, queueOffset }
    const bytes = readQueued(this.#context, at, 'pending report', reusedBuffer)
    if (typeof bytes === 'string') return bytes === 'gone' ? undefined : bytes
    const message = new MessageView(bytes)
    try {
      const kind = queue.kindOf(message)
      const topic = message.properties.get(PropertyName.REAL_TOPIC) ?? ''
      return kind && { topic, kind, messages: 0 }
    } catch (error) {
      // `kindOf` may read further messages.
      if (error instanceof LedgerError || this.#context.store.reads.hasMissed) throw error
      const work = `counting message ${queueOffset} of ${queue.topic}`
      this.#context.guard.contain(error, work, at, 'message.stuck')
      return 'unreadable'
    }
  }

  #release(counter: Counter): void {
    if (--counter.messages > 0) return
    // After a deletion, the key may belong to a new topic's counter.
    if (this.#counters.get(keyOf(counter)) === counter) this.#counters.delete(keyOf(counter))
  }
}

function keyOf({ kind, topic }: Pick<Counter, 'kind' | 'topic'>): string {
  return `${kind} ${topic}`
}
