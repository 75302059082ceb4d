/**
 * One record per consumer, and the consumer groups that follow from them. The table is local to
 * this replica and not persisted. Invariants: a closed connection has no record; consumers that
 * agree share one declaration; consumers, subscriptions and waiting pulls are bounded.
 */

import { assert, type Clock, LIMITS } from '@ringledger/base'
import type { Member } from '../../../common/port/connections.ts'
import { LiveFilters } from './live-filters.ts'
import { filterKey, isSameFilter, type Subscription, subscriptionBytes } from './subscription.ts'
import { SubscriptionHistory } from './subscription-history.ts'

export interface Consumer extends Member {
  readonly group: string
  /** gRPC clients may share a connection, so their ids tell them apart. Empty for remoting. */
  readonly grpcId: string
  /** The time of its first heartbeat. Until then it is in no consumer group. */
  joinedMs?: number
  /** When it last asked for the consumer list, which all do as soon as another one joins. */
  askedMs?: number
  /** From its last heartbeat with subscriptions, unless the memory for them is used up. */
  declaration?: Declaration | undefined
  /** The highest version of a subscription in that heartbeat. */
  declaredVersion?: number
  /** By topic. A gRPC client pops with a changed filter minutes before it declares it. */
  popped?: Map<string, Subscription>
  /** Until its next heartbeat with subscriptions. */
  report?: SubscriptionReport | undefined
  /** The pulls that wait for its report. */
  waiting?: (() => void)[] | undefined
}

export interface Declaration {
  readonly key: string
  /** By topic. */
  readonly subscriptions: ReadonlyMap<string, Subscription>
  readonly isBroadcasting: boolean
  /** False for gRPC consumers, which pop from all queues. */
  readonly dividesQueues: boolean
  readonly consumers: Set<Consumer>
}

/**
 * What a Java consumer reports on request. Its pulls carry no subscription, and its next heartbeat
 * may be 30 s away when this replica has restarted or has missed one.
 */
export interface SubscriptionReport {
  readonly messageModel: string | undefined
  /** By topic. */
  readonly subscriptions: ReadonlyMap<string, Subscription>
}

/** Undefined: the client has not responded, or not usefully. */
export type OnReport = (report: SubscriptionReport | undefined) => void

export interface ConsumeMode {
  /** CONSUME_PASSIVELY, CONSUME_ACTIVELY or CONSUME_POP. */
  consumeType: string
  /** CLUSTERING or BROADCASTING. */
  messageModel: string
  consumeFromWhere: string
}

export interface ConsumerGroup extends ConsumeMode {
  readonly name: string
  /** By connection: the consumer with the last heartbeat on it. */
  readonly members: Map<number, Consumer>
  /** One per topic, as in RocketMQ, which hides consumers that disagree. */
  readonly subscriptions: Map<string, Subscription>
  /** By key. */
  readonly declarations: Map<string, Declaration>
  /** From the newest V2 heartbeat; 0 before the first. */
  fingerprint: number
}

export interface ConsumerGroupHeartbeat extends Readonly<ConsumeMode> {
  readonly name: string
  /** Undefined when a V2 heartbeat leaves them out: the stored ones stay. */
  readonly subscriptions: readonly Subscription[] | undefined
}

export const BROADCASTING = 'BROADCASTING'

export interface ConsumerGroupLimits {
  readonly maxGroups: number
  readonly maxMembers: number
  readonly maxSubscriptionsPerGroup: number
}

export const DEFAULT_CONSUMER_GROUP_LIMITS: ConsumerGroupLimits = {
  maxGroups: LIMITS.consumerGroups.capacity,
  maxMembers: LIMITS.consumers.capacity,
  maxSubscriptionsPerGroup: 5_000,
}

const MAX_BYTES = LIMITS.subscriptionBytes.capacity
const MAX_WAITING_PULLS = 100_000

/** `changed`: the consumers must rebalance. `full`: a limit is reached. */
export type HeartbeatOutcome = 'unchanged' | 'changed' | 'full'

/** Hears of remoting consumers only. */
export interface MemberListener {
  /** A consumer has joined, or its heartbeat has changed the subscriptions or the message model. */
  onChange(group: string): void
  onLeave(consumer: Consumer, group: ConsumerGroup): void
}

