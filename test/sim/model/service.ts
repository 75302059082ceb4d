/**
 * The application behind one consumer group. It consumes with one kind of client at a time, and
 * behaves as RocketMQ's clients of that kind do.
 */

import { RequestCode, ResponseCode, type StoredMessage } from '@ringledger/protocol'
import { openDeliveries } from '../../../packages/broker/src/service/consuming/steering/open-deliveries.ts'
import { readHandle } from '../../../packages/broker/src/service/grpc/receipts.ts'
import { GrpcCode } from '../../../packages/grpc/src/rocketmq/status.ts'
import { awaitNoProblem } from '../broker/environment.ts'
import { SWITCHED_AFTER_MS } from '../broker/limits.ts'
import { LITE_TOPICS } from '../broker/producers.ts'
import { APPLICATION } from '../broker/settings.ts'
import type { Ask, Request } from '../clients/client.ts'
import { GrpcConsumer } from '../clients/grpc-consumer.ts'
import { liteSubscription, pop, popLite } from '../clients/pop-consumer.ts'
import { consumerHeartbeat } from '../clients/push-consumer.ts'
import { PushQueue } from '../clients/push-queue.ts'
import { Client } from '../clients/script-client.ts'
import { ensure } from '../failure.ts'
import type { Cluster } from './cluster.ts'
import { type Debt, namesOf } from './model.ts'
import { filterOf, type Site } from './site.ts'
import { Bystanders, type Order } from './suspects.ts'

export const INVISIBLE_MS = 1_000
export const BROADCASTING_GROUP = 'Broadcast'
/** These consumer groups never change their kind. */
export const FIXED_KINDS: Readonly<Record<string, Kind>> = {
  [BROADCASTING_GROUP]: 'broadcast',
  Lite: 'lite',
}
const RETRY_LIMIT = 2
const DEFAULT_RETRIES = 16
const PUSH_POLL_MS = 100
const PREFETCHED_BATCHES = 3
const MAX_REQUESTS = 200
const { SUCCESS } = ResponseCode

export type Kind = 'pull' | 'litePull' | 'orderly' | 'broadcast' | 'pop' | 'grpc' | 'lite'
/**
 * What it does with every second message. `fail`: has it retried; `postpone`: after the longest
 * delay; `resend`: sends it to the retry topic itself; `reject`: makes it a dead letter; `crash`:
 * neither acknowledges it nor reports a failure. Only for gRPC and lite topics: `stop` ends its
 * batch there; `miss` reads no response at all. Only for gRPC: `die` is a push consumer that loses
 * all that it has prefetched; `push` is one that acknowledges. In an outage, one batch fails as a
 * whole: `down` lets it time out, and `exit` is a push consumer that ends.
 */
export type Conduct =
  | 'ack'
  | 'fail'
  | 'postpone'
  | 'resend'
  | 'reject'
  | 'crash'
  | 'stop'
  | 'die'
  | 'miss'
  | 'push'
  | 'down'
  | 'exit'

/** The receives of a turn that had messages from attempt 4 on, and the number of those messages. */
interface Repeats {
  readonly order: Order
  receives: number
  messages: number
  lastAttempts: number
}

interface Turn {
  readonly site: Site
  readonly conduct: Conduct
  /** It stops after one small batch of each queue. */
  readonly isBrief: boolean
  /** It pulls on while they are in flight, each for up to 200 ms. */
  readonly commits: Promise<unknown>[]
  /** Of gRPC: the deliveries from before this turn, and those that it has received. */
  readonly known: Set<string>
}

export class Service {
  readonly group: string
  readonly topics: Set<string> = new Set()
  /** The broker groups that have served a gRPC receive in its last turn there. */
  readonly servedAt: Set<Site> = new Set()
  /** Of its last turn at each broker group. */
  readonly repeats: Map<Site, Repeats> = new Map()
  hasHadRepeats = false
  kind: Kind = 'pull'
  /** The protocol of the kind `lite`. */
  liteAs: 'pop' | 'grpc' = 'pop'

  readonly #cluster: Cluster
  readonly #client: Client
  /** By broker group, topic and queue id. A restart loses them, unless it broadcasts. */
  readonly #offsets = new Map<string, number>()
  /** With the same keys. */
  readonly #pulledAtMs = new Map<string, number>()
  readonly #bystanders: Bystanders

