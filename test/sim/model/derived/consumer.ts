/** A consumer process of one kind, which stays connected to every leader until it crashes. */
import { LedgerError } from '@ringledger/base'
import { type Credentials, RequestCode, ResponseCode } from '@ringledger/protocol'
import { FilterType, framed } from '../../../../packages/grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../../../packages/grpc/src/rocketmq/status.ts'
import { APPLICATION } from '../../broker/settings.ts'
import type { Ask } from '../../clients/client.ts'
import { GrpcChannel } from '../../clients/grpc-channel.ts'
import { ClientType, headersOf } from '../../clients/grpc-client.ts'
import { GrpcConsumer } from '../../clients/grpc-consumer.ts'
import { pop } from '../../clients/pop-consumer.ts'
import { consumerHeartbeat } from '../../clients/push-consumer.ts'
import { PushQueue } from '../../clients/push-queue.ts'
import { Client } from '../../clients/script-client.ts'
import { ensure } from '../../failure.ts'
import type { Broker, Cluster } from '../cluster.ts'

export const TOPIC = 'T'
export const INVISIBLE_MS = 1_000
const KEEP_ALIVE_MS = 300
const MAX_REQUESTS = 100

export type Kind = 'pull' | 'pop' | 'grpc'
/** `fail`: has it retried. `hold`: reports nothing, as in a crash. */
export type Verdict = 'ack' | 'fail' | 'hold'

export interface Listener {
  /** `isRetry`: it comes from a retry topic. */
  onMessage(name: string, isRetry: boolean): Verdict
  onAcknowledged(name: string): void
}

export interface ConsumerOptions {
  readonly group: string
  readonly kind: Kind
  readonly tags: string
  readonly clientId: string
  readonly credentials?: Credentials
}

export class Consumer {
  readonly #cluster: Cluster
  readonly #options: ConsumerOptions
  readonly #client: Client
  readonly #sessions = new Map<string, GrpcChannel>()
  #keeping: Promise<void> | undefined
  #isRunning = false

  constructor(cluster: Cluster, options: ConsumerOptions) {
    this.#cluster = cluster
    this.#options = options
    this.#client = new Client(cluster, options.clientId, options.credentials ?? APPLICATION)
  }

