/**
 * Long polling for pops and notification requests, across all queues of a topic. A new message
 * wakes one pop per consumer group and every notification request. Invariants: a suspended pop is
 * in one watch, the deadline heap and its connection's set, or in none of them; a watch counts once
 * in the `waiters` of its queues; the number of suspended pops is bounded.
 */

import { assert } from '@ringledger/base'
import type { StateRecord } from '@ringledger/store/state'
import type { BrokerService } from '../context/broker-service.ts'
import type { Ticket } from '../context/request.ts'
import { passesTags, type Subscription } from '../groups/subscription.ts'
import { type LongPoll, LongPolls } from '../pull/long-polls.ts'
import type { WatchedQueue } from '../pull/pull-long-polls.ts'

interface PopQueue extends WatchedQueue {
  readonly queueId: number
}

export interface PopLongPoll extends LongPoll {
  readonly connectionId: number
  readonly ticket: Ticket
  readonly topic: string
  readonly group: string
  /** -1: any queue. */
  readonly queueId: number
  readonly subscription: Subscription
  /** A notification request, which does not consume messages. */
  readonly isNotice?: boolean
  readonly pushConsumer?: string | undefined
}

interface Watch {
  readonly topic: string
  readonly retryTopics: readonly string[]
  readonly queues: readonly PopQueue[]
  readonly pops: Set<PopLongPoll>
  /** The number of notification requests. If 0, waking can stop at the first matching pop. */
  noticeCount: number
}

export class PopLongPolls implements BrokerService {
  readonly runsOn = 'every node'
  readonly #maxSuspended: number
  readonly #watches = new Map<string, Watch>()
  readonly #byQueue = new Map<WatchedQueue, Set<Watch>>()
  readonly #byConnection = new Map<number, Set<PopLongPoll>>()
  readonly #polls = new LongPolls<PopLongPoll>((pop) => this.#forget(pop))

  constructor(maxSuspended: number) {
    this.#maxSuspended = maxSuspended
  }

  get size(): number {
    return this.#polls.size
  }

  get nextMs(): number {
    return this.#polls.nextMs
  }

  /** How many pops of the consumer group wait for this queue, -1: for any one. */
  count(topic: string, group: string, queueId: number): number {
    const pops = this.#watches.get(keyOf(topic, group))?.pops ?? new Set<PopLongPoll>()
    return [...pops].filter((pop) => !pop.isNotice && pop.queueId === queueId).length
  }

