/**
 * The messages that the state machine receives, from peers and from its driver. Invariant: `term`
 * in a message between peers is always the sender's current term.
 */
import type { Degradation, DiskLevel, ReplicaIdentity } from '@ringledger/base'
import type { LogTail, Membership, Memberships, TermSpan } from '@ringledger/protocol'
import type { NodeId } from './config.ts'

/** The term where there is no entry. It is below every real term (Apache's terms start at 0). */
export const NO_TERM = -1

/** The initial state of the state machine: the log on disk and its metadata. */
export interface RecoveredLog extends LogTail {
  /**
   * A position that is known to be committed, from a checkpoint. Lowered to `endPosition` if it is
   * higher.
   */
  readonly commitPosition?: number
  /**
   * The owner's saved state contains the entries up to here. They were committed, even if
   * `commitPosition` is older, so the replica halts instead of truncating them.
   */
  readonly derivedPosition?: number
  /** Set if the node must not take part in decisions yet: see healing.ts. */
  readonly healing?: Healing
  /**
   * If absent, the driver saves no identity, and the state machine runs without disk and group ids.
   */
  readonly identity?: ReplicaIdentity
}

/** The data that this replica must recover before it votes again. */
export interface Healing {
  /**
   * The end of the last entry before the first corrupt one; Infinity if there is none. The replica
   * acknowledges nothing beyond it.
   */
  readonly soundPosition: number
  /**
   * The former end of the log, if its tail was lost: entries up to there may have been
   * acknowledged. 0 if the tail is intact.
   */
  readonly untilPosition: number
  /** The saved term at the time of the loss. Both are unknown on a new disk: see admission.ts. */
  readonly term: number
}

/** The start of a segment, at which a log may begin. */
export interface LogStart {
  readonly firstPosition: number
  readonly firstIndex: number
}

/** Why a vote or pre-vote was rejected. */
export const VoteRefusal = {
  /** The vote was granted. */
  none: 'none',
  /** The voter is the leader, or is in contact with one. */
  leaderAlive: 'leaderAlive',
  /** The candidate's log lacks entries that the voter has. */
  logBehind: 'logBehind',
  /** The candidate's term is not higher than the voter's. */
  termBehind: 'termBehind',
  /** The voter has voted for another candidate in this term. */
  alreadyVoted: 'alreadyVoted',
  /** The voter is campaigning, too, and takes precedence (only for a pre-vote). */
  contended: 'contended',
} as const
export type VoteRefusal = (typeof VoteRefusal)[keyof typeof VoteRefusal]

interface Addressed {
  readonly from: NodeId
  readonly to: NodeId
  readonly term: number
}

/** "Would you vote for me in `nextTerm`?" It changes no state at the receiver. */
export interface PreVote extends Addressed {
  readonly type: 'preVote'
  readonly nextTerm: number
  readonly lastTerm: number
  readonly endPosition: number
  /** A random tie-breaker between two equal candidates, so that only one continues. */
  readonly priority: number
  /** The sender's time in ticks. The reply returns it. */
  readonly askedTick: number
  /** See `Vote`. */
  readonly founds?: string
}

export interface PreVoteReply extends Addressed {
  readonly type: 'preVoteReply'
  readonly nextTerm: number
  /** `askedTick` of the request. */
  readonly askedTick: number
  readonly granted: boolean
  readonly reason: VoteRefusal
}

export interface Vote extends Addressed {
  readonly type: 'vote'
  readonly lastTerm: number
  readonly endPosition: number
  /** The leader requested this election. Voters must not reject it because the leader is alive. */
  readonly transfer: boolean
  /** The sender belongs to no Raft group, and wants to bootstrap one with this id. */
  readonly founds?: string
}

export interface VoteReply extends Addressed {
  readonly type: 'voteReply'
  readonly granted: boolean
  readonly reason: VoteRefusal
  /** The voter may lack entries that it has acknowledged: see `PowerLoss`. */
  readonly hasLostPower?: boolean
}

