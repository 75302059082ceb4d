/**
 * Chooses the keys of a pop in key order, and reads the first message of each. Runs as an attempt.
 * Invariant: a message that cannot be read now postpones only its own key.
 */

import type { Needs } from '../../../common/context/context.ts'
import type { QueueView } from '../../../common/context/store-view.ts'
import type { ReadBuffers } from '../../../common/messages/read-buffers.ts'
import { isOfQueue, readInto } from '../../../common/messages/read-message.ts'
import { passesFilter } from '../../filters/message-filter.ts'
import type { Subscription } from '../../groups/subscription.ts'
import { noteAdmitted } from '../../scan/after-fetch.ts'
import { isCopiedAtOnce } from '../../scan/found-messages.ts'
import { type PullLimits, PullScan } from '../../scan/pull-scan.ts'
import { MAX_MESSAGES_PER_POP } from '../checkpoint.ts'
import type { PopRequest } from '../pop-request.ts'
import { hasTag, offsetAfterMissing, type ScannedQueue } from '../scanned-messages.ts'
import type { KeyWindow, WindowEntry } from './key-window.ts'
import type { Windows } from './windows.ts'

/** Until the next attempt to read a message that is corrupt, or only in the bucket. */
const RETRY_MS = 500
/** A shorter poll would end before any fetch from the bucket, so it waits for that instead. */
const MIN_POLL_MS = 50

type HeadReaderContext = Needs<'clock' | 'log' | 'port' | 'store'>

/** Why a pop has got fewer messages than were ready. */
export interface HeadObstacles {
  /** The size of a message that exceeds the allowance. */
  neededBytes: number
  /** Flow control keeps the consumer group from cold messages for this time. */
  delayMs: number
  /** The offset of a message in the bucket, for which a pop without a long poll must wait. */
  unfetchedOffset: number | undefined
  /** Keys were postponed or have lost their first message, so others may follow at once. */
  hasSkipped: boolean
}

export interface ReadHeads extends HeadObstacles {
  found: ScannedQueue | undefined
}

export class HeadReader {
  readonly #context: HeadReaderContext
  readonly #windows: Windows
  readonly #buffers: ReadBuffers
  readonly #scan = new PullScan()

  constructor(context: HeadReaderContext, windows: Windows, buffers: ReadBuffers) {
    this.#context = context
    this.#windows = windows
    this.#buffers = buffers
  }

  /** How many further keys the consumer may take. If none, a consumer that may is woken. */
  shareOf({ pushConsumer, deadlineMs }: PopRequest, window: KeyWindow): number {
    if (pushConsumer === undefined) return MAX_MESSAGES_PER_POP
    const { shares } = window
    shares.notePop(pushConsumer, deadlineMs)
    const { share } = shares
    const left = share - shares.heldBy(pushConsumer)
    if (left <= 0 && this.#windows.hasAvailable(window)) {
      this.#windows.wake(window, (other) => shares.heldBy(other) < share)
    }
    return left
  }

  read(
    pop: PopRequest,
    queue: QueueView,
    window: KeyWindow,
    limits: PullLimits,
    share: number,
  ): ReadHeads {
    const result: ReadHeads = {
      found: undefined,
      neededBytes: 0,
      delayMs: 0,
      unfetchedOffset: undefined,
      hasSkipped: false,
    }
    const allowedBytes = limits.allowance?.allowedBytes ?? Number.POSITIVE_INFINITY
    const heads: WindowEntry[] = []
    let sizeBytes = 0
    const coldDelayMs = this.#context.store.coldReads.delayMs(pop.group)
    for (const head of this.#candidates(pop, window, limits.maxMessages, share)) {
      if (!this.#isReadable(pop, queue, head, coldDelayMs, result)) continue
      const totalBytes = sizeBytes + head.sizeBytes
      if (heads.length === 0 && totalBytes > allowedBytes) result.neededBytes = totalBytes
      if (totalBytes > allowedBytes || (heads.length > 0 && totalBytes > limits.maxBytes)) break
      heads.push(head)
      sizeBytes = totalBytes
    }
    if (heads.length === 0) return result
    heads.sort((a, b) => a.offset - b.offset)
    const wasReady = window.ready.has(heads[0] as WindowEntry)
    result.found = this.#copy(pop, queue, heads, sizeBytes)
    result.hasSkipped ||= wasReady && result.found === undefined
    return result
  }

  #candidates(pop: PopRequest, window: KeyWindow, most: number, share: number): WindowEntry[] {
    const { withheld, tables } = this.#windows
    const isFree = (head: WindowEntry): boolean => !head.isChanging && !withheld.has(head)
    const missed = window.deliveryOfAttempt(pop.attemptId)
    const heads = window
      .headsOf(missed?.offsets ?? [])
      .filter((head) => head.delivery === missed && head.key?.first === head && isFree(head))
    if (heads.length > 0) return heads.slice(0, most)
    // Only a redelivery can end the checkpoints that have timed out.
    const isLimited = tables.limit.isFull(pop.group)
    for (const head of window.deliverable()) {
      if (heads.length >= Math.min(most, share)) break
      if (head.delivery === undefined ? !isLimited : isFree(head)) heads.push(head)
    }
    return heads
  }

