/**
 * The one table that classifies request codes. Every list of codes derives from it, except those of
 * permissions. Invariant: each code has a row, which the compiler checks, and test/conventions
 * compares the rows with the handlers.
 */
import { RequestCode } from './codes.ts'

export type RequestName = keyof typeof RequestCode

export type RequestKind =
  | 'send'
  /** Of request-reply. It goes to the requester, and is stored only as a record. */
  | 'reply'
  /** These three are long polls: they may wait for a message. */
  | 'pull'
  | 'pop'
  | 'notification'
  /** Names what a POP consumer receives. */
  | 'assignment'
  /** A pull consumer needs it to find its queues. */
  | 'rebalance'
  /** Any other request of a producer or consumer. */
  | 'client'
  /** A gRPC call, as wrapped by the thread that owns the client's socket. */
  | 'grpc'
  /** These two change nothing. A lookup returns messages. */
  | 'lookup'
  | 'query'
  /** These two create or update topics and consumer groups. */
  | 'new topic'
  | 'new group'
  /** A broker adds to a name server's routes. */
  | 'registration'
  | 'change'

/**
 * `forwarded`: only the leader executes it. Other replicas queue it during an election, and forward
 * it. That is needed for what clients send by a stale route or to the replica that stored a
 * message, and for the changes that RocketMQ's tools send to every broker.
 * `leader`: a follower rejects it. It belongs to its connection, or its tool finds the leader.
 */
export type RequestServer = 'any' | 'forwarded' | 'leader' | 'name server'

/**
 * How the broker thread reads the store for a request. `none`: not at all, or the handler makes its
 * own attempts. `attempt`: the handler changes nothing, so it is repeated after a miss. `blocking`:
 * the thread waits for a few local messages. `gate`: the permission depends on a stored message.
 */
export type RequestReads = 'none' | 'attempt' | 'blocking' | 'gate' | 'gate+attempt'

/**
 * What a relay does with a request whose broker is gone. `poll`: it is repeated, and ends in time.
 * `end`: it ends empty. `sets`: it overwrites that state, so it is repeated only until a later
 * request about that state has its response.
 */
export type RelayAction =
  'repeat' | `sets ${'clients' | 'offsets' | 'locks'}` | 'poll' | 'end' | 'fail'

type Row = readonly [
  kind: RequestKind,
  server: RequestServer,
  reads: RequestReads,
  relay: RelayAction,
]

/** Why neither a broker nor a name server handles a request. */
const UNSUPPORTED = {
  toClients: 'only brokers send these, to clients',
  reset:
    "RocketMQ's brokers send it to clients; here a consumer learns of a reset by its next pull",
  consumerStatus:
    'use GET_CONSUMER_RUNNING_INFO (307), which returns the offsets in the memory of a consumer',
  aclFile:
    'plain_acl.yml is read, but not written: change it on every replica, or import it with `mqadmin importAcl`, and then use createUser and createAcl',
  slaves:
    "RocketMQ's slaves replicate metadata with these; here the metadata is in the replicated log",
  controller:
    "they belong to RocketMQ's own replication and its controller; here Raft does their work",
  forbidden:
    'disable a consumer group with `updateSubGroup -s false`, and a topic with its permission',
  rocksDb: 'there is no RocksDB',
  migration: 'only the `migrationPort` of a replica serves it, for `mqadmin migrate`',
  relay: 'only `ringledger relay` serves it, for `mqadmin doctor`',
  readMode: 'the broker reads ahead automatically',
  popRollback: 'there is only one store for POP state, so there is nothing to roll back',
  unused: "RocketMQ's own servers do not support them either",
} as const

