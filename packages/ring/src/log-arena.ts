/**
 * The newest part of the log in shared memory, in the format in which it is written to disk. One
 * thread writes, any thread reads. Invariants:
 * - An entry is contiguous.
 * - The bytes from `oldest` to `appended` are intact.
 * - `oldest` is raised *before* bytes are overwritten. A reader copies first and calls `holds`
 *   afterwards, and so never trusts a torn copy.
 * - Bytes that are not yet durable, or that a peer's socket still reads (`pinned`), are never
 *   overwritten.
 */
import { assert } from '@ringledger/base'
import {
  ARENA_APPENDED,
  ARENA_COMMITTED,
  ARENA_DISPATCHED,
  ARENA_DURABLE,
  ARENA_LAP_END,
  ARENA_LAP_END_SLOTS,
  ARENA_LAP_END_STRIDE,
  ARENA_OLDEST,
  ARENA_PADDING_EXTRA_BYTES,
  PAGE_BYTES,
} from './layout.ts'
import { allocateRegion, regionBuffer } from './region.ts'
import { loadPosition, storePosition } from './sequence.ts'

/** Passed to other threads in `workerData`. */
export interface LogArenaShared {
  readonly data: SharedArrayBuffer
  /** Where the arena begins in `data`; absent: at its first byte. */
  readonly dataOffset?: number
  readonly control: SharedArrayBuffer
  readonly sizeBytes: number
  readonly maxEntryBytes: number
  /** Absent: `maxEntryBytes`. */
  readonly entryCapacityBytes?: number
}

/**
 * `oldest` advances in steps of this fraction of the arena: one atomic store per step, not per
 * entry.
 */
const OLDEST_STEPS = 64

export class LogArena {
  readonly shared: LogArenaShared
  /** The arena and its slack. Offsets from {@link offsetOf} and {@link claim} count in it. */
  readonly bytes: Buffer
  readonly view: DataView
  readonly sizeBytes: number
  readonly maxEntryBytes: number
  /** The longest entry that fits at all. It may have to wait until the rest is durable. */
  readonly entryCapacityBytes: number
  /**
   * Writer: the lowest position whose bytes a socket still reads, Infinity if there is none. They
   * are not overwritten.
   */
  pinned: number = Number.POSITIVE_INFINITY

  readonly #words: BigInt64Array
  readonly #stepBytes: number
  #end: number
  #appendedSeen: number
  #oldestSeen: number
  #durableSeen: number
  /** Below this position, sockets may still read bytes of a suffix that was truncated. */
  #truncatedBelow = 0

  /**
   * `sizeBytes` is a multiple of the page size and has space for at least four of the longest
   * entries; `maxEntryBytes` counts the header and body of the longest entry.
   */
  static allocate(options: {
    sizeBytes: number
    maxEntryBytes: number
    /** For rare entries above `maxEntryBytes`: less than half of `sizeBytes`. */
    entryCapacityBytes?: number
    /** Memory that holds other things, too; `offset` is a multiple of the page size. */
    within?: { readonly buffer: SharedArrayBuffer; readonly offset: number } | undefined
  }): LogArenaShared {
    const { sizeBytes, maxEntryBytes, entryCapacityBytes = maxEntryBytes, within } = options
    assert(sizeBytes > 0 && sizeBytes % PAGE_BYTES === 0, 'an arena is a whole number of pages')
    assert(
      maxEntryBytes > 0 && sizeBytes >= 4 * (maxEntryBytes + ARENA_PADDING_EXTRA_BYTES),
      'an arena holds at least four of the longest entries',
    )
    assert(
      entryCapacityBytes >= maxEntryBytes &&
        sizeBytes >= 2 * entryCapacityBytes + ARENA_PADDING_EXTRA_BYTES,
      'an arena holds any entry together with its padding',
    )
    const dataBytes = LogArena.dataBytes(sizeBytes, entryCapacityBytes)
    assert(
      within === undefined || within.buffer.byteLength >= within.offset + dataBytes,
      'the arena fits into the memory it is given',
    )
    return {
      data: within?.buffer ?? allocateRegion(dataBytes),
      dataOffset: within?.offset ?? 0,
      control: allocateRegion(PAGE_BYTES),
      sizeBytes,
      maxEntryBytes,
      entryCapacityBytes,
    }
  }

