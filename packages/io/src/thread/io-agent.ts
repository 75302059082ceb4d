/**
 * The I/O thread's main loop: reads commands, writes batches of entries and responds with events.
 * Invariants:
 * - Group commit: everything appended during a sync forms the next batch, with no timer or limit.
 * - Commands are executed in order, except for deletions: they are merged, never wait for disk
 *   space, and proceed between batches as fast as the space is freed.
 * - After the first failed write or sync, nothing more is written.
 * - A full disk is not a failure: the batch stays in the arena and is retried.
 */

import {
  assert,
  type Clock,
  isReplicaIdentity,
  parseSuccessions,
  systemClock,
} from '@ringledger/base'
import type { ChainEnd } from '@ringledger/protocol'
import {
  Doorbell,
  type FrameShape,
  type FrameValues,
  Histogram,
  type LogArena,
  readFrame,
  SpscRing,
  writeFrame,
} from 'sharedarraybuffer-ringbuffer'
import { DiskError, isNoSpace, MAX_PENDING_REMOVALS } from '../disk/disk.ts'
import { LOCK_REFRESH_MS } from '../disk/lock.ts'
import { hardStateOf } from '../files/hard-state.ts'
import { ZERO_STEP_BYTES } from '../files/zero-ahead.ts'
import type { LogStore } from '../store/log-store.ts'
import { AsyncFlush } from './async-flush.ts'
import { IoMaintenance, type MaintenanceEvents } from './io-maintenance.ts'
import {
  IoCommand,
  IoEvent,
  type IoPort,
  MAX_EVENT_BYTES,
  MAX_EVENT_TEXT_LENGTH,
} from './io-port.ts'
import { SPACE_RETRY_MS, SpaceWatch } from './space-watch.ts'

/**
 * For each move of the resume mark, index units are synced this many times, so that no sync takes
 * long.
 */
const INDEX_SYNCS_PER_MARK = 16
/** The same if batches follow one another without a pause. */
const INDEX_SYNCS_PER_MARK_BUSY = 4
/** The interval at which Apache's text files are updated while the thread is idle. */
const TEXT_INTERVAL_MS = 3_000
const BUSY_MARK_MS = 5_000
const NO_REMOVAL = -1

export interface IoAgentOptions {
  readonly store: LogStore
  readonly port: IoPort
  readonly arena: LogArena
  /** The doorbell of the thread that owns the `IoClient`. */
  readonly coreDoorbell: SharedArrayBuffer
  readonly clock?: Clock
}

export class IoAgent {
  readonly #store: LogStore
  readonly #arena: LogArena
  readonly #commands: SpscRing
  readonly #events: SpscRing
  readonly #core: Doorbell
  readonly #clock: Clock
  readonly #maintenance: IoMaintenance
  readonly #writeTimes: Histogram
  readonly #writesWake: Int32Array
  readonly #removeBelow: BigInt64Array
  readonly #pendingRemovals: Int32Array
  readonly #space: SpaceWatch
  readonly #asyncFlush: AsyncFlush | undefined
  /** The segments below this position are still to be deleted. */
  #removeTo = NO_REMOVAL
  /** Everything in the arena before this position may be written. */
  #writeTo: number
  /** There was no space for the waiting batch at the last attempt. */
  #batchBlocked = false
  /**
   * A command is waiting for space, on the disk or in the event ring. Trying again at once would be
   * pointless.
   */
  #held = false
  #failure: { file: string; error: string } | undefined
  #failureReported = false
  #closed = false
  #diskFullReported = false
  #retryMs = 0
  #textMs: number
  #markedMs: number
  #lockMs: number

