/**
 * Queries topic routes, and the consumer groups on other brokers, for the broker thread. Runs on
 * the main thread. Invariant: every query gets a response, which omits the results of unreachable
 * servers.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { RemotingClient, RequestInit, TlsClientSettings } from '@ringledger/network'
import { ConnectionPool } from '@ringledger/network'
import {
  type AbsentBrokers,
  asJsonObject,
  type Credentials,
  type JsonObject,
  listMember,
  memberOf,
  numberMember,
  objectsMember,
  parseAbsentBrokers,
  parseJsonBody,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  signed,
  textMember,
} from '@ringledger/protocol'
import type {
  BrokerRoute,
  ClusterQuestions,
  ClusterResponses,
  TopicRoute,
} from '../shared/cluster-questions.ts'

export interface ClusterViewOptions {
  readonly nameServers: readonly string[]
  readonly brokerName: string
  /** Servers with authentication accept only signed requests. */
  readonly credentials?: Credentials | undefined
  /** Absent: plaintext. */
  readonly tls?: TlsClientSettings | undefined
}

interface FoundRoute {
  readonly queues: TopicRoute
  /** The address of each other broker group's leader, or of another replica. */
  readonly others: readonly string[]
  readonly absent?: AbsentBrokers
}

const TIMEOUT_MS = 3_000
/** Clients wait for the route during both. */
const FIRST_ROUTE_WAIT_MS = 250
const TYPES_WAIT_MS = 400
const MAX_TOPICS = 100_000
const MAX_BROKERS = 10_000
const MAX_GROUPS = 100_000
const NOWHERE: FoundRoute = { queues: new Map(), others: [] }

export class ClusterView {
  readonly #options: ClusterViewOptions
  readonly #pool: ConnectionPool
  /** The name server that responded last is asked first. */
  #lastAddress: string | undefined
  /** The last reported message type of other broker groups' topics. */
  readonly #types = new Map<string, string>()
  /** By topic: the broker groups of its last route, with the absent ones. */
  readonly #groupCounts = new Map<string, number>()

  constructor(options: ClusterViewOptions) {
    this.#options = options
    this.#pool = new ConnectionPool({ connectTimeoutMs: TIMEOUT_MS, tls: options.tls })
  }

