/** The configuration of the development broker: small, quick to start, and with all features on. */
import { join } from 'node:path'
import { formatHostPort, isLoopbackHost, LedgerError } from '@ringledger/base'
import { type BrokerConfig, loadBrokerConfig } from '@ringledger/config'
import { firstAddress, systemEnvironment } from '@ringledger/config/environment'
import { hasAuthentication } from '@ringledger/settings'
import type { DevOptions } from './options.ts'

const MIB = 1024 * 1024
/** Caches and heaps are sized as if the host had this much memory. */
const MEMORY_BYTES = 256 * MIB

const DEFAULTS: Readonly<Record<string, string>> = {
  brokerName: 'broker-a',
  enablePropertyFilter: 'true',
  enableLmq: 'true',
  enableMultiDispatch: 'true',
  grpcKeepClientEndpoints: 'true',
  threads: 'folded',
  metricsExporterType: 'DISABLE',
  logLevel: 'warn',
  // It connects only to its own process.
  'tls.client.authServer': 'false',
  // There are no other replicas that could connect first.
  foundingWaitMs: '0',
  // Users need no brokers' credentials, because `development` closes the replication port.
  allowReplicasWithoutSecret: 'true',
  // A segment is filled with zeros at the start.
  mappedFileSizeCommitLog: String(16 * MIB),
  logArenaSizeBytes: String(16 * MIB),
  maxHashSlotNum: '50000',
  maxIndexNum: '200000',
}

/** Settings that the options decide, with what to use instead. */
const RESERVED: Readonly<Record<string, string>> = {
  storePathRootDir: '--dir',
  namesrvAddr: '--port',
  listenPort: '--broker-port',
  bindAddress: '--host',
  brokerIP1: '--advertise',
  groupAddress: '--advertise',
  groupListenPort: '--advertise',
  dLegerPeers: 'mqbroker',
  joinsGroup: 'mqbroker',
  migrationPort: 'mqbroker',
}

export interface DevPorts {
  readonly nameServer: number
  readonly broker: number
  readonly peer: number
}

/** The address at which this host reaches a port that listens on `--host`. */
export function localAddress({ host }: DevOptions, port: number): string {
  return formatHostPort({ host: isWildcard(host) ? '127.0.0.1' : host, port })
}

/** @throws LedgerError BAD_CONFIG */
export function devConfig(options: DevOptions, directory: string, ports: DevPorts): BrokerConfig {
  for (const [key, instead] of Object.entries(RESERVED)) {
    if (key in options.settings) {
      throw new LedgerError('BAD_CONFIG', `${key} cannot be set here; use ${instead}`)
    }
  }
  const keys = {
    ...DEFAULTS,
    // Unlike a `bindAddress` in one of Apache's files, `--host` is always somebody's choice.
    allowAnonymous: String(!isLoopbackHost(options.host)),
    ...options.settings,
    ...clientPortKeys(options, ports.broker),
    storePathRootDir: join(directory, 'store'),
    bindAddress: options.host,
    namesrvAddr: localAddress(options, ports.nameServer),
    dLegerPeers: `n0-${localAddress(options, ports.peer)}`,
  }
  // A developer's variables, such as JAVA_OPT, are meant for other clusters.
  const environment = { ...systemEnvironment(), variables: {}, memoryBytes: MEMORY_BYTES }
  const loaded = loadBrokerConfig(undefined, keys, environment)
  // Requests for routes are anonymous, so they must not change a broker that has users.
  const development = { createsOnDemand: options.onDemand && !hasAuthentication(loaded.settings) }
  const config = { ...loaded, settings: { ...loaded.settings, development } }
  return 'diskSpaceWarningLevelRatio' in keys ? config : withoutDiskRatio(config)
}

/**
 * Behind a port mapping, the replica's own port is the advertised one, so that routes also work for
 * the console inside the container. The mapped port is served as that of a group address.
 */
function clientPortKeys({ host, advertise }: DevOptions, port: number): Record<string, string> {
  const own = advertise ?? { host: isWildcard(host) ? firstAddress() : host, port }
  const keys = { brokerIP1: own.host, listenPort: String(own.port) }
  if (own.port === port) return keys
  return { ...keys, groupAddress: formatHostPort(own), groupListenPort: String(port) }
}

/**
 * The disk of a laptop is often fuller than the 90% that a configuration file can allow.
 * `minimumFreeDiskBytes` still applies.
 */
function withoutDiskRatio(config: BrokerConfig): BrokerConfig {
  const effective = new Map(config.effective).set('diskSpaceWarningLevelRatio', '100')
  const configuration = Object.fromEntries(effective)
  const settings = { ...config.settings, diskSpaceWarningLevelRatio: 100, configuration }
  return { ...config, effective, settings }
}

function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || host === '::'
}
