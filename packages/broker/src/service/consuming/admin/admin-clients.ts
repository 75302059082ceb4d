/**
 * Admin queries about connected clients: the consumers of a consumer group (203), the producers of
 * one producer group (204) or of all (328), the consumer groups of a topic (300), and a consumer
 * group's topics (343) and subscription (345).
 */

import {
  extBool,
  isReaderName,
  jsonBody,
  RequestCode,
  ResponseCode,
  requireExt,
  type SubscriptionData,
} from '@ringledger/protocol'
import { ownAddress } from '../../../shared/addresses/own-host.ts'
import { oncePerClient } from '../../common/context/once-per-client.ts'
import { RequestError } from '../../common/context/request.ts'
import { jsonResponse, Lazy } from '../../common/context/sliced-json.ts'
import type { Member } from '../../common/port/connections.ts'
import { isDeletedGroup } from '../backlog/deleted-groups.ts'
import type { AnyHandler, Handler, Needs, SlicedHandler } from '../context.ts'
import { mixedSubscriptions } from '../groups/members/mixed-subscriptions.ts'
import type { Subscription } from '../groups/members/subscription.ts'
import { checkGroupDeletion, type DeletionContext } from './group-deletion.ts'

export function subscriptionData(subscription: Subscription): SubscriptionData {
  return {
    classFilterMode: subscription.classFilterMode,
    codeSet: [...(subscription.selector.codes ?? [])],
    expressionType: subscription.expressionType,
    subString: subscription.subString,
    subVersion: subscription.subVersion,
    tagsSet: [...subscription.tags],
    topic: subscription.topic,
  }
}

function connectionsOf(members: Iterable<Member>, context: Needs<'connections'>) {
  return Array.from(members, ({ connectionId, clientId, language, version }) => ({
    clientAddr: context.connections.addressOf(connectionId),
    clientId,
    language,
    version,
  }))
}

/**
 * With `checkDeletion`, it fails as the consumer group's deletion would. A flag of that request
 * could not ask, because a broker that does not know the flag would delete.
 */
export const handleConsumerConnections: Handler<'connections' | 'role' | keyof DeletionContext> = (
  { ext },
  context,
) => {
  const name = requireExt(ext, 'consumerGroup')
  if (extBool(ext, 'checkDeletion', false) && context.role.serving) {
    checkGroupDeletion(name, extBool(ext, 'force', false), context)
  }
  const { members, mode, subscriptions } = context.consumers.of(name)
  if (mode === undefined) {
    throw new RequestError(
      ResponseCode.CONSUMER_NOT_ONLINE,
      `the consumer group[${name}] not online`,
    )
  }
  const { consumeFromWhere, consumeType, messageModel } = mode
  const mixed = mixedSubscriptions(context, name)
  const { prefetch } = context.openWork().pop
  const connectionSet = connectionsOf(members, context).map((one) => {
    return { ...one, prefetch: prefetch?.stateOf(name, one.clientId) }
  })
  const table = Array.from(
    subscriptions.values(),
    (subscription) => [subscription.topic, subscriptionData(subscription)] as const,
  )
  return {
    code: ResponseCode.SUCCESS,
    body: jsonBody({
      connectionSet,
      consumeFromWhere,
      consumeType,
      messageModel,
      ...(mixed.length > 0 && { mixedSubscriptions: mixed }),
      subscriptionTable: Object.fromEntries(table),
    }),
  }
}

export const handleProducerConnections: Handler<'calls' | 'connections' | 'producers'> = (
  { ext },
  context,
) => {
  const group = requireExt(ext, 'producerGroup')
  const producers = context.producers.of(group)
  if (producers === undefined) {
    throw new RequestError(ResponseCode.SYSTEM_ERROR, `the producer group[${group}] not exist`)
  }
  const clients = oncePerClient(producers.values(), context)
  return {
    code: ResponseCode.SUCCESS,
    body: jsonBody({ connectionSet: connectionsOf(clients, context) }),
  }
}

