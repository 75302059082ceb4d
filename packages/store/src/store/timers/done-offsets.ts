/**
 * A set of queue offsets, stored as a floor plus a bitmap of the offsets above it. Invariants: all
 * offsets below `floor` are in the set; `floor` itself is not, unless `add` has just added it.
 */
import { LedgerError } from '@ringledger/base'

const BLOCK_OFFSETS = 8_192
const BLOCK_BYTES = BLOCK_OFFSETS / 8

interface Block {
  readonly bits: Uint8Array
  count: number
}

/** The form in which a set is saved. */
export interface SavedOffsets {
  readonly floor: number
  /** Number of the block and its bits in base64; without bits all of its offsets are in. */
  readonly blocks: readonly (readonly [block: number, bits: string])[]
}

export class DoneOffsets {
  readonly #blocks = new Map<number, Block | 'full'>()
  #floor = 0
  #lastNumber = -1
  #last: Block | 'full' | undefined

  get floor(): number {
    return this.#floor
  }

  has(offset: number): boolean {
    if (offset < this.#floor) return true
    const block = this.#blockOf(Math.floor(offset / BLOCK_OFFSETS))
    if (block === undefined) return false
    return block === 'full' || (block.bits[byteOf(offset)]! & bitOf(offset)) !== 0
  }

  add(offset: number): void {
    if (this.has(offset)) return
    const number = Math.floor(offset / BLOCK_OFFSETS)
    let block = this.#blockOf(number)
    if (block === undefined) {
      block = { bits: new Uint8Array(BLOCK_BYTES), count: 0 }
      this.#set(number, block)
    }
    if (block === 'full') return
    block.bits[byteOf(offset)]! |= bitOf(offset)
    if (++block.count === BLOCK_OFFSETS) this.#set(number, 'full')
  }

  /** The first offset from `from` on that is not in the set; `to` when there is none below. */
  firstMissing(from: number, to: number): number {
    let at = Math.max(from, this.#floor)
    while (at < to && this.has(at)) {
      const number = Math.floor(at / BLOCK_OFFSETS)
      at = this.#blockOf(number) === 'full' ? (number + 1) * BLOCK_OFFSETS : at + 1
    }
    return Math.min(at, to)
  }

  /** Up to here `firstMissing` passes offsets one by one, and whole blocks from there on. */
  blockEnd(offset: number): number {
    return (Math.floor(offset / BLOCK_OFFSETS) + 1) * BLOCK_OFFSETS
  }

  /** Puts everything below `floor` into the set. */
  raiseFloor(floor: number): void {
    if (floor <= this.#floor) return
    const first = Math.floor(floor / BLOCK_OFFSETS)
    for (const number of this.#blocks.keys()) if (number < first) this.#blocks.delete(number)
    this.#floor = floor
    this.#lastNumber = -1
  }

  /** Offsets below `end` that are not in the set. */
  countMissing(end: number): number {
    const firstWhole = Math.ceil(this.#floor / BLOCK_OFFSETS)
    let count = Math.max(0, end - this.#floor)
    for (let offset = this.#floor; offset < firstWhole * BLOCK_OFFSETS; offset++) {
      if (this.has(offset)) count -= 1
    }
    for (const [number, block] of this.#blocks) {
      if (number >= firstWhole) count -= block === 'full' ? BLOCK_OFFSETS : block.count
    }
    return count
  }

  saved(): SavedOffsets {
    const blocks = Array.from(this.#blocks, ([number, block]): [number, string] => [
      number,
      block === 'full' ? '' : Buffer.from(block.bits).toString('base64'),
    ])
    return { floor: this.#floor, blocks }
  }

  /** @throws LedgerError CORRUPT */
  static from(value: unknown): DoneOffsets {
    const { floor, blocks } = (value ?? {}) as Partial<SavedOffsets>
    if (!isOffset(floor) || !Array.isArray(blocks)) throw malformed()
    const offsets = new DoneOffsets()
    offsets.#floor = floor
    for (const pair of blocks as unknown[]) {
      const [number, text] = Array.isArray(pair) ? pair : []
      if (!isOffset(number) || typeof text !== 'string') throw malformed()
      offsets.#blocks.set(number, text === '' ? 'full' : blockOf(text))
    }
    return offsets
  }

  #blockOf(number: number): Block | 'full' | undefined {
    if (number !== this.#lastNumber) {
      this.#last = this.#blocks.get(number)
      this.#lastNumber = number
    }
    return this.#last
  }

  #set(number: number, block: Block | 'full'): void {
    this.#blocks.set(number, block)
    this.#lastNumber = -1
  }
}

function blockOf(text: string): Block {
  const bits = new Uint8Array(Buffer.from(text, 'base64'))
  if (bits.length !== BLOCK_BYTES) throw malformed()
  let count = 0
  for (const byte of bits) for (let rest = byte; rest > 0; rest &= rest - 1) count++
  return { bits, count }
}

function byteOf(offset: number): number {
  return (offset % BLOCK_OFFSETS) >> 3
}

function bitOf(offset: number): number {
  return 1 << (offset % 8)
}

function isOffset(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

function malformed(): LedgerError {
  return new LedgerError('CORRUPT', 'invalid set of queue offsets')
}
