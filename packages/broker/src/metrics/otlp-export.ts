/**
 * Exports metrics to an OpenTelemetry collector, or as log lines. It loads the OpenTelemetry
 * libraries, so import it only when an exporter is configured.
 */
import { credentials, Metadata } from '@grpc/grpc-js'
import { OTLPMetricExporter } from '@opentelemetry/exporter-metrics-otlp-grpc'
import { JsonMetricsSerializer } from '@opentelemetry/otlp-transformer'
import type { ResourceMetrics } from '@opentelemetry/sdk-metrics'

export interface CollectorAddress {
  /** `http://host:port`: plaintext. Without `http://` it is TLS, as in RocketMQ. */
  readonly target: string
  readonly headers: Readonly<Record<string, string>>
  readonly timeoutMs: number
}

export interface Exporter {
  /** @throws Error when the export fails */
  send(metrics: ResourceMetrics): Promise<void>
  close(): Promise<void>
}

export function openCollector({ target, headers, timeoutMs }: CollectorAddress): Exporter {
  const metadata = new Metadata()
  for (const [name, value] of Object.entries(headers)) metadata.set(name, value)
  const exporter = new OTLPMetricExporter({
    url: target.startsWith('http') ? target : `https://${target}`,
    credentials: target.startsWith('http://')
      ? credentials.createInsecure()
      : credentials.createSsl(),
    metadata,
    timeoutMillis: timeoutMs,
  })
  return {
    send: (metrics) =>
      new Promise((resolve, reject) => {
        exporter.export(metrics, ({ error, code }) => {
          if (code === 0) resolve()
          else reject(error ?? new Error('the collector did not accept the metrics'))
        })
      }),
    close: () => exporter.shutdown(),
  }
}

/** One line of JSON for each message, as RocketMQ writes it. */
export function writeLines(write: (line: string) => void): Exporter {
  return {
    send: (metrics) => {
      const bytes = JsonMetricsSerializer.serializeRequest(metrics)
      if (bytes !== undefined) write(Buffer.from(bytes).toString())
      return Promise.resolve()
    },
    close: () => Promise.resolve(),
  }
}
