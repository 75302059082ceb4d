/**
 * The hashes of recently sent keys of deduplicated topics. Invariant: a key is remembered until at
 * least `SEEN_KEYS_LIMIT` others follow it. Hashes can collide, so a hit must be confirmed in the
 * key index.
 */
import { SEEN_KEYS_LIMIT } from '@ringledger/hot-path'

export interface SeenKeys {
  /** Records a key's hash (see `keyIndexHash`). True if it may have been recorded before. */
  meet(keyHash: number): boolean
  /**
   * Records one of at most `SEEN_KEYS_LIMIT` keys that precede all those met since `forget`, without
   * displacing any. False: so many have followed that it need not be remembered.
   */
  addEarlier(keyHash: number): boolean
  forget(): void
  /**
   * All messages with recorded keys are in the log. If false, retry after the core thread's turn.
   */
  readonly isSettled: boolean
}

/** An implementation for a single thread. */
export class LocalSeenKeys implements SeenKeys {
  readonly isSettled = true
  #newer = new Set<number>()
  #older = new Set<number>()
  #hasRotated = false

  meet(keyHash: number): boolean {
    if (this.#newer.has(keyHash)) return true
    this.#newer.add(keyHash)
    const wasThere = this.#older.has(keyHash)
    if (this.#newer.size >= SEEN_KEYS_LIMIT) {
      this.#older = this.#newer
      this.#newer = new Set()
      this.#hasRotated = true
    }
    return wasThere
  }

  addEarlier(keyHash: number): boolean {
    if (!this.#hasRotated) this.#older.add(keyHash)
    return !this.#hasRotated
  }

  forget(): void {
    this.#newer.clear()
    this.#older.clear()
    this.#hasRotated = false
  }
}
