/**
 * The filters that the clustering consumers of each consumer group have for each topic. They share
 * one offset per queue, so none may pass a message that another's filter accepts. Invariant: a
 * filter is here while it has a holder, and for a bounded time after that.
 */
import { assert, type Clock } from '@ringledger/base'
import { isRetryTopic } from '@ringledger/protocol'
import { POLLING_MS } from './presence.ts'
import { filterKey, type Subscription } from './subscription.ts'

/** With more filters for one topic, that of a consumer that leaves ends at once. */
const MAX_LINGERING = 64

export interface LiveFilter {
  readonly key: string
  readonly subscription: Subscription
  /** 0: its consumers have left, and may be reconnecting or restarting. */
  holderCount: number
}

export interface TopicFilters {
  readonly group: string
  readonly topic: string
  /** By key. */
  readonly filters: Map<string, LiveFilter>
  /** Grows when a filter comes or goes. */
  version: number
}

export class LiveFilters {
  /** Those whose filters have come or gone. Their reader removes them. */
  readonly changed: Set<TopicFilters> = new Set()
  readonly #clock: Clock
  /** By consumer group and topic. */
  readonly #groups = new Map<string, Map<string, TopicFilters>>()
  /** The filters without a holder, in the order of their ends. */
  readonly #lingering = new Map<LiveFilter, { of: TopicFilters; untilMs: number }>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  of(group: string, topic: string): TopicFilters | undefined {
    return this.#groups.get(group)?.get(topic)
  }

  ofGroup(group: string): Iterable<TopicFilters> {
    return this.#groups.get(group)?.values() ?? []
  }

  *all(): Generator<TopicFilters> {
    for (const topics of this.#groups.values()) yield* topics.values()
  }

  hold(group: string, subscription: Subscription): void {
    if (!isCounted(subscription)) return
    const { topic } = subscription
    const of = this.#groups
      .getOrInsertComputed(group, () => new Map())
      .getOrInsertComputed(topic, () => ({ group, topic, filters: new Map(), version: 0 }))
    const key = filterKey(subscription)
    const known = of.filters.get(key)
    if (known === undefined) {
      of.filters.set(key, { key, subscription, holderCount: 1 })
      this.#noteChange(of)
    } else if (known.holderCount++ === 0) this.#lingering.delete(known)
  }

  /**
   * `hasLeft`: the consumer has not replaced its filter, but is gone. Beside other filters, its own
   * then lingers, because they would pass at once all that has waited for it. A consumer group that
   * is stopped and started with another filter does not wait.
   */
  release(group: string, subscription: Subscription, hasLeft: boolean): void {
    if (!isCounted(subscription)) return
    const of = this.of(group, subscription.topic)
    const filter = of?.filters.get(filterKey(subscription))
    assert(of !== undefined && filter !== undefined, 'only a held filter is released')
    if (--filter.holderCount > 0) return
    if (!hasLeft || of.filters.size === 1 || of.filters.size > MAX_LINGERING) this.#end(of, filter)
    else this.#lingering.set(filter, { of, untilMs: this.#clock.monotonicMs() + POLLING_MS })
  }

  expire(nowMs: number): void {
    for (const [filter, { of, untilMs }] of this.#lingering) {
      if (untilMs > nowMs) return
      this.#end(of, filter)
    }
  }

  /** The consumers that have left a deleted consumer group do not count for a new one. */
  forgetGroup(group: string): void {
    for (const of of this.ofGroup(group)) {
      for (const filter of of.filters.values()) if (filter.holderCount === 0) this.#end(of, filter)
    }
  }

  checkInvariants(): void {
    let unheldCount = 0
    for (const { filters } of this.all()) {
      assert(filters.size > 0, 'a topic ends with its last filter')
      for (const filter of filters.values()) {
        assert(this.#lingering.has(filter) === (filter.holderCount === 0), 'an unheld filter ends')
        if (filter.holderCount === 0) unheldCount += 1
      }
    }
    assert(unheldCount === this.#lingering.size, 'a filter that has ended is freed')
  }

  #noteChange(of: TopicFilters): void {
    of.version += 1
    this.changed.add(of)
  }

  #end(of: TopicFilters, filter: LiveFilter): void {
    this.#lingering.delete(filter)
    of.filters.delete(filter.key)
    this.#noteChange(of)
    if (of.filters.size > 0) return
    this.changed.delete(of)
    const topics = this.#groups.get(of.group)
    if (topics?.delete(of.topic) && topics.size === 0) this.#groups.delete(of.group)
  }
}

/** A consumer with an invalid filter gets no message. Retries follow the filter of their topic. */
function isCounted({ topic, filter, lacksExpression }: Subscription): boolean {
  return !lacksExpression && filter?.problem === undefined && !isRetryTopic(topic)
}
