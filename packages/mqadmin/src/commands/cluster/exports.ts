/** exportMetadata and exportConfigs: write topics, consumer groups and settings to JSON files. */
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { makeDirectory, makePrivateOnWindows, PRIVATE_FILE } from '@ringledger/base'
import {
  asJsonObject,
  isDlqTopic,
  isRetryTopic,
  isSystemGroup,
  isSystemTopic,
  parseJsonBody,
  RequestCode,
  stringifyJson,
  topicsOfNames,
} from '@ringledger/protocol'
import type { Admin } from '../../client/admin.ts'
import { type AdminCommand, ON_BROKERS, type OptionSpec } from '../../client/command.ts'
import { AdminError } from '../../client/errors.ts'
import type { View } from '../../client/view.ts'
import { clusterBrokers, leaderOf, leadersOf } from '../../queries/queries.ts'
import { brokerConfig } from '../../queries/server-settings.ts'

const DEFAULT_DIRECTORY = '/tmp/rocketmq/export'
const DIRECTORY: OptionSpec = {
  flags: '-f, --filePath <directory>',
  description: `output directory (default: ${DEFAULT_DIRECTORY})`,
}

type Table = Record<string, Record<string, unknown>>

interface MetadataOptions {
  readonly filePath?: string
  readonly brokerAddr?: string
  readonly clusterName?: string
  readonly topic?: boolean
  readonly subscriptionGroup?: boolean
  readonly specialTopic?: boolean
}

export const exportMetadata: AdminCommand<MetadataOptions> = {
  name: 'exportMetadata',
  summary: 'Write the topics and consumer groups of a broker or cluster to a JSON file.',
  options: [
    ...ON_BROKERS,
    DIRECTORY,
    { flags: '-t, --topic', description: 'only topics' },
    { flags: '-g, --subscriptionGroup', description: 'only consumer groups' },
    { flags: '-s, --specialTopic', description: 'also retry and dead-letter topics' },
  ],
  example: 'exportMetadata -c RaftCluster -f backup',
  async run(admin, options) {
    const brokers = await leadersOf(admin, options)
    const wantsTopics = options.subscriptionGroup !== true || options.topic === true
    const wantsGroups = options.topic !== true || options.subscriptionGroup === true
    const result: Record<string, unknown> = {}
    if (wantsTopics) result.topicConfigTable = await topicsAt(admin, brokers, options)
    if (wantsGroups) result.subscriptionGroupTable = await groupsAt(admin, brokers)
    result.exportTime = Date.now()
    const name = !wantsGroups ? 'topic' : !wantsTopics ? 'subscriptionGroup' : 'metadata'
    return written(options.filePath, `${name}.json`, result)
  },
}

/** For a topic on several brokers, the queue counts are summed. */
async function topicsAt(
  admin: Admin,
  brokers: readonly string[],
  { specialTopic }: MetadataOptions,
): Promise<Table> {
  const ofNames = new Set(
    (await clusterBrokers(admin)).flatMap(({ cluster, name }) => topicsOfNames(cluster, name)),
  )
  const isWanted = (topic: string): boolean => {
    if (isRetryTopic(topic) || isDlqTopic(topic)) return specialTopic === true
    return !isSystemTopic(topic) && !ofNames.has(topic)
  }
  const code = RequestCode.GET_ALL_TOPIC_CONFIG
  return merged(admin, brokers, { code, table: 'topicConfigTable', isWanted }, [
    'readQueueNums',
    'writeQueueNums',
  ])
}

function groupsAt(admin: Admin, brokers: readonly string[]): Promise<Table> {
  const code = RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG
  const isWanted = (group: string): boolean => !isSystemGroup(group)
  return merged(admin, brokers, { code, table: 'subscriptionGroupTable', isWanted }, [])
}

interface Wanted {
  readonly code: number
  readonly table: string
  isWanted(name: string): boolean
}

async function merged(
  admin: Admin,
  brokers: readonly string[],
  { code, table, isWanted }: Wanted,
  sums: readonly string[],
): Promise<Table> {
  const found: Table = {}
  for (const address of brokers) {
    const response = await admin.invokeBroker(address, { code })
    const all = asJsonObject(parseJsonBody(response.body), 'the response')[table]
    for (const [name, value] of Object.entries(asJsonObject(all ?? {}, table))) {
      if (!isWanted(name)) continue
      const config = { ...asJsonObject(value, name) }
      const before = found[name]
      for (const sum of sums) {
        if (before !== undefined) config[sum] = Number(config[sum]) + Number(before[sum])
      }
      found[name] = config
    }
  }
  return found
}

export const exportConfigs: AdminCommand<{ clusterName: string; filePath?: string }> = {
  name: 'exportConfigs',
  summary: 'Write the settings of the brokers of a cluster to a JSON file.',
  options: [
    { flags: '-c, --clusterName <cluster>', description: 'this cluster', required: true },
    DIRECTORY,
  ],
  example: 'exportConfigs -c RaftCluster -f backup',
  async run(admin, { clusterName, filePath }) {
    const brokers = await clusterBrokers(admin, clusterName)
    const nameServers = await admin.invokeEachNameServer({ code: RequestCode.GET_NAMESRV_CONFIG })
    const brokerConfigs: Record<string, object> = {}
    for (const broker of brokers) {
      brokerConfigs[broker.name] = await brokerConfig(admin, leaderOf(broker))
    }
    const members = brokers.reduce((sum, { addresses }) => sum + addresses.size, 0)
    const clusterScale = {
      namesrvSize: nameServers.length,
      masterBrokerSize: brokers.length,
      slaveBrokerSize: members - brokers.length,
    }
    return written(filePath, 'configs.json', { brokerConfigs, clusterScale })
  },
}

function written(directory: string = DEFAULT_DIRECTORY, name: string, result: object): View {
  const path = resolve(join(directory, name))
  try {
    makePrivateOnWindows(directory)
    makeDirectory(resolve(directory))
    writeFileSync(path, `${stringifyJson(result)}\n`, { mode: PRIVATE_FILE })
  } catch (error) {
    throw new AdminError(`cannot write ${path}: ${(error as Error).message}`)
  }
  return { json: { path, ...result }, sections: [{ kind: 'text', text: `wrote ${path}` }] }
}
