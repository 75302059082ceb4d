/** Waits for several callbacks, such as the results of the appends of one request. */
export class Join<Failure = never> {
  /** The parts that have not reported yet. */
  count: number
  /** The first one that was reported. */
  failure: Failure | undefined
  readonly #onAll: (failure: Failure | undefined) => void

  /** A caller that adds parts which may report at once counts itself as one, and reports last. */
  constructor(count: number, onAll: (failure: Failure | undefined) => void) {
    this.count = count
    this.#onAll = onAll
  }

  add(): void {
    this.count += 1
  }

  done(failure?: Failure): void {
    this.failure ??= failure
    if (--this.count === 0) this.#onAll(this.failure)
  }
}
