/**
 * Repeats the response to a client's settings, for clients that miss it while they fetch their
 * routes. Those may come from another server, so no event here tells when the client listens.
 * Invariants: a stream repeats only its newest response, and only for a bounded time.
 */
import type { Call } from '@ringledger/grpc'

/** The pauses double, so a start takes at most about twice as long as its routes do. */
const FIRST_PAUSE_MS = 25
const LAST_PAUSE_MS = 25_600

interface Repetition {
  readonly body: Buffer
  readonly timer: NodeJS.Timeout
}

/** Of one connection, which the clients of a process share. */
export class RepeatedSettings {
  sizeBytes = 0
  readonly #byCall = new Map<Call, Repetition>()
  readonly #onResized: () => void

  constructor(onResized: () => void) {
    this.#onResized = onResized
  }

  /** Copies the body. */
  start(call: Call, body: Buffer): void {
    this.stop(call)
    this.#schedule(call, Buffer.from(body), FIRST_PAUSE_MS)
    this.sizeBytes += body.length
    this.#onResized()
  }

  stop(call: Call): void {
    const repetition = this.#byCall.get(call)
    if (repetition === undefined) return
    clearTimeout(repetition.timer)
    this.#byCall.delete(call)
    this.sizeBytes -= repetition.body.length
    this.#onResized()
  }

  stopAll(): void {
    for (const call of this.#byCall.keys()) this.stop(call)
  }

  #schedule(call: Call, body: Buffer, pauseMs: number): void {
    const repeat = (): void => {
      if (call.isOver || pauseMs >= LAST_PAUSE_MS) this.stop(call)
      else this.#schedule(call, body, 2 * pauseMs)
      if (!call.isOver) call.write(body)
    }
    this.#byCall.set(call, { body, timer: setTimeout(repeat, pauseMs).unref() })
  }
}
