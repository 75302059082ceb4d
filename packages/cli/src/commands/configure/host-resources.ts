/** The settings with which `ringledger configure` uses the cores and disks of large hosts. */
import { posix } from 'node:path'
import { networkThreadsFor, threadLayoutFor } from '@ringledger/config'
import { type BrokerGroupPlan, reject } from './broker-group-plan.ts'
import { type SiteOptions, witnessIdsOf } from './site-settings.ts'

/** The directory that the systemd units create, and may write to. */
export const DATA_DIRECTORY = '/var/lib/ringledger'

export interface ResourceOptions extends SiteOptions {
  /** Of each host with a data replica. */
  readonly cores?: number
  /** Broker groups use these in turn. */
  readonly dataDir?: readonly string[]
}

export function storePathOf(
  group: BrokerGroupPlan,
  groups: readonly BrokerGroupPlan[],
  { dataDir = [DATA_DIRECTORY] }: ResourceOptions,
): string {
  const invalid = dataDir.find((path) => !posix.isAbsolute(path))
  if (invalid !== undefined) reject(`--data-dir "${invalid}" is not an absolute path`)
  if (dataDir.length > groups.length) {
    reject(
      `--data-dir has ${dataDir.length} directories, but each broker group uses only one: list at most ${groups.length}, or raise --groups`,
    )
  }
  const directory = dataDir[groups.indexOf(group) % dataDir.length] as string
  return posix.join(directory, groups.length === 1 ? 'store' : `store-${group.name}`)
}

/** The name server shares the first directory. */
export function kvConfigPathOf({
  dataDir: [first = DATA_DIRECTORY] = [],
}: ResourceOptions): string {
  return posix.join(first, 'namesrv/kvConfig.json')
}

/** Empty without `--cores`: each broker then chooses from the cores that it finds. */
export function threadSettings(
  servers: readonly string[],
  brokerGroups: number,
  options: ResourceOptions,
): [string, string][] {
  const { cores } = options
  if (cores === undefined) return []
  if (threadLayoutFor(cores) === 'folded') return [['threads', 'folded']]
  const hosts = servers.length - witnessIdsOf(servers, options).length
  const networkThreads = networkThreadsFor({ cores, brokerGroups, hosts })
  return [
    ['threads', 'separate'],
    ['sendMessageThreadPoolNums', String(networkThreads)],
  ]
}

/** What `--cores` chose, and what `--data-dir` needs. */
export function resourceAdvice(
  servers: readonly string[],
  brokerGroups: number,
  options: ResourceOptions,
): string {
  const { cores, dataDir = [] } = options
  const lines: string[] = []
  if (cores !== undefined) {
    const groups = brokerGroups === 1 ? '1 broker group' : `${brokerGroups} broker groups`
    const threads = threadSettings(servers, brokerGroups, options).map((pair) => pair.join('='))
    lines.push(`For --cores ${cores}: ${groups} with ${threads.join(' and ')}.`)
  }
  const outside = dataDir.filter((path) => !`${path}/`.startsWith(`${DATA_DIRECTORY}/`))
  if (outside.length > 0) {
    lines.push(
      `Mount ${outside.join(', ')} on every host before you install. That step lets the systemd units write there.`,
    )
  }
  return lines.map((line) => `${line}\n`).join('')
}