  /**
   * `queues` returns the queues of the topic and its retry topics. Returns false at the limit of
   * long polls.
   */
  hold(
    pop: PopLongPoll,
    retryTopics: readonly string[],
    queues: () => readonly PopQueue[],
  ): boolean {
    if (this.#polls.size >= this.#maxSuspended) return false
    const key = keyOf(pop.topic, pop.group)
    let watch = this.#watches.get(key)
    if (watch === undefined) {
      watch = { topic: pop.topic, retryTopics, queues: queues(), pops: new Set(), noticeCount: 0 }
      this.#watches.set(key, watch)
      for (const queue of watch.queues) this.#watchQueue(queue, watch)
    }
    watch.pops.add(pop)
    if (pop.isNotice) watch.noticeCount += 1
    this.#polls.add(pop)
    const ofConnection = this.#byConnection.get(pop.connectionId)
    if (ofConnection === undefined) this.#byConnection.set(pop.connectionId, new Set([pop]))
    else ofConnection.add(pop)
    return true
  }

  /** Wakes one matching pop per consumer group for a newly readable message. */
  onMessage(queue: PopQueue, tagsCode: number): void {
    for (const watch of [...(this.#byQueue.get(queue) ?? [])]) {
      let isTaken = false
      for (const pop of watch.pops) {
        if (isTaken && watch.noticeCount === 0) break
        if ((isTaken && !pop.isNotice) || !wants(pop, queue, tagsCode)) continue
        this.#polls.wake(pop)
        if (!pop.isNotice) isTaken = true
      }
    }
  }

  /**
   * Call when the consumer group probably has messages left in this queue (-1: in any queue). Wakes
   * all notification requests and one pop that can read the queue. `mayTake` selects among push
   * consumers.
   */
  wakeOne(
    topic: string,
    group: string,
    queueId: number,
    mayTake?: (pushConsumer: string) => boolean,
  ): void {
    const watch = this.#watches.get(keyOf(topic, group))
    if (watch === undefined) return
    const asked = new Set<number>()
    let isTaken = false
    for (const pop of watch.pops) {
      if (isTaken && watch.noticeCount === 0) break
      const takesAny = pop.queueId < 0
      const isMeant = takesAny || queueId < 0 || pop.queueId === queueId
      if (!isMeant) continue
      if (pop.pushConsumer !== undefined && mayTake?.(pop.pushConsumer) === false) continue
      if (!pop.isNotice) {
        if (isTaken || asked.has(pop.queueId)) continue
        asked.add(pop.queueId)
        isTaken = takesAny || queueId >= 0
      }
      this.#polls.wake(pop)
    }
  }

  wakeGroup(topic: string, group: string): void {
    const watch = this.#watches.get(keyOf(topic, group))
    if (watch !== undefined) this.#wakeWatch(watch)
  }

  duty(nowMs: number): boolean {
    return this.#polls.duty(nowMs)
  }

  /** The topic's queues or a consumer group's offsets may have changed. */
  onRecord(record: StateRecord): void {
    if (this.#polls.size === 0) return
    if (record.kind === 'topic') this.#wakeTopic(record.config.topicName)
    else if (record.kind === 'deleteTopic' || record.kind === 'resetOffset') {
      this.#wakeTopic(record.topic)
    }
  }

  onReplaced(): void {
    this.wakeAll()
  }

  /** Called when this replica loses leadership. */
  stop(): void {
    this.wakeAll()
  }

  wakeAll(): void {
    for (const watch of [...this.#watches.values()]) this.#wakeWatch(watch)
  }

  onClosed(connectionId: number): void {
    this.takeLongPolls(connectionId)
  }

  takeLongPolls(connectionId: number): Ticket[] {
    const suspended = [...(this.#byConnection.get(connectionId) ?? [])]
    for (const pop of suspended) {
      this.#polls.drop(pop)
      this.#forget(pop)
    }
    const woken = this.#dropWoken((pop) => pop.connectionId === connectionId)
    return [...suspended, ...woken].map(({ ticket }) => ticket)
  }

  /** Cancels a long poll without responding. Returns false if the request is not suspended. */
  cancel(ticket: Ticket): boolean {
    for (const pop of this.#byConnection.get(ticket.connectionId) ?? []) {
      if (pop.ticket !== ticket) continue
      this.#polls.drop(pop)
      this.#forget(pop)
      return true
    }
    return this.#dropWoken((pop) => pop.ticket === ticket).length > 0
  }

  checkInvariants(): void {
    const byWatch = Array.from(this.#watches.values(), ({ pops }) => pops)
    this.#polls.checkInvariants(byWatch, this.#byConnection.values())
    assert(this.size <= this.#maxSuspended, 'the suspended pops are bounded')
    for (const watch of this.#watches.values()) {
      const notices = [...watch.pops].filter(({ isNotice }) => isNotice)
      assert(notices.length === watch.noticeCount, 'a watch counts its notification requests')
      const isWoken = watch.queues.every((queue) => this.#byQueue.get(queue)?.has(watch))
      assert(isWoken, 'each queue of a watch wakes it')
    }
    for (const [queue, watches] of this.#byQueue) {
      assert(queue.waiters >= watches.size, 'a queue counts its watches')
      for (const { pops } of watches) assert(pops.size > 0, 'a watch ends with its last pop')
    }
  }

  #dropWoken(isGone: (pop: PopLongPoll) => boolean): readonly PopLongPoll[] {
    const gone = this.#polls.dropWoken(isGone)
    // The messages that woke them are still available to other pops.
    for (const { topic, group, queueId } of gone) this.wakeOne(topic, group, queueId)
    return gone
  }

  #wakeTopic(topic: string): void {
    for (const watch of [...this.#watches.values()]) {
      if (watch.topic === topic || watch.retryTopics.includes(topic)) this.#wakeWatch(watch)
    }
  }

  #wakeWatch(watch: Watch): void {
    for (const pop of [...watch.pops]) this.#polls.wake(pop)
  }

  #forget(pop: PopLongPoll): void {
    const ofConnection = this.#byConnection.get(pop.connectionId)
    if (ofConnection?.delete(pop) && ofConnection.size === 0) {
      this.#byConnection.delete(pop.connectionId)
    }
    const key = keyOf(pop.topic, pop.group)
    const watch = this.#watches.get(key)
    if (!watch?.pops.delete(pop)) return
    if (pop.isNotice) watch.noticeCount -= 1
    if (watch.pops.size > 0) return
    this.#watches.delete(key)
    for (const queue of watch.queues) this.#unwatchQueue(queue, watch)
  }

  #watchQueue(queue: PopQueue, watch: Watch): void {
    queue.waiters += 1
    const watches = this.#byQueue.get(queue)
    if (watches === undefined) this.#byQueue.set(queue, new Set([watch]))
    else watches.add(watch)
  }

  #unwatchQueue(queue: PopQueue, watch: Watch): void {
    queue.waiters -= 1
    const watches = this.#byQueue.get(queue)
    if (watches?.delete(watch) && watches.size === 0) this.#byQueue.delete(queue)
  }
}

/** Messages in a retry topic have already passed the consumer group's filter. */
function wants(pop: PopLongPoll, queue: PopQueue, tagsCode: number): boolean {
  if (queue.topic !== pop.topic) return true
  if (pop.queueId >= 0 && pop.queueId !== queue.queueId) return false
  return passesTags(pop.subscription, tagsCode)
}

function keyOf(topic: string, group: string): string {
  return `${topic}@${group}`
}
