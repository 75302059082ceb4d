/**
 * `ringledger configure`: generates the configuration of broker groups on several hosts, which all
 * get the same files. Invariants: the cluster has authentication from its first start unless the
 * operator passes `--open`, and only their owner can read the files with secrets.
 */

import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { isIP, isIPv6 } from 'node:net'
import { join, resolve } from 'node:path'
import { LedgerError, witnessProblem } from '@ringledger/base'
import { canonicalHost, formatHostPort, formatProperties } from '@ringledger/base/internal'
import { parsePeers } from '@ringledger/broker/settings'
import type { Command } from 'commander'
import { CONFIG_PATHS_KEY } from '../../config/broker-group-configs.ts'
import { sayFailure } from '../lifecycle.ts'
import {
  type BrokerGroupPlan,
  MAX_GROUPS,
  type PlanOptions,
  planBrokerGroups,
} from './broker-group-plan.ts'
import { haproxyConfig } from './haproxy.ts'
import { keepalivedConfig } from './keepalived.ts'

const DEFAULT_DIRECTORY = '/etc/ringledger'
/** Where the units of systemd expect the package. */
const COMMANDS = '/opt/ringledger/bin'
const DATA = '/var/lib/ringledger'
const NAME_SERVER_PORT = 9876
const SECRET_BYTES = 18

type Settings = (readonly [string, string])[]

export interface ConfigureOptions extends PlanOptions {
  readonly dir: string
  readonly cluster: string
  readonly nameServers?: readonly string[]
  readonly open?: boolean
  /** Replica ids or hosts. */
  readonly witness?: readonly string[]
  readonly interface?: string
}

export function configureCommand(command: Command): Command {
  return command
    .description('generate the configuration files for a cluster; all hosts use the same files')
    .argument('<server...>', 'addresses or host names of the hosts: 1, 3 or 5')
    .option('--dir <directory>', 'output directory', DEFAULT_DIRECTORY)
    .option('--cluster <name>', 'name of the cluster', 'DefaultCluster')
    .option('--group <name>', 'name of the first broker group', 'broker-a')
    .option(
      '--groups <n>',
      `number of broker groups, 1 to ${MAX_GROUPS}, each with a replica on every host`,
      Number,
    )
    .option(
      '--floating-ip <ip,...>',
      'an unused address as the group address, one per broker group; writes keepalived.conf',
      (text) => text.split(','),
    )
    .option(
      '--interface <name>',
      'network interface for the floating IP (default: detected on this host)',
    )
    .option('--load-balancer <host>', 'a load balancer as the group address; writes haproxy.cfg')
    .option(
      '--witness <id,...>',
      'make these witnesses, such as n2 for the third host (docs/operate/witness.md)',
      (text) => text.split(','),
    )
    .option('--name-servers <host...>', 'hosts of the name servers (default: the broker hosts)')
    .option('--open', 'disable authentication: everybody who reaches the ports has all permissions')
}

/** Returns the exit code. */
export function runConfigure(hosts: readonly string[], given: ConfigureOptions): number {
  const servers = hosts.map(canonicalHost)
  const options = withCanonicalHosts(given)
  try {
    const groups = planBrokerGroups(servers, options)
    const files = new Map([
      ...serverFiles(servers, groups, options),
      ...groupAddressFiles(servers, groups, options),
    ])
    const directory = resolve(options.dir)
    writeNew(directory, files)
    const names = [...files.keys()].join(', ')
    const target = groups.length > 1 ? `${DEFAULT_DIRECTORY} of every host` : 'every host'
    process.stdout.write(`Wrote ${names} to ${directory}. Copy the folder to ${target}.\n`)
    process.stdout.write(failoverAdvice(servers, groups, options))
    process.stdout.write(grpcAdvice(servers, groups))
    return 0
  } catch (error) {
    return sayFailure('configure', error)
  }
}

function withCanonicalHosts(options: ConfigureOptions): ConfigureOptions {
  const { nameServers, floatingIp, loadBalancer } = options
  return {
    ...options,
    ...(nameServers && { nameServers: nameServers.map(canonicalHost) }),
    ...(floatingIp && { floatingIp: floatingIp.map(canonicalHost) }),
    ...(loadBalancer && { loadBalancer: canonicalHost(loadBalancer) }),
  }
}

