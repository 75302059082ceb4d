/**
 * Delivers delayed messages on the leader: a due message of SCHEDULE_TOPIC_XXXX is copied to its
 * real topic. The copy carries a mark with the level and offset of the original
 * (`delay-levels.ts`), so one log entry holds both message and progress, and delivery is exactly
 * once across a failover. Invariants: the messages of a level are written in order; progress never
 * passes an unwritten message; the number of writes in flight is bounded.
 *
 * A message that retention wants to delete, or that is stuck, leaves its level for the timer topic
 * (`carried-delays.ts`).
 */

import { assert, rethrowIfBroken } from '@ringledger/base'
import type { MessageView } from '@ringledger/protocol'
import { msgStoreTimestamp, SystemTopic } from '@ringledger/protocol'
import { PENDING, type ReadWait } from '@ringledger/store'
import { delayMark } from '@ringledger/store/state'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import type { SkippedTime } from '../../common/context/skipped-time.ts'
import type { QueueView } from '../../common/context/store-view.ts'
import type { TermService } from '../../common/context/term.ts'
import { BatchedWrites } from '../../common/messages/batched-writes.ts'
import type { LightOffsets } from '../../common/messages/light-queues.ts'
import { MessageAges } from '../../common/messages/message-ages.ts'
import { plainCopy, tryEncodeCopy } from '../../common/messages/put-message.ts'
import { reusedBuffer } from '../../common/messages/read-message.ts'
import {
  ALWAYS_WAIT,
  checkedUnit,
  readOrRepair,
  readWaiting,
} from '../../common/messages/read-or-repair.ts'
import { isDiscarded, type RealQueue, realQueueOf } from '../../common/messages/real-queue.ts'
import type { ProducingContext } from '../context.ts'
import { carriedCopy } from './timer-copy.ts'

/** A message that is due sooner is not carried forward, unless the disk is full. */
const SOON_MS = 30_000
/** As many as every replica remembers beyond a failed write (`delay-progress.ts`). */
const MAX_IN_FLIGHT = 4_096
const MAX_IN_FLIGHT_BYTES = 16 * 1024 * 1024
const MAX_PER_DUTY = 256
/** Backoff after a rejected write. */
const RETRY_MS = 100
const SKIP_SCAN_UNITS = 10_000

interface LevelState {
  readonly level: number
  /** The level has a queue, but `messageDelayLevel` no longer lists it. */
  readonly isRemoved: boolean
  /** For a removed level, the delay with which its next message was stored. */
  delayMs: number
  /** The level's queue, cached because every duty checks it. */
  queue: QueueView
  ages: MessageAges
  readonly skipped: SkippedTime
  /** Next offset of the level's queue to write. */
  next: number
  /** All messages below this offset were written. */
  floor: number
  /** Offsets above `floor` whose messages were written. */
  readonly ahead: Set<number>
  /** Deliveries in flight, by their offsets in the level's queue. */
  readonly writes: BatchedWrites<number>
  /** Those, and the messages that are being carried forward. */
  inFlight: number
  /** Lowest offset whose write failed, or -1. Writing resumes there once no write is in flight. */
  failedAt: number
  /** Messages before `next` were skipped or carried forward. A state record must follow. */
  hasSkipped: boolean
  /** That record is in flight. */
  isRecordInFlight: boolean
  /** Monotonic, like all times here. */
  retryAtMs: number
  readonly wait: ReadWait
  /** The due time in the unit of `dueOffset`, kept because every duty checks it. */
  dueOffset: number
  dueWallMs: number
  duePosition: number
  /** The units from `next` up to this offset have matched their checksum in this duty. */
  intactEnd: number
}

type Unit = { physicalOffset: number; sizeBytes: number; tagsCode: number }

interface DelayedCopy {
  readonly target: RealQueue
  /** Undefined if its properties are too long. */
  readonly bytes: Buffer | undefined
  readonly lightOffsets: LightOffsets | undefined
}

export class DelaySchedule implements TermService {
  readonly #context: ProducingContext
  readonly #levels: LevelState[]
  #inFlight = 0
  #inFlightBytes = 0
  #firstLevel = 0
  /** This leader's progress is in the log; before that nothing is delivered. */
  #announced = false
  #carryBelowPosition = 0
  readonly #unit: Unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }

