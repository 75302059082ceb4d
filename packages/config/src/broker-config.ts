/**
 * Parses a broker.conf into a broker's settings, or reports all of its problems at once. Invariant:
 * nothing in the file is ignored silently.
 */

import { join } from 'node:path'
import {
  type ConfigOrigin,
  type ConfigRemarks,
  canonicalHost,
  checkAddressList,
  formatHostPort,
  formatSettings,
  meantValue,
  parseHostPort,
  pushAll,
  readSettings,
  splitList,
} from '@ringledger/base'
import { metricsAccessOf } from '@ringledger/network'
import type { NodeSettings } from '@ringledger/settings'
import {
  accessOf,
  type BrokerKeys,
  brokerSchema,
  dataReplicas,
  defaultMetricsHost,
  findConflicts,
  metricsOf,
  parsePeers,
  withWitnesses,
} from '@ringledger/settings'
import { aclPathsOf } from './access/acl-paths.ts'
import { confineBroker, loopbackNote, requiresUsers, staysOnLoopback } from './access/anonymous.ts'
import { openReplicationProblem } from './access/open-replication.ts'
import { type ConfigEnvironment, systemEnvironment } from './environment.ts'
import { BROKER_KEYS } from './known-keys.ts'
import { checkStorePaths, keepFileSizes, withNewSpelling } from './old-keys.ts'
import { asOwnReplica } from './own-replica.ts'
import { resolveStorePath } from './paths.ts'
import {
  type ConfigSource,
  formatRemarks,
  originOf,
  readConfigSource,
  reject,
  writtenEntry,
} from './source.ts'
import { networkThreadsFor, threadLayoutFor } from './thread-defaults.ts'
import { isTlsKey, readTlsSettings, warnOfMissingCa, writtenTls } from './tls/tls-config.ts'
import { checkJavaOptions, withoutUnsupportedFeatures } from './unsupported-features.ts'

export interface BrokerConfig {
  readonly settings: NodeSettings
  /** One line each, with file and line number. */
  readonly warnings: readonly string[]
  /** Every key with the value it has, sorted by key. */
  readonly effective: ReadonlyMap<string, string>
  /** For the log, when the broker listens. */
  readonly note?: string | undefined
}

const OUR_KEYS: ReadonlySet<string> = new Set(Object.keys(brokerSchema))
/** The default replication port of a single-replica broker group. */
const SINGLE_NODE_PORT = 40911
const MIB = 1024 * 1024

/**
 * Reads the file at `path`, or uses the defaults without one. `overrides`, from the command line,
 * take precedence.
 * @throws LedgerError BAD_CONFIG naming every problem with file and line.
 */
export function loadBrokerConfig(
  path: string | undefined,
  overrides: Readonly<Record<string, string>> = {},
  environment: ConfigEnvironment = systemEnvironment(),
): BrokerConfig {
  return readBrokerConfig(readConfigSource(path, overrides), environment)
}

