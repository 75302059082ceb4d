/**
 * The deprecated failover alias (`standInEnable`): an additional broker name under which producers
 * find a follower. A Java producer fetches its route every 30 s; until then it retries a failed
 * send under another *name*, if the route has one, and followers forward sends.
 *
 * Invariant: a producer that chooses a queue by `hash % queues` gets the same queue with and
 * without the alias, because all queues of the broker group are listed a whole number of times.
 * They are listed several times under the real name, so that few sends are forwarded.
 */

import { pushAll } from '@ringledger/base'
import {
  type BrokerData,
  isRetryTopic,
  isSystemTopic,
  isWriteable,
  type Language,
  type QueueData,
  TopicPerm,
  type TopicRouteData,
} from '@ringledger/protocol'
import { routeOf } from '../route-view.ts'
import { MASTER_ID, type Routes } from '../routes.ts'
import type { ClientClassifier } from './client-classifier.ts'

const SUFFIX = '~follower'
const NULL_ADDRESS_SUFFIX = '~none'
/**
 * How often the queues are listed under the real name for each listing under the alias. After a
 * failure Java tries the next queue of another name, and Go just the next queue.
 */
const JAVA_DIRECT = 63
const GO_DIRECT = 7
/** Clients keep an object for every queue that is listed. */
const MAX_LISTED = 8_192
const MAX_QUEUES = MAX_LISTED / (GO_DIRECT + 1)

export interface RouteRequester {
  readonly language: Language
  readonly connectionId: number
  readonly classifier: Pick<ClientClassifier, 'isTool' | 'consumes' | 'onRoute' | 'brokerNamesOf'>
}

/** The route with the alias and the null addresses; tools get the route as it is. */
export function routeForClients(
  topic: string,
  known: TopicRouteData | undefined,
  routes: Routes,
  { language, connectionId, classifier }: RouteRequester,
): TopicRouteData | undefined {
  if (classifier.isTool(connectionId)) return known
  if (known !== undefined) classifier.onRoute(connectionId, known)
  const consumes = classifier.consumes(connectionId, topic)
  const route =
    known === undefined && (consumes || language === 'GO')
      ? newRetryRoute(topic, routes, classifier.brokerNamesOf(connectionId))
      : known
  if (route === undefined) return undefined
  addFailoverAlias(topic, route, routes, language)
  if (consumes) addNullAddresses(route)
  return route
}

/** Adds the alias to the route of a topic, for producers that know what to do with it. */
export function addFailoverAlias(
  topic: string,
  route: TopicRouteData,
  routes: Routes,
  language: Language,
): void {
  const [queues, ...others] = route.queueDatas
  const [broker] = route.brokerDatas
  // With a second broker group a producer has another name already.
  if (queues === undefined || broker === undefined || others.length > 0) return
  const isOrdered = route.orderTopicConf !== undefined
  if (isOrdered || isInternal(topic, routes) || !isWriteable(queues.perm)) return
  if (queues.writeQueueNums > MAX_QUEUES) return
  const address = routes.sendForwarder(broker.brokerName)
  if (address === undefined) return
  const alias = aliasOf(broker, address)
  if (language === 'JAVA') {
    route.orderTopicConf = queueList(queues, broker, alias.brokerName)
    // RocketMQ's tools fail when a name has no such entry.
    const none = { perm: TopicPerm.WRITE, readQueueNums: 0, writeQueueNums: 0 }
    route.queueDatas.push({ ...queues, ...none, brokerName: alias.brokerName })
  } else if (language === 'GO') {
    pushAll(route.queueDatas, writeQueues(queues, alias.brokerName))
  } else {
    return
  }
  route.brokerDatas.push(alias)
}

/**
 * Only for a Java consumer of the consumer group that owns this retry topic. A rebalancing consumer
 * requests the consumer list from a random broker of its retry topic. If that broker has no
 * address, it first refreshes the route, and so learns of a new leader. One such name per broker
 * group makes that happen half of the time; a consumer that draws one twice keeps its retry queues
 * until the next rebalance.
 */
