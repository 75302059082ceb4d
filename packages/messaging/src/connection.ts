/**
 * One connection to a server. Invariant: every request ends, with its response, its timeout or the
 * end of the connection. Time is counted in ticks, so that a blocked event loop does not make a
 * healthy server look silent.
 */
import { connect as connectTcp, isIP, type Socket } from 'node:net'
import { clearInterval, setImmediate, setInterval } from 'node:timers'
import {
  checkServerIdentity,
  connect as connectTls,
  type PeerCertificate,
  type TLSSocket,
} from 'node:tls'
import { parseReportedAddress } from '@ringledger/base'
import {
  type CommandInit,
  decodeCommand,
  encodeCommand,
  isResponse,
  MAX_FRAME_BYTES,
  type RemotingCommand,
  RequestCode,
  signed,
} from '@ringledger/protocol'
import { type ClientOptions, MessagingError } from './api.ts'
import { wrapped } from './errors.ts'
import { soon } from './soon.ts'

export type Request = Pick<CommandInit, 'code' | 'ext' | 'body'>

export interface ConnectionOwner {
  readonly options: ClientOptions
  readonly nameServers: readonly string[]
  /** A request that a broker answers at once. */
  probe(): Request
  onRequest(request: RemotingCommand, connection: Connection): void
}

interface Pending {
  readonly resolve: (response: RemotingCommand) => void
  readonly reject: (error: MessagingError) => void
  readonly sizeBytes: number
  leftMs: number
}

const TICK_MS = 250
const PROBE_AFTER_MS = 1_000
const DEAD_AFTER_MS = 3_000
/** A healthy server is silent while it reads one request, perhaps from a link as slow as this. */
const SLOW_BYTES_PER_MS = 500
const LENGTH_BYTES = 4
/** A pop follows the acknowledgements of its turn, so these wait for the end of the next one. */
const SHARES_WRITE: readonly number[] = [RequestCode.BATCH_ACK_MESSAGE, RequestCode.POP_MESSAGE]

export class Connection {
  readonly address: string
  /** Set when the connection has ended. */
  failure: MessagingError | undefined
  /** Known once a broker has responded to the greeting. */
  deduplicatesEach = false
  readonly #owner: ConnectionOwner
  readonly #socket: Socket
  readonly #timer: NodeJS.Timeout
  readonly #pending = new Map<number, Pending>()
  #opaque = 0
  #silentMs = 0
  #chunks: Buffer[] = []
  #receivedBytes = 0
  #neededBytes = LENGTH_BYTES

