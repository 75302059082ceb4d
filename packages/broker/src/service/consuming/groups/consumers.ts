/**
 * Who consumes, as far as this replica knows. Heartbeats, pulls and pops report here, and `of`
 * answers for a consumer group. Invariant: no other code holds the tables that this class creates.
 */
import type { Needs } from '../../common/context/context.ts'
import { type ConsumerGroup, ConsumerGroups } from './consumer-groups.ts'
import { type ConsumerTables, GroupConsumers } from './group-consumers.ts'
import { type PopClient, PopConsumers } from './pop-consumers.ts'
import { FORGOTTEN_MS } from './presence.ts'
import { type ReadModes, RecentReaders } from './recent-readers.ts'
import type { Subscription } from './subscription.ts'
import type { SubscriptionHistory } from './subscription-history.ts'

export class Consumers {
  readonly registration: Pick<
    ConsumerGroups,
    'register' | 'unregister' | 'reportOf' | 'requestReport'
  >
  readonly readModes: ReadModes
  readonly history: SubscriptionHistory
  readonly #tables: ConsumerTables

  constructor(
    context: Needs<'calls' | 'clock' | 'connections' | 'liteClients' | 'role' | 'store'>,
  ) {
    const heartbeats = new ConsumerGroups(context.clock)
    const readers = new RecentReaders(context.role)
    this.#tables = { ...context, heartbeats, readers, pops: new PopConsumers() }
    this.registration = heartbeats
    this.readModes = readers
    this.history = heartbeats.history
    this.history.offsetsOf = (group, topic) => {
      const offsets = new Map<number, number>()
      context.store.state.forEachOffset(topic, group, (id, offset) => offsets.set(id, offset))
      return offsets
    }
  }

  of(group: string): GroupConsumers {
    return new GroupConsumers(group, this.#tables)
  }

  /**
   * Only the consumers that send heartbeats to this replica: they pull and rebalance, and the
   * broker can call them. Allocates nothing.
   */
  registered(group: string): ConsumerGroup | undefined {
    return this.#tables.heartbeats.get(group)
  }

  allRegistered(): Iterable<ConsumerGroup> {
    return this.#tables.heartbeats.all()
  }

  /** The consumer groups that may have members. */
  groups(): Set<string> {
    const names = Array.from(this.allRegistered(), ({ name }) => name)
    return new Set([...names, ...this.#tables.pops.groups()])
  }

  /** The consumer group of each subscriber. */
  groupsOfLiteTopic(queueName: string): string[] {
    return Array.from(this.#tables.liteClients.subscribersOf(queueName), ({ group }) => group)
  }

  get usage(): { registered: number; subscriptionBytes: number; proxied: number } {
    const { consumerCount, subscriptionBytes } = this.#tables.heartbeats
    return { registered: consumerCount, subscriptionBytes, proxied: this.#tables.pops.size }
  }

  notePopClient(client: PopClient, group: string, subscription: Subscription, nowMs: number): void {
    const member = this.registered(group)?.members.get(client.connectionId)
    // Most consumers are already registered by their heartbeats.
    if (member?.clientId === client.clientId) return
    this.#tables.pops.note(client, group, subscription, nowMs)
  }

  /** Forgets silent consumers, and returns the connections to close. */
  expire(nowMs: number, heartbeatTimeoutMs: number): number[] {
    this.#tables.pops.expire(nowMs - FORGOTTEN_MS)
    return this.#tables.heartbeats.expire(nowMs - heartbeatTimeoutMs)
  }

  /** Returns the consumer groups that must rebalance. */
  dropConnection(connectionId: number): string[] {
    this.#tables.pops.dropConnection(connectionId)
    return this.#tables.heartbeats.dropConnection(connectionId)
  }

  forgetGroup(group: string): void {
    this.#tables.heartbeats.forgetGroup(group)
    this.#tables.readers.forgetGroup(group)
  }

  forgetTopic(topic: string): void {
    this.#tables.heartbeats.forgetTopic(topic)
    this.#tables.readers.forgetTopic(topic)
  }

  checkInvariants(): void {
    const { connections, heartbeats, pops } = this.#tables
    heartbeats.checkInvariants((connectionId) => connections.has(connectionId))
    pops.checkInvariants()
  }
}
