/**
 * A queue of RocketMQ's revive topic, in which a leader notes what the next one must know. Owns the
 * rule that a new leader reads from the first record that still counts. Where that is, is the
 * offset of a consumer group, as in RocketMQ.
 */
import { MAX_FRAME_BYTES, PropertyName, type StoredMessage } from '@ringledger/protocol'
import type { AppendResult } from '../../shared/core-port-api.ts'
import { orWhenCorrupt } from '../../store/log/log-files.ts'
import type { BrokerContext, Needs } from '../context/context.ts'
import { encodeStored } from '../messages/put-message.ts'
import { readInto } from '../messages/read-message.ts'
import {
  type FormerReceipt,
  MAX_MESSAGES_PER_POP,
  type OrderState,
  type PoppedMessages,
} from './checkpoint.ts'

const GROUP = 'CID_RMQ_SYS_REVIVE_GROUP'

/** A record that cannot be read is tried again after this time: the group repairs it. */
const RETRY_MS = 100
/** After this time it is left out. A node without others has nobody who could repair it. */
const REPAIR_MS = 30_000

export type OnWritten = (result: AppendResult) => void

export class ReviveQueue {
  readonly #context: BrokerContext
  readonly #topic: string
  readonly #queueId: number
  #readTo: number
  readonly #readEnd: number
  #end: number
  #readAtMs = 0
  #unreadable: { readonly offset: number; readonly sinceMs: number } | undefined

  constructor(context: BrokerContext, queueId: number) {
    const { queues, state } = context.store
    this.#context = context
    this.#topic = reviveTopicOf(context)
    this.#queueId = queueId
    // RocketMQ's brokers keep the last offset that is used up, and not the next one.
    const next = state.offset(this.#topic, GROUP, queueId) + 1
    this.#readTo = Math.max(next, queues.minOffset(this.#topic, queueId))
    this.#readEnd = queues.maxOffset(this.#topic, queueId)
    this.#end = this.#readEnd
  }

  /** Everything that earlier leaders wrote was read. */
  get isRead(): boolean {
    return this.#readTo >= this.#readEnd
  }

  /** RocketMQ's `reviveQueueNum` may have left fewer of them. */
  get isThere(): boolean {
    return this.#slot >= 0
  }

  /** The offset behind the newest record. */
  get end(): number {
    return this.#end
  }

  /** Monotonic time at which `readMore` goes on. */
  get nextReadMs(): number {
    return this.#readAtMs
  }

  /** Reads up to `limit` records of earlier leaders. False: the next one cannot be read now. */
  readMore(limit: number, visit: (recordOffset: number, bytes: Buffer) => void): boolean {
    if (this.#context.clock.monotonicMs() < this.#readAtMs) return false
    const queue = this.#context.store.queues.find(this.#topic, this.#queueId)
    const start = this.#readTo
    const count = Math.min(limit, this.#readEnd - start)
    this.#readTo = start + count
    let failedOffset = -1
    queue?.read(start, count, (offset, physicalOffset, sizeBytes) => {
      // A corrupt unit may name any size.
      const bytes = Buffer.allocUnsafe(
        sizeBytes > 0 && sizeBytes <= MAX_FRAME_BYTES ? sizeBytes : 0,
      )
      if (readInto(physicalOffset, sizeBytes, bytes, 0, this.#context)) visit(offset, bytes)
      else if (this.#isAwaited(offset, physicalOffset)) {
        this.#readTo = failedOffset = offset
        return false
      }
      return true
    })
    if (failedOffset >= 0) this.#context.store.repairUnit(this.#topic, this.#queueId, failedOffset)
    return this.#readTo > start
  }

  /** Without it, messages would be lost that it says were popped. */
  #isAwaited(offset: number, physicalOffset: number): boolean {
    const { clock, log, store } = this.#context
    if (physicalOffset < store.logFirstPosition) return false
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

  /** Nobody needs the records before `next`. */
  release(next: number, nowMs: number): void {
    if (next > 0) this.#context.offsets.update(this.#topic, GROUP, this.#queueId, next - 1, nowMs)
  }

  get #slot(): number {
    return this.#context.topics.slotOf(this.#topic, this.#queueId)
  }
}

// What the log keeps of popped messages: records in RocketMQ's revive topic. A check point is
// written as RocketMQ's own brokers write and read it, with a few fields more. Acknowledgements are
// shorter here: many fit into one record, which RocketMQ skips. So its brokers, which may get the
// store back, deliver a message once more rather than lose it.

const CHECKPOINT_TAG = 'ck'
/** RocketMQ skips it. It finds these messages by the consumer offset, which has not passed them. */
const ORDERED_TAG = 'ordered'
const DONE_TAG = 'done'
const MOVED_TAG = 'moved'

/** Messages of one check point that are done. */
export interface DoneMark {
  readonly id: number
  readonly mask: number
}

export interface CheckpointRecord {
  readonly messages: PoppedMessages
  /** Of a check point that was written before; absent: the record's own place is its id. */
  readonly id?: number | undefined
  readonly doneMask: number
  /** Where the group was before. Older nodes do not say it. */
  readonly fromOffset?: number | undefined
  /** Up to there all is in the log; absent: up to `fromOffset`. */
  readonly recordedTo?: number | undefined
  /** The group goes on behind these messages: the next offset. Absent: it did so before. */
  readonly nextOffset?: number | undefined
  /** An administrator moved the group, so what earlier records say of its place does not count. */
  readonly isMoved?: boolean | undefined
  /** A message of another check point that this one takes over. */
  readonly replaces?: DoneMark | undefined
  readonly order?: OrderState | undefined
  /** It returns without one attempt more. RocketMQ has the same field. */
  readonly isSuspended?: boolean | undefined
}

/** An administrator moved a group, so earlier records do not count for its place in the queues. */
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

/** Nodes that do not know such a record leave it out. */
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

/** `id:mask,id:mask,…` with decimal ids and hexadecimal masks. */
function marksText(marks: readonly DoneMark[]): string {
  return marks.map(({ id, mask }) => `${id}:${mask.toString(16)}`).join(',')
}

function readMarks(text: string): DoneMark[] {
  return text
    .split(',')
    .map((piece) => /^(\d{1,15}):([0-9a-f]{1,8})$/.exec(piece))
    .filter((match) => match !== null)
    .map((match) => ({ id: Number(match[1]), mask: Number.parseInt(match[2] as string, 16) }))
}
