/**
 * Raft's view of the log: the term of each position, without the bytes. Invariants:
 * - Spans ascend in term, position and index, without gaps; the last one reaches `endPosition`.
 * - Log matching: if two logs have an entry of the same term that ends at the same position, they
 *   are equal up to there.
 */
import { assert } from '@ringledger/base'
import type { LogTail, TermSpan } from '@ringledger/protocol'
import { NO_TERM } from './messages.ts'

/** The position at which two logs diverge, and the index of the last entry before it. */
export interface Conflict {
  readonly position: number
  readonly lastIndex: number
}

export class LogView {
  readonly #spans: TermSpan[]
  #firstPosition: number
  #firstIndex: number
  #endPosition: number
  #lastIndex: number

  constructor(tail: LogTail) {
    this.#spans = tail.spans.map((span) => ({ ...span }))
    this.#firstPosition = tail.firstPosition
    this.#firstIndex = tail.firstIndex
    this.#endPosition = tail.endPosition
    this.#lastIndex = tail.lastIndex
    this.#checkTail(tail)
  }

  #checkTail(tail: LogTail): void {
    assert(tail.firstPosition <= tail.endPosition, 'the log ends before it starts')
    assert(tail.lastTerm === this.lastTerm, 'lastTerm disagrees with the last span')
    assert(
      (this.#spans.length === 0) === (tail.firstPosition === tail.endPosition),
      'a log has spans exactly when it has entries',
    )
    const first = this.#spans[0]
    assert(first === undefined || first.firstPosition <= tail.firstPosition, 'a gap before spans')
    for (let at = 1; at < this.#spans.length; at++) {
      const before = this.#spans[at - 1] as TermSpan
      const span = this.#spans[at] as TermSpan
      assert(span.term > before.term, 'span terms must ascend')
      assert(span.firstPosition > before.firstPosition, 'span positions must ascend')
      assert(span.firstIndex > before.firstIndex, 'span indexes must ascend')
      assert(span.firstPosition < tail.endPosition, 'a span begins past the end')
      assert(span.firstIndex <= tail.lastIndex, 'a span begins past the last index')
    }
  }

  get firstPosition(): number {
    return this.#firstPosition
  }
  get firstIndex(): number {
    return this.#firstIndex
  }
  get endPosition(): number {
    return this.#endPosition
  }
  get lastIndex(): number {
    return this.#lastIndex
  }
  get lastTerm(): number {
    return this.#spans.at(-1)?.term ?? NO_TERM
  }
  get spans(): readonly TermSpan[] {
    return this.#spans
  }

