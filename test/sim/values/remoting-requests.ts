/**
 * The remoting requests with all fields that a server reads. Messages go to the topic T, whose
 * consumers are in `life.ts`. All other requests name the topic X and the consumer group XG.
 */
import { deflateSync } from 'node:zlib'
import { RequestCode } from '@ringledger/protocol'
import {
  GROUP_RULES,
  TOPIC_RULES,
  USER_RULES,
} from '../../../packages/broker/src/service/common/configs/admin-topic-attributes.ts'
import { liveSchema } from '../../../packages/name-server/src/config.ts'
import { brokerSchema } from '../../../packages/settings/src/broker-keys.ts'
import {
  defaultConsumerGroupConfig,
  defaultTopicConfig,
} from '../../../packages/store/src/state/configs.ts'
import { CALLS } from './grpc-calls.ts'
import {
  BODY,
  batchOf,
  OFFSET_MESSAGE_ID,
  propertiesWith,
  RECALL_HANDLE,
  RECEIPT,
} from './messages.ts'
import { protobuf } from './protobuf.ts'
import type { RequestKind } from './request.ts'
import {
  allOptional,
  bytesOf,
  joined,
  json,
  optional,
  Packed,
  pairs,
  type Template,
  type Templates,
  textOf,
  wordOf,
} from './template.ts'

/** `fields`: names of `USUAL` with spaces between them; `name?` is optional. */
type Row = readonly [fields: string, own?: Templates, body?: Template]
type Rows = Readonly<Record<string, Row>>

function same(value: Template, names: string): Templates {
  return Object.fromEntries(names.split(' ').map((name) => [name, value]))
}

function attributesOf(rules: ReadonlyMap<string, unknown>, sign = '+'): Templates {
  const usualOf = (name: string): Template => (/retention/.test(name) ? joined('', [9, 'd']) : 10)
  return allOptional(Object.fromEntries(rules.keys().map((name) => [sign + name, usualOf(name)])))
}

function assignments(fields: Templates, separator: string): Packed {
  return pairs(fields, (name, text) => `${name}=${text}`, separator)
}

function settingsOf(schema: object): Packed {
  const live = Object.entries(schema).filter(([, { isLive }]) => isLive !== false)
  const names = live.filter(([, { isLive }]) => isLive || schema === liveSchema)
  return assignments(allOptional(same(1, names.map(([name]) => name).join(' '))), '\n')
}

const version = { counter: 1, stateVersion: 1, timestamp: 1 }

