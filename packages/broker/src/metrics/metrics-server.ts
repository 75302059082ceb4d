/**
 * The port at which Prometheus and probes ask a broker how it is. Invariants: it never delays the
 * broker, so few connections are served and slow ones are closed; a port that the operator did not
 * ask for is no reason not to start.
 */
import { once } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createGunzip } from 'node:zlib'
import { type EventLog, LedgerError, systemClock } from '@ringledger/base'
import { CONTENT_TYPE } from './exposition.ts'
import { ScrapeResponse, type ScrapeText } from './scrape-response.ts'

/** An import would also load Node's WebSocket client, a tenth of the start of every command. */
const { createServer } = process.getBuiltinModule('node:http')

const MAX_CONNECTIONS = 32
const REQUEST_LIMIT_MS = 10_000
/** A reader that takes nothing for this long is dropped. */
const IDLE_LIMIT_MS = 30_000
/** Brokers on one machine take ports that follow one another. */
const PORTS_TRIED = 10
const MAX_PORT = 65_535

export interface MetricsAddress {
  readonly host: string
  readonly port: number
  /** The operator named the port, so a start without it would be a silent failure. */
  readonly isPortNamed: boolean
}

export interface MetricsSource {
  /** The text for Prometheus. */
  metrics(): Promise<ScrapeText>
  /** Empty: clients can work with this node or its leader. Otherwise why they cannot. */
  unready(): string
  /** Empty: this node leads and serves, even if its disk is full. */
  notLeading(): string
  /** Empty: this node leads and takes writes. */
  unwritable(): string
}

export class MetricsServer {
  readonly #source: MetricsSource
  readonly #server: Server
  readonly #response: ScrapeResponse

  constructor(source: MetricsSource) {
    this.#source = source
    this.#response = new ScrapeResponse(() => source.metrics(), systemClock, workedMs)
    this.#server = createServer({ requestTimeout: REQUEST_LIMIT_MS }, (request, response) => {
      this.#respond(request, response).catch(() => response.destroy())
    })
    this.#server.maxConnections = MAX_CONNECTIONS
    this.#server.setTimeout(IDLE_LIMIT_MS)
  }

  /**
   * Returns the port: the named one, or one of those that follow the default. 0 when none of them
   * is free, after a warning.
   * @throws LedgerError PORT_BUSY for a port that the operator named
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
        problem = `no metrics at ${host}:${next}: ${reason}`
        if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') break
      }
    }
    const way = 'metricsPromExporterPort names another port, metricsExporterType=DISABLE none'
    if (isPortNamed) throw new LedgerError('PORT_BUSY', `${problem}; ${way}`)
    log(`${problem}; ${way}`, 'network.listen_failed', { host: address.host })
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
    const path = (request.url ?? '').split('?', 1)[0]
    if (request.method !== 'GET' && request.method !== 'HEAD') sayText(response, 405, 'GET only')
    else if (path === '/metrics') await this.#sayMetrics(request, response)
    else if (path === '/-/healthy') sayText(response, 200, 'alive')
    else if (path === '/-/ready') sayState(response, this.#source.unready())
    else if (path === '/-/leader') sayState(response, this.#source.notLeading())
    else if (path === '/-/writable') sayState(response, this.#source.unwritable())
    else
      sayText(response, 404, 'here are /metrics, /-/healthy, /-/ready, /-/leader and /-/writable')
  }

  async #sayMetrics({ headers, method }: IncomingMessage, response: ServerResponse): Promise<void> {
    response.setHeader('content-type', CONTENT_TYPE)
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

function workedMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}

function sayState(response: ServerResponse, problem: string): void {
  sayText(response, problem === '' ? 200 : 503, problem === '' ? 'yes' : problem)
}

function sayText(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' }).end(`${text}\n`)
}
