/**
 * HEART_BEAT (34) registers clients and their subscriptions, and UNREGISTER_CLIENT (35) removes
 * them. A V2 heartbeat, which has a fingerprint, may omit the subscriptions. A consumer group's
 * retry topic is created before the response, because clients query its route immediately.
 * Invariant: a failure in one producer or consumer group does not keep the client from joining the
 * others.
 */
import {
  booleanMember,
  CONSUME_FROM,
  CONSUME_TYPES,
  choiceMember,
  DEDUPLICATE_EACH_FIELD,
  type JsonObject,
  MESSAGE_MODELS,
  memberOf,
  numberMember,
  objectsMember,
  optionalTextMember,
  RequestCode,
  ResponseCode,
  requireExt,
  retryTopicOf,
  textMember,
} from '@ringledger/protocol'
import type { TopicConfig } from '@ringledger/store/state'
import type { RequestOrigin } from '../../../common/context/authorize.ts'
import { failureResponse, filtersDisabled } from '../../../common/context/failures.ts'
import { Join } from '../../../common/context/join.ts'
import {
  bodyObject,
  RequestError,
  type Response,
  SUCCESS,
} from '../../../common/context/request.ts'
import type { Member } from '../../../common/port/connections.ts'
import type { ConsumingContext, Handler, Needs } from '../../context.ts'
import { BROADCASTING, type ConsumerGroupHeartbeat } from './consumer-groups.ts'
import { retryTopicConfig } from './retry-topics.ts'
import {
  EXPRESSION_TAG,
  filterSubscription,
  isTagExpression,
  type Subscription,
  tagSubscription,
} from './subscription.ts'

const MAX_GROUPS_PER_CLIENT = 5_000
const MAX_SUBSCRIPTIONS = 5_000
/** RocketMQ's remark when a table is full. */
const BUSY_REMARK = '[OVERLOAD]system busy, start flow control for a while'

export const handleHeartbeat: Handler = (request, context) => {
  const body = bodyObject(request)
  const member: Member = {
    connectionId: request.ticket.connectionId,
    clientId: textMember(body, 'clientID'),
    language: request.language,
    version: request.version,
    lastUpdateMs: context.clock.monotonicMs(),
  }
  const fingerprint = numberMember(body, 'heartbeatFingerprint', 0)
  const withoutSubscriptions = booleanMember(body, 'withoutSub', false)
  const consumers = objectsMember(body, 'consumerDataSet', MAX_GROUPS_PER_CLIENT)
  const producers = objectsMember(body, 'producerDataSet', MAX_GROUPS_PER_CLIENT)
  const groups = {
    producers: producers.map((data) => () => textMember(data, 'groupName')),
    consumers: consumers.map((data) => () => readConsumer(data, withoutSubscriptions)),
  }
  const response = joinConsumerGroups({ member, fingerprint, ...groups }, request, context)
  if (response === undefined || request.ext[DEDUPLICATE_EACH_FIELD] === undefined) return response
  return { ...response, ext: { ...response.ext, [DEDUPLICATE_EACH_FIELD]: 'true' } }
}

/** Each entry is parsed lazily, so that a malformed one does not affect the others. */
export interface ClientRegistration {
  readonly member: Member
  /** 0: the client has none. */
  readonly fingerprint: number
  readonly producers: readonly (() => string)[]
  readonly consumers: readonly (() => ConsumerGroupHeartbeat)[]
}

/**
 * The caller has authorized the consumers. Returns the response, or sends it to the ticket later.
 */
export function joinConsumerGroups(
  { member, fingerprint, producers, consumers }: ClientRegistration,
  request: RequestOrigin,
  context: ConsumingContext,
): Response | undefined {
  let failure: Response | undefined
  const attempt = (join: () => void): void => {
    try {
      join()
    } catch (error) {
      failure ??= failureResponse(context, error)
    }
  }
  for (const producer of producers) {
    attempt(() => {
      if (!context.producers.register(producer(), { ...member, caller: request.caller }))
        throw busy()
    })
  }
  let changed = fingerprint === 0
  const missing: TopicConfig[] = []
  for (const consumer of consumers) {
    attempt(() => {
      const heartbeat = consumer()
      const config = context.subscriptionGroups.findOrCreate(
        heartbeat.name,
        mayExpire(heartbeat, context),
      )
      // As in RocketMQ, the heartbeat succeeds, and pulls report the missing consumer group.
      if (config === undefined) return
      if (registerConsumer(heartbeat, member, fingerprint, context)) changed = true
      const { isBroadcasting } = context.consumers.of(heartbeat.name)
      context.subscriptionGroups.storeModel(heartbeat.name, isBroadcasting)
      const retryTopic = retryTopicConfig(config)
      if (retryTopic !== undefined && context.topics.get(retryTopic.topicName) === undefined) {
        missing.push(retryTopic)
      }
    })
  }
  const response = failure ?? heartbeatResponse(changed)
  if (missing.length === 0 || !context.role.serving) return response
  return respondAfter(missing, request, response, context)
}

/** For a new consumer group. A retry topic that precedes it is somebody else's work. */
function mayExpire(
  { name, messageModel }: ConsumerGroupHeartbeat,
  { topics }: Needs<'topics'>,
): boolean {
  return messageModel === BROADCASTING && topics.get(retryTopicOf(name)) === undefined
}

