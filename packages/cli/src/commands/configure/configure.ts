/**
 * `ringledger configure`: generates the configuration of broker groups on several hosts, which all
 * get the same files. Invariants: the cluster has authentication from its first start unless the
 * operator passes `--open`, and only their owner can read the files with secrets.
 */

import { randomBytes } from 'node:crypto'
import { isIPv6 } from 'node:net'
import { join, resolve } from 'node:path'
import { canonicalHost, formatProperties, LedgerError, shellWord } from '@ringledger/base'
import { CONFIG_PATHS_KEY } from '@ringledger/config'
import { sayFailure } from '../lifecycle.ts'
import {
  failoverAdvice,
  groupAddressAdvice,
  grpcAdvice,
  installAdvice,
  tlsAdvice,
} from './advice.ts'
import { type BrokerGroupPlan, planBrokerGroups, reject } from './broker-group-plan.ts'
import {
  below,
  CLIENT_FOLDER,
  type Files,
  filesIn,
  HOSTS_FILE,
  PACKAGE_DIRECTORY,
  rejectExisting,
  writeFolder,
} from './folder.ts'
import { kvConfigPathOf, resourceAdvice, storePathOf, threadSettings } from './host-resources.ts'
import type { ConfigureOptions } from './options.ts'
import { scrapeFiles, TOKEN_FILE } from './prometheus.ts'
import { localRelayEnvironment } from './relay.ts'
import {
  checkHosts,
  DEFAULT_DIRECTORY,
  groupAddressFiles,
  headOf,
  loadBalancerSettings,
  NAME_SERVER_PORT,
  nameServersOf,
  peersOf,
  portSettings,
  proxiesOf,
  relaySettings,
  type SiteOptions,
  TLS_PATH,
  witnessIdsOf,
} from './site-settings.ts'
import { sqsAdvice, sqsEnvironment } from './sqs.ts'
import { type StandbySite, standbySiteOf } from './standby-site.ts'
import {
  authorityFiles,
  caDirectoryOf,
  expiryDayOf,
  JAVA_TLS_OPTIONS,
  makeAuthorities,
  REPLICA_TLS,
  renewedFiles,
  SERVER_TLS,
  tlsFiles,
  uncertifiedHosts,
} from './tls-files.ts'

const SECRET_BYTES = 18
/** With --renew, every other option would be ignored. */
const RENEW_OPTIONS = ['renew', 'tls', 'dir', 'caDir', 'cluster', 'group']

/** What --tls adds. All of it is empty without that option. */
interface Tls {
  readonly files: Files
  readonly authority: Files
  readonly advice: string
}

/** Returns the exit code. */
export function runConfigure(hosts: readonly string[], given: ConfigureOptions): number {
  const servers = hosts.map(canonicalHost)
  const options = withCanonicalHosts(given)
  try {
    checkHosts('the host', servers)
    checkHosts('--name-servers', options.nameServers)
    checkHosts('--standby', options.standby)
    checkSiteOptions(options)
    checkTlsOptions(options)
    if (options.renew) renewCertificates(servers, options)
    else if (servers.length === 0) reject('name the hosts, such as 10.0.0.11 10.0.0.12 10.0.0.13')
    else if (options.standbyOf !== undefined) writeStandbySite(servers, options.standbyOf, options)
    else if (options.standby !== undefined) writeBothSites(servers, options.standby, options)
    else writeOneSite(servers, options)
    return 0
  } catch (error) {
    return sayFailure('configure', error)
  }
}

