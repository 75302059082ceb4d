/**
 * Consumer offsets. The leader keeps updates in an in-memory overlay above the replicated state,
 * and writes them to the log in batches. Invariants: an overlay entry lives until a record with it
 * is applied; only the leader has an overlay; after an administrator's reset, a queue keeps that
 * offset until its consumer has received it. While a queue is popped, its `PopPosition` is the
 * newest offset for every reader, and the log follows at a distance.
 */
import { assert } from '@ringledger/base'
import { isRetryTopic, isSystemTopic } from '@ringledger/protocol'
import {
  type Count,
  type CountKind,
  countRowId,
  isCountRow,
  MAX_OFFSETS_PER_RECORD,
  offsetsDeletedBy,
  type ReplicatedState,
  type StateRecord,
} from '@ringledger/store/state'
import type { BrokerService } from '../../../common/context/broker-service.ts'
import type { GroupQueue } from '../../../common/context/open-work.ts'
import { QueueMap } from '../../../common/context/queue-map.ts'
import type { RoleView } from '../../../common/context/role.ts'
import type {
  ChangeFailure,
  OnChange,
  StateChanges,
} from '../../../common/context/state-changes.ts'
import type { QueueView } from '../../../common/context/store-view.ts'
import { isLiteQueue } from '../../../common/topics/lite-names.ts'
import { AnnouncedResets } from './announced-resets.ts'
import { CreationOffsets } from './creation-offsets.ts'
import { FilterMarks } from './filter-marks.ts'
import { MissedMessages } from './missed-messages.ts'
import { QueueBounds } from './queue-bounds.ts'
import { StaleOffsets, type StaleOffsetsEnvironment } from './stale-offsets.ts'

/** Changed offsets are written after this time, many in one record. */
export const OFFSETS_FLUSH_MS = 200
/** The most unwritten offsets; further updates are rejected as busy. */
const MAX_DIRTY = 500_000
const MAX_RECORDS_IN_FLIGHT = 4
const MAX_PULLED = 200_000
const ENTRIES_PER_RECORD = Math.min(1_000, MAX_OFFSETS_PER_RECORD)

interface PendingOffset {
  readonly topic: string
  readonly group: string
  readonly queueId: number
  offset: number
  /** The consumer group's first offset in the queue, until it has one in the log; else -1. */
  firstOffset: number
  /** Changed since it was last written to a record. */
  dirty: boolean
  /** In-flight records that contain an offset of this queue. */
  recordsInFlight: number
}

interface PendingReset {
  readonly topic: string
  readonly group: string
  readonly queueId: number
  readonly offset: number
}

/** How far unordered pops have read a queue. It decides itself how much of that the log may say. */
export interface PopPosition extends GroupQueue {
  /** -1 unless it is attached. */
  offset: number
  /** Calls `savePosition`. */
  save(nowMs: number): boolean
  onDetached(): void
}

type StoredOffsets = Pick<
  ReplicatedState,
  | 'limits'
  | 'offsetCount'
  | 'offset'
  | 'hasOffsets'
  | 'forEachOffset'
  | 'noteFirstOffset'
  | 'offsetPairs'
>

export class ConsumerOffsets implements BrokerService {
  readonly runsOn = 'leader'
  /** A migration has yet to record the offsets of this consumer group, so they must not move. */
  pinnedGroup: string | undefined
  readonly stale: StaleOffsets
  readonly missed: MissedMessages
  readonly bounds: QueueBounds = new QueueBounds(this)
  readonly creations: CreationOffsets
  readonly filterMarks: FilterMarks
  readonly announced: AnnouncedResets = new AnnouncedResets()
  readonly #state: StoredOffsets
  readonly #changes: StateChanges
  readonly #role: RoleView
  readonly #overlay = new QueueMap<PendingOffset>()
  readonly #positions = new QueueMap<PopPosition>()
  readonly #dirty = new Set<PendingOffset>()
  /** The overlay's entries that have no stored offset yet. */
  readonly #unstored = new QueueMap<PendingOffset>()
  /** Where the last pull ended, for statistics only. */
  readonly #pulledTo = new QueueMap<number>()
  /** Reset offsets that the consumer has not got yet. */
  readonly #resets = new QueueMap<PendingReset>()
  /** Queues with a reset in flight; no other offset may be written for them. */
  readonly #resetting = new QueueMap<true>()
  /** Called back with the next record. */
  #nextSync: OnChange[] = []
  /** The offsets that the resets in flight add to the table. */
  #addedByResets = 0
  #recordsInFlight = 0
  #recordsOfFlush = 0
  #flushAtMs = Number.POSITIVE_INFINITY
  #lastMs = 0

