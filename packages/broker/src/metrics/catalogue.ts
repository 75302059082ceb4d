/**
 * Every broker metric: name, type, labels and help text. docs/reference/metrics.md is made from
 * this file. Metrics that begin with `rocketmq_` have the names and labels that a RocketMQ 5.5
 * broker exposes to Prometheus.
 */

import { WRITE_TIME_BOUNDS_MS } from '@ringledger/io/readers'
import { MESSAGE_SIZE_BOUNDS, READ_TIME_BOUNDS_MS } from '@ringledger/store/shared'
import {
  CREATION_TIME_BOUNDS_MS,
  REQUEST_TIME_BOUNDS_MS,
  SEND_TIME_BOUNDS_MS,
  TRANSACTION_TIME_BOUNDS,
} from './bounds.ts'

export interface MetricDefinition {
  readonly type: 'counter' | 'gauge' | 'histogram'
  readonly help: string
  /** Upper bound of each histogram bucket. */
  readonly bounds?: readonly number[]
  /** Besides `cluster`, `node_type`, `node_id` and `member`, which all have. */
  readonly labels: readonly string[]
}

const counter = (help: string, ...labels: string[]): MetricDefinition => ({
  type: 'counter',
  help,
  labels,
})
const gauge = (help: string, ...labels: string[]): MetricDefinition => ({
  type: 'gauge',
  help,
  labels,
})

const histogram = (
  help: string,
  bounds: readonly number[],
  ...labels: string[]
): MetricDefinition => ({ type: 'histogram', help, bounds, labels })

/** Values per series: one, or a histogram's buckets, overflow bucket and sum. */
export function widthOf({ bounds }: MetricDefinition): number {
  return bounds === undefined ? 1 : bounds.length + 2
}

const inSeconds = (boundsMs: readonly number[]): number[] => boundsMs.map((bound) => bound / 1_000)

const STORAGE = ['storage_type', 'storage_medium']
const LAG = ['consumer_group', 'topic', 'is_retry', 'is_system']

