/**
 * Classifies the requests that only the leader can execute. Other replicas queue them during an
 * election and forward them to the leader. Invariant: a client that treats every response as a
 * success gets no response when its request fails.
 */

import {
  codesOfKind,
  codesWhere,
  type RemotingCommand,
  RequestCode,
  SEND_CODES,
  takesFailureForSuccess,
} from '@ringledger/protocol'

/** The flag bit of a forwarded request. RocketMQ uses bits 0 and 1. */
export const FORWARDED_FLAG: number = 1 << 8
/** Also set when a second replica forwarded it, because leadership had moved meanwhile. */
export const FORWARDED_TWICE_FLAG: number = 1 << 9
/** Set on a send that the broker thread has returned to the socket's thread, which it does once. */
export const RETURNED_FLAG: number = 1 << 10

const NEEDS_LEADER = codesWhere(({ server }) => server === 'forwarded')
const GRPC_CALLS = codesOfKind('grpc')

/** A gRPC call, as wrapped by the thread that owns the client's socket. */
export function isGrpcCall(code: number): boolean {
  return GRPC_CALLS.has(code)
}

/** Whether the request is a long poll on the leader. */
export function isLongPoll({ code, ext }: Pick<RemotingCommand, 'code' | 'ext'>): boolean {
  return code === RequestCode.GRPC_CALL_FOR_LEADER && ext.method === 'ReceiveMessage'
}

/**
 * The requests that a replica forwards. A follower: all leader-only requests, with or without
 * sends. The leader of a broker group that clients are still discovering: sends, END_TRANSACTION
 * and consumer list queries, and later only those queries.
 */
export type ForwardedKinds = 'all' | 'all but sends' | 'sends and members' | 'members'

export function shouldForward(
  { code, ext }: Pick<RemotingCommand, 'code' | 'ext'>,
  forwarded: ForwardedKinds,
): boolean {
  if (forwarded === 'all') return needsLeader(code)
  if (forwarded === 'all but sends') return needsLeader(code) && !isSend(code)
  if (code === RequestCode.GET_CONSUMER_LIST_BY_GROUP) return true
  if (forwarded === 'members') return false
  if (code === RequestCode.GRPC_CALL_FOR_LEADER) return GRPC_SENDS.has(ext.method ?? '')
  return isSend(code) || code === RequestCode.END_TRANSACTION
}

const GRPC_SENDS: ReadonlySet<string> = new Set(['SendMessage', 'EndTransaction'])

/** Whether a replica forwards these while it is the leader. */
export function isForwardedByLeader(forwarded: ForwardedKinds): boolean {
  return forwarded === 'sends and members' || forwarded === 'members'
}

export function isSend(code: number): boolean {
  return SEND_CODES.has(code)
}

/** Whether only the leader can execute the request. */
export function needsLeader(code: number): boolean {
  return NEEDS_LEADER.has(code)
}

type Flagged = Pick<RemotingCommand, 'flag'>

export function wasForwarded({ flag }: Flagged): boolean {
  return (flag & FORWARDED_FLAG) !== 0
}

/** False: the request was already forwarded twice. */
export function mayForward({ flag }: Flagged): boolean {
  return (flag & FORWARDED_TWICE_FLAG) === 0
}

/** The flag with which the next replica receives a request. */
export function forwardedFlag(flag: number): number {
  return flag | (wasForwarded({ flag }) ? FORWARDED_TWICE_FLAG : FORWARDED_FLAG)
}

/**
 * Whether the client would treat a failure as a success. Without a response it reports a timeout,
 * or retries. A forwarding replica always gets the response, and makes this decision itself.
 */
export function ignoresFailure({
  code,
  language,
  flag,
}: Pick<RemotingCommand, 'code' | 'language' | 'flag'>): boolean {
  return !wasForwarded({ flag }) && takesFailureForSuccess({ code, language })
}
