/**
 * Opens and recovers a store. Invariant: recovery deletes only a tail of the log that was never
 * known to be durable. An entry was durable if the resume mark covers it, or if it or a later entry
 * has an index unit, because units are written after the sync. If such an entry is now unreadable,
 * it is kept as a hole for later repair. If its bounds are uncertain, the replica does not start
 * (CORRUPT).
 *
 * Retained data is synced before it is reported, because a killed process may have left it only in
 * the page cache. Truncated data is durably zeroed, so that it never reappears.
 */
import { LedgerError, pushAll, type ReplicaIdentity } from '@ringledger/base'
import {
  type ChainEnd,
  EntryScan,
  endBeforeFirst,
  INDEX_UNIT_BYTES,
  type TermSpan,
  UNKNOWN_CHAIN,
} from '@ringledger/protocol'
import type { Disk, StoreLock } from '../disk/disk.ts'
import { NodeDisk } from '../disk/disk-node.ts'
import { findHole } from '../entries/holes.ts'
import { findSpans } from '../entries/term-spans.ts'
import { readAnchor } from '../files/anchor-file.ts'
import { Ballast } from '../files/ballast.ts'
import { type StoreConfig, type StoreLayout, storeLayout } from '../files/config.ts'
import { HardStateFile } from '../files/hard-state.ts'
import { IdentityFile } from '../files/identity-file.ts'
import { IndexTable, IndexWriter } from '../files/index-table.ts'
import { LostFile } from '../files/lost-file.ts'
import { readPropertyFile, wholeNumber } from '../files/property-file.ts'
import { type Damage, type Hole, type Recovered, rejectCorruption } from '../files/recovered.ts'
import { MarkFile, MarkState, type ResumeMark } from '../files/resume-mark.ts'
import { SegmentFiles } from '../files/segment-files.ts'
import { rejectLost, SlotFileState } from '../files/slot-file.ts'
import { UnsyncedMarkers } from '../files/unsynced-markers.ts'
import { PaddingRepair } from '../repair/padding-repair.ts'
import { rejectOtherRole, resolveIdentity } from './incarnation.ts'
import { IndexingScan, type ScanResult } from './indexing-scan.ts'
import { resetLog } from './log-reset.ts'
import { LogStore } from './log-store.ts'

/**
 * After a broken entry, index units of this many later ones are searched: more than one batch can
 * contain.
 */
const PROOF_UNITS = 262_144
/** With more corrupt entries than this, the disk is considered to have lost its data. */
const MAX_HOLES = 1024
const SCAN_WINDOW_BYTES: number = 4 * 1024 ** 2
const SINGLE_WINDOW_BYTES: number = 64 * 1024

/**
 * Opens the store of `config` for this process alone, or creates it.
 * @throws LedgerError IN_USE if another process uses it, BAD_CONFIG, CORRUPT if acknowledged
 * data is unreadable, DISK_FAILED, DISK_FULL
 */
export function openStore(
  config: StoreConfig,
  disk: Disk = new NodeDisk(),
): { store: LogStore; recovered: Recovered } {
  const layout = storeLayout(config)
  rejectOtherRole(config, disk)
  disk.makeDirectory(layout.directory)
  const lock = disk.lock(layout.lockPath)
  try {
    return new Recovery(disk, layout, lock).run()
  } catch (error) {
    lock.release()
    throw error
  }
}

interface Committed {
  readonly position: number
  /** Index of the last committed entry; one less than the first index if there is none. */
  readonly index: number
}

const NOTHING_COMMITTED: Committed = { position: 0, index: -1 }

/** The result of scanning the log, from the resume mark or from its start. */
interface FoundLog {
  readonly firstPosition: number
  readonly firstIndex: number
  readonly scannedFrom: number
  readonly result: ScanResult
  readonly holes: readonly Hole[]
  /** The end of the last entry before the first hole. The resume mark must not move beyond it. */
  readonly sound: ChainEnd
}

class Recovery {
  readonly #disk: Disk
  readonly #layout: StoreLayout
  readonly #lock: StoreLock
  readonly #data: SegmentFiles
  readonly #index: SegmentFiles
  readonly #table: IndexTable
  readonly #scan: EntryScan
  readonly #indexing: IndexingScan
  readonly #hardState: HardStateFile
  readonly #markFile: MarkFile
  readonly #lost: LostFile
  readonly #identity: IdentityFile
  readonly #report: string[] = []
  readonly #corruption: Damage[] = []
  /** The resume mark as it was found. Everything before it was durable. */
  #marked: ResumeMark | undefined

