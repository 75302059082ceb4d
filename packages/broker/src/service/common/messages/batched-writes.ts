/**
 * Appends the messages of one background service in batches, so that thousands in flight cost a
 * callback each batch instead of each message. A batch succeeds or fails as a whole.
 */
import { assert } from '@ringledger/base'
import type { AppendBatch, AppendResult, CorePort } from '../../../shared/core-port-api.ts'
import type { LightOffsets } from './light-queues.ts'

/** A larger message is alone in its batch, so that it fails alone if the log rejects its size. */
const BATCH_BYTES = 64 * 1024

/** Gets the result of a batch's last message, and the size of all. */
type OnWritten<Item> = (items: readonly Item[], result: AppendResult, sizeBytes: number) => void

interface Batch<Item> extends AppendBatch {
  readonly items: Item[]
  readonly lightOffsets: LightOffsets[]
  sizeBytes: number
}

export class BatchedWrites<Item> {
  /** Of the items whose result is outstanding. */
  count = 0
  sizeBytes = 0
  readonly #port: Pick<CorePort, 'appendInBatch'>
  readonly #onDone: OnWritten<Item>
  #batch: Batch<Item> | undefined

  constructor(port: Pick<CorePort, 'appendInBatch'>, onDone: OnWritten<Item>) {
    this.#port = port
    this.#onDone = onDone
  }

  /** False under backpressure; then nothing was written. */
  add(item: Item, slot: number, message: Buffer, lightOffsets?: LightOffsets): boolean {
    const last = this.#batch
    const joins = last?.isClosed === false && last.sizeBytes + message.length <= BATCH_BYTES
    const batch = joins ? last : this.#newBatch()
    if (!this.#append(batch, slot, message)) return false
    this.#batch = batch
    batch.items.push(item)
    this.count += 1
    if (lightOffsets === undefined) return true
    lightOffsets.take()
    batch.lightOffsets.push(lightOffsets)
    return true
  }

  /** Directly after `add`: a second message of that item. */
  extend(slot: number, message: Buffer): void {
    assert(this.#batch?.isClosed === false, 'nothing was written since the item was added')
    this.#append(this.#batch, slot, message)
  }

  #append(batch: Batch<Item>, slot: number, message: Buffer): boolean {
    if (!this.#port.appendInBatch(batch, slot, message)) return false
    batch.sizeBytes += message.length
    this.sizeBytes += message.length
    return true
  }

  #newBatch(): Batch<Item> {
    const batch: Batch<Item> = {
      isClosed: false,
      items: [],
      lightOffsets: [],
      sizeBytes: 0,
      onDone: (result) => {
        this.count -= batch.items.length
        this.sizeBytes -= batch.sizeBytes
        for (const offsets of batch.lightOffsets) offsets.settle(result.ok)
        this.#onDone(batch.items, result, batch.sizeBytes)
      },
    }
    return batch
  }
}