  /** All earlier leaders' records have been applied, so the state's progress is exact. */
  constructor(context: ProducingContext) {
    const { clock, delayLevelsMs, port, store } = context
    this.#context = context
    const levelCount = Math.max(delayLevelsMs.length, store.storedDelayLevels)
    this.#levels = Array.from({ length: levelCount }, (_, index) => {
      const next = store.state.delayOffset(index + 1)
      return {
        level: index + 1,
        isRemoved: index >= delayLevelsMs.length,
        delayMs: delayLevelsMs[index] ?? 0,
        queue: store.queues.obtain(SystemTopic.SCHEDULE, index),
        ages: new MessageAges(clock),
        skipped: this.#context.skipped,
        next,
        floor: next,
        ahead: new Set(store.delayProgress.deliveredEarly(index + 1, next)),
        writes: new BatchedWrites(port, (...done) =>
          this.#written(this.#levels[index] as LevelState, ...done),
        ),
        inFlight: 0,
        failedAt: -1,
        hasSkipped: false,
        isRecordInFlight: false,
        retryAtMs: 0,
        wait: store.reads.newWait(),
        dueOffset: -1,
        dueWallMs: 0,
        duePosition: 0,
        intactEnd: 0,
      }
    })
  }

  /** Carries the messages below `position` forward, in the next duties. */
  carryBelow(position: number): void {
    this.#carryBelowPosition = position
  }

  duty(nowMs: number): boolean {
    if (!this.#announced && !this.#announce()) return false
    if (!this.#hasMessages()) return false
    const count = this.#levels.length
    let budget = MAX_PER_DUTY
    for (let step = 0; step < count && budget > 0; step++) {
      const level = this.#levels[(this.#firstLevel + step) % count] as LevelState
      budget -= this.#runLevel(level, nowMs, budget)
    }
    this.#firstLevel = (this.#firstLevel + 1) % count
    return budget < MAX_PER_DUTY
  }

  /**
   * Replicas that were migrated from different RocketMQ stores may disagree about the progress. A
   * mark counts only if it follows the progress, so all replicas adopt the leader's.
   */
  #announce(): boolean {
    const started = this.#levels.filter(({ next }) => next > 0)
    const entries = started.map(({ level, next }): [number, number] => [level, next])
    const failure =
      entries.length === 0
        ? undefined
        : this.#context.changes.propose({ kind: 'delay', entries }, () => {})
    this.#announced = failure === undefined
    for (const level of this.#levels) {
      if (failure !== undefined) level.retryAtMs = this.#context.clock.monotonicMs() + RETRY_MS
    }
    return this.#announced
  }

  get nextMs(): number {
    let earliestMs = Number.POSITIVE_INFINITY
    if (!this.#hasMessages() || !this.#hasCapacity()) return earliestMs
    const nowMs = this.#context.clock.monotonicMs()
    for (const level of this.#levels) earliestMs = Math.min(earliestMs, this.#dueOf(level, nowMs))
    return earliestMs
  }

  checkInvariants(): void {
    let inFlight = 0
    for (const level of this.#levels) {
      inFlight += level.inFlight
      assert(level.floor <= level.next, 'no written message of a level is written again')
      assert(level.failedAt < 0 || level.floor <= level.failedAt, 'progress passes no failed write')
      assert(level.failedAt < 0 || level.inFlight > 0, 'a level resumes after its last write')
      assert(!level.isRecordInFlight || level.inFlight === 0, 'progress is recorded between writes')
    }
    assert(inFlight === this.#inFlight && inFlight <= MAX_IN_FLIGHT, 'delayed writes are bounded')
    assert((inFlight === 0) === (this.#inFlightBytes === 0), 'only writes in flight hold bytes')
  }

  /** Often there are none, and then the clock need not be read. */
  #hasMessages(): boolean {
    for (const level of this.#levels) {
      if (level.hasSkipped || level.next < this.#queueOf(level).maxOffset) return true
    }
    return false
  }

  #dueOf(level: LevelState, nowMs: number): number {
    if (level.isRecordInFlight || level.failedAt >= 0) return Number.POSITIVE_INFINITY
    if (level.hasSkipped) return level.inFlight > 0 ? Number.POSITIVE_INFINITY : level.retryAtMs
    const queue = this.#queueOf(level)
    if (level.next >= queue.maxOffset || level.wait.isWaiting) return Number.POSITIVE_INFINITY
    if (level.dueOffset !== level.next || this.#mustCarry(level)) return level.retryAtMs
    return Math.max(level.retryAtMs, nowMs + leftMs(level))
  }

  #queueOf(level: LevelState): QueueView {
    if (level.queue.deleted) {
      level.queue = this.#context.store.queues.obtain(SystemTopic.SCHEDULE, level.level - 1)
      level.ages = new MessageAges(this.#context.clock)
      level.dueOffset = -1
    }
    return level.queue
  }

  #runLevel(level: LevelState, nowMs: number, budget: number): number {
    const queue = this.#queueOf(level)
    if (level.isRecordInFlight || level.failedAt >= 0) return 0
    if (nowMs < level.retryAtMs) return 0
    if (level.hasSkipped) {
      if (level.inFlight === 0) this.#writeProgress(level)
      return 0
    }
    let written = 0
    level.intactEnd = 0
    while (written < budget && level.next < queue.maxOffset && this.#hasCapacity()) {
      if (level.ahead.has(level.next) || level.dueOffset !== level.next) {
        const { reads } = this.#context.store
        if (reads.attempt(level.wait, () => this.#readUnit(level, queue)) !== true) break
      }
      const isCarried = this.#mustCarry(level)
      if (!isCarried && leftMs(level) > 0) break
      if (!this.#write(level, nowMs, isCarried)) break
      written += 1
    }
    return written
  }

  /** False: the next offset has no message to deliver, and was skipped or must be read again. */
  #readUnit(level: LevelState, queue: QueueView): boolean {
    if (level.ahead.has(level.next) || !queue.unitAt(level.next, this.#unit)) {
      this.#skipGap(level, queue)
      return false
    }
    if (level.isRemoved) return this.#readRemovedUnit(level, queue)
    if (level.next >= level.intactEnd) {
      const { state, endOffset } = queue.check(level.next)
      if (state === 'intact') level.intactEnd = endOffset
      else this.#verifyUnit(level, queue)
    }
    this.#keepUnit(level)
    return true
  }

  /** Only the unit still knows the delay. Delays are whole seconds, which exposes a flipped bit. */
  #readRemovedUnit(level: LevelState, queue: QueueView): boolean {
    const delayed = readWaiting(this.#context, queue.topic, queue.queueId, level.next, reusedBuffer)
    if (delayed === 'unreadable') {
      level.retryAtMs = this.#context.clock.monotonicMs() + RETRY_MS
      return false
    }
    if (delayed !== 'gone') {
      const storedMs = delayed.storeTimestampMs
      const isPlausible = ({ tagsCode }: Unit): boolean =>
        tagsCode >= storedMs && (tagsCode - storedMs) % 1_000 === 0
      Object.assign(this.#unit, checkedUnit(this.#context, queue, level.next, isPlausible))
      level.delayMs = this.#unit.tagsCode - storedMs
    }
    this.#keepUnit(level)
    return true
  }

  #keepUnit(level: LevelState): void {
    level.dueOffset = level.next
    level.dueWallMs = this.#unit.tagsCode
    level.duePosition = this.#unit.physicalOffset
  }

  /** A corrupt due time would deliver the message early, or hold up its level. */
  #verifyUnit({ next, delayMs }: LevelState, queue: QueueView): void {
    const { topic, queueId } = queue
    const bytes = readOrRepair(this.#context, { topic, queueId, queueOffset: next }, ALWAYS_WAIT)
    if (typeof bytes === 'string') return
    const dueMs = msgStoreTimestamp(bytes, 0) + delayMs
    Object.assign(
      this.#unit,
      checkedUnit(this.#context, queue, next, (one) => one.tagsCode === dueMs),
    )
  }

  /** While the disk has no space for deliveries, even a due message is carried forward. */
  #mustCarry(level: LevelState): boolean {
    if (level.duePosition >= this.#carryBelowPosition) return false
    return leftMs(level) > SOON_MS || this.#context.diskFull('copy')
  }

  #hasCapacity(): boolean {
    return this.#inFlight < MAX_IN_FLIGHT && this.#inFlightBytes < MAX_IN_FLIGHT_BYTES
  }

  /** False: it was not written now. A message that can never be written is skipped. */
  #write(level: LevelState, nowMs: number, isCarried: boolean): boolean {
    const { store } = this.#context
    const delayed = store.reads.attempt(level.wait, () =>
      readWaiting(this.#context, SystemTopic.SCHEDULE, level.level - 1, level.next, reusedBuffer),
    )
    if (delayed === PENDING) return false
    if (delayed === 'unreadable') {
      level.retryAtMs = nowMs + RETRY_MS
      return false
    }
    if (delayed === 'gone') return this.#skip(level, 'it cannot be read')
    const { changes, stuck } = this.#context
    let copy: DelayedCopy | string
    try {
      copy = this.#copyOf(level, delayed, isCarried)
    } catch (error) {
      return this.#onFailure(level, delayed, error, isCarried)
    }
    stuck.onSuccess('delay', delayed)
    if (typeof copy === 'string') return this.#skip(level, copy)
    const { target, bytes, lightOffsets } = copy
    if (changes.isBeingDeleted(target.topic)) return this.#wait(level, nowMs + RETRY_MS)
    if (isCarried) return this.#carry(level, bytes, nowMs)
    if (bytes === undefined) return this.#skip(level, 'it cannot be stored')
    if (!level.writes.add(level.next, target.slot, bytes, lightOffsets)) {
      return this.#wait(level, nowMs + RETRY_MS)
    }
    this.#countWrite(level, bytes.length)
    return true
  }

  /** Or the reason for skipping the message. Changes nothing, so it may throw. */
  #copyOf(level: LevelState, delayed: MessageView, isCarried: boolean): DelayedCopy | string {
    const context = this.#context
    const target = realQueueOf(delayed, SystemTopic.SCHEDULE, context)
    if (target === undefined || isDiscarded(delayed, context)) {
      return 'its topic was deleted, or it is a dropped retry'
    }
    let bytes: Buffer | undefined
    let lightOffsets: LightOffsets | undefined
    if (isCarried) {
      // Earlier than its unit says if the clock was set back since.
      const dueMs = Math.min(level.dueWallMs, Math.ceil(context.clock.wallMs() + leftMs(level)))
      bytes = carriedCopy(context, delayed, dueMs)
    } else {
      const copy = plainCopy(delayed, target.topic, target.queueId)
      copy.preparedTransactionOffset = delayMark(level.level, level.next)
      lightOffsets = context.lightQueues.place(copy)
      bytes = tryEncodeCopy(context, copy)
    }
    return { target, bytes, lightOffsets }
  }

  /**
   * A level's progress is one offset, so a stuck message leaves for the timer topic, where each
   * has its own. Only if that copy fails too does the level wait.
   */
  #onFailure(level: LevelState, delayed: MessageView, error: unknown, isCarried: boolean): boolean {
    const { changes, clock, store, stuck } = this.#context
    const offset = level.next
    const retryAtMs = stuck.onFailure(error, 'delay', delayed, {
      isPending: () => store.state.delayOffset(level.level) <= offset,
      giveUp: () => {
        if (level.next !== offset || level.isRecordInFlight) return false
        level.retryAtMs = 0
        this.#skip(level, 'an operator has given it up')
        return true
      },
    })
    if (isCarried) return this.#carry(level, undefined, clock.monotonicMs())
    let carried: DelayedCopy | string = ''
    try {
      carried = this.#copyOf(level, delayed, true)
    } catch (second) {
      // The first error is reported.
      rethrowIfBroken(second)
    }
    if (typeof carried === 'string' || !carried.bytes) return this.#wait(level, retryAtMs)
    if (changes.isBeingDeleted(carried.target.topic)) return this.#wait(level, retryAtMs)
    stuck.onSuccess('delay', delayed)
    return this.#carry(level, carried.bytes, clock.monotonicMs())
  }

  #wait(level: LevelState, untilMs: number): false {
    level.retryAtMs = untilMs
    return false
  }

  #carry(level: LevelState, bytes: Buffer | undefined, nowMs: number): boolean {
    const { port, topics } = this.#context
    if (bytes === undefined) {
      // It stays, and keeps its segment, until it is due.
      level.duePosition = Number.POSITIVE_INFINITY
      return false
    }
    const offset = level.next
    const sizeBytes = bytes.length
    const slot = topics.slotOf(SystemTopic.TIMER, 0)
    const onDone = (result: AppendResult): void => this.#written(level, [offset], result, sizeBytes)
    if (slot < 0 || !port.appendForRetention(slot, bytes, onDone)) {
      level.retryAtMs = nowMs + RETRY_MS
      return false
    }
    level.hasSkipped = true
    this.#countWrite(level, sizeBytes)
    return true
  }

  #countWrite(level: LevelState, sizeBytes: number): void {
    level.next += 1
    level.inFlight += 1
    this.#inFlight += 1
    this.#inFlightBytes += sizeBytes
  }

  #written(
    level: LevelState,
    offsets: readonly number[],
    result: AppendResult,
    sizeBytes: number,
  ): void {
    level.inFlight -= offsets.length
    this.#inFlight -= offsets.length
    this.#inFlightBytes -= sizeBytes
    for (const offset of offsets) {
      if (!result.ok)
        level.failedAt = level.failedAt < 0 ? offset : Math.min(level.failedAt, offset)
      else if (offset === level.floor) level.floor += 1
      else level.ahead.add(offset)
      while (level.ahead.size > 0 && level.ahead.delete(level.floor)) level.floor += 1
    }
    if (level.floor > level.next) {
      // A retry has reached messages that were written before, and `ahead` no longer has them.
      level.next = level.floor
      level.hasSkipped = true
    }
    if (level.inFlight > 0 || level.failedAt < 0) return
    level.next = level.failedAt
    level.failedAt = -1
    level.retryAtMs = this.#context.clock.monotonicMs() + RETRY_MS
  }

  /** Skips messages that were written before or deleted by retention. */
  #skipGap(level: LevelState, queue: QueueView): void {
    const from = level.next
    while (level.ahead.has(level.next)) level.next += 1
    if (level.next === from) {
      let readable = -1
      const end = queue.read(from, SKIP_SCAN_UNITS, (queueOffset) => {
        readable = queueOffset
        return false
      })
      level.next = Math.max(readable >= 0 ? readable : end, queue.minOffset, from)
    }
    level.hasSkipped = level.next > from
    if (!level.hasSkipped) level.retryAtMs = this.#context.clock.monotonicMs() + RETRY_MS
  }

  #skip(level: LevelState, reason: string): false {
    this.#context.log(
      `skipped delayed message ${level.next} of level ${level.level}: ${reason}`,
      'timer.message_dropped',
      { delayLevel: level.level, queueOffset: level.next },
    )
    level.next += 1
    level.hasSkipped = true
    return false
  }

  /** Only while no write is in flight: progress must not pass a message whose write may fail. */
  #writeProgress(level: LevelState): void {
    const { changes, clock } = this.#context
    const { next } = level
    const entries: [number, number][] = [[level.level, next]]
    const failure = changes.propose({ kind: 'delay', entries }, (outcome) => {
      level.isRecordInFlight = false
      if (outcome !== undefined) {
        level.retryAtMs = clock.monotonicMs() + RETRY_MS
        return
      }
      level.hasSkipped = false
      level.floor = next
      for (const offset of level.ahead) if (offset < next) level.ahead.delete(offset)
    })
    level.isRecordInFlight = failure === undefined
    if (failure !== undefined) level.retryAtMs = clock.monotonicMs() + RETRY_MS
  }
}

/** Time until the level's next message is due. Its unit has the store time plus the delay. */
function leftMs(level: LevelState): number {
  const { ages, delayMs, duePosition, dueWallMs, next, queue, skipped } = level
  const waitMs = delayMs - ages.ageMs(next, dueWallMs - delayMs, queue.maxOffset)
  return waitMs - skipped.sinceStoredMs(duePosition)
}
