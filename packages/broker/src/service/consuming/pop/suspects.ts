/**
 * Decides which messages are suspects. A timeout does not tell which of a consumer's messages has
 * stopped it, so a message that keeps timing out is delivered alone (`isolation.ts`). Invariant:
 * the decision uses only what is in the log, so the next leader makes the same one.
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
import type { Needs } from '../context.ts'
import type { Checkpoint } from './checkpoint.ts'
import { countAfter, countsAsAttempt } from './order/order-state.ts'
import type { OrderWindow } from './order/window.ts'
import type { PopRequest } from './pop-request.ts'
import type { ScannedQueue } from './scanned-messages.ts'

/** Earlier timeouts are mostly restarts and outages, after which batches recover much faster. */
const FIRST_ISOLATED_ATTEMPT = 4
const TIMED_OUT = Buffer.from(PropertyName.TIMED_OUT_ATTEMPT)
const range = new ByteRange()

/** Whether an unordered delivery ends without a word from its consumer. */
export function endsInSilence({ former, isRenewed }: Checkpoint): boolean {
  return former === undefined || isRenewed
}

/** The index of the first suspect; -1 if there is none. Only an ordered pop has a `window`. */
export function firstSuspectIn(
  { subscriptionGroups }: Needs<'subscriptionGroups'>,
  { group, attemptId, pushConsumer }: Pick<PopRequest, 'group' | 'attemptId' | 'pushConsumer'>,
  { topic, offsets, bytes }: ScannedQueue,
  window: OrderWindow | undefined,
): number {
  const isRetry = isRetryTopic(topic)
  if (!isRetry && window === undefined) return -1
  const retries = subscriptionGroups.get(group)?.retryMaxTimes ?? -1
  const lastAttempt = retries >= 0 ? retries + 1 : Number.POSITIVE_INFINITY
  for (let at = 0, start = 0; start < bytes.length; at++, start += msgTotalSize(bytes, start)) {
    const offset = offsets[at] as number
    const last = window?.headAt(offset)?.delivery
    const bit = last?.bitOf(offset) ?? 0
    let attempt = 1 + (isRetry ? msgReconsumeTimes(bytes, start) : 0)
    let hasTimedOut: boolean
    if (last === undefined || bit === 0) {
      hasTimedOut = isRetry && timedOutAttemptOf(bytes, start) === attempt - 1
    } else if (countsAsAttempt(last, bit, attemptId)) {
      attempt += countAfter(last, bit, attemptId)
      hasTimedOut = ((last.order?.changedMask ?? 0) & bit) === 0
    } else if (last.order?.isAlone) return at
    else continue
    if (isSuspect(attempt, lastAttempt, hasTimedOut, pushConsumer !== undefined)) return at
  }
  return -1
}

function isSuspect(
  attempt: number,
  lastAttempt: number,
  hasTimedOut: boolean,
  isPush: boolean,
): boolean {
  if (attempt <= 1 || attempt > lastAttempt) return false
  // Only a push consumer's change of the time proves a failure. Others also extend whole batches.
  if (attempt === lastAttempt) return hasTimedOut || !isPush
  return hasTimedOut && attempt >= FIRST_ISOLATED_ATTEMPT
}

/** The property names the attempt, because later copies of the message may inherit it. */
function timedOutAttemptOf(bytes: Buffer, messageAt: number): number | undefined {
  const { start, end } = msgPropertiesRange(bytes, messageAt, range)
  const value = findProperty(bytes, start, end, TIMED_OUT, range)
  return value && Number(bytes.toString('latin1', value.start, value.end))
}