function checkSiteOptions(options: ConfigureOptions): void {
  const { site, standby, standbySite, standbyOf, groups, open } = options
  const name = [site, standbySite].find((one) => one !== undefined && !/^\w[\w-]{0,62}$/.test(one))
  if (name !== undefined) reject(`site "${name}": use letters, digits, "-" and "_"`)
  if (standbyOf !== undefined && (standby ?? groups ?? open) !== undefined) {
    reject('--standby-of takes the cluster from its files: omit --standby, --groups and --open')
  }
  if (standbyOf !== undefined && !site)
    reject('--standby-of needs --site, the name of the new site')
  if (standbyOf !== undefined && resolve(standbyOf) === resolve(options.dir)) {
    reject(`${standbyOf} has the files of the primary site; choose another directory with --dir`)
  }
  if (options.relay && (standby ?? standbyOf) !== undefined) {
    reject('--relay does not configure a standby site: use --floating-ip or --load-balancer')
  }
  if (options.sqs && (standby ?? standbyOf) !== undefined) {
    reject('--sqs does not configure a standby site: start ringledger sqs there by hand')
  }
  if (standby && !(site && standbySite)) reject('--standby needs --site and --standby-site')
  if (!standby && (standbySite ?? options.standbyFloatingIp ?? options.standbyLoadBalancer)) {
    reject('the options of the standby site need --standby with its hosts')
  }
}

function checkTlsOptions(options: ConfigureOptions): void {
  const { tls, renew, caDir } = options
  if (caDir !== undefined && !tls && !renew) reject('--ca-dir needs --tls or --renew')
  if (renew && Object.keys(options).some((key) => !RENEW_OPTIONS.includes(key))) {
    reject('--renew changes only the certificates: it takes --dir, --ca-dir and further hosts')
  }
}

function renewCertificates(addedHosts: readonly string[], options: ConfigureOptions): void {
  const files = renewedFiles(resolve(options.dir), caDirectoryOf(options), addedHosts, Date.now())
  const wrote = writeFolder(options.dir, files, '--dir')
  process.stdout.write(`${wrote} The new certificates expire on ${expiryDayOf(files)}.\n`)
  process.stdout.write(installAdvice('the folder', 'every host'))
  process.stdout.write('Servers need no restart, and clients no change.\n')
}

/** `folder`: the one with the files of the first site. */
function tlsOf(servers: readonly string[], options: ConfigureOptions, folder: string): Tls {
  if (!options.tls) return { files: new Map(), authority: new Map(), advice: '' }
  const { nameServers, floatingIp, loadBalancer, relay } = options
  const { standby, standbyFloatingIp, standbyLoadBalancer } = options
  const addresses = [floatingIp, loadBalancer, standbyFloatingIp, standbyLoadBalancer]
  const hosts = [servers, standby, nameServers, ...addresses].flatMap((some) => some ?? [])
  const relayHosts = relay && [...relay, loadBalancer ?? []].flat()
  const authorities = makeAuthorities(Date.now())
  const localRelay = localRelayEnvironment(nameServersOf(servers, options), TLS_PATH)
  const files = new Map(tlsFiles(authorities, hosts, relayHosts, Date.now()))
  files.set(`${CLIENT_FOLDER}/relay.env`, localRelay)
  const advice = tlsAdvice(resolve(folder), caDirectoryOf(options), expiryDayOf(files))
  return { files, authority: authorityFiles(authorities), advice }
}

/** Never overwrites a file. Says what it has written. */
function writeNew(options: ConfigureOptions, files: Files, tls?: Tls): void {
  rejectExisting(options.dir, files, '--dir')
  if (tls !== undefined && options.tls) {
    rejectExisting(caDirectoryOf(options), tls.authority, '--ca-dir')
    // First, because certificates whose CA is lost cannot be renewed.
    writeFolder(caDirectoryOf(options), tls.authority, '--ca-dir')
  }
  process.stdout.write(`${writeFolder(options.dir, files, '--dir')}\n`)
}

function writeOneSite(servers: readonly string[], options: ConfigureOptions): void {
  const groups = planBrokerGroups(servers, options)
  const ofServers = serverFiles(servers, groups, options)
  const metricsToken = ofServers.get(TOKEN_FILE)
  const own = [...ofServers, ...groupAddressFiles(servers, groups, options, metricsToken)]
  const hosts = new Set([...(options.nameServers ?? []), ...servers])
  own.push([HOSTS_FILE, `${[...hosts].join('\n')}\n`])
  const hasTls = options.tls === true
  if (options.sqs) own.push(['sqs.env', sqsEnvironment(servers, groups, hasTls)])
  const tls = tlsOf(servers, options, options.dir)
  writeNew(options, new Map([...own, ...tls.files]), tls)
  process.stdout.write(installAdvice('the folder', 'every host of a broker or name server'))
  process.stdout.write(resourceAdvice(servers, groups.length, options))
  process.stdout.write(`${groupAddressAdvice(servers, options)}${tls.advice}`)
  process.stdout.write(failoverAdvice(servers, groups, options))
  process.stdout.write(grpcAdvice(servers, groups))
  if (options.sqs) process.stdout.write(sqsAdvice(servers, hasTls))
}

