/**
 * Finds queues, which are consumer groups with `sqs.topic`. Invariants: a queue is reported as
 * missing only if every broker group has just said so; one that is down delays no existing queue.
 */
import { systemClock } from '@ringledger/base'
import {
  asJsonObject,
  isReadable,
  orderLevelOf,
  RequestCode,
  type SubscriptionGroupConfig,
  sqsTopicOf,
  type TopicConfig,
} from '@ringledger/protocol'
import { quoted, SqsError } from '../wire/errors.ts'
import type { BrokerGroup } from './broker-group.ts'
import { Cache } from './cache.ts'
import type { Cluster } from './cluster.ts'

/** What one broker group has of a queue. */
export interface Part {
  readonly group: BrokerGroup
  /** It may be an ordinary consumer group. */
  readonly consumer: SubscriptionGroupConfig | undefined
  /** That of `sqs.topic`, or else the one with the consumer group's name. */
  readonly topic: TopicConfig | undefined
}

export interface QueueSettings {
  /** With the suffix of a FIFO queue. */
  readonly name: string
  readonly consumerGroup: string
  readonly topic: string
  readonly isFifo: boolean
  /** The consumer group's. */
  readonly attributes: Readonly<Record<string, string>>
}

export interface Queue extends QueueSettings {
  readonly parts: readonly Part[]
  /** The broker groups that have the consumer group and its topic. */
  readonly homes: readonly BrokerGroup[]
  /** Those of them that allow receives. */
  readonly sources: readonly BrokerGroup[]
}

const { GET_ALL_SUBSCRIPTIONGROUP_CONFIG, GET_SUBSCRIPTIONGROUP_CONFIG, GET_TOPIC_CONFIG } =
  RequestCode
export const FIFO_SUFFIX = '.fifo'
/** An operator may give a queue any name of a consumer group. */
const NAME = /^([\w%|-]{1,255})(\.fifo)?$/
/** How long a request waits for other broker groups after one has found its queue. */
const LATE_MS = 250
const PAGE_ENTRIES = 2_000

function settingsOf(config: SubscriptionGroupConfig | undefined): QueueSettings | undefined {
  const topic = sqsTopicOf(config)
  if (config === undefined || topic === undefined) return undefined
  const { groupName: consumerGroup, attributes = {} } = config
  const isFifo = orderLevelOf(config) !== undefined
  const name = isFifo ? consumerGroup + FIFO_SUFFIX : consumerGroup
  return { name, consumerGroup, topic, isFifo, attributes }
}

export function queueOf(parts: readonly Part[]): Queue | undefined {
  const settings = settingsOf(parts.find(isOfQueue)?.consumer)
  if (settings === undefined) return undefined
  const whole = parts.filter(
    ({ consumer, topic }) => topic && sqsTopicOf(consumer) === settings.topic,
  )
  const readable = whole.filter(({ topic }) => isReadable(topic?.perm ?? 0))
  const groupOf = ({ group }: Part): BrokerGroup => group
  return { ...settings, parts, homes: whole.map(groupOf), sources: readable.map(groupOf) }
}

export function isOfQueue(part: Part | undefined): boolean {
  return sqsTopicOf(part?.consumer) !== undefined
}

function missingQueue(name: string, reason = ''): SqsError {
  return new SqsError('QueueDoesNotExist', `the queue ${quoted(name)} does not exist${reason}`)
}

