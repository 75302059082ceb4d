/**
 * Redelivers popped messages whose invisible time expired. `Redelivery` schedules the writes to the
 * consumer group's retry topic, and `RedeliveryCopies` builds the copies, with one more attempt
 * counted. Invariant: a message is marked as done only after its copy has committed.
 */

import {
  checkMessage,
  isDlqTopic,
  isRetryTopic,
  msgPhysicalOffset,
  offsetMessageIdOfHost,
  PropertyName,
  TopicPerm,
} from '@ringledger/protocol'
import { type MessageCopy, MessageView } from '@ringledger/protocol/internal'
import { orWhenPending } from '@ringledger/store'
import { defaultTopicConfig, type TopicConfig } from '@ringledger/store/state'
import type { Needs } from '../../common/context/context.ts'
import { RequestError } from '../../common/context/request.ts'
import type { OnChange } from '../../common/context/state-changes.ts'
import { encodeCopy, plainCopy, tryEncodeCopy } from '../../common/messages/put-message.ts'
import { type Missing, readKept } from '../../common/messages/read-or-repair.ts'
import { StatName } from '../../common/stats/stats.ts'
import { isTopicReady, prepareTopic } from '../../common/topics/retry-history.ts'
import { storeExpiredPops } from '../backlog/expired-pops.ts'
import { hasOtherUser, pairsNamed, popRetryTarget } from '../groups/retry-owners.ts'
import type { Checkpoint } from './checkpoint.ts'
import type { CheckpointLog } from './checkpoint-log.ts'
import { poppedTopicOf } from './receipt.ts'
import { endsInSilence } from './suspects.ts'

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

const KEPT_BYTES = 128 * 1024
const STRUCTURE_ONLY = { verifyBodyCrc: false }

type RedeliveryContext = Needs<
  | 'openWork'
  | 'offsets'
  | 'changes'
  | 'clock'
  | 'log'
  | 'port'
  | 'settings'
  | 'stats'
  | 'store'
  | 'storeHost'
  | 'topics'
>

/** `in history`: it needs the bucket, but may not use it. `unavailable`: the bucket has failed. */
type Outcome = 'found' | 'in history' | 'unavailable'

/** Where a consumer group's expired messages of one topic go. */
interface Target {
  readonly topic: string
  readonly group: string
  readonly retryTopic: string
  /** The consumer group, if the name of the retry topic does not tell it. */
  readonly originGroup: string | undefined
  readonly statKey: string
}

