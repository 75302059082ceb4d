/**
 * Decides how many bytes of messages the broker thread may fetch for a request, and when one that
 * is held back tries again (docs/design/client-memory.md). Invariant: however many requests are
 * held back, their attempts cost a bounded share of the thread.
 */

import type { Clock } from '@ringledger/base'
import { GUARANTEED_BYTES, type MemoryBudget, Share } from '@ringledger/network/shared'
import { codesOfKind, ResponseCode } from '@ringledger/protocol'
import { NO_MEMORY_REMARK } from '../../../shared/client-memory.ts'
import type { Response, Ticket } from '../../../shared/response-frames.ts'

/** In flight to another replica. A small response on that connection waits behind them. */
const FORWARDED_BYTES = 8 * 1024 * 1024
const MIN_RETRY_MS = 10
const MAX_RETRY_MS = 10_000
/** Between two attempts of the same lane. */
const SPACING_MS = 5
/** Requests take turns within their lane. The other lanes are for sizes, by powers of 8. */
const BEHIND_LANE = -1
const FORWARDED_LANE = -2
/** These return messages and change nothing, so their response can be withdrawn. */
const LOOKUPS = codesOfKind('lookup')
const BUSY: Response = { code: ResponseCode.SYSTEM_BUSY, remark: NO_MEMORY_REMARK }

export interface Allowance {
  readonly allowedBytes: number
  /** A larger batch is not shortened, because the forwarding replica can ask for all of it. */
  readonly isAllOrNothing?: boolean | undefined
}

/** What is left for further queues. A response that has messages takes as many more as fit. */
export function allowanceAfter(allowance: Allowance, takenBytes: number): Allowance {
  return takenBytes === 0 ? allowance : { allowedBytes: allowance.allowedBytes - takenBytes }
}

export class ResponseMemory {
  readonly budget: MemoryBudget
  readonly #clock: Clock
  /** By lane: the time of the last attempt that was planned. */
  readonly #plannedMs = new Map<number, number>()

  constructor(budget: MemoryBudget, clock: Clock) {
    this.budget = budget
    this.#clock = clock
  }

  allowanceOf({ connectionId, credit }: Ticket): Allowance {
    const { budget } = this
    if (credit === undefined) return { allowedBytes: budget.responseAllowanceBytes(connectionId) }
    // The other replica has judged its client and reads at once, so it need not leave a margin.
    const isOpen =
      budget.responseBytesOf(connectionId) < FORWARDED_BYTES &&
      budget.usedBytes(Share.RESPONSES) < budget.capacityBytes(Share.RESPONSES)
    const allowedBytes = isOpen ? credit.sizeBytes : Math.min(credit.sizeBytes, GUARANTEED_BYTES)
    return { allowedBytes, isAllOrNothing: !credit.isReserved }
  }

  /** Counts messages that are fetched, and whose response is not written yet. */
  count({ connectionId }: Ticket, changeBytes: number): void {
    this.budget.add(Share.RESPONSES, connectionId, changeBytes)
  }

  /** Replaces the response to a query for messages if it does not fit. */
  admitted({ code, connectionId }: Ticket, response: Response): Response {
    const sizeBytes = response.body?.length ?? 0
    if (sizeBytes <= GUARANTEED_BYTES || !LOOKUPS.has(code)) return response
    if (sizeBytes <= this.budget.responseAllowanceBytes(connectionId)) return response
    this.#noteShortage(sizeBytes)
    return BUSY
  }

  /** For a request whose next message does not fit. The result is at most `leftMs`. */
  retryDelayMs({ connectionId, credit }: Ticket, neededBytes: number, leftMs: number): number {
    const isBehind = this.budget.isBehind(connectionId)
    if (!isBehind) this.#noteShortage(neededBytes)
    const sizeLane = Math.ceil(Math.log2(Math.max(1, neededBytes / GUARANTEED_BYTES)) / 3)
    const lane = isBehind ? BEHIND_LANE : credit === undefined ? sizeLane : FORWARDED_LANE
    const nowMs = this.#clock.monotonicMs()
    const delayMs = Math.max(MIN_RETRY_MS, (this.#plannedMs.get(lane) ?? 0) + SPACING_MS - nowMs)
    const mostMs = Math.min(leftMs, MAX_RETRY_MS)
    if (delayMs > mostMs) return mostMs
    this.#plannedMs.set(lane, nowMs + delayMs)
    return delayMs
  }

  #noteShortage(neededBytes: number): void {
    const { budget } = this
    if (neededBytes > budget.allowanceBytes(Share.RESPONSES, 0))
      budget.noteShortage(Share.RESPONSES)
  }
}
