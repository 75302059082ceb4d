/**
 * The part of a topic's queue that an SQS queue may receive: its retention period hides the oldest
 * messages, and the delay of a FIFO queue the newest. Only the leader knows these offsets.
 * Invariants: other consumer groups are not affected; an unreadable message expires no other.
 */
import { firstNotBefore } from '@ringledger/base'
import { MessageView, sqsDelayMsOf, sqsRetentionMsOf, sqsTopicOf } from '@ringledger/protocol'
import type { Needs } from '../../../common/context/context.ts'
import type { GroupQueue } from '../../../common/context/open-work.ts'
import { QueueMap } from '../../../common/context/queue-map.ts'
import type { QueueView } from '../../../common/context/store-view.ts'
import { sentMsOf } from '../../../common/messages/moved-messages.ts'
import { keptStoreTimeAt, peekKept } from '../../../common/messages/queue-reader.ts'
import type { MissedMessages } from './missed-messages.ts'

const COPIES_PER_STEP = 256

type Context = Needs<'clock' | 'store'>

interface Bounds extends GroupQueue {
  expiredTo: number
  visibleTo: number
}

interface Offsets {
  readonly missed: Pick<MissedMessages, 'windowOf'>
  query(topic: string, group: string, queueId: number): number
}

export class QueueBounds {
  readonly #offsets: Offsets
  readonly #byQueue = new QueueMap<Bounds>()

  constructor(offsets: Offsets) {
    this.#offsets = offsets
  }

  /** The consumer group's messages below this offset have expired. */
  expiredTo(topic: string, group: string, queueId: number): number {
    return this.#byQueue.size === 0 ? 0 : (this.#byQueue.get(topic, group, queueId)?.expiredTo ?? 0)
  }

  /** The offset of the consumer group's first delayed message, or else the end of the queue. */
  visibleTo({ store }: Needs<'store'>, queue: QueueView, group: string): number {
    const { topic, queueId, maxOffset } = queue
    const config = store.state.groups.get(group)
    if (sqsTopicOf(config) !== topic || sqsDelayMsOf(config) === 0) return maxOffset
    const known = this.#byQueue.get(topic, group, queueId)?.visibleTo ?? 0
    const cursor = this.#offsets.missed.windowOf({ topic, group, queueId })?.cursor ?? 0
    return Math.min(maxOffset, Math.max(known, cursor, this.#offsets.query(topic, group, queueId)))
  }

  /** Updates `visibleTo`, and returns the time until it moves again. Runs as an attempt. */
  reveal(context: Context, queue: QueueView, group: string): number {
    const { maxOffset } = queue
    const delayMs = sqsDelayMsOf(context.store.state.groups.get(group))
    const from = Math.max(this.visibleTo(context, queue, group), queue.minOffset)
    if (delayMs === 0 || from >= maxOffset) return delayMs
    const untilMs = context.clock.wallMs() - delayMs
    const offset = firstStoredAfter(context, queue, from, untilMs, true)
    this.#obtain(queue, group).visibleTo = offset
    return offset < maxOffset ? keptStoreTimeAt(context, queue, offset) - untilMs : delayMs
  }

  /** Updates `expiredTo`. True: further messages may have expired. Runs as an attempt. */
  expire(context: Context, queue: QueueView, group: string): boolean {
    const config = context.store.state.groups.get(group)
    const keptMs = sqsRetentionMsOf(config)
    if (keptMs === undefined) return false
    const untilMs = context.clock.wallMs() - keptMs
    const bounds = this.#obtain(queue, group)
    const first = Math.max(bounds.expiredTo, queue.minOffset)
    if (sqsTopicOf(config) === queue.topic) {
      bounds.expiredTo = firstStoredAfter(context, queue, first, untilMs, false)
      return false
    }
    // The copies in a retry topic are not sorted by the time of their send.
    let offset = Math.max(first, this.#offsets.query(queue.topic, group, queue.queueId))
    const end = Math.min(queue.maxOffset, offset + COPIES_PER_STEP)
    for (; offset < end; offset++) {
      const bytes = peekKept(context, queue, offset)
      if (typeof bytes === 'string' || sentMsOf(new MessageView(bytes)) > untilMs) return false
      bounds.expiredTo = offset + 1
    }
    return end < queue.maxOffset
  }

  forget(isMeant: (queue: GroupQueue) => boolean): void {
    for (const one of this.#byQueue.values()) {
      if (isMeant(one)) this.#byQueue.delete(one.topic, one.group, one.queueId)
    }
  }

  #obtain({ topic, queueId }: QueueView, group: string): Bounds {
    let bounds = this.#byQueue.get(topic, group, queueId)
    if (bounds === undefined) {
      bounds = { topic, group, queueId, expiredTo: 0, visibleTo: 0 }
      this.#byQueue.set(topic, group, queueId, bounds)
    }
    return bounds
  }
}

function firstStoredAfter(
  context: Context,
  queue: QueueView,
  from: number,
  timeMs: number,
  isUnreadableOld: boolean,
): number {
  const isOld = (offset: number): boolean => {
    const storedMs = keptStoreTimeAt(context, queue, offset)
    context.store.reads.abortIfMissed()
    return storedMs < 0 ? isUnreadableOld : storedMs <= timeMs
  }
  if (from >= queue.maxOffset || !isOld(from)) return from
  return firstNotBefore(from + 1, queue.maxOffset, isOld)
}
