/**
 * Decides whether this replica is degraded (docs/design/degraded-replicas.md). Invariants:
 * - It reads only memory, so it works while the disk and all other threads are stuck.
 * - Time is that of this thread's ticks, so a pause of the whole process is not lag.
 * - A slow replica is healthy again only after timely writes, even if it is idle.
 */
import { type Degradation, DiskLevel, describeDegradation, lagLimitMs } from '@ringledger/base'
import type { IoClient } from '@ringledger/io'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import { Lag, PeakLag } from './lag.ts'

/** Dispatch that is merely busy gets this many times the limit. */
const DISPATCH_TOLERANCE = 3
/** A slow replica has recovered when its peak lag is below this share of the limit. */
const RECOVERED_SHARE = 1 / 3
/** A thread that waits for the disk lags by up to this many syncs. */
const SYNCS_PER_STEP = 4
/** Outlasts the restart of a name server. */
const UNREGISTERED_MS = 10_000
/** A lower peak is neither reported nor followed up with probes. */
const NOTICEABLE_MS = 200
const PROBE_PAUSE_MS = 2_000
/** Lag is shown in these steps, so that a healthy replica has nothing to report. */
const STEP_MS = 100

/** An owner that has threads of its own, and dispatches the log up to `arena.dispatched`. */
export interface WatchedOwner {
  /** The thread that is most overdue; `lagMs` is 0 if none is. */
  slowestThread(nowMs: number): { readonly name: string; readonly lagMs: number }
  /** The owner does not use `arena.dispatched`. */
  readonly hasNoDispatch?: boolean
  /** Dispatch waits at an unreadable entry. */
  isDispatchBlocked?(): boolean
}

export interface HealthView {
  /** Undefined while the replica is healthy. */
  readonly cause: Degradation | undefined
  /** With `stuck_thread`: its name. */
  readonly thread?: string | undefined
  /** Since it became slow, it has been far slower than a peer: the cause is not shared. */
  readonly isOutpaced?: boolean
  /** Names the replica and the cause; empty while it is healthy. */
  readonly description: string
  /** The age of the oldest write that is not synced. */
  readonly pendingWriteMs: number
  /** For how long a write or a thread has been overdue. */
  readonly stuckMs: number
}

export interface OwnHealthDependencies {
  readonly selfId: string
  readonly electionTimeoutMs: number
  readonly arena: Pick<LogArena, 'appended' | 'durable' | 'committed' | 'dispatched'>
  readonly storage: Pick<IoClient, 'fullLevel' | 'syncs' | 'probe' | 'flush'>
  readonly owner: WatchedOwner | undefined
}

const NO_THREAD = { name: '', lagMs: 0 }

export class OwnHealth {
  isDiskFull = false
  isUnregistered = false
  isRestoring = false
  /** Lag from which on a replica is degraded. */
  readonly limitMs: number
  nowMs = 0
  /** The same object until it changes. */
  view: HealthView = { cause: undefined, description: '', pendingWriteMs: 0, stuckMs: 0 }
  /** The present lag if it has reached the limit; otherwise 0. */
  stallMs = 0
  /** The recent peak of lag as peers get it: in steps, and at most the limit. */
  peakMs = 0
  readonly #dependencies: OwnHealthDependencies
  readonly #lags = { writes: new Lag(), syncs: new Lag(), dispatch: new Lag() }
  readonly #peaks = { disk: new PeakLag(), all: new PeakLag() }
  #slow: { readonly cause: Degradation; readonly thread?: string } | undefined
  #registeredMs = 0
  #unblockedMs = 0
  #lastWrite = { position: 0, atMs: 0 }

  constructor(dependencies: OwnHealthDependencies) {
    this.#dependencies = dependencies
    this.limitMs = lagLimitMs(dependencies.electionTimeoutMs)
  }

  get diskLevel(): DiskLevel {
    return this.isDiskFull ? this.#dependencies.storage.fullLevel : DiskLevel.OK
  }

  /** What Raft knows about this replica. */
  get forRaft(): { cause: Degradation | undefined; lagMs: number; diskLevel: DiskLevel } {
    return { cause: this.#cause(), lagMs: this.stallMs, diskLevel: this.diskLevel }
  }

  get #lacksSpace(): boolean {
    return this.diskLevel === DiskLevel.EXHAUSTED
  }

