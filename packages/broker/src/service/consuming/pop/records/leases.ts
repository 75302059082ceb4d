/**
 * The leases of each gRPC push consumer on its messages, so that whichever replica it reaches next
 * can continue to renew them. A renewal names the holder in the log. Invariants: a message has a
 * holder only if that client is known to have read its delivery, or nobody would ever acknowledge
 * it; a lease ages on the monotonic clock, so a step of the wall clock neither prolongs nor ends
 * it.
 */

import type { PoppedMessage } from '../model/ack-request.ts'
import type { Checkpoint } from '../model/checkpoint.ts'
import { visibleAtMsOf } from '../model/order-state.ts'
import { ORDERED_QUEUE_ID, type Receipt } from '../model/receipt.ts'

const SWEEP_MS = 10_000

export interface LeasedMessage extends Omit<PoppedMessage, 'receipt'> {
  /** Of its delivery. */
  readonly receipt: Omit<Receipt, 'invisibleMs'>
  /** Monotonic time at which it is redelivered, unless it is renewed. */
  readonly deadlineMs: number
  /** Monotonic time at which the lease began. */
  readonly sinceMs: number
  readonly checkpoint: Checkpoint
}

interface Lease {
  readonly sinceMs: number
  /** The thread that has adopted it, if one has in this term. */
  renewer: string | undefined
}

export class Leases {
  /** An acknowledgement does not report here, so finished checkpoints stay until the next sweep. */
  readonly #byHolder = new Map<string, Map<Checkpoint, Lease>>()
  #sweepAtMs = 0

  /**
   * Call it when a checkpoint may have got a holder. It continues the lease of `former`, or else
   * begins one at the monotonic time `sinceMs`.
   */
  add(checkpoint: Checkpoint, sinceMs: number, former: Checkpoint = checkpoint): void {
    const holder = holderOf(checkpoint)
    if (holder === undefined) return
    const leases = this.#byHolder.get(holder) ?? new Map<Checkpoint, Lease>()
    const lease = leases.get(former) ?? { sinceMs, renewer: undefined }
    leases.delete(former)
    this.#byHolder.set(holder, leases.set(checkpoint, lease))
  }

  of(holder: string): LeasedMessage[] {
    const found: LeasedMessage[] = []
    for (const [checkpoint, { sinceMs }] of this.#byHolder.get(holder) ?? []) {
      const { queue, order, former, offsets } = checkpoint
      const { topic, group, queueId } = queue
      const { startOffset, popTimeMs } = former ?? checkpoint
      const receipt = { startOffset, popTimeMs, reviveQueueId: order ? ORDERED_QUEUE_ID : 0 }
      const mask = leasedMaskOf(checkpoint, holder)
      for (const offset of offsets) {
        const bit = checkpoint.bitOf(offset)
        if ((mask & bit) === 0) continue
        const deadlineMs = order ? visibleAtMsOf(order, bit) : checkpoint.deadlineMs
        found.push({ topic, group, queueId, offset, receipt, deadlineMs, sinceMs, checkpoint })
      }
    }
    return found
  }

  /** From now on only this thread renews or releases the checkpoint's messages. */
  adopt(holder: string, checkpoint: Checkpoint, renewer: string): void {
    const lease = this.#byHolder.get(holder)?.get(checkpoint)
    if (lease !== undefined) lease.renewer = renewer
  }

  /** The consumer has moved on, so what `renewer` sees of it says nothing about its life. */
  isAdoptedElsewhere(checkpoint: Checkpoint, renewer: string | undefined): boolean {
    const holder = holderOf(checkpoint)
    const lease = holder === undefined ? undefined : this.#byHolder.get(holder)?.get(checkpoint)
    return lease?.renewer !== undefined && lease.renewer !== renewer
  }

  duty(nowMs: number): void {
    if (nowMs < this.#sweepAtMs) return
    this.#sweepAtMs = nowMs + SWEEP_MS
    for (const [holder, leases] of this.#byHolder) {
      for (const one of leases.keys()) if (leasedMaskOf(one, holder) === 0) leases.delete(one)
      if (leases.size === 0) this.#byHolder.delete(holder)
    }
  }
}

function holderOf({ order, former }: Checkpoint): string | undefined {
  return (order ?? former)?.holder
}

function leasedMaskOf(checkpoint: Checkpoint, holder: string): number {
  const { order, outstandingMask } = checkpoint
  if (holderOf(checkpoint) !== holder || order?.isSuspended) return 0
  return outstandingMask & ~(order?.changedMask ?? 0) & ~(order?.carriedMask ?? 0)
}
