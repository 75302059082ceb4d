/**
 * Reads the commit log of a running Apache master from its HA port. Invariant: the master never
 * counts this reader's progress as a slave's. It pushes without waiting for reports, so the first
 * position is reported again and again. In controller mode, bytes are held back until the master
 * confirms that every broker that could succeed it has them.
 *
 *   Master/Slave     report: i64 position
 *                    data:   i64 position, i32 length, bytes
 *   controller mode  hello:  i32 1, i16 from last file, i16 is learner, i64 broker id
 *                    its response: i32 1, i32 length, i64 end, i32 epoch, epochs
 *                    report: i32 2, i64 position
 *                    data:   i32 2, i32 length, i64 position, 12 bytes about the epoch,
 *                            i64 confirmed position, bytes
 */
import { connect, type Socket } from 'node:net'
import type { HostPort } from '@ringledger/base'
import { LedgerError } from '@ringledger/base'

/** The master closes the connection after 20 s without a report. */
const REPORT_MS = 5_000
/** The master sends a heartbeat every 5 s. */
const SILENCE_MS = 20_000
const HANDSHAKE = 1
const TRANSFER = 2
/** No broker of the old group has this id. */
const LEARNER_ID = 9_999n
const PLAIN_HEADER_BYTES = 12
const HELLO_HEADER_BYTES = 20
const TRANSFER_HEADER_BYTES = 36
const CONFIRMED_AT = 28
/** Older bytes are passed on unconfirmed, so that a stalled slave cannot fill the memory. */
const MAX_HELD_BYTES = 64 * 1024 * 1024
/** Shorter pauses of the throttle are added up. */
const MIN_PAUSE_MS = 5

export interface HaStreamOptions {
  readonly address: HostPort
  readonly isControllerMode: boolean
  readonly fromPosition: number
  /** Asked again after each read. */
  bytesPerSecond(): number
  /** Consecutive bytes, valid during the call. An error ends the stream. */
  onBytes(position: number, bytes: Buffer): void
}

export class HaStream {
  /** Resolves with the cause. */
  readonly whenEnded: Promise<Error>
  readonly #options: HaStreamOptions
  readonly #socket: Socket
  #header: Buffer = Buffer.alloc(0)
  #position = 0
  #confirmedPosition: number
  readonly #held: { position: number; bytes: Buffer }[] = []
  #leftBytes = 0
  #isHello = false
  /** When the throttle allows the next read. */
  #dueMs = 0
  #pause: NodeJS.Timeout | undefined

