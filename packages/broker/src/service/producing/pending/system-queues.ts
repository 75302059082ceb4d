/** The stored queues in which messages wait for their own topic, and which of their messages do. */

import type { MessageView, PendingKind } from '@ringledger/protocol'
import { PropertyName, SystemTopic } from '@ringledger/protocol'
import { timerDueMs } from '@ringledger/store'
import { carriedMarkOf, isWaitingMark } from '@ringledger/store/state'
import { unitOf } from '../../common/context/store-view.ts'
import { readWaiting } from '../../common/messages/read-or-repair.ts'
import { isDiscarded } from '../../common/messages/real-queue.ts'
import type { Needs } from '../context.ts'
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
      kindOf: (message) => (isDiscarded(message, context) ? undefined : 'delayed'),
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
      kindOf: (message) => (isDiscarded(message, context) ? undefined : 'half'),
    },
    ...levels,
    {
      topic: SystemTopic.TIMER,
      queueId: 0,
      firstOffset: store.timers.floor,
      hasEnded: (offset) => store.timers.isDone(offset),
      kindOf: (message) => {
        if (!isWaitingMark(message.preparedTransactionOffset)) return undefined
        if (isDiscarded(message, context)) return undefined
        return carriedMarkOf(message.properties) > 0 ? 'delayed' : 'timer'
      },
    },
  ]
}

export interface PendingMessage {
  readonly kind: PendingKind
  /** The topic that it waits for. */
  readonly topic: string
  readonly message: MessageView
  /** Wall time; Infinity for a transaction. */
  readonly dueMs: number
}

/** Blocks on the disk, which only a development broker can afford. */
export function* pendingMessages(
  context: Needs<'log' | 'openWork' | 'settings' | 'skipped' | 'store'>,
): Generator<PendingMessage> {
  const { queues } = context.store
  for (const { topic, queueId, firstOffset, hasEnded, kindOf } of systemQueues(context)) {
    const from = Math.max(firstOffset, queues.minOffset(topic, queueId))
    for (let offset = from; offset < queues.maxOffset(topic, queueId); offset++) {
      const message = hasEnded?.(offset) ? 'gone' : readWaiting(context, topic, queueId, offset)
      if (typeof message === 'string') continue
      const kind = kindOf(message)
      if (kind === undefined) continue
      const skippedMs = context.skipped.sinceStoredMs(message.physicalOffset)
      const dueMs = storedDueMs(context, message) - skippedMs
      yield { kind, topic: message.properties.get(PropertyName.REAL_TOPIC) ?? '', message, dueMs }
    }
  }
}

function storedDueMs({ store }: Needs<'store'>, message: MessageView): number {
  const { topic, queueId, queueOffset } = message
  if (topic === SystemTopic.TIMER) return timerDueMs(message.properties, message.storeTimestampMs)
  if (topic !== SystemTopic.SCHEDULE) return Number.POSITIVE_INFINITY
  return unitOf(store.queues.find(topic, queueId), queueOffset)?.tagsCode ?? 0
}
