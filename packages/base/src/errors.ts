/**
 * The error codes.
 * - `NOT_LEADER`: this replica is not the leader. Nothing was written.
 * - `NOT_SERVING`: this replica is the leader, but its first entry has not committed yet. Nothing
 *   was written; retry soon.
 * - `LEADERSHIP_LOST`: leadership changed while the write was in flight. **It may still commit.**
 * - `BUSY`: a bounded buffer is full. Nothing was written; retry after a pause.
 * - `CONFLICT`: the log has grown since the caller read it. Nothing was written.
 * - `TOO_LARGE`: the write can never fit. Nothing was written.
 * - `DISK_FULL`: no space for new segments. Nothing was written; retry when space is freed.
 * - `DISK_FAILED`: a write or sync failed, and the replica has halted. **The write may still
 *   commit.**
 * - `CORRUPT`: bytes from disk or network failed validation.
 * - `BAD_CONFIG`: a configuration key or value is invalid.
 * - `BAD_REQUEST`: the caller's arguments are invalid.
 * - `IN_USE`: another process or thread has the store open.
 * - `PORT_BUSY`: another process listens on the port.
 * - `CLOSED`: the component was closed. **A write in flight may still commit.**
 * - `TIMEOUT`: no response in time. **A write in flight may still commit.**
 * - `HANDING_OVER`: a leadership transfer is in progress; retry at the next leader. Nothing was
 *   written.
 * - `HALTED`: this replica has stopped participating in its Raft group. **A write in flight may
 *   still commit.**
 * - `ABORTED`: the caller's signal fired. **A write in flight may still commit.**
 * - `TRIMMED`: the requested part of the log was deleted on this replica; use a snapshot.
 */
export type ErrorCode =
  | 'NOT_LEADER'
  | 'NOT_SERVING'
  | 'LEADERSHIP_LOST'
  | 'BUSY'
  | 'CONFLICT'
  | 'TOO_LARGE'
  | 'DISK_FULL'
  | 'DISK_FAILED'
  | 'CORRUPT'
  | 'BAD_CONFIG'
  | 'BAD_REQUEST'
  | 'IN_USE'
  | 'PORT_BUSY'
  | 'CLOSED'
  | 'TIMEOUT'
  | 'HANDING_OVER'
  | 'HALTED'
  | 'ABORTED'
  | 'TRIMMED'

const MAY_STILL_COMMIT: ReadonlySet<ErrorCode> = new Set([
  'LEADERSHIP_LOST',
  'DISK_FAILED',
  'CLOSED',
  'TIMEOUT',
  'HALTED',
  'ABORTED',
])

/**
 * RingLedger's only error class. `code` identifies the error, and `message` explains the remedy.
 */
export class LedgerError extends Error {
  override readonly name: string = 'LedgerError'
  readonly code: ErrorCode

  constructor(code: ErrorCode, message: string, options?: ErrorOptions) {
    super(message, options)
    this.code = code
  }

  /** Whether the write that failed with this error may still get into the log. */
  get mayStillCommit(): boolean {
    return MAY_STILL_COMMIT.has(this.code)
  }
}

/**
 * A program may contain several copies of a package, from the tarballs of two packages or from a
 * bundle. This makes `instanceof` recognize the errors of another copy.
 */
export function knownAcrossCopies(kind: { readonly prototype: object }, name: string): void {
  const mark = Symbol.for(`ringledger.${name}`)
  const ordinary = Function.prototype[Symbol.hasInstance]
  Object.defineProperty(kind.prototype, mark, { value: true })
  Object.defineProperty(kind, Symbol.hasInstance, {
    value(this: unknown, error: unknown): boolean {
      // A subclass inherits this method.
      if (this !== kind) return ordinary.call(this as () => void, error)
      return typeof error === 'object' && error !== null && mark in error
    },
  })
}

knownAcrossCopies(LedgerError, 'LedgerError')
