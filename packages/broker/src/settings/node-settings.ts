/**
 * What every thread of a broker is given: the settings of `broker.conf` under their own names, with
 * the defaults that depend on the machine filled in, and what follows from them. Only values that
 * can be copied to a worker.
 */
import type { ConfigOrigin } from '@ringledger/base/internal'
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

/** Settings that have another form here than in the file. */
interface OtherForms {
  /** Which threads there are: docs/design/threads.md. */
  readonly threads: 'folded' | 'separate'
  /** Number of network workers under `threads=separate`. */
  readonly networkThreads: number
  /** `host:port` of each name server to register at. */
  readonly nameServers: readonly string[]
  /** All members, this one included, in the order of the file. */
  readonly peers: readonly PeerAddress[]
  /** Members that should lead when they can, most wanted first. */
  readonly preferredLeaderIds: readonly string[]
  /**
   * Members without an old commit log, as the operator says: a first start does not wait for it.
   */
  readonly oldCommitLogWithoutIds: readonly string[]
  /** Absent: everybody may do everything. */
  readonly access?: AccessSettings
  /** Present: accounts in these files may do what the files say, others what `access` says. */
  readonly aclFiles?: AclPaths
  /** Absent: none. */
  readonly metrics?: MetricsSettings
}

export interface NodeSettings
  extends Readonly<Omit<BrokerKeys, 'threads'>>,
    OtherForms,
    ConfigOrigin {
  /** Absent: clients and name servers are spoken with in clear text. */
  readonly tls?: TlsSettings
  /** Clients of a zone use the brokers of the same zone; absent: the broker is in none. */
  readonly zoneName?: string
  /** `brokerIP1` and `listenPort` as bytes, shared by all threads (own-host.ts). */
  readonly ownHost?: SharedArrayBuffer
  /** How many members the group has by now, shared by all threads; 0: those of `peers`. */
  readonly memberCount?: SharedArrayBuffer
  /** The index of the current log level, shared by all threads (log-level.ts). */
  readonly sharedLevel?: Int32Array
  /** With a group address: followers sign the addresses of forwarded clients with it. */
  readonly forwardingKey?: string
  /** Every key and value in effect, as `mqadmin getBrokerConfig` shows them. */
  readonly configuration: Readonly<Record<string, string>>
}

type GroupSettings = Pick<NodeSettings, 'enableDLegerCommitLog' | 'peers' | 'memberCount'>

/** No other node has the log, so what is damaged here cannot be repaired. */
export function isAlone(settings: GroupSettings): boolean {
  const { memberCount, peers } = settings
  const counted = memberCount === undefined ? 0 : Atomics.load(new Int32Array(memberCount), 0)
  return isPlain(settings) || (counted || peers.length) === 1
}

/** The members have changed: tells all threads that have these settings. */
export function countReplicas({ memberCount }: GroupSettings, count: number): void {
  if (memberCount !== undefined) Atomics.store(new Int32Array(memberCount), 0, count)
}

/** Plain mode: one node without Raft, on the commit log of RocketMQ's Master. */
export function isPlain(settings: Pick<NodeSettings, 'enableDLegerCommitLog'>): boolean {
  return !settings.enableDLegerCommitLog
}

/** Whether messages are put into light queues. RocketMQ asks for both settings. */
export function hasLightQueues(
  settings: Pick<NodeSettings, 'enableLmq' | 'enableMultiDispatch'>,
): boolean {
  return settings.enableLmq && settings.enableMultiDispatch
}

/** Broker id under which a member is registered while it follows. The leader has 0. */
export function followerBrokerId(nodeId: string): number {
  return Number(nodeId.slice(1)) + 1
}
