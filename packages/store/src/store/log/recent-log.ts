/**
 * Copies of recently dispatched entries, for consumers that are further behind than the arena. Only
 * dispatch adds to it, so no reader can evict anything. Owns the rules that it has only verified
 * bytes, and that it grows slowly and only for messages that somebody may need: the first write to
 * a page of memory costs ten times as much as the copy, and would delay sends and the tail.
 */
import type { Clock } from '@ringledger/base'
import { ENTRY_HEADER_BYTES } from '@ringledger/protocol'
import { copyBytes, type LogArena } from 'sharedarraybuffer-ringbuffer'
import { passRange, type ReadTarget, Source } from '../cache/pieces.ts'

const MIB = 1024 * 1024
const GROWTH_BYTES_PER_MS: number = (8 * MIB) / 1000
const MAX_BURST_BYTES: number = 4 * MIB
/**
 * A topic with a smaller share of the log is sparse: each of its messages would cost a read of its
 * own. While the cache cannot grow fast enough for all, sparse topics go first.
 */
const SPARSE_SHARE = 1 / 8
const MAX_SPARSE_BURST_BYTES = MIB
/** Adjacent entries are copied and evicted together, up to this size. */
const MAX_EXTENT_BYTES: number = 256 * 1024
/** A run is copied once the log has grown by this much. */
const COPY_BYTES: number = 64 * 1024
/** An extent has its position in the log, its position in the ring, and its size. */
const EXTENT_FIELDS = 3
const BYTES_PER_EXTENT = 1024

/** Kept for each topic. */
export interface LogShare {
  lastPosition: number
  /** How many bytes it may still add as a sparse topic. */
  sparseBytes: number
}

export interface OfferingQueue {
  readonly maxOffset: number
  readonly added: { readonly logShare: LogShare }
  readonly readers: { hasBacklog(maxOffset: number, nowMs: number): boolean } | undefined
}

export class RecentLog {
  isLeader = false
  /** What its pieces refer to. */
  readonly #memory: Buffer
  readonly #arena: LogArena
  readonly #clock: Clock
  /** The part of `#memory` behind `#extents`. */
  readonly #bytes: Buffer
  /** A ring, in the order of the log. */
  readonly #extents: Float64Array
  readonly #maxExtents: number
  #first = 0
  #end = 0
  #found = 0
  /** Bytes that were ever written or skipped; modulo the size it is the next offset. */
  #written = 0
  #growthBytes = MAX_BURST_BYTES
  #grownAtMs = 0
  /** Entries that were admitted but not copied yet. */
  #runFrom = 0
  #runTo = 0

  constructor(arena: LogArena, shared: SharedArrayBuffer | undefined, clock: Clock) {
    const memory = shared ?? new SharedArrayBuffer(0)
    const sizeBytes = memory.byteLength
    this.#arena = arena
    this.#clock = clock
    this.#maxExtents = Math.floor(sizeBytes / BYTES_PER_EXTENT)
    this.#extents = new Float64Array(memory, 0, this.#maxExtents * EXTENT_FIELDS)
    const { byteLength } = this.#extents
    this.#memory = Buffer.from(memory, 0, sizeBytes)
    this.#bytes = this.#memory.subarray(byteLength)
  }

