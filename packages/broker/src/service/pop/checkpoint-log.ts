/**
 * Writes the leader's POP checkpoints and acknowledgements to the revive topic, and replays those
 * of earlier leaders. `RecordOrder` tracks the oldest record still needed, which is saved as a
 * consumer offset, as in RocketMQ. Invariants: a message is acknowledged once its record has
 * committed; a new leader replays a bounded number of records.
 */

import { assert } from '@ringledger/base'
import { decodeMessage } from '@ringledger/protocol'
import type { AppendResult } from '../../shared/core-port-api.ts'
import type { Needs } from '../context/context.ts'
import { unitOf } from '../context/store-view.ts'
import { isApacheRecord, REVIVE_GROUP } from '../messages/migrated-pops.ts'
import { type OnWritten, ReviveQueue, reviveTopicOf } from '../messages/revive-queue.ts'
import { Checkpoint, type OrderState, type PoppedQueue } from './checkpoint.ts'
import { CheckpointTable } from './checkpoint-table.ts'
import { GroupCommit } from './group-commit.ts'
import { PopOffsetRecovery } from './offset-recovery.ts'
import { OpenPopLimit } from './open-pop-limit.ts'
import { OrderRecovery } from './order-recovery.ts'
import {
  type CheckpointRecord,
  type DoneMark,
  encodeCheckpoint,
  encodeDone,
  encodeReset,
  encodeWindow,
  type OffsetReset,
  reviveRecordOf,
  type WindowRecord,
} from './revive-records.ts'

const QUEUE_ID = 0
const READ_PER_DUTY = 512
/** Progress is saved after this time. */
const SAVE_MS = 1_000
/** An open checkpoint is rewritten once this many records have followed it … */
const MIN_RECORDS_BEHIND = 20_000
/**
 * … plus this many per open checkpoint. Rewriting all of them then frees more records than it adds,
 * so it terminates, and costs at most one record for each that clients cause.
 */
const RECORDS_BEHIND_PER_OPEN = 2
/** The same in bytes of the log, on top of half a segment, while a topic has a history. */
const BYTES_BEHIND_PER_OPEN = 2_048
const WRITTEN_AGAIN_AT_ONCE = 64
const MAX_MARKS_PER_RECORD = 2_000

const MIN_DROPPED = 512

/** Messages of one checkpoint that the next record marks as done. */
export interface OpenMarks {
  mask: number
  timedOutMask: number
  readonly waiting: OnWritten[]
  /** The record is in flight, so nothing can be added. */
  isWritten: boolean
}

/** What the log needs of ordered consumption. */
export interface OrderedRecords {
  /** Each needs the records from an offset on, even if their checkpoints are done. */
  readonly keyWindows: ReadonlySet<{ readonly firstRecord: number }>
  /** A record that acknowledges these messages or changes their time has committed or failed. */
  onChanged(checkpoint: Checkpoint, mask: number): void
}

type CheckpointLogContext = Needs<
  'clock' | 'log' | 'offsets' | 'port' | 'settings' | 'store' | 'storeHost' | 'topics'
>

/**
 * The position of the first record that a new leader would replay; Infinity if there is none.
 * Retention must keep it while a topic has a history, because its messages outlive the log.
 */
export function openPopPosition(context: Needs<'settings' | 'store'>): number {
  const { queues, state } = context.store
  const topic = reviveTopicOf(context)
  const queue = state.history.topics.size > 0 ? queues.find(topic, QUEUE_ID) : undefined
  if (queue === undefined) return Number.POSITIVE_INFINITY
  const next = Math.max(state.offset(topic, REVIVE_GROUP, QUEUE_ID) + 1, queue.minOffset)
  return unitOf(queue, next)?.physicalOffset ?? Number.POSITIVE_INFINITY
}

