/**
 * The check points of the leader, in memory and in the log. A new leader reads from the revive
 * topic what earlier ones wrote; how far that is used up is kept as the offset of a consumer group,
 * as RocketMQ does. Owns the rules that a message counts as done once its record has committed, and
 * that a new leader has a bounded number of records to read.
 */
import { decodeMessage } from '@ringledger/protocol'
import type { AppendResult } from '../../shared/core-port-api.ts'
import type { BrokerContext } from '../context/context.ts'
import { CheckPoint, CheckPointTable, type OrderState } from './check-point.ts'
import { EarlierPlaces } from './earlier-places.ts'
import { PopQuota } from './pop-quota.ts'
import { RecordOrder } from './record-order.ts'
import { type OnWritten, ReviveQueue } from './revive-queue.ts'
import {
  type CheckPointRecord,
  type DoneMark,
  encodeCheckPoint,
  encodeDone,
  encodeMoved,
  type MovedGroup,
  reviveRecordOf,
} from './revive-records.ts'

const QUEUE_ID = 0
const READ_PER_DUTY = 512
/** Progress is saved after this time. */
const SAVE_MS = 1_000
/** An open check point is written again when so many records have followed it … */
const MIN_RECORDS_BEHIND = 20_000
/**
 * … and so many more for each open one. Writing them all again then frees more records than it
 * adds, so it ends, and costs at most one record for each that clients cause.
 */
const RECORDS_BEHIND_PER_OPEN = 2
const WRITTEN_AGAIN_AT_ONCE = 64
const MAX_MARKS_PER_RECORD = 2_000

/** Messages of one check point that the next record says are done. */
export interface OpenMarks {
  mask: number
  readonly waiting: OnWritten[]
  /** The record is under way: nothing can be added. */
  isWritten: boolean
}

export class CheckPointLog {
  readonly quota: PopQuota
  readonly table: CheckPointTable
  readonly #context: BrokerContext
  readonly #queue: ReviveQueue
  readonly #order = new RecordOrder()
  #marks = new Map<CheckPoint, OpenMarks>()
  /** The same of the records under way. */
  #marksWritten = new Map<CheckPoint, OpenMarks>()
  /** Check points whose first record is under way, and who waits for it. */
  readonly #replacing = new Map<CheckPoint, OnWritten[]>()
  /** Records with marks whose results have not come. What is done meanwhile shares the next one. */
  #marksUnderWay = 0
  #writtenAgain = 0
  /** While the log is read. */
  readonly #byId = new Map<number, CheckPoint>()
  /** As the records of earlier leaders say. */
  readonly places: EarlierPlaces
  /** Groups that were moved since. */
  #moved: MovedGroup[] = []
  #saveAtMs = Number.POSITIVE_INFINITY

  constructor(context: BrokerContext) {
    this.#context = context
    this.quota = new PopQuota(context)
    this.table = new CheckPointTable(this.quota)
    this.#queue = new ReviveQueue(context, QUEUE_ID)
    this.places = new EarlierPlaces(context)
  }

  /** Everything that earlier leaders wrote was read. */
  get isRead(): boolean {
    return this.#queue.isRead
  }

  get nextMs(): number {
    if (!this.isRead) return this.#queue.nextReadMs
    return this.#hasMarksToWrite ? 0 : this.#saveAtMs
  }

