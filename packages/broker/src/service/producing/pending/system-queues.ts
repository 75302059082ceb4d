/** The stored queues in which messages wait for their own topic, and which of their messages do. */
import { SystemTopic } from '@ringledger/protocol'
import type { MessageView, PendingKind } from '@ringledger/protocol/internal'
import { carriedMarkOf, isWaitingMark } from '@ringledger/store/state'
import type { Needs } from '../../common/context/context.ts'
import { isOfDeletedTopic } from '../../common/messages/real-queue.ts'
import { firstAbandonedOffset, isUnresolved } from '../transactions/abandoned.ts'
import { savedOffset } from '../transactions/outcome-log.ts'

export interface SystemQueue {
  readonly topic: string
  readonly queueId: number
  /** No earlier message is pending. */
  readonly firstOffset: number
  /** For queues whose messages end out of order. Reads nothing, and never becomes false again. */
  hasEnded?(offset: number): boolean
  /** Undefined if the message shows that it is not pending. May read. */
  kindOf(message: MessageView): PendingKind | undefined
}

/** Abandoned transactions come first, so that millions of timer messages cannot hide them. */
export function systemQueues(context: Needs<'openWork' | 'store'>): SystemQueue[] {
  const { store } = context
  const { transactions } = context.openWork()
  const levels = Array.from(
    { length: store.storedDelayLevels },
    (_, queueId): SystemQueue => ({
      topic: SystemTopic.SCHEDULE,
      queueId,
      firstOffset: store.state.delayOffset(queueId + 1),
      kindOf: (message) => (isOfDeletedTopic(message, context) ? undefined : 'delayed'),
    }),
  )
  return [
    {
      topic: SystemTopic.TRANS_CHECK_MAX_TIME,
      queueId: 0,
      firstOffset: firstAbandonedOffset(context),
      kindOf: (message) => (isUnresolved(message, context) ? 'abandoned' : undefined),
    },
    {
      topic: SystemTopic.TRANS_HALF,
      queueId: 0,
      firstOffset: savedOffset(store, SystemTopic.TRANS_HALF),
      hasEnded: (offset) => transactions.isOpen(offset) === false,
      kindOf: () => 'half',
    },
    ...levels,
    {
      topic: SystemTopic.TIMER,
      queueId: 0,
      firstOffset: store.timers.floor,
      hasEnded: (offset) => store.timers.isDone(offset),
      kindOf: (message) => {
        if (!isWaitingMark(message.preparedTransactionOffset)) return undefined
        if (isOfDeletedTopic(message, context)) return undefined
        return carriedMarkOf(message.properties) > 0 ? 'delayed' : 'timer'
      },
    },
  ]
}
