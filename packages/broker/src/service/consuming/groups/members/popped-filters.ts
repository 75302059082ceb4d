/**
 * Holds the filters of consumers that only their pops reveal. A client with an id has one filter
 * per topic. Pops without an id may come from all clients of a proxy, so each of their filters
 * counts by itself. Invariants: a filter is released when its client leaves, its connection closes,
 * or it has been silent; memory is bounded.
 */
import { LIMITS } from '@ringledger/base'
import type { LiveFilters } from './live-filters.ts'
import type { PopClient } from './pop-consumers.ts'
import { filterKey, isSameFilter, type Subscription, subscriptionBytes } from './subscription.ts'

const MAX_BYTES = LIMITS.subscriptionBytes.capacity

type Popper = Pick<PopClient, 'connectionId' | 'clientId'>

interface Holder {
  readonly key: string
  readonly group: string
  /** Of its last pop. A gRPC client may reach the leader through any follower. */
  connectionId: number
  /** By topic, and without a client id also by filter. */
  readonly held: Map<string, { readonly subscription: Subscription; lastMs: number }>
}

export class PoppedFilters {
  readonly #filters: LiveFilters
  readonly #holders = new Map<string, Holder>()
  readonly #byConnection = new Map<number, Set<Holder>>()
  #sizeBytes = 0

  constructor(filters: LiveFilters) {
    this.#filters = filters
  }

  note(client: Popper, group: string, subscription: Subscription, nowMs: number): void {
    const { topic } = subscription
    const name = client.clientId === '' ? `${topic} ${filterKey(subscription)}` : topic
    const key = keyOf(client, group)
    const known = this.#holders.get(key)
    const last = known?.held.get(name)
    if (
      known !== undefined &&
      last !== undefined &&
      isSameFilter(last.subscription, subscription)
    ) {
      last.lastMs = nowMs
      this.#connect(known, client.connectionId)
      return
    }
    if (known !== undefined) this.#release(known, name, false)
    if (this.#sizeBytes >= MAX_BYTES) return
    const holder = this.#holders.get(key) ?? { key, group, connectionId: -1, held: new Map() }
    this.#holders.set(key, holder)
    this.#connect(holder, client.connectionId)
    holder.held.set(name, { subscription, lastMs: nowMs })
    this.#sizeBytes += subscriptionBytes(subscription)
    this.#filters.hold(group, subscription)
  }

  /** The client is too busy to pop, but still renews its messages. */
  touch(client: Popper, group: string, nowMs: number): void {
    if (client.clientId === '') return
    for (const held of this.#holders.get(keyOf(client, group))?.held.values() ?? []) {
      held.lastMs = nowMs
    }
  }

  /** The client's heartbeats hold its filter for this topic from now on. */
  dropTopic(client: Popper, group: string, topic: string): void {
    const holder = this.#holders.get(keyOf(client, group))
    if (holder !== undefined) this.#release(holder, topic, false)
  }

  drop(client: Popper, group: string): void {
    const holder = this.#holders.get(keyOf(client, group))
    if (holder?.connectionId === client.connectionId) this.#leave(holder)
  }

  dropConnection(connectionId: number): void {
    for (const holder of this.#byConnection.get(connectionId) ?? []) this.#leave(holder)
  }

  /** Releases the filters whose last pop was before that time. */
  expire(beforeMs: number): void {
    for (const holder of this.#holders.values()) {
      for (const [name, { lastMs }] of holder.held) {
        if (lastMs < beforeMs) this.#release(holder, name, false)
      }
    }
  }

  #leave(holder: Holder): void {
    for (const name of holder.held.keys()) this.#release(holder, name, true)
  }

  #release(holder: Holder, name: string, hasLeft: boolean): void {
    const subscription = holder.held.get(name)?.subscription
    if (subscription === undefined) return
    holder.held.delete(name)
    this.#sizeBytes -= subscriptionBytes(subscription)
    this.#filters.release(holder.group, subscription, hasLeft)
    if (holder.held.size > 0) return
    this.#holders.delete(holder.key)
    this.#disconnect(holder)
  }

  #connect(holder: Holder, connectionId: number): void {
    if (holder.connectionId === connectionId) return
    this.#disconnect(holder)
    holder.connectionId = connectionId
    this.#byConnection.getOrInsertComputed(connectionId, () => new Set()).add(holder)
  }

  #disconnect(holder: Holder): void {
    const holders = this.#byConnection.get(holder.connectionId)
    if (holders?.delete(holder) && holders.size === 0)
      this.#byConnection.delete(holder.connectionId)
  }
}

function keyOf({ connectionId, clientId }: Popper, group: string): string {
  return clientId === '' ? `${group} connection ${connectionId}` : `${group} client ${clientId}`
}
