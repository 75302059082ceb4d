/**
 * Generates the relay.env of `ringledger relay`'s systemd unit. Invariant: that of a local relay
 * has no secret, because application hosts get it.
 */

import { isIP, isIPv6 } from 'node:net'
import { formatHostPort } from '@ringledger/base'
import { RELAY_STOP_DELAY_MS } from '@ringledger/network'
import type { BrokerGroupPlan } from './broker-group-plan.ts'

/** Below the replicas' probe ports, since a relay may share their host. */
export const RELAY_PROBE_PORT = 5556

/** `loadBalancer`: the host in front of the relays, if any. Without `tlsPath`, TLS is optional. */
export function relayEnvironment(
  groups: readonly BrokerGroupPlan[],
  nameServers: string,
  relays: readonly string[],
  loadBalancer: string | undefined,
  tlsPath: string | undefined,
): string {
  const everywhere = [...relays, loadBalancer ?? ''].some(isIPv6) ? '::' : '0.0.0.0'
  const probeHost = loadBalancer === undefined ? '127.0.0.1' : everywhere
  const options = [
    ...groups.map(({ name, groupPort: port }) => {
      return `-b ${name} --listen ${formatHostPort({ host: everywhere, port })}`
    }),
    `--metrics ${formatHostPort({ host: probeHost, port: RELAY_PROBE_PORT })}`,
    ...(loadBalancer === undefined ? [] : [`--stop-delay ${RELAY_STOP_DELAY_MS}`]),
    ...(isIP(loadBalancer ?? '') === 0 ? [] : [`proxyProtocolFrom=${loadBalancer}`]),
    ...(tlsPath === undefined ? [] : [`-c ${tlsPath} tls.server.mode=enforcing`]),
  ]
  return `# For ringledger-relay.service. Identical on all hosts of a relay.
NAMESRV_ADDR='${nameServers}'
RELAY_OPTIONS='${options.join(' ')}'
`
}

/** For applications whose clients cannot use TLS, or would wait for 30 s after a failover. */
export function localRelayEnvironment(nameServers: string, tlsPath: string): string {
  return `# For ringledger-relay.service as a local relay, on the host of an application.
NAMESRV_ADDR='${nameServers}'
RELAY_OPTIONS='--metrics 127.0.0.1:${RELAY_PROBE_PORT} -c ${tlsPath} tls.enable=true'
`
}
