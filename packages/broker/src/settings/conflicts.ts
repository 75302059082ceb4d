/** Finds combinations of settings that cannot work, or that an operator should think about. */

import type { ConfigRemarks } from '@ringledger/base'
import type { BrokerKeys } from './broker-keys.ts'
import { groupListenPortOf } from './group-address.ts'
import type { NodeSettings } from './node-settings.ts'
import { isLoopback } from './value-checks.ts'

/**
 * What an entry of the log holds in addition to a body: headers, topic and up to 32 KiB properties.
 */
const ENTRY_OVERHEAD_BYTES = 64 * 1024
/** `brokerId` of a Master in RocketMQ. */
const MASTER_ID = 0
const VIP_PORT_DISTANCE = 2
const GROUP_OF_ONE = 'dLegerPeers=n0-127.0.0.1:40911 and dLegerSelfId=n0 make a group of one'

type Say = (kind: 'problems' | 'warnings', key: string, message: string) => void

/** `lineOf` returns the line that sets a key, or 0 when none does. */
export function findConflicts(
  keys: BrokerKeys,
  settings: NodeSettings,
  lineOf: (key: string) => number,
  remarks: ConfigRemarks,
): void {
  const say: Say = (kind, key, message) => remarks[kind].push({ line: lineOf(key), message })
  checkReplication(keys, say)
  checkAccess(keys, settings, say)
  if (!keys.enableDLegerCommitLog) checkPlain(keys, settings, say)
  checkGroup(keys, settings, say)
  checkGroupPort(settings, say)
  checkSizes(settings, say)
  checkPromises(keys, settings, say, lineOf)
  checkMetrics(keys, say)
}

function checkMetrics(keys: BrokerKeys, say: Say): void {
  if (keys.metricsExporterType !== 'OTLP_GRPC' || keys.metricsGrpcExporterTarget !== '') return
  const message =
    'metricsExporterType=OTLP_GRPC: no metrics are exported, because metricsGrpcExporterTarget is not set'
  say('warnings', 'metricsExporterType', message)
}

function checkAccess(keys: BrokerKeys, { access, peers }: NodeSettings, say: Say): void {
  if (keys.aclEnable && keys.authenticationEnabled) {
    const message =
      'aclEnable=true and authenticationEnabled=true are two ways to protect a broker; take the accounts over with mqadmin importAcl while aclEnable=true, then keep only the other'
    say('problems', 'aclEnable', message)
  }
  if (keys.aclEnable && peers.length > 1 && access?.innerCredentials === undefined) {
    const message =
      'aclEnable=true without innerClientAuthenticationCredentials: address allowlists do not apply to requests that a follower forwards, because their source address cannot be authenticated'
    say('warnings', 'aclEnable', message)
  }
  if (keys.authorizationEnabled && !keys.authenticationEnabled) {
    const message =
      'authorizationEnabled=true needs authenticationEnabled=true: without signatures anybody could name any user'
    say('problems', 'authorizationEnabled', message)
  }
  if (keys.authenticationEnabled && access?.firstUsers.length === 0) {
    const message =
      'authenticationEnabled=true without a super user: set initAuthenticationUser, and innerClientAuthenticationCredentials on every node'
    say('problems', 'authenticationEnabled', message)
  }
}

function checkReplication(keys: BrokerKeys, say: Say): void {
  if (keys.enableControllerMode) {
    const way =
      'remove it; replicas are a DLedger group (enableDLegerCommitLog, dLegerPeers), and `mqadmin upgrade apply` changes the file for that'
    say('problems', 'enableControllerMode', `enableControllerMode=true is not supported: ${way}`)
  }
  if (keys.dLegerSelfId !== '' && keys.dLegerPeers === '') {
    say('problems', 'dLegerSelfId', `dLegerSelfId without dLegerPeers; ${GROUP_OF_ONE}`)
  }
  if (keys.dLegerPeers !== '' && keys.dLegerSelfId === '') {
    say(
      'problems',
      'dLegerPeers',
      'dLegerPeers without dLegerSelfId, and not exactly one of them has an address of this machine: which of them is this node?',
    )
  }
}

