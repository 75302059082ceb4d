/**
 * Gives each simulated replica a real broker.conf, which the shipped loader validates at every
 * start, and in which `updateBrokerConfig` keeps its changes.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseProperties } from '@ringledger/base'
import { loadBrokerConfig } from '../../../packages/config/src/broker-config.ts'
import type { SimNode } from '../broker/node.ts'
import { showSettings } from '../broker/shown-settings.ts'
import type { SimWitness } from '../broker/witness.ts'

export type Replica = SimNode | SimWitness
export type Settings = Readonly<Record<string, string | number | boolean>>

/** The other settings are those of the simulation, some of which are below their valid range. */
const WRITTEN_KEYS = [
  ...['brokerClusterName', 'brokerName', 'brokerIP1', 'namesrvAddr', 'enableDLegerCommitLog'],
  ...['dLegerGroup', 'dLegerSelfId', 'dLegerPeers', 'dLegerWitnesses', 'joinsGroup'],
]

export function attachConfigFile(replica: Replica, directory: string): void {
  const { settings, host } = replica
  const configFile = join(directory, `${host.address}.conf`)
  const start = replica.start.bind(replica)
  showSettings(settings)
  Object.assign(settings, { configFile })
  const lines = WRITTEN_KEYS.map((key) => `${key}=${settings.configuration[key]}\n`)
  writeFileSync(configFile, `${lines.join('')}allowAnonymous=true\n`)
  replica.start = () => {
    if (replica.process === undefined) load(replica, directory)
    start()
  }
}

/** Takes effect at the replica's next start. */
export function editConfigFile(replica: Replica, changes: Settings): void {
  const lines = Object.entries({ ...writtenIn(replica), ...changes }).map((pair) => pair.join('='))
  writeFileSync(replica.settings.configFile as string, `${lines.join('\n')}\n`)
}

function writtenIn({ settings }: Replica): Settings {
  const { entries } = parseProperties(readFileSync(settings.configFile as string))
  return Object.fromEntries(entries.map(({ key, value }) => [key, value]))
}

function load(replica: Replica, homeDirectory: string): void {
  const { address } = replica.host
  const host = { hostName: replica.name, address, addresses: [address], homeDirectory }
  const environment = { ...host, variables: {}, cores: 2, memoryBytes: 2 ** 31 }
  const { settings } = loadBrokerConfig(replica.settings.configFile, {}, environment)
  for (const key of [
    ...Object.keys(writtenIn(replica)),
    ...(settings.access?.innerCredentials ? ['access'] : []),
    'peers',
    'nameServers',
    'preferredLeaderIds',
  ]) {
    Reflect.set(replica.settings, key, Reflect.get(settings, key))
  }
  showSettings(replica.settings)
}
