/**
 * Who consumes, as far as this replica knows. Heartbeats, pulls and pops report here, and `of`
 * answers for a consumer group. Invariant: only this file combines the tables.
 */
import type { Needs } from '../../../common/context/context.ts'
import { oncePerClient } from '../../../common/context/once-per-client.ts'
import { sinceFailoverMs } from '../../../common/context/role.ts'
import type { Member } from '../../../common/port/connections.ts'
import {
  BROADCASTING,
  type ConsumeMode,
  type ConsumerGroup,
  ConsumerGroups,
  type Declaration,
  type SubscriptionReport,
} from './consumer-groups.ts'
import type { LiveFilters } from './live-filters.ts'
import { type PopClient, PopConsumers, type PopMember } from './pop-consumers.ts'
import { PoppedFilters } from './popped-filters.ts'
import { FORGOTTEN_MS, type Presence, type PresencePolicy } from './presence.ts'
import { type ReadModes, RecentReaders } from './recent-readers.ts'
import { Roster } from './roster.ts'
import type { Subscription } from './subscription.ts'
import type { SubscriptionHistory } from './subscription-history.ts'
import { WaitingQueues } from './waiting-queues.ts'

type Registration = Pick<ConsumerGroups, 'register' | 'unregister' | 'reportOf' | 'requestReport'>
interface Dependencies extends Needs<'calls' | 'clock' | 'connections' | 'role' | 'store'> {
  readonly liteClients: {
    ofGroup(group: string): readonly unknown[]
    subscribersOf(queueName: string): Iterable<{ readonly group: string }>
  }
}

interface ConsumerTables extends Dependencies {
  readonly heartbeats: ConsumerGroups
  readonly pops: PopConsumers
  readonly readers: RecentReaders
  readonly roster: Roster
}

export class Consumers {
  readonly registration: Registration
  readonly readModes: ReadModes
  readonly history: SubscriptionHistory
  readonly roster: Roster
  readonly filters: LiveFilters
  readonly waits: WaitingQueues = new WaitingQueues()
  readonly #tables: ConsumerTables
  readonly #popped: PoppedFilters