/** Plain mode: one node on the commit log of RocketMQ's Master. */
function checkPlain(keys: BrokerKeys, settings: NodeSettings, say: Say): void {
  const mode = 'enableDLegerCommitLog=false (plain mode, one node without Raft)'
  if (settings.peers.length > 1) {
    const message = `${mode}: dLegerPeers names ${settings.peers.length} nodes; remove it, or set enableDLegerCommitLog=true`
    say('problems', 'dLegerPeers', message)
  }
  if (keys.brokerRole === 'SLAVE' || keys.brokerId !== MASTER_ID) {
    const key = keys.brokerRole === 'SLAVE' ? 'brokerRole' : 'brokerId'
    const message = `${key}=${keys[key]} with ${mode}: this broker is always a Master and copies from no other; enableDLegerCommitLog=true makes a group with copies`
    say('problems', key, message)
  }
  const message = `${mode}: nothing is replicated, and RocketMQ's Slaves cannot replicate from this broker`
  say('warnings', 'enableDLegerCommitLog', message)
}

function checkGroup(keys: BrokerKeys, settings: NodeSettings, say: Say): void {
  const ids = settings.peers.map((peer) => peer.id)
  const self = settings.peers.find((peer) => peer.id === settings.dLegerSelfId)
  if (self === undefined) {
    if (keys.dLegerSelfId !== '' && keys.dLegerPeers !== '') {
      const message = `dLegerSelfId=${settings.dLegerSelfId} is not in dLegerPeers (${ids.join(', ')})`
      say('problems', 'dLegerSelfId', message)
    }
  } else if (self.port === settings.listenPort && keys.dLegerPeers !== '') {
    const message = `listenPort=${settings.listenPort} is also the DLedger port of ${self.id}; they must differ`
    say('problems', 'listenPort', message)
  }
  if (keys.joinsGroup && (keys.dLegerPeers === '' || keys.dLegerSelfId === '')) {
    const message =
      'joinsGroup=true needs dLegerPeers and dLegerSelfId: the members of the group, and this node'
    say('problems', 'joinsGroup', message)
  }
  for (const id of settings.preferredLeaderIds) {
    if (!ids.includes(id)) {
      const message = `preferredLeaderId ${id} is not in dLegerPeers (${ids.join(', ')})`
      say('problems', 'preferredLeaderId', message)
    }
  }
  if (settings.heartbeatIntervalMs * 3 > settings.electionTimeoutMs) {
    const message = `heartbeatIntervalMs=${settings.heartbeatIntervalMs} must be at most a third of electionTimeoutMs=${settings.electionTimeoutMs}`
    say('problems', 'heartbeatIntervalMs', message)
  }
  if (ids.length > 1 && ids.length % 2 === 0 && !settings.joinsGroup) {
    const message = `a broker group of ${ids.length} replicas tolerates no more failures than one of ${ids.length - 1}`
    say('warnings', 'dLegerPeers', message)
  }
}

function checkGroupPort(settings: NodeSettings, say: Say): void {
  const { groupAddress, groupListenPort, listenPort, peers, dLegerSelfId } = settings
  const group = groupListenPortOf(settings)
  if (group === undefined) {
    if (groupListenPort === 0) return
    say('problems', 'groupListenPort', 'groupListenPort without groupAddress; set both or neither')
    return
  }
  const key = groupListenPort === 0 ? 'groupAddress' : 'groupListenPort'
  const peerPort = peers.find(({ id }) => id === dLegerSelfId)?.port
  const taken = [listenPort, listenPort - VIP_PORT_DISTANCE, peerPort]
  if (taken.includes(group.port) || taken.includes(group.port - VIP_PORT_DISTANCE)) {
    const message = `${key}=${settings[key]}: the group address needs the ports ${group.port} and ${group.port - VIP_PORT_DISTANCE} for itself, apart from listenPort=${listenPort}, the port two below that, and the DLedger port; choose another one, or set groupListenPort`
    say('problems', key, message)
  }
  const ownHost = peers.find(({ id }) => id === dLegerSelfId)?.host
  const isElsewhere = peers.some(({ host }) => host !== ownHost && !isLoopback(host))
  if (group.isShared && isElsewhere) {
    const message = `groupAddress=${groupAddress} is on the address of this replica, which the replicas on other hosts cannot take over; name a floating IP or a load balancer, and set groupListenPort if that runs on this host`
    say('problems', 'groupAddress', message)
  }
}