  constructor(disk: Disk, layout: StoreLayout, lock: StoreLock) {
    this.#disk = disk
    this.#layout = layout
    this.#lock = lock
    const { dataDirectory, segmentBytes, directWrites } = layout
    this.#data = new SegmentFiles(disk, dataDirectory, segmentBytes, directWrites)
    this.#index = new SegmentFiles(disk, layout.indexDirectory, layout.indexSegmentBytes)
    this.#table = new IndexTable(this.#index)
    // A scan of the whole log takes longer than an unrefreshed lock lasts.
    const read: SegmentFiles['read'] = (...range) => {
      lock.refresh()
      return this.#data.read(...range)
    }
    this.#scan = new EntryScan(
      { segmentBytes, read },
      Math.min(SCAN_WINDOW_BYTES, layout.segmentBytes),
    )
    this.#indexing = new IndexingScan(this.#data, this.#index, this.#table, this.#scan)
    this.#hardState = new HardStateFile(disk, layout)
    this.#markFile = new MarkFile(disk, layout)
    this.#lost = new LostFile(disk, layout)
    this.#identity = new IdentityFile(disk, layout)
  }

  run(): { store: LogStore; recovered: Recovered } {
    const ballast = new Ballast(this.#disk, this.#layout)
    ballast.releaseForStart()
    // A killed process may have created a record whose name is in the page cache only.
    this.#disk.syncDirectory(this.#layout.directory)
    const { state, mark: noted } = this.#markFile.read()
    const ours = state !== SlotFileState.ABSENT
    if (ours && !this.#disk.exists(this.#layout.hardStatePath)) {
      throw rejectLost(this.#layout.hardStatePath, 'term and vote')
    }
    pushAll(this.#report, this.#hardState.open())
    this.#lost.open()
    this.#scan.anchor = readAnchor(this.#disk, this.#layout)
    this.#checkSegmentBytes(noted)
    pushAll(this.#report, [...this.#data.load(noted !== undefined), ...this.#index.load(true)])
    const mark = this.#finishReset(noted)
    this.#marked = mark
    if (state === SlotFileState.LOST) {
      this.#report.push(`${this.#layout.markPath} is unreadable: verifying the whole log`)
    }
    if (mark?.state === MarkState.TRUNCATING) this.#finishTruncation(mark)
    const found = this.#findLog(mark)
    const end = found.result.end
    const clean = mark?.state === MarkState.CLEAN && found.result.entries === 0
    const untouched = clean && found.result.stop === 'unused' && end.position === mark.end.position
    if (!untouched) this.#settleTail(found, state)
    if (end.index < 0) this.#lost.prepare()
    const spans = this.#spans(found)
    const committed = this.#committed(mark, found)
    const identity = this.#settleIdentity(end)
    // From here on, the store no longer counts as properly closed. The mark file exists: either it
    // did before, or `#settleTail` has created it.
    this.#markFile.replace(this.#markOf(MarkState.RUNNING, found.sound, committed))
    const markers = new UnsyncedMarkers(this.#disk, this.#layout)
    const store = new LogStore({
      disk: this.#disk,
      layout: this.#layout,
      lock: this.#lock,
      ballast,
      markers,
      data: this.#data,
      index: this.#index,
      hardState: this.#hardState,
      mark: this.#markFile,
      lost: this.#lost,
      identity: this.#identity,
      anchor: this.#scan.anchor,
      firstPosition: found.firstPosition,
      firstIndex: found.firstIndex,
      end,
      holes: found.holes,
      sound: found.sound,
      zeroedTo: untouched ? mark.zeroedTo : end.position,
      committedPosition: committed.position,
      committedIndex: committed.index,
    })
    store.anchorFirstEntry()
    const recovered = { ...this.#recovered(found, spans, committed, untouched), identity }
    return { store, recovered: { ...recovered, hasLostPower: markers.hasLostPower } }
  }

  #settleIdentity(end: ChainEnd): ReplicaIdentity {
    return resolveIdentity({
      disk: this.#disk,
      layout: this.#layout,
      file: this.#identity,
      hardState: this.#hardState,
      lastTerm: end.term,
      lost: this.#lost.lost,
      report: this.#report,
    })
  }

  #recovered(
    found: FoundLog,
    spans: TermSpan[],
    committed: Committed,
    cleanShutdown: boolean,
  ): Recovered {
    const end = found.result.end
    return {
      tail: {
        firstPosition: found.firstPosition,
        firstIndex: found.firstIndex,
        endPosition: end.position,
        lastIndex: end.index,
        lastTerm: end.term,
        spans,
      },
      lastChainCrc: end.chainCrc,
      hardState: this.#hardState.current,
      committedPosition: committed.position,
      committedIndex: committed.index,
      cleanShutdown,
      report: this.#report,
      damage: this.#corruption,
      holes: found.holes,
      ...(this.#lost.lost === undefined ? {} : { lost: this.#lost.lost }),
    }
  }

  #checkSegmentBytes(mark: ResumeMark | undefined): void {
    const configured = this.#layout.segmentBytes
    if (mark === undefined || mark.segmentBytes === configured) return
    throw new LedgerError(
      'BAD_CONFIG',
      `mappedFileSizeCommitLog is ${configured}, but the store in ${this.#layout.directory} was ` +
        `created with ${mark.segmentBytes}; it cannot change, and must be equal on all replicas`,
    )
  }

  /** A crash has interrupted a reset of the log. Whatever is left of the old log does not count. */
  #finishReset(mark: ResumeMark | undefined): ResumeMark | undefined {
    const start = this.#lost.resetTo
    if (start === undefined) return mark
    const end = resetLog(this.#data, this.#index, start)
    const committed = { position: start.position, index: start.index - 1 }
    const fresh = this.#markOf(MarkState.RUNNING, end, committed)
    if (mark === undefined) this.#markFile.create(fresh)
    else this.#markFile.replace(fresh)
    this.#lost.filling()
    this.#report.push(`finished an interrupted reset of the log: it starts at ${start.position}`)
    return fresh
  }

  /**
   * A crash interrupted a truncation before it was reported. Later bytes are not part of the log.
   */
  #finishTruncation(mark: ResumeMark): void {
    // This mark may be only in the page cache, and an older one would expect the truncated entries.
    this.#markFile.replace(mark)
    const { end } = mark
    this.#data.cut(end.position)
    this.#index.cut((end.index + 1) * INDEX_UNIT_BYTES)
    this.#report.push(`finished an interrupted truncation of the log at position ${end.position}`)
  }

  #findLog(mark: ResumeMark | undefined): FoundLog {
    if (this.#data.fileCount === 0) {
      if (mark !== undefined && mark.end.index >= 0) {
        throw this.#corrupt(mark.end.position, mark.end.index, 'all data segments are missing')
      }
      this.#data.ensure(this.#layout.beginsAt)
    }
    if (mark !== undefined) {
      const resumed = this.#resume(mark.end)
      if (resumed !== undefined) return resumed
      this.#report.push(
        `the log does not match its resume mark at ${mark.end.position}: verifying the whole log`,
      )
    }
    const found = this.#scanAll()
    const end = found.result.end
    if (mark !== undefined && end.position < mark.end.position) {
      throw this.#corrupt(found.result.stopPosition, end.index + 1, found.result.stop)
    }
    return found
  }

  /**
   * Scans what follows the resume mark. Returns undefined if the mark does not match the files, so
   * that everything must be scanned.
   */
  #resume(marked: ChainEnd): FoundLog | undefined {
    const first = this.#firstEntry()
    const firstIndex = first?.index ?? marked.index + 1
    const firstPosition = first?.position ?? this.#data.firstPosition
    if (!this.#indexReaches(firstIndex)) return undefined
    const from = this.#resumeFrom(marked, firstPosition)
    if (from === undefined || (marked.term >= 0 && first === undefined)) return undefined
    const scanned = this.#scanWithHoles(from)
    return { firstPosition, firstIndex, scannedFrom: from.position, ...scanned }
  }

  /**
   * The start of the scan: after the entry at the mark, or before it if it or its unit is corrupt.
   */
  #resumeFrom(marked: ChainEnd, firstPosition: number): ChainEnd | undefined {
    if (marked.term < 0) {
      const { position, index } = marked
      return position === firstPosition ? endBeforeFirst(position, index + 1) : undefined
    }
    if (this.#isEntryAtMark(marked)) return marked
    if (!this.#table.read(marked.index - 1)) return undefined
    const { position, sizeBytes, term } = this.#table.unit
    const before = this.#scan.single(position)
    const precedes =
      before?.index === marked.index - 1 &&
      before.term === term &&
      before.position === position + sizeBytes
    return precedes ? before : undefined
  }

  /**
   * The first entry, or its location according to its index unit. No previous entry confirms the
   * index in its header, so the unit must match.
   */
  #firstEntry(): { position: number; index: number } | undefined {
    const start = this.#data.firstPosition
    const found = this.#scan.firstEntry(start)
    if (start === 0 && this.#table.read(0)) return { position: 0, index: 0 }
    if (start === 0) return found === undefined ? undefined : { position: 0, index: 0 }
    const isAgreed = found !== undefined && this.#table.read(found.index)
    if (isAgreed && this.#table.unit.position === found.position) return found
    const index = this.#table.indexAt(start, 0)
    if (index < 0 || this.#table.unit.position !== start) return found
    return { position: start, index }
  }

  #isEntryAtMark(marked: ChainEnd): boolean {
    if (!this.#table.read(marked.index)) return false
    const entry = this.#scan.single(this.#table.unit.position)
    return (
      entry !== undefined &&
      entry.position === marked.position &&
      entry.index === marked.index &&
      entry.term === marked.term &&
      entry.chainCrc === marked.chainCrc
    )
  }

  #scanAll(): FoundLog {
    const first = this.#firstEntry()
    const firstPosition = first?.position ?? this.#data.firstPosition
    // If the first entry after a deletion is corrupt, its index unit still contains its index.
    const firstIndex = first?.index ?? Math.max(0, this.#table.indexAt(firstPosition, 0))
    if (!this.#indexReaches(firstIndex)) this.#index.removeAll()
    const scanned = this.#scanWithHoles(endBeforeFirst(firstPosition, firstIndex))
    return { firstPosition, firstIndex, scannedFrom: firstPosition, ...scanned }
  }

  /**
   * Continues the scan past corrupt entries that were durable, as long as their bounds are known.
   */
  #scanWithHoles(from: ChainEnd): Pick<FoundLog, 'result' | 'holes' | 'sound'> {
    const proven = this.#marked === undefined ? [] : [this.#marked.end]
    const search = {
      table: this.#table,
      scan: this.#scan,
      segmentBytes: this.#data.segmentBytes,
      maxTerm: this.#hardState.current.term,
      proven,
    }
    const holes: Hole[] = []
    let result = this.#indexing.run(from)
    let sound = result.end
    let entries = result.entries
    while (this.#isDurable(result)) {
      if (new PaddingRepair(this.#data, this.#table, this.#scan).repair(result.end)) {
        this.#scan.forget()
        this.#report.push(`rewrote corrupt padding after position ${result.end.position}`)
        result = this.#indexing.run(result.end)
      } else {
        const { end, stop, stopPosition } = result
        const hole = findHole(search, end, stop)
        if (hole === undefined || holes.length === MAX_HOLES) {
          throw this.#corrupt(stopPosition, end.index + 1, stop)
        }
        holes.push(hole)
        result = this.#scanAfter(hole)
      }
      entries += result.entries
      if (holes.length === 0) sound = result.end
    }
    return { result: { ...result, entries }, holes, sound }
  }

  /** Whether the entry at which the scan stopped had been durable. */
  #isDurable({ end }: ScanResult): boolean {
    const mark = this.#marked
    if (mark === undefined && !this.#disk.exists(this.#layout.markPath)) return false
    if (mark !== undefined && end.position < mark.end.position) return true
    return this.#table.namesAnyFrom(end.index + 1, end.position, PROOF_UNITS)
  }

  #scanAfter(hole: Hole): ScanResult {
    const writer = new IndexWriter(this.#index)
    writer.add(hole.position, hole.endPosition - hole.position, hole.index, hole.term)
    writer.flush()
    const { endPosition, index, term } = hole
    const chainCrc = this.#marked?.end.index === index ? this.#marked.end.chainCrc : UNKNOWN_CHAIN
    return this.#indexing.run({ position: endPosition, index, term, chainCrc })
  }

  /**
   * Whether the index files, if there are any, include the unit of `firstIndex` or end directly
   * before it.
   */
  #indexReaches(firstIndex: number): boolean {
    const position = firstIndex * INDEX_UNIT_BYTES
    if (this.#index.fileCount === 0) return true
    return position >= this.#index.firstPosition && position <= this.#index.endPosition
  }

  /** Reports and truncates the bytes after the end of the log, and syncs the rest. */
  #settleTail(found: FoundLog, state: SlotFileState): void {
    const { end, entries, stop, stopPosition } = found.result
    const next = end.index + 1
    if (stop !== 'unused') {
      this.#corruption.push({ position: stopPosition, index: next, reason: stop })
      this.#report.push(
        `truncated the log at position ${end.position}: entry ${next}, never synced, is incomplete (${stop})`,
      )
    }
    if (entries > 0) {
      this.#report.push(
        `checked ${entries} entries from position ${found.scannedFrom} to ${end.position}`,
      )
    }
    // After a second crash without a mark, the next start would find a short file and could not
    // attribute it to a truncation.
    if (state !== SlotFileState.VALID) {
      this.#index.sync()
      this.#markFile.create(this.#markOf(MarkState.TRUNCATING, end, NOTHING_COMMITTED))
    }
    this.#index.cut(next * INDEX_UNIT_BYTES)
    this.#index.sync()
    this.#data.cut(end.position)
  }

  /** The spans of equal terms. If an index unit is unreadable, the index is rebuilt first. */
  #spans(found: FoundLog): TermSpan[] {
    const { firstIndex, firstPosition, result } = found
    const spans = this.#trySpans(firstIndex, firstPosition, result.end)
    if (spans !== undefined) return spans
    this.#report.push('the index files do not match the log: rebuilding them')
    const again = this.#scanAll()
    if (again.result.end.position < result.end.position) {
      throw this.#corrupt(again.result.stopPosition, again.result.end.index + 1, again.result.stop)
    }
    this.#index.sync()
    const rebuilt = this.#trySpans(again.firstIndex, again.firstPosition, again.result.end)
    if (rebuilt === undefined) {
      throw this.#corrupt(firstPosition, firstIndex, 'the rebuilt index is unreadable')
    }
    return rebuilt
  }

  #trySpans(firstIndex: number, firstPosition: number, end: ChainEnd): TermSpan[] | undefined {
    return findSpans({
      data: this.#data,
      index: this.#index,
      table: this.#table,
      scan: Object.assign(new EntryScan(this.#data, SINGLE_WINDOW_BYTES), {
        anchor: this.#scan.anchor,
      }),
      firstIndex,
      firstPosition,
      end,
      report: this.#report,
    })
  }

  /**
   * The known commit position, from the resume mark or else Apache's checkpoint, capped at the end
   * of the log.
   */
  #committed(mark: ResumeMark | undefined, found: FoundLog): Committed {
    const { end } = found.result
    if (mark !== undefined && mark.committedPosition >= found.firstPosition) {
      if (mark.committedPosition > end.position) return { position: end.position, index: end.index }
      return { position: mark.committedPosition, index: mark.committedIndex }
    }
    const values = readPropertyFile(this.#disk, this.#layout.checkpointPath)
    const index = Math.min(wholeNumber(values?.get('committedIndex')) ?? -1, end.index)
    if (index >= found.firstIndex && this.#table.read(index)) {
      return { position: this.#table.unit.position + this.#table.unit.sizeBytes, index }
    }
    return { position: found.firstPosition, index: found.firstIndex - 1 }
  }

  #markOf(state: MarkState, end: ChainEnd, committed: Committed): ResumeMark {
    return {
      state,
      end,
      committedPosition: committed.position,
      committedIndex: committed.index,
      zeroedTo: end.position,
      segmentBytes: this.#layout.segmentBytes,
    }
  }

  #corrupt(position: number, index: number, reason: string): LedgerError {
    return rejectCorruption(this.#data.pathOf(position), this.#layout, { position, index, reason })
  }
}
