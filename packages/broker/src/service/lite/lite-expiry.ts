/**
 * Deletes lite topics that got no message for the time that their parent allows
 * (`lite.topic.expiration`, in minutes), with the places of all groups in them. Looks at a few at a
 * time, because each look may read the disk.
 */
import { orWhenCorrupt } from '../../store/log/log-files.ts'
import type { BrokerService } from '../context/broker-service.ts'
import type { BrokerContext } from '../context/context.ts'
import type { QueueView } from '../context/store-view.ts'
import { storeTimeAt } from '../stats/store-time.ts'
import { isLiteParent, namesIn } from '../topics/lite-names.ts'

/** RocketMQ's `liteTtlCheckInterval`. */
const CHECK_MS = 120_000
const LOOKS_PER_DUTY = 16
/** Every replica syncs several files for a deletion, and serves no request meanwhile. */
const MAX_DELETING = 4
const MINUTE_MS = 60_000
/** None is deleted sooner: RocketMQ's `minLiteTTl`. */
const SHORTEST_MS = 15 * MINUTE_MS

export class LiteExpiry implements BrokerService {
  readonly runsOn = 'leader'
  readonly #context: BrokerContext
  /** Names of the queues that this check has not looked at yet, the next one last. */
  #looks: string[] = []
  #deleting = 0
  #checkAtMs = Number.POSITIVE_INFINITY

  constructor(context: BrokerContext) {
    this.#context = context
  }

  start(): void {
    this.#looks = []
    this.#checkAtMs = this.#context.clock.monotonicMs() + CHECK_MS
  }

  get nextMs(): number {
    if (this.#looks.length === 0) return this.#checkAtMs
    return this.#deleting < MAX_DELETING ? 0 : Number.POSITIVE_INFINITY
  }

  duty(nowMs: number): boolean {
    if (this.#looks.length === 0 && nowMs >= this.#checkAtMs) {
      this.#checkAtMs = nowMs + CHECK_MS
      this.#context.store.queues.forEachEnd((topic, _queueId, maxOffset) => {
        if (maxOffset > 0 && this.#keptMs(topic) !== undefined) this.#looks.push(topic)
      })
      this.#looks.reverse()
    }
    for (let count = 0; count < LOOKS_PER_DUTY && this.#deleting < MAX_DELETING; count++) {
      const queueName = this.#looks.pop()
      if (queueName === undefined) break
      this.#look(queueName)
    }
    return this.#looks.length > 0 && this.#deleting < MAX_DELETING
  }

  /** Undefined: it is no lite topic, or never expires. */
  #keptMs(queueName: string): number | undefined {
    const parent = namesIn(queueName)?.parent
    const config = parent === undefined ? undefined : this.#context.topics.get(parent)
    const minutes = Number(config?.attributes['lite.topic.expiration'] ?? -1)
    if (!isLiteParent(config) || minutes <= 0) return undefined
    return Math.max(SHORTEST_MS, minutes * MINUTE_MS)
  }

  #look(queueName: string): void {
    const { store, clock, changes, lightQueues, log } = this.#context
    const queue = store.queues.find(queueName, 0)
    const keptMs = this.#keptMs(queueName)
    if (queue === undefined || keptMs === undefined || lightQueues.awaitsMessage(queueName)) return
    if (clock.wallMs() - this.#idleSinceMs(queue) < keptMs) return
    // One that cannot be deleted now is found again at the next check.
    const rejection = changes.propose({ kind: 'deleteTopic', topic: queueName }, (failure) => {
      this.#deleting -= 1
      if (failure === undefined) log(`deleted the expired lite topic ${queueName}`)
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
    const logBeginsMs = queue.loggedMinOffset < queue.maxOffset ? -1 : this.#logBeginsMs()
    return logBeginsMs < 0 ? queue.writtenAtMs : Math.min(queue.writtenAtMs, logBeginsMs)
  }

  /** -1 when the log's first message cannot be read. */
  #logBeginsMs(): number {
    const { reader, logFirstPosition } = this.#context.store
    const first = reader.messageOffsetAt(logFirstPosition)
    return orWhenCorrupt(-1, () => reader.storeTimestampAt(first, reader.sizeAt(first)))
  }
}
