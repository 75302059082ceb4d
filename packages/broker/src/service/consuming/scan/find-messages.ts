/**
 * Finds a consumer's next messages in one queue, for pulls and pops alike. Runs as an attempt
 * (docs/design/reads.md). Owns the rule that every read of a backlog is counted, limited by the
 * consumer group's flow control, and followed by read-ahead.
 */

import { MAX_FRAME_BYTES, publicNameOf, ResponseCode } from '@ringledger/protocol'
import { QueueReaders } from '@ringledger/store'
import type { QueueView } from '../../common/context/store-view.ts'
import type { KnownMessage } from '../../common/messages/queue-reader.ts'
import { MAX_JITTER_MS } from '../../common/quotas/quotas.ts'
import type { Needs } from '../context.ts'
import { ownedSelector } from '../filters/lane-selector.ts'
import { withoutConsumedLetters } from '../filters/moved-letters.ts'
import type { Selector } from '../filters/selector.ts'
import type { Subscription } from '../groups/members/subscription.ts'
import { noteAdmitted } from './after-fetch.ts'
import { dropForeignRetries } from './foreign-retries.ts'
import { scanHistory } from './history-scan.ts'
import { type ReadQueue, runFiltered } from './pull-filter.ts'
import type { PullLimits, PullScan } from './pull-scan.ts'
import { verifySkipped } from './skipped-units.ts'

/** Further behind, a consumer reads its units from files even if the arena has the messages. */
const NEAR_UNITS = 1_024
/** A consumer that has had a backlog keeps it until it is this close to the end. */
const CAUGHT_UP_UNITS = 64

/** In place of a delay: the messages exceed the allowance. See `scan.neededBytes`. */
export const HELD_BACK: number = Number.POSITIVE_INFINITY

const first = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }

export interface WantedMessages {
  readonly pull: ReadQueue & { readonly group: string }
  readonly subscription: Subscription
  /** The socket's thread will copy what is in the arena, so that is too cheap to need a turn. */
  readonly leavesCopy?: boolean
}

/**
 * Returns 0 with the result in `scan`, whose messages are in memory. Otherwise flow control
 * applies: nothing was scanned, and the consumer group may read cold again after so many
 * milliseconds, or the result is `HELD_BACK`.
 */
export function findMessages(
  scan: PullScan,
  queue: QueueView | undefined,
  subscribed: WantedMessages,
  wantedLimits: PullLimits,
  context: Needs<'clock' | 'log' | 'random' | 'store'>,
  mayWait = true,
): number {
  const wanted = ownedPart(subscribed, context)
  const { pull } = wanted
  const { selector } = wanted.subscription
  const limits = shortened(wantedLimits)
  if (queue?.isInHistory(pull.queueOffset) && pull.queueOffset >= queue.minOffset) {
    return findInHistory(scan, queue, wanted, limits, context, mayWait)
  }
  const { coldReads, readAhead, reader, reads } = context.store
  reader.noteConsumer()
  const hasNext = queue?.unitAt(pull.queueOffset, first)
  if (hasNext && exceedsAllowance(first, selector, limits)) {
    scan.clear(queue)
    scan.neededBytes = first.sizeBytes
    return HELD_BACK
  }
  const isAdmitted = hasNext && first.sizeBytes <= (limits.allowance?.allowedBytes ?? 0)
  noteAdmitted(isAdmitted ? first.sizeBytes : 0)
  const isBacklog =
    queue !== undefined &&
    hasNext &&
    (!reader.isAtTail(first.physicalOffset) ||
      (queue.maxOffset - pull.queueOffset > CAUGHT_UP_UNITS && readAhead.knows(queue, pull.group)))
  const delayMs = isBacklog ? coldReads.delayMs(pull.group) : 0
  if (delayMs > 0 && reader.isCold(first.physicalOffset, first.sizeBytes)) {
    scan.clear(queue)
    return delayMs + context.random() * MAX_JITTER_MS
  }
  if (isBacklog && mayWait && needsTurn(wanted, context)) reads.awaitTurn()
  let coldBytes: number
  if (!selector.readsMessages) {
    scan.run(queue, pull.queueOffset, selector, limits)
    if (holdsBack(scan, limits)) return HELD_BACK
    coldBytes = reader.require(scan)
    if (queue && scan.unverified.length > 0) coldBytes += verifySkipped(scan, queue, context)
  } else {
    coldBytes = runFiltered(scan, queue, wanted, limits, context)
    if (holdsBack(scan, limits)) return HELD_BACK
  }
  if (queue) dropForeignRetries(scan, queue, pull.group, context)
  if (coldBytes > 0) coldReads.add(pull.group, coldBytes)
  const next = scan.nextBeginOffset
  if (queue === undefined || scan.code === ResponseCode.PULL_OFFSET_MOVED) return 0
  queue.readers ??= new QueueReaders()
  queue.readers.note(publicNameOf(pull.group), next, context.clock.monotonicMs())
  if (isBacklog || scan.maxOffset - next > NEAR_UNITS) {
    readAhead.advance(queue, pull.group, pull.queueOffset, next, selector)
  }
  return 0
}

