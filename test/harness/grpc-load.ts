/**
 * A small HTTP/2 client for load, which writes each call's frames by hand: the clients of RocketMQ
 * would take more CPU time than the broker that they measure. It heeds no window of the server, so
 * only small messages may be in progress.
 */
import { createHmac } from 'node:crypto'
import type { Socket } from 'node:net'
import type { Credentials } from '@ringledger/protocol'
import {
  FRAME_HEADER_BYTES,
  FrameFlag,
  FrameType,
  writeFrameHeader,
} from '../../packages/grpc/src/http2/frames.ts'
import { Fields, MessageWriter, PREFACE, prefixed } from '../../packages/grpc/src/index.ts'
import { dial } from './dial.ts'
import type { Access } from './queue-reads.ts'

const SERVICE = '/apache.rocketmq.v2.MessagingService/'
const LARGEST_WINDOW = 2 ** 31 - 1
const FIRST_WINDOW = 65_535
const MAX_DATA_BYTES = 16_384
const OK = 20_000
const INITIAL_WINDOW_SIZE = 4
/** When so much was read, the server gets as much room again. */
const REFILL_BYTES = 2 ** 28
/** POST and http, in HPACK's static table. */
const METHOD_AND_SCHEME = Buffer.of(0x83, 0x86)
const NO_BYTES = Buffer.alloc(0)
/** For all connections: a new buffer for each read keeps the garbage collector busy. */
const READ = Buffer.alloc(256 * 1_024)
/** Where a frame has the number of its stream. */
const ID_AT = 5

/** Behind HPACK's static table. All that clients of this kind write finds room with one byte. */
const FIRST_INDEX = 62

type Write = (writer: MessageWriter) => void

/** A call that is made again and again, with the same bytes but for its number. */
interface Repeated {
  readonly frames: Buffer
  readonly dataAt: number
  readonly shouldContinue: () => boolean
  calls: number
  readonly resolve: (calls: number) => void
  readonly reject: (error: Error) => void
}

interface Waiting {
  readonly resolve: (response: Buffer) => void
  readonly reject: (error: Error) => void
  bytes: Buffer
  sizeBytes: number
}

function frame(type: number, flags: number, id: number, payload: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(FRAME_HEADER_BYTES + payload.length)
  writeFrameHeader(bytes, 0, type, flags, id, payload.length)
  payload.copy(bytes, FRAME_HEADER_BYTES)
  return bytes
}

/** A header that is in no table. */
function header(name: string, value: string): Buffer {
  const [nameBytes, valueBytes] = [Buffer.from(name), Buffer.from(value)]
  const lengths = [Buffer.of(0, nameBytes.length), Buffer.of(valueBytes.length)] as const
  return Buffer.concat([lengths[0], nameBytes, lengths[1], valueBytes])
}

function number32(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)
  return bytes
}

export class GrpcLoadClient {
  readonly #socket: Socket
  readonly #waiting = new Map<number, Waiting>()
  readonly #repeated = new Map<number, Repeated>()
  readonly #headers = new Map<string, Buffer>()
  /** What the server remembers, the newest last. */
  readonly #table: string[] = []
  #isTableNew = false
  readonly #clientId: string
  readonly #credentials: Credentials | undefined
  /** A signature covers the time in whole seconds. */
  #signedSecond = 0
  #nextId = 1
  #rest = NO_BYTES
  #readBytes = 0
  #out: Buffer[] = []

