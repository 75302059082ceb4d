/**
 * Builds responses from the route tables: TopicRouteData, ClusterInfo and the topic lists. Their
 * properties are in alphabetical order, as Apache writes them.
 */
import {
  type BrokerData,
  type ClusterInfo,
  isWriteable,
  type QueueData,
  type QueueMappingInfo,
  type TopicList,
  type TopicRouteData,
} from '@ringledger/protocol'
import { type BrokerEntry, MASTER_ID, type Routes, smallestId } from './routes.ts'

const ACTING_MASTER_EXEMPT_PREFIX = 'rmq_sys_SYNC_BROKER_MEMBER_'

export interface RouteOptions {
  supportActingMaster: boolean
  /** Return only brokers of this zone, ignoring case, and those without a master. */
  zoneName?: string | undefined
  orderTopicConf?: string | undefined
  /** For tools: the addresses as they are registered, without the group address. */
  asRegistered?: boolean
  /** For RingLedger's own programs: add the field `groupAddress`. */
  withGroupAddress?: boolean
  /** The name server's configuration lists the topic as ordered. */
  isOrdered?: boolean
}

/**
 * The route of a topic; undefined when no broker has the topic. It is sorted by name, because Go's
 * client maps keys to the queues in the order of the response.
 */
export function routeOf(
  routes: Routes,
  topic: string,
  options: RouteOptions,
): TopicRouteData | undefined {
  const brokerDatas: BrokerData[] = []
  const queueDatas: QueueData[] = []
  const mayAvoid = options.isOrdered !== true && mayAvoidBrokerGroups(routes, topic)
  for (const [brokerName, queues] of [...(routes.topics.get(topic) ?? [])].sort(byName)) {
    const broker = routes.brokers.get(brokerName)
    if (broker === undefined) continue
    if (options.zoneName !== undefined && isOutsideZone(broker, options.zoneName)) continue
    const acting =
      options.supportActingMaster &&
      !topic.startsWith(ACTING_MASTER_EXEMPT_PREFIX) &&
      broker.enableActingMaster &&
      !isWriteable(queues.perm)
    const isAvoided = mayAvoid && routes.isWithoutLeader(broker)
    const addresses =
      options.asRegistered || isAvoided
        ? routes.servingAddresses(broker)
        : routes.clientAddresses(broker)
    // Only its standby site is left. Java clients fail on a broker without an address.
    if (addresses.size === 0) continue
    const groupAddress = options.withGroupAddress ? routes.groupAddressOf(broker) : undefined
    brokerDatas.push(brokerView({ ...broker, addresses }, acting, groupAddress))
    queueDatas.push({
      brokerName,
      perm: queues.perm,
      readQueueNums: queues.readQueueNums,
      topicSysFlag: queues.topicSysFlag,
      writeQueueNums: queues.writeQueueNums,
    })
  }
  if (brokerDatas.length === 0) return undefined
  const order = options.orderTopicConf
  return {
    brokerDatas,
    filterServerTable: {},
    ...(order === undefined ? {} : { orderTopicConf: order }),
    queueDatas,
    ...mappingsOf(routes, topic),
  }
}

/**
 * Producers skip a broker group without a master, which maps keys to other queues. Without another
 * broker group for the sends that would only delay their return.
 */
function mayAvoidBrokerGroups(routes: Routes, topic: string): boolean {
  const all = [...(routes.topics.get(topic) ?? [])]
  if (all.some(([, queues]) => queues.isOrdered || queues.mapping)) return false
  return all.some(
    ([name, { perm }]) => isWriteable(perm) && routes.brokers.get(name)?.addresses.has(MASTER_ID),
  )
}

/**
 * A client that gets a mapping ignores all other queues. So there is none if a broker group has the
 * topic as an ordinary one.
 */
function mappingsOf(routes: Routes, topic: string): Partial<TopicRouteData> {
  const mappings: [string, QueueMappingInfo][] = []
  for (const [bname, { mapping, readQueueNums }] of routes.topics.get(topic) ?? []) {
    if (mapping === undefined && readQueueNums > 0) return {}
    if (mapping === undefined) continue
    const { totalQueues, ...fields } = mapping
    mappings.push([bname, { bname, ...fields, topic, totalQueues }])
  }
  if (mappings.length === 0) return {}
  return { topicQueueMappingByBroker: Object.fromEntries(mappings.sort(byName)) }
}

function isOutsideZone(broker: Readonly<BrokerEntry>, zoneName: string): boolean {
  if (!broker.addresses.has(MASTER_ID)) return false
  return broker.zoneName?.toLowerCase() !== zoneName.toLowerCase()
}

