/**
 * The requests that most commands start with: the brokers of a cluster and the route of a topic.
 * Responses are validated before use.
 */

import type { ReplicaOrigin } from '@ringledger/protocol'
import {
  asJsonObject,
  isWriteable,
  parseJsonBody,
  type QueueData,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  retryTopicOf,
  SystemTopic,
} from '@ringledger/protocol'
import type { Admin, AdminRequest } from '../client/admin.ts'
import { brokerOrCluster } from '../client/command.ts'
import { AdminError, NotFoundError } from '../client/errors.ts'
import { promptlyKnownBrokers } from './known-brokers.ts'

export interface Broker {
  readonly cluster: string
  readonly name: string
  /** Address by id, sorted by id. Id 0 is the leader. */
  readonly addresses: ReadonlyMap<number, string>
  /** The address at which clients reach the leader, if that is not its own. */
  readonly groupAddress?: string
  /** By address. Only with sites, fenced replicas or a split brain. */
  readonly replicas?: ReadonlyMap<string, ReplicaOrigin>
}

export interface Route {
  readonly brokers: readonly Broker[]
  readonly queues: readonly QueueData[]
  /** The unmodified response, for `--json`. */
  readonly json: unknown
}

/**
 * Every registered broker group, sorted by cluster and name; with `cluster`, only those in it.
 * @throws AdminError when there is none, so that an outage does not look like an empty cluster
 */
export async function clusterBrokers(admin: Admin, cluster?: string): Promise<Broker[]> {
  const brokers = await listedBrokers(admin, cluster)
  if (brokers.length > 0) return brokers
  throw new AdminError(
    'no broker is registered at the name server',
    'the cluster is down, or has not started yet; diagnose it with: mqadmin doctor',
  )
}

/** Like `clusterBrokers`, but the result may be empty. */
export async function listedBrokers(admin: Admin, cluster?: string): Promise<Broker[]> {
  const response = await admin.invokeNameServer({ code: RequestCode.GET_BROKER_CLUSTER_INFO })
  const all = readBrokers(response.body)
  const found = all.filter((broker) => cluster === undefined || broker.cluster === cluster)
  if (found.length === 0 && cluster !== undefined) throw noCluster(cluster, all)
  return found.sort((left, right) => {
    return compare(left.cluster, right.cluster) || compare(left.name, right.name)
  })
}

/** Parses the broker groups in a response to GET_BROKER_CLUSTER_INFO. */
export function readBrokers(body: Buffer): Broker[] {
  const info = asJsonObject(parseJsonBody(body), 'the cluster table')
  return Object.values(asJsonObject(info.brokerAddrTable ?? {}, 'brokerAddrTable')).map(readBroker)
}

function noCluster(cluster: string, all: readonly Broker[]): AdminError {
  const names = [...new Set(all.map((broker) => broker.cluster))].sort()
  const hint =
    names.length === 0
      ? 'no broker has registered at this name server; start one with: mqbroker -n host:port'
      : `known clusters: ${names.join(', ')}`
  return new AdminError(`the name server has no cluster ${cluster}`, hint)
}

export function compare(left: string, right: string): number {
  return left < right ? -1 : left > right ? 1 : 0
}

function readBroker(value: unknown): Broker {
  const broker = asJsonObject(value, 'a broker')
  const table = asJsonObject(broker.brokerAddrs ?? {}, 'brokerAddrs')
  const addresses = Object.entries(table).map(([id, address]) => {
    return [Number(id), String(address)] as const
  })
  return {
    cluster: String(broker.cluster),
    name: String(broker.brokerName),
    addresses: new Map(addresses.sort(([left], [right]) => left - right)),
    ...(typeof broker.groupAddress === 'string' && { groupAddress: broker.groupAddress }),
    ...(broker.replicas !== undefined && { replicas: readOrigins(broker.replicas) }),
  }
}

function readOrigins(value: unknown): Map<string, ReplicaOrigin> {
  return new Map(
    Object.entries(asJsonObject(value, 'replicas')).map(([address, origin]) => {
      const fields = asJsonObject(origin, 'a replica')
      return [address, { ...fields, groupId: String(fields.groupId ?? '') }]
    }),
  )
}

/**
 * The route of a topic; undefined when no broker has the topic. With `asRegistered` it has the
 * leader's own address and every replica, whereas clients get the group address and no partitioned
 * replica.
 */
export async function findRoute(
  admin: Admin,
  topic: string,
  asRegistered = true,
): Promise<Route | undefined> {
  return readRoute(await admin.invokeNameServer(routeRequest(topic, asRegistered)))
}

/** The routes at all name servers that respond, which differ after an incomplete change. */
export async function routesAtEach(admin: Admin, topic: string): Promise<Route[]> {
  const each = await admin.invokeEachNameServer(routeRequest(topic, true))
  return each.flatMap(({ response }) => (response && readRoute(response)) ?? [])
}

function routeRequest(topic: string, asRegistered: boolean): AdminRequest {
  return {
    code: RequestCode.GET_ROUTEINFO_BY_TOPIC,
    ext: { topic, acceptStandardJsonOnly: true, asRegistered },
    accept: [ResponseCode.TOPIC_NOT_EXIST],
  }
}

function readRoute(response: RemotingCommand): Route | undefined {
  if (response.code === ResponseCode.TOPIC_NOT_EXIST) return undefined
  const json = asJsonObject(parseJsonBody(response.body), 'the route')
  const brokers = Array.isArray(json.brokerDatas) ? json.brokerDatas.map(readBroker) : []
  const queues = Array.isArray(json.queueDatas) ? json.queueDatas.map(readQueue) : []
  brokers.sort((left, right) => compare(left.name, right.name))
  queues.sort((left, right) => compare(left.brokerName, right.brokerName))
  return { brokers, queues, json }
}

