/**
 * The storage layer below the request handlers: consume queues, key index, replicated tables, the
 * message reader, and the dispatcher that builds them from the committed log. It defines the
 * startup and shutdown order. Only one thread may use it.
 */

import { join } from 'node:path'
import { assert, type EventLog, LedgerError, systemClock } from '@ringledger/base'
import { EntryPlans, MessageFilterWork, SharedSeenKeys } from '@ringledger/hot-path'
import { isNoSpace, NodeDisk, readBootId } from '@ringledger/io/readers'
import { DISPATCH_NOTE, LOG_RESETTING, QUEUE_LIST } from '../constants.ts'
import { coldReadThresholdOf, isBatchTopic, isDeduplicated } from '../state/configs.ts'
import { DEFAULT_DELAY_LEVELS_MS } from '../state/delay-levels.ts'
import type { DelayProgress } from '../state/delay-progress.ts'
import type { StateRecord } from '../state/records.ts'
import type { ReplicatedState } from '../state/replicated-state.ts'
import { ColdReads } from './backlog/cold-reads.ts'
import { ReadAhead } from './backlog/read-ahead.ts'
import { Reads } from './cache/reads.ts'
import { ApacheMarks } from './dispatch/apache-marks.ts'
import type { DispatchListener } from './dispatch/dispatch-listener.ts'
import { Dispatcher } from './dispatch/dispatcher.ts'
import { StateKeeper } from './dispatch/state-keeper.ts'
import { DEFAULT_INTERVALS, WriteBack } from './dispatch/write-back.ts'
import { KeyIndex, type KeyPage } from './index/key-index.ts'
import { LocalSeenKeys, type SeenKeys } from './index/seen-keys.ts'
import { findLegacyPart } from './legacy/legacy-store.ts'
import { CorruptLogError, orWhenCorrupt, watchedFiles } from './log/log-files.ts'
import { type IndexedMessage, MessageReader } from './log/message-reader.ts'
import { RecentLog } from './log/recent-log.ts'
import type { ConsumeQueue } from './queues/consume-queue.ts'
import { ConsumeQueues } from './queues/consume-queues.ts'
import { LegacyLogScan, requestLegacyScan } from './repair/legacy-log-scan.ts'
import { QueueRepair } from './repair/queue-repair.ts'
import { QueueScrub } from './repair/queue-scrub.ts'
import type { BrokerStoreOptions, ResolvedStoreOptions, StoreListener } from './store-options.ts'
import { type RecoveryResult, recoverStore } from './store-recovery.ts'
import { oldestDelayedPosition, storedDelayLevels } from './timers/waiting-delays.ts'
import { WaitingTimers } from './timers/waiting-timers.ts'
import { CheckpointFile, type DispatchMark } from './writer/checkpoint-file.ts'
import { StoreFiles } from './writer/store-files.ts'

const SPACE_RETRY_MS = 1000
const PROGRESS_STEP_BYTES = 64 * 1024 * 1024
const DEFAULT_DUTY_ENTRIES = 1024
/** Opening a queue takes about 0.1 ms. */
const DEFAULT_EAGER_QUEUES = 1000

export class BrokerStore {
  readonly queues: ConsumeQueues
  readonly index: KeyIndex
  readonly reader: MessageReader
  readonly reads: Reads
  readonly recentLog: RecentLog
  readonly readAhead: ReadAhead
  readonly coldReads: ColdReads
  readonly state: ReplicatedState
  readonly delayProgress: DelayProgress
  readonly timers: WaitingTimers
  readonly seenKeys: SeenKeys
  /** Consume queues and key index are being rebuilt from the start of the log. */
  readonly rebuilding: boolean
  /** Because of an entry that is given up, a leader must write a snapshot at or after this. */
  snapshotWantedFrom = 0
  /** `findByKey` omits the messages below it. */
  keysFromPosition = 0
  readonly #options: ResolvedStoreOptions
  readonly #listener: StoreListener
  readonly #keeper: StateKeeper
  readonly #files: StoreFiles
  readonly #marks: ApacheMarks
  readonly #dispatcher: Dispatcher
  readonly #writeBack: WriteBack
  readonly #repair: QueueRepair
  readonly #scrub: QueueScrub
  readonly #legacyScan: LegacyLogScan | undefined
  #logStart: number
  #reportAt: number
  /** The last write failed because the disk is full. */
  #lacksSpace = false
  #stuck = false
  #waitsForRepair = false
  #isBlocked = false
  #lackedAtMs = 0
  #isClosing = false
  /** Corruption prevented tables and timers from replaying the log up to this mark. */
  #unreplayed: DispatchMark | undefined

