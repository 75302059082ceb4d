/**
 * Maps each request code to the permissions that it needs, for RocketMQ 5's users and RocketMQ 4's
 * accounts alike. Where RocketMQ omits a check (body fields, topic lists, messages addressed by
 * offset), the equivalent rule applies.
 * Handlers check the resources that only they can resolve (`context/authorize.ts`). Invariant: a
 * code without a rule requires a super user.
 */

import type { Need } from '@ringledger/acl'
import {
  RequestCode as Code,
  dlqTopicOf,
  extLong,
  isRetryTopic,
  isToolRead,
  type JsonObject,
  objectsMember,
  optionalTextMember,
  parseOffsetMessageId,
  ResponseCode,
  replyTopicOf,
  SYSTEM_TOPIC_PREFIX,
  SystemTopic,
} from '@ringledger/protocol'
import type { Action, ResourceType } from '@ringledger/store/state'
import {
  consumerGroupNeed,
  metadataNeed,
  originNeed,
  topicNeed,
  uncheckedReadNeeds,
} from '../common/context/authorize.ts'
import { holdsOthers } from '../common/context/holding-topics.ts'
import {
  type BrokerRequest,
  bodyObject,
  namesListedIn,
  RequestError,
} from '../common/context/request.ts'
import { poppedTopicOf } from '../common/topics/pop-retry-topics.ts'

/** The broker state that rules need in addition to the request. */
export interface RuleEnvironment {
  readonly clusterName: string
  /**
   * The topic for which the message at this offset was sent; undefined when there is none. For a
   * POP retry of `group`, that is the topic which it pops.
   */
  topicAt(physicalOffset: number, group?: string): string | undefined
  /** The topics from which the retry or dead letter at this offset has come. */
  originsAt(physicalOffset: number): string[]
}

export const ORIGIN_REMEDY =
  'This read could show messages of a denied topic; use a user without that Deny.'

/** None: every user may do it. */
type Rule = (request: BrokerRequest, world: RuleEnvironment) => Need[]

const MAX_LISTED = 100_000
/** Clients send their traces there when they are configured for a cloud's access channel. */
const CLOUD_TRACE_PREFIX = `${SYSTEM_TOPIC_PREFIX}TRACE_DATA_`

/** Undefined for a code that has no rule. */
export function needsOf(request: BrokerRequest, world: RuleEnvironment): Need[] | undefined {
  return RULES.get(request.code)?.(request, world)
}

const everyUser: Rule = () => []

function cluster(...actions: Action[]): Rule {
  return (_request, { clusterName }) => [{ type: 'Cluster', name: clusterName, actions }]
}

/** For all topics or consumer groups, which requires a wildcard permission. */
function every(type: ResourceType, ...actions: Action[]): Rule {
  return () => [{ type, name: '', actions }]
}

interface Fields {
  /** Field names. An absent field needs no permission, unless all are absent. */
  readonly topic?: string
  readonly topics?: string
  readonly group?: string
  readonly groups?: string
}

function fields(names: Fields, ...actions: Action[]): Rule {
  return ({ ext }) => needsInHeader(ext, names, actions)
}

/**
 * If a send-back fails, a consumer sends the message to its consumer group's retry topic. The
 * broker acts on the records in its internal topics, which can name any topic.
 */
export function sendNeeds(topic: string, clusterName: string): Need[] {
  const need = topicNeed(topic, isRetryTopic(topic) ? ['Pub', 'Sub'] : ['Pub'])
  const isInternal = topic.startsWith(SYSTEM_TOPIC_PREFIX) && !topic.startsWith(CLOUD_TRACE_PREFIX)
  return isInternal ? [need, { type: 'Cluster', name: clusterName, actions: ['Update'] }] : [need]
}

function sendTo(field: string): Rule {
  return ({ ext }, { clusterName }) => sendNeeds(ext[field] ?? '', clusterName)
}

/** Replies are stored in the topic that they name. Every user may use the one made for them. */
function replyTo(field: string): Rule {
  const send = sendTo(field)
  return (request, world) =>
    request.ext[field] === replyTopicOf(world.clusterName) ? [] : send(request, world)
}

