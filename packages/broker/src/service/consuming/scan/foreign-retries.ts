/**
 * Takes out of a scan the retries of other consumer groups, and those of a deleted topic whose name
 * a new one has. The consumer group passes them like messages that its filter rejects.
 */
import {
  decodeMessage,
  isRetryTopic,
  PropertyName,
  ResponseCode,
  type StoredMessage,
} from '@ringledger/protocol'
import { orWhenCorrupt } from '@ringledger/store'
import type { QueueView } from '../../common/context/store-view.ts'
import { isOfEarlierTopic } from '../../common/messages/real-queue.ts'
import type { Needs } from '../context.ts'
import { isForeign, mayBeShared, retryAt } from '../groups/retry-owners.ts'
import type { PullScan } from './pull-scan.ts'

export function dropForeignRetries(
  scan: PullScan,
  queue: QueueView,
  group: string,
  context: Needs<'store'>,
): void {
  const { count, queueOffsets, physicalOffsets, history } = scan
  if (count === 0 || !isRetryTopic(queue.topic)) return
  const { reads, state } = context.store
  const isShared = mayBeShared(context, queue.topic, group)
  const firstPosition = history ? 0 : (physicalOffsets[0] as number)
  if (!isShared && firstPosition >= state.deletions.lastPosition) return
  scan.count = scan.unitCount = scan.totalBytes = 0
  for (let at = 0; at < count; at++) {
    const offset = queueOffsets[at] as number
    const fetched = history?.messageAt(offset)
    const retry = fetched
      ? orWhenCorrupt(undefined, () => decodeMessage(fetched, 0))
      : retryAt(context, queue, offset, physicalOffsets[at] as number)
    // An unreadable one stays, so that its reader has it repaired.
    const isDropped =
      retry !== undefined &&
      (isOutdated(retry, context) || (isShared && isForeign(context, retry, group)))
    if (!isDropped) scan.keep(scan, at)
  }
  reads.abortIfMissed()
  if (scan.count > 0) return
  scan.end(ResponseCode.PULL_RETRY_IMMEDIATELY, 'NO_MATCHED_MESSAGE', scan.nextBeginOffset)
}

/** A POP retry goes with its topic. Its `RETRY_TOPIC` may be that of a forwarded message. */
function isOutdated(
  { properties, physicalOffset }: StoredMessage,
  context: Needs<'store'>,
): boolean {
  if (properties.has(PropertyName.FIRST_POP_TIME)) return false
  return isOfEarlierTopic(properties.get(PropertyName.RETRY_TOPIC) ?? '', physicalOffset, context)
}
