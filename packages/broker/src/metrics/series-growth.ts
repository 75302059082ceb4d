/**
 * Computes the increase of each series since the last export. A series that has disappeared is
 * forgotten, and one that was reset counts from 0.
 */
export class SeriesGrowth {
  #before = new Map<string, readonly number[]>()
  #now = new Map<string, readonly number[]>()

  of(series: string, values: readonly number[]): number[] {
    const before = this.#before.get(series)
    this.#now.set(series, values)
    const hasBegunAgain = before?.some((value, at) => value > (values[at] ?? 0)) ?? true
    return values.map((value, at) => (hasBegunAgain ? value : value - (before?.[at] ?? 0)))
  }

  /** Call after `of` was called for every series that still exists. */
  endRound(): void {
    this.#before = this.#now
    this.#now = new Map()
  }
}
