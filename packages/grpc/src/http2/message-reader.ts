/**
 * Splits the data of one call into gRPC messages. A complete message is delivered in place; a
 * fragmented one is reassembled. Invariant: the client may send more than the first flow-control
 * window of a message only after its whole size is reserved. Calls that wait for memory therefore
 * block neither each other nor their connection.
 */
import { gunzipSync } from 'node:zlib'
import { GrpcStatus, MESSAGE_PREFIX_BYTES } from '../call.ts'
import { FIRST_WINDOW_BYTES } from './frames.ts'

/** A fragmented message, as the memory budget sees it. */
export interface PartialMessage {
  readonly filledBytes: number
  onGranted(): void
  /** It arrives too slowly, and has lost its reservation. */
  onRevoked(): void
}

export interface Reservation {
  /** False: `onGranted` follows. */
  readonly isGranted: boolean
  release(): void
}

export interface MessageMemory {
  /** Undefined: too many messages are waiting already. */
  reserve(sizeBytes: number, message: PartialMessage): Reservation | undefined
}

export interface MessageLimits {
  readonly maxMessageBytes: number
  /** For messages that arrive in parts. */
  readonly memory: MessageMemory
}

export interface MessageEvents {
  onMessage(bytes: Buffer): void
  /** `windowBytes` has grown. */
  onGranted(): void
  /** The call must end. */
  onProblem(problem: Problem): void
}

export interface Problem {
  readonly status: GrpcStatus
  readonly reason: string
  readonly isTooLong?: boolean
}

const NO_CAPACITY: Problem = {
  status: GrpcStatus.RESOURCE_EXHAUSTED,
  reason: 'too many incomplete messages are buffered',
}
const TOO_SLOW: Problem = {
  status: GrpcStatus.RESOURCE_EXHAUSTED,
  reason: 'the message arrives too slowly, and other clients wait for its memory',
}
const NO_GZIP: Problem = {
  status: GrpcStatus.UNIMPLEMENTED,
  reason: 'the message is compressed, and grpc-encoding is not gzip',
}
const CORRUPT: Problem = { status: GrpcStatus.INTERNAL, reason: 'the message is not valid gzip' }
const NO_BYTES: Buffer = Buffer.alloc(0)

function tooLong(maxBytes: number): Problem {
  const reason = `the message is longer than ${maxBytes} bytes`
  return { status: GrpcStatus.RESOURCE_EXHAUSTED, reason, isTooLong: true }
}

function decompress(message: Buffer, maxBytes: number): Buffer | Problem {
  try {
    return gunzipSync(message, { maxOutputLength: maxBytes })
  } catch (error) {
    return (error as { code?: string }).code === 'ERR_BUFFER_TOO_LARGE'
      ? tooLong(maxBytes)
      : CORRUPT
  }
}

export class MessageReader implements PartialMessage {
  filledBytes = 0
  readonly #encoding: string | undefined
  readonly #limits: MessageLimits
  readonly #events: MessageEvents
  /** Holds the message that has begun, with its prefix. */
  #kept = NO_BYTES
  /** Of that message; 0 until its prefix is complete. */
  #sizeBytes = 0
  #reservation: Reservation | undefined
  #isClosed = false

  /** `encoding`: the call's header `grpc-encoding`. */
  constructor(encoding: string | undefined, limits: MessageLimits, events: MessageEvents) {
    this.#encoding = encoding
    this.#limits = limits
    this.#events = events
  }

  /** Whether a message has begun that is not complete. */
  get isInside(): boolean {
    return this.filledBytes > 0
  }

  /** How many more bytes the client may send now. */
  get windowBytes(): number {
    const reservedBytes = this.#reservation?.isGranted ? this.#sizeBytes : 0
    return reservedBytes + FIRST_WINDOW_BYTES - this.filledBytes
  }

  take(data: Buffer): void {
    let rest = data
    if (this.#sizeBytes > 0) rest = this.#fill(data)
    else if (this.isInside) {
      rest = Buffer.concat([this.#kept, data])
      this.#forget()
    }
    while (rest.length > 0 && !this.#isClosed) rest = this.#begin(rest)
  }

  onGranted(): void {
    const first = this.#kept
    this.#kept = Buffer.allocUnsafe(this.#sizeBytes)
    first.copy(this.#kept, 0, 0, this.filledBytes)
    this.#events.onGranted()
  }

  onRevoked(): void {
    this.#fail(TOO_SLOW)
  }

  /** The call is over. */
  close(): void {
    this.#isClosed = true
    this.#forget()
  }

  /** `data` starts with a message. Here and below, the result is the data after that message. */
  #begin(data: Buffer): Buffer {
    const { maxMessageBytes, memory } = this.#limits
    if (data.length < MESSAGE_PREFIX_BYTES) {
      this.#kept = Buffer.from(data)
      this.filledBytes = data.length
      return NO_BYTES
    }
    if (data[0] !== 0 && this.#encoding !== 'gzip') return this.#fail(NO_GZIP)
    if (data.readUInt32BE(1) > maxMessageBytes) return this.#fail(tooLong(maxMessageBytes))
    const sizeBytes = MESSAGE_PREFIX_BYTES + data.readUInt32BE(1)
    if (sizeBytes <= data.length) {
      this.#deliver(data.subarray(0, sizeBytes))
      return data.subarray(sizeBytes)
    }
    this.#reservation = memory.reserve(sizeBytes, this)
    if (this.#reservation === undefined) return this.#fail(NO_CAPACITY)
    this.#sizeBytes = sizeBytes
    this.#kept = Buffer.allocUnsafe(Math.min(sizeBytes, this.windowBytes))
    return this.#fill(data)
  }

  #fill(data: Buffer): Buffer {
    const kept = this.#kept
    const partBytes = Math.min(data.length, this.#sizeBytes - this.filledBytes)
    // Only a client that ignores its window gets here.
    if (this.filledBytes + partBytes > kept.length) return this.#fail(NO_CAPACITY)
    this.filledBytes += data.copy(kept, this.filledBytes, 0, partBytes)
    if (this.filledBytes < this.#sizeBytes) return NO_BYTES
    this.#forget()
    this.#deliver(kept)
    return data.subarray(partBytes)
  }

  #deliver(prefixed: Buffer): void {
    const sent = prefixed.subarray(MESSAGE_PREFIX_BYTES)
    const message = prefixed[0] === 0 ? sent : decompress(sent, this.#limits.maxMessageBytes)
    if (Buffer.isBuffer(message)) this.#events.onMessage(message)
    else this.#fail(message)
  }

  #fail(problem: Problem): Buffer {
    this.close()
    this.#events.onProblem(problem)
    return NO_BYTES
  }

  #forget(): void {
    this.#reservation?.release()
    this.#reservation = undefined
    this.#kept = NO_BYTES
    this.#sizeBytes = 0
    this.filledBytes = 0
  }
}
