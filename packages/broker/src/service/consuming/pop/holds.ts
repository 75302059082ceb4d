/**
 * The messages that each gRPC push consumer holds, so that whichever replica it reaches next can
 * continue to renew them. A renewal names the holder in the log. Invariant: a message has a holder
 * only if that client is known to have read its delivery, or nobody would ever acknowledge it.
 */

import type { PoppedMessage } from './ack-request.ts'
import type { Checkpoint } from './checkpoint.ts'
import { visibleAtMsOf } from './order/order-state.ts'
import { ORDERED_QUEUE_ID, type Receipt } from './receipt.ts'

const SWEEP_MS = 10_000

export interface HeldMessage extends Omit<PoppedMessage, 'receipt'> {
  /** Of its delivery. */
  readonly receipt: Omit<Receipt, 'invisibleMs'>
  /** Monotonic time at which it is redelivered, unless it is renewed. */
  readonly deadlineMs: number
  readonly checkpoint: Checkpoint
}

/** Each with the thread that has adopted it, if one has in this term. */
type Renewers = Map<Checkpoint, string | undefined>

export class Holds {
  /** An acknowledgement does not report here, so finished checkpoints stay until the next sweep. */
  readonly #byHolder = new Map<string, Renewers>()
  #sweepAtMs = 0

  /** Call it when a checkpoint may have got a holder. It inherits the renewer of `former`. */
  add(checkpoint: Checkpoint, former: Checkpoint = checkpoint): void {
    const holder = holderOf(checkpoint)
    if (holder === undefined) return
    const renewers: Renewers = this.#byHolder.get(holder) ?? new Map()
    const renewer = renewers.get(former)
    renewers.delete(former)
    this.#byHolder.set(holder, renewers.set(checkpoint, renewer))
  }

  of(holder: string): HeldMessage[] {
    const found: HeldMessage[] = []
    for (const checkpoint of this.#byHolder.get(holder)?.keys() ?? []) {
      const { queue, order, former, offsets } = checkpoint
      const { topic, group, queueId } = queue
      const { startOffset, popTimeMs } = former ?? checkpoint
      const receipt = { startOffset, popTimeMs, reviveQueueId: order ? ORDERED_QUEUE_ID : 0 }
      const mask = heldMaskOf(checkpoint, holder)
      for (const offset of offsets) {
        const bit = checkpoint.bitOf(offset)
        if ((mask & bit) === 0) continue
        const deadlineMs = order ? visibleAtMsOf(order, bit) : checkpoint.deadlineMs
        found.push({ topic, group, queueId, offset, receipt, deadlineMs, checkpoint })
      }
    }
    return found
  }

  /** From now on only this thread renews or releases the checkpoint's messages. */
  adopt(holder: string, checkpoint: Checkpoint, renewer: string): void {
    const renewers = this.#byHolder.get(holder)
    if (renewers?.has(checkpoint)) renewers.set(checkpoint, renewer)
  }

  /** The consumer has moved on, so what `renewer` sees of it says nothing about its life. */
  isAdoptedElsewhere(checkpoint: Checkpoint, renewer: string | undefined): boolean {
    const holder = holderOf(checkpoint)
    const adopter = holder === undefined ? undefined : this.#byHolder.get(holder)?.get(checkpoint)
    return adopter !== undefined && adopter !== renewer
  }

  duty(nowMs: number): void {
    if (nowMs < this.#sweepAtMs) return
    this.#sweepAtMs = nowMs + SWEEP_MS
    for (const [holder, renewers] of this.#byHolder) {
      for (const one of renewers.keys()) if (heldMaskOf(one, holder) === 0) renewers.delete(one)
      if (renewers.size === 0) this.#byHolder.delete(holder)
    }
  }
}

function holderOf({ order, former }: Checkpoint): string | undefined {
  return (order ?? former)?.holder
}

function heldMaskOf(checkpoint: Checkpoint, holder: string): number {
  const { order, outstandingMask } = checkpoint
  if (holderOf(checkpoint) !== holder || order?.isSuspended) return 0
  return outstandingMask & ~(order?.changedMask ?? 0) & ~(order?.carriedMask ?? 0)
}
