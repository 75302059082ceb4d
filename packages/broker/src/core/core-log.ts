/**
 * The core thread's interface to its log: the engine's `LedgerCore` (Raft), or `PlainCore` in plain
 * mode.
 */

import type { LogEnd, MembershipChange } from '@ringledger/consensus'
import type { ForeignMessage, OwnHealth, RaftGroupView } from '@ringledger/engine/internal'
import type { PeerPiece } from '@ringledger/network'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import type { FollowerView } from './follower-readiness.ts'
import type { AppendableLog } from './log-appender.ts'

export interface CoreReplica extends AppendableLog, RunLog {
  readonly leading: boolean
  /** This replica is the leader, but accepts no messages during a leadership transfer. */
  readonly handingOver: boolean
  /** Messages that end here or below may be acknowledged. */
  readonly committedPosition: number
}

/** The operations that both logs support. */
export interface CoreLog {
  readonly arena: LogArena
  readonly replica: CoreReplica
  /** @throws LedgerError PORT_BUSY, BAD_CONFIG */
  start(): Promise<void>
  /** The first half of a turn's end: processes the IO thread's completions. */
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
  /** Claims space after the log's end. Negative: a ClaimRefusal. */
  claimRun(sizeBytes: number, mayCross: true): number
  /** `lapEnd`: where the entry ends that crossed the end of a lap of the arena; 0: none did. */
  sealRun(end: LogEnd, lapEnd: number): void
}

/** Only the Raft log has peers, and deletes its own files. */
export interface RaftLog extends CoreLog {
  preferLeader(id: string): void
  vetoFounding(reason: string): void
  /** The port for peers; 0 when none is open. */
  readonly peerPort: number
  readonly damagedEntries: number
  readonly groupView: RaftGroupView
  readonly health: OwnHealth
  readonly groupId: string
  readonly blocked: string
  readonly admitsWithoutSecret?: boolean | undefined
  readonly secretMismatchIds?: readonly string[] | undefined
  readonly replica: CoreReplica & { readonly raft: FollowerView }
  /** See `LedgerCore`. */
  changeMembers(change: MembershipChange, ended: (rejection: string) => void): void
  trimApplied(position: number): void
  sendForeign(to: string, message: ForeignMessage, pieces: readonly PeerPiece[]): boolean
}
