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
  type PortService,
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
): Promise<Server> {
  const listener = guardedHttp(relay.guard, (request, response) => {
    request.resume()
    const [status, text] = responseTo(request.url?.split('?')[0] ?? '', relay)
    response.writeHead(status, { 'content-type': 'text/plain; version=0.0.4; charset=utf-8' })
    response.end(`${text}\n`)
  })
  const server = createServer({ requestTimeout: REQUEST_LIMIT_MS }, listener)
  limitHttpConnections(server, MAX_CONNECTIONS)
  await listenAsRelay(server, endpoint, service).catch((error: Error) => {
    const code = error instanceof LedgerError ? error.code : 'BAD_CONFIG'
    throw new LedgerError(code, `cannot serve metrics: ${error.message} (--metrics)`)
  })
  return server
}

function responseTo(path: string, relay: ProbedRelay): [status: number, text: string] {
  if (path === '/metrics') return [200, metricsOf(relay)]
  if (path === '/-/healthy') return [200, 'alive']
  if (path !== '/-/ready')
    return [404, 'not found; the endpoints are /metrics, /-/healthy and /-/ready']
  if (relay.isStopping) return [503, 'this relay is stopping']
  // A local relay has none before its first route.
  if (relay.groups.length === 0) {
    return relay.nameServerProblem === '' ? [200, 'yes'] : [503, relay.nameServerProblem]
  }
  if (relay.groups.some(({ isDown }) => !isDown)) return [200, 'yes']
  return [503, relay.groups.map(({ problem }) => problem).join('\n')]
}

function metricsOf({ groups, memoryBytes, guard, nameServerProblem }: ProbedRelay): string {
  const head = (name: string, help: string): string[] => [
    `# HELP ${PREFIX}${name} ${help}`,
    `# TYPE ${PREFIX}${name} ${name.endsWith('_total') ? 'counter' : 'gauge'}`,
  ]
  const lines = Object.entries(GROUP_METRICS).flatMap(([name, [help, sampleOf]]) => [
    ...head(name, help),
    ...groups.flatMap((group) => {
      const series = `${PREFIX}${name}{broker_name=${JSON.stringify(group.brokerName)}`
      const sample = sampleOf(group)
      if (sample === undefined) return []
      if (typeof sample !== 'object') return `${series}} ${Number(sample)}`
      return Object.entries(sample).map(([kind, value]) => `${series},kind="${kind}"} ${value}`)
    }),
  ])
  const contained = groups.reduce((sum, { relay }) => sum + relay.guard.count, guard.count)
  return [
    ...lines,
    ...head('has_name_server', '1 while a name server responds.'),
    `${PREFIX}has_name_server ${Number(nameServerProblem === '')}`,
    ...head('memory_bytes', 'The part of --max-memory that is in use.'),
    `${PREFIX}memory_bytes ${memoryBytes}`,
    ...head('contained_exceptions_total', 'Exceptions that failed one connection or request.'),
    `${PREFIX}contained_exceptions_total ${contained}`,
  ].join('\n')
}
