/**
 * The file `ringledger-ballast`: disk space that no other program can take. Only a serving leader
 * knows which segments are consumed, so the way out of a full disk needs starts and elections, and
 * both write. Invariant: the space is released in portions, each when it is needed, because
 * whatever has filled the disk may take the rest of a portion too.
 */
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { BLOCK_BYTES, type Disk, isNoSpace, OpenMode } from '../disk/disk.ts'
import { openOrCreate, withFile } from '../disk/whole-files.ts'
import type { StoreLayout } from './config.ts'

const MAX_BYTES = 8 * 1024 ** 2
const MAX_SHARE_OF_RESERVE = 1 / 8
const PORTIONS = 16
/** The log leaves these, so that a replica can still start and delete expired segments. */
const START_PORTIONS = 2

export class Ballast {
  /** 0: this store has no ballast. */
  readonly portionBytes: number
  readonly #disk: Disk
  readonly #directory: string
  readonly #path: string
  #sizeBytes: number

  constructor(disk: Disk, { directory, minimumFreeBytes, usesReserve }: StoreLayout) {
    const fullBytes = usesReserve ? Math.min(MAX_BYTES, minimumFreeBytes * MAX_SHARE_OF_RESERVE) : 0
    this.portionBytes = Math.floor(fullBytes / PORTIONS / BLOCK_BYTES) * BLOCK_BYTES
    this.#disk = disk
    this.#directory = directory
    this.#path = join(directory, 'ringledger-ballast')
    this.#sizeBytes = this.#measure()
  }

  get isComplete(): boolean {
    return this.#sizeBytes >= PORTIONS * this.portionBytes
  }

  /** Adds a portion. Its bytes are random, because a file system may compress. */
  grow(): void {
    const bytes = randomBytes(this.portionBytes - (this.#sizeBytes % this.portionBytes))
    const file = openOrCreate(this.#disk, this.#path)
    try {
      file.writeAt(bytes, 0, bytes.length, this.#sizeBytes)
      // A power loss would give the space to the program that fills the disk.
      file.sync()
    } finally {
      file.close()
    }
    if (this.#sizeBytes === 0) this.#disk.syncDirectory(this.#directory)
    this.#sizeBytes += bytes.length
  }

  releaseForStart(): void {
    if (this.#sizeBytes === 0 || this.#disk.freeBytes(this.#directory) >= this.portionBytes) return
    this.#shrinkTo(Math.max(0, this.#sizeBytes - this.portionBytes))
  }

  /** Releases a portion, plus the space of a batch and its index. False if too little is left. */
  releaseForBatch(batchBytes: number): boolean {
    const leftBytes = this.#measure() - this.portionBytes - 2 * batchBytes
    return leftBytes >= START_PORTIONS * this.portionBytes && this.#shrinkTo(leftBytes)
  }

  #shrinkTo(sizeBytes: number): boolean {
    this.#sizeBytes = sizeBytes
    try {
      withFile(this.#disk, this.#path, OpenMode.WRITE, (file) => {
        file.setLength(sizeBytes)
        // A journaling file system reuses the blocks only after its next commit.
        file.syncMetadata()
      })
      return true
    } catch (error) {
      // With copy-on-write, even a truncation may need space.
      if (!isNoSpace(error)) throw error
      return false
    }
  }

  /** A power loss before the sync of a portion may leave the file sparse. */
  #measure(): number {
    const stats = this.portionBytes > 0 ? this.#disk.stat(this.#path) : undefined
    return stats === undefined ? 0 : Math.min(stats.sizeBytes, stats.allocatedBytes)
  }
}