/** Handlers read header fields by their exact names, so other spellings must be ignored here. */
function needsInHeader(
  ext: BrokerRequest['ext'],
  names: Fields,
  actions: readonly Action[],
): Need[] {
  return needsNamed((name) => ext[name], names, actions)
}

/** Handlers find the members of a body in several spellings, and so must this. */
function needsIn(object: JsonObject, names: Fields, actions: readonly Action[]): Need[] {
  return needsNamed((name) => optionalTextMember(object, name), names, actions)
}

function needsNamed(
  read: (name: string) => string | undefined,
  names: Fields,
  actions: readonly Action[],
): Need[] {
  const textOf = (name: string | undefined): string =>
    name === undefined ? '' : (read(name) ?? '')
  const listOf = (name: string | undefined, separator: string): string[] =>
    textOf(name)
      .split(separator)
      .map((item) => item.trim())
      .filter((item) => item !== '')
  const topics = [textOf(names.topic), ...listOf(names.topics, ';')].filter((name) => name !== '')
  const groups = [textOf(names.group), ...listOf(names.groups, ',')].filter((name) => name !== '')
  const needs = [
    ...groups.map((group) => consumerGroupNeed(group, actions)),
    ...topics.map((topic) => topicNeed(topic, actions)),
  ]
  if (needs.length > 0) return needs
  const isOfTopics = names.topic !== undefined || names.topics !== undefined
  return [{ type: isOfTopics ? 'Topic' : 'Group', name: '', actions }]
}

function body(names: Fields, ...actions: Action[]): Rule {
  return (request) => needsIn(bodyObject(request), names, actions)
}

/** A list in the body, with a topic or a consumer group in each element. */
function bodyList(list: string, names: Fields, ...actions: Action[]): Rule {
  return (request) =>
    objectsMember(bodyObject(request), list, MAX_LISTED).flatMap((item) =>
      needsIn(item, names, actions),
    )
}

/** A list of names in the body. */
function bodyNames(list: string, needOf: typeof topicNeed, ...actions: Action[]): Rule {
  return (request) => namesListedIn(bodyObject(request), list).map((name) => needOf(name, actions))
}

/** The consumer group and queues of a lock request. */
const queueLocks: Rule = (request) => {
  const object = bodyObject(request)
  const queues = objectsMember(object, 'mqSet', MAX_LISTED)
  return [
    ...needsIn(object, { group: 'consumerGroup' }, ['Sub']),
    ...queues.flatMap((queue) => needsIn(queue, { topic: 'topic' }, ['Sub'])),
  ]
}

/** A producer needs no permission here: each send and each transaction check is authorized. */
const heartbeat: Rule = (request) =>
  objectsMember(bodyObject(request), 'consumerDataSet', MAX_LISTED).flatMap((consumer) => [
    ...needsIn(consumer, { group: 'groupName' }, ['Sub']),
    ...objectsMember(consumer, 'subscriptionDataSet', MAX_LISTED).flatMap((subscription) =>
      needsIn(subscription, { topic: 'topic' }, ['Sub']),
    ),
  ])

const unregister: Rule = ({ ext }) =>
  (ext.consumerGroup ?? '') === '' ? [] : needsInHeader(ext, { group: 'consumerGroup' }, ['Sub'])

/** A field of the request may name another topic than that of the message. */
function messageAt(field: string, ...actions: Action[]): Rule {
  return ({ ext }, world) => needsAt(extLong(ext, field), actions, world)
}

/** Rejects here, because the handler would accept a message forged inside a body. */
function needsAt(
  offset: number,
  actions: readonly Action[],
  world: RuleEnvironment,
  group?: string,
): Need[] {
  const topic = world.topicAt(offset, group)
  if (topic !== undefined) {
    const origins = holdsOthers(topic) ? world.originsAt(offset) : []
    return [topicNeed(topic, actions), ...origins.map((origin) => originNeed(origin, actions))]
  }
  throw new RequestError(ResponseCode.SYSTEM_ERROR, `can not find message by the offset, ${offset}`)
}

const sentBack: Rule = ({ ext }, world) =>
  needsAt(extLong(ext, 'offset'), ['Sub'], world, ext.group)

