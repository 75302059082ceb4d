/**
 * The HTTP server for Prometheus scrapes and health checks. Invariants: it never delays the broker,
 * so connections are limited and slow ones are closed; no connection keeps a probe out; a busy
 * default port never prevents a start.
 */
import { once } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createGunzip } from 'node:zlib'
import type { Guard } from '@ringledger/base'
import { type EventLog, LedgerError, systemClock } from '@ringledger/base'
import {
  guardedHttp,
  limitHttpConnections,
  METRICS_CONTENT_TYPE,
  type MetricsAccess,
  rejectScrape,
} from '@ringledger/network'
import { ScrapeResponse, type ScrapeText } from './scrape-response.ts'
import { ownThreadMs } from './thread-times.ts'

/** An import would also load Node's WebSocket client, a tenth of the start of every command. */
const { createServer } = process.getBuiltinModule('node:http')

const MAX_CONNECTIONS = 32
const REQUEST_LIMIT_MS = 10_000
/** A client that reads nothing for this long is disconnected. */
const IDLE_LIMIT_MS = 30_000
/** Brokers on one host use consecutive ports. */
const PORTS_TRIED = 10
const MAX_PORT = 65_535
const BALANCER_STATUS = { up: 200, drain: 404, down: 503 } as const

export interface MetricsAddress {
  readonly host: string
  readonly port: number
  /** The port was set explicitly, so a start without it would be a silent failure. */
  readonly isPortNamed: boolean
}

export interface MetricsSource extends Probes {
  /** The text for Prometheus. */
  metrics(): Promise<ScrapeText>
}

/** A text is the reason why the probe fails. */
export interface Probes {
  /** Empty: this replica runs, and is not stopping. */
  unhealthy(): string
  /** Empty: this replica serves clients and counts towards a majority. */
  unready(): string
  /** Empty: this replica is the serving leader, even if its disk is full. */
  notLeading(): string
  /** Empty: this replica is the leader and accepts writes. */
  unwritable(): string
  /** `drain`: a load balancer should keep its connections to this replica, but open no more. */
  balancing(): 'up' | 'drain' | 'down'
}

export class MetricsServer {
  readonly #source: MetricsSource
  readonly #access: MetricsAccess | undefined
  readonly #server: Server
  readonly #response: ScrapeResponse

  constructor(source: MetricsSource, guard: Guard, access?: MetricsAccess) {
    this.#access = access
    this.#source = source
    this.#response = new ScrapeResponse(() => source.metrics(), systemClock, ownThreadMs)
    const listener = guardedHttp(guard, (request, response) => this.#respond(request, response))
    this.#server = createServer({ requestTimeout: REQUEST_LIMIT_MS }, listener)
    limitHttpConnections(this.#server, MAX_CONNECTIONS)
    this.#server.setTimeout(IDLE_LIMIT_MS)
  }

  /**
   * Returns the port: the configured one, or the first free one from the default on. Logs a warning
   * and returns 0 if none is free.
   * @throws LedgerError PORT_BUSY for a port that was set explicitly
   */
  async listen(address: MetricsAddress, log: EventLog): Promise<number> {
    const { host, port, isPortNamed } = address
    const ports = isPortNamed ? 1 : PORTS_TRIED
    let problem = ''
    for (let next = port; next < port + ports && next <= MAX_PORT; next++) {
      try {
        this.#server.listen({ host, port: next })
        await once(this.#server, 'listening')
        return (this.#server.address() as AddressInfo).port
      } catch (error) {
        const reason = error instanceof Error ? error.message : String(error)
        problem = `cannot serve metrics at ${host}:${next}: ${reason}`
        if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') break
      }
    }
    const remedy = 'set metricsPromExporterPort to another port, or metricsExporterType=DISABLE'
    if (isPortNamed) throw new LedgerError('PORT_BUSY', `${problem}; ${remedy}`)
    log(`${problem}; ${remedy}`, 'network.listen_failed', { host: address.host })
    return 0
  }

  async close(): Promise<void> {
    if (!this.#server.listening) return
    const closed = once(this.#server, 'close')
    this.#server.close()
    this.#server.closeAllConnections()
    await closed
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    request.resume()
    const [path, query] = (request.url ?? '').split('?', 2)
    if (request.method !== 'GET' && request.method !== 'HEAD')
      respondText(response, 405, 'GET only')
    else if (path === '/metrics') await this.#respondMetrics(request, response)
    else if (path === '/-/healthy') respondState(response, this.#source.unhealthy(), 'alive')
    else if (path === '/-/ready') respondState(response, this.#source.unready())
    else if (path === '/-/leader' && query === 'follower=404') this.#respondBalancer(response)
    else if (path === '/-/leader') respondState(response, this.#source.notLeading())
    else if (path === '/-/writable') respondState(response, this.#source.unwritable())
    else
      respondText(
        response,
        404,
        'not found; the endpoints are /metrics, /-/healthy, /-/ready, /-/leader and /-/writable',
      )
  }

  /** For HAProxy's `disable-on-404`. */
  #respondBalancer(response: ServerResponse): void {
    const status = BALANCER_STATUS[this.#source.balancing()]
    respondText(response, status, status === 200 ? 'yes' : this.#source.notLeading())
  }

  async #respondMetrics(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (rejectScrape(request, response, this.#access)) return
    const { headers, method } = request
    response.setHeader('content-type', METRICS_CONTENT_TYPE)
    if (method === 'HEAD') {
      response.end()
      return
    }
    const packed = await this.#response.get()
    if (/\bgzip\b/.test(String(headers['accept-encoding'] ?? ''))) {
      response.setHeader('content-encoding', 'gzip')
      response.end(packed)
    } else await pipeline(Readable.from([packed]), createGunzip(), response)
  }
}

function respondState(response: ServerResponse, problem: string, success = 'yes'): void {
  respondText(response, problem === '' ? 200 : 503, problem || success)
}

function respondText(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' }).end(`${text}\n`)
}
