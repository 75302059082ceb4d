/**
 * A leader cannot see how much a client of another replica has left unread. Each receive therefore
 * carries a *credit*: the bytes of messages that this replica takes for it. If more are ready, the
 * leader pops nothing, and this replica repeats the receive once it has reserved the memory.
 * Invariant: a long poll that waits for messages holds no reservation.
 */
import { type Claim, GUARANTEED_BYTES, type ThreadMemory } from '@ringledger/network'
import { GRPC_DEFERRED_RATIO } from './partial-messages.ts'

/** A whole batch of messages, at the default settings. */
const BATCH_BYTES = 256 * 1024

/** What a receive adds to its header, which `forwarded-credit.ts` reads. */
type CreditFields = Readonly<Record<string, string>>

export class ReceiveCredits {
  readonly #connectionId: number
  readonly #memory: ThreadMemory
  /** By call id: releases the memory of a receive, or ends its wait. */
  readonly #releases = new Map<number, () => void>()
  /** The client reads a backlog through this replica, so a larger credit saves a round trip. */
  #hasBacklog = false

  constructor(connectionId: number, memory: ThreadMemory) {
    this.#connectionId = connectionId
    this.#memory = memory
  }

  /** The credit for a receive that may wait for messages. */
  unreservedBytes(callId: number): number {
    const { budget } = this.#memory
    const allowedBytes = budget.responseAllowanceBytes(this.#connectionId)
    const wantsBatch = this.#hasBacklog && allowedBytes >= BATCH_BYTES
    // A client may send several requests on one call.
    this.release(callId)
    if (!wantsBatch || !budget.defer(BATCH_BYTES, GRPC_DEFERRED_RATIO)) {
      return Math.min(allowedBytes, GUARANTEED_BYTES)
    }
    this.#releases.set(callId, () => budget.releaseDeferred(BATCH_BYTES))
    return BATCH_BYTES
  }

  /**
   * Gets the credit for a next message of `neededBytes`; 0: there is none. Calls back, perhaps at
   * once, unless the call is released before: without fields if `waitMs` has passed in vain.
   */
  renew(
    callId: number,
    neededBytes: number,
    waitMs: number,
    onDone: (fields?: CreditFields) => void,
  ): void {
    const { budget, responses } = this.#memory
    const connectionId = this.#connectionId
    this.release(callId)
    this.#hasBacklog = neededBytes > 0
    if (neededBytes === 0) {
      const creditBytes = String(this.unreservedBytes(callId))
      onDone({ creditBytes, isReserved: 'false', waitMs: String(waitMs) })
      return
    }
    const batchBytes = Math.min(BATCH_BYTES, budget.responseAllowanceBytes(connectionId))
    const endMs = performance.now() + waitMs
    let timer: NodeJS.Timeout | undefined
    const claimOf = (sizeBytes: number): Claim => ({
      connectionId,
      sizeBytes,
      onGranted: () => {
        clearTimeout(timer)
        const leftMs = Math.max(0, Math.floor(endMs - performance.now()))
        onDone({ creditBytes: String(sizeBytes), isReserved: 'true', waitMs: String(leftMs) })
      },
    })
    const batch = claimOf(Math.max(neededBytes, batchBytes))
    const claim = responses.tryReserve(batch) ? batch : claimOf(neededBytes)
    this.#releases.set(callId, () => {
      clearTimeout(timer)
      responses.release(claim)
    })
    if (claim === batch || responses.reserve(claim)) claim.onGranted()
    else timer = setTimeout(() => onDone(), waitMs).unref()
  }

  /** The receive has ended with a response of this size. */
  onResponse(callId: number, sizeBytes: number): void {
    if (sizeBytes <= GUARANTEED_BYTES) this.#hasBacklog = false
    this.release(callId)
  }

  release(callId: number): void {
    this.#releases.get(callId)?.()
    this.#releases.delete(callId)
  }

  releaseAll(): void {
    for (const callId of this.#releases.keys()) this.release(callId)
  }
}
