/**
 * Writes the leader's POP checkpoints and acknowledgements to the revive topic, and replays those
 * of earlier leaders. `RecordOrder` tracks the oldest record still needed, which is saved as a
 * consumer offset, as in RocketMQ. Invariants: a message is acknowledged once its record has
 * committed; a new leader replays a bounded number of records.
 */

import { assert, type ErrorCode } from '@ringledger/base'
import { MessageView } from '@ringledger/protocol'
import type { AppendResult } from '../../../../shared/core-port-api.ts'
import { unitOf } from '../../../common/context/store-view.ts'
import type { TermScope } from '../../../common/context/term.ts'
import { isApacheRecord, REVIVE_GROUP } from '../../../common/messages/migrated-pops.ts'
import type { Needs } from '../../context.ts'
import { type OnWritten, ReviveQueue, reviveTopicOf } from '../../groups/revive-queue.ts'
import {
  Checkpoint,
  type DoneMark,
  type OpenMarks,
  type OrderState,
  type PoppedQueue,
  popsIdOf,
} from '../model/checkpoint.ts'
import { CheckpointTable } from './checkpoint-table.ts'
import { GroupCommit } from './group-commit.ts'
import { Leases } from './leases.ts'
import { PopOffsetRecovery } from './offset-recovery.ts'
import { OpenPopLimit } from './open-pop-limit.ts'
import { OrderRecovery } from './order-recovery.ts'
import { PopPositions } from './pop-positions.ts'
import type { PoppedRange, PopQueue } from './pop-queue.ts'
import { PopsOnly } from './pops-only.ts'
import { fitsPopsRecord } from './pops-record.ts'
import { RecordOrder } from './record-order.ts'
import {
  type CheckpointRecord,
  encodeCheckpoint,
  encodeReset,
  encodeWindow,
  type OffsetReset,
  type ReviveRecord,
  reviveRecordsOf,
  type WindowRecord,
} from './revive-records.ts'
import { type Opened, Rounds } from './rounds.ts'

const QUEUE_ID = 0
const READ_PER_DUTY = 512
/** Progress is saved after this time. */
const SAVE_MS = 1_000
/** Each saved position costs all replicas an offset, so thousands of them are saved less often. */
const SAVE_MS_PER_POSITION = 1
const MAX_SAVE_MS = 5_000
/** An open checkpoint is rewritten once this many records or pops have followed it … */
const MIN_RECORDS_BEHIND = 20_000
/**
 * … plus this many per open checkpoint. Rewriting all of them then frees more records than it adds,
 * so it terminates, and costs at most one record for each that clients cause.
 */
const RECORDS_BEHIND_PER_OPEN = 2
/** The same in bytes of the log, on top of half a segment, while a topic has a history. */
const BYTES_BEHIND_PER_OPEN = 2_048
const WRITTEN_AGAIN_AT_ONCE = 64
/** More, because a stop waits for them. */
const POPS_REWRITTEN_AT_ONCE = 256

/** What the log needs of ordered consumption. */
export interface OrderedRecords {
  /** Each needs the records from an offset on, even if their checkpoints are done. */
  readonly keyWindows: ReadonlySet<{ readonly firstRecord: number }>
  /** A record that acknowledges these messages or changes their time has committed or failed. */
  onChanged(checkpoint: Checkpoint, mask: number): void
}

/** Learns what becomes of the checkpoints that have a `suspectMask`. */
export interface SuspectOutcomes {
  onAcknowledged(checkpoint: Checkpoint, mask: number): void
  onTimedOut(checkpoint: Checkpoint): void
}

type CheckpointLogContext = Needs<
  | 'clock'
  | 'log'
  | 'offsets'
  | 'popLongPolls'
  | 'port'
  | 'settings'
  | 'store'
  | 'storeHost'
  | 'topics'
>

/**
 * The position of the first record that a new leader would replay; Infinity if there is none.
 * Retention must keep it while a topic has a history, because its messages outlive the log.
 */
