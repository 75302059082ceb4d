/**
 * A consumer group that pops, and one that pops and never acknowledges. Owns the promises of POP: a
 * message is invisible for its time, does not return after a timely acknowledgement, and returns
 * until it is acknowledged, whatever the other group does.
 */

import { formatProperties, RequestCode, ResponseCode } from '@ringledger/protocol'
import { popRequest } from '../../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { SimClient } from '../clients/client.ts'
import { type Held, type Popped, pop } from '../clients/pop-consumer.ts'
import { ensure } from '../failure.ts'
import { messagesIn, pullRequest, sendRequest } from '../requests.ts'
import type { Environment, Model } from './environment.ts'
import { nameOf, QUEUE_IDS, type Sent, TOLERANCE_MS, Topic } from './history.ts'
import { hasDefaultRetention } from './retention-modes.ts'
import { brokerNameOf, pick } from './settings.ts'

const CONSUMERS = 2
/** Its pull retry topic has the V1 name of the POP retry topic of `G`. */
const NAMESAKE = `G_${Topic.MIXED}`
const NAMESAKE_ROUNDS = 6
const FOREIGN = 'retry-of-namesake'
const STUCK_POPS = 40
const STUCK_INVISIBLE_MS = 2 * 24 * 3_600_000

/** The first delivery of a message. Later ones may overlap: a failover can return it twice. */
interface Lease {
  readonly askedMs: number
  hiddenUntilMs: number
  isSettled: boolean
}

function hasNamesake({ seed }: { readonly seed: number }): boolean {
  return seed % 2 === 0
}

export class PopConsumers implements Model {
  readonly #world: Environment
  readonly #leases = new Map<Sent, Lease | undefined>()
  readonly #consumed = new Set<Sent>()

