/**
 * Decides when a POP or gRPC consumer receives again. Invariants: each topic has at most one
 * receive in flight, and a consumer ends only when all its calls have a response.
 */

export interface Progress {
  /** A response had messages. */
  onReceive?(): void
  /** Returns whether the consumer continues to receive. */
  onAcknowledged?(messages: number): boolean
  /** A consumer that was not to continue holds no message any more. */
  onDrained?(): void
}

/** The cache of Java's push consumer. */
const PUSH_CACHE_MESSAGES = 1024
export const PUSH_POLL_MS = 20_000

export class ReceivePace {
  readonly #cacheMessages: number
  readonly #progress: Progress
  readonly #receive: (topicAt: number) => void
  /** The topics without a receive in flight. */
  readonly #paused: number[] = []
  #topics = 0
  #unacknowledged = 0
  #continues = true

  /** A push consumer receives again at once, and any other after its acknowledgements. */
  constructor(isPush: boolean, progress: Progress, receive: (topicAt: number) => void) {
    this.#cacheMessages = isPush ? PUSH_CACHE_MESSAGES : 1
    this.#progress = progress
    this.#receive = receive
  }

  start(topics: number): void {
    while (this.#topics < topics) this.#receive(this.#topics++)
  }

  onReceived(topicAt: number, messages: number): void {
    if (messages > 0) this.#progress.onReceive?.()
    this.#unacknowledged += messages
    this.#paused.push(topicAt)
    this.#resume()
  }

  onAcknowledged(messages: number): void {
    this.#unacknowledged -= messages
    if (this.#progress.onAcknowledged?.(messages) === false) this.#continues = false
    this.#resume()
  }

  #resume(): void {
    if (this.#continues) {
      while (this.#paused.length > 0 && this.#unacknowledged < this.#cacheMessages) {
        this.#receive(this.#paused.pop() as number)
      }
    } else if (this.#unacknowledged === 0 && this.#paused.length === this.#topics) {
      this.#progress.onDrained?.()
    }
  }
}
