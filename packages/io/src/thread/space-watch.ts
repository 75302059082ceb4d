/**
 * Watches the free space of a store's disk, on the I/O thread. Invariant: with `usesReserve`, the
 * log takes at most half of what was left when the reserve was exhausted. The owner needs the other
 * half for the files that it must write before a segment may be deleted.
 */
import { DiskLevel, lastReserveBytes, levelOfFullDisk } from '@ringledger/base'
import type { LogStore } from '../store/log-store.ts'
import type { IoPort } from './io-port.ts'

/** If the disk is full, free space is checked again after this time. */
export const SPACE_RETRY_MS = 250
/**
 * Free space is checked each time the log has grown by this much, and after this time, because
 * other programs use the disk, too.
 */
const SPACE_CHECK_BYTES: number = 16 * 1024 ** 2
const SPACE_CHECK_MS = 2_000

export class SpaceWatch {
  readonly #store: LogStore
  readonly #fullLevel: Int32Array
  #level: DiskLevel = DiskLevel.OK
  /** The free space that the log leaves to the owner. */
  #sparedBytes = 0
  #checkAtPosition = 0
  #checkAtMs = 0
  #fitsToPosition = 0

  constructor(store: LogStore, port: IoPort) {
    this.#store = store
    this.#fullLevel = new Int32Array(port.fullLevel)
  }

  get isFull(): boolean {
    return this.#level !== DiskLevel.OK
  }

  /** The log may grow up to here without another look at the disk. */
  get fitsToPosition(): number {
    return this.#fitsToPosition
  }

  /** Whether the log may grow up to `position`. */
  fits(position: number): boolean {
    const { layout, zeroAhead } = this.#store
    if (!layout.usesReserve || position <= this.#fitsToPosition) return true
    const usableBytes = Math.max(0, this.#measure() - this.#sparedBytes)
    // The disk fills faster than the regular checks expect.
    this.#checkAtMs = 0
    return position <= zeroAhead.zeroedTo + usableBytes
  }

  /** `isBlocked`: a batch waits for space, and detects it when its retry succeeds. */
  checkIfDue(nowMs: number, isBlocked: boolean): void {
    const store = this.#store
    if (nowMs < this.#checkAtMs && store.end.position < this.#checkAtPosition) return
    const { minimumFreeBytes, fullAboveRatio, fullUntilRatio, spaceCheckBytes } = store.layout
    const freeBytes = this.#measure()
    this.#checkAtPosition = store.end.position + Math.min(spaceCheckBytes, SPACE_CHECK_BYTES)
    this.#checkAtMs = nowMs + (this.isFull ? SPACE_RETRY_MS : SPACE_CHECK_MS)
    if (isBlocked) return
    const usedRatio = fullAboveRatio < 1 ? store.usedRatio() : 0
    // A full disk must be below the thresholds by a margin, so that the state does not flap.
    const isFull =
      freeBytes < minimumFreeBytes + (this.isFull ? SPACE_CHECK_BYTES : 0) ||
      usedRatio > Math.min(fullAboveRatio, this.isFull ? fullUntilRatio : 1)
    this.#set(isFull ? levelOfFullDisk(freeBytes, usedRatio, minimumFreeBytes) : DiskLevel.OK)
  }

  /** A write has found no space, whatever the file system reports. */
  onNoSpace(nowMs: number): void {
    this.#set(DiskLevel.EXHAUSTED)
    this.#checkAtMs = nowMs + SPACE_RETRY_MS
  }

  /**
   * Releases ballast for a blocked batch that ends at `position`, if the log has no entry of the
   * current term: a new leader serves only once its first entry has committed.
   */
  releaseForElection(position: number): boolean {
    const { ballast, end, hardState } = this.#store
    if (end.term >= hardState.current.term) return false
    const freeBytes = this.#store.freeBytes()
    if (!ballast.releaseForBatch(position - end.position)) return false
    this.#sparedBytes = Math.min(this.#sparedBytes, freeBytes) + ballast.portionBytes / 2
    return true
  }

  /** Returns the free bytes. */
  #measure(): number {
    const store = this.#store
    const freeBytes = store.freeBytes()
    const lastBytes = lastReserveBytes(store.layout.minimumFreeBytes)
    if (this.#level !== DiskLevel.EXHAUSTED) this.#sparedBytes = Math.min(lastBytes, freeBytes) / 2
    // Index units and the owner's files grow with the log.
    this.#fitsToPosition = store.end.position + (freeBytes - lastBytes) / 2
    return freeBytes
  }

  #set(level: DiskLevel): void {
    this.#level = level
    if (this.isFull) Atomics.store(this.#fullLevel, 0, level)
  }
}