function brokerView(
  broker: Readonly<BrokerEntry>,
  actingMaster: boolean,
  groupAddress?: string,
): BrokerData {
  const addresses = new Map(broker.addresses)
  if (actingMaster && !addresses.has(MASTER_ID)) {
    const acting = smallestId(broker)
    addresses.set(MASTER_ID, addresses.get(acting) ?? '')
    addresses.delete(acting)
  }
  return {
    brokerAddrs: addressTable(addresses),
    brokerName: broker.brokerName,
    cluster: broker.cluster,
    enableActingMaster: broker.enableActingMaster,
    ...(groupAddress === undefined ? {} : { groupAddress }),
    ...(broker.zoneName === undefined ? {} : { zoneName: broker.zoneName }),
  }
}

function addressTable(addresses: ReadonlyMap<number, string>): Record<string, string> {
  return Object.fromEntries([...addresses].sort(([left], [right]) => left - right))
}

/**
 * The response to GET_BROKER_CLUSTER_INFO (106). Apache's tools look up its masters in routes,
 * so `asRouted` puts the group address in place of the leader's own.
 */
export function clusterInfo(
  routes: Routes,
  { asRouted = false, withOrigins = true }: { asRouted?: boolean; withOrigins?: boolean } = {},
): ClusterInfo {
  const brokers: [string, BrokerData][] = []
  for (const [name, broker] of routes.brokers) {
    const groupAddress = routes.groupAddressOf(broker)
    if (asRouted && groupAddress !== undefined && broker.addresses.has(MASTER_ID)) {
      const addresses = new Map(broker.addresses).set(MASTER_ID, groupAddress)
      brokers.push([name, brokerView({ ...broker, addresses }, false)])
    } else if (asRouted) brokers.push([name, brokerView(broker, false)])
    else {
      const replicas = withOrigins && routes.directory.originsOf(name)
      brokers.push([
        name,
        { ...brokerView(broker, false, groupAddress), ...(replicas && { replicas }) },
      ])
    }
  }
  const clusters: [string, string[]][] = []
  for (const [name, brokerNames] of routes.clusters) clusters.push([name, [...brokerNames].sort()])
  return {
    brokerAddrTable: Object.fromEntries(brokers.sort(byName)),
    clusterAddrTable: Object.fromEntries(clusters.sort(byName)),
  }
}

function byName(left: readonly [string, unknown], right: readonly [string, unknown]): number {
  return left[0] < right[0] ? -1 : 1
}

/** The response to GET_BROKER_MEMBER_GROUP (901). An unknown broker name has no replicas. */
export function brokerMemberGroup(routes: Routes, cluster: string, brokerName: string): object {
  const addresses = routes.brokers.get(brokerName)?.addresses ?? new Map<number, string>()
  return { brokerMemberGroup: { brokerAddrs: addressTable(addresses), brokerName, cluster } }
}

/** The response to GET_ALL_TOPIC_LIST_FROM_NAMESERVER (206). */
export function allTopics(routes: Routes): TopicList {
  return { topicList: [...routes.topics.keys()] }
}

/** The response to GET_TOPICS_BY_CLUSTER (224): topics with queues on a broker of the cluster. */
export function topicsOfCluster(routes: Routes, cluster: string): TopicList {
  const brokerNames = [...(routes.clusters.get(cluster) ?? [])]
  const topicList: string[] = []
  for (const [topic, queues] of routes.topics) {
    if (brokerNames.some((name) => queues.has(name))) topicList.push(topic)
  }
  return { topicList }
}

/**
 * The response to GET_SYSTEM_TOPIC_LIST_FROM_NS (304): the names of clusters and brokers, which are
 * topics too, and the address of one broker.
 */
export function systemTopics(routes: Routes): TopicList {
  const topicList = new Set<string>()
  let brokerAddr: string | undefined
  for (const [cluster, brokerNames] of routes.clusters) {
    topicList.add(cluster)
    for (const name of brokerNames) {
      topicList.add(name)
      const broker = routes.brokers.get(name)
      if (broker !== undefined) brokerAddr ??= broker.addresses.get(smallestId(broker))
    }
  }
  return { ...(brokerAddr === undefined ? {} : { brokerAddr }), topicList: [...topicList] }
}

/**
 * The response to the unit topic requests (311 to 313): topics whose system flag on their first
 * broker passes the test.
 */
export function topicsByFlag(routes: Routes, passes: (topicSysFlag: number) => boolean): TopicList {
  const topicList: string[] = []
  for (const [topic, queuesByBroker] of routes.topics) {
    const [first] = queuesByBroker.values()
    if (first !== undefined && passes(first.topicSysFlag)) topicList.push(topic)
  }
  return { topicList }
}

export function jsonBody(value: object): Buffer {
  return Buffer.from(JSON.stringify(value))
}
