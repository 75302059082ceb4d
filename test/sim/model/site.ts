/** One broker group together with its model, as the actors of a script use them. */

import { decodeMessage, RequestCode, ResponseCode, type StoredMessage } from '@ringledger/protocol'
import { firstOffsetOf } from '../../../packages/broker/src/service/common/messages/moved-messages.ts'
import { keepsUnconsumed } from '../../../packages/settings/src/index.ts'
import { ADMIN } from '../broker/settings.ts'
import { showSettings } from '../broker/shown-settings.ts'
import { Client } from '../clients/script-client.ts'
import { ensure } from '../failure.ts'
import { messagesIn, pullRequest } from '../requests.ts'
import type { Broker, Cluster } from './cluster.ts'
import { type GroupConfig, Model, type TopicConfig } from './model.ts'
import { TOPICS } from './script.ts'
import { DELAY_LEVELS_MS } from './setup.ts'

interface Filter {
  readonly expression: string
  readonly type: 'TAG' | 'SQL92'
}

const ALL: Filter = { expression: '*', type: 'TAG' }
/** Both let tag A pass. */
const FILTERS: Readonly<Record<string, Filter>> = {
  Tagged: { expression: 'A || Z', type: 'TAG' },
  Queried: { expression: "TAGS = 'A'", type: 'SQL92' },
}

export function filterOf(group: string): Filter {
  return FILTERS[group] ?? ALL
}

export function hasFilter(group: string): boolean {
  return group in FILTERS
}

export class Site {
  readonly broker: Broker
  readonly model: Model = new Model((group, tag) => !hasFilter(group) || tag === 'A')
  readonly admin: Client
  /** By consumer group: how far its dead letters have been read, and their first offsets. */
  readonly deadLetterOffsets: Map<string, { next: number; readonly seen: Set<number> }> = new Map()

  constructor(cluster: Cluster, broker: Broker) {
    this.broker = broker
    this.admin = new Client(cluster, 'admin', ADMIN)
    this.configure({})
  }

  /** A delay level of one hour: the highest one, unless that has been removed. */
  get lateLevel(): number {
    const levels = this.broker.nodes[0]?.settings.messageDelayLevel.split(' ').length
    return levels === DELAY_LEVELS_MS.length ? levels : 1
  }

  /** Edits the broker.conf of all replicas. */
  configure(changes: object): void {
    for (const { settings } of this.broker.nodes) {
      showSettings(Object.assign(settings, changes))
      const { autoCreateSubscriptionGroup, brokerPermission } = settings
      this.model.keepsPending = keepsUnconsumed(settings)
      Object.assign(this.model.settings, { autoCreateSubscriptionGroup, brokerPermission })
    }
  }

  /** Tells the model the configuration, which the operator checks against its commands. */
  async readTopic(topic: string): Promise<TopicConfig | undefined> {
    const request = { code: RequestCode.GET_TOPIC_CONFIG, ext: { topic } }
    const config = await this.admin.read<TopicConfig>(this.broker.address, request)
    if (config !== undefined) this.model.topics.set(topic, config)
    return config
  }

  /** After a command or a consumer may have created some. */
  async readConfigs(): Promise<void> {
    for (const topic of TOPICS) await this.readTopic(topic)
    await this.readGroups()
  }

  async readGroup(group: string): Promise<GroupConfig | undefined> {
    await this.readGroups()
    return this.model.groupConfigs.get(group)
  }

  async readGroups(): Promise<void> {
    // The request for a single consumer group would create it.
    const request = { code: RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG }
    type Table = { subscriptionGroupTable: Record<string, GroupConfig> }
    const table = await this.admin.read<Table>(this.broker.address, request)
    ensure(table !== undefined, `${this.broker.name} does not list its consumer groups`)
    this.model.groupConfigs.clear()
    for (const [name, config] of Object.entries(table.subscriptionGroupTable)) {
      this.model.groupConfigs.set(name, config)
    }
  }

  /** How many messages the topic has ever had in its queues. */
  async countOf(topic: string): Promise<number> {
    const request = { code: RequestCode.GET_TOPIC_STATS_INFO, ext: { topic } }
    const { body } = await this.admin.ask(this.broker.address, request)
    // The keys of the table are objects, which is no JSON.
    const offsets = `${body}`.matchAll(/"maxOffset":(\d+)/g)
    return offsets.reduce((sum, [, offset]) => sum + Number(offset), 0)
  }

  async readDeadLetters(): Promise<void> {
    for (const { name, debts } of this.model.groups.values()) {
      if (!debts.values().some(({ failures }) => failures > 0)) continue
      while (await this.#readSomeDeadLetters(name));
    }
  }

  async #readSomeDeadLetters(group: string): Promise<boolean> {
    const queueOffset = this.#progressOf(group).next
    const request = pullRequest({
      consumerGroup: 'TOOLS_CONSUMER',
      topic: `%DLQ%${group}`,
      queueOffset,
    })
    const { code, ext: next, body } = await this.admin.ask(this.broker.address, request)
    if (code === ResponseCode.NO_PERMISSION) {
      this.#readStoredDeadLetters(group)
      return false
    }
    for (const message of messagesIn(body)) this.#onDeadLetter(group, message)
    const nextOffset = Number(next.nextBeginOffset ?? queueOffset)
    this.#progressOf(group).next = nextOffset
    return nextOffset > queueOffset
  }

  #progressOf(group: string) {
    return this.deadLetterOffsets.getOrInsertComputed(group, () => ({ next: 0, seen: new Set() }))
  }

  /** A reader without a stored offset also gets the copies that retention has moved. */
  #onDeadLetter(group: string, letter: StoredMessage): void {
    const { seen } = this.#progressOf(group)
    if (seen.size < seen.add(firstOffsetOf(letter)).size)
      this.model.onDeadLetter(group, `${letter.body}`)
  }

  /** While `brokerPermission` forbids pulls, a dead letter could otherwise expire unseen. */
  #readStoredDeadLetters(group: string): void {
    const store = this.broker.leader?.store
    const queue = store?.queues.find(`%DLQ%${group}`, 0)
    if (store === undefined || queue === undefined) return
    const from = Math.max(this.#progressOf(group).next, queue.minOffset)
    if (from >= queue.maxOffset) return
    queue.read(from, queue.maxOffset - from, (offset, position, sizeBytes) => {
      const bytes = Buffer.alloc(sizeBytes)
      if (!store.reader.read(position, sizeBytes, bytes, 0)) return false
      this.#onDeadLetter(group, decodeMessage(bytes, 0))
      this.#progressOf(group).next = offset + 1
      return true
    })
  }
}
