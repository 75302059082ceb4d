/**
 * Consumer lag, for every report of it. Consumer offsets alone miss two kinds of unconsumed
 * messages: a pop advances the offset before its acknowledgement, and a message that was sent back
 * waits in the schedule topic. Invariant: these functions read no message from the log, except for
 * the bounded step of `refreshLag`.
 */
import { isRetryTopic, sqsTopicOf } from '@ringledger/protocol'
import type { GroupQueue, OpenCheckpoint } from '../../common/context/open-work.ts'
import type { QueueView } from '../../common/context/store-view.ts'
import type { Needs } from '../context.ts'

/** `messages` is the sum of the other three. */
export interface ConsumerLag {
  messages: number
  /** Waiting for their first delivery. In an SQS queue: for any delivery. */
  ready: number
  /** Delivered, but not yet committed or acknowledged. */
  inflight: number
  /** Waiting for a redelivery, whether it is due or not. */
  retrying: number
}

export type LagContext = Needs<'clock' | 'offsets' | 'openWork' | 'store'>

/**
 * Call this once before a series of the functions below. False: their results are lower bounds,
 * because this replica is not the leader, or is still replaying pops or counting delayed retries.
 */
export function refreshLag({ openWork }: Needs<'openWork'>): boolean {
  return openWork().delayedRetries.refresh() && openWork().pop.checkpoints !== undefined
}

/**
 * Where the consumer group resumes, within the stored messages. Below that offset, only the
 * messages of open pops are unconsumed.
 */
export function nextOffset(
  { offsets, store }: Needs<'offsets' | 'store'>,
  queue: QueueView,
  group: string,
): number {
  if (store.state.derived.ownsNothing(group, queue.topic)) return queue.maxOffset
  const committed = offsets.firstUnconsumed(queue.topic, group, queue.queueId)
  if (committed < 0) return offsets.creations.earliestStartIn(queue, group) ?? queue.minOffset
  return committed >= queue.maxOffset ? queue.maxOffset : Math.max(committed, queue.minOffset)
}

/** The lag covers these queues; messages in others are stranded. A light queue is a single one. */
export function readQueueCount({ store }: Needs<'store'>, topic: string): number {
  return store.state.topics.get(topic)?.readQueueNums ?? 1
}

/** The lag in one topic, without its retry topics. */
export function topicLag(context: LagContext, topic: string, group: string): ConsumerLag {
  const lag = noLag()
  const queueCount = readQueueCount(context, topic)
  for (let queueId = 0; queueId < queueCount; queueId++) {
    addLag(lag, queueLag(context, topic, group, queueId))
  }
  return lag
}

/** Without a consumer offset, all messages count, or those since the consumer group's creation. */
export function queueLag(
  context: LagContext,
  topic: string,
  group: string,
  queueId: number,
): ConsumerLag {
  const delayed = context.openWork().delayedRetries.countOf(topic, queueId)
  const queue = context.store.queues.find(topic, queueId)
  const lag = queue === undefined ? noLag() : storedLag(context, queue, group)
  lag.messages += delayed
  lag.retrying += delayed
  return lag
}

