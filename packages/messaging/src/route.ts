/**
 * The broker groups of a topic, as the name servers know them. Invariants: one query is in flight
 * at a time, and a failed one keeps the last route.
 */
import {
  isReadable,
  isWriteable,
  parseAbsentBrokers,
  parseJsonBody,
  type RemotingCommand,
  RequestCode,
  type TopicRouteData,
} from '@ringledger/protocol'
import { MessagingError } from './api.ts'
import type { Connection, Request } from './connection.ts'
import { asError, rejection } from './errors.ts'
import type { Servers } from './servers.ts'

export interface BrokerGroup {
  readonly leader: string | undefined
  readonly isReadable: boolean
  /** Undefined: the broker group is down, and may have the topic. */
  readonly writeQueues: number | undefined
}

const MAX_QUEUES = 65_536

export class Route {
  readonly topic: string
  readonly servers: Servers
  /** By name, in the order of the names. Every query replaces the map. */
  groups: ReadonlyMap<string, BrokerGroup> = new Map()
  /** Of the last query. */
  failure: MessagingError | undefined
  #query: Promise<void> | undefined

  constructor(topic: string, servers: Servers) {
    this.topic = topic
    this.servers = servers
  }

  /** Never rejects. */
  refresh(): Promise<void> {
    this.#query ??= this.#ask().finally(() => {
      this.#query = undefined
    })
    return this.#query
  }

  /** Waits before the next attempt, for which it looks for a new leader. */
  async recover(failures: number, error?: MessagingError): Promise<void> {
    await this.servers.backOff(failures)
    if (error?.code !== 'BUSY') await this.refresh()
  }

  async leaderOf(brokerName: string): Promise<Connection> {
    const address = this.groups.get(brokerName)?.leader
    if (address !== undefined) return await this.servers.broker(address)
    throw new MessagingError('UNAVAILABLE', `the broker group ${brokerName} has no leader`)
  }

  /** For a request that may be repeated. */
  call(brokerName: string, request: Request, timeoutMs?: number): Promise<RemotingCommand> {
    const attempt = async (leftMs: number): Promise<RemotingCommand> => {
      const response = await (await this.leaderOf(brokerName)).request(request, leftMs)
      if (response.code === 0) return response
      throw rejection(brokerName, response)
    }
    return this.servers.retrying(attempt, timeoutMs, (...failed) => this.recover(...failed))
  }

  /** Calls the broker groups that have the topic now. Fails if one fails, after all have ended. */
  async callEach(request: Request): Promise<RemotingCommand[]> {
    await this.servers.retrying(async () => {
      await this.refresh()
      if (this.failure !== undefined && this.groups.size === 0) throw this.failure
    })
    const calls = [...this.groups.keys()].map((name) => this.call(name, request))
    await Promise.allSettled(calls)
    return await Promise.all(calls)
  }

  async #ask(): Promise<void> {
    const ask = (absentBeside = ''): Promise<RemotingCommand> => {
      const ext = { topic: this.topic, acceptStandardJsonOnly: true, absentBeside }
      return this.servers.askNameServers({ code: RequestCode.GET_ROUTEINFO_BY_TOPIC, ext })
    }
    try {
      const [known] = this.groups.keys()
      let response = await ask(known)
      // Without the name of a broker group, the response lists those of other clusters too.
      if (known === undefined && response.code === 0 && response.ext.absentBrokers) {
        response = await ask(queuesIn(response).queueDatas[0]?.brokerName)
      }
      if (response.code !== 0) throw this.#missing(response)
      this.groups = groupsIn(response, this.groups)
      this.failure = undefined
    } catch (error) {
      this.failure = asError(error)
    }
  }

  #missing(response: RemotingCommand): MessagingError {
    const error = rejection('the name server', response)
    if (error.code !== 'NOT_FOUND') return error
    const down = [...parseAbsentBrokers(response.ext.absentBrokers).keys()].join(', ')
    if (down) return new MessagingError('UNAVAILABLE', `these broker groups are down: ${down}`)
    const text = `no running broker has the topic ${this.topic}; create it with mqadmin updateTopic`
    return new MessagingError('NOT_FOUND', text, { responseCode: response.code })
  }
}

function queuesIn({ body }: RemotingCommand): TopicRouteData {
  return parseJsonBody(body) as TopicRouteData
}

/** The broker groups that are down keep their queues, so that no key moves. */
function groupsIn(response: RemotingCommand, last: Route['groups']): Map<string, BrokerGroup> {
  const { brokerDatas, queueDatas } = queuesIn(response)
  const leaders = new Map(brokerDatas.map((one) => [one.brokerName, one.brokerAddrs['0']]))
  const groups = new Map<string, BrokerGroup>()
  for (const { brokerName, perm, readQueueNums, writeQueueNums } of queueDatas) {
    const leader = leaders.get(brokerName)
    const isValid = typeof brokerName === 'string' && typeof (leader ?? '') === 'string'
    if (!isValid || !Number.isInteger(writeQueueNums)) throw new Error('a malformed route')
    const writeQueues = isWriteable(perm) ? Math.max(0, writeQueueNums) : 0
    groups.set(brokerName, {
      leader,
      isReadable: isReadable(perm) && readQueueNums > 0,
      writeQueues,
    })
  }
  for (const [name, writeQueues] of parseAbsentBrokers(response.ext.absentBrokers)) {
    groups.set(name, { leader: undefined, isReadable: !!last.get(name)?.isReadable, writeQueues })
  }
  const queues = [...groups.values()].reduce((sum, one) => sum + (one.writeQueues ?? 0), 0)
  if (queues > MAX_QUEUES) throw new Error(`a route with ${queues} queues`)
  return new Map([...groups].sort(([left], [right]) => (left < right ? -1 : 1)))
}