  constructor(state: StoredOffsets, changes: StateChanges, environment: StaleOffsetsEnvironment) {
    this.stale = new StaleOffsets(environment, this)
    this.missed = new MissedMessages(environment.store, this)
    this.creations = new CreationOffsets(environment)
    this.filterMarks = new FilterMarks(environment, this)
    this.#state = state
    this.#changes = changes
    this.#role = environment.role
    this.onReplaced()
  }

  /** The next offset to consume; -1 if the consumer group never committed one. */
  query(topic: string, group: string, queueId: number): number {
    if (isCountRow(queueId)) return -1
    return this.#positions.get(topic, group, queueId)?.offset ?? this.#newest(topic, group, queueId)
  }

  /** The offset that is in the log or on its way there. */
  saved({ topic, group, queueId }: GroupQueue): number {
    return this.#newest(topic, group, queueId)
  }

  /**
   * Where the lag begins: at the consumer offset, or after the filtered messages that follow it.
   */
  firstUnconsumed(topic: string, group: string, queueId: number): number {
    const filteredTo = this.#newest(topic, group, countRowId('filteredTo', queueId))
    return Math.max(this.query(topic, group, queueId), filteredTo)
  }

  /** A value of the message accounting; 0 if none was stored. */
  count(topic: string, group: string, kind: CountKind, queueId: number): number {
    return Math.max(0, this.#newest(topic, group, countRowId(kind, queueId)))
  }

  #newest(topic: string, group: string, queueId: number): number {
    const pending = this.#overlay.get(topic, group, queueId)
    return pending?.offset ?? this.#state.offset(topic, group, queueId)
  }

  hasAny(topic: string, group: string): boolean {
    return this.#state.hasOffsets(topic, group) || this.#unstored.ofPair(topic, group) !== undefined
  }