function readQueue(value: unknown): QueueData {
  const queue = asJsonObject(value, 'queueDatas')
  return {
    brokerName: String(queue.brokerName),
    perm: Number(queue.perm),
    readQueueNums: Number(queue.readQueueNums),
    topicSysFlag: Number(queue.topicSysFlag ?? 0),
    writeQueueNums: Number(queue.writeQueueNums),
  }
}

/** The route of a topic. @throws AdminError when there is none. */
export async function routeOf(admin: Admin, topic: string, asRegistered = true): Promise<Route> {
  const route = await findRoute(admin, topic, asRegistered)
  if (route !== undefined) return route
  const missing = await missingBrokers(admin, await clusterBrokers(admin))
  if (missing.length > 0) {
    const hint = `it may be on ${missing.join(' or ')}, which is down; diagnose it with: mqadmin doctor`
    throw new AdminError(`no running broker has the topic ${topic}`, hint)
  }
  const hint = 'list the topics with: mqadmin topicList   create one with: mqadmin updateTopic'
  throw new NotFoundError(`no broker has the topic ${topic}`, hint)
}

/** The broker groups that name servers have a record of, but that are not registered. */
export async function missingBrokers(admin: Admin, listed: readonly Broker[]): Promise<string[]> {
  const known = [...(await promptlyKnownBrokers(admin)).keys()]
  return known.filter((broker) => !listed.some(({ name }) => name === broker)).sort(compare)
}

/**
 * The brokers that serve a consumer group: all brokers, until its first consumer creates its retry
 * topic.
 */
export async function brokersOfGroup(admin: Admin, group: string): Promise<readonly Broker[]> {
  const route = await findRoute(admin, retryTopicOf(group))
  return route?.brokers ?? (await clusterBrokers(admin))
}

/** The only matching broker group. @throws AdminError when there is none, or more than one */
export async function onlyBrokerGroup(
  admin: Admin,
  { brokerName, clusterName }: { readonly brokerName?: string; readonly clusterName?: string },
): Promise<Broker> {
  const all = await clusterBrokers(admin, clusterName)
  const fitting = all.filter(({ name }) => brokerName === undefined || name === brokerName)
  const names = all.map(({ name }) => name).join(', ')
  const [group, another] = fitting
  if (group === undefined) {
    throw new AdminError(
      `the name server has no broker group ${brokerName ?? ''}`,
      `broker groups: ${names}`,
    )
  }
  if (another !== undefined) {
    throw new AdminError(
      'there are several broker groups',
      `select one with: --brokerName (${names})`,
    )
  }
  return group
}

/** The address of a broker group's leader. @throws AdminError while there is none. */
export function leaderOf(broker: Broker): string {
  const address = broker.addresses.get(0)
  if (address !== undefined) return address
  throw new AdminError(
    `the broker group ${broker.name} has no leader`,
    'it elects one within seconds if a majority of its replicas are running; check with: mqadmin clusterList',
  )
}

/** The leaders that `-b` or `-c` selects. @throws UsageError, AdminError */
export async function leadersOf(
  admin: Admin,
  options: { readonly brokerAddr?: string; readonly clusterName?: string },
): Promise<string[]> {
  brokerOrCluster(options)
  if (options.brokerAddr !== undefined) return [options.brokerAddr]
  return (await clusterBrokers(admin, options.clusterName)).map(leaderOf)
}

/**
 * The address of the leader, or else of another replica that can serve queries; undefined if there
 * is none.
 */
export function respondingAddress(broker: Broker): string | undefined {
  const [first] = broker.addresses.values()
  return first
}

/** One such address of each broker that has any. */
export function respondingAddresses(brokers: readonly Broker[]): string[] {
  return brokers.map(respondingAddress).filter((address) => address !== undefined)
}

/**
 * The brokers to which the topic can be written, with their number of queues. For a new topic these
 * are the brokers that create topics. @throws AdminError
 */
export async function writableQueues(
  admin: Admin,
  topic: string,
): Promise<{ broker: Broker; queueCount: number }[]> {
  const route = await findRoute(admin, topic)
  const base = route ?? (await findRoute(admin, SystemTopic.AUTO_CREATE_TOPIC_KEY))
  const most = route === undefined ? AUTO_CREATED_QUEUES : Number.POSITIVE_INFINITY
  const targets: { broker: Broker; queueCount: number }[] = []
  for (const queue of base?.queues ?? []) {
    const broker = base?.brokers.find(({ name }) => name === queue.brokerName)
    if (broker === undefined || !isWriteable(queue.perm) || !broker.addresses.has(0)) continue
    targets.push({ broker, queueCount: Math.min(queue.writeQueueNums, most) })
  }
  if (targets.length > 0) return targets
  const hint = 'check it with: mqadmin topicRoute   create it with: mqadmin updateTopic'
  throw new AdminError(`no broker accepts messages for the topic ${topic} now`, hint)
}

/** How many queues clients request when their first message creates a topic. */
const AUTO_CREATED_QUEUES = 4

/** Every topic registered at a name server, sorted. */
export async function allTopics(admin: Admin): Promise<string[]> {
  const response = await admin.invokeNameServer({
    code: RequestCode.GET_ALL_TOPIC_LIST_FROM_NAMESERVER,
  })
  const { topicList: topics } = asJsonObject(parseJsonBody(response.body), 'the topic list')
  return Array.isArray(topics) ? topics.map(String).sort(compare) : []
}