/** Call it anew for each scan, because lanes open and close while a request waits. */
export function ownedPart<Wanted extends WantedMessages>(
  wanted: Wanted,
  { store }: Needs<'store'>,
): Wanted {
  const { pull, subscription } = wanted
  const unconsumed = withoutConsumedLetters(store.state.topics, pull, subscription.selector)
  const selector = ownedSelector(store.state.derived, pull, unconsumed)
  if (selector === subscription.selector) return wanted
  return { ...wanted, subscription: { ...subscription, selector } }
}

/** Lets `scan` list those of the messages that can be read from the log together. */
export function findKnown(scan: PullScan, queue: QueueView, known: readonly KnownMessage[]): void {
  scan.clear(queue)
  for (const { offset, physicalOffset, sizeBytes } of known) {
    if (!queue.isInHistory(offset)) scan.add(offset, physicalOffset, sizeBytes)
  }
}

function needsTurn(
  { leavesCopy, subscription }: WantedMessages,
  { store }: Needs<'store'>,
): boolean {
  if (!leavesCopy || subscription.selector.readsMessages) return true
  return !store.reader.isAtTail(first.physicalOffset)
}

function shortened(limits: PullLimits): PullLimits {
  const { allowance, maxBytes } = limits
  if (allowance === undefined || allowance.isAllOrNothing || allowance.allowedBytes >= maxBytes) {
    return limits
  }
  return { ...limits, maxBytes: allowance.allowedBytes }
}

/** Discards the result of a scan that exceeds the allowance. */
function holdsBack(scan: PullScan, { allowance }: PullLimits): boolean {
  if (allowance === undefined || scan.totalBytes <= allowance.allowedBytes) return false
  scan.neededBytes = scan.sizesBytes[0] as number
  scan.clear(scan.queue)
  return true
}

/**
 * Decides by the next unit alone. A consumer that is held back then takes no turn from those with a
 * backlog, and an SQL92 filter does not read the message at every attempt.
 */
function exceedsAllowance(
  { sizeBytes, tagsCode }: typeof first,
  selector: Selector,
  { allowance }: PullLimits,
): boolean {
  if (allowance === undefined || sizeBytes <= allowance.allowedBytes) return false
  // A larger size is corrupt, which the scan reports.
  return sizeBytes <= MAX_FRAME_BYTES && selector.mayMatch(tagsCode)
}

function findInHistory(
  scan: PullScan,
  queue: QueueView,
  { pull: { group, queueOffset: offset }, subscription }: WantedMessages,
  limits: PullLimits,
  context: Needs<'random' | 'store'>,
  mayWait: boolean,
): number {
  const { coldReads, history, reads } = context.store
  const delayMs = coldReads.delayMs(group)
  if (delayMs > 0) {
    scan.clear(queue)
    return delayMs + context.random() * MAX_JITTER_MS
  }
  const run = history.runAt(queue, offset)
  if (mayWait) reads.awaitTurn()
  const coldBytes = scanHistory(scan, queue, { run, offset }, subscription.selector, limits)
  if (holdsBack(scan, limits)) return HELD_BACK
  coldReads.add(group, coldBytes)
  dropForeignRetries(scan, queue, group, context)
  // Not for a reader that only looks at a few messages.
  const isWellInto = 8 * (scan.nextBeginOffset - run.fromOffset) >= run.endOffset - run.fromOffset
  if (isWellInto) history.prefetch(queue, run.endOffset, run)
  return 0
}
