/**
 * Requests that wait until a new leader has read what earlier ones wrote. Owns the invariant that
 * each of them runs once, and is answered if that fails.
 */
import type { BrokerContext } from '../context/context.ts'
import { respondLater } from '../context/failures.ts'
import type { Ticket } from '../context/request.ts'
import { appendFailure } from './put-message.ts'

const MAX_WAITING = 10_000

interface LaterRequest {
  readonly ticket: Ticket
  readonly run: () => void
}

export class DeferredRequests {
  readonly #context: BrokerContext
  #waiting: LaterRequest[] = []

  constructor(context: BrokerContext) {
    this.#context = context
  }

  get size(): number {
    return this.#waiting.length
  }

  /** `run` may throw what the client is told. */
  add(ticket: Ticket, run: () => void): void {
    if (this.#waiting.length >= MAX_WAITING) throw appendFailure('BUSY')
    this.#waiting.push({ ticket, run })
  }

  /** Runs all. */
  proceed(): void {
    if (this.#waiting.length === 0) return
    const waiting = this.#waiting
    this.#waiting = []
    for (const { ticket, run } of waiting) respondLater(this.#context, ticket, run)
  }
}
