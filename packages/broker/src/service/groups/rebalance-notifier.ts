/**
 * Tells the members of a consumer group that others came or went, so that they share its queues
 * again (code 40). Several changes in one round of the thread make one notification.
 *
 * While clients learn of a group of brokers that comes or goes, each member knows other queues:
 * shared by these, some would have two owners and others none. So the members keep what they have
 * until all of them know the same, and are told then. A group whose members change does not wait.
 */
import { RequestCode } from '@ringledger/protocol'
import type { BrokerService } from '../context/broker-service.ts'
import type { ClientCalls } from '../port/client-calls.ts'
import { BROADCASTING, type ConsumerGroups } from './consumer-groups.ts'
import type { SubscriptionGroups } from './subscription-groups.ts'

export interface RebalanceNotifierDependencies {
  readonly groups: Pick<ConsumerGroups, 'get' | 'all'>
  readonly subscriptionGroups: Pick<SubscriptionGroups, 'get'>
  readonly calls: Pick<ClientCalls, 'notify'>
}

export class RebalanceNotifier implements BrokerService {
  readonly runsOn = 'every node'
  readonly #parts: RebalanceNotifierDependencies
  readonly #changed = new Set<string>()
  /** Infinity: nobody has to keep anything. */
  #keptUntilMs = Number.POSITIVE_INFINITY
  /** Groups whose members have changed since. */
  readonly #released = new Set<string>()

  constructor(parts: RebalanceNotifierDependencies) {
    this.#parts = parts
  }

  onMembersChanged(group: string): void {
    this.#changed.add(group)
    if (this.#isKeeping) this.#released.add(group)
  }

  /** Members keep their queues from now on, until that monotonic time. */
  keepShares(untilMs: number): void {
    this.#keptUntilMs = untilMs
    this.#released.clear()
  }

  /** Whether the members of the group are to keep the queues that they have. */
  keepsShares(group: string): boolean {
    return this.#isKeeping && !this.#released.has(group)
  }

  get #isKeeping(): boolean {
    return this.#keptUntilMs !== Number.POSITIVE_INFINITY
  }

  get nextMs(): number {
    return this.#changed.size > 0 ? 0 : this.#keptUntilMs
  }

  duty(nowMs: number): boolean {
    if (nowMs >= this.#keptUntilMs) {
      this.keepShares(Number.POSITIVE_INFINITY)
      for (const { name } of this.#parts.groups.all()) this.#changed.add(name)
    }
    if (this.#changed.size === 0) return false
    for (const name of this.#changed) this.#notify(name)
    this.#changed.clear()
    return true
  }

  #notify(name: string): void {
    const { groups, subscriptionGroups, calls } = this.#parts
    const group = groups.get(name)
    const isWanted = subscriptionGroups.get(name)?.notifyConsumerIdsChangedEnable ?? true
    if (group === undefined || !isWanted || group.messageModel === BROADCASTING) return
    for (const connectionId of group.members.keys()) {
      calls.notify(connectionId, RequestCode.NOTIFY_CONSUMER_IDS_CHANGED, { consumerGroup: name })
    }
  }
}