export function openPopPosition(context: Needs<'settings' | 'store'>): number {
  const { queues, state } = context.store
  const topic = reviveTopicOf(context)
  const queue = state.history.topics.size > 0 ? queues.find(topic, QUEUE_ID) : undefined
  if (queue === undefined) return Number.POSITIVE_INFINITY
  const next = Math.max(state.offset(topic, REVIVE_GROUP, QUEUE_ID) + 1, queue.minOffset)
  return unitOf(queue, next)?.physicalOffset ?? Number.POSITIVE_INFINITY
}

export class CheckpointLog {
  readonly limit: OpenPopLimit
  readonly table: CheckpointTable
  readonly positions: PopPositions
  readonly popsOnly: PopsOnly
  readonly leases: Leases = new Leases()
  readonly scope: TermScope
  /** The records whose result has arrived. */
  resultCount = 0
  ordered: OrderedRecords | undefined
  suspects: SuspectOutcomes | undefined
  /** The offset of the first record that this leader has replayed. */
  replayedFrom: number
  readonly #context: CheckpointLogContext
  readonly #queue: ReviveQueue
  readonly #batches: GroupCommit
  readonly #order = new RecordOrder()
  readonly #rounds: Rounds
  /** Checkpoints whose first record is in flight, with the callbacks that wait for it. */
  readonly #replacing = new Map<Checkpoint, OnWritten[]>()
  /** Ordered checkpoints with changed invisible times, which the next batch writes once each. */
  readonly #rewrites = new Map<Checkpoint, OnWritten[]>()
  #writtenAgain = 0
  /** The records below `end` precede `position`; those below `agedEnd` precede it by far. */
  #ageMark = { position: 0, end: 0, agedEnd: 0 }
  /** `count` pops in `pops` records follow `end`; too many follow `staleEnd`. */
  #popsMark = { count: 0, end: 0, staleEnd: 0 }
  #saving: Generator<void> | undefined
  #replayedCount = 0
  /** Used only during replay. */
  readonly #byId = new Map<number, Checkpoint>()
  /** Consumer offsets according to the records of earlier leaders. */
  readonly recovery: PopOffsetRecovery
  readonly orderRecovery: OrderRecovery
  /** Offset resets that happened during replay. */
  #resets: OffsetReset[] = []
  /** Deletions that happened during replay. */
  readonly #deleted: ((queue: PoppedQueue) => boolean)[] = []
  #saveAtMs = Number.POSITIVE_INFINITY
  #saveMs = SAVE_MS
  #writeAgainAtMs = 0

