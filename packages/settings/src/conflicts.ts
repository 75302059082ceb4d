/**
 * Validates combinations of settings: reports errors for those that cannot work, and warnings for
 * risky ones.
 */

import { type ConfigRemarks, isLoopbackHost, splitList, witnessProblem } from '@ringledger/base'
import { alternateProblem } from './access-keys.ts'
import type { BrokerKeys } from './broker-keys.ts'
import { groupListenPortOf } from './group-address.ts'
import { hasAuthentication, type NodeSettings } from './node-settings.ts'

/** The size of a log entry beyond its body: headers, topic and up to 32 KiB of properties. */
const ENTRY_OVERHEAD_BYTES = 64 * 1024
/** `brokerId` of a Master in RocketMQ. */
const MASTER_ID = 0
const VIP_PORT_DISTANCE = 2
const SINGLE_REPLICA_HINT =
  'for a single replica, set dLegerPeers=n0-127.0.0.1:40911 and dLegerSelfId=n0'

type Report = (kind: 'problems' | 'warnings', key: string, message: string) => void

/** `lineOf` returns the line that sets a key, or 0 when none does. */
export function findConflicts(
  keys: BrokerKeys,
  settings: NodeSettings,
  lineOf: (key: string) => number,
  remarks: ConfigRemarks,
): void {
  const report: Report = (kind, key, message) => remarks[kind].push({ line: lineOf(key), message })
  checkReplication(keys, report)
  checkAccess(keys, settings, report)
  if (!keys.enableDLegerCommitLog) checkPlain(keys, settings, report)
  checkGroup(keys, settings, report)
  checkWitnesses(settings, report)
  checkGroupPort(settings, report)
  checkMigration(settings, report)
  checkSizes(settings, report)
  checkRisks(keys, settings, report, lineOf)
  checkMetrics(keys, report)
  checkObjectStore(keys, report)
}

function checkObjectStore(keys: BrokerKeys, report: Report): void {
  if (keys.objectStoreBucket === '') return
  if (!keys.enableDLegerCommitLog) {
    const message = 'objectStoreBucket is ignored: plain mode has no continuous backup'
    report('warnings', 'objectStoreBucket', message)
  } else if ((keys.objectStoreAccessKey === '') !== (keys.objectStoreSecretKey === '')) {
    const key = keys.objectStoreAccessKey === '' ? 'objectStoreSecretKey' : 'objectStoreAccessKey'
    report('problems', key, 'set both objectStoreAccessKey and objectStoreSecretKey, or neither')
  }
}

function checkMetrics(keys: BrokerKeys, report: Report): void {
  if (keys.metricsExporterType !== 'OTLP_GRPC' || keys.metricsGrpcExporterTarget !== '') return
  const message =
    'metricsExporterType=OTLP_GRPC: no metrics are exported, because metricsGrpcExporterTarget is not set'
  report('warnings', 'metricsExporterType', message)
}

function checkAccess(keys: BrokerKeys, settings: NodeSettings, report: Report): void {
  const { access, peers } = settings
  const problem = alternateProblem(keys)
  if (problem !== undefined) report('problems', 'innerClientAlternateCredentials', problem)
  if (keys.siteName !== '' && hasAuthentication(settings) && !access?.innerCredentials) {
    const message =
      'with authentication, a promoted site can fence this one only if both have the same innerClientAuthenticationCredentials: set them'
    report('warnings', 'siteName', message)
  }
  if (keys.aclEnable && keys.authenticationEnabled) {
    const message =
      'aclEnable=true and authenticationEnabled=true are mutually exclusive; import the ' +
      'accounts with mqadmin importAcl while aclEnable=true, then keep only ' +
      'authenticationEnabled'
    report('problems', 'aclEnable', message)
  }
  if (keys.aclEnable && peers.length > 1 && access?.innerCredentials === undefined) {
    const message =
      'aclEnable=true without innerClientAuthenticationCredentials: address allowlists do not apply to requests that a follower forwards, because their source address cannot be authenticated'
    report('warnings', 'aclEnable', message)
  }
  if (keys.authorizationEnabled && !keys.authenticationEnabled) {
    const message =
      'authorizationEnabled=true needs authenticationEnabled=true: without signatures a ' +
      'client could impersonate any user'
    report('problems', 'authorizationEnabled', message)
  }
  if (keys.authenticationEnabled && access?.firstUsers.length === 0) {
    const message =
      'authenticationEnabled=true without a super user: set initAuthenticationUser, and ' +
      'innerClientAuthenticationCredentials on every broker and name server'
    report('problems', 'authenticationEnabled', message)
  }
}

