/** Exit codes of mqadmin, and errors with a hint about what to do. */

import { ResponseCode } from '@ringledger/protocol'

export const ExitCode = { OK: 0, FAILURE: 1, USAGE: 64 } as const

/** An error for the operator, printed without a stack. `hint` says what to do. */
export class AdminError extends Error {
  override readonly name = 'AdminError'
  readonly hint: string | undefined

  constructor(message: string, hint?: string) {
    super(message)
    this.hint = hint
  }
}

/** No name server can be asked; the cluster may run nevertheless. */
export class NoNameServerError extends AdminError {}

/** The command line is invalid (exit code 64). */
export class UsageError extends Error {
  override readonly name = 'UsageError'
}

/** Brokers with the accounts of RocketMQ 4 name this class, with another code. */
export function lacksPermission(code: number, remark: string | undefined): boolean {
  const { NO_PERMISSION, SYSTEM_ERROR } = ResponseCode
  return code === NO_PERMISSION || (code === SYSTEM_ERROR && /AclException/.test(remark ?? ''))
}

/** What servers of RocketMQ 5 and 4 say when they do not know who asks. */
const UNKNOWN_CALLER =
  /username cannot be null|is not found|is disabled|not signed|signature failed|No accessKey|No acl config/i

/** A server refused the request. `code` is RocketMQ's response code. */
export class RejectedError extends AdminError {
  readonly code: number
  /** What the server said, alone. */
  readonly reason: string

  constructor(code: number, message: string, reason: string, hint?: string) {
    super(message, hint)
    this.code = code
    this.reason = reason
  }

  /** The server is there, but wants a signature, or a user with other rights. */
  get lacksRight(): boolean {
    return lacksPermission(this.code, this.message)
  }

  /** The keys are missing or wrong. Otherwise the user is known, and lacks a right. */
  get isUnknownCaller(): boolean {
    return this.lacksRight && UNKNOWN_CALLER.test(this.reason)
  }
}
