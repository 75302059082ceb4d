/**
 * The one loop that applies all commands, and tells Raft while this replica is too far behind to
 * lead. Invariants: it keeps the event loop for one time slice and one entry at most; a state on
 * disk has its checkpoint before any other code runs.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { awaitDescriptor, LedgerError } from '@ringledger/base'
import type { LedgerEntry } from '../shared/ledger.ts'
import type { AppliedState } from './applied-state.ts'
import { lacksSpace, SpaceWait } from './no-space.ts'
import type { OwnAppends } from './own-appends.ts'
import type { MachineProgress } from './progress.ts'
import { type FetchDependencies, fetchState, sourcesOf } from './snapshot-fetch.ts'
import { TimeSlice } from './time-slice.ts'

export interface ApplyLoopDependencies<Command, Result> extends FetchDependencies {
  readonly state: AppliedState<Command, Result>
  readonly own: OwnAppends<Result>
  readonly progress: MachineProgress
}

/** The ledger has no event for a repaired entry. */
const REPAIR_WAIT_MS = 250
/** A follower whose backlog takes longer counts as restoring. */
const BACKLOG_MS = 500
const MAX_SPACE_WAIT_MS = 1_000
/** Entries are read in groups, which share a checkpoint. */
const GROUP_BYTES: number = 256 * 1024
const GROUP_ENTRIES = 1_024

export class ApplyLoop<Command, Result> {
  isFetching = false
  readonly #dependencies: ApplyLoopDependencies<Command, Result>
  readonly #slice = new TimeSlice()
  readonly #spaceWait: SpaceWait
  #isRestoring = true
  /** The state counts as restoring until it has reached this index. */
  #readyIndex = -1

  constructor(dependencies: ApplyLoopDependencies<Command, Result>) {
    this.#dependencies = dependencies
    this.#spaceWait = new SpaceWait(dependencies, MAX_SPACE_WAIT_MS)
  }

  /** A replica that is joining has no state until it has that of its Raft group. */
  async awaitGroup(): Promise<void> {
    const { ledger, progress } = this.#dependencies
    this.#readyIndex = Number.POSITIVE_INFINITY
    this.#readyIndex = (await ledger.catchUp()).index
    progress.notify()
  }

  /** The consensus thread has marked this replica as restoring. */
  onLogReset(): void {
    this.#isRestoring = true
    this.#dependencies.progress.notify()
  }

  /** Runs until the state machine stops. */
  async run(): Promise<void> {
    const { state, progress } = this.#dependencies
    if (!state.isWhole) await this.#fetch()
    for (;;) {
      try {
        await this.#applyAll()
      } catch (error) {
        progress.stopped.throwIfAborted()
        if (!lacksSpace(error)) throw error
        // The state is back at its checkpoint.
        this.#report(true)
        await this.#spaceWait.after(error as Error, progress.stopped)
      }
    }
  }

  async #applyAll(): Promise<never> {
    const { state, own, progress } = this.#dependencies
    const isBehind = (): boolean => state.index < own.readableIndex
    const hasWork = (): boolean => own.isAcknowledged || isBehind() || this.#mayBeReady
    for (;;) {
      if (!hasWork()) {
        await progress.until(hasWork)
        this.#slice.restart()
      }
      progress.stopped.throwIfAborted()
      if (isBehind()) await this.#applyLog(own.readableIndex)
      else {
        while (own.isAcknowledged && !isBehind()) {
          own.applyOldest(state)
          if (this.#slice.isOver) break
        }
        const isTurnDue = this.#endGroup()
        this.#reportIfReady()
        if (isTurnDue) await this.#slice.next()
      }
    }
  }

  get #mayBeReady(): boolean {
    return this.#isRestoring && this.#dependencies.state.index >= this.#readyIndex
  }

  #reportIfReady(): void {
    if (!this.#mayBeReady) return
    this.#report(false)
    this.#spaceWait.end()
  }

  #report(isRestoring: boolean): void {
    const { link, state } = this.#dependencies
    this.#isRestoring = isRestoring
    link.report(isRestoring, state.index)
  }

  /** True if the event loop is due a turn. */
  #endGroup(): boolean {
    this.#dependencies.state.checkpoint()
    this.#dependencies.progress.notify()
    return this.#slice.isOver
  }

  async #applyLog(untilIndex: number): Promise<void> {
    const { ledger, state, progress } = this.#dependencies
    const signal = progress.stopped
    const lateMs = performance.now() + BACKLOG_MS
    let group: LedgerEntry[] = []
    let groupBytes = 0
    try {
      // With `follow`, the read reaches its end even if a repair shortens the log meanwhile.
      const options = { untilIndex, follow: true, signal }
      for await (const entry of ledger.read({ index: state.index + 1 }, options)) {
        groupBytes += entry.body.length
        if (group.push(entry) < GROUP_ENTRIES && groupBytes < GROUP_BYTES) continue
        await this.#applyGroup(group, entry.index, lateMs)
        group = []
        groupBytes = 0
      }
      await this.#applyGroup(group, untilIndex, lateMs)
      if (this.#isRestoring && performance.now() < lateMs) this.#reportIfReady()
    } catch (error) {
      signal.throwIfAborted()
      if (lacksSpace(error)) throw error
      const isCorrupt = error instanceof LedgerError && error.code === 'CORRUPT'
      if (!this.#dependencies.snapshots.hasState) await this.#fetch()
      else if (isCorrupt && sourcesOf(ledger).length > 0) {
        await pause(REPAIR_WAIT_MS, undefined, { signal })
      } else await awaitDescriptor(error)
    }
  }

  async #applyGroup(group: LedgerEntry[], untilIndex: number, lateMs: number): Promise<void> {
    const { ledger, state, progress } = this.#dependencies
    for (const entry of group) {
      progress.stopped.throwIfAborted()
      state.apply(entry, entry.body)
      if (!this.#slice.isOver) continue
      this.#endGroup()
      await this.#slice.next()
      const isLate = !this.#isRestoring && performance.now() > lateMs
      // A leader under load would hand over to a follower that is no faster.
      if (isLate && ledger.status().role !== 'leader') this.#report(true)
    }
    state.index = untilIndex
    this.#endGroup()
  }

  async #fetch(): Promise<void> {
    this.#report(true)
    this.isFetching = true
    this.#dependencies.progress.notify()
    await fetchState(this.#dependencies)
    this.isFetching = false
    this.#dependencies.progress.notify()
  }
}
