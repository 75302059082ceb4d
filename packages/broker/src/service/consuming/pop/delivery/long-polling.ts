/**
 * Long polling for pops and notification requests, across all queues of a topic. A new message
 * wakes one pop per consumer group and every notification request. Invariant: a suspended pop is
 * in its cursor.
 */

import { assert } from '@ringledger/base'
import type { StateRecord } from '@ringledger/store/state'
import type { BrokerService } from '../../../common/context/broker-service.ts'
import type { QueueView } from '../../../common/context/store-view.ts'
import { isSameFilter, type Subscription } from '../../groups/members/subscription.ts'
import { type LongPoll, LongPollKind, type LongPolls } from '../../scan/long-polls.ts'
import { type Cursor, Cursors, type CursorsContext, markOf } from './cursors.ts'

export type PopCursor = Cursor<PopLongPoll>

/** What a long poll waits for. */
interface Awaited {
  /** -1: any queue. */
  readonly queueId: number
  readonly subscription: Subscription
  readonly pushConsumer?: string | undefined
  /** A notification request, which does not consume messages. */
  readonly isNotice?: boolean
}

interface PopLongPoll extends LongPoll<PopCursor, Awaited> {}

export class PopLongPolls extends LongPollKind<PopCursor, Awaited> implements BrokerService {
  readonly runsOn = 'every node'
  readonly cursors: Cursors<PopLongPoll>

  constructor(table: LongPolls, context: CursorsContext) {
    super(table)
    this.cursors = new Cursors(context, (cursor) => this.#wakeCursor(cursor))
  }

  /** How many pops of the consumer group wait for this queue, -1: for any one. */
  count(topic: string, group: string, queueId: number): number {
    const polls = this.cursors.find(topic, group)?.polls.items() ?? []
    return polls.filter(({ awaited }) => !awaited.isNotice && awaited.queueId === queueId).length
  }

  /** Marks the queue of a new message, and wakes one matching pop per consumer group. */
  onMessage(queue: QueueView, tagsCode: number): void {
    const cursors = this.cursors.ofQueue(queue)
    if (cursors === undefined) return
    for (const cursor of cursors) {
      cursor.marks |= markOf(cursor, queue)
      let isTaken = false
      for (let link: PopLongPoll['inSource'] = cursor.polls.first; link !== undefined;) {
        const poll = link.item
        const pop = poll.awaited
        link = link.next
        if (isTaken && cursor.noticeCount === 0) break
        if ((isTaken && !pop.isNotice) || !wants(poll, queue, tagsCode)) continue
        this.wake(poll)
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
    for (let link: PopLongPoll['inSource'] = cursor.polls.first; link !== undefined;) {
      const poll = link.item
      const pop = poll.awaited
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
      this.wake(poll)
    }
  }

  /** Wakes one pop with this filter that can read the queue (-1: any). False if there is none. */
  wakeWithFilter(topic: string, group: string, queueId: number, filter: Subscription): boolean {
    const poll = this.cursors.find(topic, group)?.polls.find(({ awaited: pop }) => {
      const canRead = pop.queueId < 0 || queueId < 0 || pop.queueId === queueId
      return canRead && !pop.isNotice && isSameFilter(pop.subscription, filter)
    })
    if (poll !== undefined) this.wake(poll)
    return poll !== undefined
  }

  wakeGroup(topic: string, group: string): void {
    const cursor = this.cursors.find(topic, group)
    if (cursor !== undefined) this.#wakeCursor(cursor)
  }

  override duty(nowMs: number): boolean {
    this.cursors.sweep(nowMs)
    return super.duty(nowMs)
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

  override wakeAll(): void {
    this.cursors.end(() => true)
  }

  override passOn({ source, awaited }: PopLongPoll): void {
    this.wakeOne(source.topic, source.group, awaited.queueId)
  }

  checkInvariants(): void {
    const cursors = [...this.cursors.all()]
    this.cursors.checkInvariants()
    this.checkLists(cursors.map(({ polls }) => polls))
    for (const { polls, noticeCount } of cursors) {
      const notices = polls.items().filter(({ awaited }) => awaited.isNotice)
      assert(notices.length === noticeCount, 'a cursor counts its notification requests')
    }
  }

  #endCursors(topic: string): void {
    this.cursors.end((cursor) => cursor.topic === topic || cursor.retryTopics.includes(topic))
  }

  #wakeCursor({ polls }: PopCursor): void {
    for (const poll of polls.items()) this.wake(poll)
  }

  protected enter(cursor: PopCursor, { isNotice }: Awaited): PopCursor['polls'] {
    assert(!cursor.hasEnded, 'nothing waits in a cursor that has ended')
    if (isNotice) cursor.noticeCount += 1
    return cursor.polls
  }

  protected leave(cursor: PopCursor, { isNotice }: Awaited): void {
    if (isNotice) cursor.noticeCount -= 1
  }
}

/** Messages in a retry topic have already passed the consumer group's filter. */
function wants({ source, awaited: pop }: PopLongPoll, queue: QueueView, tagsCode: number): boolean {
  if (queue.topic !== source.topic) return true
  if (pop.queueId >= 0 && pop.queueId !== queue.queueId) return false
  return pop.subscription.selector.mayMatch(tagsCode)
}
