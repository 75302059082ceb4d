/**
 * Tracks the index and end position of the last entry that readers may see. New entries are counted
 * while they are in the arena; older ones are looked up in the index files. Runs on the thread that
 * writes the arena. Invariant: index and position belong to the same entry; while an index cannot
 * be found, neither changes.
 */
import { assert } from '@ringledger/base'
import type { LogFileReader, Recovered } from '@ringledger/io'
import { entryIndex, entryMagic, entrySize, MAGIC_BLANK } from '@ringledger/protocol'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'

export class CommitIndex {
  position: number
  index: number
  readonly #arena: LogArena
  readonly #files: LogFileReader
  /**
   * The log's end at the start, or where it was truncated since. Everything after it has been
   * written through the arena.
   */
  #tail: { readonly position: number; readonly index: number }

  constructor(arena: LogArena, files: LogFileReader, recovered: Recovered) {
    const { tail, committedPosition, committedIndex, holes } = recovered
    this.#arena = arena
    this.#files = files
    this.#tail = { position: tail.endPosition, index: tail.lastIndex }
    this.position = arena.committed
    const [hole] = [...holes].sort((left, right) => left.position - right.position)
    // Readers do not see the first corrupt entry or anything after it.
    const stopsAtHole = arena.committed < committedPosition && hole !== undefined
    this.index = stopsAtHole ? hole.index - 1 : committedIndex
  }

  /** The log was reset: it now starts after `index`, which counts as committed. */
  reset(position: number, index: number): void {
    this.position = position
    this.index = index
    this.#tail = { position, index }
  }

  /** The log was truncated: it ends at `position`, after entry `index`. */
  cut(position: number, index: number): void {
    if (position < this.#tail.position) this.#tail = { position, index }
  }

  /** Moves on to `position`, the end of a later entry that is committed and on this node's disk. */
  advance(position: number): void {
    if (position <= this.position) return
    const tail = this.#tail
    if (this.position < tail.position && position >= tail.position) {
      this.position = tail.position
      this.index = tail.index
    }
    if (this.#arena.holds(this.position)) {
      this.#walk(position)
      return
    }
    const index = this.#files.indexOfPosition(position - 1)
    // The index file is corrupt here. The next commit retries.
    if (index < 0) return
    this.position = position
    this.index = index
  }

  #walk(position: number): void {
    const { view } = this.#arena
    let at = this.position
    while (at < position) {
      const offset = this.#arena.offsetOf(at)
      if (entryMagic(view, offset) !== MAGIC_BLANK) this.index = entryIndex(view, offset)
      at += entrySize(view, offset)
    }
    assert(at === position, 'a commit ends with an entry')
    this.position = position
  }
}
