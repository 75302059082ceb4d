/**
 * The buffers into which one peer's entries are read from files. They are reused, because touching
 * fresh memory costs more than the read. Invariant: a buffer is not refilled while the peer's
 * socket still has to send bytes from it.
 */
import { allocateRegion, regionBuffer } from 'sharedarraybuffer-ringbuffer'

const LEAST_BYTES: number = 1024 * 1024 + 16 * 1024
/**
 * More buffers are made if a socket keeps more than these, and are left to the garbage collector.
 */
const MAX_KEPT = 4

interface Kept {
  readonly buffer: Buffer
  /** The total bytes accepted by the socket, up to and including this buffer's content. */
  readonly takenBytes: number
}

export class CatchUpBuffers {
  readonly #kept: Kept[] = []
  #takenBytes = 0

  /**
   * A buffer of at least `sizeBytes` that starts on a page. `queuedBytes` is what the peer's socket
   * still has to send.
   */
  take(sizeBytes: number, queuedBytes: number): Buffer {
    // A socket sends in order, so what it still has to send is the end of what it has accepted.
    const at = this.#kept.findIndex(
      ({ buffer, takenBytes }) =>
        buffer.length >= sizeBytes && this.#takenBytes - takenBytes >= queuedBytes,
    )
    const [free] = at < 0 ? [] : this.#kept.splice(at, 1)
    return free?.buffer ?? regionBuffer(allocateRegion(Math.max(sizeBytes, LEAST_BYTES)))
  }

  /**
   * The content of the buffer was passed to the socket, whose queue has grown by `addedBytes`
   * through that: 0 if it accepted nothing.
   */
  give(buffer: Buffer, addedBytes: number): void {
    this.#takenBytes += addedBytes
    this.#kept.push({ buffer, takenBytes: this.#takenBytes })
    if (this.#kept.length > MAX_KEPT) this.#kept.shift()
  }
}
