/**
 * The options of a replica: its dependencies, and the hooks through which it reports to its owner.
 */
import type { DebugLog, LogSink } from '@ringledger/base'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import type { ChangeEnded, PeerMessage, Raft, Role } from './core/index.ts'
import type { LogEnd } from './entry-writer.ts'
import type { CatchUpReader, EntryCheck, EntrySeal, LogStorage, PeerTransport } from './ports.ts'

export interface ReplicaHooks {
  /**
   * A valid body for the entry that opens a term. `patchBarrier` can write the entry's position
   * into it before the checksums are computed. `mayLackCommits`: a power loss may have taken
   * committed entries, whose positions this leader reuses.
   */
  barrier(term: number, mayLackCommits?: boolean): Buffer
  patchBarrier(view: DataView, bodyOffset: number, bodyPosition: number): void
  /**
   * `barrierEnd` is set on a leader: it may serve once the log is applied up to there. On a
   * follower, `leaderId` is empty while a witness leads.
   */
  onRole(role: Role, term: number, leaderId: string, barrierEnd: number, reason: string): void
  /** Readers may now read up to `position`, which is also in `arena.committed`. */
  onCommit(position: number): void
  /**
   * Whether a leader's readers may see committed entries that are not on its own disk yet. They
   * must then write nothing derived from those before `arena.durable` covers them. Absent: no.
   */
  mayReadUnsynced?(): boolean
  /**
   * The result of `readIndex`. At the time of the request, this replica was the leader and
   * everything up to `position` was committed. -1: this replica is not the serving leader.
   */
  onReadIndex?(id: number, position: number): void
  /** The result of `transfer`. `done` is true if this replica has stepped down. */
  onTransferEnded?(target: string, done: boolean, reason: string): void
  /** The result of `changeMembers`. */
  onChangeEnded?(ended: ChangeEnded): void
  /** The replica has halted. Nothing that it stores may be acknowledged any more. */
  onHalted(reason: string): void
  /** The log is about to be deleted and started again elsewhere. `onLogReset` will follow. */
  onResetBegins?(): void
  /**
   * The log was reset and now starts, empty, at `firstPosition`. Everything before is committed,
   * but state that depends on it must be fetched from another replica.
   */
  onLogReset?(firstPosition: number, firstIndex: number): void
  log: LogSink
  /** Absent: no debug output. */
  debug?: DebugLog | undefined
}

export interface ReplicaOptions {
  raft: Raft
  arena: LogArena
  end: LogEnd
  /** The position up to which the log is known to be committed at the start. */
  committedPosition: number
  segmentBytes: number
  storage: LogStorage
  peers: PeerTransport<PeerMessage>
  /** The other replicas at startup. */
  peerIds: readonly string[]
  reader: CatchUpReader
  /** False: an entry counts as durable once it is in memory. */
  syncBeforeAck: boolean
  /** Without `syncBeforeAck`: it counts only once `onWritten` has reported it (ASYNC_FLUSH). */
  writeBeforeAck?: boolean | undefined
  /** The log may lack entries that were acknowledged before their sync. */
  hasLostPower?: boolean | undefined
  /**
   * The end of the last entry before the first corrupt one at recovery; Infinity if there is none.
   */
  soundPosition?: number
  /** The limit of appended but uncommitted bytes. Further entries are rejected as busy. */
  maxUncommittedBytes: number
  hooks: ReplicaHooks
  /** Checks most payloads in one call; absent: all are checked entry by entry. */
  entryCheck?: EntryCheck | undefined
  /** Absent: JavaScript does it. */
  entrySeal?: EntrySeal | undefined
  /** The channel of the entries that open terms; 0 if they are recognised by their bodies. */
  barrierChannel?: number
  /** Requests that `endTurn` is called soon. Called when a file was read. */
  wake(): void
}
