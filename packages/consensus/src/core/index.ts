/** The exports of the pure Raft state machine. */
export type { HardState, TermSpan } from '@ringledger/protocol'
export { checkConfig, type NodeId, type RaftConfig } from './config.ts'
export type {
  ChangeEnded,
  Effects,
  Persist,
  ReadResult,
  RoleChange,
  TransferEnded,
} from './effects.ts'
export { identityConflict, isRecovering } from './identity.ts'
export type { AppendPlan } from './leader.ts'
export { isPeerMessage } from './message-check.ts'
export { describeMessage } from './message-text.ts'
export {
  type Admit,
  type Append,
  type AppendReply,
  type Healing,
  type Identity,
  type Install,
  type LocalMessage,
  type Members,
  type MembershipChange,
  type MembersSaved,
  type Message,
  NO_TERM,
  type PeerMessage,
  type PreVote,
  type PreVoteReply,
  type RecoveredLog,
  type Removed,
  type TimeoutNow,
  type Vote,
  VoteRefusal,
  type VoteReply,
} from './messages.ts'
export { ProgressState } from './progress.ts'
export { Raft } from './raft.ts'
export { type PeerStatus, type RaftStatus, Role } from './status.ts'