export class Queues {
  readonly #cluster: Cluster
  readonly #parts = new Cache<Part>(systemClock)

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** By its name, URL or ARN, of which only the last part counts. @throws SqsError */
  async find(address: string): Promise<Queue> {
    const name = nameIn(address)
    const consumerGroup = NAME.exec(name)?.[1]
    if (consumerGroup === undefined) throw missingQueue(name)
    const cached = queueOf(await this.#promptParts(consumerGroup))
    if (cached?.name === name && cached.homes.length > 0) return cached
    const queue = await this.findFresh(name)
    if (queue.homes.length === 0) throw missingQueue(name, `: its topic ${queue.topic} is missing`)
    return queue
  }

  /** For a change: from every broker group, and possibly without its topic. @throws SqsError */
  async findFresh(address: string): Promise<Queue> {
    const name = nameIn(address)
    const consumerGroup = NAME.exec(name)?.[1]
    const queue = consumerGroup === undefined ? undefined : queueOf(await this.parts(consumerGroup))
    if (queue?.name === name) return queue
    throw missingQueue(name, queue === undefined ? '' : `, but ${queue.name} does`)
  }

  /** Asks every broker group now. @throws SqsError */
  parts(consumerGroup: string): Promise<Part[]> {
    this.forget(consumerGroup)
    return Promise.all(this.#cluster.allGroups().map((group) => this.#load(group, consumerGroup)))
  }

  forget(consumerGroup: string): void {
    for (const { name } of this.#cluster.groups) this.#parts.delete(`${name} ${consumerGroup}`)
  }

  /** The queues of these broker groups, sorted by name. @throws SqsError */
  async list(groups: readonly BrokerGroup[]): Promise<QueueSettings[]> {
    const cluster = this.#cluster
    const all = await Promise.all(groups.map((one) => cluster.hold(() => this.#listAt(one))))
    const byName = new Map(all.flat().map((queue) => [queue.name, queue]))
    return [...byName.values()].sort((left, right) => (left.name < right.name ? -1 : 1))
  }

  /** Pages overlap, so that a consumer group that is deleted meanwhile hides no other. */
  async #listAt(group: BrokerGroup): Promise<QueueSettings[]> {
    const found: QueueSettings[] = []
    for (let groupSeq = 0; ; groupSeq += 0.9 * PAGE_ENTRIES) {
      const ext = { groupSeq, maxGroupNum: PAGE_ENTRIES }
      const page = await this.#cluster.readJson(group, GET_ALL_SUBSCRIPTIONGROUP_CONFIG, ext)
      const configs = Object.values(asJsonObject(page.subscriptionGroupTable, 'consumer groups'))
      for (const config of configs) {
        const settings = settingsOf(config as SubscriptionGroupConfig)
        if (settings !== undefined) found.push(settings)
      }
      if (configs.length < PAGE_ENTRIES) return found
    }
  }

  /** @throws SqsError if no broker group has the queue, and one does not respond */
  #promptParts(consumerGroup: string): Part[] | Promise<Part[]> {
    const { groups } = this.#cluster
    const asked = groups.map((group) =>
      this.#parts.get(`${group.name} ${consumerGroup}`, () => this.#load(group, consumerGroup)),
    )
    if (!asked.some((part) => part instanceof Promise)) return asked as Part[]
    return new Promise((resolve, reject) => {
      const parts = asked.map((part) => (part instanceof Promise ? undefined : part))
      let timer: NodeJS.Timeout | undefined
      const finish = (): void => {
        clearTimeout(timer)
        resolve(parts.filter((part) => part !== undefined))
      }
      const look = (): void => {
        if (!parts.some(isOfQueue)) return
        if (groups.every(({ isUp }, at) => parts[at] !== undefined || !isUp)) finish()
        else timer ??= setTimeout(finish, LATE_MS)
      }
      const each = asked.map(async (part, at) => {
        parts[at] = await part
        look()
      })
      void Promise.allSettled(each).then((results) => {
        const failure = results.find((result) => result.status === 'rejected')
        if (failure === undefined || parts.some(isOfQueue)) finish()
        else reject(failure.reason)
      })
    })
  }

  #load(group: BrokerGroup, name: string): Promise<Part> {
    const read = async <Config>(code: number, ext: Record<string, string>) => {
      const config = await this.#cluster.readJson(group, code, ext)
      return Object.keys(config).length === 0 ? undefined : (config as Config)
    }
    return this.#cluster.hold(async () => {
      const consumer = await read<Part['consumer']>(GET_SUBSCRIPTIONGROUP_CONFIG, { group: name })
      const ext = { topic: sqsTopicOf(consumer) ?? name }
      return { group, consumer, topic: await read<TopicConfig>(GET_TOPIC_CONFIG, ext) }
    })
  }
}

export function nameIn(address: string): string {
  const path = address.endsWith('/') ? address.slice(0, -1) : address
  return path.slice(Math.max(path.lastIndexOf('/'), path.lastIndexOf(':')) + 1)
}
