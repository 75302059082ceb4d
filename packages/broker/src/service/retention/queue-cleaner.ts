/**
 * Incrementally deletes consume queue and key index files that point only to deleted messages.
 * Invariant: a queue keeps its last file, and with it its next offset.
 */
import type { NodeSettings } from '../../settings/node-settings.ts'
import type { QueueView, StoreView } from '../context/store-view.ts'

const QUEUES_PER_DUTY = 64

export class QueueCleaner {
  readonly #store: StoreView
  readonly #settings: Pick<NodeSettings, 'deleteConsumeQueueFilesInterval'>
  #left: QueueView[] = []
  #indexIsLeft = false
  #nextMs = Number.POSITIVE_INFINITY

  constructor(store: StoreView, settings: Pick<NodeSettings, 'deleteConsumeQueueFilesInterval'>) {
    this.#store = store
    this.#settings = settings
  }

  get nextMs(): number {
    return this.#nextMs
  }

  begin(nowMs: number): void {
    this.#left = []
    const { queues } = this.#store
    queues.forEachEnd((topic, queueId, maxOffset) => {
      // A queue with one file has nothing to delete, and an idle one need not be opened.
      if (maxOffset > queues.unitsPerFile) this.#left.push(queues.obtain(topic, queueId))
    })
    this.#indexIsLeft = true
    this.#nextMs = nowMs
  }

  /** True if there was anything to do. */
  duty(nowMs: number): boolean {
    if (nowMs < this.#nextMs) return false
    for (let count = 0; count < QUEUES_PER_DUTY; count++) {
      const queue = this.#left.at(-1)
      if (queue === undefined) break
      if (!queue.deleted && queue.removeOldestFile()) return this.#pause(nowMs)
      this.#left.pop()
    }
    if (this.#left.length > 0) return true
    if (this.#indexIsLeft && this.#store.index.removeOldestFile(this.#store.logFirstPosition)) {
      return this.#pause(nowMs)
    }
    this.#indexIsLeft = false
    this.#nextMs = Number.POSITIVE_INFINITY
    return true
  }

  #pause(nowMs: number): true {
    this.#nextMs = nowMs + this.#settings.deleteConsumeQueueFilesInterval
    return true
  }
}