function writeBothSites(
  servers: readonly string[],
  standby: readonly string[],
  options: ConfigureOptions,
): void {
  const { witness = [], nameServers = [...servers, ...standby], site, standbySite } = options
  const isInStandby = (name: string): boolean =>
    standby.some((host, at) => host === canonicalHost(name) || name === `n${servers.length + at}`)
  const own = {
    ...options,
    nameServers,
    witness: witness.filter((name) => !isInStandby(name)),
    interface: options.standbyFloatingIp && !options.floatingIp ? undefined : options.interface,
  }
  const groups = planBrokerGroups(servers, own)
  const tls = tlsOf(servers, own, join(options.dir, site as string))
  const primary = new Map([
    ...serverFiles(servers, groups, own),
    ...groupAddressFiles(servers, groups, own),
    ...tls.files,
  ])
  const other = {
    site: standbySite,
    nameServers,
    witness: witness.filter(isInStandby),
    floatingIp: options.standbyFloatingIp,
    interface: options.standbyFloatingIp && options.interface,
    loadBalancer: options.standbyLoadBalancer,
  }
  const { files, advice } = standbyBeside(primary, standby, other)
  if ([servers, standby].some((hosts) => nameServers.every((host) => hosts.includes(host)))) {
    reject('the name servers would be lost with one site: list hosts of both in --name-servers')
  }
  const all = new Map([...below(site as string, primary), ...below(standbySite as string, files)])
  writeNew(options, all, tls)
  process.stdout.write(installAdvice("each site's folder", 'its hosts'))
  process.stdout.write(resourceAdvice(servers, groups.length, own))
  process.stdout.write(`${groupAddressAdvice(servers, own)}${groupAddressAdvice(standby, other)}`)
  process.stdout.write(`${tls.advice}${failoverAdvice(servers, groups, own)}${advice}`)
}

/** Both sites share their checks, whose errors name the options of the first. */
function standbyBeside(
  primary: ReadonlyMap<string, string>,
  servers: readonly string[],
  options: SiteOptions,
): StandbySite {
  try {
    return standbySiteOf((name) => primary.get(name), servers, options)
  } catch (error) {
    if (!(error instanceof LedgerError)) throw error
    const message = error.message.replace(/--(?=floating-ip|load-balancer)/g, '--standby-')
    return reject(`site ${options.site}: ${message}`)
  }
}

function writeStandbySite(
  servers: readonly string[],
  directory: string,
  options: ConfigureOptions,
): void {
  const { files, primaryChanges, advice } = standbySiteOf(filesIn(directory), servers, options)
  const own = [servers, options.floatingIp, options.loadBalancer].flatMap((some) => some ?? [])
  const uncertified = uncertifiedHosts(filesIn(directory), own)
  writeNew(options, files)
  if (uncertified.length > 0) {
    process.stdout.write(
      'Clients that verify host names reject the new hosts, which the certificate lacks. First run, where the keys of the CA are:\n' +
        `  ringledger configure --renew --dir ${shellWord(options.dir)} --ca-dir CA_DIRECTORY ${uncertified.map(shellWord).join(' ')}\n`,
    )
  }
  process.stdout.write(installAdvice('the folder', 'every new host'))
  process.stdout.write(
    "Set these lines in each broker group's file on the existing hosts, and do a rolling restart:\n" +
      formatProperties(primaryChanges),
  )
  if (files.has('admin.env')) {
    process.stdout.write('Copy admin.env to them too: it lists the name servers of both sites.\n')
  }
  process.stdout.write(`${groupAddressAdvice(servers, options)}${advice}`)
}