export class CheckpointLog {
  readonly limit: OpenPopLimit
  readonly table: CheckpointTable
  /** Leadership was lost. */
  isClosed = false
  ordered: OrderedRecords | undefined
  /** The offset of the first record that this leader has replayed. */
  replayedFrom: number
  readonly #context: CheckpointLogContext
  readonly #queue: ReviveQueue
  readonly #batches: GroupCommit
  readonly #order = new RecordOrder()
  #marks = new Map<Checkpoint, OpenMarks>()
  /** The marks of the records in flight. */
  readonly #marksWritten = new Map<Checkpoint, OpenMarks[]>()
  /** Checkpoints whose first record is in flight, with the callbacks that wait for it. */
  readonly #replacing = new Map<Checkpoint, OnWritten[]>()
  /** Ordered checkpoints with changed invisible times, which the next batch writes once each. */
  readonly #rewrites = new Map<Checkpoint, OnWritten[]>()
  #writtenAgain = 0
  /** The records below `end` precede `position`; those below `agedEnd` precede it by far. */
  #ageMark = { position: 0, end: 0, agedEnd: 0 }
  /** Callers of `confirmLeadership`, which wait for the next record with marks. */
  readonly #unconfirmed: OnWritten[] = []
  /** Used only during replay. */
  readonly #byId = new Map<number, Checkpoint>()
  /** Consumer offsets according to the records of earlier leaders. */
  readonly recovery: PopOffsetRecovery
  readonly orderRecovery: OrderRecovery
  /** Offset resets that happened during replay. */
  #resets: OffsetReset[] = []
  /** Deletions that happened during replay. */
  readonly #deleted: ((queue: PoppedQueue) => boolean)[] = []
  #saveAtMs = Number.POSITIVE_INFINITY
  #writeAgainAtMs = 0

  constructor(context: CheckpointLogContext) {
    this.#context = context
    this.limit = new OpenPopLimit(context)
    this.table = new CheckpointTable(this.limit)
    this.#queue = new ReviveQueue(context, QUEUE_ID)
    this.#batches = new GroupCommit(this.#queue)
    this.recovery = new PopOffsetRecovery(context)
    this.orderRecovery = new OrderRecovery(context)
    this.replayedFrom = this.#ageMark.end = this.#queue.end
  }

  /** The offset after the newest committed record. */
  get end(): number {
    return this.#queue.end
  }

  /** The records of earlier leaders have been replayed. */
  get isReplayed(): boolean {
    return this.#queue.isRead
  }

  get nextMs(): number {
    const otherMs = this.isReplayed ? this.#saveAtMs : this.#queue.nextReadMs
    const hasBatch =
      this.#batches.hasRecords || this.#rewrites.size > 0 || (this.isReplayed && this.#hasMarks)
    return hasBatch ? Math.min(this.#batches.dueMs, otherMs) : otherMs
  }

  get #hasMarks(): boolean {
    return this.#marks.size + this.#unconfirmed.length > 0
  }

