/**
 * The disk state that consensus needs. Defined here because consensus and io must not import each
 * other.
 */
import type { Memberships } from './member-list.ts'

/** Consecutive entries of one term. */
export interface TermSpan {
  readonly term: number
  /**
   * Where the entry before the span ends. Padding before the span's first entry thus belongs to the
   * span.
   */
  readonly firstPosition: number
  readonly firstIndex: number
}

/** The log as recovery has found it. All of it is durable. */
export interface LogTail {
  /** Where the oldest kept entry starts. Everything before it was committed and then deleted. */
  readonly firstPosition: number
  readonly firstIndex: number
  readonly endPosition: number
  /** `firstIndex - 1` when the log is empty. */
  readonly lastIndex: number
  /** -1 when the log is empty. */
  readonly lastTerm: number
  /** Ascending; empty for an empty log. */
  readonly spans: readonly TermSpan[]
}

/** The state that a Raft node must never forget. */
export interface HardState {
  readonly term: number
  /** The replica that this one voted for in `term`; null if there is none. */
  readonly votedFor: string | null
  /** Absent if the membership has never changed. */
  readonly lists?: Memberships
}
