/**
 * Brings queues and key index to the disk in small steps between other work, and notes in the
 * checkpoint how far that is. Owns the invariant: a mark is written only when the kernel (or the
 * disk) has everything below its position, and the log itself is durable up to there.
 */
import type { Clock } from '@ringledger/base'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import type { KeyIndex } from '../index/key-index.ts'
import type { ConsumeQueues } from '../queues/consume-queues.ts'
import type { ApacheMarks } from './apache-marks.ts'
import type { CheckpointFile, DispatchMark } from './checkpoint-file.ts'
import type { Dispatcher } from './dispatcher.ts'

export interface WriteBackIntervals {
  /**
   * Between two checkpoints. After a crash of the process, everything since the last one is
   * dispatched again.
   */
  flushMs: number
  /** Between two syncs. The same after a crash of the machine. */
  syncMs: number
}

export const DEFAULT_INTERVALS: WriteBackIntervals = { flushMs: 1000, syncMs: 30_000 }
/** One call does small steps for this long: while other work waits, or while none does. */
const BUSY_BUDGET_MS = 0.5
const IDLE_BUDGET_MS = 10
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
  readonly #parts: WriteBackDependencies
  #handedOver: DispatchMark
  #synced: DispatchMark
  /** The mark to write when this flush is complete. */
  #flushing: DispatchMark | undefined
  #syncing: DispatchMark | undefined
  /** For Apache's marks: the newest message when this flush began. */
  #flushingTimes: NewestTimes = { queuesMs: 0, indexMs: 0 }
  #flushedAtMs = 0
  #syncedAtMs = 0

  constructor(parts: WriteBackDependencies) {
    this.#parts = parts
    this.#handedOver = parts.handedOver
    this.#synced = parts.synced
  }

  /** Where dispatch begins after a crash of the machine. */
  get syncedPosition(): number {
    return this.#synced.position
  }

  /**
   * `idle`: no other work waits, so that a sync, which takes some milliseconds, does no harm now.
   * Returns true when it wants to be called again at once.
   */
  tick(nowMs: number, idle: boolean): boolean {
    const { clock } = this.#parts
    const endMs = clock.monotonicMs() + (idle ? IDLE_BUDGET_MS : BUSY_BUDGET_MS)
    if (this.#flush(nowMs, endMs)) return true
    while (this.#syncStep(nowMs, idle)) if (clock.monotonicMs() >= endMs) return true
    return false
  }

  /** What was dispatched is synced in the next turns, without waiting for the interval. */
  syncSoon(): void {
    this.#flushedAtMs = 0
    this.#syncedAtMs = 0
  }

  /** Everything that was dispatched is with the kernel on return, and the checkpoint says so. */
  handOver(): void {
    const { queues, index } = this.#parts
    const mark = this.#markOfNow()
    queues.flush()
    index.flush()
    this.#flushing = undefined
    this.#handedOver = mark
    this.#write()
  }

  /** Everything that was dispatched is on the disk on return, and the checkpoint says so. */
  settle(): void {
    const { queues, index } = this.#parts
    queues.sync()
    index.sync()
    this.#noteSynced(this.#markOfNow())
  }

  /**
   * To be called after `settle` and after the state record that ends at `endPosition` was applied:
   * from that position on the queues are as they are now.
   */
  settledBehindRecord(endPosition: number): void {
    this.#noteSynced({ ...this.#markOfNow(), position: endPosition, stateEnd: endPosition })
  }

  /** Queues and key index were emptied. The log begins at the position where dispatch is. */
  noteEmptied(): void {
    this.#noteSynced(this.#markOfNow())
  }

  #noteSynced(mark: DispatchMark): void {
    this.#parts.queues.syncList()
    this.#flushing = undefined
    this.#syncing = undefined
    this.#handedOver = mark
    this.#synced = mark
    this.#write()
    this.#parts.checkpoint.sync()
    this.#tellApache(this.#timesOfNow())
  }

  #flush(nowMs: number, endMs: number): boolean {
    const { queues, index, dispatcher, arena, clock } = this.#parts
    if (this.#flushing === undefined) {
      // A clock that was set back must not stop the write-back until it has caught up.
      const isDue = Math.abs(nowMs - this.#flushedAtMs) >= this.#parts.intervals.flushMs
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
    this.#tellApache(this.#flushingTimes)
    return false
  }

  #syncStep(nowMs: number, idle: boolean): boolean {
    const { queues, index, checkpoint, intervals } = this.#parts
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
    const { queues, index, dispatcher } = this.#parts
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
    const { dispatcher, index } = this.#parts
    return { queuesMs: dispatcher.storeTimestampMs, indexMs: index.lastUpdateTimestampMs }
  }

  #write(): void {
    const { checkpoint, bootId } = this.#parts
    checkpoint.write({
      bootId,
      handedOver: this.#handedOver,
      synced: this.#synced,
      hasLightQueues: true,
    })
  }

  #tellApache({ queuesMs, indexMs }: NewestTimes): void {
    this.#parts.marks.write(queuesMs, indexMs)
  }
}
