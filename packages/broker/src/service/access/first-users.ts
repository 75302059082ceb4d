/**
 * Creates the configured initial users, unless they exist, when this replica first becomes leader
 * after startup; RocketMQ does so at every start.
 */
import type { BrokerService } from '../common/context/broker-service.ts'
import type { Needs } from '../common/context/context.ts'
import { superUser } from './users.ts'

const RETRY_MS = 1_000

export class FirstUsers implements BrokerService {
  readonly runsOn = 'leader'
  readonly #context: Needs<'settings' | 'store' | 'changes' | 'clock'>
  #nextMs: number

  constructor(context: Needs<'settings' | 'store' | 'changes' | 'clock'>) {
    this.#context = context
    this.#nextMs = context.settings.access === undefined ? Number.POSITIVE_INFINITY : 0
  }

  get nextMs(): number {
    return this.#nextMs
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.#nextMs) return false
    const { settings, store, changes } = this.#context
    this.#nextMs = Number.POSITIVE_INFINITY
    const missing = (settings.access?.firstUsers ?? []).filter(
      ({ accessKey }) => !store.state.access.users.has(accessKey),
    )
    if (missing.length === 0) return true
    const users = missing.map(({ accessKey, secretKey }) => superUser(accessKey, secretKey))
    const rejection = changes.propose({ kind: 'users', users }, (failure) => {
      if (failure !== undefined) this.#again()
    })
    if (rejection !== undefined) this.#again()
    return true
  }

  #again(): void {
    this.#nextMs = this.#context.clock.monotonicMs() + RETRY_MS
  }
}