  /** Continues the replay; afterwards writes the next batch and saves progress. */
  duty(nowMs: number): boolean {
    if (!this.isReplayed) {
      const hasRead = this.#queue.readMore(READ_PER_DUTY, (recordOffset, bytes) =>
        this.#replayOne(recordOffset, bytes),
      )
      if (this.isReplayed) this.#finishReplay()
      this.#batches.flush(nowMs)
      return hasRead
    }
    if (this.#rewrites.size > 0 && nowMs >= this.#batches.dueMs) this.#writeRewrites()
    // Encoded as late as possible, so that all acknowledgements of a batch share one record.
    const hasMarks = this.#hasMarks && nowMs >= this.#batches.dueMs
    if (hasMarks) this.#writeMarks()
    if (this.#writtenAgain === 0 && nowMs >= this.#writeAgainAtMs) this.#writeOldAgain()
    this.#batches.flush(nowMs)
    if (nowMs >= this.#saveAtMs) this.#save(nowMs)
    return hasMarks
  }

  /** Logs an offset reset, because the next leader may have restarted since and must know of it. */
  noteReset(reset: OffsetReset, onWritten: OnWritten = () => {}): void {
    if (!this.isReplayed) this.#resets.push(reset)
    if (this.#append(encodeReset(this.#context, reset), onWritten)) return
    onWritten({ ok: false, code: 'BUSY' })
  }

  /** Ends the open pops of a deleted topic or consumer group without a redelivery. */
  abandon(isDeleted: (queue: PoppedQueue) => boolean): void {
    if (!this.isReplayed) this.#deleted.push(isDeleted)
    for (const checkpoint of this.table.matching(isDeleted)) {
      if (!checkpoint.isDone) this.timedOut(checkpoint, checkpoint.openMask)
    }
  }

  /**
   * All messages of the checkpoint lie below this position in the log. Infinity when it is not
   * known: a duplicate is better than a loss.
   */
  firstRecordPosition({ id, position }: Checkpoint): number {
    if (position >= 0) return position
    return this.#queue.positionOf(id) ?? Number.POSITIVE_INFINITY
  }

  /** False: nothing was written, and `onWritten` will not be called. */
  write(checkpoint: Checkpoint, record: CheckpointRecord, onWritten: OnWritten): boolean {
    const { clock } = this.#context
    const { order } = record
    const stored =
      order === undefined
        ? record
        : { ...record, order: shifted(order, clock.wallMs() - clock.monotonicMs()) }
    return this.#append(encodeCheckpoint(this.#context, stored), (result) => {
      if (result.ok) {
        const recordOffset = result.queueOffset
        if (checkpoint.id < 0) {
          checkpoint.id = recordOffset
          checkpoint.position = result.physicalOffset
        }
        checkpoint.recordOffset = recordOffset
        this.#order.push(checkpoint, recordOffset)
      }
      onWritten(result)
    })
  }

  /** False: nothing was written, and `onWritten` will not be called. */
  writeWindow(record: WindowRecord, onWritten: OnWritten): boolean {
    return this.#append(encodeWindow(this.#context, record), onWritten)
  }

  /** Writes the checkpoint's `writtenOrder` with the next batch. It then becomes its `order`. */
  rewrite(checkpoint: Checkpoint, onWritten: OnWritten): void {
    const waiting = this.#rewrites.get(checkpoint)
    if (waiting === undefined) this.#rewrites.set(checkpoint, [onWritten])
    else waiting.push(onWritten)
  }

  #writeRewrites(): void {
    for (const [checkpoint, waiting] of this.#rewrites) {
      this.#rewrites.delete(checkpoint)
      const { messages, id, outstandingMask, writtenOrder: order } = checkpoint
      // An acknowledgement in flight may still fail.
      const doneMask = checkpoint.doneMask & ~outstandingMask
      const onDone: OnWritten = (result) => {
        const before = checkpoint.order
        if (result.ok) checkpoint.order = order
        else if (checkpoint.writtenOrder === order) checkpoint.writtenOrder = before
        // A rejection overtakes the commits of earlier records.
        if (result.ok && checkpoint.writtenOrder === before) checkpoint.writtenOrder = order
        this.ordered?.onChanged(checkpoint, checkpoint.outstandingMask)
        for (const onWritten of waiting) onWritten(result)
      }
      // A reset may have ended it, and its record would bring it back.
      if (outstandingMask === 0) this.confirmLeadership(onDone)
      else if (!this.write(checkpoint, { messages, id, doneMask, order }, onDone)) {
        onDone({ ok: false, code: 'BUSY' })
      }
    }
  }

  /** Marks messages as done. Their record is written with the next batch. */
  done(checkpoint: Checkpoint, mask: number, onWritten: OnWritten): OpenMarks {
    let open = this.#marks.get(checkpoint)
    if (open === undefined) {
      open = { mask: 0, timedOutMask: 0, waiting: [], isWritten: false }
      this.#marks.set(checkpoint, open)
    }
    open.waiting.push(onWritten)
    this.doneToo(checkpoint, mask, open)
    return open
  }

  /** Like `done`, for messages that were redelivered or deleted without an acknowledgement. */
  timedOut(checkpoint: Checkpoint, mask: number): void {
    const open = this.done(checkpoint, mask, () => {})
    open.timedOutMask = (open.timedOutMask | mask) >>> 0
  }

  /**
   * Calls back once a record has committed that was written after this call. Only then is an
   * unknown receipt known to be old: a deposed leader lacks its successor's checkpoints.
   */
  confirmLeadership(onWritten: OnWritten): void {
    this.#unconfirmed.push(onWritten)
  }

  /** Like `done`, for further messages that an already registered callback covers. */
  doneToo(checkpoint: Checkpoint, mask: number, open: OpenMarks): void {
    checkpoint.markPending(mask)
    if (checkpoint.isDone && checkpoint.order === undefined) this.table.settle(checkpoint)
    open.mask = (open.mask | mask) >>> 0
  }

