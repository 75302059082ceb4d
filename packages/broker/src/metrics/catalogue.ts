/**
 * Every metric of a broker: name, type, labels, and a sentence. docs/operate/metrics.md is made
 * from this file. Names that begin with `rocketmq_` are those that a broker of RocketMQ 5.5 gives
 * to Prometheus, with its labels.
 */

import { WRITE_TIME_BOUNDS_MS } from '@ringledger/io/readers'
import {
  CREATION_TIME_BOUNDS_MS,
  MESSAGE_SIZE_BOUNDS,
  REQUEST_TIME_BOUNDS_MS,
  SEND_TIME_BOUNDS_MS,
  TRANSACTION_TIME_BOUNDS,
} from './bounds.ts'

export interface MetricDefinition {
  readonly type: 'counter' | 'gauge' | 'histogram'
  readonly help: string
  /** Highest value of each bucket of a histogram. */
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

/** Numbers of one series: one, or those of a histogram's buckets, of higher values, and the sum. */
export function widthOf({ bounds }: MetricDefinition): number {
  return bounds === undefined ? 1 : bounds.length + 2
}

const inSeconds = (boundsMs: readonly number[]): number[] => boundsMs.map((bound) => bound / 1_000)

const STORAGE = ['storage_type', 'storage_medium']
const LAG = ['consumer_group', 'topic', 'is_retry', 'is_system']

export const METRICS: Readonly<Record<string, MetricDefinition>> = {
  rocketmq_messages_in_total: counter(
    'Messages stored for a topic, counted on the leader.',
    'topic',
    'message_type',
    'is_system',
  ),
  rocketmq_throughput_in_total: counter(
    'Their bytes, as they are in the log.',
    'topic',
    'message_type',
    'is_system',
  ),
  rocketmq_message_size: histogram(
    'Size of these messages in bytes.',
    MESSAGE_SIZE_BOUNDS,
    'topic',
    'message_type',
    'is_system',
  ),
  rocketmq_messages_out_total: counter(
    'Messages that a consumer group has pulled.',
    'topic',
    'consumer_group',
    'is_system',
  ),
  rocketmq_throughput_out_total: counter('Their bytes.', 'topic', 'consumer_group', 'is_system'),
  rocketmq_consumer_lag_messages: gauge(
    'Messages that the group has not consumed yet; also of groups without a running consumer. Lite topics count together, as their parent.',
    ...LAG,
  ),
  rocketmq_consumer_lag_latency_milliseconds: gauge(
    'Age of the oldest of them; 0: there is none.',
    ...LAG,
  ),
  rocketmq_consumer_queueing_latency_milliseconds: gauge(
    'Age of the oldest message that nobody has pulled yet; 0: there is none.',
    ...LAG,
  ),
  rocketmq_consumer_inflight_messages: gauge(
    'Messages that consumers have pulled, but not finished.',
    ...LAG,
  ),
  rocketmq_consumer_ready_messages: gauge('Messages that nobody has pulled yet.', ...LAG),
  rocketmq_send_to_dlq_messages_total: counter(
    'Messages that became dead letters, because the group failed to consume them too often.',
    'topic',
    'consumer_group',
    'is_system',
  ),
  rocketmq_commit_messages_total: counter('Transactions that were committed.', 'topic'),
  rocketmq_rollback_messages_total: counter('Transactions that were rolled back.', 'topic'),
  rocketmq_finish_message_latency_milliseconds: histogram(
    'Time from the birth of a transaction to its commit, in seconds: the name is wrong in RocketMQ, too.',
    TRANSACTION_TIME_BOUNDS,
    'topic',
  ),
  rocketmq_rpc_latency_milliseconds: histogram(
    'Time from the arrival of a request to its answer. All stored messages count as `send_message_v2`.',
    REQUEST_TIME_BOUNDS_MS,
    'protocol_type',
    'request_code',
    'response_code',
    'is_long_polling',
    'result',
  ),
  rocketmq_topic_create_execution_time_milliseconds: histogram(
    'Time until a topic was created or changed.',
    CREATION_TIME_BOUNDS_MS,
    'invocation_status',
    'is_system',
  ),
  rocketmq_consumer_group_create_execution_time_milliseconds: histogram(
    'The same for consumer groups.',
    CREATION_TIME_BOUNDS_MS,
    'invocation_status',
  ),
  rocketmq_half_messages: gauge(
    'Open transactions. The topic is that of all half messages.',
    'topic',
  ),
  rocketmq_timing_messages: gauge(
    'Timer messages that wait. The topic is that of all timer messages.',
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
    'How late the oldest timer message is that is not delivered yet.',
    ...STORAGE,
  ),
  rocketmq_pop_checkpoint_buffer_size: gauge(
    'Pops of which not every message is acknowledged yet.',
  ),
  rocketmq_pop_revive_retry_messages_total: counter(
    'Popped messages that returned, because they were not acknowledged in time.',
    'topic',
    'consumer_group',
    'put_status',
  ),
  rocketmq_pop_revive_lag_milliseconds: gauge(
    'Popped messages that are returning: a number, though RocketMQ names it otherwise.',
    'queue_id',
  ),
  rocketmq_pop_revive_latency_milliseconds: gauge(
    'How late the oldest popped message is that has to return.',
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
  rocketmq_topic_number: gauge('Topics, those of the system included.'),
  rocketmq_consumer_group_number: gauge('Consumer groups.'),
  rocketmq_broker_permission: gauge('What clients may do: 6 read and write, 4 read, 2 write.'),
  rocketmq_processor_watermark: gauge(
    'Requests that wait: pulls for new messages, and sends for their topic or their commit.',
    'processor',
  ),
  rocketmq_storage_size_bytes: gauge('Used space of the disk with the log.', ...STORAGE),
  rocketmq_storage_flush_behind_bytes: gauge(
    'Bytes of the log that are not on the disk of this node yet.',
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

  ringledger_role: gauge('1 for the role of this member in its group.', 'role'),
  ringledger_takes_writes: gauge('1 while this member leads and takes writes.'),
  ringledger_has_leader: gauge('1 while this member knows a leader, itself or another.'),
  ringledger_term: gauge('Term of the group; each election begins a new one.'),
  ringledger_elections_total: counter('Elections that this member began, by reason.', 'reason'),
  ringledger_leader_changes_total: counter('How often this member got to know another leader.'),
  ringledger_peer_connected: gauge('On the leader: 1 while the other member is connected.', 'peer'),
  ringledger_peer_votes: gauge(
    'On the leader: 1 if the other member has a vote, 0 while it only copies the log.',
    'peer',
  ),
  ringledger_peer_behind_bytes: gauge(
    'On the leader: bytes of the log that the other member does not have on its disk yet.',
    'peer',
  ),
  ringledger_log_end_bytes: gauge('Position at which the log ends on this member.'),
  ringledger_commit_behind_bytes: gauge('Bytes at the end of the log that wait for a majority.'),
  ringledger_log_memory_bytes: gauge('Newest part of the log that is in memory.'),
  ringledger_log_memory_limit_bytes: gauge('Its greatest size (logArenaSizeBytes).'),
  ringledger_send_seconds: histogram(
    'Time from the arrival of a send to its answer, when the message is safe. Only of messages that were stored.',
    inSeconds(SEND_TIME_BOUNDS_MS),
  ),
  ringledger_durable_write_seconds: histogram(
    'Time to write and sync one batch of the log on this disk.',
    inSeconds(WRITE_TIME_BOUNDS_MS),
  ),
  ringledger_disk_used_ratio: gauge('Used part of the disk, 0 to 1.', 'part'),
  ringledger_disk_full: gauge('1 while the disk has no space for new messages.'),
  ringledger_damaged_entries: gauge('Damaged entries of the log that are not repaired yet.'),
  ringledger_damage_found_total: counter('Places where damage was found on this disk.'),
  ringledger_damage_repaired_total: counter('Places that were repaired.'),
  ringledger_refused_sends_total: counter(
    'Messages that found no place in the log, by reason.',
    'reason',
  ),
  ringledger_busy_answers_total: counter(
    'Requests that were answered with SYSTEM_BUSY, sends too.',
  ),
  ringledger_open_pops: gauge(
    'On the leader: pops of the consumer group with messages that are not acknowledged.',
    'consumer_group',
  ),
  ringledger_pop_limit_reached: gauge(
    'On the leader: 1 while the consumer group has so many open pops that further ones are rejected.',
    'consumer_group',
  ),
  ringledger_denied_requests_total: counter(
    'Requests refused because of their signature, or because the user had no right.',
  ),
  ringledger_thread_seconds_total: counter(
    'Processor time of each thread; only on Linux. What groups of one process share counts at each.',
    'thread',
  ),
  ringledger_metrics_complete: gauge(
    '0 while the broker thread is too busy to give its figures; older ones are shown then.',
  ),
  ringledger_build_info: gauge('Always 1; the labels say which release runs.', 'version', 'commit'),
  process_resident_memory_bytes: gauge('Memory of the process, with all of its groups.'),
  process_start_time_seconds: gauge('When the process started, in seconds since 1970.'),
}

/** Metrics of RocketMQ 5.5 that this broker does not have, and why. */
export const ABSENT_METRICS: Readonly<Record<string, string>> = {
  rocketmq_delay_message_latency_seconds: 'Not counted.',
  rocketmq_pop_buffer_scan_time_consume_milliseconds: 'There is no buffer that is scanned.',
  rocketmq_pop_offset_buffer_size: 'There is no buffer: offsets are in the log.',
  rocketmq_pop_revive_in_message_total: 'Not counted.',
  rocketmq_pop_revive_out_message_total: 'Not counted.',
  rocketmq_timer_enqueue_lag: 'There is no wheel that messages have to enter.',
  rocketmq_timer_enqueue_latency_milliseconds: 'There is no wheel that messages have to enter.',
  rocketmq_timer_enqueue_total: 'There is no wheel that messages have to enter.',
  rocketmq_timer_message_snapshot: 'There is no wheel whose slots could be counted.',
}
