/** The options of a replica: what it works with, and what it reports to its owner. */
import type { DebugLog, LogSink } from '@ringledger/base'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import type { ChangeEnded, PeerMessage, Raft, Role } from './core/index.ts'
import type { LogEnd } from './entry-writer.ts'
import type { CatchUpReader, EntryCheck, EntrySeal, LogStorage, PeerTransport } from './ports.ts'

export interface ReplicaHooks {
  /**
   * A valid body for the entry that opens a term. `patchBarrier` can write the entry's place in the
   * log into it before the checksums are computed.
   */
  barrier(term: number): Buffer
  patchBarrier(view: DataView, bodyOffset: number, bodyPosition: number): void
  /** `barrierEnd` is set on a leader: it may serve once the log is applied up to there. */
  onRole(role: Role, term: number, leaderId: string, barrierEnd: number, reason: string): void
  /** Readers may now read up to `position`, which is also in `arena.committed`. */
  onCommit(position: number): void
  /**
   * The answer to `readIndex`. Everything up to `position` was committed, and this node was leader,
   * when the question was asked. -1: this node does not lead, or does not serve yet.
   */
  onReadIndex?(id: number, position: number): void
  /** The answer to `transfer`. `done` is true if this node has given up leadership. */
  onTransferEnded?(target: string, done: boolean, reason: string): void
  /** The answer to `changeMembers`. */
  onChangeEnded?(ended: ChangeEnded): void
  /** The node has left the group. Nothing that it stores may be acknowledged any more. */
  onHalted(reason: string): void
  /** The log is about to be deleted and started again elsewhere. `onLogReset` will follow. */
  onResetBegins?(): void
  /**
   * The log was deleted and now starts, empty, at `firstPosition`. Everything before is committed,
   * but state that depends on it must be fetched from another member.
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
  /** The other members at the start. */
  peerIds: readonly string[]
  reader: CatchUpReader
  /** False: an entry counts as durable once it is in memory (ASYNC_FLUSH). */
  syncBeforeAck: boolean
  /**
   * Where the last entry before the first damaged one ends, as recovery found it; Infinity if none
   * is damaged.
   */
  soundPosition?: number
  /** Limit for bytes that are appended but not committed. Further entries are refused as busy. */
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