  /**
   * Calls back when the message's pending or in-flight acknowledgement commits. Returns false if
   * there is none.
   */
  awaitDone(checkpoint: Checkpoint, offset: number, onWritten: OnWritten): boolean {
    const bit = checkpoint.bitOf(offset)
    for (const open of [
      this.#marks.get(checkpoint),
      ...(this.#marksWritten.get(checkpoint) ?? []),
    ]) {
      if (open === undefined || (open.mask & bit) === 0) continue
      open.waiting.push(onWritten)
      return true
    }
    return false
  }

  /**
   * Moves one message to its own checkpoint with another invisible time. Its former receipt finds
   * the new checkpoint immediately. False: nothing was written, and `onWritten` will not be called.
   */
  replace(old: Checkpoint, mask: number, checkpoint: Checkpoint, onWritten: OnWritten): boolean {
    const { messages, isSuspended } = checkpoint
    const record = { messages, doneMask: 0, replaces: { id: old.id, mask }, isSuspended }
    const waiting = [onWritten]
    const isAccepted = this.write(checkpoint, record, (result) => {
      this.#replacing.delete(checkpoint)
      if (result.ok) this.table.add(checkpoint)
      else {
        this.table.remove(checkpoint)
        this.table.addFormer(old)
      }
      this.#onMarked(old, mask, result)
      for (const callBack of waiting) callBack(result)
    })
    if (!isAccepted) return false
    this.#replacing.set(checkpoint, waiting)
    this.table.addFormer(checkpoint)
    old.markPending(mask)
    if (old.isDone) this.table.settle(old)
    return true
  }

  /** Calls back when the in-flight change of the invisible time completes. False: there is none. */
  awaitReplaced(checkpoint: Checkpoint, onWritten: OnWritten): boolean {
    const waiting = this.#replacing.get(checkpoint)
    waiting?.push(onWritten)
    return waiting !== undefined
  }

  /** `ordered`: the open checkpoints of ordered queues. */
  checkInvariants(ordered: readonly Checkpoint[]): void {
    const unordered = this.table.checkInvariants()
    this.limit.checkInvariants([...unordered, ...ordered])
    const released = this.#context.offsets.query(
      reviveTopicOf(this.#context),
      REVIVE_GROUP,
      QUEUE_ID,
    )
    for (const { recordOffset } of unordered) {
      assert(recordOffset > released, 'the next leader replays every open checkpoint')
    }
    for (const [checkpoint, { mask, isWritten }] of this.#marks) {
      assert(!isWritten, 'no acknowledgement joins a record in flight')
      assert((checkpoint.openMask & mask) === 0, 'an acknowledged message is not open')
    }
  }

  /** Fails all pending callbacks. */
  close(): void {
    this.isClosed = true
    this.#writeRewrites()
    this.#batches.close()
    const marks = this.#marks
    this.#marks = new Map()
    for (const { waiting } of [...marks.values(), { waiting: this.#unconfirmed.splice(0) }]) {
      for (const onWritten of waiting) onWritten({ ok: false, code: 'LEADERSHIP_LOST' })
    }
  }

  #append(message: Buffer, onDone: OnWritten): boolean {
    const { clock } = this.#context
    return this.#batches.add(message, (result) => {
      if (result.ok) this.#saveAtMs = Math.min(this.#saveAtMs, clock.monotonicMs() + SAVE_MS)
      onDone(result)
    })
  }

  #writeMarks(): void {
    const all = [...this.#marks]
    this.#marks = new Map()
    for (let at = 0; at === 0 || at < all.length; at += MAX_MARKS_PER_RECORD) {
      const unconfirmed = at === 0 ? this.#unconfirmed.splice(0) : []
      const part = all.slice(at, at + MAX_MARKS_PER_RECORD)
      const marks = part.map(([checkpoint, open]): DoneMark => {
        open.isWritten = true
        const written = this.#marksWritten.get(checkpoint)
        if (written === undefined) this.#marksWritten.set(checkpoint, [open])
        else written.push(open)
        return { id: checkpoint.id, mask: open.mask, timedOutMask: open.timedOutMask }
      })
      const onDone: OnWritten = (result) => {
        for (const [checkpoint, open] of part) {
          // A rejection overtakes the commits of earlier records.
          const written = this.#marksWritten.get(checkpoint) as OpenMarks[]
          if (written.length === 1) this.#marksWritten.delete(checkpoint)
          else written.splice(written.indexOf(open), 1)
          this.#onMarked(checkpoint, open.mask, result)
          for (const onWritten of open.waiting) onWritten(result)
        }
        for (const onWritten of unconfirmed) onWritten(result)
      }
      if (!this.#append(encodeDone(this.#context, marks), onDone)) {
        onDone({ ok: false, code: 'BUSY' })
      }
    }
  }