function messageWithId(...actions: Action[]): Rule {
  return ({ ext: { msgId = '' } }, world) =>
    msgId === '' ? [] : needsAt(parseOffsetMessageId(msgId).physicalOffset, actions, world)
}

/** The half message may not be readable yet. The handler waits for it, and checks again. */
const endTransaction: Rule = ({ ext }, world) => {
  const topic = world.topicAt(extLong(ext, 'commitLogOffset'))
  return topic === undefined ? [] : [topicNeed(topic, ['Pub'])]
}

/** Without a topic, the response is about the whole broker group. */
const oneTopicOrAll: Rule = ({ ext }, { clusterName }) => [
  ext.topic
    ? topicNeed(ext.topic, ['Get'])
    : { type: 'Cluster', name: clusterName, actions: ['Get'] },
]

/** The list shows keys. Without a topic, it needs the permission to read all such messages. */
const abandonedTransactions: Rule = ({ ext }) => [
  topicNeed(ext.topic || SystemTopic.TRANS_CHECK_MAX_TIME, ['Get']),
  ...uncheckedReadNeeds(ext.topic || SystemTopic.TRANS_CHECK_MAX_TIME, ['Get']),
]

const consumeStats: Rule = ({ ext }) => {
  const topics = `${ext.topic ?? ''};${ext.topicList ?? ''}`
  return needsInHeader({ ...ext, topics }, { group: 'consumerGroup', topics: 'topics' }, ['Get'])
}

/**
 * For a read that returns nothing of a message. Every other read needs SUB of a RocketMQ 4 account.
 */
function metadata(rule: Rule): Rule {
  return (request, world) => rule(request, world).map(metadataNeed)
}

/** For a read whose handler does not check the origin of each message. */
function unchecked(names: Fields, action: Action): Rule {
  return both(fields(names, action), ({ ext }) => uncheckedReadNeeds(ext.topic ?? '', [action]))
}

function both(...rules: Rule[]): Rule {
  return (request, world) => rules.flatMap((rule) => rule(request, world))
}

/** Redelivered POP messages are addressed by the retry topic of consumer group and topic. */
const popped: Rule = ({ ext }) => {
  const { topic = '', consumerGroup = '' } = ext
  return needsInHeader({ ...ext, topic: poppedTopicOf(topic, consumerGroup) }, consumer, ['Sub'])
}

const acknowledgements: Rule = (request) =>
  objectsMember(bodyObject(request), 'acks', MAX_LISTED).flatMap((ack) => [
    ...needsIn(ack, { group: 'c' }, ['Sub']),
    ...needsIn(ack, { topic: 't' }, ['Sub']),
  ])

/** The dead-letter queue is a topic like any other, which the request names by its group. */
function deadLetters(...actions: Action[]): Rule {
  return ({ ext: { group = '' } }) => [topicNeed(dlqTopicOf(group), actions)]
}

const consumer = { group: 'consumerGroup', topic: 'topic' }
const byGroup = { group: 'consumerGroup' }
const byTopic = { topic: 'topic' }
const named = { group: 'group', topic: 'topic' }

/** A tool's read changes no consumer group, so the topic's permission is enough. */
const pull: Rule = ({ ext }) =>
  needsInHeader(
    ext,
    isToolRead(ext.consumerGroup ?? '', Number(ext.sysFlag)) ? byTopic : consumer,
    ['Sub'],
  )

