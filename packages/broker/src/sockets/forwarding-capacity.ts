/**
 * Shares a connection to the leader among the clients whose requests it carries. Invariants: a
 * client takes no more capacity than it leaves free, and may always have one small request in
 * flight; only a few large requests are in flight; all count against the memory budget.
 */
import type { Reservations } from '@ringledger/network'

const MAX_REQUESTS = 4_096
const SMALL_REQUESTS_BYTES = 16 * 1024 * 1024
const LARGE_REQUESTS_BYTES = 12 * 1024 * 1024
export const MAX_SMALL_REQUEST_BYTES: number = 64 * 1024

interface Usage {
  count: number
  smallBytes: number
  largeBytes: number
}

export class ForwardingCapacity {
  readonly #memory: Pick<Reservations, 'add'>
  readonly #all: Usage = { count: 0, smallBytes: 0, largeBytes: 0 }
  readonly #byConnection = new Map<number, Usage>()

  constructor(memory: Pick<Reservations, 'add'>) {
    this.#memory = memory
  }

  get isEmpty(): boolean {
    return this.#all.count === 0
  }

  has(connectionId: number): boolean {
    return this.#byConnection.has(connectionId)
  }

  /** False: the request has to wait until another one is released. */
  take(connectionId: number, sizeBytes: number): boolean {
    const fits = this.#fits(this.#byConnection.get(connectionId), sizeBytes)
    if (fits) this.#count(connectionId, sizeBytes, 1)
    return fits
  }

  release(connectionId: number, sizeBytes: number): void {
    this.#count(connectionId, sizeBytes, -1)
  }

  #fits(own: Usage | undefined, sizeBytes: number): boolean {
    const { count, smallBytes, largeBytes } = this.#all
    if (sizeBytes > MAX_SMALL_REQUEST_BYTES) {
      return (own?.largeBytes ?? 0) < LARGE_REQUESTS_BYTES - largeBytes
    }
    if (own === undefined) return true
    return own.count < MAX_REQUESTS - count && own.smallBytes < SMALL_REQUESTS_BYTES - smallBytes
  }

  #count(connectionId: number, sizeBytes: number, change: 1 | -1): void {
    const own = this.#byConnection.get(connectionId) ?? { count: 0, smallBytes: 0, largeBytes: 0 }
    for (const usage of [own, this.#all]) {
      usage.count += change
      if (sizeBytes > MAX_SMALL_REQUEST_BYTES) usage.largeBytes += change * sizeBytes
      else usage.smallBytes += change * sizeBytes
    }
    if (own.count === 0) this.#byConnection.delete(connectionId)
    else this.#byConnection.set(connectionId, own)
    this.#memory.add(connectionId, change * sizeBytes)
  }
}
