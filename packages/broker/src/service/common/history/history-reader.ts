/**
 * Reads the messages that have left the local log, for attempts (docs/design/reads.md). A result
 * that is not in the cache aborts the attempt. Invariant: a message counts as absent only if a
 * lookup has succeeded with rows that cover the start of the log; all else throws a RequestError.
 */
import type { Clock, EventLog } from '@ringledger/base'
import { LruCache } from '@ringledger/base'
import { decodeMessage, type StoredMessage } from '@ringledger/protocol'
import type { HistoryTopic } from '@ringledger/store/state'
import { packRunsOf, type SpanRun, spanRunsOf, withoutLost } from '@ringledger/tier/history'
import type { MetricSamples } from '../../../metrics/samples.ts'
import type { BrokerService } from '../context/broker-service.ts'
import type { BrokerReport } from '../context/report.ts'
import type { RoleView } from '../context/role.ts'
import {
  entryStoreTime,
  type QueueView,
  requireKnownCommit,
  type StoreView,
  unitOf,
} from '../context/store-view.ts'
import { HistoryRun, startsOf } from './history-run.ts'
import { type Found, historyUnavailable, type Lookup, Lookups } from './lookups.ts'

const MESSAGE_CACHE_BYTES = 64 * 1024 * 1024
const TIME_CACHE_BYTES = 8 * 1024 * 1024
/** The cached messages are freed when no reader has come for this time. */
const IDLE_MS = 60_000
const MAX_RUN_BYTES = 1024 * 1024
const MIN_RUN_BYTES = 16 * 1024
/** A consumer's first run, and that of a reader who wants single messages. */
const FIRST_RUN_BYTES = 128 * 1024
/** The runs that the cache should have space for in each queue. */
const RUNS_PER_QUEUE = 4
/** Tools give up after 5 s, and would then not show the cause. */
const WAIT_MS = 4_000
/** Java's admin client waits 18 s for a query by key. */
const KEY_WAIT_MS = 15_000
/** Statistics go without a store time after this wait. */
const STATISTICS_WAIT_MS = 1_000

export interface HistoryDependencies {
  readonly clock: Clock
  readonly log: EventLog
  readonly role: RoleView
  readonly store: StoreView
  /** Undefined: this replica has no bucket. */
  readonly ask: BrokerReport['ask'] | undefined
}

export interface KeyQuery {
  readonly topic: string
  readonly key: string
  readonly beginMs: number
  readonly endMs: number
  readonly belowPosition?: number
  readonly maxCount: number
  readonly maxBytes: number
}

export interface FoundMessages {
  readonly messages: readonly Buffer[]
  /** Present: a pack that is lost may have further ones. It may be put back, so this expires. */
  readonly partialUntilMs?: number
}

interface CachedRun {
  readonly key: string
  readonly queueKey: string
  readonly run: HistoryRun
}

