/** Where each queue continued after a point at which the log may have lost messages. */

import { findOldestReadable } from '@ringledger/store'
import type { QueueView, StoreView } from '../../../common/context/store-view.ts'

export class ReusedOffsets {
  readonly #store: StoreView
  readonly #position: number
  readonly #firstOffsets = new WeakMap<QueueView, number>()

  constructor(store: StoreView, position: number) {
    this.#store = store
    this.#position = position
  }

  /** The offset of the first message after the point that can still be read. */
  firstIn(queue: QueueView | undefined): number {
    if (queue === undefined) return 0
    let offset = this.#firstOffsets.get(queue)
    if (offset === undefined) {
      const search = (): number => findOldestReadable(queue, this.#position)
      offset = this.#store.reads.mayBlock('first offset', search)
      this.#firstOffsets.set(queue, offset)
    }
    return Math.max(offset, queue.minOffset)
  }
}
