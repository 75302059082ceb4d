/**
 * The gateway's port, which takes HTTP and HTTPS by the TLS settings of a broker's port. Invariant:
 * connections are bounded, also those that never send a request.
 */
import { createServer as createHttpServer, type RequestListener, type Server } from 'node:http'
import { type BlockList, createServer, type Socket } from 'node:net'
import type { Guard } from '@ringledger/base'
import { type EventLog, type LogSink, openFileLimit } from '@ringledger/base'
import {
  ConnectionSniffer,
  hostText,
  type ListenAddress,
  limitHttpConnections,
  listenOn,
  loadBalancers,
  TlsAcceptor,
  type TlsServerSettings,
} from '@ringledger/network'

export interface PortOptions {
  readonly tls: TlsServerSettings | undefined
  readonly sink: LogSink
  readonly log: EventLog
  readonly guard: Guard
}

/** Longer than load balancers keep theirs, so that none sends into a closing connection. */
const KEEP_ALIVE_MS = 75_000
const REQUEST_LIMIT_MS = 60_000
const MAX_CONNECTIONS = 16_384

export class Port {
  readonly #options: PortOptions
  readonly #listener = createServer({ allowHalfOpen: true, noDelay: true })
  /** It never listens, and gets the connections whose protocol is known. */
  readonly #http: Server
  readonly #acceptor: TlsAcceptor | undefined
  readonly #balancers: BlockList | undefined
  /** The others, the oldest first. */
  readonly #silent = new Set<Socket>()
  readonly #maxSilent: number
  connectionCount = 0

  /** @throws LedgerError BAD_CONFIG if the certificate cannot be used */
  constructor(onRequest: RequestListener, options: PortOptions) {
    const { tls, sink } = options
    const files = Math.min(MAX_CONNECTIONS, Math.floor(0.75 * openFileLimit()))
    const limits = { keepAliveTimeout: KEEP_ALIVE_MS, requestTimeout: REQUEST_LIMIT_MS }
    this.#options = options
    this.#maxSilent = Math.ceil(files / 8)
    this.#http = createHttpServer(limits, onRequest)
    this.#balancers = tls?.loadBalancers && loadBalancers(tls.loadBalancers)
    this.#acceptor =
      tls && tls.mode !== 'disabled' ? new TlsAcceptor(tls, { log: sink }) : undefined
    limitHttpConnections(this.#http, files)
    // Node.js begins to track connections and their timeouts at this event.
    this.#http.emit('listening')
    this.#listener.on('connection', (socket) => this.#accept(socket))
  }

  /** Resolves with the port. @throws LedgerError PORT_BUSY, BAD_CONFIG */
  async listen(address: ListenAddress): Promise<number> {
    const port = await listenOn(this.#listener, address)
    this.#listener.on('error', (error) => this.#options.guard.contain(error, 'accepting a client'))
    return port
  }

  /** Resolves when the requests in flight have their responses, or at once with `isForced`. */
  async close(isForced: boolean): Promise<void> {
    const closed = new Promise((resolve) => this.#listener.close(resolve))
    this.#acceptor?.close()
    for (const socket of this.#silent) socket.destroy()
    if (isForced) this.#http.closeAllConnections()
    this.#http.close()
    await closed
  }

  /** For a connection that has sent its last response during a stop. */
  closeIdle(): void {
    this.#http.closeIdleConnections()
  }

  #accept(raw: Socket): void {
    const { log, guard } = this.#options
    const client = hostText(raw.remoteAddress ?? '::', raw.remotePort ?? 0)
    const timer = setTimeout(() => raw.destroy(), KEEP_ALIVE_MS).unref()
    const onEnd = (): unknown => raw.destroy()
    const leave = (): void => {
      clearTimeout(timer)
      this.#silent.delete(raw.off('end', onEnd))
    }
    const serve = (socket: Socket): void => {
      leave()
      this.#http.emit('connection', socket)
    }
    const sniffer = new ConnectionSniffer(
      { acceptor: this.#acceptor, balancers: this.#balancers },
      raw,
      {
        onSecure: serve,
        onRejected: (reason) => {
          log(`rejected the connection of ${client}: ${reason}`, 'network.handshake_failed', {
            client,
          })
          raw.destroy()
        },
      },
    )
    const onData = (bytes: Buffer): void => {
      try {
        const first = sniffer.take(bytes)
        if (first === undefined) return
        raw.off('data', onData).pause().unshift(first)
        serve(raw)
        raw.resume()
      } catch (error) {
        guard.contain(error, `the connection of ${client}`, { client })
        raw.destroy()
      }
    }
    const [oldest] = this.#silent.size >= this.#maxSilent ? this.#silent : []
    if (oldest !== undefined) this.#silent.delete(oldest.destroy())
    this.#silent.add(raw)
    this.connectionCount += 1
    // 'close' follows an error.
    raw
      .on('error', () => {})
      .on('data', onData)
      .on('end', onEnd)
    raw.once('close', () => {
      this.connectionCount -= 1
      leave()
    })
  }
}