export function addNullAddresses(route: TopicRouteData): void {
  // The type knows no such address, and no other client gets one.
  const brokerAddrs = { [MASTER_ID]: null } as unknown as Record<string, string>
  const deadEnds = route.brokerDatas.map(({ brokerName, cluster }) => ({
    brokerAddrs,
    brokerName: `${brokerName}${NULL_ADDRESS_SUFFIX}`,
    cluster,
    enableActingMaster: false,
  }))
  pushAll(route.brokerDatas, deadEnds)
}

/**
 * The route of a retry topic that does not exist yet: a new consumer requests it just before its
 * first heartbeat creates the topic. Java 5.5 picks no broker of a topic without queues, and would
 * retry only after 30 s. Heartbeats go to the broker groups that have the consumer's own topics.
 */
export function newRetryRoute(
  topic: string,
  routes: Routes,
  groupsOfConsumer: Iterable<string>,
): TopicRouteData | undefined {
  if (!isRetryTopic(topic)) return undefined
  const groups = routes.brokers.size === 1 ? routes.brokers.keys() : groupsOfConsumer
  const perm = TopicPerm.READ | TopicPerm.WRITE
  const queues = { perm, readQueueNums: 1, topicSysFlag: 0, writeQueueNums: 1 }
  const queueDatas = Array.from(groups, (brokerName) => ({ brokerName, ...queues }))
  const brokerDatas = queueDatas.flatMap(({ brokerName }) => {
    return routeOf(routes, brokerName, { supportActingMaster: false })?.brokerDatas ?? []
  })
  return brokerDatas.length === 0 ? undefined : { brokerDatas, filterServerTable: {}, queueDatas }
}

/**
 * RocketMQ's proxy requests a route by broker name to end a transaction there, which the leader
 * does. This also works with the alias off, for transactions that began with it.
 */
export function failoverAliasRoute(name: string, routes: Routes): TopicRouteData | undefined {
  const broker = name.endsWith(SUFFIX)
    ? routes.brokers.get(name.slice(0, -SUFFIX.length))
    : undefined
  if (broker === undefined) return undefined
  const address = broker.addresses.get(MASTER_ID) ?? routes.sendForwarder(broker.brokerName)
  if (address === undefined) return undefined
  const queues = { perm: TopicPerm.WRITE, readQueueNums: 0, topicSysFlag: 0, writeQueueNums: 1 }
  return {
    brokerDatas: [aliasOf(broker, address)],
    filterServerTable: {},
    queueDatas: [{ brokerName: name, ...queues }],
  }
}

function aliasOf(
  { brokerName, cluster }: Pick<BrokerData, 'brokerName' | 'cluster'>,
  address: string,
): BrokerData {
  return {
    brokerAddrs: { [MASTER_ID]: address },
    brokerName: `${brokerName}${SUFFIX}`,
    cluster,
    enableActingMaster: false,
  }
}

/** Topics that no application sends to, or not by their own routes. */
function isInternal(topic: string, routes: Routes): boolean {
  return (
    isSystemTopic(topic) ||
    topic.startsWith('%') ||
    routes.brokers.has(topic) ||
    routes.clusters.has(topic)
  )
}

/**
 * Java takes a producer's queues from the list for ordered topics, if there is one. Consumers and
 * tools do not read it, so they see the real broker group.
 */
function queueList(queues: QueueData, { brokerAddrs }: BrokerData, alias: string): string {
  // Without a leader the follower has all sends wait.
  const direct = brokerAddrs[MASTER_ID] === undefined ? alias : queues.brokerName
  const { writeQueueNums } = queues
  const count = Math.min(JAVA_DIRECT, Math.floor(MAX_LISTED / writeQueueNums) - 1)
  const names = [...Array.from({ length: count }, () => direct), alias]
  return names.map((name) => `${name}:${writeQueueNums}`).join(';')
}

/** The Go client does not know that list. Nobody reads from these queues. */
function writeQueues(queues: QueueData, alias: string): QueueData[] {
  const more = { ...queues, perm: TopicPerm.WRITE, readQueueNums: 0 }
  const direct = Array.from({ length: GO_DIRECT - 1 }, () => ({ ...more }))
  return [...direct, { ...more, brokerName: alias }]
}
