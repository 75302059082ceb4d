/**
 * The name server port of a local relay. It passes queries on to the real name servers, and puts
 * the relay's own ports into the routes. Invariant: nothing that changes a name server passes, so
 * neither a broker nor the relay's certificate can do that through here.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { eventLogOf, formatHostPort, LogRateLimiter, systemClock } from '@ringledger/base'
import {
  DRAIN_LIMIT_MS,
  DRAIN_SETTLE_MS,
  type RequestInit,
  ROUTE_HOLD_MS,
} from '@ringledger/network'
import {
  type BrokerData,
  type ClusterInfo,
  codesWhere,
  jsonBody,
  parseJsonBody,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  requestName,
  routeBody,
  type TopicRouteData,
} from '@ringledger/protocol'
import { RequestRelay } from '../connections/request-relay.ts'
import type { Endpoint } from '../endpoint.ts'
import type { SharedByGroups } from '../groups/relayed-group.ts'
import type { LocalGroups } from './local-groups.ts'
import { type Addresses, localAddresses } from './local-routes.ts'

const QUERIES = codesWhere(
  ({ kind, server, name }) =>
    kind === 'query' && server === 'name server' && name !== 'GET_NAMESRV_CONFIG',
)

export class LocalNameServer {
  readonly relay: RequestRelay
  readonly #endpoint: Endpoint
  readonly #shared: SharedByGroups
  readonly #groups: LocalGroups
  readonly #lines: LogRateLimiter
  #pendingCount = 0

  constructor(endpoint: Endpoint, shared: SharedByGroups, groups: LocalGroups) {
    const { nameServers, log } = shared
    this.#endpoint = endpoint
    this.#shared = shared
    this.#groups = groups
    this.#lines = new LogRateLimiter(eventLogOf(log), { clock: systemClock, usesTimer: true })
    this.relay = new RequestRelay({
      ...{ ...shared, ...endpoint, vipPort: 0 },
      service: {
        ...{ name: 'the name server port', nameServers: nameServers.addresses, log },
        readiness: { problem: () => nameServers.problem, reached: nameServers.reached },
      },
      intercept: (request) => {
        this.#pendingCount++
        return this.#responseTo(request).finally(() => this.#pendingCount--)
      },
    })
  }

  async listen(): Promise<void> {
    await this.relay.listen()
    this.#shared.log('info', `the applications' name server is ${formatHostPort(this.#endpoint)}`)
  }

  /** Closes the port, and its connections at a moment without requests. */
  async close(): Promise<void> {
    const endMs = performance.now() + DRAIN_LIMIT_MS
    const closing = this.relay.drain(() => {})
    do await delay(DRAIN_SETTLE_MS)
    while (this.#pendingCount > 0 && performance.now() < endMs)
    this.relay.close()
    this.#lines.close()
    await closing
  }

  async #responseTo({ code, ext, language, version }: RemotingCommand): Promise<RequestInit> {
    const { nameServers } = this.#shared
    if (!QUERIES.has(code)) {
      const remark = `this is a local relay, which does not serve ${requestName(code)}: brokers and tools need the name servers ${nameServers.addresses.join(';')}`
      return { code: ResponseCode.REQUEST_CODE_NOT_SUPPORTED, remark }
    }
    try {
      const response = await nameServers.query({ code, ext, language, version })
      const reply = { code: response.code, remark: response.remark, ext: response.ext }
      // As a name server does with a group address: Apache's tools compare the two masters.
      const isRouted =
        (code === RequestCode.GET_ROUTEINFO_BY_TOPIC && ext.asRegistered !== 'true') ||
        (code === RequestCode.GET_BROKER_CLUSTER_INFO && language === 'JAVA')
      if (!isRouted || reply.code !== ResponseCode.SUCCESS) return { ...reply, body: response.body }
      const table = await this.#rerouted(response.body)
      const isRoute = code === RequestCode.GET_ROUTEINFO_BY_TOPIC
      return { ...reply, body: isRoute ? routeBody(table, { version, ext }) : jsonBody(table) }
    } catch (error) {
      // After this code, unlike TOPIC_NOT_EXIST, every client keeps the route that it has.
      const remark = `local relay: ${(error as Error).message}`
      this.#lines.logOncePerMinute(remark, `a query failed: ${remark}`, 'relay.no_route')
      return { code: ResponseCode.SYSTEM_ERROR, remark }
    }
  }

  async #rerouted(body: Buffer): Promise<object> {
    const table = parseJsonBody(body) as Partial<TopicRouteData & ClusterInfo>
    const brokers = table.brokerDatas ?? Object.values(table.brokerAddrTable ?? {})
    const hasAlternative = brokers.some(({ brokerAddrs }) => brokerAddrs[0] !== undefined)
    await Promise.all(
      brokers.map(async (broker) => {
        broker.brokerAddrs = await this.#addressesOf(broker, hasAlternative)
      }),
    )
    return table
  }

  async #addressesOf(broker: BrokerData, hasAlternative: boolean): Promise<Addresses> {
    const { brokerName, brokerAddrs } = broker
    const encryptsEveryHop = this.#shared.tls?.encryptsEveryHop === true
    const group = await this.#groups.groupOf(brokerName).catch((error: Error) => {
      const problem = `cannot open a port for ${brokerName}: ${error.message}`
      if (encryptsEveryHop) throw new Error(problem)
      const line = `${problem}; its clients connect directly`
      this.#lines.logOncePerMinute(line, line, 'relay.no_route', { brokerName })
    })
    if (group === undefined) return brokerAddrs
    if (brokerAddrs[0] !== undefined) await group.awaitLeader(ROUTE_HOLD_MS)
    if (group.isDown && group.hasForeignReplica) throw new Error(group.problem)
    return localAddresses(brokerAddrs, group, { encryptsEveryHop, hasAlternative })
  }
}