  /** `brokers`: those in the route, at any time. */
  start(brokers: () => readonly Broker[]): void {
    this.#isRunning = true
    this.#keeping = (async () => {
      for (; this.#isRunning; await this.#cluster.loop.pass(KEEP_ALIVE_MS)) {
        for (const broker of brokers()) await this.greet(broker).catch(ignoreNetworkError)
      }
    })()
  }

  async crash(): Promise<void> {
    this.#isRunning = false
    await this.#keeping
    for (const session of this.#sessions.values()) session.close()
    await this.#client.close().catch(ignoreNetworkError)
  }

  async terminate(broker: Broker): Promise<void> {
    await this.#grpcAt(broker).terminate()
  }

  async greet({ leader, address }: Broker): Promise<void> {
    const { group, kind, tags, clientId } = this.#options
    if (leader === undefined) return
    if (kind === 'grpc') return this.#openSession(address)
    const topics = [TOPIC, `%RETRY%${group}`]
    const subscriber = { group, topics, filter: { expression: tags }, subVersion: 1 }
    await this.#client.ask(address, consumerHeartbeat(clientId, subscriber))
  }

  #openSession(address: string): void {
    if (this.#sessions.get(address)?.isClosed === false) return
    const [group, topic] = [{ name: this.#options.group }, { name: TOPIC }]
    const expression = { expression: this.#options.tags, type: FilterType.TAG }
    const subscription = { group, subscriptions: [{ topic, expression }] }
    const settings = { clientType: ClientType.SIMPLE, subscription }
    const session = new GrpcChannel(address)
    const listener = { onMessage() {}, onEnd: () => session.close() }
    const request = framed('TelemetryCommand', { settings })
    session.open(headersOf('Telemetry', this.#client), request, true, listener)
    this.#sessions.set(address, session)
  }

  /** Takes all that one broker group has for it. False: that has rejected it. */
  async consume(broker: Broker, listener: Listener, fromFollower = false): Promise<boolean> {
    const { group, kind } = this.#options
    if (kind === 'grpc') return await this.#repeat(() => this.#receive(broker, listener))
    await this.greet(broker)
    if (kind === 'pop' && !(await this.#repeat(() => this.#pop(broker, listener)))) return false
    const follower = broker.nodes.find((node) => fromFollower && node !== broker.leader)
    const source = follower && `${follower.host.address}:10911`
    // Java's push consumers pull their retry topic also in POP mode.
    for (const topic of [...(kind === 'pull' ? [TOPIC] : []), `%RETRY%${group}`]) {
      const { readable = 0 } = (await this.#client.queuesOf(broker, topic)) ?? {}
      for (let queueId = 0; queueId < readable; queueId++) {
        const ask = this.#askFor(broker, source)
        if (!(await this.#drain(ask, topic, queueId, listener))) return false
      }
    }
    return true
  }

  /** `take` returns the number of messages, or undefined after a rejection. */
  async #repeat(take: () => Promise<number | undefined>): Promise<boolean> {
    for (let round = 0; ; round++) {
      ensure(round < MAX_REQUESTS, `${this.#client.name} never reaches the end`)
      const count = await take()
      if (!count) return count === 0
    }
  }

  /** It pulls from `follower` until that has nothing more. */
  #askFor({ address }: Broker, follower: string | undefined): Ask {
    return async (request) => {
      if (follower !== undefined && request.code === RequestCode.PULL_MESSAGE) {
        const response = await this.#client.ask(follower, request)
        if (Number(response.ext.nextBeginOffset) !== request.ext?.queueOffset) return response
        follower = undefined
      }
      return await this.#client.ask(address, request)
    }
  }

  async #drain(ask: Ask, topic: string, queueId: number, listener: Listener): Promise<boolean> {
    const { group, tags } = this.#options
    const isRetry = topic !== TOPIC
    const done: string[] = []
    const queue = new PushQueue(topic, queueId, {
      ...{ ask, group, filter: { expression: isRetry ? '*' : tags }, subVersion: 1 },
      // By default, a consumer without an offset starts at the end.
      startsAt: isRetry ? undefined : 'max',
      async listener(message) {
        const verdict = listener.onMessage(`${message.body}`, isRetry)
        if (verdict === 'ack') done.push(`${message.body}`)
        return verdict === 'ack' || (verdict === 'fail' && (await queue.sendBack(message, 0)))
      },
    })
    const isServed = await queue.drain({ maxPulls: MAX_REQUESTS })
    for (const name of (await queue.commit()) ? done : []) listener.onAcknowledged(name)
    return isServed
  }

  async #pop({ address }: Broker, listener: Listener): Promise<number | undefined> {
    const { group: consumerGroup, tags: exp } = this.#options
    const fields = { consumerGroup, topic: TOPIC, exp, invisibleTime: INVISIBLE_MS, initMode: 1 }
    const { isServed, messages } = await pop(this.#client.askAt(address), fields)
    for (const popped of messages) {
      const verdict = listener.onMessage(popped.text, popped.isRetry)
      if (verdict === 'fail') await popped.changeInvisibleTime(500)
      if (verdict === 'ack' && (await popped.ack())?.code === ResponseCode.SUCCESS) {
        listener.onAcknowledged(popped.text)
      }
    }
    return isServed ? messages.length : undefined
  }

  async #receive(broker: Broker, listener: Listener): Promise<number | undefined> {
    const { group, tags: expression } = this.#options
    const grpc = this.#grpcAt(broker)
    const wanted = { queue: broker.name, batchSize: 32, invisibleMs: INVISIBLE_MS, pollMs: 1 }
    const { isServed, messages } = await grpc.receive({ ...wanted, filter: { expression } })
    if (!isServed) return undefined
    const blocked = new Set<number>()
    for (const message of messages) {
      const { receiptHandle, queueId } = message.systemProperties
      if (blocked.has(queueId)) continue
      const verdict = listener.onMessage(`${message.body}`, receiptHandle.split(' ')[4] !== '0')
      if (verdict === 'ack') {
        if ((await grpc.ack(message)) === GrpcCode.OK) listener.onAcknowledged(`${message.body}`)
        else blocked.add(queueId)
        continue
      }
      // A reader is ordered, so it leaves the rest of the queue's batch.
      if (group === 'B') blocked.add(queueId)
      if (verdict === 'fail') await grpc.changeInvisibleTime(message, 500)
    }
    return messages.length
  }

  #grpcAt({ address }: Broker): GrpcConsumer {
    return new GrpcConsumer(this.#client.callAt(address), this.#options.group, TOPIC)
  }
}

function ignoreNetworkError(error: unknown): void {
  if (!(error instanceof LedgerError)) throw error
}
