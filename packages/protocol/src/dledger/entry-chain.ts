/**
 * Defines where a log ends: at the first entry that does not directly follow its predecessor with
 * the next index, a term that is not lower, and a matching chained checksum, whatever comes after
 * it. Recovery, scrubs, followers, `ledger verify` and rollbacks all use this rule.
 */
import {
  type EntryCheck,
  type ExpectedEntry,
  entryChainCrc,
  entryIndex,
  entrySize,
  entryTerm,
} from './entry.ts'

/** Stands for the `chainCrc` of an entry that is corrupt or was deleted. */
export const UNKNOWN_CHAIN = -1

/** The end of a log, or of a part of it. */
export interface ChainEnd {
  /** Where the last entry ends. */
  readonly position: number
  /** Index of the last entry; one less than the first index if there is none. */
  readonly index: number
  /** Term of the last entry; -1 if there is none. */
  readonly term: number
  /**
   * `chainCrc` of the last entry; 0 if there is none or if Apache has written it; else it may be
   * {@link UNKNOWN_CHAIN}.
   */
  readonly chainCrc: number
}

/**
 * The end of a log without entries, whose first one will begin at `position`. What came before it,
 * if anything did, was deleted.
 */
export function endBeforeFirst(position: number, firstIndex: number): ChainEnd {
  const chainCrc = firstIndex === 0 ? 0 : UNKNOWN_CHAIN
  return { position, index: firstIndex - 1, term: -1, chainCrc }
}

/**
 * Why an entry does not continue the log.
 * - `term`: its term is lower than that of the entry before.
 * - `unsealed`: it has no checksums, but the one before has.
 * - The others are those of `checkEntry`. Padding has a wrong `size` unless it alone fills the end
 *   of the segment.
 */
export type ChainBreak = Exclude<EntryCheck, 'ok' | 'legacy' | 'blank'> | 'term' | 'unsealed'

/** What `take` has gone past, or why it has not. */
export type ChainStep = 'entry' | 'blank' | ChainBreak

/** The end of what was gone through. It moves. */
export class EntryChain implements ChainEnd {
  position = 0
  index = -1
  term = -1
  chainCrc = 0
  /** Where the last entry begins. */
  entryPosition = 0
  /** Where the next entry begins: at `position`, or after padding. */
  nextPosition = 0
  readonly #segmentBytes: number
  readonly #expected: ExpectedEntry = { position: 0 }

  constructor(segmentBytes: number) {
    this.#segmentBytes = segmentBytes
  }

  /** Continues after `end`. */
  follow({ position, index, term, chainCrc }: ChainEnd): void {
    this.#begin(position, term, chainCrc)
    this.index = index
    this.#expected.index = index + 1
  }

  /** Begins with the entry at `position`, whose index is not known. */
  startAt(position: number, previousChainCrc: number = UNKNOWN_CHAIN): void {
    this.#begin(position, -1, previousChainCrc)
    this.index = -1
    this.#expected.index = undefined
  }

  /** What `checkEntry` is to expect at `nextPosition`. */
  get expected(): ExpectedEntry {
    return this.#expected
  }

  /** A copy of the end. */
  get end(): ChainEnd {
    const { position, index, term, chainCrc } = this
    return { position, index, term, chainCrc }
  }

  /** Bytes from `nextPosition` to the end of its segment. */
  get segmentRest(): number {
    return this.#segmentBytes - (this.nextPosition % this.#segmentBytes)
  }

  /**
   * Goes past the entry or padding at `nextPosition`, if it continues the log. It begins at
   * `offset`, and `found` is what `checkEntry` says about it.
   */
  take(found: EntryCheck, view: DataView, offset: number): ChainStep {
    if (found === 'blank') return this.#takePadding(entrySize(view, offset))
    if (found !== 'ok' && found !== 'legacy') return found
    const term = entryTerm(view, offset)
    if (term < this.term) return 'term'
    // Apache's entries have no checksums. They are accepted only before the first entry that has
    // some: after it, they may be the rest of an older log.
    const isSealed = this.chainCrc !== 0 && this.chainCrc !== UNKNOWN_CHAIN
    if (found === 'legacy' && isSealed) return 'unsealed'
    this.entryPosition = this.nextPosition
    this.position = this.nextPosition + entrySize(view, offset)
    this.index = entryIndex(view, offset)
    this.term = term
    this.chainCrc = entryChainCrc(view, offset)
    this.#expect(this.position)
    this.#expected.index = this.index + 1
    return 'entry'
  }

  #takePadding(sizeBytes: number): ChainStep {
    if (this.nextPosition > this.position || sizeBytes !== this.segmentRest) return 'size'
    this.#expect(this.position + sizeBytes)
    return 'blank'
  }

  #begin(position: number, term: number, chainCrc: number): void {
    this.position = position
    this.entryPosition = position
    this.term = term
    this.chainCrc = chainCrc
    this.#expect(position)
  }

  #expect(nextPosition: number): void {
    this.nextPosition = nextPosition
    this.#expected.position = nextPosition
    const { chainCrc } = this
    this.#expected.previousChainCrc = chainCrc === UNKNOWN_CHAIN ? undefined : chainCrc
  }
}
