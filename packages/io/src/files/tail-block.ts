/**
 * Splits appended bytes into whole blocks for direct I/O, and caches the log's last block. The next
 * append rewrites that block with the same bytes followed by the new ones. Invariant: the rest of
 * the block, after the end of the log, is zero.
 */
import { assert } from '@ringledger/base'
import { allocateRegion, regionBuffer } from 'sharedarraybuffer-ringbuffer'
import type { DirectFile } from '../disk/disk.ts'

/** Reads `sizeBytes` at `position` of the log to the start of `target`. */
export type ReadLog = (position: number, target: Uint8Array, sizeBytes: number) => void

export class TailBlock {
  readonly #blockBytes: number
  readonly #readLog: ReadLog
  /**
   * The block in which the log ends. `#nextBlock` is for the block in which the next append will
   * end.
   */
  #block: Buffer
  #nextBlock: Buffer
  /** The end of the log in `#block`; -1 if the block's content is unknown. */
  #end = -1
  readonly #parts: Buffer[] = []

  constructor(blockBytes: number, readLog: ReadLog) {
    this.#blockBytes = blockBytes
    this.#readLog = readLog
    this.#block = regionBuffer(allocateRegion(blockBytes)).subarray(0, blockBytes)
    this.#nextBlock = regionBuffer(allocateRegion(blockBytes)).subarray(0, blockBytes)
  }

  /** Invalidates the cached block after the log was written or truncated by another path. */
  forget(): void {
    this.#end = -1
  }

  /**
   * Writes `bytes[offset, offset + sizeBytes)` at log position `position`, with one call. `file`
   * starts at position `base`. `offset` and `position` must have the same block alignment. Durable
   * if it returns true; for false, see {@link DirectFile.write}.
   * @throws DiskError
   */
  append(
    file: DirectFile,
    base: number,
    position: number,
    bytes: Buffer,
    offset: number,
    sizeBytes: number,
  ): boolean {
    const blockBytes = this.#blockBytes
    const inBlock = position % blockBytes
    assert(offset % blockBytes === inBlock, 'memory and log have the same block alignment')
    if (inBlock > 0 && this.#end !== position) {
      this.#readLog(position - inBlock, this.#block, inBlock)
    }
    this.#end = -1
    const headBytes = inBlock === 0 ? 0 : Math.min(sizeBytes, blockBytes - inBlock)
    const restBytes = (sizeBytes - headBytes) % blockBytes
    const restAt = offset + sizeBytes - restBytes
    const parts = this.#parts
    // They may still be there from a write that has thrown.
    parts.length = 0
    if (headBytes > 0) {
      bytes.copy(this.#block, inBlock, offset, offset + headBytes)
      this.#block.fill(0, inBlock + headBytes)
      parts.push(this.#block)
    }
    if (restAt > offset + headBytes) parts.push(bytes.subarray(offset + headBytes, restAt))
    if (restBytes > 0) {
      bytes.copy(this.#nextBlock, 0, restAt, restAt + restBytes)
      this.#nextBlock.fill(0, restBytes)
      parts.push(this.#nextBlock)
    }
    if (!file.write(parts, position - inBlock - base)) return false
    if (restBytes > 0) this.#swap()
    this.#end = position + sizeBytes
    return true
  }

  #swap(): void {
    const block = this.#block
    this.#block = this.#nextBlock
    this.#nextBlock = block
  }
}
