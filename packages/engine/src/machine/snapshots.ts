/**
 * Loads, saves, serves and fetches the snapshots of a state machine, and trims its log. Invariants:
 * only entries that a durable snapshot covers are trimmed; the saved snapshot is never ahead of the
 * log on this disk.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { LedgerError, logEvent } from '@ringledger/base'
import { logContains } from '@ringledger/base/internal'
import {
  decodeSnapshot,
  type MachineSnapshot,
  readSnapshot,
  SNAPSHOT_FILE,
  writeSnapshot,
} from '@ringledger/io/internal'
import type { LogTail } from '@ringledger/protocol'
import type { Ledger, LedgerLog } from '../shared/ledger.ts'
import { type AppliedState, messageOf } from './applied-state.ts'
import type { Progress } from './progress.ts'

export interface SnapshotsDependencies {
  readonly ledger: Ledger
  readonly state: Omit<AppliedState<unknown, unknown>, 'apply'>
  readonly progress: Progress
  readonly log: LedgerLog
  /** The replica's directory. */
  readonly directory: string
  readonly segmentBytes: number
}

/** The log grows by this multiple of a snapshot's size before the next one, to bound their cost. */
const LOG_PER_SNAPSHOT = 4
const FIRST_RETRY_MS = 250
const MAX_FETCH_RETRY_MS = 10_000
const MAX_SAVE_RETRY_MS = 300_000
const FIRST_FETCH_LIMIT_MS = 2_000
const MAX_FETCH_LIMIT_MS = 600_000
/** A peer repeats its request while a slow `snapshot` runs. The repeats get the same bytes. */
const SERVED_FOR_MS = 5_000

export interface SavedSnapshot {
  readonly snapshot?: MachineSnapshot
  /** Why the file is not usable. */
  readonly problem?: string
}

/** Call it before the replica joins its Raft group, which could truncate the log. */
export function findSaved(directory: string, tail: LogTail, segmentBytes: number): SavedSnapshot {
  try {
    const snapshot = readSnapshot(directory)
    if (snapshot === undefined) return {}
    const { index, term, endPosition: position } = snapshot
    const isOfLog =
      index <= tail.lastIndex &&
      logContains({ position, term }, tail.endPosition, { spans: tail.spans, segmentBytes }) &&
      !precedesWithMore(snapshot, { index: tail.firstIndex, position: tail.firstPosition })
    return isOfLog ? { snapshot } : { problem: `the log does not have its last entry, ${index}` }
  } catch (error) {
    return { problem: messageOf(error) }
  }
}

/** A state that ends before the first entry, but includes its index, has another log's entries. */
export function precedesWithMore(
  state: Pick<MachineSnapshot, 'index' | 'endPosition'>,
  first: { readonly index: number; readonly position: number },
): boolean {
  return state.endPosition <= first.position && state.index >= first.index
}

export class Snapshots {
  readonly #dependencies: SnapshotsDependencies
  #savedIndex = -1
  /** A new replica saves at once: the file tells a backup that the log alone is not enough. */
  #duePosition = 0
  #resets = 0
  #served: MachineSnapshot | undefined
  #writing: Promise<void> | undefined
  #isSealed = false

  constructor(dependencies: SnapshotsDependencies) {
    this.#dependencies = dependencies
  }

  /** Without a usable file, the state is rebuilt from the log or from another replica. */
  load({ snapshot, problem }: SavedSnapshot): void {
    const { state, directory, log } = this.#dependencies
    if (problem !== undefined) {
      const line = `the saved snapshot is ignored: ${problem}`
      logEvent(log, line, 'raft.snapshot_unavailable', { path: directory })
      // The file is evidence, and stays until there is a state to replace it.
      this.#duePosition = 1
    }
    if (snapshot === undefined) return
    state.restore(snapshot)
    this.#onSaved(snapshot)
  }

