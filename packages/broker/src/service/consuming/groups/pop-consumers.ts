/**
 * POP consumers that send no heartbeats to this replica, for admin queries: RocketMQ's proxies pop
 * for their gRPC clients, and followers for the clients connected to them. Invariant: an entry
 * expires when its connection closes, or after a period without pops.
 */

import { assert } from '@ringledger/base'
import { LIMITS } from '@ringledger/base/internal'
import type { Member } from './consumer-groups.ts'
import type { Subscription } from './subscription.ts'

/** Longer than a pop may wait for messages. */
const SILENT_MS = 180_000
/** A running consumer usually pops again within this time. */
export const POLLING_MS = 60_000
const MAX_MEMBERS = LIMITS.proxiedConsumers.capacity
const MAX_TOPICS = 1_000

export type PopClient = Pick<Member, 'connectionId' | 'clientId' | 'language' | 'version'>

export interface PopMember {
  readonly group: string
  readonly member: Member
  /** By topic. */
  readonly subscriptions: Map<string, Subscription>
}

export interface PopConsumerGroup {
  readonly members: Member[]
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
    const key = `${group} ${client.clientId}`
    const known = this.#connections.get(client.connectionId)?.get(key)
    const one = known ?? this.#add(client, group, key)
    if (one === undefined) return
    one.member.lastUpdateMs = nowMs
    const { subscriptions } = one
    if (subscriptions.size < MAX_TOPICS) subscriptions.set(subscription.topic, subscription)
  }

  /** Undefined if the consumer group has no recent pop. */
  of(group: string, nowMs: number): PopConsumerGroup | undefined {
    const popped: PopConsumerGroup = { members: [], subscriptions: new Map() }
    for (const { member, subscriptions } of this.#byGroup.get(group) ?? []) {
      if (member.lastUpdateMs + SILENT_MS < nowMs) continue
      popped.members.push(member)
      for (const [topic, subscription] of subscriptions)
        popped.subscriptions.set(topic, subscription)
    }
    return popped.members.length === 0 ? undefined : popped
  }

  /** The consumers with a recent pop, each with its own subscriptions. */
  each(group: string, nowMs: number): PopMember[] {
    const all = [...(this.#byGroup.get(group) ?? [])]
    return all.filter(({ member }) => member.lastUpdateMs + POLLING_MS >= nowMs)
  }

  groups(): Iterable<string> {
    return this.#byGroup.keys()
  }

  /** Removes idle consumers. */
  expire(nowMs: number): void {
    for (const [connectionId, groups] of this.#connections) {
      for (const [name, one] of groups) {
        if (one.member.lastUpdateMs + SILENT_MS >= nowMs) continue
        groups.delete(name)
        this.#remove(one)
      }
      if (groups.size === 0) this.#connections.delete(connectionId)
    }
  }

  dropConnection(connectionId: number): void {
    for (const one of this.#connections.get(connectionId)?.values() ?? []) this.#remove(one)
    this.#connections.delete(connectionId)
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
    const { connectionId } = client
    const member = { ...client, lastUpdateMs: 0 }
    const added = { group, member, subscriptions: new Map() }
    const groups = this.#connections.get(connectionId)
    if (groups === undefined) this.#connections.set(connectionId, new Map([[key, added]]))
    else groups.set(key, added)
    this.#byGroup.set(group, (this.#byGroup.get(group) ?? new Set()).add(added))
    this.#count += 1
    return added
  }

  #remove(one: PopMember): void {
    const members = this.#byGroup.get(one.group)
    members?.delete(one)
    if (members?.size === 0) this.#byGroup.delete(one.group)
    this.#count -= 1
  }
}
