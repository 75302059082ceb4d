/**
 * Requests as handlers see them, and their responses. Invariant: a ticket gets at most one
 * response, and a one-way ticket gets none.
 */

import type { ErrorCode } from '@ringledger/base'
import {
  asJsonObject,
  type Credentials,
  type JsonObject,
  listMember,
  parseJsonBody,
  ResponseCode,
} from '@ringledger/protocol'
import type { PreparedCall } from '../../../shared/pop/prepared-calls.ts'
import type { Response, Ticket } from '../../../shared/response-frames.ts'

export type { Response, Ticket }

/** Who signed a request. */
export interface Caller {
  readonly username: string
  readonly isSuper: boolean
  /** The client's host, for permissions that depend on it; undefined when it is not known. */
  readonly host: string | undefined
}

/** Serves a prepared request. False: it must take the ordinary path. @throws RequestError */
export type PreparedHandler = (ticket: Ticket, call: PreparedCall) => boolean

export interface BrokerRequest {
  /** To respond later, keep the ticket and not the request. */
  readonly ticket: Ticket
  readonly code: number
  /** The client's RocketMQ version, as the number that `RocketMqVersion` gives it. */
  readonly version: number
  /** Upper-case name: JAVA, GO, … */
  readonly language: string
  readonly ext: Readonly<Record<string, string>>
  /** Valid only while the handler runs; copy what must live longer. */
  readonly body: Buffer
  /** Another replica of the broker group forwarded the request. */
  readonly isForwarded?: boolean
  /** Of a gRPC call: the credentials with which its signature was verified. Never log them. */
  readonly callSigner?: Credentials | undefined
  /** Absent if authentication is disabled. */
  readonly caller?: Caller | undefined
  /** Of a prepared gRPC receive, in place of its header field: the client's timeout. */
  readonly timeoutMs?: number | undefined
  /** The request can be prepared. Its handler calls this once it has authorized the request. */
  readonly grantPrepared?: ((serve: PreparedHandler) => void) | undefined
}

export const SUCCESS: Response = { code: 0 }

/** @throws LedgerError BAD_REQUEST when the body is not a JSON object */
export function bodyObject(request: Pick<BrokerRequest, 'body'>): JsonObject {
  return asJsonObject(parseJsonBody(request.body), 'the body')
}

const MAX_LISTED_NAMES = 10_000

/** For the access gate and the handler, which must see the same names. @throws RequestError */
export function namesListedIn(body: JsonObject, member: string): string[] {
  const names = listMember(body, member, MAX_LISTED_NAMES)
  const isName = (name: unknown): name is string => typeof name === 'string' && name.trim() !== ''
  if (names.length > 0 && names.every(isName)) return [...new Set(names)]
  const remark = `${member} must list one or more names, none of them blank`
  throw invalid(remark)
}

/** Thrown by a handler to respond with a RocketMQ error code; nothing is logged. */
export class RequestError extends Error {
  override readonly name = 'RequestError'
  readonly code: number
  /** Of a failed write: why it failed. */
  readonly reason: ErrorCode | undefined
  /** For clients that act on the rejection, so that they need not parse its remark. */
  ext: Response['ext']

  constructor(code: number, remark: string, reason?: ErrorCode) {
    super(remark)
    this.code = code
    this.reason = reason
  }

  withFields(ext: Response['ext']): this {
    this.ext = ext
    return this
  }
}

export function invalid(remark: string): RequestError {
  return new RequestError(ResponseCode.INVALID_PARAMETER, remark)
}