  get usedBytes(): number {
    return Math.min(this.#written, this.#bytes.length)
  }

  /** A message of the Raft log was dispatched. Call `flush` after the last one. */
  offer(queue: OfferingQueue, physicalOffset: number, sizeBytes: number): void {
    const { readers } = queue
    if ((readers === undefined && !this.isLeader) || this.#maxExtents === 0) return
    const position = physicalOffset - ENTRY_HEADER_BYTES
    const entryBytes = ENTRY_HEADER_BYTES + sizeBytes
    const isSparse = spend(queue.added.logShare, position, entryBytes)
    const isWanted = isSparse || readers?.hasBacklog(queue.maxOffset, this.#grownAtMs)
    if (!isWanted || !this.#mayGrow(isSparse, entryBytes)) return
    if (position !== this.#runTo || position - this.#runFrom >= MAX_EXTENT_BYTES) {
      this.#copyRun()
      this.#runFrom = position
    }
    this.#runTo = position + entryBytes
  }

  /** `endPosition`: how far the log is dispatched. */
  flush(endPosition: number = Number.POSITIVE_INFINITY): void {
    // Until then the arena serves the run, and consumers at the tail do not wait for its copy.
    const waitingBytes = endPosition - this.#runFrom
    if (waitingBytes >= Math.min(COPY_BYTES, this.#arena.sizeBytes / 16)) this.#copyRun()
    const nowMs = this.#clock.monotonicMs()
    const grownBytes = this.#growthBytes + (nowMs - this.#grownAtMs) * GROWTH_BYTES_PER_MS
    this.#growthBytes = Math.min(MAX_BURST_BYTES, grownBytes)
    this.#grownAtMs = nowMs
  }

  /** Copies a range of the log, or only looks for it without `target`. */
  copy(position: number, sizeBytes: number, target?: ReadTarget, targetOffset = 0): boolean {
    const at = this.#find(position)
    if (at < 0) return false
    const extents = this.#extents
    const inExtent = position - (extents[at] as number)
    if (inExtent + sizeBytes > (extents[at + 2] as number)) return false
    if (target === undefined) return true
    const inRing = ((extents[at + 1] as number) % this.#bytes.length) + inExtent
    const start = this.#bytes.byteOffset + inRing
    passRange(Source.RECENT, this.#memory, start, start + sizeBytes, target, targetOffset)
    return true
  }

  /** The first position from this one on that it has; Infinity if there is none. */
  nextFrom(position: number): number {
    const extents = this.#extents
    const at = this.#find(position)
    if (at >= 0 && position < extents[at]! + extents[at + 2]!) return position
    const next = at < 0 ? this.#first : this.#found + 1
    return next < this.#end ? extents[this.#indexOf(next)]! : Number.POSITIVE_INFINITY
  }

  /** The log was replaced. */
  clear(): void {
    this.#first = this.#end
    this.#runFrom = this.#runTo
  }

  #mayGrow(isSparse: boolean, entryBytes: number): boolean {
    if (this.#written >= this.#bytes.length) return true
    if (this.#growthBytes <= (isSparse ? 0 : MAX_BURST_BYTES / 2)) return false
    this.#growthBytes -= entryBytes
    return true
  }

  #copyRun(): void {
    const from = this.#runFrom
    const to = this.#runTo
    this.#runFrom = to
    if (from === to || !this.#arena.holds(from)) return
    const end = this.#end
    this.#arena.forEachPiece(from, to, this.#add)
    // The arena may have been overwritten during the copy.
    if (!this.#arena.holds(from)) this.#end = Math.max(this.#first, end)
  }

  readonly #add = (position: number, offset: number, sizeBytes: number): void => {
    const ringBytes = this.#bytes.length
    if (sizeBytes > ringBytes) return
    const leftBytes = ringBytes - (this.#written % ringBytes)
    const start = this.#written + (sizeBytes > leftBytes ? leftBytes : 0)
    this.#written = start + sizeBytes
    const extents = this.#extents
    while (this.#first < this.#end) {
      const isOverwritten = extents[this.#indexOf(this.#first) + 1]! < this.#written - ringBytes
      if (!isOverwritten && this.#end - this.#first < this.#maxExtents) break
      this.#first += 1
    }
    copyBytes(this.#arena.bytes, offset, this.#bytes, start % ringBytes, sizeBytes)
    const at = this.#indexOf(this.#end++)
    extents[at] = position
    extents[at + 1] = start
    extents[at + 2] = sizeBytes
  }

  /** The index of the last extent that begins at or below `position`; -1 if there is none. */
  #find(position: number): number {
    const extents = this.#extents
    let low = this.#first
    let high = this.#end
    if (low === high || position < extents[this.#indexOf(low)]!) return -1
    // A reader asks for the same message several times, and then for one shortly behind it.
    const found = this.#found
    if (found > low && found < high && extents[this.#indexOf(found)]! <= position) low = found
    for (let step = 1; low + step < high; step *= 4) {
      if (extents[this.#indexOf(low + step)]! > position) high = low + step
      else low += step
    }
    while (high - low > 1) {
      const middle = Math.floor((low + high) / 2)
      if (extents[this.#indexOf(middle)]! <= position) low = middle
      else high = middle
    }
    this.#found = low
    return this.#indexOf(low)
  }

  #indexOf(extent: number): number {
    return (extent % this.#maxExtents) * EXTENT_FIELDS
  }
}

/** Whether the topic's entry is within the share of a sparse topic. */
function spend(share: LogShare, position: number, entryBytes: number): boolean {
  const earnedBytes = share.sparseBytes + (position - share.lastPosition) * SPARSE_SHARE
  const leftBytes = Math.min(MAX_SPARSE_BURST_BYTES, earnedBytes) - entryBytes
  share.lastPosition = position
  share.sparseBytes = Math.max(0, leftBytes)
  return leftBytes >= 0
}
