/**
 * Measures the latency of fast-path sends, from the turn that accepted them to the turn that
 * responds. The clock is read per turn, never per message: all sends of a turn are recorded
 * together, when the last of them has committed.
 */
import type { Clock } from '@ringledger/base'
import type { Histogram } from 'sharedarraybuffer-ringbuffer'
import type { PendingSends } from './pending-sends.ts'

/** Turns whose sends wait; those of further ones count with the newest. */
const MAX_TURNS = 4_096

export class SendTimes {
  readonly #pending: Pick<PendingSends, 'size'>
  readonly #histogram: Histogram
  readonly #clock: Clock
  /** For each turn that waits: when it began, how many sends it took, and where they end. */
  readonly #startsMs = new Float64Array(MAX_TURNS)
  readonly #counts = new Float64Array(MAX_TURNS)
  readonly #ends = new Float64Array(MAX_TURNS)
  #oldest = 0
  #next = 0
  #turnMs = 0
  /** Pending messages that are counted, or that no client waits for. */
  #known = 0

  constructor(pending: Pick<PendingSends, 'size'>, histogram: Histogram, clock: Clock) {
    this.#pending = pending
    this.#histogram = histogram
    this.#clock = clock
  }

  /** Sets the arrival time of this turn's sends. */
  beginTurn(): void {
    this.#turnMs = this.#clock.monotonicMs()
  }

  /** The newest pending messages are the broker thread's. */
  skip(count: number): void {
    this.#known += count
  }

  /** The turn takes no more sends; all that it took end at or before `endPosition`. */
  taken(endPosition: number): void {
    const count = this.#pending.size - this.#known
    if (count <= 0) return
    this.#known += count
    const isFull = this.#next - this.#oldest === MAX_TURNS
    const at = (isFull ? this.#next - 1 : this.#next) % MAX_TURNS
    this.#startsMs[at] = isFull ? this.#startsMs[at]! : this.#turnMs
    this.#counts[at] = isFull ? this.#counts[at]! + count : count
    this.#ends[at] = endPosition
    if (!isFull) this.#next += 1
  }

  /** Everything that ends at or before `position` has its response. */
  responded(position: number): void {
    this.#known = this.#pending.size
    if (this.#oldest === this.#next || this.#ends[this.#oldest % MAX_TURNS]! > position) return
    const nowMs = this.#clock.monotonicMs()
    while (this.#oldest < this.#next) {
      const at = this.#oldest % MAX_TURNS
      if (this.#ends[at]! > position) return
      this.#histogram.add(nowMs - this.#startsMs[at]!, this.#counts[at])
      this.#oldest += 1
    }
  }

  /** Leadership was lost, and the pending sends with it. */
  forget(): void {
    this.#oldest = this.#next
    this.#known = this.#pending.size
  }
}
