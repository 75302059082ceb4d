/**
 * Tells whether saved state was derived from a log. Invariant: within a Raft group, logs that have
 * the same term at a position are equal up to there.
 */

/** The end of the newest entry that a state contains. */
export interface LogPoint {
  readonly position: number
  /** Absent or 0 if it is unknown, as in the files of earlier releases. */
  readonly term?: number | undefined
}

export interface LogTerms {
  readonly spans: readonly { readonly term: number; readonly firstPosition: number }[]
  readonly segmentBytes: number
}

/** False if the log ends before the point, or has another entry there. Trimmed entries match. */
export function logContains(
  { position, term }: LogPoint,
  endPosition: number,
  terms: LogTerms | undefined,
): boolean {
  if (!(position <= endPosition)) return false
  // The padding at the end of a segment may belong to the next term.
  if (!term || terms === undefined || position % terms.segmentBytes === 0) return true
  return term === (terms.spans.findLast((span) => span.firstPosition < position)?.term ?? term)
}
