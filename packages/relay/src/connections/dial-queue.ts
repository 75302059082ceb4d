/**
 * Paces a relay's connections to a leader. After a failover all clients need one, and with TLS each
 * costs milliseconds at both ends. Invariant: a client whose request waits is never behind more
 * than `BACKGROUND_DIALS` clients that have none.
 */
import { RELAY_DIAL_TURN_MS } from '@ringledger/network'

export const Urgency = {
  /** A request other than a long poll waits. */
  REQUEST: 0,
  /** A long poll that has just begun shows that the consumer is getting messages. */
  YOUNG_POLL: 1,
  OLD_POLL: 2,
  IDLE: 3,
} as const
export type Urgency = (typeof Urgency)[keyof typeof Urgency]

/** Well below a broker's listen backlog and its limit for handshakes. */
export const MAX_DIALS = 256
/** Enough to keep both ends busy, and few enough to delay a request by only tens of milliseconds. */
export const BACKGROUND_DIALS = 32

export interface Dialer {
  /** Its turn has come, so it must call `admits` or `leave`. */
  flush(): void
}

export class DialQueue {
  readonly #nowMs: () => number
  /** By urgency, each in the order of asking. */
  readonly #lines: readonly Set<Dialer>[] = Object.values(Urgency).map(() => new Set())
  /** When each turn began, the oldest first. */
  readonly #turns = new Map<Dialer, number>()
  #isWaking = false

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /** Whether it may connect now. Otherwise it waits, with the highest urgency that it has named. */
  admits(dialer: Dialer, urgency: Urgency): boolean {
    if (this.#turns.has(dialer)) return true
    const lines = this.#lines
    const current = lines.findIndex((line) => line.has(dialer))
    if (current >= 0 && current <= urgency) return false
    lines[current]?.delete(dialer)
    const isNext = lines.every((line, at) => at > urgency || line.size === 0)
    if (isNext && this.#hasCapacity(urgency)) this.#turns.set(dialer, this.#nowMs())
    else lines[urgency]?.add(dialer)
    return this.#turns.has(dialer)
  }

  /** Ends its turn or its wait. */
  leave(dialer: Dialer): void {
    for (const line of this.#lines) line.delete(dialer)
    if (this.#turns.delete(dialer)) this.#wake()
  }

  /** Call it regularly. A connection that hangs must not keep its turn from the others. */
  tick(nowMs: number): void {
    for (const [dialer, sinceMs] of this.#turns) {
      if (nowMs - sinceMs < RELAY_DIAL_TURN_MS) return
      this.leave(dialer)
    }
  }

  #hasCapacity(urgency: number): boolean {
    return this.#turns.size < (urgency === Urgency.REQUEST ? MAX_DIALS : BACKGROUND_DIALS)
  }

  /** Later, because a turn ends in the middle of other work. */
  #wake(): void {
    if (this.#isWaking || this.#lines.every(({ size }) => size === 0)) return
    this.#isWaking = true
    setImmediate(() => {
      this.#isWaking = false
      for (const [urgency, line] of this.#lines.entries()) {
        for (const dialer of line) {
          if (!this.#hasCapacity(urgency)) return
          line.delete(dialer)
          this.#turns.set(dialer, this.#nowMs())
          dialer.flush()
        }
      }
    })
  }
}