  /** At the limit of offsets, only a consumer group that is new to a topic is kept out. */
  mayStore(topic: string, group: string): boolean {
    const count = this.#state.offsetCount + this.#unstored.size + this.#addedByResets
    if (count < this.#state.limits.offsets || this.hasAny(topic, group)) return true
    return isRetryTopic(topic) || isSystemTopic(topic) || isLiteQueue(topic)
  }

  /** The same as a text for the client. */
  limitProblem(topic: string, group: string): string | undefined {
    if (this.mayStore(topic, group)) return undefined
    return `${group} cannot have offsets in ${topic}: the limit of ${this.#state.limits.offsets} consumer offsets is reached`
  }

  /** The pair of each first offset that is not in the log yet. */
  unstoredPairs(): Iterable<{ readonly topic: string; readonly group: string }> {
    return this.#unstored.values()
  }

  /** Visits the newest offset of every queue for which the consumer group has one. */
  forEach(topic: string, group: string, visit: (queueId: number, offset: number) => void): void {
    const seen = new Set<number>()
    this.#state.forEachOffset(topic, group, (queueId) => {
      seen.add(queueId)
      visit(queueId, this.query(topic, group, queueId))
    })
    for (const pending of this.#unstored.ofPair(topic, group)?.values() ?? []) {
      if (!seen.has(pending.queueId))
        visit(pending.queueId, this.query(topic, group, pending.queueId))
    }
  }

  /**
   * Leader only. False: there are too many offsets, or the consumer group is pinned. Ignored
   * while a reset is pending. `skipped`: the messages that an operator skips with this offset.
   */
  update(
    topic: string,
    group: string,
    queueId: number,
    offset: number,
    nowMs: number,
    skipped = 0,
  ): boolean {
    if (this.hasPendingReset(topic, group, queueId)) return true
    this.detach(topic, group, queueId, nowMs)
    const pending = this.#overlay.get(topic, group, queueId)
    const before = pending?.offset ?? this.#state.offset(topic, group, queueId)
    if (before === offset) return true
    if (before < 0 && !this.mayStore(topic, group)) return false
    const isFull = this.#overlay.size >= MAX_DIRTY || group === this.pinnedGroup
    if (pending === undefined && isFull) return false
    const rows = this.missed.rowsForMove(topic, group, queueId, before, offset, skipped)
    if (before < 0) this.#putRows(topic, group, this.missed.firstRows(topic, group))
    this.#putAfter(rows, topic, group, queueId, offset)
    this.#writeLater(nowMs)
    return true
  }

  /** An offset must follow its counts in the log. */
  #putAfter(
    rows: readonly Count[],
    topic: string,
    group: string,
    queueId: number,
    offset: number,
  ): void {
    this.#putRows(topic, group, rows)
    const pending = rows.length > 0 ? this.#overlay.get(topic, group, queueId) : undefined
    if (pending !== undefined) this.#dirty.delete(pending)
    this.#put(topic, group, queueId, offset)
  }

  /**
   * Leader only. The position stands for the queue's offset until anything else sets or deletes
   * that. False: there is no offset yet, or it may not move.
   */
  attach(position: PopPosition): boolean {
    const { topic, group, queueId } = position
    if (this.#resets.has(topic, group, queueId) || group === this.pinnedGroup) return false
    position.offset = this.query(topic, group, queueId)
    if (position.offset >= 0) this.#positions.set(topic, group, queueId, position)
    return position.offset >= 0
  }

  /**
   * Moves an attached position forward. The log follows at once only over expired messages: those
   * below `storedFrom`, which was the queue's first offset when it was read.
   */
  advance(position: PopPosition, offset: number, storedFrom: number): void {
    const { topic, group, queueId, offset: before } = position
    const gapEnd = Math.min(offset, storedFrom)
    if (before < gapEnd && !this.#resetting.has(topic, group, queueId)) {
      const rows = this.missed.rowsForMove(topic, group, queueId, before, gapEnd, 0)
      this.#putAfter(rows, topic, group, queueId, gapEnd)
      this.#writeLater(this.#lastMs)
    }
    position.offset = offset
  }

  /** Lets the log follow an attached position up to `offset`. False: try again later. */
  savePosition(position: PopPosition, offset: number, nowMs: number): boolean {
    const { topic, group, queueId } = position
    if (offset <= this.saved(position)) return true
    if (this.#overlay.size >= MAX_DIRTY || this.#resetting.has(topic, group, queueId)) return false
    this.#put(topic, group, queueId, offset)
    this.#writeLater(nowMs)
    return true
  }

  /** Turns the queue's position, if it has one, into an ordinary offset. */
  detach(topic: string, group: string, queueId: number, nowMs: number): void {
    const position = this.#positions.get(topic, group, queueId)
    if (position === undefined) return
    this.savePosition(position, position.offset, nowMs)
    this.#discardPosition(position)
  }

  #discardPosition(position: PopPosition | undefined): void {
    if (position === undefined) return
    this.#positions.delete(position.topic, position.group, position.queueId)
    position.offset = -1
    position.onDetached()
  }

  /** Leader only. Writes count rows in the next duty, unless a reset in flight has written them. */
  updateCounts(topic: string, group: string, rows: readonly Count[], nowMs: number): void {
    const isResetting = rows.map(entryOf).some(([id]) => this.#resetting.has(topic, group, id))
    if (rows.length === 0 || isResetting) return
    this.#putRows(topic, group, rows)
    this.flushSoon(nowMs)
  }

  /** Leader only. The filter has rejected all messages from the consumer offset up to `offset`. */
  noteFiltered(queue: QueueView, group: string, offset: number, nowMs: number): void {
    const { topic, queueId } = queue
    if (this.#overlay.size >= MAX_DIRTY || this.hasPendingReset(topic, group, queueId)) return
    this.#putRows(topic, group, this.missed.rowsForFilter(queue, group, offset))
    this.#writeLater(nowMs)
  }

  #putRows(topic: string, group: string, rows: readonly Count[]): void {
    for (const row of rows) this.#put(topic, group, ...entryOf(row))
  }

  #put(topic: string, group: string, queueId: number, offset: number): void {
    let pending = this.#overlay.get(topic, group, queueId)
    if (pending === undefined) {
      const isFirst = !isCountRow(queueId) && this.#state.offset(topic, group, queueId) < 0
      const firstOffset = isFirst ? offset : -1
      pending = { topic, group, queueId, offset, firstOffset, dirty: true, recordsInFlight: 0 }
      this.#overlay.set(topic, group, queueId, pending)
      if (isFirst) this.#unstored.set(topic, group, queueId, pending)
    }
    pending.offset = offset
    pending.dirty = true
    this.#dirty.add(pending)
  }

  /** Remembers where a pull ended, for a bounded number of queues. */
  notePull(topic: string, group: string, queueId: number, nextOffset: number): void {
    const isFull = this.#pulledTo.size >= MAX_PULLED && !this.#pulledTo.has(topic, group, queueId)
    if (!isFull) this.#pulledTo.set(topic, group, queueId, nextOffset)
  }

  /** The larger of the committed offset and the end of the last pull; -1 when there is neither. */
  pullOffset(topic: string, group: string, queueId: number): number {
    const pulledTo = this.#pulledTo.get(topic, group, queueId) ?? -1
    return Math.max(pulledTo, this.query(topic, group, queueId))
  }

  /** Writes the updates in the next duty, instead of after `OFFSETS_FLUSH_MS`. */
  flushSoon(nowMs: number): void {
    this.#flushAtMs = nowMs
  }

  /** The same with the positions of pops, as far as they allow it. */
  flushWithPositions(nowMs: number): void {
    for (const position of this.#positions.values()) position.save(nowMs)
    this.flushSoon(nowMs)
  }

  /** Calls back when all updates until now are in the log and applied. */
  sync(onDone: OnChange, nowMs: number): void {
    this.#nextSync.push(onDone)
    this.#writeLater(nowMs)
  }

  get nextMs(): number {
    return this.#recordsInFlight >= MAX_RECORDS_IN_FLIGHT
      ? Number.POSITIVE_INFINITY
      : this.#flushAtMs
  }

  /** Writes changed offsets to the log: a few records per flush, and one per duty. */
  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    this.#lastMs = nowMs
    this.#flushAtMs = Number.POSITIVE_INFINITY
    const failure = this.#dirty.size > 0 ? this.#writeRecord() : undefined
    const continues = failure === undefined && this.#dirty.size > 0
    this.#recordsOfFlush = continues ? (this.#recordsOfFlush + 1) % MAX_RECORDS_IN_FLIGHT : 0
    if (this.#recordsOfFlush > 0) this.#flushAtMs = nowMs
    if (this.#dirty.size > 0) this.#writeLater(nowMs)
    else if (this.#recordsInFlight === 0) for (const onDone of this.#takeSyncs()) onDone(failure)
    return failure === undefined
  }

  /**
   * Sets offsets for an administrator; the next pull of each queue gets the new one. Returns a
   * failure when nothing was written; `onDone` is called otherwise. `isByOperator`: the messages
   * that it passes count as skipped.
   */
  reset(
    topic: string,
    group: string,
    offsets: [queueId: number, offset: number][],
    onDone: OnChange,
    isByOperator = false,
  ): ChangeFailure {
    const { missed } = this
    const message = this.limitProblem(topic, group)
    if (message !== undefined) return { code: 'BAD_REQUEST', message }
    const unwritten = this.#writeCounts(topic, group)
    if (unwritten !== undefined) return unwritten
    const moves = offsets.flatMap(([queueId, offset]) => {
      const skipped = isByOperator ? missed.skippedBy(topic, group, queueId, offset) : 0
      const before = this.query(topic, group, queueId)
      return missed.rowsForMove(topic, group, queueId, before, offset, skipped)
    })
    const rows = [...missed.firstRows(topic, group), ...moves]
    // The counts share the record with the offsets, unless the topic has over 1,000 queues.
    const later = rows.splice(Math.max(0, MAX_OFFSETS_PER_RECORD - offsets.length))
    const entries = [...rows.map(entryOf), ...offsets]
    const addedCount = offsets.filter(([id]) => this.#state.offset(topic, group, id) < 0).length
    const failure = this.#changes.propose(
      { kind: 'resetOffset', topic, group, entries },
      (outcome) => {
        for (const [queueId] of entries) this.#resetting.delete(topic, group, queueId)
        this.#addedByResets -= addedCount
        onDone(outcome)
      },
    )
    if (failure !== undefined) return failure
    this.#addedByResets += addedCount
    for (const [queueId] of entries) {
      this.#resetting.set(topic, group, queueId, true)
      this.#forget(topic, group, queueId)
      // If the reset fails, the position still counts, and must be saved again.
      this.#positions.get(topic, group, queueId)?.save(this.#lastMs)
    }
    this.#putRows(topic, group, later)
    if (later.length > 0) this.flushSoon(this.#lastMs)
    return undefined
  }

  /** The offset to which the queue was reset. Only the first call after a reset returns it. */
  takeReset(topic: string, group: string, queueId: number): number | undefined {
    const offset = this.#resets.get(topic, group, queueId)?.offset
    if (offset !== undefined) this.#resets.delete(topic, group, queueId)
    return offset
  }

  /**
   * No offset has followed the queue's reset in the log, so the next leader would apply it again.
   */
  hasUnconfirmedReset(topic: string, group: string, queueId: number): boolean {
    const resetTo = this.#state.offset(topic, group, countRowId('resetTo', queueId))
    return resetTo >= 0 && resetTo === this.#state.offset(topic, group, queueId)
  }

  /**
   * Leader only. Writes the offset unchanged, which tells all replicas that its reset was taken.
   */
  confirm(topic: string, group: string, queueId: number, nowMs: number): void {
    if (this.hasPendingReset(topic, group, queueId)) return
    if (this.#overlay.has(topic, group, queueId)) return
    this.#put(topic, group, queueId, this.#newest(topic, group, queueId))
    this.flushSoon(nowMs)
  }

  /**
   * Like `confirm` for the reset to `offset`, but appends a record of its own before it returns,
   * and tries only once.
   */
  confirmNow({ topic, group, queueId }: GroupQueue, offset: number, onRejected: () => void): void {
    if (this.hasPendingReset(topic, group, queueId)) return
    // A newer offset is in the log or on its way there.
    if (this.#state.offset(topic, group, queueId) !== offset) return
    if (this.#overlay.get(topic, group, queueId)?.recordsInFlight) return
    const record: StateRecord = { kind: 'offsets', entries: [[topic, group, queueId, offset]] }
    const onDone: OnChange = (failure) => {
      if (failure !== undefined) onRejected()
    }
    onDone(this.#changes.propose(record, onDone))
  }

  /** The consumer has not got the reset offset yet, so its commits do not count. */
  hasPendingReset(topic: string, group: string, queueId: number): boolean {
    return this.#resets.has(topic, group, queueId) || this.#resetting.has(topic, group, queueId)
  }

  onRecord(record: StateRecord): void {
    this.announced.onRecord(record)
    const isDeleted = offsetsDeletedBy(record)
    if (isDeleted !== undefined || record.kind === 'deleteGroup') this.#pulledTo.clear()
    if (isDeleted !== undefined) this.#forgetAll(isDeleted)
    if (record.kind === 'offsets') {
      if (this.#resets.size === 0) return
      // A new commit means that the consumer received the reset from the leader at that time.
      for (const [topic, group, queueId] of record.entries) {
        this.#resets.delete(topic, group, queueId)
      }
    } else if (record.kind === 'resetOffset') {
      const { topic, group } = record
      for (const [queueId, offset] of record.entries) {
        if (isCountRow(queueId)) continue
        this.#forget(topic, group, queueId)
        this.#discardPosition(this.#positions.get(topic, group, queueId))
        // A consumer may take the reset before the result of its record arrives.
        this.#resetting.delete(topic, group, queueId)
        this.#resets.set(topic, group, queueId, { topic, group, queueId, offset })
      }
    }
  }

  /** A consumer that outlives a restart of the broker would otherwise commit over its reset. */
  onReplaced(): void {
    this.#resets.clear()
    for (const { topic, group, offsets, countRows } of this.#state.offsetPairs()) {
      if (countRows === undefined) continue
      for (const [queueId, offset] of offsets) {
        // A release before 0.4.0 leaves the row when it applies a commit.
        if (countRows.get(countRowId('resetTo', queueId)) !== offset) continue
        this.#resets.set(topic, group, queueId, { topic, group, queueId, offset })
      }
    }
  }

  onClosed(connectionId: number): void {
    this.creations.dropConnection(connectionId)
  }

  /** Discards unwritten offsets. */
  stop(): void {
    for (const position of this.#positions.values()) this.#discardPosition(position)
    this.#overlay.clear()
    this.#unstored.clear()
    this.announced.clear()
    this.#dirty.clear()
    this.#flushAtMs = Number.POSITIVE_INFINITY
    this.#resetting.clear()
    for (const onDone of this.#takeSyncs()) {
      onDone({ code: 'LEADERSHIP_LOST', message: 'this replica is no longer the leader' })
    }
  }

  checkInvariants(): void {
    assert(this.#role.serving || this.#overlay.size === 0, 'only the leader has unwritten offsets')
    let [dirtyCount, unstoredCount] = [0, 0]
    for (const pending of this.#overlay.values()) {
      const { topic, group, queueId, offset, dirty, recordsInFlight } = pending
      assert(Number.isSafeInteger(offset) && offset >= 0, 'an offset fits into a record')
      assert(dirty || recordsInFlight > 0, 'an offset leaves the overlay once it is applied')
      assert(dirty === this.#dirty.has(pending), 'a changed offset waits to be written')
      const isResetting = !isCountRow(queueId) && this.#resetting.has(topic, group, queueId)
      assert(!isResetting, 'nothing overwrites a reset in flight')
      if (dirty) dirtyCount += 1
      if (this.#unstored.get(topic, group, queueId) === pending) unstoredCount += 1
    }
    assert(dirtyCount === this.#dirty.size, 'only offsets of the overlay are written')
    assert(unstoredCount === this.#unstored.size, 'an unstored offset is in the overlay')
    assert(dirtyCount === 0 || Number.isFinite(this.#flushAtMs), 'a flush follows every change')
    for (const { topic, group, queueId, offset } of this.#resets.values()) {
      assert(this.query(topic, group, queueId) === offset, 'a reset holds until it is received')
    }
  }

  /** A reset may close a gap whose count is still in the overlay, so that is written first. */
  #writeCounts(topic: string, group: string): ChangeFailure {
    const pair = this.#overlay.ofPair(topic, group)
    if (!pair?.values().some(({ dirty, queueId }) => dirty && isCountRow(queueId))) return undefined
    return this.#writeRecord([...this.#dirty].filter((one) => pair.get(one.queueId) === one))
  }

  #writeRecord(from: Iterable<PendingOffset> = this.#dirty): ChangeFailure {
    const entries = this.#takeDirty(from)
    const waiters = this.#dirty.size === 0 ? this.#takeSyncs() : []
    const failure = this.#write(entries, waiters)
    if (failure === undefined) return undefined
    this.#onRecordDone(entries, failure)
    for (const onDone of waiters) onDone(failure)
    return failure
  }

  #writeLater(nowMs: number): void {
    this.#lastMs = Math.max(this.#lastMs, nowMs)
    this.#flushAtMs = Math.min(this.#flushAtMs, nowMs + OFFSETS_FLUSH_MS)
  }

  #takeSyncs(): OnChange[] {
    const waiters = this.#nextSync
    this.#nextSync = []
    return waiters
  }

  #takeDirty(from: Iterable<PendingOffset>): PendingOffset[] {
    const entries: PendingOffset[] = []
    for (const pending of from) {
      if (entries.length >= ENTRIES_PER_RECORD) break
      this.#dirty.delete(pending)
      pending.dirty = false
      pending.recordsInFlight += 1
      entries.push(pending)
    }
    return entries
  }

  #write(entries: readonly PendingOffset[], waiters: readonly OnChange[]): ChangeFailure {
    const record: StateRecord = {
      kind: 'offsets',
      entries: entries.map(({ topic, group, queueId, offset }) => [topic, group, queueId, offset]),
    }
    const failure = this.#changes.propose(record, (outcome) => {
      this.#recordsInFlight -= 1
      this.#onRecordDone(entries, outcome)
      for (const onDone of waiters) onDone(outcome)
      // A `sync` after the last update waits for the last in-flight record.
      if (this.#recordsInFlight > 0 || this.#dirty.size > 0) return
      for (const onDone of this.#takeSyncs()) onDone(outcome)
    })
    if (failure === undefined) this.#recordsInFlight += 1
    return failure
  }

  /** A record was applied or failed: its entries leave the overlay, or are written again. */
  #onRecordDone(entries: readonly PendingOffset[], failure: ChangeFailure): void {
    for (const pending of entries) {
      pending.recordsInFlight -= 1
      const { topic, group, queueId } = pending
      if (this.#overlay.get(topic, group, queueId) !== pending) continue
      if (failure === undefined && pending.firstOffset >= 0) {
        this.#state.noteFirstOffset(topic, group, queueId, pending.firstOffset)
        pending.firstOffset = -1
        this.#unstored.delete(topic, group, queueId)
      }
      if (failure !== undefined) {
        pending.dirty = true
        this.#dirty.add(pending)
        this.#writeLater(this.#lastMs)
      } else if (!pending.dirty && pending.recordsInFlight === 0) {
        this.#forget(topic, group, queueId)
      }
    }
  }

  /** These offsets would otherwise apply to a new topic or consumer group of the same name. */
  #forgetAll(isDeleted: (pair: Pick<PendingOffset, 'topic' | 'group'>) => boolean): void {
    for (const pending of this.#overlay.values()) {
      if (isDeleted(pending)) this.#forget(pending.topic, pending.group, pending.queueId)
    }
    for (const position of this.#positions.values()) {
      if (isDeleted(position)) this.#discardPosition(position)
    }
    for (const reset of this.#resets.values()) {
      if (isDeleted(reset)) this.#resets.delete(reset.topic, reset.group, reset.queueId)
    }
  }

  #forget(topic: string, group: string, queueId: number): void {
    const pending = this.#overlay.get(topic, group, queueId)
    if (pending === undefined) return
    this.#overlay.delete(topic, group, queueId)
    this.#dirty.delete(pending)
    this.#unstored.delete(topic, group, queueId)
  }
}

/** A count as records store it. */
function entryOf([kind, queueId, value]: Count): [id: number, value: number] {
  return [countRowId(kind, queueId), value]
}