  /** Memory that an arena takes: `sizeBytes`, and slack for the entry that crosses its end. */
  static dataBytes(sizeBytes: number, maxEntryBytes: number): number {
    return sizeBytes + maxEntryBytes + ARENA_PADDING_EXTRA_BYTES
  }

  constructor(shared: LogArenaShared) {
    this.shared = shared
    this.sizeBytes = shared.sizeBytes
    this.maxEntryBytes = shared.maxEntryBytes
    this.entryCapacityBytes = shared.entryCapacityBytes ?? shared.maxEntryBytes
    const { data, dataOffset = 0 } = shared
    const dataBytes = data.byteLength - dataOffset
    this.bytes = regionBuffer(data).subarray(dataOffset)
    this.view = new DataView(data, dataOffset, dataBytes)
    this.#words = new BigInt64Array(shared.control, 0, PAGE_BYTES / 8)
    this.#stepBytes = Math.ceil(shared.sizeBytes / OLDEST_STEPS)
    this.#appendedSeen = this.appended
    this.#end = this.#appendedSeen
    this.#oldestSeen = this.oldest
    this.#durableSeen = this.durable
  }

  /** End of the appended log. The writer sets it after the bytes before it are in place. */
  get appended(): number {
    return loadPosition(this.#words, ARENA_APPENDED)
  }

  set appended(position: number) {
    assert(position <= this.#end, 'appended does not pass what was claimed')
    this.#appendedSeen = position
    storePosition(this.#words, ARENA_APPENDED, position)
  }

  /**
   * End of the part that a majority of the Raft group has. The writer sets it. It may be beyond
   * {@link durable}; the bytes in between are only here, and not in this replica's files.
   */
  get committed(): number {
    return loadPosition(this.#words, ARENA_COMMITTED)
  }

  set committed(position: number) {
    storePosition(this.#words, ARENA_COMMITTED, position)
  }

  /** The lowest position whose bytes are intact. {@link claim} raises it. */
  get oldest(): number {
    return loadPosition(this.#words, ARENA_OLDEST)
  }

  set oldest(position: number) {
    this.#oldestSeen = position
    storePosition(this.#words, ARENA_OLDEST, position)
  }

  /** End of the part that is on this replica's disk. The IO thread sets it. */
  get durable(): number {
    return loadPosition(this.#words, ARENA_DURABLE)
  }

  set durable(position: number) {
    storePosition(this.#words, ARENA_DURABLE, position)
  }

  /**
   * End of the part from which the broker has built its consume queues. The broker thread sets it.
   */
  get dispatched(): number {
    return loadPosition(this.#words, ARENA_DISPATCHED)
  }

  set dispatched(position: number) {
    storePosition(this.#words, ARENA_DISPATCHED, position)
  }

  /** The offset in {@link bytes} of an entry (or padding) that starts at `position`. */
  offsetOf(position: number): number {
    return position % this.sizeBytes
  }

  /**
   * Whether the bytes from `position` on were intact during everything that was read before this
   * call. Check it after copying.
   */
  holds(position: number): boolean {
    return this.oldest <= position
  }

  /**
   * Writer, before there are readers: empties the arena. The log ends at `position` and is durable
   * up to there.
   */
  reset(position: number): void {
    this.#restartAt(position)
    this.#durableSeen = position
    this.durable = position
  }

  /**
   * Writer: reserves space for one entry or padding at `position`, which is the end of the last
   * claim or the start of an earlier one that is not yet appended; claims from there on are then
   * void. Returns its offset in {@link bytes}, or -1 while the bytes that it would overwrite are
   * pinned or not durable.
   */
  claim(position: number, sizeBytes: number): number {
    assert(
      sizeBytes > 0 && sizeBytes <= this.entryCapacityBytes + ARENA_PADDING_EXTRA_BYTES,
      'a claim is at most one entry long',
    )
    return this.#claim(position, position + sizeBytes)
  }

  /**
   * Writer: the same for a run of entries, which may turn out shorter: the next claim then begins
   * where it really ends. If it continues into the next lap, `endLap` must follow.
   */
  claimRun(position: number, sizeBytes: number): number {
    assert(sizeBytes > 0 && sizeBytes < this.sizeBytes, 'a run is shorter than a lap')
    return this.#claim(position, position + sizeBytes)
  }

  /** Writer: the entry that crosses the end of a lap, or reaches it, ends at `position`. */
  endLap(position: number): void {
    const lap = Math.floor(position / this.sizeBytes)
    storePosition(this.#words, this.#lapEndIndex(lap), position)
  }

  #claim(position: number, end: number): number {
    assert(
      position >= this.#appendedSeen && position <= this.#end,
      'claims follow one another without a gap',
    )
    if (position < this.#truncatedBelow) {
      if (this.pinned < end) return -1
      // No socket reads truncated bytes any more, so later pins are of the bytes that replace them.
      if (this.pinned >= this.#truncatedBelow) this.#truncatedBelow = 0
    }
    const overwrittenTo = end - this.sizeBytes
    if (overwrittenTo > this.#oldestSeen && !this.#raiseOldest(overwrittenTo)) return -1
    if (position < Math.floor(end / this.sizeBytes) * this.sizeBytes) this.endLap(end)
    this.#end = end
    return position % this.sizeBytes
  }

  /**
   * Writer: claims within [position, end) succeed only when no byte below the returned position is
   * {@link pinned}. Where a suffix was truncated, sockets may still read the old bytes of the same
   * positions.
   */
  pinFloor(position: number, end: number): number {
    return position < this.#truncatedBelow ? end : end - this.sizeBytes
  }

  /**
   * Writer: from now on the log ends at `position`. Append beyond it only after the IO thread has
   * truncated its files and lowered `durable`; until then `durable` covers bytes that are gone.
   */
  truncate(position: number): void {
    assert(position <= this.#end, 'truncation does not lengthen the log')
    this.#truncatedBelow = Math.max(this.#truncatedBelow, this.#end)
    this.#durableSeen = Math.min(this.#durableSeen, position)
    if (position < this.#oldestSeen) {
      this.#restartAt(position)
      return
    }
    this.#end = position
    this.appended = position
  }

  /**
   * Calls `visit` for the contiguous pieces of [from, to), in order. `from` and `to` may lie within
   * entries. The reader checks {@link holds}(from) after it has used the bytes.
   */
  forEachPiece(
    from: number,
    to: number,
    visit: (position: number, offset: number, sizeBytes: number) => void,
  ): void {
    let position = from
    while (position < to) {
      const lap = Math.floor(position / this.sizeBytes)
      const lapStart = lap * this.sizeBytes
      const inSlack = position < this.#lapEnd(lap)
      const nextLapEnd = inSlack
        ? this.#lapEnd(lap)
        : lapStart + this.sizeBytes < to
          ? this.#lapEnd(lap + 1)
          : to
      const end = Math.min(to, nextLapEnd)
      const offset = inSlack ? this.sizeBytes + position - lapStart : position - lapStart
      visit(position, offset, end - position)
      position = end
    }
  }

  #restartAt(position: number): void {
    this.#end = position
    const lap = Math.floor(position / this.sizeBytes)
    storePosition(this.#words, this.#lapEndIndex(lap), lap * this.sizeBytes)
    this.oldest = position
    this.appended = position
  }

  #raiseOldest(overwrittenTo: number): boolean {
    let limit = Math.min(this.#durableSeen, this.pinned)
    if (overwrittenTo > limit) {
      this.#durableSeen = Math.min(this.durable, this.#end)
      limit = Math.min(this.#durableSeen, this.pinned)
      if (overwrittenTo > limit) return false
    }
    this.oldest = Math.min(overwrittenTo + this.#stepBytes, limit)
    return true
  }

  /**
   * The position at which the entry that crosses the start of `lap` ends. It is kept within bounds
   * in case a slow reader finds a word that is already reused.
   */
  #lapEnd(lap: number): number {
    const lapStart = lap * this.sizeBytes
    const end = loadPosition(this.#words, this.#lapEndIndex(lap))
    if (end < lapStart) return lapStart
    return Math.min(end, lapStart + this.entryCapacityBytes + ARENA_PADDING_EXTRA_BYTES)
  }

  #lapEndIndex(lap: number): number {
    return ARENA_LAP_END + (lap % ARENA_LAP_END_SLOTS) * ARENA_LAP_END_STRIDE
  }
}
