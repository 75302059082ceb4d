/** The queues that have had an offset commit in a period. The limit on offsets bounds them. */
import { QueueMap } from '../../../common/context/queue-map.ts'

export class SeenCommits {
  readonly #queues = new QueueMap<true>()
  #fromMs = Number.POSITIVE_INFINITY

  /** The period begins at this monotonic time. */
  noteFrom(fromMs: number): void {
    this.#fromMs = fromMs
  }

  note(topic: string, group: string, queueId: number, nowMs: number): void {
    if (nowMs >= this.#fromMs) this.#queues.set(topic, group, queueId, true)
  }

  has(topic: string, group: string, queueId: number): boolean {
    return this.#queues.has(topic, group, queueId)
  }

  /** Ends the period. */
  clear(): void {
    this.#fromMs = Number.POSITIVE_INFINITY
    this.#queues.clear()
  }
}
