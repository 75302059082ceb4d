/**
 * Long polling for pops and notification requests, across all queues of a topic. A new message
 * wakes one pop per consumer group and every notification request. Invariants: a suspended pop is
 * in its cursor, the deadline heap and its connection's list, or in none of them; the number of
 * suspended pops is bounded.
 */

import { assert } from '@ringledger/base'
import type { StateRecord } from '@ringledger/store/state'
import { type Link, LinkedList, unlink } from '../../../shared/linked-list.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import type { Ticket } from '../../common/context/request.ts'
import type { QueueView } from '../../common/context/store-view.ts'
import { passesTags, type Subscription } from '../groups/subscription.ts'
import { type LongPoll, LongPolls } from '../pull/long-polls.ts'
import { type Cursor, Cursors, type CursorsContext, markOf } from './cursors.ts'

export type PopCursor = Cursor<PopLongPoll>

/** What a long poll waits for. */
export interface Awaited {
  /** -1: any queue. */
  readonly queueId: number
  readonly subscription: Subscription
  readonly deadlineMs: number
  readonly pushConsumer?: string | undefined
}

export interface PopLongPoll extends LongPoll, Awaited {
  readonly ticket: Ticket
  readonly cursor: PopCursor
  /** A notification request, which does not consume messages. */
  readonly isNotice: boolean
  inCursor: Link<PopLongPoll> | undefined
  inConnection: Link<PopLongPoll> | undefined
}

/** A ticket that knows its last long poll, so that `cancel` need not search for it. */
export interface CancellableTicket extends Ticket {
  longPoll: PopLongPoll | undefined
}

export class PopLongPolls implements BrokerService {
  readonly runsOn = 'every node'
  readonly #maxSuspended: number
  readonly cursors: Cursors<PopLongPoll>
  readonly #byConnection = new Map<number, LinkedList<PopLongPoll>>()
  readonly #polls = new LongPolls<PopLongPoll>((pop) => this.#forget(pop))

