/**
 * The messages that the machine receives, from peers and from its driver. Owns the invariant:
 * `term` in a message between peers is always the sender's own current term.
 */
import type { ReplicaIdentity } from '@ringledger/base'
import type { LogTail, Membership, Memberships, TermSpan } from '@ringledger/protocol'
import type { NodeId } from './config.ts'

/** The term where there is no entry. It is below every real term (Apache's terms start at 0). */
export const NO_TERM = -1

/** What the machine starts with: the log on disk, and what is known about it. */
export interface RecoveredLog extends LogTail {
  /**
   * A position that is known to be committed, from a checkpoint. Lowered to `endPosition` if it is
   * higher.
   */
  readonly commitPosition?: number
  /** Set if the node must not take part in decisions yet: see healing.ts. */
  readonly healing?: Healing
  /** Absent: the driver saves no identity, and the machine works without disk and group ids. */
  readonly identity?: ReplicaIdentity
}

/** What this node has to recover before it votes again. */
export interface Healing {
  /**
   * Where the last entry before the first damaged one ends; Infinity if none is damaged. The node
   * acknowledges nothing beyond it.
   */
  readonly soundPosition: number
  /**
   * Where the log once ended, if its end was lost: entries up to there may have been acknowledged.
   * 0 if nothing is missing at the end.
   */
  readonly untilPosition: number
  /** The saved term at the time of the loss. Both are unknown on a new disk: see admission.ts. */
  readonly term: number
}

/** Why a vote or pre-vote was refused. */
export const VoteRefusal = {
  /** The vote was granted. */
  none: 'none',
  /** The voter leads, or hears a leader. */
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
  /** A random number that decides between two equal candidates, so that only one goes on. */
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
  /** See `VoteReply`. */
  readonly learns?: boolean
}

export interface Vote extends Addressed {
  readonly type: 'vote'
  readonly lastTerm: number
  readonly endPosition: number
  /** The leader has asked for this election. Voters must not refuse because the leader is alive. */
  readonly transfer: boolean
  /** The sender knows no group, and wants to found one with this id. */
  readonly founds?: string
}

export interface VoteReply extends Addressed {
  readonly type: 'voteReply'
  readonly granted: boolean
  readonly reason: VoteRefusal
  /** Sent only by 3057885, whose replicas respond on a new disk. Such a vote does not count. */
  readonly learns?: boolean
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
 * "You lack entries that my log no longer has: drop your log and start an empty one at
 * `firstPosition`. Everything before is committed." The answer is an AppendReply. Until it comes,
 * this message takes the place of the heartbeat.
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
   * If accepted: up to here the log equals the leader's, durable or not. If refused: the position
   * at which the leader should compare next.
   */
  readonly endPosition: number
  /**
   * If refused because of a wrong term at `prevPosition`: the term found there. Otherwise
   * `NO_TERM`.
   */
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
 * The leader's lists of members. A peer gets the entry with which a list begins, and all later
 * ones, only after it has answered that it has the list. Never sent while the members have not
 * changed.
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

/**
 * "You are no member any more." From any member, also to a node that comes back with its old disk.
 */
export interface Removed extends Addressed {
  readonly type: 'removed'
  readonly committed: Membership
}

/** The sender's identity has changed, or was asked for. */
export interface Identity extends Addressed {
  readonly type: 'identity'
  readonly identity: ReplicaIdentity
  /** The sender leads the receiver in `term`, so its group id is to be adopted. */
  readonly leads: boolean
  /** The receiver is to respond with its own. */
  readonly asks: boolean
}

/** "Disk `diskId` is a member once it holds everything before `untilPosition`." */
export interface Admit extends Addressed {
  readonly type: 'admit'
  readonly diskId: string
  readonly untilPosition: number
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

/** One step; a new server is added, and promoted when it has caught up. */
export type MembershipChange =
  /** As a learner: it copies the log and has no vote. */
  | { readonly kind: 'add'; readonly id: NodeId; readonly address: string }
  /** The learner gets a vote. */
  | { readonly kind: 'promote'; readonly id: NodeId }
  | { readonly kind: 'remove'; readonly id: NodeId }

/** What the node's own driver reports. */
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
  /** There is a new connection to the peer. Whatever was on its way before is lost. */
  | {
      readonly type: 'peerConnected'
      readonly id: NodeId
      /** Whether it understands lists of members. Nodes of older releases do not. */
      readonly readsLists?: boolean
      /** Absent if it runs a release without identities. */
      readonly identity?: ReplicaIdentity | undefined
    }
  /** A connection was rejected because of `identityConflict`. */
  | { readonly type: 'peerRejected'; readonly id: NodeId; readonly reason: string }
  | { readonly type: 'peerDisconnected'; readonly id: NodeId }
  /** Hand leadership to `target`. The `transferEnded` effect is the answer. */
  | { readonly type: 'transfer'; readonly target: NodeId }
  /** Change the members. The `changeEnded` effect is the answer. */
  | { readonly type: 'changeMembers'; readonly change: MembershipChange }
  /** Ask for a linearizable read. A `reads` effect with the same id is the answer. */
  | { readonly type: 'readIndex'; readonly id: number }
  /** Retention has deleted everything before `firstPosition`, the start of a committed entry. */
  | { readonly type: 'trimmed'; readonly firstPosition: number; readonly firstIndex: number }
  /** Damaged entries were replaced. For `soundPosition` see `Healing`. */
  | { readonly type: 'mended'; readonly soundPosition: number }
  /** Leader: nothing is committed, because followers need an entry that is corrupt here. */
  | { readonly type: 'stalled' }
  /** The disk has no space for more of the log (true), or has some again (false). */
  | { readonly type: 'diskFull'; readonly full: boolean }
  /** A write or sync has failed: this node must never answer again. */
  | { readonly type: 'storageFailed'; readonly reason: string }

export type Message = PeerMessage | LocalMessage
