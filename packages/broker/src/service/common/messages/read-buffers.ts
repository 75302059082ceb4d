/**
 * A pool of read buffers, because allocating one per pop costs more than reading the messages.
 * Invariant: it keeps at most 128 buffers of 64 KiB.
 */
const BUFFER_BYTES = 64 * 1024
/** One for each pop that waits for its checkpoint. Others live until a full garbage collection. */
const MAX_BUFFERS = 128

export class ReadBuffers {
  readonly #free: Buffer[] = []
  #count = 0

  /** Returns an uninitialized buffer of at least this size. */
  take(sizeBytes: number): Buffer {
    if (sizeBytes > BUFFER_BYTES) return Buffer.allocUnsafe(sizeBytes)
    const free = this.#free.pop()
    if (free !== undefined) return free
    if (this.#count >= MAX_BUFFERS) return Buffer.allocUnsafe(sizeBytes)
    this.#count += 1
    return Buffer.allocUnsafeSlow(BUFFER_BYTES)
  }

  /** Returns a buffer to the pool. */
  give(buffer: Buffer): void {
    const isKept = buffer.length === BUFFER_BYTES && this.#free.length < MAX_BUFFERS
    if (isKept) this.#free.push(buffer)
  }
}
