/**
 * Finds the messages of one pop: in the queues of the topic from a random one on, or by their
 * priority, and in the topic through which messages return to the group, which has its turn first
 * now and then. Reads them, so that only what this node can read is handed out.
 */
import {
  ByteRange,
  findProperty,
  msgPropertiesRange,
  PropertyName,
  ResponseCode,
} from '@ringledger/protocol'
import type { BrokerContext } from '../context/context.ts'
import type { QueueView } from '../context/store-view.ts'
import { beginsAtFirst } from '../groups/beginnings.ts'
import { type Subscription, tagSubscription } from '../groups/subscription.ts'
import { ReadBuffers } from '../messages/read-buffers.ts'
import { isOfQueue, readAhead, readInto } from '../messages/read-message.ts'
import { readsByPriority } from '../pull/priority-order.ts'
import { runFiltered } from '../pull/pull-filter.ts'
import { type PullLimits, PullScan } from '../pull/pull-scan.ts'
import type { PopPositions } from './pop-positions.ts'
import type { PopRequest } from './pop-request.ts'
import { popRetryTopicsOf } from './receipt.ts'

const MAX_STARTS = 2
const TAGS = Buffer.from(PropertyName.TAGS)
const range = new ByteRange()

export interface FoundQueue {
  readonly topic: string
  readonly queueId: number
  readonly offsets: readonly number[]
  /** The messages, one behind the other. */
  readonly bytes: Buffer
  /** What holds them, until `release`. */
  readonly buffer: Buffer
  /** Where the group was. */
  readonly fromOffset: number
  /** Where the group goes on. */
  readonly nextOffset: number
}

export interface Found {
  readonly queues: readonly FoundQueue[]
  /** Messages that are left, whether they pass the filter or not. */
  readonly restCount: number
  /** None was found in the part that was read, but there is more to read at once. */
  readonly hasUnread: boolean
}

/** Where a group goes on in each queue, and which queues are closed to it. */
export interface ScanPositions extends Pick<PopPositions, 'next' | 'skipTo'> {
  isClosed?(pop: PopRequest, queueId: number): boolean
}

export class PopScan {
  readonly #context: BrokerContext
  readonly #positions: ScanPositions
  readonly #buffers = new ReadBuffers()
  readonly #scan = new PullScan()
  readonly #everything: Subscription = tagSubscription('', '*', 0) as Subscription
  #found: FoundQueue[] = []
  #messageCount = 0
  #sizeBytes = 0
  #restCount = 0
  #hasUnread = false

  constructor(context: BrokerContext, positions: ScanPositions) {
    this.#context = context
    this.#positions = positions
  }

  /** Nobody reads these messages any more. */
  release(queues: readonly FoundQueue[]): void {
    for (const { buffer } of queues) this.#buffers.give(buffer)
  }

  run(pop: PopRequest): Found {
    this.#found = []
    this.#messageCount = 0
    this.#sizeBytes = 0
    this.#restCount = 0
    this.#hasUnread = false
    const { topics, random, settings } = this.#context
    const byPriority = !pop.isOrdered && readsByPriority(pop, this.#context)
    const retryFirst = byPriority
      ? settings.popFromRetryProbabilityForPriority
      : settings.popFromRetryProbability
    const isRetryFirst = random() * 100 < retryFirst
    const returned = pop.isOrdered
      ? []
      : popRetryTopicsOf(pop.topic.topicName, pop.group).filter((name) => topics.get(name))
    if (isRetryFirst) for (const topic of returned) this.#take(pop, topic, 0)
    if (pop.queueId >= 0) this.#take(pop, pop.topic.topicName, pop.queueId)
    else if (byPriority) this.#takeByPriority(pop)
    else this.#takeAny(pop)
    if (!isRetryFirst) for (const topic of returned) this.#take(pop, topic, 0)
    return { queues: this.#found, restCount: this.#restCount, hasUnread: this.#hasUnread }
  }

  #takeAny(pop: PopRequest): void {
    const { topicName, readQueueNums } = pop.topic
    const first = Math.floor(this.#context.random() * readQueueNums)
    for (let at = 0; at < readQueueNums; at++) {
      this.#take(pop, topicName, (first + at) % readQueueNums)
    }
  }

  #takeByPriority(pop: PopRequest): void {
    const { topicName, readQueueNums } = pop.topic
    const { priorityOrderAsc } = this.#context.settings
    for (let at = 0; at < readQueueNums; at++) {
      this.#take(pop, topicName, priorityOrderAsc ? readQueueNums - 1 - at : at)
    }
  }

  #take(pop: PopRequest, topic: string, queueId: number): void {
    const queue = this.#context.store.queues.find(topic, queueId)
    if (queue === undefined || queue.maxOffset === 0) {
      this.#beginEmpty(pop, topic, queueId)
      return
    }
    if (this.#positions.isClosed?.(pop, queueId)) return
    let offset = this.#positions.next(topic, pop.group, queueId)
    if (offset < 0) offset = this.#firstOffset(pop, queue)
    if (offset === queue.maxOffset) return
    const limits = this.#limits(pop)
    if (limits.maxMessages <= 0 || limits.maxBytes <= 0) {
      this.#restCount += Math.max(0, queue.maxOffset - offset)
      return
    }
    const next = this.#read(pop, queue, offset, limits)
    this.#restCount += Math.max(0, queue.maxOffset - next)
  }

  #limits({ maxMessages }: PopRequest): PullLimits {
    const { maxTransferBytesOnMessageInMemory } = this.#context.settings
    return {
      maxMessages: maxMessages - this.#messageCount,
      maxBytes: maxTransferBytesOnMessageInMemory - this.#sizeBytes,
    }
  }

