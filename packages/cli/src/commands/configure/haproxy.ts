/**
 * Generates the haproxy.cfg that routes each broker group's connections to its leader, or to the
 * relays. Invariant: followers get new connections only while HAProxy reaches no leader, and
 * witnesses never do.
 */

import { isIP, isIPv6 } from 'node:net'
import { formatHostPort } from '@ringledger/base'
import { VIP_PORT_DISTANCE } from '@ringledger/config'
import type { BrokerGroupPlan } from './broker-group-plan.ts'
import { RELAY_PROBE_PORT } from './relay.ts'

const DEFAULTS = `global
  user haproxy
  group haproxy

defaults
  mode tcp
  # These retries hold a new connection during an election.
  timeout connect 250ms
  retries 12
  option redispatch 1
  timeout check 1s
  # Brokers close idle connections after 120 s.
  timeout client 150s
  timeout server 150s
  # A vanished host sends no reset, so its connections are closed here.
  default-server check inter 100ms rise 1 fall 8 on-marked-down shutdown-sessions
`

const RESOLVERS = `
# Follows a host to a new address. HAProxy asks DNS for the names as they are written, without
# /etc/hosts and search domains. If DNS does not know them, remove the resolvers.
resolvers hosts
  parse-resolv-conf
`

const READINESS = ['option httpchk GET /-/ready', 'http-check expect error-status L7OKC status 200']

/** `proxyFrom`: the address from which brokers accept the PROXY protocol; undefined: none. */
export function haproxyConfig(
  groups: readonly BrokerGroupPlan[],
  servers: readonly string[],
  proxyFrom: string | undefined,
  witnessIds: readonly string[] = [],
  firstId = 0,
): string {
  const targets = servers
    .map((host, at) => ({ id: `n${firstId + at}`, host }))
    .filter(({ id }) => !witnessIds.includes(id))
  const sections = groups.flatMap((group) => {
    const { name, probePort } = group
    const replicas = serverLines(targets, group, probePort, proxyFrom)
    const leader = [
      ...listenLines(group, servers, proxyFrom),
      '# Followers may still reach a leader that HAProxy does not.',
      `use_backend ${name}-fallback if { nbsrv(${name}) eq 0 }`,
      '# A follower gets no new connections, but keeps those that it forwards to the leader.',
      'option httpchk GET /-/leader?follower=404',
      'http-check disable-on-404',
    ]
    const fallback = [
      `backend ${name}-fallback`,
      '# A replica that responds but is not ready keeps its connections too.',
      ...READINESS,
    ]
    return [leader, fallback].map((lines) => [...lines, ...replicas])
  })
  return fileOf(sections, servers)
}

/** `proxyFrom`: the address from which the relays accept the PROXY protocol; undefined: none. */
export function relayHaproxyConfig(
  groups: readonly BrokerGroupPlan[],
  relays: readonly string[],
  proxyFrom: string | undefined,
): string {
  const targets = relays.map((host, at) => ({ id: `relay${at}`, host }))
  const sections = groups.map((group) => [
    ...listenLines(group, relays, proxyFrom),
    'balance leastconn',
    '# A relay that responds but is not ready keeps its connections, and drains them.',
    ...READINESS,
    ...serverLines(targets, group, RELAY_PROBE_PORT, proxyFrom),
  ])
  return fileOf(sections, relays)
}

function listenLines(
  { name, groupPort }: BrokerGroupPlan,
  hosts: readonly string[],
  proxyFrom = '',
): string[] {
  const isIpv6 = [...hosts, proxyFrom].some(isIPv6)
  const bind = (port: number): string => (isIpv6 ? `bind [::]:${port} v4v6` : `bind :${port}`)
  return [
    `listen ${name}`,
    bind(groupPort),
    '# For Java clients up to 4.4.0.',
    bind(groupPort - VIP_PORT_DISTANCE),
  ]
}

function serverLines(
  targets: readonly { readonly id: string; readonly host: string }[],
  { groupPort: port }: BrokerGroupPlan,
  probePort: number,
  proxyFrom: string | undefined,
): string[] {
  const source = proxyFrom !== undefined && isIPv6(proxyFrom) ? `[${proxyFrom}]` : proxyFrom
  const options = `port ${probePort}${proxyFrom === undefined ? '' : ' send-proxy-v2'}`
  return [
    ...(source === undefined ? [] : [`source ${source}`]),
    ...targets.map(
      ({ id, host }) =>
        `server ${id} ${formatHostPort({ host, port })} ${options}${resolverOf(host)}`,
    ),
  ]
}

function resolverOf(host: string): string {
  return isIP(host) === 0 ? ' resolvers hosts init-addr libc,none' : ''
}

function fileOf(sections: readonly string[][], hosts: readonly string[]): string {
  const resolvers = hosts.some(resolverOf) ? RESOLVERS : ''
  const text = sections.map((lines) => `\n${lines.join('\n  ')}\n`).join('')
  return `# For the load balancer. Install it in /etc/haproxy.\n${DEFAULTS}${resolvers}${text}`
}
