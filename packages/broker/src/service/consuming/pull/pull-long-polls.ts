/**
 * Long polls of pulls, and the delays of pulls and of pops that wait for memory.
 * Invariant: each suspended pull counts once in its queue's `waiters`.
 */

import { assert } from '@ringledger/base'
import type { StateRecord } from '@ringledger/store/state'
import type { LinkedList } from '../../../shared/collections/linked-list.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import type { Ticket } from '../../common/context/request.ts'
import type { Subscription } from '../groups/members/subscription.ts'
import { type LongPoll, LongPollKind, listIn } from '../scan/long-polls.ts'

/** The part of a ConsumeQueue that is used here. */
export interface WatchedQueue {
  readonly topic: string
  /** Dispatch reports new messages of this queue only while this is above 0. */
  waiters: number
}

interface Awaited {
  /** With the first offset that the consumer has not seen. */
  readonly pull: { readonly queueOffset: number }
  readonly subscription: Subscription
}

type Pulls = LinkedList<LongPoll<WatchedQueue, Awaited | undefined>>

export class PullLongPolls
  extends LongPollKind<WatchedQueue, Awaited | undefined>
  implements BrokerService
{
  readonly runsOn = 'every node'
  readonly #byQueue = new Map<WatchedQueue, Pulls>()
  readonly #noQueue: WatchedQueue = { topic: '', waiters: 0 }

  /** Like `suspend`, but no message ends the wait. */
  suspendUntil(ticket: Ticket, deadlineMs: number, resume: () => void): boolean {
    return this.suspend(this.#noQueue, undefined, ticket, deadlineMs, resume)
  }

  /** Wakes the pulls that match a newly readable message. */
  onMessage(queue: WatchedQueue, queueOffset: number, tagsCode: number): void {
    for (let link = this.#byQueue.get(queue)?.first; link !== undefined;) {
      const poll = link.item
      link = link.next
      const { pull, subscription } = poll.awaited as Awaited
      if (queueOffset >= pull.queueOffset && subscription.selector.mayMatch(tagsCode))
        this.wake(poll)
    }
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

  #wakeTopic(topic: string): void {
    for (const queue of this.#byQueue.keys()) if (queue.topic === topic) this.wakeQueue(queue)
  }

  wakeQueue(queue: WatchedQueue): void {
    for (const poll of this.#byQueue.get(queue)?.items() ?? []) this.wake(poll)
  }

  checkInvariants(): void {
    this.checkLists(this.#byQueue.values())
    for (const [queue, pulls] of this.#byQueue) {
      const count = pulls.items().length
      assert(count > 0 && queue.waiters >= count, 'a queue counts its suspended pulls')
    }
  }

  protected enter(queue: WatchedQueue): Pulls {
    queue.waiters += 1
    return listIn(this.#byQueue, queue)
  }

  protected leave(queue: WatchedQueue): void {
    queue.waiters -= 1
    if (this.#byQueue.get(queue)?.first === undefined) this.#byQueue.delete(queue)
  }
}
