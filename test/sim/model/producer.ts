/** The step `send`: every kind of message, through remoting, gRPC and `mqadmin`. */
import { type RemotingCommand, RequestCode, ResponseCode } from '@ringledger/protocol'
import { framed } from '../../../packages/grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../../packages/grpc/src/rocketmq/status.ts'
import { LITE_TOPICS } from '../broker/producers.ts'
import { APPLICATION } from '../broker/settings.ts'
import type { Fields } from '../clients/client.ts'
import { type Draft, endOf, halfOf, sendOf } from '../clients/producer.ts'
import { Client } from '../clients/script-client.ts'
import { ensure } from '../failure.ts'
import type { Cluster } from './cluster.ts'
import type { Message } from './model.ts'
import type { Step } from './script.ts'
import { DELAY_LEVELS_MS, HOUR_MS } from './setup.ts'
import type { Site } from './site.ts'

/** Of a topic that a send creates. */
const DEFAULT_QUEUES = 4
const TRANSACTIONS = ['commit', 'rollback', 'open']

interface Timed extends Draft {
  readonly dueMs: number
}

interface OpenTransaction {
  readonly site: Site
  readonly message: Message
  readonly half: Fields
}

export class Producer {
  readonly #cluster: Cluster
  readonly #sites: readonly Site[]
  readonly #client: Client
  readonly #open: OpenTransaction[] = []
  #count = 0

  constructor(cluster: Cluster, sites: readonly Site[]) {
    this.#sites = sites
    this.#cluster = cluster
    this.#client = new Client(cluster, 'producer', APPLICATION)
  }

  /**
   * `send TOPIC KIND [late] [keyed] count=N queue=FIRST`: to one queue after another of the route,
   * or with three message groups to the same queue.
   */
  async send(site: Site, step: Step): Promise<void> {
    const [topic, kind] = [step.word(0), step.word(1) || 'plain']
    for (let at = 0; at < step.number('count', 1); at++) {
      const queues = await this.#client.queuesOf(site.broker, topic)
      const writable = queues?.writable ?? (kind === 'lite' ? 0 : DEFAULT_QUEUES)
      if (writable === 0) return
      const queueId = (step.number('queue', 0) + (step.has('keyed') ? 0 : at)) % writable
      const key = step.has('keyed') ? `${queueId}-${'abac'[at % 4]}` : undefined
      const draft = (): Timed => this.#draft(site, kind, step.has('late'), key)
      if (kind === 'grpc') await this.#sendGrpc(site, topic, draft())
      else if (kind === 'mqadmin') await this.#sendByCommand(site, topic, queueId, draft())
      else {
        const drafts = kind === 'batch' ? [draft(), draft()] : [draft()]
        await this.#sendRemoting(site, topic, queueId, kind, drafts)
      }
    }
  }

