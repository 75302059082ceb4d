/**
 * Decides which messages are suspects. A timeout does not tell which of a consumer's messages has
 * stopped it, so a message that keeps timing out may be delivered alone (`isolation.ts`).
 * Invariant: the decision uses only what is in the log, so the next leader makes the same one.
 */

import {
  ByteRange,
  findProperty,
  isRetryTopic,
  msgPropertiesRange,
  msgReconsumeTimes,
  msgTotalSize,
  PropertyName,
} from '@ringledger/protocol'
import { isolatesSuspects } from '@ringledger/store/state'
import type { Needs } from '../../context.ts'
import type { Checkpoint } from '../model/checkpoint.ts'
import { countAfter, countsAsAttempt, hasTimedOut, timeoutsAfter } from '../model/order-state.ts'
import type { PopRequest } from '../model/pop-request.ts'
import type { ScannedQueue } from '../model/scanned-messages.ts'
import type { OrderWindow } from '../order/window.ts'

/** Fewer timeouts are mostly restarts. */
const SUSPECT_TIMEOUTS = 3
const TIMED_OUT = Buffer.from(PropertyName.TIMED_OUT_ATTEMPT)
const TIMEOUT_COUNT = Buffer.from(PropertyName.TIMEOUT_COUNT)
const range = new ByteRange()

/** Whether an unordered delivery ends without a word from its consumer. */
export function endsInSilence({ former, isRenewed }: Checkpoint): boolean {
  return former === undefined || isRenewed
}

/** Bit i stands for the message `offsets[i]` of a scan. */
export interface Suspects {
  readonly mask: number
  /** Those at their last attempt. */
  readonly lastMask: number
}

/** Undefined if there is none. Only an ordered pop has a `window`. */
export function suspectsIn(
  { subscriptionGroups }: Needs<'subscriptionGroups'>,
  { group, attemptId, pushConsumer }: Pick<PopRequest, 'group' | 'attemptId' | 'pushConsumer'>,
  { topic, offsets, bytes }: ScannedQueue,
  window: OrderWindow | undefined,
): Suspects | undefined {
  const isRetry = isRetryTopic(topic)
  if (!isRetry && window === undefined) return undefined
  const config = subscriptionGroups.get(group)
  if (!isolatesSuspects(config)) return undefined
  const retries = config?.retryMaxTimes ?? -1
  const lastAttempt = retries >= 0 ? retries + 1 : Number.POSITIVE_INFINITY
  let mask = 0
  let lastMask = 0
  for (let at = 0, start = 0; start < bytes.length; at++, start += msgTotalSize(bytes, start)) {
    const offset = offsets[at] as number
    const last = window?.headAt(offset)?.delivery
    const bit = last?.bitOf(offset) ?? 0
    let attempt = 1 + (isRetry ? msgReconsumeTimes(bytes, start) : 0)
    // It stays 0 unless the previous attempt has timed out.
    let timeouts = 0
    if (last === undefined || bit === 0) {
      if (isRetry) timeouts = timeoutsOfRetry(bytes, start)
    } else if (countsAsAttempt(last, bit, attemptId)) {
      attempt += countAfter(last, bit, attemptId)
      if (hasTimedOut(last, bit)) timeouts = timeoutsAfter(last, bit, attemptId)
    } else {
      if (last.order?.isAlone) lastMask |= 1 << at
      continue
    }
    if (attempt <= 1 || attempt > lastAttempt) continue
    // Only a push consumer's change of the time proves a failure. Others also extend whole batches.
    if (attempt === lastAttempt && (timeouts > 0 || pushConsumer === undefined)) lastMask |= 1 << at
    if (timeouts >= SUSPECT_TIMEOUTS) mask |= 1 << at
  }
  return (mask | lastMask) === 0 ? undefined : { mask: mask | lastMask, lastMask }
}

/** A property names the attempt that has timed out, because later copies may inherit it. */
function timeoutsOfRetry(bytes: Buffer, messageAt: number): number {
  if (numberIn(bytes, messageAt, TIMED_OUT) !== msgReconsumeTimes(bytes, messageAt)) return 0
  return numberIn(bytes, messageAt, TIMEOUT_COUNT) || 1
}

function numberIn(bytes: Buffer, messageAt: number, property: Buffer): number | undefined {
  const { start, end } = msgPropertiesRange(bytes, messageAt, range)
  const value = findProperty(bytes, start, end, property, range)
  return value && Number(bytes.toString('latin1', value.start, value.end))
}
