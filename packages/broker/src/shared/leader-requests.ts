/**
 * Classifies the requests that only the leader can execute. Other replicas queue them during an
 * election and forward them to the leader. Invariant: a client that treats every response as a
 * success gets no response when its request fails.
 */

import { type RemotingCommand, RequestCode, takesFailureForSuccess } from '@ringledger/protocol'

/** The flag bit of a forwarded request. RocketMQ uses bits 0 and 1. */
export const FORWARDED_FLAG: number = 1 << 8
/** Also set when a second replica forwarded it, because leadership had moved meanwhile. */
export const FORWARDED_TWICE_FLAG: number = 1 << 9
/** Set on a send that the broker thread has returned to the socket's thread, which it does once. */
export const RETURNED_FLAG: number = 1 << 10

const SENDS: ReadonlySet<number> = new Set<number>([
  RequestCode.SEND_MESSAGE,
  RequestCode.SEND_MESSAGE_V2,
  RequestCode.SEND_BATCH_MESSAGE,
])

/**
 * Clients send these to any replica. Consumers send messages back to the replica that stored them,
 * which may now be a follower, and RocketMQ's tools send the same change to every broker of a
 * cluster. Through the failover alias, clients also query a follower for state that only the leader
 * has: producer connections, the consumers of a consumer group, and the queries that the leader has
 * already received.
 */
const LEADER_ONLY: ReadonlySet<number> = new Set<number>([
  RequestCode.CONSUMER_SEND_MSG_BACK,
  RequestCode.END_TRANSACTION,
  RequestCode.RESUME_CHECK_HALF_MESSAGE,
  RequestCode.UPDATE_CONSUMER_OFFSET,
  // A lock survives a failover, so its renewal and its release must reach the new leader.
  RequestCode.LOCK_BATCH_MQ,
  RequestCode.UNLOCK_BATCH_MQ,
  RequestCode.ACK_MESSAGE,
  RequestCode.BATCH_ACK_MESSAGE,
  RequestCode.CHANGE_MESSAGE_INVISIBLETIME,
  RequestCode.UPDATE_AND_CREATE_TOPIC,
  RequestCode.UPDATE_AND_CREATE_TOPIC_LIST,
  RequestCode.UPDATE_AND_CREATE_STATIC_TOPIC,
  RequestCode.DELETE_TOPIC_IN_BROKER,
  RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
  RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST,
  RequestCode.DELETE_SUBSCRIPTIONGROUP,
  RequestCode.DELETE_TOPIC_IN_BROKER_LIST,
  RequestCode.DELETE_SUBSCRIPTION_GROUP_LIST,
  RequestCode.DELETE_CONSUMER_OFFSETS,
  RequestCode.INVOKE_BROKER_TO_RESET_OFFSET,
  RequestCode.SET_MESSAGE_REQUEST_MODE,
  RequestCode.UPDATE_COLD_DATA_FLOW_CTR_CONFIG,
  RequestCode.REMOVE_COLD_DATA_FLOW_CTR_CONFIG,
  RequestCode.CLONE_GROUP_OFFSET,
  RequestCode.GRPC_CALL_FOR_LEADER,
  RequestCode.GET_CONSUMER_LIST_BY_GROUP,
  RequestCode.QUERY_ASSIGNMENT,
  RequestCode.GET_PRODUCER_CONNECTION_LIST,
  RequestCode.QUERY_MESSAGE,
  RequestCode.QUERY_MESSAGE_TIMELINE,
  RequestCode.QUERY_HELD_MESSAGES,
  RequestCode.GET_BLOCKED_KEYS,
  RequestCode.DEAD_LETTER_BLOCKING_MESSAGE,
  RequestCode.QUERY_CONSUME_TIME_SPAN,
  RequestCode.AUTH_CREATE_USER,
  RequestCode.AUTH_UPDATE_USER,
  RequestCode.AUTH_DELETE_USER,
  RequestCode.AUTH_CREATE_ACL,
  RequestCode.AUTH_UPDATE_ACL,
  RequestCode.AUTH_DELETE_ACL,
  RequestCode.UPDATE_USER_QUOTA,
])

/** A gRPC call, as wrapped by the thread that owns the client's socket. */
export function isGrpcCall(code: number): boolean {
  return code === RequestCode.GRPC_CALL || code === RequestCode.GRPC_CALL_FOR_LEADER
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
  return SENDS.has(code)
}

/** Whether only the leader can execute the request. */
export function needsLeader(code: number): boolean {
  return SENDS.has(code) || LEADER_ONLY.has(code)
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