/** The text of each file by its name. */
export function serverFiles(
  servers: readonly string[],
  groups: readonly BrokerGroupPlan[],
  options: ConfigureOptions,
): Map<string, string> {
  const { cluster, nameServers: hosts = servers, open = false } = options
  const nameServers = hosts
    .map((host) => formatHostPort({ host, port: NAME_SERVER_PORT }))
    .join(';')
  const admin = { name: 'admin', secret: newSecret() }
  const users = open ? [] : userSettings(admin)
  const isOnly = groups.length === 1
  const witnessIds = witnessIdsOf(servers, options)
  const files = new Map<string, string>()
  for (const group of groups) {
    const settings = formatProperties([
      ['brokerClusterName', cluster],
      ['brokerName', group.name],
      ['namesrvAddr', nameServers],
      ['dLegerPeers', peersOf(servers, group)],
      ...(witnessIds.length > 0 ? [['dLegerWitnesses', witnessIds.join(';')] as const] : []),
      ['foundingWaitMs', '-1'],
      ['cleanFileForciblyEnable', 'false'],
      ['storePathRootDir', join(DATA, isOnly ? 'store' : `store-${group.name}`)],
      ...portSettings(group, isOnly),
      ...users,
      ...(open ? [] : [['authorizationEnabled', 'true'] as const]),
    ])
    const head = '# Identical on all hosts: each finds itself in dLegerPeers.\n'
    const text = `${head}${settings}${loadBalancerSettings(options.loadBalancer)}`
    files.set(isOnly ? 'broker.conf' : `${group.name}.conf`, text)
  }
  if (!isOnly) {
    const paths = [...files.keys()].map((name) => join(DEFAULT_DIRECTORY, name)).join(':')
    const list = formatProperties([[CONFIG_PATHS_KEY, paths]])
    files.set('broker.conf', `# One process runs a replica of each of these.\n${list}`)
  }
  const nameServer = formatProperties([
    ['listenPort', String(NAME_SERVER_PORT)],
    ...(hosts.some(isIPv6) ? [['bindAddress', '::'] as const] : []),
    ['kvConfigPath', join(DATA, 'namesrv/kvConfig.json')],
    ...users,
  ])
  const variables = [`PATH="$PATH:${COMMANDS}"`, `NAMESRV_ADDR='${nameServers}'`]
  if (!open) {
    variables.push(`ROCKETMQ_ACCESS_KEY=${admin.name}`, `ROCKETMQ_SECRET_KEY=${admin.secret}`)
  }
  return files
    .set('namesrv.conf', `# Identical on all hosts.\n${nameServer}`)
    .set('admin.env', `# For the shell of an administrator.\nexport ${variables.join(' ')}\n`)
}

function peersOf(servers: readonly string[], { peerPort }: BrokerGroupPlan): string {
  const peers = servers
    .map((host, at) => `n${at}-${formatHostPort({ host, port: peerPort })}`)
    .join(';')
  const read = parsePeers(peers)
  if (typeof read === 'string') throw new LedgerError('BAD_CONFIG', read)
  return peers
}