  /**
   * Opens and recovers the store, replaying the log from the last saved tables if necessary. Throws
   * LedgerError `CORRUPT`, `DISK_FAILED`, `BAD_CONFIG`.
   */
  static open(options: BrokerStoreOptions, listener: StoreListener): BrokerStore {
    const { disk = new NodeDisk(), clock = systemClock } = options
    const reads = new Reads(clock, options.rangeReader)
    const files = watchedFiles(options.files, options.arena, () => reads.countBlocking())
    const resolved = { ...options, files, disk, clock, reads }
    return reads.blocking('start', () => new BrokerStore(resolved, listener))
  }

  private constructor(options: ResolvedStoreOptions, listener: StoreListener) {
    const { rootDirectory, arena, files, logFirstPosition, logEndPosition } = options
    const { delayLevelsMs = DEFAULT_DELAY_LEVELS_MS, work, disk, clock } = options
    const log = options.log ?? (() => {})
    const bootId = options.bootId ?? readBootId(disk)
    this.#options = options
    this.#listener = listener
    this.#logStart = logFirstPosition
    disk.makeDirectory(rootDirectory)
    const checkpointPath = join(rootDirectory, DISPATCH_NOTE)
    const storeFiles = new StoreFiles({ ...options, checkpointPath })
    this.#files = storeFiles
    this.#marks = new ApacheMarks(storeFiles, rootDirectory)
    this.seenKeys = work === undefined ? new LocalSeenKeys() : new SharedSeenKeys(work)
    this.queues = new ConsumeQueues(queueOptions(options, storeFiles, log))
    this.index = new KeyIndex(indexOptions(options, storeFiles, log))
    this.reads = options.reads
    this.recentLog = new RecentLog(arena, options.recentLog, clock)
    this.reader = makeReader(options, this.recentLog)
    this.readAhead = new ReadAhead(this.reads, this.reader, clock)
    this.coldReads = new ColdReads(
      clock,
      (name) => coldReadThresholdOf(this.state.groups.get(name)),
      (name) => this.state.derived.parentOf(name) ?? name,
    )
    const { queues, index } = this
    const recovered = this.#recover(checkpointPath, bootId, log)
    const { mark } = recovered
    this.rebuilding = recovered.rebuilt && logEndPosition > logFirstPosition
    this.#keeper = this.#makeKeeper(log)
    this.state = this.#keeper.state
    if (this.#isPlain && recovered.mayHaveLostCommits) {
      this.state.noteLoss({ powerLossAtMs: clock.wallMs() }, logEndPosition)
      // The next checkpoint no longer shows the power loss.
      this.#keeper.saveNow()
    }
    this.#bindTopicAttributes()
    this.delayProgress = this.#keeper.delayProgress
    this.#dispatcher = this.#makeDispatcher(mark, log)
    this.#repair = new QueueRepair({ files, queues, delayLevelsMs, log: this.#logCheck })
    this.timers = this.#makeTimers(log)
    if (recovered.rebuilt) this.timers.clear()
    // Only a running replica can have a corrupt entry repaired, so `duty` resumes the replay.
    orWhenCorrupt(undefined, () => this.#replayTo(mark))
    this.#writeBack = new WriteBack({
      clock,
      files: storeFiles,
      queues,
      index,
      dispatcher: this.#dispatcher,
      marks: this.#marks,
      bootId,
      handedOver: mark,
      synced: recovered.synced ?? mark,
      intervals: options.intervals ?? DEFAULT_INTERVALS,
    })
    this.#scrub = new QueueScrub(this.#repair, logFirstPosition, this.#logCheck)
    if (recovered.unread) requestLegacyScan(disk, rootDirectory)
    this.#legacyScan = this.#makeLegacyScan(log)
    // Data that a killed process left unsynced is synced later, in the background.
    if (recovered.synced === undefined) this.#writeBack.settle()
    else this.#writeBack.flushAll()
    if (!this.#unreplayed) orWhenCorrupt(undefined, () => this.#keeper.takeSnapshot(mark.position))
    this.#reportAt = mark.position + PROGRESS_STEP_BYTES
    storeFiles.moveTo(arena, options.writer)
  }