function checkReplication(keys: BrokerKeys, report: Report): void {
  if (keys.enableControllerMode) {
    const remedy =
      'remove it; replication uses DLedger mode (enableDLegerCommitLog, dLegerPeers), and ' +
      '`mqadmin upgrade apply` converts the file'
    report(
      'problems',
      'enableControllerMode',
      `enableControllerMode=true is not supported: ${remedy}`,
    )
  }
  if (keys.dLegerSelfId !== '' && keys.dLegerPeers === '') {
    report('problems', 'dLegerSelfId', `dLegerSelfId without dLegerPeers; ${SINGLE_REPLICA_HINT}`)
  }
  if (keys.dLegerPeers !== '' && keys.dLegerSelfId === '') {
    report(
      'problems',
      'dLegerPeers',
      'dLegerPeers without dLegerSelfId, and not exactly one entry has an address of this ' +
        'host; set dLegerSelfId to the id of this replica',
    )
  }
}

/** Plain mode: a single broker on the commit log of a RocketMQ Master. */
function checkPlain(keys: BrokerKeys, settings: NodeSettings, report: Report): void {
  const mode = 'enableDLegerCommitLog=false (plain mode, a single broker without Raft)'
  if (settings.peers.length > 1) {
    const message =
      `${mode}: dLegerPeers lists ${settings.peers.length} replicas; remove it, or set ` +
      'enableDLegerCommitLog=true'
    report('problems', 'dLegerPeers', message)
  }
  if (keys.brokerRole === 'SLAVE' || keys.brokerId !== MASTER_ID) {
    const key = keys.brokerRole === 'SLAVE' ? 'brokerRole' : 'brokerId'
    const message =
      `${key}=${keys[key]} with ${mode}: this broker is always a Master and cannot replicate ` +
      'from another; set enableDLegerCommitLog=true for a replicated broker group'
    report('problems', key, message)
  }
  const message = `${mode}: nothing is replicated, and RocketMQ's Slaves cannot replicate from this broker`
  report('warnings', 'enableDLegerCommitLog', message)
}

function checkGroup(keys: BrokerKeys, settings: NodeSettings, report: Report): void {
  const ids = settings.peers.map((peer) => peer.id)
  const self = settings.peers.find((peer) => peer.id === settings.dLegerSelfId)
  if (self === undefined) {
    if (keys.dLegerSelfId !== '' && keys.dLegerPeers !== '') {
      const message = `dLegerSelfId=${settings.dLegerSelfId} is not in dLegerPeers (${ids.join(', ')})`
      report('problems', 'dLegerSelfId', message)
    }
  } else if (self.port === settings.listenPort && keys.dLegerPeers !== '') {
    const message = `listenPort=${settings.listenPort} is also the DLedger port of ${self.id}; they must differ`
    report('problems', 'listenPort', message)
  }
  if (keys.joinsGroup && (keys.dLegerPeers === '' || keys.dLegerSelfId === '')) {
    const message =
      'joinsGroup=true needs dLegerPeers and dLegerSelfId: the replicas of the broker group, ' +
      'and the id of this replica'
    report('problems', 'joinsGroup', message)
  }
  for (const id of settings.preferredLeaderIds) {
    if (!ids.includes(id)) {
      const message = `preferredLeaderId ${id} is not in dLegerPeers (${ids.join(', ')})`
      report('problems', 'preferredLeaderId', message)
    }
  }
  if (settings.heartbeatIntervalMs * 3 > settings.electionTimeoutMs) {
    const message = `heartbeatIntervalMs=${settings.heartbeatIntervalMs} must be at most a third of electionTimeoutMs=${settings.electionTimeoutMs}`
    report('problems', 'heartbeatIntervalMs', message)
  }
  if (ids.length > 1 && ids.length % 2 === 0 && !settings.joinsGroup) {
    const message = `a broker group of ${ids.length} replicas tolerates no more failures than one of ${ids.length - 1}`
    report('warnings', 'dLegerPeers', message)
  }
}