/** A row, or the reason for which the request is not supported. */
const TABLE: Readonly<Record<RequestName, Row | string>> = {
  SEND_MESSAGE: ['send', 'forwarded', 'none', 'repeat'],
  SEND_MESSAGE_V2: ['send', 'forwarded', 'none', 'repeat'],
  SEND_BATCH_MESSAGE: ['send', 'forwarded', 'none', 'repeat'],
  SEND_REPLY_MESSAGE: ['reply', 'any', 'none', 'repeat'],
  SEND_REPLY_MESSAGE_V2: ['reply', 'any', 'none', 'repeat'],
  PULL_MESSAGE: ['pull', 'any', 'none', 'poll'],
  LITE_PULL_MESSAGE: ['pull', 'any', 'none', 'poll'],
  // A repeated pop would outlast its client's timeout, and then hide the messages that it takes.
  POP_MESSAGE: ['pop', 'leader', 'none', 'end'],
  POP_LITE_MESSAGE: ['pop', 'leader', 'none', 'end'],
  NOTIFICATION: ['notification', 'leader', 'none', 'repeat'],
  QUERY_ASSIGNMENT: ['assignment', 'forwarded', 'none', 'repeat'],
  LITE_SUBSCRIPTION_CTL: ['assignment', 'leader', 'none', 'fail'],
  HEART_BEAT: ['rebalance', 'any', 'none', 'sets clients'],
  GET_CONSUMER_LIST_BY_GROUP: ['rebalance', 'forwarded', 'none', 'repeat'],
  QUERY_CONSUMER_OFFSET: ['client', 'any', 'none', 'repeat'],
  UPDATE_CONSUMER_OFFSET: ['client', 'forwarded', 'none', 'sets offsets'],
  UNREGISTER_CLIENT: ['client', 'any', 'none', 'sets clients'],
  CONSUMER_SEND_MSG_BACK: ['client', 'forwarded', 'gate', 'repeat'],
  END_TRANSACTION: ['client', 'forwarded', 'none', 'repeat'],
  // A lock survives a failover, so its renewal and its release must reach the new leader.
  LOCK_BATCH_MQ: ['client', 'forwarded', 'none', 'sets locks'],
  UNLOCK_BATCH_MQ: ['client', 'forwarded', 'none', 'sets locks'],
  RECALL_MESSAGE: ['client', 'forwarded', 'none', 'repeat'],
  ACK_MESSAGE: ['client', 'forwarded', 'none', 'repeat'],
  CHANGE_MESSAGE_INVISIBLETIME: ['client', 'forwarded', 'none', 'fail'],
  BATCH_ACK_MESSAGE: ['client', 'forwarded', 'none', 'repeat'],
  GRPC_CALL: ['grpc', 'any', 'none', 'fail'],
  GRPC_CALL_FOR_LEADER: ['grpc', 'forwarded', 'none', 'fail'],
  QUERY_MESSAGE: ['lookup', 'forwarded', 'none', 'repeat'],
  VIEW_MESSAGE_BY_ID: ['lookup', 'any', 'gate+attempt', 'repeat'],
  PEEK_MESSAGE: ['lookup', 'leader', 'none', 'repeat'],

  GET_ALL_TOPIC_CONFIG: ['query', 'any', 'none', 'fail'],
  GET_BROKER_CONFIG: ['query', 'any', 'none', 'fail'],
  GET_BROKER_RUNTIME_INFO: ['query', 'any', 'none', 'fail'],
  SEARCH_OFFSET_BY_TIMESTAMP: ['query', 'any', 'attempt', 'repeat'],
  GET_MAX_OFFSET: ['query', 'any', 'none', 'repeat'],
  GET_MIN_OFFSET: ['query', 'any', 'attempt', 'repeat'],
  GET_EARLIEST_MSG_STORETIME: ['query', 'any', 'attempt', 'repeat'],
  GET_ALL_CONSUMER_OFFSET: ['query', 'any', 'none', 'fail'],
  GET_ALL_DELAY_OFFSET: ['query', 'any', 'none', 'fail'],
  CHECK_CLIENT_CONFIG: ['query', 'any', 'none', 'repeat'],
  GET_ALL_SUBSCRIPTIONGROUP_CONFIG: ['query', 'any', 'none', 'fail'],
  GET_TOPIC_STATS_INFO: ['query', 'any', 'none', 'fail'],
  GET_CONSUMER_CONNECTION_LIST: ['query', 'any', 'none', 'fail'],
  GET_PRODUCER_CONNECTION_LIST: ['query', 'forwarded', 'none', 'fail'],
  GET_CONSUME_STATS: ['query', 'any', 'none', 'fail'],
  QUERY_TOPIC_CONSUME_BY_WHO: ['query', 'any', 'none', 'fail'],
  QUERY_CONSUME_TIME_SPAN: ['query', 'forwarded', 'attempt', 'fail'],
  GET_SYSTEM_TOPIC_LIST_FROM_BROKER: ['query', 'any', 'none', 'fail'],
  GET_CONSUMER_RUNNING_INFO: ['query', 'any', 'none', 'fail'],
  QUERY_CORRECTION_OFFSET: ['query', 'any', 'none', 'fail'],
  VIEW_BROKER_STATS_DATA: ['query', 'any', 'none', 'fail'],
  GET_BROKER_CONSUME_STATS: ['query', 'any', 'none', 'fail'],
  QUERY_CONSUME_QUEUE: ['query', 'any', 'none', 'fail'],
  GET_ALL_PRODUCER_INFO: ['query', 'any', 'none', 'fail'],
  QUERY_TOPICS_BY_CONSUMER: ['query', 'any', 'none', 'fail'],
  QUERY_SUBSCRIPTION_BY_CONSUMER: ['query', 'any', 'none', 'fail'],
  GET_TOPIC_CONFIG: ['query', 'any', 'none', 'fail'],
  GET_SUBSCRIPTIONGROUP_CONFIG: ['query', 'any', 'none', 'fail'],
  GET_BROKER_HA_STATUS: ['query', 'any', 'none', 'fail'],
  CONTROLLER_GET_METADATA_INFO: ['query', 'leader', 'none', 'fail'],
  GET_COLD_DATA_FLOW_CTR_INFO: ['query', 'any', 'none', 'fail'],
  AUTH_GET_USER: ['query', 'any', 'none', 'fail'],
  AUTH_LIST_USER: ['query', 'any', 'none', 'fail'],
  AUTH_GET_ACL: ['query', 'any', 'none', 'fail'],
  AUTH_LIST_ACL: ['query', 'any', 'none', 'fail'],
  POLLING_INFO: ['query', 'leader', 'none', 'fail'],
  GET_BROKER_LITE_INFO: ['query', 'any', 'none', 'fail'],
  GET_PARENT_TOPIC_INFO: ['query', 'any', 'none', 'fail'],
  GET_LITE_TOPIC_INFO: ['query', 'any', 'attempt', 'fail'],
  GET_LITE_CLIENT_INFO: ['query', 'any', 'none', 'fail'],
  GET_LITE_GROUP_INFO: ['query', 'any', 'attempt', 'fail'],
  GET_MEMBERS: ['query', 'any', 'none', 'fail'],
  GET_DEAD_LETTERS: ['query', 'leader', 'none', 'fail'],
  GET_TOPIC_SUMMARIES: ['query', 'any', 'none', 'fail'],
  GET_CONSUMER_GROUP_SUMMARIES: ['query', 'any', 'none', 'fail'],
  GET_MESSAGE_ACCOUNTING: ['query', 'any', 'none', 'fail'],
  QUERY_MESSAGE_TIMELINE: ['query', 'forwarded', 'none', 'fail'],
  QUERY_HELD_MESSAGES: ['query', 'forwarded', 'none', 'fail'],
  GET_QUOTAS: ['query', 'any', 'none', 'fail'],
  GET_THROUGHPUT_HISTORY: ['query', 'any', 'none', 'fail'],
  GET_EXPIRING_MESSAGES: ['query', 'leader', 'none', 'fail'],
  GET_CONSUMED_POSITION: ['query', 'leader', 'none', 'fail'],
  GET_PENDING_MESSAGES: ['query', 'leader', 'none', 'fail'],
  GET_ABANDONED_TRANSACTIONS: ['query', 'leader', 'none', 'fail'],
  GET_BLOCKED_KEYS: ['query', 'forwarded', 'none', 'fail'],

  UPDATE_AND_CREATE_TOPIC: ['new topic', 'forwarded', 'none', 'fail'],
  UPDATE_AND_CREATE_TOPIC_LIST: ['new topic', 'forwarded', 'none', 'fail'],
  UPDATE_AND_CREATE_SUBSCRIPTIONGROUP: ['new group', 'forwarded', 'none', 'fail'],
  UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST: ['new group', 'forwarded', 'none', 'fail'],
  UPDATE_BROKER_CONFIG: ['change', 'any', 'none', 'fail'],
  DELETE_SUBSCRIPTIONGROUP: ['change', 'forwarded', 'none', 'fail'],
  DELETE_TOPIC_IN_BROKER: ['change', 'forwarded', 'none', 'fail'],
  INVOKE_BROKER_TO_RESET_OFFSET: ['change', 'forwarded', 'none', 'fail'],
  CLEAN_EXPIRED_CONSUMEQUEUE: ['change', 'any', 'none', 'fail'],
  CONSUME_MESSAGE_DIRECTLY: ['change', 'any', 'gate', 'fail'],
  CLONE_GROUP_OFFSET: ['change', 'forwarded', 'none', 'fail'],
  CLEAN_UNUSED_TOPIC: ['change', 'any', 'none', 'fail'],
  RESUME_CHECK_HALF_MESSAGE: ['change', 'forwarded', 'blocking', 'fail'],
  DELETE_EXPIRED_COMMITLOG: ['change', 'any', 'none', 'fail'],
  SET_MESSAGE_REQUEST_MODE: ['change', 'forwarded', 'none', 'fail'],
  UPDATE_AND_CREATE_STATIC_TOPIC: ['change', 'forwarded', 'none', 'fail'],
  ADD_BROKER: ['change', 'any', 'none', 'fail'],
  REMOVE_BROKER: ['change', 'any', 'none', 'fail'],
  CONTROLLER_ELECT_MASTER: ['change', 'leader', 'none', 'fail'],
  UPDATE_COLD_DATA_FLOW_CTR_CONFIG: ['change', 'forwarded', 'none', 'fail'],
  REMOVE_COLD_DATA_FLOW_CTR_CONFIG: ['change', 'forwarded', 'none', 'fail'],
  AUTH_CREATE_USER: ['change', 'forwarded', 'none', 'fail'],
  AUTH_UPDATE_USER: ['change', 'forwarded', 'none', 'fail'],
  AUTH_DELETE_USER: ['change', 'forwarded', 'none', 'fail'],
  AUTH_CREATE_ACL: ['change', 'forwarded', 'none', 'fail'],
  AUTH_UPDATE_ACL: ['change', 'forwarded', 'none', 'fail'],
  AUTH_DELETE_ACL: ['change', 'forwarded', 'none', 'fail'],
  DELETE_TOPIC_IN_BROKER_LIST: ['change', 'forwarded', 'none', 'fail'],
  DELETE_SUBSCRIPTION_GROUP_LIST: ['change', 'forwarded', 'none', 'fail'],
  TRIGGER_LITE_DISPATCH: ['change', 'any', 'none', 'fail'],
  CHANGE_MEMBERS: ['change', 'any', 'none', 'fail'],
  SETTLE_ROUTES: ['change', 'any', 'none', 'fail'],
  RESEND_DEAD_LETTERS: ['change', 'leader', 'none', 'fail'],
  DISCARD_DEAD_LETTERS: ['change', 'leader', 'none', 'fail'],
  PURGE_TOPIC: ['change', 'leader', 'none', 'fail'],
  DELETE_CONSUMER_OFFSETS: ['change', 'forwarded', 'none', 'fail'],
  SKIP_HISTORY: ['change', 'leader', 'none', 'fail'],
  ADOPT_HISTORY: ['change', 'leader', 'none', 'fail'],
  VERIFY_BUCKET: ['change', 'leader', 'none', 'fail'],
  ACCEPT_LOST_PACKS: ['change', 'leader', 'none', 'fail'],
  GIVE_UP_ENTRY: ['change', 'any', 'none', 'fail'],
  UPDATE_USER_QUOTA: ['change', 'forwarded', 'none', 'fail'],
  DELETE_CONSUMED_COMMITLOG: ['change', 'any', 'none', 'fail'],
  ABANDON_TRANSACTIONS: ['change', 'leader', 'none', 'fail'],
  DISCARD_ABANDONED_TRANSACTIONS: ['change', 'leader', 'none', 'fail'],
  GIVE_UP_MESSAGES: ['change', 'leader', 'none', 'fail'],
  PROMOTE_REPLICA: ['change', 'any', 'none', 'fail'],
  DEAD_LETTER_BLOCKING_MESSAGE: ['change', 'forwarded', 'none', 'fail'],

  PUT_KV_CONFIG: ['change', 'name server', 'none', 'fail'],
  GET_KV_CONFIG: ['query', 'name server', 'none', 'fail'],
  DELETE_KV_CONFIG: ['change', 'name server', 'none', 'fail'],
  REGISTER_BROKER: ['registration', 'name server', 'none', 'fail'],
  UNREGISTER_BROKER: ['change', 'name server', 'none', 'fail'],
  GET_ROUTEINFO_BY_TOPIC: ['query', 'name server', 'none', 'fail'],
  GET_BROKER_CLUSTER_INFO: ['query', 'name server', 'none', 'fail'],
  WIPE_WRITE_PERM_OF_BROKER: ['change', 'name server', 'none', 'fail'],
  GET_ALL_TOPIC_LIST_FROM_NAMESERVER: ['query', 'name server', 'none', 'fail'],
  DELETE_TOPIC_IN_NAMESRV: ['change', 'name server', 'none', 'fail'],
  REGISTER_TOPIC_IN_NAMESRV: ['registration', 'name server', 'none', 'fail'],
  GET_KVLIST_BY_NAMESPACE: ['query', 'name server', 'none', 'fail'],
  GET_TOPICS_BY_CLUSTER: ['query', 'name server', 'none', 'fail'],
  GET_SYSTEM_TOPIC_LIST_FROM_NS: ['query', 'name server', 'none', 'fail'],
  GET_UNIT_TOPIC_LIST: ['query', 'name server', 'none', 'fail'],
  GET_HAS_UNIT_SUB_TOPIC_LIST: ['query', 'name server', 'none', 'fail'],
  GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST: ['query', 'name server', 'none', 'fail'],
  UPDATE_NAMESRV_CONFIG: ['change', 'name server', 'none', 'fail'],
  GET_NAMESRV_CONFIG: ['query', 'name server', 'none', 'fail'],
  QUERY_DATA_VERSION: ['change', 'name server', 'none', 'fail'],
  ADD_WRITE_PERM_OF_BROKER: ['change', 'name server', 'none', 'fail'],
  GET_BROKER_MEMBER_GROUP: ['query', 'name server', 'none', 'fail'],
  BROKER_HEARTBEAT: ['change', 'name server', 'none', 'fail'],

  CHECK_TRANSACTION_STATE: UNSUPPORTED.toClients,
  NOTIFY_CONSUMER_IDS_CHANGED: UNSUPPORTED.toClients,
  NOTIFY_UNSUBSCRIBE_LITE: UNSUPPORTED.toClients,
  PUSH_REPLY_MESSAGE_TO_CLIENT: UNSUPPORTED.toClients,
  RESET_CONSUMER_CLIENT_OFFSET: UNSUPPORTED.reset,
  GET_CONSUMER_STATUS_FROM_CLIENT: UNSUPPORTED.consumerStatus,
  INVOKE_BROKER_TO_GET_CONSUMER_STATUS: UNSUPPORTED.consumerStatus,
  UPDATE_AND_CREATE_ACL_CONFIG: UNSUPPORTED.aclFile,
  DELETE_ACL_CONFIG: UNSUPPORTED.aclFile,
  GET_BROKER_CLUSTER_ACL_INFO: UNSUPPORTED.aclFile,
  UPDATE_GLOBAL_WHITE_ADDRS_CONFIG: UNSUPPORTED.aclFile,
  GET_BROKER_CLUSTER_ACL_CONFIG: UNSUPPORTED.aclFile,
  GET_TIMER_CHECK_POINT: UNSUPPORTED.slaves,
  GET_TIMER_METRICS: UNSUPPORTED.slaves,
  GET_ALL_MESSAGE_REQUEST_MODE: UNSUPPORTED.slaves,
  NOTIFY_MIN_BROKER_ID_CHANGE: UNSUPPORTED.controller,
  EXCHANGE_BROKER_HA_INFO: UNSUPPORTED.controller,
  RESET_MASTER_FLUSH_OFFSET: UNSUPPORTED.controller,
  CONTROLLER_ALTER_SYNC_STATE_SET: UNSUPPORTED.controller,
  CONTROLLER_REGISTER_BROKER: UNSUPPORTED.controller,
  CONTROLLER_GET_REPLICA_INFO: UNSUPPORTED.controller,
  CONTROLLER_GET_SYNC_STATE_DATA: UNSUPPORTED.controller,
  GET_BROKER_EPOCH_CACHE: UNSUPPORTED.controller,
  NOTIFY_BROKER_ROLE_CHANGED: UNSUPPORTED.controller,
  UPDATE_CONTROLLER_CONFIG: UNSUPPORTED.controller,
  GET_CONTROLLER_CONFIG: UNSUPPORTED.controller,
  CLEAN_BROKER_DATA: UNSUPPORTED.controller,
  CONTROLLER_GET_NEXT_BROKER_ID: UNSUPPORTED.controller,
  CONTROLLER_APPLY_BROKER_ID: UNSUPPORTED.controller,
  UPDATE_AND_GET_GROUP_FORBIDDEN: UNSUPPORTED.forbidden,
  CHECK_ROCKSDB_CQ_WRITE_PROGRESS: UNSUPPORTED.rocksDb,
  EXPORT_ROCKSDB_CONFIG_TO_JSON: UNSUPPORTED.rocksDb,
  SWITCH_TIMER_ENGINE: UNSUPPORTED.rocksDb,
  LIVE_MIGRATION: UNSUPPORTED.migration,
  GET_RELAY_STATUS: UNSUPPORTED.relay,
  SET_COMMITLOG_READ_MODE: UNSUPPORTED.readMode,
  POP_ROLLBACK: UNSUPPORTED.popRollback,
  ACK_LITE_MESSAGE: UNSUPPORTED.unused,
  QUERY_BROKER_OFFSET: UNSUPPORTED.unused,
  GET_TOPIC_CONFIG_LIST: UNSUPPORTED.unused,
  GET_TOPIC_NAME_LIST: UNSUPPORTED.unused,
  TRIGGER_DELETE_FILES: UNSUPPORTED.unused,
  GET_CLIENT_CONFIG: UNSUPPORTED.unused,
  SUSPEND_CONSUMER: UNSUPPORTED.unused,
  RESUME_CONSUMER: UNSUPPORTED.unused,
  RESET_CONSUMER_OFFSET_IN_CONSUMER: UNSUPPORTED.unused,
  RESET_CONSUMER_OFFSET_IN_BROKER: UNSUPPORTED.unused,
  ADJUST_CONSUMER_THREAD_POOL: UNSUPPORTED.unused,
  WHO_CONSUME_THE_MESSAGE: UNSUPPORTED.unused,
  REGISTER_FILTER_SERVER: UNSUPPORTED.unused,
  REGISTER_MESSAGE_FILTER_CLASS: UNSUPPORTED.unused,
}

