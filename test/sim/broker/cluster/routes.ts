/** A remoting client's copy of a route, and the lists of queues that Java and Go derive from it. */
import { isReadable, isWriteable, type TopicRouteData } from '@ringledger/protocol'
import type { Route, SimClient } from '../../clients/client.ts'
import { ROUTE_INTERVAL_MS } from '../limits.ts'
import type { Outside } from './outside.ts'

/** The pause between two queries is at most twice this, and below the interval of `mqadmin`. */
const REFRESH_MS = 1_400

export interface Queue {
  readonly brokerName: string
  readonly queueId: number
}

export class CachedRoute {
  readonly #world: Outside
  readonly #topic: string
  /** The last known leader of each broker group. */
  readonly #leaders = new Map<string, string>()
  #route: Route & Pick<TopicRouteData, 'topicQueueMappingByBroker'> = {
    brokerDatas: [],
    queueDatas: [],
  }
  #askedMs = Number.NEGATIVE_INFINITY

  constructor(world: Outside, client: SimClient, topic: string) {
    this.#world = world
    this.#topic = topic
    client.run(async () => {
      while (world.phase !== 'idle') {
        const askedMs = world.loop.nowMs
        const route = (await client.routeOf(topic)) ?? (await client.routeOf(topic))
        if (route !== undefined) this.#take(route, askedMs)
        if (route !== undefined) await world.loop.pass(REFRESH_MS * (1 + world.random()))
        else await client.pause(100)
      }
    })
  }

  get leaders(): string[] {
    return [...this.#leaders.values()]
  }

  leaderOf(brokerName: string): string | undefined {
    return this.#leaders.get(brokerName)
  }

  get readable(): Queue[] {
    return this.#route.queueDatas.flatMap(({ brokerName, perm, readQueueNums }) => {
      return queuesOf(brokerName, isReadable(perm) ? readQueueNums : 0)
    })
  }

  /**
   * Java follows `orderTopicConf`, whatever the permissions are, and otherwise sorts by name. Go
   * reverses the name server's order. `isSound`: the product promises order with this list.
   */
  writable(language: 'java' | 'go'): { queues: Queue[]; isSound: boolean } {
    const { orderTopicConf, queueDatas } = this.#route
    const isFresh = this.#world.loop.nowMs - this.#askedMs < ROUTE_INTERVAL_MS
    if (language === 'java' && orderTopicConf) {
      const parts = orderTopicConf.split(';').map((part) => part.split(':') as [string, string])
      const queues = parts.flatMap(([name, count]) => queuesOf(name, Number(count)))
      return { queues, isSound: isFresh }
    }
    const led = queueDatas.filter(({ brokerName }) => {
      return this.#route.brokerDatas.some(
        (one) => one.brokerName === brokerName && one.brokerAddrs[0],
      )
    })
    if (language === 'go') led.reverse()
    else led.sort((left, right) => (left.brokerName < right.brokerName ? -1 : 1))
    const queues = led.flatMap(({ brokerName, perm, writeQueueNums }) => {
      return queuesOf(brokerName, isWriteable(perm) ? writeQueueNums : 0)
    })
    return { queues, isSound: isFresh && led.length >= this.#world.hostsOf(this.#topic).size }
  }

  /**
   * The owner of each logical queue of a static topic, as Java 5 finds it: the highest epoch wins,
   * and a queue whose broker group is missing stays in the list. Undefined: there is no mapping.
   */
  get owners(): (string | undefined)[] | undefined {
    const { topicQueueMappingByBroker: mappings, queueDatas } = this.#route
    if (mappings === undefined) return queueDatas.length === 0 ? [] : undefined
    const all = Object.entries(mappings).sort(([, left], [, right]) => right.epoch - left.epoch)
    const length = Math.max(...all.map(([, { totalQueues }]) => totalQueues))
    return Array.from({ length }, (_, id) => all.find(([, one]) => id in one.currIdMap)?.[0])
  }

  #take(route: Route, askedMs: number): void {
    this.#route = route
    this.#askedMs = askedMs
    for (const { brokerName, brokerAddrs } of route.brokerDatas) {
      this.#world.hostsOf(this.#topic).add(brokerName)
      if (brokerAddrs[0] !== undefined) this.#leaders.set(brokerName, brokerAddrs[0])
    }
  }
}

function queuesOf(brokerName: string, count: number): Queue[] {
  return Array.from({ length: count }, (_, queueId) => ({ brokerName, queueId }))
}