function checkSizes(settings: NodeSettings, say: Say): void {
  const entryBytes = settings.maxMessageSize + ENTRY_OVERHEAD_BYTES
  if (settings.mappedFileSizeCommitLog < entryBytes) {
    const message = `mappedFileSizeCommitLog=${settings.mappedFileSizeCommitLog} cannot hold a message of maxMessageSize=${settings.maxMessageSize} with its header; at least ${entryBytes}`
    say('problems', 'mappedFileSizeCommitLog', message)
  }
  const arena = settings.logArenaSizeBytes
  if (!Number.isInteger(Math.log2(arena))) {
    const message = `logArenaSizeBytes=${arena} is not a power of two; ${2 ** Math.round(Math.log2(arena))} is the nearest`
    say('problems', 'logArenaSizeBytes', message)
  } else if (arena < 2 * entryBytes) {
    const message = `logArenaSizeBytes=${arena} must hold two messages of maxMessageSize=${settings.maxMessageSize}; at least ${2 * entryBytes}`
    say('problems', 'logArenaSizeBytes', message)
  }
  const indexBytes = 40 + settings.maxHashSlotNum * 4 + settings.maxIndexNum * 20
  if (indexBytes > 2_147_483_647) {
    const message = `maxHashSlotNum and maxIndexNum make a key index file of ${indexBytes} bytes; at most 2147483647`
    say('problems', 'maxIndexNum', message)
  }
  if (settings.storePathDLedgerCommitLog.includes(',')) {
    const message = 'more than one path is not supported; name one directory'
    say('problems', 'storePathDLedgerCommitLog', message)
  }
}

function checkPromises(
  keys: BrokerKeys,
  settings: NodeSettings,
  say: Say,
  lineOf: (key: string) => number,
): void {
  if (settings.flushDiskType === 'ASYNC_FLUSH') {
    const who = keys.enableDLegerCommitLog
      ? 'the machines of a majority lose'
      : 'this machine loses'
    const message = `flushDiskType=ASYNC_FLUSH: an acknowledged message may be lost when ${who} power`
    say('warnings', 'flushDiskType', message)
  }
  if (keys.enableDLegerCommitLog) checkIgnored(keys, say, lineOf)
  const others = settings.peers.filter((peer) => peer.id !== settings.dLegerSelfId)
  if (isLoopback(settings.brokerIP1) && others.some((peer) => !isLoopback(peer.host))) {
    const message = `brokerIP1=${settings.brokerIP1}: clients on other hosts would connect to their own loopback address; set the address of this host`
    say('warnings', 'brokerIP1', message)
  }
  if (settings.nameServers.length === 0) {
    const message =
      'no name server (namesrvAddr, -n or NAMESRV_ADDR): clients cannot find this broker'
    say('warnings', 'namesrvAddr', message)
  }
}

/** Settings of a Master or Slave that have no effect in a group. */
function checkIgnored(keys: BrokerKeys, say: Say, lineOf: (key: string) => number): void {
  if (lineOf('brokerId') > 0) {
    const message = `brokerId=${keys.brokerId} is ignored: the leader is 0, a follower nK is K + 1`
    say('warnings', 'brokerId', message)
  }
  if (lineOf('brokerRole') > 0) {
    const message = `brokerRole=${keys.brokerRole} is ignored: the broker group elects its leader`
    say('warnings', 'brokerRole', message)
  }
}
