/**
 * An open store: data and index segments, term and vote, resume mark. Recovery relies on its write
 * order: data, data sync, index units, and periodically an index sync and a new resume mark. A unit
 * therefore proves that its entry was durable. Not thread-safe. Every method may throw `DiskError`;
 * only a call that failed with `DISK_FULL` may be retried.
 */
import { assert, LedgerError, type ReplicaIdentity } from '@ringledger/base'
import {
  anchorOfEntry,
  BLANK_HEADER_BYTES,
  type ChainAnchor,
  type ChainEnd,
  EntryScan,
  endBeforeFirst,
  entryChainCrc,
  entryIndex,
  entryMagic,
  entryPosition,
  entrySize,
  entryTerm,
  INDEX_UNIT_BYTES,
  MAGIC_BLANK,
  MAGIC_NORMAL,
  UNKNOWN_CHAIN,
} from '@ringledger/protocol'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import { type Disk, isNoSpace, type StoreLock } from '../disk/disk.ts'
import { EntryLocator, type FirstEntry, findFirst } from '../entries/entry-locator.ts'
import { HoleList } from '../entries/hole-list.ts'
import { writeAnchor } from '../files/anchor-file.ts'
import type { Ballast } from '../files/ballast.ts'
import type { StoreLayout } from '../files/config.ts'
import type { HardStateFile } from '../files/hard-state.ts'
import type { IdentityFile } from '../files/identity-file.ts'
import { IndexTable, IndexWriter } from '../files/index-table.ts'
import type { LogStart, LostFile } from '../files/lost-file.ts'
import { writePropertyFile } from '../files/property-file.ts'
import type { Hole, LostLog } from '../files/recovered.ts'
import { type MarkFile, MarkState, type ResumeMark } from '../files/resume-mark.ts'
import type { SegmentFiles } from '../files/segment-files.ts'
import type { UnsyncedMarkers } from '../files/unsynced-markers.ts'
import { ZeroAhead } from '../files/zero-ahead.ts'
import { repairEntry } from '../repair/entry-repair.ts'
import { PaddingRepair } from '../repair/padding-repair.ts'
import type { Finding, RepairDependencies } from '../repair/repair-dependencies.ts'
import { Scrub } from '../repair/scrub.ts'
import { resetLog } from './log-reset.ts'

/** The read size of a scrub. */
const SCRUB_WINDOW_BYTES: number = 256 * 1024

export interface StoreDependencies {
  readonly disk: Disk
  readonly layout: StoreLayout
  readonly lock: StoreLock
  readonly ballast: Ballast
  readonly markers?: UnsyncedMarkers
  readonly data: SegmentFiles
  readonly index: SegmentFiles
  readonly hardState: HardStateFile
  readonly mark: MarkFile
  readonly lost: LostFile
  readonly identity: IdentityFile
  readonly anchor: ChainAnchor | undefined
  readonly holes: readonly Hole[]
  /** The end of the last entry before the first hole. */
  readonly sound: ChainEnd
  /** The position of the oldest retained entry. */
  readonly firstPosition: number
  readonly firstIndex: number
  readonly end: ChainEnd
  readonly zeroedTo: number
  readonly committedPosition: number
  readonly committedIndex: number
}

export class LogStore {
  readonly layout: StoreLayout
  readonly hardState: HardStateFile
  readonly zeroAhead: ZeroAhead
  readonly ballast: Ballast
  readonly markers: UnsyncedMarkers | undefined
  readonly holes: HoleList
  readonly scrub: Scrub
  /** Up to here, the append thread may write entries after the end of the store. */
  reservedTo = 0
  /** Called when corruption is detected. */
  onFinding: (finding: Finding) => void = () => {}
  readonly #repairDependencies: RepairDependencies
  readonly #lost: LostFile
  readonly #identity: IdentityFile
  readonly #disk: Disk
  readonly #lock: StoreLock
  readonly #data: SegmentFiles
  readonly #index: SegmentFiles
  readonly #table: IndexTable
  readonly #indexWriter: IndexWriter
  readonly #mark: MarkFile
  #firstIndex: number
  #firstPosition: number
  #end: ChainEnd
  #walked: { position: number; index: number; term: number; chainCrc: number }
  #arena: LogArena | undefined
  /** Index units up to here are synced. */
  #indexSyncedTo: ChainEnd
  #markedEnd: ChainEnd
  #committedPosition: number
  #committedIndex: number
  #checkpointBehind = true
  /** A batch that found the disk full may have left bytes and units after the end. */
  #leftBehind = false

