/** Queries the name server for the quick-start cluster's brokers, and creates the sample topic. */
import { LedgerError } from '@ringledger/base'
import type { RequestInit } from '@ringledger/network'
import { ConnectionPool } from '@ringledger/network'
import {
  type ClusterInfo,
  parseJsonBody,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import { clientTls } from './certificates.ts'
import { type ClusterLayout, dataBrokers, HOST, nameServerAddress } from './layout.ts'

export const SAMPLE_TOPIC = 'TopicTest'
const SAMPLE_QUEUES = 8
const REQUEST_TIMEOUT_MS = 2_000
const ROUTE_LIMIT_MS = 10_000
const RETRY_MS = 50

/** The broker id of every registered address. The leader of each broker group has id 0. */
export type Registrations = ReadonlyMap<string, number>

/**
 * Queries the name server once.
 * @throws LedgerError if it does not respond.
 */
export async function registrations(layout: ClusterLayout): Promise<Registrations> {
  const response = await sendRequest(layout, nameServerAddress(layout), {
    code: RequestCode.GET_BROKER_CLUSTER_INFO,
    // Java programs get the group address in place of the leader's own.
    language: 'OTHER',
    flag: 0,
  })
  const info = parseJsonBody(response.body) as Partial<ClusterInfo>
  const groups = (layout.brokers[0]?.nodes ?? []).map(({ groupName }) => {
    return info.brokerAddrTable?.[groupName]?.brokerAddrs ?? {}
  })
  const members = groups.flatMap((addresses) => Object.entries(addresses))
  return new Map(members.map(([id, address]) => [address, Number(id)]))
}

/** True when all brokers are registered and each broker group has a leader. */
export function isComplete(layout: ClusterLayout, known: Registrations): boolean {
  const nodes = dataBrokers(layout).flatMap((broker) => broker.nodes)
  const leaders = [...known.values()].filter((id) => id === 0)
  return nodes.every(({ port }) => known.has(`${HOST}:${port}`)) && leaders.length === layout.groups
}

/**
 * Polls until `accept` returns true or `limitMs` has passed. A failed request counts as an empty
 * result. Returns the last result and whether it was accepted.
 */
export async function waitForRegistrations(
  layout: ClusterLayout,
  accept: (known: Registrations) => boolean,
  limitMs: number,
  stopEarly: () => boolean,
): Promise<{ known: Registrations; accepted: boolean }> {
  const query = () => registrations(layout).catch(() => new Map<string, number>())
  const known = await poll(query, (now) => accept(now) || stopEarly(), limitMs)
  return { known, accepted: accept(known) }
}

/** Creates the sample topic on the leader, if it does not exist, and waits for its route. */
export async function createSampleTopic(layout: ClusterLayout, leader: string): Promise<void> {
  // The request would overwrite the queue numbers and permissions of an existing topic.
  if (await hasSampleRoute(layout)) return
  await sendRequest(layout, leader, {
    code: RequestCode.UPDATE_AND_CREATE_TOPIC,
    flag: 0,
    ext: {
      topic: SAMPLE_TOPIC,
      defaultTopic: 'TBW102',
      readQueueNums: String(SAMPLE_QUEUES),
      writeQueueNums: String(SAMPLE_QUEUES),
      perm: '6',
      topicFilterType: 'SINGLE_TAG',
      topicSysFlag: '0',
      order: 'false',
    },
  })
  await poll(() => hasSampleRoute(layout).catch(() => false), Boolean, ROUTE_LIMIT_MS)
}

async function hasSampleRoute(layout: ClusterLayout): Promise<boolean> {
  const query = { code: RequestCode.GET_ROUTEINFO_BY_TOPIC, ext: { topic: SAMPLE_TOPIC } }
  const expected = [ResponseCode.SUCCESS, ResponseCode.TOPIC_NOT_EXIST]
  const { code } = await sendRequest(layout, nameServerAddress(layout), query, expected)
  return code === ResponseCode.SUCCESS
}

/** Returns the first final result, or the last one when `limitMs` has passed. */
async function poll<Result>(
  query: () => Promise<Result>,
  isFinal: (result: Result) => boolean,
  limitMs: number,
): Promise<Result> {
  const endMs = performance.now() + limitMs
  for (;;) {
    const result = await query()
    if (isFinal(result) || performance.now() >= endMs) return result
    await new Promise((next) => setTimeout(next, RETRY_MS))
  }
}

async function sendRequest(
  layout: ClusterLayout,
  address: string,
  request: RequestInit,
  expectedCodes: readonly number[] = [ResponseCode.SUCCESS],
): Promise<RemotingCommand> {
  const pool = new ConnectionPool({ connectTimeoutMs: REQUEST_TIMEOUT_MS, tls: clientTls(layout) })
  const response = await pool.once(address, (client) => client.request(request, REQUEST_TIMEOUT_MS))
  if (expectedCodes.includes(response.code)) return response
  throw new LedgerError('BAD_REQUEST', `${address}: ${response.remark ?? `code ${response.code}`}`)
}
