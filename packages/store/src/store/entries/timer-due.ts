/** Computes the delivery time of a timer message from its properties. */
import { PropertyName, parseProperties } from '@ringledger/protocol'

/** RocketMQ rounds TIMER_OUT_MS down to these steps. */
export const TIMER_STEP_MS = 1000

/**
 * The exact delivery time in ms. TIMER_OUT_MS is up to one step too early; the producer's time or
 * delay is exact. A rewritten message has a new store time, so the delay is used only if the result
 * falls within that step.
 */
export function timerDueMs(properties: string, storeTimestampMs: number): number {
  const found = parseProperties(properties)
  const numberOf = (name: string): number => Number(found.get(name) ?? Number.NaN)
  const outMs = numberOf(PropertyName.TIMER_OUT_MS)
  if (!Number.isSafeInteger(outMs)) return storeTimestampMs
  const delaySec = numberOf(PropertyName.TIMER_DELAY_SEC)
  const delayMs = numberOf(PropertyName.TIMER_DELAY_MS)
  let wantedMs = numberOf(PropertyName.TIMER_DELIVER_MS)
  if (!Number.isNaN(delaySec)) wantedMs = storeTimestampMs + delaySec * 1000
  else if (!Number.isNaN(delayMs)) wantedMs = storeTimestampMs + delayMs
  const latestMs = outMs + TIMER_STEP_MS
  return wantedMs >= outMs && wantedMs <= latestMs ? wantedMs : latestMs
}
