/** The public types of `openStateMachine`, with their guarantees. */
import type { LedgerError } from '@ringledger/base'
import type { Ledger, LedgerOptions, ValueEncoding } from '../shared/ledger.ts'

/** The application's part. Its state is in memory, starts empty, and changes only here. */
export interface StateMachine<Command, Result> {
  /**
   * Executes a committed command. Every replica calls it in log order, once for each command after
   * the snapshot that it has restored. It must be synchronous and deterministic. To reject a
   * command, return a result that says so: an exception halts the replica.
   */
  apply(command: Command): Result
  /** Serializes the whole state, synchronously, into less than 1 GiB. The bytes are copied. */
  snapshot(): Uint8Array
  /** Replaces the whole state, synchronously. An exception halts the replica. */
  restore(snapshot: Uint8Array): void
  /** The replica has halted and is closing. `error.cause` is the exception, if there was one. */
  onHalted?(error: LedgerError): void
}

export interface StateMachineOptions<Command> extends Omit<LedgerOptions, 'snapshot'> {
  /** How commands are stored. Default `json`. */
  readonly valueEncoding?: ValueEncoding<Command>
}

export interface ReplicatedStateMachine<Command, Result> {
  /**
   * Appends a command on the leader. Resolves with the result of `apply`, once the command is
   * committed and applied here. Proposals enter the log in the order of the calls.
   *
   * @throws AppendError. If `mayCommit` is false, no replica ever applies the command. The codes
   * are those of `Ledger.append`, and:
   * - `BAD_REQUEST`: the command cannot be encoded.
   * - `BUSY`: 16,384 proposals or 8 MiB are waiting for their results.
   * - `NOT_SERVING`: this leader is still fetching a snapshot.
   */
  propose(command: Command, options?: { readonly signal?: AbortSignal }): Promise<Result>

  /**
   * A linearizable read, on any replica: calls `query` once the state contains every command that
   * was acknowledged before the call. While there is no leader, it waits until `signal` fires.
   * @throws what `query` throws; AppendError `ABORTED`, `BUSY`, `HALTED`, `CLOSED`
   */
  read<Value>(query: () => Value, options?: { readonly signal?: AbortSignal }): Promise<Value>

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

  /** Like `Ledger.close`. Once it has resolved, the state machine is not called again. */
  close(options?: { readonly signal?: AbortSignal }): Promise<void>
}
