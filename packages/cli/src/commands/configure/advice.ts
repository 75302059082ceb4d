/**
 * What `ringledger configure` says about the files that it has written. Invariant: the pauses that
 * it names are those of docs/operate/failover.md.
 */
import { isIP } from 'node:net'
import { join } from 'node:path'
import { formatHostPort, shellWord } from '@ringledger/base'
import type { BrokerGroupPlan } from './broker-group-plan.ts'
import { CLIENT_FOLDER, RELAY_FOLDER, TLS_FOLDER } from './folder.ts'
import { DEFAULT_DIRECTORY, nameServersOf, type SiteOptions } from './site-settings.ts'
import { JAVA_TLS_OPTIONS } from './tls-files.ts'

const FAILOVER_PAGE = 'docs/operate/failover.md'
const RELAY_PAGE = 'docs/operate/relay.md'

function textOf(lines: readonly (string | false | undefined)[]): string {
  return lines.map((line) => (line ? `${line}\n` : '')).join('')
}

export function installAdvice(folder: string, hosts: string): string {
  return `Copy ${folder} and the unpacked package to ${hosts}, and run there as root: ringledger install FOLDER\n`
}

/** What is left to do for the group address, if there is one. */
export function groupAddressAdvice(servers: readonly string[], options: SiteOptions): string {
  const { floatingIp, loadBalancer, relay, witness = [], site } = options
  if (relay !== undefined) return relayAdvice(relay, options)
  if (floatingIp !== undefined) {
    return (
      'Clients need the floating IP: run keepalived with keepalived.conf on every host ' +
      (site === undefined ? '' : `of ${site} `) +
      `${witness.length === 0 ? '' : "except a witness's "}(${FAILOVER_PAGE}).\n`
    )
  }
  if (loadBalancer === undefined) return ''
  return textOf([
    `Clients need the load balancer: run HAProxy with haproxy.cfg on ${loadBalancer} (${FAILOVER_PAGE}).`,
    isIP(loadBalancer) === 0 &&
      "Brokers will see its address instead of the clients', since it is a host name.",
    servers.some((host) => isIP(host) === 0) &&
      'HAProxy needs the host names in DNS exactly as given: it reads neither /etc/hosts nor search domains.',
  ])
}

function relayAdvice(relays: readonly string[], { loadBalancer, tls }: SiteOptions): string {
  const files = tls ? `the subfolder ${RELAY_FOLDER}` : 'a folder with only relay.env'
  const named = [...relays, loadBalancer ?? []].flat().find((host) => isIP(host) === 0)
  return textOf([
    `Clients need the relay: install ${files} on ${relays.join(', ')} (${RELAY_PAGE}).`,
    loadBalancer && `Run HAProxy with haproxy.cfg on ${loadBalancer}.`,
    named &&
      `Brokers will see the address of ${named} instead of the clients', since it is a host name.`,
  ])
}

/** Which clients pause for how long with these options, and what would shorten that. */
export function failoverAdvice(
  servers: readonly string[],
  groups: readonly BrokerGroupPlan[],
  options: SiteOptions,
): string {
  if (servers.length === 1) return 'A single replica has no failover.\n'
  const head = `When the leader crashes (${FAILOVER_PAGE}):`
  if (options.relay !== undefined) {
    return textOf([
      head,
      '  Java, Go and C++ remoting clients pause for under 1 s, and gRPC clients for about 1 s.',
    ])
  }
  const localRelay = [
    `  Through a local relay on their host, remoting clients pause for under 1 s (${RELAY_PAGE}):`,
    options.tls
      ? `    ringledger install FOLDER/${CLIENT_FOLDER}`
      : `    ringledger relay -n ${shellWord(nameServersOf(servers, options))}`,
  ]
  if (groups[0]?.groupHost !== undefined) {
    return textOf([
      head,
      '  Java 5 and gRPC clients pause for 1 to 2 s, but a Java 5.5 remoting consumer sometimes for 30 s.',
      `  Go and C++ remoting consumers pause for 30 s, and ${options.floatingIp ? 'sometimes' : 'behind HAProxy also'} those of Java 4.9.`,
      ...localRelay,
    ])
  }
  return textOf([
    head,
    '  Clients wait up to 30 s for a new route, as with Apache RocketMQ.',
    groups.length > 1 && '  Only unkeyed sends move to another broker group at once.',
    '  With --load-balancer, Java 5 and gRPC clients usually pause for 1 to 2 s.',
    ...localRelay,
    `  For --floating-ip, --relay and --groups 3, see ${FAILOVER_PAGE}.`,
  ])
}

/** One endpoint serves all broker groups, because any of them has the routes to the others. */
export function grpcAdvice(
  servers: readonly string[],
  [first]: readonly BrokerGroupPlan[],
): string {
  const { groupHost, groupPort, listenPort } = first as BrokerGroupPlan
  const endpoint = (host: string, port: number): string =>
    `The endpoint for gRPC clients is ${formatHostPort({ host, port })}.\n`
  if (groupHost !== undefined) return endpoint(groupHost, groupPort)
  if (servers.length === 1) return endpoint(servers[0] as string, listenPort)
  return (
    'gRPC clients need a group address as their endpoint. A list of replicas is not safe: if the first\n' +
    "one freezes, Java's client never tries the others (docs/operate/grpc.md).\n"
  )
}

/** `directory`: the folder for the brokers' hosts. */
export function tlsAdvice(directory: string, caDirectory: string, expiryDay: string): string {
  return textOf([
    `The keys of the CA are in ${caDirectory}. Keep that directory safe, and off the hosts.`,
    `The certificates expire on ${expiryDay}. Renew them before with: ringledger configure --renew --dir ${shellWord(directory)} --ca-dir ${shellWord(caDirectory)}`,
    `Clients need TLS (docs/operate/tls.md). Copy ${join(directory, CLIENT_FOLDER, TLS_FOLDER)}, which has no secret, to ${DEFAULT_DIRECTORY} of their hosts:`,
    `  Java remoting clients and mqadmin take ${JAVA_TLS_OPTIONS}`,
    '  gRPC clients turn on SSL. Go and C++ remoting clients need a local relay, which adds TLS.',
  ])
}
