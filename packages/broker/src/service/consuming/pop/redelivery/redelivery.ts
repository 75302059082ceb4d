/**
 * Redelivers popped messages whose invisible time expired. `Redelivery` schedules the writes to the
 * consumer group's retry topic, and `RedeliveryCopies` builds the copies, with one more attempt
 * counted. Invariant: a message is marked as done only after its copy has committed.
 */

import { LedgerError } from '@ringledger/base'
import {
  checkMessage,
  isRetryTopic,
  MAX_RETRY_TOPIC_LENGTH,
  MessageView,
  msgPhysicalOffset,
} from '@ringledger/protocol'
import { orWhenPending } from '@ringledger/store'
import { keptPositionIn } from '@ringledger/store/state'
import { Join } from '../../../common/context/join.ts'
import { RequestError } from '../../../common/context/request.ts'
import { isPending, readKept } from '../../../common/messages/queue-reader.ts'
import type { Missing } from '../../../common/messages/read-or-repair.ts'
import type { PendingWork } from '../../../common/messages/stuck-messages.ts'
import { encodeRetry, type RetryCause } from '../../../common/retries/retry-copy.ts'
import {
  appendRetries,
  appendRetriesForRetention,
  popTarget,
  prepareTarget,
  type RetryTarget,
} from '../../../common/retries/retry-writer.ts'
import { StatName } from '../../../common/stats/stats.ts'
import { bitCount } from '../../backlog/consumer-lag.ts'
import { storeExpiredPops } from '../../backlog/expired-pops.ts'
import { countGivenUp } from '../../backlog/message-accounting.ts'
import type { Needs } from '../../context.ts'
import { hasOtherUser, popRetryTarget } from '../../groups/retry-owners.ts'
import { DueMessages } from '../delivery/due-messages.ts'
import { endsInSilence } from '../delivery/suspects.ts'
import type { Checkpoint } from '../model/checkpoint.ts'
import { poppedTopicOf } from '../model/receipt.ts'
import type { CheckpointLog } from '../records/checkpoint-log.ts'

const MAX_IN_FLIGHT = 1_024
/** Leaves log memory for producers. */
const MAX_IN_FLIGHT_BYTES = 4 * 1024 * 1024
const MAX_PER_DUTY = 256
/** Checkpoints that wait for the disk. */
const MAX_LOADING = 32
/** Those that wait for the bucket, which may hang, are counted apart. */
const MAX_FETCHING = 16
const FETCH_RETRY_MS = 2_000
/** Pause after a message that could not be read or written. */
const RETRY_MS = 500
const HOUR_MS = 3_600_000

const KEPT_BYTES = 128 * 1024
const NAME_TOO_LONG = `the name of its retry topic would exceed ${MAX_RETRY_TOPIC_LENGTH} characters`
const STRUCTURE_ONLY = { verifyBodyCrc: false }

type RedeliveryContext = Needs<
  | 'openWork'
  | 'offsets'
  | 'changes'
  | 'clock'
  | 'diskFull'
  | 'log'
  | 'popLongPolls'
  | 'port'
  | 'role'
  | 'settings'
  | 'stats'
  | 'store'
  | 'storeHost'
  | 'stuck'
  | 'subscriptionGroups'
  | 'topics'
>

/** `in history`: it needs the bucket, but may not use it. `unavailable`: the bucket has failed. */
type Outcome = 'found' | 'in history' | 'unavailable'

/** Where a consumer group's expired messages of one topic go. */
interface Target extends RetryTarget {
  readonly from: string
  readonly statKey: string
  /** Its topic can never be created. */
  readonly isTooLong: boolean
}

export class Redelivery {
  readonly due: DueMessages
  readonly #context: RedeliveryContext
  readonly #log: CheckpointLog
  readonly #copies: RedeliveryCopies
  #inFlight = 0
  #inFlightBytes = 0
  #loading = 0
  #fetching = 0
  /** Due checkpoints with messages in the bucket, which wait for their turn. */
  readonly #unfetched = new Set<Checkpoint>()
  /** Valid for one duty, in which no topic or consumer group changes. */
  #lastTarget: Target | undefined

  constructor(context: RedeliveryContext, log: CheckpointLog) {
    this.#context = context
    this.#log = log
    this.due = new DueMessages(context, log)
    this.#copies = new RedeliveryCopies(context, (checkpoint, bit) => this.#workOf(checkpoint, bit))
  }

  /** The number of messages being written to retry topics. */
  get inFlight(): number {
    return this.#inFlight + this.#loading + this.#fetching + this.#unfetched.size
  }

