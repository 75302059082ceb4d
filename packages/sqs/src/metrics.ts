/** The gateway's metrics, in Prometheus' text format. Invariant: no client chooses a label. */
import type { Guard } from '@ringledger/base'
import { metricText, type Series } from '@ringledger/network'
import type { Services } from './actions/context.ts'
import type { Memory } from './memory.ts'
import type { Port } from './port.ts'

export interface Measured {
  readonly services: Services
  readonly memory: Memory
  readonly guard: Guard
  readonly port: Port
  /** By action and code, with a space between them. */
  readonly requestCounts: ReadonlyMap<string, number>
}

type Sample = number | Iterable<Series>

export const METRICS: Readonly<Record<string, readonly [help: string, (of: Measured) => Sample]>> =
  {
    requests_total: [
      'Requests by action, and by OK or their error.',
      ({ requestCounts }) =>
        requestCounts.entries().map(([key, count]) => {
          const [action = '', code = ''] = key.split(' ')
          return [{ action, code }, count]
        }),
    ],
    messages_total: [
      'Messages that were sent, received, deleted, redriven or not_redriven.',
      ({ services }) =>
        Object.entries(services.messageCounts).map(([event, count]) => [{ event }, count]),
    ],
    repeated_calls_total: [
      'Calls to brokers that were repeated, as in a failover.',
      ({ services }) => services.cluster.repeatedCount,
    ],
    broker_group_up: [
      '1 while the gateway reaches the leader.',
      ({ services }) =>
        services.cluster.states.map(([name, isUp]) => [{ broker_name: name }, Number(isUp)]),
    ],
    open_requests: ['Requests in progress, with waiting receives.', (of) => of.memory.requestCount],
    connections: ['Connections of clients.', (of) => of.port.connectionCount],
    memory_bytes: ['The part of --max-memory that is in use.', (of) => of.memory.usedBytes],
    contained_exceptions_total: ['Exceptions that failed one request.', (of) => of.guard.count],
  }

export function metricsText(measured: Measured): string {
  return Object.entries(METRICS)
    .map(([name, [help, sampleOf]]) =>
      metricText(`ringledger_sqs_${name}`, help, sampleOf(measured)),
    )
    .join('')
}