/** True when the client should send its subscriptions in full next time. */
function registerConsumer(
  heartbeat: ConsumerGroupHeartbeat,
  member: Member,
  fingerprint: number,
  context: Needs<'calls' | 'clock' | 'consumers' | 'rebalanceNotifier' | 'stats'>,
): boolean {
  const isGrpc = context.calls.speaksGrpc(member.connectionId)
  const outcome = context.consumers.registration.register(member, heartbeat, isGrpc)
  if (outcome === 'full') {
    context.stats.rejectedClients.noteLimit(
      heartbeat.name,
      'consumers',
      context.clock.monotonicMs(),
    )
    throw busy()
  }
  if (outcome === 'changed') context.rebalanceNotifier.onMembersChanged(heartbeat.name)
  if (fingerprint === 0) return false
  const group = context.consumers.registered(heartbeat.name)
  if (group === undefined) return false
  const differs = group.fingerprint !== 0 && group.fingerprint !== fingerprint
  group.fingerprint = fingerprint
  // This replica may be new to the client, for example after a failover.
  return differs || group.members.get(member.connectionId)?.declaration === undefined
}

/** Responds once the topics exist. A failed creation is retried at the next heartbeat. */
function respondAfter(
  topics: readonly TopicConfig[],
  request: RequestOrigin,
  response: Response,
  context: Needs<'respond' | 'topics'>,
): Response | undefined {
  const { ticket } = request
  const creations = new Join(0, () => context.respond(ticket, response))
  for (const topic of topics) {
    if (context.topics.create(topic, () => creations.done()) === undefined) creations.add()
  }
  return creations.count === 0 ? response : undefined
}

function heartbeatResponse(changed: boolean): Response {
  return {
    code: ResponseCode.SUCCESS,
    ext: { IS_SUPPORT_HEART_BEAT_V2: 'true', IS_SUB_CHANGE: String(changed) },
  }
}

function readConsumer(data: JsonObject, withoutSubscriptions: boolean): ConsumerGroupHeartbeat {
  const name = textMember(data, 'groupName')
  const listed = objectsMember(data, 'subscriptionDataSet', MAX_SUBSCRIPTIONS)
  const keeps = withoutSubscriptions && listed.length === 0
  return {
    name,
    consumeType: choiceMember(data, 'consumeType', CONSUME_TYPES, 'CONSUME_PASSIVELY'),
    messageModel: choiceMember(data, 'messageModel', MESSAGE_MODELS, 'CLUSTERING'),
    consumeFromWhere: choiceMember(
      data,
      'consumeFromWhere',
      CONSUME_FROM,
      'CONSUME_FROM_LAST_OFFSET',
    ),
    subscriptions: keeps ? undefined : listed.map(readSubscription),
  }
}

export function readSubscription(data: JsonObject): Subscription {
  const subscription = subscriptionOf(
    textMember(data, 'topic'),
    optionalTextMember(data, 'subString'),
    numberMember(data, 'subVersion', 0),
    optionalTextMember(data, 'expressionType'),
  )
  return { ...subscription, classFilterMode: booleanMember(data, 'classFilterMode', false) }
}

/** @throws RequestError */
export function subscriptionOf(
  topic: string,
  text: string | undefined,
  subVersion: number,
  expressionType: string | undefined,
): Subscription {
  const parsed = isTagExpression(expressionType)
    ? tagSubscription(topic, text, subVersion)
    : filterSubscription(topic, text, subVersion, expressionType)
  if (parsed === undefined) {
    throw new RequestError(
      ResponseCode.SUBSCRIPTION_PARSE_FAILED,
      `the subscription of ${topic} names too many tags`,
    )
  }
  return {
    ...parsed,
    subString: text ?? '*',
    expressionType: expressionType ?? EXPRESSION_TAG,
  }
}

export const handleUnregisterClient: Handler<
  'consumers' | 'locks' | 'producers' | 'rebalanceNotifier'
> = ({ ext, ticket }, context) => {
  const clientId = requireExt(ext, 'clientID')
  const { producerGroup, consumerGroup } = ext
  if (consumerGroup !== undefined) {
    context.locks.releaseAll(consumerGroup, clientId, ticket.connectionId)
    context.consumers.dropPopClient(ticket.connectionId, consumerGroup, clientId)
    const { readModes, registration, roster } = context.consumers
    readModes.noteLeft(consumerGroup, ticket.connectionId)
    const hasLeft = registration.unregister(ticket.connectionId, consumerGroup)
    if (roster.remove(consumerGroup, clientId) || hasLeft) {
      context.rebalanceNotifier.onMembersChanged(consumerGroup)
    }
  }
  if (producerGroup !== undefined) {
    context.producers.unregister(ticket.connectionId, producerGroup)
  }
  return { code: ResponseCode.SUCCESS, ext: {} }
}

/** CHECK_CLIENT_CONFIG (46): whether this broker can use the client's filter. */
export const handleCheckClientConfig: Handler<'settings'> = (request, { settings }) => {
  const body = bodyObject(request)
  const data = memberOf(body, 'subscriptionData')
  if (typeof data !== 'object' || data === null) {
    throw new RequestError(ResponseCode.SUBSCRIPTION_PARSE_FAILED, 'subscriptionData is missing')
  }
  const { expressionType, filter } = readSubscription(data as JsonObject)
  if (filter === undefined) return SUCCESS
  if (!settings.enablePropertyFilter) throw filtersDisabled(expressionType)
  if (filter.problem === undefined) return SUCCESS
  throw new RequestError(ResponseCode.SUBSCRIPTION_PARSE_FAILED, filter.problem)
}

function busy(): RequestError {
  return new RequestError(ResponseCode.SYSTEM_BUSY, BUSY_REMARK)
}

export const CLIENT_HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [RequestCode.HEART_BEAT, handleHeartbeat],
  [RequestCode.UNREGISTER_CLIENT, handleUnregisterClient],
  [RequestCode.CHECK_CLIENT_CONFIG, handleCheckClientConfig],
])
