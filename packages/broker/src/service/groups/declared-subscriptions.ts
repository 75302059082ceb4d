/**
 * What each consumer has declared in its heartbeats. `ConsumerGroups` keeps one subscription per
 * topic, as RocketMQ does, which hides consumers that disagree. Invariants: consumers that agree
 * share one declaration; memory is bounded, and a consumer beyond the bound has no declaration.
 */
import type { Clock } from '@ringledger/base'
import type { ReplicatedState } from '@ringledger/store/replicated-state'
import {
  BROADCASTING,
  type ConsumerGroupHeartbeat,
  ConsumerGroups,
  type Member,
} from './consumer-groups.ts'
import type { Subscription } from './subscription.ts'
import type { SubscriptionHistory } from './subscription-history.ts'

const MAX_BYTES = 64 * 1024 * 1024
/** A consumer or a subscription, besides its texts. */
const ENTRY_BYTES = 200
const MAX_BROADCASTING_GROUPS = 50_000
const SQL_TOKEN = /'[^']*'|[\w.]+|\S/g
const SQL_KEYWORD = /^(and|or|not|in|is|null|between|true|false)$/i

export interface Declaration {
  readonly key: string
  /** By topic. */
  readonly subscriptions: ReadonlyMap<string, Subscription>
  readonly isBroadcasting: boolean
  /** False for gRPC consumers, which pop from all queues. */
  readonly dividesQueues: boolean
  readonly consumers: Set<Consumer>
}

interface Consumer {
  readonly group: string
  readonly clientId: string
  readonly declaration: Declaration
  lastUpdateMs: number
}

/** The consumer groups, with what each of their consumers has declared. */
export class ConsumerRegistry extends ConsumerGroups {
  readonly declared: DeclaredSubscriptions

  constructor(clock: Clock, state: Pick<ReplicatedState, 'forEachOffset'>) {
    super()
    this.history.offsetsOf = (group, topic) => {
      const offsets = new Map<number, number>()
      state.forEachOffset(topic, group, (queueId, offset) => offsets.set(queueId, offset))
      return offsets
    }
    this.declared = new DeclaredSubscriptions(this.history, clock)
  }
}

export class DeclaredSubscriptions {
  readonly #history: SubscriptionHistory
  readonly #clock: Clock
  /** By consumer group, then by key. */
  readonly #declarations = new Map<string, Map<string, Declaration>>()
  /** By connection, then by consumer group and client: gRPC clients may share a connection. */
  readonly #consumers = new Map<number, Map<string, Consumer>>()
  /** Consumer groups whose last heartbeat was broadcasting, the oldest first. */
  readonly #broadcasting = new Set<string>()
  #sizeBytes = 0

  constructor(history: SubscriptionHistory, clock: Clock) {
    this.#history = history
    this.#clock = clock
  }