function checkWitnesses(settings: NodeSettings, report: Report): void {
  const { peers, dLegerWitnesses, preferredLeaderIds, joinsGroup } = settings
  const reject = (reason: string): void =>
    report('problems', 'dLegerWitnesses', `dLegerWitnesses=${dLegerWitnesses}: ${reason}`)
  const ids = new Set(splitList(dLegerWitnesses))
  for (const id of ids) {
    if (!peers.some((peer) => peer.id === id)) reject(`${id} is not in dLegerPeers`)
    else if (preferredLeaderIds.includes(id))
      reject(`${id} serves no client, so it cannot be in preferredLeaderId`)
  }
  // The leader judges the membership that results from a change.
  const problem = joinsGroup ? '' : witnessProblem(peers.length, ids.size)
  if (problem !== '') reject(problem)
}

function checkGroupPort(settings: NodeSettings, report: Report): void {
  const { groupAddress, groupListenPort, listenPort, peers, dLegerSelfId } = settings
  const group = groupListenPortOf(settings)
  if (group === undefined) {
    if (groupListenPort === 0) return
    report(
      'problems',
      'groupListenPort',
      'groupListenPort without groupAddress; set both or neither',
    )
    return
  }
  const key = groupListenPort === 0 ? 'groupAddress' : 'groupListenPort'
  const peerPort = peers.find(({ id }) => id === dLegerSelfId)?.port
  const taken = [listenPort, listenPort - VIP_PORT_DISTANCE, peerPort]
  if (taken.includes(group.port) || taken.includes(group.port - VIP_PORT_DISTANCE)) {
    const message =
      `${key}=${settings[key]}: the group address needs the ports ${group.port} and ` +
      `${group.port - VIP_PORT_DISTANCE}, which must differ from listenPort=${listenPort}, its ` +
      'VIP channel port (2 below) and the DLedger port; choose another port, or set ' +
      'groupListenPort'
    report('problems', key, message)
  }
  const ownHost = peers.find(({ id }) => id === dLegerSelfId)?.host
  const isElsewhere = peers.some(({ host }) => host !== ownHost && !isLoopbackHost(host))
  if (group.isShared && isElsewhere) {
    const message =
      `groupAddress=${groupAddress} is on the address of this replica, so it cannot fail over ` +
      'to replicas on other hosts; use a floating IP or a load balancer, and set ' +
      'groupListenPort if the load balancer runs on this host'
    report('problems', 'groupAddress', message)
  }
}

function checkMigration(settings: NodeSettings, report: Report): void {
  const { migrationPort: port, listenPort, peers, dLegerSelfId } = settings
  if (port === 0) return
  const reject = (reason: string): void =>
    report('problems', 'migrationPort', `migrationPort=${port} ${reason}`)
  if (!settings.enableDLegerCommitLog) reject('needs enableDLegerCommitLog=true')
  if (settings.joinsGroup) reject('is for a new broker group; remove it, or remove joinsGroup')
  if (settings.nameServers.length === 0) reject("needs the old broker group's namesrvAddr")
  const clientPorts = [listenPort, groupListenPortOf(settings)?.port ?? listenPort]
  const taken = clientPorts.flatMap((one) => [one, one - VIP_PORT_DISTANCE])
  taken.push(peers.find(({ id }) => id === dLegerSelfId)?.port ?? listenPort)
  if (taken.includes(port) || taken.includes(port - VIP_PORT_DISTANCE)) {
    reject(`needs the ports ${port} and ${port - VIP_PORT_DISTANCE}, but this replica uses one`)
  }
}