  /** The index in `#spans` of the span with the byte at `position`; -1 if there is none. */
  #spanNumber(position: number): number {
    let low = 0
    let high = this.#spans.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.#spans[middle] as TermSpan).firstPosition <= position) low = middle + 1
      else high = middle
    }
    return low - 1
  }

  /** The term of the entry that ends at `position`; `NO_TERM` at the start of the kept log. */
  termAt(position: number): number {
    assert(position >= this.#firstPosition, 'requested the term of a trimmed entry')
    assert(
      position <= this.#endPosition,
      'requested the term of an entry beyond the end of the log',
    )
    return this.#spans[this.#spanNumber(position - 1)]?.term ?? NO_TERM
  }

  /** The start of the span that contains the byte before `position`. */
  spanStart(position: number): number {
    const span = this.#spans[this.#spanNumber(position - 1)]
    return span === undefined ? this.#firstPosition : span.firstPosition
  }

  /**
   * The spans that cover [from, to). The first one is not shortened, even if it starts before
   * `from`.
   */
  spansBetween(from: number, to: number): TermSpan[] {
    const found: TermSpan[] = []
    for (let at = Math.max(0, this.#spanNumber(from)); at < this.#spans.length; at++) {
      const span = this.#spans[at] as TermSpan
      if (span.firstPosition >= to) break
      found.push(span)
    }
    return found
  }

  /**
   * Whether a log that ends with this term and position is at least as up-to-date as this log
   * (Raft §5.4.1).
   */
  isUpToDate(lastTerm: number, endPosition: number): boolean {
    if (lastTerm !== this.lastTerm) return lastTerm > this.lastTerm
    return endPosition >= this.#endPosition
  }

  /** Appends entries of `term`, up to `endPosition`. */
  extend(term: number, endPosition: number, lastIndex: number): void {
    assert(endPosition > this.#endPosition, 'an append must grow the log')
    assert(lastIndex > this.#lastIndex, 'an append must grow the index')
    assert(term >= this.lastTerm, 'terms in a log never go back')
    if (term !== this.lastTerm) {
      const firstPosition = this.#endPosition
      this.#spans.push({ term, firstPosition, firstIndex: this.#lastIndex + 1 })
    }
    this.#endPosition = endPosition
    this.#lastIndex = lastIndex
  }

  /** Whether the part of these spans beyond the end of this log continues it without a gap. */
  continues(spans: readonly TermSpan[], lastIndex: number): boolean {
    if (lastIndex <= this.#lastIndex) return false
    let at = spans.length - 1
    while (at > 0 && (spans[at] as TermSpan).firstPosition > this.#endPosition) at--
    const span = spans[at]
    if (span === undefined || span.firstPosition > this.#endPosition) return false
    // A log that was reset to a later position has no earlier terms, so the span may have started
    // there.
    if (this.#spans.length === 0) return span.firstIndex <= this.#lastIndex + 1
    if (span.term === this.lastTerm) return span.firstIndex <= this.#lastIndex + 1
    const joins = span.firstPosition === this.#endPosition && span.term > this.lastTerm
    return joins && span.firstIndex === this.#lastIndex + 1
  }

  /** Appends the part of these spans that is beyond the end of this log. */
  extendBySpans(spans: readonly TermSpan[], endPosition: number, lastIndex: number): void {
    for (let at = 0; at < spans.length; at++) {
      const next = spans[at + 1]
      const spanEnd = next === undefined ? endPosition : next.firstPosition
      if (spanEnd <= this.#endPosition) continue
      const spanLast = next === undefined ? lastIndex : next.firstIndex - 1
      this.extend((spans[at] as TermSpan).term, spanEnd, spanLast)
    }
    assert(this.#endPosition === endPosition, 'the spans did not reach to the end of the range')
  }

  /**
   * The point at which this log diverges from a range [from, to) with these spans; undefined if
   * they match where they overlap. They must match at `from`.
   */
  findConflict(spans: readonly TermSpan[], from: number, to: number): Conflict | undefined {
    const stop = Math.min(to, this.#endPosition)
    for (let at = 0; at < spans.length; at++) {
      const theirs = spans[at] as TermSpan
      const nextTheirs = spans[at + 1]
      const start = Math.max(from, theirs.firstPosition)
      const end = Math.min(stop, nextTheirs === undefined ? to : nextTheirs.firstPosition)
      if (start >= end) continue
      const number = this.#spanNumber(start)
      const ours = this.#spans[number]
      assert(ours !== undefined, 'a kept byte has a span')
      if (ours.term !== theirs.term) {
        const index = ours.firstPosition === start ? ours.firstIndex : theirs.firstIndex
        return { position: start, lastIndex: index - 1 }
      }
      const nextOurs = this.#spans[number + 1]
      if (nextOurs !== undefined && nextOurs.firstPosition < end) {
        return { position: nextOurs.firstPosition, lastIndex: nextOurs.firstIndex - 1 }
      }
    }
    return undefined
  }

  /** Drops everything from `position`, the end of an entry. */
  truncate(position: number, lastIndex: number): void {
    assert(position >= this.#firstPosition, 'truncated below the start of the log')
    assert(position < this.#endPosition, 'truncated at or past the end')
    assert(lastIndex >= this.#firstIndex - 1, 'truncated below the first index')
    while (this.#spans.length > 0) {
      if ((this.#spans.at(-1) as TermSpan).firstPosition < position) break
      this.#spans.pop()
    }
    this.#endPosition = position
    this.#lastIndex = lastIndex
  }

  /** Makes this an empty log that starts at `position`. */
  reset(position: number, index: number): void {
    this.#spans.length = 0
    this.#firstPosition = position
    this.#firstIndex = index
    this.#endPosition = position
    this.#lastIndex = index - 1
  }

  /** Forgets what retention has deleted: everything before `firstPosition`. */
  trim(firstPosition: number, firstIndex: number): void {
    assert(firstPosition >= this.#firstPosition, 'the start of the log never goes back')
    assert(firstPosition <= this.#endPosition, 'trimmed past the end')
    this.#firstPosition = firstPosition
    this.#firstIndex = firstIndex
    const keptFrom = this.#spanNumber(firstPosition - 1)
    if (keptFrom > 0) this.#spans.splice(0, keptFrom)
  }
}
