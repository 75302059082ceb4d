/**
 * Periodically exports a broker's metrics to an OpenTelemetry collector or to the log. Invariants:
 * an unresponsive collector blocks nothing, and an outage is logged once when it begins and once
 * when it ends.
 */

import { type LogSink, logEvent } from '@ringledger/base'
import type { MetricsSettings, PushSettings } from '@ringledger/settings'
import type { OtlpMessages } from '../metrics/otlp.ts'
import type { Exporter } from '../metrics/otlp-export.ts'
import type { SamplePiece } from '../metrics/samples.ts'

/** Timeout of the final export at shutdown. */
const LAST_LIMIT_MS = 1_000

export interface MetricsSnapshot {
  readonly samples: SamplePiece
  /** Labels of every series. */
  readonly common: Readonly<Record<string, string>>
}

export interface MetricsPushDependencies {
  readonly push: PushSettings
  readonly snapshot: () => Promise<MetricsSnapshot>
  readonly log: LogSink
}

interface Open {
  readonly exporter: Exporter
  readonly messages: OtlpMessages
}

export class MetricsPush {
  readonly #dependencies: MetricsPushDependencies
  readonly #open: Promise<Open>
  readonly #timer: NodeJS.Timeout
  #isLost = false
  #inFlight: Promise<void> | undefined

  constructor(dependencies: MetricsPushDependencies) {
    this.#dependencies = dependencies
    this.#open = openExporter(dependencies)
    // `#send` reports the failure.
    this.#open.catch(() => {})
    this.#timer = setInterval(() => {
      this.#inFlight ??= this.#send().finally(() => {
        this.#inFlight = undefined
      })
    }, dependencies.push.intervalMs)
    this.#timer.unref()
  }

  /** Makes a final export, if the collector accepts it in time. */
  async close(): Promise<void> {
    clearInterval(this.#timer)
    let limit: NodeJS.Timeout | undefined
    const late = new Promise<void>((resolve) => {
      limit = setTimeout(resolve, LAST_LIMIT_MS)
    })
    await Promise.race([this.#sendLast(), late])
    clearTimeout(limit)
  }

  async #sendLast(): Promise<void> {
    await this.#inFlight
    await this.#send()
    const open = await this.#open.catch(() => undefined)
    await open?.exporter.close().catch(() => {})
  }

  async #send(): Promise<void> {
    const { push, snapshot, log } = this.#dependencies
    const where = push.to === 'log' ? 'the log' : push.collector.target
    try {
      const { exporter, messages } = await this.#open
      const { samples, common } = await snapshot()
      for (const message of messages.of(samples, common, Date.now())) await exporter.send(message)
      if (this.#isLost) log('info', `metrics export to ${where} resumed`)
      this.#isLost = false
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error)
      if (!this.#isLost)
        logEvent(
          log,
          `metrics export to ${where} failed: ${reason}; retrying`,
          'metrics.export_failed',
          { target: where },
        )
      this.#isLost = true
    }
  }
}

/** The libraries take their time to load, and most brokers need none of them. */
async function openExporter({ push, log }: MetricsPushDependencies): Promise<Open> {
  const [{ openCollector, writeLines }, { OtlpMessages }] = await Promise.all([
    import('../metrics/otlp-export.ts'),
    import('../metrics/otlp.ts'),
  ])
  const { inDelta, maxPoints } = push
  const exporter =
    push.to === 'log' ? writeLines((line) => log('info', line)) : openCollector(push.collector)
  const startedMs = performance.timeOrigin
  return { exporter, messages: new OtlpMessages({ inDelta, maxPoints, startedMs }) }
}

/** The labels of every series, including RocketMQ's marker for delta temporality. */
export function commonLabels(
  { labels, push }: MetricsSettings,
  broker: Readonly<Record<string, string>>,
): Record<string, string> {
  return { ...labels, ...(push?.inDelta ? { aggregation: 'delta' } : {}), ...broker }
}
