/**
 * The remoting applications of one broker group: two push consumers that share its queues, the
 * first of which also sends, and a POP consumer. Their processes keep the timeouts, pauses and
 * heartbeats of the real clients, because those decide how long a message waits.
 */
import type { RequestInit } from '@ringledger/network'
import {
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  RocketMqVersion,
  type StoredMessage,
} from '@ringledger/protocol'
import { DRAIN_TIMES } from '../../../../packages/network/src/group/connection-drain.ts'
import { CALM_DELAY_MS, type CalmOracle } from '../../../harness/calm-oracle.ts'
import { POLL_MS, type Request, SimClient } from '../../clients/client.ts'
import { keepPopping } from '../../clients/pop-consumer.ts'
import { PushConsumer } from '../../clients/push-consumer.ts'
import { sendRequest } from '../../requests.ts'
import { ORDERS, Reader, subscriberOf } from '../applications.ts'
import type { BrokerGroup } from '../broker-group.ts'
import { nameOf, QUEUE_IDS, ROUTED } from '../history.ts'
import { POPPING } from '../standby/consumers.ts'
import type { CalmScenario, Dialect } from './scenario.ts'

const TIMEOUT_MS = 3_000
const POLL_TIMEOUT_MS = 30_000
const HEARTBEAT_MS = 30_000
const INVISIBLE_MS = 60_000
/** By so much a reset can trail the response before it, through a follower. */
const RESET_LAG_MS = 10
const PAUSE_AFTER_FAILED_PULL_MS = { java5: 1_000, java4: 1_000, go: 3_000 }
const { SUCCESS, PULL_NOT_FOUND, PULL_RETRY_IMMEDIATELY } = ResponseCode
const PULL_RESULTS: readonly number[] = [SUCCESS, PULL_NOT_FOUND, PULL_RETRY_IMMEDIATELY]

class RealisticClient extends SimClient {
  readonly #world: BrokerGroup
  readonly #dialect: Dialect

  constructor(world: BrokerGroup, name: string, dialect: Dialect) {
    super(world, `${name}-${world.name}`)
    this.#world = world
    this.#dialect = dialect
    this.language = dialect === 'go' ? 'GO' : 'JAVA'
    if (dialect !== 'java5') this.version = RocketMqVersion.V4_9_4
    this.greets = dialect === 'java5'
  }

  override async ask(
    request: Request,
    about?: string,
    address?: string,
  ): Promise<RemotingCommand | undefined> {
    const { loop } = this.#world
    // No real client sends one because a request has failed.
    if (request.code === RequestCode.HEART_BEAT && address === undefined) return undefined
    const isPull = request.code === RequestCode.PULL_MESSAGE
    const isPoll = isPull || request.code === RequestCode.POP_MESSAGE
    const timeoutMs = isPoll ? POLL_TIMEOUT_MS : TIMEOUT_MS
    const endMs = loop.nowMs + timeoutMs
    const response = await super.ask({ ...request, timeoutMs }, about, address)
    // Go does not fail the requests of a connection that is reset.
    if (response === undefined && this.#dialect === 'go')
      await loop.pass(Math.max(0, endMs - loop.nowMs))
    if (isPull && !PULL_RESULTS.includes(response?.code)) {
      await loop.pass(PAUSE_AFTER_FAILED_PULL_MS[this.#dialect])
    }
    return response
  }

  /** Java tells its subscriptions to a leader that has no heartbeat yet. */
  override responseTo(command: RemotingCommand): RequestInit {
    const isAsked = command.code === RequestCode.GET_CONSUMER_RUNNING_INFO
    if (!isAsked || this.#dialect === 'go') return super.responseTo(command)
    const [{ messageModel, subscriptionDataSet }] = this.heartbeat.body.consumerDataSet
    const report = { properties: { messageModel }, subscriptionSet: subscriptionDataSet }
    return { code: SUCCESS, body: Buffer.from(JSON.stringify(report)) }
  }

  /** To every address in the route. The first period is shorter, as if it had started earlier. */
  async keepAlive(): Promise<void> {
    const { loop, random, name } = this.#world
    for (let share = random(); this.#world.phase !== 'idle'; share = 1) {
      const route = (await this.routeOf(ORDERS)) ?? (await this.routeOf(ORDERS))
      const own = route?.brokerDatas.find(({ brokerName }) => brokerName === name)
      for (const address of Object.values(own?.brokerAddrs ?? {})) {
        this.run(() => this.ask(this.heartbeat as Request, '', address))
      }
      await loop.pass(share * HEARTBEAT_MS)
    }
  }
}

/** Returns the function that sends the next message. */
export function startRemoting(world: BrokerGroup, oracle: CalmOracle): () => Promise<void> {
  const { dialect, popsInOrder } = world.scenario.calm as CalmScenario
  const topic = `${ORDERS} of ${world.name}`
  const listenerOf = (group: string, isOrdered: boolean) => {
    const reader = `${group} of ${world.name}`
    oracle.addReader({ name: reader, topic, isOrdered, limitMs: CALM_DELAY_MS })
    return (name: string) => oracle.onDelivered(reader, name)
  }
  const consume = listenerOf(Reader.PUSH, true)
  const isRunning = () => world.phase !== 'idle'
  const listener = (message: StoredMessage) => consume(nameOf(message))
  // Go waits 30 s for a pull that crosses a reset, and by default has no pause between pulls.
  const habits = { isRunning, listener, pullsAtOnce: dialect === 'go' }
  const [sender] = ['billing0', 'billing1'].map((name) => {
    const client = new RealisticClient(world, name, dialect)
    const consumer = new PushConsumer(client, subscriberOf(Reader.PUSH), habits)
    client.run(() => client.keepAlive())
    // By then the other one is listed too.
    world.loop.plan(world.loop.director, 500, () => consumer.start())
    return client
  })
  const popper = new RealisticClient(world, 'popper', 'java5')
  const times = { invisibleTime: INVISIBLE_MS, pollTime: POLL_MS }
  const fields = { consumerGroup: POPPING, topic: ORDERS, order: popsInOrder, ...times }
  const consumePopped = listenerOf(POPPING, popsInOrder)
  popper.run(() => keepPopping(popper, fields, isRunning, consumePopped))
  let count = 0
  const { loop } = world
  let sentMs = loop.nowMs
  let respondedMs = loop.nowMs
  return () =>
    loop.call(sender.thread, async () => {
      const queueId = QUEUE_IDS[count % QUEUE_IDS.length]
      const name = `${ROUTED}${world.name}-${count++}`
      oracle.onSend({ name, topic, key: `${queueId}`, workMs: 0 })
      const send = () => sender.ask(sendRequest(ORDERS, name, { e: queueId }), name)
      // docs/guarantees.md: "A send can cross the reset of its connection after a pause of 500 ms.
      // Except with Java after 5.3.1, so can one that overlaps or directly follows another". It has
      // not arrived then, so its repetition must not be a duplicate.
      const followsAtOnce = dialect !== 'java5' && loop.nowMs - respondedMs <= RESET_LAG_MS
      const mayCross = followsAtOnce || loop.nowMs - sentMs >= DRAIN_TIMES.quietMs
      sentMs = loop.nowMs
      const response = (await send()) ?? (mayCross ? await send() : undefined)
      respondedMs = loop.nowMs
      oracle.onSent(
        name,
        response?.code === SUCCESS ? undefined : (response?.remark ?? 'no response'),
      )
    })
}
