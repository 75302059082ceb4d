/**
 * Types of the JSON bodies that clients, mqadmin and name servers exchange, with RocketMQ's
 * defaults. Offsets are numbers below 2^53. Maps whose keys are message queues are written with
 * `objectKeyMap`.
 */
import { TopicPerm } from '../names.ts'
import type { ReplicaOrigin } from './replica-origin.ts'

export interface MessageQueue {
  brokerName: string
  queueId: number
  topic: string
}

export interface DataVersion {
  counter: number
  stateVersion: number
  timestamp: number
}

export type TopicFilterType = 'SINGLE_TAG' | 'MULTI_TAG'

export interface TopicConfig {
  /** For example `message.type`, `queue.type`, `cleanup.policy`, `reserve.time`. */
  attributes: Record<string, string>
  order: boolean
  perm: number
  readQueueNums: number
  topicFilterType: TopicFilterType
  topicName: string
  topicSysFlag: number
  writeQueueNums: number
}

/** A topic with the defaults of RocketMQ. */
export function defaultTopicConfig(topicName: string): TopicConfig {
  return {
    attributes: {},
    order: false,
    perm: TopicPerm.READ_WRITE,
    readQueueNums: 16,
    topicFilterType: 'SINGLE_TAG',
    topicName,
    topicSysFlag: 0,
    writeQueueNums: 16,
  }
}

export interface GroupRetryPolicy {
  type: 'CUSTOMIZED' | 'EXPONENTIAL'
  customizedRetryPolicy?: { next: number[] }
  exponentialRetryPolicy?: { initial: number; max: number; multiplier: number }
}

export interface SubscriptionGroupConfig {
  attributes: Record<string, string>
  brokerId: number
  consumeBroadcastEnable: boolean
  consumeEnable: boolean
  consumeFromMinEnable: boolean
  consumeMessageOrderly: boolean
  consumeTimeoutMinute: number
  groupName: string
  groupRetryPolicy: GroupRetryPolicy
  groupSysFlag: number
  notifyConsumerIdsChangedEnable: boolean
  retryMaxTimes: number
  retryQueueNums: number
  whichBrokerWhenConsumeSlowly: number
}

/**
 * RingLedger extension of the consumer group configuration response: the consumer group does not
 * exist, and its first consumer would create it with this configuration.
 */
export const NEW_GROUP_FIELD = 'newGroup'
/** Another: an ordered message that a consumer gives back with `suspend` uses no attempt. */
export const ORDERED_SUSPEND_FIELD = 'suspendsOrdered'
/** Of the field `reason` of a send-back, in characters. The dead letter keeps no more of it. */
export const MAX_REASON_LENGTH = 500
/**
 * Of a batch send: `store.once` drops each duplicate in it, and not only a whole repeated batch.
 * Other brokers ignore it, so a client asks first: the response to a heartbeat repeats the field.
 */
export const DEDUPLICATE_EACH_FIELD = 'deduplicateEach'
/**
 * Of the response to the creation of a topic or consumer group with the field `mustBeNew`: it
 * existed, and is unchanged. The response is a success only if it has the requested settings.
 */
export const EXISTED_FIELD = 'existed'

export function defaultSubscriptionGroupConfig(groupName: string): SubscriptionGroupConfig {
  return {
    attributes: {},
    brokerId: 0,
    consumeBroadcastEnable: true,
    consumeEnable: true,
    consumeFromMinEnable: true,
    consumeMessageOrderly: false,
    consumeTimeoutMinute: 15,
    groupName,
    groupRetryPolicy: { type: 'CUSTOMIZED' },
    groupSysFlag: 0,
    notifyConsumerIdsChangedEnable: true,
    retryMaxTimes: 16,
    retryQueueNums: 1,
    whichBrokerWhenConsumeSlowly: 1,
  }
}

export interface BrokerData {
  /** Broker id (as decimal text; "0" is the master) to `host:port`. */
  brokerAddrs: Record<string, string>
  brokerName: string
  cluster: string
  enableActingMaster: boolean
  /** Only for RingLedger's own programs: the group address that clients get as the master. */
  groupAddress?: string
  /** Likewise, by address: in the cluster table, with sites, fenced replicas or a split brain. */
  replicas?: Record<string, ReplicaOrigin>
  zoneName?: string
}

export interface QueueData {
  brokerName: string
  perm: number
  readQueueNums: number
  topicSysFlag: number
  writeQueueNums: number
}

/** The queues of a static topic on one broker group. */
export interface QueueMappingInfo {
  bname: string
  /** From logical to physical queue id. */
  currIdMap: Record<string, number>
  dirty: boolean
  epoch: number
  scope: string
  topic: string
  totalQueues: number
}

export interface TopicRouteData {
  brokerDatas: BrokerData[]
  filterServerTable: Record<string, string[]>
  queueDatas: QueueData[]
  orderTopicConf?: string
  topicQueueMappingByBroker?: Record<string, QueueMappingInfo>
}

export interface ClusterInfo {
  brokerAddrTable: Record<string, BrokerData>
  clusterAddrTable: Record<string, string[]>
}

export interface TopicList {
  topicList: string[]
  brokerAddr?: string
}

export interface SubscriptionData {
  classFilterMode: boolean
  codeSet: number[]
  /** `TAG` or `SQL92`. */
  expressionType: string
  subString: string
  subVersion: number
  tagsSet: string[]
  topic: string
}

export interface OffsetWrapper {
  brokerOffset: number
  consumerOffset: number
  lastTimestamp: number
  pullOffset: number
}