function checkSizes(settings: NodeSettings, report: Report): void {
  const entryBytes = settings.maxMessageSize + ENTRY_OVERHEAD_BYTES
  if (settings.mappedFileSizeCommitLog < entryBytes) {
    const message = `mappedFileSizeCommitLog=${settings.mappedFileSizeCommitLog} cannot hold a message of maxMessageSize=${settings.maxMessageSize} with its header; at least ${entryBytes}`
    report('problems', 'mappedFileSizeCommitLog', message)
  }
  const arena = settings.logArenaSizeBytes
  if (!Number.isInteger(Math.log2(arena))) {
    const message = `logArenaSizeBytes=${arena} is not a power of two; ${2 ** Math.round(Math.log2(arena))} is the nearest`
    report('problems', 'logArenaSizeBytes', message)
  } else if (arena < 2 * entryBytes) {
    const message = `logArenaSizeBytes=${arena} must hold two messages of maxMessageSize=${settings.maxMessageSize}; at least ${2 * entryBytes}`
    report('problems', 'logArenaSizeBytes', message)
  }
  const indexBytes = 40 + settings.maxHashSlotNum * 4 + settings.maxIndexNum * 20
  if (indexBytes > 2_147_483_647) {
    const message = `maxHashSlotNum and maxIndexNum make a key index file of ${indexBytes} bytes; at most 2147483647`
    report('problems', 'maxIndexNum', message)
  }
  if (settings.storePathDLedgerCommitLog.includes(',')) {
    const message = 'more than one path is not supported; specify one directory'
    report('problems', 'storePathDLedgerCommitLog', message)
  }
}

function checkRisks(
  keys: BrokerKeys,
  settings: NodeSettings,
  report: Report,
  lineOf: (key: string) => number,
): void {
  if (settings.flushDiskType === 'ASYNC_FLUSH') {
    const who = keys.enableDLegerCommitLog ? 'the hosts of a majority lose' : 'this host loses'
    const message = `flushDiskType=ASYNC_FLUSH: an acknowledged message may be lost when ${who} power`
    report('warnings', 'flushDiskType', message)
  }
  if (keys.enableDLegerCommitLog) checkIgnored(keys, report, lineOf)
  const others = settings.peers.filter((peer) => peer.id !== settings.dLegerSelfId)
  if (isLoopbackHost(settings.brokerIP1) && others.some((peer) => !isLoopbackHost(peer.host))) {
    const message = `brokerIP1=${settings.brokerIP1}: clients on other hosts would connect to their own loopback address; set the address of this host`
    report('warnings', 'brokerIP1', message)
  }
  if (settings.nameServers.length === 0) {
    const message =
      'no name server (namesrvAddr, -n or NAMESRV_ADDR): clients cannot find this broker'
    report('warnings', 'namesrvAddr', message)
  }
}

/** Settings of a Master or Slave that have no effect with Raft. */
function checkIgnored(keys: BrokerKeys, report: Report, lineOf: (key: string) => number): void {
  if (lineOf('brokerId') > 0) {
    const message = `brokerId=${keys.brokerId} is ignored: the leader is 0, a follower nK is K + 1`
    report('warnings', 'brokerId', message)
  }
  if (lineOf('brokerRole') > 0) {
    const message = `brokerRole=${keys.brokerRole} is ignored: the broker group elects its leader`
    report('warnings', 'brokerRole', message)
  }
}
