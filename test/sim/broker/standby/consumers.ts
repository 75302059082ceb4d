/**
 * Consumers that outlive a promotion. Push consumers prefetch, rebalance and keep their offsets as
 * the Java client does, and each finds the promoted site at another time.
 */

import {
  PullSysFlag,
  RequestCode,
  ResponseCode,
  retryTopicOf,
  type StoredMessage,
} from '@ringledger/protocol'
import * as pop from '../../../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { messagesIn } from '../../requests.ts'
import { heartbeatOf, ORDERS, Reader } from '../applications.ts'
import { POLL_MS, type Request, SimClient } from '../client.ts'
import type { Environment } from '../environment.ts'
import { nameOf, QUEUE_IDS } from '../history.ts'
import { BROADCASTERS, type Orders } from './orders.ts'

/** The receipts of `poppedIn` name the retry topic of this consumer group. */
export const POPPING = 'G'
/** After a promotion, a consumer waits up to so long for its routes, or for its database. */
const RECOVERY_MS = 5_000

type Sites = Pick<Orders, 'promotedMs' | 'isSplit'>
type Consume = (name: string) => void

interface Queue {
  readonly ext: { consumerGroup: string; topic: string; queueId: number }
  /** Undefined while the queue is not assigned. A new array marks a new assignment. */
  prefetched: StoredMessage[] | undefined
  pullOffset: number
  /** Only PULL_OFFSET_MOVED lowers it. A broadcasting consumer keeps it in a file. */
  consumedOffset: number
}

/** Requests are what a run costs, so a broker group has a sample of the kinds of consumers. */
export function startConsumers(world: Environment, orders: Orders): void {
  const { random, scenario } = world
  if (scenario.group === 0) {
    const consume = orders.addRecipient(Reader.PUSH)
    for (const name of ['billing0', 'billing1']) {
      new PushConsumer(world, orders, Reader.PUSH, new SimClient(world, name), consume).start()
    }
  }
  if (random() < 0.5) {
    for (const name of BROADCASTERS) {
      const client = new SimClient(world, name)
      new PushConsumer(world, orders, Reader.BROADCAST, client, orders.addRecipient(name)).start()
    }
    return
  }
  const [consume, isOrdered] = [orders.addRecipient(POPPING), random() < 0.5]
  for (const name of ['popper0', 'popper1']) {
    const client = new SimClient(world, name)
    client.run(() => keepPopping(world, client, isOrdered, consume))
  }
}

export async function keepPopping(
  world: Environment,
  client: SimClient,
  isOrdered: boolean,
  consume: Consume,
  times: Readonly<Record<string, string>> = { invisibleTime: '1500' },
): Promise<void> {
  const fields = { topic: ORDERS, order: `${isOrdered}`, ...times }
  for (; world.phase !== 'idle'; await client.pause(400)) {
    const response = await client.ask(pop.popRequest(fields))
    if (response?.code !== ResponseCode.SUCCESS || client.misbehaves(0.1)) continue
    // It insists, so that receipts of the lost log reach the promoted site.
    await client.pause(150)
    const acks = pop.poppedIn(response, ORDERS).map(async (popped) => {
      const name = nameOf(popped.message)
      consume(name)
      while (!(await client.ask(pop.ackRequest(popped), name))) await client.pause(500)
    })
    await Promise.all(acks)
  }
}

export class PushConsumer {
  readonly #world: Environment
  readonly #orders: Sites
  readonly #client: SimClient
  readonly #consume: Consume
  readonly #queues: readonly Queue[]
  readonly #broadcasts: boolean
  readonly #routeDelayMs: number
  readonly #workDelayMs: number

