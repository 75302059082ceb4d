/**
 * Deletes lite topics, with their consumer offsets, that received no message within their parent's
 * `lite.topic.expiration` (minutes). Checks a few per duty, because each check may read the disk.
 */

import { PENDING, type ReadWait } from '@ringledger/store'
import { entryStoreTime, type QueueView } from '../../common/context/store-view.ts'
import type { TermService } from '../../common/context/term.ts'
import { storeTimeAt } from '../../common/messages/store-time.ts'
import { isLiteParent, namesIn } from '../../common/topics/lite-names.ts'
import { carryCounts } from '../backlog/message-accounting.ts'
import type { Needs } from '../context.ts'

/** RocketMQ's `liteTtlCheckInterval`. */
const CHECK_MS = 120_000
const CHECKS_PER_DUTY = 16
/** Every replica syncs several files for a deletion, and serves no request meanwhile. */
const MAX_DELETING = 4
const MINUTE_MS = 60_000
/** None is deleted sooner: RocketMQ's `minLiteTTl`. */
const SHORTEST_MS = 15 * MINUTE_MS

type LiteExpiryContext = Needs<
  'changes' | 'clock' | 'lightQueues' | 'log' | 'offsets' | 'openWork' | 'role' | 'store' | 'topics'
>

export class LiteExpiry implements TermService {
  readonly #context: LiteExpiryContext
  /** Queues that this pass has not checked yet, the next one last. */
  #unchecked: string[] = []
  readonly #wait: ReadWait
  #deleting = 0
  #checkAtMs: number

  constructor(context: LiteExpiryContext) {
    this.#context = context
    this.#wait = context.store.reads.newWait()
    this.#checkAtMs = this.#context.clock.monotonicMs() + CHECK_MS
  }

  get nextMs(): number {
    if (this.#unchecked.length === 0) return this.#checkAtMs
    return this.#deleting < MAX_DELETING && !this.#wait.isWaiting ? 0 : Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    if (this.#unchecked.length === 0 && nowMs >= this.#checkAtMs) {
      this.#checkAtMs = nowMs + CHECK_MS
      this.#context.store.queues.forEachEnd((topic, _queueId, maxOffset) => {
        if (maxOffset > 0 && this.#keptMs(topic) !== undefined) this.#unchecked.push(topic)
      })
      this.#unchecked.reverse()
    }
    for (let count = 0; count < CHECKS_PER_DUTY && this.#deleting < MAX_DELETING; count++) {
      const queueName = this.#unchecked.at(-1)
      if (queueName === undefined) break
      const { reads } = this.#context.store
      const isExpired = reads.attempt(this.#wait, () => this.#isExpired(queueName))
      if (isExpired === PENDING) return false
      this.#unchecked.pop()
      if (isExpired) this.#delete(queueName)
    }
    return this.#unchecked.length > 0 && this.#deleting < MAX_DELETING
  }

  /** The expiration time; undefined if the queue is not a lite topic or never expires. */
  #keptMs(queueName: string): number | undefined {
    const parent = namesIn(queueName)?.parent
    const config = parent === undefined ? undefined : this.#context.topics.get(parent)
    const minutes = Number(config?.attributes['lite.topic.expiration'] ?? -1)
    if (!isLiteParent(config) || minutes <= 0) return undefined
    return Math.max(SHORTEST_MS, minutes * MINUTE_MS)
  }

  #isExpired(queueName: string): boolean {
    const { store, clock, lightQueues } = this.#context
    const queue = store.queues.find(queueName, 0)
    const keptMs = this.#keptMs(queueName)
    if (queue === undefined || keptMs === undefined || lightQueues.awaitsMessage(queueName))
      return false
    return clock.wallMs() - this.#idleSinceMs(queue) >= keptMs
  }

  #delete(queueName: string): void {
    const { changes, log } = this.#context
    const keepCounts = carryCounts(this.#context, queueName, 'expired')
    // One that cannot be deleted now is found again at the next check.
    const rejection = changes.propose({ kind: 'deleteTopic', topic: queueName }, (failure) => {
      this.#deleting -= 1
      if (failure !== undefined) return
      keepCounts()
      log(`deleted the expired lite topic ${queueName}`)
    })
    if (rejection === undefined) this.#deleting += 1
  }

  /**
   * When the last message was stored. If it cannot be read, an upper bound: the time of the queue's
   * file or, once retention has deleted the message, of the oldest one in the log.
   */
  #idleSinceMs(queue: QueueView): number {
    const storedAtMs = storeTimeAt(this.#context, queue, queue.maxOffset - 1)
    if (storedAtMs >= 0) return storedAtMs
    const { store } = this.#context
    const isLogged = queue.loggedMinOffset < queue.maxOffset
    const logBeginsMs = isLogged ? -1 : entryStoreTime(store, store.logFirstPosition)
    return logBeginsMs < 0 ? queue.writtenAtMs : Math.min(queue.writtenAtMs, logBeginsMs)
  }
}