export const handleAllProducers: SlicedHandler<'calls' | 'clock' | 'connections' | 'producers'> =
  function* (_request, context) {
    const wallBehindMs = context.clock.wallMs() - context.clock.monotonicMs()
    const data = Lazy.object([...context.producers.all()], ([group, producers]) => {
      const clients = oncePerClient(producers.values(), context).map((producer) => ({
        clientId: producer.clientId,
        language: producer.language,
        lastUpdateTimestamp: Math.round(producer.lastUpdateMs + wallBehindMs),
        remoteIP: `/${context.connections.addressOf(producer.connectionId)}`,
        version: producer.version,
      }))
      return [group, clients]
    })
    return yield* jsonResponse({ data })
  }

/**
 * The consumer groups that subscribe to the topic or have committed offsets on it. Without a topic,
 * which RocketMQ rejects, it returns those of every topic in one response. A broker group that is
 * new to the topic asks with `withBroadcasting=false` for those that need initial offsets, which
 * include the readers of broadcasting consumer groups.
 */
export const handleWhoConsumes: SlicedHandler<'consumers' | 'store'> = function* (
  { ext },
  context,
) {
  const { consumers } = context
  const { state } = context.store
  const wanted = ext.topic ?? ''
  const withBroadcasting = extBool(ext, 'withBroadcasting', true)
  const subscribers = new Map<string, string[]>()
  for (const { name, subscriptions } of consumers.allRegistered()) {
    for (const topic of wanted === '' ? subscriptions.keys() : [wanted]) {
      const names = subscribers.get(topic) ?? []
      if (subscriptions.has(topic)) names.push(name)
      subscribers.set(topic, names)
      yield
    }
  }
  const groupsOf = (topic: string): Lazy => {
    const names = subscribers.get(topic) ?? []
    state.forEachGroupOfTopic(topic, (group) => names.push(group))
    for (const pair of withBroadcasting ? [] : state.derived.readerPairs) {
      if (pair.topic === topic) names.push(pair.group)
    }
    const seen = new Set<string>()
    return Lazy.array(names, (name) => {
      if (isReaderName(name)) return name
      if (isDeletedGroup(context, name) && !consumers.registered(name)) return undefined
      if (!withBroadcasting && consumers.of(name).keepsOwnOffsets) return undefined
      return seen.size < seen.add(name).size ? name : undefined
    })
  }
  if (wanted !== '') return yield* jsonResponse({ groupList: groupsOf(wanted) })
  const groupsOfTopics = Lazy.object([...state.topics.keys()], (topic) => [topic, groupsOf(topic)])
  return yield* jsonResponse({ groupsOfTopics })
}

export const handleTopicsOfGroup: SlicedHandler<'settings' | 'store'> = function* (
  { ext },
  { settings, store },
) {
  const topics: string[] = []
  store.state.forEachTopicOfGroup(requireExt(ext, 'group'), (topic) => topics.push(topic))
  return yield* jsonResponse({ brokerAddr: ownAddress(settings), topicList: Lazy.array(topics) })
}

export const handleSubscriptionOfGroup: Handler<'consumers'> = ({ ext }, context) => {
  const group = requireExt(ext, 'group')
  const topic = requireExt(ext, 'topic')
  const subscription = context.consumers.registered(group)?.subscriptions.get(topic)
  return {
    code: ResponseCode.SUCCESS,
    body: jsonBody({
      group,
      subscriptionData: subscription === undefined ? undefined : subscriptionData(subscription),
      topic,
    }),
  }
}

export const ADMIN_CLIENT_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map<number, AnyHandler>([
  [RequestCode.GET_CONSUMER_CONNECTION_LIST, handleConsumerConnections],
  [RequestCode.GET_PRODUCER_CONNECTION_LIST, handleProducerConnections],
  [RequestCode.GET_ALL_PRODUCER_INFO, handleAllProducers],
  [RequestCode.QUERY_TOPIC_CONSUME_BY_WHO, handleWhoConsumes],
  [RequestCode.QUERY_TOPICS_BY_CONSUMER, handleTopicsOfGroup],
  [RequestCode.QUERY_SUBSCRIPTION_BY_CONSUMER, handleSubscriptionOfGroup],
])
