/** Exit codes of mqadmin, and errors with a hint about what to do. */

import { isUnknownCaller, ResponseCode } from '@ringledger/protocol'

export const ExitCode = { OK: 0, FAILURE: 1, USAGE: 64 } as const

/** An error for the operator, printed without a stack. `hint` is the remedy. */
export class AdminError extends Error {
  override readonly name = 'AdminError'
  readonly hint: string | undefined

  constructor(message: string, hint?: string) {
    super(message)
    this.hint = hint
  }
}

/** The cluster has responded, and lacks the topic, consumer group or message. */
export class NotFoundError extends AdminError {}

export class AlreadyExistsError extends AdminError {
  constructor(name: string) {
    super(`${name} already exists, and was not changed`)
  }
}

/** No name server responds; the brokers may still be running. */
export class NoNameServerError extends AdminError {}

/**
 * How a server has failed to respond. Only `notListening` shows that no process runs there. After
 * `noResponse` and `disconnected`, the request was sent, and may have been executed.
 */
export type Silence = 'notListening' | 'noConnection' | 'noResponse' | 'disconnected'

export class SilentError extends AdminError {
  readonly silence: Silence
  /** The cause, without context. */
  readonly reason: string

  constructor(server: string, silence: Silence, reason: string, hint?: string) {
    super(`${server} does not respond: ${reason}`, hint)
    this.silence = silence
    this.reason = reason
  }
}

/** The command line is invalid (exit code 64). */
export class UsageError extends Error {
  override readonly name = 'UsageError'
}

/** Brokers with RocketMQ 4's ACLs respond with SYSTEM_ERROR and name the exception class. */
export function lacksPermission(code: number, reason: string): boolean {
  if (code === ResponseCode.NO_PERMISSION) return !isFromFollower(reason)
  return code === ResponseCode.SYSTEM_ERROR && reason.includes('AclException')
}

/** A follower rejects a change with the code of a missing permission, as a RocketMQ slave does. */
function isFromFollower(reason: string): boolean {
  return reason.startsWith('not on a slave broker')
}

/** A server rejected the request. `code` is RocketMQ's response code. */
export class RejectedError extends AdminError {
  readonly code: number
  /** The server's remark, without context. */
  readonly reason: string
  /** The fields of the response. */
  readonly ext: Readonly<Record<string, string | undefined>>

  constructor(code: number, message: string, reason: string, hint?: string, ext = {}) {
    super(message, hint)
    this.code = code
    this.reason = reason
    this.ext = ext
  }

  /** Authentication or authorization failed. */
  get isAccessDenied(): boolean {
    return lacksPermission(this.code, this.reason)
  }

  /** Authentication failed: the keys are missing or wrong. */
  get isUnknownCaller(): boolean {
    return this.isAccessDenied && isUnknownCaller(this.reason)
  }
}

/** With authentication, a broker reserves the codes that it does not know for super users. */
export function isUnsupported(error: unknown): boolean {
  if (!(error instanceof RejectedError)) return false
  const isUnknown = error.code === ResponseCode.REQUEST_CODE_NOT_SUPPORTED
  return isUnknown || /^request code \d+ requires a super user/.test(error.reason)
}

/** The server is at fault rather than the request, which may therefore succeed later or elsewhere. */
export function isTemporary(error: AdminError): boolean {
  if (!(error instanceof RejectedError)) return true
  const { SERVICE_NOT_AVAILABLE, SYSTEM_BUSY } = ResponseCode
  const { code, reason } = error
  return isFromFollower(reason) || code === SERVICE_NOT_AVAILABLE || code === SYSTEM_BUSY
}
