/**
 * Pulls with an SQL92 filter or with lanes: scans the queue in steps and keeps the matching
 * messages. Invariant: one pull scans a bounded part of the queue. If nothing matches, the client
 * continues after that part, so other clients are served in between.
 */

import { MAX_FILTER_MESSAGES } from '@ringledger/hot-path'
import { ResponseCode } from '@ringledger/protocol'
import type { QueueView } from '../../common/context/store-view.ts'
import { isBatchOf, isOfQueue, readInto } from '../../common/messages/read-message.ts'
import type { Needs } from '../context.ts'
import { isInStretch, type Selector } from '../filters/selector.ts'
import type { Subscription } from '../groups/members/subscription.ts'
import { type PullLimits, PullScan } from './pull-scan.ts'

/** A pull stops after the step that reaches this number of scanned messages, */
const MAX_MESSAGES = 4_096
/** or this duration, or before a step whose messages are not in memory. */
const MAX_SCAN_MS = 4
/** Size of the first step. Later steps grow up to fourfold while they stay fast. */
const FIRST_STEP_MESSAGES = 32
/** Of a step that only has to complete the response. */
const MIN_STEP_MESSAGES = 8
const STEP_GROWTH = 4
const QUICK_STEP_MS = 1
const STEP_BYTES = 512 * 1024

/** Larger messages get a buffer of their own. */
const usualMessage = Buffer.allocUnsafeSlow(64 * 1024)

type Reading = Needs<'clock' | 'log' | 'store'>
export type ReadQueue = Readonly<{ topic: string; queueId: number; queueOffset: number }>

/** The messages of one step. */
const step = new PullScan()

/** Returns the bytes of the cold messages that it has passed or kept. */
export function runFiltered(
  scan: PullScan,
  queue: QueueView | undefined,
  { pull, subscription }: { readonly pull: ReadQueue; readonly subscription: Subscription },
  limits: PullLimits,
  context: Reading,
): number {
  const { selector } = subscription
  const { reader } = context.store
  if (!selector.readsMessages) {
    scan.run(queue, pull.queueOffset, selector, limits)
    return reader.require(scan)
  }
  scan.clear(queue)
  const sizer = new StepSizer(context.clock.monotonicMs(), limits)
  let next = pull.queueOffset
  let coldBytes = 0
  do {
    step.run(queue, next, selector, sizer.stepLimits)
    if (step.code !== ResponseCode.SUCCESS) {
      if (sizer.scannedCount === 0) {
        scan.corruptOffset = step.corruptOffset
        scan.end(step.code, step.remark, step.nextBeginOffset)
        return 0
      }
      next = Math.max(next, step.nextBeginOffset)
      break
    }
    if (sizer.scannedCount > 0 && !reader.has(step)) break
    const stepColdBytes = reader.require(step)
    const endedAt = keepPassing(scan, selector, pull, limits, context)
    if (endedAt < step.count) {
      next = step.queueOffsets[endedAt] as number
      // The next pull scans the rest again, and pays for it.
      step.count = endedAt
      if (stepColdBytes > 0) coldBytes += reader.require(step)
      break
    }
    coldBytes += stepColdBytes
    next = step.nextBeginOffset
  } while (sizer.shouldContinue(scan, context))
  if (scan.count > 0) scan.end(ResponseCode.SUCCESS, 'FOUND', next)
  else scan.end(ResponseCode.PULL_RETRY_IMMEDIATELY, 'NO_MATCHED_MESSAGE', next)
  return coldBytes
}

/** Decides whether another step follows, and how much of the queue it scans. */
class StepSizer {
  readonly stepLimits = {
    maxMessages: FIRST_STEP_MESSAGES,
    maxBytes: STEP_BYTES,
  }
  scannedCount = 0
  readonly #startMs: number
  readonly #wanted: number
  #stepMs: number

  constructor(nowMs: number, { maxMessages }: PullLimits) {
    this.#wanted = maxMessages
    this.#startMs = nowMs
    this.#stepMs = nowMs
  }

  /** Call after each step, with the matches so far. */
  shouldContinue({ unitCount }: PullScan, { clock }: Reading): boolean {
    if (unitCount >= this.#wanted) return false
    const nowMs = clock.monotonicMs()
    this.scannedCount += step.count
    if (nowMs - this.#stepMs < QUICK_STEP_MS) {
      // Scanning past the last requested match would be wasted work.
      const likelyEnd = Math.ceil((this.scannedCount * (this.#wanted - unitCount)) / unitCount)
      const longest = Math.min(STEP_GROWTH * this.stepLimits.maxMessages, MAX_FILTER_MESSAGES)
      this.stepLimits.maxMessages = Math.max(MIN_STEP_MESSAGES, Math.min(likelyEnd, longest))
    }
    this.#stepMs = nowMs
    return this.scannedCount < MAX_MESSAGES && nowMs - this.#startMs < MAX_SCAN_MS
  }
}

/** Returns the index of the first message of the step that is left to the next pull. */
function keepPassing(
  scan: PullScan,
  selector: Selector,
  pull: ReadQueue,
  limits: PullLimits,
  context: Reading,
): number {
  const { reader } = context.store
  const { topic, queueId } = pull
  const shortcut = selector.shortcutAt(step.physicalOffsets[0] as number)
  const { program, passesAll } = shortcut
  const isFiltered =
    program !== undefined &&
    reader.prepareFilter({ program, topic, queueId }) &&
    reader.filter(step)
  for (let at = 0; at < step.count; at++) {
    if (scan.unitCount >= limits.maxMessages) return at
    const units = step.units[at] as number
    const applies = isInStretch(shortcut, step.physicalOffsets[at] as number)
    let isKnown: boolean | undefined
    if (applies && units === 1) isKnown = isFiltered ? reader.passes(at) : passesAll || undefined
    if (!(isKnown ?? isWanted(selector, at, pull, context))) continue
    const sizeBytes = step.sizesBytes[at] as number
    const isFull =
      scan.unitCount + units > limits.maxMessages || scan.totalBytes + sizeBytes > limits.maxBytes
    if (scan.count > 0 && isFull) return at
    scan.keep(step, at)
  }
  return step.count
}

/** Also true for an unreadable message, so that the corruption is reported and repaired. */
function isWanted(selector: Selector, at: number, pull: ReadQueue, context: Reading): boolean {
  const sizeBytes = step.sizesBytes[at] as number
  const bytes = sizeBytes <= usualMessage.length ? usualMessage : Buffer.allocUnsafe(sizeBytes)
  const queueOffset = step.queueOffsets[at] as number
  const units = step.units[at] as number
  const isThere =
    readInto(step.physicalOffsets[at] as number, sizeBytes, bytes, 0, context) &&
    isOfQueue(bytes, 0, pull, queueOffset) &&
    (units === 1 || isBatchOf(bytes, 0, queueOffset, units))
  return !isThere || selector.matches(bytes, 0)
}
