/**
 * The types of a micro benchmark. Every operation has a check of its result, and is not measured if
 * that fails.
 */

/** An operation to measure. */
export interface Operation {
  readonly name: string
  /**
   * How often it runs per sample: enough for some microseconds, so that the clock is precise
   * enough.
   */
  readonly batch: number
  /** Bytes that one operation processes, for the column MB/s. */
  readonly bytes?: number
  /**
   * Prepares the input for the next `batch` operations. Called before each sample and not timed.
   */
  prepare?(): void
  /**
   * Runs the operation `count` times. The loop is inside, so that calls of this function do not
   * count.
   */
  run(count: number): void
  /**
   * Runs the operation once and throws when the result is wrong. Called before and after the
   * measurement.
   */
  check(): void
}

export interface OpenBench {
  readonly operations: readonly Operation[]
  close?(): void
}

/** A file `micro/<name>.bench.ts` exports one of these as `bench`. */
export interface MicroBench {
  /** One line for `--list`. */
  readonly title: string
  /** Prepares the operations. `directory` is empty and is deleted afterwards. */
  open(directory: string): OpenBench | Promise<OpenBench>
}
