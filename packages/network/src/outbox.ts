/**
 * The write buffer of one socket. Invariants:
 * - There is one `socket.write` per event loop turn.
 * - Bytes passed to the socket do not change until the kernel has accepted them. The buffer is
 *   therefore reused only if the kernel accepted them immediately.
 */
import type { Socket } from 'node:net'
import type { Flushable, Turn } from './turn.ts'

const FIRST_BUFFER_BYTES = 2048
/** Buffers larger than this are not kept for the next turn. */
const KEPT_BUFFER_BYTES = 256 * 1024
const NO_BYTES = Buffer.alloc(0)

/**
 * First buffers that no connection of this thread needs between two turns. Most connections are
 * quiet, and have none then. Larger ones stay with their connection, which will need them again.
 */
const spares: Buffer[] = []
const MAX_SPARES = 2048

export interface OutboxOwner {
  /** Called after a flush if the kernel has not accepted all bytes. */
  onBacklog(queuedBytes: number): void
}

export class Outbox implements Flushable {
  /**
   * The buffer to which the offsets from {@link claim} refer. Each claim and each flush may replace
   * it.
   */
  bytes: Buffer = NO_BYTES

  readonly #socket: Socket
  readonly #turn: Turn
  readonly #owner: OutboxOwner
  #usedBytes = 0
  #queuedForFlush = false

  constructor(socket: Socket, turn: Turn, owner: OutboxOwner) {
    this.#socket = socket
    this.#turn = turn
    this.#owner = owner
  }

  /**
   * Reserves up to `sizeBytes` and returns their offset in {@link bytes}. Nothing is sent before
   * {@link commit}.
   */
  claim(sizeBytes: number): number {
    const needed = this.#usedBytes + sizeBytes
    if (needed > this.bytes.length) this.#grow(needed)
    return this.#usedBytes
  }

  /** The first `sizeBytes` of the last claim will be sent at the end of the turn. */
  commit(sizeBytes: number): void {
    this.#usedBytes += sizeBytes
    if (this.#queuedForFlush || this.#usedBytes === 0) return
    this.#queuedForFlush = true
    this.#turn.flushAtEnd(this)
  }

  /** Copies `bytes` to the end of what is waiting. */
  write(bytes: Uint8Array): void {
    const offset = this.claim(bytes.length)
    this.bytes.set(bytes, offset)
    this.commit(bytes.length)
  }

  /** Passes everything to the socket now. The turn calls this. */
  flush(): void {
    this.#queuedForFlush = false
    const usedBytes = this.#usedBytes
    this.#usedBytes = 0
    if (usedBytes === 0 || this.#socket.destroyed || this.#socket.writableEnded) return
    const ready = this.bytes.subarray(0, usedBytes)
    // Bytes that join a queue may wait for a long time. Copy them, so that they do not keep the
    // whole buffer, which can then be reused.
    const joinsQueue = this.#socket.writableLength > 0
    this.#socket.write(joinsQueue ? Buffer.from(ready) : ready)
    const backlogBytes = this.#socket.writableLength
    if (backlogBytes > 0) {
      // A large buffer stays too: growing a new one in each turn makes more garbage than is queued.
      if (!joinsQueue) this.bytes = NO_BYTES
      this.#owner.onBacklog(backlogBytes)
    } else if (this.bytes.length > KEPT_BUFFER_BYTES) {
      this.bytes = NO_BYTES
    } else if (this.bytes.length === FIRST_BUFFER_BYTES && spares.length < MAX_SPARES) {
      spares.push(this.bytes)
      this.bytes = NO_BYTES
    }
  }

  /** Bytes that the kernel has not accepted yet. */
  get queuedBytes(): number {
    return this.#usedBytes + this.#socket.writableLength
  }

  /** Frees the kept buffer if nothing is waiting. For connections that have become quiet. */
  trim(): void {
    if (this.#usedBytes === 0) this.bytes = NO_BYTES
  }

  #grow(neededBytes: number): void {
    if (neededBytes <= FIRST_BUFFER_BYTES) {
      this.bytes = spares.pop() ?? Buffer.allocUnsafeSlow(FIRST_BUFFER_BYTES)
      return
    }
    let size = Math.max(this.bytes.length * 2, FIRST_BUFFER_BYTES)
    while (size < neededBytes) size *= 2
    const bytes = Buffer.allocUnsafeSlow(size)
    if (this.#usedBytes > 0) this.bytes.copy(bytes, 0, 0, this.#usedBytes)
    this.bytes = bytes
  }
}
