/**
 * Removes disconnected and silent clients, and measures how the remaining consumers differ.
 * Invariants: a closed connection belongs to no consumer group or producer group; a client without
 * heartbeats loses its connection.
 */

import type { MetricSamples } from '../metrics/samples.ts'
import type { BrokerService } from './common/context/broker-service.ts'
import type { Needs } from './consuming/context.ts'
import { mixedSubscriptions } from './consuming/groups/members/mixed-subscriptions.ts'

const SCAN_MS = 10_000
/** Every pull may name another light queue, so these must not accumulate for long. */
const RELEASE_MS = 1_000

type ClientExpiryContext = Needs<
  | 'clock'
  | 'connections'
  | 'consumers'
  | 'port'
  | 'producers'
  | 'rebalanceNotifier'
  | 'settings'
  | 'store'
>

export class ClientExpiry implements BrokerService {
  readonly runsOn = 'every node'
  readonly #context: ClientExpiryContext
  #releaseAtMs = 0
  nextMs = 0

  constructor(context: ClientExpiryContext) {
    this.#context = context
  }

  duty(nowMs: number): boolean {
    if (nowMs >= this.#releaseAtMs) {
      this.#releaseAtMs = nowMs + RELEASE_MS
      this.#context.store.queues.releaseUnusedLightQueues()
    }
    if (nowMs < this.nextMs) return false
    this.nextMs = nowMs + SCAN_MS
    const { consumers, producers, port, settings } = this.#context
    const timeoutMs = settings.channelExpiredTimeout
    const silent = new Set(consumers.expire(nowMs, timeoutMs))
    for (const connectionId of producers.silentSince(nowMs - timeoutMs)) silent.add(connectionId)
    // `onClosed` follows for each.
    for (const connectionId of silent) port.close(connectionId)
    return silent.size > 0
  }

  *measureInSteps(samples: MetricSamples): Generator<void> {
    for (const group of this.#context.consumers.groups()) {
      for (const { topic, variants } of mixedSubscriptions(this.#context, group)) {
        for (const { type, expression, consumers, clientIds } of variants) {
          const labels = [group, topic, `${type} ${expression}`.trim(), clientIds.join(',')]
          samples.add('ringledger_mixed_subscriptions', consumers, ...labels)
        }
      }
      yield
    }
  }

  checkInvariants(): void {
    const { connections, consumers, producers } = this.#context
    consumers.checkInvariants()
    producers.checkInvariants((connectionId) => connections.has(connectionId))
  }

  stop(): void {
    this.#context.consumers.readModes.clear()
  }

  onClosed(connectionId: number): void {
    const { consumers, producers, rebalanceNotifier } = this.#context
    producers.dropConnection(connectionId)
    for (const group of consumers.dropConnection(connectionId))
      rebalanceNotifier.onMembersChanged(group)
  }
}
