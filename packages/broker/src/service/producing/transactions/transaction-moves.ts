/**
 * Moves the messages of open and abandoned transactions for `PendingMover`. The copy of a half
 * message is a new open transaction, and an op message ends the original. If a failover parts the
 * two, the next leader finds the copy in the key index, and it alone counts.
 */

import { type MessageView, PropertyName, SystemTopic } from '@ringledger/protocol'
import type { StateRecord } from '@ringledger/store/state'
import { applied, confirmLeadership } from '../../common/context/change-responses.ts'
import { exclusively } from '../../common/context/exclusively.ts'
import { loaded, type Steps } from '../../common/context/sliced-requests.ts'
import { type QueueView, unitOf } from '../../common/context/store-view.ts'
import type { TermScope } from '../../common/context/term.ts'
import type { Movable, MovableQueue, MovedBatch } from '../../common/messages/moved-messages.ts'
import { MoveWrites } from '../../common/messages/moved-messages.ts'
import { encodeCopy } from '../../common/messages/put-message.ts'
import { awaitsDeletion, isDiscarded } from '../../common/messages/real-queue.ts'
import type { ProducingContext } from '../context.ts'
import { firstAbandonedOffset, isUnresolved } from './abandoned.ts'
import { keyedCopy, wasReplaced } from './half-message.ts'
import { EndedOps } from './op-messages.ts'
import { GROUP } from './outcome-log.ts'
import type { LeaderState, Transactions } from './transactions.ts'

const ABANDONED = SystemTopic.TRANS_CHECK_MAX_TIME
/**
 * A new leader replays the outcomes from the oldest open transaction on. Those without a producer
 * move when they are this far behind, and further for each of them, which bounds the copying.
 */
const MAX_OFFSETS_BEHIND = 100_000
const OFFSETS_BEHIND_PER_OPEN = 16

export class TransactionMoves implements Movable {
  readonly #context: ProducingContext
  readonly #transactions: Transactions
  readonly #ops: EndedOps
  /** The report of the round of check-backs that was last looked at. */
  #seen: unknown

  constructor(context: ProducingContext, transactions: Transactions) {
    this.#context = context
    this.#transactions = transactions
    this.#ops = new EndedOps(context)
  }

  *queues(): Generator<MovableQueue | undefined> {
    const { queues } = this.#context.store
    const halves = queues.find(SystemTopic.TRANS_HALF, 0)
    const { leading } = this.#transactions
    if (halves !== undefined && leading?.outcomes.isRead) yield this.#open(halves, leading)
    const abandoned = queues.find(ABANDONED, 0)
    yield abandoned && this.#abandoned(abandoned)
  }

  takeWantedPosition(): number {
    const { leading } = this.#transactions
    const reported = leading?.checkBack.unchecked.reported
    if (leading === undefined || reported === this.#seen) return 0
    this.#seen = reported
    const { queues, reads } = this.#context.store
    const halves = queues.find(SystemTopic.TRANS_HALF, 0)
    if (halves === undefined || reported?.length === 0) return 0
    const { table } = leading.outcomes
    const { maxOffset } = halves
    const limit = MAX_OFFSETS_BEHIND + OFFSETS_BEHIND_PER_OPEN * table.countOpen(maxOffset)
    if (maxOffset - table.floor <= limit) return 0
    const middle = maxOffset - Math.ceil(limit / 2)
    return reads.blocking('retention', () => unitOf(halves, middle)?.physicalOffset ?? 0)
  }

  #open(queue: QueueView, leading: LeaderState): MovableQueue {
    const { table } = leading.outcomes
    return {
      queue,
      read(from, maxUnits, visit) {
        const { minOffset, maxOffset } = queue
        let offset = table.nextOpen(Math.max(from, minOffset), maxOffset)
        const end = Math.min(maxOffset, offset + maxUnits)
        for (; offset < end; offset = table.nextOpen(offset + 1, end)) {
          const { physicalOffset = 0, sizeBytes = 0 } = unitOf(queue, offset) ?? {}
          visit(offset, physicalOffset, sizeBytes)
        }
        return end
      },
      move: (batch) => this.#moveOpen(batch, leading),
    }
  }

