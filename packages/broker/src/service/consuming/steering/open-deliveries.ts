/** Lists all popped messages, which only a development broker can afford. */
import { RENEWED_MS } from '../../../shared/grpc/call-header.ts'
import type { ConsumingContext } from '../context.ts'
import type { Checkpoint } from '../pop/model/checkpoint.ts'
import { visibleAtMsOf } from '../pop/model/order-state.ts'
import type { PopService } from '../pop/pop-service.ts'

/** A popped message without a committed acknowledgement. */
export interface OpenDelivery {
  readonly checkpoint: Checkpoint
  readonly offset: number
  /** Monotonic time from which it is delivered again. */
  readonly visibleAtMs: number
  /** A push consumer is `processing` it or has `failed`. Others may report a failure. */
  readonly state: 'processing' | 'failed' | 'invisible'
}

export function orderedCheckpoints({ orderedQueues }: PopService): Checkpoint[] {
  return [...orderedQueues.windows.all()].flatMap((window) => [...window.deliveries()])
}

export function openDeliveries(context: ConsumingContext, pop: PopService): OpenDelivery[] {
  const all = [...pop.checkpointLog.table.matching(() => true), ...orderedCheckpoints(pop)]
  return all.flatMap((checkpoint) =>
    checkpoint.offsets
      .filter((offset) => checkpoint.isOutstanding(offset))
      .map((offset) => deliveryOf(context, checkpoint, offset)),
  )
}

function deliveryOf(
  { consumers }: ConsumingContext,
  checkpoint: Checkpoint,
  offset: number,
): OpenDelivery {
  const { writtenOrder: order = checkpoint.order, former, invisibleMs, queue } = checkpoint
  const bit = checkpoint.bitOf(offset)
  const visibleAtMs = order === undefined ? checkpoint.deadlineMs : visibleAtMsOf(order, bit)
  const { consumeType = 'CONSUME_ACTIVELY' } = consumers.registered(queue.group) ?? {}
  if (consumeType === 'CONSUME_ACTIVELY') {
    const hasFailed = checkpoint.hasFailed || ((order?.failedMask ?? 0) & bit) !== 0
    return { checkpoint, offset, visibleAtMs, state: hasFailed ? 'failed' : 'invisible' }
  }
  // A push consumer changes an invisibility timeout only to have the message delivered again.
  const wasChanged =
    order === undefined
      ? former !== undefined && invisibleMs !== RENEWED_MS
      : order.isSuspended === true || ((order.changedMask ?? 0) & bit) !== 0
  return { checkpoint, offset, visibleAtMs, state: wasChanged ? 'failed' : 'processing' }
}
