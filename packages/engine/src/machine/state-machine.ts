/** The public types of `openStateMachine`, with their guarantees. */
import type { LedgerError } from '@ringledger/base'
import type { Ledger, LedgerOptions, ValueEncoding } from '../shared/ledger.ts'

/** The application's part. Its state starts empty, and changes only here. */
export interface StateMachine<Command, Result> {
  /**
   * Executes a committed command. Every replica calls it in log order, once for each command after
   * the snapshot or checkpoint from which it has started. `index` is that of the log entry, which
   * several commands may share. It must be synchronous and deterministic, and return nothing that
   * later commands change. To reject a command, return a result that says so: an exception halts
   * the replica.
   */
  apply(command: Command, index: number): Result
  /** Serializes the whole state, synchronously. The bytes are copied. */
  snapshot(): Uint8Array
  /** Replaces the whole state, synchronously. An exception halts the replica. */
  restore(snapshot: Uint8Array): void
  /**
   * For a state on disk: stores `checkpoint` atomically with the commands since the last call. It
   * follows whole entries or a restore, and precedes their results, reads and snapshots. It need
   * not sync. `checkpoint` is JSON with the `index` up to which the state is then durable, and with
   * data of the library. It is also called before a restore, with the index -1. An exception halts
   * the replica.
   */
  saveCheckpoint?(checkpoint: string): void
  /** Returns the stored checkpoint, if any. At a start, only later commands are applied. */
  loadCheckpoint?(): string | undefined
  /**
   * Discards the commands since the last checkpoint, after `apply` or `saveCheckpoint` has found
   * the disk full. The replica then applies them again when there is space, instead of halting. A
   * full disk is an error, or a `cause`, with the code `ENOSPC`, `EDQUOT` or `SQLITE_FULL`.
   */
  rollBackToCheckpoint?(): void
  /**
   * Summarizes the state in at most 256 characters, which replicas compare at the same index. It
   * blocks the thread, so update the digest of a large state in `apply`.
   */
  digest?(): string
  /** Another replica has a different digest. It is called again only after they have agreed. */
  onDiverged?(divergence: Divergence): void
  /** The replica has halted and is closing. `error.cause` is the exception, if there was one. */
  onHalted?(error: LedgerError): void
}

/** For a large state. Its snapshots are interchangeable with buffers of the same bytes. */
export interface StreamingStateMachine<Command, Result>
  extends Omit<StateMachine<Command, Result>, 'snapshot' | 'restore'> {
  /**
   * Returns the chunks of the state as it is now. Commands are applied while they are read, so take
   * a point-in-time view at once: in a generator, before its first `await` or `yield`. Release the
   * view in `finally`. Only one stream is read at a time, and none during a restore.
   */
  snapshotStream(): Iterable<Uint8Array> | AsyncIterable<Uint8Array>
  /**
   * Replaces the whole state. The checksum is verified before the call, and the chunks have other
   * boundaries than those of `snapshotStream`. Commands and reads wait until it resolves. It
   * need not be atomic: it is repeated after a crash or a full disk. Any other rejection halts the
   * replica.
   */
  restoreStream(chunks: AsyncIterable<Uint8Array>): Promise<void>
}

export interface Divergence {
  readonly index: number
  readonly digest: string
  readonly peerId: string
  readonly peerDigest: string
}

export interface StateMachineOptions<Command> extends Omit<LedgerOptions, 'snapshot'> {
  /** How commands are stored. Default `json`. */
  readonly valueEncoding?: ValueEncoding<Command>
  /**
   * If true, `propose` works on any replica. It forwards the command to the leader and retries
   * through failovers, and the command is applied at most once. Default false.
   */
  readonly forwardProposals?: boolean
  /** With `forwardProposals`: a proposal fails with `TIMEOUT` after this long. Default 10,000. */
  readonly proposalTimeoutMs?: number
  /**
   * Digests are compared after this many entries, and when the log is idle. It must be equal on all
   * replicas. Default 10,000.
   */
  readonly digestIntervalEntries?: number
}

export interface ReplicatedStateMachine<Command, Result> {
  /**
   * Appends a command on the leader, or with `forwardProposals` from any replica. Resolves with the
   * result of `apply`, once the command is committed and applied here. A replica's proposals are
   * applied in the order of the calls.
   *
   * @throws AppendError. If `mayCommit` is false, no replica ever applies the command; otherwise it
   * is applied once or never. The codes are those of `Ledger.append`, and:
   * - `BAD_REQUEST`: the command cannot be encoded.
   * - `BUSY`: 16,384 proposals or 8 MiB are waiting for their results.
   * - `NOT_SERVING`: this leader is still fetching a snapshot.
   * - `TIMEOUT`: `proposalTimeoutMs` has passed. The message has the last reason for a retry.
   */
  propose(command: Command, options?: { readonly signal?: AbortSignal }): Promise<Result>

  /**
   * A linearizable read, on any replica: calls `query` once the state contains every command that
   * was acknowledged before the call. While there is no leader, it waits until `signal` fires.
   * @throws what `query` throws; AppendError `ABORTED`, `BUSY`, `HALTED`, `CLOSED`
   */
  read<Value>(query: () => Value, options?: { readonly signal?: AbortSignal }): Promise<Value>

  /**
   * Resolves once this replica has a durable snapshot of every command that it has applied, with
   * the snapshot's last index and its size.
   * @throws what the snapshot throws; LedgerError `BUSY` while this replica needs another's state,
   * `DISK_FULL`, `DISK_FAILED`, `HALTED`, `CLOSED`
   */
  saveSnapshot(): Promise<{ readonly index: number; readonly sizeBytes: number }>

  /** The state contains the log up to this index; -1 at first. */
  readonly appliedIndex: number

  /** The log below, for its status, leadership and membership. */
  readonly ledger: Pick<
    Ledger,
    | 'status'
    | 'metrics'
    | 'subscribe'
    | 'waitForLeader'
    | 'transferLeadership'
    | 'members'
    | 'addMember'
    | 'removeMember'
    | 'replaceMember'
  >

  /**
   * Like `Ledger.close`. Once it has resolved, the state machine is not called again. It waits for
   * the present chunk of a snapshot or restore until `signal` fires; that stream then ends later.
   */
  close(options?: { readonly signal?: AbortSignal }): Promise<void>
}
