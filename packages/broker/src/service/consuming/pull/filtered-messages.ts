/**
 * A lite pull consumer commits only the offset after its last message, so the messages that its
 * filter rejects from there on would count as lag, and later as expired. The leader notes how far
 * they reach. Invariant: this changes the accounting, but never an offset or a delivery.
 */

import { RequestCode, ResponseCode } from '@ringledger/protocol'
import type { Ticket } from '../../common/context/request.ts'
import type { QueueView } from '../../common/context/store-view.ts'
import type { ConsumingContext } from '../context.ts'
import { ownedPart } from '../scan/find-messages.ts'
import { runFiltered } from '../scan/pull-filter.ts'
import { PullScan } from '../scan/pull-scan.ts'
import { pullContestOf } from './own-subscriptions.ts'
import type { CheckedPull } from './pull-request.ts'

/** More than the pull's own scan, so that the accounting catches up with the consumer. */
const SCANS_PER_PULL = 2
const ONE_MESSAGE = { maxMessages: 1, maxBytes: Number.POSITIVE_INFINITY }

const earlier = new PullScan()

/** Call it within the pull's read attempt, with the result of its scan. */
export function noteFilteredMessages(
  scan: PullScan,
  checked: CheckedPull,
  ticket: Ticket,
  context: ConsumingContext,
): void {
  const { clock, offsets, role, store } = context
  const { topic, group, queueId } = checked.pull
  const { queue } = scan
  if (!role.serving || queue === undefined) return
  let offset: number
  if (scan.count > 0) {
    // After a change of the filter, a message that was rejected may pass.
    offset = scan.queueOffsets[0] as number
    if (offset >= offsets.count(topic, group, 'filteredTo', queueId)) return
  } else {
    if (scan.code === ResponseCode.PULL_OFFSET_MOVED) return
    const owned = ownedPart(checked, context)
    if (!mayLeaveFiltered(owned, ticket, context) || !offsets.hasAny(topic, group)) return
    // Another consumer may want what this filter rejects.
    if (pullContestOf(checked, context) !== undefined) return
    const known = Math.max(0, offsets.firstUnconsumed(topic, group, queueId))
    offset = skipRejected(queue, Math.max(known, scan.minOffset), owned, context)
    if (offset >= checked.pull.queueOffset) offset = Math.max(offset, scan.nextBeginOffset)
    if (offset <= known) return
  }
  if (!store.reads.hasMissed) offsets.noteFiltered(queue, group, offset, clock.monotonicMs())
}

/** Push consumers commit past the messages that their filter rejects. */
function mayLeaveFiltered(
  { pull, subscription }: CheckedPull,
  { code }: Ticket,
  { consumers }: ConsumingContext,
): boolean {
  if (!subscription.selector.hasTags && !subscription.selector.readsMessages) return false
  const isLitePull = code === RequestCode.LITE_PULL_MESSAGE
  return isLitePull || consumers.registered(pull.group)?.consumeType === 'CONSUME_ACTIVELY'
}

/**
 * Applies the filter to the messages before the pull's offset, and returns where it got. Other
 * replicas may have served them, or the consumer had not yet committed its last message.
 */
function skipRejected(
  queue: QueueView,
  fromOffset: number,
  checked: CheckedPull,
  context: ConsumingContext,
): number {
  const { coldReads } = context.store
  const { group } = checked.pull
  let queueOffset = fromOffset
  for (let count = 0; count < SCANS_PER_PULL && queueOffset < checked.pull.queueOffset; count++) {
    // A consumer at the end of its queue must not depend on the bucket.
    if (queue.isInHistory(queueOffset) || coldReads.delayMs(group) > 0) break
    const reader = { ...checked, pull: { ...checked.pull, queueOffset } }
    const coldBytes = runFiltered(earlier, queue, reader, ONE_MESSAGE, context)
    if (coldBytes > 0) coldReads.add(group, coldBytes)
    if (earlier.count > 0) return earlier.queueOffsets[0] as number
    if (earlier.code !== ResponseCode.PULL_RETRY_IMMEDIATELY) break
    queueOffset = earlier.nextBeginOffset
  }
  return queueOffset
}
