/**
 * Topic and consumer group configuration under Apache's field names: defaults, and validation for
 * files and records. Invariant: a valid configuration has every field, with the right type.
 */
import type {
  DataVersion,
  GroupRetryPolicy,
  SubscriptionGroupConfig,
  TopicConfig,
} from '@ringledger/protocol'
import { HISTORY_RETENTION, parseRetention, SENDS_PAUSED, sqsTopicOf } from '@ringledger/protocol'

export type { DataVersion, TopicConfig } from '@ringledger/protocol'
export { HISTORY_RETENTION }
export type ConsumerGroupConfig = SubscriptionGroupConfig & {
  /**
   * A broadcasting consumer has created it, and no operator has changed it, so it may expire. A
   * release that does not know this field drops it, and so keeps the consumer group.
   */
  isTransient?: true
  /**
   * Its remoting consumers broadcast when they last ran. A record without this field leaves it as
   * it is, and a release that does not know it drops it.
   */
  isBroadcasting?: boolean
  /**
   * The end of the log and the wall time when an operator created it. Only the record that creates
   * the consumer group sets it. A release that does not know this field drops it.
   */
  creation?: { readonly position: number; readonly atMs: number }
}

/** Every replica keeps state for each queue, so their number is limited. */
export const MAX_QUEUES_PER_TOPIC = 16_384
const MAX_RETRY_QUEUES = 1024
/**
 * RocketMQ's proxy adds 1 to a consumer group's retry limit, and a sum below 1 sends every message
 * straight to the dead-letter queue. So this is the largest limit, and the value for "unlimited".
 */
export const ENDLESS_RETRIES: number = 2 ** 31 - 2
/** The policy, its `customizedRetryPolicy`, and that one's list of delays. */
const POLICY_DEPTH = 3
const MAX_ATTRIBUTES = 64
const MAX_ATTRIBUTE_LENGTH = 4096

export function defaultTopicConfig(topicName: string, queueNums = 8, perm = 6): TopicConfig {
  return {
    topicName,
    readQueueNums: queueNums,
    writeQueueNums: queueNums,
    perm,
    topicFilterType: 'SINGLE_TAG',
    topicSysFlag: 0,
    order: false,
    attributes: {},
  }
}

/** Apache keeps the queues of such a topic in another format, the batch queue. */
export function isBatchTopic(config: TopicConfig | undefined): boolean {
  return config?.attributes['queue.type'] === 'BatchCQ'
}

/** Whether the topic has the attribute `store.once`, which deduplicates resent messages. */
export function isDeduplicated(config: Pick<TopicConfig, 'attributes'> | undefined): boolean {
  return config?.attributes['store.once'] === 'true'
}

/** Whether the topic rejects sends, as it does while `spread` or `drain` moves its keys. */
export function isPaused(config: Pick<TopicConfig, 'attributes'> | undefined): boolean {
  return config?.attributes[SENDS_PAUSED] !== undefined
}

/** The queues that can be read or written. 0 for a topic that does not exist. */
export function queueCountOf(config: TopicConfig | undefined): number {
  return Math.max(config?.readQueueNums ?? 0, config?.writeQueueNums ?? 0)
}

/** The topic's own retention period; undefined: that of the log applies. */
export function retentionMs(
  config: Pick<TopicConfig, 'attributes'> | undefined,
): number | undefined {
  const text = config?.attributes['retention.time']
  return text === undefined ? undefined : parseRetention(text)
}

/** Undefined if the topic has no history. */
export function historyRetentionMs({
  attributes,
}: Pick<TopicConfig, 'attributes'>): number | undefined {
  return parseRetention(attributes[HISTORY_RETENTION] ?? '')
}

/** Hidden, in a retry topic with a history: the topics whose retries it keeps, with commas. */
export const RETRY_HISTORY_SOURCES = 'tiered.retry.sources'

