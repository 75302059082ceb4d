/**
 * Finds a consumer's next messages below the local log, with the limits, tags and filter of
 * `PullScan`. Runs as an attempt. Invariant: the next offset passes only messages that were read.
 */
import { javaHashCodeOfUtf8, msgPhysicalOffset, ResponseCode } from '@ringledger/protocol'
import { MessageScan } from '@ringledger/store'
import type { QueueView } from '../../common/context/store-view.ts'
import type { HistoryRun } from '../../common/history/history-run.ts'
import type { Selector } from '../filters/selector.ts'
import type { PullLimits, PullScan } from './pull-scan.ts'

/** One pull scans a bounded number of messages, so other clients are served in between. */
const MAX_SCANNED = 2_048

const message = new MessageScan()

/** `run` has `offset`. Returns the bytes of the messages that it has scanned. */
export function scanHistory(
  scan: PullScan,
  queue: QueueView,
  { run, offset }: { readonly run: HistoryRun; readonly offset: number },
  selector: Selector,
  limits: PullLimits,
): number {
  scan.clear(queue)
  scan.history = run
  const maxMessages = Math.max(1, Math.min(limits.maxMessages, scan.queueOffsets.length))
  const first = Math.max(offset, run.firstOffset)
  const end = Math.min(run.endOffset, queue.maxOffset, first + MAX_SCANNED)
  let next = first
  for (; next < end && scan.count < maxMessages; next++) {
    const start = run.startOf(next)
    const sizeBytes = run.startOf(next + 1) - start
    if (!isWanted(run, start, sizeBytes, selector)) continue
    if (scan.count > 0 && scan.totalBytes + sizeBytes > limits.maxBytes) break
    scan.add(next, msgPhysicalOffset(run.bytes, start), sizeBytes)
  }
  if (scan.count > 0) scan.end(ResponseCode.SUCCESS, 'FOUND', next)
  else scan.end(ResponseCode.PULL_RETRY_IMMEDIATELY, 'NO_MATCHED_MESSAGE', next)
  return run.startOf(next) - run.startOf(first)
}

function isWanted(
  { bytes, view }: HistoryRun,
  start: number,
  sizeBytes: number,
  selector: Selector,
): boolean {
  if (selector.readsMessages) return selector.matches(bytes, start)
  if (!selector.hasTags) return true
  const result = message.scan(bytes, view, start, sizeBytes, msgPhysicalOffset(bytes, start))
  if (result !== 'ok') return true
  return selector.mayMatch(javaHashCodeOfUtf8(bytes, message.tagsStart, message.tagsEnd))
}
