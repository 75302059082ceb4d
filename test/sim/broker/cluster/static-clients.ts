/**
 * The remoting clients of a static topic. Those of Java 5 use logical queue ids, and find their
 * owners in the route's mapping. Owns the promises that the mapping is right, that two consumers
 * never hold one queue, and that its consumer offset follows them.
 */

import { type RemotingCommand, RequestCode, ResponseCode } from '@ringledger/protocol'
import { POLL_MS, type Request, SimClient } from '../../clients/client.ts'
import { consumerHeartbeat } from '../../clients/push-consumer.ts'
import { PushQueue } from '../../clients/push-queue.ts'
import { ensure } from '../../failure.ts'
import { messagesIn } from '../../requests.ts'
import type { BrokerGroup } from '../broker-group.ts'
import type { Model } from '../environment.ts'
import { nameOf } from '../history.ts'
import { pick } from '../settings.ts'
import { type Message, Readers, STATIC_TOPIC } from './deliveries.ts'
import type { Outside } from './outside.ts'
import { keepAlive, send } from './remoting-clients.ts'
import { CachedRoute } from './routes.ts'

/** The broker group that Java shows for every logical queue. */
const LOGICAL_BROKER = '__syslo__global__'
const QUERY = RequestCode.QUERY_CONSUMER_OFFSET

/** What is known about the consumption of one logical queue. */
interface Progress {
  /** Behind the last message that a consumer has got. */
  consumedOffset: number
  /** The broker's last response to a query. */
  storedOffset: number
  holder: SimClient | undefined
  /** The record of the holder's last grant lies behind this position. */
  grantedFrom: number
}

export class StaticClients implements Model {
  readonly #world: Outside
  readonly #owners: readonly string[]
  readonly #progress = new Map<number, Progress>()

  /** `owners`: the true broker group of each logical queue. It grows. */
  constructor(world: Outside, owners: readonly string[]) {
    this.#world = world
    this.#owners = owners
    this.#startProducers()
    for (const number of [0, 1]) this.#startConsumer(new SimClient(world, `inTurn${number}`))
  }

  missing(): string | undefined {
    const [id, late] =
      [...this.#progress].find(([, one]) => one.storedOffset < one.consumedOffset) ?? []
    return late && `the offset of ${STATIC_TOPIC}/${id} stays at ${late.storedOffset}`
  }

  #ownersIn({ owners }: CachedRoute): (string | undefined)[] {
    if (this.#world.phase === 'idle') return []
    ensure(owners !== undefined, `a route of ${STATIC_TOPIC} has no mapping`)
    const isRight = owners.every((name, id) => name === undefined || name === this.#owners[id])
    ensure(isRight, `a route maps ${STATIC_TOPIC} to ${owners}, not ${this.#owners}`)
    return owners
  }

  #startProducers(): void {
    const world = this.#world
    const client = new SimClient(world, `java${STATIC_TOPIC}`)
    const route = new CachedRoute(world, client, STATIC_TOPIC)
    const sendTo = async (message: Message, queueId: number, brokerName: string | undefined) => {
      if (brokerName === undefined) return
      const response = await send(client, message, route, { brokerName, queueId }, true, {})
      if (response === undefined) return
      const isThere = brokerName === this.#owners[queueId] && response.ext.queueId === `${queueId}`
      ensure(isThere, `${brokerName} stores ${message.name} for the logical queue ${queueId}`)
    }
    // Keys use only the first queues, because added ones would move them.
    const keyQueues = this.#owners.length
    world.produce(client, STATIC_TOPIC, (message, key) => {
      return sendTo(message, key % keyQueues, this.#ownersIn(route)[key % keyQueues])
    })
    const unkeyed = async (message: Message): Promise<void> => {
      const owners = this.#ownersIn(route)
      const id = Math.floor(world.random() * owners.length)
      // Java 4.9 and Go ignore the mapping.
      const { queueId = id, brokerName = owners[id] } =
        (message.kind === 'unmapped' && pick(world.random, route.writable('java').queues)) || {}
      await sendTo(message, queueId, brokerName)
    }
    world.produce(new SimClient(world, 'unkeyed'), STATIC_TOPIC, unkeyed, ['mapped', 'unmapped'])
  }

  #startConsumer(client: SimClient): void {
    const world = this.#world
    const route = new CachedRoute(world, client, STATIC_TOPIC)
    const subscriber = { group: Readers.LOCKING, topics: [STATIC_TOPIC], from: 'FIRST' } as const
    keepAlive(world, client, [route], consumerHeartbeat(client.name, subscriber))
    client.run(async () => {
      for (const known = new Set<number>(); world.phase !== 'idle'; await client.pause(200)) {
        for (const [id, name] of this.#ownersIn(route).entries()) {
          const group = world.groups.find((one) => one.name === name)
          if (group === undefined || known.has(id)) continue
          known.add(id)
          const first = { consumedOffset: 0, storedOffset: 0, holder: undefined, grantedFrom: 0 }
          const progress = this.#progress.getOrInsert(id, first)
          client.run(() => new QueueConsumer(world, client, route, group, id, progress).run())
        }
      }
    })
  }
}

/** An orderly consumer's work on one logical queue, for whose lock it competes with another. */
class QueueConsumer {
  readonly #world: Outside
  readonly #client: SimClient
  readonly #route: CachedRoute
  readonly #group: BrokerGroup
  readonly #progress: Progress
  readonly #queueId: number
  readonly #queue: PushQueue
  /** An unlock without a response may still take effect, after any later lock. */
  #mayLoseLock = false

