/**
 * The readers of broadcasting consumer groups: one derived consumer group for each gRPC client
 * (docs/design/derived-groups.md#readers). Invariants: a reader's first offsets commit before its
 * first response; only its client's termination or long silence ends it; the offsets of its
 * consumer group follow the slowest reader that is connected, so every report shows that lag.
 */
import { hash } from 'node:crypto'
import { LIMITS } from '@ringledger/base'
import {
  isRetryTopic,
  publicNameOf,
  READER_ID_LENGTH,
  type ReaderProgress,
  ResponseCode,
  readerNameOf,
} from '@ringledger/protocol'
import { queueCountOf, type StateRecord, type TopicConfig } from '@ringledger/store/state'
import type { MetricSamples } from '../../../metrics/samples.ts'
import type { GroupQueue } from '../../common/context/open-work.ts'
import { RequestError } from '../../common/context/request.ts'
import type { OnChange } from '../../common/context/state-changes.ts'
import type { TermService } from '../../common/context/term.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import type { ConsumingContext } from '../context.ts'
import { POLLING_MS } from '../groups/members/presence.ts'
import { requireOffsetCapacity } from '../groups/offsets/consumer-offset.ts'
import type { InitialOffsets } from '../groups/offsets/initial-offsets.ts'
import { Sweep } from './sweep.ts'

const MAX_READERS = LIMITS.broadcastReaders.capacity
const SWEEP_MS = 1_000
/** Tests wait until the lag is 0. */
const DEVELOPMENT_SWEEP_MS = 20
/** Each deletion walks several tables when it is applied. */
const MAX_ENDING = 16

/** Times are monotonic. */
interface Reader {
  readonly name: string
  /** Empty until its first call to this leader. */
  clientId: string
  calledMs: number
  /** When it last asked for each topic. */
  readonly topics: Map<string, number>
}

interface Progress extends ReaderProgress {
  /** The lowest, by queue id. */
  readonly offsets: number[]
}

/** `clientKey` includes the user, so that no other one can take a client's messages. */
export function readerOf(group: string, clientKey: string): string {
  return readerNameOf(group, hash('sha256', clientKey, 'base64url').slice(0, READER_ID_LENGTH))
}

export class BroadcastReaders implements TermService {
  readonly #context: ConsumingContext
  readonly #initial: Pick<InitialOffsets, 'isPending'>
  readonly #sweep: Sweep
  readonly #readers = new Map<string, Reader>()
  /** Those to delete, and those whose deletion is in flight. */
  readonly #ended = new Set<Reader>()
  readonly #ending = new Set<Reader>()
  /** As of the last sweep, by consumer group and topic. */
  #progress = new Map<string, Map<string, Progress>>()

  constructor(context: ConsumingContext, initial: Pick<InitialOffsets, 'isPending'>) {
    this.#context = context
    this.#initial = initial
    const pauseMs = context.settings.development ? DEVELOPMENT_SWEEP_MS : SWEEP_MS
    this.#sweep = new Sweep(() => this.#walk(), pauseMs)
    for (const { group, topic } of context.store.state.derived.readerPairs)
      this.#adopt(group, topic)
  }

  get size(): number {
    return this.#readers.size
  }

  progressOf(group: string): ReadonlyMap<string, ReaderProgress> {
    return this.#progress.get(group) ?? new Map()
  }

