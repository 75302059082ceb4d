/**
 * The state of each half message by queue offset: whether its transaction has ended, and its number
 * of check-backs. Takes two bytes per message from the oldest open transaction on, and nothing for
 * long runs that have ended. Invariant: every transaction below `floor` has ended.
 */
import { assert } from '@ringledger/base'

const CHUNK_OFFSETS = 256
const ENDED = 0xffff
const MAX_CHECKS = 0xfffe

interface Chunk {
  /** Number of checks, or ENDED. */
  readonly marks: Uint16Array
  open: number
}

export class OutcomeTable {
  /** Undefined: all of its transactions have ended. A chunk that is missing was never touched. */
  readonly #chunks = new Map<number, Chunk | undefined>()
  #floor: number

  constructor(floor: number) {
    this.#floor = floor
  }

  /** The lowest offset whose transaction is open, or the next offset of the half topic. */
  get floor(): number {
    return this.#floor
  }

  hasEnded(offset: number): boolean {
    return offset < this.#floor || this.#isMarked(offset)
  }

  end(offset: number): void {
    if (this.hasEnded(offset)) return
    const chunk = this.#chunkOf(offset)
    chunk.marks[offset % CHUNK_OFFSETS] = ENDED
    chunk.open -= 1
    if (chunk.open === 0) this.#chunks.set(Math.floor(offset / CHUNK_OFFSETS), undefined)
    if (offset === this.#floor) this.#raise()
  }

  /** The half topic begins at `offset`, because older messages were deleted. */
  beginAt(offset: number): void {
    if (offset <= this.#floor) return
    for (const index of this.#chunks.keys()) {
      if ((index + 1) * CHUNK_OFFSETS <= offset) this.#chunks.delete(index)
    }
    this.#floor = offset
    this.#raise()
  }

  checksOf(offset: number): number {
    if (this.hasEnded(offset)) return 0
    const chunk = this.#chunks.get(Math.floor(offset / CHUNK_OFFSETS))
    return chunk?.marks[offset % CHUNK_OFFSETS] ?? 0
  }

  countCheck(offset: number): void {
    if (this.hasEnded(offset)) return
    const { marks } = this.#chunkOf(offset)
    const at = offset % CHUNK_OFFSETS
    marks[at] = Math.min((marks[at] ?? 0) + 1, MAX_CHECKS)
  }

  /** The first open transaction from `offset` on; `end` when there is none below that. */
  nextOpen(offset: number, end: number): number {
    let at = Math.max(offset, this.#floor)
    while (at < end && this.hasEnded(at)) {
      const index = Math.floor(at / CHUNK_OFFSETS)
      const isWholeChunk = this.#chunks.has(index) && this.#chunks.get(index) === undefined
      at = isWholeChunk ? (index + 1) * CHUNK_OFFSETS : at + 1
    }
    return Math.min(at, end)
  }

  /** Open transactions below `end`. */
  countOpen(end: number): number {
    const firstWhole = Math.ceil(this.#floor / CHUNK_OFFSETS)
    let count = Math.max(0, end - this.#floor)
    for (let offset = this.#floor; offset < firstWhole * CHUNK_OFFSETS; offset++) {
      if (this.#isMarked(offset)) count -= 1
    }
    for (const [index, chunk] of this.#chunks) {
      if (index >= firstWhole) count -= CHUNK_OFFSETS - (chunk?.open ?? 0)
    }
    return count
  }

  checkInvariants(): void {
    assert(!this.#isMarked(this.#floor), 'the floor is the oldest open transaction')
    for (const [index, chunk] of this.#chunks) {
      assert((index + 1) * CHUNK_OFFSETS > this.#floor, 'nothing is kept below the floor')
      const open = chunk?.marks.reduce((sum, mark) => sum + (mark === ENDED ? 0 : 1), 0)
      assert(open === chunk?.open && open !== 0, 'a chunk counts its open transactions')
    }
  }

  #chunkOf(offset: number): Chunk {
    const index = Math.floor(offset / CHUNK_OFFSETS)
    const known = this.#chunks.get(index)
    if (known !== undefined) return known
    const chunk = { marks: new Uint16Array(CHUNK_OFFSETS), open: CHUNK_OFFSETS }
    // Offsets below the floor have ended, and are in no chunk that begins there.
    const below = Math.min(CHUNK_OFFSETS, Math.max(0, this.#floor - index * CHUNK_OFFSETS))
    chunk.marks.fill(ENDED, 0, below)
    chunk.open -= below
    this.#chunks.set(index, chunk)
    return chunk
  }

  #raise(): void {
    const first = Math.floor(this.#floor / CHUNK_OFFSETS)
    while (this.#isMarked(this.#floor)) this.#floor += 1
    const last = Math.floor(this.#floor / CHUNK_OFFSETS)
    for (let index = first; index < last; index++) this.#chunks.delete(index)
  }

  #isMarked(offset: number): boolean {
    const index = Math.floor(offset / CHUNK_OFFSETS)
    const chunk = this.#chunks.get(index)
    if (chunk === undefined) return this.#chunks.has(index)
    return chunk.marks[offset % CHUNK_OFFSETS] === ENDED
  }
}
