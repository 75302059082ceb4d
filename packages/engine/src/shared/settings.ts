/** The settings of one member of a group: plain values, because they are passed in `workerData`. */
import type { MemberAddress, Recovered, StoreConfig } from '@ringledger/io'
import type { PeerTlsSettings } from '@ringledger/network'

export interface GroupMember {
  /** A letter and a number, such as `n0`. */
  readonly id: string
  readonly host: string
  /** Where this member listens for the others; Apache calls it the DLedger port. */
  readonly port: number
}

/**
 * A node with a log belongs to its group already, also if that never changed its members. Without
 * this rule, a file that was copied to all of them would leave the group without any.
 */
export function joiningOnlyIfNew(settings: LedgerSettings, recovered: Recovered): LedgerSettings {
  const { tail, hardState } = recovered
  const isMember = tail.endPosition > tail.firstPosition && hardState.lists === undefined
  return settings.joins === true && isMember ? { ...settings, joins: false } : settings
}

/** Longer than a restart of the replica that has the log usually takes. */
export const DEFAULT_FOUNDING_WAIT_MS = 7_000

export function addressesOf(members: readonly GroupMember[]): MemberAddress[] {
  return members.map(({ id, host, port }) => ({ id, address: `${host}:${port}` }))
}

/** `address` is host:port. */
export function memberAt(id: string, address: string): GroupMember {
  const colon = address.lastIndexOf(':')
  return { id, host: address.slice(0, colon), port: Number(address.slice(colon + 1)) }
}

/** The members with which this node is configured. */
export function memberIdsOf({ members, selfId }: LedgerSettings): string[] {
  return members.length === 0 ? [selfId] : members.map(({ id }) => id)
}

export interface LedgerSettings {
  readonly group: string
  readonly selfId: string
  /** All members, including this one. Empty: a group of one, which opens no port. */
  readonly members: readonly GroupMember[]
  /**
   * This node is to be added to a group that runs, and belongs to none until then. Of `members`
   * only this node is needed. Once it was added, the log knows better than both.
   */
  readonly joins?: boolean
  /**
   * For this long, empty replicas found a group only if all `members` take part; then a majority is
   * enough. Infinity: always all. Absent: {@link DEFAULT_FOUNDING_WAIT_MS}.
   */
  readonly foundingWaitMs?: number
  /** Local address of the peer port; `0.0.0.0` for all. */
  readonly bindAddress: string
  /** How members speak with each other; absent: in clear text. */
  readonly tls?: PeerTlsSettings
  /** The member that should lead whenever it can; none by default. */
  readonly preferredLeaderId?: string
  /**
   * A follower that hears nothing from its leader for this long starts an election; a random part
   * of up to half of it is added each time. With a low value a short pause of the leader causes an
   * election; with a high one it takes long to replace a leader that has failed.
   */
  readonly electionTimeoutMs: number
  /** A leader sends to each follower at least this often; at most half of the election timeout. */
  readonly heartbeatIntervalMs: number
  /** The same while nothing else happens, if that is longer. Absent: the same. */
  readonly quietHeartbeatIntervalMs?: number
  readonly store: StoreConfig
  /** Size of a data file (segment); must be equal on all members. */
  readonly segmentBytes: number
  /**
   * True: an entry commits once a majority has it on disk (fdatasync). False: once a majority has
   * it in memory.
   */
  readonly syncBeforeAck: boolean
  /** How much of the newest part of the log is kept in shared memory. */
  readonly arenaBytes: number
  /** Size of the longest possible entry, including its header of 48 bytes. */
  readonly maxEntryBytes: number
  /**
   * The `channel` field of the no-op entries that open terms. 0, the default, when their bodies are
   * enough to recognise them.
   */
  readonly barrierChannel?: number
}
