/**
 * Finds the messages of one pop: in the queues of the topic from a random one on, or by their
 * priority, and in the topic through which messages return to the group, which has its turn first
 * now and then. Reads them, so that only what this node can read is handed out.
 */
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
import type { BrokerContext, Needs } from '../context/context.ts'
import type { Response } from '../context/request.ts'
import type { QueueView } from '../context/store-view.ts'
import { beginsAtFirst } from '../groups/initial-offsets.ts'
import { type Subscription, tagSubscription } from '../groups/subscription.ts'
import { ReadBuffers } from '../messages/read-buffers.ts'
import { isOfQueue, readAhead, readInto } from '../messages/read-message.ts'
import { readsByPriority } from '../pull/priority-order.ts'
import { runFiltered } from '../pull/pull-filter.ts'
import { type PullLimits, PullScan } from '../pull/pull-scan.ts'
import type { PoppedQueue } from './checkpoint.ts'
import type { PopOffsetRecovery, ReadPosition } from './checkpoint-log.ts'
import type { PopParameters, PopRequest } from './pop-request.ts'
import { popRetryTopicsOf, type Receipt, receiptText, topicMark } from './receipt.ts'

const MAX_STARTS = 2
const TAGS = Buffer.from(PropertyName.TAGS)
const range = new ByteRange()

export interface ScannedQueue {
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

export interface PopScanResult {
  readonly queues: readonly ScannedQueue[]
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
  #found: ScannedQueue[] = []
  #messageCount = 0
  #sizeBytes = 0
  #restCount = 0
  #hasUnread = false

  constructor(context: BrokerContext, positions: ScanPositions) {
    this.#context = context
    this.#positions = positions
  }

  /** Nobody reads these messages any more. */
  release(queues: readonly ScannedQueue[]): void {
    for (const { buffer } of queues) this.#buffers.give(buffer)
  }

