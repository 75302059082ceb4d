/**
 * Translates the end of a backup into its age. Invariant: within a leader's term the result errs
 * only towards older, and does not depend on a wall clock.
 */
import type { LogProgress } from './backup-status.ts'
import type { Run } from './catalog.ts'

const MAX_SAMPLES = 1_024

export class CommitTimes {
  readonly #first: LogProgress
  #samples: LogProgress[] = []

  constructor(first: LogProgress) {
    this.#first = first
  }

  add(progress: LogProgress): void {
    if (this.#samples.at(-1)?.committedPosition === progress.committedPosition) this.#samples.pop()
    if (this.#samples.length === MAX_SAMPLES) {
      this.#samples = this.#samples.filter((_sample, at) => at % 2 === 0)
    }
    this.#samples.push(progress)
  }

  /** A monotonic time at which nothing after `run` was committed yet. */
  timeOf({ to, storedMs }: Run): number {
    const sample = this.#samples.findLast(({ committedPosition }) => committedPosition <= to)
    // Of the time before this term, only the clock of an earlier leader tells. A store time in the
    // future shows that one of the clocks is wrong, not that the backup is up to date.
    const { monotonicMs, wallMs } = this.#first
    return sample?.monotonicMs ?? monotonicMs - Math.abs(wallMs - storedMs)
  }
}
