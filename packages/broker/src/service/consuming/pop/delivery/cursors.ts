/**
 * A *cursor* has what the pops of one consumer group need of one topic: its queues and those of its
 * retry topics, the positions there, and the long polls. It outlives a request, so a pop finds the
 * queues with new messages without a lookup. Invariants: a cursor has the current queues of its
 * topics, and counts once in their `waiters`; one that ends wakes its long polls; a queue with
 * messages after its position is marked.
 */

import { assert } from '@ringledger/base'
import type { TopicConfig } from '@ringledger/store/state'
import { LinkedList } from '../../../../shared/collections/linked-list.ts'
import type { QueuesView, QueueView } from '../../../common/context/store-view.ts'
import { popRetryTopicsOf } from '../../../common/topics/pop-retry-topics.ts'

/** A cursor without long polls ends when it was not used between two sweeps. */
const SWEEP_MS = 10_000
/** So many new cursors bring the next sweep forward. */
const MAX_ADDED = 10_000
/** The queues of a larger topic share their marks. */
const QUEUE_MARKS = 30
const RETRY_MARK = 1 << QUEUE_MARKS
const ALL_MARKS = RETRY_MARK | (RETRY_MARK - 1)

/** A consumer group's position in a queue, as the checkpoint log keeps it. */
export interface Position {
  readonly isDropped: boolean
  /** -1 while others may set the consumer offset, which `rewindCount` would not show. */
  readonly offset: number
  next(): number
  peek(): number
}

export interface Positions {
  /** Grows whenever a position may have moved back, or was dropped. */
  readonly rewindCount: number
  obtain(name: { topic: string; group: string; queueId: number }): Position
}

export interface CursorQueue {
  readonly queue: QueueView
  /** Current after `updateMarks`, if the queue is marked. */
  position: Position | undefined
}

export interface Cursor<Poll = unknown> {
  readonly topic: string
  readonly group: string
  /** Whether they exist or not. */
  readonly retryTopics: readonly string[]
  /** By queue id. */
  readonly queues: readonly CursorQueue[]
  readonly retryQueues: readonly CursorQueue[]
  readonly allQueues: readonly CursorQueue[]
  readonly polls: LinkedList<Poll>
  /** A bit for each queue that may have messages, so that a pop does not visit the others. */
  marks: number
  /** That of the positions when `marks` was updated. */
  rewindCount: number
  /** The number of notification requests. If 0, waking can stop at the first matching pop. */
  noticeCount: number
  /** Unless 0: until then, the broker thread copies all messages before their checkpoint. */
  copiesUntilMs: number
  isUsed: boolean
  hasEnded: boolean
}

export interface CursorsContext {
  readonly store: { readonly queues: Pick<QueuesView, 'find' | 'obtain'> }
  readonly topics: { get(topic: string): Pick<TopicConfig, 'readQueueNums'> | undefined }
}

function isCaughtUp({ queue, position }: CursorQueue): boolean {
  return position?.next() === queue.maxOffset
}

export function markOf({ topic }: Cursor, queue: QueueView): number {
  return queue.topic === topic ? 1 << (queue.queueId % QUEUE_MARKS) : RETRY_MARK
}

/** Call `updateMarks` first, as for the next. */
export function mayHaveMessages({ marks, queues }: Cursor, queueId: number): boolean {
  if (queueId >= queues.length) return true
  if ((marks & (1 << (queueId % QUEUE_MARKS))) === 0) return false
  return !isCaughtUp(queues[queueId] as CursorQueue)
}

export function mayHaveRetries({ marks, retryQueues }: Cursor): boolean {
  return (marks & RETRY_MARK) !== 0 && !retryQueues.every(isCaughtUp)
}

/** Unmarks the queues that are read to their end. False: no queue has a message. */
export function updateMarks(cursor: Cursor, positions: Positions): boolean {
  if (cursor.rewindCount !== positions.rewindCount) {
    cursor.rewindCount = positions.rewindCount
    cursor.marks = ALL_MARKS
  }
  let hasMessages = false
  for (let left = cursor.marks; left !== 0; left &= left - 1) {
    const mark = left & -left
    const isRetry = mark === RETRY_MARK
    const queues = isRetry ? cursor.retryQueues : cursor.queues
    const step = isRetry ? 1 : QUEUE_MARKS
    let staysMarked = false
    for (let at = isRetry ? 0 : 31 - Math.clz32(mark); at < queues.length; at += step) {
      const one = queues[at] as CursorQueue
      const { topic, queueId } = one.queue
      if (one.position?.isDropped !== false) {
        one.position = positions.obtain({ topic, group: cursor.group, queueId })
      }
      if (!isCaughtUp(one)) staysMarked = hasMessages = true
      else if (one.position.offset < 0) staysMarked = true
    }
    if (!staysMarked) cursor.marks &= ~mark
  }
  return hasMessages
}

