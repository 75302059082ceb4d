/** The delivery time of a timer message. It must equal that of the store's `timerDueMs`. */
import { NAME_DELAY_MS, NAME_DELAY_SEC, NAME_DELIVER_MS, NAME_OUT_MS } from '../src/layout'
import { has, numberOf } from './texts'

export const TIMER_STEP_MS: i64 = 1000
/** The mark of a pending timer message; see the store's `timer-marks.ts`. */
export const WAITING_MARK: i64 = (<i64>1) << 43

/** After `findNamed`. -1: JavaScript must compute it. */
export function timerDueMs(storeTimestampMs: i64): i64 {
  const outMs = has(NAME_OUT_MS) ? numberOf(NAME_OUT_MS) : -1
  const property = has(NAME_DELAY_SEC)
    ? NAME_DELAY_SEC
    : has(NAME_DELAY_MS)
      ? NAME_DELAY_MS
      : NAME_DELIVER_MS
  const count = has(property) ? numberOf(property) : -1
  if (outMs < 0 || count < 0) return -1
  const fromMs = property === NAME_DELIVER_MS ? 0 : storeTimestampMs
  const wantedMs = fromMs + (property === NAME_DELAY_SEC ? count * 1000 : count)
  const latestMs = outMs + TIMER_STEP_MS
  return wantedMs >= outMs && wantedMs <= latestMs ? wantedMs : latestMs
}
