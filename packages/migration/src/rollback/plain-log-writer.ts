/**
 * Writes a plain commit log: equally sized files, padding at the end of each, and at least 8 bytes
 * after every message. Files are durable before their end offset is reported.
 */
import {
  closeSync,
  fsyncSync,
  ftruncateSync,
  futimesSync,
  openSync,
  readdirSync,
  rmSync,
} from 'node:fs'
import { join } from 'node:path'
import {
  assert,
  makeDirectory,
  onDisk,
  onSync,
  PRIVATE_FILE,
  syncDirectory,
  writeFully,
} from '@ringledger/base'
import {
  fileNameOfOffset,
  offsetOfFileName,
  PLAIN_LOG_BLANK_BYTES,
  writePlainLogBlank,
} from '@ringledger/protocol'

const BUFFER_BYTES = 8 * 1024 * 1024

export class PlainLogWriter {
  readonly #directory: string
  readonly #segmentBytes: number
  /** Holds the claimed messages. A longer message may replace it by a larger buffer. */
  bytes: Buffer = Buffer.allocUnsafeSlow(BUFFER_BYTES)
  view: DataView = viewOf(this.bytes)
  /** `bytes[0, #used)` will be written at #flushed, which lies in the open file. */
  #used = 0
  #flushed: number
  #descriptor = -1
  #fileStart = -1
  #lastStoreTimeMs = 0

  /** Continues a log that ends at `endOffset`, and truncates everything after that offset. */
  constructor(directory: string, segmentBytes: number, endOffset: number) {
    this.#directory = directory
    this.#segmentBytes = segmentBytes
    this.#flushed = endOffset
    makeDirectory(directory)
    for (const name of readdirSync(directory)) {
      const start = offsetOfFileName(name)
      if (start === undefined || start >= endOffset) rmSync(join(directory, name))
    }
    if (endOffset % segmentBytes !== 0) this.#open(endOffset)
  }

  /** The offset after the last message. */
  get endOffset(): number {
    return this.#flushed + this.#used
  }

  /**
   * Reserves space for a message at the end of the log, or later at `atOffset`. Returns its log
   * offset, which `bufferOffset` maps to a position in `bytes`.
   */
  claim(sizeBytes: number, atOffset: number = this.#nextOffsetFor(sizeBytes)): number {
    assert(atOffset >= this.endOffset, 'the log is append-only')
    const start = atOffset - (atOffset % this.#segmentBytes)
    if (start !== this.#fileStart) this.#roll(start, atOffset)
    else assert(atOffset === this.endOffset, 'messages within a file are contiguous')
    if (this.#used + sizeBytes > this.bytes.length) this.#ensureCapacity(sizeBytes)
    this.#used += sizeBytes
    return atOffset
  }

  /** Where a claimed offset lies in `bytes`. */
  bufferOffset(offset: number): number {
    return offset - this.#flushed
  }

  noteTime(storeTimeMs: number): void {
    this.#lastStoreTimeMs = storeTimeMs
  }

  /** Everything is durable on return. */
  save(): void {
    this.#flush()
    this.#sync()
    syncDirectory(this.#directory)
  }

  /**
   * Saves, and sets the last file's modification time to that of its last message, because
   * retention uses it.
   */
  finish(): void {
    this.save()
    this.close()
  }

  close(): void {
    if (this.#descriptor < 0) return
    const seconds = this.#lastStoreTimeMs / 1000
    if (seconds > 0) futimesSync(this.#descriptor, seconds, seconds)
    closeSync(this.#descriptor)
    this.#descriptor = -1
    this.#fileStart = -1
  }

  #nextOffsetFor(sizeBytes: number): number {
    const end = this.endOffset
    const left = this.#segmentBytes - (end % this.#segmentBytes)
    return sizeBytes + PLAIN_LOG_BLANK_BYTES > left ? end + left : end
  }

  /** Pads the open file and continues in the file that begins at `start`. */
  #roll(start: number, offset: number): void {
    if (this.#descriptor >= 0) {
      const left = this.#fileStart + this.#segmentBytes - this.endOffset
      assert(left >= PLAIN_LOG_BLANK_BYTES, 'a file has space for its padding')
      if (this.#used + PLAIN_LOG_BLANK_BYTES > this.bytes.length) this.#flush()
      writePlainLogBlank(this.bytes, this.#used, left)
      this.#used += PLAIN_LOG_BLANK_BYTES
      this.#flush()
      this.#sync()
      this.close()
    }
    this.#open(start)
    this.#flushed = offset
  }

  #open(offset: number): void {
    const start = offset - (offset % this.#segmentBytes)
    const path = join(this.#directory, fileNameOfOffset(start))
    onDisk(`opening ${path}`, () => {
      this.#descriptor = openSync(path, offset > start ? 'r+' : 'w+', PRIVATE_FILE)
      this.#fileStart = start
      ftruncateSync(this.#descriptor, offset - start)
      ftruncateSync(this.#descriptor, this.#segmentBytes)
    })
  }

  #ensureCapacity(sizeBytes: number): void {
    this.#flush()
    if (sizeBytes <= this.bytes.length) return
    this.bytes = Buffer.allocUnsafeSlow(sizeBytes)
    this.view = viewOf(this.bytes)
  }

  #flush(): void {
    const at = this.#flushed - this.#fileStart
    writeFully(this.#descriptor, this.bytes, 0, this.#used, at, this.#what('write'))
    this.#flushed += this.#used
    this.#used = 0
  }

  #sync(): void {
    if (this.#descriptor >= 0) onSync(this.#what('sync'), () => fsyncSync(this.#descriptor))
  }

  #what(call: string): string {
    return `${call} of the file at offset ${this.#fileStart} in ${this.#directory}`
  }
}

function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}
