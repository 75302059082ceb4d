/**
 * What the manual promises about the messages of one broker group. It is told what users did and
 * saw, and knows nothing of offsets, checkpoints or logs: it imports no code of the product.
 */
import { ensure } from '../failure.ts'
import { type Exemption, Exemptions } from './manual.ts'

const HOUR_MS = 3_600_000
/** A message that is due has reached its queue after this long with a leader. */
const ARRIVAL_MS = 1_000
const READ = 4

export interface TopicConfig {
  readonly readQueueNums: number
  readonly writeQueueNums: number
  readonly perm: number
  readonly attributes?: Readonly<Record<string, string>>
}

export interface GroupConfig {
  readonly consumeEnable: boolean
  readonly consumeMessageOrderly: boolean
  readonly retryQueueNums: number
  readonly retryMaxTimes: number
  readonly attributes: Readonly<Record<string, string>>
}

export interface Message {
  readonly name: string
  readonly topic: string
  readonly tag: string
  /** Its message group or lite topic, all of whose messages are in one queue. */
  readonly key?: string | undefined
  /** On the wall clock. Infinity while its transaction is open. */
  dueMs: number
  /** It is certainly in its queue. */
  hasArrived: boolean
  /** No earlier than its arrival. */
  arrivedMs?: number
  /** It is in one of the first so many queues. */
  queuesBound: number
  /** Why no consumer may get it. */
  forbidden?: string
  /** The broker has rejected the outcome of its transaction, which therefore stays open. */
  isUnresolved?: boolean
  hasHistory?: boolean
  hasMetFullDisk?: boolean
  /** Why it may have left its queue, and why its retries may be gone too. */
  leftQueue?: Exemption
  leftStore?: Exemption
  isPurged?: boolean
  isDeleted?: boolean
  wasResent?: boolean
}

/** One message for one consumer group. */
export interface Debt {
  readonly message: Message
  state: 'waiting' | 'filtered' | 'consumed' | 'dead'
  /** `inFlight`: popped without an acknowledgement. `retry`: written to a retry topic. */
  place: 'queue' | 'inFlight' | 'retry'
  /** Deliveries without an acknowledgement. */
  failures: number
  /** Those among them in which no handler has failed or crashed on it. */
  blameless?: number
  readonly exemptions: Set<Exemption>
  /** It may have been out of reach before it was owed, so the accounting need not count it. */
  isDoubtful: boolean
  /** It was purged before its first delivery. */
  isPurged?: boolean
}

export interface Group {
  readonly name: string
  readonly topics: Map<string, 'wanted' | 'subscribed'>
  readonly debts: Map<Message, Debt>
  readonly received: Set<Message>
  /** False once a message may have several copies on their way, which the accounting all counts. */
  isExact: boolean
  wasOrderly?: boolean
  wasReset?: boolean
  deliveries: number
  /** Deliveries of messages that it had finished. */
  repeats: number
  deadLetters: number
  /** Upper bounds of the accounting's figures. */
  readonly atMost: { expired: number; skipped: number }
}

export class Model {
  readonly topics: Map<string, TopicConfig> = new Map()
  readonly groupConfigs: Map<string, GroupConfig> = new Map()
  readonly groups: Map<string, Group> = new Map()
  readonly messages: Map<string, Message> = new Map()
  /** By consumer group that an operator has created: "the end of the queue is where it was" then. */
  readonly createdMs: Map<string, number> = new Map()
  logRetentionMs: number = 72 * HOUR_MS
  /** The default: dead letters and open transactions outlive the retention period. */
  keepsPending = false
  /** Settings of broker.conf that decide who can receive a message. */
  readonly settings = { autoCreateSubscriptionGroup: true, brokerPermission: 6 }
  readonly #passes: (group: string, tag: string) => boolean
  #nowMs = 0
  #calmSinceMs = 0

  constructor(passes: (group: string, tag: string) => boolean) {
    this.#passes = passes
  }

