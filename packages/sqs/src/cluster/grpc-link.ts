/**
 * One HTTP/2 connection for gRPC calls. Invariant: every call ends, even if the broker is frozen or
 * its host has vanished.
 */
import { createHmac } from 'node:crypto'
import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from 'node:http2'
import { hostname } from 'node:os'
import type { ConnectionOptions } from 'node:tls'
import type { Credentials } from '@ringledger/protocol'
import { unavailable } from '../wire/errors.ts'

export interface LinkCall {
  readonly method: string
  /** With gRPC's prefix. */
  readonly body: Buffer
  readonly user: Credentials | undefined
  /** How long the broker may wait for messages. */
  readonly waitMs: number
  /** Gets the function that cancels the call. */
  readonly onStart?: ((cancel: () => void) => void) | undefined
}

const SERVICE = '/apache.rocketmq.v2.MessagingService/'
const CLIENT_ID = `sqs-gateway@${encodeURIComponent(hostname())}@${process.pid}`
const PREFIX_BYTES = 5
const WINDOW_BYTES = 16 * 1_024 * 1_024
/** Limits are counted in ticks, so that a pause of this process does not look like the broker's. */
const TICK_MS = 1_000
const SILENT_TICKS = 3
const CALL_TICKS = 10
/** A connection has 2 ** 30 stream ids, and Node.js keeps it open after the last. */
const MAX_CALLS = 2 ** 29
/** Half of a broker's limit, beyond which Node.js would queue a call until another has ended. */
const MAX_OPEN_CALLS = 2_048

export class GrpcLink {
  readonly #address: string
  readonly #session: ClientHttp2Session
  /** With the tick at which each fails. */
  readonly #calls = new Map<ClientHttp2Stream, number>()
  #callCount = 0
  #ticks = 0
  #pingedAt: number | undefined
  #problem = 'the connection has closed'

  constructor(address: string, tls: ConnectionOptions | undefined) {
    this.#address = address
    const settings = { enablePush: false, initialWindowSize: WINDOW_BYTES }
    // The gateway's own budget bounds the requests, and Node's default would fail them at 10 MB.
    const options = { ...tls, settings, maxSessionMemory: 1_024 }
    const session = connect(`${tls === undefined ? 'http' : 'https'}://${address}`, options)
    const timer = setInterval(() => this.#tick(), TICK_MS).unref()
    session.on('connect', () => session.destroyed || session.setLocalWindowSize(WINDOW_BYTES))
    session.on('error', (error) => this.close(error.message))
    session.on('close', () => clearInterval(timer))
    this.#session = session
  }

  get isFull(): boolean {
    return this.#calls.size >= MAX_OPEN_CALLS
  }

  /** False after a GOAWAY too, which lets the calls in flight finish. */
  get isOpen(): boolean {
    return !this.#session.closed && !this.#session.destroyed
  }

  /** Resolves with the messages of the response. @throws SqsError ServiceUnavailable */
  call({ method, body, user, waitMs, onStart }: LinkCall): Promise<Buffer[]> {
    const ticks = CALL_TICKS + Math.ceil(waitMs / TICK_MS)
    return new Promise((resolve, reject) => {
      const stream = this.#session.request(headersOf(method, user, ticks))
      const chunks: Buffer[] = []
      this.#callCount += 1
      this.#calls.set(stream, this.#ticks + ticks)
      stream.on('data', (chunk: Buffer) => chunks.push(chunk))
      stream.on('error', (error) => {
        if (!this.isOpen) this.#problem = ((error.cause as Error | undefined) ?? error).message
      })
      stream.on('close', () => {
        this.#calls.delete(stream)
        const messages = messagesIn(chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks))
        if (messages.length > 0) return resolve(messages)
        const problem = this.isOpen ? `${method} got no response` : this.#problem
        reject(unavailable(`${this.#address}: ${problem}`))
      })
      stream.end(body)
      onStart?.(() => stream.close(constants.NGHTTP2_CANCEL))
    })
  }

  close(problem: string): void {
    this.#problem = problem
    this.#session.destroy()
  }

  #tick(): void {
    this.#ticks += 1
    if (this.#callCount > MAX_CALLS) this.#session.close()
    for (const [stream, endsAt] of this.#calls) if (this.#ticks > endsAt) stream.destroy()
    if (this.#pingedAt !== undefined) {
      if (this.#ticks - this.#pingedAt >= SILENT_TICKS) this.close('the broker does not respond')
    } else if (this.#calls.size > 0 && this.isOpen) {
      this.#pingedAt = this.#ticks
      const onAnswer = (): void => {
        this.#pingedAt = undefined
      }
      if (this.#session.connecting) this.#session.once('connect', onAnswer)
      else this.#session.ping(onAnswer)
    }
  }
}

function headersOf(
  method: string,
  user: Credentials | undefined,
  ticks: number,
): Record<string, string> {
  const headers: Record<string, string> = {
    ':method': 'POST',
    ':path': SERVICE + method,
    'content-type': 'application/grpc',
    te: 'trailers',
    'grpc-timeout': `${ticks}S`,
    'x-mq-client-id': CLIENT_ID,
  }
  if (user === undefined) return headers
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '')
  const signature = createHmac('sha1', user.secretKey).update(time).digest('hex')
  headers['x-mq-date-time'] = time
  headers.authorization = `MQv2-HMAC-SHA1 Credential=${user.accessKey}, SignedHeaders=x-mq-date-time, Signature=${signature}`
  return headers
}

/** Empty if the last one is incomplete. */
function messagesIn(bytes: Buffer): Buffer[] {
  const messages: Buffer[] = []
  let at = 0
  while (at + PREFIX_BYTES <= bytes.length) {
    const end = at + PREFIX_BYTES + bytes.readUInt32BE(at + 1)
    messages.push(bytes.subarray(at + PREFIX_BYTES, end))
    at = end
  }
  return at === bytes.length ? messages : []
}
