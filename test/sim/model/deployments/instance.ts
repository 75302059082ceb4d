/**
 * One process of the application, with a client of one kind. It checks no promise of the brokers,
 * except that a long poll does not end early again and again.
 */
import { RequestCode, ResponseCode, retryTopicOf } from '@ringledger/protocol'
import { GrpcCode } from '../../../../packages/grpc/src/rocketmq/status.ts'
import { APPLICATION } from '../../broker/settings.ts'
import type { Ask } from '../../clients/client.ts'
import { type Call, GrpcConsumer } from '../../clients/grpc-consumer.ts'
import { pop } from '../../clients/pop-consumer.ts'
import { consumerHeartbeat } from '../../clients/push-consumer.ts'
import { PushQueue } from '../../clients/push-queue.ts'
import { Client } from '../../clients/script-client.ts'
import { ensure } from '../../failure.ts'
import type { Broker, Cluster } from '../cluster.ts'

export const QUEUES = 2
const POLL_MS = 3_000
const INVISIBLE_MS = 1_500
const PAUSE_MS = 300
const MAX_EARLY_POLLS = 10

export interface Filter {
  readonly expression: string
  readonly type: 'TAG' | 'SQL92'
  /** One letter each. */
  readonly tags: string
}

export type Kind = 'push' | 'litePull' | 'pop' | 'proxy' | 'grpc'

type Job = [name: string, acknowledge: () => Promise<unknown>, reject?: () => Promise<number>]

export interface Application {
  readonly group: string
  readonly topics: readonly string[]
  readonly isOrdered: boolean
  /** A message's name begins with its tag. False: the handler fails. */
  handle(instance: Instance, name: string, mayFail: boolean): boolean
  /** With it, a message that fails becomes a dead letter at once, if the client can ask for that. */
  onDeadLetter?(name: string): void
  /** Whether the pull consumer has the queue. */
  owns(instance: Instance, topic: string, queueId: number): boolean
}

export class Instance {
  readonly name: string
  readonly kind: Kind
  filter: Filter
  /** The tags of its former filters, which a request in flight may still have. */
  formerTags = ''
  isRunning = true
  /** The broker groups that have served it with its filter. */
  readonly servedAt: Set<Broker> = new Set()
  readonly #cluster: Cluster
  readonly #application: Application
  readonly #client: Client
  /** After a failover it sends nothing until the first time, and no heartbeat until the second. */
  readonly #returnsAt = new Map<Broker, { requestsMs: number; heartbeatMs: number }>()
  #subVersion = 0
  #earlyPolls = 0

