/**
 * Keeps zero-filled space after the end of the log, so that writes overwrite blocks that are
 * already allocated. Invariant: only zeros are written, and only after the end of the log.
 */
import { MAX_ZEROS_BYTES } from './direct-segments.ts'
import type { SegmentFiles } from './segment-files.ts'

/**
 * The size of one step. A step is written and synced while no batch of entries is waiting, so that
 * a batch waits for at most one step. The size was chosen by five runs of each variant, on a
 * machine with two cores and other load on the same disk, with batches of 128 KiB every 0.5 ms. The
 * table shows the best and the median run:
 *
 *   blocks after the log         MB/s        p50 of write + fdatasync   p99 of the whole cycle
 *   sparse file                  121 / 109   0.37 / 0.42 ms             3.8 / 6.5 ms
 *   fallocate (unwritten)        126 / 111   0.40 / 0.46 ms             1.8 / 4.1 ms
 *   zeroed in steps of 1 MiB     126 / 101   0.24 / 0.26 ms             4.8 / 5.6 ms
 *   zeroed in steps of 256 KiB   163 / 140   0.19 / 0.22 ms             1.4 / 3.9 ms
 *   all zeroed before            156 / 130   0.22 / 0.30 ms             1.3 / 3.8 ms
 *
 * A step takes 0.4 ms (1 MiB: 1.0 ms). Batches of 4 KiB take 0.24 ms with zeroing and 0.34 ms
 * without.
 */
export const ZERO_STEP_BYTES: number = MAX_ZEROS_BYTES

/**
 * Above this average batch size, nothing is zeroed: syncs are then rare, and when CPU is the
 * bottleneck, writing every byte twice costs more than syncing unwritten blocks. Measured with
 * three replicas and the load generator on two cores, 1 KiB messages and 4 connections with 64
 * messages in flight: 53,000 msg/s and 4.8 µs of I/O thread time per message with zeroing, 80,000
 * to 83,000 msg/s and 2.3 µs without (p99 9.1 and 7.1 ms). With one message in flight, p50 is 0.62
 * and 0.59 ms.
 */
const SMALL_BATCH_BYTES = 32 * 1024
const BATCHES_REMEMBERED = 16

export class ZeroAhead {
  readonly #data: SegmentFiles
  readonly #windowBytes: number
  readonly #stepBytes: number
  #zeroedTo: number
  /** The average size of the last batches. */
  #batchBytes = 0

  constructor(data: SegmentFiles, windowBytes: number, zeroedTo: number) {
    this.#data = data
    // At most one segment after the active one, because Apache rejects a store with more empty
    // ones.
    this.#windowBytes = Math.min(windowBytes, data.segmentBytes)
    this.#stepBytes = Math.min(this.#windowBytes, ZERO_STEP_BYTES)
    this.#zeroedTo = zeroedTo
  }

  /** From the end of the log up to here, the blocks are allocated and zero. */
  get zeroedTo(): number {
    return this.#zeroedTo
  }

  /** A batch of `batchBytes` was written and ends at `position`. */
  written(position: number, batchBytes: number): void {
    this.#zeroedTo = Math.max(this.#zeroedTo, position)
    this.#batchBytes += (batchBytes - this.#batchBytes) / BATCHES_REMEMBERED
  }

  /** The space after `position` was freed. */
  cut(position: number): void {
    this.#zeroedTo = position
  }

  /** Whether it is time for a step, if the log ends at `endPosition`. */
  due(endPosition: number): boolean {
    if (this.#stepBytes === 0 || this.#batchBytes > SMALL_BATCH_BYTES) return false
    return this.#zeroedTo + this.#stepBytes <= endPosition + this.#windowBytes
  }

  /**
   * Writes and syncs at most {@link ZERO_STEP_BYTES}. @throws DiskError; after DISK_FULL it may be
   * tried again
   */
  step(): void {
    const segmentBytes = this.#data.segmentBytes
    const from = this.#zeroedTo
    const toSegmentEnd = segmentBytes - (from % segmentBytes)
    const toStep = this.#stepBytes - (from % this.#stepBytes)
    const sizeBytes = Math.min(toSegmentEnd, toStep)
    this.#data.writeZeros(from, sizeBytes)
    this.#zeroedTo = from + sizeBytes
  }
}
