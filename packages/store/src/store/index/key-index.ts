/**
 * The key index, in the directory `index` and in Apache's format: maps `topic#key` to physical
 * offsets, for the unique key and each word of KEYS. Unlike Apache RocketMQ 5.4 it does not index
 * tags, because a frequent tag would form a very long chain. Invariant: only the newest file is
 * written; a full file is flushed and becomes read-only.
 */
import { join } from 'node:path'
import { type Clock, type EventLog, LedgerError, systemClock } from '@ringledger/base'
import { type Disk, NodeDisk, OpenMode, syncOrFail, withFile } from '@ringledger/io/readers'
import {
  KEY_INDEX_DEFAULT_ENTRIES,
  KEY_INDEX_DEFAULT_SLOTS,
  type KeyIndexEntry,
  type KeyIndexHeader,
  keyIndexFileBytes,
  keyIndexHash,
  keyIndexKey,
} from '@ringledger/protocol'
import { isIndexFileName, nextIndexFileName } from './index-file-name.ts'
import { hasShape, readHeader, readHeaderOf, truncateIndexFile } from './index-recovery.ts'
import { type IndexShape, IndexWriter, searchFile } from './index-writer.ts'

/**
 * The most entries that a query visits. A chain has every key of its slot, and files from other
 * brokers may have very long chains.
 */
const MAX_CHAIN_STEPS = 100_000

export interface KeyIndexOptions {
  /** `<storePathRootDir>/index` */
  directory: string
  /** maxHashSlotNum */
  slots?: number
  /** maxIndexNum */
  entries?: number
  disk?: Disk
  clock?: Clock
  log?: EventLog
}

/**
 * A position in the index: the name of the newest file ('' if there is none) and the number of its
 * next entry.
 */
export interface IndexMark {
  fileName: string
  indexCount: number
}

export class KeyIndex {
  readonly #directory: string
  readonly #shape: IndexShape
  readonly #disk: Disk
  readonly #clock: Clock
  readonly #log: EventLog
  /** Oldest first. The writer has the last one open, if there is a writer. */
  #names: string[] = []
  #writer: IndexWriter | undefined
  #unsynced = new Set<string>()
  #syncing: string[] = []