  private constructor(socket: Socket, clientId: string, credentials: Credentials | undefined) {
    this.#socket = socket
    this.#clientId = clientId
    this.#credentials = credentials
    socket.on('close', () => this.#fail(new Error('the server has closed the connection')))
    socket.on('error', () => {})
    const wide = Buffer.alloc(6)
    wide.writeUInt16BE(INITIAL_WINDOW_SIZE)
    wide.writeUInt32BE(LARGEST_WINDOW, 2)
    this.#write(Buffer.from(PREFACE))
    this.#write(frame(FrameType.SETTINGS, 0, 0, wide))
    const more = number32(LARGEST_WINDOW - FIRST_WINDOW)
    this.#write(frame(FrameType.WINDOW_UPDATE, 0, 0, more))
  }

  static open(endpoint: string, clientId: string, access?: Access): Promise<GrpcLoadClient> {
    return new Promise((resolve, reject) => {
      const callback = (sizeBytes: number): boolean => {
        client.#take(READ.subarray(0, sizeBytes))
        return true
      }
      const socket = dial(endpoint, access, { buffer: READ, callback })
      const client = new GrpcLoadClient(socket, clientId, access?.credentials)
      socket.once('error', reject)
      socket.once('connect', () => resolve(client))
    })
  }

  /** Resolves with all messages of the response, each with its prefix; in `room` if they fit. */
  call(method: string, message: Buffer, buffer: Buffer = NO_BYTES): Promise<Buffer> {
    const id = this.#open(method, message, FrameFlag.END_STREAM)
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, { resolve, reject, bytes: buffer, sizeBytes: 0 })
    })
  }

  /**
   * Repeats the call, each response starting the next, while `shouldContinue` is true. Resolves
   * with the number of calls. It uses little CPU time, so that it measures the server.
   */
  async repeat(method: string, message: Buffer, shouldContinue: () => boolean): Promise<number> {
    // After this one the server knows all headers.
    await this.call(method, message)
    const headers = frame(FrameType.HEADERS, FrameFlag.END_HEADERS, 0, this.#headersOf(method))
    const data = frame(FrameType.DATA, FrameFlag.END_STREAM, 0, prefixed(message))
    const frames = Buffer.concat([headers, data])
    return await new Promise((resolve, reject) => {
      const dataAt = headers.length
      this.#begin({ frames, dataAt, shouldContinue, calls: 1, resolve, reject })
    })
  }

  /** Begins a call that stays open, as a client's telemetry does. */
  keep(method: string, message: Buffer): void {
    this.#open(method, message, 0)
  }

  close(): void {
    this.#socket.destroy()
  }

  #begin(repeated: Repeated): void {
    const { frames, dataAt } = repeated
    const id = this.#nextId
    this.#nextId += 2
    frames.writeUInt32BE(id, ID_AT)
    frames.writeUInt32BE(id, dataAt + ID_AT)
    this.#repeated.set(id, repeated)
    this.#write(frames)
  }

  #onRepeated(repeated: Repeated, id: number, bytes: Buffer, at: number, end: number): void {
    const [type, flags] = [bytes[at + 3] as number, bytes[at + 4] as number]
    if (type === FrameType.DATA) {
      this.#refill(end - at)
      const code = codeOf(bytes, at + FRAME_HEADER_BYTES, end)
      if (code !== OK) repeated.reject(new Error(`a call got ${code}`))
    } else if (type === FrameType.RST_STREAM) repeated.reject(new Error('a call was reset'))
    if (type !== FrameType.HEADERS || (flags & FrameFlag.END_STREAM) === 0) return
    this.#repeated.delete(id)
    repeated.calls += 1
    if (repeated.shouldContinue()) this.#begin(repeated)
    else repeated.resolve(repeated.calls)
  }

  #open(method: string, message: Buffer, flags: number): number {
    const id = this.#nextId
    this.#nextId += 2
    this.#write(frame(FrameType.HEADERS, FrameFlag.END_HEADERS, id, this.#headersOf(method)))
    const data = prefixed(message)
    for (let at = 0; at < data.length; at += MAX_DATA_BYTES) {
      const end = at + MAX_DATA_BYTES
      this.#write(frame(FrameType.DATA, end < data.length ? 0 : flags, id, data.subarray(at, end)))
    }
    return id
  }

  /**
   * As RocketMQ's clients write them: the server remembers what is the same in all calls, and two
   * values differ in each.
   */
  #headersOf(method: string): Buffer {
    if (this.#credentials !== undefined) {
      const second = Math.floor(Date.now() / 1000)
      if (second !== this.#signedSecond) this.#headers.clear()
      this.#signedSecond = second
    }
    const known = this.#headers.get(method)
    if (known !== undefined) return known
    const headers = Buffer.concat([
      METHOD_AND_SCHEME,
      this.#indexed(':path', `${SERVICE}${method}`),
      this.#indexed(':authority', 'load'),
      this.#indexed('content-type', 'application/grpc'),
      this.#indexed('te', 'trailers'),
      this.#indexed('x-mq-client-id', this.#clientId),
      this.#indexed('x-mq-language', 'JAVA'),
      this.#indexed('x-mq-client-version', '5.0.8'),
      this.#indexed('x-mq-protocol', 'v2'),
      this.#different('x-mq-request-id', '0a3b7c00-5a5e-4b47-9f0e-1c2d3e4f5a6b'),
      this.#different('grpc-timeout', '30000000u'),
      ...this.#signature(),
    ])
    // What comes into the table moves all that is there.
    if (this.#isTableNew) this.#headers.clear()
    else this.#headers.set(method, headers)
    this.#isTableNew = false
    return headers
  }

  #signature(): Buffer[] {
    if (this.#credentials === undefined) return []
    const { accessKey, secretKey } = this.#credentials
    const dateTime = new Date(this.#signedSecond * 1000).toISOString().replace(/[-:]|\.000/g, '')
    const signature = createHmac('sha1', secretKey).update(dateTime).digest('hex').toUpperCase()
    const fields = `Credential=${accessKey}, SignedHeaders=x-mq-date-time, Signature=${signature}`
    return [
      this.#different('x-mq-date-time', dateTime),
      this.#different('authorization', `MQv2-HMAC-SHA1 ${fields}`),
    ]
  }

  #indexed(name: string, value: string): Buffer {
    const text = `${name}: ${value}`
    const place = this.#table.indexOf(text)
    if (place >= 0) return Buffer.of(0x80 | (FIRST_INDEX + this.#table.length - 1 - place))
    this.#table.push(text)
    this.#isTableNew = true
    const literal = header(name, value)
    literal[0] = 0x40
    return literal
  }

  /** The server knows the name alone. */
  #different(name: string, value: string): Buffer {
    const place = this.#table.findIndex((text) => text.startsWith(`${name}: `))
    if (place < 0) return this.#indexed(name, value)
    const index = FIRST_INDEX + this.#table.length - 1 - place
    return Buffer.concat([Buffer.of(0x0f, index - 0x0f, value.length), Buffer.from(value)])
  }

  /** All that one turn of the event loop writes goes out together. */
  #write(bytes: Buffer): void {
    if (this.#out.length === 0) {
      setImmediate(() => {
        this.#socket.write(Buffer.concat(this.#out))
        this.#out = []
      })
    }
    this.#out.push(bytes)
  }

  #take(chunk: Buffer): void {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk])
    let at = 0
    while (bytes.length - at >= FRAME_HEADER_BYTES) {
      const end = at + FRAME_HEADER_BYTES + bytes.readUIntBE(at, 3)
      if (end > bytes.length) break
      this.#onFrame(bytes, at, end)
      at = end
    }
    this.#rest = at === bytes.length ? NO_BYTES : Buffer.from(bytes.subarray(at))
  }

  #onFrame(bytes: Buffer, at: number, end: number): void {
    const [type, flags] = [bytes[at + 3] as number, bytes[at + 4] as number]
    const id = bytes.readUInt32BE(at + ID_AT)
    const repeated = this.#repeated.get(id)
    if (repeated !== undefined) {
      this.#onRepeated(repeated, id, bytes, at, end)
      return
    }
    const payload = bytes.subarray(at + FRAME_HEADER_BYTES, end)
    const waiting = this.#waiting.get(id)
    if (type === FrameType.DATA) {
      if (waiting !== undefined) append(waiting, payload)
      this.#refill(payload.length)
    } else if (type === FrameType.GOAWAY) this.#fail(new Error(`GOAWAY: ${payload.subarray(8)}`))
    else if (type === FrameType.RST_STREAM) waiting?.reject(new Error('the call was reset'))
    else if (type === FrameType.SETTINGS || type === FrameType.PING) {
      if ((flags & FrameFlag.ACK) !== 0) return
      const response = type === FrameType.PING ? payload : NO_BYTES
      this.#write(frame(type, FrameFlag.ACK, 0, Buffer.from(response)))
    }
    const carriesEnd = type === FrameType.DATA || type === FrameType.HEADERS
    if (!carriesEnd || (flags & FrameFlag.END_STREAM) === 0) return
    this.#waiting.delete(id)
    waiting?.resolve(waiting.bytes.subarray(0, waiting.sizeBytes))
  }

  #refill(sizeBytes: number): void {
    this.#readBytes += sizeBytes
    if (this.#readBytes < REFILL_BYTES) return
    this.#write(frame(FrameType.WINDOW_UPDATE, 0, 0, number32(this.#readBytes)))
    this.#readBytes = 0
  }

  #fail(error: Error): void {
    for (const { reject } of [...this.#waiting.values(), ...this.#repeated.values()]) reject(error)
    this.#waiting.clear()
    this.#repeated.clear()
  }
}