const OF_CLIENTS: readonly (readonly [number, Rule])[] = [
  [Code.SEND_MESSAGE, sendTo('topic')],
  [Code.SEND_MESSAGE_V2, sendTo('b')],
  [Code.SEND_BATCH_MESSAGE, sendTo('b')],
  [Code.SEND_REPLY_MESSAGE, replyTo('topic')],
  [Code.SEND_REPLY_MESSAGE_V2, replyTo('b')],
  [Code.RECALL_MESSAGE, fields(byTopic, 'Pub')],
  [Code.END_TRANSACTION, endTransaction],
  [Code.CONSUMER_SEND_MSG_BACK, both(fields({ group: 'group' }, 'Sub'), sentBack)],
  [Code.PULL_MESSAGE, pull],
  [Code.LITE_PULL_MESSAGE, fields(consumer, 'Sub')],
  [Code.QUERY_MESSAGE, fields(byTopic, 'Sub', 'Get')],
  [Code.VIEW_MESSAGE_BY_ID, messageAt('offset', 'Get')],
  [Code.HEART_BEAT, heartbeat],
  [Code.UNREGISTER_CLIENT, unregister],
  [Code.CHECK_CLIENT_CONFIG, everyUser],
  // The call's handler authorizes its resources.
  [Code.GRPC_CALL, everyUser],
  [Code.GRPC_CALL_FOR_LEADER, everyUser],
  [Code.GET_SYSTEM_TOPIC_LIST_FROM_BROKER, everyUser],
  [Code.GET_CONSUMER_LIST_BY_GROUP, fields(byGroup, 'Sub', 'Get')],
  [Code.QUERY_CONSUMER_OFFSET, metadata(fields(consumer, 'Sub', 'Get'))],
  [Code.UPDATE_CONSUMER_OFFSET, fields(consumer, 'Sub', 'Update')],
  [Code.LOCK_BATCH_MQ, queueLocks],
  [Code.UNLOCK_BATCH_MQ, queueLocks],
  [Code.QUERY_ASSIGNMENT, body(consumer, 'Sub')],
  // A new consumer sends these before it reads its first message.
  [Code.SEARCH_OFFSET_BY_TIMESTAMP, metadata(fields(byTopic, 'Sub', 'Get'))],
  [Code.GET_MAX_OFFSET, metadata(fields(byTopic, 'Sub', 'Get'))],
  [Code.GET_MIN_OFFSET, metadata(fields(byTopic, 'Sub', 'Get'))],
  [Code.GET_EARLIEST_MSG_STORETIME, metadata(fields(byTopic, 'Sub', 'Get'))],
  [Code.POP_MESSAGE, fields(consumer, 'Sub')],
  [Code.POP_LITE_MESSAGE, fields(consumer, 'Sub')],
  [Code.LITE_SUBSCRIPTION_CTL, bodyList('subscriptionSet', named, 'Sub')],
  [Code.ACK_MESSAGE, popped],
  [Code.BATCH_ACK_MESSAGE, acknowledgements],
  [Code.PEEK_MESSAGE, unchecked(consumer, 'Sub')],
  [Code.CHANGE_MESSAGE_INVISIBLETIME, popped],
  [Code.NOTIFICATION, fields(consumer, 'Sub')],
  [Code.POLLING_INFO, metadata(fields(consumer, 'Sub', 'Get'))],
]

/** The handler omits the consumer groups and topics that the user may not see. */
const oneConsumerGroupOrAll: Rule = ({ ext }) =>
  ext.consumerGroup ? [consumerGroupNeed(ext.consumerGroup, ['Get'])] : []

/** Like an offset reset, it skips a message. That may be in a POP retry topic. */
const blockingMessage: Rule = ({ ext: { consumerGroup = '', topic = '' } }) => [
  consumerGroupNeed(consumerGroup, ['Update']),
  topicNeed(poppedTopicOf(topic, consumerGroup), ['Update']),
]

