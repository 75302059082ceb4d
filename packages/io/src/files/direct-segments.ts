/**
 * Appends to segment files with direct I/O. This takes one system call and saves one copy of the
 * data, which is most of a write's CPU time. Invariant: once the file system has rejected a direct
 * write, all further writes use the page cache.
 */
import { allocateRegion, regionBuffer } from 'sharedarraybuffer-ringbuffer'
import type { DirectFile, Disk } from '../disk/disk.ts'
import { type ReadLog, TailBlock } from './tail-block.ts'

/** The most zeros that are written at once. */
export const MAX_ZEROS_BYTES: number = 256 * 1024
export const ZEROS: Buffer = regionBuffer(allocateRegion(MAX_ZEROS_BYTES))

export class DirectSegments {
  readonly #disk: Disk
  readonly #segmentBytes: number
  readonly #pathOf: (base: number) => string
  readonly #readLog: ReadLog
  #file: DirectFile | undefined
  /** The start of the segment that is open; -1 if there is none. */
  #base = -1
  #tail: TailBlock | undefined
  #rejected = false

  constructor(
    disk: Disk,
    segmentBytes: number,
    pathOf: (base: number) => string,
    readLog: ReadLog,
  ) {
    this.#disk = disk
    this.#segmentBytes = segmentBytes
    this.#pathOf = pathOf
    this.#readLog = readLog
  }

  /**
   * Appends within the segment at `base`, see {@link TailBlock.append}. Durable when it returns
   * true. False: direct writes do not work, now or later. @throws DiskError
   */
  append(
    base: number,
    position: number,
    bytes: Buffer,
    offset: number,
    sizeBytes: number,
  ): boolean {
    const file = this.#open(base)
    if (file === undefined) return false
    this.#tail ??= new TailBlock(file.blockBytes, this.#readLog)
    return this.#tail.append(file, base, position, bytes, offset, sizeBytes) || this.#reject()
  }

  /**
   * Writes zeros after the end of the log, in the segment at `base`. Starts at the next block,
   * because the rest of the log's last block is already zero. Returns true once they are durable,
   * or false if the caller must fall back to a buffered write.
   */
  writeZeros(base: number, position: number, sizeBytes: number): boolean {
    const file = this.#open(base)
    if (file === undefined) return false
    const { blockBytes } = file
    const skipped = (blockBytes - (position % blockBytes)) % blockBytes
    const zeroBytes = sizeBytes - skipped
    if (zeroBytes <= 0) return true
    if (zeroBytes % blockBytes !== 0) return false
    const parts = [ZEROS.subarray(0, zeroBytes)]
    return file.write(parts, position + skipped - base) || this.#reject()
  }

  /** Others have written to the files: the last block must be read again. */
  forget(): void {
    this.#tail?.forget()
  }

  /** Closes the open file, which may then be deleted. */
  close(): void {
    this.forget()
    this.#file?.close()
    this.#file = undefined
    this.#base = -1
  }

  #open(base: number): DirectFile | undefined {
    if (this.#rejected || this.#base === base) return this.#file
    this.close()
    const file = this.#disk.openDirect(this.#pathOf(base))
    if (file === undefined) {
      this.#reject()
      return undefined
    }
    this.#file = file
    this.#base = base
    if (this.#segmentBytes % file.blockBytes !== 0) this.#reject()
    return this.#file
  }

  #reject(): false {
    this.#rejected = true
    this.close()
    return false
  }
}