/**
 * The bytes of the entries in [prevPosition, endPosition) follow the message. Without entries it is
 * a heartbeat.
 */
export interface Append extends Addressed {
  readonly type: 'append'
  readonly prevPosition: number
  /** Term of the entry that ends at `prevPosition`. */
  readonly prevTerm: number
  readonly endPosition: number
  /** Index of the entry that ends at `endPosition`; -1 without entries. */
  readonly lastIndex: number
  /** The terms of the entries, ascending. The first span may start before `prevPosition`. */
  readonly spans: readonly TermSpan[]
  readonly commitPosition: number
  /** Counts the rounds of heartbeats and the probes. The reply returns it. */
  readonly round: number
}

/**
 * "You are missing entries that my log no longer has: discard your log and start an empty one at
 * `firstPosition`. Everything before is committed." The response is an AppendReply. Until it
 * arrives, this message replaces the heartbeat.
 */
export interface Install extends Addressed {
  readonly type: 'install'
  readonly firstPosition: number
  readonly firstIndex: number
  readonly round: number
  /** The newest committed configuration, whose entry may be among the deleted ones. */
  readonly committed?: Membership
}

export interface AppendReply extends Addressed {
  readonly type: 'appendReply'
  readonly accepted: boolean
  /**
   * The end of an entry. Everything before it is durable here and equal to the log of this term's
   * leader.
   */
  readonly matchPosition: number
  /**
   * If accepted: the log matches the leader's up to here, durable or not. If rejected: the position
   * that the leader should probe next.
   */
  readonly endPosition: number
  /** If rejected for a wrong term at `prevPosition`: the term found there. Otherwise `NO_TERM`. */
  readonly conflictTerm: number
  readonly round: number
  /** The sender's disk is full: it may fall behind, and should not become leader. */
  readonly diskFull: boolean
}

/** "Campaign now, without a pre-vote": for a transfer, or because the leader's disk failed. */
export interface TimeoutNow extends Addressed {
  readonly type: 'timeoutNow'
}

/**
 * The leader's membership configurations. A peer receives a configuration's entry, and all later
 * ones, only after it has acknowledged the configuration. Not sent until membership has changed.
 */
export interface Members extends Addressed, Memberships {
  readonly type: 'members'
  readonly round: number
}

/** The list whose entry begins here is saved. */
export interface MembersSaved extends Addressed {
  readonly type: 'membersSaved'
  readonly firstPosition: number
  readonly listTerm: number
}

/** "You were removed." Sent by any replica, including to one that returns with its old disk. */
export interface Removed extends Addressed {
  readonly type: 'removed'
  readonly committed: Membership
}

/** The sender's identity has changed, or was requested. */
export interface Identity extends Addressed {
  readonly type: 'identity'
  readonly identity: ReplicaIdentity
  /** The sender is the receiver's leader in `term`, so its Raft group id must be adopted. */
  readonly leads: boolean
  /** The receiver is to respond with its own. */
  readonly asks: boolean
}

/** "Disk `diskId` is admitted once it has everything before `untilPosition`." */
export interface Admit extends Addressed {
  readonly type: 'admit'
  readonly diskId: string
  readonly untilPosition: number
  readonly round: number
}

/** To a witness: "Everything before `position` is committed and on every voting data replica." */
export interface Floor extends Addressed {
  readonly type: 'floor'
  readonly position: number
  readonly round: number
}

export type PeerMessage =
  | PreVote
  | PreVoteReply
  | Vote
  | VoteReply
  | Append
  | Install
  | AppendReply
  | TimeoutNow
  | Members
  | MembersSaved
  | Removed
  | Identity
  | Admit
  | Floor

interface Distance {
  /**
   * A distant replica always lacks the entries of one round trip. With this, it counts as caught up
   * while they fit the in-flight window, instead of one batch.
   */
  readonly distant?: true
}

