/**
 * Tracks the pending messages of the timer topic, on every replica. Delivery times are in the
 * topic's consume queue on disk; memory holds only one completion bit per message. Invariants:
 * completion is derived from the log alone, from the marks of later messages (`timer-marks.ts`); a
 * message is pending until such a mark is dispatched; retention never deletes the oldest pending
 * message or anything after it.
 */

import { join } from 'node:path'
import type { Clock, EventLog } from '@ringledger/base'
import { firstNotBefore, type LogTerms, logContains } from '@ringledger/base'
import { readText } from '@ringledger/io/readers'
import {
  type ConsumeQueueUnit,
  decodeMessage,
  ENTRY_HEADER_BYTES,
  MessageSysFlag,
  type StoredMessage,
  SystemTopic,
  transactionType,
} from '@ringledger/protocol'
import { TIMERS_NOTE } from '../../constants.ts'
import { formatChecksummed, verifyChecksummed } from '../../state/checksummed-json.ts'
import { doneOffsetOfMark, isWaitingMark } from '../../state/timer-marks.ts'
import type { ReadWait } from '../cache/read-turns.ts'
import { orWhenPending, type Reads } from '../cache/reads.ts'
import { EntryPlan, PlanKind } from '../entries/entry-plan.ts'
import { LogWalk } from '../entries/log-walk.ts'
import { timerDueMs } from '../entries/timer-due.ts'
import { type LogFiles, orWhenCorrupt } from '../log/log-files.ts'
import type { MessageReader } from '../log/message-reader.ts'
import type { ConsumeQueue } from '../queues/consume-queue.ts'
import type { ConsumeQueues } from '../queues/consume-queues.ts'
import type { QueueRepair } from '../repair/queue-repair.ts'
import type { StoreFiles } from '../writer/store-files.ts'
import { DoneOffsets } from './done-offsets.ts'

const SAVE_MS = 5_000
/** The next save waits at least this multiple of the last save's duration. */
const SAVE_PAUSE_FACTOR = 50
/** After a crash at most about this much of the log is read again. */
const MAX_UNSAVED_BYTES = 256 * 1024 * 1024
const SETTLED_PER_TURN = 4_096
/** Units that an older release has stored have a tag hash in place of the time in ms. */
const HASH_LIMIT = 2 ** 32
const LOOKED_UP_PER_READ = 64
const NEIGHBOURS = 16
/**
 * With more pending messages than this, a due time that has no checksum is left to the scrub:
 * reading them all, as after an upgrade, would delay those that are due.
 */
const MAX_VERIFIED_TIMERS = 10_000

export interface WaitingTimersDependencies {
  /** storePathRootDir */
  readonly rootDirectory: string
  readonly storeFiles: StoreFiles
  readonly clock: Clock
  readonly files: LogFiles
  readonly queues: ConsumeQueues
  readonly reader: MessageReader
  readonly reads: Reads
  readonly repair: QueueRepair
  readonly logEndPosition: number
  readonly logTerms?: LogTerms | undefined
  readonly dispatcher: { readonly term: number }
  log: EventLog
}

type VisitWaiting = (
  queueOffset: number,
  dueMs: number,
  physicalOffset: number,
  sizeBytes: number,
) => void

export class WaitingTimers {
  /** From this queue offset on, no message is a delayed one that was carried forward. */
  carriedEnd = 0
  readonly #dependencies: WaitingTimersDependencies
  readonly #path: string
  readonly #wait: ReadWait
  readonly #unit: ConsumeQueueUnit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  #queue: ConsumeQueue | undefined
  #done = new DoneOffsets()
  /** Marks below this position are in the file, or in its pending job. */
  #savedPosition = 0
  #pendingSaves = 0
  #isChanged = false
  /** Until then marks are missing, and nothing may be saved. */
  #hasCaughtUp = false
  #savedMs = 0
  #pauseMs = 0

  constructor(dependencies: WaitingTimersDependencies) {
    this.#dependencies = dependencies
    this.#wait = dependencies.reads.newWait()
    this.#path = join(dependencies.rootDirectory, 'config', TIMERS_NOTE)
    this.#load()
  }

