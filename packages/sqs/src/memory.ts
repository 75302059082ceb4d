/**
 * Bounds the requests and responses in transit. Invariants: a client that stalls a transfer, or has
 * yet to prove that it has keys, keeps its memory only while no other needs it; long polls leave
 * memory for other requests.
 */
import type { Clock } from '@ringledger/base'

/** The share of one request. */
export interface Claim {
  bytes: number
  /** Since when it waits for its client; undefined while it waits for a broker. */
  transferMs: number | undefined
  /** Fails the request. */
  evict(): void
}

/** The largest request takes less time at 10 Mbit/s. */
const STALLED_MS = 5_000
const SWEEP_PAUSE_MS = 100
/** A long poll begins only while no more than this is in use. */
const WAIT_RATIO = 3 / 4

export class Memory {
  usedBytes = 0
  /** The uploads whose signatures cannot be verified yet, the oldest first. */
  readonly unverified: Set<Claim> = new Set()
  readonly #maxBytes: number
  readonly #clock: Pick<Clock, 'monotonicMs'>
  readonly #claims = new Set<Claim>()
  #sweptMs = Number.NEGATIVE_INFINITY

  constructor(maxBytes: number, clock: Pick<Clock, 'monotonicMs'>) {
    this.#maxBytes = maxBytes
    this.#clock = clock
  }

  get requestCount(): number {
    return this.#claims.size
  }

  /** False if there is no room. */
  take(claim: Claim, bytes: number): boolean {
    if (this.usedBytes + bytes > this.#maxBytes) this.#evictStalled(claim)
    for (const other of this.unverified) {
      if (other === claim || this.usedBytes + bytes <= this.#maxBytes) break
      this.release(other)
      other.evict()
    }
    if (this.usedBytes + bytes > this.#maxBytes) return false
    this.force(claim, bytes)
    return true
  }

  takeForWait(claim: Claim, bytes: number): boolean {
    let verifiedBytes = this.usedBytes + bytes
    const mostBytes = WAIT_RATIO * this.#maxBytes
    for (const other of this.unverified) {
      if (verifiedBytes <= mostBytes) break
      verifiedBytes -= other.bytes
    }
    return verifiedBytes <= mostBytes && this.take(claim, bytes)
  }

  /** While half of the memory is free, a response of any size fits, or it might never be sent. */
  takeForResponse(claim: Claim, bytes: number): boolean {
    if (2 * this.usedBytes > this.#maxBytes) return this.take(claim, bytes)
    this.force(claim, bytes)
    return true
  }

  /** For the small response to a change, which must not be dropped. */
  force(claim: Claim, bytes: number): void {
    this.#claims.add(claim)
    claim.bytes += bytes
    this.usedBytes += bytes
  }

  release(claim: Claim): void {
    this.#claims.delete(claim)
    this.unverified.delete(claim)
    this.usedBytes -= claim.bytes
    claim.bytes = 0
  }

  #evictStalled(asking: Claim): void {
    const nowMs = this.#clock.monotonicMs()
    if (nowMs - this.#sweptMs < SWEEP_PAUSE_MS) return
    this.#sweptMs = nowMs
    for (const claim of this.#claims) {
      if (claim === asking || nowMs - (claim.transferMs ?? nowMs) < STALLED_MS) continue
      this.release(claim)
      claim.evict()
    }
  }
}