  async ask({ routes, consumers }: ClusterQuestions): Promise<ClusterResponses> {
    const found = await this.#routesOf([...new Set([...routes, ...consumers])])
    await this.#askTypes(routes, found)
    const lacking = [...found].flatMap(([topic, { absent }]) => {
      return absent?.size ? [[topic, absent] as const] : []
    })
    return {
      ...(lacking.length > 0 && { absent: new Map(lacking) }),
      routes: new Map(
        routes.flatMap((topic) => {
          const route = found.get(topic)
          return route === undefined
            ? []
            : [[topic, withType(route, this.#types.get(topic))] as const]
        }),
      ),
      consumers: consumers.length === 0 ? new Map() : await this.#consumersOf(consumers, found),
    }
  }

  close(): Promise<void> {
    return this.#pool.close()
  }

  /**
   * A name server with a new disk does not know which broker groups have yet to register, and its
   * shorter route would move keys. So all are asked for a topic's first route, and before a route
   * shrinks.
   */
  async #routesOf(topics: readonly string[]): Promise<Map<string, FoundRoute>> {
    const found = new Map<string, FoundRoute>()
    const others = this.#addresses()
    for (let address = others.shift(); address !== undefined; address = others.shift()) {
      if (!(await this.#addRoutes(address, topics, found))) continue
      this.#lastAddress = address
      break
    }
    const counts = this.#groupCounts
    const fresh = [...found.keys()].filter((topic) => !counts.has(topic))
    const shrunk = [...found].flatMap(([topic, route]) => {
      return groupCountOf(route) < (counts.get(topic) ?? 0) ? [topic] : []
    })
    if (fresh.length + shrunk.length > 0 && others.length > 0) {
      const asked = others.map((one) => this.#addRoutes(one, [...fresh, ...shrunk], found))
      await (shrunk.length > 0 ? Promise.all(asked) : settledWithin(FIRST_ROUTE_WAIT_MS, asked))
    }
    if (counts.size >= MAX_TOPICS) counts.clear()
    for (const [topic, route] of found) counts.set(topic, groupCountOf(route))
    return new Map(found)
  }

  /** Keeps the route with the most broker groups. False if the name server is unreachable. */
  async #addRoutes(
    address: string,
    topics: readonly string[],
    found: Map<string, FoundRoute>,
  ): Promise<boolean> {
    try {
      const client = await this.#pool.connect(address)
      const asked = topics.map(async (topic) => {
        const route = await this.#routeOf(topic, client)
        const best = found.get(topic)
        if (route === undefined) return
        if (best === undefined || groupCountOf(route) > groupCountOf(best)) found.set(topic, route)
      })
      await Promise.all(asked)
      return true
    } catch {
      // The registrar already logs unreachable name servers.
      this.#pool.forget(address)
      return false
    }
  }

  #addresses(): string[] {
    const last = this.#lastAddress
    const others = this.#options.nameServers.filter((address) => address !== last)
    return last === undefined ? others : [last, ...others]
  }

  #request(client: RemotingClient, command: RequestInit): Promise<RemotingCommand> {
    return client.request(signed(command, this.#options.credentials), TIMEOUT_MS)
  }

  /** Undefined: the name server returned an error. */
  async #routeOf(topic: string, client: RemotingClient): Promise<FoundRoute | undefined> {
    const { brokerName } = this.#options
    // A removed replica finds its leader by this topic. The group address may lead back to itself.
    const own = topic === brokerName && { asRegistered: true }
    const ext = { topic, acceptStandardJsonOnly: true, absentBeside: brokerName, ...own }
    // Only the language OTHER gets the field `groupAddress`.
    const code = RequestCode.GET_ROUTEINFO_BY_TOPIC
    const response = await this.#request(client, { code, ext, language: 'OTHER' })
    const absent = parseAbsentBrokers(response.ext.absentBrokers)
    if (response.code === ResponseCode.TOPIC_NOT_EXIST) return { ...NOWHERE, absent }
    if (response.code !== ResponseCode.SUCCESS) return undefined
    const route = asJsonObject(parseJsonBody(response.body), 'the route')
    return { ...readRoute(route, brokerName), absent }
  }

  /** Name servers do not store a topic's message type, so it is queried from a broker. */
  async #askTypes(
    topics: readonly string[],
    routes: ReadonlyMap<string, FoundRoute>,
  ): Promise<void> {
    if (this.#types.size >= MAX_TOPICS) this.#types.clear()
    const byBroker = Map.groupBy(topics, (topic) => {
      const route = routes.get(topic)
      return route?.queues.has(this.#options.brokerName) ? undefined : route?.others[0]
    })
    const asked = [...byBroker].flatMap(([address, there]) =>
      address === undefined ? [] : this.#pool.once(address, (one) => this.#typesAt(one, there)),
    )
    if (asked.length > 0) await settledWithin(TYPES_WAIT_MS, asked)
  }

  async #typesAt(client: RemotingClient, topics: readonly string[]): Promise<void> {
    const asked = topics.map(async (topic) => {
      const code = RequestCode.GET_TOPIC_CONFIG
      const response = await this.#request(client, { code, ext: { topic } })
      if (response.code !== ResponseCode.SUCCESS) return
      const config = asJsonObject(parseJsonBody(response.body), 'the topic')
      const attributes = asJsonObject(memberOf(config, 'attributes') ?? {}, 'attributes')
      this.#types.set(topic, String(attributes['message.type'] ?? ''))
    })
    await Promise.allSettled(asked)
  }

  /** Returns only the topics for which every other broker responded. */
  async #consumersOf(
    topics: readonly string[],
    routes: ReadonlyMap<string, FoundRoute>,
  ): Promise<Map<string, string[]>> {
    const groups = new Map<string, string[]>()
    for (const topic of topics) if (routes.has(topic)) groups.set(topic, [])
    const brokers = new Set([...groups.keys()].flatMap((topic) => routes.get(topic)?.others ?? []))
    await Promise.all(
      [...brokers].map(async (address) => {
        const here = topics.filter((topic) => routes.get(topic)?.others.includes(address))
        const asked = this.#pool.once(address, (client) => this.#consumersAt(client, here))
        const found = await asked.catch(() => undefined)
        for (const topic of here) {
          if (found === undefined) groups.delete(topic)
          else for (const group of found.get(topic) ?? []) groups.get(topic)?.push(group)
        }
      }),
    )
    return groups
  }

  async #consumersAt(
    client: RemotingClient,
    topics: readonly string[],
  ): Promise<Map<string, readonly string[]>> {
    const found = topics.map(async (topic) => {
      const code = RequestCode.QUERY_TOPIC_CONSUME_BY_WHO
      const ext = { topic, withBroadcasting: 'false' }
      const response = await this.#request(client, { code, ext })
      if (response.code !== ResponseCode.SUCCESS) throw new Error(response.remark)
      const body = asJsonObject(parseJsonBody(response.body), 'the consumer groups')
      return [topic, listMember(body, 'groupList', MAX_GROUPS).map(String)] as const
    })
    return new Map(await Promise.all(found))
  }
}

async function settledWithin(waitMs: number, queries: readonly Promise<unknown>[]): Promise<void> {
  await Promise.race([Promise.allSettled(queries), sleep(waitMs, undefined, { ref: false })])
}

function groupCountOf({ queues, absent }: FoundRoute): number {
  return new Set([...queues.keys(), ...(absent?.keys() ?? [])]).size
}

function withType({ queues }: FoundRoute, messageType: string | undefined): TopicRoute {
  if (messageType === undefined) return queues
  return new Map([...queues].map(([name, route]) => [name, { ...route, messageType }]))
}

function readRoute(route: JsonObject, ownName: string): FoundRoute {
  const members = new Map<string, string[]>()
  const groupAddresses = new Map<string, { groupAddress: string }>()
  for (const data of objectsMember(route, 'brokerDatas', MAX_BROKERS)) {
    const addresses = asJsonObject(memberOf(data, 'brokerAddrs') ?? {}, 'brokerAddrs')
    // The leader has id 0, and ids are in their order.
    members.set(textMember(data, 'brokerName'), Object.values(addresses).map(String))
    const groupAddress = memberOf(data, 'groupAddress')
    if (typeof groupAddress === 'string')
      groupAddresses.set(textMember(data, 'brokerName'), { groupAddress })
  }
  const queues = new Map<string, BrokerRoute>()
  for (const data of objectsMember(route, 'queueDatas', MAX_BROKERS)) {
    const name = textMember(data, 'brokerName')
    queues.set(name, {
      readQueueNums: numberMember(data, 'readQueueNums', 0),
      writeQueueNums: numberMember(data, 'writeQueueNums', 0),
      perm: numberMember(data, 'perm', 0),
      members: members.get(name) ?? [],
      ...groupAddresses.get(name),
    })
  }
  const leaders = [...members].map(([name, [leader]]) => (name === ownName ? undefined : leader))
  return { queues, others: leaders.filter((leader) => leader !== undefined) }
}
