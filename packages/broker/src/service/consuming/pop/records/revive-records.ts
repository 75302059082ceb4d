/**
 * Encodes and decodes POP's records in the revive topic.
 *
 * A `ck` has RocketMQ's format with a few extra fields. RocketMQ skips all other records, so after
 * a rollback its brokers redeliver a message rather than lose it.
 */

import type { MessageView } from '@ringledger/protocol'
import { PropertyName } from '@ringledger/protocol'
import { CHECKPOINT_TAG, type Encoding, encodeReviveRecord } from '../../groups/revive-queue.ts'
import {
  type DoneMark,
  type FormerReceipt,
  MAX_MESSAGES_PER_POP,
  type OrderState,
  type PoppedMessages,
  type PoppedQueue,
} from '../model/checkpoint.ts'
import { readPops } from './pops-record.ts'

/** RocketMQ skips it. It finds these messages by the consumer offset, which has not passed them. */
const ORDERED_TAG = 'ordered'
/** Not `ordered`, whose replay would skip the unfinished messages of other keys. */
const KEYED_TAG = 'keyed'
const WINDOW_TAG = 'window'
const DONE_TAG = 'done'
const POPS_TAG = 'pops'
const RESET_TAG = 'moved'
const JSON_TAGS = [CHECKPOINT_TAG, ORDERED_TAG, KEYED_TAG, WINDOW_TAG, RESET_TAG]
/** Far more than a window has. */
const MAX_SECTION_MESSAGES = 65_536

/** The part of a key order window from `fromOffset` up to its cursor. */
export interface WindowSection {
  /** The consumer offset. */
  readonly passedTo: number
  readonly fromOffset: number
  readonly cursor: number
  /** Ascending. All other messages of the section are finished. */
  readonly unfinished: readonly number[]
}

export interface WindowRecord {
  readonly queue: PoppedQueue
  readonly windowId: number
  readonly section: WindowSection
}

export interface CheckpointRecord {
  readonly messages: PoppedMessages
  /** Set in `pops`, and by a rewrite. Absent: the record's own queue offset is the id. */
  readonly id?: number | undefined
  readonly doneMask: number
  /** The consumer group's offset before this pop. Older stored records omit it. */
  readonly fromOffset?: number | undefined
  /** All lower offsets have committed checkpoints. Absent: equal to `fromOffset`. */
  readonly recordedTo?: number | undefined
  /** The consumer group's offset after this pop. Absent: the record does not advance it. */
  readonly nextOffset?: number | undefined
  /** The offset was reset, so the offsets in earlier records no longer apply. */
  readonly followsReset?: boolean | undefined
  /** The message of another checkpoint that moves to this one. */
  readonly replaces?: DoneMark | undefined
  readonly order?: OrderState | undefined
  /** In key order: what the look-ahead has added since the window's last committed record. */
  readonly section?: WindowSection | undefined
  /** Redelivery does not count as an attempt. RocketMQ has the same field. */
  readonly isSuspended?: boolean | undefined
  readonly isRenewed?: boolean | undefined
}

/** An administrative offset reset, which invalidates the offsets in earlier records. */
export interface OffsetReset {
  readonly group: string
  /** Undefined: all of them. */
  readonly topic?: string | undefined
  readonly queueIds?: readonly number[] | undefined
}

export function isResetBy({ group, topic, queueIds }: OffsetReset, queue: PoppedQueue): boolean {
  return (
    queue.group === group &&
    (topic === undefined || queue.topic === topic) &&
    (queueIds === undefined || queueIds.includes(queue.queueId))
  )
}

export type ReviveRecord =
  | { readonly kind: 'window'; readonly window: WindowRecord }
  | { readonly kind: 'checkpoint'; readonly record: CheckpointRecord; readonly isInPops?: true }
  | { readonly kind: 'reset'; readonly reset: OffsetReset }
  | { readonly kind: 'done'; readonly marks: readonly DoneMark[] }