  /** The file has the marks below this position. */
  get savedPosition(): number {
    return this.#savedPosition
  }

  /** Forgets all marks, also in the files: their queue offsets may belong to other messages now. */
  clear(): void {
    this.#done = new DoneOffsets()
    if (this.#savedPosition === 0) return
    for (const path of [`${this.#path}.bak`, this.#path])
      this.#dependencies.storeFiles.remove({ kind: 'remove', path, isSynced: true })
    this.#savedPosition = 0
  }

  /** Messages below this queue offset are done. */
  get floor(): number {
    return this.#done.floor
  }

  /** The queue offset of the next timer message. */
  get maxOffset(): number {
    return this.#timerQueue()?.maxOffset ?? 0
  }

  /** The number of pending messages. */
  get size(): number {
    return this.#done.countMissing(this.maxOffset)
  }

  /**
   * Reads the marks between the file and the position where dispatch continues. May be repeated
   * after a CorruptLogError.
   */
  catchUp(to: number): void {
    const { files, queues, log, logEndPosition } = this.#dependencies
    const plan = new EntryPlan(queues, [])
    const walk = new LogWalk(files, plan, log)
    /** Puts the message into `plan`. False: the log does not have it, or the unit is wrong. */
    const look = (queueOffset: number): boolean => {
      if (!this.#timerQueue()?.unitAt(queueOffset, this.#unit)) return false
      const position = this.#entryAt(this.#unit.physicalOffset)
      if (position < queues.logMinPosition) return false
      walk.look(position, logEndPosition, false)
      return plan.kind === PlanKind.MESSAGE && plan.message.queueOffset === queueOffset
    }
    const lookOrRepair = (queueOffset: number): boolean => {
      if (orWhenCorrupt(false, () => look(queueOffset))) return true
      const queue = this.#timerQueue()
      const isLogged =
        queue && queueOffset >= queue.loggedMinOffset && queueOffset < queue.maxOffset
      if (isLogged) this.#dependencies.repair.repairUnit(queue, queueOffset, to)
      return look(queueOffset)
    }
    if (this.#savedPosition === 0) {
      const isOurs = (queueOffset: number): boolean => {
        return lookOrRepair(queueOffset) && plan.message.preparedTransactionOffset !== 0
      }
      this.#done.raiseFloor(this.#firstOfOurs(isOurs))
    }
    this.#settle()
    // The search begins where the unit of the oldest waiting message points.
    if (this.oldestPosition > this.#savedPosition) lookOrRepair(this.floor)
    const oldest = this.oldestPosition
    let position = this.#savedPosition
    if (oldest > position) position = this.#entryAt(oldest)
    position = Math.max(position, queues.logMinPosition)
    while (position < to) {
      walk.look(position, to, true)
      position += plan.entryBytes
      const { preparedTransactionOffset, sysFlag } = plan.message
      if (plan.kind !== PlanKind.MESSAGE || transactionType(sysFlag) !== 0) continue
      const done = doneOffsetOfMark(preparedTransactionOffset)
      if (done >= 0) this.add(done)
    }
    this.carriedEnd = this.maxOffset
    this.#hasCaughtUp = true
  }

  /** Records that the log marks this message as done. */
  add(queueOffset: number): void {
    this.#done.add(queueOffset)
    this.#isChanged = true
  }

  isDone(queueOffset: number): boolean {
    return this.#done.has(queueOffset)
  }

  /**
   * Visits the pending messages among at most `maxUnits` from `from` on, in any order. Returns the
   * offset at which to continue. With `verifies`, no corrupt unit changes a due time.
   */
  read(from: number, maxUnits: number, visit: VisitWaiting, verifies = false): number {
    const queue = this.#timerQueue()
    if (queue === undefined) return from
    const unknown: number[] = []
    const found: Parameters<VisitWaiting>[] = []
    const start = this.#done.firstMissing(from, queue.maxOffset)
    // Long runs of messages that are done are passed without reading them.
    const limit = Math.min(maxUnits, this.#done.blockEnd(start) - start)
    const isTrusted = verifies ? this.#trustIn(queue) : () => true
    const end = queue.read(start, limit, (queueOffset, physicalOffset, sizeBytes, dueMs) => {
      if (this.#done.has(queueOffset)) return true
      if (Math.abs(dueMs) >= HASH_LIMIT && isTrusted(queueOffset))
        found.push([queueOffset, dueMs, physicalOffset, sizeBytes])
      else if (unknown.length === LOOKED_UP_PER_READ) return false
      else unknown.push(queueOffset)
      return true
    })
    for (const queueOffset of unknown) {
      const dueMs = orWhenPending(-1, () => this.#lookUp(queue, queueOffset))
      const { physicalOffset, sizeBytes } = this.#unit
      if (dueMs >= 0) found.push([queueOffset, dueMs, physicalOffset, sizeBytes])
    }
    this.#dependencies.reads.abortIfMissed()
    // Only after the last read, so that an aborted attempt has visited nothing.
    for (const timer of found) visit(...timer)
    return end
  }

  /** Whether a unit's due time counts without a look at its message. For ascending offsets. */
  #trustIn(queue: ConsumeQueue): (queueOffset: number) => boolean {
    let checkedEnd = 0
    let isTrusted = false
    let areTooMany: boolean | undefined
    return (queueOffset) => {
      if (queueOffset < checkedEnd) return isTrusted
      const { state, endOffset } = queue.check(queueOffset)
      if (state === 'unknown') areTooMany ??= this.size > MAX_VERIFIED_TIMERS
      checkedEnd = endOffset
      isTrusted = state === 'intact' || (state === 'unknown' && areTooMany === true)
      return isTrusted
    }
  }

  /** The position of the oldest pending message; Infinity if there is none. */
  get oldestPosition(): number {
    const queue = this.#timerQueue()
    if (queue === undefined || this.floor >= queue.maxOffset) return Number.POSITIVE_INFINITY
    // There may be no unit while `#settle` is still advancing the floor.
    return queue.unitAt(this.floor, this.#unit) ? this.#unit.physicalOffset : 0
  }

  /** To be called in every turn. `position`: how far dispatch is. */
  tick(nowMs: number, position: number): void {
    if (this.floor < this.maxOffset)
      this.#dependencies.reads.attempt(this.#wait, () => this.#settle())
    const isLate = position - this.#savedPosition > MAX_UNSAVED_BYTES
    const isNeeded = this.#isChanged || (isLate && this.floor < this.maxOffset)
    if (!isNeeded || Math.abs(nowMs - this.#savedMs) < this.#pauseMs) return
    if (this.#pendingSaves > 0) return
    this.#savedMs = nowMs
    this.save(position)
  }

  save(position: number): void {
    if (!this.#hasCaughtUp || (!this.#isChanged && this.floor >= this.maxOffset)) return
    const { storeFiles, clock, dispatcher } = this.#dependencies
    const startedMs = clock.monotonicMs()
    const { term } = dispatcher
    const text = Buffer.from(formatChecksummed({ position, term, ...this.#done.saved() }))
    this.#pendingSaves++
    storeFiles.replace(this.#path, [text], () => this.#pendingSaves--)
    this.#savedPosition = position
    this.#isChanged = false
    this.#pauseMs = Math.max(SAVE_MS, (clock.monotonicMs() - startedMs) * SAVE_PAUSE_FACTOR)
  }

  /**
   * A migrated store may have millions of Apache's messages in this topic, none of them pending
   * here. They all precede ours, so a binary search finds the first of ours.
   */
  #firstOfOurs(isOurs: (queueOffset: number) => boolean): number {
    const queue = this.#timerQueue()
    if (queue === undefined) return 0
    const isBehind = (queueOffset: number): boolean => {
      // A client may have put something else between ours.
      const end = Math.min(queueOffset + NEIGHBOURS, queue.maxOffset)
      for (let at = queueOffset; at < end; at++) if (isOurs(at)) return true
      return false
    }
    return firstNotBefore(queue.firstStoredOffset, queue.maxOffset, (offset) => !isBehind(offset))
  }

  /** An unusable file loses nothing: the log has the marks of all its messages. */
  #load(): void {
    const { storeFiles, log, logEndPosition, logTerms } = this.#dependencies
    const parse = (text: string): unknown => {
      verifyChecksummed(text)
      return JSON.parse(text)
    }
    let isOutdated = false
    try {
      const saved = readText(storeFiles.disk, this.#path, log, (text) => {
        const value = parse(text) as { position?: unknown; term?: number }
        return { position: Number(value.position), term: value.term, done: DoneOffsets.from(value) }
      })
      if (saved === undefined) return
      this.#savedPosition = saved.position
      this.#done = saved.done
      isOutdated = !logContains(saved, logEndPosition, logTerms)
    } catch (error) {
      log(`rebuilding the timer state from the log: ${String(error)}`, 'store.rebuilding', {
        path: this.#path,
      })
    }
    if (isOutdated) this.clear()
  }

  /** Advances the floor towards the oldest pending message, by a bounded amount. */
  #settle(): void {
    const queue = this.#timerQueue()
    if (queue === undefined) return
    let at = Math.max(this.floor, Math.min(queue.firstStoredOffset, queue.maxOffset))
    for (let count = 0; count < SETTLED_PER_TURN; count++) {
      at = this.#done.firstMissing(at, queue.maxOffset)
      if (at >= queue.maxOffset || this.#waits(queue, at)) break
      at += 1
      // The next read may abort the attempt.
      this.#done.raiseFloor(at)
    }
    this.#done.raiseFloor(at)
  }

  #waits(queue: ConsumeQueue, queueOffset: number): boolean {
    const unit = this.#unit
    if (!queue.unitAt(queueOffset, unit)) return false
    if (unit.physicalOffset < this.#dependencies.queues.logMinPosition) return false
    return Math.abs(unit.tagsCode) >= HASH_LIMIT || this.#lookUp(queue, queueOffset) >= 0
  }

  /**
   * Resolves a unit without a trusted delivery time: it may be corrupt, an older release wrote it,
   * or its message is foreign and not pending. Returns the delivery time, or -1 if not pending.
   */
  #lookUp(queue: ConsumeQueue, queueOffset: number): number {
    const unit = this.#unit
    if (!queue.unitAt(queueOffset, unit)) return -1
    const { physicalOffset, sizeBytes, tagsCode } = unit
    // An unreadable message counts as due: the leader reads it again and then finds its time.
    const message = this.#read(physicalOffset, sizeBytes)
    if (message?.topic !== queue.topic) return 0
    const isBatch = (message.sysFlag & MessageSysFlag.INNER_BATCH) !== 0
    if (message.queueOffset !== queueOffset && !isBatch) return 0
    if (!isWaitingMark(message.preparedTransactionOffset)) {
      this.add(queueOffset)
      return -1
    }
    const dueMs = timerDueMs(message.propertiesText, message.storeTimestampMs)
    if (dueMs !== tagsCode) queue.rewriteUnit(queueOffset, physicalOffset, sizeBytes, dueMs)
    return dueMs
  }

  #read(physicalOffset: number, sizeBytes: number): StoredMessage | undefined {
    const { reader } = this.#dependencies
    // A corrupt unit may have any size.
    if (reader.sizeAt(physicalOffset) !== sizeBytes) return undefined
    const bytes = Buffer.allocUnsafe(sizeBytes)
    const isRead = orWhenCorrupt(false, () => reader.read(physicalOffset, sizeBytes, bytes, 0))
    return isRead ? decodeMessage(bytes, 0) : undefined
  }

  #timerQueue(): ConsumeQueue | undefined {
    if (this.#queue === undefined || this.#queue.deleted) {
      this.#queue = this.#dependencies.queues.find(SystemTopic.TIMER, 0)
    }
    return this.#queue
  }

  /** The entry position of a message. Messages of a plain log have no entry header. */
  #entryAt(physicalOffset: number): number {
    const raftFirstPosition = this.#dependencies.files.plain?.raftFirstPosition ?? 0
    return physicalOffset < raftFirstPosition ? physicalOffset : physicalOffset - ENTRY_HEADER_BYTES
  }
}
