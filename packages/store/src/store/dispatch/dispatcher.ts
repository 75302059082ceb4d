/**
 * Reads committed entries in order, and adds each message to its consume queue and the key index.
 * Invariant: queues, index and tables are complete below `position` (`arena.dispatched` for other
 * threads). An unreadable entry is never skipped: it throws LedgerError `CORRUPT`. After a
 * CorruptLogError, dispatch can resume once the file is repaired.
 */
import { type EventLog, LedgerError } from '@ringledger/base'
import type { EntryPlans } from '@ringledger/hot-path'
import {
  BATCH_ELEMENT_MIN_BYTES,
  type ConsumeQueueUnit,
  MessageSysFlag,
  MIN_MESSAGE_BYTES,
  transactionType,
} from '@ringledger/protocol'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import { levelOfMark } from '../../state/delay-levels.ts'
import { firstOffsetOfMark } from '../../state/move-marks.ts'
import { doneOffsetOfMark } from '../../state/timer-marks.ts'
import { EntryPlan, PlanKind, SCHEDULE_TOPIC } from '../entries/entry-plan.ts'
import { LogWalk } from '../entries/log-walk.ts'
import type { KeyIndex } from '../index/key-index.ts'
import type { SeenKeys } from '../index/seen-keys.ts'
import type { LogFiles } from '../log/log-files.ts'
import type { RecentLog } from '../log/recent-log.ts'
import type { ConsumeQueue } from '../queues/consume-queue.ts'
import type { ConsumeQueues } from '../queues/consume-queues.ts'
import { BulkDispatch } from './bulk-dispatch.ts'
import type { DispatchListener } from './dispatch-listener.ts'

const NOT_DEDUPLICATED = { isStoredOnce: false }

export interface DispatcherOptions {
  arena: LogArena
  files: LogFiles
  queues: ConsumeQueues
  index: KeyIndex
  listener: DispatchListener
  /** messageDelayLevel in ms, level 1 first. */
  delayLevelsMs: readonly number[]
  /** The start position. Queues and key index are complete below it. */
  position: number
  /** The end of the newest state record below that; 0 when there is none. */
  stateEnd?: number
  term?: number | undefined
  log?: EventLog
  /** Parses entries in batches; without it they are parsed one by one. */
  plans?: EntryPlans | undefined
  /** Receives the keys of deduplicated topics. */
  seenKeys: SeenKeys
  recentLog?: RecentLog | undefined
}

export class Dispatcher {
  readonly #arena: LogArena
  readonly #walk: LogWalk
  /** The plain log lies below this position. It is entirely committed and on disk. */
  readonly #raftFirstPosition: number
  /** Plain mode: there is no Raft log. */
  readonly #isPlain: boolean
  readonly #plain: LogFiles['plain']
  readonly #queues: ConsumeQueues
  readonly #index: KeyIndex
  readonly #seenKeys: SeenKeys
  readonly #recentLog: RecentLog | undefined
  readonly #listener: DispatchListener
  readonly #plan: EntryPlan
  readonly #bulk: BulkDispatch | undefined
  readonly #log: EventLog
  readonly #lastUnit: ConsumeQueueUnit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  /** Bytes that earlier runs may have skipped as gaps. */
  readonly #unknownGapBytes: number
  #position: number
  #oldestSeen: number
  #stateEnd = 0
  #term: number
  #storeTimestampMs = 0
  /** Only state records are applied: queues and key index already have these messages. */
  #stateOnly = false

