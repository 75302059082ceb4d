/**
 * Reads the remoting frames of one of a relay's sockets. Invariants: only whole frames are passed
 * on, so a broker that dies within one leaves no trace at the client; a frame has its memory before
 * it is buffered, and without that the socket is not read.
 */
import type { Socket } from 'node:net'
import {
  decoded,
  isEncodable,
  NEED_MORE,
  NOT_A_FRAME,
  remotingFrameLength,
} from '@ringledger/network'
import { FRAME_HEADER_AT, frameHeaderBytes, type RemotingCommand } from '@ringledger/protocol'
import type { MemoryAccount } from './relay-memory.ts'

/** For the objects that describe a frame. */
const OVERHEAD_BYTES = 512
/** A header is also kept as strings. Beyond this, the largest frame would not fit its account. */
const MAX_HEADER_CHARGE_BYTES = 1024 * 1024
/** What Node.js reads at once. A shorter read has emptied the socket. */
const FULL_READ_BYTES = 64 * 1024
const EMPTY = Buffer.alloc(0)

export interface Frame {
  readonly command: RemotingCommand
  readonly bytes: Buffer
  /** Whoever gets the frame releases this. */
  readonly chargedBytes: number
  /** It has arrived no earlier. It may have waited in the socket. */
  readonly arrivedMs: number
}

export interface IntakeEvents {
  /** True: the next frame waits until `proceed`. */
  isFull?(): boolean
  onFrame(frame: Frame): void
  /** After the frames of one read. */
  onBatch(): void
  onBroken(): void
  /** Gets what the other events throw, and must close the intake. */
  onException(error: unknown): void
  /** The socket has closed. */
  onEnd(): void
}

export class FrameIntake {
  readonly #socket: Socket
  readonly #account: MemoryAccount
  readonly #events: IntakeEvents
  readonly #nowMs: () => number
  #unread: Buffer = EMPTY
  /** A frame that spans several reads. */
  #partial:
    | { bytes: Buffer; filledBytes: number; chargedBytes: number; sinceMs: number }
    | undefined
  /** Until the socket is empty again, its bytes may be as old as this. */
  #pausedMs: number | undefined
  #isPaused = false
  #wasFullRead = false
  /** Node.js first passes on what it has read during a pause, and reads again in its next turn. */
  #resumptions = 0
  #isClosed = false

  constructor(socket: Socket, account: MemoryAccount, events: IntakeEvents, nowMs: () => number) {
    this.#socket = socket
    this.#account = account
    this.#events = events
    this.#nowMs = nowMs
    socket.on('data', (bytes: Buffer) => this.feed(bytes))
    socket.once('close', () => {
      if (this.#isClosed) return
      this.close()
      try {
        events.onEnd()
      } catch (error) {
        events.onException(error)
      }
    })
  }

  /** Since when a frame is incomplete. */
  get partialSinceMs(): number | undefined {
    return this.#partial?.sinceMs
  }

  /** How much of that frame has arrived. */
  get partialBytes(): number {
    return this.#partial?.filledBytes ?? 0
  }

  feed(bytes: Buffer): void {
    if (this.#isClosed) return
    this.#unread = this.#unread.length === 0 ? bytes : Buffer.concat([this.#unread, bytes])
    this.proceed()
    this.#wasFullRead = bytes.length >= FULL_READ_BYTES
    this.#forgetPause()
  }

  /** Also when memory has become available. */
  proceed(): void {
    try {
      if (!this.#isClosed) this.#proceed()
    } catch (error) {
      this.#events.onException(error)
    }
  }

  #proceed(): void {
    const nowMs = this.#nowMs()
    const mayRead = this.#passFrames(nowMs)
    if (this.#isClosed) return
    this.#events.onBatch()
    if (!mayRead) this.#pausedMs ??= nowMs
    if (mayRead && this.#isPaused) this.#resume()
    else if (!mayRead) this.#socket.pause()
    this.#isPaused = !mayRead
  }

  close(): void {
    this.#isClosed = true
    this.#account.cancel()
    this.#account.release(this.#partial?.chargedBytes ?? 0)
    this.#partial = undefined
    this.#unread = EMPTY
  }

  #resume(): void {
    this.#resumptions++
    this.#socket.resume()
    setImmediate(() =>
      setImmediate(() => {
        this.#resumptions--
        this.#forgetPause()
      }),
    )
  }

  #forgetPause(): void {
    if (!this.#isPaused && !this.#wasFullRead && this.#resumptions === 0) this.#pausedMs = undefined
  }

  /** False: a frame waits for memory, or for its receiver. */
  #passFrames(nowMs: number): boolean {
    const bytes = this.#unread
    let at = this.#fillPartial(bytes)
    let mayRead = true
    while (at < bytes.length && !this.#isClosed) {
      const sizeBytes = remotingFrameLength(bytes, at, bytes.length)
      if (sizeBytes === NOT_A_FRAME) this.#events.onBroken()
      if (sizeBytes === NOT_A_FRAME || sizeBytes === NEED_MORE) break
      const headerBytes = Math.min(
        FRAME_HEADER_AT + frameHeaderBytes(bytes, at),
        MAX_HEADER_CHARGE_BYTES,
      )
      const chargedBytes = sizeBytes + headerBytes + OVERHEAD_BYTES
      mayRead = !this.#events.isFull?.() && this.#account.take(chargedBytes)
      if (!mayRead) break
      if (at + sizeBytes <= bytes.length) {
        this.#pass(bytes.subarray(at, at + sizeBytes), chargedBytes, nowMs)
      } else {
        const whole = Buffer.allocUnsafe(sizeBytes)
        const filledBytes = bytes.copy(whole, 0, at)
        this.#partial = { bytes: whole, filledBytes, chargedBytes, sinceMs: nowMs }
      }
      at += sizeBytes
    }
    this.#unread = at >= bytes.length || this.#isClosed ? EMPTY : bytes.subarray(at)
    return mayRead
  }

  /** Returns how many bytes it has taken. */
  #fillPartial(bytes: Buffer): number {
    const partial = this.#partial
    if (partial === undefined) return 0
    const takenBytes = bytes.copy(partial.bytes, partial.filledBytes)
    partial.filledBytes += takenBytes
    if (partial.filledBytes < partial.bytes.length) return takenBytes
    this.#partial = undefined
    this.#pass(partial.bytes, partial.chargedBytes, partial.sinceMs)
    return takenBytes
  }

  #pass(bytes: Buffer, chargedBytes: number, beganMs: number): void {
    const command = decoded(bytes)
    const arrivedMs = Math.min(this.#pausedMs ?? beganMs, beganMs)
    if (command === undefined || !isEncodable(command, bytes)) {
      this.#account.release(chargedBytes)
      this.#events.onBroken()
    } else this.#events.onFrame({ command, bytes, chargedBytes, arrivedMs })
  }
}
