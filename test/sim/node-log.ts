/**
 * A node's log as the checks see it: the end, term and chain checksum of every entry. The chain
 * checksum stands for the content of the entry and of all before it. An entry is added only after
 * its place, order and checksums were checked.
 */
import {
  checkEntry,
  entryChainCrc,
  entryMagic,
  entrySize,
  entryTerm,
  MAGIC_BLANK,
} from '@ringledger/protocol'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import { ensure } from './failure.ts'

/** More entries than any run writes. */
export const MAX_ENTRIES = 16_384

export class NodeLog {
  readonly ends: Float64Array
  readonly terms: Int32Array
  readonly chains: Uint32Array
  /** Index of the last entry; -1 for none. */
  last = -1
  readonly #expected = { position: 0, index: 0, previousChainCrc: 0 }

  constructor(capacity: number = MAX_ENTRIES) {
    this.ends = new Float64Array(capacity)
    this.terms = new Int32Array(capacity)
    this.chains = new Uint32Array(capacity)
  }

  /** A copy that cannot grow. */
  snapshot(): NodeLog {
    const copy = new NodeLog(this.last + 1)
    copy.copyFrom(this, this.last)
    return copy
  }

  /** Becomes the entries of `other` up to `last`. */
  copyFrom(other: NodeLog, last: number): void {
    ensure(last <= other.last, 'a log starts behind entries that were never committed')
    this.ends.set(other.ends.subarray(0, last + 1))
    this.terms.set(other.terms.subarray(0, last + 1))
    this.chains.set(other.chains.subarray(0, last + 1))
    this.last = last
  }

  get endPosition(): number {
    return this.endOf(this.last)
  }

  endOf(index: number): number {
    return index < 0 ? 0 : (this.ends[index] as number)
  }

  chainOf(index: number): number {
    return index < 0 ? 0 : (this.chains[index] as number)
  }

  termOf(index: number): number {
    return index < 0 ? -1 : (this.terms[index] as number)
  }

  /** Takes in the arena's entries up to `to`. */
  follow(arena: LogArena, to: number, onEntry: (index: number) => void): void {
    const { bytes, view } = arena
    let position = this.endPosition
    while (position < to) {
      const offset = arena.offsetOf(position)
      const sizeBytes = entrySize(view, offset)
      if (entryMagic(view, offset) === MAGIC_BLANK) {
        position += sizeBytes
        continue
      }
      const expected = this.#expected
      expected.position = position
      expected.index = this.last + 1
      expected.previousChainCrc = this.chainOf(this.last)
      const verdict = checkEntry(bytes, view, offset, to - position, expected)
      ensure(verdict === 'ok', 'an entry in memory is not whole or out of place')
      position += sizeBytes
      this.add(position, entryTerm(view, offset), entryChainCrc(view, offset))
      onEntry(this.last)
    }
    ensure(position === to, 'the log in memory does not end with an entry')
  }

  cut(last: number): void {
    ensure(last <= this.last, 'a cut lengthened the log')
    this.last = last
  }

  /** Cuts the log at `position`. */
  cutTo(position: number): void {
    while (this.endPosition > position) this.last--
    ensure(this.endPosition === position, 'a log was cut at no end of an entry')
  }

  add(end: number, term: number, chain: number): void {
    this.last++
    ensure(this.last < MAX_ENTRIES, 'the simulator holds no more entries')
    this.ends[this.last] = end
    this.terms[this.last] = term
    this.chains[this.last] = chain
  }
}
