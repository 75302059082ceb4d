/**
 * Incrementally deletes consume queue and key index files that point only to deleted messages.
 * Invariants: a queue keeps its last file, and with it its next offset; nothing is deleted while a
 * crash could bring back the segment that it points to.
 */
import { MAX_PENDING_REMOVALS } from '@ringledger/io/readers'
import type { NodeSettings } from '@ringledger/settings'
import type { QueueView, StoreView } from '../../common/context/store-view.ts'
import type { LogSegments } from './log-segments.ts'

const QUEUES_PER_DUTY = 64
const AWAIT_SEGMENTS_MS = 500

export class QueueCleaner {
  readonly #store: StoreView
  readonly #segments: LogSegments
  /** The segments below it are known to be gone from the disk. */
  #removedPosition = 0
  readonly #settings: Pick<NodeSettings, 'deleteConsumeQueueFilesInterval'>
  #left: QueueView[] = []
  #indexIsLeft = false
  #nextMs = Number.POSITIVE_INFINITY

  constructor(
    store: StoreView,
    segments: LogSegments,
    settings: Pick<NodeSettings, 'deleteConsumeQueueFilesInterval'>,
  ) {
    this.#store = store
    this.#segments = segments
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
    if (this.#awaitsSegments() || this.#segments.pendingRemovals() >= MAX_PENDING_REMOVALS) {
      this.#nextMs = nowMs + AWAIT_SEGMENTS_MS
      return false
    }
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

  /** The I/O thread deletes segments some time after they were hidden from readers. */
  #awaitsSegments(): boolean {
    const { logFirstPosition } = this.#store
    if (logFirstPosition <= this.#removedPosition) return false
    const [oldest] = this.#segments.list()
    if (oldest !== undefined && oldest.endPosition <= logFirstPosition) return true
    this.#removedPosition = logFirstPosition
    return false
  }

  #pause(nowMs: number): true {
    this.#nextMs = nowMs + this.#settings.deleteConsumeQueueFilesInterval
    return true
  }
}
