/**
 * Records where the history of a new topic begins in each queue, for one term of a leader.
 * Invariant: that is the first message after the record that set the attribute, which the log still
 * has, because no cursor passes the record until then.
 */

import { findOldestReadable, orWhenCorrupt, PENDING, type ReadWait } from '@ringledger/store'
import type { HistoryTopic } from '@ringledger/store/state'
import { type QueueView, queuesOf, type StoreView } from '../../common/context/store-view.ts'
import { type HistoryRecords, topicRecords } from './history-records.ts'

const QUEUES_PER_DUTY = 100
const MAX_TOPICS_IN_FLIGHT = 256

interface Search {
  readonly topic: HistoryTopic
  readonly queues: QueueView[]
  readonly firstOffsets: [number, number][]
}

export function lacksStart({ trimmedRetentionMs }: HistoryTopic): boolean {
  return trimmedRetentionMs === 0
}

export class HistoryStarts {
  readonly #store: StoreView
  readonly #records: HistoryRecords
  readonly #wait: ReadWait
  /** The ids of the topics whose records are in flight. */
  readonly #proposed = new Set<number>()
  #topics: HistoryTopic[] = []
  #search: Search | undefined

  /** `wait` outlives the term, because it may still hold pages of the cache. */
  constructor(store: StoreView, records: HistoryRecords, wait: ReadWait) {
    this.#store = store
    this.#records = records
    this.#wait = wait
  }

  add(topic: HistoryTopic): void {
    this.#topics.push(topic)
  }

  /** Looks for topics without a start, unless it still has some. */
  refill(): void {
    if (this.#topics.length > 0 || this.#search !== undefined) return
    const topics = this.#store.state.history.topics.values()
    this.#topics = [...topics.filter((topic) => this.#isOpen(topic))]
  }

  /** True: there is more to do at once. */
  duty(): boolean {
    for (let count = 0; count < QUEUES_PER_DUTY; count++) {
      if (this.#proposed.size >= MAX_TOPICS_IN_FLIGHT) return false
      this.#search ??= this.#nextSearch()
      if (this.#search === undefined || !this.#advance(this.#search)) return false
    }
    return true
  }

  #isOpen({ name, id }: HistoryTopic): boolean {
    const topic = this.#store.state.history.topics.get(name)
    return topic?.id === id && lacksStart(topic) && !this.#proposed.has(id)
  }

  #nextSearch(): Search | undefined {
    let topic = this.#topics.pop()
    // A second search might come after retention, and would then cut off a part of the history.
    while (topic !== undefined && !this.#isOpen(topic)) topic = this.#topics.pop()
    if (topic === undefined) return undefined
    const queues = queuesOf(this.#store.queues, topic.name)
    return { topic, queues, firstOffsets: [] }
  }

  /** False: it waits for a read. */
  #advance({ topic, queues, firstOffsets }: Search): boolean {
    const queue = queues.at(-1)
    if (queue === undefined) {
      const { name, id, retentionMs } = topic
      const records = topicRecords({ name, id, retentionMs, firstOffsets, firstPacks: [] })
      this.#proposed.add(id)
      this.#records.add(records, () => this.#proposed.delete(id))
      this.#search = undefined
      return true
    }
    const search = (): number =>
      queue.deleted ? -1 : orWhenCorrupt(-1, () => findOldestReadable(queue, topic.id))
    const offset = this.#store.reads.attempt(this.#wait, search)
    if (offset === PENDING) return false
    // The next `refill` finds the topic again, if it still exists.
    if (offset < 0) this.#search = undefined
    if (offset > 0) firstOffsets.push([queue.queueId, offset])
    queues.pop()
    return true
  }
}
