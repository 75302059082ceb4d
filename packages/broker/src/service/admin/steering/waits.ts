/**
 * Lists everything that waits for a time: pending messages, and popped ones. These functions walk
 * whole tables and block on the disk, which only a development broker can afford.
 */
import { PropertyName, SystemTopic } from '@ringledger/protocol'
import type { MessageView, PendingKind } from '@ringledger/protocol/internal'
import { timerDueMs } from '@ringledger/store'
import { RENEWED_MS } from '../../../shared/grpc/call-header.ts'
import type { BrokerContext } from '../../common/context/context.ts'
import { unitOf } from '../../common/context/store-view.ts'
import { readWaiting } from '../../common/messages/read-or-repair.ts'
import type { Checkpoint } from '../../consuming/pop/checkpoint.ts'
import { visibleAtMsOf } from '../../consuming/pop/order/order-state.ts'
import type { PopService } from '../../consuming/pop/pop-service.ts'
import { systemQueues } from '../../producing/pending/system-queues.ts'

export interface PendingMessage {
  readonly kind: PendingKind
  /** The topic that it waits for. */
  readonly topic: string
  readonly message: MessageView
  /** Wall time; Infinity for a transaction. */
  readonly dueMs: number
}

export function* pendingMessages(context: BrokerContext): Generator<PendingMessage> {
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

function storedDueMs({ store }: BrokerContext, message: MessageView): number {
  const { topic, queueId, queueOffset } = message
  if (topic === SystemTopic.TIMER) return timerDueMs(message.properties, message.storeTimestampMs)
  if (topic !== SystemTopic.SCHEDULE) return Number.POSITIVE_INFINITY
  return unitOf(store.queues.find(topic, queueId), queueOffset)?.tagsCode ?? 0
}

/** A popped message without a committed acknowledgement. */
export interface OpenDelivery {
  readonly checkpoint: Checkpoint
  readonly offset: number
  /** Monotonic time from which it is delivered again. */
  readonly visibleAtMs: number
  /** A push consumer is `processing` it or has `failed`. Of other consumers, neither is known. */
  readonly state: 'processing' | 'failed' | 'invisible'
}

export function orderedCheckpoints({ orderedQueues }: PopService): Checkpoint[] {
  return [...orderedQueues.windows.all()].flatMap((window) => [...window.deliveries()])
}

export function openDeliveries(context: BrokerContext, pop: PopService): OpenDelivery[] {
  const all = [...pop.checkpointLog.table.matching(() => true), ...orderedCheckpoints(pop)]
  return all.flatMap((checkpoint) =>
    checkpoint.offsets
      .filter((offset) => checkpoint.isOutstanding(offset))
      .map((offset) => deliveryOf(context, checkpoint, offset)),
  )
}

function deliveryOf(
  { consumers }: BrokerContext,
  checkpoint: Checkpoint,
  offset: number,
): OpenDelivery {
  const { writtenOrder: order = checkpoint.order, former, invisibleMs, queue } = checkpoint
  const bit = checkpoint.bitOf(offset)
  const visibleAtMs = order === undefined ? checkpoint.deadlineMs : visibleAtMsOf(order, bit)
  const { consumeType = 'CONSUME_ACTIVELY' } = consumers.registered(queue.group) ?? {}
  if (consumeType === 'CONSUME_ACTIVELY') {
    return { checkpoint, offset, visibleAtMs, state: 'invisible' }
  }
  // A push consumer changes an invisibility timeout only to have the message delivered again.
  const wasChanged =
    order === undefined
      ? former !== undefined && invisibleMs !== RENEWED_MS
      : order.isSuspended === true || ((order.changedMask ?? 0) & bit) !== 0
  return { checkpoint, offset, visibleAtMs, state: wasChanged ? 'failed' : 'processing' }
}
