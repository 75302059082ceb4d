/**
 * After a change of leader: has Java consumers look for the new one at once, and not after up to
 * 30 s. Consumers that are told of other members (code 40) ask the name server for a route if that
 * of their retry topic leads nowhere; name servers with `standInEnable` give them such routes, one
 * time in two. Invariant: nobody is told any more who takes this node for the leader, or after
 * `LIMIT_MS`.
 */
import type { Clock } from '@ringledger/base'
import { RequestCode } from '@ringledger/protocol'
import type { BrokerService } from '../context/broker-service.ts'
import { BROADCASTING, type ConsumerGroups } from '../groups/consumer-groups.ts'
import type { ClientCalls } from '../port/client-calls.ts'

/** Java consumers before 5.0 share their queues each time, later ones once a second. */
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
  readonly #parts: ConsumerWakerDependencies
  /** Connections of consumers that may not know this leader, and a group of each. */
  readonly #asleep = new Map<number, string>()
  #startedMs = 0
  nextMs: number = Number.POSITIVE_INFINITY

  constructor(parts: ConsumerWakerDependencies) {
    this.#parts = parts
  }

  start(): void {
    for (const { name, members, messageModel } of this.#parts.groups.all()) {
      if (messageModel === BROADCASTING) continue
      for (const { connectionId, language } of members.values()) {
        if (language === 'JAVA') this.#asleep.set(connectionId, name)
      }
    }
    const nowMs = this.#parts.clock.monotonicMs()
    this.#startedMs = nowMs
    this.#plan(nowMs)
  }

  stop(): void {
    this.#asleep.clear()
  }

  onClosed(connectionId: number): void {
    this.#asleep.delete(connectionId)
  }

  /** With a pull, consumers commit offsets only at the node that they take for the leader. */
  onCommit(connectionId: number): void {
    if (this.#asleep.size > 0) this.#asleep.delete(connectionId)
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    for (const [connectionId, consumerGroup] of this.isWanted ? this.#asleep : []) {
      const code = RequestCode.NOTIFY_CONSUMER_IDS_CHANGED
      this.#parts.calls.notify(connectionId, code, { consumerGroup })
    }
    const sinceMs = nowMs - this.#startedMs
    if (sinceMs >= LIMIT_MS) this.#asleep.clear()
    // Ever more rarely: some are idle, and have nothing to commit.
    this.#plan(nowMs + Math.max(INTERVAL_MS, sinceMs / 4))
    return false
  }

  #plan(atMs: number): void {
    this.nextMs = this.#asleep.size > 0 ? atMs : Number.POSITIVE_INFINITY
  }
}
