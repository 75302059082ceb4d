/**
 * One key index file. New entries are collected in a batch, which becomes a job when it is full or
 * flushed. Invariants: a batch is searched in memory until its job is done; the header in memory is
 * authoritative, except for its count of slots.
 */
import {
  KEY_INDEX_ENTRY_BYTES,
  KEY_INDEX_SLOT_BYTES,
  type KeyIndexEntry,
  type KeyIndexHeader,
  keyIndexEntryAt,
  keyIndexSlotAt,
  readKeyIndexEntry,
} from '@ringledger/protocol'
import { IndexBatch } from '../writer/index-batch.ts'
import type { IndexShape } from '../writer/jobs.ts'
import type { StoreFiles } from '../writer/store-files.ts'

type Visit = (entry: KeyIndexEntry) => boolean

export interface IndexFileDependencies {
  readonly files: StoreFiles
  readonly shape: IndexShape
  /** Batches are large, so the files share one for reuse. */
  spare: IndexBatch | undefined
}

const entryBytes = new Uint8Array(KEY_INDEX_ENTRY_BYTES)
const slotBytes: Uint8Array = entryBytes.subarray(0, KEY_INDEX_SLOT_BYTES)
const view: DataView = new DataView(entryBytes.buffer)

export class IndexFile {
  readonly name: string
  readonly path: string
  readonly header: KeyIndexHeader
  /** It has another maxHashSlotNum or maxIndexNum, so it cannot be searched. */
  hasOtherShape = false
  readonly #dependencies: IndexFileDependencies
  /** The batches that are not in the file yet, oldest first. */
  readonly #batches: IndexBatch[] = []
  /** The last of them, until it becomes a job. */
  #open: IndexBatch | undefined

  constructor(
    dependencies: IndexFileDependencies,
    name: string,
    path: string,
    header: KeyIndexHeader,
  ) {
    this.#dependencies = dependencies
    this.name = name
    this.path = path
    this.header = header
  }

  get isFull(): boolean {
    return this.header.indexCount >= this.#dependencies.shape.entries
  }

  put(keyHash: number, physicalOffset: number, storeTimestampMs: number): void {
    const header = this.header
    if (header.indexCount === 1) {
      header.beginTimestampMs = storeTimestampMs
      header.beginPhysicalOffset = physicalOffset
    }
    const batch = this.#open ?? this.#begin()
    const seconds = Math.floor((storeTimestampMs - header.beginTimestampMs) / 1000)
    batch.add(keyHash, physicalOffset, Math.max(0, seconds))
    header.endTimestampMs = storeTimestampMs
    header.endPhysicalOffset = physicalOffset
    header.indexCount++
    if (batch.isFull) this.flush()
  }

  /** Passes the new entries to the writer. */
  flush(): void {
    const batch = this.#open
    if (batch === undefined) return
    this.#open = undefined
    const { files, shape } = this.#dependencies
    const job = { path: this.path, shape, first: batch.first, header: { ...this.header } }
    files.appendToIndex({ kind: 'index', ...job }, batch.payload, () => {
      this.#dependencies.spare = this.#batches.shift()
    })
  }

  /** Visits entries whose key may have this hash, newest first, until `visit` returns false. */
  search(keyHash: number, visit: Visit): void {
    for (let at = this.#batches.length - 1; at >= 0; at--) {
      if (!searchBatch(this.#batches[at] as IndexBatch, keyHash, visit)) return
    }
    const inMemoryFrom = this.#batches[0]?.first ?? this.header.indexCount
    if (inMemoryFrom > 1) this.#searchFile(keyHash, inMemoryFrom, visit)
  }

  #begin(): IndexBatch {
    const batch = this.#dependencies.spare ?? new IndexBatch()
    this.#dependencies.spare = undefined
    batch.restart(this.header.indexCount)
    this.#batches.push(batch)
    return (this.#open = batch)
  }

  /** Walks the chain of `keyHash`. Entries from `limit` on are passed, but not visited. */
  #searchFile(keyHash: number, limit: number, visit: Visit): void {
    const { files, shape } = this.#dependencies
    const isWritten = files.reads.pending.has(this.path)
    // An entry is in the file once a slot points to it. The cache must not keep bytes beyond it.
    const read = (target: Uint8Array, position: number, endNumber: number): void => {
      const stableBytes = keyIndexEntryAt(Math.max(limit, endNumber), shape.slots)
      target.fill(0)
      files.read(this.path, target, position, isWritten ? stableBytes : Infinity)
    }
    read(slotBytes, keyIndexSlotAt(keyHash, shape.slots), 0)
    let number = view.getInt32(0)
    let below = shape.entries
    while (number > 0 && number < below) {
      read(entryBytes, keyIndexEntryAt(number, shape.slots), number + 1)
      const entry = readKeyIndexEntry(view, 0)
      if (number < limit && !visit(entry)) return
      below = number
      number = entry.previousEntry
    }
  }
}

function searchBatch(batch: IndexBatch, keyHash: number, visit: Visit): boolean {
  for (let item = batch.newest(keyHash); item >= 0; item = batch.older(item)) {
    const entry = {
      keyHash: batch.keyHashes[item]!,
      physicalOffset: batch.physicalOffsets[item]!,
      timeDifferenceSeconds: batch.timeDifferencesSeconds[item]!,
      previousEntry: 0,
    }
    if (!visit(entry)) return false
  }
  return true
}