const OF_TOPICS_AND_GROUPS: readonly (readonly [number, Rule])[] = [
  [Code.UPDATE_AND_CREATE_TOPIC, fields(byTopic, 'Create')],
  [
    Code.UPDATE_AND_CREATE_TOPIC_LIST,
    bodyList('topicConfigList', { topic: 'topicName' }, 'Create'),
  ],
  [Code.UPDATE_AND_CREATE_STATIC_TOPIC, fields(byTopic, 'Create')],
  [Code.DELETE_TOPIC_IN_BROKER, fields(byTopic, 'Delete')],
  [Code.DELETE_TOPIC_IN_BROKER_LIST, bodyNames('topicList', topicNeed, 'Delete')],
  [Code.PURGE_TOPIC, fields(byTopic, 'Delete')],
  [Code.GET_DEAD_LETTERS, deadLetters('Sub')],
  [Code.RESEND_DEAD_LETTERS, both(deadLetters('Sub'), fields({ group: 'group' }, 'Sub'))],
  [Code.DISCARD_DEAD_LETTERS, deadLetters('Delete')],
  // Their handlers leave out the rows that the user may not see.
  [Code.GET_TOPIC_SUMMARIES, everyUser],
  [Code.GET_CONSUMER_GROUP_SUMMARIES, everyUser],
  [Code.GET_ALL_TOPIC_CONFIG, metadata(every('Topic', 'Get', 'List'))],
  [Code.GET_TOPIC_CONFIG, metadata(fields(byTopic, 'Get'))],
  // The handler omits the consumer groups that the user may not see.
  [Code.QUERY_MESSAGE_TIMELINE, unchecked(byTopic, 'Get')],
  [Code.QUERY_HELD_MESSAGES, unchecked(byTopic, 'Get')],
  [Code.GET_PENDING_MESSAGES, metadata(oneTopicOrAll)],
  [Code.GET_ABANDONED_TRANSACTIONS, abandonedTransactions],
  [Code.GET_TOPIC_STATS_INFO, metadata(fields(byTopic, 'Get', 'Sub'))],
  [Code.QUERY_TOPIC_CONSUME_BY_WHO, metadata(fields(byTopic, 'Get'))],
  [Code.RESUME_CHECK_HALF_MESSAGE, both(fields(byTopic, 'Update'), messageWithId('Update'))],
  [Code.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body({ group: 'groupName' }, 'Create', 'Update')],
  [
    Code.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST,
    bodyList('groupConfigList', { group: 'groupName' }, 'Create', 'Update'),
  ],
  [Code.DELETE_SUBSCRIPTIONGROUP, fields({ group: 'groupName' }, 'Delete')],
  [Code.DELETE_SUBSCRIPTION_GROUP_LIST, bodyNames('groupNameList', consumerGroupNeed, 'Delete')],
  [Code.GET_ALL_SUBSCRIPTIONGROUP_CONFIG, metadata(every('Group', 'Get', 'List'))],
  [Code.GET_SUBSCRIPTIONGROUP_CONFIG, metadata(fields({ group: 'group' }, 'Get', 'Sub'))],
  [Code.UPDATE_AND_GET_GROUP_FORBIDDEN, fields(named, 'Update')],
  [Code.GET_CONSUMER_CONNECTION_LIST, metadata(fields(byGroup, 'Get'))],
  [Code.GET_MESSAGE_ACCOUNTING, metadata(fields(byGroup, 'Get'))],
  [Code.GET_BLOCKED_KEYS, metadata(oneConsumerGroupOrAll)],
  [Code.DEAD_LETTER_BLOCKING_MESSAGE, blockingMessage],
  [Code.GET_CONSUME_STATS, metadata(consumeStats)],
  [Code.INVOKE_BROKER_TO_RESET_OFFSET, fields(named, 'Update')],
  [Code.DELETE_CONSUMER_OFFSETS, fields(named, 'Update')],
  [Code.INVOKE_BROKER_TO_GET_CONSUMER_STATUS, metadata(fields(named, 'Get'))],
  [Code.QUERY_CONSUME_TIME_SPAN, metadata(fields(named, 'Get'))],
  [Code.GET_CONSUMER_RUNNING_INFO, metadata(fields(byGroup, 'Get'))],
  [
    Code.QUERY_CORRECTION_OFFSET,
    metadata(fields({ groups: 'filterGroups', group: 'compareGroup', topic: 'topic' }, 'Get')),
  ],
  [Code.CONSUME_MESSAGE_DIRECTLY, both(fields(consumer, 'Sub'), messageWithId('Sub'))],
  [
    Code.CLONE_GROUP_OFFSET,
    both(
      fields({ group: 'destGroup', topic: 'topic' }, 'Update'),
      metadata(fields({ group: 'srcGroup' }, 'Get', 'Update')),
    ),
  ],
  [Code.QUERY_CONSUME_QUEUE, fields(consumer, 'Get')],
  [Code.QUERY_TOPICS_BY_CONSUMER, metadata(fields({ group: 'group' }, 'Get'))],
  [Code.QUERY_SUBSCRIPTION_BY_CONSUMER, metadata(fields(named, 'Get'))],
  [Code.SET_MESSAGE_REQUEST_MODE, body(consumer, 'Sub', 'Update')],
  [Code.GET_PARENT_TOPIC_INFO, metadata(fields(byTopic, 'Get'))],
  [Code.GET_LITE_TOPIC_INFO, metadata(fields({ topic: 'parentTopic' }, 'Get'))],
  [Code.GET_LITE_CLIENT_INFO, metadata(fields({ group: 'group', topic: 'parentTopic' }, 'Get'))],
  [Code.GET_LITE_GROUP_INFO, metadata(fields({ group: 'group' }, 'Get'))],
  [Code.TRIGGER_LITE_DISPATCH, fields({ group: 'group' }, 'Update')],
]

