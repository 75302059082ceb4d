/**
 * The timed-out messages of SQS queues. SQS honours a late delete or extension until the message is
 * received again, so their checkpoints stay open, and each pop claims only what it can take.
 * Invariants: the log knows nothing of this, so the next leader redelivers them; they never fill
 * two pops in a row while new messages wait; none is claimed after its retention period.
 */

import { MessageView, sqsRetentionMsOf, sqsTopicOf } from '@ringledger/protocol'
import { type ConsumerGroupConfig, retentionMs } from '@ringledger/store/state'
import { unitOf } from '../../../common/context/store-view.ts'
import { sentMsOf } from '../../../common/messages/moved-messages.ts'
import { peekKept } from '../../../common/messages/queue-reader.ts'
import { bitCount } from '../../backlog/consumer-lag.ts'
import { addOtherMissed } from '../../backlog/message-accounting.ts'
import type { Needs } from '../../context.ts'
import type { Checkpoint, PoppedQueue } from '../model/checkpoint.ts'
import type { PopRequest } from '../model/pop-request.ts'
import { poppedTopicOf, popRetryTopicsOf } from '../model/receipt.ts'
import type { CheckpointLog } from '../records/checkpoint-log.ts'
import { QueueCopies } from './queue-copies.ts'

const SWEEP_MS = 5_000
const CHECKPOINTS_PER_DUTY = 256
/** The properties that a copy adds are shorter. */
const STAMP_BYTES = 256

/** Messages of one checkpoint that go to the retry topic now. */
export interface Claim {
  readonly checkpoint: Checkpoint
  readonly mask: number
}

/** What a pop takes of the timed-out messages. */
export interface Selection {
  readonly claims: readonly Claim[]
  /** They leave no capacity for a new message. */
  readonly fillsPop: boolean
}

type Context = Needs<
  'clock' | 'offsets' | 'popLongPolls' | 'role' | 'settings' | 'store' | 'subscriptionGroups'
>

export class DueMessages {
  readonly copies: QueueCopies
  readonly #context: Context
  readonly #log: CheckpointLog
  /** By consumer group, oldest first. A claim of some messages leaves the others their turn. */
  readonly #byGroup = new Map<string, Set<Checkpoint>>()
  readonly #claims = new WeakMap<Checkpoint, { mask: number; onCopied?: () => void }>()
  /** The callbacks of claims whose copies have committed, until dispatch has reached them. */
  readonly #copied: { readonly position: number; readonly onCopied: () => void }[] = []
  /** The queues whose next pop takes new messages, if there are any. */
  readonly #yielding = new WeakSet<ConsumerGroupConfig>()
  /** For checkpoints of a retry topic: when each message was first stored, by its offset. */
  readonly #sentMs = new WeakMap<Checkpoint, Map<number, number>>()
  #unswept: Iterator<Checkpoint> | undefined
  #sweepAtMs = 0

  constructor(context: Context, log: CheckpointLog) {
    this.#context = context
    this.#log = log
    this.copies = new QueueCopies(context, log)
  }

  get nextMs(): number {
    if (this.#isDispatched) return 0
    return this.#byGroup.size === 0 ? Number.POSITIVE_INFINITY : this.#sweepAtMs
  }

  get #isDispatched(): boolean {
    const first = this.#copied[0]
    return first !== undefined && first.position <= this.#context.store.dispatchedPosition
  }