  get #hasMarksToWrite(): boolean {
    return this.#marks.size > 0 && this.#marksUnderWay === 0
  }

  /** Reads on; later writes what is done, and saves progress when it is time. */
  duty(nowMs: number): boolean {
    if (!this.isRead) {
      const hasRead = this.#queue.readMore(READ_PER_DUTY, (recordOffset, bytes) =>
        this.#readOne(recordOffset, bytes),
      )
      if (this.isRead) this.#finishReading()
      return hasRead
    }
    const hasMarks = this.#hasMarksToWrite
    if (hasMarks) this.#writeMarks()
    if (this.#writtenAgain === 0) this.#writeOldAgain()
    if (nowMs >= this.#saveAtMs) this.#save(nowMs)
    return hasMarks
  }

  /** The next leader must know, too, which may have started again since. */
  noteMoved(moved: MovedGroup): void {
    if (!this.isRead) this.#moved.push(moved)
    this.#append(encodeMoved(this.#context, moved), () => {})
  }

  /**
   * All messages of the check point lie below this position in the log. Infinity when it is not
   * known: a duplicate is better than a loss.
   */
  firstRecordPosition({ id, position }: CheckPoint): number {
    if (position >= 0) return position
    return this.#queue.positionOf(id) ?? Number.POSITIVE_INFINITY
  }

  /** False: nothing was written, and `onWritten` will not be called. */
  write(checkPoint: CheckPoint, record: CheckPointRecord, onWritten: OnWritten): boolean {
    const { clock } = this.#context
    const { order } = record
    const stored =
      order === undefined
        ? record
        : { ...record, order: shifted(order, clock.wallMs() - clock.monotonicMs()) }
    return this.#append(encodeCheckPoint(this.#context, stored), (result) => {
      if (result.ok) {
        const recordOffset = result.queueOffset
        if (checkPoint.id < 0) {
          checkPoint.id = recordOffset
          checkPoint.position = result.physicalOffset
        }
        checkPoint.recordOffset = recordOffset
        this.#order.push(checkPoint, recordOffset)
      }
      onWritten(result)
    })
  }

  /** The messages are written as done together with others, in the next duty. */
  done(checkPoint: CheckPoint, mask: number, onWritten: OnWritten): OpenMarks {
    let open = this.#marks.get(checkPoint)
    if (open === undefined) {
      checkPoint.unwritten += 1
      open = { mask: 0, waiting: [], isWritten: false }
      this.#marks.set(checkPoint, open)
    }
    open.waiting.push(onWritten)
    this.doneToo(checkPoint, mask, open)
    return open
  }

  /** The same for further messages, about which somebody is called back already. */
  doneToo(checkPoint: CheckPoint, mask: number, open: OpenMarks): void {
    checkPoint.markDone(mask)
    if (checkPoint.isDone && checkPoint.order === undefined) this.table.settle(checkPoint)
    open.mask = (open.mask | mask) >>> 0
  }

  /**
   * Calls back when the log says that the message is done, if a record about it is still to be
   * written or under way. False: there is none.
   */
  awaitDone(checkPoint: CheckPoint, offset: number, onWritten: OnWritten): boolean {
    const bit = checkPoint.bitOf(offset)
    for (const marks of [this.#marks, this.#marksWritten]) {
      const open = marks.get(checkPoint)
      if (open === undefined || (open.mask & bit) === 0) continue
      open.waiting.push(onWritten)
      return true
    }
    return false
  }

  /**
   * One message gets a check point of its own, with another time. Its former receipt finds that at
   * once. False: nothing was written, and `onWritten` will not be called.
   */
  replace(old: CheckPoint, mask: number, checkPoint: CheckPoint, onWritten: OnWritten): boolean {
    const { messages, isSuspended } = checkPoint
    const record = { messages, doneMask: 0, replaces: { id: old.id, mask }, isSuspended }
    const waiting = [onWritten]
    const isAccepted = this.write(checkPoint, record, (result) => {
      this.#replacing.delete(checkPoint)
      if (result.ok) this.table.add(checkPoint)
      else {
        this.table.remove(checkPoint)
        this.table.addFormer(old)
      }
      this.#onMarked(old, mask, result)
      for (const callBack of waiting) callBack(result)
    })
    if (!isAccepted) return false
    this.#replacing.set(checkPoint, waiting)
    this.table.addFormer(checkPoint)
    old.unwritten += 1
    old.markDone(mask)
    if (old.isDone) this.table.settle(old)
    return true
  }

  /** Calls back when the message has its new time. False: that is not under way. */
  awaitReplaced(checkPoint: CheckPoint, onWritten: OnWritten): boolean {
    const waiting = this.#replacing.get(checkPoint)
    waiting?.push(onWritten)
    return waiting !== undefined
  }

  /** Calls back everybody who waits. */
  close(): void {
    const marks = this.#marks
    this.#marks = new Map()
    for (const { waiting } of marks.values()) {
      for (const onWritten of waiting) onWritten({ ok: false, code: 'LEADERSHIP_LOST' })
    }
  }

  #append(message: Buffer, onDone: OnWritten): boolean {
    const { clock } = this.#context
    return this.#queue.append(message, (result) => {
      if (result.ok) this.#saveAtMs = Math.min(this.#saveAtMs, clock.monotonicMs() + SAVE_MS)
      onDone(result)
    })
  }

  #writeMarks(): void {
    const all = [...this.#marks]
    this.#marksWritten = this.#marks
    this.#marks = new Map()
    for (let at = 0; at < all.length; at += MAX_MARKS_PER_RECORD) {
      const part = all.slice(at, at + MAX_MARKS_PER_RECORD)
      const marks = part.map(([{ id }, open]): DoneMark => {
        open.isWritten = true
        return { id, mask: open.mask }
      })
      this.#marksUnderWay += 1
      const onDone: OnWritten = (result) => {
        this.#marksUnderWay -= 1
        for (const [checkPoint, { mask, waiting }] of part) {
          this.#marksWritten.delete(checkPoint)
          this.#onMarked(checkPoint, mask, result)
          for (const onWritten of waiting) onWritten(result)
        }
      }
      if (!this.#append(encodeDone(this.#context, marks), onDone)) {
        onDone({ ok: false, code: 'BUSY' })
      }
    }
  }

  /** A record that says that these messages are done is in the log, or could not be written. */
  #onMarked(checkPoint: CheckPoint, mask: number, { ok }: AppendResult): void {
    checkPoint.unwritten -= 1
    if (!ok) checkPoint.markOpen(mask)
    if (checkPoint.order !== undefined) return
    if (!ok) this.table.add(checkPoint)
    else if (checkPoint.isDone && checkPoint.unwritten === 0) this.table.remove(checkPoint)
  }

  /** So a new leader need not read everything since the oldest message that is still open. */
  #writeOldAgain(): void {
    const { end } = this.#queue
    const oldest = this.#order.oldest() ?? end
    const maxBehind = MIN_RECORDS_BEHIND + RECORDS_BEHIND_PER_OPEN * this.quota.size
    if (end - oldest < maxBehind) return
    const below = end - maxBehind + 1
    for (const checkPoint of this.#order.openBelow(below, WRITTEN_AGAIN_AT_ONCE)) {
      const { messages, id, doneMask, order, isSuspended } = checkPoint
      const record = { messages, id, doneMask, order, isSuspended }
      const isWritten = this.write(checkPoint, record, () => {
        this.#writtenAgain -= 1
      })
      if (!isWritten) return
      this.#writtenAgain += 1
    }
  }

  #save(nowMs: number): void {
    const { end } = this.#queue
    const next = this.#order.oldest() ?? end
    this.#queue.release(next, nowMs)
    this.#saveAtMs = next >= end ? Number.POSITIVE_INFINITY : nowMs + SAVE_MS
  }

  #readOne(recordOffset: number, bytes: Buffer): void {
    const message = decodeMessage(bytes, 0)
    const read = reviveRecordOf(message)
    if (read?.kind === 'done') for (const mark of read.marks) this.#apply(mark)
    if (read?.kind === 'moved') this.places.forget(read.moved)
    if (read?.kind !== 'check point') return
    const recordedAt = message.physicalOffset
    const { record } = read
    if (record.replaces !== undefined) this.#apply(record.replaces)
    this.places.note(record, recordedAt)
    const id = record.id ?? recordOffset
    // A record from the future counts as written just now, so no message stays invisible for longer
    // than its consumer asked for.
    const { clock } = this.#context
    const wallMs = clock.wallMs()
    const nowMs = clock.monotonicMs()
    const poppedAtMs = nowMs - Math.max(0, wallMs - record.messages.popTimeMs)
    const checkPoint = this.#byId.get(id) ?? new CheckPoint(record.messages, poppedAtMs)
    this.#byId.set(id, checkPoint)
    checkPoint.id = id
    if (id === recordOffset) checkPoint.position = recordedAt
    checkPoint.recordOffset = recordOffset
    checkPoint.markDone(record.doneMask)
    checkPoint.isSuspended = record.isSuspended === true
    if (record.order !== undefined) {
      checkPoint.order = shifted(record.order, nowMs - Math.max(wallMs, message.bornTimestampMs))
      checkPoint.writtenOrder = checkPoint.order
      this.places.noteOrdered(checkPoint, recordedAt)
    }
    this.#order.push(checkPoint, recordOffset)
  }

  #apply({ id, mask }: DoneMark): void {
    this.#byId.get(id)?.markDone(mask)
  }

  #finishReading(): void {
    for (const moved of this.#moved) this.places.forget(moved)
    this.#moved = []
    for (const checkPoint of this.#byId.values()) {
      if (!checkPoint.isDone && checkPoint.order === undefined) this.table.add(checkPoint)
    }
    this.#byId.clear()
    this.#saveAtMs = this.#context.clock.monotonicMs()
  }
}

/** The same times on another clock, as the whole numbers from 0 on that a record may have. */
function shifted(order: OrderState, byMs: number): OrderState {
  const visibleAtMs = order.visibleAtMs.map((atMs) => Math.max(0, Math.round(atMs + byMs)))
  return { ...order, visibleAtMs }
}
