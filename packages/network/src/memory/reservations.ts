/**
 * One thread's reservations in one share of the memory budget. Invariants:
 * - A reservation is granted whole, so its holder can finish without more memory.
 * - Waiting reservations are granted in order. Small ones may overtake, but together hold only an
 *   eighth of the share, so they cannot starve a large one.
 * - While others wait, a request that hardly advances loses its reservation.
 */
import { MemoryBudget, Share } from './memory-budget.ts'

/** Other threads release memory without a signal. */
const RETRY_MS = 10
const PROGRESS_CHECK_MS = 5_000
const MIN_PROGRESS_BYTES = 256 * 1024
const OVERTAKING_RATIO = 1 / 8
/** One overtaker takes at most this part of what is left for overtakers. */
const OVERTAKER_RATIO = 1 / 4
const MIN_PACED_BYTES = 256 * 1024

export interface Claim {
  readonly connectionId: number
  readonly sizeBytes: number
  /** Its connection carries many clients, so it goes first and needs no margin. */
  readonly isUrgent?: boolean
  /** Called in a later turn, unless `reserve` has returned true. */
  onGranted(): void
  /** Of a request: how much has arrived. Undefined while the server does not wait for the client. */
  arrivedBytes?(): number | undefined
  /** The request arrives too slowly, and its memory has been released. */
  onRevoked?(): void
}

interface Grant {
  readonly hasOvertaken: boolean
  /** At the last check. */
  arrivedBytes: number | undefined
}

export class Reservations {
  readonly #budget: MemoryBudget
  readonly #share: Share
  readonly #waiting = new Set<Claim>()
  readonly #granted = new Map<Claim, Grant>()
  /** Of requests, by connection. The budget itself has those of responses. */
  readonly #heldBytes = new Map<number, number>()
  #overtakingBytes = 0
  /** A claim waits because of what other clients hold. */
  #isShort = false
  #isScheduled = false
  #retry: NodeJS.Timeout | undefined
  #progressCheck: NodeJS.Timeout | undefined

  constructor(budget: MemoryBudget, share: Share) {
    this.#budget = budget
    this.#share = share
  }

  /** False: the claim waits for `onGranted`. Either way, `release` must follow. */
  reserve(claim: Claim): boolean {
    if (this.tryReserve(claim)) return true
    this.#waiting.add(claim)
    this.#onWait(claim)
    return false
  }

  /** False: the claim does not fit now, and is forgotten. */
  tryReserve(claim: Claim): boolean {
    if (!this.#fits(claim)) return false
    const hasOvertaken = this.#isShort && claim.isUrgent !== true
    if (hasOvertaken) this.#overtakingBytes += claim.sizeBytes
    this.#granted.set(claim, { hasOvertaken, arrivedBytes: undefined })
    this.add(claim.connectionId, claim.sizeBytes)
    if (claim.onRevoked !== undefined) this.#watchProgress()
    return true
  }

  /** Ends a reservation or its wait. It may be called again. */
  release(claim: Claim): void {
    const grant = this.#granted.get(claim)
    if (grant === undefined) {
      this.#waiting.delete(claim)
      return
    }
    this.#granted.delete(claim)
    if (grant.hasOvertaken) this.#overtakingBytes -= claim.sizeBytes
    this.add(claim.connectionId, -claim.sizeBytes)
  }

  /** Counts bytes that are in memory already, and that leave without a further reservation. */
  add(connectionId: number, changeBytes: number): void {
    this.#budget.add(this.#share, connectionId, changeBytes)
    if (this.#share === Share.REQUESTS) {
      const heldBytes = (this.#heldBytes.get(connectionId) ?? 0) + changeBytes
      if (heldBytes === 0) this.#heldBytes.delete(connectionId)
      else this.#heldBytes.set(connectionId, heldBytes)
    }
    if (changeBytes > 0 || this.#waiting.size === 0 || this.#isScheduled) return
    // Not at once: the caller may be about to count a copy of the same bytes.
    this.#isScheduled = true
    setImmediate(this.#grantWaiting)
  }

  /** Whether the connection is one of so many with large requests that others wait for memory. */
  isInFlood(connectionId: number): boolean {
    return this.#isShort && (this.#heldBytes.get(connectionId) ?? 0) >= MIN_PACED_BYTES
  }

  #fits({ connectionId, sizeBytes, isUrgent }: Claim): boolean {
    const budget = this.#budget
    const share = this.#share
    const capacityBytes = budget.capacityBytes(share)
    // A thread with a steady supply of requests would otherwise keep the share from the others.
    const isFirstOfThread = share === Share.REQUESTS && this.#heldBytes.size === 0 && !this.#isShort
    if (isUrgent === true || isFirstOfThread) return budget.usedBytes(share) < capacityBytes
    const leftToOvertakeBytes = capacityBytes * OVERTAKING_RATIO - this.#overtakingBytes
    if (this.#isShort && sizeBytes > leftToOvertakeBytes * OVERTAKER_RATIO) return false
    if (share === Share.RESPONSES) return sizeBytes <= budget.responseAllowanceBytes(connectionId)
    return sizeBytes <= budget.allowanceBytes(share, this.#heldBytes.get(connectionId) ?? 0)
  }

  #onWait({ sizeBytes }: Claim): void {
    this.#retry ??= setTimeout(this.#grantWaiting, RETRY_MS).unref()
    // A client that waits only because of its own bytes holds up nobody.
    if (this.#isShort || sizeBytes <= this.#budget.allowanceBytes(this.#share, 0)) return
    this.#isShort = true
    this.#budget.noteShortage(this.#share)
  }

  readonly #grantWaiting = (): void => {
    clearTimeout(this.#retry)
    this.#retry = undefined
    this.#isScheduled = false
    this.#isShort = false
    const granted: Claim[] = []
    for (const claim of this.#waiting) {
      if (this.tryReserve(claim)) granted.push(claim)
      else this.#onWait(claim)
    }
    for (const claim of granted) this.#waiting.delete(claim)
    for (const claim of granted) if (this.#granted.has(claim)) claim.onGranted()
  }

  #watchProgress(): void {
    if (this.#progressCheck !== undefined) return
    const mark = this.#budget.shortageMark(this.#share)
    this.#progressCheck = setTimeout(() => this.#checkProgress(mark), PROGRESS_CHECK_MS).unref()
  }

  #checkProgress(earlierMark: number): void {
    const isNeeded = this.#budget.shortageMark(this.#share) !== earlierMark
    for (const [claim, grant] of this.#granted) {
      const beforeBytes = grant.arrivedBytes
      grant.arrivedBytes = claim.arrivedBytes?.()
      if (!isNeeded || beforeBytes === undefined || grant.arrivedBytes === undefined) continue
      if (grant.arrivedBytes - beforeBytes >= MIN_PROGRESS_BYTES) continue
      this.release(claim)
      claim.onRevoked?.()
    }
    this.#progressCheck = undefined
    if (this.#granted.size > 0) this.#watchProgress()
  }
}

/** The budget as a thread with client sockets uses it. */
export class ThreadMemory {
  readonly budget: MemoryBudget
  readonly requests: Reservations
  readonly responses: Reservations

  /** With a budget that no other thread shares. */
  static alone(requestBytes: number, responseBytes: number): ThreadMemory {
    return new ThreadMemory(new MemoryBudget(MemoryBudget.allocate(requestBytes, responseBytes)))
  }

  constructor(budget: MemoryBudget) {
    this.budget = budget
    this.requests = new Reservations(budget, Share.REQUESTS)
    this.responses = new Reservations(budget, Share.RESPONSES)
  }
}
