/**
 * ASYNC_FLUSH: the words that the append thread shares with the core and I/O threads. Invariant:
 * only the holder of the lock writes to the segments beyond `written`, or changes that position.
 * The core thread never takes the lock, so no disk can block it.
 */
import { Doorbell } from 'sharedarraybuffer-ringbuffer'

export interface AppendShared {
  readonly words: SharedArrayBuffer
  /** The doorbell of the append thread. */
  readonly doorbell: SharedArrayBuffer
  /** The doorbell of whichever of the two threads waits for the lock. */
  readonly unlocked: SharedArrayBuffer
}

const Position = { REQUESTED: 0, WRITTEN: 1, LIMIT: 2 } as const
const POSITIONS_BYTES = 24
const Word = { LOCK: 0, GENERATION: 1 } as const
const WORDS_BYTES = 8

export class AppendPort {
  readonly doorbell: Doorbell
  readonly #unlocked: Doorbell
  readonly #positions: BigInt64Array
  readonly #words: Int32Array

  static allocate(): AppendShared {
    const words = new SharedArrayBuffer(POSITIONS_BYTES + WORDS_BYTES)
    return { words, doorbell: Doorbell.allocate(), unlocked: Doorbell.allocate() }
  }

  constructor({ words, doorbell, unlocked }: AppendShared) {
    this.doorbell = new Doorbell(doorbell)
    this.#unlocked = new Doorbell(unlocked)
    this.#positions = new BigInt64Array(words, 0, POSITIONS_BYTES / 8)
    this.#words = new Int32Array(words, POSITIONS_BYTES)
  }

  /** The end of the entries in the arena; 0 during a truncation. The core thread sets it. */
  get requested(): number {
    return Number(Atomics.load(this.#positions, Position.REQUESTED))
  }

  set requested(position: number) {
    Atomics.store(this.#positions, Position.REQUESTED, BigInt(position))
  }

  /** The end of the entries that the kernel has. */
  get written(): number {
    return Number(Atomics.load(this.#positions, Position.WRITTEN))
  }

  set written(position: number) {
    Atomics.store(this.#positions, Position.WRITTEN, BigInt(position))
  }

  /** Up to here the segments exist, and the disk has space. The I/O thread sets it. */
  get limit(): number {
    return Number(Atomics.load(this.#positions, Position.LIMIT))
  }

  set limit(position: number) {
    Atomics.store(this.#positions, Position.LIMIT, BigInt(position))
  }

  /** Changes with each `revoke`, after which a segment's name can belong to another file. */
  get generation(): number {
    return Atomics.load(this.#words, Word.GENERATION)
  }

  /** Waits for a write in progress. The append thread starts no other until it has a new limit. */
  revoke(): void {
    this.lock()
    this.limit = 0
    Atomics.add(this.#words, Word.GENERATION, 1)
    this.unlock()
    this.doorbell.ring()
  }

  lock(): void {
    while (Atomics.exchange(this.#words, Word.LOCK, 1) === 1) {
      this.#unlocked.wait(Number.POSITIVE_INFINITY, this.#isUnlocked)
    }
  }

  unlock(): void {
    Atomics.store(this.#words, Word.LOCK, 0)
    this.#unlocked.ring()
  }

  readonly #isUnlocked = (): boolean => Atomics.load(this.#words, Word.LOCK) === 0
}
