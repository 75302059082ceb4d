/**
 * What the core thread needs of the log that it writes: `LedgerCore` of the engine, a Raft log, or
 * `PlainCore` of plain-log in plain mode.
 */

import type { ReplicaIdentity } from '@ringledger/base'
import type { CommittedBoundary, LogEnd, MembershipChange } from '@ringledger/consensus'
import type { ForeignMessage, RaftGroupView } from '@ringledger/engine/internal'
import type { PeerPiece } from '@ringledger/network'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import type { AppendableLog } from './log-appender.ts'

export interface CoreReplica extends AppendableLog, RunLog {
  readonly leading: boolean
  /** This node leads, but takes no messages at the moment. */
  readonly handingOver: boolean
  /** Messages that end here or below may be acknowledged. */
  readonly committedPosition: number
  readonly committedBoundary: CommittedBoundary
}

/** Both logs do this. */
export interface CoreLog {
  readonly arena: LogArena
  readonly replica: CoreReplica
  /** @throws LedgerError PORT_BUSY, BAD_CONFIG */
  start(): Promise<void>
  /** The first half of a turn's end: takes in what the IO thread has done. */
  pollStorage(): void
  /** The second half: the turn's messages go to the disk. */
  endTurn(): void
  transfer(targetId?: string): void
  /** Resolves when the IO thread has everything and was told to close the store. */
  close(): Promise<void>
}

/** A leader's log, to which a run of entries is added in one call. */
export interface RunLog {
  readonly term: number
  readonly end: LogEnd
  /** Makes room behind the log's end. Negative: a ClaimRefusal. */
  claimRun(sizeBytes: number, mayCross: true): number
  /** `lapEnd`: where the entry ends that crossed the end of a lap of the arena; 0: none did. */
  sealRun(end: LogEnd, lapEnd: number): void
}

/** Only the Raft log has peers, and deletes its own files. */
export interface RaftLog extends CoreLog {
  preferLeader(id: string): void
  /** The port for peers; 0 when none is open. */
  readonly peerPort: number
  readonly damagedEntries: number
  /** Every member has said so at its newest connection. */
  readonly everyMemberReadsUsers: boolean
  readonly groupView: RaftGroupView
  readonly groupId: string
  readonly blocked: string
  readonly replica: CoreReplica & { readonly raft: { readonly identity: ReplicaIdentity } }
  /** See `LedgerCore`. */
  changeMembers(change: MembershipChange, ended: (rejection: string) => void): void
  trim(position: number, committed: CommittedBoundary): void
  sendForeign(to: string, message: ForeignMessage, pieces: readonly PeerPiece[]): boolean
}