  isOfQueue({ queue: { topic, group } }: { readonly queue: PoppedQueue }): boolean {
    const queueTopic = sqsTopicOf(this.#context.subscriptionGroups.get(group))
    return queueTopic !== undefined && queueTopic === poppedTopicOf(topic, group)
  }

  /** False: the messages of `maskOf` are redelivered now. */
  keep(checkpoint: Checkpoint): boolean {
    if (!this.isOfQueue(checkpoint) || this.#claims.has(checkpoint)) return false
    const { topic, group } = checkpoint.queue
    this.#byGroup.set(group, (this.#byGroup.get(group) ?? new Set<Checkpoint>()).add(checkpoint))
    this.#context.popLongPolls.wakeOne(poppedTopicOf(topic, group), group, -1)
    return true
  }

  /** After the replay, and before the pops that have waited for it. */
  restore(): void {
    const { table } = this.#log
    const nowMs = this.#context.clock.monotonicMs()
    const due = table
      .matching((queue) => this.isOfQueue({ queue }))
      .filter(({ deadlineMs }) => deadlineMs <= nowMs)
      .sort((left, right) => left.deadlineMs - right.deadlineMs)
    for (const checkpoint of due) if (this.keep(checkpoint)) table.settle(checkpoint)
  }

  maskOf(checkpoint: Checkpoint): number {
    return this.#claims.get(checkpoint)?.mask ?? -1
  }

  has(pop: Pick<PopRequest, 'group' | 'topic'>): boolean {
    return this.#byGroup.size > 0 && this.#unclaimed(pop).next().done !== true
  }

  /** Whether new messages come first, so that failing jobs cannot keep all workers busy. */
  yields(group: string): boolean {
    const config = this.#context.subscriptionGroups.get(group)
    return config !== undefined && this.#yielding.has(config)
  }

  setYielding(group: string, isYielding: boolean): void {
    const config = this.#context.subscriptionGroups.get(group)
    if (config !== undefined) this.#yielding[isYielding ? 'add' : 'delete'](config)
  }

  /** As many as the pop takes beside the copies that wait already. Runs as an attempt. */
  select(pop: PopRequest): Selection {
    const { settings, store } = this.#context
    const { group, topic, maxMessages, maxBytes = settings.maxTransferBytesOnMessageInMemory } = pop
    let [count, sizeBytes] = [0, 0]
    for (const name of popRetryTopicsOf(topic.topicName, group)) {
      const next = Math.max(
        store.queues.minOffset(name, 0),
        this.#log.positions.next(name, group, 0),
      )
      count += Math.max(0, store.queues.maxOffset(name, 0) - next)
    }
    const claims: Claim[] = []
    for (const checkpoint of this.#unclaimed(pop)) {
      this.#expire(checkpoint)
      const queue = store.queues.find(checkpoint.queue.topic, checkpoint.queue.queueId)
      const mask = maskWhile(checkpoint, (offset) => {
        sizeBytes += STAMP_BYTES + (unitOf(queue, offset)?.sizeBytes ?? 0)
        return ++count <= maxMessages && (count === 1 || sizeBytes <= maxBytes)
      })
      if (mask !== 0) claims.push({ checkpoint, mask })
      if (mask !== checkpoint.openMask) break
    }
    return { claims, fillsPop: count >= maxMessages || sizeBytes >= maxBytes }
  }

  /** Ends the messages that are older than the queue's or the topic's period. Runs as an attempt. */
  #expire(checkpoint: Checkpoint): void {
    const context = this.#context
    const { topic, group, queueId } = checkpoint.queue
    const popped = poppedTopicOf(topic, group)
    const { state, queues } = context.store
    const keptMs = Math.min(
      sqsRetentionMsOf(state.groups.get(group)) ?? Number.POSITIVE_INFINITY,
      retentionMs(state.topics.get(popped)) ?? Number.POSITIVE_INFINITY,
    )
    const queue = queues.find(topic, queueId)
    if (!Number.isFinite(keptMs) || queue === undefined) return
    const firstKept = context.offsets.missed.firstKeptIn(queue, group)
    const fromMs = context.clock.wallMs() - keptMs
    const isCopyExpired = (offset: number): boolean => {
      const known = this.#sentMs.getOrInsertComputed(checkpoint, () => new Map())
      const bytes = known.has(offset) ? 'known' : peekKept(context, queue, offset)
      if (typeof bytes !== 'string') known.set(offset, sentMsOf(new MessageView(bytes)))
      return (known.get(offset) ?? fromMs) < fromMs
    }
    let mask = 0
    for (const offset of checkpoint.openOffsets()) {
      // Redelivery counts the messages that the log has lost.
      if (offset < queue.keptMinOffset) continue
      if (topic === popped ? offset < firstKept : isCopyExpired(offset))
        mask = (mask | checkpoint.bitOf(offset)) >>> 0
    }
    if (mask === 0) return
    this.#log.timedOut(checkpoint, mask)
    addOtherMissed(context, popped, group, { expired: bitCount(mask), skipped: 0 })
  }

  /** Calls back when a pop can find the copies, unless a delete has come first. */
  claim({ checkpoint, mask }: Claim, onCopied = (): void => {}): void {
    this.#claims.set(checkpoint, { mask, onCopied })
    this.#log.table.retryAt(checkpoint, this.#context.clock.monotonicMs())
  }

  /** For a move, unless the messages are in flight or claimed. */
  claimIfWaiting({ checkpoint, mask }: Claim): void {
    const isWaiting = this.#byGroup.get(checkpoint.queue.group)?.has(checkpoint)
    if (mask !== 0 && isWaiting && !this.#claims.has(checkpoint)) this.claim({ checkpoint, mask })
  }

  /** After a redelivery, whatever its outcome. */
  endClaim(checkpoint: Checkpoint): void {
    const { mask = 0, onCopied } = this.#claims.get(checkpoint) ?? {}
    if (onCopied === undefined) return
    this.#copied.push({ position: this.#context.store.committedPosition, onCopied })
    // A message that cannot be copied must not hold back the others of its checkpoint.
    if ((checkpoint.openMask & mask) !== 0) this.#claims.set(checkpoint, { mask: -1 })
    else if (this.#claims.delete(checkpoint))
      checkpoint.deadlineMs = this.#context.clock.monotonicMs()
  }

  /** Also claims what no pop may ask for: deleted messages, and those of a former queue. */
  duty(nowMs: number): void {
    while (this.#isDispatched) this.#copied.shift()?.onCopied()
    if (nowMs < this.nextMs) return
    const { queues, reads } = this.#context.store
    this.#unswept ??= this.#byGroup.values().flatMap((due) => due.values())
    for (let count = 0; count < CHECKPOINTS_PER_DUTY; count++) {
      const { done, value: checkpoint } = this.#unswept.next()
      if (done) {
        this.#unswept = undefined
        this.#sweepAtMs = nowMs + SWEEP_MS
        return
      }
      if (!checkpoint.isDone && this.#claims.has(checkpoint)) continue
      const { topic, queueId } = checkpoint.queue
      const first = reads.blocking('first offset', () => queues.keptMinOffset(topic, queueId))
      // What needs the disk is in memory for the next sweep.
      if (this.isOfQueue(checkpoint)) reads.prefetch(() => this.#expire(checkpoint))
      const mask = this.isOfQueue(checkpoint) ? maskWhile(checkpoint, (at) => at < first) : -1
      if (checkpoint.isDone) this.#forget(checkpoint)
      else if (mask !== 0) this.claim({ checkpoint, mask })
    }
  }

  /** A failed acknowledgement schedules its checkpoint again, so a finished one is forgotten. */
  *#unclaimed({ group, topic }: Pick<PopRequest, 'group' | 'topic'>): Generator<Checkpoint> {
    for (const checkpoint of this.#byGroup.get(group) ?? []) {
      if (checkpoint.isDone) this.#forget(checkpoint)
      else if (this.#claims.has(checkpoint)) continue
      else if (poppedTopicOf(checkpoint.queue.topic, group) === topic.topicName) yield checkpoint
    }
  }

  #forget(checkpoint: Checkpoint): void {
    const due = this.#byGroup.get(checkpoint.queue.group)
    if (due?.delete(checkpoint) && due.size === 0) this.#byGroup.delete(checkpoint.queue.group)
  }
}

/** The open messages before the first that fails the test. */
function maskWhile(checkpoint: Checkpoint, isWanted: (offset: number) => boolean): number {
  const end = checkpoint.openOffsets().find((offset) => !isWanted(offset))
  return (checkpoint.openMask & (end === undefined ? -1 : checkpoint.bitOf(end) - 1)) >>> 0
}
