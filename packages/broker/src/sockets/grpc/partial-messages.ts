/**
 * Reserves memory for the fragmented messages of one gRPC connection. Invariant: a message that
 * waits keeps its first window outside of the share that it waits for, so it cannot block itself.
 */
import {
  FIRST_WINDOW_BYTES,
  type MessageMemory,
  type PartialMessage,
  type Reservation,
} from '@ringledger/grpc'
import type { Claim, Connection, ThreadMemory } from '@ringledger/network'

/** Of the share of deferred requests. The rest stays free for those of the broker thread. */
export const GRPC_DEFERRED_RATIO = 0.5

type Owner = Pick<Connection, 'id' | 'isHeldUp' | 'logSlowRequest'>

export class PartialMessages implements MessageMemory {
  readonly #connection: Owner
  readonly #memory: ThreadMemory
  /** Like a read buffer, one waiting message belongs to the connection, and is never rejected. */
  #hasUncounted = false

  constructor(connection: Owner, memory: ThreadMemory) {
    this.#connection = connection
    this.#memory = memory
  }

  reserve(sizeBytes: number, message: PartialMessage): Reservation | undefined {
    const connection = this.#connection
    const { requests } = this.#memory
    let endWait: (() => void) | undefined
    const claim: Claim & { isGranted: boolean; release(): void } = {
      connectionId: connection.id,
      sizeBytes,
      isGranted: false,
      arrivedBytes: () => (connection.isHeldUp ? undefined : message.filledBytes),
      onGranted: () => {
        claim.isGranted = true
        endWait?.()
        message.onGranted()
      },
      onRevoked: () => {
        connection.logSlowRequest()
        message.onRevoked()
      },
      release: () => {
        if (!claim.isGranted) endWait?.()
        requests.release(claim)
      },
    }
    claim.isGranted = requests.reserve(claim)
    if (claim.isGranted) return claim
    endWait = this.#beginWait(Math.min(sizeBytes, FIRST_WINDOW_BYTES))
    if (endWait !== undefined) return claim
    claim.release()
    return undefined
  }

  /** Returns the function that ends the wait, or undefined if there is no memory even for that. */
  #beginWait(sizeBytes: number): (() => void) | undefined {
    const { budget } = this.#memory
    if (this.#hasUncounted) {
      const fits = budget.defer(sizeBytes, GRPC_DEFERRED_RATIO)
      return fits ? () => budget.releaseDeferred(sizeBytes) : undefined
    }
    this.#hasUncounted = true
    return () => {
      this.#hasUncounted = false
    }
  }
}
