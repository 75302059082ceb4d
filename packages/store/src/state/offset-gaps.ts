/**
 * The queue offsets that one consumer group's offsets in a topic may have passed without a
 * consumer: those below the first offset that this process saw, and those that a reset skipped.
 * This is local knowledge for message timelines, and is neither saved nor replicated. Invariant:
 * forgetting a reset widens the first gap, so no skipped offset ever counts as consumed.
 */

export type OffsetGap = 'first' | 'reset'
type Range = readonly [from: number, to: number]

/** Per queue. */
const MAX_RESETS = 8

export class OffsetGaps {
  /** By queue id. */
  readonly #firstOffsets: number[] = []
  #resets: Map<number, readonly Range[]> | undefined

  /** The consumer group has had this offset. */
  noteFirst(queueId: number, offset: number): void {
    this.#firstOffsets[queueId] = Math.min(this.#firstOffsets[queueId] ?? offset, offset)
  }

  /** From `to` on, a consumer has to pass every message again. */
  noteReset(queueId: number, from: number, to: number): void {
    this.noteFirst(queueId, to)
    this.#resets ??= new Map()
    const ranges = [...(this.#resets.get(queueId) ?? []), [from, to] as const]
      .map(([start, end]): Range => [start, Math.min(end, to)])
      .filter(([start, end]) => start < end)
    const dropped = ranges.length > MAX_RESETS ? ranges.shift() : undefined
    if (dropped !== undefined) {
      this.#firstOffsets[queueId] = Math.max(this.#firstOffsets[queueId] ?? 0, dropped[1])
    }
    this.#resets.set(queueId, ranges)
  }

  at(queueId: number, offset: number): OffsetGap | undefined {
    const ranges = this.#resets?.get(queueId) ?? []
    if (ranges.some(([from, to]) => from <= offset && offset < to)) return 'reset'
    return offset < (this.#firstOffsets[queueId] ?? Number.POSITIVE_INFINITY) ? 'first' : undefined
  }
}