  duty(nowMs: number): boolean {
    this.#lastTarget = undefined
    this.due.duty(nowMs)
    let left = MAX_PER_DUTY
    while (left > 0 && this.#hasCapacity) {
      const checkpoint = this.#log.table.takeDue(nowMs)
      if (checkpoint === undefined) break
      left -= Math.max(1, bitCount(checkpoint.openMask))
      if (!this.due.keep(checkpoint)) this.#revive(checkpoint, nowMs)
    }
    for (const checkpoint of this.#unfetched) {
      if (left <= 0 || !this.#mayFetch) break
      this.#unfetched.delete(checkpoint)
      left -= Math.max(1, bitCount(checkpoint.openMask))
      if (!checkpoint.isDone) this.#revive(checkpoint, nowMs, true)
    }
    return left < MAX_PER_DUTY
  }

  /** Monotonic time of the next redelivery. */
  get nextMs(): number {
    if (this.#unfetched.size > 0 && this.#mayFetch) return 0
    return this.#hasCapacity ? Math.min(this.#log.table.nextMs, this.due.nextMs) : this.due.nextMs
  }

  get #hasCapacity(): boolean {
    if (this.#loading >= MAX_LOADING) return false
    return this.#inFlight < MAX_IN_FLIGHT && this.#inFlightBytes < MAX_IN_FLIGHT_BYTES
  }

  get #mayFetch(): boolean {
    return this.#fetching < MAX_FETCHING && this.#hasCapacity
  }

  #revive(checkpoint: Checkpoint, nowMs: number, mayFetch = false): void {
    // A failed acknowledgement may have rescheduled it while it waited for the bucket.
    this.#log.table.settle(checkpoint)
    // If a message cannot be redelivered now, all that are still open are retried at this time.
    checkpoint.deadlineMs = nowMs + RETRY_MS
    const target = this.#targetOf(checkpoint, nowMs)
    if (target === undefined) return
    const log = this.#log
    const count = (change: 1 | -1): void => {
      if (mayFetch) this.#fetching += change
      else this.#loading += change
    }
    const mask = this.due.maskOf(checkpoint)
    const read = (): Outcome =>
      this.#copies.begin(checkpoint, log.firstRecordPosition(checkpoint), mayFetch, mask)
    const use = (outcome: Outcome): void => {
      count(-1)
      if (log.scope.isOver) return
      if (outcome === 'found') this.#writeCopies(checkpoint, target)
      else if (outcome === 'in history') this.#unfetched.add(checkpoint)
      else log.table.retryAt(checkpoint, this.#context.clock.monotonicMs() + FETCH_RETRY_MS)
    }
    count(1)
    this.#context.store.reads.load({ read, use, isUrgent: true })
  }

  /** Undefined: the checkpoint is due again once its retry topic is ready. */
  #targetOf(checkpoint: Checkpoint, nowMs: number): Target | undefined {
    const { topic, group } = checkpoint.queue
    const last = this.#lastTarget
    if (last?.from === topic && last.group === group) return last
    const target = popTarget(group, poppedTopicOf(topic, group), this.#retryTopicOf(topic, group))
    const isTooLong = target.topic.length > MAX_RETRY_TOPIC_LENGTH
    const isReady =
      isTooLong ||
      prepareTarget(this.#context, target, (failure) => {
        if (failure !== undefined) {
          const line = `creating topic ${target.topic} failed: ${failure.message}; retrying`
          this.#context.log(line, 'broker.topic_creation_failed', { topic: target.topic })
        }
        this.#log.table.retryAt(checkpoint, failure === undefined ? nowMs : nowMs + RETRY_MS)
      })
    if (!isReady) return undefined
    this.#lastTarget = { ...target, from: topic, statKey: `${topic}@${group}`, isTooLong }
    return this.#lastTarget
  }

  #writeCopies(checkpoint: Checkpoint, target: Target): void {
    const writes = new Join(1, () => {
      this.due.endClaim(checkpoint)
      if (checkpoint.isDone) return
      if ((checkpoint.openMask & ~stuckMask) === 0) this.#log.table.retryAt(checkpoint, retryAtMs)
      else this.#log.table.add(checkpoint)
    })
    const copies = this.#copies
    const cause = causeOf(checkpoint, this.due.isOfQueue(checkpoint))
    const next = (): Buffer | undefined => copies.next(checkpoint, target, cause)
    const append = this.#blocksFullDisk(copies.oldest) ? appendRetriesForRetention : appendRetries
    for (let bytes = next(); bytes; bytes = next()) {
      this.#write(checkpoint, target, bytes, copies.copiedMask, writes, append)
    }
    const { stuckMask, retryAtMs } = copies
    if (copies.goneMask !== 0) storeExpiredPops(this.#context, checkpoint.queue)
    this.#finish(checkpoint, copies.goneMask)
    writes.done()
  }

