/**
 * A block cache of the log files for readers that lag behind the arena: consumers of different
 * queues read neighbouring messages at about the same time. Invariant: a block holds only committed
 * bytes. Those change only in a repair, so a reader that finds corruption calls `forget`.
 */
import { readAll } from '@ringledger/base/internal'
import type { LogFiles } from './log-files.ts'

export const LOG_BLOCK_BYTES: number = 64 * 1024
/** Enough for consumers of several queues. */
const USUAL_BLOCKS = 32
const NO_BLOCK = -1

export class LogBlocks {
  readonly #files: LogFiles
  /** Allocated by the first load: most replicas never have readers that lag so far. */
  #bytes: Buffer | undefined
  readonly #maxSlots: number
  #slots: number
  /**
   * The block number in each slot. The cache is direct-mapped: a block's slot is its number modulo
   * the slot count.
   */
  readonly #numbers: Float64Array
  readonly #filledBytes: Int32Array
  /** The last block found holds [start, end) of the log, at offset #foundAt of the buffer. */
  #foundStart = 0
  #foundEnd = 0
  #foundAt = 0

  /** `bytes`: the memory for the blocks; by default the cache allocates its own. */
  constructor(files: LogFiles, bytes?: Buffer) {
    this.#files = files
    this.#bytes = bytes
    const capacity = bytes === undefined ? USUAL_BLOCKS : Math.floor(bytes.length / LOG_BLOCK_BYTES)
    this.#maxSlots = capacity
    this.#slots = Math.min(capacity, USUAL_BLOCKS)
    this.#numbers = new Float64Array(capacity).fill(NO_BLOCK)
    this.#filledBytes = new Int32Array(capacity)
  }

  /**
   * Uses all of the memory from now on. Until then the unused part costs nothing, because the
   * operating system allocates pages on first access.
   */
  useAll(): void {
    this.#slots = this.#maxSlots
  }

  /** The buffer offset of [position, end) if it is cached contiguously; otherwise -1. */
  offsetOf(position: number, end: number): number {
    if (position >= this.#foundStart && end <= this.#foundEnd) {
      return this.#foundAt + (position - this.#foundStart)
    }
    if (!this.#holds(position, end)) return -1
    const slot = this.#slotOf(position)
    if (this.#slotOf(end - 1) < slot) return -1
    const inBlock = position % LOG_BLOCK_BYTES
    this.#foundAt = slot * LOG_BLOCK_BYTES
    this.#foundStart = position - inBlock
    this.#foundEnd = this.#foundStart + (this.#filledBytes[slot] as number)
    return this.#foundAt + inBlock
  }

  /** Copies [position, position + sizeBytes) if the blocks have all of it. */
  copy(position: number, sizeBytes: number, target: Buffer, targetOffset: number): boolean {
    const bytes = this.#bytes
    if (bytes === undefined) return false
    const start = this.offsetOf(position, position + sizeBytes)
    if (start >= 0) {
      bytes.copy(target, targetOffset, start, start + sizeBytes)
      return true
    }
    if (!this.#holds(position, position + sizeBytes)) return false
    let done = 0
    while (done < sizeBytes) {
      const inBlock = (position + done) % LOG_BLOCK_BYTES
      const count = Math.min(sizeBytes - done, LOG_BLOCK_BYTES - inBlock)
      const start = this.#slotOf(position + done) * LOG_BLOCK_BYTES + inBlock
      bytes.copy(target, targetOffset + done, start, start + count)
      done += count
    }
    return true
  }

  /**
   * Reads the block of `position` up to `committed`, unless it has that much already. @throws
   * DiskError
   */
  load(position: number, committed: number): void {
    const number = Math.floor(position / LOG_BLOCK_BYTES)
    const start = number * LOG_BLOCK_BYTES
    const wantedBytes = Math.min(LOG_BLOCK_BYTES, committed - start)
    const slot = number % this.#slots
    const isThere = this.#numbers[slot] === number
    if (isThere && (this.#filledBytes[slot] as number) >= wantedBytes) return
    this.#bytes ??= Buffer.allocUnsafeSlow(this.#slots * LOG_BLOCK_BYTES)
    this.#numbers[slot] = NO_BLOCK
    this.#foundEnd = 0
    const known = isThere ? (this.#filledBytes[slot] as number) : 0
    const target = slot * LOG_BLOCK_BYTES + known
    const count = readAll(this.#files, start + known, this.#bytes, target, wantedBytes - known)
    this.#filledBytes[slot] = known + count
    this.#numbers[slot] = number
  }

  forget(): void {
    this.#numbers.fill(NO_BLOCK)
    this.#foundEnd = 0
  }

  #holds(position: number, end: number): boolean {
    for (let at = position; at < end; ) {
      const start = at - (at % LOG_BLOCK_BYTES)
      const slot = this.#slotOf(at)
      if ((this.#numbers[slot] as number) * LOG_BLOCK_BYTES !== start) return false
      const filledEnd = start + (this.#filledBytes[slot] as number)
      if (filledEnd < Math.min(end, start + LOG_BLOCK_BYTES)) return false
      at = start + LOG_BLOCK_BYTES
    }
    return true
  }

  #slotOf(position: number): number {
    return Math.floor(position / LOG_BLOCK_BYTES) % this.#slots
  }
}