export function encodeCheckpoint(context: Encoding, record: CheckpointRecord): Buffer {
  const { messages, id, doneMask, fromOffset, nextOffset, recordedTo } = record
  const { followsReset, replaces, order } = record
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
    moved: followsReset,
    done: replaces === undefined ? undefined : marksText([replaces]),
    former: former === undefined ? undefined : [former.startOffset, former.popTimeMs],
    renewed: record.isRenewed || undefined,
    holder: (order ?? former)?.holder,
    attempt: order?.attemptId,
    counts: order?.counts,
    visible: order?.visibleAtMs,
    first: order?.firstPopMs,
    timeouts: order?.timeoutCounts,
    changed: order?.changedMask || undefined,
    returned: order?.returnedMask || undefined,
    failed: order?.failedMask || undefined,
    alone: order?.isAlone || undefined,
    carried: order?.carriedMask || undefined,
    push: order?.pushConsumer,
    w: order?.windowId,
    section: record.section && sectionNumbers(record.section),
    // Absent in most records, to keep them short.
    sp: isSuspended === true ? true : undefined,
  }
  const orderTag = order?.windowId === undefined ? ORDERED_TAG : KEYED_TAG
  const tag = order === undefined ? CHECKPOINT_TAG : orderTag
  return encodeReviveRecord(context, 0, tag, JSON.stringify(body))
}

export function encodeWindow(context: Encoding, record: WindowRecord): Buffer {
  const { group: c, topic: t, queueId: q } = record.queue
  const body = { c, t, q, w: record.windowId, section: sectionNumbers(record.section) }
  return encodeReviveRecord(context, 0, WINDOW_TAG, JSON.stringify(body))
}

export function encodeDone(context: Encoding, marks: readonly DoneMark[]): Buffer {
  return encodeReviveRecord(context, 0, DONE_TAG, marksText(marks))
}

export function encodePops(context: Encoding, body: Buffer): Buffer {
  return encodeReviveRecord(context, 0, POPS_TAG, body)
}

export function encodeReset(context: Encoding, { group, topic, queueIds }: OffsetReset): Buffer {
  const body = { c: group, t: topic, q: queueIds }
  return encodeReviveRecord(context, 0, RESET_TAG, JSON.stringify(body))
}

/** A `pops` record stands for several. None for other messages, which clients may write. */
export function reviveRecordsOf({
  properties,
  body,
  queueOffset,
}: Pick<MessageView, 'properties' | 'body' | 'queueOffset'>): ReviveRecord[] {
  const tag = properties.get(PropertyName.TAGS)
  if (tag === POPS_TAG) return readPops(body, queueOffset)
  const record = readText(tag, body.toString('utf8'))
  return record === undefined ? [] : [record]
}

function readText(tag: string | undefined, text: string): ReviveRecord | undefined {
  if (tag === DONE_TAG) return { kind: 'done', marks: readMarks(text) }
  if (!JSON_TAGS.includes(tag ?? '')) return undefined
  try {
    const json = JSON.parse(text) as Record<string, unknown>
    if (tag === RESET_TAG) return readReset(json)
    if (tag === WINDOW_TAG) return readWindow(json)
    const record = readCheckpoint(json)
    if (record === undefined) return undefined
    if (tag === CHECKPOINT_TAG) return { kind: 'checkpoint', record }
    const order = readOrder(json, record.messages.offsets.length)
    if (order === undefined || (tag === KEYED_TAG) !== isCount(json.w)) return undefined
    return { kind: 'checkpoint', record: { ...record, order, section: readSection(json.section) } }
  } catch {
    return undefined
  }
}

