/**
 * Lite topic subscriptions per client, and the queues that may have messages for each. Invariants:
 * a subscribed queue reports its messages; the number of subscriptions is bounded.
 */

import { assert, LIMITS } from '@ringledger/base'
import type { StateRecord } from '@ringledger/store/state'
import type { BrokerService } from '../../common/context/broker-service.ts'
import type { Needs } from '../../common/context/context.ts'
import { namesIn } from '../../common/topics/lite-names.ts'
import { FORGOTTEN_MS } from '../groups/members/presence.ts'
import type { WatchedQueue } from '../pull/pull-long-polls.ts'
import type { LongPolls } from '../scan/long-polls.ts'
import { LiteLongPolls } from './lite-long-polls.ts'

/** RocketMQ's `maxLiteSubscriptionCount`. */
export const MAX_SUBSCRIPTIONS: number = LIMITS.liteSubscriptions.capacity
/** Includes clients without a subscription. */
export const MAX_CLIENTS: number = LIMITS.liteClients.capacity
const CHECK_MS = 30_000

export interface LiteClient {
  readonly id: string
  readonly group: string
  readonly parent: string
  /**
   * Represents all clients of a wildcard consumer group, which receives every lite topic of its
   * parent.
   */
  readonly isWholeGroup: boolean
  /** The connection of the client's proxy. */
  connectionId: number
  lastSeenMs: number
  /** The light queues of its lite topics. */
  readonly queues: Set<string>
  /** The subscribed queues that may have messages for it. */
  readonly readyQueues: Set<string>
  /** The queues of its last pop, if that had an attempt id. */
  lastPop?: { readonly attemptId: string; readonly queues: readonly string[] }
  /** Subscriptions that were added or removed since the last record. */
  readonly unrecorded: Set<string>
  /** Queue offset of the last record with all its subscriptions, or -1. */
  recordOffset: number
  /** Wall time of that record. */
  recordedAtMs: number
}

interface Subscribed {
  readonly queue: WatchedQueue & { readonly maxOffset: number }
  readonly clients: Set<LiteClient>
}

type LiteClientsDependencies = Needs<'clock' | 'store'> & { readonly longPolls: LongPolls }

export class LiteClients implements BrokerService {
  readonly runsOn = 'every node'
  readonly polls: LiteLongPolls
  readonly #dependencies: LiteClientsDependencies
  readonly #clients = new Map<string, LiteClient>()
  readonly #queues = new Map<string, Subscribed>()
  readonly #wholeGroups = new Set<LiteClient>()
  #changed = new Set<LiteClient>()
  #subscriptionCount = 0
  #checkAtMs = Number.POSITIVE_INFINITY

  constructor(dependencies: LiteClientsDependencies) {
    this.#dependencies = dependencies
    const mayHaveMessages = (id: string): boolean => Boolean(this.get(id)?.readyQueues.size)
    this.polls = new LiteLongPolls(dependencies.longPolls, mayHaveMessages)
  }

  get clientCount(): number {
    return this.#clients.size
  }

  get subscriptionCount(): number {
    return this.#subscriptionCount
  }

  /** Whether any queue has a subscriber. */
  get watchesQueues(): boolean {
    return this.#queues.size > 0
  }

  get(clientId: string): LiteClient | undefined {
    return this.#clients.get(clientId)
  }

  subscribersOf(queueName: string): Iterable<LiteClient> {
    return this.#queues.get(queueName)?.clients ?? []
  }

