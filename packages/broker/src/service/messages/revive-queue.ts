/**
 * RocketMQ's revive topic, in which a leader records pops, locks and lite subscriptions for its
 * successor. Invariant: a new leader replays a queue from the first record that is still needed. As
 * in RocketMQ, that position is saved as a consumer offset.
 */
import { PropertyName } from '@ringledger/protocol'
import { orWhenCorrupt } from '@ringledger/store/log-files'
import { PENDING, type ReadWait, rethrowIfPending } from '@ringledger/store/reads'
import type { AppendResult } from '../../shared/core-port-api.ts'
import type { Needs } from '../context/context.ts'
import { REVIVE_GROUP } from './migrated-pops.ts'
import { encodeStored } from './put-message.ts'
import { type Missing, readQueued } from './waiting-message.ts'

/** Retry interval for an unreadable record, while the broker group repairs it. */
const RETRY_MS = 100
/** The record is skipped after this time. A single replica has no peer to repair from. */
const REPAIR_MS = 30_000

export type OnWritten = (result: AppendResult) => void

type ReviveQueueContext = Needs<
  'clock' | 'log' | 'offsets' | 'port' | 'settings' | 'store' | 'topics'
>

export class ReviveQueue {
  readonly #context: ReviveQueueContext
  readonly #topic: string
  readonly #queueId: number
  readonly #wait: ReadWait
  #readTo: number
  readonly #readEnd: number
  #end: number
  #readAtMs = 0
  #unreadable: { readonly offset: number; readonly sinceMs: number } | undefined

  constructor(context: ReviveQueueContext, queueId: number) {
    const { queues, state } = context.store
    this.#context = context
    this.#topic = reviveTopicOf(context)
    this.#queueId = queueId
    this.#wait = context.store.reads.newWait()
    // RocketMQ's brokers store the last consumed offset, not the next one.
    const next = state.offset(this.#topic, REVIVE_GROUP, queueId) + 1
    this.#readTo = Math.max(next, queues.minOffset(this.#topic, queueId))
    this.#readEnd = queues.maxOffset(this.#topic, queueId)
    this.#end = this.#readEnd
  }

  /** The records of earlier leaders have been replayed. */
  get isRead(): boolean {
    return this.#readTo >= this.#readEnd
  }

  /** Whether the queue exists. A migrated store with a low `reviveQueueNum` may lack it. */
  get isThere(): boolean {
    return this.#slot >= 0
  }

  /** The offset after the newest record. */
  get end(): number {
    return this.#end
  }

  /** Monotonic time at which `readMore` can continue. */
  get nextReadMs(): number {
    return this.#wait.isWaiting ? Number.POSITIVE_INFINITY : this.#readAtMs
  }

  /** Reads up to `limit` records of earlier leaders. False: the next one cannot be read now. */
  readMore(limit: number, visit: (recordOffset: number, bytes: Buffer) => void): boolean {
    if (this.#context.clock.monotonicMs() < this.#readAtMs) return false
    const start = this.#readTo
    const end = Math.min(start + limit, this.#readEnd)
    for (; this.#readTo < end; this.#readTo++) {
      const bytes = this.#context.store.reads.attempt(this.#wait, () => this.#read(this.#readTo))
      if (bytes === PENDING || (bytes === 'unreadable' && this.#isAwaited(this.#readTo))) break
      if (typeof bytes !== 'string') visit(this.#readTo, bytes)
    }
    return this.#readTo > start
  }

  /** A disk error counts as corruption, or one bad sector would keep a single replica down. */
  #read(queueOffset: number): Buffer | Missing {
    const topic = this.#topic
    const queueId = this.#queueId
    try {
      return readQueued(this.#context, topic, queueId, queueOffset)
    } catch (error) {
      rethrowIfPending(error)
      const line = `reading record ${queueOffset} of ${topic} failed: ${String(error)}`
      this.#context.log(line, 'store.read_failed', { topic, queueId, queueOffset })
      return 'unreadable'
    }
  }

  /**
   * Whether to wait for the record's repair. Skipping it would lose the messages that it covers.
   */
  #isAwaited(offset: number): boolean {
    const { clock, log } = this.#context
    const nowMs = clock.monotonicMs()
    if (this.#unreadable?.offset !== offset) this.#unreadable = { offset, sinceMs: nowMs }
    if (nowMs - this.#unreadable.sinceMs >= REPAIR_MS) {
      log(
        `skipped the corrupt record ${offset} of ${this.#topic}: its popped messages may not be redelivered`,
        'pop.checkpoint_lost',
        { topic: this.#topic, queueOffset: offset },
      )
      return false
    }
    this.#readAtMs = nowMs + RETRY_MS
    return true
  }

  /** False: nothing was written, and `onDone` will not be called. */
  append(message: Buffer, onDone: OnWritten): boolean {
    const slot = this.#slot
    if (slot < 0) return false
    return this.#context.port.append(slot, message, (result) => {
      if (result.ok) this.#end = Math.max(this.#end, result.queueOffset + 1)
      onDone(result)
    })
  }

  /** The physical offset of a record; undefined when the queue does not have it, or not yet. */
  positionOf(recordOffset: number): number | undefined {
    const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
    const { queues, reader, logFirstPosition } = this.#context.store
    if (!queues.find(this.#topic, this.#queueId)?.unitAt(recordOffset, unit)) return undefined
    // A corrupt unit must not make popped messages look newer than their record.
    const { physicalOffset, sizeBytes } = unit
    const isIntact =
      physicalOffset >= logFirstPosition &&
      orWhenCorrupt(-1, () => reader.sizeAt(physicalOffset)) === sizeBytes
    return isIntact ? physicalOffset : undefined
  }

  /** Saves `next` as the start of the next leader's replay. False: try again later. */
  release(next: number, nowMs: number): boolean {
    const { offsets } = this.#context
    return next === 0 || offsets.update(this.#topic, REVIVE_GROUP, this.#queueId, next - 1, nowMs)
  }

  get #slot(): number {
    return this.#context.topics.slotOf(this.#topic, this.#queueId)
  }
}

export type Encoding = Needs<'clock' | 'settings' | 'storeHost'>

export function reviveTopicOf({ settings }: Needs<'settings'>): string {
  return `rmq_sys_REVIVE_LOG_${settings.brokerClusterName}`
}

export function encodeReviveRecord(
  context: Encoding,
  queueId: number,
  tag: string,
  body: string,
): Buffer {
  return encodeStored(context, {
    topic: reviveTopicOf(context),
    queueId,
    body,
    properties: new Map([
      [PropertyName.TAGS, tag],
      [PropertyName.WAIT, 'false'],
    ]),
    bornTimestampMs: context.clock.wallMs(),
    bornHost: context.storeHost,
  })
}