  /**
   * Dispatches up to `maxEntries` committed entries; true if there were any. After a LedgerError
   * `CORRUPT` the thread must exit.
   */
  duty(maxEntries: number = DEFAULT_DUTY_ENTRIES): boolean {
    this.#files.poll()
    return this.reads.blocking('dispatch', () => this.#dispatch(maxEntries))
  }

  #dispatch(maxEntries: number): boolean {
    if (!this.#followLogStart() || !this.mayDispatch) return false
    const before = this.#dispatcher.position
    try {
      if (this.#unreplayed !== undefined) {
        this.#replayTo(this.#unreplayed)
        this.#listener.onReplaced('replay')
      }
      this.#keeper.takeSnapshot(before)
      const hasDispatched = this.#dispatcher.duty(maxEntries)
      if (this.#isBlocked) this.#options.log?.('dispatch resumed after a repair')
      this.#isBlocked = false
      if (!hasDispatched) return false
      this.#keeper.takeSnapshot(this.#dispatcher.position)
    } catch (error) {
      if (!this.#followLogStart()) return false
      this.#waitForSpace(error)
      this.#stuck = true
      this.#isBlocked = error instanceof CorruptLogError
      return false
    }
    if (before < this.#options.logEndPosition) this.#report()
    return true
  }

  /** False when the last run was killed or crashed. */
  get lastExitWasClean(): boolean {
    return this.#marks.lastExitWasClean
  }

  /** Dispatch is blocked by a full disk or a corrupt entry, until a `tick` succeeds. */
  get stuck(): boolean {
    return this.#stuck || (this.#lacksSpace && this.#files.isFull)
  }

  /** The last attempt to dispatch has met an unreadable entry. */
  get isBlocked(): boolean {
    return this.#isBlocked
  }

  /** False while dispatch is stuck, or waits for the writer. */
  get mayDispatch(): boolean {
    return !this.#stuck && !this.#files.isFull
  }

  /** Sends new jobs to the writer. Call it at the end of every round. */
  flushJobs(): void {
    this.#files.flush()
  }

  /** The next round has results of the writer to take, or jobs to send. */
  get hasWriterNews(): boolean {
    return this.#files.hasNews
  }

  /** Jobs wait for the log's sync. Nobody rings for that, so the next round should come soon. */
  get awaitsLog(): boolean {
    return this.#files.awaitsLog
  }

  /** The memory of the jobs that the writer has not finished. */
  get unwrittenBytes(): number {
    return this.#files.pendingBytes
  }

  /** For retention: durably removes a file of a plain log, in the background. */
  readonly removeLogFile = (path: string): void => void this.#files.release(path)

  /** Everything that is committed now has been dispatched. */
  get caughtUp(): boolean {
    return this.#dispatcher.position >= this.#options.arena.committed
  }

  get dispatchedPosition(): number {
    return this.#dispatcher.position
  }

  /** The store may contain the entries up to here, so the log must not be truncated below it. */
  get derivedPosition(): number {
    return Math.max(
      this.dispatchedPosition,
      this.#keeper.derivedPosition,
      this.timers.savedPosition,
    )
  }

  get committedPosition(): number {
    return this.#options.arena.committed
  }

  get appendedPosition(): number {
    return this.#options.arena.appended
  }

  get undispatchedBytes(): number {
    return Math.max(0, this.#options.arena.committed - this.#dispatcher.position)
  }

  get unsyncedBytes(): number {
    const { appended, durable } = this.#options.arena
    return Math.max(0, appended - durable)
  }

  /**
   * Does a bounded amount of write-back. Call it every turn. `idle`: no other work is pending.
   * Returns true to request another turn immediately; otherwise one turn per second is enough.
   */
  tick(nowMs: number, idle: boolean): boolean {
    const { corruption } = this.queues
    if (corruption !== undefined) {
      const advice = 'start the broker again to rebuild the consume queues from the log'
      throw new LedgerError('CORRUPT', `${corruption.message}; ${advice}`, { cause: corruption })
    }
    if (this.#lacksSpace && Math.abs(nowMs - this.#lackedAtMs) < SPACE_RETRY_MS) return false
    this.#lackedAtMs = nowMs
    const files = this.#files
    try {
      files.poll()
      if (this.#lacksSpace) files.retry()
      const isSaving = this.#keeper.tick(nowMs)
      const more = this.#writeSome(nowMs, idle)
      files.flush()
      if (files.noSpace !== undefined) throw files.noSpace
      if (this.#lacksSpace) this.#resume()
      return more || isSaving
    } catch (error) {
      this.#waitForSpace(error)
      return false
    }
  }

  #writeSome(nowMs: number, idle: boolean): boolean {
    this.timers.tick(nowMs, this.#dispatcher.position)
    if (idle && this.caughtUp) {
      this.reads.blocking('scrub', () => {
        this.#scrub.tick(nowMs, this.queues.logMinPosition, this.#dispatcher.position)
        this.#legacyScan?.tick(nowMs, this.queues.logMinPosition)
      })
    }
    return this.#writeBack.tick(nowMs, idle)
  }

  #resume(): void {
    this.#lacksSpace = false
    this.#stuck = false
    if (!this.#waitsForRepair) this.#options.log?.('dispatch resumed: the disk has space again')
    this.#waitsForRepair = false
  }

  /**
   * Blocks dispatch on a transient failure: a full disk, or a corrupt log entry that other replicas
   * can repair. Until its bounded buffers fill up, dispatch continues in memory.
   */
  #waitForSpace(error: unknown): void {
    if (error instanceof CorruptLogError) {
      if (!this.#lacksSpace && !this.#isBlocked)
        this.#options.log?.(
          `dispatch is waiting for a repair: ${error.message}`,
          'store.dispatch_blocked',
          { position: this.#dispatcher.position },
        )
      this.#lacksSpace = true
      this.#waitsForRepair = true
      return
    }
    if (!isNoSpace(error)) throw error
    if (this.#lacksSpace) return
    this.#lacksSpace = true
    this.#options.log?.(
      `writing consume queues, key index and metadata failed; waiting for disk space: ${(error as Error).message}`,
      'store.out_of_space',
      { path: this.#options.rootDirectory },
    )
  }

  /** Queries the key index; the newest message comes first. A corrupt one is never absent. */
  findByKey(
    topic: string,
    key: string,
    maxCount: number,
    beginMs = 0,
    endMs: number = Number.MAX_SAFE_INTEGER,
    page?: KeyPage,
  ): IndexedMessage[] {
    const offsets = this.index.query(topic, key, maxCount, beginMs, endMs, page)
    const current = offsets.filter(
      (offset) => offset >= this.keysFromPosition && !this.state.deletions.covers(topic, offset),
    )
    return current.map((offset) => this.reader.indexed(offset))
  }

  /**
   * Corrects a wrong unit from its message in the log. False if the log lacks the message or is
   * unreadable there.
   */
  repairUnit(topic: string, queueId: number, queueOffset: number): boolean {
    const queue = this.queues.find(topic, queueId)
    if (queue === undefined) return false
    return this.reads.blocking('repair', () => this.#repairUnit(queue, queueOffset))
  }

  #repairUnit(queue: ConsumeQueue, queueOffset: number): boolean {
    if (this.#repair.repairUnit(queue, queueOffset, this.#dispatcher.position)) return true
    const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
    if (this.#legacyScan === undefined || !queue.unitAt(queueOffset, unit)) return false
    return this.#legacyScan.scanAt(unit.physicalOffset)
  }

  /** Verifies every unit against the log in one blocking pass. For tests and tools. */
  scrubQueues(): void {
    const scrub = new QueueScrub(
      this.#repair,
      this.queues.logMinPosition,
      this.#options.log ?? (() => {}),
    )
    scrub.step(Number.POSITIVE_INFINITY, this.#dispatcher.position)
  }

  /** The first position that readers see. Everything below is deleted, or about to be. */
  get logFirstPosition(): number {
    return this.queues.logMinPosition
  }

  set logFirstPosition(position: number) {
    this.queues.logMinPosition = position
    this.reader.firstPosition = position
    this.state.deletions.forgetBelow(position)
    this.#options.files.forget?.(0)
  }

  /** Recovery of this store may read the log from here on, so retention must not delete it. */
  get neededFromPosition(): number {
    if (this.#keeper.lacking) return 0
    const { savedPosition } = this.#keeper
    const { syncedPosition } = this.#writeBack
    const stateNeeds = this.#dispatcher.stateEnd > savedPosition
    return stateNeeds ? Math.min(syncedPosition, savedPosition) : syncedPosition
  }

  /**
   * Retention may delete the log below this position: recovery does not need that part, it holds no
   * pending timer or delayed message, its history is in packs, and a later snapshot of the tables
   * serves replicas that start without it.
   */
  get deletableTo(): number {
    const kept = Math.min(this.neededFromPosition, this.timers.oldestPosition)
    const needed = Math.min(kept, this.oldestDelayedPosition)
    const { history } = this.state
    return this.#isPlain ? needed : Math.min(needed, this.keptForSnapshotFrom, history.packedTo)
  }

  /** The position of the newest snapshot, which stays until the next. A plain log has none. */
  get keptForSnapshotFrom(): number {
    return this.#isPlain ? Number.POSITIVE_INFINITY : this.state.snapshotPosition
  }

  /** The position of the oldest pending message with a delay level; Infinity if there is none. */
  get oldestDelayedPosition(): number {
    return oldestDelayedPosition(this.queues, this.state)
  }

  /** The highest delay level that has a queue, whether or not it is still configured. */
  get storedDelayLevels(): number {
    return storedDelayLevels(this.queues)
  }

  /** Raises `neededFromPosition` in the next turns, as far as possible. */
  syncSoon(): void {
    this.#writeBack.syncSoon()
    this.#keeper.saveSoon()
  }

  /** Plain mode: applies a record that is not in any log. */
  applyHere(record: StateRecord): void {
    assert(this.#isPlain, 'in Raft mode, state records must come from the log')
    this.reads.blocking('dispatch', () => this.#keeper.applyHere(record, this.#dispatcher.position))
  }

  get #isPlain(): boolean {
    return this.#options.files.plain?.isWholeLog ?? false
  }

  /** The tables lack records that are deleted from the log, so they need a snapshot. */
  get lacksState(): boolean {
    return this.#keeper.lacking
  }

  /** A rebuilt queue whose messages have all left the log is unknown until a snapshot names it. */
  get mayLackQueues(): boolean {
    if (this.lacksState) return true
    return this.logFirstPosition > 0 && this.dispatchedPosition < this.#options.logEndPosition
  }

  /**
   * Writes and syncs everything. False: it waits for the writer or the log, so call it again.
   * Throws LedgerError `DISK_FULL` or `DISK_FAILED`; then call `abandon`.
   */
  close(): boolean {
    const files = this.#files
    files.poll()
    if (!this.#isClosing) {
      this.#isClosing = true
      files.retry()
      // Syncing many queues may exceed the shutdown timeout.
      this.#writeBack.flushAll()
      this.#writeBack.settle()
      this.#keeper.saveNow()
      this.timers.save(this.#dispatcher.position)
      files.add({ kind: 'close' })
    }
    files.flush()
    if (files.hasRetryFailed) throw files.noSpace
    if (!files.isIdle) return false
    this.queues.close()
    this.#options.files.plain?.close()
    this.#marks.noteCleanExit()
    return true
  }

  /** Closes every file without writing, like a crash. For a thread that exits on an error. */
  abandon(): void {
    this.#files.abandon()
    this.#options.files.plain?.close()
  }

  #recover(
    checkpointPath: string,
    bootId: string,
    log: EventLog,
  ): RecoveryResult & { readonly mayHaveLostCommits: boolean } {
    const checkpoint = new CheckpointFile(checkpointPath, this.#options.disk)
    checkpoint.close()
    const { logFirstPosition, logEndPosition, lightQueues = false } = this.#options
    const { asyncFlush = false, eagerQueues = DEFAULT_EAGER_QUEUES } = this.#options
    const lostPower = checkpoint.found?.bootId !== bootId
    const mayHaveLostCommits = asyncFlush && lostPower && !this.lastExitWasClean
    const result = recoverStore({
      queues: this.queues,
      index: this.index,
      checkpoint: checkpoint.found,
      bootId,
      logFirstPosition,
      logEndPosition,
      logTerms: this.#options.logTerms,
      isPlain: this.#isPlain,
      needsLightQueues: lightQueues,
      mayHaveStaleUnits: mayHaveLostCommits || (this.#isPlain && !this.lastExitWasClean),
      lastExitWasClean: this.lastExitWasClean,
      eagerQueues,
      log,
      found: findLegacyPart(this.#options, this.queues, log),
    })
    // Without a checkpoint, the last run was that of another broker.
    return { ...result, mayHaveLostCommits: mayHaveLostCommits && checkpoint.found !== undefined }
  }

  /** Replays tables and timers from their files up to the checkpoint. Idempotent. */
  #replayTo(mark: DispatchMark): void {
    this.#unreplayed = mark
    this.#keeper.catchUp(this.logFirstPosition, Math.min(mark.position, mark.stateEnd))
    this.queues.followTopics()
    this.timers.catchUp(mark.position)
    this.#unreplayed = undefined
  }

  #bindTopicAttributes(): void {
    const { queues, state } = this
    queues.isBatchTopic = (topic) => isBatchTopic(state.topics.get(topic))
    queues.isDeduplicatedTopic = (topic) => isDeduplicated(state.topics.get(topic))
    queues.historyFirstOffset = (topic, queueId) => {
      const row = state.history.topics.get(topic)
      // Until the first offsets are recorded, the log has all of the history.
      if (row === undefined || row.trimmedRetentionMs === 0) return Number.POSITIVE_INFINITY
      return row.firstOffsets.get(queueId) ?? 0
    }
  }

  #makeTimers(log: EventLog): WaitingTimers {
    const { queues, reader } = this
    const parts = { storeFiles: this.#files, repair: this.#repair, dispatcher: this.#dispatcher }
    return new WaitingTimers({ ...this.#options, ...parts, queues, reader, log })
  }

  #makeLegacyScan(log: EventLog): LegacyLogScan | undefined {
    const { plain } = this.#options.files
    if (plain === undefined) return undefined
    // In plain mode the log keeps growing, but dispatch verifies the new messages.
    const { firstPosition, endPosition } = plain
    const { rootDirectory, clock } = this.#options
    const repair = this.#repair
    return new LegacyLogScan({
      rootDirectory,
      files: this.#files,
      clock,
      repair,
      firstPosition,
      endPosition,
      log,
    })
  }

  #makeDispatcher({ position, stateEnd, term }: DispatchMark, log: EventLog): Dispatcher {
    const { arena, files, work, delayLevelsMs = DEFAULT_DELAY_LEVELS_MS } = this.#options
    const { queues, index, seenKeys, recentLog } = this
    return new Dispatcher({
      arena,
      files,
      queues,
      index,
      listener: this.#dispatchListener(),
      delayLevelsMs,
      position,
      stateEnd,
      term,
      plans: work && new EntryPlans(work),
      seenKeys,
      recentLog,
      log,
    })
  }

  #makeKeeper(log: EventLog): StateKeeper {
    const { rootDirectory } = this.#options
    const files = this.#files
    const directory = join(rootDirectory, 'config')
    const isPlain = this.#isPlain
    return new StateKeeper(
      { ...this.#options, directory, isPlain, files, log },
      {
        replay: (from, to) => this.#dispatcher.replayState(from, to),
        deleteQueues: (topic, endPosition) => this.#deleteQueues(topic, endPosition),
        raiseQueue: (...raised) => this.queues.raise(...raised),
        onRecord: (record, ...place) => {
          if (record.kind === 'topic') this.queues.followTopics(record.config.topicName)
          if (record.kind === 'deleteGroup') this.coldReads.forget(record.group)
          this.#listener.onRecord(record, ...place)
        },
        onStateReplaced: () => {
          this.queues.followTopics()
          this.#listener.onReplaced('snapshot')
        },
      },
    )
  }

  /** A reset deletes the log's files under a check, which must not report them as corrupt. */
  readonly #logCheck: EventLog = (...event) => {
    const start = this.#options.logStart?.() ?? this.#logStart
    const isReset = start === LOG_RESETTING || start !== this.#logStart
    if (!isReset || event[1] !== 'store.check_incomplete') this.#options.log?.(...event)
  }

  /** Returns false while the log is being reset and must not be read. */
  #followLogStart(): boolean {
    const start = this.#options.logStart?.() ?? this.#logStart
    if (start === this.#logStart) return start !== LOG_RESETTING
    this.#logStart = start
    if (start === LOG_RESETTING) return false
    this.#restartAt(start)
    return true
  }

  /**
   * The log was reset to start at `position`, because no replica has the entries that this one
   * lacks.
   */
  #restartAt(position: number): void {
    this.logFirstPosition = position
    this.recentLog.clear()
    // The legacy files are no longer contiguous with the Raft log.
    this.#options.files.plain?.removeBelow(position, this.removeLogFile)
    if (this.#unreplayed !== undefined) this.#keeper.logBeginsAt(position)
    // Raft resets no log below `derivedPosition`.
    if (this.#dispatcher.position <= position) {
      this.#keeper.logBeginsAt(position)
      this.queues.clear()
      this.index.clear()
      this.timers.clear()
      this.#dispatcher.beginAt(position)
      this.#writeBack.settle()
    }
    this.#stuck = false
    this.#listener.onReplaced('reset')
  }

  #dispatchListener(): DispatchListener {
    return {
      onMessage: (queue, queueOffset, tagsCode) =>
        this.#listener.onMessage(queue, queueOffset, tagsCode),
      onState: (...record) => this.#keeper.onState(...record),
      onTombstone: (endPosition) => {
        if (this.#keeper.onTombstone(endPosition))
          this.snapshotWantedFrom = Math.max(this.snapshotWantedFrom, endPosition)
      },
      onDelayMark: (...mark) => this.#keeper.onDelayMark(...mark),
      onTimerDone: (queueOffset) => this.timers.add(queueOffset),
      onCarried: (queueOffset) => {
        this.timers.carriedEnd = queueOffset + 1
      },
    }
  }

  #deleteQueues(topic: string, endPosition: number): void {
    if (!this.queues.hasTopic(topic)) return
    this.#writeBack.deleteTopic(topic, endPosition)
    // A plain log has no record that a start could apply again.
    if (this.#isPlain) this.#writeBack.settle()
  }

  #report(): void {
    const { onProgress, logEndPosition } = this.#options
    const { position } = this.#dispatcher
    if (position < this.#reportAt && position < logEndPosition) return
    this.#reportAt = position + PROGRESS_STEP_BYTES
    onProgress?.(Math.min(position, logEndPosition), logEndPosition)
  }
}

function makeReader(options: ResolvedStoreOptions, recent: RecentLog): MessageReader {
  const { arena, files, work, packer, reads, locate } = options
  const filterWork = work && new MessageFilterWork(work)
  const reader = new MessageReader(arena, files, { filterWork, packer, reads, locate, recent })
  reader.firstPosition = options.logFirstPosition
  return reader
}

function queueOptions(
  options: ResolvedStoreOptions,
  files: StoreFiles,
  log: EventLog,
): ConstructorParameters<typeof ConsumeQueues>[0] {
  return {
    directory: join(options.rootDirectory, 'consumequeue'),
    listPath: join(options.rootDirectory, QUEUE_LIST),
    keepsChecksums: true,
    listSlackBytes: options.queueListSlackBytes,
    files,
    random: options.random,
    log,
    ...(options.consumeQueueFileBytes && { fileBytes: options.consumeQueueFileBytes }),
  }
}

function indexOptions(
  options: ResolvedStoreOptions,
  files: StoreFiles,
  log: EventLog,
): ConstructorParameters<typeof KeyIndex>[0] {
  return {
    directory: join(options.rootDirectory, 'index'),
    files,
    clock: options.clock,
    log,
    ...(options.indexSlots && { slots: options.indexSlots }),
    ...(options.indexEntries && { entries: options.indexEntries }),
  }
}
