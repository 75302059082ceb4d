/**
 * Consumers that need order: by ordered pops, from lite topics, and with queue locks. Owns the
 * promises that nobody gets a message before all earlier ones of its queue were acknowledged, and
 * that two consumers never hold one queue.
 */
import { type RemotingCommand, RequestCode, ResponseCode } from '@ringledger/protocol'
import { liteQueueOf } from '../../../packages/broker/src/service/common/topics/lite-names.ts'
import { SimClient } from '../clients/client.ts'
import { type Held, liteSubscription, pop, popLite } from '../clients/pop-consumer.ts'
import { ensure } from '../failure.ts'
import type { Environment, Model } from './environment.ts'
import { QUEUE_IDS, TOLERANCE_MS, Topic, type Unit } from './history.ts'
import { LITE_TOPICS } from './producers.ts'
import { brokerNameOf, pick } from './settings.ts'

export const LITE_GROUP = 'LiteReaders'
const LITE_NAMES = { consumerGroup: LITE_GROUP, topic: Topic.LITE }
const RESUBSCRIBE_MS = 3_000

interface Delivery {
  readonly units: Unit[]
  readonly unit: Unit
  readonly held: Held
}

/** What one pop has got of a queue. */
interface Hold {
  readonly attemptId: string
  readonly askedMs: number
  readonly receivedMs: number
  readonly units: Unit[]
}

export class OrderedConsumers implements Model {
  readonly #world: Environment
  /** Their acknowledgement was sent, and may have taken effect. */
  readonly #consumed = new Set<Unit>()
  readonly #holds = new Map<Unit[], Hold>()
  #attempts = 0

