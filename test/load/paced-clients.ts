/**
 * Clients of both protocols that read at a given pace. They keep no response bodies, so thousands
 * of them fit into one thread.
 */
import { randomUUID } from 'node:crypto'
import { type ClientHttp2Session, connect as connectHttp2 } from 'node:http2'
import { connect, type Socket } from 'node:net'
import type { Readable } from 'node:stream'
import { connect as connectTls } from 'node:tls'
import { encodeCommand, RequestCode, ResponseCode } from '@ringledger/protocol'
import { framed, proto } from '../../packages/grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../packages/grpc/src/rocketmq/status.ts'
import { pullRequest } from '../harness/pull-request.ts'

const POLL_MS = 15_000
const SLOW_BYTES_PER_MS = 128
/** A stalled client reads short responses, and stops within the first one that has messages. */
const SHORT_BYTES = 1_000
const NO_BYTES = Buffer.alloc(0)
const SUSPEND_WITH_SUBSCRIPTION = '6'

export type Pace = 'fast' | 'slow' | 'stalled'

export interface ClientOptions {
  readonly address: string
  readonly pace: Pace
  readonly isTls: boolean
  /** Gets the local port, by which the broker's log names the client. */
  onDisconnect?(port: number | undefined, readBytes: number): void
}

/** Sends and receives resolve with whether they have succeeded. */
export interface PacedClient {
  readonly isClosed: boolean
  /** Resolves when the broker has responded on this connection. */
  greet(): Promise<unknown>
  send(topic: string, queueId: number, body: Buffer): Promise<boolean>
  receive(topic: string, queueId: number, group: string): Promise<boolean>
  close(): void
}

function dial({ address, isTls, onDisconnect }: ClientOptions, protocols?: string[]): Socket {
  const [host, port] = address.split(':')
  const target = { host, port: Number(port) }
  const socket = isTls
    ? connectTls({ ...target, rejectUnauthorized: false, ALPNProtocols: protocols })
    : connect(target)
  let ownPort: number | undefined
  socket.once('connect', () => {
    ownPort = socket.localPort
  })
  socket.once('close', () => onDisconnect?.(ownPort, socket.bytesRead))
  return socket.setNoDelay(true).on('error', () => {})
}

/** Shapes the load. Nothing is expected to have happened afterwards. */
export function stayIdle(durationMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, durationMs))
}

function keepPace(source: Readable, pace: Pace, readBytes: number): void {
  if (pace === 'fast' || readBytes <= SHORT_BYTES) return
  source.pause()
  if (pace === 'slow') setTimeout(() => source.resume(), readBytes / SLOW_BYTES_PER_MS).unref()
}

interface Header {
  readonly code: number
  readonly extFields?: Record<string, string>
}

export class PacedRemotingClient implements PacedClient {
  readonly #socket: Socket
  readonly #pending = new Map<number, (header?: Header) => void>()
  readonly #offsets: number[] = []
  #opaque = 0
  #rest: Buffer = NO_BYTES
  #frame: { header: Header & { opaque: number; flag: number }; leftBytes: number } | undefined