  constructor(dependencies: StoreDependencies) {
    this.layout = dependencies.layout
    this.hardState = dependencies.hardState
    this.ballast = dependencies.ballast
    this.markers = dependencies.markers
    this.#disk = dependencies.disk
    this.#lock = dependencies.lock
    this.#data = dependencies.data
    this.#index = dependencies.index
    this.#table = new IndexTable(dependencies.index)
    this.#indexWriter = new IndexWriter(dependencies.index)
    this.#mark = dependencies.mark
    this.#firstIndex = dependencies.firstIndex
    this.#firstPosition = dependencies.firstPosition
    this.#end = dependencies.end
    this.#walked = { ...dependencies.end }
    this.#indexSyncedTo = dependencies.end
    this.#markedEnd = dependencies.end
    this.#committedPosition = dependencies.committedPosition
    this.#committedIndex = dependencies.committedIndex
    this.zeroAhead = new ZeroAhead(
      dependencies.data,
      dependencies.layout.zeroAheadBytes,
      dependencies.zeroedTo,
    )
    this.#lost = dependencies.lost
    this.#identity = dependencies.identity
    this.holes = new HoleList(dependencies.holes, dependencies.sound)
    this.#repairDependencies = this.#makeRepairDependencies()
    this.#repairDependencies.scan.anchor = dependencies.anchor
    this.scrub = new Scrub(this.#repairDependencies)
  }

  /** The end of the durable log. All its index units are written. */
  get end(): ChainEnd {
    return this.#end
  }

  /** The end of the last segment file. */
  get segmentsEnd(): number {
    return this.#data.endPosition
  }

  addSegment(): void {
    this.#data.ensure(this.segmentsEnd)
  }

  /** Writes a range of the arena that is after the end of the store, and does not sync it. */
  write(arena: LogArena, from: number, to: number): void {
    this.#arena = arena
    arena.forEachPiece(from, to, this.#writePiece)
  }

  /**
   * Writes the arena's bytes from the end of the store up to `to`, syncs them, and writes their
   * index units. May be repeated after DISK_FULL. The page cache has the bytes before `writtenTo`.
   */
  append(arena: LogArena, to: number, writtenTo = 0): void {
    const from = this.#end.position
    assert(to > from, 'a batch is not empty')
    this.#arena = arena
    // No later sync writes the pages of one that has failed.
    const mustWrite = writtenTo < to || this.#leftBehind
    this.#leftBehind = true
    if (mustWrite) this.write(arena, from, Math.max(to, writtenTo))
    else this.#data.noteWritten(from, to)
    this.#data.sync()
    this.zeroAhead.written(to, to - from)
    this.#indexWriter.discard()
    this.#walked = { ...this.#end }
    arena.forEachPiece(from, to, this.#addUnits)
    this.#indexWriter.flush()
    assert(this.#walked.position === to, 'a batch ends with an entry')
    this.#end = this.#walked
    this.#leftBehind = false
    if (from === this.#firstPosition) this.anchorFirstEntry()
  }

  /**
   * Saves an anchor for the first entry of a trimmed log, unless it has one. Without
   * `previousChainCrc` the entry's header is trusted as it is.
   */
  anchorFirstEntry(previousChainCrc?: number): void {
    const { scan } = this.#repairDependencies
    if (this.#firstIndex === 0 || this.#end.index < this.#firstIndex) return
    scan.forget()
    if (scan.look({ position: this.#firstPosition }) !== 'ok') return
    const found = anchorOfEntry(scan.window.bytes, scan.window.view, scan.offset)
    if (found.position === scan.anchor?.position && found.chainCrc === scan.anchor.chainCrc) return
    this.#saveAnchor({ ...found, previousChainCrc: previousChainCrc ?? found.previousChainCrc })
  }

  #saveAnchor(anchor: ChainAnchor): void {
    this.#repairDependencies.scan.anchor = anchor
    writeAnchor(this.#disk, this.layout, anchor)
  }

  /**
   * Truncates the log at `position`, the end of an entry. Durable on return: truncated entries
   * never reappear.
   */
  truncate(position: number): ChainEnd {
    assert(position <= this.#end.position, 'truncation does not lengthen the log')
    const end = this.#endAt(position)
    const mayHaveMore = this.#leftBehind || this.layout.asyncFlush
    if (position === this.#end.position && !mayHaveMore) return end
    if (this.#committedPosition > position) {
      this.#committedPosition = position
      this.#committedIndex = end.index
    }
    this.#mark.replace(this.#markOf(MarkState.TRUNCATING, end))
    this.#data.cut(position)
    this.#index.cut((end.index + 1) * INDEX_UNIT_BYTES)
    this.zeroAhead.cut(position)
    this.#end = end
    this.#indexSyncedTo = end
    this.#mark.replace(this.#markOf(MarkState.RUNNING, end))
    this.#markedEnd = end
    this.holes.forget(position)
    this.scrub.cut(end)
    this.#leftBehind = false
    return end
  }

  /**
   * Deletes the whole log and starts an empty one. Durable on return. Before that, it records what
   * may be missing, until `healed` is called.
   */
  reset(start: LogStart, lost: LostLog): ChainEnd {
    this.#lost.resetting(lost, start)
    const end = resetLog(this.#data, this.#index, start)
    this.holes.forget(0)
    this.scrub.cut(end)
    this.#firstPosition = start.position
    this.#firstIndex = start.index
    this.#committedPosition = start.position
    this.#committedIndex = start.index - 1
    this.#end = end
    this.#indexSyncedTo = end
    this.#markedEnd = end
    this.zeroAhead.cut(start.position)
    this.#mark.replace(this.#markOf(MarkState.RUNNING, end))
    this.#lost.filling()
    return end
  }

  /** Records durably that this node lacks an unknown part of the log, until `healed` is called. */
  learns(lost: LostLog): void {
    this.#lost.learns(lost)
  }

  /** Durable on return. */
  saveIdentity(identity: ReplicaIdentity): void {
    this.#identity.save(identity)
  }

  /** The next start may be at any address, and does not count as a relocation. */
  forgetAddress(): void {
    const { record } = this.#identity
    assert(record !== undefined, 'an open store has an identity')
    this.#identity.replace({ ...record, origin: { ...record.origin, address: '' } })
  }

  /** This node has everything again that it had lost. */
  healed(): void {
    this.#lost.healed()
  }

  /**
   * Durably replaces the corrupt entry at `position` with a peer's copy. Returns why the copy is
   * rejected, or '' if the entry is now repaired.
   */
  repair(position: number, bytes: Buffer): string {
    const hole = this.holes.at(position)
    if (hole === undefined) return 'no corrupt entry is known at this position'
    const rejection = repairEntry(this.#repairDependencies, hole, bytes)
    if (rejection === '' && hole.index === this.#end.index)
      this.#end = this.#endAt(hole.endPosition)
    return rejection
  }

  /** Records the commit position, for the next start and for Apache. */
  checkpoint(committedPosition: number, committedIndex: number): void {
    if (committedIndex === this.#committedIndex) return
    this.#committedPosition = committedPosition
    this.#committedIndex = committedIndex
    this.#checkpointBehind = true
  }

  get committedPosition(): number {
    return this.#committedPosition
  }

  /** The number of log bytes that recovery would have to scan now. */
  get unmarkedBytes(): number {
    return this.#end.position - this.#markedEnd.position
  }

  /** The number of log bytes whose index units are not synced. */
  get unsyncedIndexBytes(): number {
    return this.#end.position - this.#indexSyncedTo.position
  }

  syncIndex(): void {
    const end = this.#end
    this.#index.sync()
    this.#indexSyncedTo = end
  }

  /** Moves the resume mark to the last synced index unit. */
  advanceMark(): void {
    this.#mark.advance(this.#markOf(MarkState.RUNNING, this.#indexSyncedTo))
    this.#markedEnd = this.#indexSyncedTo
  }

  /** Writes and syncs the resume mark, to show how long the disk takes. */
  probe(): void {
    this.advanceMark()
    this.#mark.sync()
  }

  /** Whether Apache's text files are out of date. */
  get textBehind(): boolean {
    return this.#checkpointBehind || this.hardState.textBehind
  }

  /** Updates Apache's `currterm` and `checkpoint`. */
  writeText(): void {
    if (this.hardState.textBehind) this.hardState.writeText()
    if (!this.#checkpointBehind) return
    writePropertyFile(this.#disk, this.layout.checkpointPath, [
      ['committedIndex', String(Math.min(this.#committedIndex, this.#end.index))],
      ['endIndex', String(this.#end.index)],
    ])
    this.#checkpointBehind = false
  }

  /**
   * Shows other processes that this one still uses the store. @throws LedgerError if another one
   * has taken it
   */
  refreshLock(): void {
    this.#lock.refresh()
  }

  freeBytes(): number {
    return this.#disk.freeBytes(this.#data.directory)
  }

  /** The higher disk usage of the data directory and of the store's other files. */
  usedRatio(): number {
    const others = this.#disk.usedRatio(this.layout.directory)
    return Math.max(this.#disk.usedRatio(this.#data.directory), others)
  }

  pendingRemovals(): number {
    return this.#disk.pendingRemovals?.() ?? 0
  }

  /** The end of the oldest `count` data segments. */
  endOfOldest(count: number): number {
    return this.#data.firstPosition + count * this.layout.segmentBytes
  }

  /**
   * Deletes data segments that end at or before `position`, and the index segments of their
   * entries, but never the last segment. `position` must be committed. Returns the new first
   * position and index of the log.
   */
  removeBelow(position: number): { firstPosition: number; firstIndex: number } {
    assert(position <= this.#committedPosition, 'only committed entries are deleted')
    if (position < this.endOfOldest(1)) {
      return { firstPosition: this.#firstPosition, firstIndex: this.#firstIndex }
    }
    if (this.#markedEnd.position < position) {
      this.syncIndex()
      this.#markedEnd = this.#end
    }
    // Do this before deleting anything, and in both copies: a mark must not point into a deleted
    // segment.
    this.#mark.replace(this.#markOf(MarkState.RUNNING, this.#markedEnd))
    const lastDeleted = this.#lastEntryBelow(position)
    if (this.#data.removeBelow(position) > 0) {
      const start = this.#data.firstPosition
      const before = this.#table.indexAt(start - 1, this.#firstIndex)
      const first = findFirst(this.#data, this.#table, this.#repairDependencies.scan)
      this.#firstIndex = first?.index ?? Math.max(this.#firstIndex, before + 1)
      this.#firstPosition = start
      this.#index.removeBelow(this.#firstIndex * INDEX_UNIT_BYTES)
      this.holes.forget(Number.POSITIVE_INFINITY, start)
      const precedes = lastDeleted?.index === this.#firstIndex - 1
      this.anchorFirstEntry(precedes ? lastDeleted.chainCrc : undefined)
    }
    return { firstPosition: this.#firstPosition, firstIndex: this.#firstIndex }
  }

  /** The last entry of the segments that {@link removeBelow} deletes, if it is readable. */
  #lastEntryBelow(position: number): ChainEnd | undefined {
    const { segmentBytes, endPosition } = this.#data
    const start = Math.min(position - (position % segmentBytes), endPosition - segmentBytes)
    const { scan, places } = this.#repairDependencies
    if (start <= this.#firstPosition || !places.byPosition(start - 1)) return undefined
    if (this.holes.at(places.place.position) !== undefined) return undefined
    scan.forget()
    return scan.single(places.place.position)
  }

  /** Closes the store properly, so that the next start does not have to scan anything. */
  closeClean(): void {
    // Parts of a batch for which there was no space would be checked and written again at the next
    // start, which then needs that space.
    if (this.#leftBehind) this.truncate(this.#end.position)
    this.#checkpointBehind = true
    this.syncIndex()
    try {
      this.writeText()
    } catch (error) {
      // Apache's text files are not needed here. If the disk is full, close the store properly
      // without them.
      if (!isNoSpace(error)) throw error
    }
    this.#mark.replace(this.#markOf(MarkState.CLEAN, this.#end))
    this.markers?.removeOwn()
    this.abandon()
  }

  /** Closes the files and releases the lock without writing anything. */
  abandon(): void {
    this.#mark.close()
    this.hardState.close()
    this.#lost.close()
    this.#identity.close()
    this.#data.close()
    this.#index.close()
    this.#lock.release()
  }

  #endAt(position: number): ChainEnd {
    const { end, firstIndex } = { end: this.#end, firstIndex: this.#firstIndex }
    if (position === end.position && end.chainCrc !== UNKNOWN_CHAIN) return end
    if (position === this.#firstPosition) return endBeforeFirst(position, firstIndex)
    const found = this.#entryEndingAt(position) ?? this.holes.endingAt(position)
    if (found !== undefined) return found
    // Index units have no checksum. This rewrites corrupt ones.
    this.scrub.check(position - 1)
    const again = this.#entryEndingAt(position) ?? this.holes.endingAt(position)
    if (again !== undefined) return again
    throw new LedgerError(
      'CORRUPT',
      `${this.#data.pathOf(position - 1)}: no entry ends at ${position}`,
    )
  }

  #entryEndingAt(position: number): ChainEnd | undefined {
    const { scan, places } = this.#repairDependencies
    if (!places.byPosition(position - 1)) return undefined
    scan.forget()
    const end = scan.single(places.place.position)
    return end?.position === position && end.index === places.place.index ? end : undefined
  }

  #makeRepairDependencies(): RepairDependencies {
    const { data, index, table } = { data: this.#data, index: this.#index, table: this.#table }
    const scan = new EntryScan(data, Math.min(SCRUB_WINDOW_BYTES, data.segmentBytes))
    const first = (): FirstEntry => ({ position: this.#firstPosition, index: this.#firstIndex })
    return {
      data,
      index,
      table,
      scan,
      // After a failed lookup, the callers check for corruption themselves.
      places: new EntryLocator({ data, table, scan, first, onCorruption: () => {} }),
      paddingRepair: new PaddingRepair(data, table, scan),
      holes: this.holes,
      end: () => this.#end,
      unusedFrom: () => Math.max(this.#end.position, this.reservedTo),
      first,
      saveAnchor: (anchor) => this.#saveAnchor(anchor),
      repairSlots: () => this.#repairSlots(),
      found: (finding) => this.onFinding(finding),
    }
  }

  #repairSlots(): string[] {
    const repaired: string[] = []
    if (this.hardState.repair()) repaired.push(this.layout.hardStatePath)
    if (this.#lost.repair()) repaired.push(this.layout.lostPath)
    if (this.#identity.repair()) repaired.push(this.layout.identityPath)
    if (this.#mark.corruptCopies() > 0) {
      this.#mark.replace(this.#markOf(MarkState.RUNNING, this.#markedEnd))
      repaired.push(this.layout.markPath)
    }
    return repaired
  }

  readonly #writePiece = (position: number, offset: number, sizeBytes: number): void => {
    assert(this.#arena !== undefined, 'pieces are of an arena')
    this.#data.append(position, this.#arena.bytes, offset, sizeBytes)
  }

  /**
   * A piece consists of whole entries and padding, because the arena is split only between them.
   */
  readonly #addUnits = (position: number, offset: number, sizeBytes: number): void => {
    assert(this.#arena !== undefined, 'pieces are of an arena')
    const view = this.#arena.view
    const walked = this.#walked
    let done = 0
    while (done < sizeBytes) {
      const at = offset + done
      const entryBytes = entrySize(view, at)
      const magic = entryMagic(view, at)
      assert(entryBytes >= BLANK_HEADER_BYTES, 'an entry in the arena has a sane size')
      if (magic !== MAGIC_BLANK) {
        assert(magic === MAGIC_NORMAL, 'the arena contains only entries and padding')
        const index = entryIndex(view, at)
        assert(index === walked.index + 1, 'entries in the arena follow one another')
        assert(entryPosition(view, at) === position + done, 'an entry is stored at its position')
        const term = entryTerm(view, at)
        assert(term >= walked.term, 'terms never decrease along the log')
        this.#indexWriter.add(position + done, entryBytes, index, term)
        walked.index = index
        walked.term = term
        walked.chainCrc = entryChainCrc(view, at)
        walked.position = position + done + entryBytes
      }
      done += entryBytes
    }
    assert(done === sizeBytes, 'a piece of the arena ends with an entry')
  }

  #markOf(state: MarkState, end: ChainEnd): ResumeMark {
    const held = this.holes.markHeldAt
    const isHeld = held !== undefined && held.position < end.position
    return {
      state: isHeld && state === MarkState.CLEAN ? MarkState.RUNNING : state,
      end: isHeld && state !== MarkState.TRUNCATING ? held : end,
      committedPosition: this.#committedPosition,
      committedIndex: this.#committedIndex,
      zeroedTo: this.zeroAhead.zeroedTo,
      segmentBytes: this.layout.segmentBytes,
    }
  }
}
