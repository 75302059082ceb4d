/**
 * The settings that every thread of a broker receives: those of `broker.conf` under their own
 * names, with host-dependent defaults filled in, and derived values. Invariant: all values can be
 * cloned to a worker.
 */
import { type ConfigOrigin, formatHostPort, shellWord } from '@ringledger/base'
import type { TlsSettings } from '@ringledger/network'
import type { AccessSettings } from './access-keys.ts'
import type { BrokerKeys } from './broker-keys.ts'
import type { MetricsSettings } from './metrics-keys.ts'
import type { PeerAddress } from './peers.ts'

/** Where RocketMQ 4's access control files are; either may be missing. */
export interface AclPaths {
  readonly directory: string
  readonly file: string
}

export interface FileBudgetShared {
  readonly limit: number
  readonly ofProcess: Int32Array
  readonly ofReplica: Int32Array
}

/** Settings whose parsed form differs from that in the file. */
interface OtherForms {
  /** The thread layout: docs/design/threads.md. */
  readonly threads: 'folded' | 'separate'
  readonly directLogWrites: boolean
  /** Number of network workers under `threads=separate`. */
  readonly networkThreads: number
  /** `host:port` of each name server to register at. */
  readonly nameServers: readonly string[]
  /** All replicas, including this one, in the order of the file. */
  readonly peers: readonly PeerAddress[]
  /** Preferred leaders, in order of preference. */
  readonly preferredLeaderIds: readonly string[]
  /** Replicas for whose old commit log the first start does not wait. */
  readonly oldCommitLogWithoutIds: readonly string[]
  /** Absent: no authentication or authorization. */
  readonly access?: AccessSettings
  /** Present: these files govern their accounts, and `access` governs all other users. */
  readonly aclFiles?: AclPaths
  /** Absent: metrics are disabled. */
  readonly metrics?: MetricsSettings
}

export interface NodeSettings
  extends Readonly<Omit<BrokerKeys, 'threads' | 'directLogWrites'>>,
    OtherForms,
    ConfigOrigin {
  /** Absent: connections to clients and name servers use plaintext. */
  readonly tls?: TlsSettings
  /** Clients of a zone use the brokers of the same zone; absent: the broker is in none. */
  readonly zoneName?: string
  /** `brokerIP1` and `listenPort` as bytes, shared by all threads (own-host.ts). */
  readonly ownHost?: SharedArrayBuffer
  /** The address in new messages, shared by all threads (store-host.ts). */
  readonly storeHost?: SharedArrayBuffer
  /** The current number of replicas, shared by all threads; 0: the length of `peers`. */
  readonly memberCount?: SharedArrayBuffer
  /** The descriptors of the process, shared by all its threads (file-budget.ts). */
  readonly fileBudget?: FileBudgetShared
  /** The index of the current log level, shared by all threads (log-level.ts). */
  readonly sharedLevel?: Int32Array
  /** Where connections are spliced to the leader: it signs the addresses of their clients. */
  readonly forwardingKey?: string
  /** Tests may steer this broker. Only `ringledger dev` sets it: no configuration key does. */
  readonly development?: { readonly createsOnDemand: boolean }
  /** Every key and value in effect, as `mqadmin getBrokerConfig` shows them. */
  readonly configuration: Readonly<Record<string, string>>
}

type GroupSettings = Pick<NodeSettings, 'enableDLegerCommitLog' | 'peers' | 'memberCount'>

/** There is no other replica, so corruption cannot be repaired. */
export function isAlone(settings: GroupSettings): boolean {
  const { memberCount, peers } = settings
  const counted = memberCount === undefined ? 0 : Atomics.load(new Int32Array(memberCount), 0)
  return isPlain(settings) || (counted || peers.length) === 1
}

/** Publishes a new replica count to all threads that share these settings. */
export function countReplicas({ memberCount }: GroupSettings, count: number): void {
  if (memberCount !== undefined) Atomics.store(new Int32Array(memberCount), 0, count)
}

export function isWitness({
  peers,
  dLegerSelfId,
}: Pick<NodeSettings, 'peers' | 'dLegerSelfId'>): boolean {
  return peers.some(({ id, witness }) => id === dLegerSelfId && witness === true)
}

/** Plain mode: a single broker without Raft, on the commit log of a RocketMQ Master. */
export function isPlain(settings: Pick<NodeSettings, 'enableDLegerCommitLog'>): boolean {
  return !settings.enableDLegerCommitLog
}

/** Whether the broker has users or accounts, or requires client certificates. */
export function hasAuthentication({ access, tls }: Pick<NodeSettings, 'access' | 'tls'>): boolean {
  return access !== undefined || tls?.server.clientCertificate === 'require'
}

/** Whether messages are dispatched to light queues. RocketMQ requires both settings. */
export function hasLightQueues(
  settings: Pick<NodeSettings, 'enableLmq' | 'enableMultiDispatch'>,
): boolean {
  return settings.enableLmq && settings.enableMultiDispatch
}

/** The broker id under which a replica registers as a follower. The leader has 0. */
export function followerBrokerId(nodeId: string): number {
  return Number(nodeId.slice(1)) + 1
}

/** The log line of a replica with `joinsGroup`, which names the command that adds it. */
export function waitingToJoin({ brokerName, dLegerSelfId: id, peers }: NodeSettings): string {
  const own = peers.find((peer) => peer.id === id)
  const address = own === undefined ? 'host:port' : formatHostPort(own)
  const line = `waiting to be added to the broker group: mqadmin addMember --brokerName ${shellWord(brokerName)} -i ${shellWord(id)} -m ${shellWord(address)}`
  return own?.witness ? `${line} --witness` : line
}
