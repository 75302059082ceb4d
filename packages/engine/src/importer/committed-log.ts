/**
 * Reads the committed log on the application's thread, from the shared arena or from the files,
 * where every entry's checksums are verified. Invariants: nothing beyond the committed end is read;
 * bytes that were overwritten during the copy, or that fail verification, are never returned.
 */
import { LedgerError } from '@ringledger/base'
import { LogFileReader, NodeDisk, type StoreConfig } from '@ringledger/io'
import {
  BLANK_HEADER_BYTES,
  checkEntry,
  ENTRY_HEADER_BYTES,
  EntryChain,
  type EntryCheck,
  entryChainCrc,
  entryIndex,
  entryMagic,
  entrySize,
  MAGIC_BLANK,
  UNKNOWN_CHAIN,
} from '@ringledger/protocol'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import type { LogPoint } from '../shared/ledger.ts'
import { type LedgerStateReader, StateWord } from '../shared/ledger-state.ts'
import { TrimmedError } from './ledger-errors.ts'

/** A copy of part of the log: whole entries, possibly with padding between them. */
export interface LogBlock {
  readonly bytes: Buffer
  readonly view: DataView
  /** Position of the first byte. */
  readonly position: number
  /** Read from a file: its entries are not checked yet. */
  readonly fromFile: boolean
}

const BLOCK_BYTES: number = 64 * 1024
const SMALL_BLOCK_BYTES: number = 4 * 1024

export interface CommittedLogDependencies {
  readonly arena: LogArena
  readonly state: LedgerStateReader
  readonly store: StoreConfig
  readonly segmentBytes: number
  /**
   * Resolves when no trim is in progress. Until then, files that the shared state still counts as
   * part of the log may be deleted.
   */
  trimsSettled(): Promise<unknown>
  /** The entry at `position` is corrupt. */
  onCorruption(position: number): void
}

export class CommittedLog {
  readonly #dependencies: CommittedLogDependencies
  readonly #arena: LogArena
  readonly #state: LedgerStateReader
  readonly #segmentBytes: number
  readonly #files: LogFileReader
  #storeChanges = 0
  /** The first position and index of the second-oldest file. */
  #secondFile: LogPoint = { position: -1, index: -1 }
  /** The last result of `indexBefore`. */
  #lastMatch: LogPoint = { position: -1, index: -1 }

  constructor(dependencies: CommittedLogDependencies) {
    this.#dependencies = dependencies
    this.#arena = dependencies.arena
    this.#state = dependencies.state
    this.#segmentBytes = dependencies.segmentBytes
    this.#files = new LogFileReader(dependencies.store, new NodeDisk(), dependencies.onCorruption)
  }

  close(): void {
    this.#files.close()
  }