  constructor(options: KeyIndexOptions) {
    this.#directory = options.directory
    this.#shape = {
      slots: options.slots ?? KEY_INDEX_DEFAULT_SLOTS,
      entries: options.entries ?? KEY_INDEX_DEFAULT_ENTRIES,
    }
    this.#disk = options.disk ?? new NodeDisk()
    this.#clock = options.clock ?? systemClock
    this.#log = options.log ?? (() => {})
    if (this.#shape.slots < 1 || this.#shape.entries < 2) {
      throw new LedgerError(
        'BAD_CONFIG',
        'maxHashSlotNum must be at least 1, and maxIndexNum at least 2',
      )
    }
    this.#disk.makeDirectory(this.#directory)
  }

  get lastUpdateTimestampMs(): number {
    return this.#writer?.header.endTimestampMs ?? 0
  }

  get lastUpdatePhysicalOffset(): number {
    return this.#writer?.header.endPhysicalOffset ?? 0
  }

  get memoryBytes(): number {
    return this.#writer?.memoryBytes ?? 0
  }

  get mark(): IndexMark {
    const writer = this.#writer
    if (writer === undefined) return { fileName: '', indexCount: 0 }
    return { fileName: this.#names.at(-1)!, indexCount: writer.header.indexCount }
  }

  /**
   * Truncates the index to `mark`; must be called first. `pagesTrusted`: the host has not crashed
   * since. Throws LedgerError `CORRUPT` if the files do not reach the mark; then call `clear`.
   */
  recover(mark: IndexMark, pagesTrusted: boolean): void {
    const names = this.#disk.list(this.#directory).filter(isIndexFileName)
    for (const name of names) if (name > mark.fileName) this.#remove(name)
    this.#names = names.filter((name) => name <= mark.fileName)
    if (mark.fileName === '') return
    if (this.#names.at(-1) !== mark.fileName) {
      throw new LedgerError('CORRUPT', `index file ${mark.fileName} is missing`)
    }
    const path = this.#pathOf(mark.fileName)
    const { slots, entries } = this.#shape
    if (!hasShape(this.#disk, path, this.#shape, mark.indexCount)) {
      throw new LedgerError(
        'CORRUPT',
        `${path} was created with a different maxHashSlotNum or maxIndexNum`,
      )
    }
    const header = truncateIndexFile(
      this.#disk,
      path,
      slots,
      entries,
      mark.indexCount,
      pagesTrusted,
    )
    this.#writer = new IndexWriter(this.#disk, path, this.#shape, header)
  }

  /** For recovery: an earlier process wrote the entries after `mark` without syncing them. */
  noteUnsynced(mark: IndexMark): void {
    for (const name of this.#names)
      if (name >= mark.fileName) this.#unsynced.add(this.#pathOf(name))
  }

  /** Deletes every file of the index. */
  clear(): void {
    this.abandon()
    this.#names = []
    this.#unsynced.clear()
    this.#syncing = []
    for (const name of this.#disk.list(this.#directory).filter(isIndexFileName)) this.#remove(name)
  }

  /** Adds one key of a message. `keyHash` comes from `keyIndexHash`. */
  put(keyHash: number, physicalOffset: number, storeTimestampMs: number): void {
    let writer = this.#writer
    if (writer === undefined || writer.isFull) writer = this.#roll()
    writer.put(keyHash, physicalOffset, storeTimestampMs)
  }

  /**
   * Physical offsets of messages whose key has the same hash, newest first, stored between
   * `beginMs` and `endMs`. Times are only exact to the second, and keys may share a hash: the
   * caller must read the messages and compare topic, key and time.
   */
  query(topic: string, key: string, maxNum: number, beginMs: number, endMs: number): number[] {
    return this.hashQuery(keyIndexHash(keyIndexKey(topic, key)), maxNum, beginMs, endMs)
  }

  /** The same for a key's hash. */
  hashQuery(
    keyHash: number,
    maxNum: number = Number.MAX_SAFE_INTEGER,
    beginMs = 0,
    endMs: number = Number.MAX_SAFE_INTEGER,
  ): number[] {
    const search = { keyHash, beginMs, endMs, maxNum, found: [], stepsLeft: MAX_CHAIN_STEPS }
    for (let at = this.#names.length - 1; at >= 0 && search.found.length < maxNum; at--) {
      const isNewest = at === this.#names.length - 1
      const writer = isNewest ? this.#writer : undefined
      if (writer === undefined) this.#searchFile(this.#names[at]!, search)
      else if (mayHold(writer.header, search)) {
        writer.search(search.keyHash, (entry) => take(entry, writer.header, search))
      }
    }
    return search.found
  }

  /**
   * Deletes the oldest file if all of its messages lie below `position`; never the last file. False
   * when nothing was deleted.
   */
  removeOldestFile(position: number): boolean {
    const name = this.#names[0]
    if (name === undefined || this.#names.length < 2) return false
    const path = this.#pathOf(name)
    const header = readHeaderOf(this.#disk, path)
    if (header.endPhysicalOffset >= position) return false
    this.#remove(name)
    this.#names.shift()
    this.#unsynced.delete(path)
    this.#syncing = this.#syncing.filter((other) => other !== path)
    return true
  }

  beginFlush(): void {
    this.#writer?.beginFlush()
  }

  /** Does up to `steps` write steps of a few microseconds each; true while more are left. */
  flushStep(steps: number): boolean {
    const writer = this.#writer
    if (writer === undefined) return false
    this.#unsynced.add(writer.path)
    return writer.flushStep(steps)
  }

  flush(): void {
    this.beginFlush()
    while (this.flushStep(1024));
  }

  beginSync(): void {
    this.#syncing = [...this.#unsynced]
    this.#unsynced.clear()
  }

  /** Syncs one file; true while more are left. */
  syncStep(): boolean {
    const path = this.#syncing.pop()
    if (path === undefined) return false
    if (path === this.#writer?.path) this.#writer.sync()
    else withFile(this.#disk, path, OpenMode.WRITE, syncOrFail)
    if (this.#syncing.length === 0) this.#disk.syncDirectory(this.#directory)
    return this.#syncing.length > 0
  }

  /** Flushes, and waits until everything is on the disk. */
  sync(): void {
    while (this.syncStep());
    this.flush()
    this.beginSync()
    while (this.syncStep());
  }

  close(): void {
    this.#writer?.flush()
    this.abandon()
  }

  /** Closes the newest file and writes nothing. */
  abandon(): void {
    this.#writer?.abandon()
    this.#writer = undefined
  }

  #roll(): IndexWriter {
    const full = this.#writer
    let end = { timestampMs: 0, physicalOffset: 0 }
    if (full !== undefined) {
      full.flush()
      this.#unsynced.add(full.path)
      const { endTimestampMs, endPhysicalOffset } = full.header
      end = { timestampMs: endTimestampMs, physicalOffset: endPhysicalOffset }
    }
    const name = nextIndexFileName(this.#clock.wallMs(), this.#names.at(-1))
    const writer = new IndexWriter(this.#disk, this.#pathOf(name), this.#shape, {
      beginTimestampMs: end.timestampMs,
      endTimestampMs: end.timestampMs,
      beginPhysicalOffset: end.physicalOffset,
      endPhysicalOffset: end.physicalOffset,
      slotCount: 0,
      indexCount: 1,
    })
    // Up to this line, a full disk leaves the state unchanged.
    full?.abandon()
    this.#names.push(name)
    this.#writer = writer
    return writer
  }

  #searchFile(name: string, search: Search): void {
    const path = this.#pathOf(name)
    const { slots, entries } = this.#shape
    withFile(this.#disk, path, OpenMode.READ, (file) => {
      if (file.sizeBytes() !== keyIndexFileBytes(slots, entries)) {
        this.#log(
          `skipped key index file ${path}: it has another maxHashSlotNum or maxIndexNum`,
          'store.file_ignored',
          { path },
        )
        return
      }
      const header = readHeader(file)
      if (!mayHold(header, search)) return
      searchFile(file, slots, search.keyHash, header.indexCount, (entry) =>
        take(entry, header, search),
      )
    })
  }

  #remove(name: string): void {
    this.#disk.remove(this.#pathOf(name))
  }

  #pathOf(name: string): string {
    return join(this.#directory, name)
  }
}

interface Search {
  keyHash: number
  beginMs: number
  endMs: number
  maxNum: number
  found: number[]
  stepsLeft: number
}

function mayHold(header: KeyIndexHeader, search: Search): boolean {
  return header.endTimestampMs + 1000 > search.beginMs && header.beginTimestampMs <= search.endMs
}

/**
 * False when the search in this file is over: enough was found, or the next entries are too old.
 */
function take(entry: KeyIndexEntry, header: KeyIndexHeader, search: Search): boolean {
  const { found } = search
  const storedFromMs = header.beginTimestampMs + entry.timeDifferenceSeconds * 1000
  if (storedFromMs + 1000 <= search.beginMs) return false
  const isMatch = entry.keyHash === search.keyHash && storedFromMs <= search.endMs
  if (isMatch && !found.includes(entry.physicalOffset)) found.push(entry.physicalOffset)
  return found.length < search.maxNum && --search.stepsLeft > 0
}
