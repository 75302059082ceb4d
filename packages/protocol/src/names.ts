/**
 * Topic and consumer group names: valid names, reserved names, and the names of retry and
 * dead-letter topics.
 */

export const RETRY_TOPIC_PREFIX = '%RETRY%'
export const DLQ_TOPIC_PREFIX = '%DLQ%'
/** Topics of light message queues (LMQ). */
export const LIGHT_TOPIC_PREFIX = '%LMQ%'
export const MAX_TOPIC_LENGTH = 127
export const MAX_RETRY_TOPIC_LENGTH = 255
export const MAX_GROUP_LENGTH = 120

export const SystemTopic = {
  AUTO_CREATE_TOPIC_KEY: 'TBW102',
  SCHEDULE: 'SCHEDULE_TOPIC_XXXX',
  BENCHMARK: 'BenchmarkTest',
  TRANS_HALF: 'RMQ_SYS_TRANS_HALF_TOPIC',
  TRANS_OP_HALF: 'RMQ_SYS_TRANS_OP_HALF_TOPIC',
  TRANS_CHECK_MAX_TIME: 'TRANS_CHECK_MAX_TIME_TOPIC',
  ROCKSDB_TRANS_HALF: 'RMQ_SYS_ROCKSDB_TRANS_HALF_TOPIC',
  ROCKSDB_TRANS_OP_HALF: 'RMQ_SYS_ROCKSDB_TRANS_OP_HALF_TOPIC',
  TRACE: 'RMQ_SYS_TRACE_TOPIC',
  SELF_TEST: 'SELF_TEST_TOPIC',
  OFFSET_MOVED_EVENT: 'OFFSET_MOVED_EVENT',
  TIMER: 'rmq_sys_wheel_timer',
  /** RingLedger's own records in the log: barriers, topics, groups, consumer offsets. */
  STATE: 'rmq_sys_RINGLEDGER_STATE',
} as const

export const SYSTEM_TOPIC_PREFIX = 'rmq_sys_'

/** Bits of a topic's permission. */
export const TopicPerm = {
  INHERIT: 1,
  WRITE: 2,
  READ: 4,
  PRIORITY: 8,
  READ_WRITE: 6,
  READ_WRITE_INHERIT: 7,
} as const

/** Bits of a topic's sysFlag. */
export const TopicSysFlag = { UNIT: 1, UNIT_SUBSCRIPTION: 2 } as const

const SYSTEM_TOPICS: ReadonlySet<string> = new Set(Object.values(SystemTopic))

const SYSTEM_GROUP_PREFIX = 'CID_RMQ_SYS_'
/** Consumer groups of RocketMQ's own tools and services. */
const TOOL_GROUPS: ReadonlySet<string> = new Set([
  'DEFAULT_CONSUMER',
  'TOOLS_CONSUMER',
  'SCHEDULE_CONSUMER',
  'FILTERSRV_CONSUMER',
  '__MONITOR_CONSUMER',
  'SELF_TEST_C_GROUP',
  'CID_ONS-HTTP-PROXY',
  'CID_ONSAPI_PULL',
  'CID_ONSAPI_PERMISSION',
  'CID_ONSAPI_OWNER',
])

const FORBIDDEN_TO_SEND: ReadonlySet<string> = new Set([
  SystemTopic.SCHEDULE,
  SystemTopic.TRANS_HALF,
  SystemTopic.TRANS_OP_HALF,
  SystemTopic.ROCKSDB_TRANS_HALF,
  SystemTopic.ROCKSDB_TRANS_OP_HALF,
  SystemTopic.TRANS_CHECK_MAX_TIME,
  SystemTopic.SELF_TEST,
  SystemTopic.OFFSET_MOVED_EVENT,
  SystemTopic.STATE,
])

const LEGAL_NAME = /^[%|a-zA-Z0-9_-]+$/

export function isRetryTopic(topic: string): boolean {
  return topic.startsWith(RETRY_TOPIC_PREFIX)
}

export function isDlqTopic(topic: string): boolean {
  return topic.startsWith(DLQ_TOPIC_PREFIX)
}

export function retryTopicOf(group: string): string {
  return RETRY_TOPIC_PREFIX + group
}

export function dlqTopicOf(group: string): string {
  return DLQ_TOPIC_PREFIX + group
}

/** The group of a retry topic, also `%RETRY%group+topic`, or dead-letter topic; else undefined. */
export function groupOfRetryOrDlqTopic(topic: string): string | undefined {
  if (isRetryTopic(topic)) return topic.slice(RETRY_TOPIC_PREFIX.length).split('+', 1)[0]
  if (isDlqTopic(topic)) return topic.slice(DLQ_TOPIC_PREFIX.length)
  return undefined
}

/** Each cluster and broker also has topics with its own name; see `topicsOfNames`. */
export function isSystemTopic(topic: string): boolean {
  return SYSTEM_TOPICS.has(topic) || topic.startsWith(SYSTEM_TOPIC_PREFIX)
}

/** The system topics that every broker has for the names of its cluster and of itself. */
export function topicsOfNames(clusterName: string, brokerName: string): string[] {
  return [clusterName, brokerName, replyTopicOf(clusterName)]
}

export function replyTopicOf(clusterName: string): string {
  return `${clusterName}_REPLY_TOPIC`
}

/** Whether the group belongs to a broker or a tool, and not to a user. */
export function isSystemGroup(group: string): boolean {
  return TOOL_GROUPS.has(group) || group.startsWith(SYSTEM_GROUP_PREFIX)
}

/** True for topics that only the broker itself writes. */
export function isForbiddenToSend(topic: string): boolean {
  return FORBIDDEN_TO_SEND.has(topic)
}

const ALLOWED_CHARACTERS = 'letters, digits and the characters % | - _'

/** Why `topic` is not a valid topic name, as text for the client; undefined if it is valid. */
export function topicNameProblem(topic: string): string | undefined {
  const hasPrefix = isRetryTopic(topic) || isDlqTopic(topic)
  return nameProblem('topic', topic, hasPrefix ? MAX_RETRY_TOPIC_LENGTH : MAX_TOPIC_LENGTH)
}

/** Why `group` is not a valid group name, as text for the client; undefined if it is valid. */
export function groupNameProblem(group: string): string | undefined {
  return nameProblem('group', group, MAX_GROUP_LENGTH)
}

function nameProblem(kind: string, name: string, longest: number): string | undefined {
  if (name.trim() === '') return `the ${kind} has no name`
  if (name.length > longest) return `the name of the ${kind} is longer than ${longest} characters`
  return LEGAL_NAME.test(name)
    ? undefined
    : `the name of the ${kind} may hold only ${ALLOWED_CHARACTERS}`
}

export function isReadable(perm: number): boolean {
  return (perm & TopicPerm.READ) !== 0
}

export function isWriteable(perm: number): boolean {
  return (perm & TopicPerm.WRITE) !== 0
}

export function isInherited(perm: number): boolean {
  return (perm & TopicPerm.INHERIT) !== 0
}
