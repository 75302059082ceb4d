/** The messages between a leader's broker thread and its backup. All of it is plain data. */
import type { FailureReason } from '../objects/object-store.ts'

/** A serving leader's log at one moment. */
export interface LogProgress {
  /** The committed id of the Raft group. */
  readonly groupId: string
  readonly term: number
  /** Retention has deleted the log below it. */
  readonly firstPosition: number
  /** The end of a committed entry. */
  readonly committedPosition: number
  /** The log between the two positions has a complete snapshot of the tables. */
  readonly hasSnapshot: boolean
  /** Packs wait for their deletion until no restore can end below it; 0 if none do. */
  readonly sealedPosition: number
  readonly wallMs: number
  readonly monotonicMs: number
}

export interface BackupStatus {
  /** It describes the bucket as the leader of this term has found it. */
  readonly term: number
  /**
   * - `unknown`: the leader has not listed the bucket yet.
   * - `incomplete`: nothing can be restored yet.
   * - `gap`: retention has deleted entries before their upload. A restore ends before them, until
   *   the leader has uploaded all that it still has.
   * - `continuous`: uploads extend what a restore gets.
   */
  readonly state: 'unknown' | 'incomplete' | 'gap' | 'continuous'
  /** A restore gets the log below `position`, and so all that was committed at `monotonicMs`. */
  readonly restorable: { readonly position: number; readonly monotonicMs: number } | undefined
  /** No restore ends below it, whatever its time. */
  readonly earliestPosition: number
  /** Where the next upload begins. */
  readonly uploadPosition: number
  /** Why the backup does not advance, or garbage stays; empty if nothing is wrong. */
  readonly problem: string
  /** Since the process started. */
  readonly uploadedBytes: number
  readonly failedRequests: Readonly<Partial<Record<FailureReason, number>>>
}