  constructor(
    cluster: Cluster,
    application: Application,
    name: string,
    kind: Kind,
    filter: Filter,
  ) {
    this.#cluster = cluster
    this.#application = application
    this.#client = new Client(cluster, name, APPLICATION)
    this.name = name
    this.kind = kind
    this.filter = filter
    this.#subVersion = Math.floor(cluster.loop.nowMs)
    for (const broker of cluster.brokers) {
      this.#returnsAt.set(broker, { requestsMs: 0, heartbeatMs: 0 })
      if (this.pulls) this.#startPulling(broker)
      for (const topic of this.pulls ? [] : application.topics) {
        this.#repeat(() =>
          kind === 'grpc' ? this.#receive(broker, topic) : this.#pop(broker, topic),
        )
      }
    }
  }

  get pulls(): boolean {
    return this.kind === 'push' || this.kind === 'litePull'
  }

  /** Like Go's client, it may pull from the new leader before its next heartbeat. */
  onFailover(broker: Broker): void {
    const { loop, random } = this.#cluster
    const requestsMs = loop.nowMs + (random() < 0.5 ? 0 : 5_000 * random())
    const heartbeatMs = requestsMs + (random() < 0.5 ? 0 : 3_000)
    this.#returnsAt.set(broker, { requestsMs, heartbeatMs })
  }

  refilter(filter: Filter): void {
    this.formerTags += this.filter.tags
    this.filter = filter
    this.#subVersion = Math.floor(this.#cluster.loop.nowMs)
    this.servedAt.clear()
    for (const broker of this.pulls ? this.#cluster.brokers : []) this.#heartbeat(broker)
  }

  async stop(crashes: boolean): Promise<void> {
    const request = {
      code: RequestCode.UNREGISTER_CLIENT,
      ext: { clientID: this.name, consumerGroup: this.#application.group },
    }
    for (const broker of crashes ? [] : this.#cluster.brokers) {
      await (this.kind === 'grpc' ? this.#grpcAt(broker).terminate() : this.#askAt(broker)(request))
    }
    this.isRunning = false
    await this.#client.close()
  }

  /** `step` returns false after a failure. */
  async #repeat(step: () => Promise<boolean>): Promise<void> {
    while (this.isRunning) await this.#cluster.loop.pass((await step()) ? 1 : PAUSE_MS)
  }

  #reaches(broker: Broker): boolean {
    const isBack = this.#cluster.loop.nowMs >= (this.#returnsAt.get(broker)?.requestsMs ?? 0)
    return this.isRunning && isBack && broker.leader !== undefined
  }

  #askAt(broker: Broker): Ask {
    return async (request) => {
      if (!this.#reaches(broker)) return undefined
      const response = await this.#client.ask(broker.address, request).catch(() => undefined)
      return this.isRunning ? response : undefined
    }
  }

  #grpcAt(broker: Broker, topic = ''): GrpcConsumer {
    const call: Call = async (...values) => {
      const [method, request, response] = values
      if (!this.#reaches(broker)) return []
      const responses = await this.#client.call(broker.address, method, request, response)
      return this.isRunning ? responses : []
    }
    return new GrpcConsumer(call, this.#application.group, topic)
  }

  #notePoll(broker: Broker, filter: Filter, startMs: number, hasProgress: boolean): void {
    if (filter === this.filter) this.servedAt.add(broker)
    const isEarly = !hasProgress && this.#cluster.loop.nowMs - startMs < POLL_MS / 10
    this.#earlyPolls = isEarly ? this.#earlyPolls + 1 : 0
    ensure(this.#earlyPolls < MAX_EARLY_POLLS, `the long polls of ${this.name} end at once`)
  }

  async #heartbeat(broker: Broker): Promise<boolean> {
    if (this.#cluster.loop.nowMs < (this.#returnsAt.get(broker)?.heartbeatMs ?? 0)) return false
    const { filter } = this
    const { group } = this.#application
    const topics = [...this.#application.topics, retryTopicOf(group)]
    const subscriber = { group, topics, filter, subVersion: this.#subVersion }
    const response = await this.#askAt(broker)(consumerHeartbeat(this.name, subscriber))
    if (response?.code !== ResponseCode.SUCCESS) return false
    if (filter === this.filter) this.servedAt.add(broker)
    return true
  }

  async #startPulling(broker: Broker): Promise<void> {
    const { loop } = this.#cluster
    while (this.isRunning && !(await this.#heartbeat(broker))) await loop.pass(PAUSE_MS)
    for (const topic of this.#application.topics) {
      for (let queueId = 0; queueId < QUEUES; queueId++) this.#keepPulling(broker, topic, queueId)
    }
    this.#keepPulling(broker, retryTopicOf(this.#application.group), 0)
    for (; this.isRunning; await loop.pass(1_000)) await this.#heartbeat(broker)
  }

  #keepPulling(broker: Broker, topic: string, queueId: number): void {
    const { group, onDeadLetter } = this.#application
    const isRetry = topic === retryTopicOf(group)
    let { filter } = this
    const isNamed = this.kind === 'litePull' && !isRetry
    const queue = new PushQueue(topic, queueId, {
      ...{ ask: this.#askAt(broker), group, pollMs: POLL_MS, batchSize: 4 },
      startsAt: isRetry ? 'min' : 'max',
      get filter() {
        return isNamed ? filter : undefined
      },
      listener: async (message) => {
        const name = `${message.body}`
        // Java's and Go's clients apply the tags that they had when they sent the pull.
        if (!isRetry && filter.type === 'TAG' && !filter.tags.includes(name.charAt(0))) return true
        if (this.#application.handle(this, name, this.kind === 'push')) return true
        const isSentBack = await queue.sendBack(message, onDeadLetter ? -1 : 2)
        if (isSentBack) onDeadLetter?.(name)
        return isSentBack
      },
    })
    this.#repeat(async () => {
      if (!this.#application.owns(this, topic, queueId)) {
        queue.drop()
        return false
      }
      if (!queue.isAssigned) await queue.assign()
      filter = this.filter
      const [startMs, before] = [this.#cluster.loop.nowMs, queue.consumedOffset]
      const { code } = await queue.consumeBatch()
      if (code === undefined) return false
      this.#notePoll(broker, filter, startMs, queue.consumedOffset !== before)
      if (queue.isAssigned) await queue.commit()
      return true
    })
  }

  async #pop(broker: Broker, topic: string): Promise<boolean> {
    const { filter } = this
    const startMs = this.#cluster.loop.nowMs
    const { isServed, messages } = await pop(this.#askAt(broker), {
      ...{
        consumerGroup: this.#application.group,
        topic,
        exp: filter.expression,
        expType: filter.type,
      },
      ...{ initMode: 1, maxMsgNums: 4, invisibleTime: INVISIBLE_MS, pollTime: POLL_MS },
      ...(this.kind === 'pop' && { clientId: this.name }),
      order: this.#application.isOrdered,
    })
    if (isServed) this.#notePoll(broker, filter, startMs, messages.length > 0)
    await this.#work(messages.map((one) => [one.text, () => one.ack()]))
    return isServed
  }

  async #receive(broker: Broker, topic: string): Promise<boolean> {
    const { filter } = this
    const [grpc, startMs] = [this.#grpcAt(broker, topic), this.#cluster.loop.nowMs]
    const { isServed, messages } = await grpc.receive({
      ...{ queue: broker.name, filter, batchSize: 4, invisibleMs: INVISIBLE_MS, pollMs: POLL_MS },
    })
    if (isServed) this.#notePoll(broker, filter, startMs, messages.length > 0)
    await this.#work(
      messages.map((one) => [`${one.body}`, () => grpc.ack(one), () => grpc.deadLetter(one)]),
    )
    return isServed
  }

  /** After a failure, it lets the rest of an ordered batch time out too. */
  async #work(jobs: readonly Job[]): Promise<void> {
    const { onDeadLetter } = this.#application
    for (const [name, acknowledge, reject] of jobs) {
      if (!this.isRunning) return
      if (this.#application.handle(this, name, true)) await acknowledge()
      else if (onDeadLetter && (await reject?.()) === GrpcCode.OK) onDeadLetter(name)
      else if (this.#application.isOrdered) return
    }
  }
}