  /** Handles the result of writing a record that marks these messages as done. */
  #onMarked(checkpoint: Checkpoint, mask: number, { ok }: AppendResult): void {
    checkpoint.endPending(mask, ok)
    if (checkpoint.order !== undefined) this.ordered?.onChanged(checkpoint, mask)
    else if (!ok) this.table.add(checkpoint)
    else if (checkpoint.isDone && !checkpoint.hasPending) this.table.remove(checkpoint)
  }

  /**
   * Rewrites old checkpoints, so that a new leader need not replay from the oldest open message.
   */
  #writeOldAgain(): void {
    const oldest = this.#order.oldest() ?? this.end
    const below = this.staleBelow()
    if (oldest >= below) return
    for (const checkpoint of this.#order.openBelow(below, WRITTEN_AGAIN_AT_ONCE)) {
      const { messages, id, doneMask, writtenOrder: order, isSuspended } = checkpoint
      const record = { messages, id, doneMask, order, isSuspended }
      const isWritten = this.write(checkpoint, record, (result) => {
        this.#writtenAgain -= 1
        // Retries without a pause would crowd out the records that free the disk.
        if (!result.ok && result.code === 'DISK_FULL') {
          this.#writeAgainAtMs = this.#context.clock.monotonicMs() + SAVE_MS
        }
      })
      if (!isWritten) return
      this.#writtenAgain += 1
    }
  }

  /** What still needs a record below this offset must be written again. */
  staleBelow(): number {
    const maxBehind = MIN_RECORDS_BEHIND + RECORDS_BEHIND_PER_OPEN * this.#openCount
    return Math.max(this.end - maxBehind + 1, this.#agedEnd())
  }

  get #openCount(): number {
    return this.limit.size + (this.ordered?.keyWindows.size ?? 0)
  }

  /** The records below this offset would soon hold back retention; see `openPopPosition`. */
  #agedEnd(): number {
    const { settings, store } = this.#context
    if (store.state.history.topics.size === 0) return 0
    const position = store.dispatchedPosition
    const stepBytes = settings.mappedFileSizeCommitLog / 2 + BYTES_BEHIND_PER_OPEN * this.#openCount
    if (position - this.#ageMark.position >= stepBytes) {
      this.#ageMark = { position, end: this.#queue.end, agedEnd: this.#ageMark.end }
    }
    return this.#ageMark.agedEnd
  }

  #save(nowMs: number): void {
    const { end } = this.#queue
    let next = this.#order.oldest() ?? end
    for (const { firstRecord } of this.ordered?.keyWindows ?? []) next = Math.min(next, firstRecord)
    const isSaved = this.#queue.release(next, nowMs)
    this.#saveAtMs = isSaved && next >= end ? Number.POSITIVE_INFINITY : nowMs + SAVE_MS
  }

  #replayOne(recordOffset: number, bytes: Buffer): void {
    this.replayedFrom = Math.min(this.replayedFrom, recordOffset)
    const message = decodeMessage(bytes, 0)
    if (isApacheRecord(message)) return
    const read = reviveRecordOf(message)
    if (read?.kind === 'done') for (const mark of read.marks) this.#apply(mark)
    if (read?.kind === 'reset') this.#forget(read.reset)
    const recordedAt = message.physicalOffset
    if (read?.kind === 'window') this.orderRecovery.noteSection(read.window, recordedAt)
    if (read?.kind !== 'checkpoint') return
    const { record } = read
    if (record.replaces !== undefined) this.#apply(record.replaces)
    this.recovery.note(record, recordedAt)
    const id = record.id ?? recordOffset
    // A record from the future counts as written just now, so no message stays invisible for longer
    // than its consumer asked for.
    const { clock } = this.#context
    const wallMs = clock.wallMs()
    const nowMs = clock.monotonicMs()
    const poppedAtMs = nowMs - Math.max(0, wallMs - record.messages.popTimeMs)
    const checkpoint = this.#byId.get(id) ?? new Checkpoint(record.messages, poppedAtMs)
    this.#byId.set(id, checkpoint)
    checkpoint.id = id
    if (id === recordOffset) checkpoint.position = recordedAt
    checkpoint.recordOffset = recordOffset
    checkpoint.markDone(record.doneMask)
    checkpoint.isSuspended = record.isSuspended === true
    if (record.order !== undefined) {
      checkpoint.order = shifted(record.order, nowMs - Math.max(wallMs, message.bornTimestampMs))
      checkpoint.writtenOrder = checkpoint.order
      this.orderRecovery.noteDelivery(checkpoint, record.section, recordedAt)
    }
    this.#order.push(checkpoint, recordOffset)
  }

  #forget(reset: OffsetReset): void {
    this.recovery.forget(reset)
    this.orderRecovery.forget(reset)
  }

  #apply({ id, mask }: DoneMark): void {
    this.#byId.get(id)?.markDone(mask)
  }

  #finishReplay(): void {
    for (const reset of this.#resets) this.#forget(reset)
    this.#resets = []
    for (const checkpoint of this.#byId.values()) {
      if (!checkpoint.isDone && checkpoint.order === undefined) this.table.add(checkpoint)
    }
    this.#byId.clear()
    for (const isDeleted of this.#deleted.splice(0)) this.abandon(isDeleted)
    this.#saveAtMs = this.#context.clock.monotonicMs()
  }
}

