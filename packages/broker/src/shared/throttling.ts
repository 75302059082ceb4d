/** What the core thread and the broker thread have in common when a quota throttles a send. */
import { type Deadlined, DeadlineHeap } from './collections/deadline-heap.ts'

export type SubjectKind = 'topic' | 'consumerGroup' | 'user'

/** Beyond it, responses are sent early. */
const MAX_DELAYED_BYTES = 32 * 1024 * 1024
/** Roughly what is kept for a response besides its bytes. */
const OVERHEAD_BYTES = 512

export function overQuotaRemark(kind: SubjectKind, name: string): string {
  return `the ${kind} ${name} has exceeded its send quota, so the message was not stored: send more slowly, or see mqadmin quotas`
}

interface Delayed extends Deadlined {
  readonly sizeBytes: number
  readonly respond: () => void
}

/** The successes of committed sends. Invariants: each is sent once; their memory is bounded. */
export class DelayedResponses {
  readonly #heap = new DeadlineHeap<Delayed>()
  #sizeBytes = 0

  get nextMs(): number {
    return this.#heap.nextMs
  }

  add(deadlineMs: number, responseBytes: number, respond: () => void): void {
    const sizeBytes = responseBytes + OVERHEAD_BYTES
    if (this.#sizeBytes + sizeBytes > MAX_DELAYED_BYTES) {
      respond()
      return
    }
    this.#sizeBytes += sizeBytes
    this.#heap.add({ deadlineMs, heapIndex: -1, sizeBytes, respond })
  }

  /** Sends those that are due by then; without a time, all. False: there was none. */
  release(nowMs: number = Number.MAX_VALUE): boolean {
    const before = this.#sizeBytes
    for (let due = this.#heap.takeDue(nowMs); due !== undefined; due = this.#heap.takeDue(nowMs)) {
      this.#sizeBytes -= due.sizeBytes
      due.respond()
    }
    return this.#sizeBytes !== before
  }
}
