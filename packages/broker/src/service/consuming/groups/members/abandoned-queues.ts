/**
 * After a planned change, finds the consumer groups in which a silent consumer has died
 * (docs/design/group-address.md#the-roster). Silence alone proves nothing, because a Java consumer
 * without queues here may take 30 s to connect. One with queues commits their offsets every 5 s.
 * Invariant: a consumer group keeps its roster while all its queues get commits.
 */
import { ROSTER_ANNOUNCED_MS, SPLICED_DRAIN_LIMIT_MS } from '@ringledger/network/shared'
import { isReadable } from '@ringledger/protocol'
import type { BrokerService } from '../../../common/context/broker-service.ts'
import type { Needs } from '../../context.ts'
import { requestModeOf } from './request-mode.ts'

const GROUPS_PER_DUTY = 200

type Context = Needs<'clock' | 'consumers' | 'settings' | 'store' | 'subscriptionGroups' | 'topics'>

export class AbandonedQueues implements BrokerService {
  readonly runsOn = 'leader'
  nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: Context
  #unchecked: Iterator<string> | undefined

  constructor(context: Context) {
    this.#context = context
  }

  start(): void {
    const { clock, consumers, settings } = this.#context
    // Otherwise a consumer's route may lead only to a former leader that has stopped.
    if (settings.groupAddress === '') return
    const nowMs = clock.monotonicMs()
    // Until then, the former leader may forward the last commits of a consumer.
    consumers.roster.commits.noteFrom(nowMs + SPLICED_DRAIN_LIMIT_MS)
    this.nextMs = nowMs + ROSTER_ANNOUNCED_MS
  }

  stop(): void {
    this.#context.consumers.roster.commits.clear()
    this.#unchecked = undefined
    this.nextMs = Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    const { roster } = this.#context.consumers
    this.#unchecked ??= roster.groups()
    for (let count = 0; count < GROUPS_PER_DUTY; count++) {
      const { done, value: group } = this.#unchecked.next()
      if (done) {
        this.stop()
        return false
      }
      const filters = roster.listingOf(group)?.filters ?? []
      if (filters.some(([topic]) => this.#isAbandoned(topic, group))) roster.unlistOverdue(group)
    }
    return true
  }

  /** Whether a queue that the consumer group has pulled before gets no commits now. */
  #isAbandoned(topic: string, group: string): boolean {
    const { consumers, store, subscriptionGroups, topics } = this.#context
    const config = topics.get(topic)
    if (config === undefined || !isReadable(config.perm)) return false
    if (requestModeOf(subscriptionGroups.get(group), topic).mode === 'POP') return false
    let isAbandoned = false
    store.state.forEachOffset(topic, group, (queueId) => {
      isAbandoned ||=
        queueId < config.readQueueNums && !consumers.roster.commits.has(topic, group, queueId)
    })
    return isAbandoned
  }
}
