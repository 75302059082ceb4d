/**
 * Writes the configuration of a quick-start cluster: ordinary files that users can read, edit and
 * copy.
 */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { formatProperties, shellWord } from '@ringledger/base'
import { bucketSettings } from './bucket.ts'
import { securitySettings } from './certificates.ts'
import {
  type BrokerGroupReplica,
  CLUSTER_NAME,
  type ClusterLayout,
  type ClusterProcess,
  HOST,
  markerPath,
  nameServerAddress,
} from './layout.ts'
import type { Output } from './output.ts'
import { brokerUsers } from './users.ts'

/**
 * Small, because data files are filled with zeros at the start: with RocketMQ's default of 1 GiB
 * that would take seconds and 3 GiB of disk.
 */
const SEGMENT_BYTES = 64 * 1024 * 1024

/**
 * Writes missing files. Existing ones are kept, because the user may have edited them. `command`
 * formats a quick-start command line.
 */
export function writeConfigFiles(layout: ClusterLayout, command: Output['command']): void {
  for (const member of [layout.nameServer, ...layout.brokers]) {
    mkdirSync(dirname(member.logPath), { recursive: true })
    mkdirSync(dirname(member.pidPath), { recursive: true })
  }
  const { relayProcess } = layout
  writeMissing(markerPath(layout.directory), markerOf(layout))
  writeMissing(layout.nameServer.configPath, nameServerConfig(layout))
  if (relayProcess !== undefined) writeMissing(relayProcess.configPath, relayConfig(layout))
  for (const broker of layout.brokers) {
    const restart = command(`restart ${shellWord(broker.id)}`)
    for (const node of broker.nodes) {
      writeMissing(node.configPath, brokerConfig(layout, broker, node, restart))
    }
  }
}

/** Records the current brokers after one was added or removed. */
export function writeMarker(layout: ClusterLayout): void {
  const numbers = layout.brokers.map(({ id }) => Number(id.slice(1)))
  writeFileSync(markerPath(layout.directory), markerOf(layout, numbers))
}

function markerOf(layout: ClusterLayout, numbers?: readonly number[]): string {
  const { basePort, together, peerShift, nodes, groups, witness, relay } = layout
  const first = { basePort, together, peerShift, nodes, ...(groups > 1 && { groups }) }
  return `${JSON.stringify({ ...first, numbers, witness, relay })}\n`
}

/** Writes the configuration of a replica that joins the running broker group. */
export function writeAddedBroker(
  layout: ClusterLayout,
  broker: ClusterProcess,
  command: Output['command'],
): void {
  const joins = formatProperties([['joinsGroup', 'true']])
  for (const node of broker.nodes) {
    const text = brokerConfig(layout, broker, node, command(`restart ${shellWord(broker.id)}`))
    writeFileSync(node.configPath, `${text}${joins}`, { mode: 0o600 })
  }
}

/** One for each broker group; none in the stored files of an earlier release. */
export function groupAddressesOf({ brokers }: ClusterLayout): string[] {
  return (brokers[0]?.nodes ?? []).flatMap(({ configPath }) => {
    const text = existsSync(configPath) ? readFileSync(configPath, 'utf8') : ''
    return /^groupAddress=(\S+)/m.exec(text)?.[1] ?? []
  })
}

export function writeMissing(path: string, text: string): void {
  // A broker's file may have secrets.
  if (!existsSync(path)) writeFileSync(path, text, { mode: 0o600 })
}

function nameServerConfig(layout: ClusterLayout): string {
  return formatProperties([
    ...securitySettings(layout),
    ['listenPort', String(layout.nameServer.port)],
    ['bindAddress', HOST],
    ['kvConfigPath', join(layout.directory, 'namesrv', 'kvConfig.json')],
  ])
}

function relayConfig(layout: ClusterLayout): string {
  const own = securitySettings(layout).filter(([key]) => !key.startsWith('tls.peer.'))
  const settings = formatProperties(own.length === 0 ? [] : [...own, ['tls.enable', 'true']])
  return `# The relay's TLS settings (docs/operate/relay.md).\n${settings}`
}

/** The store directory of a process's replica in one broker group. */
export function storeOf(
  layout: ClusterLayout,
  { id, nodes }: ClusterProcess,
  groupName: string,
): string {
  const isFirst = nodes[0]?.groupName === groupName
  return join(layout.directory, 'store', isFirst ? id : `${id}-${groupName}`)
}

function brokerConfig(
  layout: ClusterLayout,
  broker: ClusterProcess,
  { groupName, port, groupPort, groupListenPort }: BrokerGroupReplica,
  restart: string,
): string {
  const peers = layout.brokers.map(({ id, nodes }) => {
    const peer = nodes.find((node) => node.groupName === groupName)
    return `${id}-${HOST}:${peer?.peerPort}`
  })
  // The command may have the name of a directory.
  const commented = restart.replace(/[\r\n]/g, '$&# ')
  const head = `# Quick-start replica ${broker.id}. To change it, edit this file and run: ${commented}\n`
  const settings = formatProperties([
    ['brokerClusterName', CLUSTER_NAME],
    ['brokerName', groupName],
    ['brokerIP1', HOST],
    ['bindAddress', HOST],
    ['listenPort', String(port)],
    ['groupAddress', `${HOST}:${groupPort}`],
    ...(groupListenPort === undefined
      ? []
      : [['groupListenPort', String(groupListenPort)] as const]),
    ['namesrvAddr', nameServerAddress(layout)],
    ['storePathRootDir', storeOf(layout, broker, groupName)],
    ['enableDLegerCommitLog', 'true'],
    ['dLegerGroup', groupName],
    ['dLegerPeers', peers.join(';')],
    ...(layout.witness === undefined ? [] : [['dLegerWitnesses', layout.witness] as const]),
    ['dLegerSelfId', broker.id],
    ['autoCreateTopicEnable', 'true'],
    ['flushDiskType', 'SYNC_FLUSH'],
    ...securitySettings(layout),
    ...brokerUsers(layout),
    ...bucketSettings(layout),
  ])
  const size = formatProperties([['mappedFileSizeCommitLog', String(SEGMENT_BYTES)]])
  return `${head}${settings}# Small, for a quick start; RocketMQ's default is 1073741824.\n${size}`
}
