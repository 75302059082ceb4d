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
import * as lite from '../../../packages/broker/src/service/lite/lite-client-fake.ts'
import { poppedIn } from '../../../packages/broker/src/service/pop/pop-client-fake.ts'
import { FilterType, framed } from '../../../packages/broker/src/shared/grpc/schema.ts'
import { GrpcCode } from '../../../packages/broker/src/shared/grpc/status.ts'
import type { Request } from '../broker/client.ts'
import { SWITCHED_AFTER_MS } from '../broker/limits.ts'
import { LITE_TOPICS } from '../broker/producers.ts'
import { APPLICATION } from '../broker/settings.ts'
import { ensure } from '../failure.ts'
import { Client } from './client.ts'
import type { Cluster } from './cluster.ts'
import { type Debt, namesOf } from './model.ts'
import { filterOf, messagesIn, type Site } from './site.ts'

export const INVISIBLE_MS = 1_000
export const BROADCASTING_GROUP = 'Broadcast'
/** These consumer groups never change their kind. */
export const FIXED_KINDS: Readonly<Record<string, Kind>> = {
  [BROADCASTING_GROUP]: 'broadcast',
  Lite: 'lite',
}
const RETRY_LIMIT = 2
const SUBSCRIPTION_FLAG = 4
const DEAD_LETTER_MS = 200
const PUSH_POLL_MS = 100
const PREFETCHED_BATCHES = 3
const MAX_REQUESTS = 200
const { SUCCESS, PULL_OFFSET_MOVED, PULL_RETRY_IMMEDIATELY, POLLING_TIMEOUT } = ResponseCode

export type Kind = 'pull' | 'litePull' | 'orderly' | 'broadcast' | 'pop' | 'grpc' | 'lite'
/**
 * What it does with every second message. `fail`: has it retried; `postpone`: after the longest
 * delay; `resend`: sends it to the retry topic itself; `reject`: makes it a dead letter; `crash`:
 * neither acknowledges it nor reports a failure. Only for gRPC: `stop` ends its batch there; `die`
 * is a push consumer that loses all that it has prefetched; `miss` reads no response at all.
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

interface Turn {
  readonly site: Site
  readonly conduct: Conduct
  /** It stops after one small batch of each queue. */
  readonly isBrief: boolean
  /** It pulls on while they are in flight, each for up to 200 ms. */
  readonly commits: Promise<unknown>[]
}

export class Service {
  readonly group: string
  readonly topics: Set<string> = new Set()
  kind: Kind = 'pull'

  readonly #cluster: Cluster
  readonly #client: Client
  /** By broker group, topic and queue id. A restart loses them, unless it broadcasts. */
  readonly #offsets = new Map<string, number>()
  /** With the same keys. */
  readonly #pulledAtMs = new Map<string, number>()

  constructor(cluster: Cluster, group: string) {
    this.#cluster = cluster
    this.#client = new Client(cluster, `${group}-client`, APPLICATION)
    this.group = group
  }