export interface SupportedRequest {
  readonly name: RequestName
  readonly code: number
  readonly kind: RequestKind
  readonly server: RequestServer
  readonly reads: RequestReads
  readonly relay: RelayAction
}

const ROWS = Object.entries(TABLE) as [RequestName, Row | string][]

export const SUPPORTED_REQUESTS: readonly SupportedRequest[] = ROWS.flatMap(([name, row]) => {
  if (typeof row === 'string') return []
  const [kind, server, reads, relay] = row
  return [{ name, code: RequestCode[name], kind, server, reads, relay }]
})

/** The requests of RocketMQ 5.5 and 4.9 that RingLedger does not support, by reason. */
export const UNANSWERED_REQUESTS: readonly (readonly [
  why: string,
  names: readonly RequestName[],
])[] = Object.values(UNSUPPORTED).map((why) => [
  why,
  ROWS.filter(([, row]) => row === why).map(([name]) => name),
])

/** The remark of REQUEST_CODE_NOT_SUPPORTED. It begins as RocketMQ's. */
export function notSupportedRemark(code: number): string {
  const row = ROWS.find(([name]) => RequestCode[name] === code)?.[1]
  return ` request type ${code} not supported${typeof row === 'string' ? `: ${row}` : ''}`
}

export function codesWhere(matches: (request: SupportedRequest) => boolean): ReadonlySet<number> {
  return new Set(SUPPORTED_REQUESTS.filter(matches).map(({ code }) => code))
}

export function codesOfKind(...kinds: readonly RequestKind[]): ReadonlySet<number> {
  return codesWhere(({ kind }) => kinds.includes(kind))
}

export const SEND_CODES: ReadonlySet<number> = codesOfKind('send')
export const PULL_CODES: ReadonlySet<number> = codesOfKind('pull')
/** A broker keeps these until a message arrives. */
export const LONG_POLL_CODES: ReadonlySet<number> = codesOfKind('pull', 'pop', 'notification')

const RELAY_ACTIONS = new Map(SUPPORTED_REQUESTS.map(({ code, relay }) => [code, relay]))

/** A code that a later release adds fails. */
export function relayActionOf(code: number): RelayAction {
  return RELAY_ACTIONS.get(code) ?? 'fail'
}