/** The usual value of a header field. Those that are not listed are 1. */
const USUAL: Templates = {
  ...same('X', 'topic topicList ignoredTopics'),
  ...same('XG', 'consumerGroup group groupName srcGroup compareGroup filterGroups otherGroups'),
  ...same('odd', 'clientId clientID attemptId username filter helper renewer callName'),
  ...same('k', 'key uniqueKey namespace value id originMsgId'),
  ...same(0, 'queueId offset queueOffset commitOffset index fromOffset beginTimestamp pollTime'),
  ...same(0, 'suspendTimeoutMillis initMode topicSysFlag topicSeq groupSeq position'),
  ...same('$now', 'timestamp endTimestamp bornTime'),
  ...same('ghost', 'brokerName clusterName brokerClusterName siteName absentBeside __ZONE_NAME'),
  ...same('10.0.7.7:10911', 'brokerAddr haServerAddr groupAddress address'),
  ...same(true, 'order isOrder isForce force confirm dryRun all suspend deep forward witness'),
  ...same(true, 'withSize withLag withAccounting withOrder withBroadcasting withDigest withUnread'),
  requiresQueue: false,
  withSlowFailovers: true,
  ...same(true, 'withKeyedTopics withLastDue withRestore withLimits cleanOffset removeOffset'),
  checkDeletion: true,
  belowOffset: 1_000_000_000,
  ...same(true, 'failed dropDelayed'),
  reason: 'no such mailbox',
  ...same(true, 'dropRetries setZeroIfNotFound jstackEnable _UNIQUE_KEY_QUERY isDeleted distant'),
  ...same(true, 'fromTransactionCheck __ZONE_MODE asRegistered acceptStandardJsonOnly standby'),
  ...same(true, 'enableActingMaster followersTakeSends hasAllTopics leaderless isReserved'),
  ...same(true, 'isRenewal isHeld isLeft mustBeNew mustExist createGroup'),
  ...same('0123456789abcdef', 'groupId groupIds'),
  ...same('User:odd', 'subject subjectFilter'),
  ...same('Topic:X', 'resource resourceFilter'),
  ...same('A', 'subscription exp'),
  ...same('TAG', 'expressionType expType'),
  ...{ producerGroup: 'P', destGroup: 'YG', parentTopic: 'L', liteTopic: 'a', perm: 6 },
  ...{ invisibleTime: 300, maxMsgNums: 4, maxMsgBytes: 100_000, policyType: 'Custom' },
  ...{ topicFilterType: 'SINGLE_TAG', boundaryType: 'UPPER', indexType: 'K', dLegerSelfId: 'n0' },
  ...{ msgId: OFFSET_MESSAGE_ID, offsetMsgId: OFFSET_MESSAGE_ID, recallHandle: RECALL_HANDLE },
  ...{ extraInfo: joined(' ', RECEIPT), dataVersion: json(version), consumeMode: 'POP' },
  attributes: assignments(attributesOf(TOPIC_RULES), ','),
}

const SHORT_NAMES = 'abcdefghijklmn'

function send(topic: string, properties: Templates = {}, more: Templates = {}): Templates {
  return {
    ...{ producerGroup: 'P', topic, defaultTopic: 'TBW102', defaultTopicQueueNums: 1, queueId: 0 },
    ...{ sysFlag: 0, bornTimestamp: '$now', flag: 0, properties: propertiesWith(properties) },
    ...{ reconsumeTimes: 0, unitMode: false, maxReconsumeTimes: optional(2), batch: false },
    ...{ bname: optional('broker-a'), deduplicateEach: optional(true), ...more },
  }
}

function short(fields: Templates, body: Template = BODY): Row {
  const entries = Object.entries(fields).map(([name, value], at) => [
    SHORT_NAMES[at] ?? name,
    value,
  ])
  return ['', Object.fromEntries(entries), body]
}

const reply = send('C_REPLY_TOPIC', { REPLY_TO_CLIENT: 'life', CORRELATION_ID: 'k', TTL: 1_000 })

const SENDS: Rows = {
  SEND_MESSAGE: ['', send('T'), BODY],
  SEND_MESSAGE_V2: short(send('T')),
  'SEND_MESSAGE_V2.keyed': short(send('T', { __SHARDINGKEY: 'a', KEYS: 'k' })),
  'SEND_MESSAGE_V2.delayed': short(send('T', { DELAY: 2 })),
  'SEND_MESSAGE_V2.timer': short(send('T', { TIMER_DELIVER_MS: '$soon' })),
  'SEND_MESSAGE_V2.half': short(send('T', { TRAN_MSG: true, PGROUP: 'P' }, { sysFlag: 4 })),
  'SEND_MESSAGE_V2.lite': short(send('L', { __LITE_TOPIC: 'a' })),
  'SEND_MESSAGE_V2.retry': short(send('%RETRY%Pull', { RETRY_TOPIC: 'T', RECONSUME_TIME: 1 })),
  SEND_BATCH_MESSAGE: short(send('T', {}, { batch: true }), batchOf()),
  SEND_REPLY_MESSAGE: ['', { ...reply, k: optional(true) }, BODY],
  SEND_REPLY_MESSAGE_V2: ['', { ...short(reply)[1], unitMode: optional(true) }, BODY],
}