  constructor(cluster: Cluster, group: string, instance = 'client') {
    this.#cluster = cluster
    this.#client = new Client(cluster, `${group}-${instance}`, APPLICATION)
    this.#bystanders = new Bystanders(cluster)
    this.group = group
  }

  async stop(sites: readonly Site[], unregisters = false): Promise<void> {
    const ext = { clientID: this.#client.name, consumerGroup: this.group }
    for (const site of unregisters && !this.#speaksGrpc ? sites : []) {
      await this.#ask(site, { code: RequestCode.UNREGISTER_CLIENT, ext })
    }
    await this.#client.close()
    this.servedAt.clear()
    if (this.kind !== 'broadcast') this.#offsets.clear()
  }

  /** As after the topic has left the routes. */
  forget(topic: string): void {
    for (const key of this.#offsets.keys())
      if (key.includes(` ${topic} `)) this.#offsets.delete(key)
  }

  /** Consumes all of its topics on one broker group. */
  async consume(site: Site, conduct: Conduct, isBrief: boolean): Promise<void> {
    const known = new Set(this.#speaksGrpc ? this.#invisibleAt(site) : [])
    this.servedAt.delete(site)
    this.repeats.set(site, {
      order: this.#orderAt(site),
      receives: 0,
      messages: 0,
      lastAttempts: 0,
    })
    const turn = { site, conduct, isBrief, commits: [], known }
    const retryTopic = `%RETRY%${this.group}`
    const pulls = this.kind !== 'grpc' && this.kind !== 'lite'
    if (pulls) await this.#ask(site, this.#heartbeat())
    for (const topic of this.topics) {
      site.model.want(this.group, topic)
      if (!site.model.topics.has(topic)) continue
      if (!pulls || this.kind === 'pop') await this.#popAll(turn, topic)
      else await this.#pullAll(turn, topic)
    }
    // Java's push consumers pull their retry topic also in POP mode.
    if (pulls && this.#readsRetries) await this.#pullAll(turn, retryTopic)
    await Promise.all(turn.commits)
    await this.#awaitDeadLetters(turn)
  }

  /** Takes all that a gRPC push consumer gets. Returns a function for each message's success. */
  async prefetch(site: Site, topic: string): Promise<(() => Promise<void>)[]> {
    const turn: Turn = { site, conduct: 'push', isBrief: false, commits: [], known: new Set() }
    const jobs: (() => Promise<void>)[] = []
    for (let before = -1; jobs.length > before;) {
      before = jobs.length
      for (const message of await this.#receiveBatch(turn, topic)) {
        const debt = this.#deliver(site, `${message.body}`, message.topic.name)
        jobs.push(async () => {
          if ((await this.#grpcAt(site, topic).ack(message)) === GrpcCode.OK) consumed(debt)
          else this.#unacknowledged(debt)
        })
      }
    }
    return jobs
  }

  #grpcAt({ broker }: Site, topic: string): GrpcConsumer {
    return new GrpcConsumer(this.#client.callAt(broker.address), this.group, topic)
  }

  /** A receive pops exhausted messages too, and makes them dead letters after its response. */
  async #awaitDeadLetters({ site, known }: Turn): Promise<void> {
    if (!this.#speaksGrpc) return
    await awaitNoProblem(this.#cluster.loop, () => {
      const withheld = this.#invisibleAt(site).find((one) => !known.has(one))
      return withheld && `${this.group} never gets its pop ${withheld}`
    })
  }

  /** The consumer group's open deliveries that have not timed out. */
  #invisibleAt({ broker }: Site): string[] {
    const { context, services } = broker.leader.process.broker.agent
    return openDeliveries(context, services.pop).flatMap(({ checkpoint, offset, visibleAtMs }) => {
      const { queue, former = checkpoint } = checkpoint
      const isInvisible = queue.group === this.group && visibleAtMs > context.clock.monotonicMs()
      return isInvisible ? `${former.popTimeMs} ${queue.queueId} ${offset}` : []
    })
  }

  get #speaksGrpc(): boolean {
    return (this.kind === 'lite' ? this.liteAs : this.kind) === 'grpc'
  }

  get #readsRetries(): boolean {
    return this.kind !== 'broadcast' && this.kind !== 'litePull'
  }

  #heartbeat(): Request {
    const { group } = this
    return consumerHeartbeat(this.#client.name, {
      ...{ group, broadcasts: this.kind === 'broadcast', from: 'FIRST' },
      ...{ filter: filterOf(group), subVersion: 1 },
      topics: [...this.topics, ...(this.#readsRetries ? [`%RETRY%${group}`] : [])],
    })
  }

  async #pullAll(turn: Turn, topic: string): Promise<void> {
    const { site } = turn
    const { readable = 0 } = (await this.#client.queuesOf(site.broker, topic)) ?? {}
    for (let queueId = 0; queueId < readable; queueId++) {
      const mqSet = [{ topic, brokerName: site.broker.name, queueId }]
      const body = { consumerGroup: this.group, clientId: this.#client.name, mqSet }
      if (this.kind === 'orderly') await this.#ask(site, { code: RequestCode.LOCK_BATCH_MQ, body })
      await this.#pullQueue(turn, topic, queueId)
      if (this.kind === 'orderly')
        await this.#ask(site, { code: RequestCode.UNLOCK_BATCH_MQ, body })
    }
  }

  async #pullQueue(turn: Turn, topic: string, queueId: number): Promise<void> {
    const { site, isBrief } = turn
    const { group, kind } = this
    const key = `${site.broker.name} ${topic} ${queueId}`
    const isRetryTopic = topic.startsWith('%')
    const ask: Ask = async (request) => {
      const isPull = request.ext?.queueOffset !== undefined
      if (isPull && isRetryTopic) this.#noteRetryPull(site, key)
      const response = await this.#ask(site, request)
      if (response.ext.nextBeginOffset && !isRetryTopic) site.model.subscribe(group, topic, false)
      return response
    }
    const queue = new PushQueue(topic, queueId, {
      ...{ ask, group, filter: filterOf(isRetryTopic ? '' : group), subVersion: 1 },
      ...{ broadcasts: kind === 'broadcast', isLitePull: kind === 'litePull' },
      ...{ batchSize: isBrief ? 1 : 32, commitsAfterReset: kind === 'pull' },
      listener: (message) => this.#handlePulled(turn, message, queue),
    })
    const known = this.#offsets.get(key)
    if (known !== undefined) queue.startAt(known)
    const onProgress = (): void => {
      this.#offsets.set(key, queue.consumedOffset)
      turn.commits.push(queue.commit())
    }
    await queue.drain({ isBrief, maxPulls: MAX_REQUESTS, onProgress })
  }

  /** A POP consumer that pulls on from its own offset after a pause misses that retries moved. */
  #noteRetryPull({ model }: Site, key: string): void {
    const { nowMs } = this.#cluster.loop
    const pauseMs = this.#offsets.has(key) ? nowMs - (this.#pulledAtMs.get(key) ?? nowMs) : 0
    if (this.kind === 'pop' && pauseMs >= SWITCHED_AFTER_MS) model.onRetriesMoved(this.group)
    this.#pulledAtMs.set(key, nowMs)
  }

  /** False: the consumer stays at this message. */
  async #handlePulled(
    { site, conduct }: Turn,
    message: StoredMessage,
    queue: PushQueue,
  ): Promise<boolean> {
    const isRetry = message.topic.startsWith('%')
    const topic = isRetry ? (message.properties.get('RETRY_TOPIC') ?? '') : message.topic
    const debt = this.#deliver(site, `${message.body}`, topic)
    if (!misbehaves(conduct, debt)) return consumed(debt)
    if (conduct === 'crash' || (this.kind !== 'pull' && this.kind !== 'pop')) return false
    const delayLevel = conduct === 'reject' ? -1 : conduct === 'postpone' ? site.lateLevel : 0
    const isSentBack = await (conduct === 'resend'
      ? queue.resend(message, topic, RETRY_LIMIT)
      : queue.sendBack(message, delayLevel, { originTopic: topic, maxReconsumeTimes: RETRY_LIMIT }))
    if (isSentBack) site.model.onSentBack(this.group, debt)
    return isSentBack
  }