export class ConsumerGroups {
  readonly history: SubscriptionHistory = new SubscriptionHistory()
  readonly filters: LiveFilters
  listener: MemberListener | undefined
  readonly #clock: Clock
  readonly #limits: ConsumerGroupLimits
  /** By connection, then by `keyOf`. */
  readonly #consumers = new Map<number, Map<string, Consumer>>()
  readonly #groups = new Map<string, ConsumerGroup>()
  #consumerCount = 0
  #waitingCount = 0
  /** Of declarations and reports. */
  #sizeBytes = 0

  constructor(clock: Clock, limits: ConsumerGroupLimits = DEFAULT_CONSUMER_GROUP_LIMITS) {
    this.#clock = clock
    this.#limits = limits
    this.filters = new LiveFilters(clock)
  }

  get(name: string): ConsumerGroup | undefined {
    return this.#groups.get(name)
  }

  get size(): number {
    return this.#groups.size
  }

  get usage(): { registered: number; subscriptionBytes: number } {
    return { registered: this.#consumerCount, subscriptionBytes: this.#sizeBytes }
  }

  all(): Iterable<ConsumerGroup> {
    return this.#groups.values()
  }

  register(member: Member, heartbeat: ConsumerGroupHeartbeat, isGrpc = false): HeartbeatOutcome {
    const { connectionId, lastUpdateMs } = member
    const { name, subscriptions } = heartbeat
    if ((subscriptions?.length ?? 0) > this.#limits.maxSubscriptionsPerGroup) return 'full'
    if (!this.#groups.has(name) && this.#groups.size >= this.#limits.maxGroups) return 'full'
    const consumer = this.#findOrAdd(connectionId, name, isGrpc ? member.clientId : '')
    if (consumer === undefined) return 'full'
    Object.assign(consumer, member)
    consumer.joinedMs ??= lastUpdateMs
    const group = this.#groups.get(name) ?? newGroup(heartbeat)
    this.#groups.set(name, group)
    const isNew = !group.members.has(connectionId)
    const listener = isGrpc ? undefined : this.listener
    if (isNew || group.messageModel !== heartbeat.messageModel) listener?.onChange(name)
    group.consumeType = heartbeat.consumeType
    group.messageModel = heartbeat.messageModel
    group.consumeFromWhere = heartbeat.consumeFromWhere
    group.members.set(connectionId, consumer)
    this.history.noteModel(name, group.messageModel === BROADCASTING)
    if (subscriptions === undefined) return isNew ? 'changed' : 'unchanged'
    for (const subscription of subscriptions) this.history.note(name, subscription, lastUpdateMs)
    this.#setReport(consumer, undefined)
    consumer.declaredVersion = highestVersionIn(subscriptions)
    this.#declare(consumer, asPopped(consumer, subscriptions), group.messageModel === BROADCASTING)
    const update = updateSubscriptions(group, subscriptions, connectionId)
    if (update !== 'none') listener?.onChange(name)
    return update === 'topics' || isNew ? 'changed' : 'unchanged'
  }

  /** False if no heartbeat on the pop's connection holds its client's filter for the topic. */
  notePop(connectionId: number, name: string, clientId: string, popped: Subscription): boolean {
    const consumers = this.#consumers.get(connectionId)
    const consumer = consumers?.get(keyOf(name, clientId)) ?? consumers?.get(keyOf(name, ''))
    const declared = consumer?.declaration?.subscriptions.get(popped.topic)
    if (clientId !== '') this.#followPop(name, clientId, popped)
    return declared !== undefined && !declared.lacksExpression
  }

  /** A gRPC client may have declared its former filter on any of its connections. */
  #followPop(name: string, grpcId: string, popped: Subscription): void {
    for (const declaration of [...(this.get(name)?.declarations.values() ?? [])]) {
      const declared = declaration.subscriptions.get(popped.topic)
      if (!declared || declared.lacksExpression || isSameFilter(declared, popped)) continue
      for (const consumer of [...declaration.consumers].filter((one) => one.grpcId === grpcId)) {
        consumer.popped = (consumer.popped ?? new Map()).set(popped.topic, popped)
        this.#declare(consumer, asPopped(consumer, [...declaration.subscriptions.values()]), false)
      }
    }
  }

  /** Removes one consumer. True if its connection has left the consumer group. */
  unregister(connectionId: number, name: string, grpcId = ''): boolean {
    const consumers = this.#consumers.get(connectionId)
    const consumer = consumers?.get(keyOf(name, grpcId))
    if (consumers === undefined || consumer === undefined) return false
    consumers.delete(keyOf(name, grpcId))
    if (consumers.size === 0) this.#consumers.delete(connectionId)
    return this.#release(consumer)
  }

  /** Removes a closed connection from its consumer groups and returns their names. */
  dropConnection(connectionId: number): string[] {
    const consumers = [...(this.#consumers.get(connectionId)?.values() ?? [])]
    this.#consumers.delete(connectionId)
    return consumers.filter((consumer) => this.#release(consumer)).map(({ group }) => group)
  }

  /**
   * Returns the connections without a heartbeat since `beforeMs` for one of their consumer groups.
   * That of a load balancer outlives its gRPC clients, so the silent ones on it are removed.
   */
  expire(beforeMs: number): number[] {
    const silent = new Set<number>()
    for (const [connectionId, consumers] of this.#consumers) {
      for (const consumer of consumers.values()) {
        const { group, grpcId, joinedMs, lastUpdateMs } = consumer
        if (joinedMs === undefined || lastUpdateMs >= beforeMs) continue
        if (this.get(group)?.members.get(connectionId) === consumer) silent.add(connectionId)
        else this.unregister(connectionId, group, grpcId)
      }
    }
    return [...silent]
  }

  /** The consumer group was deleted. Its history begins again with the connected consumers. */
  forgetGroup(name: string): void {
    this.history.forgetGroup(name)
    this.filters.forgetGroup(name)
    for (const subscription of this.get(name)?.subscriptions.values() ?? []) {
      this.history.note(name, subscription, this.#clock.monotonicMs())
    }
  }

  /** The same for a topic. */
  forgetTopic(topic: string): void {
    this.history.forgetTopic(topic)
    for (const { name, subscriptions } of this.all()) {
      const subscription = subscriptions.get(topic)
      if (subscription) this.history.note(name, subscription, this.#clock.monotonicMs())
    }
  }

  reportOf(connectionId: number, name: string): SubscriptionReport | undefined {
    return this.#consumers.get(connectionId)?.get(keyOf(name, ''))?.report
  }

  /**
   * Calls `onEnd` once, with or without a new report. The pulls of one consumer share a request.
   * False: the client cannot be asked.
   */
  requestReport(
    connectionId: number,
    name: string,
    ask: (onReport: OnReport) => boolean,
    onEnd: () => void,
  ): boolean {
    if (this.#waitingCount >= MAX_WAITING_PULLS) return false
    const consumer = this.#findOrAdd(connectionId, name, '')
    if (consumer === undefined) return false
    const waiting = consumer.waiting ?? []
    consumer.waiting = waiting
    this.#waitingCount += 1
    if (waiting.push(onEnd) > 1) return true
    const endWait = (report: SubscriptionReport | undefined): void => {
      consumer.waiting = undefined
      this.#waitingCount -= waiting.length
      if (this.#consumers.get(connectionId)?.get(keyOf(name, '')) !== consumer) return
      if (report !== undefined) this.#takeReport(consumer, report)
      if (consumer.joinedMs === undefined && !consumer.report) this.unregister(connectionId, name)
    }
    const isSent = ask((report) => {
      endWait(report)
      for (const resume of waiting) resume()
    })
    if (!isSent) endWait(undefined)
    return isSent
  }

  checkInvariants(isOpen: (connectionId: number) => boolean): void {
    const all = new Set<Consumer>()
    let sizeBytes = 0
    for (const [connectionId, consumers] of this.#consumers) {
      assert(isOpen(connectionId), 'a closed connection has no consumer')
      for (const consumer of consumers.values()) {
        const { declaration, group, report } = consumer
        const shared = declaration && this.get(group)?.declarations.get(declaration.key)
        assert(shared === declaration, 'consumers that agree share one declaration')
        all.add(consumer)
        sizeBytes += bytesOf(report)
      }
    }
    assert(all.size === this.#consumerCount, 'every consumer counts against the limit')
    for (const { members, declarations } of this.#groups.values()) {
      assert(members.size > 0, 'a consumer group ends with its last consumer')
      for (const member of members.values()) assert(all.has(member), 'a member is connected')
      for (const declaration of declarations.values()) {
        const { consumers } = declaration
        assert(consumers.size > 0 && consumers.isSubsetOf(all), 'a declaration is in use')
        sizeBytes += bytesOf(declaration)
      }
    }
    assert(sizeBytes === this.#sizeBytes, 'the memory of subscriptions is counted')
    this.filters.checkInvariants()
  }

  /** Undefined: there are too many consumers. */
  #findOrAdd(connectionId: number, group: string, grpcId: string): Consumer | undefined {
    const consumers = this.#consumers.get(connectionId) ?? new Map<string, Consumer>()
    const known = consumers.get(keyOf(group, grpcId))
    if (known !== undefined || this.#consumerCount >= this.#limits.maxMembers) return known
    const added = {
      connectionId,
      group,
      grpcId,
      clientId: '',
      language: '',
      version: 0,
      lastUpdateMs: 0,
    }
    this.#consumers.set(connectionId, consumers.set(keyOf(group, grpcId), added))
    this.#consumerCount += 1
    return added
  }

  /** For a consumer that was removed. True if its connection has left the consumer group. */
  #release(consumer: Consumer): boolean {
    const { connectionId, group: name, grpcId } = consumer
    this.#consumerCount -= 1
    this.#setReport(consumer, undefined, true)
    this.#undeclare(consumer, true)
    const group = this.get(name)
    if (group?.members.get(connectionId) !== consumer) return false
    const { members } = group
    if (grpcId === '') this.listener?.onLeave(consumer, group)
    // Also after a remoting consumer, because any connection may forward gRPC calls.
    const others = this.#consumers.get(connectionId)?.values()
    const heir = others?.find((one) => one.group === name && one.joinedMs !== undefined)
    if (heir === undefined) members.delete(connectionId)
    else members.set(connectionId, heir)
    if (members.size === 0) this.#groups.delete(name)
    return heir === undefined
  }

  /** Otherwise the consumer would wait for its own former filter, until its next heartbeat. */
  #takeReport(consumer: Consumer, report: SubscriptionReport): void {
    const { declaration, declaredVersion = 0 } = consumer
    const listed = [...report.subscriptions.values()]
    this.#setReport(consumer, report)
    if (declaration === undefined || highestVersionIn(listed) <= declaredVersion) return
    this.#declare(consumer, listed, declaration.isBroadcasting)
  }

  /** For a consumer that has joined its consumer group. */
  #declare(consumer: Consumer, listed: readonly Subscription[], isBroadcasting: boolean): void {
    const group = this.get(consumer.group) as ConsumerGroup
    const dividesQueues = consumer.grpcId === ''
    const filters = listed
      .map((one) => `${one.topic} ${one.lacksExpression ?? filterKey(one)}`)
      .sort()
    const key = JSON.stringify([isBroadcasting, dividesQueues, filters])
    if (consumer.declaration?.key === key) return
    this.#undeclare(consumer)
    let declaration = group.declarations.get(key)
    if (declaration === undefined) {
      if (this.#sizeBytes >= MAX_BYTES) return
      const subscriptions = new Map(listed.map((one) => [one.topic, one]))
      declaration = { key, subscriptions, isBroadcasting, dividesQueues, consumers: new Set() }
      group.declarations.set(key, declaration)
      this.#sizeBytes += bytesOf(declaration)
      for (const one of clusteringIn(declaration)) this.filters.hold(group.name, one)
    }
    declaration.consumers.add(consumer)
    consumer.declaration = declaration
  }

  #undeclare(consumer: Consumer, hasLeft = false): void {
    const { declaration, group } = consumer
    consumer.declaration = undefined
    if (!declaration?.consumers.delete(consumer) || declaration.consumers.size > 0) return
    this.get(group)?.declarations.delete(declaration.key)
    this.#sizeBytes -= bytesOf(declaration)
    for (const one of clusteringIn(declaration)) this.filters.release(group, one, hasLeft)
    for (const subscription of declaration.subscriptions.values()) {
      this.history.noteUsedUntil(group, subscription, this.#clock.monotonicMs())
    }
  }

  #setReport(consumer: Consumer, report: SubscriptionReport | undefined, hasLeft = false): void {
    this.#sizeBytes -= bytesOf(consumer.report)
    for (const one of clusteringIn(consumer.report))
      this.filters.release(consumer.group, one, hasLeft)
    consumer.report = this.#sizeBytes < MAX_BYTES ? report : undefined
    for (const one of clusteringIn(consumer.report)) this.filters.hold(consumer.group, one)
    this.#sizeBytes += bytesOf(consumer.report)
    if (report?.messageModel === undefined || this.#groups.has(consumer.group)) return
    this.history.noteModel(consumer.group, report.messageModel === BROADCASTING)
  }
}

function keyOf(group: string, grpcId: string): string {
  return `${group} ${grpcId}`
}

function highestVersionIn(subscriptions: readonly Subscription[]): number {
  return subscriptions.reduce((highest, { subVersion }) => Math.max(highest, subVersion), 0)
}

/** The subscriptions whose consumers share their offsets with others. */
function clusteringIn(held: Declaration | SubscriptionReport | undefined): Iterable<Subscription> {
  if (held === undefined) return []
  const shares = 'key' in held ? !held.isBroadcasting : held.messageModel === 'CLUSTERING'
  return shares ? held.subscriptions.values() : []
}

/** Replaces the filters that the consumer's pops have outdated, and forgets those of other topics. */
function asPopped(consumer: Consumer, listed: readonly Subscription[]): readonly Subscription[] {
  const { popped } = consumer
  if (popped === undefined) return listed
  const current = listed.map((one) => popped.get(one.topic) ?? one)
  consumer.popped = new Map(
    current.flatMap((one) => (popped.has(one.topic) ? [[one.topic, one]] : [])),
  )
  return current
}

function bytesOf(held: Declaration | SubscriptionReport | undefined): number {
  if (held === undefined) return 0
  let sizeBytes = 2 * ('key' in held ? held.key : (held.messageModel ?? '')).length
  for (const one of held.subscriptions.values()) sizeBytes += subscriptionBytes(one)
  return sizeBytes
}

function newGroup(heartbeat: ConsumerGroupHeartbeat): ConsumerGroup {
  return {
    ...heartbeat,
    members: new Map(),
    subscriptions: new Map(),
    declarations: new Map(),
    fingerprint: 0,
  }
}

/** The connection whose heartbeat brought a consumer group's subscription. */
const sources = new WeakMap<Subscription, number>()

/** `topics`: one was added or removed. A newer subscription of a known one changes no queue. */
function updateSubscriptions(
  group: ConsumerGroup,
  subscriptions: readonly Subscription[],
  connectionId: number,
): 'none' | 'versions' | 'topics' {
  let changed = false
  let isNewer = false
  const topics = new Set<string>()
  for (const subscription of subscriptions) {
    topics.add(subscription.topic)
    const known = group.subscriptions.get(subscription.topic)
    if (known === undefined) changed = true
    // A version is its client's clock, so it counts only while that client is connected.
    const isOrphaned = known !== undefined && !group.members.has(sources.get(known) ?? -1)
    const subVersion = Math.max(
      subscription.subVersion,
      known?.subVersion ?? subscription.subVersion,
    )
    if (known === undefined || subVersion > known.subVersion || isOrphaned) {
      const taken = { ...subscription, subVersion }
      sources.set(taken, connectionId)
      group.subscriptions.set(taken.topic, taken)
      isNewer = true
    }
  }
  for (const topic of group.subscriptions.keys()) {
    if (topics.has(topic)) continue
    group.subscriptions.delete(topic)
    changed = true
  }
  if (changed) return 'topics'
  return isNewer ? 'versions' : 'none'
}