  constructor(options: IoAgentOptions) {
    this.#store = options.store
    this.#arena = options.arena
    this.#commands = new SpscRing(options.port.commands)
    this.#events = new SpscRing(options.port.events)
    this.#core = new Doorbell(options.coreDoorbell)
    this.#clock = options.clock ?? systemClock
    this.#writeTimes = new Histogram(options.port.writeTimes)
    this.#writesWake = new Int32Array(options.port.writesWake)
    this.#removeBelow = new BigInt64Array(options.port.removeBelow)
    this.#pendingRemovals = new Int32Array(options.port.pendingRemovals ?? new SharedArrayBuffer(4))
    this.#space = new SpaceWatch(options.store, options.port)
    if (options.store.layout.asyncFlush) this.#asyncFlush = new AsyncFlush(options, this.#space)
    this.#writeTo = this.#store.end.position
    this.#textMs = this.#clock.monotonicMs()
    this.#markedMs = this.#textMs
    this.#lockMs = this.#textMs
    const events: MaintenanceEvents = {
      hasCapacity: () => this.#hasEventCapacity(),
      report: (event, values) => this.#report(event, values),
    }
    this.#maintenance = new IoMaintenance(options.store, options.port, events, this.#textMs)
  }

  /** Whether the CLOSE command was carried out, so that the thread may end. */
  get closed(): boolean {
    return this.#closed
  }

  /** Whether a write or sync has failed. The reason is in the FAILED event. */
  get failed(): boolean {
    return this.#failure !== undefined
  }