const PULL = `consumerGroup topic queueId queueOffset maxMsgNums maxMsgBytes? commitOffset
  suspendTimeoutMillis subVersion subscription expressionType`
const POP = `consumerGroup topic queueId maxMsgNums invisibleTime pollTime bornTime initMode order?
  attemptId? exp expType clientId?`
const ACK = 'consumerGroup topic queueId extraInfo liteTopic?'
const filled = { topic: '$sentTopic' }
const SQL = 'price > 1.5'
const queue = { topic: 'X', brokerName: 'broker-a', queueId: 0 }
const locks = json({ consumerGroup: 'XG', clientId: 'odd', mqSet: [queue] })
const subscription = {
  ...{ topic: 'X', subString: SQL, expressionType: 'SQL92' },
  ...{ subVersion: '$now', classFilterMode: false },
}
const lite = { topic: 'L', consumerGroup: 'Lite' }

const CONSUMERS: Rows = {
  PULL_MESSAGE: [PULL, { ...filled, sysFlag: 7 }],
  'PULL_MESSAGE.sql': [PULL, { ...filled, sysFlag: 4, subscription: SQL, expressionType: 'SQL92' }],
  LITE_PULL_MESSAGE: [PULL, { ...filled, sysFlag: 20 }],
  POP_MESSAGE: [POP, filled],
  'POP_MESSAGE.sql': [POP, { ...filled, exp: SQL, expType: 'SQL92' }],
  'POP_MESSAGE.ordered': [POP, { ...filled, consumerGroup: 'Keys', order: true }],
  POP_LITE_MESSAGE: ['clientId maxMsgNum invisibleTime pollTime bornTime attemptId?', lite],
  PEEK_MESSAGE: ['consumerGroup topic queueId maxMsgNums'],
  NOTIFICATION: [`${POP} requiresQueue?`],
  POLLING_INFO: ['consumerGroup topic queueId'],
  ACK_MESSAGE: [ACK, { offset: '$popOffset' }],
  CHANGE_MESSAGE_INVISIBLETIME: [
    `${ACK} invisibleTime suspend? failed? clientId?`,
    { offset: '$popOffset' },
  ],
  BATCH_ACK_MESSAGE: [
    '',
    {},
    json({
      acks: [
        {
          ...{ c: 'XG', t: 'X', r: '0', q: 0, b: 'AQ==' },
          ...{ so: '$popOffset', pt: '$popTime', it: '$popInvisible', rq: '$popRevive' },
        },
      ],
    }),
  ],
  CONSUMER_SEND_MSG_BACK: [
    'group delayLevel originMsgId maxReconsumeTimes? reason?',
    { offset: '$sentPosition' },
  ],
  QUERY_CONSUMER_OFFSET: ['consumerGroup topic queueId setZeroIfNotFound?'],
  UPDATE_CONSUMER_OFFSET: ['consumerGroup topic queueId commitOffset'],
  SEARCH_OFFSET_BY_TIMESTAMP: ['topic queueId timestamp boundaryType?'],
  GET_MAX_OFFSET: ['topic queueId'],
  GET_MIN_OFFSET: ['topic queueId'],
  GET_EARLIEST_MSG_STORETIME: ['topic queueId'],
  HEART_BEAT: [
    '',
    { deduplicateEach: optional(true) },
    json({
      ...{ clientID: 'odd', ...allOptional({ heartbeatFingerprint: 1, withoutSub: true }) },
      producerDataSet: [{ groupName: 'P' }],
      consumerDataSet: [
        {
          ...{ groupName: 'XG', consumeType: 'CONSUME_PASSIVELY', messageModel: 'CLUSTERING' },
          ...{ consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET', unitMode: false },
          subscriptionDataSet: [subscription],
        },
      ],
    }),
  ],
  UNREGISTER_CLIENT: ['clientID producerGroup? consumerGroup'],
  CHECK_CLIENT_CONFIG: ['', {}, json({ group: 'XG', subscriptionData: subscription })],
  GET_CONSUMER_LIST_BY_GROUP: ['consumerGroup'],
  LOCK_BATCH_MQ: ['', {}, locks],
  UNLOCK_BATCH_MQ: ['', {}, locks],
  QUERY_ASSIGNMENT: [
    '',
    {},
    json({
      ...{ topic: 'X', consumerGroup: 'XG', clientId: 'odd' },
      ...{ strategyName: 'AVG', messageModel: 'CLUSTERING' },
    }),
  ],
  SET_MESSAGE_REQUEST_MODE: [
    '',
    {},
    json({ topic: 'X', consumerGroup: 'XG', mode: 'POP', popShareQueueNum: 1 }),
  ],
  LITE_SUBSCRIPTION_CTL: [
    '',
    {},
    json({
      subscriptionSet: [
        {
          ...{ action: 'PARTIAL_ADD', clientId: 'odd', group: 'Lite', topic: 'L' },
          ...{ liteTopicSet: ['a'], offsetOption: optional({ type: 'OFFSET', value: 1 }) },
        },
      ],
    }),
  ],
  END_TRANSACTION: [
    'fromTransactionCheck?',
    {
      ...{ producerGroup: 'X', commitOrRollback: 8, msgId: '$halfKey' },
      ...{ tranStateTableOffset: '$halfOffset', commitLogOffset: '$halfPosition' },
    },
  ],
  RECALL_MESSAGE: ['producerGroup topic recallHandle'],
  'RECALL_MESSAGE.byId': ['producerGroup topic', { uniqKey: 'k' }],
}

const TOPIC = 'topic readQueueNums writeQueueNums perm topicFilterType topicSysFlag order?'
const topicConfig = { ...defaultTopicConfig('X', 1), attributes: attributesOf(TOPIC_RULES) }
const groupConfig = {
  ...(defaultConsumerGroupConfig('XG') as object),
  attributes: attributesOf(GROUP_RULES),
  groupRetryPolicy: {
    type: 'CUSTOMIZED',
    customizedRetryPolicy: optional({ next: [100] }),
    exponentialRetryPolicy: optional({ initial: 100, max: 1_000, multiplier: 2 }),
  },
}
const DEAD_LETTERS = 'queueId consumeMode?'
const KEY_QUERY = 'topic key maxNum beginTimestamp endTimestamp'
const user = json({ password: 'odd-password', userType: 'Normal', userStatus: 'enable' })
const entry = {
  resource: 'Topic:X',
  actions: ['Pub'],
  sourceIps: ['10.0.0.0/8'],
  decision: 'Allow',
}
const acl = json({ subject: 'User:odd', policies: [{ policyType: 'Custom', entries: [entry] }] })
const ranges = json({ ranges: [[0, 2]] })
const asked = { consumerGroup: 'Asked', clientId: 'life' }
const liteGroup = { group: 'Lite' }

const ADMINISTRATION: Rows = {
  UPDATE_AND_CREATE_TOPIC: [`${TOPIC} attributes mustBeNew? mustExist?`],
  UPDATE_AND_CREATE_TOPIC_LIST: ['', {}, json({ topicConfigList: [topicConfig] })],
  UPDATE_AND_CREATE_STATIC_TOPIC: [
    `${TOPIC} attributes?`,
    { topic: 'Static' },
    json({
      ...{ bname: 'broker-a', totalQueues: 2, epoch: '$now' },
      hostedQueues: { 0: [{ bname: 'broker-a', logicOffset: 0 }] },
    }),
  ],
  UPDATE_AND_CREATE_SUBSCRIPTIONGROUP: ['mustBeNew? mustExist?', {}, json(groupConfig)],
  UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST: ['', {}, json({ groupConfigList: [groupConfig] })],
  DELETE_TOPIC_IN_BROKER: ['', { topic: 'Y' }],
  DELETE_TOPIC_IN_BROKER_LIST: ['', {}, json({ topicList: ['Y'] })],
  DELETE_SUBSCRIPTIONGROUP: ['groupName cleanOffset? removeOffset? force?'],
  DELETE_SUBSCRIPTION_GROUP_LIST: ['', {}, json({ groupNameList: ['YG'], cleanOffset: true })],
  DELETE_CONSUMER_OFFSETS: ['group topic dryRun?'],
  PURGE_TOPIC: ['topic'],
  GET_TOPIC_CONFIG: ['topic'],
  GET_SUBSCRIPTIONGROUP_CONFIG: ['group'],
  GET_ALL_TOPIC_CONFIG: ['topicSeq? maxTopicNum? dataVersion?'],
  GET_ALL_SUBSCRIPTIONGROUP_CONFIG: ['groupSeq? maxGroupNum? dataVersion?'],
  GET_TOPIC_STATS_INFO: ['topic withSize?'],
  GET_BROKER_RUNTIME_INFO: ['withKeyedTopics? withLastDue? withSlowFailovers?'],
  VIEW_BROKER_STATS_DATA: ['', { statsName: 'TOPIC_PUT_NUMS', statsKey: 'T' }],
  QUERY_MESSAGE: [`${KEY_QUERY} _UNIQUE_KEY_QUERY? indexType? belowOffset?`, { topic: 'T' }],
  VIEW_MESSAGE_BY_ID: ['topic?', { offset: '$sentPosition' }],
  QUERY_CONSUME_QUEUE: ['queueId index count consumerGroup', { topic: 'T' }],
  QUERY_MESSAGE_TIMELINE: ['offsetMsgId topic uniqueKey? bodyCrc consumerGroup? otherGroups?'],
  QUERY_HELD_MESSAGES: [KEY_QUERY],
  GET_CONSUMER_CONNECTION_LIST: ['consumerGroup checkDeletion? force?'],
  GET_PRODUCER_CONNECTION_LIST: ['producerGroup'],
  GET_CONSUMER_RUNNING_INFO: ['jstackEnable', asked],
  CONSUME_MESSAGE_DIRECTLY: ['msgId topic?', asked],
  QUERY_TOPIC_CONSUME_BY_WHO: ['topic withBroadcasting?'],
  QUERY_TOPICS_BY_CONSUMER: ['group'],
  QUERY_SUBSCRIPTION_BY_CONSUMER: ['group topic'],
  GET_CONSUME_STATS: ['consumerGroup topic? topicList? withLag?'],
  GET_BROKER_CONSUME_STATS: ['isOrder withLag?'],
  QUERY_CONSUME_TIME_SPAN: ['topic group'],
  QUERY_CORRECTION_OFFSET: ['topic compareGroup filterGroups?'],
  INVOKE_BROKER_TO_RESET_OFFSET: [
    'topic group timestamp queueId? offset? dropRetries? dropDelayed? createGroup?',
  ],
  CLONE_GROUP_OFFSET: ['srcGroup destGroup topic'],
  UPDATE_COLD_DATA_FLOW_CTR_CONFIG: ['', {}, joined('=', { group: 'XG', threshold: 1_000 })],
  REMOVE_COLD_DATA_FLOW_CTR_CONFIG: ['', {}, 'XG'],
  GET_DEAD_LETTERS: ['queueId? fromOffset toOffset', { group: 'Pop' }],
  RESEND_DEAD_LETTERS: [DEAD_LETTERS, { group: 'Grpc' }, ranges],
  DISCARD_DEAD_LETTERS: [DEAD_LETTERS, { group: 'Grpc' }, ranges],
  GET_BLOCKED_KEYS: ['consumerGroup? topic? key? maxCount?'],
  DEAD_LETTER_BLOCKING_MESSAGE: ['queueId offset', { consumerGroup: 'Keys', topic: 'T' }],
  GET_TOPIC_SUMMARIES: ['all? topic?'],
  GET_CONSUMER_GROUP_SUMMARIES: ['all? topic? withAccounting? withOrder?'],
  GET_MESSAGE_ACCOUNTING: ['consumerGroup topicList?'],
  GET_PENDING_MESSAGES: ['topic?'],
  GIVE_UP_MESSAGES: ['ids?'],
  GET_ABANDONED_TRANSACTIONS: ['topic? fromOffset?'],
  ABANDON_TRANSACTIONS: ['producerGroup fromOffset'],
  DISCARD_ABANDONED_TRANSACTIONS: ['topic? endOffset'],
  RESUME_CHECK_HALF_MESSAGE: ['msgId topic?'],
  GET_EXPIRING_MESSAGES: ['topic? fileReservedTime? attributes? isDeleted?'],
  GET_CONSUMED_POSITION: ['ignoredTopics?'],
  GET_QUOTAS: ['heaviest?'],
  UPDATE_USER_QUOTA: ['username', { attributes: assignments(attributesOf(USER_RULES), ',') }],
  GET_PARENT_TOPIC_INFO: ['', { topic: 'L' }],
  GET_LITE_TOPIC_INFO: ['parentTopic liteTopic'],
  GET_LITE_CLIENT_INFO: ['parentTopic clientId maxCount?', liteGroup],
  GET_LITE_GROUP_INFO: ['liteTopic? topK? withUnread?', liteGroup],
  TRIGGER_LITE_DISPATCH: ['clientId?', liteGroup],
  AUTH_CREATE_USER: ['username', {}, user],
  AUTH_UPDATE_USER: ['username', {}, user],
  AUTH_DELETE_USER: ['', { username: 'other' }],
  AUTH_GET_USER: ['username'],
  AUTH_LIST_USER: ['filter? withDigest?'],
  AUTH_CREATE_ACL: ['subject mustExist?', {}, acl],
  AUTH_UPDATE_ACL: ['subject mustExist?', {}, acl],
  AUTH_DELETE_ACL: ['subject resource? policyType?'],
  AUTH_GET_ACL: ['subject'],
  AUTH_LIST_ACL: ['subjectFilter? resourceFilter?'],
  VERIFY_BUCKET: ['id deep? withRestore?'],
  ADOPT_HISTORY: ['confirm? groupIds?'],
  GIVE_UP_ENTRY: ['confirm? force?', { position: '$sentPosition' }],
  ...Object.fromEntries(
    `GET_BROKER_CONFIG GET_ALL_CONSUMER_OFFSET GET_ALL_DELAY_OFFSET GET_ALL_PRODUCER_INFO
      GET_SYSTEM_TOPIC_LIST_FROM_BROKER CLEAN_EXPIRED_CONSUMEQUEUE CLEAN_UNUSED_TOPIC GET_MEMBERS
      GET_BROKER_HA_STATUS CONTROLLER_GET_METADATA_INFO GET_COLD_DATA_FLOW_CTR_INFO
      GET_BROKER_LITE_INFO GET_THROUGHPUT_HISTORY`
      .split(/\s+/)
      .map((name) => [name, ['']]),
  ),
}

/** Any client can send what a follower forwards. */
const FORWARDED_CALLS: Rows = Object.fromEntries(
  Object.entries(CALLS)
    .filter(([method]) => !method.includes('.'))
    .map(([method, call]): [string, Row] => [
      `${/^(Query|Tele|Heart|Notify)/.test(method) ? 'GRPC_CALL' : 'GRPC_CALL_FOR_LEADER'}.${method}`,
      [
        `clientId timeoutMs? callOpaque? callName? renewer? expiresWithinMs? isRenewal? isHeld?
          queueId? waitMs? creditBytes? isReserved? isLeft? clientVersion? liteTopic?`,
        {
          ...{ method, hop: optional('forwarded'), language: 'JAVA' },
          ...{ dateTime: 'now', authorization: '$authorization' },
        },
        protobuf(...call),
      ],
    ]),
)

const DISRUPTIONS: Rows = {
  UPDATE_BROKER_CONFIG: ['', {}, settingsOf(brokerSchema)],
  CONTROLLER_ELECT_MASTER: ['brokerId? forward? expiresAtMonotonicMs? brokerName? clusterName?'],
  CHANGE_MEMBERS: ['address distant? force? witness?', { change: 'remove', id: 'n7' }],
  SETTLE_ROUTES: ['forMs helper?'],
  DELETE_EXPIRED_COMMITLOG: ['dryRun?'],
  DELETE_CONSUMED_COMMITLOG: ['position dryRun? ignoredTopics?', { brokerName: 'broker-a' }],
  SKIP_HISTORY: ['confirm?'],
  ACCEPT_LOST_PACKS: ['id deep? withRestore? confirm?'],
}

const FOR_MAIN_THREAD: Rows = {
  ADD_BROKER: ['', { configPath: '/none/broker.conf' }],
  REMOVE_BROKER: ['brokerClusterName brokerName brokerId'],
  PROMOTE_REPLICA: ['siteName groupId', { voters: 'n0-10.0.0.1:40911' }],
}

const BROKER = 'clusterName brokerName brokerAddr brokerId'
const claims = json([{ groupId: 'fedcba9876543210', endPosition: 1, lastTerm: 1, proof: '' }])
const REGISTRATION = `${BROKER} haServerAddr __ZONE_NAME? bodyCrc32? heartbeatTimeoutMillis?
  enableActingMaster? followersTakeSends? dLegerSelfId? followerId? groupId? siteName?
  hasAllTopics? standby? groupAddress? leaderless?`
const registered = { brokerId: 0, supersedes: optional(claims) }
const mapping = { totalQueues: 2, epoch: 1, scope: 's', currIdMap: { 0: 0 }, dirty: false }
const sized = (template: Template): Packed =>
  new Packed(template, (value) => wordOf(textOf(value).length, 4) + textOf(value))
const compressed = new Packed(
  {
    dataVersion: sized(json(version)),
    count: new Packed(1, (count) => wordOf(count, 4)),
    topic: sized(joined(' ', ['Z', 1, 1, 6, 'SINGLE_TAG'])),
  },
  (parts) => deflateSync(bytesOf(Object.values(parts).map(textOf).join(''))).toString('latin1'),
)
const ghostTopic = { topic: 'Z' }

const NAME_SERVER: Rows = {
  PUT_KV_CONFIG: ['namespace key value'],
  'PUT_KV_CONFIG.order': ['', { namespace: 'ORDER_TOPIC_CONFIG', key: 'X', value: 'broker-a:1' }],
  GET_KV_CONFIG: ['namespace key'],
  DELETE_KV_CONFIG: ['namespace key'],
  GET_KVLIST_BY_NAMESPACE: ['namespace'],
  REGISTER_BROKER: [
    REGISTRATION,
    { ...registered, compressed: false },
    json({
      topicConfigSerializeWrapper: {
        topicConfigTable: { Z: topicConfig, W: defaultTopicConfig('W') as object as Templates },
        topicQueueMappingInfoMap: optional({ Z: mapping }),
        dataVersion: version,
      },
    }),
  ],
  'REGISTER_BROKER.compressed': [REGISTRATION, { ...registered, compressed: true }, compressed],
  UNREGISTER_BROKER: [BROKER],
  BROKER_HEARTBEAT: [
    `${BROKER} groupId? dLegerSelfId? siteName? standby?`,
    { superseded: optional(claims) },
  ],
  QUERY_DATA_VERSION: [BROKER, {}, json(version)],
  GET_BROKER_MEMBER_GROUP: ['clusterName brokerName'],
  GET_ROUTEINFO_BY_TOPIC: [
    '__ZONE_MODE? __ZONE_NAME? asRegistered? absentBeside? acceptStandardJsonOnly?',
    ghostTopic,
  ],
  GET_BROKER_CLUSTER_INFO: ['withLimits?'],
  WIPE_WRITE_PERM_OF_BROKER: ['brokerName'],
  ADD_WRITE_PERM_OF_BROKER: ['brokerName'],
  DELETE_TOPIC_IN_NAMESRV: ['clusterName?', ghostTopic],
  REGISTER_TOPIC_IN_NAMESRV: [
    '',
    ghostTopic,
    json({ queueDatas: [{ brokerName: 'ghost', readQueueNums: 1, writeQueueNums: 1, perm: 6 }] }),
  ],
  GET_TOPICS_BY_CLUSTER: ['', { cluster: 'ghost' }],
  GET_NAMESRV_CONFIG: ['withDigest?'],
  GET_ALL_TOPIC_LIST_FROM_NAMESERVER: [''],
  GET_SYSTEM_TOPIC_LIST_FROM_NS: [''],
  GET_UNIT_TOPIC_LIST: [''],
  GET_HAS_UNIT_SUB_TOPIC_LIST: [''],
  GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST: [''],
}

/** Every request has these. */
const HEADER: Templates = {
  ...{ version: 493, opaque: '$opaque', flag: 0, language: 'JAVA' },
  ...allOptional({ remark: 'a', AccessKey: 'odd', Signature: 'AAAA' }),
}
/** The code before the handlers reads these fields of any request. */
const COMMON_FIELDS: readonly string[] = ['topic', 'consumerGroup', 'method', 'authorization']

function kindsOf(rows: Rows, traits: Omit<RequestKind, 'name' | 'template'>): RequestKind[] {
  return Object.entries(rows).map(([name, [fields, own, body = optional('a')]]) => {
    const named = (fields.match(/\S+/g) ?? []).map((word) => {
      const usual = USUAL[word.replace('?', '')] ?? 1
      return word.endsWith('?') ? [word.slice(0, -1), optional(usual)] : [word, usual]
    })
    const common = COMMON_FIELDS.map((field) => [field, optional(USUAL[field] ?? 'SendMessage')])
    const listed = { ...Object.fromEntries(named), ...own }
    const ext = {
      ...listed,
      ...Object.fromEntries(common.filter(([field]) => !(`${field}` in listed))),
    }
    return { name, ...traits, template: { header: HEADER, ext, body } }
  })
}

export function codeOf({ name }: RequestKind): number {
  return RequestCode[name.split('.')[0] as keyof typeof RequestCode]
}

export const SUPPORTED_REQUESTS: readonly RequestKind[] = [
  ...kindsOf(SENDS, { server: 'broker', isSend: true }),
  ...kindsOf({ ...CONSUMERS, ...ADMINISTRATION, ...FORWARDED_CALLS }, { server: 'broker' }),
  ...kindsOf(DISRUPTIONS, { server: 'broker', isDisruptive: true }),
  ...kindsOf(FOR_MAIN_THREAD, { server: 'broker', isUnanswered: true }),
  ...kindsOf(NAME_SERVER, { server: 'nameServer' }),
  ...kindsOf(
    { UPDATE_NAMESRV_CONFIG: ['', {}, settingsOf(liveSchema)] },
    { server: 'nameServer', isDisruptive: true },
  ),
]

/** They have no handler, but the code before the handlers sees them. */
export const OTHER_REQUESTS: readonly RequestKind[] = kindsOf(
  Object.fromEntries(
    Object.keys(RequestCode)
      .filter((code) => !SUPPORTED_REQUESTS.some(({ name }) => name.split('.')[0] === code))
      .map((code) => [code, ['']]),
  ),
  { server: 'broker' },
)
