/**
 * Counts the messages that consumers sent back and that still wait in the schedule topic, or were
 * carried from there to the timer topic, by retry queue.
 * Only a message's properties name its retry topic, so each pending message is read once,
 * when a report first needs it. Invariants: nothing is read while nobody asks for lag; one step
 * takes about a millisecond; memory is bounded.
 */
import { assert, maxOf } from '@ringledger/base'
import { decodeMessage, isRetryTopic, PropertyName, SystemTopic } from '@ringledger/protocol'
import type { ReadWait } from '@ringledger/store'
import { carriedMarkOf, type StateRecord, waitingRemovedBelow } from '@ringledger/store/state'
import type { BrokerService } from '../../common/context/broker-service.ts'
import { readQueued } from '../../common/messages/read-or-repair.ts'
import { isDiscarded, wantedQueueIdOf } from '../../common/messages/real-queue.ts'
import type { Needs } from '../context.ts'

const STEP_MS = 1
const READS_PER_STEP = 256
const DROPS_PER_STEP = 16_384
/** At 16 bytes each. Later ones are counted when earlier ones have been delivered. */
const MAX_TRACKED = 1_000_000
/** By how much the clock of the leader that carried a message forward may have been ahead. */
const CLOCK_SKEW_MS = 600_000

interface Counter {
  readonly key: string
  count: number
}

interface Level {
  /** The next offset to read. */
  next: number
  /** The end of the level's queue when lag was last requested. */
  end: number
  /** Parallel lists, by ascending offset, valid from `first` on. */
  offsets: number[]
  counters: Counter[]
  first: number
}

type DelayedRetriesContext = Needs<'clock' | 'delayLevelsMs' | 'guard' | 'store'>

export class DelayedRetries implements BrokerService {
  readonly runsOn = 'every node'
  readonly #context: DelayedRetriesContext
  readonly #counters = new Map<string, Counter>()
  /** By retry topic. */
  readonly #totals = new Map<string, number>()
  readonly #wait: ReadWait
  #levels: Level[] = []
  /** By offset in the timer topic. */
  readonly #carried = new Map<number, Counter>()
  /** The next offset of the timer topic to look at, and earlier ones that are not read yet. */
  #timersAt = 0
  #unread: number[] = []
  /** The carried messages that may have been delivered since lag was last requested. */
  #unchecked: Iterator<[number, Counter]> | undefined
  #tracked = 0
  #isCounting = false

  constructor(context: DelayedRetriesContext) {
    this.#context = context
    this.#wait = context.store.reads.newWait()
    this.onReplaced()
  }

  countOf(topic: string, queueId: number): number {
    return this.#counters.size === 0 ? 0 : (this.#counters.get(`${topic}@${queueId}`)?.count ?? 0)
  }

  totalOf(topic: string): number {
    return this.#totals.get(topic) ?? 0
  }

  get nextMs(): number {
    return this.#isCounting && !this.#wait.isWaiting ? 0 : Number.POSITIVE_INFINITY
  }

