/**
 * Flushes and syncs consume queues and key index through the writer, and records the progress in
 * the checkpoint (docs/design/writer.md). Invariants: a checkpoint's job follows those that write
 * everything below its mark, and for a synced mark their sync; the first checkpoint without a
 * deleted topic is a synced one, and the topic's files are removed after it.
 */
import type { Clock } from '@ringledger/base'
import type { KeyIndex } from '../index/key-index.ts'
import type { ConsumeQueues } from '../queues/consume-queues.ts'
import type { DispatchMark } from '../writer/checkpoint-file.ts'
import type { StoreFiles } from '../writer/store-files.ts'
import type { ApacheMarks } from './apache-marks.ts'
import type { Dispatcher } from './dispatcher.ts'

export interface WriteBackIntervals {
  /** The shortest time between two flushes. After a process crash, dispatch resumes at the last. */
  flushMs: number
  /** With less new log than this, a flush waits for the sync interval. Default: 0. */
  flushBytes?: number
  /** With new units in fewer queues than this, it does not wait. Default: 0. */
  flushQueues?: number
  /** The sync interval. After a host crash, dispatch resumes at the last synced checkpoint. */
  syncMs: number
}

export const DEFAULT_INTERVALS: WriteBackIntervals = {
  flushMs: 1000,
  // A flush costs a write for each active queue. Replaying this much takes about a second.
  flushBytes: 64 * 1024 * 1024,
  // Only a flushed unit tells whose message a corrupt entry was.
  flushQueues: 64,
  syncMs: 30_000,
}
/** The time budget of one call, with and without other pending work. */
const BUSY_BUDGET_MS = 0.5
const IDLE_BUDGET_MS = 2
const QUEUES_PER_STEP = 16

export interface WriteBackDependencies {
  clock: Clock
  files: StoreFiles
  queues: ConsumeQueues
  index: KeyIndex
  dispatcher: Dispatcher
  marks: ApacheMarks
  bootId: string
  handedOver: DispatchMark
  synced: DispatchMark
  intervals: WriteBackIntervals
}

/** Store timestamps of the newest message in the queues, and in the key index. */
interface NewestTimes {
  readonly queuesMs: number
  readonly indexMs: number
}

export class WriteBack {
  readonly #dependencies: WriteBackDependencies
  /** The marks of the last checkpoint's job. */
  #handedOver: DispatchMark
  #synced: DispatchMark
  /** The writer has the jobs for everything below it. */
  #flushed: DispatchMark
  #newest: DispatchMark
  #flushing: { readonly mark: DispatchMark; readonly times: NewestTimes } | undefined
  #syncing: { readonly mark: DispatchMark; isDone: boolean } | undefined
  #syncedPosition: number
  #pendingCheckpoints = 0
  #flushedAtMs = 0
  #syncedAtMs = 0

  constructor(dependencies: WriteBackDependencies) {
    this.#dependencies = dependencies
    this.#handedOver = this.#flushed = this.#newest = dependencies.handedOver
    this.#synced = dependencies.synced
    this.#syncedPosition = dependencies.synced.position
    // No unit of the new topic exists yet, so the newest mark describes files without the old one.
    dependencies.queues.beforeReuse = () => this.#settleAt(this.#newest)
  }

  /** Where dispatch resumes after a host crash. */
  get syncedPosition(): number {
    return this.#syncedPosition
  }

  /** `idle`: no other work is pending. Returns true to request another call immediately. */
  tick(nowMs: number, idle: boolean): boolean {
    this.#finishSync(nowMs)
    if (this.#flush(nowMs, idle ? IDLE_BUDGET_MS : BUSY_BUDGET_MS)) return true
    this.#beginSync(nowMs)
    this.#finishSync(nowMs)
    return false
  }

  /** Syncs the dispatched data in the next turns, without waiting for the interval. */
  syncSoon(): void {
    this.#flushedAtMs = Number.NEGATIVE_INFINITY
    this.#syncedAtMs = Number.NEGATIVE_INFINITY
  }

  /** Flushes all dispatched data, and writes the checkpoint. */
  flushAll(): void {
    const { queues, index } = this.#dependencies
    const mark = this.#takeMark()
    queues.flush()
    index.flush()
    this.#onFlushed(mark, this.#timesOfNow())
  }

  /** Syncs all dispatched data and the checkpoint before any later job. */
  settle(): void {
    this.#settleAt(this.#takeMark())
  }

  /** Deletes the topic's queues for the record that ends at `endPosition`. */
  deleteTopic(topic: string, endPosition: number): void {
    this.#dependencies.queues.deleteTopic(topic, endPosition)
    this.#takeMark(endPosition, endPosition)
  }

  #settleAt(mark: DispatchMark): void {
    const { queues, index, files } = this.#dependencies
    queues.flush()
    index.flush()
    files.barrier()
    this.#flushing = this.#syncing = undefined
    this.#flushed = this.#handedOver = mark
    this.#onSynced(mark)
    this.#writeApacheMarks(this.#timesOfNow())
  }

