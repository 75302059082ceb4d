/**
 * Loads, saves and serves the snapshot file of a state machine, and trims its log. Invariants: only
 * entries that a durable snapshot covers are trimmed; the saved snapshot is never ahead of the log
 * on this disk; one save or restore runs at a time, and none after `seal`.
 */
import { join } from 'node:path'
import { LedgerError, logEvent, minOf } from '@ringledger/base'
import {
  replaceSnapshot,
  SNAPSHOT_FILE,
  type SnapshotDraft,
  SnapshotFile,
  type SnapshotPoint,
  writeSnapshot,
} from '@ringledger/io'
import type { SnapshotSource } from '../importer/snapshot-exchange.ts'
import type { Ledger, LedgerLog } from '../shared/ledger.ts'
import { type AppliedState, messageOf, type RestoreOptions } from './applied-state.ts'
import { freeBytesOf, lacksSpace, SpaceWait } from './no-space.ts'
import type { MachineProgress } from './progress.ts'
import type { SavedState } from './saved-state.ts'
import { renewStateId } from './state-id.ts'

export interface SnapshotsDependencies {
  readonly ledger: Ledger
  readonly state: Omit<AppliedState<unknown, unknown>, 'apply'>
  readonly progress: MachineProgress
  readonly log: LedgerLog
  /** The replica's directory. */
  readonly directory: string
  readonly segmentBytes: number
  readonly minimumFreeBytes: number
}

export interface Saved extends SnapshotPoint {
  readonly sizeBytes: number
}

/** The log grows by this multiple of a snapshot's size before the next one, to bound their cost. */
const LOG_PER_SNAPSHOT = 4
/** The same on a disk that is filling up. */
const TIGHT_LOG_PER_SNAPSHOT = 1 / 4
const SPACE_CHECKS_PER_SEGMENT = 4
const FULL_DISK_CHECK_MS = 1_000
const FIRST_RETRY_MS = 250
const MAX_RETRY_MS = 300_000
const MAX_RESTORE_RETRY_MS = 30_000
/** A snapshot leaves half of `minimumFreeBytes` to a state on disk, but no more than this. */
const MAX_SPARED_BYTES: number = 128 * 1024 ** 2
const MAX_UNCHECKED_BYTES: number = 4 * 1024 ** 2

export class Snapshots {
  readonly #dependencies: SnapshotsDependencies
  readonly #sealed = new AbortController()
  /** Fires when the replica closes or halts. */
  readonly sealed: AbortSignal = this.#sealed.signal
  readonly #abandoned = new AbortController()
  #saved: Saved | undefined
  /** The last save did not fit. Each attempt fills the disk, so the next needs time or more space. */
  #lack: { readonly freeBytes: number; readonly untilMs: number } | undefined
  /** A new replica saves at once: the file tells a backup that the log alone is not enough. */
  #checkPosition = 0
  #checkTimer: NodeJS.Timeout | undefined
  #demand: PromiseWithResolvers<Saved> | undefined
  #saving: AbortController | undefined
  #work: Promise<unknown> = Promise.resolve()

  constructor(dependencies: SnapshotsDependencies) {
    this.#dependencies = dependencies
  }

  /** Without a usable state, it is rebuilt from the log or from another replica. */
  async load(saved: SavedState): Promise<void> {
    const { snapshot, checkpoint, snapshotProblem, checkpointProblem, stateId } = saved
    const { state, directory, log } = this.#dependencies
    const warn = (line: string): void =>
      logEvent(log, line, 'raft.snapshot_unavailable', { path: directory })
    if (snapshotProblem !== undefined) {
      warn(`the saved snapshot is ignored: ${snapshotProblem}`)
      // The file is evidence, and stays until there is a state to replace it.
      this.#checkPosition = 1
    }
    if (checkpointProblem !== undefined) {
      warn(`the checkpoint is ignored, so a snapshot replaces the state: ${checkpointProblem}`)
      state.isWhole = false
    }
    this.#saved = snapshot && { ...snapshot.point, sizeBytes: snapshot.sizeBytes }
    state.stateId = stateId?.id
    if (state.isOnDisk && stateId === undefined) await this.#nameState(checkpoint !== undefined)
    if (checkpoint !== undefined) state.resume(checkpoint)
    else if (snapshot !== undefined) await this.#alone(() => this.#restoreSaved(snapshot, saved))
    // An interrupted restore may have left data without a checkpoint.
    else if (state.isOnDisk && stateId?.origin === 'restored') state.isWhole = false
  }

