/**
 * A gateway for clients of the Amazon SQS protocol. Invariant: it keeps no state of its own, so any
 * gateway can serve any request, and killing one loses nothing that it has acknowledged.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'
import {
  eventLogOf,
  formatHostPort,
  Guard,
  LogRateLimiter,
  type LogSink,
  systemClock,
} from '@ringledger/base'
import type { ListenAddress, TlsServerSettings } from '@ringledger/network'
import {
  guardedHttp,
  limitHttpConnections,
  listenOn,
  type MetricsAccess,
  respondToProbe,
} from '@ringledger/network'
import type { Services } from './actions/context.ts'
import { Notices } from './actions/notices.ts'
import { Access } from './cluster/access.ts'
import { Cluster, type ClusterOptions } from './cluster/cluster.ts'
import { Queues } from './cluster/queues.ts'
import { Exchange, type ExchangeContext } from './exchange.ts'
import { Memory } from './memory.ts'
import { metricsText } from './metrics.ts'
import { Port } from './port.ts'

export interface GatewayOptions extends ClusterOptions, ListenAddress {
  readonly log: LogSink
  /** Absent: plaintext only. */
  readonly tls?: TlsServerSettings | undefined
  /** The start of queue URLs, without a final slash. Absent: each request's `Host`. */
  readonly publicUrl?: string | undefined
  readonly metrics?: ListenAddress | undefined
  /** Absent: only this host may read the metrics. */
  readonly metricsAccess?: MetricsAccess | undefined
  readonly maxMemoryBytes: number
}

const MAX_METRICS_CONNECTIONS = 32
/** A receive ends within 5 s, and a call to a broker is repeated for as long. */
const DRAIN_LIMIT_MS = 12_000

export class Gateway {
  /** Set once it listens. */
  url = ''
  metricsUrl: string | undefined
  readonly #context: ExchangeContext
  readonly #port: Port
  readonly #metrics: Server
  readonly #metricsAccess: MetricsAccess | undefined
  readonly #requestCounts = new Map<string, number>()

  private constructor(options: GatewayOptions) {
    const { log: sink, tls, publicUrl } = options
    const { log } = new LogRateLimiter(eventLogOf(sink), { clock: systemClock, usesTimer: true })
    const guard = new Guard(eventLogOf(sink))
    const cluster = new Cluster(options, log, guard)
    const services: Services = {
      cluster,
      access: new Access(cluster),
      queues: new Queues(cluster),
      notices: new Notices(cluster, guard),
      log,
      messageCounts: { sent: 0, received: 0, deleted: 0, redriven: 0, not_redriven: 0 },
      moveTasks: new Set(),
      isStopping: false,
      lastChange: Promise.resolve(),
    }
    const count = (action: string, code: string): void => {
      const key = `${action} ${code}`
      this.#requestCounts.set(key, (this.#requestCounts.get(key) ?? 0) + 1)
    }
    const memory = new Memory(options.maxMemoryBytes, systemClock)
    this.#context = { services, memory, guard, publicUrl, count, isLeaving: false }
    const onRequest = guardedHttp(guard, (request, response) => this.#serve(request, response))
    this.#port = new Port(onRequest, { tls, sink, log, guard })
    const onProbe = guardedHttp(guard, (request, response) => this.#probe(request, response, true))
    this.#metricsAccess = options.metricsAccess
    this.#metrics = createServer(onProbe)
    limitHttpConnections(this.#metrics, MAX_METRICS_CONNECTIONS)
  }

  /** Resolves also if the cluster is down. @throws LedgerError BAD_CONFIG, PORT_BUSY */
  static async start(options: GatewayOptions): Promise<Gateway> {
    const { host, port, metrics, tls } = options
    const gateway = new Gateway(options)
    try {
      await gateway.#context.services.cluster.start()
      const bound = await gateway.#port.listen({ host, port })
      gateway.url = urlOf(tls?.mode === 'enforcing' ? 'https' : 'http', host, bound)
      gateway.metricsUrl =
        metrics && urlOf('http', metrics.host, await listenOn(gateway.#metrics, metrics))
      return gateway
    } catch (error) {
      await gateway.close()
      throw error
    }
  }

  /** Resolves when it has reached the cluster. */
  get whenServing(): Promise<void> {
    return this.#context.services.cluster.whenKnown
  }

  /** Fails the readiness probe for `delayMs`, lets the requests in flight finish, and closes. */
  async stop(delayMs = 0): Promise<void> {
    this.#context.isLeaving = true
    await delay(delayMs)
    this.#context.services.isStopping = true
    const ended = Promise.all([
      this.#port.close(false),
      Promise.all(this.#context.services.moveTasks),
    ])
    await Promise.race([ended, delay(DRAIN_LIMIT_MS, undefined, { ref: false })])
    await this.close()
  }

  /** Closes all connections at once. */
  async close(): Promise<void> {
    const { services } = this.#context
    services.isStopping = true
    this.#metrics.close().closeAllConnections()
    await Promise.all([this.#port.close(true), services.cluster.close()])
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (request.url?.startsWith('/-/')) return this.#probe(request, response, false)
    await new Exchange(request, response, this.#context).run()
    if (this.#context.services.isStopping) this.#port.closeIdle()
  }

  #probe(request: IncomingMessage, response: ServerResponse, hasMetrics: boolean): void {
    const context = this.#context
    const text = (): string =>
      metricsText({ ...context, port: this.#port, requestCounts: this.#requestCounts })
    respondToProbe(request, response, {
      metricsText: hasMetrics ? text : undefined,
      access: this.#metricsAccess,
      problem: () =>
        context.isLeaving ? 'this gateway is stopping' : context.services.cluster.problem,
    })
  }
}

function urlOf(scheme: string, host: string, port: number): string {
  const shown = host === '0.0.0.0' || host === '::' ? 'localhost' : host
  return `${scheme}://${formatHostPort({ host: shown, port })}`
}
