/**
 * The steps of the hosts' wall clocks. The guarantees about time allow for them: a delivery may be
 * early by as much as the clocks have differed while it waited, and by no more.
 */
import type { EventLoop, Host } from './event-loop.ts'

export class Clocks {
  readonly #loop: EventLoop
  /** Every error that a clock has had, and until when. */
  readonly #errors: { readonly host: Host; readonly offsetMs: number; untilMs: number }[] = []

  constructor(loop: EventLoop) {
    this.#loop = loop
  }

  set(host: Host, offsetMs: number): void {
    for (const error of this.#errors) {
      if (error.host === host) error.untilMs = Math.min(error.untilMs, this.#loop.nowMs)
    }
    host.offsetMs = offsetMs
    if (offsetMs !== 0) this.#errors.push({ host, offsetMs, untilMs: Number.POSITIVE_INFINITY })
  }

  /** The greatest difference between any clocks, the correct one included, since `sinceMs`. */
  spreadMs(sinceMs: number): number {
    return this.aheadMs(sinceMs) - Math.min(0, ...this.#offsetsMs(sinceMs))
  }

  /** The most that any clock has been ahead since `sinceMs`. */
  aheadMs(sinceMs: number): number {
    return Math.max(0, ...this.#offsetsMs(sinceMs))
  }

  #offsetsMs(sinceMs: number): number[] {
    return this.#errors.filter(({ untilMs }) => untilMs >= sinceMs).map(({ offsetMs }) => offsetMs)
  }
}
