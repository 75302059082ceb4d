/**
 * Finds the messages of a pop and builds its response. `PopScan` reads the topic's queues, from a
 * random one or by priority, and the retry topics, which sometimes come first. `PopPositions`
 * tracks each consumer group's next offset, and `PopResponses` encodes the result with the fields
 * from which clients build receipts. Invariants: only messages that this replica could read are
 * delivered; a consumer offset never passes a message whose checkpoint has not committed.
 */

import { assert } from '@ringledger/base'
import {
  ByteRange,
  encodeMessage,
  findProperty,
  MAX_PROPERTIES_BYTES,
  MessageRewriter,
  messageSize,
  msgPropertiesRange,
  msgTotalSize,
  PropertyName,
  ResponseCode,
} from '@ringledger/protocol'
import { PENDING } from '@ringledger/store'
import type { TopicConfig } from '@ringledger/store/state'
import type { Needs } from '../context/context.ts'
import type { Response } from '../context/request.ts'
import type { QueueView } from '../context/store-view.ts'
import { beginsAtFirst } from '../groups/initial-offsets.ts'
import { type Subscription, tagSubscription } from '../groups/subscription.ts'
import { ReadBuffers } from '../messages/read-buffers.ts'
import { isBatchOf } from '../messages/read-message.ts'
import { readsByPriority } from '../pull/priority-order.ts'
import { findMessages, HELD_BACK } from '../scan/find-messages.ts'
import { copyFound, isCopiedAtOnce, recover } from '../scan/found-messages.ts'
import { type PullLimits, PullScan } from '../scan/pull-scan.ts'
import { type Allowance, allowanceAfter } from '../scan/response-memory.ts'
import { isLiteQueue } from '../topics/lite-names.ts'
import { MAX_MESSAGES_PER_POP, type PoppedQueue } from './checkpoint.ts'
import type { PopOffsetRecovery, ReadPosition } from './checkpoint-log.ts'
import type { PopParameters, PopRequest } from './pop-request.ts'
import { popRetryTopicsOf, type Receipt, receiptText, topicMark } from './receipt.ts'

const MAX_STARTS = 2
/** The queues of one pop whose history is fetched together. */
const MAX_FETCHED_QUEUES = 8
const TAGS = Buffer.from(PropertyName.TAGS)
const range = new ByteRange()

/** Capacity for the messages of a typical pop. */
const MIN_BODY_BYTES = 64 * 1024
const MAX_KEPT_BYTES = 512 * 1024
const NOTHING = Buffer.alloc(0)

export interface ScannedQueue {
  readonly topic: string
  readonly queueId: number
  readonly offsets: readonly number[]
  /** The messages, concatenated. */
  readonly bytes: Buffer
  /** The buffer behind `bytes`, valid until `release`. */
  readonly buffer: Buffer
  /** The consumer group's offset before this pop. */
  readonly fromOffset: number
  /** The consumer group's offset after this pop. */
  readonly nextOffset: number
}

export interface PopScanResult {
  readonly queues: readonly ScannedQueue[]
  /** Messages that are left, whether they pass the filter or not. */
  readonly restCount: number
  /** None was found in the part that was read, but there is more to read at once. */
  readonly hasUnread: boolean
  /** Above 0: flow control has kept the pop from cold messages, and does so for this time. */
  readonly delayMs: number
  /** It is a quota that does so, and for all messages. */
  readonly isOverQuota?: boolean
  /** Above 0: the scan has stopped at a message of this size, because of its allowance. */
  readonly neededBytes?: number
}

export function messageCountOf(queues: readonly ScannedQueue[]): number {
  return queues.reduce((sum, { offsets }) => sum + offsets.length, 0)
}

/** The random choices of one pop. They stay the same while it waits for the disk. */
export interface ScanOrder {
  readonly retryDice: number
  readonly queueDice: number
}