  advance(elapsedMs: number): void {
    this.nowMs += elapsedMs
  }

  update(): void {
    const { arena, storage, owner } = this.#dependencies
    const { nowMs, limitMs } = this
    const { writes, syncs, dispatch } = this.#lags
    const diskMs = Math.max(
      this.#measure(writes, arena.appended, arena.durable),
      this.#measure(syncs, storage.syncs.requested, storage.syncs.completed),
    )
    const thread = owner?.slowestThread(nowMs) ?? NO_THREAD
    const dispatches = owner !== undefined && owner.hasNoDispatch !== true
    const dispatchMs = dispatches ? this.#measure(dispatch, arena.committed, arena.dispatched) : 0
    if (!owner?.isDispatchBlocked?.()) this.#unblockedMs = nowMs
    const blockedMs = nowMs - this.#unblockedMs
    const lagMs = Math.max(diskMs, thread.lagMs, dispatchMs / DISPATCH_TOLERANCE, blockedMs)
    const diskPeakMs = this.#peaks.disk.update(diskMs, nowMs)
    const peakMs = this.#peaks.all.update(lagMs, nowMs)
    if (lagMs < limitMs) {
      if (peakMs < limitMs * RECOVERED_SHARE) this.#slow = undefined
    } else if (blockedMs >= limitMs) this.#slow = { cause: 'blocked_dispatch' }
    else if (diskPeakMs * SYNCS_PER_STEP >= lagMs) this.#slow = { cause: 'slow_disk' }
    else if (thread.lagMs < limitMs) this.#slow = { cause: 'slow_dispatch' }
    else this.#slow = { cause: 'stuck_thread', thread: thread.name }
    this.stallMs = lagMs < limitMs ? 0 : lagMs
    this.peakMs = peakMs < NOTICEABLE_MS ? 0 : inSteps(Math.min(peakMs, limitMs))
    if (this.peakMs > 0 && !this.#lacksSpace) this.#probeIfIdle(diskMs)
    this.#show(inSteps(diskMs), inSteps(Math.max(diskMs, thread.lagMs)))
  }

  /** Lasts until the replica has recovered. */
  markOutpaced(): void {
    if (!this.view.isOutpaced) this.view = { ...this.view, isOutpaced: true }
  }

  /** Work that waits for space says nothing about speed. */
  #measure(lag: Lag, target: number, reached: number): number {
    return lag.update(target, this.#lacksSpace ? target : reached, this.nowMs)
  }

  #probeIfIdle(diskMs: number): void {
    const { arena, storage } = this.#dependencies
    const { position, atMs } = this.#lastWrite
    if (diskMs === 0 && arena.appended === position) {
      if (this.nowMs - atMs < PROBE_PAUSE_MS) return
      storage.probe()
      storage.flush()
    }
    this.#lastWrite = { position: arena.appended, atMs: this.nowMs }
  }

  #show(pendingWriteMs: number, stuckMs: number): void {
    if (!this.isUnregistered) this.#registeredMs = this.nowMs
    const cause = this.#cause()
    const { view } = this
    if (cause === view.cause && pendingWriteMs === view.pendingWriteMs && stuckMs === view.stuckMs)
      return
    const thread = cause === 'stuck_thread' ? this.#slow?.thread : undefined
    const description = cause ? describeDegradation(this.#dependencies.selfId, cause, thread) : ''
    const isOutpaced = view.isOutpaced === true && this.#slow !== undefined
    this.view = { cause, thread, isOutpaced, description, pendingWriteMs, stuckMs }
  }

  #cause(): Degradation | undefined {
    if (this.#slow !== undefined && !this.#lacksSpace) return this.#slow.cause
    if (this.isDiskFull) return 'disk_full'
    if (this.isRestoring) return 'restoring'
    return this.nowMs - this.#registeredMs >= UNREGISTERED_MS ? 'no_name_server' : undefined
  }
}

function inSteps(lagMs: number): number {
  return lagMs - (lagMs % STEP_MS)
}
