/**
 * RocketMQ's revive topic, in which a leader records state for its successor. `ReviveQueue` appends
 * to and replays one of its queues; the functions below encode and decode POP's records. Invariant:
 * a new leader replays from the first record that is still needed. As in RocketMQ, that position is
 * saved as a consumer offset.
 *
 * Checkpoints use RocketMQ's format with a few extra fields. Acknowledgements use a batched format
 * that RocketMQ skips, so after a rollback its brokers redeliver a message rather than lose it.
 */
import { PropertyName, type StoredMessage } from '@ringledger/protocol'
import type { AppendResult } from '../../shared/core-port-api.ts'
import { PENDING, type ReadWait, rethrowIfPending } from '../../store/cache/reads.ts'
import { orWhenCorrupt } from '../../store/log/log-files.ts'
import type { Needs } from '../context/context.ts'
import { REVIVE_GROUP } from '../messages/migrated-pops.ts'
import { encodeStored } from '../messages/put-message.ts'
import { type Missing, readQueued } from '../messages/waiting-message.ts'
import {
  type FormerReceipt,
  MAX_MESSAGES_PER_POP,
  type OrderState,
  type PoppedMessages,
} from './checkpoint.ts'

/** Retry interval for an unreadable record, while the broker group repairs it. */
const RETRY_MS = 100
/** The record is skipped after this time. A single replica has no peer to repair from. */
const REPAIR_MS = 30_000

const CHECKPOINT_TAG = 'ck'
/** RocketMQ skips it. It finds these messages by the consumer offset, which has not passed them. */
const ORDERED_TAG = 'ordered'
const DONE_TAG = 'done'
const MOVED_TAG = 'moved'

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

/** Messages of one checkpoint that are done. */
export interface DoneMark {
  readonly id: number
  readonly mask: number
  /** The part of `mask` that timed out and was not acknowledged. Older versions omit it. */
  readonly timedOutMask?: number | undefined
}

export interface CheckpointRecord {
  readonly messages: PoppedMessages
  /** Set when a checkpoint is rewritten. Absent: the record's own queue offset is the id. */
  readonly id?: number | undefined
  readonly doneMask: number
  /** The consumer group's offset before this pop. Older versions omit it. */
  readonly fromOffset?: number | undefined
  /** All lower offsets have committed checkpoints. Absent: equal to `fromOffset`. */
  readonly recordedTo?: number | undefined
  /** The consumer group's offset after this pop. Absent: the record does not advance it. */
  readonly nextOffset?: number | undefined
  /** The offset was reset, so the offsets in earlier records no longer apply. */
  readonly isMoved?: boolean | undefined
  /** The message of another checkpoint that moves to this one. */
  readonly replaces?: DoneMark | undefined
  readonly order?: OrderState | undefined
  /** Redelivery does not count as an attempt. RocketMQ has the same field. */
  readonly isSuspended?: boolean | undefined
}

/** An administrative offset reset, which invalidates the offsets in earlier records. */
export interface OffsetReset {
  readonly group: string
  /** Undefined: all of them. */
  readonly topic?: string | undefined
  readonly queueIds?: readonly number[] | undefined
}

export type ReviveRecord =
  | { readonly kind: 'check point'; readonly record: CheckpointRecord }
  | { readonly kind: 'moved'; readonly moved: OffsetReset }
  | { readonly kind: 'done'; readonly marks: readonly DoneMark[] }

type Encoding = Needs<'clock' | 'settings' | 'storeHost'>

export function reviveTopicOf({ settings }: Needs<'settings'>): string {
  return `rmq_sys_REVIVE_LOG_${settings.brokerClusterName}`
}

export function encodeCheckpoint(context: Encoding, record: CheckpointRecord): Buffer {
  const { messages, id, doneMask, fromOffset, nextOffset, recordedTo } = record
  const { isMoved, replaces, order } = record
  const isSuspended = order?.isSuspended ?? record.isSuspended
  const { topic, group, queueId, offsets, popTimeMs, invisibleMs, former } = messages
  const startOffset = offsets[0] as number
  const body = {
    bm: doneMask | 0,
    bn: context.settings.brokerName,
    c: group,
    d: offsets.map((offset) => offset - startOffset),
    it: invisibleMs,
    n: offsets.length,
    pt: popTimeMs,
    q: queueId,
    so: startOffset,
    t: topic,
    id,
    from: fromOffset,
    upTo: recordedTo === fromOffset ? undefined : recordedTo,
    next: nextOffset,
    moved: isMoved,
    done: replaces === undefined ? undefined : marksText([replaces]),
    former: former === undefined ? undefined : [former.startOffset, former.popTimeMs],
    attempt: order?.attemptId,
    counts: order?.counts,
    visible: order?.visibleAtMs,
    // Absent in most records, to keep them short.
    sp: isSuspended === true ? true : undefined,
  }
  const tag = order === undefined ? CHECKPOINT_TAG : ORDERED_TAG
  return encodeReviveRecord(context, 0, tag, JSON.stringify(body))
}