  constructor(world: Environment) {
    this.#world = world
    for (const number of [0, 1]) {
      const ordered = new SimClient(world, `ordered${number}`)
      const reader = new SimClient(world, `lite${number}`)
      ordered.run(() => this.#consume(ordered, (id) => this.#popOrdered(ordered, id)))
      reader.run(() => this.#consume(reader, (id) => this.#popLite(reader, id)))
      reader.run(() => this.#subscribe(reader, LITE_TOPICS.slice(number, number + 2)))
    }
  }

  missing(): string | undefined {
    const { history } = this.#world
    const lost = [
      ...QUEUE_IDS.flatMap((queueId) => history.unitsOf(Topic.ORDERED, queueId)),
      ...LITE_TOPICS.flatMap((name) => history.unitsOf(liteQueueOf(Topic.LITE, name), 0)),
    ].find((unit) => this.#isOpen(unit))
    if (lost !== undefined) return `${lost.sent?.name} is never popped in order`
    const unlisted = QUEUE_IDS.flatMap((queueId) => history.unitsOf(Topic.LITE, queueId)).find(
      ({ sent }) => sent?.alsoIn.length !== sent?.copies.length,
    )
    return unlisted && `${unlisted.sent?.name} is not in its lite topic`
  }

  /** Undefined stands for an empty offset of a lite topic. */
  #isOpen(unit: Unit | undefined): boolean {
    // docs/concepts/delivery.md: "reaches every subscribed consumer group within the retention
    // period"
    return unit !== undefined && !this.#consumed.has(unit) && !this.#world.history.isDeleted(unit)
  }

  async #consume(client: SimClient, take: (id: string) => Promise<Delivery[] | undefined>) {
    const world = this.#world
    let attemptId = `${++this.#attempts}`
    while (world.phase !== 'idle') {
      await client.pause(world.phase === 'calm' ? 50 : 200)
      const askedMs = world.loop.nowMs
      const deliveries = await take(attemptId)
      if (deliveries === undefined) continue
      const receivedMs = world.loop.nowMs
      for (const [queue, some] of Map.groupBy(deliveries, ({ units }) => units)) {
        this.#check(queue, { attemptId, askedMs, receivedMs, units: some.map(({ unit }) => unit) })
      }
      attemptId = `${++this.#attempts}`
      for (const { unit, held } of deliveries) {
        if (client.misbehaves(0.2)) break
        if (client.misbehaves(0.1)) await held.changeInvisibleTime(world.scenario.invisibleMs)
        this.#consumed.add(unit)
        await held.ack()
      }
    }
  }

  #check(queue: Unit[], hold: Hold): void {
    const { loop, clocks, scenario } = this.#world
    const last = hold.units.at(-1) as Unit
    const name = last.sent?.name
    this.#world.say('ordered', `gets ${hold.units.map(({ sent }) => sent?.name).join(' ')}`)
    const passed = queue
      .slice(0, queue.indexOf(last))
      .find((unit) => this.#isOpen(unit) && !hold.units.includes(unit))
    ensure(passed === undefined, `${name} is popped before ${passed?.sent?.name} is acknowledged`)
    const other = this.#holds.get(queue)
    if (other !== undefined && hold.askedMs < other.receivedMs) return
    this.#holds.set(queue, hold)
    if (other === undefined || !other.units.some((unit) => this.#isOpen(unit))) return
    // docs/guarantees.md: "after a failover they may be redelivered early"
    const untilMs = other.askedMs + scenario.invisibleMs - clocks.spreadMs(other.askedMs)
    ensure(loop.nowMs + TOLERANCE_MS >= untilMs, `${name} is popped while its queue is held`)
  }

  #popFields(attemptId: string): Record<string, string> {
    const { random, scenario } = this.#world
    const pollTime = pick(random, ['0', '1200'])
    return { attemptId, invisibleTime: `${scenario.invisibleMs}`, pollTime }
  }

  async #popOrdered(client: SimClient, attemptId: string): Promise<Delivery[] | undefined> {
    const fields = { consumerGroup: 'G', topic: Topic.ORDERED, order: true, maxMsgNums: 4 }
    const { code, messages } = await pop(client.askAt(), {
      ...fields,
      ...this.#popFields(attemptId),
    })
    if (code === undefined) return undefined
    return messages.map((held) => this.#deliveryOf(held, Topic.ORDERED))
  }

  async #popLite(client: SimClient, attemptId: string): Promise<Delivery[] | undefined> {
    const fields = { ...LITE_NAMES, ...this.#popFields(attemptId) }
    const { code, messages } = await popLite(client.askAt(), client.name, fields)
    if (code === undefined) return undefined
    return messages.map((held) => this.#deliveryOf(held, liteQueueOf(Topic.LITE, held.liteTopic)))
  }

  #deliveryOf(held: Held, topic: string): Delivery {
    const units = this.#world.history.unitsOf(topic, held.queueId)
    const unit = units.find((one) => one?.queueOffset === held.offset)
    ensure(unit?.sent?.body === held.text, `${held.name} is popped as offset ${held.offset}`)
    return { units, unit, held }
  }

  async #subscribe(client: SimClient, names: readonly string[]): Promise<void> {
    const change = (action: string, liteTopics: readonly string[]) => {
      return liteSubscription(client.name, LITE_NAMES, action, liteTopics)
    }
    while (this.#world.phase !== 'idle') {
      await client.insist(change('COMPLETE_ADD', names))
      if (client.misbehaves(0.3)) {
        await client.ask(change('PARTIAL_REMOVE', names.slice(1)))
        await client.ask(change('PARTIAL_ADD', names.slice(1)))
      }
      await this.#world.loop.pass(RESUBSCRIBE_MS)
    }
  }
}

/** Two consumers that compete for the lock of one queue. A run is shorter than a lock lasts. */
export class LockingConsumers implements Model {
  readonly #world: Environment
  #holder: SimClient | undefined
  /** The record of the holder's last grant lies behind this position. */
  #grantedFrom = 0
  #working = 2

  constructor(world: Environment) {
    this.#world = world
    for (const number of [0, 1]) {
      const client = new SimClient(world, `locker${number}`)
      client.run(() => this.#compete(client))
    }
  }

  missing(): string | undefined {
    return this.#working > 0 ? 'a consumer cannot release its lock' : undefined
  }

  async #compete(client: SimClient): Promise<void> {
    const { history, scenario } = this.#world
    const mqSet = [{ topic: Topic.ORDERED, brokerName: brokerNameOf(scenario), queueId: 0 }]
    const body = { consumerGroup: 'Locking', clientId: client.name, mqSet }
    const unlock = { code: RequestCode.UNLOCK_BATCH_MQ, body }
    /** An unlock without a response may still take effect, after any later lock. */
    let mayLoseLock = false
    while (this.#world.phase === 'trouble') {
      await client.pause(400)
      const { appliedPosition } = history
      if (!isGranted(await client.ask({ code: RequestCode.LOCK_BATCH_MQ, body }))) continue
      // docs/reference/remoting.md: "A leader with a full disk also grants new ones"
      // docs/reference/remoting.md: "The next leader knows only the locks with a record from the
      // last 33 s that retention has not deleted."
      const mayLackRecord = history.hasFilledDisk || history.deletedBelow > this.#grantedFrom
      const holder = mayLackRecord ? client : (this.#holder ?? client)
      ensure(holder === client, `${client.name} gets the lock that ${holder.name} holds`)
      this.#holder = mayLoseLock ? undefined : client
      this.#grantedFrom = appliedPosition
      if (this.#world.random() < 0.8) continue
      this.#holder = undefined
      if ((await client.ask(unlock))?.code !== ResponseCode.SUCCESS) mayLoseLock = true
    }
    if (this.#holder === client) this.#holder = undefined
    await client.insist(unlock)
    this.#working--
  }
}

export function isGranted(response: RemotingCommand | undefined): boolean {
  if (response?.code !== ResponseCode.SUCCESS) return false
  return JSON.parse(response.body.toString()).lockOKMQSet.length > 0
}