  /**
   * Does the work that is due: at most one batch and one piece of maintenance. Returns false if
   * there was nothing to do.
   */
  duty(): boolean {
    if (this.#closed) return false
    this.#held = false
    let worked = false
    try {
      worked = this.#commands.drain(this.#onCommand) > 0
      if (this.#held && this.#batchBlocked) this.#removeOutOfTurn()
      // A deletion goes first only if the batch needs its space.
      if (this.#batchBlocked) worked = this.#removeSome() || worked
      if (this.#batchWaits && !this.#stalled) worked = this.#writeBatch() || worked
      worked = this.#removeSome() || worked
      if (!this.failed && !this.#closed) worked = this.#upkeep(worked) || worked
    } catch (error) {
      this.#latch(error)
      worked = true
    }
    Atomics.store(this.#pendingRemovals, 0, this.#store.pendingRemovals())
    if (this.#commands.takeStarved()) this.#core.ring()
    return this.#reportState() || worked
  }

  /** Whether `duty` would do something. Used for the last check before the thread sleeps. */
  readonly hasWork = (): boolean =>
    (!this.#held && this.#commands.pending) || (this.#maintenance.suspects && !this.failed)

  /** The maximum sleep after `duty` found no work. */
  get sleepMs(): number {
    if (this.#space.isFull && !this.failed) return SPACE_RETRY_MS
    const upkeepMs = this.#store.textBehind ? TEXT_INTERVAL_MS : LOCK_REFRESH_MS
    if (this.failed) return upkeepMs
    return Math.min(upkeepMs, this.#maintenance.sleepMs(this.#clock.monotonicMs()))
  }

  get #batchWaits(): boolean {
    return this.#writeTo > this.#store.end.position && !this.failed
  }

  get #stalled(): boolean {
    return this.#batchBlocked && this.#clock.monotonicMs() < this.#retryMs
  }

  /** Returning false leaves the command, and thus all later ones, in the ring. */
  readonly #onCommand = (type: number, offset: number): boolean => {
    if (type === IoCommand.WRITE.type) {
      const toPosition = this.#commands.view.getFloat64(offset, true)
      assert(this.failed || toPosition >= this.#writeTo, 'writes are contiguous')
      this.#writeTo = toPosition
      return true
    }
    if (!this.#hasEventCapacity()) return this.#hold()
    if (this.failed) {
      if (type === IoCommand.CLOSE.type) this.#close()
      return true
    }
    if (this.#batchWaits && !this.#mayOvertake(type, offset)) {
      return this.#batchBlocked ? this.#hold() : false
    }
    const endsLog = type === IoCommand.RESET.type || type === IoCommand.CLOSE.type
    if (endsLog && this.#removeTo !== NO_REMOVAL) {
      this.#remove(Number.POSITIVE_INFINITY)
      if (!this.#hasEventCapacity()) return this.#hold()
    }
    this.#carryOut(type, offset)
    return true
  }

  /**
   * Commands run after the writes that precede them. If those writes are waiting for disk space,
   * some commands must not wait: term and vote (without a leader, no space would be freed), a
   * truncation that cancels the pending writes, and a close.
   */
  #mayOvertake(type: number, offset: number): boolean {
    // It touches no file. Ending the batch here would limit each sync to one second of the log.
    if (type === IoCommand.CHECKPOINT.type) return true
    const end = this.#store.end.position
    const { TRUNCATE, RESET, CLOSE, REMOVE_BELOW } = IoCommand
    if (!this.#batchBlocked) {
      return (
        type === REMOVE_BELOW.type &&
        readFrame(this.#commands, REMOVE_BELOW, offset).position <= end
      )
    }
    if (type === TRUNCATE.type && readFrame(this.#commands, TRUNCATE, offset).position > end)
      return false
    if (type === TRUNCATE.type || type === RESET.type || type === CLOSE.type) {
      this.#writeTo = end
      this.#batchBlocked = false
    }
    return true
  }

  #carryOut(type: number, offset: number): void {
    const store = this.#store
    const commands = this.#commands
    switch (type) {
      case IoCommand.TRUNCATE.type: {
        const { position, id } = readFrame(commands, IoCommand.TRUNCATE, offset)
        this.#asyncFlush?.revoke()
        this.#reportTruncated(store.truncate(position), id)
        return
      }
      case IoCommand.HARD_STATE.type: {
        const { term, id, votedFor, lists } = readFrame(commands, IoCommand.HARD_STATE, offset)
        store.hardState.save(hardStateOf(term, votedFor === '' ? null : votedFor, lists))
        this.#report(IoEvent.HARD_STATE_SAVED, { id })
        return
      }
      case IoCommand.IDENTITY.type: {
        const { successions, ...rest } = readFrame(commands, IoCommand.IDENTITY, offset)
        const identity = successions ? { ...rest, supersedes: parseSuccessions(successions) } : rest
        assert(isReplicaIdentity(identity), 'the core thread sends whole identities')
        store.saveIdentity(identity)
        return
      }
      case IoCommand.RESET.type: {
        const { position, index, lostUntil, lostTerm, id } = readFrame(
          commands,
          IoCommand.RESET,
          offset,
        )
        const lost = { untilPosition: lostUntil, term: lostTerm }
        this.#asyncFlush?.revoke()
        this.#reportTruncated(store.reset({ position, index }, lost), id)
        return
      }
      case IoCommand.CHECKPOINT.type: {
        const { position, index } = readFrame(commands, IoCommand.CHECKPOINT, offset)
        // The checkpoint must cover the segments until they are deleted.
        if (position >= this.#removeTo) store.checkpoint(position, index)
        return
      }
      case IoCommand.PROBE.type:
        this.#probe()
        return
      case IoCommand.REMOVE_BELOW.type:
        this.#planRemoval(readFrame(commands, IoCommand.REMOVE_BELOW, offset).position)
        return
      default:
        if (this.#maintenance.carryOut(type, commands, offset)) return
        assert(type === IoCommand.CLOSE.type, 'commands are of the known types')
        if (this.#asyncFlush === undefined) store.closeClean()
        else this.#asyncFlush.closeStore()
        this.#close()
    }
  }

  /**
   * Writes one batch: everything in the arena that is not durable yet. Returns false if there is no
   * space for it.
   */
  #writeBatch(): boolean {
    // Without a pause, in which another program could take the released space.
    return this.#tryBatch() || (this.#space.releaseForElection(this.#writeTo) && this.#tryBatch())
  }

  #tryBatch(): boolean {
    const startedMs = this.#clock.monotonicMs()
    const asyncFlush = this.#asyncFlush
    // What the append thread has written has its space already.
    const fitsTo = this.#space.fits(this.#writeTo) ? this.#writeTo : (asyncFlush?.written ?? 0)
    const to = Math.min(this.#writeTo, fitsTo)
    if (to <= this.#store.end.position) return this.#blockBatch()
    try {
      asyncFlush?.writeRest(to)
      this.#store.append(this.#arena, to, asyncFlush?.written)
    } catch (error) {
      if (!isNoSpace(error)) throw error
      return this.#blockBatch()
    }
    this.#batchBlocked = false
    this.#arena.durable = this.#store.end.position
    if (Atomics.load(this.#writesWake, 0) === 1) this.#core.ring()
    this.#writeTimes.add(this.#clock.monotonicMs() - startedMs)
    return true
  }

  #blockBatch(): false {
    this.#batchBlocked = true
    this.#enterDiskFull()
    return false
  }

  #planRemoval(position: number): void {
    assert(position <= this.#store.committedPosition, 'only committed entries are deleted')
    this.#removeTo = Math.max(this.#removeTo, position)
  }

  /** False if none is due, or it has to wait. The doorbell rings when a file's space is free. */
  #removeSome(): boolean {
    if (this.#removeTo === NO_REMOVAL) return false
    const count = MAX_PENDING_REMOVALS - this.#store.pendingRemovals()
    if (count <= 0 || this.failed || !this.#hasEventCapacity()) return false
    this.#remove(count)
    return true
  }

  #remove(maxSegments: number): void {
    const store = this.#store
    const position = Math.min(this.#removeTo, store.committedPosition)
    const isDone = Math.min(position, store.end.position) < store.endOfOldest(maxSegments + 1)
    if (isDone) this.#removeTo = NO_REMOVAL
    const first = store.removeBelow(isDone ? position : store.endOfOldest(maxSegments))
    this.#report(IoEvent.REMOVED, { ...first, soundPosition: store.holes.soundPosition, isDone })
  }

  /** A truncation waits for a blocked batch, which may wait for a deletion that is queued last. */
  #removeOutOfTurn(): void {
    if (!this.#store.layout.usesReserve) return
    const position = Number(Atomics.exchange(this.#removeBelow, 0, 0n))
    if (position > 0) this.#planRemoval(Math.min(position, this.#store.committedPosition))
  }

  #probe(): void {
    try {
      this.#store.probe()
    } catch (error) {
      if (!isNoSpace(error)) throw error
      this.#enterDiskFull()
    }
    this.#report(IoEvent.PROBED, {})
  }

  #reportTruncated({ position, index, term, chainCrc }: ChainEnd, id: number): void {
    this.#writeTo = position
    this.#arena.durable = position
    this.#asyncFlush?.restart()
    this.#report(IoEvent.TRUNCATED, {
      endPosition: position,
      lastIndex: index,
      lastTerm: term,
      lastChainCrc: chainCrc,
      id,
    })
  }

  #close(): void {
    this.#closed = true
    if (this.failed) this.#store.abandon()
    this.#report(IoEvent.CLOSED, {})
  }

  /**
   * Does one piece of work that no command has requested. While batches are waiting (`busy`), only
   * what must not fall behind.
   */
  #upkeep(busy: boolean): boolean {
    const store = this.#store
    const nowMs = this.#clock.monotonicMs()
    if (nowMs - this.#lockMs >= LOCK_REFRESH_MS) {
      this.#lockMs = nowMs
      store.refreshLock()
    }
    this.#space.checkIfDue(nowMs, this.#batchBlocked)
    try {
      this.#asyncFlush?.extendLimit()
      // Under full load, the disk has more important work.
      if (!busy && this.#mayZeroAhead()) {
        store.zeroAhead.step()
        return true
      }
      if (!busy && !this.#space.isFull && !store.ballast.isComplete) {
        store.ballast.grow()
        return true
      }
      const bites = busy ? INDEX_SYNCS_PER_MARK_BUSY : INDEX_SYNCS_PER_MARK
      if (store.unsyncedIndexBytes >= store.layout.markEveryBytes / bites) {
        store.syncIndex()
        return true
      }
      // A backup ends at the recorded commit position, which must move even on a busy disk.
      const isCommitStale = busy && store.textBehind && nowMs - this.#markedMs >= BUSY_MARK_MS
      if (isCommitStale || store.unmarkedBytes >= store.layout.markEveryBytes) {
        this.#markedMs = nowMs
        store.advanceMark()
        return true
      }
      if (this.#maintenance.step(nowMs, busy)) return true
      return !busy && this.#idleUpkeep(nowMs)
    } catch (error) {
      if (!isNoSpace(error)) throw error
      this.#enterDiskFull()
      return false
    }
  }

  #mayZeroAhead(): boolean {
    const { zeroAhead, end } = this.#store
    if (this.#space.isFull || !zeroAhead.due(end.position)) return false
    return this.#space.fits(zeroAhead.zeroedTo + ZERO_STEP_BYTES)
  }

  /** While there is nothing else to do, updates everything that the next start will read. */
  #idleUpkeep(nowMs: number): boolean {
    const store = this.#store
    if (nowMs - this.#textMs < TEXT_INTERVAL_MS) return false
    this.#textMs = nowMs
    this.#markedMs = nowMs
    if (store.textBehind) store.writeText()
    if (store.unsyncedIndexBytes > 0) store.syncIndex()
    if (store.unmarkedBytes > 0) store.advanceMark()
    return false
  }

  #enterDiskFull(): void {
    const nowMs = this.#clock.monotonicMs()
    this.#retryMs = nowMs + SPACE_RETRY_MS
    this.#space.onNoSpace(nowMs)
  }

  /** Records the first failure. From now on, nothing is written. */
  #latch(error: unknown): void {
    if (this.failed) throw error
    this.#asyncFlush?.revoke()
    const file = error instanceof DiskError ? error.path : this.#store.layout.directory
    this.#failure = { file, error: error instanceof Error ? error.message : String(error) }
  }

  /** Reports a failure and the disk-full state. Retries later if the event ring is full. */
  #reportState(): boolean {
    const failurePending = this.#failure !== undefined && !this.#failureReported
    const diskStatePending =
      this.#space.isFull !== this.#diskFullReported && this.#failure === undefined
    if ((!failurePending && !diskStatePending) || this.#closed || !this.#hasEventCapacity())
      return false
    if (this.#failure !== undefined && failurePending) {
      this.#failureReported = true
      const file = this.#failure.file.slice(0, MAX_EVENT_TEXT_LENGTH)
      const error = this.#failure.error.slice(0, MAX_EVENT_TEXT_LENGTH)
      this.#report(IoEvent.FAILED, { file, error })
    } else {
      this.#diskFullReported = this.#space.isFull
      this.#report(this.#space.isFull ? IoEvent.DISK_FULL : IoEvent.DISK_OK, {})
    }
    return true
  }

  #report<Shape extends FrameShape>(event: Shape, values: FrameValues<Shape>): void {
    assert(writeFrame(this.#events, event, values), 'ring capacity for the event was checked')
    if (this.#events.publish()) this.#core.ring()
  }

  /**
   * Whether the ring has capacity for any event. If not, the failed claim makes the core thread
   * ring the doorbell as soon as it has freed space.
   */
  #hasEventCapacity(): boolean {
    const offset = this.#events.claim(MAX_EVENT_BYTES, IoEvent.FAILED.type)
    this.#events.abort()
    return offset >= 0
  }

  #hold(): false {
    this.#held = true
    return false
  }
}