export class Redelivery {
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
    this.#copies = new RedeliveryCopies(context)
  }

  /** The number of messages being written to retry topics. */
  get inFlight(): number {
    return this.#inFlight + this.#loading + this.#fetching + this.#unfetched.size
  }

  duty(nowMs: number): boolean {
    this.#lastTarget = undefined
    let left = MAX_PER_DUTY
    while (left > 0 && this.#hasCapacity) {
      const checkpoint = this.#log.table.takeDue(nowMs)
      if (checkpoint === undefined) break
      left -= Math.max(1, bitCount(checkpoint.openMask))
      this.#revive(checkpoint, nowMs)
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
    return this.#hasCapacity ? this.#log.table.nextMs : Number.POSITIVE_INFINITY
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
    const read = (): Outcome =>
      this.#copies.begin(checkpoint, target, log.firstRecordPosition(checkpoint), mayFetch)
    const use = (outcome: Outcome): void => {
      count(-1)
      if (log.isClosed) return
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
    if (last?.topic === topic && last.group === group) return last
    const retryTopic = this.#retryTopicOf(topic, group)
    const fresh = defaultTopicConfig(retryTopic, 1, TopicPerm.READ_WRITE)
    const source = poppedTopicOf(topic, group)
    if (!isTopicReady(this.#context, fresh, source)) {
      this.#prepare(fresh, source, (isThere) => {
        this.#log.table.retryAt(checkpoint, isThere ? nowMs : nowMs + RETRY_MS)
      })
      return undefined
    }
    const isAmbiguous = pairsNamed(retryTopic).some((pair) => pair.group !== group)
    const originGroup = isAmbiguous ? group : undefined
    this.#lastTarget = { topic, group, retryTopic, originGroup, statKey: `${topic}@${group}` }
    return this.#lastTarget
  }

  #writeCopies(checkpoint: Checkpoint, target: Target): void {
    let waiting = 1
    const onDone = (): void => {
      waiting -= 1
      if (waiting === 0 && !checkpoint.isDone) this.#log.table.add(checkpoint)
    }
    const copies = this.#copies
    for (let bytes = copies.next(); bytes !== undefined; bytes = copies.next()) {
      waiting += 1
      this.#write(checkpoint, target, bytes, copies.copiedMask, onDone)
    }
    if (copies.goneMask !== 0) storeExpiredPops(this.#context, checkpoint.queue)
    this.#finish(checkpoint, copies.goneMask)
    onDone()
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

  #prepare(fresh: TopicConfig, source: string, onDone: (isThere: boolean) => void): void {
    const { log } = this.#context
    const retryTopic = fresh.topicName
    const onCreated: OnChange = (failure) => {
      if (failure !== undefined)
        log(
          `creating topic ${retryTopic} failed: ${failure.message}; retrying`,
          'broker.topic_creation_failed',
          { topic: retryTopic },
        )
      onDone(failure === undefined)
    }
    const failure = prepareTopic(this.#context, fresh, source, onCreated)
    if (failure !== undefined) onCreated(failure)
  }

  /** Writes the copies of some messages, all or none. */
  #write(
    checkpoint: Checkpoint,
    { retryTopic, statKey }: Target,
    copies: Buffer,
    mask: number,
    onDone: () => void,
  ): void {
    const { port, topics, stats } = this.#context
    const slot = topics.slotOf(retryTopic, 0)
    const count = bitCount(mask)
    const sizeBytes = copies.length
    const isAccepted =
      slot >= 0 &&
      port.appendAsOne(slot, copies, ({ ok }) => {
        this.#inFlight -= count
        this.#inFlightBytes -= sizeBytes
        if (ok) {
          stats.add(StatName.POP_RETURNED_NUMS, statKey, count, count)
          this.#finish(checkpoint, mask)
        }
        onDone()
      })
    if (!isAccepted) {
      onDone()
      return
    }
    this.#inFlight += count
    this.#inFlightBytes += sizeBytes
  }

  /** Some may have been acknowledged meanwhile. */
  #finish(checkpoint: Checkpoint, mask: number): void {
    const open = (mask & checkpoint.openMask) >>> 0
    if (open !== 0) this.#log.timedOut(checkpoint, open)
  }
}

function bitCount(mask: number): number {
  let count = 0
  for (let left = mask; left !== 0; left &= left - 1) count += 1
  return count
}

/**
 * Builds the retry topic copies of popped messages. Reads a checkpoint's messages together and
 * encodes the copies back to back into reused buffers, because thousands can expire at once.
 */
export class RedeliveryCopies {
  /** Messages that neither the log nor the history has, as bits of the checkpoint. */
  goneMask = 0
  /** The bits of the copies that `next` returned last. */
  copiedMask = 0
  readonly #context: Needs<'log' | 'store' | 'storeHost'>
  #written: Buffer | undefined
  /** Holds the originals of one checkpoint, as far as they fit. */
  #originals: Buffer | undefined
  #originalsBytes = 0
  #topic = ''
  #firstPopTime = ''
  #originGroup: string | undefined
  /** The number of attempts that this pop counts as. */
  #attempts = 1
  #hasTimedOut = false
  /** By ascending offset, with their bits in the checkpoint. */
  #messages: { readonly bit: number; readonly bytes: Buffer }[] = []
  #at = 0

