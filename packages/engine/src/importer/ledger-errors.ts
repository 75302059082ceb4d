/** Errors of a ledger that carry more than a code. */
import { type ErrorCode, knownAcrossCopies, LedgerError } from '@ringledger/base'
import { Rejection } from '../shared/ledger-frames.ts'

/**
 * An entry was not acknowledged. If `mayCommit` is true, it may still be committed, now or later.
 */
export class AppendError extends LedgerError {
  readonly mayCommit: boolean
  /** With `NOT_LEADER`: the leader's id, if it is known. */
  readonly leaderId: string | undefined
  /** With `appendAll`: the number of leading entries that are in the log. */
  readonly appended: number | undefined

  constructor(
    code: ErrorCode,
    message: string,
    mayCommit: boolean,
    leaderId?: string,
    options?: ErrorOptions & { readonly appended?: number },
  ) {
    super(code, message, options)
    this.mayCommit = mayCommit
    this.leaderId = leaderId
    this.appended = options?.appended
  }

  override get mayStillCommit(): boolean {
    return this.mayCommit
  }
}

/** The error of an aborted call. It has the name that Node.js uses, and the signal's reason. */
export function abortError(message: string, signal: AbortSignal, mayCommit = false): AppendError {
  const error = new AppendError('ABORTED', message, mayCommit, undefined, { cause: signal.reason })
  return Object.defineProperty(error, 'name', { value: 'AbortError', configurable: true })
}

/** The requested entry was trimmed on this replica. Its effect is in the caller's snapshot. */
export class TrimmedError extends LedgerError {
  /** The oldest retained index. */
  readonly firstIndex: number

  constructor(firstIndex: number) {
    super(
      'TRIMMED',
      `this replica's log begins at index ${firstIndex}: restore earlier state from a snapshot`,
    )
    this.firstIndex = firstIndex
  }
}

knownAcrossCopies(AppendError, 'AppendError')
knownAcrossCopies(TrimmedError, 'TrimmedError')

/** Converts a rejection by the consensus thread into an error with a remedy. */
export function rejectionError(rejection: number, leaderId: string | undefined): AppendError {
  switch (rejection) {
    case Rejection.NOT_LEADER: {
      const who = leaderId === undefined ? 'no leader is known yet' : `the leader is ${leaderId}`
      return new AppendError(
        'NOT_LEADER',
        `this replica is not the leader: ${who}`,
        false,
        leaderId,
      )
    }
    case Rejection.HANDING_OVER:
      return new AppendError('HANDING_OVER', 'leadership is being transferred; try again', false)
    case Rejection.TOO_LARGE:
      return new AppendError('TOO_LARGE', 'the entry is larger than a segment of this log', false)
    case Rejection.DISK_FULL:
      return new AppendError(
        'DISK_FULL',
        "the leader's disk is full, or its witness's: try again when it has free space",
        false,
      )
    case Rejection.CONFLICT: {
      const text = 'the log has grown: it no longer ends with the expected entry'
      return new AppendError('CONFLICT', text, false)
    }
    case Rejection.LEADERSHIP_LOST:
      return new AppendError(
        'LEADERSHIP_LOST',
        'the leader changed while the entry was in flight: check whether it was committed before you append it again',
        true,
      )
    default:
      return new AppendError(
        'HALTED',
        'this replica has halted; see status().failure for the cause',
        rejection === Rejection.HALTED_LATE,
      )
  }
}
