/** Errors of a ledger that carry more than a code. */
import { type ErrorCode, knownAcrossCopies, LedgerError } from '@ringledger/base'
import { Rejection } from '../shared/ledger-frames.ts'

/**
 * An entry was not acknowledged. With `mayCommit` it may be in the log nevertheless, now or later.
 */
export class AppendError extends LedgerError {
  readonly mayCommit: boolean
  /** With `NOT_LEADER`: the leader's id, if it is known. */
  readonly leaderId: string | undefined
  /** With `appendAll`: how many entries, from the first one on, are in the log. */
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

/** The error of a call whose signal fired: named as Node.js names it, with the signal's reason. */
export function abortError(message: string, signal: AbortSignal, mayCommit = false): AppendError {
  const error = new AppendError('ABORTED', message, mayCommit, undefined, { cause: signal.reason })
  return Object.defineProperty(error, 'name', { value: 'AbortError', configurable: true })
}

/** The requested entry was trimmed on this node. Its effect is in the caller's snapshot. */
export class TrimmedError extends LedgerError {
  /** The oldest index that is kept. */
  readonly firstIndex: number

  constructor(firstIndex: number) {
    super(
      'TRIMMED',
      `this node's log begins at index ${firstIndex}: take what came before from a snapshot`,
    )
    this.firstIndex = firstIndex
  }
}

knownAcrossCopies(AppendError, 'AppendError')
knownAcrossCopies(TrimmedError, 'TrimmedError')

/** What a refusal of the consensus thread means for the caller, and what to do. */
export function rejectionError(rejection: number, leaderId: string | undefined): AppendError {
  switch (rejection) {
    case Rejection.NOT_LEADER: {
      const who = leaderId === undefined ? 'no leader is known yet' : `${leaderId} leads`
      return new AppendError('NOT_LEADER', `this node is not the leader: ${who}`, false, leaderId)
    }
    case Rejection.HANDING_OVER:
      return new AppendError('HANDING_OVER', 'leadership is being handed over; try again', false)
    case Rejection.TOO_LARGE:
      return new AppendError('TOO_LARGE', 'the entry is larger than a data file of this log', false)
    case Rejection.DISK_FULL:
      return new AppendError(
        'DISK_FULL',
        "the leader's disk is full: try again when it has free space",
        false,
      )
    case Rejection.CONFLICT: {
      const text = 'the log has gone on: it no longer ends with the expected entry'
      return new AppendError('CONFLICT', text, false)
    }
    case Rejection.LEADERSHIP_LOST:
      return new AppendError(
        'LEADERSHIP_LOST',
        'leadership moved while the entry was on its way: look for it before you append it again',
        true,
      )
    default:
      return new AppendError(
        'HALTED',
        'this node has left its group; status().failure says why',
        rejection === Rejection.HALTED_LATE,
      )
  }
}
