/**
 * A client for the remoting protocol, used for registration at name servers, by the admin tool and
 * in tests. Invariants:
 * - Every request completes exactly once: with its response, a timeout or a closed connection.
 * - At most `maxPending` requests are in flight.
 */
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { LedgerError } from '@ringledger/base'
import {
  type CommandInit,
  decodeCommand,
  encodeCommand,
  isOneway,
  isResponse,
  ONEWAY_FLAG,
  RESPONSE_FLAG,
  type RemotingCommand,
} from '@ringledger/protocol'
import { remotingFrameLength } from './connection.ts'
import { FrameReader, ReadBudget } from './frame-reader.ts'
import { dialSocket } from './socket-reader.ts'
import { clientOptions, untrustedReason } from './tls/dialing.ts'
import type { TlsClientSettings } from './tls/settings.ts'

/** A command without `opaque`, which the client sets. */
export type RequestInit = Omit<CommandInit, 'opaque'>

export interface RemotingClientOptions {
  readonly connectTimeoutMs?: number
  readonly maxPending?: number
  /** Absent: clear text. */
  readonly tls?: TlsClientSettings | undefined
}

/**
 * Sends the response to a request of the server. Call it once. It does nothing for one-way
 * requests.
 */
export type Reply = (response: RequestInit) => void

interface Pending {
  readonly resolve: (command: RemotingCommand) => void
  readonly reject: (error: Error) => void
  readonly timer: NodeJS.Timeout
}

const DEFAULT_CONNECT_TIMEOUT_MS = 3000
const DEFAULT_MAX_PENDING = 65_536
const READ_BUFFER_BYTES = 64 * 1024
const LARGE_FRAME_BYTES = 64 * 1024 * 1024

export class RemotingClient {
  /** Receives requests from the server, such as notifications that a consumer group has changed. */
  onRequest: ((command: RemotingCommand, reply: Reply) => void) | undefined
  /** Called once after an open connection has closed. */
  onClose: ((reason: string) => void) | undefined
  /** Called when `unsentBytes` has fallen to 0 from more than the socket's high-water mark. */
  onDrain: (() => void) | undefined

  readonly #options: RemotingClientOptions
  readonly #pending = new Map<number, Pending>()
  #reader: FrameReader | undefined
  #socket: Socket | undefined
  #open = false
  #address = ''
  #nextOpaque = 1
  #closeReason = ''
  #whenClosed: Promise<void> | undefined

  constructor(options: RemotingClientOptions = {}) {
    this.#options = options
  }

  /** The address passed to {@link connect}. */
  get address(): string {
    return this.#address
  }

  get connected(): boolean {
    return this.#open && this.#socket?.destroyed === false
  }

  /** Bytes of requests that the kernel has not accepted yet. */
  get unsentBytes(): number {
    return this.#socket?.writableLength ?? 0
  }

