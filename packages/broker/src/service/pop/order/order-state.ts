/** Derives and reads the `OrderState` of a delivery: attempts, timeouts and failures. */

import type { DeliveryState } from '../../context/open-work.ts'
import type { Checkpoint, OrderState } from '../checkpoint.ts'

/** The index of the first of these messages in their checkpoint; -1 if there is none. */
export function lowestIndex(mask: number): number {
  return 31 - Math.clz32(mask & -mask)
}

/** When the last of these messages becomes visible. */
export function visibleAtMsOf(order: OrderState | undefined, mask: number): number {
  let untilMs = 0
  for (let left = mask; left !== 0; left &= left - 1) {
    untilMs = Math.max(untilMs, order?.visibleAtMs[lowestIndex(left)] ?? 0)
  }
  return untilMs
}

/** Whether the client asks again, because it has missed the response with this delivery. */
export function repeatsAttempt({ order }: Checkpoint, attemptId: string | undefined): boolean {
  return attemptId !== undefined && order?.attemptId === attemptId
}

/**
 * The messages that await a retry. A push consumer changes an invisible time only after a failure,
 * whereas a simple consumer may need more time.
 */
export function failedMaskOf({ order }: Checkpoint): number {
  return order?.pushConsumer === undefined ? 0 : (order.changedMask ?? 0)
}

export function deliveryStateOf(delivery: Checkpoint, bit: number, nowMs: number): DeliveryState {
  if (visibleAtMsOf(delivery.order, bit) <= nowMs) return 'ready'
  return (failedMaskOf(delivery) & bit) === 0 ? 'inflight' : 'retrying'
}

/** The state of a new delivery. `lastOf` returns the previous delivery of a message's key. */
export function nextOrderState(
  { popTimeMs, deadlineMs }: Checkpoint,
  offsets: readonly number[],
  attemptId: string | undefined,
  lastOf: (offset: number) => Checkpoint | undefined,
): OrderState {
  let firstPopMs: number[] | undefined
  const counts = offsets.map((offset, at) => {
    const last = lastOf(offset)
    const index = lowestIndex(last?.bitOf(offset) ?? 0)
    if (last?.order === undefined || index < 0) return 0
    firstPopMs ??= offsets.map(() => popTimeMs)
    firstPopMs[at] = last.order.firstPopMs?.[index] ?? last.popTimeMs
    const count = last.order.counts[index] ?? 0
    return repeatsAttempt(last, attemptId) || last.order.isSuspended ? count : count + 1
  })
  const order = { attemptId, counts, visibleAtMs: offsets.map(() => deadlineMs) }
  return firstPopMs === undefined ? order : { ...order, firstPopMs }
}
