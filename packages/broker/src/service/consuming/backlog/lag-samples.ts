/**
 * Consumer lag metrics: the number of unconsumed messages, and the age of the oldest. Each scrape
 * reads a bounded number of store timestamps, because old messages must be read from disk.
 */

import type { Clock } from '@ringledger/base'
import { isDlqTopic, isRetryTopic, isSystemGroup, isSystemTopic } from '@ringledger/protocol'
import { PENDING, type Reads, type ReadWait } from '@ringledger/store'
import { STATE_TOPIC } from '@ringledger/store/state'
import type { MetricSamples } from '../../../metrics/samples.ts'
import { QueueMap } from '../../common/context/queue-map.ts'
import { entryStoreTime, type QueueView } from '../../common/context/store-view.ts'
import { storeTimeAt } from '../../common/messages/store-time.ts'
import type { Needs } from '../context.ts'
import {
  type LagContext,
  nextOffset,
  oldestUnconsumed,
  queueLag,
  readQueueCount,
} from './consumer-lag.ts'
import { type ConsumedTopic, laggingSources } from './sources.ts'

/** Store times that one scrape reads; further ones follow at the next scrapes. */
const MAX_READS = 2_000
/** A time limit as well, because a slow disk may need several milliseconds per read. */
const MAX_READ_MS = 50
const MAX_KEPT = 100_000
const LAG_LATENCY = 'rocketmq_consumer_lag_latency_milliseconds'
const WHOLE_LOG = { topic: '', queueId: 0 }
/** There is no such message. */
const NONE: number = Number.POSITIVE_INFINITY

/** The first message that a consumer group has not acknowledged, committed or pulled. */
type Place = 'popped' | 'next' | 'pulled'

