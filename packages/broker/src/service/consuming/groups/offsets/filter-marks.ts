/**
 * Tells a replica whether consumers that it does not know may have another filter. The leader keeps
 * a *mark* beside a consumer group's offsets in a topic: a hash of its one filter, or that it has
 * several. Invariant: until a new leader has had time to hear from all consumers, it stores no mark
 * that omits the filters of the last one.
 */
import { crc32 } from 'node:zlib'
import { type Count, offsetsDeletedBy, type StateRecord } from '@ringledger/store/state'
import type { BrokerService } from '../../../common/context/broker-service.ts'
import type { Needs } from '../../../common/context/context.ts'
import type { Consumers } from '../members/consumers.ts'
import type { TopicFilters } from '../members/live-filters.ts'
import { POLLING_MS } from '../members/presence.ts'
import { filterKey, type Subscription, takesAll } from '../members/subscription.ts'

/** They are stored, so none may change. Without a row, the mark is `NONE`. */
const Mark = { NONE: 0, SEVERAL: 1, FIRST_HASH: 2 } as const
const MARKS_PER_DUTY = 500

interface Environment extends Needs<'clock' | 'role'> {
  readonly consumers: Consumers
}

interface StoredOffsets {
  hasAny(topic: string, group: string): boolean
  count(topic: string, group: string, kind: 'filterMark', queueId: number): number
  updateCounts(topic: string, group: string, rows: readonly Count[], nowMs: number): void
}

type Pair = Pick<TopicFilters, 'topic' | 'group'>

export class FilterMarks implements BrokerService {
  readonly runsOn = 'every node'
  readonly #context: Environment
  readonly #offsets: StoredOffsets
  /** While this leader is new: the marks of its predecessor that it has replaced. */
  #replaced: Map<string, Pair & { readonly mark: number }> | undefined
  #newUntilMs = 0
  /** A row without offsets would make a consumer group a reader of the topic. */
  #withoutOffsets = new WeakSet<TopicFilters>()

  constructor(context: Environment, offsets: StoredOffsets) {
    this.#context = context
    this.#offsets = offsets
  }

  /** Consumers commit their offsets to the leader, so a follower never knows that it knows all. */
  mayMissFilters(group: string, own: Subscription): boolean {
    if (this.#context.role.serving && this.#replaced === undefined) return false
    const mark = this.#inherited({ topic: own.topic, group })
    return mark !== Mark.NONE && mark !== markOf(own)
  }

  /** As far as the mark tells, no consumer has declared a filter for the topic. */
  isUnfiltered(pair: Pair): boolean {
    return this.#inherited(pair) === Mark.FIRST_HASH
  }

  start(): void {
    this.#replaced = new Map()
    this.#newUntilMs = this.#context.clock.monotonicMs() + POLLING_MS
    this.#revisit(() => true)
  }

  stop(): void {
    this.#replaced = undefined
    this.#withoutOffsets = new WeakSet()
  }

  onRecord(record: StateRecord): void {
    if (!this.#context.role.serving) return
    if (record.kind === 'resetOffset') this.#onOffset(record.topic, record.group)
    if (record.kind === 'offsets') {
      for (const [topic, group] of record.entries) this.#onOffset(topic, group)
    }
    const isDeleted = offsetsDeletedBy(record)
    if (isDeleted === undefined) return
    for (const [key, pair] of this.#replaced ?? []) if (isDeleted(pair)) this.#replaced?.delete(key)
    this.#revisit(isDeleted)
  }

  /** Nothing else here is urgent, and every service has a duty twice a second. */
  get nextMs(): number {
    return this.#context.consumers.filters.changed.size > 0 ? 0 : Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    const { consumers, role } = this.#context
    const { changed } = consumers.filters
    consumers.filters.expire(nowMs)
    if (this.#replaced !== undefined && nowMs >= this.#newUntilMs) {
      this.#replaced = undefined
      this.#revisit(() => true)
    }
    if (changed.size === 0) return false
    for (const of of changed.values().take(MARKS_PER_DUTY)) {
      changed.delete(of)
      if (role.serving) this.#write(of, nowMs)
    }
    return true
  }

  #onOffset(topic: string, group: string): void {
    const { filters } = this.#context.consumers
    const of = filters.of(group, topic)
    if (of !== undefined && this.#withoutOffsets.delete(of)) filters.changed.add(of)
  }

  #revisit(isMeant: (pair: Pair) => boolean): void {
    const { filters } = this.#context.consumers
    for (const of of filters.all()) if (isMeant(of)) filters.changed.add(of)
  }

  #write(of: TopicFilters, nowMs: number): void {
    const { topic, group, filters } = of
    const [first] = filters.values()
    if (first === undefined) return
    const isOnly = filters.size === 1 && !this.mayMissFilters(group, first.subscription)
    const mark = isOnly ? markOf(first.subscription) : Mark.SEVERAL
    const stored = this.#stored(of)
    if (mark === stored) return
    if (!this.#offsets.hasAny(topic, group)) {
      this.#withoutOffsets.add(of)
      return
    }
    this.#replaced?.getOrInsert(`${topic} ${group}`, { topic, group, mark: stored })
    this.#offsets.updateCounts(topic, group, [['filterMark', 0, mark]], nowMs)
  }

  #inherited(pair: Pair): number {
    return this.#replaced?.get(`${pair.topic} ${pair.group}`)?.mark ?? this.#stored(pair)
  }

  #stored({ topic, group }: Pair): number {
    return this.#offsets.count(topic, group, 'filterMark', 0)
  }
}

function markOf(subscription: Subscription): number {
  return Mark.FIRST_HASH + (takesAll(subscription) ? 0 : crc32(filterKey(subscription)))
}