  constructor(options: DispatcherOptions) {
    this.#arena = options.arena
    this.#queues = options.queues
    this.#index = options.index
    this.#seenKeys = options.seenKeys
    this.#recentLog = options.recentLog
    this.#listener = options.listener
    this.#plan = new EntryPlan(options.queues, options.delayLevelsMs)
    this.#log = options.log ?? (() => {})
    this.#walk = new LogWalk(options.files, this.#plan, this.#log)
    const { plain } = options.files
    const isFromStart = options.position === plain?.firstPosition
    this.#unknownGapBytes = isFromStart ? 0 : Number.POSITIVE_INFINITY
    this.#raftFirstPosition = plain?.raftFirstPosition ?? 0
    this.#isPlain = plain?.isWholeLog ?? false
    this.#plain = plain
    const { plans } = options
    const onMark = (mark: number, position: number, end: number): void =>
      this.#foldMark(mark, 0, position, end)
    this.#bulk =
      plans && !this.#isPlain ? new BulkDispatch({ ...options, plans, onMark }) : undefined
    this.#position = options.position
    this.#stateEnd = options.stateEnd ?? 0
    this.#term = options.term ?? 0
    this.#oldestSeen = options.arena.oldest
    this.#arena.dispatched = options.position
  }

  /** Queues, key index and tables are complete below this position. */
  get position(): number {
    return this.#position
  }

  /** The end of the last dispatched state record; 0 if there was none. */
  get stateEnd(): number {
    return this.#stateEnd
  }

  /** Of the last dispatched entry; 0 if it is unknown. */
  get term(): number {
    return this.#term
  }

  /** The store timestamp of the last dispatched message. */
  get storeTimestampMs(): number {
    return this.#storeTimestampMs
  }

  /** The log was reset to start at `position`. Undispatched entries below it are gone. */
  beginAt(position: number): void {
    this.#term = 0
    this.#position = position
    this.#oldestSeen = this.#arena.oldest
    this.#walk.forget()
    this.#arena.dispatched = position
  }