  /**
   * The client reads the topic, from its end if that is new. Calls back once its offsets have
   * committed, perhaps at once. @throws RequestError
   */
  attend(name: string, clientId: string, config: TopicConfig, onReady: OnChange): void {
    const { clock, offsets, store } = this.#context
    const topic = config.topicName
    const nowMs = clock.monotonicMs()
    if (!this.#readers.has(name) && this.size >= MAX_READERS) {
      const remark = `the limit of ${MAX_READERS} gRPC clients of broadcasting consumer groups is reached`
      throw new RequestError(ResponseCode.SYSTEM_BUSY, remark)
    }
    requireOffsetCapacity(this.#context, topic, name)
    const reader = this.#adopt(name, topic)
    if (this.#ending.has(reader)) {
      const remark = 'the offsets of this consumer are being deleted; a retry starts it anew'
      throw new RequestError(ResponseCode.SYSTEM_BUSY, remark)
    }
    this.#ended.delete(reader)
    reader.clientId = clientId
    reader.calledMs = nowMs
    reader.topics.set(topic, nowMs)
    if (store.state.hasOffsets(topic, name)) {
      onReady(undefined)
      return
    }
    if (!offsets.hasAny(topic, name)) this.#start(name, config, nowMs)
    offsets.sync(onReady, nowMs)
    offsets.flushSoon(nowMs)
  }

  /** For the calls about messages that it has. */
  touch(name: string): void {
    const reader = this.#readers.get(name)
    if (reader !== undefined) reader.calledMs = this.#context.clock.monotonicMs()
  }

  end(name: string): void {
    const reader = this.#readers.get(name)
    if (reader !== undefined && !this.#ending.has(reader)) this.#ended.add(reader)
  }

  get nextMs(): number {
    if (this.#ended.size > 0 && this.#ending.size < MAX_ENDING) return 0
    const { broadcasting, readerPairs } = this.#context.store.state.derived
    const count = this.size + this.#progress.size + broadcasting.size + readerPairs.size
    return count > 0 ? this.#sweep.dueMs : Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    for (const reader of this.#ended) if (this.#ending.size < MAX_ENDING) this.#delete(reader)
    return nowMs >= this.#sweep.dueMs && this.#sweep.run(nowMs)
  }

  onRecord(record: StateRecord): void {
    if (record.kind !== 'deleteGroup' && record.kind !== 'group') return
    const group = record.kind === 'group' ? record.config.groupName : record.group
    const isBroadcasting = this.#context.store.state.derived.broadcasting.has(group)
    if (isBroadcasting || !this.#progress.has(group)) return
    for (const name of this.#readers.keys()) if (publicNameOf(name) === group) this.end(name)
  }

  measure(samples: MetricSamples): void {
    for (const [group, topics] of this.#progress) {
      for (const [topic, { count }] of topics) {
        samples.add('ringledger_broadcast_consumers', count, group, topic)
      }
    }
  }

  /** A reader from an earlier leader, or from another broker group, counts as present now. */
  #adopt(name: string, topic: string): Reader {
    const calledMs = this.#context.clock.monotonicMs()
    const reader = this.#readers.get(name) ?? { name, clientId: '', calledMs, topics: new Map() }
    this.#readers.set(name, reader)
    if (!reader.topics.has(topic)) reader.topics.set(topic, calledMs)
    return reader
  }

  #start(name: string, config: TopicConfig, nowMs: number): void {
    const { offsets, store } = this.#context
    const { topicName: topic } = config
    // It may be one that has been reading the topic in other broker groups all along.
    const isFromFirst = this.#initial.isPending(topic)
    for (let id = 0; id < queueCountOf(config); id++) {
      const offset = isFromFirst ? 0 : store.queues.maxOffset(topic, id)
      if (!offsets.update(topic, name, id, offset, nowMs)) throw appendFailure('BUSY')
    }
  }

  /** After a failure, the next sweep finds it again. */
  #delete(reader: Reader): void {
    const { changes, consumers, store } = this.#context
    const { name: group } = reader
    const topics = new Set(reader.topics.keys())
    store.state.forEachTopicOfGroup(group, (topic) => topics.add(topic))
    this.#ended.delete(reader)
    const record: StateRecord = { kind: 'deleteOffsets', group, topics: [...topics] }
    const rejection = changes.propose(record, (failure) => {
      this.#ending.delete(reader)
      if (failure !== undefined) return
      this.#readers.delete(group)
      consumers.forgetGroup(group)
    })
    if (rejection === undefined) this.#ending.add(reader)
  }

  *#walk(): Generator<void> {
    const { clock, settings, store } = this.#context
    const { broadcasting, readerPairs } = store.state.derived
    const progress = new Map<string, Map<string, Progress>>()
    for (const group of broadcasting) progress.set(group, new Map())
    for (const { group, topic } of readerPairs) {
      this.#adopt(group, topic)
      yield
    }
    for (const reader of this.#readers.values()) {
      const silentMs = clock.monotonicMs() - reader.calledMs
      const topics = progress.get(publicNameOf(reader.name))
      if (silentMs >= settings.broadcastReaderExpiryMs) this.end(reader.name)
      else if (topics !== undefined && silentMs < POLLING_MS) this.#count(reader, topics)
      yield
    }
    this.#progress = progress
    for (const [group, topics] of progress) {
      const names = new Set(topics.keys())
      store.state.forEachTopicOfGroup(group, (topic) => names.add(topic))
      for (const topic of names) {
        if (broadcasting.has(group)) this.#follow(group, topic, topics.get(topic))
        yield
      }
    }
  }

  #count({ name, clientId, calledMs, topics }: Reader, into: Map<string, Progress>): void {
    const { offsets, store } = this.#context
    for (const [topic, askedMs] of topics) {
      const config = store.state.topics.get(topic)
      if (config === undefined) topics.delete(topic)
      if (config === undefined || !offsets.hasAny(topic, name)) continue
      // It has dropped the topic, unless a failing message keeps it from asking for more.
      if (calledMs - askedMs >= POLLING_MS && !this.#holdsMessages(name, config)) continue
      const progress = into.get(topic) ?? { offsets: [], count: 0, slowest: { clientId, lag: 0 } }
      let lag = 0
      for (let id = 0; id < queueCountOf(config); id++) {
        const offset = Math.max(0, offsets.query(topic, name, id))
        progress.offsets[id] = Math.min(progress.offsets[id] ?? offset, offset)
        const queueLag = store.queues.maxOffset(topic, id) - offset
        lag += queueLag
        if (queueLag > 0) this.#noteBlocked({ topic, group: name, queueId: id }, clientId, progress)
      }
      progress.count += 1
      if (lag > progress.slowest.lag) progress.slowest = { clientId, lag }
      into.set(topic, progress)
    }
  }

  #noteBlocked(queue: GroupQueue, clientId: string, progress: Progress): void {
    const { clock, openWork } = this.#context
    const found = openWork().pop.checkpoints?.blockerOf(queue, Number.POSITIVE_INFINITY, '')
    if (found === undefined) return
    const { queueId, offset, attempts, sinceMs, waitingCount } = found
    const blockedMs = clock.wallMs() - sinceMs
    if (blockedMs <= (progress.blocked?.blockedMs ?? 0)) return
    progress.blocked = { clientId, queueId, offset, attempts, blockedMs, waitingCount }
  }

  #holdsMessages(group: string, { topicName: topic, readQueueNums }: TopicConfig): boolean {
    const { clock, openWork } = this.#context
    let holds = false
    for (let queueId = 0; queueId < readQueueNums; queueId++) {
      openWork().pop.checkpoints?.forEach({ topic, group, queueId }, ({ deadlineMs }) => {
        holds ||= deadlineMs > clock.monotonicMs()
      })
    }
    return holds
  }

  /** Without a connected reader, nobody waits for a message. */
  #follow(group: string, topic: string, progress: Progress | undefined): void {
    const { clock, offsets, store } = this.#context
    const config = isRetryTopic(topic) ? undefined : store.state.topics.get(topic)
    const queueCount = queueCountOf(config)
    for (let id = 0; id < queueCount; id++) {
      const offset = progress?.offsets[id] ?? store.queues.maxOffset(topic, id)
      // A reset from before the attribute has no consumer left that would take it.
      offsets.takeReset(topic, group, id)
      offsets.update(topic, group, id, offset, clock.monotonicMs())
    }
  }
}