  /** Runs until the state machine stops. */
  async keepSaving(): Promise<void> {
    const { state, progress, log, directory } = this.#dependencies
    const isDue = (): boolean =>
      this.#demand !== undefined || state.lastCommand.endPosition >= this.#checkPosition
    for (let retryMs = FIRST_RETRY_MS; ;) {
      await progress.until(() => !this.sealed.aborted && isDue())
      const demand = this.#demand
      this.#demand = undefined
      const saving = new AbortController()
      this.#saving = saving
      try {
        const saved = await this.#maintain(demand !== undefined, saving.signal)
        demand?.resolve(saved)
        if (this.#lack === undefined) retryMs = FIRST_RETRY_MS
      } catch (error) {
        demand?.reject(saving.signal.aborted ? saving.signal.reason : error)
        this.#checkPosition = Number.POSITIVE_INFINITY
        this.#checkIn(retryMs)
        if (saving.signal.aborted || this.sealed.aborted || !this.hasState) continue
        const line = `no snapshot was saved, so the log is not trimmed: ${messageOf(error)}`
        logEvent(log, line, 'raft.snapshot_failed', { path: directory })
        if (lacksSpace(error) && this.#saved !== undefined) {
          const untilMs = performance.now() + retryMs
          this.#lack = { freeBytes: await freeBytesOf(directory), untilMs }
          this.#checkIn(Math.min(retryMs, FULL_DISK_CHECK_MS))
        }
        retryMs = Math.min(4 * retryMs, MAX_RETRY_MS)
      }
    }
  }

  /** After a reset of the log or with a full disk, a snapshot may be due. */
  check(): void {
    this.#checkPosition = 0
    this.#dependencies.progress.notify()
  }

  /** Resolves with a saved snapshot that contains the log up to `minIndex`, which is applied. */
  async saveThrough(minIndex: number): Promise<Saved> {
    this.sealed.throwIfAborted()
    if (this.#saved !== undefined && this.#saved.index >= minIndex) return this.#saved
    if (!this.hasState) throw needsState()
    const { index } = this.#dependencies.state.lastCommand
    if (index < minIndex) throw new Error(`its state ends at index ${index}`)
    this.#demand ??= Promise.withResolvers()
    const { promise } = this.#demand
    this.#dependencies.progress.notify()
    return await promise
  }

  /** A peer that names no index gets the present state. */
  async serve(minIndex: number | undefined): Promise<SnapshotSource> {
    const { state, log, directory } = this.#dependencies
    const saved = await this.saveThrough(minIndex ?? state.lastCommand.index)
    const replace = (error: unknown): never => {
      if (this.#saved === saved) {
        const line = `the saved snapshot is replaced: ${messageOf(error)}`
        logEvent(log, line, 'raft.snapshot_unavailable', { path: directory })
        this.#saved = undefined
        this.check()
      }
      throw error
    }
    try {
      const file = openSnapshot(join(directory, SNAPSHOT_FILE))
      return {
        sizeBytes: file.sizeBytes,
        read: (offset, maxBytes) => file.read(offset, maxBytes).catch(replace),
        close: () => file.close(),
      }
    } catch (error) {
      return replace(error)
    }
  }

  /** Replaces the saved snapshot with what `download` writes, and the state with that. */
  install(download: (draft: SnapshotDraft) => Promise<void>): Promise<Saved> {
    const { progress, directory } = this.#dependencies
    this.#saving?.abort(needsState())
    return this.#alone(async () => {
      const saved = await replaceSnapshot(directory, async (draft) => {
        await download(draft)
        const file = openSnapshot(draft.path)
        await file.verify(() => this.sealed.throwIfAborted()).finally(() => file.close())
        const { index } = file.point
        if (!this.reachesLog(file.point)) throw endsTooEarly(index)
        await progress.until(() => progress.committedIndex >= index, this.sealed)
        return { ...file.point, sizeBytes: file.sizeBytes }
      })
      this.#saved = saved
      const file = openSnapshot(join(directory, SNAPSHOT_FILE))
      await this.#restoreFetched(file).finally(() => file.close())
      this.check()
      return saved
    })
  }