  constructor(options: ClientOptions) {
    this.#socket = dial(options)
    this.#socket.on('data', (chunk: Buffer) => {
      this.#read(this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]))
      if (this.#frame !== undefined) keepPace(this.#socket, options.pace, chunk.length)
    })
    this.#socket.on('close', () => {
      for (const resolve of this.#pending.values()) resolve()
    })
  }

  get isClosed(): boolean {
    return this.#socket.destroyed
  }

  greet(): Promise<unknown> {
    return this.#call(RequestCode.GET_MAX_OFFSET, { topic: 'TBW102', queueId: '0' }, NO_BYTES)
  }

  async send(topic: string, queueId: number, body: Buffer): Promise<boolean> {
    const i = `UNIQ_KEY\u0001${randomUUID()}\u0002`
    const ext = {
      a: 'P',
      b: topic,
      c: 'TBW102',
      d: '4',
      e: `${queueId}`,
      f: '0',
      g: '1',
      h: '0',
      i,
    }
    const response = await this.#call(RequestCode.SEND_MESSAGE_V2, ext, body)
    return response?.code === ResponseCode.SUCCESS
  }

  async receive(topic: string, queueId: number, group: string): Promise<boolean> {
    const queueOffset = this.#offsets[queueId] ?? 0
    const { code, ext } = pullRequest({ group, topic, queueId, queueOffset, maxMessages: 32 })
    const poll = { ...ext, sysFlag: SUSPEND_WITH_SUBSCRIPTION, suspendTimeoutMillis: `${POLL_MS}` }
    const response = await this.#call(code, poll, NO_BYTES)
    if (response?.code !== ResponseCode.SUCCESS) return false
    this.#offsets[queueId] = Number(response.extFields?.nextBeginOffset)
    return true
  }

  close(): void {
    this.#socket.destroy()
  }

  /** The body is not copied, so all producers share one. */
  async #call(code: number, ext: Record<string, string>, body: Buffer) {
    if (this.isClosed) return undefined
    const opaque = ++this.#opaque
    const head = encodeCommand({ code, ext, opaque })
    head.writeInt32BE(head.length - 4 + body.length)
    this.#socket.cork()
    this.#socket.write(head)
    this.#socket.write(body)
    this.#socket.uncork()
    return await new Promise<Header | undefined>((resolve) => this.#pending.set(opaque, resolve))
  }

  #read(bytes: Buffer): void {
    for (this.#rest = bytes; this.#rest.length > 0;) {
      const rest = this.#rest
      if (this.#frame === undefined) {
        if (rest.length < 8 || rest.length < 8 + rest.readUIntBE(5, 3)) return
        const header = JSON.parse(rest.toString('utf8', 8, 8 + rest.readUIntBE(5, 3)))
        this.#frame = { header, leftBytes: 4 + rest.readInt32BE(0) }
      }
      const { header, leftBytes } = this.#frame
      this.#rest = rest.subarray(leftBytes)
      this.#frame.leftBytes -= rest.length
      if (rest.length < leftBytes) return
      this.#frame = undefined
      if (header.flag !== 1) continue
      this.#pending.get(header.opaque)?.(header)
      this.#pending.delete(header.opaque)
    }
  }
}

/** By topic, each of which has one body. */
const sendRequests = new Map<string, Buffer>()

export class PacedGrpcClient implements PacedClient {
  readonly #session: ClientHttp2Session
  readonly #pace: Pace
  readonly #id = randomUUID()

  constructor(options: ClientOptions) {
    this.#pace = options.pace
    const createConnection = () => dial(options, ['h2'])
    this.#session = connectHttp2(`http://${options.address}`, { createConnection })
    this.#session.on('error', () => {})
  }

  get isClosed(): boolean {
    return this.#session.destroyed || this.#session.closed
  }

  greet(): Promise<unknown> {
    return this.#call('Heartbeat', Buffer.from(framed('Response', {})))
  }

  send(name: string, queueId: number, body: Buffer): Promise<boolean> {
    const systemProperties = { messageId: this.#id, messageType: 1, bodyEncoding: 1, queueId }
    const messages = [{ topic: { name }, systemProperties, body }]
    const request =
      sendRequests.get(name) ?? Buffer.from(framed('SendMessageRequest', { messages }))
    sendRequests.set(name, request)
    return this.#call('SendMessage', request)
  }

  receive(topic: string, id: number, group: string): Promise<boolean> {
    const request = framed('ReceiveMessageRequest', {
      group: { name: group },
      messageQueue: { topic: { name: topic }, id },
      filterExpression: { type: 1, expression: '*' },
      batchSize: 32,
      invisibleDuration: 3_600_000,
      longPollingTimeout: POLL_MS,
    })
    return this.#call('ReceiveMessage', Buffer.from(request))
  }

  close(): void {
    this.#session.destroy()
  }

  async #call(method: string, request: Buffer): Promise<boolean> {
    if (this.isClosed) return false
    const stream = this.#session.request({
      ':method': 'POST',
      ':path': `/apache.rocketmq.v2.MessagingService/${method}`,
      'content-type': 'application/grpc',
      'x-mq-client-id': this.#id,
    })
    let first = NO_BYTES
    let isComplete = false
    stream.on('data', (chunk: Buffer) => {
      if (first.length < SHORT_BYTES) first = Buffer.concat([first, chunk.subarray(0, SHORT_BYTES)])
      keepPace(stream, this.#pace, chunk.length)
    })
    stream.on('trailers', () => {
      isComplete = first.length > 0
    })
    stream.on('error', () => {}).end(request)
    await new Promise((resolve) => stream.on('close', resolve))
    if (!isComplete) return false
    const { status } = proto.decode('Response', first.subarray(5, 5 + first.readUInt32BE(1)))
    return status.code === GrpcCode.OK
  }
}