  run(pop: PopRequest): PopScanResult {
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
      log(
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
  /** Where the check points begin that are under way. */
  readonly underWay: number[]
}

/**
 * Where a group goes on in each queue when it pops. That is its consumer offset, which moves once
 * the check point is in the log; until then the place is known here only. Owns the rule that the
 * offset in the log never passes a message whose check point is not there.
 */
export class PopPositions {
  readonly #context: Needs<'clock' | 'offsets'>
  readonly #takings = new Map<string, PopReservation>()
  /** Queues in which an administrator moved the group, until a check point says so. */
  readonly #moved = new Set<string>()
  #isClosed = false

  constructor(context: Needs<'clock' | 'offsets'>) {
    this.#context = context
  }

  /** The next offset to pop; -1 when the group has none. */
  next(topic: string, group: string, queueId: number): number {
    const { offsets } = this.#context
    const key = keyOf(topic, group, queueId)
    if (offsets.takeReset(topic, group, queueId) !== undefined) {
      this.#takings.delete(key)
      this.#moved.add(key)
    }
    const known = offsets.query(topic, group, queueId)
    return Math.max(known, this.#takings.get(key)?.nextOffset ?? -1)
  }

  /** Nobody wants the messages before `nextOffset`. */
  skipTo(topic: string, group: string, queueId: number, nextOffset: number): void {
    const taking = this.#takings.get(keyOf(topic, group, queueId))
    if (taking !== undefined) taking.nextOffset = Math.max(taking.nextOffset, nextOffset)
    else this.#commit({ topic, group, queueId, nextOffset })
  }

  /** Call `written` or `failed` when the check point is in the log, or is not. */
  take(
    { topic, group, queueId }: PoppedQueue,
    { fromOffset, nextOffset }: { readonly fromOffset: number; readonly nextOffset: number },
  ): PopReservation {
    const key = keyOf(topic, group, queueId)
    let taking = this.#takings.get(key)
    if (taking === undefined) {
      taking = { topic, group, queueId, nextOffset, underWay: [] }
      this.#takings.set(key, taking)
    }
    taking.nextOffset = nextOffset
    taking.underWay.push(fromOffset)
    return taking
  }

  /** The group was moved since its last check point of this queue. */
  takeMoved(topic: string, group: string, queueId: number): boolean {
    return this.#moved.size > 0 && this.#moved.delete(keyOf(topic, group, queueId))
  }

  written(taking: PopReservation, fromOffset: number): void {
    this.#end(taking, fromOffset)
  }

  /** The messages from `fromOffset` on are popped again. */
  failed(taking: PopReservation, fromOffset: number): void {
    taking.nextOffset = Math.min(taking.nextOffset, fromOffset)
    this.#end(taking, fromOffset)
  }

  /** From the log of earlier leaders, whose last offsets may be missing. */
  restore(places: PopOffsetRecovery): void {
    const { offsets } = this.#context
    const known = (topic: string, group: string, queueId: number): number =>
      offsets.query(topic, group, queueId)
    for (const position of places.takePositions(known)) this.#commit(position)
  }

  /** With their topic or group. What is under way then would bring their offsets back. */
  forget(isGone: (taking: PopReservation) => boolean): void {
    for (const [key, taking] of this.#takings) if (isGone(taking)) this.#takings.delete(key)
  }

  /** This node leads no more, so it changes no offset. */
  close(): void {
    this.#isClosed = true
  }

  #commit({ topic, group, queueId, nextOffset }: ReadPosition): void {
    const { offsets, clock } = this.#context
    if (!this.#isClosed) offsets.update(topic, group, queueId, nextOffset, clock.monotonicMs())
  }

  #isCurrent(taking: PopReservation): boolean {
    return this.#takings.get(keyOf(taking.topic, taking.group, taking.queueId)) === taking
  }

  /** Check points that began earlier may be under way still, or again. */
  #end(taking: PopReservation, fromOffset: number): void {
    const { topic, group, queueId, underWay } = taking
    underWay.splice(underWay.indexOf(fromOffset), 1)
    if (!this.#isCurrent(taking)) return
    this.#commit({ topic, group, queueId, nextOffset: Math.min(taking.nextOffset, ...underWay) })
    if (underWay.length === 0) this.#takings.delete(keyOf(topic, group, queueId))
  }
}

function keyOf(topic: string, group: string, queueId: number): string {
  return `${topic}@${group}@${queueId}`
}

// Answers to pops, in the form in which clients find the receipts of the messages.

/** Room for the messages of a usual pop. */
const MIN_BODY_BYTES = 64 * 1024
const MAX_KEPT_BYTES = 512 * 1024
const NOTHING = Buffer.alloc(0)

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

type Asked = Pick<PopParameters, 'topic' | 'invisibleMs' | 'isOrdered'>

/** Each answer must be sent before the next one is made: their bodies share memory. */
export class PopResponses {
  readonly #brokerName: string
  readonly #rewriter = new MessageRewriter()
  #body = NOTHING
  #bodyBytes = 0

  constructor(brokerName: string) {
    this.#brokerName = brokerName
  }

  make(pop: Asked, popped: Popped): Response {
    const ext = foundExt(pop, popped)
    return {
      code: ResponseCode.SUCCESS,
      remark: 'FOUND',
      ext,
      body: this.#bodyOf(pop, popped),
    }
  }

  #bodyOf(pop: Asked, { queues, popTimeMs, reviveQueueId }: Popped): Buffer {
    const topicName = pop.topic
    const [first] = queues
    if (queues.length === 1 && first?.topic === topicName) return first.bytes
    this.#bodyBytes = 0
    for (const queue of queues) {
      const startOffset = queue.offsets[0] as number
      const receipt = { startOffset, popTimeMs, invisibleMs: pop.invisibleMs, reviveQueueId }
      if (queue.topic === topicName) this.#add(queue.bytes, 0, queue.bytes.length)
      else this.#addReturned(queue, Buffer.from(topicName), receipt)
    }
    const body = this.#body.subarray(0, this.#bodyBytes)
    if (this.#body.length > MAX_KEPT_BYTES) this.#body = NOTHING
    return body
  }

  /** Messages that returned, under the topic that was asked for and with their receipts. */
  #addReturned({ topic, queueId, offsets, bytes }: ScannedQueue, asked: Buffer, of: Receipt): void {
    let at = 0
    for (const offset of offsets) {
      const text = receiptText(of, topic, this.#brokerName, queueId, offset)
      const property = Buffer.from(`${PropertyName.POP_CK}\u0001${text}\u0002`)
      const end = at + msgTotalSize(bytes, at)
      const parts = this.#rewriter.read(bytes, at)
      const propertiesBytes = parts.propertiesEnd - parts.propertiesStart + 1 + property.length
      if (propertiesBytes <= MAX_PROPERTIES_BYTES) {
        parts.topic = asked
        parts.topicStart = 0
        parts.topicEnd = asked.length
        parts.brokerProperties = property
        this.#makeRoom(messageSize(parts))
        this.#bodyBytes += encodeMessage(this.#body, this.#bodyBytes, parts)
      } else {
        // Under the name of the topic through which it returned, a message needs no receipt.
        this.#add(bytes, at, end)
      }
      at = end
    }
  }

  #add(bytes: Buffer, start: number, end: number): void {
    this.#makeRoom(end - start)
    this.#bodyBytes += bytes.copy(this.#body, this.#bodyBytes, start, end)
  }

  #makeRoom(sizeBytes: number): void {
    const neededBytes = this.#bodyBytes + sizeBytes
    if (neededBytes <= this.#body.length) return
    const larger = Buffer.allocUnsafeSlow(Math.max(MIN_BODY_BYTES, 2 * neededBytes))
    this.#body.copy(larger, 0, 0, this.#bodyBytes)
    this.#body = larger
  }
}

/** Clients read the numbers from these answers, too. */
export function emptyResponse(pop: PopRequest, head: PopHead, code: number): Response {
  const ext = { ...headExt(pop, head), startOffsetInfo: '', msgOffsetInfo: '' }
  return { code, remark: 'NO_MESSAGE_IN_QUEUE', ext }
}

function foundExt(pop: Asked, popped: Popped): Record<string, string> {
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
function countInfo(given: readonly DeliveredQueue[]): string {
  const parts: string[] = []
  for (const { topic, queueId, offsets, counts = [] } of given) {
    const mark = topicMark(topic)
    for (const [at, count] of counts.entries()) {
      if (count > 0) parts.push(`${mark} qo${queueId}%${offsets[at]} ${count}`)
    }
    parts.push(`${mark} ${queueId} ${Math.min(...counts)}`)
  }
  return parts.join(';')
}

function headExt(
  { invisibleMs }: Pick<Asked, 'invisibleMs'>,
  { popTimeMs, reviveQueueId, restCount }: PopHead,
): Record<string, string> {
  return {
    popTime: String(popTimeMs),
    invisibleTime: String(invisibleMs),
    reviveQid: String(reviveQueueId),
    restNum: String(restCount),
  }
}
