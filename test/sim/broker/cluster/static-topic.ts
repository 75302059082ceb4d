/**
 * A static topic, and the operator who creates it, adds queues and deletes it like Apache's tool:
 * on one broker group after the other. Owns the promise that a queue stays on its broker group.
 */
import { randomBetween } from '@ringledger/base'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { type Request, SimClient } from '../../clients/client.ts'
import { ensure } from '../../failure.ts'
import type { BrokerGroup } from '../broker-group.ts'
import { ADMIN, pick } from '../settings.ts'
import { Readers, STATIC_TOPIC } from './deliveries.ts'
import { startPlain } from './grpc-clients.ts'
import { startReceiving } from './grpc-consumers.ts'
import { Outside } from './outside.ts'
import { StaticClients } from './static-clients.ts'

export class StaticTopic {
  /** Its own clients, which can end before the others. */
  readonly #world: Outside
  /** The broker group of each logical queue. */
  readonly #owners: string[] = []
  /** Those that have got a mapping, also one without queues. */
  readonly #hosts = new Set<BrokerGroup>()
  readonly #admins = new Map<BrokerGroup, SimClient>()
  #epoch = 0
  #clients: StaticClients | undefined

  private constructor(world: Outside) {
    this.#world = new Outside(world, world.groups)
  }

  /** With its queues on `serving`. Undefined if the seed has no static topic. */
  static async create(world: Outside, serving: readonly BrokerGroup[]) {
    if (!world.has('static')) return undefined
    const topic = new StaticTopic(world)
    // The tool writes to every broker group of the cluster, but some may start later.
    await topic.#addQueues(serving, world.random() < 0.5 ? world.groups : serving, 2)
    return topic
  }

  startClients(): void {
    const world = this.#world
    world.phase = 'trouble'
    this.#clients = new StaticClients(world, this.#owners)
    // While the owners are down, its send would create an ordinary topic where there is no mapping.
    const isEverywhere = this.#hosts.size === world.groups.length
    if (isEverywhere) startPlain(world, STATIC_TOPIC, ['plain', 'timer', 'batch'])
    startReceiving(world, STATIC_TOPIC, Readers.GRPC)
  }

  hasQueuesOn({ name }: BrokerGroup): boolean {
    return this.#owners.includes(name)
  }

  /** In most calls, adds queues on some of `serving`, and then tries to move a queue. */
  async grow(serving: readonly BrokerGroup[]): Promise<void> {
    const { random, phase } = this.#world
    if (phase !== 'trouble' || random() < 0.3) return
    await this.#addQueues(serving, [...new Set([...serving, ...this.#hosts])], 1)
    const taker = [...this.#hosts].find(({ name }) => name !== this.#owners[0])
    if (taker === undefined) return
    const request = mappingRequest(taker.name, this.#owners.with(0, taker.name), this.#epoch + 1)
    const response = await this.#adminOf(taker).ask(request, 'remapping')
    ensure(response?.code !== ResponseCode.SUCCESS, `${taker.name} takes over a static queue`)
  }

  /** Nothing else, such as `spread`, has given a broker group the topic, or changed its queues. */
  async checkMappings(): Promise<void> {
    for (const group of this.#world.phase === 'idle' ? [] : this.#world.groups) {
      const request = { code: RequestCode.GET_ALL_TOPIC_CONFIG }
      const { body } = await this.#adminOf(group).insist(request)
      const config = JSON.parse(body.toString()).topicConfigTable[STATIC_TOPIC]
      const wanted = this.#hosts.has(group) ? this.#owners.lastIndexOf(group.name) + 1 : undefined
      const found = config?.writeQueueNums
      ensure(found === wanted, `${group.name} has ${found} ids of ${STATIC_TOPIC}, not ${wanted}`)
    }
  }

  async finish(): Promise<void> {
    if (this.#world.phase !== 'idle') await this.#world.finish(() => this.#clients?.missing())
  }

  /** As `drain` advises: once the producers have stopped and the backlog is consumed. */
  async delete(): Promise<void> {
    const ext = { topic: STATIC_TOPIC }
    await this.finish()
    for (const group of this.#hosts) {
      await this.#adminOf(group).insist({ code: RequestCode.DELETE_TOPIC_IN_BROKER, ext })
    }
    const client = new SimClient(this.#world, 'staticTopicAdmin')
    for (const address of this.#world.nameServers.addresses) {
      await client.ask({ code: RequestCode.DELETE_TOPIC_IN_NAMESRV, ext }, '', address)
    }
    this.#owners.length = 0
  }

  async #addQueues(owners: readonly BrokerGroup[], hosts: readonly BrokerGroup[], least: number) {
    const { random } = this.#world
    for (let count = least + randomBetween(random, 0, 2); count > 0; count--) {
      this.#owners.push(pick(random, owners).name)
    }
    this.#epoch++
    for (const group of hosts) {
      const request = mappingRequest(group.name, this.#owners, this.#epoch)
      await this.#adminOf(group).insist(request, `${this.#owners}`)
      this.#hosts.add(group)
      this.#world.count(this.hasQueuesOn(group) ? 'staticMappings' : 'emptyStaticMappings')
    }
  }

  #adminOf(group: BrokerGroup): SimClient {
    const client = this.#admins.getOrInsertComputed(
      group,
      () => new SimClient(group, 'staticTopicAdmin'),
    )
    if (group.scenario.hasUsers) client.credentials = ADMIN
    return client
  }
}

/** The tool proposes consecutive physical ids. */
function mappingRequest(bname: string, owners: readonly string[], epoch: number): Request {
  const own = [...owners.keys()].filter((id) => owners[id] === bname)
  const hosted = own.map((id, queueId) => [id, [{ gen: 0, bname, queueId, logicOffset: 0 }]])
  const topic = STATIC_TOPIC
  return {
    code: RequestCode.UPDATE_AND_CREATE_STATIC_TOPIC,
    ext: { topic, readQueueNums: own.length, writeQueueNums: own.length, perm: 6 },
    body: {
      topic,
      bname,
      epoch,
      totalQueues: owners.length,
      hostedQueues: Object.fromEntries(hosted),
    },
  }
}
