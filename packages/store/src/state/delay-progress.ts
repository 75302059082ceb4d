/**
 * Computes the progress of each delay level from the marks of delivered messages, on every replica
 * and in log order. Invariant: progress is a function of the log alone; it advances by one message,
 * or to the value in a state record. If writing an earlier message failed, the marks of later ones
 * are remembered, so that a new leader does not deliver them again.
 */
import { levelOfMark, queueOffsetOfMark } from './delay-levels.ts'

/** Per level. A leader never delivers more messages at the same time. */
const MAX_EARLY = 4_096

export class DelayProgress {
  readonly #early = new Map<number, Set<number>>()

  /** The level and its new progress if the mark moves it, else undefined. */
  fold(
    mark: number,
    progressOf: (level: number) => number,
  ): [level: number, next: number] | undefined {
    const level = levelOfMark(mark)
    const offset = queueOffsetOfMark(mark)
    const progress = progressOf(level)
    if (offset === progress) return [level, offset + 1]
    if (offset > progress) this.#remember(level, offset, progress)
    return undefined
  }

  /** Offsets from `progress` on whose messages have been delivered. */
  deliveredEarly(level: number, progress: number): ReadonlySet<number> {
    const early = this.#early.get(level)
    if (early === undefined) return new Set()
    for (const offset of early) if (offset < progress) early.delete(offset)
    return early
  }

  #remember(level: number, offset: number, progress: number): void {
    const early = this.#early.get(level)
    if (early === undefined) this.#early.set(level, new Set([offset]))
    else if (early.size < MAX_EARLY || this.deliveredEarly(level, progress).size < MAX_EARLY) {
      early.add(offset)
    }
  }
}