  constructor(maxSuspended: number, context: CursorsContext) {
    this.cursors = new Cursors(context, (cursor) => this.#wakeCursor(cursor))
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
    const polls = this.cursors.find(topic, group)?.polls.items() ?? []
    return polls.filter((pop) => !pop.isNotice && pop.queueId === queueId).length
  }

  /** Suspends a request until a queue has a message for it. False: the limit is reached. */
  hold(
    cursor: PopCursor,
    { queueId, subscription, deadlineMs, pushConsumer }: Awaited,
    ticket: Ticket | CancellableTicket,
    resume: () => void,
    isNotice = false,
  ): boolean {
    if (this.#polls.size >= this.#maxSuspended) return false
    assert(!cursor.hasEnded, 'nothing waits in a cursor that has ended')
    const pop: PopLongPoll = {
      ticket,
      cursor,
      queueId,
      subscription,
      deadlineMs,
      heapIndex: -1,
      isNotice,
      pushConsumer,
      resume,
      inCursor: undefined,
      inConnection: undefined,
    }
    if ('longPoll' in ticket) ticket.longPoll = pop
    pop.inCursor = cursor.polls.push(pop)
    if (isNotice) cursor.noticeCount += 1
    this.#polls.add(pop)
    let ofConnection = this.#byConnection.get(ticket.connectionId)
    if (ofConnection === undefined) {
      // It stays until the connection closes, because the next pop follows soon.
      ofConnection = new LinkedList()
      this.#byConnection.set(ticket.connectionId, ofConnection)
    }
    pop.inConnection = ofConnection.push(pop)
    return true
  }

  /** Marks the queue of a new message, and wakes one matching pop per consumer group. */
  onMessage(queue: QueueView, tagsCode: number): void {
    const cursors = this.cursors.ofQueue(queue)
    if (cursors === undefined) return
    for (const cursor of cursors) {
      cursor.marks |= markOf(cursor, queue)
      let isTaken = false
      for (let link: PopLongPoll['inCursor'] = cursor.polls.first; link !== undefined; ) {
        const pop = link.item
        link = link.next
        if (isTaken && cursor.noticeCount === 0) break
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
    const cursor = this.cursors.find(topic, group)
    if (cursor?.polls.first === undefined) return
    const asked = new Set<number>()
    let isTaken = false
    for (let link: PopLongPoll['inCursor'] = cursor.polls.first; link !== undefined; ) {
      const pop = link.item
      link = link.next
      if (isTaken && cursor.noticeCount === 0) break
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
    const cursor = this.cursors.find(topic, group)
    if (cursor !== undefined) this.#wakeCursor(cursor)
  }

  duty(nowMs: number): boolean {
    this.cursors.sweep(nowMs)
    return this.#polls.duty(nowMs)
  }

  /** The topic's queues or a consumer group's offsets may have changed. */
  onRecord(record: StateRecord): void {
    if (record.kind === 'topic') this.#endCursors(record.config.topicName)
    else if (record.kind === 'deleteTopic' || record.kind === 'resetOffset') {
      this.#endCursors(record.topic)
    } else if (record.kind === 'deleteOffsets') {
      for (const topic of record.topics) this.#endCursors(topic)
    } else if (record.kind === 'deleteGroup') {
      this.cursors.end(({ group, polls }) => group === record.group && polls.first === undefined)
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
    this.cursors.end(() => true)
  }

  onClosed(connectionId: number): void {
    this.takeLongPolls(connectionId)
  }

  takeLongPolls(connectionId: number): Ticket[] {
    const suspended = this.#byConnection.get(connectionId)?.items() ?? []
    for (const pop of suspended) {
      this.#polls.drop(pop)
      this.#forget(pop)
    }
    this.#byConnection.delete(connectionId)
    const woken = this.#dropWoken((pop) => pop.ticket.connectionId === connectionId)
    return [...suspended, ...woken].map(({ ticket }) => ticket)
  }

  /** Cancels a long poll without responding. Returns false if the request is not suspended. */
  cancel({ longPoll }: CancellableTicket): boolean {
    if (longPoll === undefined) return false
    if (longPoll.heapIndex < 0) return this.#dropWoken((pop) => pop === longPoll).length > 0
    this.#polls.drop(longPoll)
    this.#forget(longPoll)
    return true
  }

  checkInvariants(): void {
    const cursors = [...this.cursors.all()]
    this.cursors.checkInvariants()
    this.#polls.checkInvariants(
      cursors.map(({ polls }) => new Set(polls.items())),
      this.#byConnection.values().map((polls) => new Set(polls.items())),
    )
    assert(this.size <= this.#maxSuspended, 'the suspended pops are bounded')
    for (const { polls, noticeCount } of cursors) {
      const notices = polls.items().filter(({ isNotice }) => isNotice)
      assert(notices.length === noticeCount, 'a cursor counts its notification requests')
    }
  }

  #dropWoken(isGone: (pop: PopLongPoll) => boolean): readonly PopLongPoll[] {
    const gone = this.#polls.dropWoken(isGone)
    // The messages that woke them are still available to other pops.
    for (const { cursor, queueId } of gone) this.wakeOne(cursor.topic, cursor.group, queueId)
    return gone
  }

  #endCursors(topic: string): void {
    this.cursors.end((cursor) => cursor.topic === topic || cursor.retryTopics.includes(topic))
  }

  #wakeCursor({ polls }: PopCursor): void {
    for (const pop of polls.items()) this.#polls.wake(pop)
  }

  #forget(pop: PopLongPoll): void {
    unlink(pop.inConnection)
    if (unlink(pop.inCursor) && pop.isNotice) pop.cursor.noticeCount -= 1
  }
}

/** Messages in a retry topic have already passed the consumer group's filter. */
function wants(pop: PopLongPoll, queue: QueueView, tagsCode: number): boolean {
  if (queue.topic !== pop.cursor.topic) return true
  if (pop.queueId >= 0 && pop.queueId !== queue.queueId) return false
  return passesTags(pop.subscription, tagsCode)
}