const CHANGES_CLUSTER: readonly number[] = [
  Code.ABANDON_TRANSACTIONS,
  Code.DISCARD_ABANDONED_TRANSACTIONS,
  Code.UPDATE_BROKER_CONFIG,
  Code.CLEAN_EXPIRED_CONSUMEQUEUE,
  Code.CLEAN_UNUSED_TOPIC,
  Code.DELETE_EXPIRED_COMMITLOG,
  Code.DELETE_CONSUMED_COMMITLOG,
  Code.CONTROLLER_ELECT_MASTER,
  Code.ADD_BROKER,
  Code.REMOVE_BROKER,
  Code.CHANGE_MEMBERS,
  Code.PROMOTE_REPLICA,
  Code.SETTLE_ROUTES,
  Code.SKIP_HISTORY,
  Code.ADOPT_HISTORY,
  Code.VERIFY_BUCKET,
  Code.ACCEPT_LOST_PACKS,
  Code.GIVE_UP_ENTRY,
  Code.GIVE_UP_MESSAGES,
  Code.SWITCH_TIMER_ENGINE,
  Code.UPDATE_COLD_DATA_FLOW_CTR_CONFIG,
  Code.REMOVE_COLD_DATA_FLOW_CTR_CONFIG,
  Code.SET_COMMITLOG_READ_MODE,
  Code.AUTH_CREATE_USER,
  Code.AUTH_UPDATE_USER,
  Code.AUTH_DELETE_USER,
  Code.AUTH_CREATE_ACL,
  Code.AUTH_UPDATE_ACL,
  Code.AUTH_DELETE_ACL,
  Code.UPDATE_USER_QUOTA,
]

const SHOWS_CLUSTER: readonly number[] = [
  Code.GET_QUOTAS,
  Code.GET_THROUGHPUT_HISTORY,
  Code.GET_BROKER_CONFIG,
  Code.GET_BROKER_RUNTIME_INFO,
  Code.GET_ALL_CONSUMER_OFFSET,
  Code.GET_CONSUMED_POSITION,
  Code.GET_EXPIRING_MESSAGES,
  Code.GET_ALL_DELAY_OFFSET,
  Code.GET_BROKER_LITE_INFO,
  Code.GET_ALL_MESSAGE_REQUEST_MODE,
  Code.GET_PRODUCER_CONNECTION_LIST,
  Code.GET_ALL_PRODUCER_INFO,
  Code.VIEW_BROKER_STATS_DATA,
  Code.GET_BROKER_CONSUME_STATS,
  Code.GET_BROKER_HA_STATUS,
  Code.GET_BROKER_EPOCH_CACHE,
  Code.CONTROLLER_GET_METADATA_INFO,
  Code.GET_MEMBERS,
  Code.CONTROLLER_GET_SYNC_STATE_DATA,
  Code.GET_TIMER_CHECK_POINT,
  Code.GET_TIMER_METRICS,
  Code.GET_COLD_DATA_FLOW_CTR_INFO,
  Code.CHECK_ROCKSDB_CQ_WRITE_PROGRESS,
  Code.EXPORT_ROCKSDB_CONFIG_TO_JSON,
  Code.AUTH_GET_USER,
  Code.AUTH_LIST_USER,
  Code.AUTH_GET_ACL,
  Code.AUTH_LIST_ACL,
]

const RULES: ReadonlyMap<number, Rule> = new Map([
  ...OF_CLIENTS,
  ...OF_TOPICS_AND_GROUPS,
  ...CHANGES_CLUSTER.map((code) => [code, cluster('Update')] as const),
  ...SHOWS_CLUSTER.map((code) => [code, metadata(cluster('Get'))] as const),
])
