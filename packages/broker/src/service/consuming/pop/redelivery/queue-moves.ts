/**
 * Moves the waiting messages of SQS queues with a retention period for `PendingMover`. Their copies
 * go to the queue's retry topic, which no other consumer group reads. Invariants: an offset passes
 * a message only after its copy has committed; the retry topic of a FIFO queue has its oldest
 * messages, in their order and once.
 */
import { MessageView, PropertyName } from '@ringledger/protocol'
import { keepsUnconsumed } from '@ringledger/settings'
import { isBatchTopic, queueCountOf } from '@ringledger/store/state'
import type { AppendResult } from '../../../../shared/core-port-api.ts'
import { callback, type Steps } from '../../../common/context/sliced-requests.ts'
import { type QueueView, unitOf } from '../../../common/context/store-view.ts'
import {
  type MovableQueue,
  type MovedBatch,
  sentMsOf,
  type VisitPending,
} from '../../../common/messages/moved-messages.ts'
import { encodeCopy } from '../../../common/messages/put-message.ts'
import { peekKept } from '../../../common/messages/queue-reader.ts'
import { retryCopy } from '../../../common/retries/retry-copy.ts'
import {
  appendRetries,
  appendRetriesForRetention,
  popTarget,
  prepareTarget,
  type RetryTarget,
} from '../../../common/retries/retry-writer.ts'
import { nextOffset } from '../../backlog/consumer-lag.ts'
import { addOtherMissed } from '../../backlog/message-accounting.ts'
import type { ConsumingContext } from '../../context.ts'
import { hasOtherUser, popRetryTarget } from '../../groups/retry-owners.ts'
import type { DueMessages } from '../delivery/due-messages.ts'
import type { PoppedQueue } from '../model/checkpoint.ts'
import { countAfter, lowestIndex } from '../model/order-state.ts'
import type { Windows } from '../order/windows.ts'
import type { CheckpointLog } from '../records/checkpoint-log.ts'
import type { QueuePeriods, TimedQueue } from './queue-periods.ts'

export interface QueueMovesTables {
  readonly log: CheckpointLog
  readonly windows: Windows
  readonly due: DueMessages
  readonly periods: QueuePeriods
}

/** One queue of the topic or the retry topic of an SQS queue. */
interface Source extends PoppedQueue {
  readonly timed: TimedQueue
  readonly queue: QueueView
}

export class QueueMoves {
  readonly #context: ConsumingContext
  readonly #tables: QueueMovesTables

  constructor(context: ConsumingContext, tables: QueueMovesTables) {
    this.#context = context
    this.#tables = tables
  }

  *queues(): Generator<MovableQueue | undefined> {
    for (const timed of this.#tables.periods.all()) {
      yield
      // The retry queue is first, so that a FIFO queue adds to it only after it has moved.
      for (const source of this.#isMovable(timed) ? this.#sourcesOf(timed).reverse() : []) {
        yield {
          queue: source.queue,
          read: (from, maxUnits, visit) => this.#read(source, from, maxUnits, visit),
          move: (batch) => this.#move(source, batch),
        }
      }
    }
  }

  /** Before the first pop. */
  restore(): void {
    for (const timed of this.#tables.periods.all()) if (timed.isFifo) this.#passMoved(timed)
  }

  /**
   * A leader may fail between the copies of a FIFO queue and the offset that passes their
   * originals. False: that offset cannot be stored now.
   */
  #passMoved(timed: TimedQueue): boolean {
    const { offsets, store } = this.#context
    const sources = this.#sourcesOf(timed)
    const pass = ({ queue, topic, group }: Source): boolean => {
      if (offsets.query(topic, group, 0) >= queue.maxOffset) return true
      const last = peekKept(this.#context, queue, queue.maxOffset - 1)
      const [, offset, position] = typeof last === 'string' ? [] : originOf(new MessageView(last))
      if (offset === undefined) return true
      const source = sources.find((one) => unitOf(one.queue, offset)?.physicalOffset === position)
      return source === undefined || this.#passInOrder(source, offset + 1)
    }
    return store.reads.blocking('failover', () => sources.filter(isRotated).every(pass))
  }

  #isMovable({ topic, isFifo, retentionMs }: TimedQueue): boolean {
    const { settings, store } = this.#context
    const config = store.state.topics.get(topic)
    if (config === undefined || retentionMs === undefined || !keepsUnconsumed(settings))
      return false
    // The bucket keeps the messages of a topic with a history.
    if (store.state.history.topics.has(topic) || isBatchTopic(config)) return false
    return !isFifo || queueCountOf(config) === 1
  }

