/**
 * The names, ports and group addresses that `ringledger configure` assigns to broker groups.
 * Invariants: all generated files agree on them, and every option is validated before it is
 * written.
 */
import { isIP } from 'node:net'
import { isLoopbackHost, LedgerError } from '@ringledger/base'

export const MAX_GROUPS = 9
const GROUP_PORT = 10901
/** Keeps the group ports clear of the replicas' own, which are `PORT_STEP` apart. */
const GROUP_PORT_STEP = 100
export const LISTEN_PORT = 10911
const PEER_PORT = 40911
const PORT_STEP = 10
const PROBE_PORT = 5557
const HOST_NAME = /^(?![\d.]+$)[a-z\d]([a-z\d.-]*[a-z\d])?$/i

export interface PlanOptions {
  /** The name of the first broker group. */
  readonly group: string
  readonly groups?: number
  readonly cores?: number
  /** One for each broker group. */
  readonly floatingIp?: readonly string[] | undefined
  readonly loadBalancer?: string | undefined
  /** The hosts of the relays. */
  readonly relay?: readonly string[] | undefined
}

export interface BrokerGroupPlan {
  readonly name: string
  readonly listenPort: number
  readonly peerPort: number
  readonly probePort: number
  readonly groupPort: number
  /** The floating IP, load balancer or relay; undefined: the broker group has no group address. */
  readonly groupHost: string | undefined
}

/** @throws LedgerError BAD_CONFIG */
export function planBrokerGroups(
  servers: readonly string[],
  options: PlanOptions,
): BrokerGroupPlan[] {
  const { group, cores = 1, groups = brokerGroupsFor(cores), floatingIp, loadBalancer } = options
  const { relay } = options
  if (!Number.isInteger(cores) || cores < 1) reject('--cores takes the number of cores of one host')
  if (!Number.isInteger(groups) || groups < 1 || groups > MAX_GROUPS) {
    reject(`--groups takes a number from 1 to ${MAX_GROUPS}`)
  }
  checkGroupName('--group', group)
  if (floatingIp !== undefined && loadBalancer !== undefined) {
    reject('a broker group has one group address: use --floating-ip or --load-balancer, not both')
  }
  if (floatingIp !== undefined) checkFloatingIps(floatingIp, servers, groups)
  if (relay !== undefined) checkRelays(relay, servers, options)
  if (loadBalancer !== undefined) checkHost('--load-balancer', loadBalancer, servers, relay)
  return Array.from({ length: groups }, (_, at) => ({
    name: groups === 1 ? group : nameAfter(group, at),
    listenPort: LISTEN_PORT + at * PORT_STEP,
    peerPort: PEER_PORT + at * PORT_STEP,
    probePort: PROBE_PORT + at,
    groupPort: GROUP_PORT + at * GROUP_PORT_STEP,
    groupHost: floatingIp?.[at] ?? loadBalancer ?? relay?.[0],
  }))
}

/** The name goes into the files of HAProxy, keepalived and systemd. */
export function checkGroupName(what: string, name: string): string {
  if (!/^[\w.-]+$/.test(name)) reject(`${what} "${name}": use letters, digits, "-", "_" and "."`)
  return name
}

/**
 * A broker group has one core thread and one broker thread, so only more broker groups use more
 * cores. On a small host, they would only make each other's batches smaller.
 */
export function brokerGroupsFor(cores: number): number {
  if (cores >= 64) return 9
  if (cores >= 32) return 6
  return cores >= 8 ? 3 : 1
}

/** Names that count up at their end make broker groups prefer leaders on different hosts. */
function nameAfter(first: string, steps: number): string {
  const [, stem = '', digits] = /^(.*\D)?(\d+)$/.exec(first) ?? []
  if (digits !== undefined) {
    return `${stem}${String(Number(digits) + steps).padStart(digits.length, '0')}`
  }
  const lettered = /[-_][a-r]$/.test(first) ? first : `${first}-a`
  const letter = String.fromCharCode(lettered.charCodeAt(lettered.length - 1) + steps)
  return `${lettered.slice(0, -1)}${letter}`
}

function checkFloatingIps(
  ips: readonly string[],
  servers: readonly string[],
  groups: number,
): void {
  for (const ip of ips) {
    if (isIP(ip) === 0) reject(`--floating-ip "${ip}" is not an IP address`)
    if (servers.includes(ip))
      reject(`--floating-ip ${ip} belongs to a broker host; use an unused address`)
  }
  if (ips.length !== groups || new Set(ips).size !== groups) {
    reject(
      `a floating IP follows the leader of one broker group: specify ${groups} different ` +
        'ones, separated by commas',
    )
  }
}

function checkRelays(
  relays: readonly string[],
  servers: readonly string[],
  { floatingIp, loadBalancer }: PlanOptions,
): void {
  if (floatingIp !== undefined) {
    reject('a broker group has one group address: use --floating-ip or --relay, not both')
  }
  const loopback = relays.find(isLoopbackHost)
  if (loopback !== undefined) {
    reject(
      `--relay ${loopback} would put a loopback address into all routes: omit --relay, and run ` +
        'a local relay on each application host (docs/operate/relay.md)',
    )
  }
  if (new Set(relays).size < relays.length) reject('--relay names a host twice')
  if (relays.length > 1 && loadBalancer === undefined) {
    reject('several relays need --load-balancer as their common address')
  }
  if (loadBalancer !== undefined && relays.includes(loadBalancer)) {
    reject(`--load-balancer ${loadBalancer} is a host of --relay, and both need the same ports`)
  }
  for (const host of relays) checkHost('--relay', host, servers)
}

/** `targets`: the hosts to which it connects. */
function checkHost(
  option: string,
  host: string,
  servers: readonly string[],
  targets: readonly string[] = servers,
): void {
  if (isIP(host) === 0 && !HOST_NAME.test(host)) {
    reject(`${option} "${host}" is neither an IP address nor a host name; omit the port`)
  }
  const other = targets.find((target) => isIP(target) !== 0 && isIP(target) !== isIP(host))
  if (isIP(host) !== 0 && other !== undefined) {
    reject(`${option} ${host} cannot connect to ${other}: use one IP version for both`)
  }
  if (servers.includes(host)) {
    reject(
      `${option} ${host} is one of the broker hosts, and would fail with it; use ` +
        'another host, or --floating-ip',
    )
  }
}

export function reject(message: string): never {
  throw new LedgerError('BAD_CONFIG', message)
}
