/**
 * The application behind one consumer group. It consumes with one kind of client at a time, and
 * behaves as RocketMQ's clients of that kind do.
 */

import {
  formatProperties,
  RequestCode,
  ResponseCode,
  type StoredMessage,
} from '@ringledger/protocol'
import * as lite from '../../../packages/broker/src/service/consuming/lite/lite-client-fake.ts'
import { ACTIONS } from '../../../packages/broker/src/service/consuming/lite/lite-subscriptions.ts'
import { poppedIn } from '../../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { openDeliveries } from '../../../packages/broker/src/service/consuming/steering/open-deliveries.ts'
import { readHandle } from '../../../packages/broker/src/service/grpc/receipts.ts'
import { FilterType, framed } from '../../../packages/broker/src/shared/grpc/schema.ts'
import { GrpcCode } from '../../../packages/broker/src/shared/grpc/status.ts'
import type { Request } from '../broker/client.ts'
import { awaitNoProblem } from '../broker/environment.ts'
import { SWITCHED_AFTER_MS } from '../broker/limits.ts'
import { LITE_TOPICS } from '../broker/producers.ts'
import { APPLICATION } from '../broker/settings.ts'
import { ensure } from '../failure.ts'
import { messagesIn, pullFields, sendRequest } from '../requests.ts'
import { Client } from './client.ts'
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
const { SUCCESS, PULL_OFFSET_MOVED, PULL_RETRY_IMMEDIATELY, POLLING_TIMEOUT } = ResponseCode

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
    const names = { group: { name: this.group }, topic: { name: topic } }
    const jobs: (() => Promise<void>)[] = []
    for (let before = -1; jobs.length > before; ) {
      before = jobs.length
      for (const { body, topic: own, systemProperties } of await this.#receiveBatch(turn, topic)) {
        const debt = this.#deliver(site, `${body}`, own.name)
        const entry = { messageId: `${body}`, receiptHandle: systemProperties.receiptHandle }
        jobs.push(async () => {
          if (await this.#acknowledge(site, names, entry)) consumed(debt)
          else this.#unacknowledged(debt)
        })
      }
    }
    return jobs
  }

  async #acknowledge({ broker }: Site, names: object, entry: object): Promise<boolean> {
    const ack = framed('AckMessageRequest', { ...names, entries: [entry] })
    const [response] = await this.#client.call(broker.address, 'AckMessage', ack, 'Response')
    return response?.status.code === GrpcCode.OK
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
    const { expression: subString, type: expressionType } = filterOf(this.group)
    const subscriptionDataSet = [...this.topics].map((topic) => {
      return { topic, subString, expressionType, subVersion: 1 }
    })
    const isBroadcast = this.kind === 'broadcast'
    const retries = { topic: `%RETRY%${this.group}`, subString: '*', subVersion: 1 }
    if (this.#readsRetries) subscriptionDataSet.push({ ...retries, expressionType: 'TAG' })
    const consumer = {
      ...{ groupName: this.group, consumeType: 'CONSUME_PASSIVELY', subscriptionDataSet },
      messageModel: isBroadcast ? 'BROADCASTING' : 'CLUSTERING',
      consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
    }
    const body = { clientID: this.#client.name, consumerDataSet: [consumer], producerDataSet: [] }
    return { code: RequestCode.HEART_BEAT, body }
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
    const key = `${site.broker.name} ${topic} ${queueId}`
    const queue = { consumerGroup: this.group, topic, queueId }
    const isRetryTopic = topic.startsWith('%')
    const { expression, type } = filterOf(isRetryTopic ? '' : this.group)
    const commit = (commitOffset: number) =>
      this.#ask(site, { code: RequestCode.UPDATE_CONSUMER_OFFSET, ext: { ...queue, commitOffset } })
    let offset = this.#offsets.get(key) ?? (await this.#startOffset(site, queue))
    for (let round = 0, continues = true; continues; round++) {
      ensure(round < MAX_REQUESTS, `${this.group} never reaches the end of ${key}`)
      if (isRetryTopic) this.#noteRetryPull(site, key)
      const { code, ext, body, remark } = await this.#ask(site, {
        code: this.kind === 'litePull' ? RequestCode.LITE_PULL_MESSAGE : RequestCode.PULL_MESSAGE,
        ext: pullFields({
          ...{ ...queue, queueOffset: offset, maxMsgNums: isBrief ? 1 : 32 },
          ...{ subscription: expression, expressionType: type, subVersion: 1 },
        }),
      })
      if (ext.nextBeginOffset === undefined) return
      if (!isRetryTopic) site.model.subscribe(this.group, topic, false)
      const before = offset
      offset = Number(ext.nextBeginOffset)
      if (remark === 'OFFSET_RESET' && this.kind === 'pull') {
        // Java's 4.x consumer commits its old offset once more, and then takes the queue anew.
        await commit(before)
        offset = await this.#startOffset(site, queue)
      }
      continues = code === PULL_OFFSET_MOVED || code === PULL_RETRY_IMMEDIATELY
      continues ||= code === SUCCESS && !isBrief
      for (const message of messagesIn(body)) {
        if (await this.#handlePulled(turn, message)) continue
        offset = message.queueOffset
        continues = false
        break
      }
      this.#offsets.set(key, offset)
      if (this.kind === 'broadcast' || (offset === before && round > 0)) continue
      turn.commits.push(commit(offset))
    }
  }

  /** A POP consumer that pulls on from its own offset after a pause misses that retries moved. */
  #noteRetryPull({ model }: Site, key: string): void {
    const { nowMs } = this.#cluster.loop
    const pauseMs = this.#offsets.has(key) ? nowMs - (this.#pulledAtMs.get(key) ?? nowMs) : 0
    if (this.kind === 'pop' && pauseMs >= SWITCHED_AFTER_MS) model.onRetriesMoved(this.group)
    this.#pulledAtMs.set(key, nowMs)
  }

  async #startOffset(site: Site, ext: NonNullable<Request['ext']>): Promise<number> {
    if (this.kind === 'broadcast') return 0
    const response = await this.#ask(site, { code: RequestCode.QUERY_CONSUMER_OFFSET, ext })
    return Number(response.ext.offset ?? 0)
  }

  /** False: the consumer stays at this message. */
  async #handlePulled({ site, conduct }: Turn, message: StoredMessage): Promise<boolean> {
    const isRetry = message.topic.startsWith('%')
    const topic = isRetry ? (message.properties.get('RETRY_TOPIC') ?? '') : message.topic
    const debt = this.#deliver(site, `${message.body}`, topic)
    if (!misbehaves(conduct, debt)) return consumed(debt)
    if (conduct === 'crash' || (this.kind !== 'pull' && this.kind !== 'pop')) return false
    const delayLevel = conduct === 'reject' ? -1 : conduct === 'postpone' ? site.lateLevel : 0
    const sendBack = {
      code: RequestCode.CONSUMER_SEND_MSG_BACK,
      ext: {
        ...{ offset: message.physicalOffset, group: this.group, delayLevel, originTopic: topic },
        ...{ originMsgId: `${message.body}`, maxReconsumeTimes: RETRY_LIMIT },
      },
    }
    const properties = new Map([...message.properties, ['RETRY_TOPIC', topic], ['DELAY', '3']])
    const resend = sendRequest(`%RETRY%${this.group}`, message.body, {
      ...{ a: 'CLIENT_INNER_PRODUCER', c: 'TBW102', d: 1, i: formatProperties(properties) },
      ...{ j: message.reconsumeTimes + 1, l: RETRY_LIMIT },
    })
    if ((await this.#ask(site, conduct === 'resend' ? resend : sendBack)).code !== SUCCESS) {
      return false
    }
    site.model.onSentBack(this.group, debt)
    return true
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
    const ext = {
      ...{ consumerGroup: this.group, topic, queueId: -1, maxMsgNums: isBrief ? 2 : 32, exp },
      ...{ invisibleTime: INVISIBLE_MS, pollTime: 0, bornTime: 0, initMode: 0, expType },
    }
    const response = await this.#ask(site, { code: RequestCode.POP_MESSAGE, ext })
    if (response.code !== SUCCESS && response.code !== POLLING_TIMEOUT) return 0
    site.model.subscribe(this.group, topic, false)
    const popped = poppedIn(response, topic)
    for (const { text, message, receipt, topic: stored } of popped) {
      const debt = this.#deliver(site, text, topic)
      const { queueId, queueOffset: offset } = message
      const fields = {
        ...{ consumerGroup: this.group, topic: stored.replace('%G', `%${this.group}`), queueId },
        ...{ offset, extraInfo: receipt.replace('broker-a', site.broker.name) },
      }
      if (!misbehaves(conduct, debt)) {
        const { code } = await this.#ask(site, ackOf(fields, offset % 2 === 0))
        if (code === SUCCESS && consumed(debt)) continue
      }
      this.#unacknowledged(debt)
      if (conduct === 'crash') continue
      const change = { ...fields, invisibleTime: INVISIBLE_MS / 2 }
      await this.#ask(site, { code: RequestCode.CHANGE_MESSAGE_INVISIBLETIME, ext: change })
    }
    return popped.length
  }

  async #subscribeLite(site: Site, topic: string): Promise<boolean> {
    const [client, group, liteTopicSet] = [this.#client, this.group, LITE_TOPICS]
    // A wildcard consumer group rejects subscriptions to single lite topics.
    const isWildcard = site.model.groupConfigs.get(group)?.attributes['lite.sub.wildcard']
    const action = isWildcard ? 'COMPLETE_ADD' : 'PARTIAL_ADD'
    let isSubscribed: boolean
    if (this.#speaksGrpc) {
      const names = { group: { name: group }, topic: { name: topic } }
      const request = framed('SyncLiteSubscriptionRequest', {
        ...names,
        action: ACTIONS.indexOf(action),
        liteTopicSet,
      })
      const { address } = site.broker
      const [response] = await client.call(address, 'SyncLiteSubscription', request, 'Response')
      isSubscribed = response?.status.code === GrpcCode.OK
    } else {
      const change = { clientId: client.name, group, topic, action, liteTopicSet }
      const request = {
        code: RequestCode.LITE_SUBSCRIPTION_CTL,
        body: { subscriptionSet: [change] },
      }
      isSubscribed = (await this.#ask(site, request)).code === SUCCESS
    }
    if (isSubscribed) site.model.subscribe(group, topic, true)
    return isSubscribed
  }

  async #popLite(turn: Turn, topic: string): Promise<number> {
    const { site, conduct } = turn
    const names = { consumerGroup: this.group, topic }
    const ext = { ...names, invisibleTime: `${INVISIBLE_MS}` }
    const messages = lite.got(await this.#ask(site, lite.popRequest(this.#client.name, ext)))
    const blocked = new Set<string>()
    let hasStopped = conduct === 'miss'
    for (const { text, liteTopic, receipt, count } of messages) {
      const debt = this.#deliver(site, text, topic)
      if (hasStopped || blocked.has(liteTopic)) {
        this.#abandon(turn, debt, Number(count) + 1)
        continue
      }
      await this.#checkKeyOrder(turn, debt)
      if (!misbehaves(conduct, debt)) {
        const ack = { code: RequestCode.ACK_MESSAGE, ext: { ...receipt, ...names } }
        if ((await this.#ask(site, ack)).code === SUCCESS && consumed(debt)) continue
      }
      this.#unacknowledged(debt)
      blocked.add(liteTopic)
      hasStopped = conduct === 'stop'
    }
    return messages.length
  }

  async #receiveBatch({ site, conduct, isBrief, known }: Turn, topic: string) {
    const autoRenew = conduct === 'die' || conduct === 'push' || conduct === 'exit'
    const { address, name } = site.broker
    const names = { group: { name: this.group }, topic: { name: topic } }
    const { expression, type } = filterOf(this.group)
    const request = framed('ReceiveMessageRequest', {
      ...{ group: names.group, messageQueue: { topic: names.topic, id: -1, broker: { name } } },
      filterExpression: { expression, type: type === 'TAG' ? FilterType.TAG : FilterType.SQL },
      batchSize: isBrief || conduct === 'die' ? 2 : 32,
      invisibleDuration: INVISIBLE_MS,
      longPollingTimeout: autoRenew ? PUSH_POLL_MS : 1,
      autoRenew,
    })
    const client = this.#client
    const responses = await client.call(
      address,
      'ReceiveMessage',
      request,
      'ReceiveMessageResponse',
    )
    const code = responses.find(({ status }) => status?.code)?.status?.code
    if (code !== GrpcCode.OK && code !== GrpcCode.MESSAGE_NOT_FOUND) return []
    this.servedAt.add(site)
    site.model.subscribe(this.group, topic, true)
    const messages = responses.flatMap(({ message }) => message ?? [])
    for (const { systemProperties } of messages) {
      const { receipt, queueId, offset } = readHandle(
        systemProperties.receiptHandle,
        topic,
        this.group,
      )
      known.add(`${receipt.popTimeMs} ${queueId} ${offset}`)
    }
    const attempts = messages.map(({ systemProperties }) => systemProperties.deliveryAttempt)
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
    const { address } = site.broker
    const names = { group: { name: this.group }, topic: { name: topic } }
    const client = this.#client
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
    for (const { body, topic: own, systemProperties } of messages) {
      const { receiptHandle, deliveryAttempt, liteTopic = '', queueId } = systemProperties
      const debt = this.#deliver(site, `${body}`, own.name)
      if (order === 'key order') await this.#checkKeyOrder(turn, debt)
      if (hasStopped || blocked.has(liteTopic || queueId)) {
        if (kills(body)) this.#unacknowledged(debt)
        else this.#abandon(turn, debt, deliveryAttempt)
        continue
      }
      if (order === 'lite topics') await this.#checkKeyOrder(turn, debt)
      const entry = { messageId: `${body}`, receiptHandle, liteTopic }
      if (!misbehaves(conduct, debt)) {
        if ((await this.#acknowledge(site, names, entry)) && consumed(debt)) {
          if (this.#isLast(site, deliveryAttempt)) this.#bystanders.onSaved(debt, site, order)
          continue
        }
      }
      this.#unacknowledged(debt)
      if (order === 'queue order' || order === 'lite topics') blocked.add(liteTopic || queueId)
      if (conduct === 'stop') hasStopped = true
      else if (conduct !== 'crash' && conduct !== 'down')
        await this.#reportFailure(turn, { ...names, ...entry })
    }
    if (!dies) return conduct === 'down' ? 0 : messages.length
    // The broker treats this as it treats the closed connection of a real client.
    // Both requests begin with the consumer group.
    const notice = framed('AckMessageRequest', { group: names.group })
    await client.call(address, 'NotifyClientTermination', notice, 'Response')
    return 0
  }

  async #reportFailure({ site, conduct }: Turn, fields: object): Promise<void> {
    const method =
      conduct === 'reject' ? 'ForwardMessageToDeadLetterQueue' : 'ChangeInvisibleDuration'
    const suspend = this.kind === 'lite' && conduct === 'postpone'
    const change = { invisibleDuration: INVISIBLE_MS / 2, suspend }
    const request = framed(`${method}Request`, { ...fields, ...change })
    await this.#client.call(site.broker.address, method, request, 'Response')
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

function ackOf(
  ext: { consumerGroup: string; topic: string; offset: number; extraInfo: string },
  isBatch: boolean,
): Request {
  if (!isBatch) return { code: RequestCode.ACK_MESSAGE, ext }
  const [so, pt, it, rq, r, brokerName, q] = ext.extraInfo.split(' ')
  const bit = ext.offset - Number(so)
  const bits = Buffer.alloc((bit >> 3) + 1)
  bits[bit >> 3] = 1 << (bit & 7)
  const t = ext.topic.replace(/^%.*[_+]/, '')
  const acks = [{ c: ext.consumerGroup, t, r, so, q, rq, pt, it, b: bits.toString('base64') }]
  return { code: RequestCode.BATCH_ACK_MESSAGE, body: { brokerName, acks } }
}
