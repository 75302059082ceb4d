/**
 * Tracks which offsets of a backlog one consumer group has received, in any order. Invariant: in
 * each queue, every offset from the start up to `next` has arrived.
 */
interface QueueProgress {
  next: number
  readonly end: number
  /** Offsets above `next` that have arrived. */
  readonly early: Set<number>
}

/** Readers start at evenly spaced offsets, so that they do not share their reads. */
export function startOffsets(ends: readonly number[], reader: number, readers: number): number[] {
  return ends.map((end) => Math.floor((end * reader) / readers))
}

export class BacklogProgress {
  readonly #queues: readonly QueueProgress[]
  /** The number of messages to read. */
  readonly total: number

  constructor(starts: readonly number[], ends: readonly number[]) {
    this.#queues = ends.map((end, at) => ({ next: starts[at] ?? 0, end, early: new Set() }))
    this.total = this.#queues.reduce((sum, { next, end }) => sum + end - next, 0)
  }

  /** False for a duplicate. @throws Error for a message that is not part of the backlog */
  add(queueId: number, offset: number): boolean {
    const queue = this.#queues[queueId]
    if (queue === undefined || offset >= queue.end) {
      throw new Error(`offset ${offset} of queue ${queueId} is not part of the backlog`)
    }
    if (offset < queue.next || queue.early.has(offset)) return false
    if (offset > queue.next) queue.early.add(offset)
    else
      do queue.next++
      while (queue.early.delete(queue.next))
    return true
  }

  /** For each queue, the offset after the highest one that has arrived. */
  highest(): number[] {
    return this.#queues.map(({ next, early }) =>
      [...early].reduce((most, offset) => Math.max(most, offset + 1), next),
    )
  }

  /** Whether all messages below these offsets have arrived. */
  hasAllBelow(offsets: readonly number[]): boolean {
    return this.#queues.every(({ next }, at) => next >= (offsets[at] ?? 0))
  }
}
