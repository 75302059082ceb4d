/**
 * Finds the messages of a pop. It reads the topic's queues, from a random one or by priority, and
 * the retry topics, which sometimes come first. Invariant: a message is verified before its
 * checkpoint unless it is in the arena, and no tag must be compared.
 */

import { setNewest } from '@ringledger/base'
import { ResponseCode } from '@ringledger/protocol'
import { isPlain } from '@ringledger/settings'
import { PENDING } from '@ringledger/store'
import type { TopicConfig } from '@ringledger/store/state'
import { sizeOfMessages } from '../../../../shared/pop/popped.ts'
import type { QueueView } from '../../../common/context/store-view.ts'
import {
  awaitFetch,
  isPending,
  recover,
  startFetch,
} from '../../../common/messages/queue-reader.ts'
import { ReadBuffers } from '../../../common/messages/read-buffers.ts'
import { isBatchOf } from '../../../common/messages/read-message.ts'
import { type Allowance, allowanceAfter } from '../../../common/port/response-memory.ts'
import { isLiteQueue } from '../../../common/topics/lite-names.ts'
import type { Needs } from '../../context.ts'
import { EVERYTHING, type Subscription } from '../../groups/members/subscription.ts'
import { type Claimant, RECHECK_MS } from '../../groups/members/waiting-queues.ts'
import { beginsAtFirst, derivedStartOf } from '../../groups/offsets/initial-offsets.ts'
import { readsByPriority } from '../../pull/priority-order.ts'
import { type Contest, contestOf, findOwnMessages, forRetries } from '../../scan/contest.ts'
import { HELD_BACK } from '../../scan/find-messages.ts'
import { copyFound, isCopiedAtOnce } from '../../scan/found-messages.ts'
import { type PullLimits, PullScan } from '../../scan/pull-scan.ts'
import { MAX_MESSAGES_PER_POP } from '../model/checkpoint.ts'
import type { PopRequest } from '../model/pop-request.ts'
import { popRetryTopicsOf } from '../model/receipt.ts'
import {
  cutToPlainLimit,
  offsetAfterMissing,
  type ScannedQueue,
} from '../model/scanned-messages.ts'
import { HeadReader } from '../order/head-reader.ts'
import type { KeyWindow } from '../order/key-window.ts'
import { keyOfMessage } from '../order/message-key.ts'
import type { Windows } from '../order/windows.ts'
import type { PopPositions } from '../records/pop-positions.ts'
import { type Cursor, type CursorQueue, mayHaveMessages, mayHaveRetries } from './cursors.ts'
import type { Selection } from './due-messages.ts'
import type { Isolation } from './isolation.ts'

const MAX_STARTS = 2
/** The queues of one pop whose history is fetched together. */
const MAX_FETCHED_QUEUES = 8
/** In key order, a pop looks ahead in each queue by so many batches per round. */
const MAX_LOOK_AHEADS = 8
/** Fits into a pooled buffer. */
const LOOK_AHEAD_BYTES = 64 * 1024
/** Of one queue. With their entry headers they fit into a delivery. */
const MAX_UNCOPIED_BYTES = 512 * 1024
const MAX_PASSED_QUEUES = 4_096
const NO_TOPICS: readonly string[] = []
const NO_BYTES = Buffer.alloc(0)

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
  /** A queue's next message is for a consumer with another filter. */
  readonly awaitsOthers?: boolean
  /** There was no scan, because the push consumer holds as many messages as it may. */
  readonly isAtLimit?: boolean
  /** There was no scan, because these timed-out messages of an SQS queue come first. */
  readonly due?: Selection
  /** Above 0: the scan has stopped at a message of this size, because of its allowance. */
  readonly neededBytes?: number
  /** The light queue of that message, if it is in a lite topic. */
  readonly heldBackQueue?: string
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
export interface ScanPositions extends Pick<PopPositions, 'applyReset' | 'next' | 'skipTo'> {
  isBlocked?(pop: PopRequest, topic: string, queueId: number): boolean
  /** Only for ordered pops. */
  readonly windows?: Windows
}

