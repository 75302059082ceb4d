/**
 * Counts the sends of a topic or a user, and applies its quota (docs/design/quotas.md). A meter is
 * an address; 0 counts nothing. The broker thread applies the same rule to the same meters.
 */
import {
  MAX_QUOTA_DELAY_MS,
  MAX_REJECTED_SENDS,
  METER_BODY_BYTES,
  METER_DELAYED,
  METER_DROPPED,
  METER_MESSAGES,
  METER_MS_PER_BYTE,
  METER_MS_PER_MESSAGE,
  METER_REJECTED,
  METER_SPENT_UNTIL_MS,
  MONOTONIC_MS,
  QUOTA_BURST_MS,
  QUOTA_STEP_MS,
  REJECTED_COUNT,
  REJECTED_SENDS,
} from '../src/layout'
import { cell, setCell } from './bytes'

export function isExhausted(meter: usize): bool {
  const limitMs = load<f64>(MONOTONIC_MS) + MAX_QUOTA_DELAY_MS
  return meter !== 0 && load<f64>(meter, METER_SPENT_UNTIL_MS) > limitMs
}

/** False: the list is full, and the broker thread must respond. */
export function reject(meter: usize, opaque: i32, isOneWay: bool): bool {
  if (isOneWay) {
    add(meter + METER_DROPPED, 1)
    return true
  }
  const count = <u32>cell(REJECTED_COUNT)
  if (count === MAX_REJECTED_SENDS) return false
  store<i32>(REJECTED_SENDS + (count << 3), opaque)
  store<u32>(REJECTED_SENDS + (count << 3), <u32>meter, 4)
  setCell(REJECTED_COUNT, count + 1)
  add(meter + METER_REJECTED, 1)
  return true
}

/** Returns when the response is due; 0: at once. */
export function charge(meter: usize, messages: f64, bodyBytes: f64, isOneWay: bool): f64 {
  if (meter === 0) return 0
  add(meter + METER_MESSAGES, messages)
  add(meter + METER_BODY_BYTES, bodyBytes)
  const costMs = max(
    messages * load<f64>(meter, METER_MS_PER_MESSAGE),
    bodyBytes * load<f64>(meter, METER_MS_PER_BYTE),
  )
  if (costMs === 0) return 0
  const nowMs = load<f64>(MONOTONIC_MS)
  const spentUntilMs = spend(meter + METER_SPENT_UNTIL_MS, nowMs, costMs)
  if (spentUntilMs <= nowMs || isOneWay) return 0
  add(meter + METER_DELAYED, 1)
  return min(ceil(spentUntilMs / QUOTA_STEP_MS) * QUOTA_STEP_MS, nowMs + MAX_QUOTA_DELAY_MS)
}

function spend(at: usize, nowMs: f64, costMs: f64): f64 {
  let seen = atomic.load<u64>(at)
  let expected = ~seen
  let spentUntilMs: f64 = 0
  while (seen !== expected) {
    expected = seen
    spentUntilMs = max(reinterpret<f64>(expected), nowMs - QUOTA_BURST_MS) + costMs
    seen = atomic.cmpxchg<u64>(at, expected, reinterpret<u64>(spentUntilMs))
  }
  return spentUntilMs
}

function add(at: usize, value: f64): void {
  store<f64>(at, load<f64>(at) + value)
}