  *#moveOpen({ messages, lostOffsets }: MovedBatch, leading: LeaderState): Steps<boolean> {
    const context = this.#context
    const { checkBack, completions, outcomes } = leading
    const obsolete = yield* this.#those(messages, (half) => {
      const isOld = half.queueOffset < outcomes.ownFrom
      return (isOld && wasReplaced(context, half)) || completions.isDone(half)
    })
    if (this.#transactions.leading !== leading) return false
    const isOpen = (offset: number): boolean =>
      !outcomes.table.hasEnded(offset) && !completions.isEnding(offset)
    const writes = new MoveWrites(context)
    const ended: number[] = []
    const end = (offset: number): void => {
      writes.add(SystemTopic.TRANS_OP_HALF, 0, this.#ops.encode(offset))
      ended.push(offset)
    }
    for (const offset of lostOffsets.filter(isOpen)) end(offset)
    for (const half of messages) {
      if (!isOpen(half.queueOffset) || awaitsDeletion(half, context)) continue
      if (!obsolete.has(half) && !isDiscarded(half, context)) {
        const copy = keyedCopy(half)
        // Also by this property, a leader of 0.7.0 knows that it must look for an earlier commit.
        copy.properties.set(PropertyName.TRANSACTION_CHECK_TIMES, `${checkBack.checksOf(half)}`)
        writes.add(SystemTopic.TRANS_HALF, 0, encodeCopy(context, copy))
      }
      end(half.queueOffset)
    }
    if (ended.length === 0) return true
    for (const offset of ended) completions.moving.add(offset)
    // Until the key index has the copies, an outcome for one of these would miss its transaction.
    leading.moved = {
      lastOffset: Math.max(lostOffsets.at(-1) ?? 0, ended.at(-1) ?? 0),
      endPosition: Number.POSITIVE_INFINITY,
    }
    let endPosition = 0
    try {
      const last = (yield* writes.append()).at(-1)!
      endPosition = last.endPosition
      outcomes.onEnded(ended, last.queueOffset)
    } finally {
      completions.moving.clear()
      leading.moved = { ...leading.moved, endPosition }
    }
    // The next batch replaces `moved`.
    yield* confirmLeadership(context)
    return true
  }

  #abandoned(queue: QueueView): MovableQueue {
    const context = this.#context
    return {
      queue,
      holder: { kind: 'abandonedTransactions', group: '', topic: ABANDONED },
      read: (from, maxUnits, visit) =>
        queue.read(Math.max(from, firstAbandonedOffset(context)), maxUnits, (...unit) => {
          visit(unit[0], unit[1], unit[2])
          return true
        }),
      move: (batch) =>
        exclusively(context, ABANDONED, this.#moveAbandoned(queue, batch, context.role.scope)),
    }
  }

  /** The offset from which they are reported passes the originals, as after a discard. */
  *#moveAbandoned(queue: QueueView, batch: MovedBatch, scope: TermScope): Steps<boolean> {
    const context = this.#context
    const { messages, lostOffsets } = batch
    // A copy that followed a resumption or a late commit would seem unresolved.
    const resolutions = this.#transactions.resolutions
    yield* confirmLeadership(context)
    const unresolved = yield* this.#those(messages, (message) => isUnresolved(message, context))
    if (scope.isOver || queue.deleted || resolutions !== this.#transactions.resolutions)
      return false
    const writes = new MoveWrites(context)
    for (const message of unresolved) {
      if (awaitsDeletion(message, context)) return false
      if (message.queueOffset < firstAbandonedOffset(context) || isDiscarded(message, context))
        continue
      writes.add(ABANDONED, 0, encodeCopy(context, keyedCopy(message)))
    }
    yield* writes.append()
    const next = Math.max(messages.at(-1)?.queueOffset ?? -1, lostOffsets.at(-1) ?? -1) + 1
    const record: StateRecord = { kind: 'offsets', entries: [[ABANDONED, GROUP, 0, next]] }
    const isDue = (): boolean =>
      !scope.isOver && !queue.deleted && next > firstAbandonedOffset(context)
    context.changes.urgeOffsets()
    yield* applied([record], (one) => (isDue() ? one : undefined), context)
    return true
  }

  /** `isMeant` may read. */
  *#those(
    messages: readonly MessageView[],
    isMeant: (message: MessageView) => boolean,
  ): Steps<Set<MessageView>> {
    const found = new Set<MessageView>()
    for (const message of messages) {
      if (yield* loaded(this.#context, () => isMeant(message))) found.add(message)
      yield
    }
    return found
  }
}
