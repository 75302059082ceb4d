/**
 * Derives the files of a standby site from those of the primary site. Invariant: only settings that
 * name a host, a replica or a site differ, so both sites behave alike as the primary.
 */
import { isIPv6 } from 'node:net'
import { basename, join } from 'node:path'
import {
  formatHostPort,
  formatProperties,
  maxOf,
  parseHostPort,
  parseReportedAddress,
  splitList,
} from '@ringledger/base'
import { CONFIG_PATHS_KEY } from '@ringledger/config'
import { parsePeers } from '@ringledger/settings'
import {
  type BrokerGroupPlan,
  checkGroupName,
  planBrokerGroups,
  reject,
} from './broker-group-plan.ts'
import { type Keys, keysOf, type ReadFile } from './folder.ts'
import { scrapeFiles } from './prometheus.ts'
import {
  DEFAULT_DIRECTORY,
  groupAddressFiles,
  headOf,
  loadBalancerSettings,
  NAME_SERVER_PORT,
  peersOf,
  portSettings,
  proxiesOf,
  type Settings,
  type SiteOptions,
  TLS_PATH,
  witnessIdsOf,
} from './site-settings.ts'
import { brokerTlsFilesIn } from './tls-files.ts'

const NOT_INHERITED =
  /^(brokerIP\d|dLegerSelfId|dLegerWitnesses|preferredLeaderId|groupAddress|groupListenPort|proxyProtocolFrom|migrationPort|oldCommitLogWithout)$/
const LISTEN_KEYS = ['bindAddress', 'metricsPromExporterHost']
const ON_EVERY_HOST = ['0.0.0.0', '::', '127.0.0.1', '::1']

export interface StandbySite {
  /** The text of each file by its name. */
  readonly files: ReadonlyMap<string, string>
  /** What a primary site that was configured alone must set. */
  readonly primaryChanges: Settings
  readonly advice: string
}

/** @throws LedgerError BAD_CONFIG */
export function standbySiteOf(
  read: ReadFile,
  servers: readonly string[],
  given: SiteOptions,
): StandbySite {
  const main = keysIn(read, 'broker.conf')
  const listed = main
    .get(CONFIG_PATHS_KEY)
    ?.split(':')
    .map((path) => basename(path.trim()))
    .filter(Boolean)
  const names = listed ?? ['broker.conf']
  const primary = names.map((name) => keysIn(read, name))
  rejectSharedHosts(primary, servers, given)
  const options = { ...given, firstId: firstIdAfter(primary) }
  const groups = plansOf(primary, servers, options)
  const listOf = (key: string): string[] => [
    ...new Set([main, ...primary].flatMap((keys) => splitList(keys.get(key) ?? ''))),
  ]
  const [primaryName = given.site === 'main' ? 'first' : 'main'] = listOf('siteName')
  if (primaryName === given.site) reject(`both sites are named ${primaryName}`)
  if (listOf('namesrvAddr').length === 0) reject("the primary site's files have no namesrvAddr")
  for (const problem of listOf('namesrvAddr').map(parseReportedAddress)) {
    if (typeof problem === 'string') reject(`namesrvAddr of the primary site: ${problem}`)
  }
  const nameServer = new Map(inherited(keysIn(read, 'namesrv.conf')))
  const nameServerHosts = given.nameServers ?? servers
  if (nameServerHosts.some(isIPv6)) nameServer.set('bindAddress', '::')
  const port = Number(nameServer.get('listenPort') ?? NAME_SERVER_PORT)
  const added = nameServerHosts.map((host) => formatHostPort({ host, port }))
  const nameServers = [...new Set([...listOf('namesrvAddr'), ...added])].join(';')
  const files = new Map<string, string>()
  for (const [at, group] of groups.entries()) {
    const keys = new Map(primary[at]).set('namesrvAddr', nameServers)
    files.set(names[at] as string, brokerFile(keys, servers, group, options))
  }
  if (listed !== undefined) {
    const paths = listed.map((name) => join(DEFAULT_DIRECTORY, name)).join(':')
    files.set('broker.conf', formatProperties([[CONFIG_PATHS_KEY, paths]]))
  }
  files.set('namesrv.conf', formatProperties(nameServer))
  const variables = read('admin.env')?.replace(/NAMESRV_ADDR=\S*/, `NAMESRV_ADDR='${nameServers}'`)
  if (variables !== undefined) files.set('admin.env', variables)
  const primaryChanges: Settings = [
    ['siteName', primaryName],
    ['namesrvAddr', nameServers],
  ]
  for (const proxy of proxiesOf(given.loadBalancer)) {
    primaryChanges.push([
      'proxyProtocolFrom',
      [...new Set(listOf('proxyProtocolFrom')).add(proxy)].sort().join(';'),
    ])
  }
  const token = primary[0]?.get('metricsToken')
  const scrape = token ? scrapeFiles(servers, groups, token) : []
  const tls = listOf('tls.config.file').includes(TLS_PATH) ? brokerTlsFilesIn(read) : []
  return {
    files: new Map([...files, ...scrape, ...tls, ...groupAddressFiles(servers, groups, options)]),
    primaryChanges,
    advice: adviceOf(nameServers, listOf('groupAddress')[0], groups[0] as BrokerGroupPlan),
  }
}

