/**
 * Admin queries about connected clients: the consumers of a consumer group (203), the producers of
 * one producer group (204) or of all (328), the consumer groups of a topic (300), and a consumer
 * group's topics (343) and subscription (345).
 */
import {
  jsonBody,
  RequestCode,
  ResponseCode,
  requireExt,
  type SubscriptionData,
} from '@ringledger/protocol'
import { ownAddress } from '../../shared/own-host.ts'
import type { Handler, Needs } from '../context/context.ts'
import { oncePerClient } from '../context/once-per-client.ts'
import { RequestError, type Response } from '../context/request.ts'
import type { Member } from '../groups/consumer-groups.ts'
import { consumersOf } from '../groups/initial-offsets.ts'
import type { Subscription } from '../groups/subscription.ts'

export function subscriptionData(subscription: Subscription): SubscriptionData {
  return {
    classFilterMode: subscription.classFilterMode,
    codeSet: [...(subscription.codes ?? [])],
    expressionType: subscription.expressionType,
    subString: subscription.subString,
    subVersion: subscription.subVersion,
    tagsSet: [...subscription.tags],
    topic: subscription.topic,
  }
}

function connectionsOf(members: Iterable<Member>, context: Needs<'connections'>): object[] {
  return Array.from(members, ({ connectionId, clientId, language, version }) => ({
    clientAddr: context.connections.addressOf(connectionId),
    clientId,
    language,
    version,
  }))
}

/** What RocketMQ's tools see for a consumer group that has only POP consumers. */
const POPPED_ONLY = {
  consumeType: 'CONSUME_POP',
  messageModel: 'CLUSTERING',
  consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
}

/**
 * A POP consumer without heartbeats is a proxy, or a follower that names its client. A proxy is
 * listed in place of its clients, so that an active consumer group does not appear offline.
 */
export const handleConsumerConnections: Handler<
  'clock' | 'connections' | 'groups' | 'popConsumers' | 'settings'
> = ({ ext }, context) => {
  const name = requireExt(ext, 'consumerGroup')
  const group = context.groups.get(name)
  const popped = context.popConsumers.groups(context.clock.monotonicMs()).get(name)
  if (group === undefined && popped === undefined) {
    throw new RequestError(
      ResponseCode.CONSUMER_NOT_ONLINE,
      `the consumer group[${name}] not online`,
    )
  }
  const { consumeFromWhere, consumeType, messageModel } = group ?? POPPED_ONLY
  const members = oncePerClient(group?.members.values() ?? [], context.settings)
  const known = new Set(members.map(({ clientId }) => clientId))
  const others = (popped?.members ?? [])
    .filter(({ connectionId, clientId }) => {
      return clientId === '' ? !group?.members.has(connectionId) : !known.has(clientId)
    })
    .map((member) => {
      const address = context.connections.addressOf(member.connectionId)
      return { ...member, clientId: member.clientId || `proxy@${address}` }
    })
  const subscriptions = new Map([...(popped?.subscriptions ?? []), ...(group?.subscriptions ?? [])])
  const table = Array.from(
    subscriptions.values(),
    (subscription) => [subscription.topic, subscriptionData(subscription)] as const,
  )
  return {
    code: ResponseCode.SUCCESS,
    body: jsonBody({
      connectionSet: connectionsOf([...members, ...others], context),
      consumeFromWhere,
      consumeType,
      messageModel,
      subscriptionTable: Object.fromEntries(table),
    }),
  }
}

export const handleProducerConnections: Handler<'connections' | 'producers' | 'settings'> = (
  { ext },
  context,
) => {
  const group = requireExt(ext, 'producerGroup')
  const producers = context.producers.of(group)
  if (producers === undefined) {
    throw new RequestError(ResponseCode.SYSTEM_ERROR, `the producer group[${group}] not exist`)
  }
  const clients = oncePerClient(producers.values(), context.settings)
  return {
    code: ResponseCode.SUCCESS,
    body: jsonBody({ connectionSet: connectionsOf(clients, context) }),
  }
}

export const handleAllProducers: Handler<'clock' | 'connections' | 'producers' | 'settings'> = (
  _request,
  context,
) => {
  const wallBehindMs = context.clock.wallMs() - context.clock.monotonicMs()
  const groups = Array.from(context.producers.all(), ([group, producers]) => {
    const clients = oncePerClient(producers.values(), context.settings).map((producer) => ({
      clientId: producer.clientId,
      language: producer.language,
      lastUpdateTimestamp: Math.round(producer.lastUpdateMs + wallBehindMs),
      remoteIP: `/${context.connections.addressOf(producer.connectionId)}`,
      version: producer.version,
    }))
    return [group, clients] as const
  })
  return { code: ResponseCode.SUCCESS, body: jsonBody({ data: Object.fromEntries(groups) }) }
}

/**
 * The consumer groups that subscribe to the topic or have committed offsets on it. Without a topic,
 * which RocketMQ rejects, it returns those of every topic in one response.
 */
export const handleWhoConsumes: Handler<'groups' | 'store'> = ({ ext }, context) => {
  const { topic = '' } = ext
  if (topic === '') return groupsOfEveryTopic(context)
  const groupList = [...consumersOf(topic, context)]
  return { code: ResponseCode.SUCCESS, body: jsonBody({ groupList }) }
}

function groupsOfEveryTopic({ groups, store }: Needs<'groups' | 'store'>): Response {
  const found = new Map<string, Set<string>>()
  for (const topic of store.state.topics.keys()) found.set(topic, new Set())
  for (const { topic, group } of store.state.offsetPairs()) found.get(topic)?.add(group)
  for (const { name, subscriptions } of groups.all()) {
    for (const topic of subscriptions.keys()) found.get(topic)?.add(name)
  }
  const lists = Array.from(found, ([topic, names]) => [topic, [...names]] as const)
  return {
    code: ResponseCode.SUCCESS,
    body: jsonBody({ groupsOfTopics: new Map(lists) }),
  }
}

export const handleTopicsOfGroup: Handler<'settings' | 'store'> = ({ ext }, context) => {
  const topicList: string[] = []
  context.store.state.forEachTopicOfGroup(requireExt(ext, 'group'), (topic) => {
    topicList.push(topic)
  })
  return {
    code: ResponseCode.SUCCESS,
    body: jsonBody({ brokerAddr: ownAddress(context.settings), topicList }),
  }
}

export const handleSubscriptionOfGroup: Handler<'groups'> = ({ ext }, context) => {
  const group = requireExt(ext, 'group')
  const topic = requireExt(ext, 'topic')
  const subscription = context.groups.get(group)?.subscriptions.get(topic)
  return {
    code: ResponseCode.SUCCESS,
    body: jsonBody({
      group,
      subscriptionData: subscription === undefined ? undefined : subscriptionData(subscription),
      topic,
    }),
  }
}

export const ADMIN_CLIENT_HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [RequestCode.GET_CONSUMER_CONNECTION_LIST, handleConsumerConnections],
  [RequestCode.GET_PRODUCER_CONNECTION_LIST, handleProducerConnections],
  [RequestCode.GET_ALL_PRODUCER_INFO, handleAllProducers],
  [RequestCode.QUERY_TOPIC_CONSUME_BY_WHO, handleWhoConsumes],
  [RequestCode.QUERY_TOPICS_BY_CONSUMER, handleTopicsOfGroup],
  [RequestCode.QUERY_SUBSCRIPTION_BY_CONSUMER, handleSubscriptionOfGroup],
])