/** A consumer group's next offset in each queue, and which queues are blocked for it. */
export interface ScanPositions extends Pick<PopPositions, 'next' | 'skipTo'> {
  isClosed?(pop: PopRequest, topic: string, queueId: number): boolean
}

type PopScanContext = Needs<
  | 'clock'
  | 'log'
  | 'port'
  | 'random'
  | 'settings'
  | 'offsets'
  | 'store'
  | 'subscriptionGroups'
  | 'topics'
>

export class PopScan {
  readonly #context: PopScanContext
  readonly #positions: ScanPositions
  readonly #buffers = new ReadBuffers()
  readonly #scan = new PullScan()
  readonly #everything: Subscription = tagSubscription('', '*', 0) as Subscription
  #found: ScannedQueue[] = []
  #messageCount = 0
  #sizeBytes = 0
  #restCount = 0
  #hasUnread = false
  #delayMs = 0
  #allowance: Allowance | undefined
  #neededBytes = 0
  /** A pop that has messages does not wait for the disk to get more. */
  #mayWait = true
  #isCut = false
  /** Queues that the pop has passed, because their next messages are only in the bucket. */
  #unfetched: { readonly queue: QueueView; readonly offset: number }[] = []
  #byPriority = false

  constructor(context: PopScanContext, positions: ScanPositions) {
    this.#context = context
    this.#positions = positions
  }

  /** Returns the buffers of these messages to the pool. */
  release(queues: readonly ScannedQueue[]): void {
    for (const { buffer } of queues) this.#buffers.give(buffer)
  }

  drawOrder(): ScanOrder {
    const { random } = this.#context
    return { retryDice: random(), queueDice: random() }
  }