  of(group: string): Declaration[] {
    return [...(this.#declarations.get(group)?.values() ?? [])]
  }

  /** Also after its consumers have stopped, as far as this process has seen them. */
  isBroadcasting(group: string): boolean {
    return this.#broadcasting.has(group) || this.of(group).some((one) => one.isBroadcasting)
  }

  /** False if the heartbeat omits the subscriptions, and the consumer's are not known. */
  note(member: Member, heartbeat: ConsumerGroupHeartbeat, dividesQueues: boolean): boolean {
    const { connectionId, clientId, lastUpdateMs } = member
    const { name: group, subscriptions } = heartbeat
    const isBroadcasting = heartbeat.messageModel === BROADCASTING
    this.#noteModel(group, isBroadcasting)
    const known = this.#consumers.get(connectionId)?.get(`${group} ${clientId}`)
    if (known !== undefined) known.lastUpdateMs = lastUpdateMs
    if (subscriptions === undefined) return known !== undefined
    const filters = subscriptions.map((one) => `${one.topic} ${filterKey(one)}`).sort()
    const key = JSON.stringify([isBroadcasting, dividesQueues, filters])
    if (known?.declaration.key === key) return true
    this.remove(connectionId, group, clientId)
    if (this.#sizeBytes >= MAX_BYTES) return true
    const declarations = this.#declarations.get(group) ?? new Map<string, Declaration>()
    let declaration = declarations.get(key)
    if (declaration === undefined) {
      const byTopic = new Map(subscriptions.map((one) => [one.topic, one]))
      const consumers = new Set<Consumer>()
      declaration = { key, subscriptions: byTopic, isBroadcasting, dividesQueues, consumers }
      this.#declarations.set(group, declarations.set(key, declaration))
      this.#sizeBytes += bytesOf(declaration)
    }
    const consumer = { group, clientId, declaration, lastUpdateMs }
    declaration.consumers.add(consumer)
    const consumers = this.#consumers.get(connectionId) ?? new Map<string, Consumer>()
    this.#consumers.set(connectionId, consumers.set(`${group} ${clientId}`, consumer))
    this.#sizeBytes += ENTRY_BYTES + 2 * clientId.length
    return true
  }

  remove(connectionId: number, group: string, clientId: string): void {
    const consumers = this.#consumers.get(connectionId)
    const consumer = consumers?.get(`${group} ${clientId}`)
    if (consumers === undefined || consumer === undefined) return
    consumers.delete(`${group} ${clientId}`)
    if (consumers.size === 0) this.#consumers.delete(connectionId)
    this.#sizeBytes -= ENTRY_BYTES + 2 * clientId.length
    const { declaration } = consumer
    declaration.consumers.delete(consumer)
    if (declaration.consumers.size > 0) return
    const declarations = this.#declarations.get(group)
    declarations?.delete(declaration.key)
    if (declarations?.size === 0) this.#declarations.delete(group)
    this.#sizeBytes -= bytesOf(declaration)
    for (const subscription of declaration.subscriptions.values()) {
      this.#history.noteUsedUntil(group, subscription, this.#clock.monotonicMs())
    }
  }

  /** Removes the connection's consumers, or only those that are silent since `beforeMs`. */
  dropConnection(connectionId: number, beforeMs: number = Number.POSITIVE_INFINITY): void {
    for (const { group, clientId, lastUpdateMs } of this.#consumers.get(connectionId)?.values() ??
      []) {
      if (lastUpdateMs < beforeMs) this.remove(connectionId, group, clientId)
    }
  }

  /** The connection of a load balancer outlives its clients. */
  expire(beforeMs: number): void {
    for (const connectionId of this.#consumers.keys()) this.dropConnection(connectionId, beforeMs)
  }

  /** A new consumer group of that name may have another message model. */
  onGroupDeleted(group: string): void {
    this.#broadcasting.delete(group)
  }

  #noteModel(group: string, isBroadcasting: boolean): void {
    this.#broadcasting.delete(group)
    if (isBroadcasting) this.#broadcasting.add(group)
    if (this.#broadcasting.size <= MAX_BROADCASTING_GROUPS) return
    this.#broadcasting.delete(this.#broadcasting.values().next().value as string)
  }
}

/** Equal for expressions that differ only in spacing, the order of tags or the case of keywords. */
export function filterKey({ filter, tags, subString, expressionType }: Subscription): string {
  if (filter === undefined) return `TAG ${[...new Set(tags)].sort().join('||')}`
  const tokens = subString.match(SQL_TOKEN) ?? []
  const words = tokens.map((token) => (SQL_KEYWORD.test(token) ? token.toUpperCase() : token))
  return `${expressionType} ${words.join(' ')}`
}

/** The parsed form of an expression is a few times larger than its text. */
function bytesOf({ key, subscriptions }: Declaration): number {
  let bytes = 2 * key.length
  for (const { subString } of subscriptions.values()) bytes += ENTRY_BYTES + 8 * subString.length
  return bytes
}