/** Like loadBrokerConfig, for a file that has been read already. */
export function readBrokerConfig(
  source: ConfigSource,
  environment: ConfigEnvironment,
): BrokerConfig {
  const remarks: ConfigRemarks = {
    problems: [...source.problems],
    warnings: [...(source.warnings ?? [])],
  }
  checkJavaOptions(environment.variables, remarks)
  const entries = withoutUnsupportedFeatures(withNewSpelling(source, remarks), remarks, OUR_KEYS)
  const tls = readTlsSettings(entries, environment.variables, remarks)
  warnOfMissingCa(tls.client, remarks)
  const others = entries.filter(({ key }) => !isTlsKey(key))
  const read = readSettings(brokerSchema, others, BROKER_KEYS)
  pushAll(remarks.problems, read.problems)
  pushAll(remarks.warnings, read.warnings)
  if (remarks.problems.length > 0) reject(source, remarks.problems)
  const values = asOwnReplica(read.values, environment)
  const given = {
    ...values,
    namesrvAddr: values.namesrvAddr || nameServersOf(environment, remarks),
  }
  const confined = staysOnLoopback(given) ? confineBroker(given, source, environment, remarks) : {}
  const keys = fillIn({ ...given, ...confined }, environment)
  placeStore(keys, source, environment, remarks)
  keepFileSizes(keys, source, remarks)
  const isTypeNamed =
    keys.metricsExporterType === 'PROM' && writtenEntry(source, 'metricsExporterType') !== undefined
  keys.metricsPromExporterHost ||= defaultMetricsHost(keys.bindAddress, isTypeNamed)
  const effective = formatSettings(brokerSchema, keys)
  const isPortNamed = writtenEntry(source, 'metricsPromExporterPort') !== undefined
  const scraped = { host: keys.metricsPromExporterHost, hasUsers: requiresUsers(keys) }
  const settings = {
    ...toSettings(keys, effective, environment),
    ...metricsOf(
      keys,
      isPortNamed,
      metricsAccessOf(scraped, environment.variables, keys.metricsToken),
    ),
    ...originOf(source),
    ...aclPathsOf(keys, environment, read.lines.get('aclEnable') ?? 0, remarks),
    tls,
  }
  findConflicts(values, settings, (key) => read.lines.get(key) ?? 0, remarks)
  const message = environment.startsNoServer ? undefined : openReplicationProblem(settings)
  if (message !== undefined) remarks.problems.push({ line: 0, message })
  if (remarks.problems.length > 0) reject(source, remarks.problems)
  const shown = new Map([...effective, ...writtenTls(entries)])
  const warnings = formatRemarks(source, remarks.warnings)
  return { settings, warnings, effective: shown, note: loopbackNote(given, source) }
}

/** Defaults that depend on the machine or on other keys. */
function fillIn(values: BrokerKeys, environment: ConfigEnvironment): BrokerKeys {
  const keys = { ...values }
  keys.brokerName ||= environment.hostName.replace(/[^a-zA-Z0-9_.-]/g, '_') || 'DEFAULT_BROKER'
  keys.brokerIP1 = canonicalHost(keys.brokerIP1 || environment.address)
  const group = parseHostPort(keys.groupAddress)
  if (typeof group !== 'string') {
    keys.groupAddress = formatHostPort({ ...group, host: canonicalHost(group.host) })
  }
  keys.rocketmqHome ||= environment.variables.ROCKETMQ_HOME ?? ''
  keys.dLegerGroup ||= keys.brokerName
  keys.dLegerPeers ||= `n0-127.0.0.1:${SINGLE_NODE_PORT}`
  keys.dLegerSelfId ||= 'n0'
  if (keys.threads === 'auto') keys.threads = threadLayoutFor(environment.cores)
  // With cores to spare, the I/O thread limits nothing, and free memory should hold the log.
  if (keys.directLogWrites === 'auto') keys.directLogWrites = keys.threads === 'folded'
  const hosts = dataReplicas(withWitnesses(peersOf(keys.dLegerPeers), keys.dLegerWitnesses)).length
  keys.sendMessageThreadPoolNums = networkThreadsFor(
    { ...environment, hosts },
    keys.sendMessageThreadPoolNums,
  )
  keys.readCacheSizeBytes = readCacheSizeBytes(keys, environment)
  keys.clientMemorySizeBytes = clientMemorySizeBytes(keys, environment)
  // RocketMQ rounds up to whole units of 20 bytes, too.
  keys.mappedFileSizeConsumeQueue = Math.ceil(keys.mappedFileSizeConsumeQueue / 20) * 20
  return keys
}