  /** Call this before and after each step. `wasCalm`: no failover or clock step since the last. */
  advance(wallMs: number, wasCalm = true): void {
    this.#nowMs = wallMs
    if (!wasCalm) this.#calmSinceMs = wallMs
    for (const message of this.#due()) {
      const config = this.topics.get(message.topic)
      if (!message.hasArrived) {
        // Those "for a removed queue go to one of the remaining queues".
        message.queuesBound = Math.max(message.queuesBound, config?.readQueueNums ?? 0)
        message.hasArrived = wallMs > Math.max(message.dueMs, this.#calmSinceMs) + ARRIVAL_MS
      }
      if (message.hasArrived) message.arrivedMs ??= wallMs
      const historyMs = durationMs(config?.attributes?.['tiered.retention.time'])
      if (historyMs === undefined) message.hasHistory = false
      const keptMs = Math.max(this.logRetentionMs, message.hasHistory ? (historyMs ?? 0) : 0)
      const ownMs = durationMs(config?.attributes?.['retention.time']) ?? Number.POSITIVE_INFINITY
      if (wallMs - message.dueMs >= ownMs) message.leftQueue ??= Exemptions.topicRetention
      if (message.hasMetFullDisk && !message.hasHistory) this.#mayLose(message, Exemptions.fullDisk)
      if (wallMs - message.dueMs >= keptMs) this.#mayLose(message, Exemptions.logRetention)
    }
    for (const group of this.groups.values()) {
      for (const debt of group.debts.values()) {
        const { leftQueue, leftStore } = debt.message
        // "Retry and dead-letter topics keep the log's retention period."
        const reason = debt.place === 'retry' ? leftStore : leftQueue
        if (reason !== undefined && !debt.exemptions.has(reason)) exempt(group, debt, reason)
      }
    }
  }

  /** Retries that are being written or moved at that moment "may arrive twice". */
  onFailover(): void {
    for (const group of this.groups.values()) {
      const debts = group.debts.values()
      if (debts.some(({ state, place }) => state === 'waiting' && place !== 'queue'))
        group.isExact = false
      // A reset applies again if "the leader fails before it replicates a consumer offset".
      if (group.wasReset) group.isExact = false
    }
  }

  /** Retries that are moved to the other kind of consumer "may arrive twice". */
  onRetriesMoved(name: string): void {
    const group = this.groups.get(name)
    if (group?.debts.values().some(({ place }) => place === 'retry')) group.isExact = false
  }

  onAcknowledged(message: Message): void {
    const attributes = this.topics.get(message.topic)?.attributes
    message.hasHistory = attributes?.['tiered.retention.time'] !== undefined
    this.messages.set(message.name, message)
    for (const group of this.groups.values()) {
      if (group.topics.has(message.topic)) this.#owe(group, message)
    }
  }

  /** A rollback or a recall. */
  cancel(message: Message, reason: string): void {
    message.forbidden = reason
    for (const { debts } of this.groups.values()) debts.delete(message)
  }

  /** Its consumers ask for the topic, which the broker may not know or remember. */
  want(name: string, topic: string): Group {
    const group = this.groups.getOrInsertComputed(name, () => {
      const counts = {
        deliveries: 0,
        repeats: 0,
        deadLetters: 0,
        atMost: { expired: 0, skipped: 0 },
      }
      return {
        name,
        topics: new Map(),
        debts: new Map(),
        received: new Set(),
        isExact: true,
        ...counts,
      }
    })
    if (group.topics.has(topic)) return group
    group.topics.set(topic, 'wanted')
    for (const message of this.messages.values()) {
      if (message.topic === topic) this.#owe(group, message)
    }
    return group
  }

  /** It has got offsets. `startsAtEnd`: what its client chooses where it has a choice. */
  subscribe(name: string, topic: string, startsAtEnd: boolean): Group {
    const group = this.want(name, topic)
    if (group.topics.get(topic) === 'subscribed') return group
    group.topics.set(topic, 'subscribed')
    const messages = [...this.#due()].filter((one) => one.topic === topic && !one.isDeleted)
    const mayStartAtEnd = startsAtEnd && messages.some((one) => mayHaveLeft(one) || this.isOld(one))
    for (const debt of group.debts.values()) {
      const { message } = debt
      if (message.topic !== topic || message.isDeleted) continue

      const isBefore = mayStartAtEnd && message.dueMs <= (this.createdMs.get(name) ?? this.#nowMs)
      if (isBefore) debt.exemptions.add(Exemptions.startOffset)
      debt.isDoubtful = isBefore || mayHaveLeft(message)
    }
    return group
  }

  onDelivered(name: string, messageName: string, topic: string, wallMs: number): Debt {
    const message = this.messages.get(messageName)
    const what = `${name} gets ${messageName}`
    ensure(message !== undefined, `${what}, which was not acknowledged`)
    ensure(message.topic === topic, `${what} of ${message.topic} in ${topic}`)
    ensure(message.dueMs <= wallMs, `${what} before its time`)
    ensure(this.#passes(name, message.tag), `${what} despite its filter`)
    const group = this.groups.get(name) as Group
    const debt = group.debts.get(message)
    ensure(debt !== undefined, `${what}, which ${message.forbidden ?? 'it is not subscribed to'}`)
    ensure(debt.state === 'waiting' || !group.isExact, `${what} again, which was ${debt.state}`)
    ensure(!debt.isPurged, `${what}, which was purged`)
    group.received.add(message)
    if (!message.hasArrived) this.advance(wallMs)
    message.hasArrived = true
    group.deliveries++
    if (debt.state !== 'waiting') group.repeats++
    if (this.groupConfigs.get(name)?.consumeMessageOrderly) group.wasOrderly = true
    return debt
  }

  /** The earlier messages of its key that the consumer group must still get. */
  owedBefore(name: string, debt: Debt): Debt[] {
    const all = [...this.messages.values()]
    const { message } = debt
    return owed(this.groups.get(name) as Group).filter(({ message: other }) => {
      // docs/concepts/ordering.md: a resent dead letter "arrives after later messages of its key".
      if (other.wasResent || message.wasResent) return false
      const isOfKey = other.key && other.key === message.key && other.topic === message.topic
      return isOfKey && all.indexOf(other) < all.indexOf(message)
    })
  }

  onSentBack(name: string, debt: Debt): void {
    debt.failures++
    debt.place = 'retry'
    if (this.groupConfigs.get(name)?.retryQueueNums !== 0) return
    exempt(this.groups.get(name) as Group, debt, Exemptions.noRetryQueue)
  }

  onDeadLetter(name: string, messageName: string): void {
    const group = this.groups.get(name) as Group
    const debt = group.debts.get(this.messages.get(messageName) as Message)
    ensure(!!debt?.failures, `${messageName} is a dead letter of ${name}, but never failed`)
    // A retry of a deleted topic cannot be popped.
    const isDeserved = debt.failures > (debt.blameless ?? 0) || debt.message.isDeleted === true
    ensure(isDeserved, `${messageName} is a dead letter of ${name}, but no handler failed on it`)
    if (debt.state === 'waiting') debt.state = 'dead'
    group.deadLetters++
  }

  /** "An operator lowers the retry limit, or runs `unblockKey`". */
  excuseDeadLetters(name: string): void {
    for (const debt of this.groups.get(name)?.debts.values() ?? []) debt.blameless = 0
  }

  resendDeadLetters(name: string): void {
    for (const debt of this.groups.get(name)?.debts.values() ?? []) {
      if (debt.state !== 'dead') continue
      debt.state = 'waiting'
      debt.place = 'retry'
      debt.message.wasResent = true
      if (this.keepsPending || !this.isOld(debt.message)) continue
      debt.exemptions.add(Exemptions.deadLetterRetention)
      debt.isDoubtful = true
    }
  }

  discardDeadLetters(name: string): void {
    for (const debt of this.groups.get(name)?.debts.values() ?? []) {
      if (debt.state === 'dead') debt.state = 'consumed'
    }
  }

  /** A reset to now, or a clone of offsets. */
  skip(name: string, topic: string, reason: Exemption): void {
    const isNew = this.groups.get(name)?.topics.get(topic) !== 'subscribed'
    const group = this.subscribe(name, topic, false)
    for (const debt of group.debts.values()) {
      const { message } = debt
      if (message.topic !== topic || message.dueMs > this.#nowMs) continue
      if (this.#isInQueue(group, debt)) exempt(group, debt, reason)
      // They are "counted from the consumer group's first offset in the topic".
      if (isNew) debt.isDoubtful = true
    }
    group.wasReset = true
  }

  clone(source: string, target: string, topic: string): void {
    const states = [source, target].map((name) => this.groups.get(name)?.topics.get(topic))
    if (states[0] === undefined) return
    this.skip(target, topic, Exemptions.clone)
    const group = this.groups.get(target) as Group
    group.isExact = false
    // There may have been no offsets to copy.
    if (states.includes('subscribed')) return
    group.topics.set(topic, 'wanted')
    for (const debt of group.debts.values()) debt.isDoubtful ||= debt.message.topic === topic
  }

  /** A reset to the first message. */
  replay(name: string, topic: string): void {
    const group = this.subscribe(name, topic, false)
    const readable = this.topics.get(topic)?.readQueueNums ?? 0
    group.isExact = false
    for (const { message, state, place } of [...group.debts.values()]) {
      const isReached = message.hasArrived && message.queuesBound <= readable
      if (message.topic !== topic || !isReached || mayHaveLeft(message)) continue
      if (state === 'consumed' || (state !== 'dead' && place === 'queue')) this.#owe(group, message)
    }
  }

  purge(topic: string): void {
    for (const message of this.#due()) {
      if (message.topic !== topic) continue
      message.isPurged = true
      if (message.hasArrived) message.forbidden ??= 'was purged'
      for (const group of this.groups.values()) {
        const debt = group.debts.get(message)
        if (debt === undefined || !this.#isInQueue(group, debt)) continue
        exempt(group, debt, Exemptions.purge)
        if (message.hasArrived && !group.received.has(message)) debt.isPurged = true
      }
    }
  }

  /** The disk is so full that the broker deletes segments early. */
  forceDeletion(): void {
    for (const message of this.#due()) message.hasMetFullDisk = true
  }

  deleteTopic(topic: string): void {
    this.topics.delete(topic)
    for (const { topics } of this.groups.values())
      if (topics.has(topic)) topics.set(topic, 'wanted')
    for (const message of this.messages.values()) {
      if (message.topic !== topic || message.isDeleted) continue
      message.hasHistory = false
      message.isDeleted = true
      message.forbidden = 'is of a deleted topic'
      for (const group of this.groups.values()) {
        const debt = group.debts.get(message)
        if (debt === undefined) continue
        // They are "counted from the consumer group's first offset in the topic".
        debt.isDoubtful = true
        if (debt.failures === 0) group.debts.delete(message)
        else group.isExact = false
        debt.exemptions.add(Exemptions.deletedTopic)
      }
    }
  }

  deleteGroup(name: string, keepsOffsets: boolean): void {
    const group = this.groups.get(name)
    this.groupConfigs.delete(name)
    this.createdMs.delete(name)
    this.topics.delete(`%RETRY%${name}`)
    if (!keepsOffsets) this.groups.delete(name)
    if (!keepsOffsets || group === undefined) return
    group.isExact = false
    for (const debt of group.debts.values()) {
      if (debt.state === 'dead') debt.state = 'consumed'
      if (debt.place !== 'queue') debt.exemptions.add(Exemptions.deletedRetryTopic)
      // Its figures begin again at 0.
      debt.isDoubtful = true
    }
  }

  /** "They also wait while `%RETRY%<consumer group>` is not readable or does not exist". */
  holdsRetries({ name }: Group): boolean {
    if (this.groupConfigs.get(name)?.retryQueueNums === 0) return true
    return !((this.topics.get(`%RETRY%${name}`)?.perm ?? READ) & READ)
  }

  /** "The broker group lacks the consumer group, and has `autoCreateSubscriptionGroup=false`". */
  lacksGroup(name: string): boolean {
    return !this.settings.autoCreateSubscriptionGroup && !this.groupConfigs.has(name)
  }

  /** Whether the present configuration keeps all queues of the topic from the consumer group. */
  isClosed({ name }: Group, topic: string): boolean {
    if (this.lacksGroup(name) || this.groupConfigs.get(name)?.consumeEnable === false) return true
    return !(this.settings.brokerPermission & (this.topics.get(topic)?.perm ?? 0) & READ)
  }

  /** Whether the present configuration may keep it from the consumer group. */
  mayBeStranded(group: Group, { message, place }: Debt): boolean {
    const topic = this.topics.get(message.topic)
    if (topic === undefined || this.isClosed(group, message.topic)) return true
    if (place !== 'queue' && this.holdsRetries(group)) return true
    return place !== 'retry' && message.queuesBound > topic.readQueueNums
  }

  /** "Resets and purges leave unordered pops and retries waiting." */
  #isInQueue({ wasOrderly }: Group, { place }: Debt): boolean {
    return place === 'queue' || (place === 'inFlight' && wasOrderly === true)
  }

  /** The local log may have lost it. */
  isOld({ hasMetFullDisk, dueMs }: Message): boolean {
    return hasMetFullDisk === true || this.#nowMs - dueMs >= this.logRetentionMs
  }

  *#due(): Generator<Message> {
    for (const message of this.messages.values()) {
      if (message.dueMs <= this.#nowMs) yield message
    }
  }

  #mayLose(message: Message, reason: Exemption): void {
    message.leftQueue ??= reason
    message.leftStore ??= reason
  }

  #owe(group: Group, message: Message): Debt | undefined {
    if (message.forbidden !== undefined) return undefined
    const state = this.#passes(group.name, message.tag) ? 'waiting' : 'filtered'
    const failures = group.debts.get(message)?.failures ?? 0
    const exemptions = new Set<Exemption>(message.isPurged ? [Exemptions.purge] : [])
    const isDoubtful = group.topics.get(message.topic) !== 'subscribed'
    const debt: Debt = { message, state, place: 'queue', failures, exemptions, isDoubtful }
    group.debts.set(message, debt)
    return debt
  }
}

function mayHaveLeft({ leftQueue, isPurged }: Message): boolean {
  return leftQueue !== undefined || isPurged === true
}

function exempt(group: Group, debt: Debt, reason: Exemption): void {
  debt.exemptions.add(reason)
  const isOpen = debt.state === 'waiting' || debt.state === 'filtered'
  if (isOpen && reason.countedAs !== undefined) group.atMost[reason.countedAs]++
}

function durationMs(text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  return Number.parseInt(text, 10) * HOUR_MS * (text.endsWith('d') ? 24 : 1)
}

/** The messages that must still arrive. */
export function owed({ debts }: Group): Debt[] {
  return [...debts.values()].filter(({ state, exemptions }) => {
    return state === 'waiting' && exemptions.size === 0
  })
}

export function namesOf(debts: readonly Debt[]): string {
  return `[${debts.map(({ message }) => message.name).join(' ')}]`
}