  /** Runs as an attempt. Without `mayWait` it never aborts, and takes only what is in memory. */
  run(
    pop: PopRequest,
    { retryDice, queueDice }: ScanOrder,
    mayWait = true,
    allowance?: Allowance,
  ): PopScanResult {
    const { topics, settings } = this.#context
    const byPriority = !pop.isOrdered && readsByPriority(pop, this.#context)
    this.#begin(mayWait, byPriority, allowance)
    const retryFirst = byPriority
      ? settings.popFromRetryProbabilityForPriority
      : settings.popFromRetryProbability
    // The retries of an ordered pop are from before its consumer group was ordered: the oldest.
    const isRetryFirst = pop.isOrdered || retryDice * 100 < retryFirst
    const retryTopics = isLiteQueue(pop.topic.topicName)
      ? []
      : popRetryTopicsOf(pop.topic.topicName, pop.group).filter((name) => topics.get(name))
    if (isRetryFirst) for (const topic of retryTopics) this.#take(pop, topic, 0)
    if (pop.queueId >= 0) this.#take(pop, pop.topic.topicName, pop.queueId)
    else if (byPriority) this.#takeByPriority(pop)
    else this.#takeAny(pop, queueDice)
    if (!isRetryFirst) for (const topic of retryTopics) this.#take(pop, topic, 0)
    return this.#finish()
  }

  /** The consumer group's next messages in one queue, without a filter. Runs as an attempt. */
  runQueue(group: string, topic: TopicConfig, queueId: number): PopScanResult {
    const pop = {
      ...{ group, topic, queueId, subscription: this.#everything, fromFirst: true },
      ...{ maxMessages: MAX_MESSAGES_PER_POP, invisibleMs: 0, deadlineMs: 0 },
      ...{ isOrdered: false, attemptId: undefined },
    }
    this.#begin(true, false)
    this.#take(pop, topic.topicName, queueId)
    return this.#finish()
  }

  #begin(mayWait: boolean, byPriority: boolean, allowance?: Allowance): void {
    this.#allowance = allowance
    this.#neededBytes = 0
    this.#delayMs = 0
    this.#mayWait = mayWait
    this.#isCut = false
    this.#found = []
    this.#messageCount = 0
    this.#sizeBytes = 0
    this.#restCount = 0
    this.#hasUnread = false
    this.#byPriority = byPriority
    if (this.#unfetched.length > 0) this.#unfetched = []
  }

  #finish(): PopScanResult {
    if (this.#unfetched.length > 0) this.#fetchHistory()
    return {
      queues: this.#found,
      restCount: this.#restCount,
      hasUnread: this.#hasUnread,
      delayMs: this.#delayMs,
      neededBytes: this.#neededBytes,
    }
  }

  /** Only a pop without messages waits for the bucket, so an outage stops no other queue. */
  #fetchHistory(): void {
    const { history } = this.#context.store
    const wanted = this.#unfetched.slice(0, MAX_FETCHED_QUEUES)
    for (const { queue, offset } of wanted) history.prefetch(queue, offset)
    const [first] = wanted
    if (first && this.#isWaiting && !this.#hasUnread) history.runAt(first.queue, first.offset)
  }

  #takeAny(pop: PopRequest, dice: number): void {
    const { topicName, readQueueNums } = pop.topic
    const first = Math.floor(dice * readQueueNums)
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
    if (this.#positions.isClosed?.(pop, topic, queueId)) return
    let offset = this.#positions.next(topic, pop.group, queueId)
    const { reads } = this.#context.store
    if (offset < 0) offset = reads.blocking('first offset', () => this.#firstOffset(pop, queue))
    if (offset === queue.maxOffset) return
    const limits = this.#limits(pop)
    if (this.#isCut || limits.maxMessages <= 0 || limits.maxBytes <= 0) {
      this.#restCount += Math.max(0, queue.maxOffset - offset)
      return
    }
    const read = (): number => this.#read(pop, queue, offset, limits)
    const next = this.#isWaiting ? read() : reads.prefetch(read)
    // Later queues may have a lower priority.
    if (next === PENDING) this.#isCut = true
    this.#restCount += Math.max(0, queue.maxOffset - (next === PENDING ? offset : next))
  }

  /** Whether the pop waits for what it cannot have at once. */
  get #isWaiting(): boolean {
    return this.#mayWait && this.#found.length === 0
  }

  #limits(pop: PopRequest): PullLimits {
    const { maxMessages, maxBytes = this.#context.settings.maxTransferBytesOnMessageInMemory } = pop
    return {
      maxMessages: maxMessages - this.#messageCount,
      maxBytes: maxBytes - this.#sizeBytes,
      allowance: this.#allowance && allowanceAfter(this.#allowance, this.#sizeBytes),
    }
  }

  /** Stores offset 0, because the first messages may arrive while the consumer group is idle. */
  #beginEmpty({ group, topic: { topicName } }: PopRequest, topic: string, queueId: number): void {
    const isNew = topic === topicName && this.#positions.next(topic, group, queueId) < 0
    if (isNew) this.#startAt(topic, group, queueId, 0)
  }

  /** A pop without messages has no checkpoint, and the next leader might choose a later start. */
  #startAt(topic: string, group: string, queueId: number, offset: number): void {
    const { clock, offsets } = this.#context
    this.#positions.skipTo(topic, group, queueId, offset)
    offsets.flushSoon(clock.monotonicMs())
  }

  /** The initial offset of a consumer group that has never read this queue. */
  #firstOffset({ group, topic, fromFirst }: PopRequest, queue: QueueView): number {
    const isFromFirst =
      fromFirst ||
      queue.topic !== topic.topicName ||
      beginsAtFirst(queue.topic, queue.queueId, this.#context)
    const restored = this.#context.offsets.stale.startOffsetOf(queue.topic, queue.queueId)
    const last = restored >= 0 ? restored : Math.max(0, queue.maxOffset - 1)
    const offset = isFromFirst ? queue.minOffset : last
    this.#startAt(queue.topic, group, queue.queueId, offset)
    return offset
  }