  /**
   * A disk that rejects copies would stay full for ever if the message that waits for its copy kept
   * the oldest segment. The copy has not expired, so a message takes this space only once.
   */
  #blocksFullDisk(message: Buffer | undefined): boolean {
    const { clock, diskFull, settings, store } = this.#context
    if (message === undefined || !diskFull('copy') || diskFull('record')) return false
    const { physicalOffset, storeTimestampMs } = new MessageView(message)
    return (
      physicalOffset < keptPositionIn(store.state) + settings.mappedFileSizeCommitLog &&
      storeTimestampMs <= clock.wallMs() - settings.fileReservedTime * HOUR_MS
    )
  }

  #workOf(checkpoint: Checkpoint, bit: number): PendingWork {
    return {
      isPending: () => (checkpoint.outstandingMask & bit) !== 0,
      giveUp: () => {
        const isOpen = (checkpoint.openMask & bit) !== 0
        this.#finish(checkpoint, bit)
        return isOpen
      },
      onGivenUp: () => countGivenUp(this.#context, checkpoint.queue),
    }
  }

  #retryTopicOf(topic: string, group: string): string {
    const popped = poppedTopicOf(topic, group)
    if (!isRetryTopic(topic)) return popRetryTarget(this.#context, topic, group)
    // A retry stays in its topic, unless another consumer group has begun to use that name.
    const mustMove = popped !== topic && hasOtherUser(this.#context, topic, group)
    return mustMove && this.#context.topics.get(popped) !== undefined
      ? popRetryTarget(this.#context, popped, group)
      : topic
  }

  #write(
    checkpoint: Checkpoint,
    target: Target,
    copies: Buffer,
    mask: number,
    writes: Join,
    append: typeof appendRetries,
  ): void {
    const count = bitCount(mask)
    const sizeBytes = copies.length
    this.#inFlight += count
    this.#inFlightBytes += sizeBytes
    writes.add()
    append(this.#context, target, copies, (result) => {
      this.#inFlight -= count
      this.#inFlightBytes -= sizeBytes
      if (result.ok) {
        if (this.due.isOfQueue(checkpoint))
          this.due.copies.note(checkpoint, mask, target.topic, result.queueOffset)
        this.#context.stats.add(StatName.POP_RETURNED_NUMS, target.statKey, count, count)
        this.#finish(checkpoint, mask)
      }
      writes.done()
    })
  }

  /** Some may have been acknowledged meanwhile. */
  #finish(checkpoint: Checkpoint, mask: number): void {
    const open = (mask & checkpoint.openMask) >>> 0
    if (open !== 0) this.#log.timedOut(checkpoint, open)
  }
}

function causeOf(checkpoint: Checkpoint, isOfQueue: boolean): RetryCause {
  // SQS clients change the timeout with their first receipt, which has the time of the receive.
  const popTime = String(((isOfQueue && checkpoint.former) || checkpoint).popTimeMs)
  if (checkpoint.isSuspended) return { reason: 'suspended', popTime, isOfQueue }
  return { reason: endsInSilence(checkpoint) ? 'timedOut' : 'failed', popTime, isOfQueue }
}

/**
 * Builds the retry topic copies of popped messages. Reads a checkpoint's messages together and
 * encodes the copies back to back into reused buffers, because thousands can expire at once.
 */
class RedeliveryCopies {
  /** Messages that neither the log nor the history has, as bits of the checkpoint. */
  goneMask = 0
  /** The bits of the copies that `next` returned last. */
  copiedMask = 0
  /** Messages whose copies have thrown, and the monotonic time at which to repeat the first. */
  stuckMask = 0
  retryAtMs = 0
  readonly #context: RedeliveryContext
  readonly #workOf: (checkpoint: Checkpoint, bit: number) => PendingWork
  #written: Buffer | undefined
  /** Holds the originals of one checkpoint, as far as they fit. */
  #originals: Buffer | undefined
  #originalsBytes = 0
  /** By ascending offset, with their bits in the checkpoint. */
  #messages: { readonly bit: number; readonly bytes: Buffer }[] = []
  #at = 0

