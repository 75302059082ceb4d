/**
 * Splits a byte stream into frames. Invariants:
 * - The buffer is small, except during a large frame, for which it grows only as bytes arrive. A
 *   client therefore cannot occupy memory by announcing a long frame.
 * - All enlarged buffers together stay within a budget.
 * - Frames are offered in order, each repeatedly until it is accepted.
 */
import { assert } from '@ringledger/base'
import type { ReadBuffers } from './read-buffers.ts'

/** A {@link FrameLength} returns this if it needs more bytes. */
export const NEED_MORE = 0
/** A {@link FrameLength} returns this if the bytes are not a frame. */
export const NOT_A_FRAME = -1

/** The size of the frame that starts at `start`, or {@link NEED_MORE} or {@link NOT_A_FRAME}. */
export type FrameLength = (buffer: Buffer, start: number, end: number) => number

/** Memory that many readers share, for frames that do not fit into their normal buffers. */
export class ReadBudget {
  readonly maxBytes: number
  usedBytes = 0

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes
  }

  take(bytes: number): boolean {
    if (this.usedBytes + bytes > this.maxBytes) return false
    this.usedBytes += bytes
    return true
  }

  giveBack(bytes: number): void {
    this.usedBytes -= bytes
    assert(this.usedBytes >= 0, 'a read budget gets back what was taken')
  }
}

export interface FrameReaderOptions {
  readonly keptBytes: number
  /** A smaller buffer for the first read, for streams that often end without one. */
  readonly firstBytes?: number
  /** Of `keptBytes` each. Absent: the reader keeps one of its own. */
  readonly buffers?: ReadBuffers
  readonly budget: ReadBudget
  readonly frameLength: FrameLength
  /**
   * Consumes as many whole frames from the front of `buffer[start..end)` as possible, and returns
   * the start of the first remaining one. If absent, frames are offered one at a time.
   */
  readonly onFrames?: ((buffer: Buffer, start: number, end: number) => number) | undefined
  /**
   * Receives one frame, which is valid only during the call. Return false to have it offered again
   * later.
   */
  readonly onFrame: (buffer: Buffer, start: number, end: number) => boolean
}

/** Why a reader has stopped permanently. */
export type ReadFailure = 'none' | 'not-a-frame' | 'no-memory' | 'closed'

/** With less free capacity than this, the buffer is compacted or grown before reading. */
const MIN_READ_BYTES = 1024
/** The growth of a full, paused reader: only bytes already in flight will follow. */
const STOPPED_GROWTH_BYTES = 16 * 1024

export class FrameReader {
  /** Set if the stream cannot be read any further. The owner must close it. */
  failure: ReadFailure = 'none'

  readonly #options: FrameReaderOptions
  #buffer: Buffer
  #place: Buffer
  #start = 0
  #end = 0
  #stopped = false
  #dispatching = false

  constructor(options: FrameReaderOptions) {
    this.#options = options
    this.#buffer =
      options.buffers?.common ?? Buffer.allocUnsafeSlow(options.firstBytes ?? options.keptBytes)
    this.#place = this.#buffer
  }

  /**
   * The buffer for the next bytes of the stream. After writing to it, call {@link received}. It
   * changes only during `received` and `feed`, because a socket keeps using the same buffer after a
   * pause.
   */
  place(): Buffer {
    return this.#place
  }

  /**
   * The socket has written `sizeBytes` to {@link place}. Returns false if no more bytes may be read
   * now.
   */
  received(sizeBytes: number): boolean {
    this.#end += sizeBytes
    this.#ensureCapacity(this.#offer())
    return this.readable
  }