export function withoutHistory(config: TopicConfig): TopicConfig {
  const { [HISTORY_RETENTION]: _, [RETRY_HISTORY_SOURCES]: __, ...attributes } = config.attributes
  return { ...config, attributes }
}

export function defaultConsumerGroupConfig(groupName: string): ConsumerGroupConfig {
  return {
    groupName,
    consumeEnable: true,
    consumeFromMinEnable: true,
    consumeBroadcastEnable: true,
    consumeMessageOrderly: false,
    retryQueueNums: 1,
    retryMaxTimes: 16,
    groupRetryPolicy: { type: 'CUSTOMIZED' },
    brokerId: 0,
    whichBrokerWhenConsumeSlowly: 1,
    notifyConsumerIdsChangedEnable: true,
    groupSysFlag: 0,
    consumeTimeoutMinute: 15,
    attributes: {},
  }
}

/** The configuration as tools see it, and as the record of an operator's change has it. */
export function asPermanent(stored: ConsumerGroupConfig): ConsumerGroupConfig {
  const { isTransient, isBroadcasting, creation, ...config } = stored
  return config
}

type Fields = Record<string, unknown>

export function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

export function isCount(
  value: unknown,
  largest: number = Number.MAX_SAFE_INTEGER,
): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0 && (value as number) <= largest
}

/** Returns the configuration in `value` with defaults for missing fields, or an error text. */
export function readTopicConfig(value: unknown): TopicConfig | string {
  if (!isObject(value)) return 'a topic configuration must be an object'
  const { topicName } = value
  if (typeof topicName !== 'string' || topicName === '') return 'topicName is required'
  const config = overlay(defaultTopicConfig(topicName), value)
  if (typeof config === 'string') return `topic ${topicName}: ${config}`
  const { readQueueNums, writeQueueNums } = config
  if (
    !isCount(readQueueNums, MAX_QUEUES_PER_TOPIC) ||
    !isCount(writeQueueNums, MAX_QUEUES_PER_TOPIC)
  ) {
    return (
      `topic ${topicName}: readQueueNums and writeQueueNums must be 0 to ` +
      `${MAX_QUEUES_PER_TOPIC}`
    )
  }
  if (!isCount(config.perm, 15)) return `topic ${topicName}: perm must be 0 to 15`
  if (config.topicFilterType !== 'SINGLE_TAG' && config.topicFilterType !== 'MULTI_TAG') {
    return `topic ${topicName}: topicFilterType must be SINGLE_TAG or MULTI_TAG`
  }
  return config
}

/** Like `readTopicConfig`, for a consumer group. */
export function readConsumerGroupConfig(value: unknown): ConsumerGroupConfig | string {
  if (!isObject(value)) return 'a consumer group configuration must be an object'
  const { groupName } = value
  if (typeof groupName !== 'string' || groupName === '') return 'groupName is required'
  const config = overlay(defaultConsumerGroupConfig(groupName), value)
  if (typeof config === 'string') return `consumer group ${groupName}: ${config}`
  if (!isCount(config.retryQueueNums, MAX_RETRY_QUEUES)) {
    return `consumer group ${groupName}: retryQueueNums must be 0 to ${MAX_RETRY_QUEUES}`
  }
  if (!isRetryPolicy(config.groupRetryPolicy))
    return `consumer group ${groupName}: unknown groupRetryPolicy`
  config.groupRetryPolicy = storable(config.groupRetryPolicy, POLICY_DEPTH) as GroupRetryPolicy
  if (value.isTransient === true) config.isTransient = true
  if (typeof value.isBroadcasting === 'boolean') config.isBroadcasting = value.isBroadcasting
  const { position, atMs } = isObject(value.creation) ? value.creation : {}
  if (isCount(position) && isCount(atMs)) config.creation = { position, atMs }
  const isEndless = config.retryMaxTimes < 0 || config.retryMaxTimes > ENDLESS_RETRIES
  return isEndless ? { ...config, retryMaxTimes: ENDLESS_RETRIES } : config
}

