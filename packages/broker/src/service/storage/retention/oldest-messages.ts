/** Finds the oldest unfinished messages, for retention and for `deleteConsumedCommitLog`. */

import { SystemTopic } from '@ringledger/protocol'
import { orWhenCorrupt } from '@ringledger/store'
import { loaded, type Steps } from '../../common/context/sliced-requests.ts'
import { type QueueView, type StoreView, unitOf } from '../../common/context/store-view.ts'
import type { Backlog } from '../../consuming/api.ts'
import type { Needs } from '../context.ts'
import type { Holder, OnHold } from './holds.ts'

/** What the log holds for a backlog, or undefined for nothing. It may read. */
export type HoldOf = (backlog: Backlog) => { offset: number; holder: Holder } | undefined

/**
 * Visits open transactions and backlogs, and returns the position up to which that is complete: a
 * message that moves to another queue during the search arrives beyond it. @throws RequestError
 */
export function* searchHolds(
  context: Needs<'consuming' | 'retention' | 'store'>,
  holdOf: HoldOf,
  hold: OnHold,
  options: { isWanted: (topic: string) => boolean; skipsUnread: boolean },
): Steps<number> {
  const { consuming, retention, store } = context
  const { dispatchedPosition } = store
  const position = yield* loaded(context, () => retention.openTransactionPosition)
  hold(position, { kind: 'openTransactions', group: '', topic: SystemTopic.TRANS_HALF })
  const visit = (backlog: Backlog): void => {
    const { queue } = backlog
    const found = holdOf(backlog)
    if (found === undefined) return
    const offset = Math.max(found.offset, queue.loggedMinOffset)
    if (offset < queue.maxOffset) hold(positionOf(store, queue, offset), found.holder)
  }
  yield* consuming.forEachBacklog(options.isWanted, visit, options)
  return dispatchedPosition
}

/** A corrupt unit must not make a message look newer, so it holds back the whole log. */
function positionOf(store: StoreView, queue: QueueView, offset: number): number {
  const unit = unitOf(queue, offset)
  const isIntact =
    unit !== undefined &&
    orWhenCorrupt(-1, () => store.reader.sizeAt(unit.physicalOffset)) === unit.sizeBytes
  return isIntact ? unit.physicalOffset : 0
}