  /** Accepts a chunk from another buffer, for sockets that cannot read into {@link place}. */
  feed(chunk: Buffer): boolean {
    this.#leaveCommon()
    let offset = 0
    while (offset < chunk.length && this.failure === 'none') {
      const sizeBytes = Math.min(this.#place.length, chunk.length - offset)
      chunk.copy(this.#place, 0, offset, offset + sizeBytes)
      offset += sizeBytes
      this.#end += sizeBytes
      this.#ensureCapacity(this.#offer())
      if (offset < chunk.length) this.#leaveCommon()
    }
    return this.readable
  }

  /** Whether frames may be offered and bytes may be read now. */
  get readable(): boolean {
    return !this.#stopped && this.failure === 'none'
  }

  /** The bytes that have arrived but were not accepted as frames yet. */
  get pendingBytes(): number {
    return this.#end - this.#start
  }

  /** Offers no frames until {@link restart}. */
  stop(): void {
    this.#stopped = true
  }

  /** Offers the kept frames again. Returns false if the reader was stopped again or has failed. */
  restart(): boolean {
    this.#stopped = false
    if (!this.#dispatching) this.#offer()
    return this.readable
  }

  /**
   * The first byte that was not accepted, or -1. For a log line about a stream that is not made of
   * frames.
   */
  get firstByte(): number {
    return this.#start < this.#end ? this.#buffer[this.#start]! : -1
  }

  /** Returns memory to the budget. No more frames are offered. */
  close(): void {
    if (this.failure === 'closed') return
    this.failure = 'closed'
    const extraBytes = this.#buffer.length - this.#options.keptBytes
    if (extraBytes > 0) this.#options.budget.giveBack(extraBytes)
  }

  /** Takes a buffer of its own, if it has none. */
  #leaveCommon(): void {
    const { buffers } = this.#options
    if (buffers === undefined || this.#buffer !== buffers.common) return
    const buffer = buffers.take()
    this.#buffer.copy(buffer, 0, this.#start, this.#end)
    this.#end -= this.#start
    this.#start = 0
    this.#buffer = buffer
    this.#place = buffer
  }

  #returnToCommon(): void {
    const { buffers } = this.#options
    if (buffers === undefined || this.#buffer === buffers.common) return
    buffers.giveBack(this.#buffer)
    this.#buffer = buffers.common
  }

  /**
   * Offers complete frames in order. Returns the size of the incomplete one after them, if it is
   * known.
   */
  #offer(): number {
    const { frameLength, onFrame, onFrames } = this.#options
    let frameBytes = NEED_MORE
    this.#dispatching = true
    while (this.readable && this.#start < this.#end) {
      if (onFrames !== undefined) {
        this.#start = onFrames(this.#buffer, this.#start, this.#end)
        if (this.#start === this.#end || !this.readable) break
      }
      frameBytes = frameLength(this.#buffer, this.#start, this.#end)
      if (frameBytes === NOT_A_FRAME) {
        this.failure = 'not-a-frame'
        break
      }
      if (frameBytes === NEED_MORE || frameBytes > this.#end - this.#start) break
      if (onFrame(this.#buffer, this.#start, this.#start + frameBytes)) {
        this.#start += frameBytes
      } else {
        this.#stopped = true
      }
      frameBytes = NEED_MORE
    }
    this.#dispatching = false
    return frameBytes
  }

  /**
   * Ensures capacity for at least a short read and, if the current frame is small, for its
   * remainder.
   */
  #ensureCapacity(frameBytes: number): void {
    if (this.failure !== 'none') return
    const { keptBytes } = this.#options
    if (this.#buffer.length < keptBytes) this.#reallocate(keptBytes)
    const heldBytes = this.#end - this.#start
    if (heldBytes === 0) {
      this.#start = 0
      this.#end = 0
      if (this.#buffer.length > keptBytes) this.#resize(keptBytes)
      this.#returnToCommon()
      this.#place = this.#buffer
      return
    }
    this.#leaveCommon()
    if (
      this.#buffer.length > keptBytes &&
      heldBytes <= keptBytes - MIN_READ_BYTES &&
      frameBytes <= keptBytes
    ) {
      this.#resize(keptBytes)
    } else if (
      this.#start + Math.max(frameBytes, heldBytes + MIN_READ_BYTES) >
      this.#buffer.length
    ) {
      this.#compactOrGrow(heldBytes)
    }
    this.#place = this.#buffer.subarray(this.#end)
  }

  #compactOrGrow(heldBytes: number): void {
    if (heldBytes + MIN_READ_BYTES > this.#buffer.length) {
      const { length } = this.#buffer
      this.#resize(this.#stopped ? length + STOPPED_GROWTH_BYTES : length * 2)
      return
    }
    if (this.#start === 0) return
    this.#buffer.copyWithin(0, this.#start, this.#end)
    this.#start = 0
    this.#end = heldBytes
  }

  #resize(sizeBytes: number): void {
    const { budget } = this.#options
    const change = sizeBytes - this.#buffer.length
    if (change > 0 && !budget.take(change)) {
      this.failure = 'no-memory'
      return
    }
    if (change < 0) budget.giveBack(-change)
    this.#reallocate(sizeBytes)
  }

  #reallocate(sizeBytes: number): void {
    const buffer = Buffer.allocUnsafeSlow(sizeBytes)
    const heldBytes = this.#end - this.#start
    this.#buffer.copy(buffer, 0, this.#start, this.#end)
    this.#buffer = buffer
    this.#start = 0
    this.#end = heldBytes
  }
}