  /** Written down: the first messages may come while the group pauses. */
  #beginEmpty({ group, topic: { topicName } }: PopRequest, topic: string, queueId: number): void {
    const isNew = topic === topicName && this.#positions.next(topic, group, queueId) < 0
    if (isNew) this.#positions.skipTo(topic, group, queueId, 0)
  }

  /** Where a group begins that has never been at this queue. */
  #firstOffset({ group, topic, fromFirst }: PopRequest, queue: QueueView): number {
    const isFromFirst =
      fromFirst ||
      queue.topic !== topic.topicName ||
      beginsAtFirst(queue.topic, queue.queueId, this.#context)
    const offset = isFromFirst ? queue.minOffset : Math.max(0, queue.maxOffset - 1)
    this.#positions.skipTo(queue.topic, group, queue.queueId, offset)
    return offset
  }

  /** Returns where the group goes on. */
  #read(pop: PopRequest, queue: QueueView, from: number, limits: PullLimits): number {
    const scan = this.#scan
    const { topic, queueId } = queue
    const isReturned = topic !== pop.topic.topicName
    const subscription = isReturned ? this.#everything : pop.subscription
    let queueOffset = from
    for (let start = 0; start < MAX_STARTS; start++) {
      if (subscription.filter === undefined) scan.run(queue, queueOffset, subscription, limits)
      else {
        const pull = { topic, queueId, queueOffset }
        runFiltered(scan, queue, { pull, subscription }, limits, this.#context)
      }
      if (scan.code !== ResponseCode.PULL_OFFSET_MOVED) break
      queueOffset = scan.nextBeginOffset
    }
    if (scan.damagedOffset >= 0) this.#context.store.repairUnit(topic, queueId, scan.damagedOffset)
    if (scan.code === ResponseCode.SUCCESS) return this.#readFound(pop, queue, from, subscription)
    if (scan.nextBeginOffset !== from) {
      this.#positions.skipTo(topic, pop.group, queueId, scan.nextBeginOffset)
      if (scan.nextBeginOffset < queue.maxOffset) this.#hasUnread = true
    }
    return scan.nextBeginOffset
  }

  #readFound(
    { group }: PopRequest,
    queue: QueueView,
    from: number,
    { tags }: Subscription,
  ): number {
    const scan = this.#scan
    const { topic, queueId } = queue
    const offsets: number[] = []
    let roomBytes = 0
    for (let at = 0; at < scan.count; at++) roomBytes += scan.sizesBytes[at] as number
    const buffer = this.#buffers.take(roomBytes)
    let sizeBytes = 0
    let nextOffset = scan.nextBeginOffset
    readAhead(scan.physicalOffsets, scan.sizesBytes, scan.count, this.#context)
    for (let at = 0; at < scan.count; at++) {
      const physicalOffset = scan.physicalOffsets[at] as number
      const queueOffset = scan.queueOffsets[at] as number
      const messageBytes = scan.sizesBytes[at] as number
      const isThere =
        readInto(physicalOffset, messageBytes, buffer, sizeBytes, this.#context) &&
        isOfQueue(buffer, sizeBytes, queue, queueOffset)
      if (!isThere) {
        nextOffset = this.#behindMissing(queue, queueOffset, physicalOffset)
        break
      }
      if (tags.length > 0 && !hasTag(buffer, sizeBytes, tags)) continue
      offsets.push(queueOffset)
      sizeBytes += messageBytes
    }
    if (offsets.length > 0) {
      const bytes = buffer.subarray(0, sizeBytes)
      const fromOffset = from
      this.#found.push({ topic, queueId, offsets, bytes, buffer, fromOffset, nextOffset })
      this.#messageCount += offsets.length
      this.#sizeBytes += sizeBytes
    } else {
      this.#buffers.give(buffer)
      if (nextOffset > from) {
        this.#positions.skipTo(topic, group, queueId, nextOffset)
        if (nextOffset < queue.maxOffset) this.#hasUnread = true
      }
    }
    return nextOffset
  }

  /** A message that was deleted is left out. A damaged one is repaired, and the group waits. */
  #behindMissing(queue: QueueView, queueOffset: number, physicalOffset: number): number {
    const { store, log } = this.#context
    if (physicalOffset < store.queues.logMinPosition) return queueOffset + 1
    const { topic, queueId } = queue
    if (!store.repairUnit(topic, queueId, queueOffset)) {
      log(`the message of ${topic}, queue ${queueId}, offset ${queueOffset} cannot be popped yet`)
    }
    return queueOffset
  }
}

/** The consume queue has only the hash of a tag, and gRPC clients do not compare the text. */
function hasTag(bytes: Buffer, messageAt: number, tags: readonly string[]): boolean {
  const { start, end } = msgPropertiesRange(bytes, messageAt, range)
  const tag = findProperty(bytes, start, end, TAGS, range)
  return tag !== undefined && tags.includes(bytes.toString('utf8', tag.start, tag.end))
}
