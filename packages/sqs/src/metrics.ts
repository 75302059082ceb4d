/** The gateway's metrics, in Prometheus' text format. Invariant: no client chooses a label. */
import type { Guard } from '@ringledger/base'
import type { Services } from './actions/context.ts'
import type { Memory } from './memory.ts'
import type { Port } from './port.ts'

export interface Measured {
  readonly services: Services
  readonly memory: Memory
  readonly guard: Guard
  readonly port: Port
  /** By their labels. */
  readonly requestCounts: ReadonlyMap<string, number>
}

/** A value, or values by their labels. */
type Sample = number | Iterable<readonly [labels: string, value: number]>

export const METRICS: Readonly<Record<string, readonly [help: string, (of: Measured) => Sample]>> =
  {
    requests_total: ['Requests by action, and by OK or their error.', (of) => of.requestCounts],
    messages_total: [
      'Messages that were sent, received, deleted, redriven or not_redriven.',
      ({ services }) =>
        Object.entries(services.messageCounts).map(([event, count]) => [`event="${event}"`, count]),
    ],
    repeated_calls_total: [
      'Calls to brokers that were repeated, as in a failover.',
      ({ services }) => services.cluster.repeatedCount,
    ],
    broker_group_up: [
      '1 while the gateway reaches the leader.',
      ({ services }) =>
        services.cluster.states.map(([name, isUp]) => [
          `broker_name=${JSON.stringify(name)}`,
          Number(isUp),
        ]),
    ],
    open_requests: ['Requests in progress, with waiting receives.', (of) => of.memory.requestCount],
    connections: ['Connections of clients.', (of) => of.port.connectionCount],
    memory_bytes: ['The part of --max-memory that is in use.', (of) => of.memory.usedBytes],
    contained_exceptions_total: ['Exceptions that failed one request.', (of) => of.guard.count],
  }

export function metricsText(measured: Measured): string {
  const lines = Object.entries(METRICS).flatMap(([suffix, [help, sampleOf]]) => {
    const [name, sample] = [`ringledger_sqs_${suffix}`, sampleOf(measured)]
    return [
      `# HELP ${name} ${help}`,
      `# TYPE ${name} ${name.endsWith('_total') ? 'counter' : 'gauge'}`,
      ...(typeof sample === 'number'
        ? [`${name} ${sample}`]
        : Array.from(sample, ([labels, value]) => `${name}{${labels}} ${value}`)),
    ]
  })
  return lines.join('\n')
}
