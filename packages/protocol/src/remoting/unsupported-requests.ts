/**
 * The requests of RocketMQ 5.5 and 4.9 that RingLedger does not support, with the reasons. These
 * lists and the handlers together cover every request code, which test/house/remoting-doc.test.ts
 * checks.
 */
import { RequestCode } from './codes.ts'

export type RequestName = keyof typeof RequestCode

export const UNANSWERED_REQUESTS: readonly (readonly [
  why: string,
  names: readonly RequestName[],
])[] = [
  [
    'only brokers send these, to clients',
    [
      'CHECK_TRANSACTION_STATE',
      'NOTIFY_CONSUMER_IDS_CHANGED',
      'NOTIFY_UNSUBSCRIBE_LITE',
      'PUSH_REPLY_MESSAGE_TO_CLIENT',
    ],
  ],
  [
    "RocketMQ's brokers send it to clients; here a consumer learns of a reset by its next pull",
    ['RESET_CONSUMER_CLIENT_OFFSET'],
  ],
  [
    'use GET_CONSUMER_RUNNING_INFO (307), which returns the offsets in the memory of a consumer',
    ['GET_CONSUMER_STATUS_FROM_CLIENT', 'INVOKE_BROKER_TO_GET_CONSUMER_STATUS'],
  ],
  [
    'plain_acl.yml is read, but not written: change it on every replica, or import it with `mqadmin importAcl`, and then use createUser and createAcl',
    [
      'UPDATE_AND_CREATE_ACL_CONFIG',
      'DELETE_ACL_CONFIG',
      'GET_BROKER_CLUSTER_ACL_INFO',
      'UPDATE_GLOBAL_WHITE_ADDRS_CONFIG',
      'GET_BROKER_CLUSTER_ACL_CONFIG',
    ],
  ],
  [
    "RocketMQ's slaves replicate metadata with these; here the metadata is in the replicated log",
    ['GET_TIMER_CHECK_POINT', 'GET_TIMER_METRICS', 'GET_ALL_MESSAGE_REQUEST_MODE'],
  ],
  [
    "they belong to RocketMQ's own replication and its controller; here Raft does their work",
    [
      'NOTIFY_MIN_BROKER_ID_CHANGE',
      'EXCHANGE_BROKER_HA_INFO',
      'RESET_MASTER_FLUSH_OFFSET',
      'CONTROLLER_ALTER_SYNC_STATE_SET',
      'CONTROLLER_REGISTER_BROKER',
      'CONTROLLER_GET_REPLICA_INFO',
      'CONTROLLER_GET_SYNC_STATE_DATA',
      'GET_BROKER_EPOCH_CACHE',
      'NOTIFY_BROKER_ROLE_CHANGED',
      'UPDATE_CONTROLLER_CONFIG',
      'GET_CONTROLLER_CONFIG',
      'CLEAN_BROKER_DATA',
      'CONTROLLER_GET_NEXT_BROKER_ID',
      'CONTROLLER_APPLY_BROKER_ID',
    ],
  ],
  [
    'disable a consumer group with `updateSubGroup -s false`, and a topic with its permission',
    ['UPDATE_AND_GET_GROUP_FORBIDDEN'],
  ],
  [
    'there is no RocksDB',
    ['CHECK_ROCKSDB_CQ_WRITE_PROGRESS', 'EXPORT_ROCKSDB_CONFIG_TO_JSON', 'SWITCH_TIMER_ENGINE'],
  ],
  ['only the `migrationPort` of a replica serves it, for `mqadmin migrate`', ['LIVE_MIGRATION']],
  ['only `ringledger relay` serves it, for `mqadmin doctor`', ['GET_RELAY_STATUS']],
  ['the broker reads ahead automatically', ['SET_COMMITLOG_READ_MODE']],
  ['there is only one store for POP state, so there is nothing to roll back', ['POP_ROLLBACK']],
  [
    "RocketMQ's own servers do not support them either",
    [
      'ACK_LITE_MESSAGE',
      'QUERY_BROKER_OFFSET',
      'GET_TOPIC_CONFIG_LIST',
      'GET_TOPIC_NAME_LIST',
      'TRIGGER_DELETE_FILES',
      'GET_CLIENT_CONFIG',
      'SUSPEND_CONSUMER',
      'RESUME_CONSUMER',
      'RESET_CONSUMER_OFFSET_IN_CONSUMER',
      'RESET_CONSUMER_OFFSET_IN_BROKER',
      'ADJUST_CONSUMER_THREAD_POOL',
      'WHO_CONSUME_THE_MESSAGE',
      'REGISTER_FILTER_SERVER',
      'REGISTER_MESSAGE_FILTER_CLASS',
    ],
  ],
]

const REASONS: ReadonlyMap<number, string> = new Map(
  UNANSWERED_REQUESTS.flatMap(([why, names]) =>
    names.map((name): [number, string] => [RequestCode[name], why]),
  ),
)

/** The remark of REQUEST_CODE_NOT_SUPPORTED. It begins as RocketMQ's. */
export function notSupportedRemark(code: number): string {
  const why = REASONS.get(code)
  return ` request type ${code} not supported${why === undefined ? '' : `: ${why}`}`
}