  #isReadable(
    { deadlineMs }: PopRequest,
    queue: QueueView,
    head: WindowEntry,
    coldDelayMs: number,
    obstacles: HeadObstacles,
  ): boolean {
    const { history, reader } = this.#context.store
    const { offset, physicalOffset, sizeBytes } = head
    if (offset < queue.minOffset) return false
    const isInHistory = queue.isInHistory(offset)
    const isDelayed = coldDelayMs > 0 && (isInHistory || reader.isCold(physicalOffset, sizeBytes))
    if (!isDelayed && !(isInHistory && history.mustFetch(queue, offset))) return true
    const nowMs = this.#context.clock.monotonicMs()
    if (isDelayed) obstacles.delayMs = coldDelayMs
    if (deadlineMs - nowMs >= MIN_POLL_MS) {
      if (!isDelayed) this.#windows.awaitFetch(head)
      obstacles.hasSkipped ||= head.window.ready.has(head)
      head.window.postpone(head, nowMs + (isDelayed ? coldDelayMs : RETRY_MS))
    } else if (!isDelayed) obstacles.unfetchedOffset ??= offset
    return false
  }

  #copy(
    pop: PopRequest,
    queue: QueueView,
    heads: readonly WindowEntry[],
    capacityBytes: number,
  ): ScannedQueue | undefined {
    const { coldReads, reader } = this.#context.store
    const { topic, queueId } = queue
    const scan = this.#scanOfLocal(queue, heads)
    noteAdmitted(capacityBytes)
    const coldBytes = reader.require(scan)
    if (coldBytes > 0) coldReads.add(pop.group, coldBytes)
    const buffer = this.#buffers.take(capacityBytes)
    const offsets: number[] = []
    let sizeBytes = 0
    let found: ScannedQueue | undefined
    try {
      const isCopied =
        scan.count === heads.length &&
        isCopiedAtOnce(scan, topic, this.#context) &&
        reader.readAll(scan, topic, queueId, buffer)
      for (const [at, head] of heads.entries()) {
        const isInPlace = isCopied && at === offsets.length
        if (!isInPlace && !this.#copyOne(queue, head, buffer, sizeBytes)) continue
        // The subscription may have changed since the look-ahead.
        if (topic === pop.topic.topicName && !isSubscribed(pop.subscription, buffer, sizeBytes)) {
          head.window.finish(head)
          continue
        }
        offsets.push(head.offset)
        sizeBytes += head.sizeBytes
      }
      if (offsets.length === 0) return undefined
      const bytes = buffer.subarray(0, sizeBytes)
      const { passedTo } = (heads[0] as WindowEntry).window
      found = { topic, queueId, offsets, bytes, buffer, fromOffset: passedTo, nextOffset: passedTo }
      return found
    } finally {
      if (found === undefined) this.#buffers.give(buffer)
    }
  }

  #scanOfLocal(queue: QueueView, heads: readonly WindowEntry[]): PullScan {
    const scan = this.#scan
    scan.clear(queue)
    for (const { offset, physicalOffset, sizeBytes } of heads) {
      if (queue.isInHistory(offset)) continue
      scan.physicalOffsets[scan.count] = physicalOffset
      scan.sizesBytes[scan.count] = sizeBytes
      scan.queueOffsets[scan.count] = offset
      scan.units[scan.count] = 1
      scan.unitCount = ++scan.count
      scan.totalBytes += sizeBytes
    }
    return scan
  }

  #copyOne(queue: QueueView, head: WindowEntry, target: Buffer, at: number): boolean {
    const { offset, physicalOffset, sizeBytes, window } = head
    const context = this.#context
    if (queue.isInHistory(offset)) {
      const bytes = context.store.history.messageAt(queue, offset)
      if (bytes === undefined) window.lose(head)
      return bytes?.copy(target, at) === sizeBytes
    }
    const isRead = readInto(physicalOffset, sizeBytes, target, at, context)
    if (isRead && isOfQueue(target, at, queue, offset)) return true
    context.store.reads.abortIfMissed()
    if (offsetAfterMissing(context, queue, offset, physicalOffset) > offset) window.lose(head)
    else window.postpone(head, context.clock.monotonicMs() + RETRY_MS)
    return false
  }
}

function isSubscribed({ filter, tags }: Subscription, bytes: Buffer, messageAt: number): boolean {
  if (filter?.condition !== undefined) return passesFilter(filter.condition, bytes, messageAt)
  return tags.length === 0 || hasTag(bytes, messageAt, tags)
}
