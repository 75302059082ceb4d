/**
 * The key index, in the directory `index` and in Apache's format: maps `topic#key` to physical
 * offsets, for the unique key and each word of KEYS. Unlike Apache RocketMQ 5.4 it does not index
 * tags, because a frequent tag would form a very long chain. Invariant: only the newest file is
 * written; a full file is flushed and becomes read-only.
 */
import { join } from 'node:path'
import { type Clock, type EventLog, LedgerError, systemClock } from '@ringledger/base'
import {
  KEY_INDEX_DEFAULT_ENTRIES,
  KEY_INDEX_DEFAULT_SLOTS,
  type KeyIndexEntry,
  type KeyIndexHeader,
  keyIndexFileBytes,
  keyIndexHash,
  keyIndexKey,
} from '@ringledger/protocol'
import type { IndexMark } from '../writer/checkpoint-file.ts'
import { StoreFiles } from '../writer/store-files.ts'
import { IndexFile, type IndexFileDependencies } from './index-file.ts'
import { isIndexFileName, nextIndexFileName } from './index-file-name.ts'
import { hasShape, readHeaderOf, truncateIndexFile } from './index-recovery.ts'

/**
 * The most entries that a query visits. A chain has every key of its slot, and files from other
 * brokers may have very long chains.
 */
const MAX_CHAIN_STEPS = 100_000

/** Lets a query continue after the results of an earlier one. */
export interface KeyPage {
  /** Only messages below this physical offset. */
  readonly belowOffset: number
  /** The query sets it if it has given up in a long chain. */
  isCut?: boolean
}

export interface KeyIndexOptions {
  /** `<storePathRootDir>/index` */
  directory: string
  /** maxHashSlotNum */
  slots?: number
  /** maxIndexNum */
  entries?: number
  files?: StoreFiles
  clock?: Clock
  log?: EventLog
}

export class KeyIndex {
  readonly #directory: string
  readonly #dependencies: IndexFileDependencies
  readonly #files: StoreFiles
  readonly #clock: Clock
  readonly #log: EventLog
  /** Oldest first. */
  #all: IndexFile[] = []
  #newest: IndexFile | undefined

  constructor(options: KeyIndexOptions) {
    this.#directory = options.directory
    const shape = {
      slots: options.slots ?? KEY_INDEX_DEFAULT_SLOTS,
      entries: options.entries ?? KEY_INDEX_DEFAULT_ENTRIES,
    }
    this.#files = options.files ?? new StoreFiles()
    this.#dependencies = { files: this.#files, shape, spare: undefined }
    this.#clock = options.clock ?? systemClock
    this.#log = options.log ?? (() => {})
    if (shape.slots < 1 || shape.entries < 2) {
      throw new LedgerError(
        'BAD_CONFIG',
        'maxHashSlotNum must be at least 1, and maxIndexNum at least 2',
      )
    }
    this.#files.disk.makeDirectory(this.#directory)
  }

  get lastUpdateTimestampMs(): number {
    return this.#newest?.header.endTimestampMs ?? 0
  }

  get lastUpdatePhysicalOffset(): number {
    return this.#newest?.header.endPhysicalOffset ?? 0
  }

  get mark(): IndexMark {
    const newest = this.#newest
    return { fileName: newest?.name ?? '', indexCount: newest?.header.indexCount ?? 0 }
  }

