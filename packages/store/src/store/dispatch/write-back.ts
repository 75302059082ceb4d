/**
 * Flushes and syncs consume queues and key index in small background steps, and records the
 * progress in the checkpoint. Invariant: a mark is written only when everything below its position
 * is in the page cache (or on disk, for a synced mark), and the log is durable up to that position.
 */
import type { Clock } from '@ringledger/base'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import type { KeyIndex } from '../index/key-index.ts'
import type { ConsumeQueues } from '../queues/consume-queues.ts'
import type { ApacheMarks } from './apache-marks.ts'
import type { CheckpointFile, DispatchMark } from './checkpoint-file.ts'
import type { Dispatcher } from './dispatcher.ts'

export interface WriteBackIntervals {
  /** The checkpoint interval. After a process crash, dispatch resumes at the last checkpoint. */
  flushMs: number
  /** The sync interval. After a host crash, dispatch resumes at the last synced checkpoint. */
  syncMs: number
}

export const DEFAULT_INTERVALS: WriteBackIntervals = { flushMs: 1000, syncMs: 30_000 }
/** The time budget of one call, with and without other pending work. */
const BUSY_BUDGET_MS = 0.5
const IDLE_BUDGET_MS = 2
const QUEUES_PER_STEP = 2
const INDEX_STEPS = 4

export interface WriteBackDependencies {
  arena: LogArena
  clock: Clock
  queues: ConsumeQueues
  index: KeyIndex
  dispatcher: Dispatcher
  checkpoint: CheckpointFile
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
  #handedOver: DispatchMark
  #synced: DispatchMark
  /** The mark to write when this flush is complete. */
  #flushing: DispatchMark | undefined
  #syncing: DispatchMark | undefined
  /** For Apache's marks: the newest message when this flush began. */
  #flushingTimes: NewestTimes = { queuesMs: 0, indexMs: 0 }
  #flushedAtMs = 0
  #syncedAtMs = 0

  constructor(dependencies: WriteBackDependencies) {
    this.#dependencies = dependencies
    this.#handedOver = dependencies.handedOver
    this.#synced = dependencies.synced
  }

  /** Where dispatch resumes after a host crash. */
  get syncedPosition(): number {
    return this.#synced.position
  }

  /**
   * `idle`: no other work is pending, so a sync of several milliseconds delays nothing. Returns
   * true to request another call immediately.
   */
  tick(nowMs: number, idle: boolean): boolean {
    const { clock } = this.#dependencies
    const endMs = clock.monotonicMs() + (idle ? IDLE_BUDGET_MS : BUSY_BUDGET_MS)
    if (this.#flush(nowMs, endMs)) return true
    while (this.#syncStep(nowMs, idle)) if (clock.monotonicMs() >= endMs) return true
    return false
  }

  /** Syncs the dispatched data in the next turns, without waiting for the interval. */
  syncSoon(): void {
    this.#flushedAtMs = 0
    this.#syncedAtMs = 0
  }

  /** Flushes all dispatched data to the page cache, and writes the checkpoint. */
  flushAll(): void {
    const { queues, index } = this.#dependencies
    const mark = this.#markOfNow()
    queues.flush()
    index.flush()
    this.#flushing = undefined
    this.#handedOver = mark
    this.#write()
  }

  /** Syncs all dispatched data and the checkpoint to disk. */
  settle(): void {
    const { queues, index } = this.#dependencies
    queues.sync()
    index.sync()
    this.#noteSynced(this.#markOfNow())
  }

  /**
   * Checkpoints the current queues at `endPosition`. Call it after `settle`, and after applying the
   * state record that ends there.
   */
  checkpointAfterRecord(endPosition: number): void {
    this.#noteSynced({ ...this.#markOfNow(), position: endPosition, stateEnd: endPosition })
  }

  /** Queues and key index were cleared, and the log starts at the dispatch position. */
  noteEmptied(): void {
    this.#noteSynced(this.#markOfNow())
  }

  /** Makes the next start resume at the synced mark, as after a host crash. */
  distrustPageCache(): void {
    this.#write('')
  }

  #noteSynced(mark: DispatchMark): void {
    this.#dependencies.queues.syncList()
    this.#flushing = undefined
    this.#syncing = undefined
    this.#handedOver = mark
    this.#synced = mark
    this.#write()
    this.#dependencies.checkpoint.sync()
    this.#writeApacheMarks(this.#timesOfNow())
  }

  #flush(nowMs: number, endMs: number): boolean {
    const { queues, index, dispatcher, arena, clock } = this.#dependencies
    if (this.#flushing === undefined) {
      // A clock that was set back must not stall write-back.
      const isDue = Math.abs(nowMs - this.#flushedAtMs) >= this.#dependencies.intervals.flushMs
      if (!isDue || dispatcher.position === this.#handedOver.position) return false
      this.#flushing = this.#markOfNow()
      this.#flushingTimes = this.#timesOfNow()
      queues.beginFlush()
      index.beginFlush()
    }
    while (queues.flushStep(QUEUES_PER_STEP) || index.flushStep(INDEX_STEPS)) {
      if (clock.monotonicMs() >= endMs) return true
    }
    if (arena.durable < this.#flushing.position) return false
    this.#handedOver = this.#flushing
    this.#flushing = undefined
    this.#flushedAtMs = nowMs
    this.#write()
    this.#writeApacheMarks(this.#flushingTimes)
    return false
  }

  #syncStep(nowMs: number, idle: boolean): boolean {
    const { queues, index, checkpoint, intervals } = this.#dependencies
    const waitedMs = Math.abs(nowMs - this.#syncedAtMs)
    if (this.#syncing === undefined) {
      const isNew = this.#synced.position !== this.#handedOver.position
      if (waitedMs < intervals.syncMs || !isNew) return false
      this.#syncing = this.#handedOver
      queues.beginSync()
      index.beginSync()
    }
    if (!idle && waitedMs < 2 * intervals.syncMs) return false
    if (queues.syncStep() || index.syncStep()) return true
    queues.syncList()
    this.#synced = this.#syncing
    this.#syncing = undefined
    this.#syncedAtMs = nowMs
    this.#write()
    checkpoint.sync()
    return false
  }

  #markOfNow(): DispatchMark {
    const { queues, index, dispatcher } = this.#dependencies
    const { units, queues: queueTotal } = queues.totals
    return {
      position: dispatcher.position,
      unitTotal: units,
      queueTotal,
      index: index.mark,
      list: queues.markList(this.#synced.list),
      stateEnd: dispatcher.stateEnd,
    }
  }

  #timesOfNow(): NewestTimes {
    const { dispatcher, index } = this.#dependencies
    return { queuesMs: dispatcher.storeTimestampMs, indexMs: index.lastUpdateTimestampMs }
  }

  #write(bootId: string = this.#dependencies.bootId): void {
    this.#dependencies.checkpoint.write({
      bootId,
      handedOver: this.#handedOver,
      synced: this.#synced,
      hasLightQueues: true,
    })
  }

  #writeApacheMarks({ queuesMs, indexMs }: NewestTimes): void {
    this.#dependencies.marks.write(queuesMs, indexMs)
  }
}