  constructor(
    world: Environment,
    orders: Sites,
    group: string,
    client: SimClient,
    consume: Consume,
  ) {
    const { name } = client
    this.#world = world
    this.#orders = orders
    this.#consume = consume
    this.#broadcasts = group === Reader.BROADCAST
    this.#client = client
    this.#client.heartbeat = heartbeatOf({ group, name })
    // The first one prefetches while its application still recovers, and the second finds it so.
    const isFirst = name.endsWith('0')
    this.#routeDelayMs = isFirst ? 0 : (0.3 + 0.4 * world.random()) * RECOVERY_MS
    this.#workDelayMs = isFirst && world.random() < 0.8 ? RECOVERY_MS : 0
    const names = QUEUE_IDS.map((queueId) => ({ topic: ORDERS, queueId }))
    if (!this.#broadcasts) names.push({ topic: retryTopicOf(group), queueId: 0 })
    this.#queues = names.map((one) => {
      const ext = { consumerGroup: group, ...one }
      return { ext, prefetched: undefined, pullOffset: 0, consumedOffset: 0 }
    })
  }

  /** `pullsAtOnce`: it does not pause after a pull that was served. */
  start(pullsAtOnce = false): void {
    this.#repeat(500, this.#routeDelayMs, () => this.#rebalance())
    for (const queue of this.#queues) {
      this.#repeat(200, this.#routeDelayMs, async () => {
        while ((await this.#pull(queue)) && pullsAtOnce && this.#world.phase !== 'idle');
      })
      this.#repeat(200, this.#workDelayMs, () => this.#work(queue))
    }
  }

  /** With a delay, it pauses from a disaster until that long after the promotion. */
  #repeat(pauseMs: number, delayMs: number, step: () => Promise<void>): void {
    const world = this.#world
    this.#client.run(async () => {
      for (; world.phase !== 'idle'; await this.#client.pause(pauseMs)) {
        if (delayMs === 0 || world.loop.nowMs > this.#orders.promotedMs + delayMs) await step()
      }
    })
  }

  async #rebalance(): Promise<void> {
    const client = this.#client
    if (client.misbehaves(this.#broadcasts ? 0.1 : 0.02)) {
      // A crash and a restart.
      for (const queue of this.#queues) queue.prefetched = undefined
      await client.disconnect()
    }
    const ids = this.#broadcasts ? [client.name] : await this.#memberIds()
    if (ids === undefined) return
    for (const queue of this.#queues) {
      const isOwn = ids[queue.ext.queueId % ids.length] === client.name
      if (isOwn && queue.prefetched === undefined) await this.#assign(queue)
      else if (!isOwn && queue.prefetched !== undefined) await this.#release(queue)
    }
  }

  async #memberIds(): Promise<string[] | undefined> {
    const ext = { consumerGroup: Reader.PUSH }
    const response = await this.#client.ask({ code: RequestCode.GET_CONSUMER_LIST_BY_GROUP, ext })
    if (response === undefined) return undefined
    const isListed = response.body.includes(this.#client.name)
    if (isListed) return JSON.parse(response.body.toString()).consumerIdList
    await this.#client.ask(this.#client.heartbeat as Request)
    return undefined
  }

  async #assign(queue: Queue): Promise<void> {
    if (!this.#broadcasts) {
      const query = { code: RequestCode.QUERY_CONSUMER_OFFSET, ext: queue.ext }
      const response = await this.#client.ask(query)
      const { SUCCESS, QUERY_NOT_FOUND } = ResponseCode
      if (response?.code !== SUCCESS && response?.code !== QUERY_NOT_FOUND) return
      queue.consumedOffset = Number(response.ext.offset ?? 0)
    }
    queue.pullOffset = queue.consumedOffset
    queue.prefetched = []
  }

  async #release(queue: Queue): Promise<void> {
    queue.prefetched = undefined
    if (this.#broadcasts) return
    const ext = { ...queue.ext, commitOffset: queue.consumedOffset }
    const about = `${ext.topic}/${ext.queueId} to ${ext.commitOffset}`
    await this.#client.ask({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext }, about)
  }

  /** True if it was served. */
  async #pull(queue: Queue): Promise<boolean> {
    const client = this.#client
    const { prefetched, pullOffset, consumedOffset } = queue
    if (prefetched === undefined) return false
    const commits = !this.#broadcasts && consumedOffset > 0
    const ext = {
      ...{ ...queue.ext, queueOffset: pullOffset, commitOffset: consumedOffset },
      ...{ maxMsgNums: 32, subVersion: 0, suspendTimeoutMillis: POLL_MS },
      sysFlag: PullSysFlag.SUSPEND | (commits ? PullSysFlag.COMMIT_OFFSET : 0),
    }
    const about = `${ext.topic}/${ext.queueId} at ${pullOffset}, consumed to ${consumedOffset}`
    const response = await client.ask({ code: RequestCode.PULL_MESSAGE, ext }, about)
    if (response?.code === ResponseCode.SUBSCRIPTION_NOT_EXIST) {
      await client.ask(client.heartbeat as Request)
    }
    if (response?.ext.nextBeginOffset === undefined || queue.prefetched !== prefetched) return false
    const { code, body } = response
    queue.pullOffset = Number(response.ext.nextBeginOffset)
    if (code === ResponseCode.PULL_OFFSET_MOVED) {
      queue.consumedOffset = queue.pullOffset
      await this.#release(queue)
    } else prefetched.push(...messagesIn(body))
    return true
  }

  async #work(queue: Queue): Promise<void> {
    const { prefetched } = queue
    for (const message of prefetched?.splice(0) ?? []) {
      if (!(await this.#sendsBack(message))) this.#consume(nameOf(message))
      if (queue.prefetched !== prefetched) return
      queue.consumedOffset = Math.max(queue.consumedOffset, message.queueOffset + 1)
    }
  }

  /** A retry that the old site accepts is lost with it, like a send, so none is tried in a split. */
  async #sendsBack(message: StoredMessage): Promise<boolean> {
    if (this.#broadcasts || this.#orders.isSplit || !this.#client.misbehaves(0.15)) return false
    const originMsgId = nameOf(message)
    const ext = { offset: message.physicalOffset, group: Reader.PUSH, delayLevel: 1, originMsgId }
    const request = { code: RequestCode.CONSUMER_SEND_MSG_BACK, ext }
    const response = await this.#client.ask(request, originMsgId)
    return response?.code === ResponseCode.SUCCESS && !this.#orders.isSplit
  }
}
