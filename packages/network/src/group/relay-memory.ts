/**
 * The memory for the frames that a relay holds. Requests and responses have a pool each, because a
 * request is released only by its response. Invariants: a pool is never overdrawn; a connection
 * with little in flight never waits for others; the rest get memory in the order of their asking.
 */
import { assert } from '@ringledger/base'

/** Every connection may hold this much outside the pool. */
export const OWN_BYTES: number = 64 * 1024
/** More than the largest frame. */
export const MAX_CONNECTION_BYTES: number = 20 * 1024 * 1024

export class MemoryPool {
  readonly maxBytes: number
  usedBytes = 0
  /** In the order of their asking. */
  readonly waiting: Set<MemoryAccount> = new Set()
  #isWaking = false

  constructor(maxBytes: number) {
    assert(maxBytes >= MAX_CONNECTION_BYTES, 'a pool has capacity for the largest frame')
    this.maxBytes = maxBytes
  }

  /** Later, because memory is released in the middle of other work. */
  wake(): void {
    if (this.#isWaking || this.waiting.size === 0) return
    this.#isWaking = true
    setImmediate(() => {
      this.#isWaking = false
      for (const account of [...this.waiting]) {
        account.retry()
        if (this.waiting.values().next().value === account) return
      }
    })
  }
}

/** What one connection holds in one pool. */
export class MemoryAccount {
  readonly retry: () => void
  readonly #pool: MemoryPool
  #heldBytes = 0
  #isBlocked = false
  #isClosed = false

  /** `retry` is called when a `take` that has failed may succeed. */
  constructor(pool: MemoryPool, retry: () => void) {
    this.#pool = pool
    this.retry = () => {
      this.#isBlocked = false
      retry()
    }
  }

  get heldBytes(): number {
    return this.#heldBytes
  }

  /** It holds memory of the pool, and others wait for that. */
  get isInTheWay(): boolean {
    const { waiting } = this.#pool
    return this.#heldBytes > OWN_BYTES && waiting.size > (waiting.has(this) ? 1 : 0)
  }

  take(sizeBytes: number): boolean {
    if (this.#isClosed) return false
    const pool = this.#pool
    const heldBytes = this.#heldBytes + sizeBytes
    const pooledBytes = pooled(heldBytes) - pooled(this.#heldBytes)
    const isNext = pool.waiting.size === 0 || pool.waiting.values().next().value === this
    const fits = pooledBytes === 0 || (isNext && pool.usedBytes + pooledBytes <= pool.maxBytes)
    const isOverOwnLimit = heldBytes > MAX_CONNECTION_BYTES
    if (fits || isOverOwnLimit) this.cancel()
    else pool.waiting.add(this)
    this.#isBlocked = !fits || isOverOwnLimit
    if (this.#isBlocked) return false
    this.#heldBytes = heldBytes
    pool.usedBytes += pooledBytes
    return true
  }

  release(sizeBytes: number): void {
    if (this.#isClosed) return
    const heldBytes = this.#heldBytes - sizeBytes
    assert(heldBytes >= 0, 'an account gets back what was taken')
    this.#pool.usedBytes -= pooled(this.#heldBytes) - pooled(heldBytes)
    this.#heldBytes = heldBytes
    this.#pool.wake()
    if (!this.#isBlocked) return
    this.#isBlocked = false
    setImmediate(this.retry)
  }

  /** Gives up its position among those that wait. */
  cancel(): void {
    if (this.#pool.waiting.size > 0 && this.#pool.waiting.delete(this)) this.#pool.wake()
  }

  close(): void {
    this.cancel()
    this.#isBlocked = false
    this.release(this.#heldBytes)
    this.#isClosed = true
  }
}

function pooled(heldBytes: number): number {
  return Math.max(0, heldBytes - OWN_BYTES)
}