/** Fills in where everything is stored. The other directories are below the root by default. */
function placeStore(
  keys: BrokerKeys,
  source: ConfigSource,
  environment: ConfigEnvironment,
  remarks: ConfigRemarks,
): void {
  const variables = { ...environment, rocketmqHome: keys.rocketmqHome }
  const place = (key: 'storePathRootDir' | 'storePathCommitLog' | 'storePathDLedgerCommitLog') => {
    resolveStorePath(keys, key, writtenEntry(source, key), variables, remarks)
  }
  const written = writtenEntry(source, 'storePathRootDir')
  if (written?.value === '') {
    const message =
      'storePathRootDir is empty; specify the store directory ("." is the working directory ' +
      'of mqbroker)'
    remarks.problems.push({ line: written.line, message })
  }
  place('storePathRootDir')
  const root = keys.storePathRootDir
  if (keys.storePathCommitLog === '') keys.storePathCommitLog = join(root, 'commitlog')
  else place('storePathCommitLog')
  if (keys.storePathDLedgerCommitLog === '') {
    const kind = splitList(keys.dLegerWitnesses).includes(keys.dLegerSelfId) ? 'witness' : 'dledger'
    keys.storePathDLedgerCommitLog = join(root, `${kind}-${keys.dLegerSelfId}`, 'data')
  } else {
    place('storePathDLedgerCommitLog')
  }
  checkStorePaths(source, root, variables, remarks)
}

/** Reads NAMESRV_ADDR, in which the quotes of a container's configuration often remain. */
function nameServersOf({ variables }: ConfigEnvironment, remarks: ConfigRemarks): string {
  const { text } = meantValue(variables.NAMESRV_ADDR ?? '')
  const reason = checkAddressList(text)
  if (reason !== undefined) {
    remarks.problems.push({ line: 0, message: `NAMESRV_ADDR=${text} (environment): ${reason}` })
  }
  return text
}

/** RocketMQ's brokers read their zone from the same variables, not from the file. */
function zoneOf(variables: ConfigEnvironment['variables']): { zoneName?: string } {
  const options = `${variables.JAVA_OPT ?? ''} ${variables.JAVA_OPT_EXT ?? ''}`
  const fromOptions = /-Drocketmq\.zone=(\S+)/.exec(options)?.[1]
  const zoneName = (fromOptions ?? variables.ROCKETMQ_ZONE ?? '').trim()
  return zoneName === '' ? {} : { zoneName }
}

function readCacheSizeBytes(keys: BrokerKeys, environment: ConfigEnvironment): number {
  return Math.max(16 * MIB, keys.readCacheSizeBytes || eighthOfMemory(environment, 4_096))
}

/** With less than the minimum, a frame of 16 MiB could wait for as long as smaller ones arrive. */
function clientMemorySizeBytes(keys: BrokerKeys, environment: ConfigEnvironment): number {
  return Math.max(96 * MIB, keys.clientMemorySizeBytes || eighthOfMemory(environment, 1_024))
}

/** In bytes, for one broker group. */
function eighthOfMemory(
  { memoryBytes, brokerGroups = 1 }: ConfigEnvironment,
  maxMib: number,
): number {
  return Math.min(Math.floor(memoryBytes / 8 / brokerGroups / MIB), maxMib) * MIB
}

function toSettings(
  keys: BrokerKeys,
  effective: ReadonlyMap<string, string>,
  { variables }: ConfigEnvironment,
): Omit<NodeSettings, keyof ConfigOrigin> {
  return {
    ...keys,
    threads: keys.threads === 'separate' ? 'separate' : 'folded',
    directLogWrites: keys.directLogWrites === true,
    networkThreads: keys.sendMessageThreadPoolNums,
    nameServers: splitList(keys.namesrvAddr),
    peers: withWitnesses(peersOf(keys.dLegerPeers), keys.dLegerWitnesses),
    preferredLeaderIds: splitList(keys.preferredLeaderId),
    oldCommitLogWithoutIds: splitList(keys.oldCommitLogWithout),
    ...zoneOf(variables),
    ...accessOf(keys),
    configuration: Object.fromEntries(effective),
  }
}

function peersOf(text: string): NodeSettings['peers'] {
  const peers = parsePeers(text)
  if (typeof peers === 'string')
    throw new TypeError(`dLegerPeers is invalid after validation: ${peers}`)
  return peers
}