  ofGroup(group: string): LiteClient[] {
    return [...this.#clients.values()].filter((client) => client.group === group)
  }

  all(): Iterable<LiteClient> {
    return this.#clients.values()
  }

  /** Registers the client or refreshes its expiry, and returns it. */
  touch(
    id: string,
    group: string,
    parent: string,
    connectionId: number,
    isWholeGroup = false,
  ): LiteClient {
    const nowMs = this.#dependencies.clock.monotonicMs()
    let client = this.#clients.get(id)
    if (client?.group !== group || client.parent !== parent) {
      this.remove(id)
      client = newClient(id, group, parent, isWholeGroup)
      this.#clients.set(id, client)
      if (isWholeGroup) this.#wholeGroups.add(client)
    }
    client.connectionId = connectionId
    client.lastSeenMs = nowMs
    this.#checkAtMs = Math.min(this.#checkAtMs, nowMs + CHECK_MS)
    return client
  }

  /** The same for a wildcard consumer group. `lightQueues` lists all existing light queues. */
  touchGroup(
    group: string,
    parent: string,
    connectionId: number,
    lightQueues: () => Iterable<string>,
  ): LiteClient {
    const id = `*@${group}`
    const isKnown = this.#clients.get(id)?.parent === parent
    const client = this.touch(id, group, parent, connectionId, true)
    if (isKnown) return client
    for (const name of lightQueues()) {
      if (namesIn(name)?.parent === parent) this.#join(client, name)
    }
    return client
  }

  /** A message is about to be written to this lite topic. */
  onSend(parent: string, queueName: string): void {
    if (this.#wholeGroups.size === 0) return
    for (const client of this.#wholeGroups) {
      if (client.parent === parent) this.#join(client, queueName)
    }
  }

  subscribe(client: LiteClient, queueName: string): void {
    if (client.queues.has(queueName)) return
    this.#join(client, queueName)
    this.#subscriptionCount += 1
    this.#noteChange(client, queueName)
  }

  unsubscribe(client: LiteClient, queueName: string): void {
    if (!client.queues.delete(queueName)) return
    client.readyQueues.delete(queueName)
    if (!client.isWholeGroup) {
      this.#subscriptionCount -= 1
      this.#noteChange(client, queueName)
    }
    const known = this.#queues.get(queueName)
    if (!known?.clients.delete(client) || known.clients.size > 0) return
    known.queue.waiters -= 1
    this.#queues.delete(queueName)
  }

  remove(clientId: string): void {
    const client = this.#clients.get(clientId)
    if (client === undefined) return
    for (const queueName of [...client.queues]) this.unsubscribe(client, queueName)
    this.#clients.delete(clientId)
    this.#wholeGroups.delete(client)
    if (!client.isWholeGroup) this.#changed.add(client)
  }

  /** Clients that were removed, or whose subscriptions changed, since the last call. */
  takeChanged(): Iterable<LiteClient> {
    const changed = this.#changed
    if (changed.size > 0) this.#changed = new Set()
    return changed
  }

  /** A message became readable. */
  onMessage({ topic }: WatchedQueue): void {
    for (const client of this.#queues.get(topic)?.clients ?? []) this.#markReady(client, topic)
  }

  /** The consumer group may pop from this queue again. */
  wake(queueName: string, group: string): void {
    for (const client of this.#queues.get(queueName)?.clients ?? []) {
      if (client.group === group) this.#markReady(client, queueName)
    }
  }

  /** A message wakes only one pop of a wildcard consumer group. A rejected pop passes that on. */
  wakeWholeGroup(group: string): void {
    for (const client of this.#wholeGroups)
      if (client.group === group) this.polls.wakeOne(client.id)
  }

  /** Marks all subscribed queues of these clients as possibly having messages. */
  wakeClients(clients: Iterable<LiteClient>): void {
    for (const client of clients)
      for (const queueName of client.queues) this.#markReady(client, queueName)
  }

  checkInvariants(): void {
    let subscriptionCount = 0
    for (const client of this.#clients.values()) {
      if (!client.isWholeGroup) subscriptionCount += client.queues.size
      for (const name of client.queues) {
        assert(
          this.#queues.get(name)?.clients.has(client) === true,
          'a queue knows its subscribers',
        )
      }
    }
    assert(subscriptionCount === this.#subscriptionCount, 'lite subscriptions are counted')
    for (const { queue, clients } of this.#queues.values()) {
      assert(clients.size > 0 && queue.waiters > 0, 'a subscribed queue reports its messages')
    }
    this.polls.checkInvariants()
  }

  get nextMs(): number {
    return Math.min(this.polls.nextMs, this.#checkAtMs)
  }

  duty(nowMs: number): boolean {
    if (nowMs >= this.#checkAtMs) {
      for (const { id, lastSeenMs } of [...this.#clients.values()]) {
        if (nowMs - lastSeenMs >= FORGOTTEN_MS) this.remove(id)
      }
      if (this.#wholeGroups.size > 0) this.#joinMissed()
      this.#checkAtMs = this.#clients.size > 0 ? nowMs + CHECK_MS : Number.POSITIVE_INFINITY
    }
    return this.polls.duty(nowMs)
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'resetOffset') this.wake(record.topic, record.group)
    else if (record.kind === 'deleteTopic') this.#onTopicDeleted(record.topic)
    else if (record.kind === 'deleteGroup') {
      for (const { id } of this.ofGroup(record.group)) this.remove(id)
    }
  }

  /** All queue objects were replaced. */
  onReplaced(): void {
    this.#clear()
  }

  /** Called when this replica loses leadership. */
  stop(): void {
    this.#clear()
  }

  #onTopicDeleted(topic: string): void {
    // A queue must not be used after its deletion.
    for (const client of [...this.subscribersOf(topic)]) this.unsubscribe(client, topic)
    if (namesIn(topic) !== undefined) return
    for (const { id, parent } of [...this.#clients.values()]) if (parent === topic) this.remove(id)
  }

  #clear(): void {
    for (const id of [...this.#clients.keys()]) this.remove(id)
    this.#changed.clear()
    this.polls.wakeAll()
  }

  #join(client: LiteClient, queueName: string): void {
    if (client.queues.has(queueName)) return
    const { queues, state } = this.#dependencies.store
    let known = this.#queues.get(queueName)
    if (known === undefined) {
      const queue = queues.obtain(queueName, 0)
      queue.waiters += 1
      known = { queue, clients: new Set() }
      this.#queues.set(queueName, known)
    }
    known.clients.add(client)
    client.queues.add(queueName)
    const consumed = Math.max(0, state.offset(queueName, client.group, 0))
    if (known.queue.maxOffset > consumed) this.#markReady(client, queueName)
  }

  /** A lite topic may have been deleted while a message to it was in flight. */
  #joinMissed(): void {
    this.#dependencies.store.queues.forEachEnd((topic, _queueId, maxOffset) => {
      const parent = namesIn(topic)?.parent
      if (parent !== undefined && maxOffset > 0) this.onSend(parent, topic)
    })
  }

  #noteChange(client: LiteClient, queueName: string): void {
    client.unrecorded.add(queueName)
    this.#changed.add(client)
  }

  #markReady(client: LiteClient, queueName: string): void {
    client.readyQueues.add(queueName)
    this.polls.wakeOne(client.id)
  }
}

function newClient(id: string, group: string, parent: string, isWholeGroup: boolean): LiteClient {
  return {
    id,
    group,
    parent,
    isWholeGroup,
    connectionId: 0,
    lastSeenMs: 0,
    queues: new Set(),
    readyQueues: new Set(),
    unrecorded: new Set(),
    recordOffset: -1,
    recordedAtMs: 0,
  }
}