  /** Runs until the state machine stops. */
  async keepSaving(): Promise<void> {
    const { state, progress, log, directory } = this.#dependencies
    for (let retryMs = FIRST_RETRY_MS; ; ) {
      await progress.until(() => !this.#isSealed && state.endPosition >= this.#duePosition)
      try {
        await this.#save()
        retryMs = FIRST_RETRY_MS
      } catch (error) {
        if (this.#isSealed) return
        const line = `no snapshot was saved, so the log is not trimmed: ${messageOf(error)}`
        logEvent(log, line, 'raft.snapshot_failed', { path: directory })
        await pause(retryMs, undefined, { signal: progress.stopped })
        retryMs = Math.min(4 * retryMs, MAX_SAVE_RETRY_MS)
      }
    }
  }

  /** After a reset of the log, the saved snapshot may end before it. */
  saveAgain(): void {
    const { state, progress } = this.#dependencies
    if (!this.reachesLog(state)) return
    this.#resets += 1
    this.#duePosition = 0
    progress.notify()
  }

  /** Ends all writing, which must not outlast the ledger's lock of the directory. */
  async seal(): Promise<void> {
    this.#isSealed = true
    await this.#writing?.catch(() => {})
  }

  /** Takes a new snapshot, because the saved one may end before the peer's log begins. */
  serve(): Uint8Array {
    const { state, progress } = this.#dependencies
    progress.stopped.throwIfAborted()
    if (!this.reachesLog(state)) throw new Error('it needs a snapshot itself')
    if (this.#served === undefined || !this.reachesLog(this.#served)) {
      this.#served = state.capture()
      setTimeout(() => {
        this.#served = undefined
      }, SERVED_FOR_MS).unref()
    }
    return this.#served.bytes
  }

  reachesLog({ index }: { readonly index: number }): boolean {
    return index + 1 >= this.#dependencies.ledger.status().first.index
  }

  /** The other replicas with a state, the leader first. */
  sources(): string[] {
    const { ledger } = this.#dependencies
    const { selfId, leaderId } = ledger.status()
    const ids = ledger.members().flatMap(({ id, witness }) => (witness ? [] : [id]))
    return [...new Set([leaderId ?? selfId, ...ids])].filter((id) => id !== selfId)
  }

  /** Replaces the state with another replica's. @throws LedgerError CORRUPT if there is none */
  async fetch(): Promise<void> {
    const { ledger, progress, log, directory } = this.#dependencies
    for (let round = 0; ; round++) {
      const sources = this.sources()
      if (sources.length === 0 && ledger.status().role === 'leader') {
        const found = `the log is trimmed, and ${directory} has no ${SNAPSHOT_FILE} that reaches it`
        throw new LedgerError('CORRUPT', `${found}; restore a backup`)
      }
      const limitMs = Math.min(FIRST_FETCH_LIMIT_MS * 2 ** round, MAX_FETCH_LIMIT_MS)
      for (const from of sources) {
        const snapshot = await this.#fetchFrom(from, limitMs).catch((error: unknown) => {
          if (this.#isSealed) throw error
          const line = `no snapshot from ${from}, so reads here wait: ${messageOf(error)}`
          logEvent(log, line, 'raft.snapshot_unavailable', { replica: from })
        })
        progress.stopped.throwIfAborted()
        if (snapshot !== undefined) return this.#install(snapshot, from)
      }
      const retryMs = Math.min(FIRST_RETRY_MS * 2 ** round, MAX_FETCH_RETRY_MS)
      await pause(retryMs, undefined, { signal: progress.stopped })
    }
  }

  #install(snapshot: MachineSnapshot, from: string): void {
    const { state, log } = this.#dependencies
    state.restore(snapshot)
    this.saveAgain()
    log('info', `restored the snapshot of ${from} at index ${snapshot.index}`)
  }

  /** The leader is known to be alive, so its transfer may take any time. */
  async #fetchFrom(from: string, limitMs: number): Promise<MachineSnapshot> {
    const { ledger } = this.#dependencies
    const late = new AbortController()
    const timer = setInterval(() => ledger.status().leaderId === from || late.abort(), limitMs)
    try {
      const bytes = await ledger.fetchSnapshot({ from, signal: late.signal })
      const snapshot = decodeSnapshot(bytes, 'its response')
      if (this.reachesLog(snapshot)) return snapshot
      throw new Error(`its state ends at index ${snapshot.index}, before this log begins`)
    } catch (error) {
      throw late.signal.aborted ? new Error(`it did not arrive in ${limitMs} ms`) : error
    } finally {
      clearInterval(timer)
    }
  }

  async #save(): Promise<void> {
    const { ledger, state, progress, directory } = this.#dependencies
    progress.stopped.throwIfAborted()
    const resets = this.#resets
    const snapshot = state.capture()
    await progress.until(() => progress.committedIndex >= snapshot.index)
    if (this.#isSealed) return
    this.#writing = writeSnapshot(directory, snapshot)
    await this.#writing
    // A state that was fetched meanwhile is still due.
    if (resets !== this.#resets) return
    // The entries since the previous snapshot stay, so that a short lag needs no transfer.
    const throughIndex = Math.min(this.#savedIndex, this.#replicatedIndex())
    this.#onSaved(snapshot)
    await ledger.trimPrefix(throughIndex)
  }

  /** A witness has no snapshot: its entries are the second copy until the others have them. */
  #replicatedIndex(): number {
    const { ledger } = this.#dependencies
    const { committed, peers } = ledger.status()
    const members = ledger.members()
    if (!members.some(({ witness }) => witness)) return committed.index
    const voters = members.filter(({ votes, witness }) => votes && !witness).map(({ id }) => id)
    const matched = peers.filter(({ id }) => voters.includes(id)).map((peer) => peer.matchIndex)
    return Math.min(committed.index, ...matched)
  }

  #onSaved({ index, endPosition, bytes }: MachineSnapshot): void {
    const { segmentBytes } = this.#dependencies
    this.#savedIndex = index
    this.#duePosition = endPosition + Math.max(segmentBytes, LOG_PER_SNAPSHOT * bytes.length)
  }
}
