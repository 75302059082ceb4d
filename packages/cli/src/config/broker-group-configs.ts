/**
 * The configurations of all groups that one process runs: a file for each. RocketMQ's container
 * lists them in a file of its own, as `brokerConfigPaths=a.conf:b.conf`. Owns the rule that nothing
 * starts if two groups want the same name, port or directory.
 */
import { resolve } from 'node:path'
import { type ConfigRemarks, LedgerError } from '@ringledger/base'
import { type BrokerConfig, readBrokerConfig } from './broker-config.ts'
import { type BrokerGroupResources, sayClashes } from './broker-group-conflicts.ts'
import { type ConfigEnvironment, systemEnvironment } from './environment.ts'
import { type ConfigSource, readConfigSource, reject, sayRemarks, writtenEntry } from './source.ts'

export const CONFIG_PATHS_KEY = 'brokerConfigPaths'
/** What a container's file may say for its groups. */
const NAME_SERVERS_KEY = 'namesrvAddr'

/** Without any file there is one group, with defaults. @throws LedgerError BAD_CONFIG */
export function loadBrokerGroupConfigs(
  files: readonly string[],
  overrides: Readonly<Record<string, string>> = {},
  environment: ConfigEnvironment = systemEnvironment(),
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
  rejectClashes(configs)
  return configs.length === 1 ? configs : configs.map(withPreferredLeader)
}

/**
 * Lets a group that shares its process with others prefer the member at the place with which its
 * name ends: broker-a, broker-b and broker-c, or groups 0, 1 and 2, have leaders on different
 * machines. All members of a group come to the same result, whatever else their processes run:
 * otherwise they would hand leadership round. Tools see the setting as it is in the file, so that
 * members do not seem to differ while only some of them share their process.
 */
export function withPreferredLeader(config: BrokerConfig): BrokerConfig {
  const { peers, preferredLeaderIds, brokerName } = config.settings
  if (peers.length === 1 || preferredLeaderIds.length > 0) return config
  const [number] = /\d+$/.exec(brokerName) ?? []
  const place = number === undefined ? brokerName.charCodeAt(brokerName.length - 1) : Number(number)
  const preferredLeaderId = peers[place % peers.length]!.id
  return {
    ...config,
    settings: { ...config.settings, preferredLeaderIds: [preferredLeaderId] },
    effective: new Map([...config.effective, ['preferredLeaderId', preferredLeaderId]]),
  }
}

/** @throws LedgerError BAD_CONFIG that names each clash, also with groups that run already */
export function rejectClashes(
  configs: readonly BrokerConfig[],
  running: readonly BrokerConfig[] = [],
): void {
  const clashes = sayClashes(configs.map(placeOf), running.map(placeOf))
  if (clashes.length > 0) throw new LedgerError('BAD_CONFIG', clashes.join('\n'))
}

function placeOf({ settings }: BrokerConfig): BrokerGroupResources {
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
    const message = `${CONFIG_PATHS_KEY} names no file; write a.conf:b.conf`
    remarks.problems.push({ line: writtenEntry(container, CONFIG_PATHS_KEY)?.line ?? 0, message })
  }
  if (remarks.problems.length > 0) reject(container, remarks.problems)
  for (const { key, line } of container.entries) {
    if (key === CONFIG_PATHS_KEY || key === NAME_SERVERS_KEY || line === 0) continue
    const message = `${key} has no effect here: write it into the files of the groups`
    remarks.warnings.push({ line, message })
  }
  const nameServers = writtenEntry(container, NAME_SERVERS_KEY)?.value
  const variables = { ...environment.variables, ...(nameServers && { NAMESRV_ADDR: nameServers }) }
  const configs = paths.map((path) =>
    readBrokerConfig(readConfigSource(resolve(path), settings), { ...environment, variables }),
  )
  const warnings = sayRemarks(container, remarks.warnings)
  return configs.map((config, at) =>
    at === 0 ? { ...config, warnings: [...warnings, ...config.warnings] } : config,
  )
}
