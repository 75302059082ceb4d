/**
 * Splits the data of one call into gRPC messages. A complete message is delivered in place; a
 * fragmented one is reassembled. Buffered fragments count against a budget that all connections
 * share, so a client cannot exhaust memory with messages that it never finishes.
 */
import { gunzipSync } from 'node:zlib'
import { GrpcStatus, MESSAGE_PREFIX_BYTES } from '../call.ts'

/** Memory that many share. */
export interface MemoryBudget {
  take(sizeBytes: number): boolean
  giveBack(sizeBytes: number): void
}

export type OnMessage = (bytes: Buffer, start: number, end: number) => void

export interface Problem {
  readonly status: GrpcStatus
  readonly reason: string
  readonly isTooLong?: boolean
}

const NO_CAPACITY: Problem = {
  status: GrpcStatus.RESOURCE_EXHAUSTED,
  reason: 'too many incomplete messages are buffered',
}
const NO_GZIP: Problem = {
  status: GrpcStatus.UNIMPLEMENTED,
  reason: 'the message is compressed, and grpc-encoding is not gzip',
}
const CORRUPT: Problem = { status: GrpcStatus.INTERNAL, reason: 'the message is not valid gzip' }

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

export class MessageReader {
  readonly #encoding: string | undefined
  #parts: Buffer[] = []
  #keptBytes = 0
  /** From so many bytes on it is worth looking at them. */
  #neededBytes = MESSAGE_PREFIX_BYTES

  /** `encoding`: the call's header `grpc-encoding`. */
  constructor(encoding: string | undefined) {
    this.#encoding = encoding
  }

  /** Whether a message has begun that is not complete. */
  get isInside(): boolean {
    return this.#keptBytes > 0
  }

  /** Returns what is wrong with the data, if something is. */
  take(
    data: Buffer,
    from: number,
    to: number,
    limits: { readonly maxMessageBytes: number; readonly budget: MemoryBudget },
    onMessage: OnMessage,
  ): Problem | undefined {
    const { maxMessageBytes, budget } = limits
    if (this.#keptBytes + to - from < this.#neededBytes) return this.#keep(data, from, to, budget)
    let bytes = data
    let start = from
    let end = to
    if (this.#keptBytes > 0) {
      bytes = Buffer.concat([...this.#parts, data.subarray(from, to)])
      start = 0
      end = bytes.length
      this.forget(budget)
    }
    while (end - start >= MESSAGE_PREFIX_BYTES) {
      const isCompressed = bytes[start] !== 0
      if (isCompressed && this.#encoding !== 'gzip') return NO_GZIP
      const sizeBytes = MESSAGE_PREFIX_BYTES + bytes.readUInt32BE(start + 1)
      if (sizeBytes > MESSAGE_PREFIX_BYTES + maxMessageBytes) return tooLong(maxMessageBytes)
      if (end - start < sizeBytes) {
        this.#neededBytes = sizeBytes
        break
      }
      const sent = bytes.subarray(start + MESSAGE_PREFIX_BYTES, start + sizeBytes)
      const message = isCompressed ? decompress(sent, maxMessageBytes) : sent
      if (!Buffer.isBuffer(message)) return message
      start += sizeBytes
      onMessage(message, 0, message.length)
    }
    return this.#keep(bytes, start, end, budget)
  }

  /** What has arrived of a message is not needed any more. */
  forget(budget: MemoryBudget): void {
    budget.giveBack(this.#keptBytes)
    this.#parts = []
    this.#keptBytes = 0
    this.#neededBytes = MESSAGE_PREFIX_BYTES
  }

  #keep(bytes: Buffer, start: number, end: number, budget: MemoryBudget): Problem | undefined {
    if (start === end) return undefined
    if (!budget.take(end - start)) return NO_CAPACITY
    this.#parts.push(Buffer.from(bytes.subarray(start, end)))
    this.#keptBytes += end - start
    return undefined
  }
}
