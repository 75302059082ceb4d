/**
 * Compares consume queues with the log, and corrects units that do not match their message.
 * Invariant: the log is authoritative; a corrected unit is always derived from its message.
 */
import { type EventLog, LedgerError } from '@ringledger/base'
import {
  type ConsumeQueueUnit,
  CQ_FILLER_SIZE,
  ENTRY_HEADER_BYTES,
  SystemTopic,
} from '@ringledger/protocol'
import { EntryPlan, PlanKind } from '../entries/entry-plan.ts'
import { LogWalk } from '../entries/log-walk.ts'
import type { LogFiles } from '../log/log-files.ts'
import type { ConsumeQueue } from '../queues/consume-queue.ts'
import type { ConsumeQueues } from '../queues/consume-queues.ts'
import { findOldestReadable } from '../queues/queue-search.ts'

/** This many units on each side of a wrong one are checked to bound the search for its message. */
const NEIGHBOURS = 16
/** How much of the log one repair searches. The scrub finds what lies further away. */
const MAX_SEARCH_BYTES = 256 * 1024 * 1024

export interface QueueRepairOptions {
  readonly files: LogFiles
  readonly queues: ConsumeQueues
  readonly delayLevelsMs: readonly number[]
  readonly log: EventLog
}

export class QueueRepair {
  readonly #options: QueueRepairOptions
  readonly #walk: LogWalk
  readonly #plan: EntryPlan
  readonly #unit: ConsumeQueueUnit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  /** Units that were wrong and are corrected. */
  repairs = 0
  /** Units that were replaced by fillers, because they point to no valid message. */
  dropped = 0

  constructor(options: QueueRepairOptions) {
    this.#options = options
    this.#plan = new EntryPlan(options.queues, options.delayLevelsMs)
    this.#walk = new LogWalk(options.files, this.#plan, options.log)
  }

