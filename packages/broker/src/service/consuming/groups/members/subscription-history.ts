/**
 * What this replica has seen of each consumer group, also of consumers that have left. The log does
 * not record filters, and a message's timeline needs them. Invariant: memory is bounded, and the
 * least recently changed consumer group is forgotten first.
 */
import type { Subscription } from './subscription.ts'

const MAX_VERSIONS = 8
const MAX_BYTES = 16 * 1024 * 1024
/** A consumer group or a subscription, besides its expression. */
const ENTRY_BYTES = 400
const OFFSET_BYTES = 50

/** By queue id. */
type Offsets = ReadonlyMap<number, number>

interface TopicPast {
  /** The newest is last. `replacedAtMs` is the monotonic time at which another one followed it. */
  readonly versions: readonly { readonly subscription: Subscription; replacedAtMs: number }[]
  /** Where the consumer group was when this replica first saw its subscription. */
  readonly firstOffsets: Offsets
}

interface GroupPast {
  readonly topics: Map<string, TopicPast>
  isBroadcasting: boolean
}

export class SubscriptionHistory {
  /** The stored offsets of a consumer group. */
  offsetsOf: (group: string, topic: string) => Offsets = () => new Map()
  readonly #groups = new Map<string, GroupPast>()
  #sizeBytes = 0

  note(group: string, subscription: Subscription, nowMs: number): void {
    const known = this.#groups.get(group)?.topics.get(subscription.topic)
    const last = known?.versions.at(-1)
    if (last !== undefined && isSame(last.subscription, subscription)) return
    if (last !== undefined) last.replacedAtMs = nowMs
    const others = known?.versions.filter((one) => !isSame(one.subscription, subscription)) ?? []
    const added = { subscription, replacedAtMs: Number.POSITIVE_INFINITY }
    const versions = [...others, added].slice(-MAX_VERSIONS)
    const firstOffsets = known?.firstOffsets ?? this.offsetsOf(group, subscription.topic)
    this.#sizeBytes += bytesOf({ versions, firstOffsets }) - bytesOf(known)
    this.#change(group, ({ topics }) => topics.set(subscription.topic, { versions, firstOffsets }))
  }

  /** A consumer used it until now, although the heartbeat of another may have followed it. */
  noteUsedUntil(group: string, subscription: Subscription, nowMs: number): void {
    for (const version of this.#groups.get(group)?.topics.get(subscription.topic)?.versions ?? []) {
      if (!isSame(version.subscription, subscription)) continue
      version.replacedAtMs = Math.max(version.replacedAtMs, nowMs)
    }
  }

  noteModel(group: string, isBroadcasting: boolean): void {
    if (!isBroadcasting && !this.wasBroadcasting(group)) return
    this.#change(group, (past) => Object.assign(past, { isBroadcasting }))
  }

  has(group: string): boolean {
    return this.#groups.has(group)
  }

  wasBroadcasting(group: string): boolean {
    return this.#groups.get(group)?.isBroadcasting === true
  }

  /** Those that were in effect at this monotonic time or later. */
  since(group: string, topic: string, sinceMs: number): Subscription[] {
    return (this.#groups.get(group)?.topics.get(topic)?.versions ?? [])
      .filter(({ replacedAtMs }) => replacedAtMs >= sinceMs)
      .map(({ subscription }) => subscription)
  }

  /** Consumers passed the messages below this offset with filters that this replica never saw. */
  firstOffset(group: string, topic: string, queueId: number): number {
    return this.#groups.get(group)?.topics.get(topic)?.firstOffsets.get(queueId) ?? 0
  }

  forgetGroup(group: string): void {
    for (const past of this.#groups.get(group)?.topics.values() ?? []) {
      this.#sizeBytes -= bytesOf(past)
    }
    if (this.#groups.delete(group)) this.#sizeBytes -= ENTRY_BYTES
  }

  forgetTopic(topic: string): void {
    for (const { topics } of this.#groups.values()) {
      this.#sizeBytes -= bytesOf(topics.get(topic))
      topics.delete(topic)
    }
  }

  #change(group: string, change: (past: GroupPast) => void): void {
    const past = this.#groups.get(group) ?? { topics: new Map(), isBroadcasting: false }
    if (!this.#groups.delete(group)) this.#sizeBytes += ENTRY_BYTES
    this.#groups.set(group, past)
    change(past)
    while (this.#sizeBytes > MAX_BYTES) this.forgetGroup(this.#groups.keys().next().value as string)
  }
}

function isSame(left: Subscription, right: Subscription): boolean {
  return left.subString === right.subString && left.expressionType === right.expressionType
}

/** The parsed form of an expression is a few times larger than its text. */
function bytesOf(past: TopicPast | undefined): number {
  return (past?.versions ?? []).reduce(
    (sum, one) => sum + ENTRY_BYTES + 8 * one.subscription.subString.length,
    OFFSET_BYTES * (past?.firstOffsets.size ?? 0),
  )
}
