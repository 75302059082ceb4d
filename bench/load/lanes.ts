/**
 * Slots for a fixed number of messages in flight, called lanes. A lane keeps the time at which its
 * message was meant to start. Invariant: a lane is taken at most once until it is released.
 */
export class Lanes {
  readonly #intendedMs: Float64Array
  readonly #free: Int32Array
  #freeCount: number

  constructor(count: number) {
    this.#intendedMs = new Float64Array(count).fill(Number.NaN)
    this.#free = Int32Array.from({ length: count }, (_, at) => count - 1 - at)
    this.#freeCount = count
  }

  get taken(): number {
    return this.#free.length - this.#freeCount
  }

  get full(): boolean {
    return this.#freeCount === 0
  }

  /** Returns a free lane. @throws Error when all are taken. */
  take(intendedMs: number): number {
    if (this.full) throw new Error(`all ${this.#free.length} lanes are taken`)
    const lane = this.#free[--this.#freeCount] as number
    this.#intendedMs[lane] = intendedMs
    return lane
  }

  /**
   * Frees a lane and returns when its message was meant to start. @throws Error when the lane is
   * free.
   */
  release(lane: number): number {
    const intendedMs = this.#intendedMs[lane]
    if (intendedMs === undefined || Number.isNaN(intendedMs)) {
      throw new Error(`a response came for lane ${lane}, which has no message in flight`)
    }
    this.#intendedMs[lane] = Number.NaN
    this.#free[this.#freeCount++] = lane
    return intendedMs
  }

  /** When each message in flight was meant to start. */
  waiting(): number[] {
    return [...this.#intendedMs].filter((at) => !Number.isNaN(at))
  }
}