export class HistoryReader implements BrokerService {
  readonly runsOn = 'every node'
  readonly lookups: Lookups
  readonly #dependencies: HistoryDependencies
  readonly #store: StoreView
  readonly #runsByQueue = new Map<string, Set<CachedRun>>()
  readonly #messages = new LruCache<CachedRun | FoundMessages>(MESSAGE_CACHE_BYTES, (dropped) => {
    if (!('run' in dropped)) return
    const runs = this.#runsByQueue.get(dropped.queueKey)
    if (runs?.delete(dropped) && runs.size === 0) this.#runsByQueue.delete(dropped.queueKey)
  })
  /** Apart from the messages, whose readers would evict them between two scrapes. */
  readonly #times = new LruCache<Found<'time'>>(TIME_CACHE_BYTES)
  #usedAtMs = 0

  constructor(dependencies: HistoryDependencies) {
    this.#dependencies = dependencies
    this.#store = dependencies.store
    this.lookups = new Lookups({ ...dependencies, reads: dependencies.store.reads })
  }

  get usedBytes(): number {
    return this.#messages.usedBytes + this.#times.usedBytes
  }

  get nextMs(): number {
    return this.#messages.usedBytes > 0 ? this.#usedAtMs + IDLE_MS : Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    if (nowMs >= this.nextMs) this.#messages.clear()
    return false
  }

  measure(samples: MetricSamples): void {
    if (this.#dependencies.ask === undefined && !this.#store.state.history.isEnabled) return
    samples.add('ringledger_history_failed_reads_total', this.lookups.failedCount)
    samples.add('ringledger_history_waiting_readers', this.#store.reads.remote.waitingCount)
  }

  /** @throws RequestError if this replica cannot know which topics have a history */
  requireTables(): void {
    const { lacksState, state } = this.#store
    if (lacksState && (this.#dependencies.ask !== undefined || state.history.isEnabled)) {
      throw historyUnavailable('this replica has not received its tables yet')
    }
  }

  /** Here and below, `queue.isInHistory(offset)` must hold. */
  runAt(queue: QueueView, offset: number): HistoryRun {
    const run = this.#cachedRun(queue, offset)
    return run ?? this.lookups.await(this.#runLookup(queue, offset, FIRST_RUN_BYTES))
  }

  /** Whether a reader of this offset would have to wait for the bucket. */
  mustFetch(queue: QueueView, offset: number): boolean {
    return queue.isInHistory(offset) && this.#cachedRun(queue, offset) === undefined
  }

  /** Starts to fetch a run. `previous`: the one from which its reader comes. */
  prefetch(queue: QueueView, offset: number, previous?: HistoryRun): void {
    if (!this.mustFetch(queue, offset)) return
    const wantedBytes = Math.max(FIRST_RUN_BYTES, 4 * (previous?.bytes.length ?? 0))
    this.lookups.prefetch(this.#runLookup(queue, offset, wantedBytes))
  }

  /** Undefined in a gap. The bytes must not be modified. */
  messageAt(queue: QueueView, offset: number): Buffer | undefined {
    return this.runAt(queue, offset).messageAt(offset)
  }

  /** For an untrusted physical offset below the local log. The bytes must not be modified. */
  messageAtPosition(position: number): Buffer | undefined {
    this.requireTables()
    const { topics, classes } = this.#store.state.history
    if (!topics.values().some(({ id }) => id < position)) return undefined
    const isKept = (bytes: Buffer): boolean => this.#isKept(decodeMessage(bytes, 0))
    // A consumer that sends a message back has just read it.
    for (const cached of this.#messages.values()) {
      const bytes = 'run' in cached ? cached.run.messageAtPosition(position) : undefined
      if (bytes !== undefined) return isKept(bytes) ? bytes : undefined
    }
    const request = () => {
      for (const row of topics.values()) this.#requireCovered(row)
      const runs = withoutLost(packRunsOf(topics.values(), classes), classes)
      return { kind: 'position', position, runs } as const
    }
    const found = this.#found<'position'>(`position ${position}`, WAIT_MS, request)
    return found.messages.find(
      (one) => decodeMessage(one, 0).physicalOffset === position && isKept(one),
    )
  }

  /** The candidates below the local log, the newest first. */
  messagesWithKey(query: KeyQuery): FoundMessages {
    this.requireTables()
    const { logFirstPosition, state } = this.#store
    const belowPosition = Math.min(logFirstPosition, query.belowPosition ?? logFirstPosition)
    const row = state.history.topics.get(query.topic)
    if (row === undefined || belowPosition <= row.id || this.#isLocal(query.beginMs))
      return { messages: [] }
    const request = () =>
      ({ kind: 'key', ...query, belowPosition, spans: this.#spansOf(row) }) as const
    const key = `key ${row.id} ${belowPosition} ${JSON.stringify(query)}`
    const found = this.#found<'key'>(key, KEY_WAIT_MS, request)
    const messages = found.messages.filter((bytes) => this.#isKept(decodeMessage(bytes, 0)))
    return { ...found, messages }
  }

  /** `ConsumeQueue.offsetByTime` for the log and the history together. */
  offsetByTime(queue: QueueView, timeMs: number, boundary: 'lower' | 'upper'): number {
    this.requireTables()
    const lower = this.#firstOffsetFrom(queue, timeMs)
    if (boundary === 'lower' || lower === queue.maxOffset) return lower
    return Math.max(queue.minOffset, this.#firstOffsetFrom(queue, timeMs + 1) - 1)
  }

  /** Of the queue's first message; -1 if there is none. */
  earliestStoreTime(queue: QueueView): number {
    if (queue.isInHistory(queue.minOffset)) {
      const lookup = this.#timeLookup(queue, 0, queue.minOffset, WAIT_MS)
      const found = this.#times.get(lookup.key) ?? this.lookups.await(lookup)
      if (found.offset >= 0) return found.storedMs
    }
    const first = unitOf(queue, queue.localMinOffset)
    return first ? this.#store.reader.storeTimestampAt(first.physicalOffset, first.sizeBytes) : -1
  }

  /**
   * For statistics, which must work during an outage: it waits briefly or not at all, and returns
   * undefined instead of an error. A time is looked up once, not at each call.
   */
  storeTimeIfKnown(queue: QueueView, offset: number, mayWait: boolean): number | undefined {
    const lookup = this.#timeLookup(queue, 0, offset, STATISTICS_WAIT_MS)
    const known = this.#times.get(lookup.key)
    if (known !== undefined) return known.offset < 0 ? undefined : known.storedMs
    const message = this.#cachedRun(queue, offset, false)?.messageAt(offset)
    if (message !== undefined) {
      const storedMs = decodeMessage(message, 0).storeTimestampMs
      lookup.keep({ kind: 'time', offset, storedMs })
      return storedMs
    }
    if (mayWait && this.#store.reads.isAttempting) this.lookups.awaitIfHealthy(lookup)
    this.lookups.prefetch(lookup)
    return undefined
  }

  #firstOffsetFrom(queue: QueueView, timeMs: number): number {
    const { minOffset, localMinOffset } = queue
    const hasHistory = minOffset < localMinOffset
    if (hasHistory && timeMs <= 0) return minOffset
    const local = queue.offsetByTime(timeMs, 'lower', this.#localStoreTime)
    if (!hasHistory || local > localMinOffset || this.#isLocal(timeMs)) return local
    const lookup = this.#timeLookup(queue, timeMs, minOffset, WAIT_MS)
    const { offset } = this.#times.get(lookup.key) ?? this.lookups.await(lookup)
    return offset < 0 ? local : Math.min(Math.max(offset, minOffset), local)
  }

  /** A message without a time counts as old, so a search would end behind it. */
  readonly #localStoreTime = (physicalOffset: number, sizeBytes: number): number => {
    const storedMs = this.#store.reader.storeTimestampAt(physicalOffset, sizeBytes)
    if (storedMs < 0) requireKnownCommit(this.#store, physicalOffset)
    return storedMs
  }

  /** Whether the local log has every message from this time on, so the bucket is not needed. */
  #isLocal(timeMs: number): boolean {
    const firstMs = entryStoreTime(this.#store, this.#store.logFirstPosition)
    return firstMs > 0 && timeMs > firstMs
  }

  /** Packs also have the messages of deleted topics, and those that have expired or were purged. */
  #isKept({ topic, queueId, queueOffset, physicalOffset }: StoredMessage): boolean {
    const { queues, state } = this.#store
    const row = state.history.topics.get(topic)
    if (row === undefined || physicalOffset < row.id) return false
    return queueOffset >= queues.minOffset(topic, queueId)
  }

  #rowOf({ topic }: QueueView): HistoryTopic {
    return this.#store.state.history.topics.get(topic) as HistoryTopic
  }

  #spansOf({ name, id }: HistoryTopic): SpanRun[] {
    const { topics, classes } = this.#store.state.history
    const row = topics.get(name)
    if (row?.id !== id) throw historyUnavailable(`the history of ${name} was discarded`)
    this.#requireCovered(row)
    return withoutLost(spanRunsOf(row, classes), classes)
  }

  /** After a reset of its log, or while it catches up, a replica has rows of another moment. */
  #requireCovered(row: HistoryTopic): void {
    this.requireTables()
    const { logFirstPosition, dispatchedPosition, state } = this.#store
    if (logFirstPosition > state.history.packedToOf(row) || row.id > dispatchedPosition) {
      throw historyUnavailable('this replica does not know the newest packs yet')
    }
  }

  #cachedRun(queue: QueueView, offset: number, isUse = true): HistoryRun | undefined {
    for (const { key, run } of this.#runsByQueue.get(this.#keyOf(queue)) ?? []) {
      if (offset < run.fromOffset || offset >= run.endOffset) continue
      if (isUse) this.#use(key)
      return run
    }
    return undefined
  }

  #keyOf(queue: QueueView): string {
    return `${this.#rowOf(queue).id} ${queue.queueId} ${queue.topic}`
  }

  /** Part of each lookup's key, so that no failure caused by a lost pack outlasts its acceptance. */
  get #acceptedLosses(): string {
    const { classes } = this.#store.state.history
    let newest = ''
    for (const { id, lost } of classes.values()) if (lost) newest += `${id}:${lost.at(-1)};`
    return newest
  }

  #use(key: string): CachedRun | FoundMessages | undefined {
    this.#usedAtMs = this.#dependencies.clock.monotonicMs()
    return this.#messages.get(key)
  }

  #keep(key: string, value: CachedRun | FoundMessages, { buffer }: Uint8Array): void {
    this.#usedAtMs = this.#dependencies.clock.monotonicMs()
    this.#messages.set(key, value, buffer.byteLength)
  }

  #runLookup(queue: QueueView, offset: number, wantedBytes: number): Lookup<'messages'> {
    const row = this.#rowOf(queue)
    const { queueId, loggedMinOffset } = queue
    const queueKey = this.#keyOf(queue)
    const key = `messages ${queueKey} ${offset} ${this.#acceptedLosses}`
    const shareBytes = MESSAGE_CACHE_BYTES / RUNS_PER_QUEUE / (this.#runsByQueue.size + 1)
    const limitBytes = Math.min(MAX_RUN_BYTES, Math.max(MIN_RUN_BYTES, Math.floor(shareBytes)))
    const maxBytes = Math.min(wantedBytes, limitBytes)
    const request = () =>
      ({ kind: 'messages', spans: this.#spansOf(row), queueId, offset, maxBytes }) as const
    const keep = ({ count, firstOffset, bytes }: Found<'messages'>): void => {
      const isBeyond = count === 0 || firstOffset > loggedMinOffset
      const first = isBeyond ? loggedMinOffset : firstOffset
      const run = HistoryRun.parse(queue, offset, first, bufferOf(isBeyond ? NO_BYTES : bytes))
      if (run === undefined || run.endOffset === offset) throw this.#malformed()
      if (first > offset) this.#requireGap(queue, offset, first)
      const cached = { key, queueKey, run }
      this.#keep(key, cached, run.bytes)
      this.#runsByQueue.set(queueKey, (this.#runsByQueue.get(queueKey) ?? new Set()).add(cached))
    }
    return { key, waitMs: WAIT_MS, request, keep }
  }

  /** Only an administrator may accept that messages are missing. */
  #requireGap(queue: QueueView, fromOffset: number, toOffset: number): void {
    const { topic, queueId } = queue
    const row = this.#store.state.history.topics.get(topic)
    if (row?.hasGap) return
    const offsets = `offsets ${fromOffset} to ${toOffset - 1}`
    const reason = `no pack has the ${offsets} of ${topic}, queue ${queueId}`
    // They may have expired while the lookup waited for its start.
    if (fromOffset >= (row?.firstOffsets.get(queueId) ?? 0)) this.lookups.report(reason, 'missing')
    throw historyUnavailable(reason)
  }

  #timeLookup(queue: QueueView, timeMs: number, minOffset: number, waitMs: number): Lookup<'time'> {
    const row = this.#rowOf(queue)
    const { queueId } = queue
    // That no pack has a later message is true only until retention deletes more of the log.
    const moment = timeMs > 0 ? this.#store.logFirstPosition : 0
    const search = `${minOffset} ${timeMs} ${moment} ${waitMs}`
    const key = `time ${this.#keyOf(queue)} ${search} ${this.#acceptedLosses}`
    return {
      key,
      waitMs,
      request: () => ({ kind: 'time', spans: this.#spansOf(row), queueId, timeMs, minOffset }),
      keep: (found) => this.#times.set(key, found, 0),
    }
  }

  #found<Kind extends 'position' | 'key'>(
    subject: string,
    waitMs: number,
    request: Lookup<Kind>['request'],
  ): FoundMessages {
    const key = `${subject} ${this.#acceptedLosses}`
    const { clock } = this.#dependencies
    const keep = (found: Found<Kind>): void => {
      const bytes = bufferOf((found as Found<'position' | 'key'>).bytes)
      const starts = startsOf(bytes)
      if (starts === undefined) throw this.#malformed()
      const messages = starts.slice(1).map((end, at) => bytes.subarray(starts[at], end))
      const { loss } = found as Found<'key'>
      if (loss !== undefined) this.lookups.report(loss, 'missing')
      const partial = loss !== undefined && { partialUntilMs: clock.monotonicMs() + WAIT_MS }
      this.#keep(key, { messages, ...partial }, bytes)
    }
    const known = this.#use(key) as FoundMessages | undefined
    const cached = clock.monotonicMs() >= (known?.partialUntilMs ?? Number.NaN) ? undefined : known
    return cached ?? this.lookups.await({ key, waitMs, request, keep })
  }

  #malformed(): Error {
    const reason = 'a lookup has returned other messages than those requested'
    this.lookups.report(reason, 'corrupt')
    return historyUnavailable(reason)
  }
}

const NO_BYTES = new Uint8Array(0)

function bufferOf({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength)
}