function keysIn(read: ReadFile, name: string): Keys {
  return keysOf(name, read(name) ?? reject(`the directory of the primary site has no ${name}`))
}

function peersIn(keys: Keys) {
  const peers = parsePeers(keys.get('dLegerPeers') ?? '')
  return typeof peers === 'string' ? reject(`dLegerPeers of the primary site: ${peers}`) : peers
}

/** A site must not need a host that is lost with the other. */
function rejectSharedHosts(
  primary: readonly Keys[],
  servers: readonly string[],
  { floatingIp = [], loadBalancer }: SiteOptions,
): void {
  const own = [...servers, ...floatingIp, loadBalancer]
  for (const keys of primary) {
    const shared = peersIn(keys).find(({ host }) => own.includes(host))
    if (shared !== undefined) reject(`${shared.host} is a host of the primary site`)
    const address = parseHostPort(keys.get('groupAddress') ?? '')
    if (typeof address !== 'string' && own.includes(address.host)) {
      reject(`${address.host} is the group address of the primary site; each site needs its own`)
    }
  }
}

/** A replica's broker id follows from the number in its id, so the sites must not share a number. */
function firstIdAfter(primary: readonly Keys[]): number {
  return 1 + maxOf(primary.flatMap(peersIn).map(({ id }) => Number(id.slice(1))))
}

function plansOf(
  primary: readonly Keys[],
  servers: readonly string[],
  options: SiteOptions,
): BrokerGroupPlan[] {
  const plans = planBrokerGroups(servers, { ...options, group: 'broker-a', groups: primary.length })
  return plans.map((plan, at) => {
    const keys = primary[at] as Keys
    if (plan.groupHost !== undefined && keys.get('metricsExporterType') === 'DISABLE') {
      reject(
        'a group address needs the metrics port for its probes: remove metricsExporterType=DISABLE',
      )
    }
    const name = keys.get('brokerName') ?? reject("the primary site's files have no brokerName")
    return {
      ...plan,
      name: plan.groupHost === undefined ? name : checkGroupName('brokerName', name),
      peerPort: peersIn(keys)[0]?.port ?? plan.peerPort,
      probePort: Number(keys.get('metricsPromExporterPort') ?? plan.probePort),
    }
  })
}

function inherited(keys: Keys): Settings {
  return [...keys].filter(([key, value]) =>
    LISTEN_KEYS.includes(key) ? ON_EVERY_HOST.includes(value) : !NOT_INHERITED.test(key),
  )
}

function brokerFile(
  primary: Keys,
  servers: readonly string[],
  group: BrokerGroupPlan,
  options: SiteOptions,
): string {
  const { site = '', firstId, loadBalancer } = options
  const keys = new Map([...inherited(primary), ...portSettings(group, true)])
    .set('siteName', site)
    .set('dLegerPeers', peersOf(servers, group, firstId))
    .set('joinsGroup', 'true')
  const witnessIds = witnessIdsOf(servers, options)
  if (witnessIds.length > 0) keys.set('dLegerWitnesses', witnessIds.join(';'))
  if (loadBalancer !== undefined) keys.delete('metricsPromExporterHost')
  const proxies = splitList(primary.get('proxyProtocolFrom') ?? '')
  return `${headOf(options)}${formatProperties(keys)}${loadBalancerSettings(loadBalancer, proxies)}`
}

function adviceOf(
  nameServers: string,
  primaryAddress: string | undefined,
  { groupHost: host, groupPort: port }: BrokerGroupPlan,
): string {
  const grpc =
    host === undefined || primaryAddress === undefined
      ? 'gRPC clients need a group address in each site.'
      : `gRPC clients must list the group addresses of both sites: ${primaryAddress};${formatHostPort({ host, port })}`
  return [
    `Remoting clients must list the name servers of both sites: ${nameServers}`,
    grpc,
    'When both sites run, start replication on a standby host (docs/operate/standby.md):',
    `  mqadmin site add --config ${DEFAULT_DIRECTORY}/broker.conf\n`,
  ].join('\n')
}
