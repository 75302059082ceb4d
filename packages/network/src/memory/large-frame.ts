/**
 * Collects a frame that is larger than the read buffer. Invariants: its whole size is reserved
 * before any of it is kept; if it loses the reservation, the rest is skipped, so the connection's
 * next frame is still found.
 */
import { FRAME_HEADER_AT, frameHeaderBytes, type RemotingCommand } from '@ringledger/protocol'
import { decoded } from '../group/requests.ts'
import type { Claim, Reservations } from './reservations.ts'

export interface LargeFrameOwner {
  readonly connectionId: number
  readonly reservations: Reservations
  /** False while the server itself keeps the connection from reading. */
  awaitsClient(): boolean
  isUrgent(header: RemotingCommand): boolean
  onGranted(): void
  /** `header` is undefined if it is unreadable or has not arrived. */
  onDropped(header: RemotingCommand | undefined): void
}

export class LargeFrame implements Claim {
  readonly connectionId: number
  readonly sizeBytes: number
  isUrgent = false
  /** The bytes that the connection has not consumed yet. */
  missingBytes: number
  readonly #owner: LargeFrameOwner
  #bytes: Buffer | undefined
  #isDropped = false

  constructor(sizeBytes: number, owner: LargeFrameOwner) {
    this.connectionId = owner.connectionId
    this.sizeBytes = sizeBytes
    this.missingBytes = sizeBytes
    this.#owner = owner
  }

  /** `first`: what has arrived. False: reading must pause until `onGranted`. */
  reserve(first: Buffer): boolean {
    const { reservations } = this.#owner
    if (reservations.tryReserve(this)) return true
    const header = headerOf(first)
    this.isUrgent = header !== undefined && this.#owner.isUrgent(header)
    return reservations.reserve(this)
  }

  /** Returns the frame with its last piece, which may be added again until `release`. */
  add(buffer: Buffer, start: number, end: number): Buffer | undefined {
    if (!this.#isDropped) {
      this.#bytes ??= Buffer.allocUnsafeSlow(this.sizeBytes)
      buffer.copy(this.#bytes, this.sizeBytes - this.missingBytes, start, end)
      if (end - start === this.missingBytes) return this.#bytes
    }
    this.missingBytes -= end - start
    return undefined
  }

  release(): void {
    this.#owner.reservations.release(this)
  }

  onGranted(): void {
    this.#owner.onGranted()
  }

  arrivedBytes(): number | undefined {
    return this.#owner.awaitsClient() ? this.sizeBytes - this.missingBytes : undefined
  }

  onRevoked(): void {
    const arrived = this.#bytes?.subarray(0, this.sizeBytes - this.missingBytes)
    this.#bytes = undefined
    this.#isDropped = true
    this.#owner.onDropped(arrived && headerOf(arrived))
  }
}

/** The command without its body, from the beginning of a frame. */
function headerOf(first: Buffer): RemotingCommand | undefined {
  if (first.length < FRAME_HEADER_AT) return undefined
  const end = FRAME_HEADER_AT + frameHeaderBytes(first, 0)
  if (end > first.length) return undefined
  const frame = Buffer.from(first.subarray(0, end))
  frame.writeInt32BE(end - 4)
  return decoded(frame)
}
