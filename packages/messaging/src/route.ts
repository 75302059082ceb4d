/** The broker groups of a topic, and its queues on each. */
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
import { rejection } from './errors.ts'
import { Leaders, type Led } from './leaders.ts'
import type { Servers } from './servers.ts'

export interface BrokerGroup extends Led {
  readonly isReadable: boolean
  /** Undefined: the broker group is down, and may have the topic. */
  readonly writeQueues: number | undefined
}

const MAX_QUEUES = 65_536

export class Route extends Leaders<BrokerGroup> {
  readonly topic: string

  constructor(topic: string, servers: Servers) {
    super(servers)
    this.topic = topic
  }

  protected override async ask(): Promise<Map<string, BrokerGroup>> {
    const ask = (absentBeside = ''): Promise<RemotingCommand> => {
      const ext = { topic: this.topic, acceptStandardJsonOnly: true, absentBeside }
      return this.servers.askNameServers({ code: RequestCode.GET_ROUTEINFO_BY_TOPIC, ext })
    }
    const [known] = this.groups.keys()
    let response = await ask(known)
    // Without the name of a broker group, the response lists those of other clusters too.
    if (known === undefined && response.code === 0 && response.ext.absentBrokers) {
      response = await ask(queuesIn(response).queueDatas[0]?.brokerName)
    }
    if (response.code !== 0) throw this.#missing(response)
    return groupsIn(response, this.groups)
  }

  #missing(response: RemotingCommand): MessagingError {
    const error = rejection('the name server', response)
    if (error.code !== 'NOT_FOUND') return error
    const down = [...parseAbsentBrokers(response.ext.absentBrokers).keys()].join(', ')
    if (down) return new MessagingError('UNAVAILABLE', `these broker groups are down: ${down}`)
    const text = `no running broker has the topic ${this.topic}; create it with declare or mqadmin updateTopic`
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
  return groups
}
