/**
 * The HTTP port of `ringledger relay`. Invariant: neither an election nor the outage of one broker
 * group among several takes the relay out of a load balancer.
 */
import { createServer, type Server } from 'node:http'
import type { Guard } from '@ringledger/base'
import { LedgerError } from '@ringledger/base'
import {
  guardedHttp,
  limitHttpConnections,
  listenAsRelay,
  type MetricsAccess,
  metricText,
  type PortService,
  respondToProbe,
  type Series,
} from '@ringledger/network'
import type { Endpoint } from './endpoint.ts'
import type { RelayedGroup } from './groups/relayed-group.ts'

export interface ProbedRelay {
  readonly groups: readonly RelayedGroup[]
  /** Empty if a name server responds. */
  readonly nameServerProblem: string
  readonly memoryBytes: number
  readonly isStopping: boolean
  /** Of this port. Each broker group has its own. */
  readonly guard: Guard
}

const MAX_CONNECTIONS = 32
const REQUEST_LIMIT_MS = 10_000
const PREFIX = 'ringledger_relay_'

/** A value, values by the label `kind`, or no series. */
type Sample = number | boolean | Readonly<Record<string, number>> | undefined

export const GROUP_METRICS: Readonly<
  Record<string, readonly [help: string, (group: RelayedGroup) => Sample]>
> = {
  has_leader: ['1 while the relay reaches a leader.', (group) => group.hasLeader],
  unusable_replicas: [
    'Listed replicas that the relay does not reach, or that reject it.',
    ({ status }) =>
      status.replicas.filter(({ state }) => !/^(leader|follower)$/.test(state)).length,
  ],
  certificate_expiry_timestamp_seconds: [
    'When the certificate for clients expires. Absent without a configured one.',
    ({ relay: { certificateEndsAtMs: endsAtMs } }) => endsAtMs && endsAtMs / 1_000,
  ],
  leader_changes_total: ['Changes of the leader.', (group) => group.leaderChanges],
  connections: [
    'Clients: remoting ones, which are moved, and spliced ones (gRPC, or TLS that is passed through).',
    ({ relay }) => ({
      remoting: relay.clientCount - relay.splicedCount,
      spliced: relay.splicedCount,
    }),
  ],
  requests_total: ['Remoting requests.', ({ relay }) => relay.counts.requests],
  repeated_requests_total: ['Requests that were sent again.', ({ relay }) => relay.counts.repeated],
  failed_requests_total: [
    'Requests that the relay gave up, apart from pulls and pops.',
    ({ relay }) => relay.counts.failed,
  ],
  client_addresses_trusted: [
    '1 while the leader has the relay in proxyProtocolFrom.',
    ({ status }) => status.isTrusted,
  ],
}

/** @throws LedgerError PORT_BUSY, BAD_CONFIG */
export async function serveProbes(
  relay: ProbedRelay,
  endpoint: Endpoint,
  service: PortService,
  access?: MetricsAccess,
): Promise<Server> {
  const probed = { metricsText: () => metricsOf(relay), problem: () => problemOf(relay), access }
  const listener = guardedHttp(relay.guard, (request, response) =>
    respondToProbe(request, response, probed),
  )
  const server = createServer({ requestTimeout: REQUEST_LIMIT_MS }, listener)
  limitHttpConnections(server, MAX_CONNECTIONS)
  await listenAsRelay(server, endpoint, service).catch((error: Error) => {
    const code = error instanceof LedgerError ? error.code : 'BAD_CONFIG'
    throw new LedgerError(code, `cannot serve metrics: ${error.message} (--metrics)`)
  })
  return server
}

function problemOf({ isStopping, groups, nameServerProblem }: ProbedRelay): string | undefined {
  if (isStopping) return 'this relay is stopping'
  // A local relay has none before its first route.
  if (groups.length === 0) return nameServerProblem || undefined
  if (groups.some(({ isDown }) => !isDown)) return undefined
  return groups.map(({ problem }) => problem).join('\n')
}

function metricsOf({ groups, memoryBytes, guard, nameServerProblem }: ProbedRelay): string {
  const contained = groups.reduce((sum, { relay }) => sum + relay.guard.count, guard.count)
  const text = (name: string, help: string, sample: number | Series[]): string =>
    metricText(PREFIX + name, help, sample)
  return [
    ...Object.entries(GROUP_METRICS).map(([name, [help, sampleOf]]) => {
      const series = groups.flatMap((group) => seriesOf(group.brokerName, sampleOf(group)))
      return text(name, help, series)
    }),
    text('has_name_server', '1 while a name server responds.', Number(nameServerProblem === '')),
    text('memory_bytes', 'The part of --max-memory that is in use.', memoryBytes),
    text(
      'contained_exceptions_total',
      'Exceptions that failed one connection or request.',
      contained,
    ),
  ].join('')
}

function seriesOf(brokerName: string, sample: Sample): Series[] {
  const labels = { broker_name: brokerName }
  if (sample === undefined) return []
  if (typeof sample !== 'object') return [[labels, Number(sample)]]
  return Object.entries(sample).map(([kind, value]) => [{ ...labels, kind }, value])
}