  constructor(context: Needs<'log' | 'store' | 'storeHost'>) {
    this.#context = context
  }

  /**
   * Finds the open messages of a checkpoint; `next` returns their copies. Messages after
   * `recordPosition` were not popped: they belong to a topic that was deleted and recreated.
   */
  begin(
    checkpoint: Checkpoint,
    { retryTopic, originGroup }: Pick<Target, 'retryTopic' | 'originGroup'>,
    recordPosition: number,
    mayFetch: boolean,
  ): Outcome {
    const { popTimeMs, isSuspended } = checkpoint
    this.#attempts = isSuspended ? 0 : 1
    this.#hasTimedOut = !isSuspended && endsInSilence(checkpoint)
    this.#topic = retryTopic
    this.#firstPopTime = String(popTimeMs)
    this.#originGroup = originGroup
    try {
      return this.#read(checkpoint, recordPosition, mayFetch)
    } catch (error) {
      if (error instanceof RequestError) return 'unavailable'
      throw error
    }
  }

  /** A message that cannot be read now stays open, for a later attempt. */
  #read(checkpoint: Checkpoint, recordPosition: number, mayFetch: boolean): Outcome {
    const { history, queues } = this.#context.store
    const queue = queues.find(checkpoint.queue.topic, checkpoint.queue.queueId)
    this.goneMask = checkpoint.openMask
    this.#messages = []
    this.#originalsBytes = 0
    this.#at = 0
    if (queue === undefined) return 'found'
    for (const offset of checkpoint.openOffsets()) {
      const isRemote = history.mustFetch(queue, offset)
      if (isRemote && !mayFetch) return 'in history'
      const read = (): Buffer | Missing =>
        readKept(this.#context, queue, offset, false, this.#allocate)
      // Reads from the disk are started together, but one lookup has the following messages too.
      const bytes = isRemote ? read() : orWhenPending('unreadable', read)
      if (bytes === 'gone') continue
      const bit = checkpoint.bitOf(offset)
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
  next(): Buffer | undefined {
    // Allocated lazily, because most replicas never redeliver.
    this.#written ??= Buffer.allocUnsafeSlow(KEPT_BYTES)
    const written = this.#written
    this.copiedMask = 0
    let end = 0
    for (; this.#at < this.#messages.length; this.#at++) {
      const { bit, bytes } = this.#messages[this.#at]!
      const copy = this.#encode(new MessageView(bytes))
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

  #encode(original: MessageView): Buffer {
    const copy = this.#copyOf(original)
    const { properties } = copy
    // RocketMQ's property for the owner of a retry. A forwarded message may have an old value.
    if (this.#originGroup !== undefined)
      properties.set(PropertyName.ORIGIN_GROUP, this.#originGroup)
    if (!properties.has(PropertyName.FIRST_POP_TIME)) {
      properties.set(PropertyName.FIRST_POP_TIME, this.#firstPopTime)
      // A message without a unique key is identified by its original offset id.
      if (!properties.has(PropertyName.UNIQ_KEY)) {
        const id = offsetMessageIdOfHost(original.storeHost, original.physicalOffset)
        properties.set(PropertyName.ORIGIN_MESSAGE_ID, id)
      }
    }
    if (this.#hasTimedOut) properties.set(PropertyName.TIMED_OUT_ATTEMPT, `${copy.reconsumeTimes}`)
    // With full properties, it is still redelivered.
    return tryEncodeCopy(this.#context, copy) ?? encodeCopy(this.#context, this.#copyOf(original))
  }

  #copyOf(original: MessageView): MessageCopy {
    const copy = plainCopy(original, this.#topic, 0)
    // The attempts of the consumer group that gave up do not count against a dead letter's reader.
    if (isDlqTopic(original.topic)) copy.reconsumeTimes = 0
    copy.reconsumeTimes += this.#attempts
    return copy
  }
}
