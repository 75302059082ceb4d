/** The settings and files that follow from the hosts and the group address of one site. */
import { isIP } from 'node:net'
import {
  canonicalHost,
  formatHostPort,
  LedgerError,
  parseHostPort,
  witnessProblem,
} from '@ringledger/base'
import { parsePeers } from '@ringledger/settings'
import { type BrokerGroupPlan, reject } from './broker-group-plan.ts'
import { RELAY_FOLDER, TLS_FILE } from './folder.ts'
import { haproxyConfig, relayHaproxyConfig } from './haproxy.ts'
import { keepalivedConfig } from './keepalived.ts'
import { relayEnvironment } from './relay.ts'

export const DEFAULT_DIRECTORY = '/etc/ringledger'
export const TLS_PATH: string = `${DEFAULT_DIRECTORY}/${TLS_FILE}`
export const NAME_SERVER_PORT = 9876

export type Settings = (readonly [string, string])[]

export interface SiteOptions {
  readonly site?: string | undefined
  readonly nameServers?: readonly string[] | undefined
  /** Replica ids or hosts. */
  readonly witness?: readonly string[] | undefined
  readonly floatingIp?: readonly string[] | undefined
  readonly interface?: string | undefined
  readonly loadBalancer?: string | undefined
  readonly relay?: readonly string[] | undefined
  readonly tls?: boolean | undefined
  /** The number in the id of the first host's replicas. Default: 0. */
  readonly firstId?: number
}

export function headOf({ site }: SiteOptions): string {
  const hosts = site === undefined ? 'all hosts' : `all hosts of the site ${site}`
  return `# Identical on ${hosts}: each finds itself in dLegerPeers.\n`
}

export function peersOf(
  servers: readonly string[],
  { peerPort }: BrokerGroupPlan,
  firstId = 0,
): string {
  const peers = servers
    .map((host, at) => `n${firstId + at}-${formatHostPort({ host, port: peerPort })}`)
    .join(';')
  const read = parsePeers(peers)
  if (typeof read === 'string') throw new LedgerError('BAD_CONFIG', read)
  return peers
}

export function witnessIdsOf(
  servers: readonly string[],
  { witness = [], firstId = 0 }: SiteOptions,
): string[] {
  const ids = servers.map((_, at) => `n${firstId + at}`)
  const chosen = witness.map((name) => {
    const id = ids.includes(name) ? name : ids[servers.indexOf(canonicalHost(name))]
    if (id !== undefined) return id
    throw new LedgerError(
      'BAD_CONFIG',
      `--witness ${name} is neither one of the hosts nor of ${ids.join(', ')}`,
    )
  })
  const witnessIds = ids.filter((id) => chosen.includes(id))
  const problem = witnessProblem(ids.length, witnessIds.length)
  if (problem !== '') throw new LedgerError('BAD_CONFIG', `--witness: ${problem}`)
  return witnessIds
}

export function portSettings(group: BrokerGroupPlan, isOnly: boolean): Settings {
  const settings: Settings = isOnly ? [] : [['listenPort', String(group.listenPort)]]
  if (group.groupHost === undefined) return settings
  return [
    ...settings,
    ['groupAddress', formatHostPort({ host: group.groupHost, port: group.groupPort })],
    // Left at its default, the port would move away from the probes when it is taken.
    ['metricsPromExporterPort', String(group.probePort)],
  ]
}

/** `others`: the other site's load balancers, whose connections its replicas forward here. */
export function loadBalancerSettings(
  host: string | undefined,
  others: readonly string[] = [],
): string {
  const probes =
    host === undefined
      ? ''
      : '# The load balancer probes /-/leader and /-/ready.\nmetricsPromExporterHost=0.0.0.0\n'
  const trusted = [...new Set([...others, ...proxiesOf(host)])].sort()
  if (trusted.length === 0) return probes
  const warning = '# Remove this if it sends no PROXY header: clients could then forge one.\n'
  return `${probes}${warning}proxyProtocolFrom=${trusted.join(';')}\n`
}

export function relaySettings(relays: readonly string[]): string {
  const trusted = relays.flatMap((host) => proxiesOf(host))
  if (trusted.length === 0) return ''
  const warning =
    "# The relays pass on their clients' addresses. So can any program on their hosts.\n"
  return `${warning}proxyProtocolFrom=${trusted.join(';')}\n`
}

export function nameServersOf(servers: readonly string[], options: SiteOptions): string {
  const { nameServers: hosts = servers } = options
  return hosts.map((host) => formatHostPort({ host, port: NAME_SERVER_PORT })).join(';')
}

/** Hosts go into shell variables and other programs' files, where other text could be syntax. */
export function checkHosts(what: string, hosts: readonly string[] = []): void {
  for (const host of hosts) {
    if (typeof parseHostPort(formatHostPort({ host, port: NAME_SERVER_PORT })) === 'string') {
      reject(
        `${what} ${JSON.stringify(host)} is neither an IP address nor a host name; omit the port`,
      )
    }
  }
}

/** Only a load balancer with an IP address sends the PROXY header. */
export function proxiesOf(loadBalancer = ''): string[] {
  return isIP(loadBalancer) === 0 ? [] : [loadBalancer]
}

export function groupAddressFiles(
  servers: readonly string[],
  groups: readonly BrokerGroupPlan[],
  options: SiteOptions,
  metricsToken?: string,
): [string, string][] {
  const { floatingIp, loadBalancer, relay, tls, interface: device } = options
  if (floatingIp !== undefined) return [['keepalived.conf', keepalivedConfig(groups, device)]]
  if (device !== undefined) throw new LedgerError('BAD_CONFIG', '--interface needs --floating-ip')
  const [proxyFrom] = proxiesOf(loadBalancer)
  if (relay !== undefined) {
    const nameServers = nameServersOf(servers, options)
    const token = metricsToken ? `RINGLEDGER_METRICS_TOKEN=${metricsToken}\n` : ''
    const files: [string, string][] = [
      [
        tls ? `${RELAY_FOLDER}/relay.env` : 'relay.env',
        relayEnvironment(groups, nameServers, relay, loadBalancer, tls ? TLS_PATH : undefined) +
          token,
      ],
    ]
    if (loadBalancer === undefined) return files
    return [...files, ['haproxy.cfg', relayHaproxyConfig(groups, relay, proxyFrom)]]
  }
  if (loadBalancer === undefined) return []
  return [
    [
      'haproxy.cfg',
      haproxyConfig(groups, servers, proxyFrom, witnessIdsOf(servers, options), options.firstId),
    ],
  ]
}