export const METRICS: Readonly<Record<string, MetricDefinition>> = {
  rocketmq_messages_in_total: counter(
    'Messages that were sent, counted on the leader. As in RocketMQ, one that waits counts under its system topic, and after a delay level again.',
    'topic',
    'message_type',
    'is_system',
  ),
  rocketmq_throughput_in_total: counter(
    'Bytes of these messages, as they are in the log.',
    'topic',
    'message_type',
    'is_system',
  ),
  rocketmq_message_size: histogram(
    'Size of these messages, in bytes.',
    MESSAGE_SIZE_BOUNDS,
    'topic',
    'message_type',
    'is_system',
  ),
  rocketmq_messages_out_total: counter(
    'Messages that a consumer group has pulled or popped. Of the retries, only those of pops count.',
    'topic',
    'consumer_group',
    'is_system',
    'is_retry',
  ),
  rocketmq_throughput_out_total: counter(
    'Bytes of these messages.',
    'topic',
    'consumer_group',
    'is_system',
    'is_retry',
  ),
  rocketmq_consumer_lag_messages: gauge(
    'Consumer lag (backlog): messages that the consumer group has not consumed, also without a running consumer. Includes delayed retries and unacknowledged pops. Lite topics count towards their parent. Followers report lag only while they know no leader.',
    ...LAG,
  ),
  rocketmq_consumer_lag_latency_milliseconds: gauge(
    'Age of the oldest unconsumed message, on the leader also of unacknowledged pops; 0 if there is none.',
    ...LAG,
  ),
  rocketmq_consumer_queueing_latency_milliseconds: gauge(
    'Age of the oldest message that has not been pulled; 0 if there is none.',
    ...LAG,
  ),
  rocketmq_consumer_inflight_messages: gauge(
    'Messages in flight: pulled, but not yet committed or acknowledged.',
    ...LAG,
  ),
  rocketmq_consumer_ready_messages: gauge('Messages that have not been pulled.', ...LAG),
  rocketmq_send_to_dlq_messages_total: counter(
    'Messages moved to the dead-letter queue after too many failed deliveries.',
    'topic',
    'consumer_group',
    'is_system',
  ),
  rocketmq_commit_messages_total: counter('Transactions that were committed.', 'topic'),
  rocketmq_rollback_messages_total: counter('Transactions that were rolled back.', 'topic'),
  rocketmq_finish_message_latency_milliseconds: histogram(
    'Time from the store time of a half message to its commit. In seconds despite the name, as in RocketMQ.',
    TRANSACTION_TIME_BOUNDS,
    'topic',
  ),
  rocketmq_rpc_latency_milliseconds: histogram(
    'Time from the arrival of a request to its response. All stored messages count as `send_message_v2`.',
    REQUEST_TIME_BOUNDS_MS,
    'protocol_type',
    'request_code',
    'response_code',
    'is_long_polling',
    'result',
  ),
  rocketmq_topic_create_execution_time_milliseconds: histogram(
    'Time to create or update a topic.',
    CREATION_TIME_BOUNDS_MS,
    'invocation_status',
    'is_system',
  ),
  rocketmq_consumer_group_create_execution_time_milliseconds: histogram(
    'Time to create or update a consumer group.',
    CREATION_TIME_BOUNDS_MS,
    'invocation_status',
  ),
  rocketmq_half_messages: gauge(
    'Open transactions by topic. `RMQ_SYS_TRANS_HALF_TOPIC` has those whose topic the leader has not read yet.',
    'topic',
  ),
  rocketmq_timing_messages: gauge(
    'Pending timer messages by topic. `rmq_sys_wheel_timer` has those whose topic the leader has not read yet.',
    ...STORAGE,
    'topic',
  ),
  rocketmq_timer_dequeue_total: counter(
    'Timer messages that were delivered to a topic.',
    ...STORAGE,
    'topic',
  ),
  rocketmq_timer_dequeue_lag: gauge('Timer messages that are being delivered.', ...STORAGE),
  rocketmq_timer_dequeue_latency_milliseconds: gauge(
    'Delay of the oldest timer message that is due and not delivered.',
    ...STORAGE,
  ),
  rocketmq_pop_checkpoint_buffer_size: gauge('POP checkpoints with unacknowledged messages.'),
  rocketmq_pop_revive_retry_messages_total: counter(
    'POP messages redelivered because they were not acknowledged in time.',
    'topic',
    'consumer_group',
    'put_status',
  ),
  rocketmq_pop_revive_lag_milliseconds: gauge(
    'POP messages whose redelivery is in progress. A count despite the name.',
    'queue_id',
  ),
  rocketmq_pop_revive_latency_milliseconds: gauge(
    'Delay of the oldest POP message that is due for redelivery.',
    'queue_id',
  ),
  rocketmq_producer_connections: gauge(
    'Connected producers.',
    'language',
    'version',
    'protocol_type',
  ),
  rocketmq_consumer_connections: gauge(
    'Connected consumers.',
    'consumer_group',
    'language',
    'version',
    'consume_mode',
    'protocol_type',
    'is_system',
  ),
  rocketmq_topic_number: gauge('Topics, including system topics.'),
  rocketmq_consumer_group_number: gauge('Consumer groups.'),
  rocketmq_broker_permission: gauge(
    'Client permissions on the broker: 6 read and write, 4 read, 2 write.',
  ),
  rocketmq_processor_watermark: gauge(
    'Pending requests: long polls, and sends that wait for topic creation or commit.',
    'processor',
  ),
  rocketmq_storage_size_bytes: gauge('Used space of the disk that holds the log.', ...STORAGE),
  rocketmq_storage_flush_behind_bytes: gauge(
    'Bytes of the log that this replica has not yet flushed to disk.',
    ...STORAGE,
  ),
  rocketmq_storage_dispatch_behind_bytes: gauge(
    'Committed bytes of the log that consumers cannot see yet.',
    ...STORAGE,
  ),
  rocketmq_storage_message_reserve_time_milliseconds: gauge(
    'Age of the oldest message.',
    ...STORAGE,
  ),

  ringledger_role: gauge('1 for the Raft role of this replica.', 'role'),
  ringledger_mixed_subscriptions: gauge(
    'Consumers with this subscription to a topic, while others of their consumer group differ so that queues can stall. `clients` names up to 3.',
    'consumer_group',
    'topic',
    'subscription',
    'clients',
  ),
  ringledger_takes_writes: gauge('1 while this replica is the leader and accepts writes.'),
  ringledger_has_leader: gauge('1 while this replica knows a leader, itself or another.'),
  ringledger_group_address_up: gauge(
    '1 if a request from this replica to groupAddress gets a response. Absent without that setting.',
  ),
  ringledger_term: gauge('Current Raft term; each election starts a new one.'),
  ringledger_elections_total: counter('Elections that this replica started, by reason.', 'reason'),
  ringledger_leader_changes_total: counter(
    'Leader changes (failovers and transfers) that this replica has seen.',
  ),
  ringledger_peer_connected: gauge(
    'On the leader: 1 while the other replica is connected.',
    'peer',
  ),
  ringledger_witness: gauge('1 on a witness. Other replicas lack this metric.'),
  ringledger_data_copies: gauge(
    'On a leader with a witness: the running data replicas, which have the messages that the witness has deleted.',
  ),
  ringledger_witness_free_bytes: gauge(
    "On the leader: the space for further entries on the witness's disk.",
    'peer',
  ),
  ringledger_witness_full_seconds: gauge(
    "On the leader: the time until the witness's disk is full, at the rate of the last minute. Absent while its log does not grow.",
    'peer',
  ),
  ringledger_peer_votes: gauge(
    'On the leader: 1 if the other replica is a voter, 0 if it is a learner.',
    'peer',
  ),
  ringledger_peer_behind_bytes: gauge(
    'On the leader: replication lag, the bytes of the log that are not yet on the disk of the other replica.',
    'peer',
  ),
  ringledger_learner_behind_seconds: gauge(
    'On the leader: age of the oldest commit that a learner lacks, such as a replica of a standby site. It starts again at a failover.',
    'peer',
  ),
  ringledger_standby_behind_seconds: gauge(
    'On a replica of a standby site: a promotion would lose at most the commits of this time. Without any entry, the uptime.',
  ),
  ringledger_split_brain: gauge('1 while a name server has two group ids under this broker name.'),
  ringledger_fenced: gauge(
    '1 on a replica whose broker group is superseded. It has no metrics of Raft, the store or clients.',
  ),
  ringledger_peer_replicating: gauge(
    'On the leader: 1 if the other replica responds, and has stored what was committed a few seconds ago.',
    'peer',
  ),
  ringledger_peer_round_trip_seconds: gauge(
    'On the leader: round trip of the last heartbeat to the other replica, including its wait behind entries.',
    'peer',
  ),
  ringledger_degraded: gauge(
    '1 for the cause for which this replica should not be the leader: `disk_full`, `slow_disk`, `stuck_thread`, `slow_dispatch`, `blocked_dispatch` or `no_name_server`.',
    'cause',
  ),
  ringledger_pending_write_seconds: gauge(
    'Age of the oldest write to the log that is not synced yet, in steps of 0.1 s. It also shows a write that never ends.',
  ),
  ringledger_log_end_bytes: gauge('End position of the log on this replica.'),
  ringledger_commit_behind_bytes: gauge('Bytes at the end of the log that are not yet committed.'),
  ringledger_log_memory_bytes: gauge('Bytes of the log that are cached in the arena.'),
  ringledger_log_memory_limit_bytes: gauge('Size of the arena (logArenaSizeBytes).'),
  ringledger_send_seconds: histogram(
    'Send latency: time from the arrival of a send to its response after the commit. Only stored messages count.',
    inSeconds(SEND_TIME_BOUNDS_MS),
  ),
  ringledger_durable_write_seconds: histogram(
    'Time to write and sync one batch of the log on this disk.',
    inSeconds(WRITE_TIME_BOUNDS_MS),
  ),
  ringledger_message_reads_total: counter(
    'Messages read, by source: arena, recent (the recent log in memory) or files (cold).',
    'source',
  ),
  ringledger_read_cache_misses_total: counter(
    'Times that a request or a background task had to wait for the disk. Read-ahead keeps it low.',
  ),
  ringledger_read_cache_bytes: gauge(
    'Memory that the read cache uses, for the recent log and for pages of files.',
    'part',
  ),
  ringledger_client_memory_bytes: gauge(
    'Memory held for clients, by share of clientMemorySizeBytes: requests, responses or deferred.',
    'share',
  ),
  ringledger_slow_clients: gauge('Connections that have had unread responses for at least 10 s.'),
  ringledger_read_cache_limit_bytes: gauge('Size of the read cache (readCacheSizeBytes).'),
  ringledger_waiting_reads: gauge('Requests and background tasks that wait for the disk.'),
  ringledger_disk_read_seconds: histogram(
    'Latency of the reads of the reader thread.',
    inSeconds(READ_TIME_BOUNDS_MS),
  ),
  ringledger_disk_read_bytes_total: counter(
    'Bytes that the reader thread has read, including read-ahead.',
  ),
  ringledger_blocking_reads_total: counter(
    'Reads that the broker thread has done itself, by reason.',
    'reason',
  ),
  ringledger_pending_write_bytes: gauge(
    'Changes of queues and key index that wait for the writer thread. Dispatch stops at 16 MiB.',
  ),
  ringledger_cold_read_bytes_total: counter(
    'Bytes of the messages that the consumer group has read cold on this replica.',
    'consumer_group',
  ),
  ringledger_disk_used_ratio: gauge('Disk usage, 0 to 1.', 'part'),
  ringledger_disk_full: gauge('1 while the disk has no space for new messages.'),
  ringledger_retention_kept_bytes: gauge(
    'On the leader: the expired log that unfinished messages keep, for each of the five oldest holders, with the command that releases it. Absent while nothing is kept.',
    'kind',
    'consumer_group',
    'topic',
    'command',
  ),
  ringledger_retention_disk_full_seconds: gauge(
    "On the leader, while expired log is kept: the time until sends are rejected, at the log's growth of the last day. Absent while the log does not grow.",
  ),
  ringledger_consumption_paused: gauge(
    '1 while an operator has paused consumption on this replica.',
  ),
  ringledger_contained_exceptions_total: counter(
    'Exceptions that failed one request, connection or message instead of the replica. The log has their stack traces.',
  ),
  ringledger_damaged_entries: gauge('Corrupt log entries that are not yet repaired.'),
  ringledger_damage_found_total: counter('Occurrences of corruption found on this disk.'),
  ringledger_damage_repaired_total: counter('Occurrences of corruption that were repaired.'),
  ringledger_stuck_messages: gauge('Stored messages on which background work fails, up to 1,000.'),
  ringledger_stuck_message_failures: gauge(
    'Failed attempts at each of the 10 oldest stuck messages.',
    'id',
    'topic',
  ),
  ringledger_stuck_messages_given_up_total: counter(
    'Stuck messages that an operator has given up here.',
  ),
  ringledger_damage_given_up_total: counter('Corrupt entries that an operator has given up here.'),
  ringledger_backup_age_seconds: gauge(
    'On the leader: a restore from the bucket lacks at most the commits of this time. Absent while no restore is known to work.',
  ),
  ringledger_backup_lag_bytes: gauge('On the leader: committed log that is still to be uploaded.'),
  ringledger_backup_failing: gauge(
    'On the leader: 1 while the continuous backup reports an error. `mqadmin doctor` names the cause.',
  ),
  ringledger_backup_uploaded_bytes_total: counter(
    'Bytes of the continuous backup uploaded. Every replica with objectStoreBucket has this metric.',
  ),
  ringledger_object_store_failed_requests_total: counter(
    'Failed requests of the continuous backup, including those that a retry made up for, by reason.',
    'reason',
  ),
  ringledger_history_bytes: gauge(
    "On the leader: uncompressed size of the topic's messages in the bucket; an estimate once some have expired.",
    'topic',
  ),
  ringledger_history_messages: gauge("On the leader: the topic's messages in the bucket.", 'topic'),
  ringledger_history_lag_bytes: gauge(
    'On the leader: log that retention must keep until its history is uploaded. Up to 16 segments or an hour are normal.',
  ),
  ringledger_history_retention_wait_seconds: gauge(
    'On the leader: how long retention has been waiting for an upload of history.',
  ),
  ringledger_history_failing: gauge(
    'On the leader: 1 while the upload, expiry or deletion of history fails. `mqadmin doctor` names the cause.',
  ),
  ringledger_history_uploaded_bytes_total: counter('Compressed bytes of history uploaded.'),
  ringledger_history_failed_requests_total: counter(
    'Failed requests that write or read history, including those that a retry made up for, by reason.',
    'reason',
  ),
  ringledger_history_failed_reads_total: counter('Reads of history that failed despite retries.'),
  ringledger_history_waiting_readers: gauge('Requests that wait for a read from the bucket.'),
  ringledger_refused_sends_total: counter('Sends that the log rejected, by reason.', 'reason'),
  ringledger_busy_answers_total: counter(
    'Requests rejected with SYSTEM_BUSY (backpressure), including sends.',
  ),
  ringledger_lane_open: gauge(
    'On the leader: 1 while the canary lane gets its messages of the topic, 0 while its baseline does.',
    'consumer_group',
    'topic',
  ),
  ringledger_broadcast_consumers: gauge(
    'On the leader: connected gRPC clients that read the topic in a consumer group with `message.model=broadcasting`.',
    'consumer_group',
    'topic',
  ),
  ringledger_open_pops: gauge(
    'On the leader: POP requests of the consumer group with unacknowledged messages.',
    'consumer_group',
  ),
  ringledger_pop_limit_reached: gauge(
    'On the leader: 1 while the consumer group has reached its limit of open pops and its POP requests are rejected.',
    'consumer_group',
  ),
  ringledger_prefetch_unacknowledged_messages: gauge(
    'On the leader: the messages that a gRPC push consumer holds. Only for the 200 consumers that hold most, like the next two.',
    'consumer_group',
    'client_id',
  ),
  ringledger_prefetch_limit_messages: gauge(
    "That consumer's prefetch limit, if it has one.",
    'consumer_group',
    'client_id',
  ),
  ringledger_prefetch_limit_reached: gauge(
    '1 while that consumer waits at its prefetch limit.',
    'consumer_group',
    'client_id',
  ),
  ringledger_suspect_deliveries_total: counter(
    'On the leader: deliveries of messages that keep timing out, alone or beside others. The series ends 5 min after the last one.',
    'consumer_group',
    'is_alone',
  ),
  ringledger_blocked_keys: gauge(
    'On the leader, in key order: keys whose first message has failed, timed out or taken over 30 s.',
    'consumer_group',
    'topic',
  ),
  ringledger_blocked_key_age_seconds: gauge(
    'On the leader, in key order: the time since the first delivery of the oldest message that blocks a key.',
    'consumer_group',
    'topic',
  ),
  ringledger_key_windows_full: gauge(
    'On the leader, in key order: queues whose window is full because of a hot or blocked key, so that other keys wait.',
    'consumer_group',
    'topic',
  ),
  ringledger_key_window_messages: gauge(
    'On the leader, in key order: the unfinished messages that count against the limit `keyOrderMessages`.',
    'consumer_group',
    'topic',
  ),
  ringledger_limit_used: gauge(
    'How much of a capacity limit this replica uses (docs/reference/limits.md).',
    'limit',
  ),
  ringledger_limit_capacity: gauge('The value at which that limit is reached.', 'limit'),
  ringledger_quota_limit: gauge(
    'The quota of a topic, consumer group or user, in messages or bytes per second.',
    ...['kind', 'name', 'direction', 'unit'],
  ),
  ringledger_quota_usage_total: counter(
    'Messages or bytes of each user, and of each topic and consumer group that has a quota.',
    ...['kind', 'name', 'direction', 'unit'],
  ),
  ringledger_quota_throttled_total: counter(
    'Requests that a quota has `delayed` or `rejected`, and one-way sends that it has `dropped`.',
    ...['kind', 'name', 'direction', 'outcome'],
  ),
  ringledger_pending_messages: gauge(
    'On the leader: acknowledged messages that are not in their topic yet. The kind is `timer`, `delayed`, `half` or `abandoned`. Absent while 0.',
    'topic',
    'kind',
  ),
  ringledger_consumer_stranded_messages: gauge(
    'On the leader: stored messages that the configuration keeps from the consumer group. Like the next two, an upper bound with a filter, and absent while 0.',
    'consumer_group',
    'topic',
    'reason',
  ),
  ringledger_consumer_expired_messages: gauge(
    'On the leader: the total of messages that retention removed unconsumed. It survives a failover.',
    'consumer_group',
    'topic',
  ),
  ringledger_consumer_skipped_messages: gauge(
    'On the leader: the total of unconsumed messages that operators skipped. It survives a failover.',
    'consumer_group',
    'topic',
  ),
  ringledger_consumer_unsubscribed_messages: gauge(
    'On the leader: unconsumed messages of a topic that none of the running consumers subscribes to. They are not part of the lag.',
    'consumer_group',
    'topic',
  ),
  ringledger_consumer_retention_left_seconds: gauge(
    'On the leader: the time until retention may remove the oldest unconsumed message.',
    'consumer_group',
    'topic',
  ),
  ringledger_consumer_retention_seconds: gauge(
    'On the leader: the retention period of that message.',
    'consumer_group',
    'topic',
  ),
  ringledger_denied_requests_total: counter(
    'Requests rejected by authentication or authorization.',
  ),
  ringledger_thread_seconds_total: counter(
    'CPU time of each thread; only on Linux. A thread that broker groups share is counted for each of them.',
    'thread',
  ),
  ringledger_metrics_complete: gauge(
    '0 while the broker thread is too busy to report its metrics, which are then stale, or if an exception has left some out.',
  ),
  ringledger_build_info: gauge('Always 1; the labels identify the release.', 'version', 'commit'),
  process_resident_memory_bytes: gauge(
    'Resident memory (RSS) of the process, for all of its broker groups.',
  ),
  process_start_time_seconds: gauge('Start time of the process, in seconds since 1970.'),
}

/** Metrics of RocketMQ 5.5 that this broker does not have, and why. */
export const ABSENT_METRICS: Readonly<Record<string, string>> = {
  rocketmq_delay_message_latency_seconds: 'Not counted.',
  rocketmq_pop_buffer_scan_time_consume_milliseconds: 'There is no buffer that is scanned.',
  rocketmq_pop_offset_buffer_size: 'There is no buffer: offsets are in the log.',
  rocketmq_pop_revive_in_message_total: 'Not counted.',
  rocketmq_pop_revive_out_message_total: 'Not counted.',
  rocketmq_timer_enqueue_lag: 'There is no timer wheel.',
  rocketmq_timer_enqueue_latency_milliseconds: 'There is no timer wheel.',
  rocketmq_timer_enqueue_total: 'There is no timer wheel.',
  rocketmq_timer_message_snapshot: 'There is no timer wheel.',
}