  async stop(sites: readonly Site[], unregisters = false): Promise<void> {
    const ext = { clientID: this.#client.name, consumerGroup: this.group }
    for (const site of unregisters && this.kind !== 'grpc' ? sites : []) {
      await this.#ask(site, { code: RequestCode.UNREGISTER_CLIENT, ext })
    }
    await this.#client.close()
    if (this.kind !== 'broadcast') this.#offsets.clear()
  }

  /** As after the topic has left the routes. */
  forget(topic: string): void {
    for (const key of this.#offsets.keys())
      if (key.includes(` ${topic} `)) this.#offsets.delete(key)
  }

  /** Consumes all of its topics on one broker group. */
  async consume(site: Site, conduct: Conduct, isBrief: boolean): Promise<void> {
    const turn = { site, conduct, isBrief, commits: [] }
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
    // The broker writes the dead letters that a receive has found after its response.
    const debts = site.model.groups.get(this.group)?.debts.values()
    const mayBeDying = debts?.some(({ state, failures }) => state === 'waiting' && failures > 1)
    if (this.kind === 'grpc' && mayBeDying) await this.#cluster.loop.pass(DEAD_LETTER_MS)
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
        ext: {
          ...{ ...queue, queueOffset: offset, maxMsgNums: isBrief ? 1 : 32, commitOffset: 0 },
          ...{ subscription: expression, expressionType: type, subVersion: 1 },
          ...{ suspendTimeoutMillis: 0, sysFlag: SUBSCRIPTION_FLAG },
        },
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
    const resend = {
      code: RequestCode.SEND_MESSAGE_V2,
      ext: {
        ...{ a: 'CLIENT_INNER_PRODUCER', b: `%RETRY%${this.group}`, c: 'TBW102', d: 1, e: 0, f: 0 },
        ...{ g: 1, h: 0, i: formatProperties(properties), j: message.reconsumeTimes + 1 },
        l: RETRY_LIMIT,
      },
      body: message.body,
    }
    if ((await this.#ask(site, conduct === 'resend' ? resend : sendBack)).code !== SUCCESS) {
      return false
    }
    site.model.onSentBack(this.group, debt)
    return true
  }

  async #popAll(turn: Turn, topic: string): Promise<void> {
    const { readable = 0 } = (await this.#client.queuesOf(turn.site.broker, topic)) ?? {}
    for (let round = 0; readable > 0; round++) {
      ensure(round < MAX_REQUESTS, `${this.group} never reaches the end of ${topic}`)
      const count = await (this.kind === 'grpc'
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
      unacknowledged(debt)
      if (conduct === 'crash') continue
      const change = { ...fields, invisibleTime: INVISIBLE_MS / 2 }
      await this.#ask(site, { code: RequestCode.CHANGE_MESSAGE_INVISIBLETIME, ext: change })
    }
    return popped.length
  }

  async #popLite({ site, conduct }: Turn, topic: string): Promise<number> {
    const names = { consumerGroup: this.group, topic }
    const clientId = this.#client.name
    const whose = { clientId, group: this.group, topic }
    const body = {
      subscriptionSet: [{ ...whose, action: 'PARTIAL_ADD', liteTopicSet: LITE_TOPICS }],
    }
    const { code } = await this.#ask(site, { code: RequestCode.LITE_SUBSCRIPTION_CTL, body })
    if (code !== SUCCESS) return 0
    site.model.subscribe(this.group, topic, true)
    const request = lite.popRequest(clientId, { ...names, invisibleTime: `${INVISIBLE_MS}` })
    const messages = lite.got(await this.#ask(site, request))
    const blocked = new Set<string>()
    for (const { text, liteTopic, receipt } of messages) {
      const debt = this.#deliver(site, text, topic)
      const ack = { code: RequestCode.ACK_MESSAGE, ext: { ...receipt, ...names } }
      if (misbehaves(conduct, debt)) blocked.add(liteTopic)
      if (blocked.has(liteTopic)) debt.failures++
      else if ((await this.#ask(site, ack)).code === SUCCESS) consumed(debt)
    }
    return messages.length
  }

  async #receiveBatch({ site, conduct, isBrief }: Turn, topic: string) {
    const autoRenew = conduct === 'die'
    const { address, name } = site.broker
    const names = { group: { name: this.group }, topic: { name: topic } }
    const { expression, type } = filterOf(this.group)
    const request = framed('ReceiveMessageRequest', {
      ...{ group: names.group, messageQueue: { topic: names.topic, id: -1, broker: { name } } },
      filterExpression: { expression, type: type === 'TAG' ? FilterType.TAG : FilterType.SQL },
      batchSize: isBrief || autoRenew ? 2 : 32,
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
    site.model.subscribe(this.group, topic, true)
    return responses.flatMap(({ message }) => message ?? [])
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
    const dies = conduct === 'die' && messages.some(({ body }) => isBad(`${body}`))
    let hasStopped = dies || conduct === 'miss'
    const config = site.model.groupConfigs.get(this.group)
    const isByKey = config?.attributes['order.level'] === 'key'
    const isOrderly = config?.consumeMessageOrderly && !isByKey
    const blocked = new Set<number>()
    for (const { body, topic: own, systemProperties } of messages) {
      const debt = this.#deliver(site, `${body}`, own.name)
      if (isByKey) await this.#checkKeyOrder(site, debt)
      if (hasStopped || (isOrderly && blocked.has(systemProperties.queueId))) {
        unacknowledged(debt)
        // "Its last attempt is lost", which any but the first may be.
        const isLost = conduct === 'miss' && systemProperties.deliveryAttempt > 1
        if (!isLost && !(dies && isBad(`${body}`))) debt.blameless = (debt.blameless ?? 0) + 1
        continue
      }
      const entry = { messageId: `${body}`, receiptHandle: systemProperties.receiptHandle }
      if (!misbehaves(conduct, debt)) {
        const ack = framed('AckMessageRequest', { ...names, entries: [entry] })
        const [response] = await client.call(address, 'AckMessage', ack, 'Response')
        if (response?.status.code === GrpcCode.OK && consumed(debt)) continue
      }
      unacknowledged(debt)
      blocked.add(systemProperties.queueId)
      if (conduct === 'stop') hasStopped = true
      else if (conduct === 'reject') {
        const forward = framed('ForwardMessageToDeadLetterQueueRequest', { ...names, ...entry })
        await client.call(address, 'ForwardMessageToDeadLetterQueue', forward, 'Response')
      } else if (conduct !== 'crash') {
        const change = { ...names, ...entry, invisibleDuration: INVISIBLE_MS / 2 }
        const request = framed('ChangeInvisibleDurationRequest', change)
        await client.call(address, 'ChangeInvisibleDuration', request, 'Response')
      }
    }
    if (!dies) return messages.length
    // The broker treats this as it treats the closed connection of a real client.
    // Both requests begin with the consumer group.
    const notice = framed('AckMessageRequest', { group: names.group })
    await client.call(address, 'NotifyClientTermination', notice, 'Response')
    return 0
  }

  async #checkKeyOrder(site: Site, debt: Debt): Promise<void> {
    const overtaken = (): Debt[] => site.model.owedBefore(this.group, debt)
    // A dead letter releases its key.
    if (overtaken().length > 0) await site.readDeadLetters()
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
  return conduct !== 'ack' && isBad(message.name)
}

function isBad(name: string): boolean {
  return Number(name.slice(1)) % 2 === 1
}

function consumed(debt: Debt): true {
  debt.state = 'consumed'
  return true
}

function unacknowledged(debt: Debt): void {
  debt.failures++
  if (debt.place === 'queue') debt.place = 'inFlight'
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