/** Converts the times to another clock, as the non-negative integers that a record allows. */
function shifted(order: OrderState, byMs: number): OrderState {
  const visibleAtMs = order.visibleAtMs.map((atMs) => Math.max(0, Math.round(atMs + byMs)))
  return { ...order, visibleAtMs }
}

/**
 * Checkpoint records in log order. Tracks the oldest one that a new leader still needs: only a
 * checkpoint's newest record counts, and only while it has open messages or pending writes.
 */
export class RecordOrder {
  // Two lists, because an object for each record would take twice the memory.
  readonly #checkpoints: Checkpoint[] = []
  readonly #recordOffsets: number[] = []
  #first = 0

  push(checkpoint: Checkpoint, recordOffset: number): void {
    this.#checkpoints.push(checkpoint)
    this.#recordOffsets.push(recordOffset)
  }

  /** The offset of the oldest record that is needed; undefined when none is. */
  oldest(): number | undefined {
    while (this.#first < this.#checkpoints.length) {
      const checkpoint = this.#checkpoints[this.#first] as Checkpoint
      const isOpen = !checkpoint.isDone || checkpoint.hasPending
      if (isOpen && this.#isNewest(this.#first)) break
      this.#first += 1
    }
    const isShort = this.#first < MIN_DROPPED && this.#first * 2 < this.#checkpoints.length
    if (this.#first > 0 && !isShort) {
      this.#checkpoints.splice(0, this.#first)
      this.#recordOffsets.splice(0, this.#first)
      this.#first = 0
    }
    return this.#recordOffsets[this.#first]
  }

  /**
   * Open checkpoints among the oldest `count` records below `recordOffset`. Excludes those with a
   * record in flight, whose outcome is unknown.
   */
  openBelow(recordOffset: number, count: number): Checkpoint[] {
    const open: Checkpoint[] = []
    const end = Math.min(this.#checkpoints.length, this.#first + count)
    for (let at = this.#first; at < end; at++) {
      if ((this.#recordOffsets[at] as number) >= recordOffset) break
      const checkpoint = this.#checkpoints[at] as Checkpoint
      const isOpen = !checkpoint.isDone && !checkpoint.hasPending
      if (isOpen && this.#isNewest(at)) open.push(checkpoint)
    }
    return open
  }

  #isNewest(at: number): boolean {
    return this.#checkpoints[at]?.recordOffset === this.#recordOffsets[at]
  }
}
