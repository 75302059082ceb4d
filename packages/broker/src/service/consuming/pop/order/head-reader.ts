/**
 * Chooses the keys of a pop in key order, and reads the first message of each, or for an SQS queue
 * the first messages. Runs as an attempt.
 * Invariant: a message that cannot be read now postpones only its own key.
 */

import { pushAll } from '@ringledger/base'
import type { QueueView } from '../../../common/context/store-view.ts'
import { copyKnown, isCold, isPending } from '../../../common/messages/queue-reader.ts'
import type { ReadBuffers } from '../../../common/messages/read-buffers.ts'
import type { Needs } from '../../context.ts'
import type { Claimant } from '../../groups/members/waiting-queues.ts'
import { noteAdmitted } from '../../scan/after-fetch.ts'
import type { Contest } from '../../scan/contest.ts'
import { findKnown } from '../../scan/find-messages.ts'
import { isCopiedAtOnce } from '../../scan/found-messages.ts'
import { type PullLimits, PullScan } from '../../scan/pull-scan.ts'
import { MAX_MESSAGES_PER_POP } from '../model/checkpoint.ts'
import type { PopRequest } from '../model/pop-request.ts'
import { offsetAfterMissing, type ScannedQueue } from '../model/scanned-messages.ts'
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
  /** The first message that is for a consumer with another filter. */
  claimed?: { readonly offset: number; readonly claimant: Claimant }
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
    contest: Contest | undefined,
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
    const readyCount = window.ready.size
    let sizeBytes = 0
    const coldDelayMs = this.#context.store.coldReads.delayMs(pop.group)
    for (const head of this.#candidates(pop, window, limits.maxMessages, share)) {
      if (head.isSuccessor && heads.at(-1)?.successor !== head) continue
      if (!this.#isReadable(pop, queue, head, coldDelayMs, result)) continue
      const totalBytes = sizeBytes + head.sizeBytes
      if (heads.length === 0 && totalBytes > allowedBytes) result.neededBytes = totalBytes
      if (totalBytes > allowedBytes || (heads.length > 0 && totalBytes > limits.maxBytes)) break
      heads.push(head)
      sizeBytes = totalBytes
    }
    result.hasSkipped ||= window.ready.size < readyCount
    if (heads.length === 0) return result
    heads.sort((a, b) => a.offset - b.offset)
    const wasReady = window.ready.has(heads[0] as WindowEntry)
    result.found = this.#copy(pop, queue, heads, sizeBytes, contest, result)
    result.hasSkipped ||= wasReady && result.found === undefined && result.claimed === undefined
    return result
  }

  #candidates(pop: PopRequest, window: KeyWindow, most: number, share: number): WindowEntry[] {
    const { withheld, tables } = this.#windows
    const isFree = (head: WindowEntry): boolean => !head.isChanging && !withheld.has(head)
    const missed = window.deliveryOfAttempt(pop.attemptId)
    const heads = window
      .headsOf(missed?.offsets ?? [])
      .filter((head) => head.delivery === missed && head.key?.first === head && isFree(head))
    if (heads.length > 0) {
      const isMissed = (entry: WindowEntry): boolean => entry.delivery === missed && isFree(entry)
      return heads.flatMap((head) => withSuccessors(pop, head, most, isMissed)).slice(0, most)
    }
    // Only a redelivery can end the checkpoints that have timed out.
    const isLimited = tables.limit.isFull(pop.group)
    const mayTake = (entry: WindowEntry): boolean =>
      entry.delivery === undefined ? !isLimited : isFree(entry)
    for (const head of window.deliverable()) {
      const left = Math.min(most, share) - heads.length
      if (left <= 0) break
      if (!mayTake(head)) continue
      if (!pop.isOfQueue) heads.push(head)
      else if (!window.hasUnreadAfter(head) && !this.#windows.followsMoved(head))
        pushAll(heads, withSuccessors(pop, head, left, mayTake))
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
    const { offset } = head
    if (offset < queue.minOffset) return false
    const isDelayed = coldDelayMs > 0 && isCold(this.#context, queue, head)
    if (!isDelayed && !isPending(this.#context, queue, offset)) return true
    const nowMs = this.#context.clock.monotonicMs()
    if (isDelayed) obstacles.delayMs = coldDelayMs
    if (deadlineMs - nowMs >= MIN_POLL_MS) {
      if (!isDelayed) this.#windows.awaitFetch(head)
      head.window.postpone(head, nowMs + (isDelayed ? coldDelayMs : RETRY_MS))
    } else if (!isDelayed) obstacles.unfetchedOffset ??= offset
    return false
  }

  #copy(
    pop: PopRequest,
    queue: QueueView,
    heads: readonly WindowEntry[],
    capacityBytes: number,
    contest: Contest | undefined,
    obstacles: HeadObstacles,
  ): ScannedQueue | undefined {
    const { coldReads, reader } = this.#context.store
    const { topic, queueId } = queue
    const scan = this.#scan
    findKnown(scan, queue, heads)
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
        if (head.isSuccessor && !followsTaken(head, offsets)) continue
        const isInPlace = isCopied && at === offsets.length
        if (!isInPlace && !this.#copyOne(queue, head, buffer, sizeBytes)) continue
        const claimant = contest?.claimantOf(buffer, sizeBytes)
        if (claimant !== undefined) {
          obstacles.claimed ??= { offset: head.offset, claimant }
          continue
        }
        // The subscription may have changed since the look-ahead.
        if (
          topic === pop.topic.topicName &&
          !pop.subscription.selector.matches(buffer, sizeBytes)
        ) {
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

  #copyOne(queue: QueueView, head: WindowEntry, target: Buffer, at: number): boolean {
    const { offset, physicalOffset, window } = head
    const context = this.#context
    const outcome = copyKnown(context, queue, head, target, at)
    if (outcome === 'found') return true
    const isGone =
      outcome === 'gone' || offsetAfterMissing(context, queue, offset, physicalOffset) > offset
    if (isGone) window.lose(head)
    else window.postpone(head, context.clock.monotonicMs() + RETRY_MS)
    return false
  }
}

/** As in SQS, a receive takes as many messages of a message group as it can. */
function withSuccessors(
  { isOfQueue }: PopRequest,
  head: WindowEntry,
  most: number,
  mayTake: (entry: WindowEntry) => boolean,
): WindowEntry[] {
  const entries = [head]
  let next = isOfQueue ? head.successor : undefined
  for (; next !== undefined && entries.length < most && mayTake(next); next = next.successor) {
    entries.push(next)
  }
  return entries
}

/** Whether all earlier messages of its key have these offsets. */
function followsTaken(entry: WindowEntry, offsets: readonly number[]): boolean {
  for (let one = entry.key?.first; one && one !== entry; one = one.successor) {
    if (!offsets.includes(one.offset)) return false
  }
  return true
}