  /** Goes from entry `index` on, which is at `position`. */
  readerAt(position: number, index: number): EntryChain {
    const reader = new EntryChain(this.#segmentBytes)
    reader.follow({ position, index: index - 1, term: -1, chainCrc: UNKNOWN_CHAIN })
    return reader
  }

  /** The position of the committed entry `index`. @throws TrimmedError; LedgerError CORRUPT */
  async positionOf(index: number): Promise<number> {
    const position = this.#currentFiles().entryPositionOfIndex(index)
    this.requireKept(index)
    if (position >= 0) return position
    await this.#dependencies.trimsSettled()
    this.requireKept(index)
    throw corrupt(`the index file has no readable position for entry ${index}`)
  }

  /** Index of the committed entry that covers `position`. @throws as `positionOf` */
  async indexAt(position: number): Promise<number> {
    const index = this.#currentFiles().indexOfPosition(position)
    this.#requireKeptAt(position)
    if (index >= 0) return index
    await this.#dependencies.trimsSettled()
    this.#requireKeptAt(position)
    throw corrupt(`the index files have no entry at position ${position}`)
  }

  /** The last entry that ends at or before `position`, which is committed; -1 if it is not here. */
  indexBefore(position: number): number {
    const known = this.#lastMatch
    if (known.position === position) return known.index
    try {
      const next = this.#currentFiles().indexOfPosition(position)
      this.#lastMatch = { position, index: Math.max(-1, next - 1) }
      return this.#lastMatch.index
    } catch {
      // A trim deletes the file at this moment. The status must not fail for that.
      return -1
    }
  }

  /** Whether the oldest file ends before entry `index`. `committed` is the end of the log. */
  async hasFileBefore(index: number, committed: LogPoint): Promise<boolean> {
    const first = this.#state.get(StateWord.firstPosition)
    const position = first - (first % this.#segmentBytes) + this.#segmentBytes
    if (committed.position <= position) return committed.position === position
    if (this.#secondFile.position !== position) {
      try {
        this.#secondFile = { position, index: await this.indexAt(position) }
      } catch {
        // The trim itself reports what is wrong.
        return true
      }
    }
    return index >= this.#secondFile.index
  }

  /** @throws TrimmedError when entry `index` is no longer kept */
  requireKept(index: number): void {
    this.#state.refresh()
    if (index < this.#state.get(StateWord.firstIndex)) throw this.#trimmed()
  }

  /**
   * Copies the next bytes for `reader`: at least one whole entry, and nothing beyond `limit`, which
   * is the end of an entry or the start of a corrupt one. Undefined if there is only padding. With
   * `small`, the caller needs only one entry.
   * @throws TrimmedError; LedgerError CORRUPT; DiskError
   */
  async load(reader: EntryChain, limit: number, small: boolean): Promise<LogBlock | undefined> {
    const from = reader.nextPosition
    const wanted = Math.min(limit - from, small ? SMALL_BLOCK_BYTES : BLOCK_BYTES)
    const block = await this.#loadBytes(reader, wanted)
    const whole = this.#wholeBytes(block)
    if (whole <= block.bytes.length) return block
    if (whole === 0) return undefined
    if (from + whole > limit) throw this.#corrupt(from, 'size')
    return await this.#loadBytes(reader, whole)
  }

  /**
   * Call it after a read failed: the entry may have been trimmed meanwhile.
   * @throws TrimmedError when entry `index` is no longer kept
   */
  async throwIfTrimmed(index: number): Promise<void> {
    await this.#dependencies.trimsSettled()
    this.requireKept(index)
  }

  /**
   * Moves `reader` to the next entry and checks it. False when the block ends before the entry
   * does.
   * @throws LedgerError CORRUPT
   */
  next(block: LogBlock, reader: EntryChain): boolean {
    for (;;) {
      const offset = reader.nextPosition - block.position
      const found = look(block, offset, reader)
      if (found === 'short') return false
      const step = reader.take(found, block.view, offset)
      if (step === 'entry') return true
      if (step !== 'blank') throw this.#corrupt(reader.nextPosition, step)
    }
  }

  /**
   * The bytes that the block needs to contain its first entry, as far as can be determined; 0 if it
   * contains only padding.
   */
  #wholeBytes(block: LogBlock): number {
    const { bytes, view } = block
    let end = 0
    if (bytes.length >= BLANK_HEADER_BYTES && entryMagic(view, 0) === MAGIC_BLANK) {
      end = this.#segmentBytes - (block.position % this.#segmentBytes)
    }
    if (end > 0 && bytes.length === end) return 0
    if (bytes.length < end + BLANK_HEADER_BYTES) return end + ENTRY_HEADER_BYTES
    const sizeBytes = entrySize(view, end)
    if (sizeBytes < ENTRY_HEADER_BYTES || sizeBytes > this.#segmentBytes) {
      throw this.#corrupt(block.position + end, 'size')
    }
    return end + sizeBytes
  }

  async #loadBytes(reader: EntryChain, sizeBytes: number): Promise<LogBlock> {
    const { nextPosition: position, end } = reader
    const index = end.index + 1
    const bytes = Buffer.allocUnsafeSlow(sizeBytes)
    const view = new DataView(bytes.buffer, bytes.byteOffset, sizeBytes)
    if (this.#copyFromArena(position, bytes)) return { bytes, view, position, fromFile: false }
    if (end.chainCrc === UNKNOWN_CHAIN) {
      reader.follow({ ...end, chainCrc: await this.#chainCrcBefore(index) })
    }
    await this.#readFiles(position, bytes)
    this.requireKept(index)
    return { bytes, view, position, fromFile: true }
  }

  #copyFromArena(position: number, target: Buffer): boolean {
    const arena = this.#arena
    if (!arena.holds(position)) return false
    arena.forEachPiece(position, position + target.length, (at, offset, sizeBytes) => {
      arena.bytes.copy(target, at - position, offset, offset + sizeBytes)
    })
    return arena.holds(position)
  }

  async #chainCrcBefore(index: number): Promise<number> {
    this.#state.refresh()
    if (index === 0) return 0
    if (index <= this.#state.get(StateWord.firstIndex)) return UNKNOWN_CHAIN
    const header = Buffer.allocUnsafeSlow(ENTRY_HEADER_BYTES)
    try {
      await this.#readFiles(await this.positionOf(index - 1), header)
    } catch (error) {
      // A trim may have deleted the file before, so that this entry is now the first one.
      await this.#dependencies.trimsSettled()
      this.#state.refresh()
      if (index > this.#state.get(StateWord.firstIndex)) throw error
      return UNKNOWN_CHAIN
    }
    return entryChainCrc(new DataView(header.buffer, 0, ENTRY_HEADER_BYTES), 0)
  }

  async #readFiles(position: number, target: Buffer): Promise<void> {
    try {
      await this.#currentFiles().readAsync(position, position + target.length, target)
    } catch (error) {
      if (!(error instanceof LedgerError) || error.code !== 'BAD_REQUEST') throw error
      await this.#dependencies.trimsSettled()
      this.#requireKeptAt(position)
      throw corrupt(error.message)
    }
  }

  /** An open file keeps the space of a deleted segment, and the next read may be far off. */
  closeFiles(): void {
    this.#files.forget(0)
  }

  /** The file reader, without its cache if files were truncated or deleted since the last call. */
  #currentFiles(): LogFileReader {
    const changes = this.#state.storeChanges
    if (changes !== this.#storeChanges) {
      this.#files.forget(0)
      this.#storeChanges = changes
    }
    return this.#files
  }

  #requireKeptAt(position: number): void {
    this.#state.refresh()
    if (position < this.#state.get(StateWord.firstPosition)) throw this.#trimmed()
  }

  /** Also has the I/O thread verify the entry and fetch an intact copy from another replica. */
  #corrupt(position: number, reason: string): LedgerError {
    return this.#files.damaged(position, reason)
  }

  #trimmed(): TrimmedError {
    return new TrimmedError(this.#state.get(StateWord.firstIndex))
  }
}

/** Entries in shared memory were verified before they were put there. */
function look({ bytes, view, fromFile }: LogBlock, offset: number, reader: EntryChain): EntryCheck {
  const available = bytes.length - offset
  if (fromFile) return checkEntry(bytes, view, offset, available, reader.expected)
  if (available < BLANK_HEADER_BYTES) return 'short'
  if (entryMagic(view, offset) === MAGIC_BLANK) return 'blank'
  if (available < entrySize(view, offset)) return 'short'
  const index = entryIndex(view, offset)
  if (index === reader.expected.index) return 'ok'
  throw corrupt(`shared memory contains entry ${index} instead of ${reader.expected.index}`)
}

function corrupt(what: string): LedgerError {
  return new LedgerError('CORRUPT', `${what}; no data is returned from there`)
}