  /**
   * Searches the log below `end`, between the neighbours of this queue offset, for its message, and
   * corrects the unit. False when the unit is right, the message is not there, or the log cannot be
   * read.
   */
  repairUnit(queue: ConsumeQueue, queueOffset: number, end: number): boolean {
    try {
      if (this.#dropIfGivenUp(queue, queueOffset)) return true
      const found =
        this.#withRightTagsCode(queue, queueOffset) ?? this.#search(queue, queueOffset, end)
      if (found === undefined || this.#isSame(queue, queueOffset, found)) return false
      queue.rewriteUnit(queueOffset, found.physicalOffset, found.sizeBytes, found.tagsCode)
    } catch (error) {
      if (!(error instanceof LedgerError) || error.code !== 'CORRUPT') throw error
      this.#options.log(
        `queue ${nameOf(queue)}: repair of offset ${queueOffset} failed: ${error.message}`,
        'store.check_incomplete',
        { topic: queue.topic, queueId: queue.queueId, queueOffset },
      )
      return false
    }
    this.#noteRepair(queue, queueOffset)
    return true
  }

  /** A replica that has dispatched the tombstone instead of the message has a filler there too. */
  #dropIfGivenUp(queue: ConsumeQueue, queueOffset: number): boolean {
    const unit = this.#unit
    // The read buffer may have the bytes from before the replacement.
    this.#walk.forget()
    if (!queue.unitAt(queueOffset, unit) || !this.#tryParse(unit)) return false
    const { kind, message } = this.#plan
    if (kind !== PlanKind.TOMBSTONE || message.sizeBytes !== unit.sizeBytes) return false
    queue.rewriteUnit(queueOffset, unit.physicalOffset, CQ_FILLER_SIZE, 0)
    return true
  }

  #noteRepair(queue: ConsumeQueue, queueOffset: number): void {
    this.repairs++
    this.#options.log(
      `queue ${nameOf(queue)}: repaired the corrupt unit of offset ${queueOffset}`,
      'store.queue_repaired',
      { topic: queue.topic, queueId: queue.queueId, queueOffset },
    )
  }

  /**
   * Checks the unit of the message in the entry at `position`, and corrects it if necessary.
   * Returns where the next entry begins. @throws LedgerError CORRUPT when the log cannot be read
   */
  checkEntry(position: number, end: number): number {
    let next = this.#parse(position, end)
    if (this.#plan.kind === PlanKind.TOMBSTONE) {
      // Readers drop the other units, but only the leader reads a timer message.
      const timers = this.#options.queues.find(SystemTopic.TIMER, 0)
      if (timers !== undefined) this.#dropIfGivenUp(timers, findOldestReadable(timers, position))
      return next
    }
    if (this.#plan.alsoIn.length > 0) {
      this.#checkLightQueues()
      next = this.#parse(position, end)
    }
    const queue = this.#queueOfMessage()
    if (queue === undefined) return next
    const { message, queueOffsets, tagsCode } = this.#plan
    const { queueOffset, physicalOffset, sizeBytes } = message
    const expected = { physicalOffset, sizeBytes, tagsCode }
    const first = Math.max(queueOffset, queue.firstStoredOffset)
    const last = Math.min(queueOffset + queueOffsets, queue.maxOffset)
    for (let at = first; at < last; at++) {
      // A topic that was deleted and recreated reuses its queue offsets. The unit then correctly
      // points to the later message.
      if (this.#isSame(queue, at, expected) || this.#matchesItsMessage(queue, at)) continue
      if (!this.#isBeforeFirst(queue, at)) this.repairUnit(queue, at, end)
    }
    return next
  }

  /**
   * A message that is in flight when its topic is deleted keeps its offset, so the new queue begins
   * with fillers. The log may still have the deleted messages of those offsets.
   */
  #isBeforeFirst(queue: ConsumeQueue, queueOffset: number): boolean {
    return !queue.unitAt(queueOffset, this.#unit) && queueOffset < queue.loggedMinOffset
  }

  #checkLightQueues(): void {
    const { message, tagsCode } = this.#plan
    const { physicalOffset, sizeBytes } = message
    const expected = { physicalOffset, sizeBytes, tagsCode }
    for (const { topic, queueId, queueOffset } of [...this.#plan.alsoIn]) {
      const queue = this.#options.queues.find(topic, queueId)
      if (queue === undefined || queueOffset < queue.firstStoredOffset) continue
      if (queueOffset >= queue.maxOffset || this.#isSame(queue, queueOffset, expected)) continue
      // A light queue that was deleted may have used its offsets again.
      if (this.#isShownIn(queue, queueOffset) || this.#isBeforeFirst(queue, queueOffset)) continue
      queue.rewriteUnit(queueOffset, physicalOffset, sizeBytes, tagsCode)
      this.#noteRepair(queue, queueOffset)
    }
  }

  /** Whether the unit points to a message whose properties name this queue and offset. */
  #isShownIn(queue: ConsumeQueue, queueOffset: number): boolean {
    if (!queue.unitAt(queueOffset, this.#unit) || !this.#tryParse(this.#unit)) return false
    return this.#isAlsoIn(queue, queueOffset) && this.#isUnitOfMessage(queue, queueOffset)
  }

  #isAlsoIn(queue: ConsumeQueue, queueOffset: number): boolean {
    return this.#plan.alsoIn.some(
      (also) => also.topic === queue.topic && also.queueOffset === queueOffset,
    )
  }

  /**
   * Like `checkEntry`, for a plain log, which cannot be repaired: units that point to no valid
   * message become fillers. @throws LedgerError CORRUPT when the log cannot be read
   */
  checkPlainMessage(position: number, end: number): number {
    const { gapBytes } = this.#walk
    const next = this.checkEntry(position, end)
    const isGap = this.#plan.kind === PlanKind.SKIPPED && this.#walk.gapBytes > gapBytes
    if (isGap) this.#options.queues.forEachQueue((queue) => this.#dropUnits(queue, position, next))
    return next
  }

  #dropUnits(queue: ConsumeQueue, from: number, to: number): void {
    const unit = this.#unit
    for (let at = findOldestReadable(queue, from); at < queue.maxOffset; at++) {
      if (!queue.unitAt(at, unit)) continue
      if (unit.physicalOffset >= to) return
      // The filler keeps its position in the log, so that recovery does not drop it at the end of a
      // queue.
      queue.rewriteUnit(at, unit.physicalOffset, CQ_FILLER_SIZE, 0)
      this.dropped++
    }
  }

  /** If only the tag code is wrong, the unit leads to its message, however sparse the queue is. */
  #withRightTagsCode(queue: ConsumeQueue, queueOffset: number): ConsumeQueueUnit | undefined {
    const unit = this.#unit
    if (!queue.unitAt(queueOffset, unit) || !this.#tryParse(unit)) return undefined
    const { message, tagsCode } = this.#plan
    const { physicalOffset, sizeBytes } = message
    const isOwn =
      (this.#queueOfMessage() === queue && this.#isOfMessage(queueOffset)) ||
      this.#isAlsoIn(queue, queueOffset)
    const isLocated = physicalOffset === unit.physicalOffset && sizeBytes === unit.sizeBytes
    const isWrong = isOwn && isLocated && tagsCode !== unit.tagsCode
    return isWrong ? { physicalOffset, sizeBytes, tagsCode } : undefined
  }

  /**
   * Finds the newest message with this offset: a topic that was created again has used it more than
   * once.
   */
  #search(queue: ConsumeQueue, queueOffset: number, end: number): ConsumeQueueUnit | undefined {
    const from = this.#goodPosition(queue, queueOffset, -1) ?? this.#options.queues.logMinPosition
    // Includes the next good unit itself: both units may belong to one inner batch.
    const last = this.#goodPosition(queue, queueOffset, 1) ?? end - 1
    let found: ConsumeQueueUnit | undefined
    let position = from
    while (position <= last && position - from < MAX_SEARCH_BYTES) {
      const next = this.#parse(position, end)
      const { message, tagsCode } = this.#plan
      if (this.#queueOfMessage() === queue && this.#isOfMessage(queueOffset)) {
        const { physicalOffset, sizeBytes } = message
        found = { physicalOffset, sizeBytes, tagsCode }
      }
      position = next
    }
    return found
  }

  #parse(position: number, end: number): number {
    this.#walk.look(position, end, false)
    return position + this.#plan.entryBytes
  }

  #queueOfMessage(): ConsumeQueue | undefined {
    const { kind, topic, message } = this.#plan
    return kind === PlanKind.MESSAGE ? topic?.queues.get(message.queueId) : undefined
  }

  /** Whether `queueOffset` belongs to the last parsed message. An inner batch has several. */
  #isOfMessage(queueOffset: number): boolean {
    const { message, queueOffsets } = this.#plan
    const first = message.queueOffset
    return queueOffset >= first && queueOffset < first + queueOffsets
  }

  /** Whether the unit of `queueOffset` matches the last parsed message. */
  #isUnitOfMessage(queue: ConsumeQueue, queueOffset: number): boolean {
    const { message, tagsCode } = this.#plan
    const { physicalOffset, sizeBytes } = message
    return this.#isSame(queue, queueOffset, { physicalOffset, sizeBytes, tagsCode })
  }

  #isSame(queue: ConsumeQueue, queueOffset: number, expected: ConsumeQueueUnit): boolean {
    const unit = this.#unit
    return (
      queue.unitAt(queueOffset, unit) &&
      unit.physicalOffset === expected.physicalOffset &&
      unit.sizeBytes === expected.sizeBytes &&
      (unit.tagsCode === expected.tagsCode || this.#hasRemovedDelay(queue, unit, expected))
    )
  }

  /**
   * Only the unit still knows the delay of a level that was removed from `messageDelayLevel`.
   * Delays are whole seconds, which exposes a flipped bit.
   */
  #hasRemovedDelay(
    queue: ConsumeQueue,
    unit: ConsumeQueueUnit,
    expected: ConsumeQueueUnit,
  ): boolean {
    const { delayLevelsMs } = this.#options
    if (queue.topic !== SystemTopic.SCHEDULE || queue.queueId < delayLevelsMs.length) return false
    const delayMs = unit.tagsCode - expected.tagsCode + (delayLevelsMs.at(-1) ?? 0)
    return delayMs >= 0 && delayMs % 1_000 === 0
  }

  /** Whether the unit points to a message that has this queue offset. */
  #matchesItsMessage(queue: ConsumeQueue, queueOffset: number): boolean {
    if (!queue.unitAt(queueOffset, this.#unit) || !this.#tryParse(this.#unit)) return false
    if (this.#queueOfMessage() !== queue || !this.#isOfMessage(queueOffset)) return false
    return this.#isUnitOfMessage(queue, queueOffset)
  }

  /** Parses the message that a unit points to; false if there is none. */
  #tryParse(unit: ConsumeQueueUnit): boolean {
    const position = this.#positionOf(unit)
    if (position < this.#options.queues.logMinPosition) return false
    try {
      this.#parse(position, Number.MAX_SAFE_INTEGER)
      return true
    } catch (error) {
      if (error instanceof LedgerError && error.code === 'CORRUPT') return false
      throw error
    }
  }

  /** The entry position of a unit. Messages of a plain log have no entry header. */
  #positionOf({ physicalOffset }: ConsumeQueueUnit): number {
    const raftFirstPosition = this.#options.files.plain?.raftFirstPosition ?? 0
    return physicalOffset < raftFirstPosition ? physicalOffset : physicalOffset - ENTRY_HEADER_BYTES
  }

  /** Where the entry of the nearest correct unit begins. */
  #goodPosition(queue: ConsumeQueue, queueOffset: number, step: 1 | -1): number | undefined {
    for (let distance = 1; distance <= NEIGHBOURS; distance++) {
      const at = queueOffset + step * distance
      if (this.#matchesItsMessage(queue, at)) return this.#positionOf(this.#unit)
    }
    return undefined
  }
}

function nameOf({ topic, queueId }: ConsumeQueue): string {
  return `${topic}/${queueId}`
}