export function checkMarks(cursor: Cursor, { rewindCount }: Positions): void {
  if (cursor.rewindCount !== rewindCount) return
  for (const { queue, position } of cursor.allQueues) {
    const isRead = position?.isDropped === false && position.peek() === queue.maxOffset
    assert(isRead || (cursor.marks & markOf(cursor, queue)) !== 0, 'an unread queue is marked')
  }
}

export class Cursors<Poll> {
  readonly #context: CursorsContext
  readonly #wake: (cursor: Cursor<Poll>) => void
  /** By topic and consumer group. */
  readonly #byName = new Map<string, Map<string, Cursor<Poll>>>()
  readonly #byQueue = new Map<QueueView, Set<Cursor<Poll>>>()
  #sweepAtMs = 0
  #addedCount = 0

  constructor(context: CursorsContext, wake: (cursor: Cursor<Poll>) => void) {
    this.#context = context
    this.#wake = wake
  }

  *all(): Generator<Cursor<Poll>> {
    for (const byGroup of this.#byName.values()) yield* byGroup.values()
  }

  find(topic: string, group: string): Cursor<Poll> | undefined {
    return this.#byName.get(topic)?.get(group)
  }

  ofQueue(queue: QueueView): ReadonlySet<Cursor<Poll>> | undefined {
    return this.#byQueue.get(queue)
  }

  obtain(topic: string, group: string): Cursor<Poll> {
    const cursor = this.find(topic, group) ?? this.#add(topic, group)
    cursor.isUsed = true
    return cursor
  }

  end(isMeant: (cursor: Cursor<Poll>) => boolean): void {
    for (const byGroup of this.#byName.values()) {
      for (const cursor of byGroup.values()) if (isMeant(cursor)) this.#end(cursor)
    }
  }

  sweep(nowMs: number): void {
    if (nowMs < this.#sweepAtMs && this.#addedCount < MAX_ADDED) return
    this.#sweepAtMs = nowMs + SWEEP_MS
    this.#addedCount = 0
    for (const cursor of this.all()) {
      if (!cursor.isUsed && cursor.polls.first === undefined) this.#end(cursor)
      cursor.isUsed = false
      // The next pop then uses all positions, so that those of quiet queues are not dropped.
      cursor.marks = ALL_MARKS
    }
  }

  checkInvariants(): void {
    const { store, topics } = this.#context
    for (const cursor of this.all()) {
      const retryCount = cursor.retryTopics.filter((name) => topics.get(name)).length
      const count = (topics.get(cursor.topic)?.readQueueNums ?? 0) + retryCount
      assert(cursor.allQueues.length === count, 'a cursor has all queues of its topics')
      for (const { queue } of cursor.allQueues) {
        assert(queue === store.queues.find(queue.topic, queue.queueId), 'its queues are current')
        assert(this.#byQueue.get(queue)?.has(cursor) === true, 'each queue of a cursor wakes it')
      }
    }
    for (const [queue, { size }] of this.#byQueue) {
      assert(queue.waiters >= size, 'a queue counts its cursors')
    }
  }

  #add(topic: string, group: string): Cursor<Poll> {
    const { store, topics } = this.#context
    const queueOf = (name: string, id: number): CursorQueue => {
      return { queue: store.queues.obtain(name, id), position: undefined }
    }
    const length = topics.get(topic)?.readQueueNums ?? 0
    const queues = Array.from({ length }, (_, id) => queueOf(topic, id))
    const retryTopics = popRetryTopicsOf(topic, group)
    const retryQueues = retryTopics.flatMap((name) => (topics.get(name) ? queueOf(name, 0) : []))
    const cursor = {
      topic,
      group,
      retryTopics,
      queues,
      retryQueues,
      allQueues: queues.concat(retryQueues),
      polls: new LinkedList<Poll>(),
      marks: ALL_MARKS,
      rewindCount: -1,
      noticeCount: 0,
      copiesUntilMs: 0,
      isUsed: true,
      hasEnded: false,
    }
    this.#addedCount += 1
    this.#byName.set(topic, (this.#byName.get(topic) ?? new Map()).set(group, cursor))
    for (const { queue } of cursor.allQueues) {
      queue.waiters += 1
      this.#byQueue.set(queue, (this.#byQueue.get(queue) ?? new Set()).add(cursor))
    }
    return cursor
  }

  #end(cursor: Cursor<Poll>): void {
    cursor.hasEnded = true
    this.#wake(cursor)
    const byGroup = this.#byName.get(cursor.topic)
    if (byGroup?.delete(cursor.group) && byGroup.size === 0) this.#byName.delete(cursor.topic)
    for (const { queue } of cursor.allQueues) {
      queue.waiters -= 1
      const cursors = this.#byQueue.get(queue)
      if (cursors?.delete(cursor) && cursors.size === 0) this.#byQueue.delete(queue)
    }
  }
}
