/** The roles of the state machine, and its status for operators. */
import type { ReplicaIdentity } from '@ringledger/base'
import type { Member } from '@ringledger/protocol'
import type { NodeId } from './config.ts'
import type { Healing } from './messages.ts'
import type { ProgressState } from './progress.ts'

export const Role = {
  /** Follows a leader, or waits for one. */
  follower: 'follower',
  /** Polls whether it could win an election. Its term has not changed yet. */
  preCandidate: 'preCandidate',
  /** Has started a new term and requests votes. */
  candidate: 'candidate',
  /** Decides the order of writes. */
  leader: 'leader',
  /** Has stopped after a storage failure or a broken invariant. Responds to nothing. */
  halted: 'halted',
} as const
export type Role = (typeof Role)[keyof typeof Role]

export interface PeerStatus {
  readonly id: NodeId
  readonly connected: boolean
  /** False for a learner, which cannot lead. */
  readonly votes: boolean
  /** A witness cannot lead either. */
  readonly witness: boolean
  /** True while it is on a new disk that is not admitted yet: it cannot lead either. */
  readonly recovering: boolean
  readonly state: ProgressState
  readonly matchPosition: number
  readonly nextPosition: number
  /** Whether its disk was full at its last reply. */
  readonly diskFull: boolean
  /** Ticks since its last reply. */
  readonly silentTicks: number
}

export interface RaftStatus {
  readonly selfId: NodeId
  readonly role: Role
  readonly term: number
  readonly votedFor: NodeId | null
  readonly leaderId: NodeId | null
  readonly firstPosition: number
  readonly commitPosition: number
  readonly durablePosition: number
  readonly endPosition: number
  readonly lastIndex: number
  readonly lastTerm: number
  /** Leader: where the first entry of its own term starts. Otherwise -1. */
  readonly termStartPosition: number
  readonly transferTarget: NodeId | null
  /** Whether this node's disk has no space for more of the log. */
  readonly diskFull: boolean
  /** Why the role or the leader last changed, as text for people. */
  readonly lastElectionReason: string
  /**
   * Set while this node neither votes nor campaigns, because it lacks entries that it acknowledged.
   */
  readonly healing: Healing | null
  readonly identity: ReplicaIdentity
  /** Why no leader can be elected, as text for people; empty if no such reason is known. */
  readonly blocked: string
  /** All replicas, including learners. Excludes this one if it was removed or is not added yet. */
  readonly members: readonly Member[]
  /** Whether the latest membership change is not known to be committed. */
  readonly changing: boolean
  /** Empty unless this replica is the leader. */
  readonly peers: readonly PeerStatus[]
}