function witnessIdsOf(servers: readonly string[], { witness = [] }: ConfigureOptions): string[] {
  const ids = servers.map((_, at) => `n${at}`)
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

function portSettings(group: BrokerGroupPlan, isOnly: boolean): Settings {
  const settings: Settings = isOnly ? [] : [['listenPort', String(group.listenPort)]]
  if (group.groupHost === undefined) return settings
  return [
    ...settings,
    ['groupAddress', formatHostPort({ host: group.groupHost, port: group.groupPort })],
    // Left at its default, the port would move away from the probes when it is taken.
    ['metricsPromExporterPort', String(group.probePort)],
  ]
}

function loadBalancerSettings(host: string | undefined): string {
  if (host === undefined) return ''
  const probes =
    '# The load balancer probes /-/leader and /-/ready.\nmetricsPromExporterHost=0.0.0.0\n'
  if (isIP(host) === 0) return probes
  const warning = '# Remove this if it sends no PROXY header: clients could then forge one.\n'
  return `${probes}${warning}proxyProtocolFrom=${host}\n`
}

function groupAddressFiles(
  servers: readonly string[],
  groups: readonly BrokerGroupPlan[],
  options: ConfigureOptions,
): [string, string][] {
  const { floatingIp, loadBalancer, interface: device } = options
  if (floatingIp !== undefined) return [['keepalived.conf', keepalivedConfig(groups, device)]]
  if (device !== undefined) throw new LedgerError('BAD_CONFIG', '--interface needs --floating-ip')
  if (loadBalancer === undefined) return []
  const proxyFrom = isIP(loadBalancer) === 0 ? undefined : loadBalancer
  return [
    ['haproxy.cfg', haproxyConfig(groups, servers, proxyFrom, witnessIdsOf(servers, options))],
  ]
}

/** What is left to do for the group address, or what a failover costs without one. */
function failoverAdvice(
  servers: readonly string[],
  groups: readonly BrokerGroupPlan[],
  { floatingIp, loadBalancer, witness }: ConfigureOptions,
): string {
  const page = 'docs/operate/three-servers.md'
  if (floatingIp !== undefined) {
    return (
      'Clients need the floating IP: run keepalived with keepalived.conf on every host ' +
      `${witness === undefined ? '' : "except a witness's "}(${page}).\n`
    )
  }
  if (loadBalancer !== undefined) {
    const hidden =
      "Brokers will see its address instead of the clients', since it is a host name.\n"
    const dns = servers.some((host) => isIP(host) === 0)
      ? 'HAProxy needs the host names in DNS exactly as given: it reads neither /etc/hosts nor search domains.\n'
      : ''
    return `Clients need the load balancer: run HAProxy with haproxy.cfg on ${loadBalancer} (${page}).\n${isIP(loadBalancer) === 0 ? hidden : ''}${dns}`
  }
  if (servers.length === 1) return ''
  const several = groups.length > 1
  return [
    several
      ? 'After a failover, unkeyed sends move to another broker group at once; keyed ones fail for up to 30 s.'
      : 'After a failover, Java and Go clients wait up to 30 s for a new route, as with Apache RocketMQ.',
    `To shorten that (${page}; the Kubernetes manifest already does):`,
    '  --floating-ip or --load-balancer   a group address, for every kind of send',
    ...(several
      ? []
      : [
          '  --groups 3                         unkeyed sends move to another broker group at once',
        ]),
    '',
  ].join('\n')
}

/** One endpoint serves all broker groups, because any of them has the routes to the others. */
function grpcAdvice(servers: readonly string[], [first]: readonly BrokerGroupPlan[]): string {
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

/** `admin` is for operators; brokers sign their requests within the cluster as `node`. */
function userSettings(admin: { name: string; secret: string }): [string, string][] {
  const first = { username: admin.name, password: admin.secret }
  const inner = { accessKey: 'node', secretKey: newSecret() }
  return [
    ['authenticationEnabled', 'true'],
    ['initAuthenticationUser', JSON.stringify(first)],
    ['innerClientAuthenticationCredentials', JSON.stringify(inner)],
  ]
}

function newSecret(): string {
  return randomBytes(SECRET_BYTES).toString('base64url')
}

/** Never overwrites files: they may hold the cluster's secrets. */
function writeNew(directory: string, files: ReadonlyMap<string, string>): void {
  const there = [...files.keys()].find((name) => existsSync(join(directory, name)))
  if (there !== undefined) {
    const message = `${join(directory, there)} exists; remove it, or choose another directory with --dir`
    throw new LedgerError('BAD_CONFIG', message)
  }
  try {
    mkdirSync(directory, { recursive: true })
    for (const [name, text] of files) writeFileSync(join(directory, name), text, { mode: 0o600 })
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    const message = `cannot write to ${directory} (${code}); choose another directory with --dir`
    throw new LedgerError('BAD_CONFIG', message, { cause: error })
  }
}