  /** Returns the consumer group's next offset. */
  #read(pop: PopRequest, queue: QueueView, from: number, limits: PullLimits): number {
    if (this.#mustFetch(pop, queue, from)) return from
    const scan = this.#scan
    const { topic, queueId } = queue
    const isRetry = topic !== pop.topic.topicName
    const subscription = isRetry ? this.#everything : pop.subscription
    let queueOffset = from
    for (let start = 0; start < MAX_STARTS; start++) {
      const pull = { group: pop.group, topic, queueId, queueOffset }
      const delayMs = findMessages(
        scan,
        queue,
        { pull, subscription },
        limits,
        this.#context,
        this.#isWaiting,
      )
      if (delayMs === HELD_BACK) {
        // Otherwise the small messages of other queues could pass a large one forever.
        this.#isCut = true
        this.#neededBytes = scan.neededBytes
        return from
      }
      if (delayMs > 0) {
        this.#delayMs = delayMs
        return from
      }
      if (scan.code !== ResponseCode.PULL_OFFSET_MOVED) break
      queueOffset = scan.nextBeginOffset
    }
    if (scan.corruptOffset >= 0) {
      const place = { topic, queueId, queueOffset: scan.corruptOffset }
      if (recover(this.#context, place) === 'repaired') this.#hasUnread = true
    }
    if (scan.code === ResponseCode.SUCCESS) return this.#readFound(pop, queue, from, subscription)
    if (scan.nextBeginOffset !== from) {
      this.#positions.skipTo(topic, pop.group, queueId, scan.nextBeginOffset)
      if (scan.nextBeginOffset < queue.maxOffset) this.#hasUnread = true
    }
    return scan.nextBeginOffset
  }

  #mustFetch({ group }: PopRequest, queue: QueueView, from: number): boolean {
    const { store } = this.#context
    const offset = Math.max(from, queue.minOffset)
    if (!store.history.mustFetch(queue, offset)) return false
    const delayMs = store.coldReads.delayMs(group)
    if (delayMs > 0) {
      this.#delayMs = delayMs
      return true
    }
    this.#unfetched.push({ queue, offset })
    // Later queues have a lower priority.
    this.#isCut ||= this.#byPriority
    return true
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
    let capacityBytes = 0
    for (let at = 0; at < scan.count; at++) capacityBytes += scan.sizesBytes[at] as number
    const buffer = this.#buffers.take(capacityBytes)
    const { reader } = this.#context.store
    let isCopied =
      isCopiedAtOnce(scan, topic, this.#context) && reader.readAll(scan, topic, queueId, buffer)
    let sizeBytes = 0
    let nextOffset = scan.nextBeginOffset
    for (let at = 0; at < scan.count && (scan.queueOffsets[at] as number) < nextOffset; at++) {
      const physicalOffset = scan.physicalOffsets[at] as number
      const queueOffset = scan.queueOffsets[at] as number
      const messageBytes = scan.sizesBytes[at] as number
      if (!isCopied && !copyFound(this.#context, queue, scan, at, buffer, sizeBytes)) {
        nextOffset = this.#offsetAfterMissing(queue, queueOffset, physicalOffset)
        break
      }
      // Otherwise the next unit is corrupt, and points to this message too.
      const units = scan.units[at] as number
      if (units > 1 && !isBatchOf(buffer, sizeBytes, queueOffset, units))
        nextOffset = queueOffset + 1
      if (tags.length > 0 && !hasTag(buffer, sizeBytes, tags)) {
        // The following messages must close the gap.
        isCopied = false
        continue
      }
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

  /** Skips a message that is gone. For a corrupt one, the consumer group waits for the repair. */
  #offsetAfterMissing(queue: QueueView, queueOffset: number, physicalOffset: number): number {
    const { topic, queueId } = queue
    const next = recover(this.#context, { topic, queueId, queueOffset }, physicalOffset)
    if (typeof next === 'number') return next
    if (next === 'corrupt') {
      this.#context.log(
        `pop of ${topic}, queue ${queueId}, offset ${queueOffset} failed: the message is unreadable; retrying`,
        'store.read_failed',
        { topic, queueId, queueOffset },
      )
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

export interface PopReservation {
  readonly topic: string
  readonly group: string
  readonly queueId: number
  nextOffset: number
  /** Start offsets of the checkpoints in flight. */
  readonly inFlight: number[]
}

/**
 * A consumer group's next offset to pop in each queue. The consumer offset advances when the
 * checkpoint commits; until then only this class knows the position. Invariant: the offset in the
 * log never passes a message whose checkpoint is not in the log.
 */
export class PopPositions {
  readonly #context: Needs<'clock' | 'offsets'>
  readonly #reservations = new Map<string, PopReservation>()
  /** Queues with an offset reset that no checkpoint has recorded yet. */
  readonly #moved = new Set<string>()
  #isClosed = false

  constructor(context: Needs<'clock' | 'offsets'>) {
    this.#context = context
  }

  /** The next offset to pop; -1 when the consumer group has none. */
  next(topic: string, group: string, queueId: number): number {
    const { offsets } = this.#context
    const key = keyOf(topic, group, queueId)
    if (offsets.takeReset(topic, group, queueId) !== undefined) {
      this.#reservations.delete(key)
      this.#moved.add(key)
    }
    const known = offsets.query(topic, group, queueId)
    return Math.max(known, this.#reservations.get(key)?.nextOffset ?? -1)
  }

  /** Skips the messages before `nextOffset`. */
  skipTo(topic: string, group: string, queueId: number, nextOffset: number): void {
    const reservation = this.#reservations.get(keyOf(topic, group, queueId))
    if (reservation !== undefined)
      reservation.nextOffset = Math.max(reservation.nextOffset, nextOffset)
    else this.#commit({ topic, group, queueId, nextOffset })
  }

  /** Reserves a range. Call `written` or `failed` with the outcome of its checkpoint. */
  take(
    { topic, group, queueId }: PoppedQueue,
    { fromOffset, nextOffset }: { readonly fromOffset: number; readonly nextOffset: number },
  ): PopReservation {
    const key = keyOf(topic, group, queueId)
    let reservation = this.#reservations.get(key)
    if (reservation === undefined) {
      reservation = { topic, group, queueId, nextOffset, inFlight: [] }
      this.#reservations.set(key, reservation)
    }
    reservation.nextOffset = nextOffset
    reservation.inFlight.push(fromOffset)
    return reservation
  }

  /** Whether the offset was reset since the consumer group's last checkpoint in this queue. */
  takeMoved(topic: string, group: string, queueId: number): boolean {
    return this.#moved.size > 0 && this.#moved.delete(keyOf(topic, group, queueId))
  }

  written(reservation: PopReservation, fromOffset: number): void {
    this.#end(reservation, fromOffset)
  }

  /** The messages from `fromOffset` on are popped again. */
  failed(reservation: PopReservation, fromOffset: number): void {
    reservation.nextOffset = Math.min(reservation.nextOffset, fromOffset)
    this.#end(reservation, fromOffset)
  }

  /**
   * Restores offsets from earlier leaders' checkpoints; their last offset updates may be missing.
   */
  restore(recovery: PopOffsetRecovery): void {
    const { offsets } = this.#context
    const known = (topic: string, group: string, queueId: number): number =>
      offsets.query(topic, group, queueId)
    for (const position of recovery.takePositions(known)) this.#commit(position)
  }

  /** For a deleted topic or consumer group, whose offsets in-flight checkpoints would recreate. */
  forget(isGone: (reservation: PopReservation) => boolean): void {
    for (const [key, reservation] of this.#reservations)
      if (isGone(reservation)) this.#reservations.delete(key)
  }

  checkInvariants(): void {
    for (const { inFlight } of this.#reservations.values()) {
      assert(inFlight.length > 0, 'a reservation ends with its last checkpoint in flight')
    }
  }

  /** Stops offset updates after this replica has lost leadership. */
  close(): void {
    this.#isClosed = true
  }

  #commit({ topic, group, queueId, nextOffset }: ReadPosition): void {
    const { offsets, clock } = this.#context
    if (!this.#isClosed) offsets.update(topic, group, queueId, nextOffset, clock.monotonicMs())
  }

  #isCurrent(reservation: PopReservation): boolean {
    return (
      this.#reservations.get(keyOf(reservation.topic, reservation.group, reservation.queueId)) ===
      reservation
    )
  }

  /** Checkpoints with lower offsets may still be in flight, or in flight again. */
  #end(reservation: PopReservation, fromOffset: number): void {
    const { topic, group, queueId, inFlight } = reservation
    inFlight.splice(inFlight.indexOf(fromOffset), 1)
    if (!this.#isCurrent(reservation)) return
    this.#commit({
      topic,
      group,
      queueId,
      nextOffset: Math.min(reservation.nextOffset, ...inFlight),
    })
    if (inFlight.length === 0) this.#reservations.delete(keyOf(topic, group, queueId))
  }
}

function keyOf(topic: string, group: string, queueId: number): string {
  return `${topic}@${group}@${queueId}`
}

export interface PopHead {
  readonly popTimeMs: number
  readonly reviveQueueId: number
  readonly restCount: number
}

export interface DeliveredQueue extends ScannedQueue {
  /** How often each message was popped before, if they are consumed in order. */
  readonly counts?: readonly number[] | undefined
}

/** The result of a pop. The bytes of its messages are valid only during the callback. */
export interface Popped extends PopHead {
  readonly queues: readonly DeliveredQueue[]
}

export type OnPopped = (popped: Popped) => void

type RequestedPop = Pick<PopParameters, 'topic' | 'invisibleMs' | 'clientAheadMs' | 'isOrdered'>

/** The time after `popTime` at which the client's clock reaches the end of the invisibility. */
function reportedInvisibleMs(pop: Pick<RequestedPop, 'invisibleMs' | 'clientAheadMs'>): number {
  return pop.invisibleMs + (pop.clientAheadMs ?? 0)
}

/** Builds pop responses. Their bodies share memory, so send each before building the next. */
export class PopResponses {
  readonly #brokerName: string
  readonly #rewriter = new MessageRewriter()
  #body = NOTHING
  #bodyBytes = 0

  constructor(brokerName: string) {
    this.#brokerName = brokerName
  }

  make(pop: RequestedPop, popped: Popped): Response {
    const ext = foundExt(pop, popped)
    return {
      code: ResponseCode.SUCCESS,
      remark: 'FOUND',
      ext,
      body: this.#bodyOf(pop, popped),
    }
  }

  #bodyOf(pop: RequestedPop, { queues, popTimeMs, reviveQueueId }: Popped): Buffer {
    const topicName = pop.topic
    const [first] = queues
    if (queues.length === 1 && first?.topic === topicName) return first.bytes
    this.#bodyBytes = 0
    for (const queue of queues) {
      const startOffset = queue.offsets[0] as number
      const receipt = {
        startOffset,
        popTimeMs,
        invisibleMs: reportedInvisibleMs(pop),
        reviveQueueId,
      }
      if (queue.topic === topicName) this.#add(queue.bytes, 0, queue.bytes.length)
      else this.#addRedelivered(queue, Buffer.from(topicName), receipt)
    }
    const body = this.#body.subarray(0, this.#bodyBytes)
    if (this.#body.length > MAX_KEPT_BYTES) this.#body = NOTHING
    return body
  }

  /** Adds redelivered messages under the requested topic's name, each with its receipt. */
  #addRedelivered(
    { topic, queueId, offsets, bytes, counts }: DeliveredQueue,
    requestedTopic: Buffer,
    of: Receipt,
  ): void {
    let at = 0
    for (const [index, offset] of offsets.entries()) {
      const text = receiptText(of, topic, this.#brokerName, queueId, offset)
      const property = Buffer.from(`${PropertyName.POP_CK}\u0001${text}\u0002`)
      const end = at + msgTotalSize(bytes, at)
      const parts = this.#rewriter.read(bytes, at)
      const propertiesBytes = parts.propertiesEnd - parts.propertiesStart + 1 + property.length
      if (propertiesBytes <= MAX_PROPERTIES_BYTES) {
        parts.topic = requestedTopic
        parts.topicStart = 0
        parts.topicEnd = requestedTopic.length
        parts.brokerProperties = property
        // Clients ignore `orderCountInfo` for a message that brings its receipt.
        parts.reconsumeTimes += counts?.[index] ?? 0
        this.#ensureCapacity(messageSize(parts))
        this.#bodyBytes += encodeMessage(this.#body, this.#bodyBytes, parts)
      } else {
        // A message that keeps its retry topic's name needs no receipt property.
        this.#add(bytes, at, end)
      }
      at = end
    }
  }

  #add(bytes: Buffer, start: number, end: number): void {
    this.#ensureCapacity(end - start)
    this.#bodyBytes += bytes.copy(this.#body, this.#bodyBytes, start, end)
  }

  #ensureCapacity(sizeBytes: number): void {
    const neededBytes = this.#bodyBytes + sizeBytes
    if (neededBytes <= this.#body.length) return
    const larger = Buffer.allocUnsafeSlow(Math.max(MIN_BODY_BYTES, 2 * neededBytes))
    this.#body.copy(larger, 0, 0, this.#bodyBytes)
    this.#body = larger
  }
}

/** Clients parse the numeric fields of empty responses too. */
export function emptyResponse(pop: PopRequest, head: PopHead, code: number): Response {
  const ext = { ...headExt(pop, head), startOffsetInfo: '', msgOffsetInfo: '' }
  return { code, remark: 'NO_MESSAGE_IN_QUEUE', ext }
}

function foundExt(pop: RequestedPop, popped: Popped): Record<string, string> {
  const { queues } = popped
  const ext = headExt(pop, popped)
  ext.startOffsetInfo = queues
    .map(({ topic, queueId, offsets }) => `${topicMark(topic)} ${queueId} ${offsets[0]}`)
    .join(';')
  ext.msgOffsetInfo = queues
    .map(({ topic, queueId, offsets }) => `${topicMark(topic)} ${queueId} ${offsets.join(',')}`)
    .join(';')
  if (pop.isOrdered) ext.orderCountInfo = countInfo(queues)
  return ext
}

/** A count for each message that was popped before, and the lowest one of each queue. */
function countInfo(delivered: readonly DeliveredQueue[]): string {
  const parts: string[] = []
  for (const { topic, queueId, offsets, counts = [] } of delivered) {
    const mark = topicMark(topic)
    for (const [at, count] of counts.entries()) {
      if (count > 0) parts.push(`${mark} qo${queueId}%${offsets[at]} ${count}`)
    }
    parts.push(`${mark} ${queueId} ${Math.min(...counts)}`)
  }
  return parts.join(';')
}

function headExt(
  pop: Pick<RequestedPop, 'invisibleMs' | 'clientAheadMs'>,
  { popTimeMs, reviveQueueId, restCount }: PopHead,
): Record<string, string> {
  return {
    popTime: String(popTimeMs),
    invisibleTime: String(reportedInvisibleMs(pop)),
    reviveQid: String(reviveQueueId),
    restNum: String(restCount),
  }
}

/** The remark for a pop that flow control has kept from its messages. */
export function flowControlRemark(group: string): string {
  return `consumer group ${group} has reached its threshold for reads of cold data`
}