  constructor(context: CheckpointLogContext, scope: TermScope) {
    this.scope = scope
    this.#context = context
    this.limit = new OpenPopLimit(context)
    this.popsOnly = new PopsOnly(context)
    this.positions = new PopPositions(context, () => this.popsOnly.makeDue(this.end), scope)
    this.table = new CheckpointTable(this.limit, this.positions)
    this.#rounds = new Rounds(context, {
      append: (record, onWritten) => this.#append(record, onWritten),
      onOpened: (opened, result) => this.#onPopsWritten(opened, result),
      onMarked: (checkpoint, mask, result) => this.#onMarked(checkpoint, mask, result),
    })
    this.#queue = new ReviveQueue(context, QUEUE_ID)
    this.#batches = new GroupCommit(this.#queue)
    this.recovery = new PopOffsetRecovery(context)
    this.orderRecovery = new OrderRecovery(context)
    this.replayedFrom = this.#ageMark.end = this.#queue.end
  }

  /** The offset after the newest committed record. */
  get end(): number {
    return this.#queue.end
  }

  /** The records of earlier leaders have been replayed. */
  get isReplayed(): boolean {
    return this.#queue.isRead
  }

  get nextMs(): number {
    const otherMs = this.isReplayed ? this.#saveAtMs : this.#queue.nextReadMs
    if (this.#batches.hasRecords || this.#rewrites.size > 0) return Math.min(this.dueMs, otherMs)
    return this.isReplayed ? Math.min(Math.max(this.dueMs, this.#rounds.dueMs), otherMs) : otherMs
  }

  /** The monotonic time from which `duty` writes the next round. */
  get dueMs(): number {
    return this.#batches.dueMs
  }

  /** Changes whenever a round is written. */
  get round(): number {
    return this.#rounds.number
  }

  /** Continues the replay; afterwards writes the next batch and saves progress. */
  duty(nowMs: number): boolean {
    if (!this.isReplayed) {
      const hasRead = this.#replayMore()
      this.#batches.flush(nowMs)
      return hasRead
    }
    this.popsOnly.duty(nowMs)
    if (this.#rewrites.size > 0 && nowMs >= this.dueMs) this.#writeRewrites()
    const isWanted = nowMs >= this.#rounds.dueMs || this.#batches.hasRecords
    if (isWanted && this.#rounds.hasWork && nowMs >= this.dueMs) this.#rounds.write()
    if (this.#writtenAgain === 0 && nowMs >= this.#writeAgainAtMs) this.#writeOldAgain()
    this.#batches.flush(nowMs)
    if (this.positions.unsavedCount > 0) this.#saveLater(nowMs)
    if (nowMs >= this.#saveAtMs) {
      this.#saving ??= this.#save()
      if (this.#saving.next().done) this.#saving = undefined
    }
    this.positions.dropIdle(nowMs)
    this.leases.duty(nowMs)
    return false
  }

  /** It may be kept until it `isDropped`. */
  queueOf(topic: string, group: string, queueId: number): PopQueue {
    return this.positions.obtain({ topic, group, queueId })
  }

  /**
   * Adds an unordered pop's checkpoint to this round. After the round it has an id, or else its
   * messages are popped again. `found` may be reused.
   */
  open(
    queue: PopQueue,
    found: PoppedRange & { readonly offsets: readonly number[] },
    popTimeMs: number,
    invisibleMs: number,
    nowMs: number,
  ): Checkpoint {
    assert(!queue.isDropped, 'a dropped queue is not popped')
    const { topic, group, queueId, position: recordedTo } = queue
    const { offsets, fromOffset, nextOffset } = found
    const messages = { topic, group, queueId, offsets, popTimeMs, invisibleMs }
    const checkpoint = new Checkpoint(messages, nowMs, queue)
    const reservations = queue.reserve(found)
    const opened = { checkpoint, recordedTo, fromOffset, nextOffset, reservations }
    this.limit.inFlightCount += 1
    const isUsual = !queue.hasUnrecordedReset && fitsPopsRecord(opened)
    if (this.popsOnly.isAllowed && isUsual && queue.isFoundByOffset(fromOffset)) {
      this.popsOnly.add(checkpoint)
      this.#rounds.open(opened)
    } else this.#openWithOwnRecord(queue, opened)
    return checkpoint
  }

  /**
   * Calls back when all checkpoints and acknowledgements of this round have their result. They
   * decide when it is written.
   */
  afterRound(onDone: (failure: ErrorCode | undefined) => void): void {
    this.#rounds.after((result) => onDone(result.ok ? undefined : result.code), true)
  }

  #openWithOwnRecord(queue: PopQueue, opened: Opened): void {
    const { checkpoint, recordedTo, fromOffset, nextOffset } = opened
    const followsReset = queue.hasUnrecordedReset || undefined
    queue.hasUnrecordedReset = false
    if (followsReset) this.confirmReset(queue)
    const range = { recordedTo, fromOffset, nextOffset, followsReset }
    const record = { messages: checkpoint.messages, doneMask: 0, ...range }
    if (queue.popsOnlyCount > 0) this.#rounds.writeOpened()
    this.#rounds.add(encodeCheckpoint(this.#context, record), (result) => {
      this.#onOwnRecord(checkpoint, result)
      this.#onOpened(opened, result.ok)
      if (followsReset && !result.ok) queue.hasUnrecordedReset = true
    })
  }

  /**
   * Call it before the first checkpoint after a reset. Until an offset follows the reset in the
   * log, the next leader would apply it again, so that offset precedes the checkpoint. A `moved`
   * record precedes both: the reset's own may be missing, and the former position would return.
   */
  confirmReset({ topic, group, queueId }: PoppedQueue): void {
    const { clock, offsets } = this.#context
    if (!offsets.hasUnconfirmedReset(topic, group, queueId)) return
    const resetTo = this.#context.store.state.offset(topic, group, queueId)
    let isMoved = false
    let isRejected = false
    const retry = (): void => {
      if (!isMoved || !isRejected || this.scope.isOver) return
      if (!offsets.hasUnconfirmedReset(topic, group, queueId)) return
      offsets.confirm(topic, group, queueId, clock.monotonicMs())
    }
    const onMoved: OnWritten = ({ ok }) => {
      isMoved = ok
      retry()
    }
    const onRejected = (): void => {
      isRejected = true
      retry()
    }
    this.#append(encodeReset(this.#context, { topic, group, queueIds: [queueId] }), onMoved, () => {
      if (!this.scope.isOver) offsets.confirmNow({ topic, group, queueId }, resetTo, onRejected)
    })
  }

  #onPopsWritten(all: readonly Opened[], result: AppendResult): void {
    for (let index = 0; index < all.length; index++) {
      const opened = all[index] as Opened
      const { checkpoint } = opened
      if (result.ok) {
        checkpoint.id = popsIdOf(result.queueOffset, index)
        checkpoint.position = result.physicalOffset
        checkpoint.recordOffset = result.queueOffset
        this.popsOnly.order.push(checkpoint)
      } else this.popsOnly.remove(checkpoint)
      this.#onOpened(opened, result.ok)
    }
    if (!result.ok) return
    this.popsOnly.onCommitted(result.queueOffset, this.#context.clock.monotonicMs())
    this.#countPops(all.length, this.end)
  }

  /** The replay's time depends on the pops, of which a record may have hundreds. */
  #countPops(count: number, end: number): void {
    this.#popsMark.count += count
    if (this.#popsMark.count < this.#maxBehind) return
    this.#popsMark = { count: 0, end, staleEnd: this.#popsMark.end }
  }

  #onOpened({ checkpoint, reservations, fromOffset }: Opened, isCommitted: boolean): void {
    const queue = checkpoint.queue as PopQueue
    this.limit.inFlightCount -= 1
    if (isCommitted) this.table.add(checkpoint)
    else checkpoint.withdraw()
    queue.endRange(reservations, fromOffset, isCommitted)
  }

  /** Logs an offset reset, because the next leader may have restarted since and must know of it. */
  noteReset(reset: OffsetReset, onWritten: OnWritten = () => {}): void {
    if (!this.isReplayed) this.#resets.push(reset)
    this.#rounds.writeOpened()
    if (this.#append(encodeReset(this.#context, reset), onWritten)) return
    onWritten({ ok: false, code: 'BUSY' })
  }

  /** Ends the open pops of a deleted topic or consumer group without a redelivery. */
  abandon(isDeleted: (queue: PoppedQueue) => boolean): void {
    if (!this.isReplayed) this.#deleted.push(isDeleted)
    for (const checkpoint of this.table.matching(isDeleted)) {
      if (!checkpoint.isDone) this.timedOut(checkpoint, checkpoint.openMask)
    }
  }

  /**
   * All messages of the checkpoint lie below this position in the log. Infinity when it is not
   * known: a duplicate is better than a loss.
   */
  firstRecordPosition({ firstRecord, position }: Checkpoint): number {
    if (position >= 0) return position
    return this.#queue.positionOf(firstRecord) ?? Number.POSITIVE_INFINITY
  }

  /** False: nothing was written, and `onWritten` will not be called. */
  write(checkpoint: Checkpoint, record: CheckpointRecord, onWritten: OnWritten): boolean {
    const { clock } = this.#context
    const { order } = record
    // An ordered pop moves the position past earlier messages, whatever the offset in the log says.
    if (order !== undefined && this.popsOnly.count > 0) {
      if (this.positions.find(checkpoint.queue)?.popsOnlyCount) this.popsOnly.makeDue(this.end)
    }
    const stored =
      order === undefined
        ? record
        : { ...record, order: shifted(order, clock.wallMs() - clock.monotonicMs()) }
    return this.#append(encodeCheckpoint(this.#context, stored), (result) => {
      this.#onOwnRecord(checkpoint, result)
      onWritten(result)
    })
  }

  #onOwnRecord(checkpoint: Checkpoint, result: AppendResult): void {
    if (!result.ok) {
      if (checkpoint.storage === 'rewriting') checkpoint.storage = 'pops'
      return
    }
    if (checkpoint.id < 0) {
      checkpoint.id = result.queueOffset
      checkpoint.position = result.physicalOffset
    }
    checkpoint.recordOffset = result.queueOffset
    this.#order.push(checkpoint)
    this.popsOnly.remove(checkpoint)
  }

  /** False: nothing was written, and `onWritten` will not be called. */
  writeWindow(record: WindowRecord, onWritten: OnWritten): boolean {
    return this.#append(encodeWindow(this.#context, record), onWritten)
  }

  /** Writes the checkpoint's `writtenOrder` with the next batch. It then becomes its `order`. */
  rewrite(checkpoint: Checkpoint, onWritten: OnWritten): void {
    const waiting = this.#rewrites.get(checkpoint)
    if (waiting === undefined) this.#rewrites.set(checkpoint, [onWritten])
    else waiting.push(onWritten)
  }

  #writeRewrites(): void {
    for (const [checkpoint, waiting] of this.#rewrites) {
      this.#rewrites.delete(checkpoint)
      const { messages, id, outstandingMask, writtenOrder: order } = checkpoint
      // An acknowledgement in flight may still fail.
      const doneMask = checkpoint.doneMask & ~outstandingMask
      const onDone: OnWritten = (result) => {
        const before = checkpoint.order
        if (result.ok) checkpoint.order = order
        else if (checkpoint.writtenOrder === order) checkpoint.writtenOrder = before
        // A rejection overtakes the commits of earlier records.
        if (result.ok && checkpoint.writtenOrder === before) checkpoint.writtenOrder = order
        this.leases.add(checkpoint, this.#context.clock.monotonicMs())
        this.ordered?.onChanged(checkpoint, checkpoint.outstandingMask)
        for (const onWritten of waiting) onWritten(result)
      }
      // A reset may have ended it, and its record would bring it back.
      if (outstandingMask === 0) this.confirmLeadership(onDone)
      else if (!this.write(checkpoint, { messages, id, doneMask, order }, onDone)) {
        onDone({ ok: false, code: 'BUSY' })
      }
    }
  }

  /** Marks messages as done. Their record is written with the next batch. */
  done(checkpoint: Checkpoint, mask: number, onWritten?: OnWritten): OpenMarks {
    const open = this.#rounds.marksOf(checkpoint, checkpoint.acksMayWait && !onWritten)
    if (onWritten !== undefined) waitFor(open, onWritten)
    this.doneToo(checkpoint, mask, open)
    return open
  }

  /** Like `done`, for messages that were redelivered or deleted without an acknowledgement. */
  timedOut(checkpoint: Checkpoint, mask: number): void {
    if ((checkpoint.suspectMask & mask) !== 0) this.suspects?.onTimedOut(checkpoint)
    checkpoint.suspectMask &= ~mask
    checkpoint.acksMayWait = false
    const open = this.done(checkpoint, mask)
    open.timedOutMask = (open.timedOutMask | mask) >>> 0
  }

  /**
   * Calls back once a record has committed that was written after this call. Only then is an
   * unknown receipt known to be old: a deposed leader lacks its successor's checkpoints.
   */
  confirmLeadership(onWritten: OnWritten): void {
    this.#rounds.after(onWritten)
  }

  /** Like `done`, for further messages that an already registered callback covers. */
  doneToo(checkpoint: Checkpoint, mask: number, open: OpenMarks): void {
    if (checkpoint.suspectMask !== 0) this.suspects?.onAcknowledged(checkpoint, mask)
    checkpoint.markPending(mask)
    if (checkpoint.isDone && checkpoint.order === undefined) this.table.settle(checkpoint)
    open.mask = (open.mask | mask) >>> 0
  }

  /**
   * Calls back when the message's pending or in-flight acknowledgement commits. Returns false if
   * there is none.
   */
  awaitDone(checkpoint: Checkpoint, offset: number, onWritten: OnWritten): boolean {
    const bit = checkpoint.bitOf(offset)
    for (let open = checkpoint.marks; open !== undefined; open = open.earlier) {
      if ((open.mask & bit) === 0) continue
      waitFor(open, onWritten)
      return true
    }
    return false
  }

  /**
   * Moves one message to its own checkpoint with another invisible time. Its former receipt finds
   * the new checkpoint immediately. False: nothing was written, and `onWritten` will not be called.
   */
  replace(old: Checkpoint, mask: number, checkpoint: Checkpoint, onWritten: OnWritten): boolean {
    const { messages, isSuspended, isRenewed } = checkpoint
    const record = { messages, doneMask: 0, replaces: { id: old.id, mask }, isSuspended, isRenewed }
    const waiting = [onWritten]
    const isAccepted = this.write(checkpoint, record, (result) => {
      this.#replacing.delete(checkpoint)
      if (result.ok) {
        this.table.add(checkpoint)
        this.leases.add(checkpoint, this.#context.clock.monotonicMs(), old)
      } else {
        // The consumer still has the message, so it must not count as finished.
        if (old.outstandingMask & mask) checkpoint.prefetcher?.onMoved(checkpoint, 1, old, mask)
        checkpoint.withdraw()
        this.table.remove(checkpoint)
        this.table.addFormer(old)
      }
      this.#onMarked(old, mask, result)
      for (const callBack of waiting) callBack(result)
    })
    if (!isAccepted) return false
    checkpoint.suspectMask = Number((old.suspectMask & mask) !== 0)
    this.#replacing.set(checkpoint, waiting)
    this.table.addFormer(checkpoint)
    if (isRenewed && isSuspended) old.withdraw(mask)
    else if (isRenewed) old.prefetcher?.onMoved(old, mask, checkpoint, 1)
    old.markPending(mask)
    if (old.isDone) this.table.settle(old)
    return true
  }

  /** Calls back when the in-flight change of the invisible time completes. False: there is none. */
  awaitReplaced(checkpoint: Checkpoint, onWritten: OnWritten): boolean {
    const waiting = this.#replacing.get(checkpoint)
    waiting?.push(onWritten)
    return waiting !== undefined
  }

  /** `ordered`: the open checkpoints of ordered queues. */
  checkInvariants(ordered: readonly Checkpoint[]): void {
    const unordered = this.table.checkInvariants()
    this.limit.checkInvariants([...unordered, ...ordered])
    const released = this.#context.offsets.query(
      reviveTopicOf(this.#context),
      REVIVE_GROUP,
      QUEUE_ID,
    )
    for (const { recordOffset } of unordered) {
      assert(recordOffset > released, 'the next leader replays every open checkpoint')
    }
    assert(this.positions.checkInvariants() === this.popsOnly.count, 'no open queue is dropped')
    for (const { checkpoint, mask, isWritten } of this.#rounds.unwrittenMarks) {
      assert(!isWritten, 'no acknowledgement joins a record in flight')
      assert((checkpoint.openMask & mask) === 0, 'an acknowledged message is not open')
    }
  }

  /** Fails all pending callbacks. */
  close(): void {
    this.#writeRewrites()
    this.#batches.close()
    this.#rounds.close()
    this.popsOnly.callBack()
  }

  #append(message: Buffer, onDone: OnWritten, onAppended?: () => void): boolean {
    const { clock } = this.#context
    const onWritten: OnWritten = (result) => {
      this.resultCount += 1
      if (result.ok) this.#saveLater(clock.monotonicMs())
      onDone(result)
    }
    return this.#batches.add(message, onWritten, onAppended)
  }

  /** Handles the result of writing a record that marks these messages as done. */
  #onMarked(checkpoint: Checkpoint, mask: number, { ok }: AppendResult): void {
    const { outstandingMask } = checkpoint
    checkpoint.endPending(mask, ok)
    if (checkpoint.order === undefined) {
      this.positions.onFinished(checkpoint.queue, outstandingMask & ~checkpoint.outstandingMask)
    }
    if (checkpoint.order !== undefined) this.ordered?.onChanged(checkpoint, mask)
    else if (!ok) this.table.add(checkpoint)
    else if (checkpoint.outstandingMask === 0) {
      this.table.remove(checkpoint)
      this.popsOnly.remove(checkpoint)
    }
  }

  /**
   * Rewrites old checkpoints, so that a new leader need not replay from the oldest open message.
   */
  #writeOldAgain(): void {
    const { order, dueBelow } = this.popsOnly
    const below = this.staleBelow()
    this.#writeAgain(this.#order, below, WRITTEN_AGAIN_AT_ONCE)
    this.#writeAgain(order, Math.max(dueBelow, below), POPS_REWRITTEN_AT_ONCE)
  }

  #writeAgain(records: RecordOrder, below: number, count: number): void {
    if (records.oldest() >= below) return
    for (const checkpoint of records.openBelow(below, count)) {
      const { messages, id, doneMask, writtenOrder: order, isSuspended, isRenewed } = checkpoint
      const record = { messages, id, doneMask, order, isSuspended, isRenewed }
      const isWritten = this.write(checkpoint, record, (result) => {
        this.#writtenAgain -= 1
        // Retries without a pause would crowd out the records that free the disk.
        if (!result.ok && result.code === 'DISK_FULL') {
          this.#writeAgainAtMs = this.#context.clock.monotonicMs() + SAVE_MS
        }
      })
      if (!isWritten) return
      if (checkpoint.storage === 'pops') checkpoint.storage = 'rewriting'
      this.#writtenAgain += 1
    }
  }

  /** What still needs a record below this offset must be written again. */
  staleBelow(): number {
    return Math.max(this.end - this.#maxBehind + 1, this.#popsMark.staleEnd, this.#agedEnd())
  }

  get #maxBehind(): number {
    return MIN_RECORDS_BEHIND + RECORDS_BEHIND_PER_OPEN * this.#openCount
  }

  get #openCount(): number {
    return this.limit.size + (this.ordered?.keyWindows.size ?? 0)
  }

  /** The records below this offset would soon hold back retention; see `openPopPosition`. */
  #agedEnd(): number {
    const { settings, store } = this.#context
    if (store.state.history.topics.size === 0) return 0
    const position = store.dispatchedPosition
    const stepBytes = settings.mappedFileSizeCommitLog / 2 + BYTES_BEHIND_PER_OPEN * this.#openCount
    if (position - this.#ageMark.position >= stepBytes) {
      this.#ageMark = { position, end: this.#queue.end, agedEnd: this.#ageMark.end }
    }
    return this.#ageMark.agedEnd
  }

  #saveLater(nowMs: number): void {
    this.#saveAtMs = Math.min(this.#saveAtMs, nowMs + this.#saveMs)
  }

  /** The positions come first, because the records that are released are their only other copy. */
  *#save(): Generator<void> {
    const { end } = this.#queue
    let next = Math.min(end, this.#order.oldest(), this.popsOnly.order.oldest())
    for (const { firstRecord } of this.ordered?.keyWindows ?? []) next = Math.min(next, firstRecord)
    const pauseMs = SAVE_MS_PER_POSITION * this.positions.unsavedCount
    this.#saveMs = Math.max(SAVE_MS, Math.min(pauseMs, MAX_SAVE_MS))
    const arePositionsSaved = yield* this.positions.save()
    const nowMs = this.#context.clock.monotonicMs()
    const isSaved = arePositionsSaved && this.#queue.release(next, nowMs)
    this.#saveAtMs = isSaved && next >= this.end ? Number.POSITIVE_INFINITY : nowMs + this.#saveMs
  }

  #replayMore(): boolean {
    const before = this.#replayedCount
    const visit = (recordOffset: number, bytes: Buffer): void =>
      this.#replayOne(recordOffset, bytes)
    for (
      let left = READ_PER_DUTY;
      left > 0;
      left = READ_PER_DUTY - (this.#replayedCount - before)
    ) {
      const count = this.#replayedCount
      if (!this.#queue.readRun(left, visit)) break
      // A skipped record counts too.
      this.#replayedCount = Math.max(this.#replayedCount, count + 1)
    }
    if (this.isReplayed) this.#finishReplay()
    return this.#replayedCount > before
  }

  #replayOne(recordOffset: number, bytes: Buffer): void {
    this.replayedFrom = Math.min(this.replayedFrom, recordOffset)
    this.#replayedCount += 1
    const message = new MessageView(bytes)
    if (isApacheRecord(message)) return
    for (const read of reviveRecordsOf(message)) this.#replayRecord(read, recordOffset, message)
  }

  #replayRecord(read: ReviveRecord, recordOffset: number, message: MessageView): void {
    if (read.kind === 'done') for (const mark of read.marks) this.#apply(mark)
    if (read.kind === 'reset') this.#forget(read.reset)
    const recordedAt = message.physicalOffset
    if (read.kind === 'window') this.orderRecovery.noteSection(read.window, recordedAt)
    if (read.kind !== 'checkpoint') return
    const { record, isInPops } = read
    if (record.replaces !== undefined) this.#apply(record.replaces)
    // The offset in the log has waited for the open messages of a lost `pops` record.
    const mayFollowLoss = isInPops && this.#queue.hasSkipped
    this.recovery.note(mayFollowLoss ? { ...record, recordedTo: 0 } : record, recordedAt)
    const id = record.id ?? recordOffset
    // A record from the future counts as written just now, so no message stays invisible for longer
    // than its consumer asked for.
    const { clock } = this.#context
    const wallMs = clock.wallMs()
    const nowMs = clock.monotonicMs()
    const poppedAtMs = nowMs - Math.max(0, wallMs - record.messages.popTimeMs)
    const checkpoint = this.#byId.get(id) ?? new Checkpoint(record.messages, poppedAtMs)
    this.#byId.set(id, checkpoint)
    checkpoint.id = id
    if (id === recordOffset || isInPops) checkpoint.position = recordedAt
    checkpoint.storage = isInPops ? 'pops' : 'own record'
    checkpoint.recordOffset = recordOffset
    checkpoint.markDone(record.doneMask)
    checkpoint.isSuspended = record.isSuspended === true
    checkpoint.isRenewed = record.isRenewed === true
    if (record.order !== undefined) {
      checkpoint.order = shifted(record.order, nowMs - Math.max(wallMs, message.bornTimestampMs))
      checkpoint.writtenOrder = checkpoint.order
      this.orderRecovery.noteDelivery(checkpoint, record.section, recordedAt)
    }
    if (isInPops) {
      this.popsOnly.order.push(checkpoint)
      this.#countPops(1, recordOffset)
      this.#replayedCount += 1
    } else this.#order.push(checkpoint)
  }

  #forget(reset: OffsetReset): void {
    this.recovery.forget(reset)
    this.orderRecovery.forget(reset)
  }

  #apply({ id, mask }: DoneMark): void {
    const checkpoint = this.#byId.get(id)
    checkpoint?.markDone(mask)
    if (checkpoint?.isDone && checkpoint.storage === 'pops') this.#byId.delete(id)
  }

  #finishReplay(): void {
    for (const reset of this.#resets) this.#forget(reset)
    this.#resets = []
    const { clock } = this.#context
    const [nowMs, wallMs] = [clock.monotonicMs(), clock.wallMs()]
    for (const checkpoint of this.#byId.values()) {
      if (checkpoint.isDone) continue
      const { popTimeMs } = checkpoint.former ?? checkpoint
      this.leases.add(checkpoint, nowMs - Math.max(0, wallMs - popTimeMs))
      if (checkpoint.order !== undefined) continue
      this.table.add(checkpoint)
      if (checkpoint.storage === 'pops') this.popsOnly.add(checkpoint)
    }
    this.popsOnly.makeDue(this.end)
    this.#byId.clear()
    for (const isDeleted of this.#deleted.splice(0)) this.abandon(isDeleted)
    this.#saveAtMs = nowMs
  }
}

/** Converts the times to another clock, as the non-negative integers that a record allows. */
function shifted(order: OrderState, byMs: number): OrderState {
  const visibleAtMs = order.visibleAtMs.map((atMs) => Math.max(0, Math.round(atMs + byMs)))
  return { ...order, visibleAtMs }
}

function waitFor(marks: OpenMarks, onWritten: OnWritten): void {
  marks.waiting ??= []
  marks.waiting.push(onWritten)
}
