/**
 * Serves scrapes and health checks on the main thread. Invariants: concurrent scrapes share one
 * request to the broker thread, and a scrape waits for it only for a bounded time.
 */

import { eventLogOf, formatHostPort, Guard, type LogSink } from '@ringledger/base'
import type { MetricsSettings, NodeSettings } from '@ringledger/settings'
import { exposition } from '../metrics/exposition.ts'
import { MetricsServer } from '../metrics/metrics-server.ts'
import { joinPieces, MetricSamples, type SamplePiece } from '../metrics/samples.ts'
import type { ScrapeText } from '../metrics/scrape-response.ts'
import { ElectionCounts } from '../shared/election-counts.ts'
import { GroupAddressCheck } from './group-address-check.ts'
import { commonLabels, MetricsPush, type MetricsSnapshot } from './metrics-push.ts'
import type { NodeState } from './node-state.ts'
import { type ProbedState, probes } from './probes.ts'

/** After this timeout, the broker thread's previous metrics are served. */
const BROKER_THREAD_LIMIT_MS = 4_000

export interface BrokerMetricsDependencies {
  readonly settings: NodeSettings
  readonly metrics: MetricsSettings
  readonly status: () => NodeState
  readonly probed: () => ProbedState
  /** Requests the broker thread's metrics; `onPiece` receives them. A witness has none. */
  readonly ask?: (maxSeries: number) => void
  readonly log: LogSink
}

type AddSamples = (samples: MetricSamples, elections: ElectionCounts) => void

export class BrokerMetrics {
  readonly elections: ElectionCounts = new ElectionCounts()
  readonly #dependencies: BrokerMetricsDependencies
  readonly #guard: Guard
  readonly #server: MetricsServer
  #containedByThreads = (): number => 0
  readonly #groupAddress: GroupAddressCheck | undefined
  #addSamples: AddSamples | undefined
  #push: MetricsPush | undefined
  #pieces: SamplePiece[] = []
  #last: SamplePiece = new Map()
  #workMs = 0
  #pending: Promise<void> | undefined
  #onResponse: () => void = () => {}

  constructor(dependencies: BrokerMetricsDependencies) {
    this.#dependencies = dependencies
    const { groupAddress: address, brokerName, access, tls } = dependencies.settings
    const check = { address, brokerName, credentials: access?.innerCredentials, tls: tls?.client }
    this.#groupAddress = address === '' ? undefined : new GroupAddressCheck(check)
    this.#guard = new Guard(eventLogOf(dependencies.log))
    const source = {
      metrics: () => this.#text(),
      ...probes(() => ({ ...dependencies.status(), ...dependencies.probed() })),
    }
    this.#server = new MetricsServer(source, this.#guard, dependencies.metrics)
  }

  /** @throws LedgerError PORT_BUSY */
  async listen(): Promise<void> {
    const { metrics, log } = this.#dependencies
    const port = await this.#server.listen(metrics, eventLogOf(log))
    const address = formatHostPort({ host: metrics.host, port })
    if (port > 0) log('info', `serving metrics at http://${address}/metrics`)
  }

  /** Call when the other threads start. */
  start(addSamples: AddSamples, contained?: { readonly value: number }): void {
    this.#containedByThreads = () => contained?.value ?? 0
    this.#addSamples = addSamples
    const { metrics, log } = this.#dependencies
    const { push } = metrics
    if (push === undefined) return
    this.#push = new MetricsPush({ push, snapshot: () => this.#snapshot(), log })
  }

  /** `workMs`: the broker thread's CPU time for all pieces. */
  onPiece(piece: SamplePiece, isLast: boolean, workMs: number): void {
    this.#pieces.push(piece)
    if (!isLast) return
    this.#workMs = workMs
    this.#last = joinPieces(this.#pieces)
    this.#pieces = []
    this.#pending = undefined
    this.#onResponse()
  }

  async close(): Promise<void> {
    await this.#push?.close()
    await this.#server.close()
  }

  async #text(): Promise<ScrapeText> {
    const { samples, common } = await this.#snapshot()
    return { pieces: exposition(samples, common), workMs: this.#workMs }
  }

  async #snapshot(): Promise<MetricsSnapshot> {
    const { settings, metrics } = this.#dependencies
    const samples = new MetricSamples(metrics.maxSeries)
    if (this.#addSamples !== undefined) {
      const isUp = this.#groupAddress?.isUp(performance.now())
      // The broker thread reports this metric only after an exception.
      const isComplete = (await this.#refresh()) && !this.#last.has('ringledger_metrics_complete')
      samples.add('ringledger_metrics_complete', Number(isComplete))
      if (isUp !== undefined) samples.add('ringledger_group_address_up', Number(await isUp))
      const contained = this.#guard.count + this.#containedByThreads()
      samples.add('ringledger_contained_exceptions_total', contained)
      this.#addSamples(samples, this.elections)
    }
    const common = commonLabels(metrics, {
      cluster: settings.brokerClusterName,
      node_type: 'broker',
      node_id: settings.brokerName,
      member: settings.dLegerSelfId,
    })
    return { samples: new Map([...this.#last, ...samples.take()]), common }
  }

  /** False: the broker thread did not respond in time. */
  #refresh(): Promise<boolean> {
    const { ask, metrics } = this.#dependencies
    if (ask === undefined) return Promise.resolve(true)
    this.#pending ??= new Promise((resolve) => {
      this.#onResponse = resolve
      ask(metrics.maxSeries)
    })
    const responded = this.#pending.then(() => true)
    return new Promise((resolve) => {
      const limit = setTimeout(() => {
        // A thread that had not started yet missed the request, so the next scrape repeats it.
        this.#pending = undefined
        resolve(false)
      }, BROKER_THREAD_LIMIT_MS)
      void responded.then((hasResponded) => {
        clearTimeout(limit)
        resolve(hasResponded)
      })
    })
  }
}
