/** Computes the delivery time of a timer message from its properties. */
import { PropertyName, parseProperties } from '@ringledger/protocol'

/** RocketMQ rounds TIMER_OUT_MS down to these steps. */
export const TIMER_STEP_MS = 1000

/**
 * The exact delivery time in ms. TIMER_OUT_MS is up to one step too early; the producer's time or
 * delay is exact. A rewritten message has a new store time, so the delay is used only if the result
 * falls within that step.
 */
export function timerDueMs(
  properties: string | Pick<ReadonlyMap<string, string>, 'get'>,
  storeTimestampMs: number,
): number {
  const found = typeof properties === 'string' ? parseProperties(properties) : properties
  const numberOf = (name: string): number => Number(found.get(name) ?? Number.NaN)
  const outMs = numberOf(PropertyName.TIMER_OUT_MS)
  if (!Number.isSafeInteger(outMs)) return storeTimestampMs
  const delaySec = numberOf(PropertyName.TIMER_DELAY_SEC)
  const delayMs = Number.isNaN(delaySec) ? numberOf(PropertyName.TIMER_DELAY_MS) : delaySec * 1000
  const wantedMs = Number.isNaN(delayMs)
    ? numberOf(PropertyName.TIMER_DELIVER_MS)
    : storeTimestampMs + delayMs
  const latestMs = outMs + TIMER_STEP_MS
  return wantedMs >= outMs && wantedMs <= latestMs ? wantedMs : latestMs
}
