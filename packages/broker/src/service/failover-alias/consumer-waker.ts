/**
 * After a failover, makes Java consumers find the new leader immediately instead of after up to 30
 * s. On NOTIFY_CONSUMER_IDS_CHANGED (40), a consumer refreshes its routes if that of its retry
 * topic is unusable; name servers with `standInEnable` return such a route every second time.
 * Invariant: notifications stop when the consumer uses this replica as the leader, or after
 * `LIMIT_MS`.
 */
import type { Clock } from '@ringledger/base'
import { RequestCode } from '@ringledger/protocol'
import type { BrokerService } from '../context/broker-service.ts'
import { BROADCASTING, type ConsumerGroups } from '../groups/consumer-groups.ts'
import type { ClientCalls } from '../port/client-calls.ts'

/** Java consumers before 5.0 rebalance on every notification, later ones once a second. */
const INTERVAL_MS = 250
const LIMIT_MS = 30_000

export interface ConsumerWakerDependencies {
  readonly groups: Pick<ConsumerGroups, 'all'>
  readonly calls: Pick<ClientCalls, 'notify'>
  readonly clock: Clock
}

export class ConsumerWaker implements BrokerService {
  readonly runsOn = 'leader'
  /** Name servers give such routes. */
  isWanted = false
  readonly #dependencies: ConsumerWakerDependencies
  /** Connections of consumers that may not know this leader, each with one consumer group. */
  readonly #asleep = new Map<number, string>()
  #startedMs = 0
  nextMs: number = Number.POSITIVE_INFINITY

  constructor(dependencies: ConsumerWakerDependencies) {
    this.#dependencies = dependencies
  }

  start(): void {
    for (const { name, members, messageModel } of this.#dependencies.groups.all()) {
      if (messageModel === BROADCASTING) continue
      for (const { connectionId, language } of members.values()) {
        if (language === 'JAVA') this.#asleep.set(connectionId, name)
      }
    }
    const nowMs = this.#dependencies.clock.monotonicMs()
    this.#startedMs = nowMs
    this.#plan(nowMs)
  }

  stop(): void {
    this.#asleep.clear()
  }

  onClosed(connectionId: number): void {
    this.#asleep.delete(connectionId)
  }

  /** Consumers commit offsets in a pull only to the replica that they consider the leader. */
  onCommit(connectionId: number): void {
    if (this.#asleep.size > 0) this.#asleep.delete(connectionId)
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    for (const [connectionId, consumerGroup] of this.isWanted ? this.#asleep : []) {
      const code = RequestCode.NOTIFY_CONSUMER_IDS_CHANGED
      this.#dependencies.calls.notify(connectionId, code, { consumerGroup })
    }
    const sinceMs = nowMs - this.#startedMs
    if (sinceMs >= LIMIT_MS) this.#asleep.clear()
    // Back off: idle consumers have nothing to commit.
    this.#plan(nowMs + Math.max(INTERVAL_MS, sinceMs / 4))
    return false
  }

  #plan(atMs: number): void {
    this.nextMs = this.#asleep.size > 0 ? atMs : Number.POSITIVE_INFINITY
  }
}