  constructor(
    world: Outside,
    client: SimClient,
    route: CachedRoute,
    group: BrokerGroup,
    queueId: number,
    progress: Progress,
  ) {
    this.#world = world
    this.#client = client
    this.#route = route
    this.#group = group
    this.#queueId = queueId
    this.#progress = progress
    this.#queue = new PushQueue(STATIC_TOPIC, queueId, {
      ...{ group: Readers.LOCKING, filter: { expression: '*' } },
      ...{ batchSize: 8, pollMs: POLL_MS, pullsCommitFrom: 0 },
      ask: (request, about) => this.#ask(request, about),
      listener(message) {
        world.deliveries.onDelivered(Readers.LOCKING, nameOf(message), group.name, queueId)
      },
    })
  }

  async run(): Promise<void> {
    const [world, queue, progress] = [this.#world, this.#queue, this.#progress]
    while (world.phase !== 'idle') {
      if (!(await this.#lock())) {
        queue.drop()
        await this.#client.pause(1_000)
        continue
      }
      for (let pulls = 0; pulls < 3 && world.phase !== 'idle'; pulls++) {
        if (!queue.isAssigned) await queue.assign()
        else if (world.phase === 'calm') await this.#ask({ code: QUERY, ext: queue.ext })
        const { code } = await queue.consumeBatch()
        const reached = code === undefined ? 0 : queue.consumedOffset
        progress.consumedOffset = Math.max(progress.consumedOffset, reached)
        await world.dawdle(this.#client)
      }
      if (this.#client.misbehaves(0.3)) await this.#unlock()
    }
  }

  /** Asks the queue's owner, and checks the response. */
  async #ask({ code, ext: own, body }: Request, about = ''): Promise<RemotingCommand | undefined> {
    const address = this.#route.leaderOf(this.#group.name)
    if (address === undefined) return undefined
    const ext = { ...own, bname: this.#group.name }
    const isPull = code === RequestCode.PULL_MESSAGE
    if (isPull && this.#world.phase !== 'trouble') ext.suspendTimeoutMillis = POLL_MS / 4
    const response = await this.#client.ask({ code, ext, body }, about, address)
    if (response === undefined || (isPull && this.#world.phase === 'idle')) return undefined
    if (code === QUERY) this.#checkStored(response)
    for (const [at, message] of isPull ? messagesIn(response.body).entries() : []) {
      const next = ext.queueOffset + at
      const found = message.queueOffset + Number(response.ext.offsetDelta ?? 0)
      ensure(found === next, `${nameOf(message)} has the logical offset ${found}, not ${next}`)
    }
    return response
  }

  #askLock(code: number) {
    const mqSet = [{ topic: STATIC_TOPIC, brokerName: LOGICAL_BROKER, queueId: this.#queueId }]
    const body = { consumerGroup: Readers.LOCKING, clientId: this.#client.name, mqSet }
    return this.#ask({ code, ext: this.#queue.ext, body })
  }

  async #lock(): Promise<boolean> {
    const { history } = this.#group
    const { appliedPosition } = history
    const [client, progress] = [this.#client, this.#progress]
    const response = await this.#askLock(RequestCode.LOCK_BATCH_MQ)
    if (response?.code !== ResponseCode.SUCCESS) return false
    const [granted] = JSON.parse(response.body.toString()).lockOKMQSet
    if (granted === undefined || this.#world.phase === 'idle') return false
    const isSame = granted.brokerName === LOGICAL_BROKER && granted.queueId === this.#queueId
    ensure(isSame, `${client.name} does not recognize the lock of ${JSON.stringify(granted)}`)
    // docs/reference/remoting.md: "A leader with a full disk also grants new ones"
    // docs/reference/remoting.md: "The next leader knows only the locks with a record from the last
    // 33 s that retention has not deleted."
    const mayLackRecord = history.hasFilledDisk || history.deletedBelow > progress.grantedFrom
    const holder = mayLackRecord ? client : (progress.holder ?? client)
    ensure(holder === client, `${client.name} gets the lock that ${holder.name} holds`)
    progress.holder = this.#mayLoseLock ? undefined : client
    progress.grantedFrom = appliedPosition
    this.#world.count('staticLocks')
    return true
  }

  async #unlock(): Promise<void> {
    const progress = this.#progress
    await this.#queue.release()
    if (progress.holder === this.#client) progress.holder = undefined
    const response = await this.#askLock(RequestCode.UNLOCK_BATCH_MQ)
    if (response?.code !== ResponseCode.SUCCESS) this.#mayLoseLock = true
  }

  #checkStored(response: RemotingCommand): void {
    const progress = this.#progress
    const isNew = response.code === ResponseCode.QUERY_NOT_FOUND
    if (!isNew && response.code !== ResponseCode.SUCCESS) return
    const offset = isNew ? 0 : Number(response.ext.offset)
    // docs/concepts/delivery.md: "reaches every subscribed consumer group within the retention
    // period"
    const isConsumed = offset <= progress.consumedOffset || this.#group.history.deletedBelow > 0
    ensure(isConsumed, `nobody has consumed ${STATIC_TOPIC}/${this.#queueId} up to ${offset}`)
    progress.storedOffset = offset
  }
}