  constructor(
    context: RedeliveryContext,
    workOf: (checkpoint: Checkpoint, bit: number) => PendingWork,
  ) {
    this.#workOf = workOf
    this.#context = context
  }

  /** The first message that `begin` has found. */
  get oldest(): Buffer | undefined {
    return this.#messages[0]?.bytes
  }

  /**
   * Finds a checkpoint's open messages within `mask`; `next` returns their copies. Messages after
   * `recordPosition` were not popped: they belong to a topic that was deleted and recreated.
   */
  begin(checkpoint: Checkpoint, recordPosition: number, mayFetch: boolean, mask: number): Outcome {
    try {
      return this.#read(checkpoint, recordPosition, mayFetch, mask)
    } catch (error) {
      if (error instanceof RequestError) return 'unavailable'
      throw error
    }
  }

  /** A message that cannot be read now stays open, for a later attempt. */
  #read(checkpoint: Checkpoint, recordPosition: number, mayFetch: boolean, mask: number): Outcome {
    const { queues } = this.#context.store
    const queue = queues.find(checkpoint.queue.topic, checkpoint.queue.queueId)
    this.goneMask = checkpoint.openMask & mask
    this.stuckMask = 0
    this.retryAtMs = Number.POSITIVE_INFINITY
    this.#messages = []
    this.#originalsBytes = 0
    this.#at = 0
    if (queue === undefined) return 'found'
    for (const offset of checkpoint.openOffsets()) {
      const bit = checkpoint.bitOf(offset)
      if ((bit & mask) === 0) continue
      const isRemote = isPending(this.#context, queue, offset)
      if (isRemote && !mayFetch) return 'in history'
      const read = (): Buffer | Missing =>
        readKept(this.#context, queue, offset, false, this.#allocate)
      // Reads from the disk are started together, but one lookup has the following messages too.
      const bytes = isRemote ? read() : orWhenPending('unreadable', read)
      if (bytes === 'gone') continue
      if (bytes !== 'unreadable') {
        const isPopped = msgPhysicalOffset(bytes, 0) < recordPosition
        if (!isPopped || checkMessage(bytes, 0, bytes.length, STRUCTURE_ONLY) !== 'ok') continue
        this.#messages.push({ bit, bytes })
      }
      this.goneMask &= ~bit
    }
    return 'found'
  }

  readonly #allocate = (sizeBytes: number): Buffer => {
    const start = this.#originalsBytes
    if (start + sizeBytes > KEPT_BYTES) return Buffer.allocUnsafe(sizeBytes)
    this.#originals ??= Buffer.allocUnsafeSlow(KEPT_BYTES)
    this.#originalsBytes += sizeBytes
    return this.#originals.subarray(start, start + sizeBytes)
  }

  /** As many copies as fit into the reused buffer, until the next call; undefined at the end. */
  next(checkpoint: Checkpoint, target: Target, cause: RetryCause): Buffer | undefined {
    // Allocated lazily, because most replicas never redeliver.
    this.#written ??= Buffer.allocUnsafeSlow(KEPT_BYTES)
    const written = this.#written
    this.copiedMask = 0
    let end = 0
    for (; this.#at < this.#messages.length; this.#at++) {
      const { bit, bytes } = this.#messages[this.#at]!
      const copy = this.#copyOf(new MessageView(bytes), checkpoint, bit, target, cause)
      if (copy === undefined) continue
      const isTooLong = end + copy.length > KEPT_BYTES
      if (isTooLong && end > 0) break
      this.copiedMask |= bit
      if (isTooLong || this.#messages.length === 1) {
        this.#at += 1
        return copy
      }
      end += copy.copy(written, end)
    }
    return end === 0 ? undefined : written.subarray(0, end)
  }

  /** Undefined: it is stuck, and stays open. */
  #copyOf(
    message: MessageView,
    checkpoint: Checkpoint,
    bit: number,
    target: Target,
    cause: RetryCause,
  ): Buffer | undefined {
    const { stuck } = this.#context
    try {
      if (target.isTooLong) throw new LedgerError('TOO_LARGE', NAME_TOO_LONG)
      const copy = encodeRetry(this.#context, message, target, cause)
      stuck.onSuccess('redelivery', message, target.group)
      return copy
    } catch (error) {
      const work = this.#workOf(checkpoint, bit)
      const retryAtMs = stuck.onFailure(error, 'redelivery', message, work, target.group)
      this.retryAtMs = Math.min(this.retryAtMs, retryAtMs)
      this.stuckMask |= bit
      return undefined
    }
  }
}
