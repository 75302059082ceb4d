/**
 * POP consumers that send no heartbeats to this replica, for admin queries: RocketMQ's proxies pop
 * for their gRPC clients, and followers for the clients connected to them. Registered ones are
 * here with the topics that they have not declared yet. Invariant: an entry expires when its
 * connection closes, or after a period without pops.
 */

import { assert, LIMITS } from '@ringledger/base'
import type { Member } from '../../../common/port/connections.ts'
import type { Subscription } from './subscription.ts'

const MAX_MEMBERS = LIMITS.proxiedConsumers.capacity
const MAX_TOPICS = 1_000

export type PopClient = Pick<Member, 'connectionId' | 'clientId' | 'language' | 'version'>

export interface PopMember extends Member {
  readonly group: string
  /** By topic. */
  readonly subscriptions: Map<string, Subscription>
}

export class PopConsumers {
  /** By connection, then by consumer group and client. */
  readonly #connections = new Map<number, Map<string, PopMember>>()
  readonly #byGroup = new Map<string, Set<PopMember>>()
  #count = 0

  get size(): number {
    return this.#count
  }

  note(client: PopClient, group: string, subscription: Subscription, nowMs: number): void {
    const key = keyOf(group, client.clientId)
    const known = this.#connections.get(client.connectionId)?.get(key)
    const one = known ?? this.#add(client, group, key)
    if (one === undefined) return
    one.lastUpdateMs = nowMs
    const { subscriptions } = one
    if (subscriptions.size < MAX_TOPICS) subscriptions.set(subscription.topic, subscription)
  }

  /** The consumers that have popped at this monotonic time or later. */
  since(group: string, sinceMs: number): PopMember[] {
    return [...(this.#byGroup.get(group) ?? [])].filter((one) => one.lastUpdateMs >= sinceMs)
  }

  groups(): Iterable<string> {
    return this.#byGroup.keys()
  }

  /** Removes idle consumers. */
  expire(beforeMs: number): void {
    for (const connectionId of this.#connections.keys()) this.dropConnection(connectionId, beforeMs)
  }

  /** Removes its consumers, or those whose last pop was before that time. */
  dropConnection(connectionId: number, beforeMs: number = Number.POSITIVE_INFINITY): void {
    const members = this.#connections.get(connectionId)
    if (members === undefined) return
    for (const { group, clientId, lastUpdateMs } of members.values()) {
      if (lastUpdateMs < beforeMs) this.drop(connectionId, group, clientId)
    }
  }

  drop(connectionId: number, group: string, clientId: string): void {
    const members = this.#connections.get(connectionId)
    const one = members?.get(keyOf(group, clientId))
    if (members === undefined || one === undefined) return
    members.delete(keyOf(group, clientId))
    const ofGroup = this.#byGroup.get(group)
    if (ofGroup?.delete(one) && ofGroup.size === 0) this.#byGroup.delete(group)
    this.#count -= 1
    if (members.size === 0) this.#connections.delete(connectionId)
  }

  checkInvariants(): void {
    let count = 0
    for (const members of this.#connections.values()) {
      count += members.size
      for (const one of members.values()) {
        assert(
          this.#byGroup.get(one.group)?.has(one) === true,
          'its consumer group lists a consumer',
        )
      }
    }
    const listedCount = this.#byGroup.values().reduce((sum, { size }) => sum + size, 0)
    assert(count === this.#count && listedCount === count, 'every POP consumer is counted once')
  }

  #add(client: PopClient, group: string, key: string): PopMember | undefined {
    if (this.#count >= MAX_MEMBERS) return undefined
    const added = { ...client, lastUpdateMs: 0, group, subscriptions: new Map() }
    const members = this.#connections.get(client.connectionId) ?? new Map()
    this.#connections.set(client.connectionId, members.set(key, added))
    this.#byGroup.set(group, (this.#byGroup.get(group) ?? new Set()).add(added))
    this.#count += 1
    return added
  }
}

function keyOf(group: string, clientId: string): string {
  return `${group} ${clientId}`
}
