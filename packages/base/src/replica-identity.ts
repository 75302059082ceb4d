/**
 * A store's identity: its Raft group, and the incarnation of the replica's disk. Consensus decides
 * it, io saves it and network exchanges it, without importing each other.
 */
import { areSuccessions, type Succession } from './succession.ts'

export const Standing = {
  /**
   * An empty or copied disk that has not contacted a Raft group. It can only help bootstrap one.
   */
  new: 'new',
  /** Has voted to bootstrap a Raft group, and has had no contact with its leader yet. */
  founder: 'founder',
  /** A new disk in an existing Raft group. It neither votes nor counts until a leader admits it. */
  recovering: 'recovering',
  /** Has kept every promise that was made in its name. */
  member: 'member',
} as const
export type Standing = (typeof Standing)[keyof typeof Standing]

export interface ReplicaIdentity {
  /** Random. It changes whenever the store is found to be empty, copied or relocated. */
  readonly diskId: string
  /** `recovering` is never saved here: the record of lost entries holds it. */
  readonly standing: Standing
  /** Empty until the Raft group is bootstrapped, or until an upgraded one has acquired an id. */
  readonly groupId: string
  /** Whether `groupId` is final. Before that, a later leader may replace it. */
  readonly groupCommitted: boolean
  /** The Raft group continues the log of another one, and must never connect to that one. */
  readonly restored: boolean
  /** The Raft groups that it replaces. The claims apply once `groupId` is final. */
  readonly supersedes?: readonly Succession[]
}

/** Of a replica that has no store yet. */
export const NO_IDENTITY: ReplicaIdentity = {
  diskId: '',
  standing: Standing.new,
  groupId: '',
  groupCommitted: false,
  restored: false,
}

/** The term and end of a loss whose extent is unknown, in the record of lost entries. */
export const UNKNOWN_LOSS: number = Number.MAX_SAFE_INTEGER

/** The standing of a store that was written without an identity. */
export function inferStanding(
  lastTerm: number,
  votedFor: string | null,
  lost: { readonly term: number } | null | undefined,
): Standing {
  if (lost?.term === UNKNOWN_LOSS) return Standing.new
  if (lastTerm >= 0 || lost) return Standing.member
  return votedFor === null ? Standing.new : Standing.founder
}

/** Ids appear in log lines. */
export function isIdentifier(value: unknown): value is string {
  return typeof value === 'string' && /^[\w-]{0,64}$/.test(value)
}

export function isReplicaIdentity(value: unknown): value is ReplicaIdentity {
  if (typeof value !== 'object' || value === null) return false
  const { diskId, standing, groupId, groupCommitted, restored } = value as Record<string, unknown>
  if (!isIdentifier(diskId) || !isIdentifier(groupId)) return false
  if (typeof groupCommitted !== 'boolean' || typeof restored !== 'boolean') return false
  if (groupCommitted && groupId === '') return false
  if ('supersedes' in value && !areSuccessions(value.supersedes)) return false
  return typeof standing === 'string' && Object.hasOwn(Standing, standing)
}
