/**
 * Delivers delayed messages on the leader: a message of SCHEDULE_TOPIC_XXXX that is due is written
 * to its real topic. That copy carries a mark with level and offset of the delayed message
 * (`delay-levels.ts`). So one log entry holds both the message and the progress, and after a change
 * of leader each message is still delivered once. Owns the invariants: the messages of a level are
 * written in order; progress never passes a message that was not written; the number of writes
 * under way is bounded.
 */
import { MessageSysFlag, type StoredMessage, SystemTopic } from '@ringledger/protocol'
import type { AppendResult } from '../../shared/core-port-api.ts'
import { delayMark } from '../../state/delay-levels.ts'
import type { BrokerService } from '../context/broker-service.ts'
import type { BrokerContext } from '../context/context.ts'
import { RequestError } from '../context/request.ts'
import type { QueueView } from '../context/store-view.ts'
import { MessageAges } from '../messages/message-ages.ts'
import { encodeAgain, encodeStored } from '../messages/put-message.ts'
import { type RealQueue, realQueueOf } from '../messages/real-queue.ts'
import { readWaiting } from '../messages/waiting-message.ts'

const MAX_UNDER_WAY = 512
const MAX_UNDER_WAY_BYTES = 16 * 1024 * 1024
const MAX_PER_DUTY = 64
/** Pause after a write that was refused. */
const RETRY_MS = 100
const SKIP_SCAN_UNITS = 10_000
/** Flags that the delivered copy does not have; it is one message with one queue offset. */
const DROPPED_FLAGS: number = MessageSysFlag.TRANSACTION_MASK | MessageSysFlag.INNER_BATCH

interface LevelState {
  readonly level: number
  readonly delayMs: number
  /** The level's queue, kept because it is looked at in every duty. */
  queue: QueueView
  ages: MessageAges
  /** Next offset of the level's queue to write. */
  next: number
  /** All messages below this offset were written. */
  floor: number
  /** Offsets above `floor` whose messages were written. */
  readonly ahead: Set<number>
  underWay: number
  /** Lowest offset whose write failed, or -1. Writing starts there again when none is under way. */
  failedAt: number
  /** Messages before `next` were skipped. No mark says so, so a state record has to. */
  hasSkipped: boolean
  /** That record is under way. */
  isRecordUnderWay: boolean
  /** Monotonic, like all times here. */
  retryAtMs: number
}

type Unit = { physicalOffset: number; sizeBytes: number; tagsCode: number }

export class DelaySchedule implements BrokerService {
  readonly runsOn = 'leader'
  readonly #context: BrokerContext
  #levels: LevelState[] = []
  /** Grows with every start and stop, so that results of earlier writes are ignored. */
  #epoch = 0
  #underWay = 0
  #underWayBytes = 0
  #firstLevel = 0
  /** This leader's progress is in the log; before that nothing is delivered. */
  #announced = false
  readonly #unit: Unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }

  constructor(context: BrokerContext) {
    this.#context = context
  }

