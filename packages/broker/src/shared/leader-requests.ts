/**
 * Requests that only the leader can do, and what becomes of them at other nodes: they wait while a
 * leader is being found, and are handed on to it. Owns the rule that a client which takes every
 * answer for a success gets none when its request failed.
 */
import { type RemotingCommand, RequestCode } from '@ringledger/protocol'

/** Marks a request that was handed on, in its flag. RocketMQ uses bits 0 and 1. */
export const FORWARDED_FLAG: number = 1 << 8
/** Marks it as well if a second node handed it on: leadership had moved when it arrived. */
export const FORWARDED_TWICE_FLAG: number = 1 << 9

const SENDS: ReadonlySet<number> = new Set<number>([
  RequestCode.SEND_MESSAGE,
  RequestCode.SEND_MESSAGE_V2,
  RequestCode.SEND_BATCH_MESSAGE,
])

/**
 * Clients ask any node for these. Messages are given back to the node that stored them, which may
 * follow today, and RocketMQ's tools ask every broker of a cluster to make the same change. A group
 * has a second name in producers' routes, under which clients ask a follower for what only the
 * leader knows for certain: who sends, who shares a group's queues, and which questions a client
 * has asked the leader, too.
 */
const FROM_ANY_NODE: ReadonlySet<number> = new Set<number>([
  RequestCode.CONSUMER_SEND_MSG_BACK,
  RequestCode.END_TRANSACTION,
  RequestCode.RESUME_CHECK_HALF_MESSAGE,
  RequestCode.UPDATE_CONSUMER_OFFSET,
  // A lock survives a failover, so its release must reach the new leader.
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
  RequestCode.INVOKE_BROKER_TO_RESET_OFFSET,
  RequestCode.SET_MESSAGE_REQUEST_MODE,
  RequestCode.CLONE_GROUP_OFFSET,
  RequestCode.GRPC_CALL_FOR_LEADER,
  RequestCode.GET_CONSUMER_LIST_BY_GROUP,
  RequestCode.QUERY_ASSIGNMENT,
  RequestCode.GET_PRODUCER_CONNECTION_LIST,
  RequestCode.QUERY_MESSAGE,
  RequestCode.QUERY_CONSUME_TIME_SPAN,
  RequestCode.AUTH_CREATE_USER,
  RequestCode.AUTH_UPDATE_USER,
  RequestCode.AUTH_DELETE_USER,
  RequestCode.AUTH_CREATE_ACL,
  RequestCode.AUTH_UPDATE_ACL,
  RequestCode.AUTH_DELETE_ACL,
])

/** rocketmq-client-go 2.1.2 does not look at the code of the answers to these. */
const IGNORED_BY_GO: ReadonlySet<number> = new Set<number>([
  // Its message would be neither retried nor kept.
  RequestCode.CONSUMER_SEND_MSG_BACK,
  // It would give up all of its queues.
  RequestCode.GET_CONSUMER_LIST_BY_GROUP,
  RequestCode.UPDATE_AND_CREATE_TOPIC,
  RequestCode.DELETE_TOPIC_IN_BROKER,
])

/** A call of a client that speaks gRPC, as the thread with its socket passes it on. */
export function isGrpcCall(code: number): boolean {
  return code === RequestCode.GRPC_CALL || code === RequestCode.GRPC_CALL_FOR_LEADER
}

/** Whether the leader may keep the request for a while, until there is a message. */
export function waitsForMessages({ code, ext }: Pick<RemotingCommand, 'code' | 'ext'>): boolean {
  return code === RequestCode.GRPC_CALL_FOR_LEADER && ext.method === 'ReceiveMessage'
}

/**
 * What a node hands on. A follower: all that only its leader can do, with or without sends. The
 * leader of a group that clients only begin to know: sends, the ends of their transactions and
 * questions for the members of a consumer group, and then those questions alone.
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

/** Whether a node hands these on while it leads. */
export function isOfLeader(forwarded: ForwardedKinds): boolean {
  return forwarded === 'sends and members' || forwarded === 'members'
}

export function isSend(code: number): boolean {
  return SENDS.has(code)
}

/** Whether the leader alone can do it. */
export function needsLeader(code: number): boolean {
  return SENDS.has(code) || FROM_ANY_NODE.has(code)
}

type Flagged = Pick<RemotingCommand, 'flag'>

export function wasForwarded({ flag }: Flagged): boolean {
  return (flag & FORWARDED_FLAG) !== 0
}

/** False: two nodes have done so already. */
export function mayForward({ flag }: Flagged): boolean {
  return (flag & FORWARDED_TWICE_FLAG) === 0
}

/** The flag with which the next node gets a request. */
export function forwardedFlag(flag: number): number {
  return flag | (wasForwarded({ flag }) ? FORWARDED_TWICE_FLAG : FORWARDED_FLAG)
}

/**
 * Whether the client would take a failure for a success. Without an answer it reports a timeout, or
 * tries again. The node that handed a request on always gets the answer, and decides by itself.
 */
export function ignoresFailure({
  code,
  language,
  flag,
}: Pick<RemotingCommand, 'code' | 'language' | 'flag'>): boolean {
  return language === 'GO' && !wasForwarded({ flag }) && IGNORED_BY_GO.has(code)
}
