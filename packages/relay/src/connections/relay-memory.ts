/**
 * The memory for the frames that a relay holds. Requests and responses have a pool each, because a
 * request is released only by its response. Invariants: a pool is never overdrawn; a connection
 * with little in flight never waits for others; the rest get memory in the order of their asking,
 * except that small amounts may pass a large one for a limited time.
 */
import { assert } from '@ringledger/base'
import { STARVED_FRAME_MS, STUCK_MEMORY_MS } from '@ringledger/network'

/** Every connection may hold this much outside the pool. */
export const OWN_BYTES: number = 64 * 1024
/** More than the largest frame. */
export const MAX_CONNECTION_BYTES: number = 20 * 1024 * 1024
/** Several ordinary responses to pulls. */
const SMALL_BYTES = 1024 * 1024
/** Of a pool, only for connections that hold a small amount. */
const RESERVED_SHARE = 1 / 16

export class MemoryPool {
  readonly maxBytes: number
  usedBytes = 0
  /** In the order of their asking. */
  readonly waiting: Set<MemoryAccount> = new Set()
  readonly #nowMs: () => number
  /** Since when the first of `waiting` has been the first. */
  #firstSinceMs = 0
  #isWaking = false

  constructor(maxBytes: number, nowMs: () => number = () => performance.now()) {
    assert(maxBytes >= MAX_CONNECTION_BYTES, 'a pool has capacity for the largest frame')
    this.maxBytes = maxBytes
    this.#nowMs = nowMs
  }

  /** For how long the queue has not moved. Under mere load it moves all the time. */
  get stuckMs(): number {
    return this.waiting.size === 0 ? 0 : this.#nowMs() - this.#firstSinceMs
  }

  isFirst(account: MemoryAccount): boolean {
    return this.waiting.size === 0 || this.waiting.values().next().value === account
  }

  join(account: MemoryAccount): void {
    if (this.waiting.size === 0) this.#firstSinceMs = this.#nowMs()
    this.waiting.add(account)
  }

  leave(account: MemoryAccount): void {
    if (this.waiting.size === 0) return
    if (this.isFirst(account)) this.#firstSinceMs = this.#nowMs()
    if (this.waiting.delete(account)) this.wake()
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
  readonly #isOutput: boolean
  #heldBytes = 0
  #isBlocked = false
  #isClosed = false

  /**
   * `retry` is called when a `take` that has failed may succeed. `isOutput`: the memory is released
   * as soon as the client reads, so more of it would not make that client faster.
   */
  constructor(pool: MemoryPool, retry: () => void, isOutput = false) {
    this.#pool = pool
    this.#isOutput = isOutput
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

  /** The last `take` has failed. */
  get isBlocked(): boolean {
    return this.#isBlocked
  }

  /** It is in the way, and the others make no progress. */
  get isBlocking(): boolean {
    return this.isInTheWay && this.#pool.stuckMs >= STUCK_MEMORY_MS
  }

  take(sizeBytes: number): boolean {
    if (this.#isClosed) return false
    const pool = this.#pool
    const heldBytes = this.#heldBytes + sizeBytes
    const pooledBytes = pooled(heldBytes) - pooled(this.#heldBytes)
    const fits = pooledBytes === 0 || this.#fitsPool(pooledBytes, heldBytes <= SMALL_BYTES)
    const hasEnough =
      this.#isOutput && this.#heldBytes > OWN_BYTES && pool.usedBytes > pool.maxBytes / 2
    const isOverOwnLimit = hasEnough || heldBytes > MAX_CONNECTION_BYTES
    if (fits || isOverOwnLimit) this.cancel()
    else pool.join(this)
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
    this.#pool.leave(this)
  }

  close(): void {
    this.cancel()
    this.#isBlocked = false
    this.release(this.#heldBytes)
    this.#isClosed = true
  }

  #fitsPool(pooledBytes: number, isSmall: boolean): boolean {
    const pool = this.#pool
    const maxBytes = isSmall ? pool.maxBytes : pool.maxBytes * (1 - RESERVED_SHARE)
    if (pool.usedBytes + pooledBytes > maxBytes) return false
    return pool.isFirst(this) || (isSmall && pool.stuckMs < STARVED_FRAME_MS)
  }
}

function pooled(heldBytes: number): number {
  return Math.max(0, heldBytes - OWN_BYTES)
}

/** Measures for how long a number has kept its value. */
export class Standstill {
  #mark = Number.NaN
  #sinceMs = 0

  lastsMs(mark: number, nowMs: number): number {
    if (mark !== this.#mark) this.#sinceMs = nowMs
    this.#mark = mark
    return nowMs - this.#sinceMs
  }
}
