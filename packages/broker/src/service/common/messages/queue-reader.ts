/**
 * Reads single messages of a queue, from the log or from tiered storage; `findMessages` reads
 * ranges. Runs as an attempt. A message is found, gone, unreadable until a repair, or pending: it
 * must be fetched first, which can take as long as an outage of the bucket.
 */
import { msgPhysicalOffset } from '@ringledger/protocol'
import { orWhenPending } from '@ringledger/store'
import type { Needs } from '../context/context.ts'
import { type QueueView, unitOf } from '../context/store-view.ts'
import { type Allocate, isOfQueue, readInto } from './read-message.ts'
import {
  ALWAYS_WAIT,
  checkedUnit,
  type Missing,
  type QueuePosition,
  readOrRepair,
  readQueued,
} from './read-or-repair.ts'
import { storeTimeAt } from './store-time.ts'

/** A message that an earlier scan has found. It may have left the log since. */
export interface KnownMessage {
  readonly offset: number
  readonly physicalOffset: number
  readonly sizeBytes: number
}

/** Waits for a pending message. The bytes must not be modified. @throws RequestError */
export function readKept(
  context: Needs<'log' | 'store'>,
  queue: QueueView,
  queueOffset: number,
  readAhead: string | false = '',
  allocate?: Allocate,
): Buffer | Missing {
  const { topic, queueId } = queue
  const { history, logFirstPosition } = context.store
  if (queue.isInHistory(queueOffset)) return history.messageAt(queue, queueOffset) ?? 'gone'
  if (queueOffset < queue.loggedMinOffset) return 'gone'
  const at = { topic, queueId, queueOffset }
  const bytes = readOrRepair(context, at, ALWAYS_WAIT, readAhead, allocate)
  if (bytes !== 'gone') return bytes
  // A corrupt unit may point below the log.
  checkedUnit(context, queue, queueOffset, (unit) => unit.physicalOffset >= logFirstPosition)
  return readOrRepair(context, at, ALWAYS_WAIT, readAhead, allocate)
}

/** For reports: it neither fetches nor repairs. */
export function peekKept(
  context: Needs<'store'>,
  queue: QueueView,
  offset: number,
): Buffer | Missing | 'pending' {
  const { topic, queueId } = queue
  if (isPending(context, queue, offset)) return 'pending'
  if (queue.isInHistory(offset)) return context.store.history.messageAt(queue, offset) ?? 'gone'
  return readQueued(context, { topic, queueId, queueOffset: offset }, false)
}

export function isPending({ store }: Needs<'store'>, queue: QueueView, offset: number): boolean {
  return store.history.mustFetch(queue, offset)
}

export function startFetch({ store }: Needs<'store'>, queue: QueueView, offset: number): void {
  store.history.prefetch(queue, offset)
}

/** False: there is nothing to fetch at this offset. @throws RequestError */
export function awaitFetch({ store }: Needs<'store'>, queue: QueueView, offset: number): boolean {
  return queue.isInHistory(offset) && store.history.runAt(queue, offset) !== undefined
}

/** Whether the flow control of cold reads applies to it. */
export function isCold({ store }: Needs<'store'>, queue: QueueView, known: KnownMessage): boolean {
  const { offset, physicalOffset, sizeBytes } = known
  return queue.isInHistory(offset) || store.reader.isCold(physicalOffset, sizeBytes)
}

/** Needs no unit, and repairs none. */
export function copyKnown(
  context: Needs<'log' | 'store'>,
  queue: QueueView,
  { offset, physicalOffset, sizeBytes }: KnownMessage,
  target: Buffer,
  at: number,
): 'found' | Missing {
  if (queue.isInHistory(offset)) {
    const bytes = context.store.history.messageAt(queue, offset)
    if (bytes === undefined) return 'gone'
    return bytes.copy(target, at) === sizeBytes ? 'found' : 'unreadable'
  }
  const isRead = readInto(physicalOffset, sizeBytes, target, at, context)
  if (isRead && isOfQueue(target, at, queue, offset)) return 'found'
  context.store.reads.abortIfMissed()
  return 'unreadable'
}

/** @throws RequestError */
export function physicalOffsetAt(
  { store }: Needs<'store'>,
  queue: QueueView,
  offset: number,
): number | undefined {
  if (!queue.isInHistory(offset)) return unitOf(queue, offset)?.physicalOffset
  const bytes = store.history.messageAt(queue, offset)
  return bytes && msgPhysicalOffset(bytes, 0)
}

/**
 * Where a consumer continues if retention has deleted a message while it was read: at the message
 * if the history has it, or else behind it. -1: it is unreadable for another reason.
 */
export function offsetAfterDeleted(
  { store }: Needs<'store'>,
  queue: QueueView | undefined,
  queueOffset: number,
  physicalOffset: number,
): number {
  if (physicalOffset >= store.queues.logMinPosition) return -1
  if (queue === undefined) return queueOffset + 1
  if (queue.isInHistory(queueOffset) || store.lacksState) return queueOffset
  // The log has the message, so its unit is corrupt.
  const isLogged = store.state.history.topics.has(queue.topic) && queueOffset >= queue.minOffset
  return isLogged ? -1 : queueOffset + 1
}

/** Like `storeTimeAt`. While the bucket fails, its times are unknown, not an error. */
export function keptStoreTimeAt(
  context: Needs<'store'>,
  queue: QueueView | undefined,
  queueOffset: number,
): number {
  return orWhenPending(-1, () => {
    if (!queue?.isInHistory(queueOffset)) return storeTimeAt(context, queue, queueOffset)
    return context.store.history.storeTimeIfKnown(queue, queueOffset, true) ?? -1
  })
}

/** For an unreadable message: the offset at which to continue if it was deleted meanwhile. */
export function recover(
  context: Needs<'store'>,
  { topic, queueId, queueOffset }: QueuePosition,
  physicalOffset: number = Number.POSITIVE_INFINITY,
): number | 'repaired' | 'corrupt' {
  const { store } = context
  const queue = store.queues.find(topic, queueId)
  const next = offsetAfterDeleted(context, queue, queueOffset, physicalOffset)
  if (next >= 0) return next
  return store.repairUnit(topic, queueId, queueOffset) ? 'repaired' : 'corrupt'
}
