/**
 * The memory that the core thread and a plain log's I/O thread share in addition to the log arena.
 */
import type { DiskLevel } from '@ringledger/base'
import { WRITE_TIME_BOUNDS_MS } from '@ringledger/io/readers'
import { Doorbell, Histogram, type HistogramShared } from 'sharedarraybuffer-ringbuffer'

export interface PlainIoShared {
  /** Wakes the I/O thread. */
  readonly bell: SharedArrayBuffer
  readonly words: SharedArrayBuffer
  /** Milliseconds until a write of the log is durable. The I/O thread counts. */
  readonly writeTimes: HistogramShared
}

/** Each word has a cache line of its own. */
const WORDS_BYTES = 256
const WRITTEN_AT = 0
const CLOSING_AT = 64
const DISK_LEVEL_AT = 128

export class PlainIoWords {
  readonly #written: BigInt64Array
  readonly #closing: Int32Array
  readonly #diskLevel: Int32Array

  static allocate(): PlainIoShared {
    return {
      bell: Doorbell.allocate(),
      words: new SharedArrayBuffer(WORDS_BYTES),
      writeTimes: Histogram.allocate(WRITE_TIME_BOUNDS_MS),
    }
  }

  constructor({ words }: PlainIoShared) {
    this.#written = new BigInt64Array(words, WRITTEN_AT, 1)
    this.#closing = new Int32Array(words, CLOSING_AT, 1)
    this.#diskLevel = new Int32Array(words, DISK_LEVEL_AT, 1)
  }

  /**
   * Set by the I/O thread. The kernel has everything below this position, the disk perhaps not yet.
   */
  get written(): number {
    return Number(Atomics.load(this.#written, 0))
  }

  set written(position: number) {
    Atomics.store(this.#written, 0, BigInt(position))
  }

  /** Set by the core thread: nothing will be appended any more. */
  get closing(): boolean {
    return Atomics.load(this.#closing, 0) !== 0
  }

  set closing(closing: boolean) {
    Atomics.store(this.#closing, 0, closing ? 1 : 0)
  }

  /** Set by the I/O thread. */
  get diskLevel(): DiskLevel {
    return Atomics.load(this.#diskLevel, 0) as DiskLevel
  }

  set diskLevel(level: DiskLevel) {
    Atomics.store(this.#diskLevel, 0, level)
  }
}