function withCanonicalHosts(options: ConfigureOptions): ConfigureOptions {
  const { nameServers, floatingIp, loadBalancer, relay } = options
  const { standby, standbyFloatingIp, standbyLoadBalancer } = options
  return {
    ...options,
    ...(standby && { standby: standby.map(canonicalHost) }),
    ...(standbyFloatingIp && { standbyFloatingIp: standbyFloatingIp.map(canonicalHost) }),
    ...(standbyLoadBalancer && { standbyLoadBalancer: canonicalHost(standbyLoadBalancer) }),
    ...(nameServers && { nameServers: nameServers.map(canonicalHost) }),
    ...(floatingIp && { floatingIp: floatingIp.map(canonicalHost) }),
    ...(relay && { relay: relay.map(canonicalHost) }),
    ...(loadBalancer && { loadBalancer: canonicalHost(loadBalancer) }),
  }
}

/** The text of each file by its name. */
export function serverFiles(
  servers: readonly string[],
  groups: readonly BrokerGroupPlan[],
  options: ConfigureOptions,
): Map<string, string> {
  const { cluster, nameServers: hosts = servers, open = false, tls } = options
  const nameServers = nameServersOf(servers, options)
  const admin = { name: 'admin', secret: newSecret() }
  const users = open ? [['allowAnonymous', 'true'] as const] : userSettings(admin)
  const metricsToken = newSecret()
  const isOnly = groups.length === 1
  const witnessIds = witnessIdsOf(servers, options)
  const files = new Map<string, string>()
  for (const group of groups) {
    const settings = formatProperties([
      ['brokerClusterName', cluster],
      ['brokerName', group.name],
      ...(options.site === undefined ? [] : [['siteName', options.site] as const]),
      ['namesrvAddr', nameServers],
      ['dLegerPeers', peersOf(servers, group)],
      ...(witnessIds.length > 0 ? [['dLegerWitnesses', witnessIds.join(';')] as const] : []),
      ['foundingWaitMs', '-1'],
      ['cleanFileForciblyEnable', 'false'],
      ['storePathRootDir', storePathOf(group, groups, options)],
      ...threadSettings(servers, groups.length, options),
      ...portSettings(group, isOnly),
      ...users,
      ...(open ? [] : brokerAccessSettings(metricsToken, options)),
      ...(tls ? REPLICA_TLS : []),
    ])
    const head = headOf(options)
    const balancers = options.relay
      ? relaySettings(options.relay)
      : loadBalancerSettings(options.loadBalancer, proxiesOf(options.standbyLoadBalancer))
    const text = `${head}${settings}${balancers}`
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
    ['kvConfigPath', kvConfigPathOf(options)],
    ...users,
    ...(tls ? SERVER_TLS : []),
  ])
  const variables = [`PATH="$PATH:${PACKAGE_DIRECTORY}/bin"`, `NAMESRV_ADDR='${nameServers}'`]
  if (!open) {
    variables.push(`ROCKETMQ_ACCESS_KEY=${admin.name}`, `ROCKETMQ_SECRET_KEY=${admin.secret}`)
  }
  if (tls) variables.push(`JAVA_OPT='${JAVA_TLS_OPTIONS}'`)
  files
    .set('namesrv.conf', `# Identical on all hosts.\n${nameServer}`)
    .set('admin.env', `# For the shell of an administrator.\nexport ${variables.join(' ')}\n`)
  return new Map([...files, ...(open ? [] : scrapeFiles(servers, groups, metricsToken))])
}

function brokerAccessSettings(metricsToken: string, options: ConfigureOptions): [string, string][] {
  const settings: [string, string][] = [
    ['authorizationEnabled', 'true'],
    ['metricsToken', metricsToken],
  ]
  // The lines for a load balancer in front of the replicas have the address already.
  const isProbed = options.loadBalancer !== undefined && options.relay === undefined
  return isProbed ? settings : [...settings, ['metricsPromExporterHost', '0.0.0.0']]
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
