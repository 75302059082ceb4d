/**
 * A producer, consumers and an operator of a consumer group in key order. One key keeps failing
 * until after the faults. Owns the promises that all other keys finish meanwhile, that whatever
 * frees a key wakes a long poll, and that no lag remains.
 */

import type { BlockedKeys } from '@ringledger/protocol'
import { formatProperties, RequestCode, ResponseCode } from '@ringledger/protocol'
import { GrpcCode } from '../../../../packages/grpc/src/rocketmq/status.ts'
import { POLL_MS, type Request, SimClient } from '../../clients/client.ts'
import { ClientType, SimGrpcClient } from '../../clients/grpc-client.ts'
import { GrpcConsumer } from '../../clients/grpc-consumer.ts'
import { pop } from '../../clients/pop-consumer.ts'
import { ensure } from '../../failure.ts'
import type { Environment, Model } from '../environment.ts'
import { QUEUE_IDS } from '../history.ts'
import { createTopic, Operator, plainSend } from '../operator.ts'
import { ADMIN, pick } from '../settings.ts'
import { type Delivery, KeyLedger } from './key-ledger.ts'
import type { KeyScenario } from './scenario.ts'

const GROUP = 'ByKey'
const FAILING_KEY = 'x'
const KEYS = [...'aaabcdefgh', FAILING_KEY, FAILING_KEY]
const OLD_TAGS = 'Wanted'
const NEW_TAGS = 'Wanted||Added'
/** Until the log says that the filters differ. */
const MARKED_MS = 2_000
const RETRY_MS = 600
/** The messages of a push consumer return so long after it has lost its connection. */
const RETURN_MS = 1_000
/** After the faults, only a wake-up ends a remoting consumer's poll before `STALL_MS`. */
const LONG_POLL_MS = 20_000
const STALL_MS = 15_000
/** Until the last fault has ended, and the clients have noticed their broken connections. */
const RECOVERY_MS = 4_000
const { SUCCESS } = ResponseCode

interface Received {
  readonly body: string
  readonly queueId: number
  readonly offset: number
  /** Of the request. */
  readonly tags: string
  acknowledge(): Promise<boolean>
  fail(): Promise<boolean>
}

export class KeyClients implements Model {
  readonly #world: Environment
  readonly #keys: KeyScenario
  readonly #topic: string
  readonly #ledgers: readonly KeyLedger[]
  readonly #admin: SimClient
  #sentCount = 0
  #attemptCount = 0
  #recoveredMs = Number.POSITIVE_INFINITY
  #deliveredMs = 0
  #isHealed = false
  #lag = Number.NaN

  constructor(world: Environment, keys: KeyScenario) {
    this.#world = world
    this.#keys = keys
    // Each broker group has its own, so that a gRPC call stays there.
    this.#topic = `Keyed${world.scenario.group}`
    this.#ledgers = QUEUE_IDS.map((queueId) => new KeyLedger(world, this.#topic, queueId))
    this.#admin = new SimClient(world, 'keyAdmin')
    if (world.scenario.hasUsers) this.#admin.credentials = ADMIN
  }