  constructor(world: Environment) {
    this.#world = world
    for (let number = 0; number < CONSUMERS; number++) {
      const client = new SimClient(world, `pop${number}`)
      client.run(() => this.#consume(client))
    }
    const stuck = new SimClient(world, 'stuck')
    if (world.scenario.hasStuckGroup) stuck.run(() => this.#hoard(stuck))
    if (hasNamesake(world.scenario)) {
      const namesake = new SimClient(world, 'collidingRetryTopic')
      namesake.run(() => this.#retryAsNamesake(namesake))
    }
  }

  missing(): string | undefined {
    const { history, scenario } = this.#world
    const mayLose = !hasDefaultRetention(scenario)
    // docs/concepts/delivery.md: "reaches every subscribed consumer group within the retention
    // period"
    const lost = QUEUE_IDS.flatMap((queueId) => history.unitsOf(Topic.MIXED, queueId)).find(
      (unit) => !this.#consumed.has(unit.sent as Sent) && !(mayLose && history.isDeleted(unit)),
    )
    if (lost === undefined) return undefined
    const what = this.#leases.has(lost.sent as Sent) ? 'never returns' : 'is never popped'
    return `${lost.sent?.name} at offset ${lost.queueOffset} of queue ${lost.queueId} ${what}`
  }

  async #hoard(client: SimClient): Promise<void> {
    const more = { consumerGroup: 'Stuck', maxMsgNums: '1', invisibleTime: `${STUCK_INVISIBLE_MS}` }
    for (let popped = 0; popped < STUCK_POPS && this.#world.phase === 'trouble';) {
      const response = await client.ask(popRequest(more))
      if (response?.code === ResponseCode.SUCCESS) popped++
      else await client.pause(40)
    }
  }

  /** Its consumer group is created before or after the first POP retries. */
  async #retryAsNamesake(client: SimClient): Promise<void> {
    const world = this.#world
    const topic = `%RETRY%${NAMESAKE}`
    const i = formatProperties(new Map([['RETRY_TOPIC', 'Other']]))
    await client.pause(world.scenario.faultPhaseMs / 2)
    for (let round = 0; round < NAMESAKE_ROUNDS && world.phase === 'trouble'; round++) {
      await client.ask(sendRequest(topic, FOREIGN, { c: 'TBW102', d: 1, i }))
      const response = await client.ask(pullRequest({ consumerGroup: NAMESAKE, topic }))
      const body = response?.body ?? Buffer.alloc(0)
      for (const message of messagesIn(body)) {
        const name = nameOf(message)
        ensure(name === FOREIGN, `${NAMESAKE} gets ${name}, a retry of G`)
      }
      await client.pause(300)
    }
  }

  async #consume(client: SimClient): Promise<void> {
    const world = this.#world
    const { loop, random, scenario } = world
    while (world.phase !== 'idle') {
      await client.pause(world.phase === 'calm' ? 20 : 120)
      if (client.misbehaves(0.1)) await this.#look(client)
      const askedMs = loop.nowMs
      const { code, messages } = await pop(client.askAt(), {
        ...{ consumerGroup: 'G', topic: Topic.MIXED, invisibleTime: scenario.invisibleMs },
        maxMsgNums: pick(random, [2, 8, 32]),
        pollTime: pick(random, [0, 1_200]),
        bornTime: random() < 0.3 ? loop.wallMs() : 0,
      })
      if (code !== ResponseCode.SUCCESS) continue
      ensure(messages.length > 0, 'a pop succeeds without messages')
      const leases = messages.map((popped) => this.#onPopped(client, popped, askedMs))
      await Promise.all(messages.map((popped, at) => this.#handle(client, popped, leases[at])))
    }
  }

  /** Requests that show messages and change nothing. */
  async #look(client: SimClient): Promise<void> {
    const { NOTIFICATION, PEEK_MESSAGE, POLLING_INFO } = RequestCode
    const code = pick(this.#world.random, [NOTIFICATION, PEEK_MESSAGE, POLLING_INFO])
    const times = { pollTime: '700', bornTime: `${this.#world.loop.wallMs()}` }
    await client.ask({ ...popRequest(times), code })
  }

  #onPopped(client: SimClient, { message, isRetry, receipt }: Popped, askedMs: number) {
    const { history, loop, clocks, scenario } = this.#world
    ensure(nameOf(message) !== FOREIGN, `G gets a retry of ${NAMESAKE}`)
    const sent = history.sentAs(message)
    const earlier = sent.copies.length === 1 ? this.#leases.get(sent) : undefined
    this.#world.say(client.name, `pops ${sent.name}: ${receipt}`)
    if (earlier !== undefined) {
      ensure(!earlier.isSettled, `${sent.name} returns after a timely acknowledgement`)
      // docs/guarantees.md: "after a failover they may be redelivered early"
      const earlyMs = earlier.hiddenUntilMs - loop.nowMs - clocks.spreadMs(earlier.askedMs)
      ensure(earlyMs <= TOLERANCE_MS, `${sent.name} returns ${Math.round(earlyMs)} ms early`)
    }
    // docs/design/pop.md: "A leader failure in between redelivers the message twice."
    if (this.#leases.has(sent)) {
      this.#world.count('redelivered')
      this.#leases.set(sent, undefined)
      return undefined
    }
    const lease = { askedMs, hiddenUntilMs: askedMs + scenario.invisibleMs, isSettled: false }
    this.#leases.set(sent, isRetry ? undefined : lease)
    return lease
  }

  async #handle(client: SimClient, first: Popped, lease: Lease | undefined): Promise<void> {
    const { history, random, scenario } = this.#world
    const sent = history.sentAs(first.message)
    const popped = client.misbehaves(0.1) ? await this.#extend(client, first, lease) : first
    if (client.misbehaves(0.2)) return
    if (client.misbehaves(0.1)) await client.pause(500)
    this.#consumed.add(sent)
    const isBatch = random() < 0.2
    for (let attempt = 0; attempt < 2; attempt++) {
      const response = await (isBatch ? popped.ackInBatch(brokerNameOf(scenario)) : popped.ack())
      if (response?.code !== ResponseCode.SUCCESS) continue
      if (lease !== undefined && this.#holds(lease)) lease.isSettled = true
      return
    }
  }

  async #extend(client: SimClient, popped: Held, lease: Lease | undefined): Promise<Held> {
    const { loop, scenario } = this.#world
    await client.pause(100)
    const askedMs = loop.nowMs
    const extended = await popped.changeInvisibleTime(scenario.invisibleMs)
    if (extended === undefined) return popped
    if (lease !== undefined && this.#holds(lease)) {
      lease.hiddenUntilMs = askedMs + scenario.invisibleMs
    }
    return extended
  }

  /** No broker can think that its time is over. */
  #holds({ askedMs, hiddenUntilMs }: Lease): boolean {
    const { loop, clocks } = this.#world
    // docs/concepts/delivery.md: "the invisibility timeout of a popped message expires"
    // docs/guarantees.md: "after a failover they may be redelivered early"
    return loop.nowMs + clocks.spreadMs(askedMs) + TOLERANCE_MS < hiddenUntilMs
  }
}