  /**
   * Truncates the index to `mark`; must be called first. `pagesTrusted`: the host has not crashed
   * since. Throws LedgerError `CORRUPT` if the files do not reach the mark; then call `clear`.
   */
  recover(mark: IndexMark, pagesTrusted: boolean): void {
    const { disk } = this.#files
    const { shape } = this.#dependencies
    const names = disk.list(this.#directory).filter(isIndexFileName)
    for (const name of names) if (name > mark.fileName) disk.remove(this.#pathOf(name))
    if (mark.fileName === '') return
    if (!names.includes(mark.fileName)) {
      throw new LedgerError('CORRUPT', `index file ${mark.fileName} is missing`)
    }
    const path = this.#pathOf(mark.fileName)
    if (!hasShape(disk, path, shape, mark.indexCount)) {
      throw new LedgerError(
        'CORRUPT',
        `${path} was created with a different maxHashSlotNum or maxIndexNum`,
      )
    }
    const { slots, entries } = shape
    const header = truncateIndexFile(disk, path, slots, entries, mark.indexCount, pagesTrusted)
    for (const name of names.filter((name) => name < mark.fileName)) {
      const full = this.#add(name, readHeaderOf(disk, this.#pathOf(name)))
      full.hasOtherShape = disk.stat(full.path)?.sizeBytes !== keyIndexFileBytes(slots, entries)
    }
    this.#add(mark.fileName, header)
    this.#files.add({ kind: 'unsynced', path, depth: 1 })
  }

  /** For recovery: an earlier process wrote the entries after `mark` without syncing them. */
  noteUnsynced(mark: IndexMark): void {
    for (const { name, path } of this.#all) {
      if (name >= mark.fileName) this.#files.add({ kind: 'unsynced', path, depth: 1 })
    }
  }

  /** Deletes every file of the index. */
  clear(): void {
    const found = this.#files.disk.list(this.#directory).filter(isIndexFileName)
    const names = new Set([...found, ...this.#all.map(({ name }) => name)])
    this.#all = []
    this.#newest = undefined
    for (const name of names) {
      this.#files.remove({ kind: 'remove', path: this.#pathOf(name), isSynced: false })
    }
  }

  /** Adds one key of a message. `keyHash` comes from `keyIndexHash`. */
  put(keyHash: number, physicalOffset: number, storeTimestampMs: number): void {
    let file = this.#newest
    if (file === undefined || file.isFull) file = this.#roll()
    file.put(keyHash, physicalOffset, storeTimestampMs)
  }

  /**
   * Physical offsets of messages whose key has the same hash, newest first, stored between
   * `beginMs` and `endMs`. Times are only exact to the second, and keys may share a hash: the
   * caller must read the messages and compare topic, key and time.
   */
  query(
    topic: string,
    key: string,
    maxNum: number,
    beginMs: number,
    endMs: number,
    page?: KeyPage,
  ): number[] {
    return this.hashQuery(keyIndexHash(keyIndexKey(topic, key)), maxNum, beginMs, endMs, page)
  }

  /** The same for a key's hash. */
  hashQuery(
    keyHash: number,
    maxNum: number = Number.MAX_SAFE_INTEGER,
    beginMs = 0,
    endMs: number = Number.MAX_SAFE_INTEGER,
    page?: KeyPage,
  ): number[] {
    const belowOffset = page?.belowOffset ?? Number.MAX_SAFE_INTEGER
    const search = {
      keyHash,
      beginMs,
      endMs,
      belowOffset,
      maxNum,
      found: [],
      stepsLeft: MAX_CHAIN_STEPS,
    }
    for (let at = this.#all.length - 1; at >= 0 && search.found.length < maxNum; at--) {
      const file = this.#all[at] as IndexFile
      const { path, header } = file
      if (file.hasOtherShape) {
        const text = `skipped key index file ${path}: it has another maxHashSlotNum or maxIndexNum`
        this.#log(text, 'store.file_ignored', { path })
      } else if (mayHold(header, search)) {
        file.search(keyHash, (entry) => take(entry, header, search))
      }
      // A page has no gap.
      if (page === undefined || search.stepsLeft > 0) continue
      page.isCut = true
      break
    }
    return search.found
  }

  /**
   * Deletes the oldest file if all of its messages lie below `position`; never the last file. False
   * when nothing was deleted.
   */
  removeOldestFile(position: number): boolean {
    const [oldest, next] = this.#all
    if (oldest === undefined || next === undefined) return false
    if (oldest.header.endPhysicalOffset >= position || !this.#files.release(oldest.path)) {
      return false
    }
    this.#all.shift()
    return true
  }

  /** Passes all entries to the writer. */
  flush(): void {
    this.#newest?.flush()
  }

  #roll(): IndexFile {
    const full = this.#newest
    full?.flush()
    const { endTimestampMs = 0, endPhysicalOffset = 0 } = full?.header ?? {}
    return this.#add(nextIndexFileName(this.#clock.wallMs(), full?.name), {
      beginTimestampMs: endTimestampMs,
      endTimestampMs,
      beginPhysicalOffset: endPhysicalOffset,
      endPhysicalOffset,
      slotCount: 0,
      indexCount: 1,
    })
  }

  #add(name: string, header: KeyIndexHeader): IndexFile {
    this.#newest = new IndexFile(this.#dependencies, name, this.#pathOf(name), header)
    this.#all.push(this.#newest)
    return this.#newest
  }

  #pathOf(name: string): string {
    return join(this.#directory, name)
  }
}

interface Search {
  keyHash: number
  beginMs: number
  endMs: number
  belowOffset: number
  maxNum: number
  found: number[]
  stepsLeft: number
}

function mayHold(header: KeyIndexHeader, search: Search): boolean {
  if (header.beginPhysicalOffset >= search.belowOffset) return false
  return header.endTimestampMs + 1000 > search.beginMs && header.beginTimestampMs <= search.endMs
}

/**
 * False when the search in this file is over: enough was found, or the next entries are too old.
 */
function take(entry: KeyIndexEntry, header: KeyIndexHeader, search: Search): boolean {
  const { found } = search
  const storedFromMs = header.beginTimestampMs + entry.timeDifferenceSeconds * 1000
  if (storedFromMs + 1000 <= search.beginMs) return false
  const isMatch =
    entry.keyHash === search.keyHash &&
    storedFromMs <= search.endMs &&
    entry.physicalOffset < search.belowOffset
  if (isMatch && !found.includes(entry.physicalOffset)) found.push(entry.physicalOffset)
  return found.length < search.maxNum && --search.stepsLeft > 0
}