export function encodeDone(context: Encoding, marks: readonly DoneMark[]): Buffer {
  return encodeReviveRecord(context, 0, DONE_TAG, marksText(marks))
}

/** Older versions skip this record. */
export function encodeMoved(context: Encoding, { group, topic, queueIds }: OffsetReset): Buffer {
  const body = { c: group, t: topic, q: queueIds }
  return encodeReviveRecord(context, 0, MOVED_TAG, JSON.stringify(body))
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

/** Undefined for anything else in the topic: clients may write to it. */
export function reviveRecordOf({
  properties,
  body,
}: Pick<StoredMessage, 'properties' | 'body'>): ReviveRecord | undefined {
  const tag = properties.get(PropertyName.TAGS)
  const text = body.toString('utf8')
  if (tag === DONE_TAG) return { kind: 'done', marks: readMarks(text) }
  if (tag !== CHECKPOINT_TAG && tag !== ORDERED_TAG && tag !== MOVED_TAG) return undefined
  try {
    const json = JSON.parse(text) as Record<string, unknown>
    if (tag === MOVED_TAG) return readMoved(json)
    const record = readCheckpoint(json)
    if (record === undefined) return undefined
    if (tag === CHECKPOINT_TAG) return { kind: 'check point', record }
    const order = readOrder(json, record.messages.offsets.length)
    return order === undefined ? undefined : { kind: 'check point', record: { ...record, order } }
  } catch {
    return undefined
  }
}

function readMoved({
  c: group,
  t: topic,
  q: queueIds,
}: Record<string, unknown>): ReviveRecord | undefined {
  if (typeof group !== 'string') return undefined
  if (topic !== undefined && typeof topic !== 'string') return undefined
  const isList = Array.isArray(queueIds) && queueIds.every(isCount)
  if (queueIds !== undefined && !isList) return undefined
  return { kind: 'moved', moved: { group, topic, queueIds } }
}

function readCheckpoint(json: Record<string, unknown>): CheckpointRecord | undefined {
  const { t: topic, c: group, d: distances, done } = json
  const [startOffset, queueId, popTimeMs, invisibleMs] = [json.so, json.q, json.pt, json.it]
  if (typeof topic !== 'string' || typeof group !== 'string' || !Array.isArray(distances)) return
  if (distances.length === 0 || distances.length > MAX_MESSAGES_PER_POP) return
  if (!isCount(startOffset) || !isCount(queueId) || !isCount(popTimeMs)) return
  if (!isCount(invisibleMs) || !distances.every(isCount)) return
  const offsets = distances.map((distance: number) => startOffset + distance)
  return {
    messages: {
      ...{ topic, group, queueId, offsets, popTimeMs, invisibleMs },
      former: readFormer(json.former),
    },
    id: isCount(json.id) ? json.id : undefined,
    doneMask: typeof json.bm === 'number' ? json.bm >>> 0 : 0,
    fromOffset: isCount(json.from) ? json.from : undefined,
    recordedTo: isCount(json.upTo) ? json.upTo : undefined,
    nextOffset: isCount(json.next) ? json.next : undefined,
    isMoved: json.moved === true,
    replaces: typeof done === 'string' ? readMarks(done)[0] : undefined,
    isSuspended: json.sp === true,
  }
}

function readFormer(value: unknown): FormerReceipt | undefined {
  if (!Array.isArray(value)) return undefined
  const [startOffset, popTimeMs] = value
  return isCount(startOffset) && isCount(popTimeMs) ? { startOffset, popTimeMs } : undefined
}

function readOrder(json: Record<string, unknown>, length: number): OrderState | undefined {
  const { attempt, counts, visible, sp } = json
  const isList = (list: unknown): list is number[] =>
    Array.isArray(list) && list.length === length && list.every(isCount)
  if (!isList(counts) || !isList(visible)) return undefined
  const attemptId = typeof attempt === 'string' ? attempt : undefined
  return { attemptId, counts, visibleAtMs: visible, isSuspended: sp === true }
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

/**
 * `id:mask,id:mask,…` with decimal ids and hexadecimal masks. `!timedOutMask` follows its mark as
 * an element of its own, which older versions skip.
 */
function marksText(marks: readonly DoneMark[]): string {
  const textOf = ({ id, mask, timedOutMask }: DoneMark): string =>
    `${id}:${mask.toString(16)}${timedOutMask ? `,!${timedOutMask.toString(16)}` : ''}`
  return marks.map(textOf).join(',')
}

const MARK = /(?<=^|,)(\d{1,15}):([0-9a-f]{1,8})(?:,!([0-9a-f]{1,8}))?(?=,|$)/g

function readMarks(text: string): DoneMark[] {
  return Array.from(text.matchAll(MARK), ([, id, mask = '', timedOut]) => ({
    id: Number(id),
    mask: Number.parseInt(mask, 16),
    ...(timedOut !== undefined && { timedOutMask: Number.parseInt(timedOut, 16) }),
  }))
}
