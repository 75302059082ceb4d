/**
 * Long polls of pulls, and the delays of pulls and of pops that wait for memory.
 * Invariants: a suspended pull is in the deadline heap, its
 * connection's set, and one queue's set or that of the delayed pulls, or in none of them; a queue's
 * `waiters` is the size of its set; the number of suspended pulls is bounded.
 */
import { assert } from '@ringledger/base'
import type { StateRecord } from '@ringledger/store/state'
import type { BrokerService } from '../../common/context/broker-service.ts'
import type { Ticket } from '../../common/context/request.ts'
import { passesTags, type Subscription } from '../groups/subscription.ts'
import { type LongPoll, LongPolls } from './long-polls.ts'

/** The part of a ConsumeQueue that is used here. */
export interface WatchedQueue {
  readonly topic: string
  /** Dispatch reports new messages of this queue only while this is above 0. */
  waiters: number
}

interface SuspendedPull extends LongPoll {
  readonly ticket: Ticket
  readonly queue?: WatchedQueue
}

export interface PullLongPoll extends SuspendedPull {
  readonly queue: WatchedQueue
  /** The first offset that the consumer has not seen. */
  readonly queueOffset: number
  readonly subscription: Subscription
}

export class PullLongPolls implements BrokerService {
  readonly runsOn = 'every node'
  readonly #maxSuspended: number
  readonly #byQueue = new Map<WatchedQueue, Set<PullLongPoll>>()
  readonly #delayed = new Set<SuspendedPull>()
  readonly #byConnection = new Map<number, Set<SuspendedPull>>()
  readonly #polls = new LongPolls<SuspendedPull>((pull) => this.#forget(pull))

  constructor(maxSuspended: number) {
    this.#maxSuspended = maxSuspended
  }

  get size(): number {
    return this.#polls.size
  }

  get nextMs(): number {
    return this.#polls.nextMs
  }

  /** Returns false at the limit of long polls; the caller must then respond immediately. */
  hold(pull: PullLongPoll): boolean {
    if (this.#polls.size >= this.#maxSuspended) return false
    this.#polls.add(pull)
    addTo(this.#byQueue, pull.queue, pull)
    addTo(this.#byConnection, pull.ticket.connectionId, pull)
    pull.queue.waiters += 1
    return true
  }

  /** Like `hold`, but no message ends the wait. */
  holdUntil(ticket: Ticket, deadlineMs: number, resume: () => void): boolean {
    if (this.#polls.size >= this.#maxSuspended) return false
    const pull = { ticket, deadlineMs, heapIndex: -1, resume }
    this.#polls.add(pull)
    this.#delayed.add(pull)
    addTo(this.#byConnection, ticket.connectionId, pull)
    return true
  }

  /** Wakes the pulls that match a newly readable message. They resume in the next `duty`. */
  onMessage(queue: WatchedQueue, queueOffset: number, tagsCode: number): void {
    const pulls = this.#byQueue.get(queue)
    if (pulls === undefined) return
    for (const pull of pulls) {
      if (queueOffset < pull.queueOffset || !passesTags(pull.subscription, tagsCode)) continue
      this.#polls.wake(pull)
    }
  }

  /** Resumes woken and expired pulls. */
  duty(nowMs: number): boolean {
    return this.#polls.duty(nowMs)
  }

  /** Wakes all pulls of a topic after a change of its configuration or an offset reset. */
  onRecord(record: StateRecord): void {
    if (record.kind === 'topic') this.#wakeTopic(record.config.topicName)
    else if (record.kind === 'deleteTopic' || record.kind === 'resetOffset') {
      this.#wakeTopic(record.topic)
    }
  }

  onReplaced(): void {
    this.wakeAll()
  }

  onClosed(connectionId: number): void {
    this.takeLongPolls(connectionId)
  }

  takeLongPolls(connectionId: number): Ticket[] {
    const suspended = [...(this.#byConnection.get(connectionId) ?? [])]
    for (const pull of suspended) {
      this.#polls.drop(pull)
      this.#forget(pull)
    }
    this.#byConnection.delete(connectionId)
    const woken = this.#polls.dropWoken((pull) => pull.ticket.connectionId === connectionId)
    return [...suspended, ...woken].map(({ ticket }) => ticket)
  }

  /** Drops a request without responding. Returns false if it is not suspended. */
  cancel(ticket: Ticket): boolean {
    for (const pull of this.#byConnection.get(ticket.connectionId) ?? []) {
      if (pull.ticket !== ticket) continue
      this.#polls.drop(pull)
      this.#forget(pull)
      return true
    }
    return false
  }

  #wakeTopic(topic: string): void {
    for (const [queue, pulls] of this.#byQueue) {
      if (queue.topic === topic) for (const pull of pulls) this.#polls.wake(pull)
    }
  }

  wakeQueue(queue: WatchedQueue): void {
    for (const pull of this.#byQueue.get(queue) ?? []) this.#polls.wake(pull)
  }

  wakeAll(): void {
    for (const pulls of this.#byQueue.values()) for (const pull of pulls) this.#polls.wake(pull)
    for (const pull of this.#delayed) this.#polls.wake(pull)
  }

  checkInvariants(): void {
    const byQueue = [...this.#byQueue.values(), this.#delayed]
    this.#polls.checkInvariants(byQueue, this.#byConnection.values())
    assert(this.size <= this.#maxSuspended, 'the suspended pulls are bounded')
    for (const [queue, pulls] of this.#byQueue) {
      assert(pulls.size > 0 && queue.waiters >= pulls.size, 'a queue counts its suspended pulls')
    }
  }

  #forget(pull: SuspendedPull): void {
    // Its set stays until the connection closes, because the next pull follows soon.
    this.#byConnection.get(pull.ticket.connectionId)?.delete(pull)
    if (pull.queue === undefined) this.#delayed.delete(pull)
    else if (removeFrom(this.#byQueue, pull.queue, pull)) pull.queue.waiters -= 1
  }
}

function addTo<K, Pull>(map: Map<K, Set<Pull>>, key: K, pull: Pull): void {
  const pulls = map.get(key)
  if (pulls === undefined) map.set(key, new Set([pull]))
  else pulls.add(pull)
}

function removeFrom<K>(map: Map<K, Set<SuspendedPull>>, key: K, pull: SuspendedPull): boolean {
  const pulls = map.get(key)
  if (!pulls?.delete(pull)) return false
  if (pulls.size === 0) map.delete(key)
  return true
}