  constructor(context: Dependencies) {
    const heartbeats = new ConsumerGroups(context.clock)
    const readers = new RecentReaders(context.role)
    const roster = new Roster(context.clock, context.role)
    heartbeats.listener = roster
    this.roster = roster
    this.#tables = { ...context, heartbeats, readers, roster, pops: new PopConsumers() }
    this.filters = heartbeats.filters
    this.#popped = new PoppedFilters(heartbeats.filters)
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

  /** For the pulls of a consumer group from which this leader has no heartbeat yet. */
  inherited(group: string): SubscriptionReport | undefined {
    const report = this.roster.reportOf(group)
    const isNews = report?.messageModel === BROADCASTING && !this.history.wasBroadcasting(group)
    if (isNews) this.history.noteModel(group, true)
    return report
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
    return { ...this.#tables.heartbeats.usage, proxied: this.#tables.pops.size }
  }

  notePopClient(client: PopClient, group: string, subscription: Subscription, nowMs: number): void {
    const member = this.registered(group)?.members.get(client.connectionId)
    // Most consumers are registered, but gRPC clients report an added topic only minutes later.
    const isDeclared = member?.declaration?.subscriptions.has(subscription.topic) !== false
    if (member?.clientId === client.clientId && isDeclared) return
    this.#tables.pops.note(client, group, subscription, nowMs)
  }

  /** The client wants the messages of this filter, until it pops with another or leaves. */
  notePopFilter(client: PopClient, group: string, subscription: Subscription, nowMs: number): void {
    const { connectionId, clientId } = client
    if (this.#tables.heartbeats.notePop(connectionId, group, clientId, subscription)) {
      this.#popped.dropTopic(client, group, subscription.topic)
    } else this.#popped.note(client, group, subscription, nowMs)
  }

  noteRenewal(connectionId: number, group: string, clientId: string): void {
    this.#popped.touch({ connectionId, clientId }, group, this.#tables.clock.monotonicMs())
  }

  /** For a client whose connection may stay open. */
  dropPopClient(connectionId: number, group: string, clientId: string): void {
    this.#popped.drop({ connectionId, clientId }, group)
    this.#tables.pops.drop(connectionId, group, clientId)
  }

  /** Forgets silent consumers, and returns the connections to close. */
  expire(nowMs: number, heartbeatTimeoutMs: number): number[] {
    this.#tables.pops.expire(nowMs - FORGOTTEN_MS)
    this.#popped.expire(nowMs - FORGOTTEN_MS)
    this.waits.expire(nowMs)
    return this.#tables.heartbeats.expire(nowMs - heartbeatTimeoutMs)
  }

  /** Returns the consumer groups that must rebalance. */
  dropConnection(connectionId: number): string[] {
    this.#tables.pops.dropConnection(connectionId)
    this.#popped.dropConnection(connectionId)
    const groups = this.#tables.heartbeats.dropConnection(connectionId)
    this.roster.onClosed(connectionId)
    return groups
  }

  forgetGroup(group: string): void {
    this.#tables.heartbeats.forgetGroup(group)
    this.#tables.readers.forgetGroup(group)
    this.roster.forgetGroup(group)
    if (this.registered(group) !== undefined) this.roster.onChange(group)
  }

  forgetTopic(topic: string): void {
    this.#tables.heartbeats.forgetTopic(topic)
    this.#tables.readers.forgetTopic(topic)
  }

  checkInvariants(): void {
    const { connections, heartbeats, pops } = this.#tables
    heartbeats.checkInvariants((connectionId) => connections.has(connectionId))
    pops.checkInvariants()
    this.roster.checkInvariants((connectionId) => connections.has(connectionId))
  }
}

/** What RocketMQ's tools see for a consumer group that has only POP consumers. */
const POPPED_ONLY: ConsumeMode = {
  consumeType: 'CONSUME_POP',
  messageModel: 'CLUSTERING',
  consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
}

/** A live view of one consumer group. Heartbeats take precedence over pops. */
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
    const isRegistered =
      topic === undefined
        ? this.#registered !== undefined
        : this.declarations.some((one) => one.subscriptions.has(topic))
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

  /**
   * The monotonic time of the last pop, pull or renewal on a connection that is still open. It
   * shows consumers without heartbeats, such as those of a proxy.
   */
  get lastRequestMs(): number {
    const { connections, readers } = this.#tables
    const use = readers.lastUse(this.#name)
    const isOpen = use !== undefined && connections.has(use.usedConnectionId)
    return this.popping().reduce(
      (lastMs, one) => Math.max(lastMs, one.lastUpdateMs),
      isOpen ? use.usedMs : Number.NEGATIVE_INFINITY,
    )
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

  /**
   * The distinct ids of those that rebalance, sorted so that all compute the same allocation. Not
   * for reports: those from the roster may have stopped.
   */
  get clientIds(): string[] {
    const registered = Array.from(this.#registered?.members.values() ?? [], (one) => one.clientId)
    return [...new Set([...registered, ...this.#tables.roster.clientIdsOf(this.#name)])].sort()
  }

  /** Whether all are known to reach the replicas' own addresses, and not only the group address. */
  get reachesReplicas(): boolean {
    const { connections, roster } = this.#tables
    const members = [...(this.#registered?.members.values() ?? [])]
    const own = members.filter(({ connectionId }) => !connections.isForGroup(connectionId))
    const reaching = new Set(own.map(({ clientId }) => clientId))
    const silent = roster.silentClientsOf(this.#name).map(([clientId]) => clientId)
    if (roster.listingOf(this.#name)?.reachesReplicas) for (const id of silent) reaching.add(id)
    const all = [...members.map(({ clientId }) => clientId), ...silent]
    return all.length > 0 && all.every((clientId) => reaching.has(clientId))
  }

  /** Undefined without members. */
  get mode(): ConsumeMode | undefined {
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
