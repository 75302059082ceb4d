/**
 * Sends NOTIFY_CONSUMER_IDS_CHANGED (40) when consumers join or leave a consumer group, so that it
 * rebalances. Changes within one turn are coalesced.
 *
 * While a broker group is being added or removed, consumers have different routes, and rebalancing
 * would give some queues two owners and others none. So rebalancing is suspended until the routes
 * have converged, and consumers are notified then. A consumer group whose membership changes is
 * exempt.
 */
import { RequestCode } from '@ringledger/protocol'
import type { BrokerService } from '../../../common/context/broker-service.ts'
import type { Needs } from '../../../common/context/context.ts'
import { BROADCASTING } from './consumer-groups.ts'
import type { Consumers } from './consumers.ts'

const GROUPS_PER_DUTY = 100

type Dependencies = Needs<'calls' | 'subscriptionGroups'> & { consumers: Consumers }

export class RebalanceNotifier implements BrokerService {
  readonly runsOn = 'every node'
  readonly #dependencies: Dependencies
  readonly #changed = new Set<string>()
  /** Infinity: rebalancing is not suspended. */
  #suspendedUntilMs = Number.POSITIVE_INFINITY
  /** Consumer groups whose membership changed during the suspension. */
  readonly #released = new Set<string>()

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  onMembersChanged(group: string): void {
    this.#changed.add(group)
    if (this.#isSuspended) this.#released.add(group)
  }

  /** Suspends rebalancing until that monotonic time. */
  suspendRebalancing(untilMs: number): void {
    this.#suspendedUntilMs = untilMs
    this.#released.clear()
  }

  /** Whether rebalancing is suspended for the consumer group. */
  isSuspendedFor(group: string): boolean {
    return this.#isSuspended && !this.#released.has(group)
  }

  get #isSuspended(): boolean {
    return this.#suspendedUntilMs !== Number.POSITIVE_INFINITY
  }

  get nextMs(): number {
    return this.#changed.size > 0 ? 0 : this.#suspendedUntilMs
  }

  duty(nowMs: number): boolean {
    if (nowMs >= this.#suspendedUntilMs) {
      this.suspendRebalancing(Number.POSITIVE_INFINITY)
      for (const { name } of this.#dependencies.consumers.allRegistered()) this.#changed.add(name)
    }
    if (this.#changed.size === 0) return false
    for (const name of this.#changed.values().take(GROUPS_PER_DUTY)) {
      this.#changed.delete(name)
      this.#notify(name)
    }
    return true
  }

  #notify(name: string): void {
    const { consumers, subscriptionGroups, calls } = this.#dependencies
    const group = consumers.registered(name)
    const isWanted = subscriptionGroups.get(name)?.notifyConsumerIdsChangedEnable ?? true
    if (group === undefined || !isWanted || group.messageModel === BROADCASTING) return
    for (const connectionId of group.members.keys()) {
      calls.notify(connectionId, RequestCode.NOTIFY_CONSUMER_IDS_CHANGED, { consumerGroup: name })
    }
  }
}