  async setUp(): Promise<void> {
    const { hasQuotas, tiering } = this.#world.scenario
    const topic = this.#topic
    const attributes = {
      '+order.level': 'key',
      ...(hasQuotas && { '+quota.receive.messages': '20' }),
    }
    const body = { groupName: GROUP, consumeMessageOrderly: true, retryMaxTimes: 1_000, attributes }
    await new Operator(this.#world).admitApplications()
    await this.#admin.insist(createTopic(topic, tiering && '+tiered.retention.time=90d'))
    await this.#admin.insist({ code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
    for (const queueId of this.#keys.startsAtCreation ? [] : QUEUE_IDS) {
      await this.#admin.insist(this.#resetRequest(queueId, 0))
    }
    if (this.#keys.addsTag) await this.#beginDeployment()
    for (let count = 0; count < 16; count++) await this.#send(this.#admin)
  }

  /** Both versions have polled before the first fault. */
  async #beginDeployment(): Promise<void> {
    const names = { consumerGroup: GROUP, topic: this.#topic, order: true }
    for (const exp of [OLD_TAGS, NEW_TAGS]) {
      while (!(await pop(this.#admin.askAt(), { ...names, exp })).isServed);
    }
    await this.#world.loop.pass(MARKED_MS)
  }

  #tagsOf(isFirst: boolean): string {
    return this.#keys.addsTag && (!isFirst || this.#isHealed) ? NEW_TAGS : OLD_TAGS
  }

  start(): void {
    const world = this.#world
    const producer = new SimClient(world, 'keyProducer')
    producer.run(async () => {
      for (; world.phase === 'trouble'; await producer.pause(world.scenario.sendMs)) {
        await Promise.all([this.#send(producer), this.#send(producer)])
      }
      this.#recoveredMs = world.loop.nowMs + RECOVERY_MS
    })
    for (const [at, kind] of this.#keys.consumers.entries()) {
      if (kind === 'remoting') this.#startPopping(new SimClient(world, `keyPopper${at}`), at === 0)
      else this.#startReceiving(`keyReceiver${at}`, kind === 'push', at === 0)
    }
    this.#admin.run(async () => {
      while (world.phase !== 'idle') {
        await this.#operate(pick(world.random, this.#ledgers))
        await this.#admin.pause(400)
      }
    })
  }

  missing(): string | undefined {
    const { nowMs } = this.#world.loop
    if (nowMs < this.#recoveredMs) return 'the producer in key order gets no response'
    const open = this.#ledgers.flatMap((ledger) => ledger.open())
    const other = open.find(({ name }) => name[0] !== FAILING_KEY)
    // docs/design/pop.md: "A key that fills the window stops its queue"
    this.#isHealed ||= other === undefined || this.#keys.hasSmallWindows
    const late = other ?? open[0]
    if (late === undefined)
      return this.#lag === 0 ? undefined : `${GROUP} has a lag of ${this.#lag}`
    const stalledMs = nowMs - Math.max(this.#deliveredMs, this.#recoveredMs)
    ensure(stalledMs < STALL_MS, `no long poll is woken for ${late.name}`)
    return `${late.name} is never delivered in key order`
  }

  async #send(client: SimClient): Promise<void> {
    const { random } = this.#world
    const key = pick(random, KEYS)
    // During a deployment, a new leader would wait for a minute at a message that nobody wants.
    const [other, share] = this.#keys.addsTag ? ['Added', 0.3] : ['Unwanted', 0.1]
    const tag = random() < share ? other : 'Wanted'
    const name = `${key}${tag}${this.#sentCount++}`
    const ledger = pick(random, this.#ledgers)
    const properties = new Map(Object.entries({ UNIQ_KEY: name, TAGS: tag, __SHARDINGKEY: key }))
    const fields = { e: ledger.queueId, i: formatProperties(properties) }
    const body = `${name} ${'.'.repeat(pick(random, [0, 100, 1_200]))}`
    const response = await client.ask(plainSend(this.#topic, body, fields), name)
    if (response?.code !== SUCCESS || tag === 'Unwanted') return
    ledger.note(name, Number(response.ext.queueOffset))
  }

  #startPopping(client: SimClient, isFirst: boolean): void {
    const world = this.#world
    const { invisibleMs } = world.scenario
    const names = { consumerGroup: GROUP, topic: this.#topic }
    const wanted = { ...names, order: true, invisibleTime: invisibleMs }
    client.run(async () => {
      let attemptId = ''
      for (let isServed = false; world.phase !== 'idle';) {
        const askedMs = world.loop.nowMs
        const isLong = isServed && askedMs > this.#recoveredMs
        const pollTime = `${isLong ? LONG_POLL_MS : pick(world.random, [0, 1_200])}`
        const maxMsgNums = pick(world.random, ['2', '8'])
        attemptId ||= `${++this.#attemptCount}`
        const exp = this.#tagsOf(isFirst)
        const result = await pop(client.askAt(), {
          ...wanted,
          exp,
          attemptId,
          pollTime,
          maxMsgNums,
        })
        if (result.code !== undefined) attemptId = ''
        isServed = result.isServed
        for (const one of result.messages) {
          this.#handle(client, askedMs, invisibleMs, {
            ...{ body: one.text, queueId: one.queueId, offset: one.offset, tags: exp },
            acknowledge: async () => (await one.ack())?.code === SUCCESS,
            fail: async () => (await one.changeInvisibleTime(RETRY_MS)) !== undefined,
          })
        }
        if (!isLong) await client.pause(100)
      }
    })
  }

  #startReceiving(name: string, isPush: boolean, isFirst: boolean): void {
    const world = this.#world
    const { invisibleMs } = world.scenario
    const consumer = { group: GROUP, clientType: isPush ? ClientType.PUSH : ClientType.SIMPLE }
    const view = Object.create(world, {
      groups: { value: [world] },
      say: { value: world.say.bind(world) },
      count: { value: world.count.bind(world) },
    })
    const client = new SimGrpcClient(view, name, this.#topic, consumer)
    const wanted = { batchSize: 8, invisibleMs, pollMs: POLL_MS }
    const receive = async (queueId: number): Promise<void> => {
      const queue = client.queues[queueId]
      if (queue === undefined) return
      const call = client.callAt(() => client.addressOf(queue))
      const grpc = new GrpcConsumer(call, GROUP, this.#topic)
      const askedMs = world.loop.nowMs
      const filter = { expression: this.#tagsOf(isFirst) }
      for (const message of (await grpc.receive({ ...wanted, queue, isPush, filter })).messages) {
        const { queueId, queueOffset } = message.systemProperties
        this.#handle(client.process, askedMs, isPush ? RETURN_MS : invisibleMs, {
          ...{ body: `${message.body}`, queueId, offset: Number(queueOffset) },
          tags: filter.expression,
          acknowledge: async () => (await grpc.ack(message)) === GrpcCode.OK,
          fail: async () => (await grpc.changeInvisibleTime(message, RETRY_MS)) === GrpcCode.OK,
        })
      }
    }
    for (const queueId of isPush ? QUEUE_IDS : [0]) {
      client.process.run(async () => {
        for (; world.phase !== 'idle'; await client.process.pause(100)) await receive(queueId)
      })
    }
  }

  /** Like a push consumer, it asks for more while it processes a batch concurrently. */
  #handle(client: SimClient, askedMs: number, heldMs: number, received: Received): void {
    const world = this.#world
    const { loop } = world
    const name = received.body.split(' ')[0] as string
    const ledger = this.#ledgers[received.queueId] as KeyLedger
    const delivery: Delivery = { askedMs, receivedMs: loop.nowMs, heldUntilMs: askedMs + heldMs }
    world.say(client.name, `gets ${name} at ${received.queueId}/${received.offset}`)
    world.count('keyDeliveries')
    const tag = name.slice(1).replace(/\d+$/, '')
    ensure(received.tags.split('||').includes(tag), `${name} is delivered despite the filter`)
    ledger.onDelivered(ledger.note(name, received.offset), delivery)
    this.#deliveredMs = loop.nowMs
    client.run(async () => {
      await client.pause(client.misbehaves(0.1) ? 1_000 : 40)
      if (client.misbehaves(0.05)) return
      if (client.misbehaves(0.1) || (name[0] === FAILING_KEY && !this.#isHealed)) {
        delivery.heldUntilMs = Math.min(delivery.heldUntilMs, loop.nowMs + RETRY_MS)
        delivery.hasFailed = true
        if (await received.fail()) delivery.endedMs = loop.nowMs
        return
      }
      delivery.ack = 'sent'
      if (!(await received.acknowledge())) return
      delivery.endedMs = loop.nowMs
      if (ledger.isInTime(delivery)) delivery.ack = 'timely'
    })
  }

  async #operate(ledger: KeyLedger): Promise<void> {
    const admin = this.#admin
    const ext = { consumerGroup: GROUP, topic: this.#topic, queueId: ledger.queueId }
    const offset = await admin.ask({ code: RequestCode.QUERY_CONSUMER_OFFSET, ext })
    if (offset?.code === SUCCESS) ledger.onConsumerOffset(Number(offset.ext.offset))
    if (this.#keys.resets && admin.misbehaves(0.2)) {
      this.#world.count('keyResets')
      const request = this.#resetRequest(ledger.queueId)
      await ledger.reset(async () => (await admin.ask(request))?.code === SUCCESS)
    }
    if (admin.misbehaves(0.2)) await this.#unblock()
    if (!this.#isHealed) return
    const response = await admin.ask({ code: RequestCode.GET_MESSAGE_ACCOUNTING, ext })
    if (response?.code !== SUCCESS) return
    const { topics } = JSON.parse(response.body.toString())
    this.#lag = topics.find(({ topic }) => topic === this.#topic)?.waiting
  }

  async #unblock(): Promise<void> {
    const names = { consumerGroup: GROUP, topic: this.#topic }
    const list = await this.#admin.ask({ code: RequestCode.GET_BLOCKED_KEYS, ext: names })
    if (list?.code !== SUCCESS) return
    const [oldest] = (JSON.parse(list.body.toString()) as BlockedKeys).keys
    if (!oldest?.messageId) return
    const { messageId, key, queueId, offset } = oldest
    ensure(key === messageId[0], `${messageId} is listed with the key ${key}`)
    const ledger = this.#ledgers[queueId] as KeyLedger
    ledger.note(messageId, offset).isGivenUp = true
    const request = {
      code: RequestCode.DEAD_LETTER_BLOCKING_MESSAGE,
      ext: { ...names, queueId, offset },
    }
    const response = await this.#admin.ask(request, messageId)
    if (response?.code === SUCCESS) this.#world.count('unblockedKeys')
  }

  /** By default to the first message. */
  #resetRequest(queueId: number, offset = -1): Request {
    const ext = { topic: this.#topic, group: GROUP, timestamp: 0, isForce: true, queueId, offset }
    return { code: RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, ext }
  }
}
