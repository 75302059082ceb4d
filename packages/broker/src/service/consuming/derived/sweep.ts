/** Repeats a walk over a table with pauses, and a bounded number of its steps in each duty. */

const STEPS_PER_DUTY = 64

export class Sweep {
  /** Monotonic time of the next step. */
  dueMs = 0
  readonly #walk: () => Generator<void>
  readonly #pauseMs: number
  #steps: Generator<void> | undefined

  constructor(walk: () => Generator<void>, pauseMs: number) {
    this.#walk = walk
    this.#pauseMs = pauseMs
  }

  /** True: the walk continues in the next duty. */
  run(nowMs: number): boolean {
    this.#steps ??= this.#walk()
    for (let count = 0; count < STEPS_PER_DUTY; count++) {
      if (!this.#steps.next().done) continue
      this.#steps = undefined
      this.dueMs = nowMs + this.#pauseMs
      return false
    }
    return true
  }
}