function readReset({
  c: group,
  t: topic,
  q: queueIds,
}: Record<string, unknown>): ReviveRecord | undefined {
  if (typeof group !== 'string') return undefined
  if (topic !== undefined && typeof topic !== 'string') return undefined
  const isList = Array.isArray(queueIds) && queueIds.every(isCount)
  if (queueIds !== undefined && !isList) return undefined
  return { kind: 'reset', reset: { group, topic, queueIds } }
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
    messages: { topic, group, queueId, offsets, popTimeMs, invisibleMs, former: readFormer(json) },
    id: isCount(json.id) ? json.id : undefined,
    doneMask: typeof json.bm === 'number' ? json.bm >>> 0 : 0,
    fromOffset: isCount(json.from) ? json.from : undefined,
    recordedTo: isCount(json.upTo) ? json.upTo : undefined,
    nextOffset: [json.next, json.to].find(isCount),
    followsReset: json.moved === true,
    replaces: typeof done === 'string' ? readMarks(done)[0] : undefined,
    isSuspended: json.sp === true,
    ...(json.renewed === true && { isRenewed: true }),
  }
}

function readFormer({ former, holder }: Record<string, unknown>): FormerReceipt | undefined {
  if (!Array.isArray(former)) return undefined
  const [startOffset, popTimeMs] = former
  if (!isCount(startOffset) || !isCount(popTimeMs)) return undefined
  return { startOffset, popTimeMs, ...(typeof holder === 'string' && { holder }) }
}

function readOrder(json: Record<string, unknown>, length: number): OrderState | undefined {
  const {
    attempt,
    counts,
    visible,
    sp,
    first,
    timeouts,
    changed,
    returned,
    failed,
    alone,
    carried,
    holder,
    push,
    w,
  } = json
  const isList = (list: unknown): list is number[] =>
    Array.isArray(list) && list.length === length && list.every(isCount)
  if (!isList(counts) || !isList(visible)) return undefined
  const attemptId = typeof attempt === 'string' ? attempt : undefined
  return {
    attemptId,
    counts,
    visibleAtMs: visible,
    isSuspended: sp === true,
    ...(isList(first) && { firstPopMs: first }),
    ...(isList(timeouts) && { timeoutCounts: timeouts }),
    ...(isCount(changed) && { changedMask: changed }),
    ...(isCount(returned) && { returnedMask: returned }),
    ...(isCount(failed) && { failedMask: failed }),
    ...(alone === true && { isAlone: true }),
    ...(isCount(carried) && { carriedMask: carried }),
    ...(typeof holder === 'string' && { holder }),
    ...(typeof push === 'string' && { pushConsumer: push }),
    ...(isCount(w) && { windowId: w }),
  }
}

function readWindow(json: Record<string, unknown>): ReviveRecord | undefined {
  const { c: group, t: topic, q: queueId, w: windowId } = json
  const section = readSection(json.section)
  if (typeof group !== 'string' || typeof topic !== 'string' || section === undefined) return
  if (!isCount(queueId) || !isCount(windowId)) return
  return { kind: 'window', window: { queue: { topic, group, queueId }, windowId, section } }
}

/** Its three offsets, and then the lengths of alternating runs of finished and unfinished ones. */
function sectionNumbers({ passedTo, fromOffset, cursor, unfinished }: WindowSection): number[] {
  const runs: number[] = []
  let next = fromOffset
  for (const offset of unfinished) {
    if (offset > next || runs.length === 0) runs.push(offset - next, 1)
    else runs.push((runs.pop() as number) + 1)
    next = offset + 1
  }
  return [passedTo, fromOffset, cursor].concat(runs)
}

function readSection(numbers: unknown): WindowSection | undefined {
  if (!Array.isArray(numbers) || numbers.length < 3 || !numbers.every(isCount)) return undefined
  const [passedTo, fromOffset, cursor] = numbers as [number, number, number]
  const unfinished: number[] = []
  let next = fromOffset
  for (let at = 3; at < numbers.length; at += 2) {
    next += numbers[at] as number
    const count = numbers[at + 1]
    if (count === undefined || unfinished.length + count > MAX_SECTION_MESSAGES) return undefined
    for (let left = count; left > 0; left--) unfinished.push(next++)
  }
  return next <= cursor ? { passedTo, fromOffset, cursor, unfinished } : undefined
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

/**
 * `id:mask,id:mask,…` with decimal ids and hexadecimal masks. `!timedOutMask` follows its mark as
 * an element of its own.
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