/** Without the retries that have not reached the queue yet. */
export function storedLag(context: LagContext, queue: QueueView, group: string): ConsumerLag {
  const { clock, offsets, openWork } = context
  const { topic, queueId } = queue
  const maxOffset = offsets.bounds.visibleTo(context, queue, group)
  const next = nextOffset(context, queue, group)
  const pulled = Math.min(offsets.pullOffset(topic, group, queueId), maxOffset)
  let poppedBelow = 0
  let poppedAbove = 0
  let due = 0
  const nowMs = clock.monotonicMs()
  const isOfQueue = sqsTopicOf(context.store.state.groups.get(group)) !== undefined
  const { checkpoints } = openWork().pop
  checkpoints?.forEach({ topic, group, queueId }, (checkpoint) => {
    const below = openMaskBelow(checkpoint, next)
    if (isOfQueue && checkpoint.order === undefined && checkpoint.deadlineMs <= nowMs) {
      due += bitCount(checkpoint.openMask & ~openMaskBelow(checkpoint, queue.keptMinOffset))
      return
    }
    // An ordered pop stays open until the queue's next one, which starts at the consumer offset.
    const isOrdered = checkpoint.order !== undefined
    const gone = below === 0 || isOrdered ? below : openMaskBelow(checkpoint, queue.minOffset)
    const isOver = gone !== 0 && checkpoint.deadlineMs <= nowMs
    poppedBelow += bitCount(isOver ? below & ~gone : below)
    poppedAbove += bitCount(checkpoint.openMask & ~below & ~(checkpoint.order?.carriedMask ?? 0))
  })
  let failed = 0
  for (const message of checkpoints?.windowOf({ topic, group, queueId })?.delivered() ?? []) {
    if (message.stateAt(nowMs) !== 'inflight') failed += Number(message.offset >= next)
    else if (message.offset >= next) poppedAbove += 1
    else poppedBelow += 1
  }
  const unfinished = offsets.missed.unfinishedIn(queue, group, next, maxOffset)
  const delivered = Math.min(Math.max(pulled - next, poppedAbove), unfinished)
  const waiting = unfinished - delivered + due
  const ready = isOfQueue ? waiting : isRetryTopic(topic) ? 0 : Math.max(0, waiting - failed)
  const inflight = delivered + poppedBelow
  const retrying = waiting - ready
  return { messages: ready + inflight + retrying, ready, inflight, retrying }
}

/** The offset of the oldest stored message that is waiting or in flight, if there is one. */
export function oldestUnconsumed(
  context: LagContext,
  queue: QueueView,
  group: string,
): number | undefined {
  const { topic, queueId } = queue
  let oldest = nextOffset(context, queue, group)
  context.openWork().pop.checkpoints?.forEach({ topic, group, queueId }, (checkpoint) => {
    if (checkpoint.order !== undefined || checkpoint.startOffset >= oldest) return
    const open = checkpoint.openOffsets().find((offset) => offset >= queue.keptMinOffset)
    oldest = Math.min(oldest, open ?? oldest)
  })
  return oldest < queue.maxOffset ? oldest : undefined
}

/** The unacknowledged messages of unordered pops from offset `from` up to `to`. */
export function openPopsIn(
  context: LagContext,
  queue: GroupQueue,
  from: number,
  to: number,
): number {
  let count = 0
  if (from >= to) return count
  context.openWork().pop.checkpoints?.forEach(queue, (checkpoint) => {
    if (checkpoint.order !== undefined) return
    count += bitCount(openMaskBelow(checkpoint, to) & ~openMaskBelow(checkpoint, from))
  })
  return count
}

/** Open messages at or after the consumer offset are ordered ones, or the offset was reset. */
function openMaskBelow(checkpoint: OpenCheckpoint, offset: number): number {
  if (checkpoint.startOffset >= offset) return 0
  const bit = checkpoint.bitOf(offset)
  return bit === 0 ? checkpoint.openMask : checkpoint.openMask & (bit - 1)
}

export function bitCount(mask: number): number {
  const pairs = mask - ((mask >>> 1) & 0x55555555)
  const nibbles = (pairs & 0x33333333) + ((pairs >>> 2) & 0x33333333)
  return Math.imul((nibbles + (nibbles >>> 4)) & 0x0f0f0f0f, 0x01010101) >>> 24
}

export function noLag(): ConsumerLag {
  return { messages: 0, ready: 0, inflight: 0, retrying: 0 }
}

export function addLag(sum: ConsumerLag, lag: ConsumerLag): void {
  sum.messages += lag.messages
  sum.ready += lag.ready
  sum.inflight += lag.inflight
  sum.retrying += lag.retrying
}
