/**
 * Verifies every byte of a stopped store, and distinguishes corruption from torn writes. An
 * unreadable entry is corrupt if the recovery checkpoint or an index unit proves that it was
 * durable. Anything after the last such entry was never acknowledged, and the next start truncates
 * it.
 */
import { UNKNOWN_LOSS } from '@ringledger/base'
import { EntryWalk, type WalkedBreak, type WalkedEntry } from './entry-walk.ts'
import type { IntactRun } from './intact-run.ts'
import { SegmentReader } from './segment-reader.ts'
import {
  type HardStateRecord,
  type MarkRecord,
  readHardState,
  readIdentitySlots,
  readLost,
  readMark,
} from './slot-reader.ts'
import type { StoreDirectory } from './store-directory.ts'
import { UnitReader } from './unit-reader.ts'

/** One corrupt part of the store. */
export interface StoreDamage {
  readonly kind:
    | 'entry'
    | 'missing'
    | 'index'
    | 'term and vote'
    | 'mark'
    | 'lost'
    | 'identity'
    | 'segment'
  /** Relative to the replica's directory. */
  readonly file: string
  /** The position in the log; -1 when it does not apply. */
  readonly position: number
  /** The first entry affected; -1 when it does not apply. */
  readonly index: number
  /** The last entry affected. */
  readonly lastIndex: number
  readonly reason: string
}

export interface StoreReport {
  readonly directory: string
  readonly segments: number
  readonly entries: number
  /** The first intact entry; -1 when there is none. */
  readonly firstIndex: number
  readonly lastIndex: number
  readonly lastTerm: number
  readonly endPosition: number
  readonly bodyBytes: number
  /** No-op entries with which leaders opened their terms. */
  readonly barriers: number
  /** Entries written by Apache DLedger, which have no checksums. */
  readonly unsealed: number
  readonly term: number | undefined
  readonly votedFor: string | undefined
  readonly closedInOrder: boolean
  readonly damage: readonly StoreDamage[]
  /** Findings that are not corruption. */
  readonly notes: readonly string[]
}

export interface VerifyOptions {
  /** Called from time to time with how much of the data was read. */
  readonly onProgress?: (doneBytes: number, totalBytes: number) => void
  /** The maximum number of findings to list. Further ones are counted in a note. */
  readonly maxDamage?: number
}

const DEFAULT_MAX_CORRUPTION = 1_000

/** Checks a store that no process has open. @throws an error of the file system */
export function verifyStore(store: StoreDirectory, options: VerifyOptions = {}): StoreReport {
  return verifyAround([], store, options)
}

/** The same report, without reading `runs` again. */
export function verifyAround(
  runs: readonly IntactRun[],
  store: StoreDirectory,
  options: VerifyOptions,
): StoreReport {
  return new Verification(store, options).run(runs)
}

class Verification {
  readonly #store: StoreDirectory
  readonly #options: VerifyOptions
  readonly #hardState: HardStateRecord
  readonly #mark: MarkRecord
  readonly #data: SegmentReader
  readonly #units: UnitReader
  readonly #corruption: StoreDamage[] = []
  readonly #notes: string[] = []
  #more = 0
  #breaks: WalkedBreak[] = []
  #entries = 0
  #bodyBytes = 0
  #barriers = 0
  #unsealed = 0
  #first: WalkedEntry | undefined
  #lastTerm = -1
  /**
   * First and last index of neighbouring entries whose index units are wrong: they are reported as
   * one finding.
   */
  #wrongUnits: [number, number] | undefined

  constructor(store: StoreDirectory, options: VerifyOptions) {
    this.#store = store
    this.#options = options
    this.#hardState = readHardState(store.hardStatePath)
    this.#mark = readMark(store.markPath)
    this.#data = new SegmentReader(store.dataDirectory, this.#mark.segmentBytes)
    this.#units = new UnitReader(new SegmentReader(store.indexDirectory))
  }

  run(runs: readonly IntactRun[]): StoreReport {
    try {
      this.#checkSlots()
      this.#checkFiles()
      const end = this.#walk(runs)
      this.#judgeBreaks()
      this.#checkEnd(end)
      return this.#report(end)
    } finally {
      this.#data.close()
      this.#units.close()
    }
  }

