/**
 * Pops whose next message does not fit into the memory for their client. Invariant: such a pop has
 * taken nothing, so the message stays visible, and another consumer's long poll is woken for it.
 */
import type { Needs } from '../../common/context/context.ts'
import type { Ticket } from '../../common/context/request.ts'

/** Time for the forwarding replica to return. Without it, a large message would wake every poll. */
const CREDIT_MS = 20
/** For work that must outlive the client's connection. */
export const NO_CLIENT: Ticket = { connectionId: -1, opaque: 0, oneWay: true, code: 0 }

export interface HeldBackPop {
  readonly ticket: Ticket
  readonly neededBytes: number
  readonly deadlineMs: number
  resume(): void
  wakeAnother(): void
}

/** False: the pop cannot wait any longer, and the caller must reject it. */
export function holdBack(
  { ticket, neededBytes, deadlineMs, resume, wakeAnother }: HeldBackPop,
  { clock, held, memory, role }: Needs<'clock' | 'held' | 'memory' | 'role'>,
): boolean {
  const { credit } = ticket
  const nowMs = clock.monotonicMs()
  if (credit !== undefined && (!credit.isReserved || neededBytes > credit.sizeBytes)) {
    credit.ask(neededBytes)
    if (!held.holdUntil(NO_CLIENT, nowMs + CREDIT_MS, wakeAnother)) wakeAnother()
    return true
  }
  wakeAnother()
  const leftMs = (credit?.deadlineMs ?? deadlineMs) - nowMs
  const delayMs = memory.retryDelayMs(ticket, neededBytes, leftMs)
  return delayMs > 0 && !role.isDraining && held.holdUntil(ticket, nowMs + delayMs, resume)
}
