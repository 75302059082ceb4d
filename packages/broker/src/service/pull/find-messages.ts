/**
 * Finds a consumer's next messages in one queue, for pulls and pops alike. Runs as an attempt
 * (docs/design/reads.md). Owns the rule that every read of a backlog is counted, limited by the
 * consumer group's flow control, and followed by read-ahead.
 */
import { ResponseCode } from '@ringledger/protocol'
import type { Needs } from '../context/context.ts'
import type { QueueView } from '../context/store-view.ts'
import { passesTags, type Subscription } from '../groups/subscription.ts'
import { runFiltered } from './pull-filter.ts'
import type { PullRequest } from './pull-request.ts'
import type { PullLimits, PullScan } from './pull-scan.ts'

/** A consumer that is further behind has a backlog, even if its messages are in memory. */
const NEAR_UNITS = 1_024
/** So that the queues of a consumer group that waits do not always resume in the same order. */
const MAX_JITTER_MS = 10

export interface WantedMessages {
  readonly pull: Pick<PullRequest, 'group' | 'topic' | 'queueId' | 'queueOffset'>
  readonly subscription: Subscription
}

/**
 * Returns 0 with the result in `scan`, whose messages are in memory. Otherwise flow control
 * applies: nothing was scanned, and the consumer group may read cold again after so many
 * milliseconds.
 */
export function findMessages(
  scan: PullScan,
  queue: QueueView | undefined,
  wanted: WantedMessages,
  limits: PullLimits,
  context: Needs<'clock' | 'log' | 'random' | 'store'>,
  mayWait = true,
): number {
  const { pull, subscription } = wanted
  const { coldReads, readAhead, reader, reads } = context.store
  reader.noteConsumer()
  if (mayWait && (queue?.maxOffset ?? 0) - pull.queueOffset > NEAR_UNITS) reads.awaitTurn()
  const delayMs = coldReads.delayMs(pull.group)
  if (delayMs > 0 && isCold(queue, pull.queueOffset, context)) {
    scan.clear(queue)
    return delayMs + context.random() * MAX_JITTER_MS
  }
  let coldBytes: number
  if (subscription.filter?.condition === undefined) {
    scan.run(queue, pull.queueOffset, subscription, limits)
    coldBytes = reader.require(scan)
  } else coldBytes = runFiltered(scan, queue, wanted, limits, context)
  if (coldBytes > 0) coldReads.add(pull.group, coldBytes)
  const next = scan.nextBeginOffset
  const isBehind = coldBytes > 0 || scan.maxOffset - next > NEAR_UNITS
  if (isBehind && queue !== undefined && scan.code !== ResponseCode.PULL_OFFSET_MOVED) {
    const isWanted = (tagsCode: number): boolean => passesTags(subscription, tagsCode)
    readAhead.advance(queue, pull.group, pull.queueOffset, next, isWanted)
  }
  return 0
}

function isCold(queue: QueueView | undefined, offset: number, { store }: Needs<'store'>): boolean {
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  if (queue === undefined || !queue.unitAt(offset, unit)) return false
  return store.reader.isCold(unit.physicalOffset, unit.sizeBytes)
}