  /** Until when the certificate of the server is valid; undefined for a server in clear text. */
  get certificateEndsAtMs(): number | undefined {
    if (!(this.#socket instanceof TLSSocket)) return undefined
    const endsAtMs = Date.parse(this.#socket.getPeerCertificate()?.valid_to ?? '')
    return Number.isNaN(endsAtMs) ? undefined : endsAtMs
  }

  /**
   * Connects to `host:port` or `[IPv6 address]:port`. A closed client may connect again.
   * @throws LedgerError TIMEOUT or CLOSED if the server cannot be reached, BAD_REQUEST for an
   * invalid address, BAD_CONFIG for certificates that cannot be used
   */
  async connect(address: string): Promise<void> {
    if (this.#socket) throw new LedgerError('BAD_REQUEST', 'the client is already connected')
    const target = parseAddress(address)
    const { tls } = this.#options
    const secure = tls && clientOptions(tls)
    this.#address = address
    this.#closeReason = ''
    const reader = this.#newReader()
    this.#reader = reader
    const taker = {
      place: () => reader.place(),
      received: (sizeBytes: number) => reader.received(sizeBytes) || this.#afterFailure(reader),
      feed: (chunk: Buffer) => reader.feed(chunk) || this.#afterFailure(reader),
    }
    await this.#opened((onOpen) => dialSocket(taker, target, onOpen, secure))
  }

  /**
   * Sends a request and returns its response, whatever its code.
   * @throws LedgerError TIMEOUT or CLOSED (the server may have carried out the request), BUSY (it
   * was not sent)
   */
  request(command: RequestInit, timeoutMs: number): Promise<RemotingCommand> {
    return new Promise((resolve, reject) => {
      const socket = this.#openSocket()
      if (this.#pending.size >= (this.#options.maxPending ?? DEFAULT_MAX_PENDING)) {
        throw new LedgerError(
          'BUSY',
          `${this.#pending.size} requests to ${this.#address} are already in flight`,
        )
      }
      const opaque = this.#opaque()
      const bytes = encodeCommand({ ...command, opaque })
      const timer = setTimeout(() => {
        this.#pending.delete(opaque)
        reject(
          new LedgerError(
            'TIMEOUT',
            `no response from ${this.#address} to code ${command.code} in ${timeoutMs} ms`,
          ),
        )
      }, timeoutMs)
      this.#pending.set(opaque, { resolve, reject, timer })
      socket.write(bytes)
    })
  }

  /** Sends a request that has no response. @throws LedgerError CLOSED if there is no connection */
  oneway(command: RequestInit): void {
    const flag = (command.flag ?? 0) | ONEWAY_FLAG
    this.#openSocket().write(encodeCommand({ ...command, flag, opaque: this.#opaque() }))
  }

  /** Waiting requests end with CLOSED and `reason`. Resolves when the connection is closed. */
  async close(reason = 'closed by this client'): Promise<void> {
    const socket = this.#socket
    if (!socket) return
    this.#closeReason ||= reason
    socket.destroy()
    await this.#whenClosed
  }

  #opened(dial: (onOpen: () => void) => Socket): Promise<void> {
    const timeoutMs = this.#options.connectTimeoutMs ?? DEFAULT_CONNECT_TIMEOUT_MS
    return new Promise((resolve, reject) => {
      let open = false
      let failure: Error | undefined
      const socket = dial(() => {
        clearTimeout(timer)
        open = true
        this.#open = true
        resolve()
      })
      const timer = setTimeout(() => socket.destroy(timedOut(this.#address, timeoutMs)), timeoutMs)
      this.#socket = socket
      socket.setNoDelay(true)
      socket.on('drain', () => this.onDrain?.())
      socket.on('error', (error) => {
        const reason = untrustedReason(socket, error, this.#options.tls?.trustAdvice)
        failure = reason === undefined ? error : new Error(reason, { cause: error })
        this.#closeReason ||= error.message
      })
      socket.once('close', () => {
        clearTimeout(timer)
        this.#ended(socket)
        if (open) this.onClose?.(this.#closeReason || 'closed by the server')
        else reject(notConnected(this.#address, failure))
      })
      this.#whenClosed = new Promise((onClosed) => socket.once('close', () => onClosed()))
    })
  }

  #newReader(): FrameReader {
    return new FrameReader({
      keptBytes: READ_BUFFER_BYTES,
      budget: new ReadBudget(LARGE_FRAME_BYTES),
      frameLength: remotingFrameLength,
      onFrame: (buffer, start, end) => {
        this.#onFrame(buffer, start, end)
        return true
      },
    })
  }

  #onFrame(buffer: Buffer, start: number, end: number): void {
    let command: RemotingCommand
    try {
      // Copied because the response is used longer than the read buffer.
      command = decodeCommand(Buffer.from(buffer.subarray(start, end)))
    } catch (error) {
      this.#fail(error instanceof Error ? error.message : 'a frame cannot be decoded')
      return
    }
    if (!isResponse(command)) {
      this.onRequest?.(command, (response) => this.#reply(command, response))
      return
    }
    const pending = this.#pending.get(command.opaque)
    if (!pending) return
    this.#pending.delete(command.opaque)
    clearTimeout(pending.timer)
    pending.resolve(command)
  }

  #reply(request: RemotingCommand, response: RequestInit): void {
    if (isOneway(request) || !this.connected) return
    const flag = (response.flag ?? 0) | RESPONSE_FLAG
    this.#socket!.write(encodeCommand({ ...response, flag, opaque: request.opaque }))
  }

  #afterFailure(reader: FrameReader): false {
    if (reader.failure !== 'none') this.#fail('the server sent bytes that are not a frame')
    return false
  }

  #fail(reason: string): void {
    this.#closeReason ||= reason
    this.#socket?.destroy()
  }

  #ended(socket: Socket): void {
    if (this.#socket === socket) {
      this.#socket = undefined
      this.#open = false
    }
    this.#reader?.close()
    const reason = this.#closeReason || 'closed by the server'
    const pending = [...this.#pending.values()]
    this.#pending.clear()
    for (const { reject, timer } of pending) {
      clearTimeout(timer)
      reject(new LedgerError('CLOSED', `the connection with ${this.#address} ended: ${reason}`))
    }
  }

  #openSocket(): Socket {
    if (!this.#socket || !this.connected) {
      throw new LedgerError('CLOSED', `not connected with ${this.#address || 'any server'}`)
    }
    return this.#socket
  }

  #opaque(): number {
    const opaque = this.#nextOpaque
    this.#nextOpaque = (opaque + 1) & 0x7fffffff
    return opaque
  }
}

function parseAddress(address: string): { host: string; port: number } {
  // RocketMQ's brokers register an IPv6 address without brackets if brokerIP1 has none.
  const match = /^(?:\[([^\]]+)\]|([^:]+|[\da-f]*:[\da-f]*:[\da-f:.]*)):(\d{1,5})$/i.exec(
    address.trim(),
  )
  const port = Number(match?.[3])
  if (!match || port < 1 || port > 65_535) {
    throw new LedgerError('BAD_REQUEST', `${address} is not host:port`)
  }
  return { host: (match[1] ?? match[2])!, port }
}

function timedOut(address: string, timeoutMs: number): LedgerError {
  return new LedgerError('TIMEOUT', `${address} did not accept a connection in ${timeoutMs} ms`)
}

function notConnected(address: string, cause: Error | undefined): LedgerError {
  if (cause instanceof LedgerError) return cause
  // The message of Node.js blames the client for the disconnection.
  if (/before secure TLS connection/.test(cause?.message ?? '')) {
    const reason = 'it closed the connection during the TLS handshake'
    return new LedgerError('CLOSED', `no connection with ${address}: ${reason}`, { cause })
  }
  return new LedgerError('CLOSED', `no connection with ${address}: ${cause?.message ?? 'closed'}`, {
    cause,
  })
}
