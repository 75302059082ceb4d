/** The settings of one replica: plain values, because they are passed in `workerData`. */
import type { Role } from '@ringledger/consensus'
import type { MemberAddress, Recovered, StoreConfig } from '@ringledger/io'
import type { PeerSecrets, PeerTlsSettings } from '@ringledger/network'
import type { LedgerMember } from './ledger.ts'

export type GroupMember = LedgerMember

/**
 * A replica with a log already belongs to its Raft group, even if membership never changed.
 * Otherwise a configuration file copied to all replicas would leave the Raft group empty.
 */
export function joiningOnlyIfNew(settings: LedgerSettings, recovered: Recovered): LedgerSettings {
  const { tail, hardState } = recovered
  const isMember = tail.endPosition > tail.firstPosition && hardState.lists === undefined
  return settings.joins === true && isMember ? { ...settings, joins: false } : settings
}

/** The replica that has the log can be down for any time. */
export const DEFAULT_FOUNDING_WAIT_MS: number = Number.POSITIVE_INFINITY

export function addressesOf(members: readonly GroupMember[]): MemberAddress[] {
  return members.map(({ id, host, port, witness }) => ({
    id,
    address: `${host}:${port}`,
    ...(witness && { witness }),
  }))
}

/** `address` is host:port. */
export function memberAt(id: string, address: string): Omit<GroupMember, 'witness'> {
  const colon = address.lastIndexOf(':')
  return { id, host: address.slice(0, colon), port: Number(address.slice(colon + 1)) }
}

export function isWitness({
  members,
  selfId,
}: Pick<LedgerSettings, 'members' | 'selfId'>): boolean {
  return members.some(({ id, witness }) => id === selfId && witness === true)
}

/** To clients and operators, an election lasts until a data replica leads. */
export function shownRole(role: Role, settings: LedgerSettings): Role {
  return role === 'leader' && isWitness(settings) ? 'candidate' : role
}

/** The replicas in this replica's settings. */
export function memberIdsOf({ members, selfId }: LedgerSettings): string[] {
  return members.length === 0 ? [selfId] : members.map(({ id }) => id)
}

export interface LedgerSettings {
  readonly group: string
  readonly selfId: string
  /** All replicas, including this one. Empty for a single replica, which opens no port. */
  readonly members: readonly GroupMember[]
  /**
   * This replica is waiting to be added to a running Raft group, and belongs to none until then.
   * `members` needs only this replica. Once it is added, the log overrides both settings.
   */
  readonly joins?: boolean
  /**
   * For this long, empty replicas bootstrap a Raft group only if all `members` participate;
   * afterwards a majority is enough. Infinity: always all. Default {@link
   * DEFAULT_FOUNDING_WAIT_MS}.
   */
  readonly foundingWaitMs?: number
  /** Local address of the peer port; `0.0.0.0` for all. */
  readonly bindAddress: string
  /** TLS between replicas; plaintext if absent. */
  readonly tls?: PeerTlsSettings
  /** What replicas prove to each other; absent: nothing. */
  readonly secrets?: PeerSecrets | undefined
  /** The replica that should be the leader whenever possible; none by default. */
  readonly preferredLeaderId?: string
  /** Several such replicas, in order of preference. Overrides `preferredLeaderId`. */
  readonly preferredLeaderIds?: readonly string[]
  /**
   * A follower without contact with its leader for this long, plus a random jitter of up to 50%,
   * starts an election. With a low value, a short pause of the leader causes an election; with a
   * high one, failover is slow.
   */
  readonly electionTimeoutMs: number
  /** A leader sends to each follower at least this often; at most half of the election timeout. */
  readonly heartbeatIntervalMs: number
  /** The same while nothing else happens, if that is longer. Absent: the same. */
  readonly quietHeartbeatIntervalMs?: number
  /** A leadership transfer still accepts entries for at least this long. Absent: not at all. */
  readonly transferGraceMs?: number
  readonly store: StoreConfig
  /** The size of a segment file; must be equal on all replicas. */
  readonly segmentBytes: number
  /**
   * True: an entry commits once a majority has it on disk (fdatasync). False: once a majority has
   * it in memory.
   */
  readonly syncBeforeAck: boolean
  /** The size of the log's tail that is kept in shared memory. */
  readonly arenaBytes: number
  /** Size of the longest possible entry, including its header of 48 bytes. */
  readonly maxEntryBytes: number
  /**
   * The `channel` field of the no-op entries that open terms. 0, the default, when their bodies are
   * enough to recognise them.
   */
  readonly barrierChannel?: number
}
