/**
 * The bytes sent to a peer with one write. Headers are copied into one buffer; log bytes are sent
 * without copying. Invariant: these log bytes stay pinned, unchanged and in order, until the kernel
 * has accepted the whole batch. Small pieces are copied instead of pinned.
 */
import type { Socket } from 'node:net'

/** Log bytes that are sent from where they are. */
export interface PeerPiece {
  readonly buffer: Buffer
  readonly offset: number
  readonly sizeBytes: number
  /** Position of the first byte in the log. */
  readonly position: number
  /**
   * False for bytes that are never overwritten because they have a buffer of their own. They do not
   * count as unflushed. The default is true.
   */
  readonly pinned?: boolean
}

const HEAD_BYTES = 64 * 1024
/** Up to this size, a copy costs less than one more buffer in the write. */
const COPIED_PIECE_BYTES = 4096

export class PeerBatch {
  head: Buffer = Buffer.allocUnsafeSlow(HEAD_BYTES)
  sizeBytes = 0
  /** The lowest log position of the pieces that are held; Infinity if there are none. */
  lowestPosition: number = Number.POSITIVE_INFINITY

  #used = 0
  #buffers: Buffer[] = []
  #starts: number[] = []
  #ends: number[] = []

  /** Reserves `sizeBytes` contiguous bytes in {@link head} and returns their offset. */
  claim(sizeBytes: number): number {
    if (this.#used + sizeBytes > this.head.length) {
      this.head = Buffer.allocUnsafeSlow(Math.max(HEAD_BYTES, sizeBytes))
      this.#used = 0
    }
    return this.#used
  }

  /** Adds the reserved bytes to the batch. */
  commit(sizeBytes: number): void {
    this.#push(this.head, this.#used, sizeBytes)
    this.#used += sizeBytes
  }

  add(piece: PeerPiece): void {
    if (piece.sizeBytes <= COPIED_PIECE_BYTES) {
      const offset = this.claim(piece.sizeBytes)
      piece.buffer.copy(this.head, offset, piece.offset, piece.offset + piece.sizeBytes)
      this.commit(piece.sizeBytes)
      return
    }
    this.#push(piece.buffer, piece.offset, piece.sizeBytes)
    if (piece.pinned !== false && piece.position < this.lowestPosition) {
      this.lowestPosition = piece.position
    }
  }

  /**
   * Passes everything to the socket as one write. `onTaken` is called when the kernel has accepted
   * it, even if that is at once.
   */
  writeTo(socket: Socket, onTaken: () => void): void {
    const last = this.#buffers.length - 1
    if (last > 0) socket.cork()
    for (let index = 0; index < last; index++) socket.write(this.#view(index))
    socket.write(this.#view(last), onTaken)
    if (last > 0) socket.uncork()
  }

  /**
   * Empties the batch. The head is reused, so call this only when the kernel has accepted all
   * bytes.
   */
  clear(): void {
    this.#used = 0
    this.#buffers.length = 0
    this.#starts.length = 0
    this.#ends.length = 0
    this.sizeBytes = 0
    this.lowestPosition = Number.POSITIVE_INFINITY
  }

  #view(index: number): Buffer {
    return this.#buffers[index]!.subarray(this.#starts[index]!, this.#ends[index]!)
  }

  #push(buffer: Buffer, start: number, sizeBytes: number): void {
    this.sizeBytes += sizeBytes
    const last = this.#buffers.length - 1
    if (last >= 0 && this.#buffers[last] === buffer && this.#ends[last] === start) {
      this.#ends[last] = start + sizeBytes
      return
    }
    this.#buffers.push(buffer)
    this.#starts.push(start)
    this.#ends.push(start + sizeBytes)
  }
}
