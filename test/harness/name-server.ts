/** Requests to name servers and brokers, as clients send them. */

import { RemotingClient, type RequestInit } from '@ringledger/network'
import {
  BrokerStatus,
  type ClusterInfo,
  type Credentials,
  parseJsonBody,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  signed,
  type TopicRouteData,
} from '@ringledger/protocol'
import { eventually } from './eventually.ts'

const CONNECT_TIMEOUT_MS = 2_000
/** A busy machine takes long to respond. */
const TIMEOUT_MS = 20_000

/**
 * Sends one request on a connection of its own.
 * @throws Error with code and remark when it is rejected
 */
export async function ask(address: string, request: RequestInit): Promise<RemotingCommand> {
  const client = new RemotingClient({ connectTimeoutMs: CONNECT_TIMEOUT_MS })
  await client.connect(address)
  try {
    const response = await client.request(request, TIMEOUT_MS)
    if (response.code === ResponseCode.SUCCESS) return response
    throw new Error(`${address}: code ${response.code} ${response.remark ?? ''}`)
  } finally {
    client.close()
  }
}

/** What `mqadmin brokerStatus` shows. */
export async function runtimeInfo(
  address: string,
  credentials?: Credentials,
): Promise<Record<string, string>> {
  const { body } = await ask(
    address,
    signed({ code: RequestCode.GET_BROKER_RUNTIME_INFO }, credentials),
  )
  return (parseJsonBody(body) as { table: Record<string, string> }).table
}

export async function statusAt(address: string): Promise<BrokerStatus> {
  return new BrokerStatus(await runtimeInfo(address), address)
}

export function topicRequest(topic: string, queues: number, attributes: string): RequestInit {
  const ext = {
    topic,
    defaultTopic: 'TBW102',
    readQueueNums: String(queues),
    writeQueueNums: String(queues),
    perm: '6',
    topicFilterType: 'SINGLE_TAG',
    topicSysFlag: '0',
    order: 'false',
    ...(attributes === '' ? {} : { attributes }),
  }
  return { code: RequestCode.UPDATE_AND_CREATE_TOPIC, ext }
}

/**
 * Creates a topic at the broker, with attributes (`+name=value,…`, from 5.x on), and resolves when
 * the name server knows its route.
 */
export async function createTopic(
  address: string,
  nameServer: string,
  topic: string,
  queues: number,
  attributes = '',
  credentials?: Credentials,
): Promise<void> {
  // Safe to repeat: creating it twice gives the same topic.
  const request = signed(topicRequest(topic, queues, attributes), credentials)
  await eventually(() => ask(address, request), { what: `topic ${topic}` })
  await eventually(async () => await leaderOf(nameServer, topic), { what: `a route of ${topic}` })
}

/** Addresses of the group's brokers by broker id; 0 is the leader. */
export async function brokerIds(
  nameServer: string,
  brokerName: string,
): Promise<Map<number, string>> {
  const response = await ask(nameServer, {
    code: RequestCode.GET_BROKER_CLUSTER_INFO,
    language: 'OTHER',
  })
  const info = parseJsonBody(response.body) as Partial<ClusterInfo>
  const addresses = info.brokerAddrTable?.[brokerName]?.brokerAddrs ?? {}
  return new Map(Object.entries(addresses).map(([id, address]) => [Number(id), String(address)]))
}

/** Addresses by broker id, as clients find them in the route of a topic. */
export async function routeOf(
  nameServer: string,
  topic: string,
  brokerName: string,
): Promise<Record<string, string>> {
  const response = await ask(nameServer, {
    code: RequestCode.GET_ROUTEINFO_BY_TOPIC,
    ext: { topic },
  })
  const { brokerDatas } = parseJsonBody(response.body) as TopicRouteData
  return brokerDatas.find((broker) => broker.brokerName === brokerName)?.brokerAddrs ?? {}
}

/** The leader according to the route of a topic; undefined while there is none. */
export async function leaderOf(nameServer: string, topic: string): Promise<string | undefined> {
  const response = await ask(nameServer, {
    code: RequestCode.GET_ROUTEINFO_BY_TOPIC,
    ext: { topic, asRegistered: true },
  })
  const route = parseJsonBody(response.body) as {
    brokerDatas?: { brokerAddrs: Record<string, string> }[]
  }
  return route.brokerDatas?.[0]?.brokerAddrs['0']
}