type PopScanContext = Needs<
  | 'clock'
  | 'consumers'
  | 'log'
  | 'popLongPolls'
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
  readonly #isolation: Isolation | undefined
  readonly #buffers = new ReadBuffers()
  readonly #scan = new PullScan()
  /** By consumer group and topic, the queue that a pop has passed because it needs the disk. */
  readonly #passed = new Map<string, number>()
  #heads: HeadReader | undefined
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
  #cursor: Cursor | undefined
  #mustCopy = true
  #contest: Contest | undefined
  #awaitsOthers = false

  constructor(context: PopScanContext, positions: ScanPositions, isolation?: Isolation) {
    this.#isolation = isolation
    this.#context = context
    this.#positions = positions
  }

  /** Returns the buffers of these messages to the pool. */
  release(queues: readonly ScannedQueue[]): void {
    for (const { buffer } of queues) this.#buffers.give(buffer)
  }

  /** The same for the queues that `Isolation.select` has left out. */
  releaseOthers(queues: readonly ScannedQueue[], selected: readonly ScannedQueue[]): void {
    this.release(queues.filter((one) => !selected.some(({ buffer }) => buffer === one.buffer)))
  }

  /**
   * A passed queue is the next pop's first. Its prefetch alone may never suffice: the queue grows,
   * and the cache drops pages.
   */
  drawOrder({ group, topic }: PopRequest): ScanOrder {
    const { random } = this.#context
    const order = { retryDice: random(), queueDice: random() }
    if (this.#passed.size === 0) return order
    const key = `${group} ${topic.topicName}`
    const queueId = this.#passed.get(key)
    if (queueId === undefined) return order
    this.#passed.delete(key)
    return { ...order, queueDice: (queueId + 0.5) / topic.readQueueNums }
  }

  /**
   * Runs as an attempt. Without `mayWait` it never aborts, and takes only what is in memory. With a
   * cursor, whose marks must be updated, it may leave the copying to the socket's thread.
   */
  run(
    pop: PopRequest,
    { retryDice, queueDice }: ScanOrder,
    mayWait = true,
    allowance?: Allowance,
    cursor?: Cursor,
  ): PopScanResult {
    const { settings } = this.#context
    const byPriority = !pop.isOrdered && readsByPriority(pop, this.#context)
    this.#begin(mayWait, byPriority, allowance, cursor)
    if (this.#isolation?.isPaused(pop)) return this.#finish()
    this.#contest = contestOf(this.#context, pop.group, pop.subscription)
    const retryFirst = byPriority
      ? settings.popFromRetryProbabilityForPriority
      : settings.popFromRetryProbability
    // The retries of an ordered pop are from before its consumer group was ordered: the oldest.
    // Those of an SQS queue have lost their receipts for this pop.
    const retryTopics = this.#retryTopicsOf(pop)
    const isRetryFirst =
      pop.isOrdered || pop.isOfQueue
        ? retryDice < 0.5 || !this.#repeatsMoved(pop, retryTopics)
        : (this.#isolation?.readsRetriesFirst(pop) ?? retryDice * 100 < retryFirst)
    // The broker thread must see retries, and then builds the whole response.
    this.#mustCopy ||= retryTopics.length > 0
    if (isRetryFirst) for (const topic of retryTopics) this.#take(pop, topic, 0)
    if (pop.queueId >= 0) this.#takeOwn(pop, pop.queueId)
    else if (byPriority) this.#takeByPriority(pop)
    else this.#takeAny(pop, queueDice)
    if (!isRetryFirst) for (const topic of retryTopics) this.#take(pop, topic, 0)
    return this.#isolate(pop, this.#finish())
  }

  /** A failing job in a FIFO queue's retry topic must not take every pop. */
  #repeatsMoved({ isOfQueue, group }: PopRequest, retryTopics: readonly string[]): boolean {
    const { windows } = this.#positions
    if (!isOfQueue || windows === undefined) return false
    return retryTopics.some((topic) => {
      const [head] = windows.keyedOf({ topic, group, queueId: 0 })?.ready ?? []
      return head?.delivery !== undefined
    })
  }

  #isolate(pop: PopRequest, found: PopScanResult): PopScanResult {
    const selected = this.#isolation?.select(pop, this.#found) ?? found.queues
    const queues = pop.needsPlainBodies ? cutToPlainLimit(selected) : selected
    if (queues === found.queues) return found
    this.releaseOthers(found.queues, queues)
    const restCount = found.restCount + this.#messageCount - messageCountOf(queues)
    return { queues, restCount, hasUnread: false, delayMs: 0, awaitsOthers: this.#awaitsOthers }
  }

  /** The consumer group's next messages in one queue, without a filter. Runs as an attempt. */
  runQueue(group: string, topic: TopicConfig, queueId: number): PopScanResult {
    const pop = {
      group,
      topic,
      queueId,
      subscription: EVERYTHING,
      fromFirst: true,
      maxMessages: MAX_MESSAGES_PER_POP,
      invisibleMs: 0,
      deadlineMs: 0,
      isOrdered: false,
      attemptId: undefined,
    }
    this.#begin(true, false)
    this.#take(pop, topic.topicName, queueId)
    return this.#finish()
  }

  /** Those that may have messages for the pop. */
  #retryTopicsOf({ topic: { topicName }, group }: PopRequest): readonly string[] {
    if ((this.#cursor && !mayHaveRetries(this.#cursor)) || isLiteQueue(topicName)) return NO_TOPICS
    return popRetryTopicsOf(topicName, group).filter((name) => this.#context.topics.get(name))
  }

  #begin(mayWait: boolean, byPriority: boolean, allowance?: Allowance, cursor?: Cursor): void {
    this.#cursor = cursor
    this.#contest = undefined
    this.#awaitsOthers = false
    this.#mustCopy = cursor?.copiesUntilMs !== 0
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
      awaitsOthers: this.#awaitsOthers,
    }
  }

  /** Only a pop without messages waits for the bucket, so an outage stops no other queue. */
  #fetchHistory(): void {
    const context = this.#context
    const wanted = this.#unfetched.slice(0, MAX_FETCHED_QUEUES)
    for (const { queue, offset } of wanted) startFetch(context, queue, offset)
    const [first] = wanted
    if (first && this.#isWaiting && !this.#hasUnread) awaitFetch(context, first.queue, first.offset)
  }

  #takeAny(pop: PopRequest, dice: number): void {
    const { readQueueNums } = pop.topic
    const first = Math.floor(dice * readQueueNums)
    const missed = pop.attemptId === undefined ? undefined : this.#takeMissed(pop)
    for (let at = 0; at < readQueueNums; at++) {
      const queueId = (first + at) % readQueueNums
      if (!missed?.has(queueId)) this.#takeOwn(pop, queueId)
    }
  }

  /**
   * The queues of an attempt whose response was lost come first. If other messages filled its
   * repetition, they would stay blocked until their timeout. Returns their message counts.
   */
  #takeMissed(pop: PopRequest): Map<number, number> | undefined {
    const { topic, group, attemptId } = pop
    let missed: Map<number, number> | undefined
    let reservedCount = 0
    for (let queueId = 0; queueId < topic.readQueueNums; queueId++) {
      const window = this.#positions.windows?.get(topic.topicName, group, queueId)
      const count = window?.deliveryOfAttempt(attemptId)?.offsets.length
      if (count === undefined) continue
      missed = (missed ?? new Map()).set(queueId, count)
      reservedCount += count
    }
    if (missed === undefined) return undefined
    for (const [queueId, count] of missed) {
      reservedCount -= count
      this.#takeOwn({ ...pop, maxMessages: Math.max(1, pop.maxMessages - reservedCount) }, queueId)
    }
    return missed
  }

  #takeByPriority(pop: PopRequest): void {
    const { readQueueNums } = pop.topic
    const { priorityOrderAsc } = this.#context.settings
    for (let at = 0; at < readQueueNums; at++) {
      this.#takeOwn(pop, priorityOrderAsc ? readQueueNums - 1 - at : at)
    }
  }

  #takeOwn(pop: PopRequest, queueId: number): void {
    const cursor = this.#cursor
    if (cursor !== undefined && !mayHaveMessages(cursor, queueId)) return
    this.#take(pop, pop.topic.topicName, queueId, cursor?.queues[queueId])
  }

  #take(pop: PopRequest, topic: string, queueId: number, known?: CursorQueue): void {
    if (known === undefined) this.#positions.applyReset(topic, pop.group, queueId)
    const queue = known?.queue ?? this.#context.store.queues.find(topic, queueId)
    if (queue === undefined || queue.maxOffset === 0) {
      this.#beginEmpty(pop, topic, queueId)
      return
    }
    if (this.#positions.isBlocked?.(pop, topic, queueId)) return
    let offset = known?.position?.next() ?? this.#positions.next(topic, pop.group, queueId)
    const { reads } = this.#context.store
    if (offset < 0) offset = this.#firstOffset(pop, queue)
    if (offset === queue.maxOffset) return
    const limits = this.#limits(pop)
    if (this.#isCut || limits.maxMessages <= 0 || limits.maxBytes <= 0) {
      this.#restCount += Math.max(0, queue.maxOffset - offset)
      return
    }
    const read = (): number => {
      const window = this.#positions.windows?.forScan(pop.group, queue, offset)
      if (window !== undefined) return this.#readKeys(pop, queue, window, limits)
      return queue.maxOffset - this.#read(pop, queue, offset, limits)
    }
    const restCount = this.#isWaiting ? read() : reads.prefetch(read)
    if (restCount === PENDING) this.#pass(pop, topic, queueId)
    this.#restCount += Math.max(0, restCount === PENDING ? queue.maxOffset - offset : restCount)
  }

  #pass(pop: PopRequest, topic: string, queueId: number): void {
    // Later queues may have a lower priority.
    this.#isCut = true
    if (topic !== pop.topic.topicName) return
    setNewest(this.#passed, `${pop.group} ${topic}`, queueId, MAX_PASSED_QUEUES)
  }

  /** Takes the first messages of ready keys. Returns how many messages are left for other pops. */
  #readKeys(pop: PopRequest, queue: QueueView, window: KeyWindow, limits: PullLimits): number {
    const windows = this.#positions.windows as Windows
    this.#heads ??= new HeadReader(this.#context, windows, this.#buffers)
    const share = this.#heads.shareOf(pop, window)
    const { bounds } = this.#context.offsets
    if (pop.isOfQueue) bounds.reveal(this.#context, queue, pop.group)
    const endOffset = bounds.visibleTo(this.#context, queue, pop.group)
    this.#lookAhead(pop, queue, window, Math.min(share, limits.maxMessages), endOffset)
    const { found, ...obstacles } = this.#heads.read(
      pop,
      queue,
      window,
      limits,
      share,
      this.#contest,
    )
    windows.afterScan(window)
    const { neededBytes, unfetchedOffset, claimed } = obstacles
    if (claimed !== undefined) this.#leaveTo(claimed.claimant, pop, queue, claimed.offset)
    if (found !== undefined) this.#keep(found)
    if (neededBytes > 0) this.#holdBack(neededBytes)
    if (unfetchedOffset !== undefined) this.#unfetched.push({ queue, offset: unfetchedOffset })
    this.#delayMs ||= obstacles.delayMs
    this.#hasUnread ||= obstacles.hasSkipped
    // The next pop continues in queue order.
    this.#hasUnread ||= window.isDraining && window.passedTo === window.cursor
    return window.availableBelow(endOffset) - (found?.offsets.length ?? 0)
  }

  /** Reads further messages into the window until so many keys are ready. */
  #lookAhead(
    pop: PopRequest,
    queue: QueueView,
    window: KeyWindow,
    keyCount: number,
    endOffset: number,
  ): void {
    // Keys that keep failing are ready again at once, and must not hide those behind the window.
    const leastCount = window.ready.values().next().value?.delivery === undefined ? 0 : 1
    const isUnsure = (): boolean =>
      pop.isOfQueue === true &&
      window.readOffset < window.cursor &&
      window.ready.values().some((head) => window.hasUnreadAfter(head))
    for (let count = 0; count < leastCount || window.ready.size < keyCount || isUnsure(); count++) {
      const from = window.readOffset
      const maxMessages = window.readableCount(Math.min(MAX_MESSAGES_PER_POP, endOffset - from))
      if (maxMessages === 0 || from >= endOffset) return
      if (count === MAX_LOOK_AHEADS) {
        this.#hasUnread = true
        return
      }
      const limits = { maxMessages, maxBytes: LOOK_AHEAD_BYTES }
      const read = (): number => this.#read(pop, queue, from, limits, window)
      // Keys that are ready do not wait for the disk.
      if (window.ready.size === 0 || isUnsure()) read()
      else this.#context.store.reads.prefetch(read)
      if (window.readOffset === from) return
    }
  }

  #keep(found: ScannedQueue): void {
    this.#found.push(found)
    this.#messageCount += found.offsets.length
    this.#sizeBytes += sizeOfMessages(found)
  }

  /** Ends the scan, or the small messages of other queues could pass a large one forever. */
  #holdBack(neededBytes: number): void {
    this.#isCut = true
    this.#neededBytes = neededBytes
  }

  /** A new message wakes only one pop, which may be this one, so the claimant's must follow. */
  #leaveTo(
    claimant: Claimant,
    { group, topic }: PopRequest,
    queue: QueueView,
    offset: number,
  ): void {
    const { clock, consumers, popLongPolls } = this.#context
    const nowMs = clock.monotonicMs()
    const wait = consumers.waits.note(group, queue, offset, claimant, nowMs)
    this.#awaitsOthers = true
    // Two pops that a limit keeps from their own messages must not wake each other in a loop.
    if (claimant.key === '' || nowMs - wait.wokenMs < RECHECK_MS) return
    const queueId = queue.topic === topic.topicName ? queue.queueId : -1
    if (popLongPolls.wakeWithFilter(topic.topicName, group, queueId, claimant.subscription)) {
      wait.wokenMs = nowMs
    }
  }

  #skip(group: string, queue: QueueView, nextOffset: number, window?: KeyWindow): void {
    if (window === undefined) this.#positions.skipTo(queue.topic, group, queue.queueId, nextOffset)
    else window.add([], NO_BYTES, nextOffset)
    if (nextOffset < queue.maxOffset) this.#hasUnread = true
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

  /** Stores the initial offset of a consumer group that has never read this queue. */
  #firstOffset({ group, topic: { topicName }, fromFirst }: PopRequest, queue: QueueView): number {
    const context = this.#context
    const { offsets, store } = context
    const { topic, queueId } = queue
    const fixed = store.reads.blocking('first offset', () => {
      const isFromFirst = fromFirst || topic !== topicName || beginsAtFirst(topic, queueId, context)
      const first = isFromFirst ? queue.minOffset : undefined
      return derivedStartOf({ topic, group, queueId }, context) ?? first
    })
    const known = fixed ?? offsets.creations.startIn(queue, group)
    return store.reads.blocking('first offset', () => {
      const restored = known ?? offsets.stale.startOffsetOf(topic, queueId)
      const offset = restored >= 0 ? restored : Math.max(0, queue.maxOffset - 1)
      this.#startAt(topic, group, queueId, offset)
      return offset
    })
  }

  /** Returns the next offset to read. With a window, the messages go there and not to the pop. */
  #read(
    pop: PopRequest,
    queue: QueueView,
    from: number,
    limits: PullLimits,
    window?: KeyWindow,
  ): number {
    if (this.#mustFetch(pop, queue, from)) return from
    const scan = this.#scan
    const { topic, queueId } = queue
    // Retries and the entries of a window have passed the filter before.
    const isRetry = topic !== pop.topic.topicName
    const isEntered = from < (window?.cursor ?? 0)
    const subscription = isRetry || isEntered ? EVERYTHING : pop.subscription
    let contest = isEntered ? undefined : this.#contest
    if (contest !== undefined && isRetry) contest = forRetries(contest)
    const leavesCopy = !this.#mustCopy && !subscription.selector.hasTags
    let queueOffset = from
    for (let start = 0; start < MAX_STARTS; start++) {
      const pull = { group: pop.group, topic, queueId, queueOffset }
      const delayMs = findOwnMessages(
        scan,
        queue,
        { pull, subscription, leavesCopy },
        contest,
        limits,
        this.#context,
        this.#isWaiting && !window?.ready.size,
      )
      if (delayMs === HELD_BACK) {
        this.#holdBack(scan.neededBytes)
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
    if (scan.code === ResponseCode.SUCCESS) {
      if (this.#mayLeaveCopy(topic, subscription)) return this.#keepUncopied(queue, from)
      return this.#readFound(pop, queue, from, subscription, window)
    }
    if (scan.nextBeginOffset !== from) this.#skip(pop.group, queue, scan.nextBeginOffset, window)
    if (scan.claimant !== undefined) this.#leaveTo(scan.claimant, pop, queue, scan.nextBeginOffset)
    return scan.nextBeginOffset
  }

  #mustFetch({ group }: PopRequest, queue: QueueView, from: number): boolean {
    const { store } = this.#context
    const offset = Math.max(from, queue.minOffset)
    if (!isPending(this.#context, queue, offset)) return false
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

  /**
   * The checkpoint would precede the verification. After it, a message with another tag of the same
   * hash could come back as a retry, and a consumer group would pass a corrupt file.
   */
  #mayLeaveCopy(topic: string, { selector }: Subscription): boolean {
    const { settings, store } = this.#context
    const scan = this.#scan
    if (this.#mustCopy || selector.hasTags || scan.totalBytes > MAX_UNCOPIED_BYTES) return false
    if (isPlain(settings) || !isCopiedAtOnce(scan, topic, this.#context)) return false
    const first = scan.physicalOffsets[0] as number
    return first >= store.logFirstPosition && store.reader.isAtTail(first)
  }

  #keepUncopied({ topic, queueId }: QueueView, fromOffset: number): number {
    const {
      count,
      queueOffsets,
      physicalOffsets,
      sizesBytes,
      nextBeginOffset: nextOffset,
    } = this.#scan
    const offsets = new Array<number>(count)
    const ranges = new Array<number>(2 * count)
    for (let at = 0; at < count; at++) {
      offsets[at] = queueOffsets[at] as number
      ranges[2 * at] = physicalOffsets[at] as number
      ranges[2 * at + 1] = sizesBytes[at] as number
    }
    const bytes = NO_BYTES
    this.#keep({ topic, queueId, offsets, bytes, buffer: bytes, fromOffset, nextOffset, ranges })
    return nextOffset
  }

  #readFound(
    { group, needsDistinctKeys }: PopRequest,
    queue: QueueView,
    from: number,
    { selector }: Subscription,
    window: KeyWindow | undefined,
  ): number {
    const scan = this.#scan
    const { topic, queueId } = queue
    const offsets: number[] = []
    const keys = needsDistinctKeys && window === undefined ? new Set<number>() : undefined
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
        nextOffset = offsetAfterMissing(this.#context, queue, queueOffset, physicalOffset)
        break
      }
      // Otherwise the next unit is corrupt, and points to this message too.
      const units = scan.units[at] as number
      if (units > 1 && !isBatchOf(buffer, sizeBytes, queueOffset, units))
        nextOffset = queueOffset + 1
      if (selector.hasTags && !selector.matches(buffer, sizeBytes)) {
        // The following messages must close the gap.
        isCopied = false
        continue
      }
      if (keys !== undefined && keys.size === keys.add(keyOfMessage(buffer, sizeBytes)).size) {
        nextOffset = queueOffset
        break
      }
      offsets.push(queueOffset)
      sizeBytes += messageBytes
    }
    if (offsets.length > 0 && window === undefined) {
      const bytes = buffer.subarray(0, sizeBytes)
      this.#keep({ topic, queueId, offsets, bytes, buffer, fromOffset: from, nextOffset })
      return nextOffset
    }
    if (offsets.length > 0) window?.add(offsets, buffer, nextOffset)
    else if (nextOffset > from) this.#skip(group, queue, nextOffset, window)
    this.#buffers.give(buffer)
    return nextOffset
  }
}