/** One step; a new server is added, and promoted when it has caught up. */
export type MembershipChange =
  /** As a learner: it copies the log and has no vote. */
  | { readonly kind: 'add'; readonly id: NodeId; readonly address: string; readonly witness?: true }
  /** The learner gets a vote. */
  | ({ readonly kind: 'promote'; readonly id: NodeId } & Distance)
  /** The voter becomes a learner. For majorities that is the same as its removal. */
  | ({ readonly kind: 'demote'; readonly id: NodeId } & Distance)
  /** `force`: even if too few data replicas remain beside the witnesses. */
  | ({ readonly kind: 'remove'; readonly id: NodeId; readonly force?: true } & Distance)

export interface Health {
  /** Undefined while the replica is healthy. */
  readonly cause: Degradation | undefined
  /**
   * Of a peer: its highest recent lag. Of this replica: its present lag if that is above the limit,
   * or else 0. A leader thus compares its present with a follower's worst.
   */
  readonly lagMs: number
  /** Absent for a peer that writes nothing to a full disk, such as a library. */
  readonly diskLevel?: DiskLevel | undefined
}

/** The messages from the replica's own driver. */
export type LocalMessage =
  /**
   * Everything before `position` (the end of an entry) is synced. It only grows, except after a
   * truncation.
   */
  | { readonly type: 'durable'; readonly position: number }
  /** The hard state of `persist.id` is synced, and so are all older ones. */
  | { readonly type: 'hardStateSaved'; readonly id: number }
  /** The truncation of the last `truncate` effect is synced. */
  | { readonly type: 'truncated' }
  /** The leader's driver has appended entries of the current term; the log now ends here. */
  | { readonly type: 'appended'; readonly endPosition: number; readonly lastIndex: number }
  /** There is a new connection to the peer. Messages in flight on the previous one are lost. */
  | {
      readonly type: 'peerConnected'
      readonly id: NodeId
      /** Absent only in tests and benchmarks, where the peer then counts as admitted. */
      readonly identity?: ReplicaIdentity | undefined
    }
  /** A connection was rejected because of `identityConflict`. */
  | { readonly type: 'peerRejected'; readonly id: NodeId; readonly reason: string }
  | { readonly type: 'peerDisconnected'; readonly id: NodeId }
  /** Transfer leadership to `target`. Completes with the `transferEnded` effect. */
  | { readonly type: 'transfer'; readonly target: NodeId }
  /** Change the membership. Completes with the `changeEnded` effect. */
  | { readonly type: 'changeMembers'; readonly change: MembershipChange }
  /** Request a linearizable read. Completes with a `reads` effect with the same id. */
  | { readonly type: 'readIndex'; readonly id: number }
  /** Retention has deleted everything before `firstPosition`, the start of a committed entry. */
  | { readonly type: 'trimmed'; readonly firstPosition: number; readonly firstIndex: number }
  /** Leader: the segment that contains the floor starts here. A new witness needs nothing older. */
  | ({ readonly type: 'floorSegment' } & LogStart)
  /** Corrupt entries were replaced. For `soundPosition`, see `Healing`. */
  | { readonly type: 'mended'; readonly soundPosition: number }
  /** Leader: nothing is committed, because followers need an entry that is corrupt here. */
  | { readonly type: 'stalled' }
  /** The health of this replica or of a peer has changed. */
  | { readonly type: 'health'; readonly id: NodeId; readonly health: Health }
  /** A frame from the peer is incomplete, and has grown to `arrivedBytes`. */
  | { readonly type: 'receiving'; readonly id: NodeId; readonly arrivedBytes: number }
  /** These ticks have passed while the driver was quiescent, and will not be delivered. */
  | { readonly type: 'ticksSkipped'; readonly ticks: number }
  /** A write or sync has failed: this replica must never respond again. */
  | { readonly type: 'storageFailed'; readonly reason: string }

export type Message = PeerMessage | LocalMessage