  constructor(address: string, owner: ConnectionOwner) {
    this.address = address
    this.#owner = owner
    const target = parseReportedAddress(address)
    if (typeof target === 'string') throw new MessagingError('CORRUPT', `${address} ${target}`)
    const { tls } = owner.options
    const name = isIP(target.host) === 0 && { servername: target.host }
    const identity = { checkServerIdentity: identityCheck(owner.nameServers) }
    const socket = tls
      ? connectTls({ ...name, ...identity, ...(tls !== true && tls), ...target })
      : connectTcp(target)
    this.#socket = socket.setNoDelay(true)
    socket.on('data', (chunk: Buffer) => this.#onData(chunk))
    let isAccepted = false
    // With `rejectUnauthorized: false`, an accepted certificate has an `authorizationError` too.
    socket.once('secureConnect', () => (isAccepted = true))
    socket.on('error', (error) => {
      const isUntrusted = !isAccepted && (socket as TLSSocket).authorizationError
      const code = isUntrusted ? 'BAD_CONFIG' : 'UNAVAILABLE'
      const advice = isUntrusted ? ' (the option tls.ca names the CAs to trust)' : ''
      this.close(wrapped(code, `the connection to ${address} failed${advice}`, error))
    })
    socket.on('close', () => this.#end('closed the connection'))
    this.#timer = setInterval(() => this.#tick(), TICK_MS)
  }

  /** Resolves with the response, whatever its code. After a rejection the outcome is unknown. */
  request({ code, ext, body }: Request, timeoutMs: number): Promise<RemotingCommand> {
    return new Promise((resolve, reject) => {
      if (this.failure !== undefined) throw this.failure
      this.#opaque = (this.#opaque + 1) & 0x7fff_ffff
      const command: CommandInit = { code, ext, body, opaque: this.#opaque, language: 'NODE_JS' }
      const frame = encodeCommand(signed(command, this.#owner.options.credentials))
      this.#pending.set(this.#opaque, {
        resolve,
        reject,
        sizeBytes: frame.length,
        leftMs: timeoutMs,
      })
      // The requests of one write share a system call and a commit.
      if (this.#socket.writableCorked === 0) {
        this.#socket.cork()
        const later = SHARES_WRITE.includes(code) ? setImmediate : soon
        later(() => this.#socket.uncork())
      }
      this.#socket.write(frame)
    })
  }

  close(failure: MessagingError): void {
    this.failure ??= failure
    clearInterval(this.#timer)
    this.#socket.destroy()
    for (const { reject } of this.#pending.values()) reject(this.failure)
    this.#pending.clear()
  }

  #end(reason: string): void {
    const hint = this.#socket.bytesRead === 0 ? '; check the address and the option tls' : ''
    this.close(new MessagingError('UNAVAILABLE', `${this.address} ${reason}${hint}`))
  }

  #tick(): void {
    if (this.#pending.size === 0) return
    this.#silentMs += TICK_MS
    let limitMs = DEAD_AFTER_MS
    for (const { sizeBytes } of this.#pending.values()) {
      limitMs = Math.max(limitMs, sizeBytes / SLOW_BYTES_PER_MS)
    }
    if (this.#silentMs >= limitMs) {
      this.#end(`has been silent for ${this.#silentMs} ms`)
    } else if (this.#silentMs === PROBE_AFTER_MS + TICK_MS) {
      this.request(this.#owner.probe(), Number.POSITIVE_INFINITY).catch(() => {})
    }
    for (const [opaque, pending] of this.#pending) {
      pending.leftMs -= TICK_MS
      if (pending.leftMs >= 0) continue
      this.#pending.delete(opaque)
      pending.reject(new MessagingError('TIMEOUT', `${this.address} did not respond in time`))
    }
  }

  #onData(chunk: Buffer): void {
    this.#silentMs = 0
    this.#chunks.push(chunk)
    this.#receivedBytes += chunk.length
    if (this.#receivedBytes < this.#neededBytes) return
    const bytes = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks)
    let at = 0
    try {
      for (;;) {
        const lengthBytes = bytes.length - at < LENGTH_BYTES ? 0 : bytes.readUInt32BE(at)
        if (lengthBytes > MAX_FRAME_BYTES) throw new Error(`a frame of ${lengthBytes} bytes`)
        this.#neededBytes = LENGTH_BYTES + lengthBytes
        if (bytes.length - at < this.#neededBytes) break
        this.#onCommand(decodeCommand(bytes.subarray(at, at + this.#neededBytes)))
        at += this.#neededBytes
      }
    } catch (error) {
      this.close(wrapped('CORRUPT', `${this.address} does not speak the remoting protocol`, error))
    }
    this.#chunks = at === bytes.length ? [] : [bytes.subarray(at)]
    this.#receivedBytes = bytes.length - at
  }

  #onCommand(command: RemotingCommand): void {
    if (isResponse(command)) {
      this.#pending.get(command.opaque)?.resolve(command)
      this.#pending.delete(command.opaque)
    } else this.#owner.onRequest(command, this)
  }
}

/**
 * Routes have only addresses, and the servers' certificate may have only names. Whoever has that of
 * a name server could also send this client anywhere, so it is valid for a broker too.
 */
export function identityCheck(
  nameServers: readonly string[],
): (host: string, certificate: PeerCertificate) => Error | undefined {
  return (host, certificate) => {
    const problem = checkServerIdentity(host, certificate)
    if (problem === undefined || isIP(host) === 0) return problem
    const isOfNameServer = nameServers
      .map((address) => parseReportedAddress(address))
      .some(
        (one) =>
          typeof one !== 'string' &&
          isIP(one.host) === 0 &&
          !checkServerIdentity(one.host, certificate),
      )
    return isOfNameServer ? undefined : problem
  }
}
