/**
 * Lite topic subscriptions per client, the queues that may have messages for each, and their long
 * polls. Invariants: a subscribed queue reports its messages; a pop is in the deadline heap and its
 * client's set, or in neither; the numbers of subscriptions and long polls are bounded.
 */

import { assert, type Clock } from '@ringledger/base'
import { LIMITS } from '@ringledger/base/internal'
import type { StateRecord } from '@ringledger/store/state'
import type { BrokerService } from '../../common/context/broker-service.ts'
import type { Ticket } from '../../common/context/request.ts'
import type { StoreView } from '../../common/context/store-view.ts'
import { namesIn } from '../../common/topics/lite-names.ts'
import { type LongPoll, LongPolls } from '../pull/long-polls.ts'
import type { WatchedQueue } from '../pull/pull-long-polls.ts'

/** RocketMQ's `maxLiteSubscriptionCount`. */
export const MAX_SUBSCRIPTIONS: number = LIMITS.liteSubscriptions.capacity
/** Includes clients without a subscription. */
export const MAX_CLIENTS: number = LIMITS.liteClients.capacity
const MAX_LONG_POLLS = LIMITS.longPolls.capacity
/** A client expires after this time without a request. */
const SILENCE_MS = 180_000
const CHECK_MS = 30_000

export interface LitePopLongPoll extends LongPoll {
  /** The id of the `LiteClient` whose messages it waits for. */
  readonly clientId: string
  readonly pushConsumer?: string | undefined
  readonly ticket: Ticket
}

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

export interface LiteClientsDependencies {
  readonly store: Pick<StoreView, 'queues' | 'state'>
  readonly clock: Clock
}

export class LiteClients implements BrokerService {
  readonly runsOn = 'every node'
  readonly #dependencies: LiteClientsDependencies
  readonly #clients = new Map<string, LiteClient>()
  readonly #queues = new Map<string, Subscribed>()
  readonly #pops = new Map<string, Set<LitePopLongPoll>>()
  readonly #polls = new LongPolls<LitePopLongPoll>((pop) => this.#forget(pop))
  readonly #wholeGroups = new Set<LiteClient>()
  #changed = new Set<LiteClient>()
  #subscriptionCount = 0
  #checkAtMs = Number.POSITIVE_INFINITY

  constructor(dependencies: LiteClientsDependencies) {
    this.#dependencies = dependencies
  }

  /** The number of suspended pops. */
  get heldCount(): number {
    return this.#polls.size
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
    for (const client of this.#wholeGroups) if (client.group === group) this.#wakeOne(client.id)
  }

  /** `mayTake` selects among the push consumers of a wildcard consumer group. */
  wakePolls(clientId: string, mayTake?: (pushConsumer: string) => boolean): void {
    for (const pop of this.#pops.get(clientId) ?? []) {
      if (pop.pushConsumer !== undefined && mayTake?.(pop.pushConsumer) === false) continue
      this.#polls.wake(pop)
    }
  }

  /** Marks all subscribed queues of these clients as possibly having messages. */
  wakeClients(clients: Iterable<LiteClient>): void {
    for (const client of clients)
      for (const queueName of client.queues) this.#markReady(client, queueName)
  }

  /** Returns false at the limit of long polls. */
  hold(pop: LitePopLongPoll): boolean {
    if (this.#polls.size >= MAX_LONG_POLLS) return false
    this.#polls.add(pop)
    const pops = this.#pops.get(pop.clientId)
    if (pops === undefined) this.#pops.set(pop.clientId, new Set([pop]))
    else pops.add(pop)
    return true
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
    const popCount = this.#pops.values().reduce((sum, { size }) => sum + size, 0)
    assert(popCount <= this.#polls.size, 'every waiting lite pop has a deadline')
  }

  wakeAll(): void {
    for (const pops of [...this.#pops.values()]) for (const pop of [...pops]) this.#polls.wake(pop)
  }

  get nextMs(): number {
    return Math.min(this.#polls.nextMs, this.#checkAtMs)
  }

  duty(nowMs: number): boolean {
    if (nowMs >= this.#checkAtMs) {
      for (const { id, lastSeenMs } of [...this.#clients.values()]) {
        if (nowMs - lastSeenMs >= SILENCE_MS) this.remove(id)
      }
      if (this.#wholeGroups.size > 0) this.#joinMissed()
      this.#checkAtMs = this.#clients.size > 0 ? nowMs + CHECK_MS : Number.POSITIVE_INFINITY
    }
    return this.#polls.duty(nowMs)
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

  onClosed(connectionId: number): void {
    this.takeLongPolls(connectionId)
  }

  takeLongPolls(connectionId: number): Ticket[] {
    const isOwn = ({ ticket }: LitePopLongPoll): boolean => ticket.connectionId === connectionId
    const suspended = [...this.#pops.values()].flatMap((pops) => [...pops].filter(isOwn))
    for (const pop of suspended) {
      this.#polls.drop(pop)
      this.#forget(pop)
    }
    const woken = this.#polls.dropWoken(isOwn)
    // Other pops may be waiting for the messages that woke these.
    for (const { clientId } of woken) {
      if (this.#clients.get(clientId)?.readyQueues.size) this.#wakeOne(clientId)
    }
    return [...suspended, ...woken].map(({ ticket }) => ticket)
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
    this.wakeAll()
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
    this.#wakeOne(client.id)
  }

  #wakeOne(clientId: string): void {
    for (const pop of this.#pops.get(clientId) ?? []) {
      this.#polls.wake(pop)
      return
    }
  }

  #forget(pop: LitePopLongPoll): void {
    const pops = this.#pops.get(pop.clientId)
    if (pops?.delete(pop) && pops.size === 0) this.#pops.delete(pop.clientId)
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