  /** Dispatches up to `maxEntries` committed entries; true if there were any. */
  duty(maxEntries: number): boolean {
    const committed = this.#isPlain ? this.#arena.committed : this.#joinedEnd()
    if (this.#position >= committed) return false
    try {
      for (let count = 0; count < maxEntries && this.#position < committed; count++) {
        count += this.#addMany(committed, maxEntries - count)
        if (this.#position < committed) this.#next(committed)
      }
    } finally {
      this.#recentLog?.flush(this.position)
      this.#arena.dispatched = this.#position
    }
    return true
  }

  /** Passes the state records between two positions to the listener. Reads only the files. */
  replayState(from: number, to: number): void {
    const resumeAt = this.#position
    this.#position = this.#isPlain ? from : Math.max(from, this.#raftFirstPosition)
    this.#stateOnly = true
    try {
      while (this.#position < to) this.#nextFromFiles(to)
    } finally {
      this.#stateOnly = false
      this.#position = resumeAt
    }
  }

  /** The Raft log waits until a live migration has sealed the plain log below it. */
  #joinedEnd(): number {
    const plainEnd = this.#plain?.endPosition ?? 0
    return plainEnd < this.#raftFirstPosition ? plainEnd : Math.max(this.#arena.committed, plainEnd)
  }

  #addMany(committed: number, limit: number): number {
    const bulk = this.#bulk
    const position = this.#position
    if (bulk === undefined || position < this.#raftFirstPosition) return 0
    if (position < this.#arena.oldest) return 0
    try {
      return bulk.run(position, committed, limit)
    } finally {
      if (bulk.position > position) {
        this.#position = bulk.position
        this.#storeTimestampMs = bulk.storeTimestampMs
      }
    }
  }

  #next(committed: number): void {
    const position = this.#position
    if (position < this.#raftFirstPosition) {
      this.#nextFromFiles(this.#raftFirstPosition)
      return
    }
    // `oldest` can decrease: a truncation below it empties the arena, and the entries that follow
    // are not on disk yet.
    if (position < this.#oldestSeen) this.#oldestSeen = this.#arena.oldest
    if (position >= this.#oldestSeen) {
      const { bytes, view } = this.#arena
      const offset = this.#arena.offsetOf(position)
      const plan = this.#plan
      const problem = plan.parse(bytes, view, offset, bytes.length, position, committed, false)
      this.#oldestSeen = this.#arena.oldest
      if (position >= this.#oldestSeen) {
        this.#execute(problem)
        return
      }
    }
    this.#nextFromFiles(Math.min(committed, this.#arena.durable))
  }

  /** Reads no further than `end`, so that read-ahead never covers unwritten bytes. */
  #nextFromFiles(end: number): void {
    this.#walk.look(this.#position, end, this.#stateOnly)
    this.#execute('')
  }

  #execute(problem: string): void {
    const position = this.#position
    if (problem !== '') {
      throw new LedgerError('CORRUPT', `log position ${position}: found ${problem}`)
    }
    const plan = this.#plan
    const end = position + plan.entryBytes
    switch (plan.kind) {
      case PlanKind.MESSAGE:
        if (!this.#stateOnly) this.#addMessage()
        if (transactionType(plan.message.sysFlag) !== 0) break
        this.#foldMark(plan.message.preparedTransactionOffset, plan.carriedMark, position, end)
        break
      case PlanKind.PREPARED:
        if (!this.#stateOnly) this.#addKeys()
        break
      case PlanKind.TOMBSTONE:
        if (!this.#stateOnly) this.#term = 0
        this.#listener.onTombstone?.(end)
        if (!this.#stateOnly) this.#stateEnd = end
        break
      case PlanKind.STATE:
        this.#listener.onState(plan.stateText, position, end, plan.term)
        if (!this.#stateOnly) this.#term = plan.term
        if (!this.#stateOnly) this.#stateEnd = end
        break
    }
    this.#position = end
  }

  #addMessage(): void {
    const plan = this.#plan
    const { message, topic, tagsCode } = plan
    const { queueId, queueOffset } = message
    const queue =
      topic?.queues.get(queueId) ??
      this.#queues.obtain(topic === undefined ? plan.topicText : topic.topic, queueId)
    if (this.#jumps(queue, queueOffset)) return
    queue.append(queueOffset, message.physicalOffset, message.sizeBytes, tagsCode)
    queue.added.add(message.sizeBytes, plan.queueOffsets)
    if (this.#isCopy(queue.topic)) queue.added.markCopy(message.sizeBytes, plan.queueOffsets)
    if (this.#position >= Math.max(this.#raftFirstPosition, this.#oldestSeen)) {
      this.#recentLog?.offer(queue, message.physicalOffset, message.sizeBytes)
    }
    if (topic !== undefined) this.#bulk?.learn(topic)
    if ((message.sysFlag & MessageSysFlag.INNER_BATCH) !== 0) this.#addBatch(queue)
    if (plan.alsoIn.length > 0) this.#addToLightQueues()
    this.#storeTimestampMs = message.storeTimestampMs
    this.#addKeys()
    if (plan.keyCount > 0) {
      const { isStoredOnce } = topic ?? this.#queues.topicByName(plan.topicText) ?? NOT_DEDUPLICATED
      // The first key is the message's unique key.
      if (isStoredOnce) this.#seenKeys.meet(plan.keyHashes[0] as number)
    }
    if (queue.waiters > 0) this.#listener.onMessage(queue, queueOffset, tagsCode)
  }

  /** See `AddedMessages.copies`. */
  #isCopy(topic: string): boolean {
    const { message, carriedMark } = this.#plan
    const mark = message.preparedTransactionOffset
    if (mark === 0) return message.reconsumeTimes !== 0 && topic === SCHEDULE_TOPIC
    const isCommitted = transactionType(message.sysFlag) !== 0
    const replacesAnother = doneOffsetOfMark(mark) >= 0 || firstOffsetOfMark(mark) >= 0
    return isCommitted || replacesAnother || carriedMark !== 0
  }

  #addToLightQueues(): void {
    const { message, tagsCode, alsoIn } = this.#plan
    for (const { topic, queueId, queueOffset } of alsoIn) {
      const queue = this.#queues.obtain(topic, queueId)
      queue.append(queueOffset, message.physicalOffset, message.sizeBytes, tagsCode)
      if (queue.waiters > 0) this.#listener.onMessage(queue, queueOffset, tagsCode)
    }
  }

  /** Every queue offset of an inner batch points to the whole message. Clients unpack it. */
  #addBatch(queue: ConsumeQueue): void {
    const { message, tagsCode, queueOffsets, batchProblem } = this.#plan
    const { queueOffset, physicalOffset, sizeBytes } = message
    for (let at = queueOffset + 1; at < queueOffset + queueOffsets; at++) {
      queue.append(at, physicalOffset, sizeBytes, tagsCode)
    }
    if (batchProblem === '') return
    // The message may have taken more offsets than were counted.
    this.#walk.gapBytes += (sizeBytes * MIN_MESSAGE_BYTES) / BATCH_ELEMENT_MIN_BYTES
    const { topic, queueId } = queue
    this.#log(
      `invalid batch at physical offset ${physicalOffset} in ${topic}/${queueId}: ${batchProblem}`,
      'store.queue_inconsistent',
      { topic, queueId, position: physicalOffset },
    )
  }

  /**
   * Message headers in a plain log have no checksum. If a queue offset is further ahead than the
   * missing bytes can explain, the header is corrupt. The queue must not restart at that offset.
   */
  #jumps(queue: ConsumeQueue, queueOffset: number): boolean {
    if (this.#position >= this.#raftFirstPosition || queue.maxOffset === queue.firstStoredOffset) {
      return false
    }
    const missing = queueOffset - queue.maxOffset
    if (missing <= 0) return false
    if (missing <= this.#couldBeMissing(queue)) return false
    this.#walk.gapBytes += this.#plan.entryBytes
    const { topic, queueId, maxOffset } = queue
    this.#log(
      `old commit log: skipped the message at position ${this.#position}: its header is corrupt ` +
        `(offset ${queueOffset} in ${topic}/${queueId}, expected ${maxOffset})`,
      'store.messages_missing',
      { topic, queueId, position: this.#position },
    )
    return true
  }

  /** How many offsets of `queue` the missing bytes can account for. */
  #couldBeMissing(queue: ConsumeQueue): number {
    const gapBytes = this.#walk.gapBytes + this.#unknownGapBytes
    const isBatch = (this.#plan.message.sysFlag & MessageSysFlag.INNER_BATCH) !== 0
    const unit = this.#lastUnit
    const isKnown = queue.unitAt(queue.maxOffset - 1, unit)
    const { physicalOffset } = unit
    const endsWithBatch =
      isKnown && queue.unitAt(queue.maxOffset - 2, unit) && unit.physicalOffset === physicalOffset
    return gapBytes / (isBatch || endsWithBatch ? BATCH_ELEMENT_MIN_BYTES : MIN_MESSAGE_BYTES)
  }

  /**
   * A delayed message that was delivered or carried forward has the progress of its level, so it
   * counts as a state record. Timer progress is tracked separately (`waiting-timers.ts`).
   */
  #foldMark(ownMark: number, carriedMark: number, position: number, end: number): void {
    if (ownMark === 0 || (position < this.#raftFirstPosition && !this.#isPlain)) return
    let mark = ownMark
    if (levelOfMark(mark) === 0) {
      const done = doneOffsetOfMark(mark)
      if (done >= 0 && !this.#stateOnly) this.#listener.onTimerDone(done)
      mark = carriedMark
      if (mark === 0) return
      if (!this.#stateOnly) this.#listener.onCarried(this.#plan.message.queueOffset)
    }
    this.#listener.onDelayMark(mark, position, end)
    if (!this.#stateOnly) this.#stateEnd = end
  }

  #addKeys(): void {
    const { message, keyCount, keyHashes } = this.#plan
    for (let key = 0; key < keyCount; key++) {
      this.#index.put(keyHashes[key]!, message.physicalOffset, message.storeTimestampMs)
    }
  }
}