/** The data version in `value`; zeros for what is missing. */
export function readDataVersion(value: unknown): DataVersion {
  const fields = isObject(value) ? value : {}
  const numberOf = (field: unknown): number => (isCount(field) ? field : 0)
  return {
    stateVersion: numberOf(fields.stateVersion),
    counter: numberOf(fields.counter),
    timestamp: numberOf(fields.timestamp),
  }
}

/** Overrides `defaults` with the known fields of `given`; an error text if a type differs. */
function overlay<Config extends object>(defaults: Config, given: Fields): Config | string {
  const config = { ...defaults } as Fields
  for (const name of Object.keys(defaults)) {
    const value = given[name]
    if (value === undefined || value === null) continue
    const problem =
      name === 'attributes' ? attributesProblem(value) : typeProblem(config[name], value)
    if (problem !== undefined) return `${name} ${problem}`
    config[name] = value
  }
  return config as Config
}

function typeProblem(expected: unknown, value: unknown): string | undefined {
  if (typeof value !== typeof expected) return `must be a ${typeof expected}`
  if (typeof value === 'number' && !Number.isSafeInteger(value)) return 'must be an integer'
  return undefined
}

function attributesProblem(value: unknown): string | undefined {
  if (!isObject(value)) return 'must be an object'
  const entries = Object.entries(value)
  if (entries.length > MAX_ATTRIBUTES) return `must have at most ${MAX_ATTRIBUTES} entries`
  for (const [name, text] of entries) {
    if (typeof text !== 'string') return 'must have string values'
    if (name.length + text.length > MAX_ATTRIBUTE_LENGTH)
      return `must have at most ${MAX_ATTRIBUTE_LENGTH} characters per entry`
  }
  return undefined
}

function isRetryPolicy(value: GroupRetryPolicy): boolean {
  return isObject(value) && (value.type === 'CUSTOMIZED' || value.type === 'EXPONENTIAL')
}

/**
 * Free-form JSON that every release can load and save again. An integer beyond 2^53 becomes a
 * string, which Java reads as the same number, and what is nested deeper than `depth` becomes null.
 */
function storable(value: unknown, depth: number): unknown {
  if (typeof value === 'bigint' || typeof value === 'number') {
    return Math.abs(Number(value)) > Number.MAX_SAFE_INTEGER ? String(value) : value
  }
  if (typeof value !== 'object' || value === null) return value
  if (depth === 0) return null
  if (Array.isArray(value)) return value.map((item) => storable(item, depth - 1))
  return Object.fromEntries(
    Object.entries(value).map(([name, member]) => [name, storable(member, depth - 1)]),
  )
}

/** Bytes that a consumer group may read cold per period. */
export const COLD_READ_THRESHOLD = 'cold.read.threshold'

export function coldReadThresholdOf(config: ConsumerGroupConfig | undefined): number | undefined {
  const thresholdBytes = Number(config?.attributes[COLD_READ_THRESHOLD])
  return thresholdBytes > 0 ? thresholdBytes : undefined
}

/** With `false`, the consumer group's suspects are delivered like any other message. */
export const ISOLATE_SUSPECTS = 'isolate.suspects'

/** Never in an SQS queue, where a timeout is the usual way to have a message repeated. */
export function isolatesSuspects(config: ConsumerGroupConfig | undefined): boolean {
  return config?.attributes[ISOLATE_SUSPECTS] !== 'false' && sqsTopicOf(config) === undefined
}

/** The unacknowledged messages per gRPC push consumer: a number, `unlimited` or `auto`. */
export const PREFETCH_LIMIT = 'prefetch.limit'

/** Undefined: `auto`. */
export function prefetchLimitOf(config: ConsumerGroupConfig | undefined): number | undefined {
  const text = config?.attributes[PREFETCH_LIMIT]
  if (text === 'unlimited') return Number.POSITIVE_INFINITY
  return Number(text) >= 1 ? Math.floor(Number(text)) : undefined
}
