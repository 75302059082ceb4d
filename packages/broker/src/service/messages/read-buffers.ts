/**
 * Keeps the buffers into which messages are read, because making one for each pop costs more than
 * reading the messages. Owns the invariant: at most 128 buffers of 64 KiB are kept.
 */
const BUFFER_BYTES = 64 * 1024
/** One for each pop that waits for its check point. Others live until a full garbage collection. */
const MAX_BUFFERS = 128

export class ReadBuffers {
  readonly #free: Buffer[] = []
  #count = 0

  /** A buffer with at least this much room. What is in it does not matter. */
  take(sizeBytes: number): Buffer {
    if (sizeBytes > BUFFER_BYTES) return Buffer.allocUnsafe(sizeBytes)
    const free = this.#free.pop()
    if (free !== undefined) return free
    if (this.#count >= MAX_BUFFERS) return Buffer.allocUnsafe(sizeBytes)
    this.#count += 1
    return Buffer.allocUnsafeSlow(BUFFER_BYTES)
  }

  /** Nobody reads it any more. */
  give(buffer: Buffer): void {
    const isKept = buffer.length === BUFFER_BYTES && this.#free.length < MAX_BUFFERS
    if (isKept) this.#free.push(buffer)
  }
}
