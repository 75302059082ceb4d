import type { Clock } from './clock.ts'

/** A clock that advances only when the test advances it. */
export class FakeClock implements Clock {
  #nowMs: number
  /** The sum of the wall clock's jumps. */
  #jumpedMs = 0

  constructor(startMs = 1_700_000_000_000) {
    this.#nowMs = startMs
  }

  wallMs(): number {
    return this.#nowMs + this.#jumpedMs
  }

  monotonicMs(): number {
    return this.#nowMs
  }

  advance(byMs: number): void {
    this.#nowMs += byMs
  }

  /** Only the wall clock jumps. */
  jump(byMs: number): void {
    this.#jumpedMs += byMs
  }
}