  /** Ends all writing, which must not outlast the ledger's lock of the directory. */
  async seal(reason: Error): Promise<void> {
    this.#sealed.abort(reason)
    this.#saving?.abort(reason)
    this.#demand?.reject(reason)
    clearTimeout(this.#checkTimer)
    await this.#work
  }

  /** After `seal`: stops waiting for the application's stream. */
  abandon(): void {
    this.#abandoned.abort(this.sealed.reason)
  }

  /** Whether the state can continue with this replica's log. */
  get hasState(): boolean {
    const { state } = this.#dependencies
    return state.isWhole && this.reachesLog(state)
  }

  reachesLog({ index }: { readonly index: number }): boolean {
    return index + 1 >= this.#dependencies.ledger.status().first.index
  }

  /** A replica must start on a full disk too. Its checkpoints then have no id until the next start. */
  async #nameState(hasCheckpoint: boolean): Promise<void> {
    const { state, directory } = this.#dependencies
    try {
      const origin = hasCheckpoint ? 'adopted' : 'new'
      state.stateId = await this.#alone(() => renewStateId(directory, origin))
    } catch (error) {
      if (!lacksSpace(error)) throw error
    }
  }

  async #restore(file: SnapshotFile, confirm: RestoreOptions['confirm']): Promise<void> {
    const { state, directory } = this.#dependencies
    state.isWhole = false
    if (state.isOnDisk) state.stateId = await renewStateId(directory, 'restored')
    await state.restore(file, { signal: this.sealed, abandoned: this.#abandoned.signal, confirm })
  }

  async #restoreSaved(file: SnapshotFile, { requireInLog }: SavedState): Promise<void> {
    const { log, directory } = this.#dependencies
    let mismatch: unknown
    const confirm = (point: SnapshotPoint): void => {
      try {
        requireInLog(point)
      } catch (error) {
        mismatch = error
        throw error
      }
    }
    await this.#restore(file, confirm).catch((error) => {
      if (error !== mismatch) throw error
      const line = `the saved snapshot is ignored: its state does not end at its index, and ${messageOf(error)}`
      logEvent(log, line, 'raft.snapshot_unavailable', { path: directory })
      this.#saved = undefined
    })
  }

  async #restoreFetched(file: SnapshotFile): Promise<void> {
    const { progress } = this.#dependencies
    const confirm = ({ index }: SnapshotPoint): Promise<void> => {
      if (!this.reachesLog({ index })) throw endsTooEarly(index)
      return progress.until(() => progress.committedIndex >= index, this.sealed)
    }
    const wait = new SpaceWait(this.#dependencies, MAX_RESTORE_RETRY_MS)
    for (;;) {
      try {
        await this.#restore(file, confirm)
        return wait.end()
      } catch (error) {
        if (!lacksSpace(error)) throw error
        await wait.after(error as Error, this.sealed)
      }
    }
  }

  #alone<Value>(work: () => Promise<Value>): Promise<Value> {
    const done = this.#work.then(() => {
      this.sealed.throwIfAborted()
      return work()
    })
    this.#work = done.catch(() => {})
    return done
  }

  #checkIn(delayMs: number): void {
    clearTimeout(this.#checkTimer)
    this.#checkTimer = setTimeout(() => this.check(), delayMs).unref()
  }

  async #maintain(isDemanded: boolean, signal: AbortSignal): Promise<Saved> {
    const { ledger, state, segmentBytes } = this.#dependencies
    if (!this.hasState) throw needsState()
    this.#checkPosition = state.lastCommand.endPosition + segmentBytes / SPACE_CHECKS_PER_SEGMENT
    const previousIndex = this.#saved?.index ?? -1
    let isTight = await this.#isDiskTight()
    if (isTight) {
      await this.#trim(previousIndex)
      isTight = await this.#isDiskTight()
    }
    const isFull = ledger.status().disk === 'full'
    if (isFull) this.#checkIn(FULL_DISK_CHECK_MS)
    const logPerSnapshot = isTight ? TIGHT_LOG_PER_SNAPSHOT : LOG_PER_SNAPSHOT
    const before = this.#saved
    if (before && !this.#isDue(before, isDemanded, isFull ? 0 : logPerSnapshot)) return before
    if (before && !isDemanded && (await this.#awaitsSpace())) {
      this.#checkIn(FULL_DISK_CHECK_MS)
      return before
    }
    const saved = await this.#alone(() => this.#save(signal))
    this.#lack = undefined
    // The entries since the previous snapshot stay, so that a short lag needs no transfer.
    await this.#trim(isTight ? saved.index : Math.min(previousIndex, saved.index))
    return saved
  }

  #isDue(saved: Saved, isDemanded: boolean, logPerSnapshot: number): boolean {
    const { state, segmentBytes } = this.#dependencies
    const { index, endPosition } = state.lastCommand
    if (index <= saved.index) return false
    if (isDemanded || !this.reachesLog(saved)) return true
    // On a full disk, every segment that can be deleted counts.
    const startPosition =
      saved.endPosition - (logPerSnapshot ? 0 : saved.endPosition % segmentBytes)
    return endPosition - startPosition >= Math.max(segmentBytes, logPerSnapshot * saved.sizeBytes)
  }

  /** Whether the next snapshot would soon not fit. It may have grown by as much as the log. */
  async #isDiskTight(): Promise<boolean> {
    const { ledger, state, directory, segmentBytes, minimumFreeBytes } = this.#dependencies
    if (ledger.status().disk === 'full') return true
    const { sizeBytes = 0, endPosition = 0 } = this.#saved ?? {}
    const neededBytes = sizeBytes + state.lastCommand.endPosition - endPosition + 2 * segmentBytes
    return (await freeBytesOf(directory)) < minimumFreeBytes + neededBytes
  }

  async #awaitsSpace(): Promise<boolean> {
    const { directory, segmentBytes } = this.#dependencies
    const lack = this.#lack
    if (lack === undefined || performance.now() >= lack.untilMs) return false
    return (await freeBytesOf(directory)) < lack.freeBytes + segmentBytes
  }

  /**
   * Unlike the log, a database cannot wait for space. It also needs a second copy of what is
   * written while it holds a view, such as SQLite's WAL.
   */
  #sparingState(draft: SnapshotDraft): SnapshotDraft {
    const { state, directory, minimumFreeBytes } = this.#dependencies
    if (!state.isOnDisk) return draft
    const reserveBytes = Math.min(minimumFreeBytes / 2, MAX_SPARED_BYTES)
    const startPosition = state.lastCommand.endPosition
    let checkOffset = 0
    const write = async (bytes: Uint8Array, offset: number): Promise<void> => {
      if (offset >= checkOffset) {
        checkOffset = offset + Math.min(reserveBytes / 8, MAX_UNCHECKED_BYTES)
        const sparedBytes = Math.ceil(reserveBytes + state.lastCommand.endPosition - startPosition)
        if ((await freeBytesOf(directory)) < sparedBytes) {
          const text = `the disk of ${directory} is full: its last ${sparedBytes} bytes are left to the state`
          throw new LedgerError('DISK_FULL', text)
        }
      }
      await draft.write(bytes, offset)
    }
    return { ...draft, write }
  }

  async #save(signal: AbortSignal): Promise<Saved> {
    const { state, progress, directory } = this.#dependencies
    this.#saved = await replaceSnapshot(directory, async (draft) => {
      signal.throwIfAborted()
      const { head, chunks } = state.capture(this.#abandoned.signal)
      const { index, term, endPosition } = head
      const sizeBytes = await writeSnapshot(this.#sparingState(draft), head, chunks, signal)
      await progress.until(() => progress.committedIndex >= index, signal)
      return { index, term, endPosition, sizeBytes }
    })
    return this.#saved
  }

  /** A witness has no snapshot: its entries are the second copy until the others have them. */
  async #trim(throughIndex: number): Promise<void> {
    const { ledger } = this.#dependencies
    const { committed, peers } = ledger.status()
    const members = ledger.members()
    const voters = members.filter(({ votes, witness }) => votes && !witness).map(({ id }) => id)
    const awaited = members.some(({ witness }) => witness) ? voters : []
    const matched = peers.filter(({ id }) => awaited.includes(id)).map((peer) => peer.matchIndex)
    await ledger.trimPrefix(Math.min(throughIndex, committed.index, minOf(matched)))
  }
}

function openSnapshot(path: string): SnapshotFile {
  const file = SnapshotFile.open(path)
  if (file === undefined) throw new LedgerError('CORRUPT', `${path} is missing`)
  return file
}

function endsTooEarly(index: number): Error {
  return new Error(`its state ends at index ${index}, before this log begins`)
}

function needsState(): LedgerError {
  return new LedgerError('BUSY', "this replica needs another replica's snapshot itself")
}