  #flush(nowMs: number, budgetMs: number): boolean {
    const { queues, index, files, clock } = this.#dependencies
    if (this.#flushing === undefined) {
      if (!this.#isFlushDue(nowMs)) return false
      this.#flushing = { mark: this.#takeMark(), times: this.#timesOfNow() }
      this.#flushedAtMs = nowMs
      queues.beginFlush()
      index.flush()
    }
    const endMs = clock.monotonicMs() + budgetMs
    for (;;) {
      if (files.isHalfFull) return false
      if (!queues.flushStep(QUEUES_PER_STEP)) break
      if (clock.monotonicMs() >= endMs) return true
    }
    this.#onFlushed(this.#flushing.mark, this.#flushing.times)
    return false
  }

  #isFlushDue(nowMs: number): boolean {
    const { dispatcher, queues } = this.#dependencies
    const newBytes = dispatcher.position - this.#flushed.position
    if (newBytes === 0 || this.#pendingCheckpoints > 0) return false
    const { flushMs, flushBytes = 0, flushQueues = 0, syncMs } = this.#dependencies.intervals
    const hasDeletion = this.#syncing === undefined && queues.oldestDeletion < Infinity
    const isWorthwhile = newBytes >= flushBytes || queues.unwrittenCount < flushQueues
    const intervalMs = hasDeletion || isWorthwhile ? flushMs : Math.max(flushMs, syncMs)
    // A clock that was set back must not stall write-back.
    return Math.abs(nowMs - this.#flushedAtMs) >= intervalMs
  }

  #onFlushed(mark: DispatchMark, times: NewestTimes): void {
    this.#flushing = undefined
    this.#flushed = mark
    // A start from this mark would remove files that the synced one counts.
    if (this.#dependencies.queues.oldestDeletion <= mark.position) return
    this.#handedOver = mark
    this.#writeCheckpoint(false)
    this.#writeApacheMarks(times)
  }

  #beginSync(nowMs: number): void {
    const { queues, files, intervals } = this.#dependencies
    const mark = this.#flushed
    if (this.#syncing !== undefined || mark.position === this.#synced.position) return
    const isDue = Math.abs(nowMs - this.#syncedAtMs) >= intervals.syncMs
    if (!isDue && queues.oldestDeletion > mark.position) return
    const syncing = { mark, isDone: false }
    this.#syncing = syncing
    files.sync(() => {
      syncing.isDone = true
    })
  }

  #finishSync(nowMs: number): void {
    if (this.#syncing?.isDone !== true) return
    const { mark } = this.#syncing
    this.#syncing = undefined
    this.#syncedAtMs = nowMs
    if (this.#handedOver.position < mark.position) this.#handedOver = mark
    this.#onSynced(mark)
  }

  #onSynced(mark: DispatchMark): void {
    this.#synced = mark
    this.#writeCheckpoint(true)
    this.#dependencies.queues.removeDeleted(mark.position)
  }

  #takeMark(
    position: number = this.#dependencies.dispatcher.position,
    stateEnd: number = this.#dependencies.dispatcher.stateEnd,
  ): DispatchMark {
    const { queues, index } = this.#dependencies
    const { units: unitTotal, queues: queueTotal } = queues.totals
    const list = queues.markList(this.#synced.list)
    const { term } = this.#dependencies.dispatcher
    this.#newest = { position, term, unitTotal, queueTotal, index: index.mark, list, stateEnd }
    return this.#newest
  }

  #timesOfNow(): NewestTimes {
    const { dispatcher, index } = this.#dependencies
    return { queuesMs: dispatcher.storeTimestampMs, indexMs: index.lastUpdateTimestampMs }
  }

  #writeCheckpoint(isSynced: boolean): void {
    const { bootId, files } = this.#dependencies
    const synced = this.#synced
    const checkpoint = { bootId, handedOver: this.#handedOver, synced, hasLightQueues: true }
    this.#pendingCheckpoints++
    files.add({ kind: 'checkpoint', checkpoint, isSynced }, [], () => {
      this.#pendingCheckpoints--
      if (isSynced) this.#syncedPosition = synced.position
    })
  }

  #writeApacheMarks({ queuesMs, indexMs }: NewestTimes): void {
    this.#dependencies.marks.write(queuesMs, indexMs)
  }
}