  /** Commits the open transactions. */
  async commitAll(): Promise<void> {
    for (const transaction of this.#open.splice(0)) await this.#end(transaction, true)
  }

  #draft(site: Site, kind: string, isLate: boolean, key: string | undefined): Timed {
    const body = `m${++this.#count}`
    const properties: Record<string, string> = { UNIQ_KEY: body, TAGS: this.#count % 3 ? 'A' : 'B' }
    let dueMs = this.#cluster.loop.wallMs()
    if (key !== undefined) properties.__SHARDINGKEY = key
    if (kind === 'lite') properties.__LITE_TOPIC = LITE_TOPICS[this.#count % 3] as string
    else if (kind === 'delayed') {
      properties.DELAY = isLate ? `${site.lateLevel}` : '2'
      dueMs += DELAY_LEVELS_MS[isLate ? 0 : 1] as number
    } else if (kind === 'timer' || kind === 'recalled') {
      dueMs += isLate || kind === 'recalled' ? HOUR_MS : 700
      properties.TIMER_DELIVER_MS = `${dueMs}`
    } else if (TRANSACTIONS.includes(kind)) {
      Object.assign(properties, { TRAN_MSG: 'true', PGROUP: 'P' })
      dueMs = Number.POSITIVE_INFINITY
    }
    return { body, properties, dueMs }
  }

  async #sendRemoting(site: Site, topic: string, queueId: number, kind: string, drafts: Timed[]) {
    const isHalf = TRANSACTIONS.includes(kind)
    const fields = { c: 'TBW102', d: DEFAULT_QUEUES, e: queueId, g: this.#cluster.loop.wallMs() }
    const request = sendOf(topic, drafts, fields)
    const v1 = kind === 'v1' && { code: RequestCode.SEND_MESSAGE, ext: withLongNames(request.ext) }
    const response = await this.#client.ask(site.broker.address, { ...request, ...v1 })
    ensure(response.code !== ResponseCode.SYSTEM_ERROR, `a send fails: ${response.remark}`)
    if (response.code !== ResponseCode.SUCCESS) return
    const isDirect = ['plain', 'v1', 'batch', 'lite'].includes(kind)
    for (const draft of drafts) {
      const queuesBound = isDirect ? Number(response.ext.queueId) + 1 : 0
      const message = await this.#acknowledge(site, topic, draft, queuesBound)
      if (kind === 'recalled') await this.#recall(site, message, response)
      if (!isHalf) continue
      const half = halfOf(response)
      if (kind === 'open') this.#open.push({ site, message, half })
      else await this.#end({ site, message, half }, kind === 'commit')
    }
  }

  /** The broker chooses the queue, like a client from a route that may be some seconds old. */
  async #sendGrpc(site: Site, topic: string, draft: Timed): Promise<void> {
    // Another broker group would substitute for one without the topic.
    if (!site.model.topics.has(topic)) return
    const other = this.#sites.find((one) => one !== site)
    const countBefore = other && (await site.countOf(topic))
    const systemProperties = { messageId: draft.body, tag: draft.properties.TAGS }
    const body = Buffer.from(draft.body)
    const messages = [{ topic: { name: topic }, systemProperties, body }]
    const request = framed('SendMessageRequest', { messages })
    const { address } = site.broker
    const [response] = await this.#client.call(address, 'SendMessage', request, 'Response')
    if (response?.status.code !== GrpcCode.OK) return
    // In an old route, its own queues may not be writable yet.
    const owner = other && countBefore === (await site.countOf(topic)) ? other : site
    const { readQueueNums = 0, writeQueueNums = 0 } = owner.model.topics.get(topic) ?? {}
    await this.#acknowledge(owner, topic, draft, Math.max(readQueueNums, writeQueueNums))
  }

  async #sendByCommand(site: Site, topic: string, queueId: number, draft: Timed): Promise<void> {
    const message = ['-t', topic, '-p', draft.body, '-c', draft.properties.TAGS as string]
    const queue = ['-b', site.broker.name, '-i', `${queueId}`]
    const { exitCode } = await this.#cluster.mqadmin(['sendMessage', ...message, ...queue])
    if (exitCode === 0) await this.#acknowledge(site, topic, draft, queueId + 1)
    else this.#client.noteRejection(topic)
  }

  /** `queuesBound`: 0 if it reaches its queue later. */
  async #acknowledge(site: Site, topic: string, draft: Timed, queuesBound: number) {
    if (!site.model.topics.has(topic)) await site.readTopic(topic)
    const message: Message = {
      ...{ name: draft.body, topic, tag: draft.properties.TAGS as string, dueMs: draft.dueMs },
      ...{ hasArrived: queuesBound > 0, queuesBound },
      key: draft.properties.__SHARDINGKEY ?? draft.properties.__LITE_TOPIC,
    }
    site.model.onAcknowledged(message)
    return message
  }

  async #recall(site: Site, message: Message, { ext: { recallHandle = '' } }: RemotingCommand) {
    const ext = { producerGroup: 'P', topic: message.topic, recallHandle }
    const request = { code: RequestCode.RECALL_MESSAGE, ext }
    const { code } = await this.#client.ask(site.broker.address, request)
    if (code === ResponseCode.SUCCESS) site.model.cancel(message, 'was recalled')
  }

  async #end({ site, message, half }: OpenTransaction, commits: boolean): Promise<void> {
    const request = endOf(message.name, commits, half)
    const dueMs = this.#cluster.loop.wallMs()
    const { code, remark = '' } = await this.#client.ask(site.broker.address, request)
    const isLost =
      site.model.keepsPending && !message.isDeleted && remark.startsWith('Find prepared')
    ensure(!isLost, `the open transaction of ${message.name} is lost`)
    message.isUnresolved = code !== ResponseCode.SUCCESS
    const isCommitted = code === ResponseCode.SUCCESS && commits
    if (isCommitted && site.model.topics.has(message.topic)) message.dueMs = dueMs
    else site.model.cancel(message, 'was not committed to a topic')
  }
}

function withLongNames({ a, b, c, d, e, f, g, h, i }: Fields): Fields {
  return {
    ...{ producerGroup: a, topic: b, defaultTopic: c, defaultTopicQueueNums: d, queueId: e },
    ...{ sysFlag: f, bornTimestamp: g, flag: h, properties: i },
  }
}