  /** All earlier leaders' records have been applied, so the state's progress is exact. */
  start(): void {
    const { clock, delayLevelsMs, store } = this.#context
    this.#epoch += 1
    this.#underWay = 0
    this.#underWayBytes = 0
    this.#announced = false
    this.#levels = delayLevelsMs.map((delayMs, index) => {
      const next = store.state.delayOffset(index + 1)
      return {
        level: index + 1,
        delayMs,
        queue: store.queues.obtain(SystemTopic.SCHEDULE, index),
        ages: new MessageAges(clock),
        next,
        floor: next,
        ahead: new Set(store.delayProgress.deliveredEarly(index + 1, next)),
        underWay: 0,
        failedAt: -1,
        hasSkipped: false,
        isRecordUnderWay: false,
        retryAtMs: 0,
      }
    })
  }

  stop(): void {
    this.#epoch += 1
    this.#levels = []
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
   * Nodes may disagree about the progress if they were upgraded from different RocketMQ stores. A
   * mark counts only where it follows the progress, so all nodes take over that of the leader.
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
    if (!this.#hasMessages() || !this.#hasRoom()) return earliestMs
    const nowMs = this.#context.clock.monotonicMs()
    for (const level of this.#levels) earliestMs = Math.min(earliestMs, this.#dueOf(level, nowMs))
    return earliestMs
  }

  /** Often there are none, and then the clock need not be read. */
  #hasMessages(): boolean {
    for (const level of this.#levels) {
      if (level.hasSkipped || level.next < this.#queueOf(level).maxOffset) return true
    }
    return false
  }

  #dueOf(level: LevelState, nowMs: number): number {
    if (level.isRecordUnderWay || level.failedAt >= 0) return Number.POSITIVE_INFINITY
    if (level.hasSkipped) return level.underWay > 0 ? Number.POSITIVE_INFINITY : level.retryAtMs
    const queue = this.#queueOf(level)
    if (level.next >= queue.maxOffset) return Number.POSITIVE_INFINITY
    if (!queue.unitAt(level.next, this.#unit)) return level.retryAtMs
    return Math.max(level.retryAtMs, nowMs + leftMs(level, this.#unit))
  }

  #queueOf(level: LevelState): QueueView {
    if (level.queue.deleted) {
      level.queue = this.#context.store.queues.obtain(SystemTopic.SCHEDULE, level.level - 1)
      level.ages = new MessageAges(this.#context.clock)
    }
    return level.queue
  }

  #runLevel(level: LevelState, nowMs: number, budget: number): number {
    const queue = this.#queueOf(level)
    if (level.isRecordUnderWay || level.failedAt >= 0) return 0
    if (nowMs < level.retryAtMs) return 0
    if (level.hasSkipped) {
      if (level.underWay === 0) this.#writeProgress(level)
      return 0
    }
    let written = 0
    while (written < budget && level.next < queue.maxOffset && this.#hasRoom()) {
      if (level.ahead.has(level.next) || !queue.unitAt(level.next, this.#unit)) {
        this.#skipGap(level, queue)
        break
      }
      if (leftMs(level, this.#unit) > 0) break
      if (!this.#write(level, nowMs)) break
      written += 1
    }
    return written
  }

  #hasRoom(): boolean {
    return this.#underWay < MAX_UNDER_WAY && this.#underWayBytes < MAX_UNDER_WAY_BYTES
  }

  /** False: it was not written now. A message that can never be written is skipped. */
  #write(level: LevelState, nowMs: number): boolean {
    const { port } = this.#context
    const delayed = readWaiting(this.#context, SystemTopic.SCHEDULE, level.level - 1, level.next)
    if (delayed === 'unreadable') {
      level.retryAtMs = nowMs + RETRY_MS
      return false
    }
    const target = delayed === 'gone' ? undefined : realQueueOf(delayed, this.#context)
    if (delayed === 'gone' || target === undefined) {
      this.#skip(level, 'its topic does not exist, or it cannot be read')
      return false
    }
    const { topic } = target
    const places = this.#context.lightQueues.place({ topic, properties: delayed.properties })
    const bytes = this.#encode(level, delayed, target, places !== undefined)
    if (bytes === undefined) {
      this.#skip(level, 'it cannot be stored')
      return false
    }
    const epoch = this.#epoch
    const offset = level.next
    const sizeBytes = bytes.length
    const isAccepted = port.append(target.slot, bytes, (result) => {
      places?.settle(result.ok)
      if (epoch === this.#epoch) this.#written(level, offset, sizeBytes, result)
    })
    if (!isAccepted) {
      level.retryAtMs = nowMs + RETRY_MS
      return false
    }
    places?.take()
    level.next += 1
    level.underWay += 1
    this.#underWay += 1
    this.#underWayBytes += sizeBytes
    return true
  }

  #written(level: LevelState, offset: number, sizeBytes: number, result: AppendResult): void {
    level.underWay -= 1
    this.#underWay -= 1
    this.#underWayBytes -= sizeBytes
    if (!result.ok) {
      level.failedAt = level.failedAt < 0 ? offset : Math.min(level.failedAt, offset)
    } else {
      level.ahead.add(offset)
      while (level.ahead.delete(level.floor)) level.floor += 1
    }
    if (level.underWay > 0 || level.failedAt < 0) return
    level.next = level.failedAt
    level.failedAt = -1
    level.retryAtMs = this.#context.clock.monotonicMs() + RETRY_MS
  }

  #encode(
    level: LevelState,
    delayed: StoredMessage,
    { topic, queueId }: RealQueue,
    hasOtherProperties: boolean,
  ): Buffer | undefined {
    try {
      const copy = {
        topic,
        queueId,
        body: delayed.body,
        flag: delayed.flag,
        sysFlag: delayed.sysFlag & ~DROPPED_FLAGS,
        bornTimestampMs: delayed.bornTimestampMs,
        bornHost: delayed.bornHost,
        reconsumeTimes: delayed.reconsumeTimes,
        preparedTransactionOffset: delayMark(level.level, level.next),
      }
      return hasOtherProperties
        ? encodeAgain(this.#context, { ...copy, properties: delayed.properties })
        : encodeStored(this.#context, { ...copy, properties: delayed.propertiesText })
    } catch (error) {
      if (error instanceof RequestError) return undefined
      throw error
    }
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

  #skip(level: LevelState, reason: string): void {
    this.#context.log(
      `skipped delayed message ${level.next} of level ${level.level}: ${reason}`,
      'timer.message_dropped',
      { delayLevel: level.level, queueOffset: level.next },
    )
    level.next += 1
    level.hasSkipped = true
  }

  /** Only while no write is under way: progress must not pass a message whose write may fail. */
  #writeProgress(level: LevelState): void {
    const { changes, clock } = this.#context
    const epoch = this.#epoch
    const { next } = level
    const entries: [number, number][] = [[level.level, next]]
    const failure = changes.propose({ kind: 'delay', entries }, (outcome) => {
      if (epoch !== this.#epoch) return
      level.isRecordUnderWay = false
      if (outcome !== undefined) {
        level.retryAtMs = clock.monotonicMs() + RETRY_MS
        return
      }
      level.hasSkipped = false
      level.floor = next
      for (const offset of level.ahead) if (offset < next) level.ahead.delete(offset)
    })
    level.isRecordUnderWay = failure === undefined
    if (failure !== undefined) level.retryAtMs = clock.monotonicMs() + RETRY_MS
  }
}

/** Until the level's next message is due. Its unit has the store time plus the delay. */
function leftMs({ ages, delayMs, next, queue }: LevelState, { tagsCode }: Unit): number {
  return delayMs - ages.ageMs(next, tagsCode - delayMs, queue.maxOffset)
}