  #walk(runs: readonly IntactRun[]): { position: number; index: number } {
    const { onProgress } = this.#options
    const { firstPosition, endPosition } = this.#data
    const byStart = new Map(runs.map((run) => [run.afterPosition, run]))
    let aheadBytes = runs.reduce((sum, run) => sum + run.sizeBytes, 0)
    const walk = new EntryWalk(this.#data, {
      entry: (entry) => {
        this.#onEntry(entry)
        return true
      },
      skip: ({ position }) => {
        const run = byStart.get(position)
        if (run === undefined) return undefined
        aheadBytes -= run.sizeBytes
        this.#onRun(run)
        return run.end
      },
      broken: (found) => this.#breaks.push(found),
      progress: (at) => onProgress?.(at - firstPosition + aheadBytes, endPosition - firstPosition),
    })
    const end = walk.run()
    this.#endWrongUnits()
    return end
  }

  #onEntry(entry: WalkedEntry): void {
    this.#first ??= { ...entry, body: entry.body.subarray(0, 0) }
    this.#entries++
    this.#bodyBytes += entry.body.length
    if (entry.isBarrier) this.#barriers++
    if (entry.isUnsealed) this.#unsealed++
    this.#lastTerm = entry.term
    const durableIndex = Math.max(this.#mark.index, this.#units.lastIndex)
    const state = this.#units.stateOf(entry)
    if (state === 'ok' || (state === 'absent' && entry.index > durableIndex)) {
      this.#endWrongUnits()
      return
    }
    if (this.#wrongUnits === undefined) this.#wrongUnits = [entry.index, entry.index]
    else this.#wrongUnits[1] = entry.index
  }

  #onRun(run: IntactRun): void {
    this.#entries += run.entries
    this.#bodyBytes += run.bodyBytes
    this.#barriers += run.barriers
    this.#unsealed += run.unsealed
    this.#lastTerm = run.end.term
    this.#endWrongUnits()
  }

  #endWrongUnits(): void {
    if (this.#wrongUnits === undefined) return
    const [index, lastIndex] = this.#wrongUnits
    this.#wrongUnits = undefined
    const reason =
      'the index does not match the entries (delete index/: the next start rebuilds it)'
    this.#add({
      kind: 'index',
      file: this.#units.nameAt(index),
      position: -1,
      index,
      lastIndex,
      reason,
    })
  }

  /** A break is corruption if the mark or an index unit proves that the entry was on disk. */
  #judgeBreaks(): void {
    const { position: markPosition } = this.#mark
    const lastUnit = this.#units.lastIndex
    for (const { position, index, reason, resumed } of this.#breaks) {
      const wasDurable = position < markPosition || (index >= 0 && index <= lastUnit)
      const file = this.#data.nameAt(position)
      if (!wasDurable && this.#mark.exists) {
        const what = `${file}: after entry ${index - 1} there are bytes that were never acknowledged`
        this.#notes.push(`${what} (${reason}); the next start removes them`)
        continue
      }
      const lastIndex = resumed === undefined ? Math.max(index, lastUnit) : resumed.index - 1
      const kind = reason.includes('missing') ? 'missing' : 'entry'
      this.#add({ kind, file, position, index, lastIndex: Math.max(index, lastIndex), reason })
    }
  }

  /** Finds a log that ends too early without a corrupt byte. */
  #checkEnd(end: { position: number; index: number }): void {
    const { position, index } = this.#mark
    const lastUnit = this.#units.lastIndex
    const isShort = end.position < position || end.index < lastUnit
    if (!isShort || this.#breaks.some((found) => found.resumed === undefined)) return
    const from = end.index + 1
    const reason = `the log ends at position ${end.position}, but more of it was on disk before`
    const lastIndex = Math.max(index, lastUnit, from)
    const file = this.#data.nameAt(Math.max(0, end.position))
    this.#add({ kind: 'missing', file, position: end.position, index: from, lastIndex, reason })
  }

  #checkSlots(): void {
    const nowhere = { position: -1, index: -1, lastIndex: -1 }
    const { hardStatePath, markPath, lostPath, identityPath } = this.#store
    const lost = readLost(lostPath)
    for (const [kind, path, record] of [
      ['term and vote', hardStatePath, this.#hardState],
      ['mark', markPath, this.#mark],
      ['lost', lostPath, lost],
      ['identity', identityPath, readIdentitySlots(identityPath)],
    ] as const) {
      const file = path.slice(this.#store.directory.length + 1)
      if (!record.exists) {
        // Stores of Apache's DLedger and of 0.1.0 lack these.
        if (kind === 'lost' || kind === 'identity') continue
        this.#notes.push(
          `${file} is missing: Apache DLedger wrote this store, or the file was lost`,
        )
      } else if (record.payload === undefined) {
        const reason = 'neither of its two copies passes its checksum'
        this.#add({ kind, file, ...nowhere, reason })
      } else if (record.badSlots.length > 0) {
        const reason = `copy ${record.badSlots[0]} fails its checksum; the other copy is intact`
        this.#add({ kind, file, ...nowhere, reason })
      }
    }
    if (lost.untilPosition === undefined) return
    if (lost.untilPosition === UNKNOWN_LOSS) {
      this.#notes.push(
        'this store was created empty; the replica does not vote until a leader has admitted it',
      )
      return
    }
    const what = `this log was reset and lacks entries that it had before, up to position ${lost.untilPosition}`
    this.#notes.push(`${what}; the replica does not vote until it has caught up`)
  }

  #checkFiles(): void {
    const nowhere = { index: -1, lastIndex: -1 }
    for (const { base, sizeBytes } of this.#data.oddSizes) {
      const reason = `the file has ${sizeBytes} bytes instead of ${this.#data.segmentBytes}`
      this.#add({
        kind: 'segment',
        file: this.#data.nameAt(base),
        position: base,
        ...nowhere,
        reason,
      })
    }
    for (const { from, to } of this.#data.gaps) {
      const reason = `the file is missing; the next one starts at position ${to}`
      this.#add({
        kind: 'segment',
        file: this.#data.nameAt(from),
        position: from,
        ...nowhere,
        reason,
      })
    }
    for (const name of this.#data.foreignNames) {
      this.#notes.push(
        `data/${name} is not a segment; Apache DLedger cannot start while it is there`,
      )
    }
  }

  #add(corruption: StoreDamage): void {
    if (this.#corruption.length < (this.#options.maxDamage ?? DEFAULT_MAX_CORRUPTION)) {
      this.#corruption.push(corruption)
    } else {
      this.#more++
    }
  }

  #report(end: { position: number; index: number }): StoreReport {
    if (this.#more > 0) this.#notes.push(`${this.#more} more corrupt ranges are not listed`)
    return {
      directory: this.#store.directory,
      segments: this.#data.files.length,
      entries: this.#entries,
      firstIndex: this.#first?.index ?? -1,
      lastIndex: end.index,
      lastTerm: this.#lastTerm,
      endPosition: end.position,
      bodyBytes: this.#bodyBytes,
      barriers: this.#barriers,
      unsealed: this.#unsealed,
      term: this.#hardState.term,
      votedFor: this.#hardState.votedFor,
      closedInOrder: this.#mark.state === 'clean',
      damage: this.#corruption,
      notes: this.#notes,
    }
  }
}
