/**
 * The consumers of one consumer group, whatever their protocol. Invariants: only this class
 * combines the tables; heartbeats take precedence over pops; every call reads the current state.
 */
import type { Needs } from '../../common/context/context.ts'
import { oncePerClient } from '../../common/context/once-per-client.ts'
import { sinceFailoverMs } from '../../common/context/role.ts'
import type { Member } from '../../common/port/connections.ts'
import type { ConsumerGroup, ConsumerGroups, Declaration } from './consumer-groups.ts'
import type { PopConsumers, PopMember } from './pop-consumers.ts'
import { FORGOTTEN_MS, type Presence, type PresencePolicy } from './presence.ts'
import type { RecentReaders } from './recent-readers.ts'
import type { Subscription } from './subscription.ts'

export interface ConsumerTables
  extends Needs<'calls' | 'clock' | 'connections' | 'liteClients' | 'role'> {
  readonly heartbeats: ConsumerGroups
  readonly pops: PopConsumers
  readonly readers: RecentReaders
}

type Mode = Pick<ConsumerGroup, 'consumeType' | 'messageModel' | 'consumeFromWhere'>

/** What RocketMQ's tools see for a consumer group that has only POP consumers. */
const POPPED_ONLY: Mode = {
  consumeType: 'CONSUME_POP',
  messageModel: 'CLUSTERING',
  consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
}

export class GroupConsumers {
  readonly #name: string
  readonly #tables: ConsumerTables

  constructor(name: string, tables: ConsumerTables) {
    this.#name = name
    this.#tables = tables
  }

  /** Whether any consumer runs, or any of this topic. */
  presence({ silentMs, reachMs }: PresencePolicy, topic?: string): Presence {
    const { clock, readers, role } = this.#tables
    const nowMs = clock.monotonicMs()
    const isRegistered = topic === undefined ? this.#registered : this.declares(topic)
    if (isRegistered) return { state: 'running', seenBy: 'heartbeat' }
    const hasPopped =
      topic === undefined
        ? this.popping(silentMs).length > 0
        : this.pops(topic) && nowMs - readers.lastPopMs(this.#name, topic) < silentMs
    if (hasPopped) return { state: 'running', seenBy: 'pop' }
    const leftMs = reachMs - sinceFailoverMs(role, nowMs)
    if (leftMs <= 0) return { state: 'stopped' }
    const reason = `this leader is new, and may not know all consumers yet. Try again in ${Math.ceil(leftMs / 1_000)} s`
    return { state: 'unknown', reason }
  }

  /** A proxy is listed in place of its clients, so that they do not appear offline. */
  get members(): Member[] {
    const registered = this.#registered?.members
    const members = oncePerClient<Member>(registered?.values() ?? [], this.#tables)
    const known = new Set(members.map(({ clientId }) => clientId))
    for (const member of this.popping()) {
      const { connectionId, clientId } = member
      if (clientId === '' ? registered?.has(connectionId) : known.has(clientId)) continue
      const address = this.#tables.connections.addressOf(connectionId)
      members.push({ ...member, clientId: clientId || `proxy@${address}` })
    }
    return members
  }

  /** The distinct ids of those that rebalance, sorted so that all compute the same allocation. */
  get clientIds(): string[] {
    return [...new Set(this.#registered?.members.values().map((one) => one.clientId))].sort()
  }

  /** Undefined without members. */
  get mode(): Mode | undefined {
    return this.#registered ?? (this.popping().length > 0 ? POPPED_ONLY : undefined)
  }

  /** Also after its consumers have stopped, as far as this process has seen them. */
  get isBroadcasting(): boolean {
    const isDeclared = this.declarations.some((one) => one.isBroadcasting)
    return isDeclared || this.#tables.heartbeats.history.wasBroadcasting(this.#name)
  }

  /** Whether all consumers broadcast. There is no lag then, whatever offsets are stored. */
  get keepsOwnOffsets(): boolean {
    if (!this.isBroadcasting) return false
    return this.popping().length === 0 && this.declarations.every((one) => one.isBroadcasting)
  }

  /** One per topic. */
  get subscriptions(): Map<string, Subscription> {
    const popped = this.popping().flatMap((one) => [...one.subscriptions])
    return new Map([...popped, ...(this.#registered?.subscriptions ?? [])])
  }

  /** All that were in effect for the topic at this monotonic time or later, with repetitions. */
  subscriptionsSince(topic: string, sinceMs: number): Subscription[] {
    const popped = this.popping().findLast((one) => one.subscriptions.has(topic))
    const current = [...this.declarations, this.#registered, popped]
    const past = this.#tables.heartbeats.history.since(this.#name, topic, sinceMs)
    return [...past, ...current.flatMap((one) => one?.subscriptions.get(topic) ?? [])]
  }

  /** The different subscriptions that its consumers have sent in heartbeats. */
  get declarations(): Declaration[] {
    return [...(this.#registered?.declarations.values() ?? [])]
  }

  declares(topic: string): boolean {
    return this.declarations.some((one) => one.subscriptions.has(topic))
  }

  /** The consumers that are known by their pops, as those behind a proxy or a follower are. */
  popping(silentMs: number = FORGOTTEN_MS): PopMember[] {
    return this.#tables.pops.since(this.#name, this.#tables.clock.monotonicMs() - silentMs)
  }

  pops(topic: string): boolean {
    return this.popping().some((one) => one.subscriptions.has(topic))
  }

  /** Only the leader knows them. */
  get hasLiteClients(): boolean {
    return this.#tables.liteClients.ofGroup(this.#name).length > 0
  }

  get #registered(): ConsumerGroup | undefined {
    return this.#tables.heartbeats.get(this.#name)
  }
}
