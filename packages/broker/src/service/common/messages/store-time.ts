/** Looks up the store timestamp of a queue offset, for statistics and admin queries. */

import { orWhenCorrupt, orWhenPending } from '@ringledger/store'
import type { Needs } from '../context/context.ts'
import type { QueueView } from '../context/store-view.ts'

const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }

/** When the message at that offset was stored; -1 when it is not there, or cannot be read now. */
export function storeTimeAt(
  context: Needs<'store'>,
  queue: QueueView | undefined,
  queueOffset: number,
): number {
  // Callers ask for many queues, whose reads are thus fetched together.
  return orWhenPending(-1, () => {
    if (queue === undefined || !queue.unitAt(queueOffset, unit)) return -1
    const { physicalOffset, sizeBytes } = unit
    return orWhenCorrupt(-1, () => context.store.reader.storeTimestampAt(physicalOffset, sizeBytes))
  })
}
