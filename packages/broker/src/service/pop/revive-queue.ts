/**
 * A queue of RocketMQ's revive topic, in which a leader notes what the next one must know. Owns the
 * rule that a new leader reads from the first record that still counts. Where that is, is the
 * offset of a consumer group, as in RocketMQ.
 */
import { MAX_FRAME_BYTES } from '@ringledger/protocol'
import type { AppendResult } from '../../shared/core-port-api.ts'
import { orWhenDamaged } from '../../store/log/log-files.ts'
import type { BrokerContext } from '../context/context.ts'
import { readInto } from '../messages/read-message.ts'
import { reviveTopicOf } from './revive-records.ts'

const GROUP = 'CID_RMQ_SYS_REVIVE_GROUP'

/** A record that cannot be read is tried again after this time: the group repairs it. */
const RETRY_MS = 100
/** After this time it is left out. A node without others has nobody who could repair it. */
const REPAIR_MS = 30_000

export type OnWritten = (result: AppendResult) => void

export class ReviveQueue {
  readonly #context: BrokerContext
  readonly #topic: string
  readonly #queueId: number
  #readTo: number
  readonly #readEnd: number
  #end: number
  #readAtMs = 0
  #unreadable: { readonly offset: number; readonly sinceMs: number } | undefined

  constructor(context: BrokerContext, queueId: number) {
    const { queues, state } = context.store
    this.#context = context
    this.#topic = reviveTopicOf(context)
    this.#queueId = queueId
    // RocketMQ's brokers keep the last offset that is used up, and not the next one.
    const next = state.offset(this.#topic, GROUP, queueId) + 1
    this.#readTo = Math.max(next, queues.minOffset(this.#topic, queueId))
    this.#readEnd = queues.maxOffset(this.#topic, queueId)
    this.#end = this.#readEnd
  }

  /** Everything that earlier leaders wrote was read. */
  get isRead(): boolean {
    return this.#readTo >= this.#readEnd
  }

  /** RocketMQ's `reviveQueueNum` may have left fewer of them. */
  get isThere(): boolean {
    return this.#slot >= 0
  }

  /** The offset behind the newest record. */
  get end(): number {
    return this.#end
  }

  /** Monotonic time at which `readMore` goes on. */
  get nextReadMs(): number {
    return this.#readAtMs
  }

  /** Reads up to `limit` records of earlier leaders. False: the next one cannot be read now. */
  readMore(limit: number, visit: (recordOffset: number, bytes: Buffer) => void): boolean {
    if (this.#context.clock.monotonicMs() < this.#readAtMs) return false
    const queue = this.#context.store.queues.find(this.#topic, this.#queueId)
    const start = this.#readTo
    const count = Math.min(limit, this.#readEnd - start)
    this.#readTo = start + count
    let failedOffset = -1
    queue?.read(start, count, (offset, physicalOffset, sizeBytes) => {
      // A corrupt unit may name any size.
      const bytes = Buffer.allocUnsafe(
        sizeBytes > 0 && sizeBytes <= MAX_FRAME_BYTES ? sizeBytes : 0,
      )
      if (readInto(physicalOffset, sizeBytes, bytes, 0, this.#context)) visit(offset, bytes)
      else if (this.#isAwaited(offset, physicalOffset)) {
        this.#readTo = failedOffset = offset
        return false
      }
      return true
    })
    if (failedOffset >= 0) this.#context.store.repairUnit(this.#topic, this.#queueId, failedOffset)
    return this.#readTo > start
  }

  /** Without it, messages would be lost that it says were popped. */
  #isAwaited(offset: number, physicalOffset: number): boolean {
    const { clock, log, store } = this.#context
    if (physicalOffset < store.logFirstPosition) return false
    const nowMs = clock.monotonicMs()
    if (this.#unreadable?.offset !== offset) this.#unreadable = { offset, sinceMs: nowMs }
    if (nowMs - this.#unreadable.sinceMs >= REPAIR_MS) {
      log(
        `record ${offset} of ${this.#topic} was not repaired: what it says was popped may be lost`,
      )
      return false
    }
    this.#readAtMs = nowMs + RETRY_MS
    return true
  }

  /** False: nothing was written, and `onDone` will not be called. */
  append(message: Buffer, onDone: OnWritten): boolean {
    const slot = this.#slot
    if (slot < 0) return false
    return this.#context.port.append(slot, message, (result) => {
      if (result.ok) this.#end = Math.max(this.#end, result.queueOffset + 1)
      onDone(result)
    })
  }

  /** The physical offset of a record; undefined when the queue does not have it, or not yet. */
  positionOf(recordOffset: number): number | undefined {
    const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
    const { queues, reader, logFirstPosition } = this.#context.store
    if (!queues.find(this.#topic, this.#queueId)?.unitAt(recordOffset, unit)) return undefined
    // A corrupt unit must not make popped messages look newer than their record.
    const { physicalOffset, sizeBytes } = unit
    const isIntact =
      physicalOffset >= logFirstPosition &&
      orWhenDamaged(-1, () => reader.sizeAt(physicalOffset)) === sizeBytes
    return isIntact ? physicalOffset : undefined
  }

  /** Nobody needs the records before `next`. */
  release(next: number, nowMs: number): void {
    if (next > 0) this.#context.offsets.update(this.#topic, GROUP, this.#queueId, next - 1, nowMs)
  }

  get #slot(): number {
    return this.#context.topics.slotOf(this.#topic, this.#queueId)
  }
}