  async #popAll(turn: Turn, topic: string): Promise<void> {
    const { readable = 0 } = (await this.#client.queuesOf(turn.site.broker, topic)) ?? {}
    if (readable === 0) return
    if (this.kind === 'lite' && !(await this.#subscribeLite(turn.site, topic))) return
    for (let round = 0; ; round++) {
      ensure(round < MAX_REQUESTS, `${this.group} never reaches the end of ${topic}`)
      const count = await (this.#speaksGrpc
        ? this.#receive(turn, topic)
        : this.kind === 'lite'
          ? this.#popLite(turn, topic)
          : this.#pop(turn, topic))
      if (count === 0 || turn.isBrief) return
    }
  }

  async #pop({ site, conduct, isBrief }: Turn, topic: string): Promise<number> {
    const { expression: exp, type: expType } = filterOf(this.group)
    const { isServed, messages } = await pop(this.#client.askAt(site.broker.address), {
      ...{ consumerGroup: this.group, topic, exp, expType },
      ...{ maxMsgNums: isBrief ? 2 : 32, invisibleTime: INVISIBLE_MS },
    })
    if (isServed) site.model.subscribe(this.group, topic, false)
    for (const popped of messages) {
      const debt = this.#deliver(site, popped.text, topic)
      if (!misbehaves(conduct, debt)) {
        const ack = popped.offset % 2 === 0 ? popped.ackInBatch(site.broker.name) : popped.ack()
        if ((await ack)?.code === SUCCESS && consumed(debt)) continue
      }
      this.#unacknowledged(debt)
      if (conduct !== 'crash') await popped.changeInvisibleTime(INVISIBLE_MS / 2)
    }
    return messages.length
  }

  async #subscribeLite(site: Site, topic: string): Promise<boolean> {
    const { group } = this
    // A wildcard consumer group rejects subscriptions to single lite topics.
    const isWildcard = site.model.groupConfigs.get(group)?.attributes['lite.sub.wildcard']
    const action = isWildcard ? 'COMPLETE_ADD' : 'PARTIAL_ADD'
    const request = liteSubscription(
      this.#client.name,
      { consumerGroup: group, topic },
      action,
      LITE_TOPICS,
    )
    const isSubscribed = this.#speaksGrpc
      ? (await this.#grpcAt(site, topic).subscribeLite(action, LITE_TOPICS)) === GrpcCode.OK
      : (await this.#ask(site, request)).code === SUCCESS
    if (isSubscribed) site.model.subscribe(group, topic, true)
    return isSubscribed
  }

  async #popLite(turn: Turn, topic: string): Promise<number> {
    const { site, conduct } = turn
    const fields = { consumerGroup: this.group, topic, invisibleTime: INVISIBLE_MS }
    const ask = this.#client.askAt(site.broker.address)
    const { messages } = await popLite(ask, this.#client.name, fields)
    const blocked = new Set<string>()
    let hasStopped = conduct === 'miss'
    for (const popped of messages) {
      const { text, liteTopic, attempt } = popped
      const debt = this.#deliver(site, text, topic)
      if (hasStopped || blocked.has(liteTopic)) {
        this.#abandon(turn, debt, attempt)
        continue
      }
      await this.#checkKeyOrder(turn, debt)
      if (!misbehaves(conduct, debt)) {
        if ((await popped.ack())?.code === SUCCESS && consumed(debt)) continue
      }
      this.#unacknowledged(debt)
      blocked.add(liteTopic)
      hasStopped = conduct === 'stop'
    }
    return messages.length
  }

  async #receiveBatch({ site, conduct, isBrief, known }: Turn, topic: string) {
    const isPush = conduct === 'die' || conduct === 'push' || conduct === 'exit'
    const { isServed, messages } = await this.#grpcAt(site, topic).receive({
      ...{ queue: site.broker.name, filter: filterOf(this.group), isPush },
      ...{ invisibleMs: INVISIBLE_MS, pollMs: isPush ? PUSH_POLL_MS : 1 },
      batchSize: isBrief || conduct === 'die' ? 2 : 32,
    })
    if (!isServed) return []
    this.servedAt.add(site)
    site.model.subscribe(this.group, topic, true)
    for (const { systemProperties } of messages) {
      const { receipt, queueId, offset } = readHandle(
        systemProperties.receiptHandle,
        topic,
        this.group,
      )
      known.add(`${receipt.popTimeMs} ${queueId} ${offset}`)
    }
    const attempts = messages.map(({ systemProperties }) => systemProperties.deliveryAttempt)
    this.hasHadRepeats ||= attempts.some((attempt) => attempt > 1)
    this.#noteRepeats(
      site,
      attempts.filter((attempt) => attempt >= 4),
    )
    return messages
  }

  #noteRepeats(site: Site, attempts: readonly number[]): void {
    const repeats = this.repeats.get(site)
    if (repeats === undefined || attempts.length === 0) return
    repeats.receives++
    repeats.messages += attempts.length
    repeats.lastAttempts += attempts.filter((attempt) => this.#isLast(site, attempt)).length
  }

  async #receive(turn: Turn, topic: string): Promise<number> {
    const { site, conduct } = turn
    const grpc = this.#grpcAt(site, topic)
    const messages = await this.#receiveBatch(turn, topic)
    for (let count = 1; conduct === 'die' && count < PREFETCHED_BATCHES; count++) {
      messages.push(...(await this.#receiveBatch(turn, topic)))
    }
    const kills = (body: unknown): boolean =>
      conduct === 'exit' || (conduct === 'die' && isBad(`${body}`))
    const dies = messages.some(({ body }) => kills(body))
    let hasStopped = dies || conduct === 'miss'
    const order = this.#orderAt(site)
    const blocked = new Set<number | string>()
    for (const message of messages) {
      const { body, topic: own, systemProperties } = message
      const { deliveryAttempt, liteTopic = '', queueId } = systemProperties
      const debt = this.#deliver(site, `${body}`, own.name)
      if (order === 'key order') await this.#checkKeyOrder(turn, debt)
      if (hasStopped || blocked.has(liteTopic || queueId)) {
        if (kills(body)) this.#unacknowledged(debt)
        else this.#abandon(turn, debt, deliveryAttempt)
        continue
      }
      if (order === 'lite topics') await this.#checkKeyOrder(turn, debt)
      if (!misbehaves(conduct, debt)) {
        if ((await grpc.ack(message)) === GrpcCode.OK && consumed(debt)) {
          if (this.#isLast(site, deliveryAttempt)) this.#bystanders.onSaved(debt, site, order)
          continue
        }
      }
      this.#unacknowledged(debt)
      if (order === 'queue order' || order === 'lite topics') blocked.add(liteTopic || queueId)
      if (conduct === 'stop') hasStopped = true
      else if (conduct === 'reject') await grpc.deadLetter(message)
      else if (conduct !== 'crash' && conduct !== 'down') {
        const suspends = this.kind === 'lite' && conduct === 'postpone'
        await grpc.changeInvisibleTime(message, INVISIBLE_MS / 2, suspends)
      }
    }
    if (!dies) return conduct === 'down' ? 0 : messages.length
    // The broker treats this as it treats the closed connection of a real client.
    await grpc.terminate()
    return 0
  }

  #orderAt({ model }: Site): Order {
    if (this.kind === 'lite') return 'lite topics'
    const config = model.groupConfigs.get(this.group)
    if (config?.attributes['order.level'] === 'key') return 'key order'
    return config?.consumeMessageOrderly ? 'queue order' : 'no order'
  }

  /** No handler has seen the message. */
  #abandon({ site, conduct }: Turn, debt: Debt, attempt: number): void {
    this.#unacknowledged(debt)
    // docs/limitations.md: "Its last attempt is lost"
    if (conduct === 'miss' && this.#isLast(site, attempt)) return
    debt.blameless = (debt.blameless ?? 0) + 1
    this.#bystanders.onAbandoned(debt, site, conduct)
  }

  /** A lite topic has no retry topic. */
  #unacknowledged(debt: Debt): void {
    debt.failures++
    if (debt.place === 'queue' && this.kind !== 'lite') debt.place = 'inFlight'
  }

  #isLast({ model }: Site, attempt: number): boolean {
    return attempt > (model.groupConfigs.get(this.group)?.retryMaxTimes ?? DEFAULT_RETRIES)
  }

  async #checkKeyOrder(turn: Turn, debt: Debt): Promise<void> {
    const { site } = turn
    const overtaken = (): Debt[] => site.model.owedBefore(this.group, debt)
    if (overtaken().length === 0) return
    // A dead letter releases its key. In a lite topic, the rest of its batch does not wait for it.
    if (this.kind === 'lite') await this.#awaitDeadLetters(turn)
    await site.readDeadLetters()
    ensure(overtaken().length === 0, `${debt.message.name} overtakes ${namesOf(overtaken())}`)
  }

  #deliver({ model }: Site, name: string, topic: string): Debt {
    this.#cluster.say(this.group, `gets ${name}`)
    return model.onDelivered(this.group, name, topic, this.#cluster.loop.wallMs())
  }

  #ask(site: Site, request: Request) {
    return this.#client.ask(site.broker.address, request)
  }
}

function misbehaves(conduct: Conduct, { message }: Debt): boolean {
  return conduct === 'down' || (conduct !== 'ack' && conduct !== 'push' && isBad(message.name))
}

function isBad(name: string): boolean {
  return Number(name.slice(1)) % 2 === 1
}

function consumed(debt: Debt): true {
  debt.state = 'consumed'
  return true
}
