/** An echo server for tests, connected to Node.js's own HTTP/2 client. */
import { type ClientHttp2Session, connect } from 'node:http2'
import { duplexPair } from 'node:stream'
import { type Call, type CallHandler, prefixed } from '../call.ts'
import { type ConnectionLimits, Http2Connection } from './connection.ts'
import type { ByteSink } from './frames.ts'
import type { MessageMemory, PartialMessage, Reservation } from './message-reader.ts'

/** Grants reservations in order, up to a total. */
export class CountedBudget implements MessageMemory {
  usedBytes = 0
  peakBytes = 0
  readonly #maxBytes: number
  readonly #waiting = new Set<() => void>()

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  reserve(sizeBytes: number, message: PartialMessage): Reservation {
    const take = (): boolean => {
      if (this.usedBytes + sizeBytes > this.#maxBytes) return false
      this.usedBytes += sizeBytes
      this.peakBytes = Math.max(this.peakBytes, this.usedBytes)
      return true
    }
    const retry = (): void => {
      reservation.isGranted = take()
      if (reservation.isGranted && this.#waiting.delete(retry)) message.onGranted()
    }
    const release = (): void => {
      if (!this.#waiting.delete(retry)) this.usedBytes -= sizeBytes
      for (const next of this.#waiting) next()
    }
    const reservation = { isGranted: take(), release }
    if (!reservation.isGranted) this.#waiting.add(retry)
    return reservation
  }
}

/** Keeps what is written until it is taken. */
export class FakeSink implements ByteSink {
  bytes: Buffer = Buffer.alloc(1 << 16)
  #usedBytes = 0

  claim(sizeBytes: number): number {
    if (this.#usedBytes + sizeBytes > this.bytes.length) {
      this.bytes = Buffer.concat([this.bytes, Buffer.alloc(this.bytes.length + sizeBytes)])
    }
    return this.#usedBytes
  }

  commit(sizeBytes: number): void {
    this.#usedBytes += sizeBytes
  }

  takeAll(): Buffer {
    const all = Buffer.from(this.bytes.subarray(0, this.#usedBytes))
    this.#usedBytes = 0
    return all
  }
}

export class EchoHandler implements CallHandler {
  readonly calls: Call[] = []
  readonly cancelled: number[] = []
  /** Responds to a message; without it, the message is the response. */
  respond: ((call: Call, message: Buffer) => void) | undefined

  onMessage(call: Call, bytes: Buffer, start: number, end: number): void {
    if (!this.calls.includes(call)) this.calls.push(call)
    const message = bytes.subarray(start, end)
    if (this.respond === undefined) call.write(prefixed(message))
    else this.respond(call, message)
  }

  onLastMessage(call: Call): void {
    call.end()
  }

  onCancel(call: Call): void {
    this.cancelled.push(call.id)
  }

  onReadEnd(): void {}
}

/**
 * Gives a connection what arrives, and keeps the beginnings of frames, as a socket's reader does.
 */
export function feederOf(server: Pick<Http2Connection, 'take'>): (chunk: Buffer) => void {
  let rest = Buffer.alloc(0)
  return (chunk) => {
    const bytes = Buffer.concat([rest, chunk])
    rest = bytes.subarray(server.take(bytes, 0, bytes.length))
  }
}

export const FAKE_LIMITS: Omit<ConnectionLimits, 'memory'> = {
  maxMessageBytes: 4 * 1_024 * 1_024,
}

export interface Echo {
  readonly client: ClientHttp2Session
  readonly handler: EchoHandler
  readonly budget: CountedBudget
  readonly failures: string[]
}

/** A client and its server, joined in memory. */
export function startEcho(limits: Partial<ConnectionLimits> = {}): Echo {
  const [near, far] = duplexPair()
  const sink = new FakeSink()
  const handler = new EchoHandler()
  const budget = new CountedBudget(64 * 1_024 * 1_024)
  const failures: string[] = []
  const server = new Http2Connection({
    sink,
    handler,
    limits: { ...FAKE_LIMITS, memory: budget, ...limits },
    onBlocked: () => {},
    onFailure: (reason) => failures.push(reason),
  })
  const feed = feederOf(server)
  far.write(sink.takeAll())
  far.on('data', (chunk: Buffer) => {
    feed(chunk)
    far.write(sink.takeAll())
    if (failures.length > 0) far.end()
  })
  far.on('close', () => server.close())
  const client = connect('http://test', { createConnection: () => near })
  client.on('error', () => {})
  return { client, handler, budget, failures }
}