  duty(): boolean {
    if (this.nextMs === 0) this.#step()
    return this.nextMs === 0
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'deleteTopic' && isRetryTopic(record.topic)) this.onReplaced()
    if (record.kind === 'topic' && waitingRemovedBelow(record.config.attributes) > 0)
      this.onReplaced()
  }

  onReplaced(): void {
    this.#unchecked = undefined
    this.#counters.clear()
    this.#totals.clear()
    this.#carried.clear()
    this.#timersAt = 0
    this.#unread = []
    this.#tracked = 0
    this.#levels = []
  }

  /** True if the counts are current. Otherwise `duty` continues. */
  refresh(): boolean {
    const { queues, storedDelayLevels } = this.#context.store
    while (this.#levels.length < storedDelayLevels) {
      this.#levels.push({ next: 0, end: 0, offsets: [], counters: [], first: 0 })
    }
    for (const [queueId, level] of this.#levels.entries()) {
      level.end = queues.maxOffset(SystemTopic.SCHEDULE, queueId)
    }
    if (!this.#isCounting) {
      this.#unchecked = this.#carried.entries()
      this.#step()
    }
    return !this.#isCounting && this.#levels.every(({ next, end }) => next >= end)
  }

  checkInvariants(): void {
    const inLevels = this.#levels.reduce(
      (sum, { offsets, first }) => sum + offsets.length - first,
      0,
    )
    const counted = this.#counters.values().reduce((sum, { count }) => sum + count, 0)
    assert(inLevels + this.#carried.size === counted, 'each delayed retry counts for one queue')
    assert(counted === this.#tracked, 'each delayed retry counts against the limit')
  }

  #step(): void {
    this.#isCounting = true
    this.#context.store.reads.attempt(this.#wait, () => this.#count())
  }

  /** Keeps its progress when a read aborts it. */
  #count(): void {
    const { clock, store } = this.#context
    const untilMs = clock.monotonicMs() + STEP_MS
    let reads = 0
    for (const [queueId, level] of this.#levels.entries()) {
      if (level.end === 0) continue
      const minOffset = store.queues.minOffset(SystemTopic.SCHEDULE, queueId)
      const pendingFrom = Math.max(store.state.delayOffset(queueId + 1), minOffset)
      if (!this.#dropBelow(level, pendingFrom)) return
      level.next = Math.max(level.next, pendingFrom)
      for (; level.next < level.end && this.#tracked < MAX_TRACKED; level.next++) {
        if (reads++ >= READS_PER_STEP || clock.monotonicMs() >= untilMs) return
        const key = this.#retryQueueAt(SystemTopic.SCHEDULE, queueId, level.next)
        if (key !== undefined) this.#add(level, key)
      }
    }
    if (this.#dropCarried() && this.#countCarried(untilMs)) this.#isCounting = false
  }

  /** False if some remain. */
  #dropCarried(): boolean {
    for (let count = 0; count < DROPS_PER_STEP; count++) {
      const next = this.#unchecked?.next()
      if (next === undefined || next.done === true) return true
      const [queueOffset, counter] = next.value
      if (!this.#context.store.timers.isDone(queueOffset)) continue
      this.#carried.delete(queueOffset)
      this.#release(counter)
    }
    return false
  }

  /** False if some remain. */
  #countCarried(untilMs: number): boolean {
    const { clock, delayLevelsMs, store } = this.#context
    const { timers } = store
    // Spares reading the timer messages that no delay level reaches.
    const latestMs = clock.wallMs() + maxOf(delayLevelsMs) + CLOCK_SKEW_MS
    for (let step = 0; step < READS_PER_STEP && clock.monotonicMs() < untilMs; step++) {
      if (this.#tracked >= MAX_TRACKED) return true
      const queueOffset = this.#unread.at(-1)
      if (queueOffset === undefined) {
        const from = Math.max(this.#timersAt, timers.floor)
        if (from >= timers.carriedEnd) return true
        this.#timersAt = timers.read(from, READS_PER_STEP, (offset, dueMs) => {
          if (dueMs <= latestMs) this.#unread.push(offset)
        })
        if (this.#timersAt <= from) return true
        continue
      }
      const key = this.#retryQueueAt(SystemTopic.TIMER, 0, queueOffset)
      this.#unread.pop()
      if (key !== undefined) this.#carried.set(queueOffset, this.#acquire(key))
    }
    return this.#unread.length === 0 && Math.max(this.#timersAt, timers.floor) >= timers.carriedEnd
  }

  /** Undefined also if it is unreadable: its delivery has it repaired. */
  #retryQueueAt(waitsIn: string, queueId: number, queueOffset: number): string | undefined {
    const at = { topic: waitsIn, queueId, queueOffset }
    const bytes = readQueued(this.#context, at, 'lag report')
    if (typeof bytes === 'string') return undefined
    try {
      return this.#retryQueueOf(waitsIn, bytes)
    } catch (error) {
      const work = `counting message ${queueOffset} of ${waitsIn}`
      this.#context.guard.contain(error, work, at, 'message.stuck')
      return undefined
    }
  }

  #retryQueueOf(waitsIn: string, bytes: Buffer): string | undefined {
    const message = decodeMessage(bytes, 0)
    const { properties } = message
    if (waitsIn === SystemTopic.TIMER && carriedMarkOf(properties) === 0) return undefined
    const topic = properties.get(PropertyName.REAL_TOPIC) ?? ''
    if (!isRetryTopic(topic) || isDiscarded(message, this.#context)) return undefined
    return `${topic}@${wantedQueueIdOf(properties)}`
  }

  #add(level: Level, key: string): void {
    level.offsets.push(level.next)
    level.counters.push(this.#acquire(key))
  }

  #acquire(key: string): Counter {
    const counter = this.#counters.get(key) ?? { key, count: 0 }
    if (counter.count++ === 0) this.#counters.set(key, counter)
    this.#addToTotal(counter, 1)
    return counter
  }

  #release(counter: Counter): void {
    if (--counter.count === 0) this.#counters.delete(counter.key)
    this.#addToTotal(counter, -1)
  }

  #addToTotal({ key }: Counter, change: 1 | -1): void {
    const topic = key.slice(0, key.indexOf('@'))
    const total = this.totalOf(topic) + change
    if (total === 0) this.#totals.delete(topic)
    else this.#totals.set(topic, total)
    this.#tracked += change
  }

  /** False if some remain. */
  #dropBelow(level: Level, offset: number): boolean {
    const { offsets, counters } = level
    const limit = level.first + DROPS_PER_STEP
    for (; (offsets[level.first] ?? offset) < offset; level.first++) {
      if (level.first === limit) return false
      this.#release(counters[level.first] as Counter)
    }
    if (level.first * 2 > offsets.length) {
      level.offsets = offsets.slice(level.first)
      level.counters = counters.slice(level.first)
      level.first = 0
    }
    return true
  }
}