  #sourcesOf(timed: TimedQueue): Source[] {
    const { group } = timed
    return this.#tables.periods
      .queuesOf(timed)
      .filter(({ topic }) => topic === timed.topic || !hasOtherUser(this.#context, topic, group))
      .map((queue) => ({ timed, queue, group, topic: queue.topic, queueId: queue.queueId }))
  }

  #read(source: Source, from: number, maxUnits: number, visit: VisitPending): number {
    const { queue, group, timed } = source
    const next = nextOffset(this.#context, queue, group)
    if (from === 0 && !timed.isFifo) {
      this.#tables.log.table.forEachOf(source, (checkpoint) => {
        for (const offset of checkpoint.openOffsets()) {
          const unit = offset < next ? unitOf(queue, offset) : undefined
          if (unit !== undefined) visit(offset, unit.physicalOffset, unit.sizeBytes)
        }
      })
    }
    // A part of these would move behind the later ones, so all count as old as the first.
    const first = isRotated(source) ? unitOf(queue, next) : undefined
    if (first !== undefined && from > 0) return queue.maxOffset
    const window = this.#tables.windows.keyedOf(source)
    return queue.read(Math.max(from, next), maxUnits, (offset, position, sizeBytes) => {
      if (!window?.isFinished(offset)) visit(offset, first?.physicalOffset ?? position, sizeBytes)
      return true
    })
  }

  *#move(source: Source, batch: MovedBatch): Steps<boolean> {
    const context = this.#context
    const { periods } = this.#tables
    const { timed, group, queue } = source
    const retryTopic = popRetryTarget(context, timed.topic, group)
    const target = popTarget(
      group,
      timed.topic,
      source.topic === timed.topic ? retryTopic : source.topic,
    )
    const failure = yield* callback<unknown>((done) => {
      if (prepareTarget(context, target, done)) done(undefined)
    })
    if (failure !== undefined || !periods.isCurrent(timed) || queue.deleted) return false
    if (!periods.mayPass(timed, queue)) return false
    return yield* timed.isFifo
      ? this.#moveInOrder(source, batch, target)
      : this.#moveUnordered(source, batch, target)
  }

  *#moveUnordered(source: Source, batch: MovedBatch, target: RetryTarget): Steps<boolean> {
    const { clock } = this.#context
    const { log, due } = this.#tables
    const { timed, group } = source
    const offsets = offsetsOf(batch)
    const position = log.positions.obtain(source)
    position.forEach((checkpoint) => {
      const mask = offsets.reduce((sum, offset) => (sum | checkpoint.openBit(offset)) >>> 0, 0)
      due.claimIfWaiting({ checkpoint, mask })
    })
    const fromOffset = Math.max(position.next(), source.queue.minOffset)
    const range = { fromOffset, nextOffset: Math.max(fromOffset - 1, offsets.at(-1) ?? 0) + 1 }
    const unread = offsets.filter((offset) => offset >= fromOffset)
    if (unread.length === 0) return true
    // A reset has come between.
    if (unread.length !== range.nextOffset - fromOffset) return false
    const expiredMs = clock.wallMs() - (timed.retentionMs as number)
    const copies = batch.messages
      .filter((message) => message.queueOffset >= fromOffset && sentMsOf(message) > expiredMs)
      .map((message) => this.#copyOf(source, message, target))
    const reservations = position.reserve(range)
    const isStored = yield* this.#append(target, copies)
    position.endRange(reservations, fromOffset, isStored)
    const missed = { expired: unread.length - copies.length, skipped: 0 }
    if (isStored && missed.expired > 0) addOtherMissed(this.#context, timed.topic, group, missed)
    this.#wake(timed)
    return isStored
  }

  *#moveInOrder(source: Source, batch: MovedBatch, target: RetryTarget): Steps<boolean> {
    const { clock, offsets } = this.#context
    const { windows, periods } = this.#tables
    const { timed, group, queue } = source
    if (!this.#passMoved(timed)) return false
    const window = windows.keyedOf(source)
    const isHeld = (offset: number): boolean =>
      window?.headAt(offset)?.isHeld(clock.monotonicMs()) ?? false
    const isOpen = (offset: number): boolean => window?.isFinished(offset) !== true
    const listed = new Set(offsetsOf(batch))
    const from = nextOffset(this.#context, queue, group)
    let to = from
    while (to < queue.maxOffset && (!isOpen(to) || (listed.has(to) && !isHeld(to)))) to += 1
    if (to === from || (isRotated(source) && to < queue.maxOffset)) return false
    const copies = batch.messages
      .filter(({ queueOffset: offset }) => offset >= from && offset < to && isOpen(offset))
      .map((message) => this.#copyOf(source, message, target))
    windows.moving.add(group)
    try {
      if (!(yield* this.#append(target, copies)) || !periods.isCurrent(timed)) return false
      if (!queue.deleted) this.#passInOrder(source, to)
      // Pops wait until the copies are dispatched, which this record follows.
      offsets.flushSoon(clock.monotonicMs())
      const failure = yield* callback<unknown>((done) => offsets.sync(done, clock.monotonicMs()))
      return failure === undefined && !isRotated(source) && !listed.has(to)
    } finally {
      windows.moving.delete(group)
      this.#wake(timed)
    }
  }

  #passInOrder(source: Source, offset: number): boolean {
    const { topic, group, queueId } = source
    const isPassed = (): boolean => offset <= this.#context.offsets.query(topic, group, queueId)
    if (isPassed()) return true
    this.#tables.windows.commit(source, offset)
    this.#tables.windows.followOffset(topic, group, queueId)
    return isPassed()
  }

  /** It keeps the time of the send, the receive count and the time of the first receive. */
  #copyOf(source: Source, message: MessageView, target: RetryTarget): Buffer {
    const { queueOffset: offset, physicalOffset } = message
    const delivery = this.#tables.windows.keyedOf(source)?.headAt(offset)?.delivery
    const bit = delivery?.bitOf(offset) ?? 0
    const popMs = delivery?.order?.firstPopMs?.[lowestIndex(bit)] ?? delivery?.popTimeMs
    const popTime = String(popMs ?? this.#context.clock.wallMs())
    const copy = retryCopy(message, target, { reason: 'suspended', popTime, isOfQueue: true })
    // A producer may have set a count, which an ordered pop ignores outside of retry topics.
    if (source.timed.isFifo && !isRotated(source)) copy.reconsumeTimes = 0
    if (delivery !== undefined) copy.reconsumeTimes += countAfter(delivery, bit, undefined)
    if (source.timed.isFifo) {
      const [firstOffset = offset] = isRotated(source) ? originOf(message) : []
      copy.properties.set(PropertyName.MOVED_FROM, `${firstOffset} ${offset} ${physicalOffset}`)
    }
    return Buffer.from(encodeCopy(this.#context, copy))
  }

  *#append(target: RetryTarget, copies: readonly Buffer[]): Steps<boolean> {
    if (copies.length === 0) return true
    const append = this.#context.diskFull('copy') ? appendRetriesForRetention : appendRetries
    const bytes = Buffer.concat(copies)
    return (yield* callback<AppendResult>((done) => append(this.#context, target, bytes, done))).ok
  }

  #wake({ topic, group }: TimedQueue): void {
    this.#context.popLongPolls.wakeGroup(topic, group)
  }
}

/** The messages of a FIFO queue's retry topic move to its end, all in one batch. */
function isRotated({ timed, topic }: Source): boolean {
  return timed.isFifo && topic !== timed.topic
}

function offsetsOf({ messages, lostOffsets }: MovedBatch): number[] {
  return [...lostOffsets, ...messages.map(({ queueOffset }) => queueOffset)].sort((a, b) => a - b)
}

function originOf({ properties }: MessageView): number[] {
  return properties.get(PropertyName.MOVED_FROM)?.split(' ').map(Number) ?? []
}