/** Caches the store time of a consumer group's next message in each queue. */
export class StoreTimes {
  readonly #known: Record<Place, QueueMap<readonly [offset: number, storedMs: number]>> = {
    popped: new QueueMap(),
    next: new QueueMap(),
    pulled: new QueueMap(),
  }
  readonly #clock: Clock
  readonly #store: Reads
  readonly #wait: ReadWait
  #reads = 0
  #readMs = 0

  constructor(clock: Clock, reads: Reads) {
    this.#store = reads
    this.#wait = reads.newWait()
    this.#clock = clock
  }

  get isWaiting(): boolean {
    return this.#wait.isWaiting
  }

  /** Yields until the attempt succeeds. The wait counts against the time of the scrape. */
  *load<T>(read: () => T): Generator<void, T> {
    let waitedMs = 0
    for (;;) {
      const value = this.#store.attempt(this.#wait, read)
      if (value !== PENDING) {
        this.#readMs += waitedMs
        return value
      }
      const startedMs = this.#clock.monotonicMs()
      yield
      waitedMs += this.#clock.monotonicMs() - startedMs
    }
  }

  begin(): void {
    this.#reads = 0
    this.#readMs = 0
    for (const known of Object.values(this.#known)) if (known.size > MAX_KEPT) known.clear()
  }

  /** Offsets begin again in a new topic of the same name. */
  forget(topic: string): void {
    for (const known of Object.values(this.#known)) known.deleteTopic(topic)
  }

  forgetGroup(group: string): void {
    for (const known of Object.values(this.#known)) known.deleteGroup(group)
  }

  /** Undefined: the read budget is used up, and a later scrape will have the value. */
  get(
    { topic, queueId }: Pick<QueueView, 'topic' | 'queueId'>,
    group: string,
    place: Place,
    offset: number,
    read: () => number,
  ): number | undefined {
    const known = this.#known[place].get(topic, group, queueId)
    if (known?.[0] === offset) return known[1]
    if (this.#reads >= MAX_READS || this.#readMs >= MAX_READ_MS) return undefined
    const startedMs = this.#clock.monotonicMs()
    const storedMs = read()
    // After a miss it may be a placeholder.
    if (this.#store.hasMissed) return undefined
    this.#reads += 1
    this.#readMs += this.#clock.monotonicMs() - startedMs
    this.#known[place].set(topic, group, queueId, [offset, storedMs])
    return storedMs
  }
}

interface Lag {
  messages: number
  inflight: number
  ready: number
  /** The store time of the oldest unconsumed message; undefined if not yet known. */
  oldestMs: number | undefined
  /** The same for the oldest one that is not pulled. */
  oldestReadyMs: number | undefined
}

/** A source has series once it has a consumer offset or lag. */
export function* lagSamples(
  context: LagContext,
  times: StoreTimes,
  samples: MetricSamples,
  group: string,
  consumed: ConsumedTopic,
): Generator<void> {
  const { topic } = consumed
  const { state } = context.store
  if (isDlqTopic(topic) || topic === STATE_TOPIC || !state.topics.has(topic)) return
  // The broker's own readers have none, as in RocketMQ: POP records would add to a sum.
  if (isSystemGroup(group) && (isSystemTopic(topic) || !state.hasOffsets(topic, group))) return
  // There may be thousands of lite topics, so those of one parent share a sample, as in RocketMQ.
  let ofLiteTopics: Lag | undefined
  for (const { name, kind } of laggingSources(consumed)) {
    const lag = yield* times.load(() => lagOf(context, times, name, group))
    yield
    if (lag.messages === 0 && !context.offsets.hasAny(name, group)) continue
    if (kind === 'lite') ofLiteTopics = sumOf(ofLiteTopics, lag)
    else if (name !== topic || !hasLiteTopics(consumed)) addLag(samples, name, group, lag, context)
  }
  if (ofLiteTopics === undefined) return
  const labels = labelsOf(topic, group)
  samples.add('rocketmq_consumer_lag_messages', ofLiteTopics.messages, ...labels)
  samples.add('rocketmq_consumer_ready_messages', ofLiteTopics.ready, ...labels)
  addAge(samples, LAG_LATENCY, context.clock.wallMs(), ofLiteTopics.oldestMs, labels)
}

/** Their sample has the parent's labels, which must not occur twice. */
function hasLiteTopics({ sources }: ConsumedTopic): boolean {
  return sources.some(({ kind }) => kind === 'lite')
}

function sumOf(sum: Lag | undefined, lag: Lag): Lag {
  if (sum === undefined) return lag
  sum.messages += lag.messages
  sum.ready += lag.ready
  sum.oldestMs = older(sum.oldestMs, lag.oldestMs)
  return sum
}

function labelsOf(topic: string, group: string): string[] {
  const isSystem = isSystemTopic(topic) || isSystemGroup(group)
  return [group, topic, String(isRetryTopic(topic)), String(isSystem)]
}

function addLag(
  samples: MetricSamples,
  topic: string,
  group: string,
  lag: Lag,
  { clock }: LagContext,
): void {
  const labels = labelsOf(topic, group)
  samples.add('rocketmq_consumer_lag_messages', lag.messages, ...labels)
  samples.add('rocketmq_consumer_inflight_messages', lag.inflight, ...labels)
  samples.add('rocketmq_consumer_ready_messages', lag.ready, ...labels)
  const nowMs = clock.wallMs()
  addAge(samples, LAG_LATENCY, nowMs, lag.oldestMs, labels)
  const queueing = 'rocketmq_consumer_queueing_latency_milliseconds'
  addAge(samples, queueing, nowMs, lag.oldestReadyMs, labels)
}

function addAge(
  samples: MetricSamples,
  metric: string,
  nowMs: number,
  storedMs: number | undefined,
  labels: readonly string[],
): void {
  if (storedMs === undefined) return
  const ageMs = Math.max(0, nowMs - storedMs)
  samples.add(metric, storedMs === NONE ? 0 : ageMs, ...labels)
}

function lagOf(context: LagContext, times: StoreTimes, topic: string, group: string): Lag {
  const { offsets, openWork, store } = context
  const lag: Lag = {
    messages: 0,
    inflight: 0,
    ready: 0,
    oldestMs: NONE,
    oldestReadyMs: NONE,
  }
  const queueCount = readQueueCount(context, topic)
  for (let queueId = 0; queueId < queueCount; queueId++) {
    const { messages, inflight } = queueLag(context, topic, group, queueId)
    lag.messages += messages
    lag.inflight += inflight
    lag.ready += messages - inflight - openWork().delayedRetries.countOf(topic, queueId)
    const queue = store.queues.find(topic, queueId)
    if (queue === undefined) continue
    const oldest = oldestUnconsumed(context, queue, group)
    if (oldest === undefined) continue
    const next = nextOffset(context, queue, group)
    const pulled = Math.min(offsets.pullOffset(topic, group, queueId), queue.maxOffset)
    const storedAt = (offset: number, place: Place): number | undefined =>
      storedAtMs(context, times, queue, group, place, offset)
    lag.oldestMs = older(lag.oldestMs, storedAt(oldest, oldest < next ? 'popped' : 'next'))
    if (next >= queue.maxOffset) continue
    if (pulled <= next) lag.oldestReadyMs = older(lag.oldestReadyMs, storedAt(next, 'next'))
    else if (pulled < queue.maxOffset) {
      lag.oldestReadyMs = older(lag.oldestReadyMs, storedAt(pulled, 'pulled'))
    }
  }
  return lag
}

/** The cached store time of one reader's message; undefined if the read budget is used up. */
export function storedAtMs(
  context: Needs<'openWork' | 'store'>,
  times: StoreTimes,
  queue: QueueView,
  group: string,
  place: Place,
  offset: number,
): number | undefined {
  if (!queue.isInHistory(offset)) {
    return times.get(queue, group, place, offset, () => storeTimeAt(context, queue, offset))
  }
  // A scrape never waits for the bucket. The message is at least as old as the log's first.
  const { store } = context
  const { logFirstPosition } = store
  return (
    context.store.history.storeTimeIfKnown(queue, offset, false) ??
    times.get(WHOLE_LOG, '', 'next', logFirstPosition, () =>
      entryStoreTime(store, logFirstPosition),
    )
  )
}

/** A message that is no longer there has no time. */
function older(oldestMs: number | undefined, storedMs: number | undefined): number | undefined {
  if (oldestMs === undefined || storedMs === undefined) return undefined
  return storedMs > 0 ? Math.min(oldestMs, storedMs) : oldestMs
}