function append(response: Waiting, part: Buffer): void {
  const { bytes, sizeBytes } = response
  if (sizeBytes + part.length <= bytes.length) part.copy(bytes, sizeBytes)
  else response.bytes = Buffer.concat([bytes.subarray(0, sizeBytes), part])
  response.sizeBytes += part.length
}

const sharedWriter = new MessageWriter()

/** The writer takes the fields from last to first. */
export function message(write: Write): Buffer {
  write(sharedWriter.begin())
  return Buffer.from(sharedWriter.finish())
}

export function resource(writer: MessageWriter, field: number, name: string): MessageWriter {
  const from = writer.sizeBytes
  return writer.text(2, name).wrap(field, from)
}

export function producerSettings(topic: string): Buffer {
  return message((writer) => {
    const publishing = writer.sizeBytes
    resource(writer, 1, topic).wrap(5, publishing)
    writer.int(1, 1).wrap(2, 0)
  })
}

/** Of a simple consumer by default. */
export function consumerSettings(
  topics: string | readonly string[],
  group: string,
  isPush = false,
): Buffer {
  return message((writer) => {
    const subscription = writer.sizeBytes
    for (const topic of [topics].flat()) {
      const entry = writer.sizeBytes
      writer.text(2, '*').int(1, 1).wrap(2, entry)
      resource(writer, 1, topic).wrap(2, entry)
    }
    resource(writer, 1, group).wrap(6, subscription)
    writer.int(1, isPush ? 2 : 3).wrap(2, 0)
  })
}

