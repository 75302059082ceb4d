/** Derives and reads the `OrderState` of a delivery: attempts, timeouts and failures. */

import type { DeliveryState } from '../../../common/context/open-work.ts'
import { isLiteQueue } from '../../../common/topics/lite-names.ts'
import { type Checkpoint, MAX_MESSAGES_PER_POP, type OrderState } from './checkpoint.ts'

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
 * whereas others may need more time, and so have to say it.
 */
export function failedMaskOf({ order }: Checkpoint): number {
  return (order?.pushConsumer === undefined ? order?.failedMask : order.changedMask) ?? 0
}

export function deliveryStateOf(delivery: Checkpoint, bit: number, nowMs: number): DeliveryState {
  if (visibleAtMsOf(delivery.order, bit) <= nowMs) return 'ready'
  return (failedMaskOf(delivery) & bit) === 0 ? 'inflight' : 'retrying'
}

/** Whether the message's last delivery has used one of its attempts. */
export function countsAsAttempt(
  last: Checkpoint,
  bit: number,
  attemptId: string | undefined,
): boolean {
  if (((last.order?.carriedMask ?? 0) & bit) !== 0) return true
  if (((last.order?.returnedMask ?? 0) & bit) !== 0) return false
  return !repeatsAttempt(last, attemptId) && !last.order?.isSuspended
}

/** The attempts that the message has used, when a pop follows this delivery. */
export function countAfter(last: Checkpoint, bit: number, attemptId: string | undefined): number {
  return (last.order?.counts[lowestIndex(bit)] ?? 0) + Number(countsAsAttempt(last, bit, attemptId))
}

/** Whether the message's last delivery, if it was an attempt, has ended in silence. */
export function hasTimedOut({ order }: Checkpoint, bit: number): boolean {
  return ((order?.changedMask ?? 0) & bit) === 0
}

/** Like `countAfter`, for the attempts that have timed out. */
export function timeoutsAfter(
  last: Checkpoint,
  bit: number,
  attemptId: string | undefined,
): number {
  const isTimeout = countsAsAttempt(last, bit, attemptId) && hasTimedOut(last, bit)
  return (last.order?.timeoutCounts?.[lowestIndex(bit)] ?? 0) + Number(isTimeout)
}

/**
 * The messages of a single key's last delivery that follow the new one's. It is all of them or
 * none, because the consumer offset passes the gaps of a delivery.
 */
export function carriedOffsets(
  last: Checkpoint | undefined,
  offsets: readonly number[],
  attemptId: string | undefined,
): number[] {
  const from = lowestIndex(last?.bitOf(offsets.at(-1) as number) ?? 0) + 1
  if (last === undefined || from === 0) return []
  const rest = last.offsets.slice(from, from + MAX_MESSAGES_PER_POP - offsets.length)
  return rest.every((offset) => countsAsAttempt(last, last.bitOf(offset), attemptId)) ? rest : []
}

/** Appends messages of the last delivery as they were there: visible, and with their counts. */
export function withCarried(
  order: OrderState,
  last: Checkpoint,
  carried: readonly number[],
  nowMs: number,
): OrderState {
  const { counts, firstPopMs, timeoutCounts, changedMask = 0 } = last.order as OrderState
  const from = lowestIndex(last.bitOf(carried[0] as number))
  const mask = 2 ** carried.length - 1
  return {
    ...order,
    counts: order.counts.concat(counts.slice(from, from + carried.length)),
    visibleAtMs: order.visibleAtMs.concat(carried.map(() => nowMs)),
    firstPopMs: order.firstPopMs?.concat(
      carried.map((_, at) => firstPopMs?.[from + at] ?? last.popTimeMs),
    ),
    timeoutCounts: (order.timeoutCounts ?? order.counts.map(() => 0)).concat(
      carried.map((_, at) => timeoutCounts?.[from + at] ?? 0),
    ),
    changedMask: (((changedMask >>> from) & mask) << order.counts.length) >>> 0,
    carriedMask: (mask << order.counts.length) >>> 0,
  }
}

/** The state of a new delivery. `lastOf` returns the previous delivery of a message's key. */
export function nextOrderState(
  { popTimeMs, deadlineMs }: Checkpoint,
  offsets: readonly number[],
  attemptId: string | undefined,
  lastOf: (offset: number) => Checkpoint | undefined,
): OrderState {
  let firstPopMs: number[] | undefined
  let timeoutCounts: number[] | undefined
  const counts = offsets.map((offset, at) => {
    const last = lastOf(offset)
    const index = lowestIndex(last?.bitOf(offset) ?? 0)
    if (last?.order === undefined || index < 0) return 0
    firstPopMs ??= offsets.map(() => popTimeMs)
    const count = countAfter(last, last.bitOf(offset), attemptId)
    // No client has got the message yet. Only in a lite queue can a client itself suspend it.
    const isUnseen = count === 0 && last.order.isSuspended && !isLiteQueue(last.queue.topic)
    if (!isUnseen) firstPopMs[at] = last.order.firstPopMs?.[index] ?? last.popTimeMs
    timeoutCounts ??= offsets.map(() => 0)
    timeoutCounts[at] = timeoutsAfter(last, last.bitOf(offset), attemptId)
    return count
  })
  const order = { attemptId, counts, visibleAtMs: offsets.map(() => deadlineMs) }
  return firstPopMs === undefined ? order : { ...order, firstPopMs, timeoutCounts }
}
