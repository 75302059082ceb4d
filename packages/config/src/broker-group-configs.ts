/**
 * Loads the configurations of all broker groups of one process, one file each. RocketMQ's
 * BrokerContainer lists them in its own file, as `brokerConfigPaths=a.conf:b.conf`. Invariant:
 * nothing starts if two broker groups use the same name, port or directory.
 */

import { resolve } from 'node:path'
import { type ConfigRemarks, LedgerError } from '@ringledger/base'
import { dataReplicas } from '@ringledger/settings'
import { type BrokerConfig, readBrokerConfig } from './broker-config.ts'
import { type BrokerGroupResources, describeConflicts } from './broker-group-conflicts.ts'
import { type ConfigEnvironment, systemEnvironment } from './environment.ts'
import {
  type ConfigSource,
  formatRemarks,
  readConfigSource,
  reject,
  writtenEntry,
} from './source.ts'

export const CONFIG_PATHS_KEY = 'brokerConfigPaths'
/** The only setting that broker groups inherit from a container's file. */
const NAME_SERVERS_KEY = 'namesrvAddr'

/**
 * Without any file there is one broker group, with defaults.
 * @throws LedgerError BAD_CONFIG
 */
export function loadBrokerGroupConfigs(
  files: readonly string[],
  overrides: Readonly<Record<string, string>> = {},
  environment: ConfigEnvironment = systemEnvironment(),
): BrokerConfig[] {
  const found = readAll(files, overrides, environment)
  const brokerGroups = found.length
  if (brokerGroups === 1) return found
  // Only now is it known how many share the defaults that depend on the host.
  return readAll(files, overrides, { ...environment, brokerGroups }).map(withPreferredLeader)
}

function readAll(
  files: readonly string[],
  overrides: Readonly<Record<string, string>>,
  environment: ConfigEnvironment,
): BrokerConfig[] {
  const { [CONFIG_PATHS_KEY]: listed, ...settings } = overrides
  const given = files.length === 0 && listed === undefined ? [undefined] : files
  const configs = given.flatMap((file) => {
    const source = readConfigSource(file, settings)
    const list = writtenEntry(source, CONFIG_PATHS_KEY)
    if (list === undefined) return [readBrokerConfig(source, environment)]
    return inContainer(source, list.value, settings, environment)
  })
  for (const file of pathsIn(listed ?? '')) {
    configs.push(readBrokerConfig(readConfigSource(file, settings), environment))
  }
  rejectConflicts(configs)
  return configs
}

/**
 * Derives a preferred leader from the end of the name of a broker group that shares its process:
 * broker-a, broker-b and broker-c, or 0, 1 and 2, get leaders on different hosts. All replicas of a
 * broker group reach the same result, whatever else their processes run; otherwise they would
 * transfer leadership in circles. Tools see the setting as it is in the file, so that replicas do
 * not seem to differ while only some of them share their process.
 */
export function withPreferredLeader(config: BrokerConfig): BrokerConfig {
  const { preferredLeaderIds, brokerName } = config.settings
  const peers = dataReplicas(config.settings.peers)
  if (peers.length <= 1 || preferredLeaderIds.length > 0) return config
  const [, number] = /(?:^|\D)(\d+)$/.exec(brokerName) ?? []
  const place = number === undefined ? brokerName.charCodeAt(brokerName.length - 1) : Number(number)
  const preferredLeaderId = peers[place % peers.length]!.id
  return {
    ...config,
    settings: { ...config.settings, preferredLeaderIds: [preferredLeaderId] },
    effective: new Map([...config.effective, ['preferredLeaderId', preferredLeaderId]]),
  }
}

/** @throws LedgerError BAD_CONFIG that names each conflict, also with running broker groups */
export function rejectConflicts(
  configs: readonly BrokerConfig[],
  running: readonly BrokerConfig[] = [],
): void {
  const conflicts = describeConflicts(configs.map(resourcesOf), running.map(resourcesOf))
  if (conflicts.length > 0) throw new LedgerError('BAD_CONFIG', conflicts.join('\n'))
}

function resourcesOf({ settings }: BrokerConfig): BrokerGroupResources {
  return { settings, file: settings.configFile ?? 'the command line' }
}

function pathsIn(list: string): string[] {
  return list
    .split(':')
    .map((path) => path.trim())
    .filter((path) => path !== '')
}

function inContainer(
  container: ConfigSource,
  list: string,
  settings: Readonly<Record<string, string>>,
  environment: ConfigEnvironment,
): BrokerConfig[] {
  const paths = pathsIn(list)
  const remarks: ConfigRemarks = { problems: [...container.problems], warnings: [] }
  if (paths.length === 0) {
    const message = `${CONFIG_PATHS_KEY} lists no file; write a.conf:b.conf`
    remarks.problems.push({ line: writtenEntry(container, CONFIG_PATHS_KEY)?.line ?? 0, message })
  }
  if (remarks.problems.length > 0) reject(container, remarks.problems)
  for (const { key, line } of container.entries) {
    if (key === CONFIG_PATHS_KEY || key === NAME_SERVERS_KEY || line === 0) continue
    const message = `${key} has no effect here: set it in the files of the broker groups`
    remarks.warnings.push({ line, message })
  }
  const nameServers = writtenEntry(container, NAME_SERVERS_KEY)?.value
  const variables = { ...environment.variables, ...(nameServers && { NAMESRV_ADDR: nameServers }) }
  const configs = paths.map((path) =>
    readBrokerConfig(readConfigSource(resolve(path), settings), { ...environment, variables }),
  )
  const warnings = formatRemarks(container, remarks.warnings)
  return configs.map((config, at) =>
    at === 0 ? { ...config, warnings: [...warnings, ...config.warnings] } : config,
  )
}