  constructor(options: HaStreamOptions) {
    this.#options = options
    this.#confirmedPosition = options.isControllerMode ? 0 : Number.POSITIVE_INFINITY
    const socket = connect({ ...options.address, noDelay: true })
    this.#socket = socket
    const reports = setInterval(() => this.#report(), REPORT_MS)
    let cause: Error = new LedgerError('CLOSED', 'the master closed its HA connection')
    socket.on('error', (error) => {
      cause = error
    })
    let readBytes = -1
    const watch = setInterval(() => {
      if (socket.bytesRead === readBytes) socket.destroy(silent())
      readBytes = socket.bytesRead
    }, SILENCE_MS)
    this.whenEnded = new Promise((resolve) => {
      socket.once('close', () => {
        clearInterval(reports)
        clearInterval(watch)
        clearTimeout(this.#pause)
        resolve(cause)
      })
    })
    socket.on('data', (bytes: Buffer) => this.#onData(bytes))
    if (options.isControllerMode) socket.write(hello())
    else this.#report()
  }

  /** Treats the log as confirmed up to `position`. An idle master confirms only every 5 s. */
  advanceTo(position: number): void {
    try {
      this.#confirm(position)
    } catch (error) {
      this.#socket.destroy(error as Error)
    }
  }

  close(): void {
    this.#socket.destroy()
  }

  #report(): void {
    const { isControllerMode, fromPosition } = this.#options
    const bytes = Buffer.alloc(12)
    bytes.writeInt32BE(TRANSFER)
    // Without a controller, 0 asks for the newest file. Byte 0 of a log is always 0: it is the top
    // byte of a message's size, and a message is smaller than a remoting frame.
    bytes.writeBigInt64BE(BigInt(isControllerMode ? fromPosition : Math.max(fromPosition, 1)), 4)
    this.#socket.write(isControllerMode ? bytes : bytes.subarray(4))
  }

  #onData(bytes: Buffer): void {
    try {
      for (let at = 0; at < bytes.length && !this.#socket.destroyed;) {
        at += this.#leftBytes > 0 ? this.#takeBody(bytes, at) : this.#takeHeader(bytes, at)
      }
    } catch (error) {
      this.#socket.destroy(error as Error)
      return
    }
    const nowMs = performance.now()
    const costMs = (1_000 * bytes.length) / this.#options.bytesPerSecond()
    this.#dueMs = Math.max(this.#dueMs, nowMs - MIN_PAUSE_MS) + costMs
    if (this.#dueMs - nowMs < MIN_PAUSE_MS) return
    this.#socket.pause()
    this.#pause = setTimeout(() => this.#socket.resume(), this.#dueMs - nowMs)
  }

  #takeBody(bytes: Buffer, at: number): number {
    const sizeBytes = Math.min(this.#leftBytes, bytes.length - at)
    const position = this.#position
    this.#position += sizeBytes
    this.#leftBytes -= sizeBytes
    if (this.#isHello) return sizeBytes
    this.#held.push({ position, bytes: bytes.subarray(at, at + sizeBytes) })
    this.#confirm(this.#position - MAX_HELD_BYTES)
    return sizeBytes
  }

  #confirm(position: number): void {
    this.#confirmedPosition = Math.max(this.#confirmedPosition, position)
    for (let next = this.#held[0]; next && !this.#socket.destroyed; next = this.#held[0]) {
      const { position: from, bytes } = next
      const sizeBytes = Math.min(bytes.length, this.#confirmedPosition - from)
      if (sizeBytes <= 0) return
      if (sizeBytes === bytes.length) this.#held.shift()
      else this.#held[0] = { position: from + sizeBytes, bytes: bytes.subarray(sizeBytes) }
      this.#options.onBytes(from, bytes.subarray(0, sizeBytes))
    }
  }

  #takeHeader(bytes: Buffer, at: number): number {
    const taken = bytes.subarray(at, at + this.#headerBytes() - this.#header.length)
    const header = Buffer.concat([this.#header, taken])
    this.#header = header
    if (header.length < this.#headerBytes()) return taken.length
    this.#header = Buffer.alloc(0)
    const { isControllerMode, fromPosition, onBytes } = this.#options
    const state = isControllerMode ? header.readInt32BE(0) : TRANSFER
    this.#isHello = state === HANDSHAKE
    this.#leftBytes = header.readInt32BE(isControllerMode ? 4 : 8)
    this.#position = Number(header.readBigInt64BE(isControllerMode ? 8 : 0))
    if (this.#leftBytes < 0 || (state !== HANDSHAKE && state !== TRANSFER)) {
      throw new LedgerError('BAD_REQUEST', "the master's HA port sent an invalid header")
    }
    if (this.#isHello) this.#report()
    else if (isControllerMode) this.#confirm(Number(header.readBigInt64BE(CONFIRMED_AT)))
    else if (fromPosition === 0 && this.#position === 1 && this.#leftBytes > 0) {
      onBytes(0, Buffer.alloc(1))
    }
    return taken.length
  }

  #headerBytes(): number {
    if (!this.#options.isControllerMode) return PLAIN_HEADER_BYTES
    const isTransfer = this.#header.length >= 4 && this.#header.readInt32BE(0) !== HANDSHAKE
    return isTransfer ? TRANSFER_HEADER_BYTES : HELLO_HEADER_BYTES
  }
}

/** An async learner never joins the set of replicas that the master waits for. */
function hello(): Buffer {
  const bytes = Buffer.alloc(16)
  bytes.writeInt32BE(HANDSHAKE)
  bytes.writeInt16BE(1, 6)
  bytes.writeBigInt64BE(LEARNER_ID, 8)
  return bytes
}

function silent(): LedgerError {
  return new LedgerError('TIMEOUT', `the master's HA port was silent for ${SILENCE_MS / 1_000} s`)
}