export function sendRequest(topic: string, id: string, body: Buffer): Buffer {
  return message((writer) => {
    writer.blob(4, body)
    const system = writer.sizeBytes
    writer.text(8, 'load').time(7, Date.now()).int(6, 1).int(5, 1).text(3, id).text(1, 'A')
    writer.wrap(3, system)
    resource(writer, 1, topic).wrap(1, 0)
  })
}

/** With `attemptId` it is a push consumer's, whose messages the broker renews. */
export function receiveRequest(
  topic: string,
  group: string,
  brokerName: string,
  pollMs: number,
  attemptId?: string,
): Buffer {
  return message((writer) => {
    if (attemptId === undefined) writer.time(7, pollMs).time(5, 60_000)
    else writer.text(8, attemptId).time(7, pollMs).int(6, 1)
    writer.int(4, 32)
    const filter = writer.sizeBytes
    writer.text(2, '*').int(1, 1).wrap(3, filter)
    const queue = writer.sizeBytes
    const broker = writer.sizeBytes
    writer.text(1, brokerName).wrap(4, broker).int(3, 4).int(2, -1)
    resource(writer, 1, topic).wrap(2, queue)
    resource(writer, 1, group)
  })
}

export interface Got {
  readonly id: string
  readonly handle: string
}

export interface Received extends Got {
  readonly queueId: number
  readonly queueOffset: number
  /** The position of the body in the response. */
  readonly bodyAt: number
}

export function ackRequest(topic: string, group: string, messages: readonly Got[]): Buffer {
  return message((writer) => {
    for (const { id, handle } of messages) {
      const from = writer.sizeBytes
      writer.text(2, handle).text(1, id).wrap(3, from)
    }
    resource(resource(writer, 2, topic), 1, group)
  })
}

/** The status of a response. */
export function codeOf(response: Buffer, start = 0, end: number = response.length): number {
  const fields = new Fields(response, start + 5, end)
  while (fields.next()) {
    if (fields.number !== 1) continue
    const status = fields.inside()
    while (status.next()) if (status.number === 1) return status.value
  }
  return 0
}

/** The messages in the response to a receive. */
export function messagesIn(response: Buffer): Received[] {
  const found: Received[] = []
  for (let at = 0; at < response.length; ) {
    const start = at + 5
    at = start + response.readUInt32BE(at + 1)
    const fields = new Fields(response, start, at)
    while (fields.next()) if (fields.number === 2) found.push(gotIn(fields.inside()))
  }
  return found
}

function gotIn(received: Fields): Received {
  const got = { id: '', handle: '', queueId: 0, queueOffset: 0, bodyAt: 0 }
  while (received.next()) {
    if (received.number === 4) got.bodyAt = received.start
    if (received.number !== 3) continue
    const system = received.inside()
    while (system.next()) {
      if (system.number === 3) got.id = system.text()
      else if (system.number === 12) got.handle = system.text()
      else if (system.number === 13) got.queueId = system.value
      else if (system.number === 14) got.queueOffset = system.value
    }
  }
  return got
}
