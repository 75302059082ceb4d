/**
 * Builds the consume queues, key index, tables and checkpoint of a plain store from its messages,
 * in log order. Apache's broker could rebuild the queues itself, but 4.9.4 reads the delay progress
 * from them first, a queue whose messages have all expired would restart at 0, and 5.4.0 would read
 * the whole log at its first start. Invariants: `save` is durable, and a builder that resumes from
 * it produces the same queues, index and tables; exactly the undelivered delayed messages are
 * pending.
 */
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { type EventLog, LedgerError, SYNC_ONLY_FLAGS } from '@ringledger/base'
import {
  type Disk,
  DiskError,
  NamedDirectories,
  NodeDisk,
  OpenMode,
  replaceFile,
  withFile,
} from '@ringledger/io/readers'
import { CQ_FILLER_SIZE, MessageSysFlag, SystemTopic, setInt64 } from '@ringledger/protocol'
import { HISTORY_RETENTION, isBatchTopic, withoutHistory } from '../../state/configs.ts'
import {
  DEFAULT_DELAY_LEVELS_MS,
  levelOfMark,
  queueOffsetOfMark,
} from '../../state/delay-levels.ts'
import { DelayProgress } from '../../state/delay-progress.ts'
import { KEPT_POSITION_GROUP } from '../../state/kept-position.ts'
import { decodeStateRecord } from '../../state/records.ts'
import { ReplicatedState } from '../../state/replicated-state.ts'
import { StateFiles } from '../../state/state-files.ts'
import { EntryPlan, PlanKind } from '../entries/entry-plan.ts'
import { KeyIndex } from '../index/key-index.ts'
import { ConsumeQueues } from '../queues/consume-queues.ts'
import { setQueueFileTimes } from '../queues/queue-file-times.ts'
import { StoppedQueues } from '../queues/stopped-queues.ts'
import type { IndexMark } from '../writer/checkpoint-file.ts'
import { StoreFiles } from '../writer/store-files.ts'

export interface PlainStoreBuilderOptions {
  /** The store that is being built. Its commit log is written elsewhere. */
  readonly rootDirectory: string
  /** The stopped store that the messages come from. It is only read. */
  readonly sourceDirectory: string
  readonly consumeQueueFileBytes: number
  readonly indexSlots: number
  readonly indexEntries: number
  /** messageDelayLevel in ms; default Apache's 18 levels. */
  readonly delayLevelsMs?: readonly number[]
  /** The position of the new log's first byte. */
  readonly logFirstOffset: number
  /** Where to continue. `endOffset`: the end of the new log when `mark` was saved. */
  readonly resume?: { readonly mark: BuilderMark; readonly endOffset: number }
  /** Timer messages get no queue. They stay in the log, but are never delivered. */
  readonly dropTimers?: boolean
  readonly log?: EventLog
}

/** The state to save in addition to the files; plain JSON. */
export interface BuilderMark {
  readonly index: IndexMark
  /** Marks of delayed messages that were delivered before an earlier one of their level. */
  readonly deliveredEarly: readonly number[]
  readonly lastStoreTimestampMs: number
}

export interface BuiltStore {
  readonly queues: number
  readonly units: number
  /** Queues whose messages are all gone from the log. They keep their next offset. */
  readonly expiredQueues: number
  /** Delayed messages that are still to be delivered. */
  readonly delayedPending: number
  /** Queues that had more units in the source than the log has messages; one line each. */
  readonly shortQueues: readonly string[]
}

/**
 * The unit of an already delivered delayed message gets this size. Apache cannot decode such a
 * message and skips the unit.
 */
const DELIVERED_UNIT_BYTES = 8
const APACHE_CHECKPOINT_BYTES = 4096
const BATCH_QUEUES = 'batchconsumequeue'
/** Files in the source's `config/` that do not fit a store with other offsets. */
const LEFT_OUT = /^(timercheck.*|ringledger-old-queues\.json|.*\.tmp)$/
/** The builder is a tool for stopped stores, and always works on real files. */
const disk: Disk = new NodeDisk()

export class PlainStoreBuilder {
  readonly #options: PlainStoreBuilderOptions
  readonly #queues: ConsumeQueues
  readonly #index: KeyIndex
  readonly #stateFiles: StateFiles
  readonly #state: ReplicatedState
  readonly #tablesApplied: number
  readonly #delayProgress = new DelayProgress()
  readonly #deliveredEarly: Set<number>
  readonly #sourceQueues: StoppedQueues
  readonly #plan: EntryPlan
  /**
   * Topics with batch queues: those of the source, and those whose batches were seen. Apache does
   * not start when one of them has an ordinary queue.
   */
  readonly #batchTopics: Set<string>
  #lastStoreTimestampMs: number

  /** @throws LedgerError CORRUPT when the source's tables cannot be read, DISK_FULL, DISK_FAILED */
  constructor(options: PlainStoreBuilderOptions) {
    const { rootDirectory, sourceDirectory, resume, logFirstOffset } = options
    const log = options.log ?? (() => {})
    this.#options = options
    const files = new StoreFiles()
    this.#queues = new ConsumeQueues({
      directory: join(rootDirectory, 'consumequeue'),
      fileBytes: options.consumeQueueFileBytes,
      isForApache: true,
      files,
      log,
    })
    this.#plan = new EntryPlan(this.#queues, options.delayLevelsMs ?? DEFAULT_DELAY_LEVELS_MS)
    this.#batchTopics = new Set(disk.list(join(sourceDirectory, BATCH_QUEUES)))
    this.#index = new KeyIndex({
      directory: join(rootDirectory, 'index'),
      slots: options.indexSlots,
      entries: options.indexEntries,
      files,
      log,
    })
    this.#queues.logMinPosition = logFirstOffset
    if (resume === undefined) {
      this.#queues.clear()
      this.#index.clear()
      copyTables(join(sourceDirectory, 'config'), join(rootDirectory, 'config'))
    } else {
      this.#queues.recover(resume.endOffset, false)
      this.#index.recover(resume.mark.index, false)
    }
    this.#stateFiles = new StateFiles(join(rootDirectory, 'config'), log)
    this.#state = new ReplicatedState(this.#stateFiles.load())
    // The new store has no Raft log, and other positions.
    this.#stateFiles.derivedFrom = { position: 0 }
    this.#tablesApplied = this.#state.appliedPosition
    this.#deliveredEarly = new Set(resume?.mark.deliveredEarly)
    this.#lastStoreTimestampMs = resume?.mark.lastStoreTimestampMs ?? 0
    this.#sourceQueues = new StoppedQueues(join(sourceDirectory, 'consumequeue'))
  }

  /**
   * Adds the message `bytes[offset, offset + sizeBytes)`, which is at `physicalOffset` of the new
   * log. `wasPlain`: it comes from a plain log, so the topic's batch queue already has it. @throws
   * LedgerError CORRUPT if it is corrupt, BAD_REQUEST if no queue can hold it
   */
  addMessage(
    bytes: Buffer,
    view: DataView,
    offset: number,
    sizeBytes: number,
    physicalOffset: number,
    wasPlain: boolean,
  ): void {
    const plan = this.#plan
    const problem = plan.parsePlain(bytes, view, offset, physicalOffset, sizeBytes, false)
    if (problem !== '') {
      throw new LedgerError('CORRUPT', `offset ${physicalOffset}: found ${problem}`)
    }
    if (plan.kind === PlanKind.SKIPPED) return
    if (plan.kind === PlanKind.MESSAGE) this.#addUnit(wasPlain)
    const { storeTimestampMs } = plan.message
    for (let key = 0; key < plan.keyCount; key++) {
      this.#index.put(plan.keyHashes[key]!, physicalOffset, storeTimestampMs)
    }
  }

  /** Applies a state record from the source's log. */
  applyRecord(text: string, position: number, endPosition: number): void {
    const record = decodeStateRecord(text)
    if (record.kind === 'deleteTopic') {
      this.#queues.deleteTopic(record.topic)
      this.#queues.removeDeleted()
    }
    this.#state.apply(record, position, endPosition)
  }

  /** Applies the mark of a delivered delayed message; other numbers are ignored. */
  applyDelayMark(mark: number, position: number, endPosition: number): void {
    const level = levelOfMark(mark)
    if (level === 0) return
    const progressOf = (of: number): number => this.#state.delayOffset(of)
    if (queueOffsetOfMark(mark) >= progressOf(level)) this.#deliveredEarly.add(mark)
    if (position < this.#state.appliedPosition) return
    const moved = this.#delayProgress.fold(mark, progressOf)
    if (moved === undefined) return
    this.#state.apply({ kind: 'delay', entries: [moved] }, position, endPosition)
    this.#deliveredEarly.delete(mark)
  }

  /** Everything that was added so far is durable on return. */
  save(): BuilderMark {
    this.#index.flush()
    this.#queues.sync()
    if (this.#state.appliedPosition !== this.#tablesApplied) this.#stateFiles.save(this.#state)
    return {
      index: this.#index.mark,
      deliveredEarly: [...this.#deliveredEarly],
      lastStoreTimestampMs: this.#lastStoreTimestampMs,
    }
  }

  /**
   * Completes the store, durably on return. The log must be complete. May be repeated after a
   * crash.
   */
  finish(sourceEnd: number): BuiltStore {
    const { expiredQueues, shortQueues } = this.#keepEnds(sourceEnd)
    const delayedPending = this.#settleDelays()
    const batches = join(this.#options.sourceDirectory, BATCH_QUEUES)
    const target = join(this.#options.rootDirectory, BATCH_QUEUES)
    copyBatchQueues(batches, target)
    this.save()
    this.#dropHistories()
    this.#dropPositions()
    this.#removeOurs()
    syncFiles(join(this.#options.rootDirectory, 'config'))
    syncFiles(target)
    setQueueFileTimes(disk, this.#options.rootDirectory)
    this.#writeCheckpoint()
    const { units, queues } = this.#queues.totals
    return { queues, units, expiredQueues, delayedPending, shortQueues }
  }

  close(): void {
    this.#index.flush()
    this.#queues.close()
  }

  /** Closes every file and writes nothing, as a crash would. */
  abandon(): void {
    this.#queues.abandon()
  }

  #addUnit(wasPlain: boolean): void {
    const { message, topic, topicText, alsoIn } = this.#plan
    const { queueId, queueOffset, physicalOffset, sizeBytes } = message
    const name = topic?.topic ?? topicText
    this.#lastStoreTimestampMs = message.storeTimestampMs
    if (this.#options.dropTimers === true && name === SystemTopic.TIMER) return
    const isBatch = (message.sysFlag & MessageSysFlag.INNER_BATCH) !== 0
    if (isBatch) this.#batchTopics.add(name)
    if (this.#hasBatchQueues(name)) {
      // The copied batch queue has the units already.
      if (wasPlain) return
      throw new LedgerError(
        'BAD_REQUEST',
        `${name} has batch queues, and message ${queueOffset} of its queue ${queueId} was written in DLedger mode`,
      )
    }
    const tagsCode = this.#tagsCode(name)
    const queue = topic?.queues.get(queueId) ?? this.#queues.obtain(name, queueId)
    queue.append(queueOffset, physicalOffset, sizeBytes, tagsCode)
    for (const also of alsoIn) {
      // In DLedger mode only Apache's broker adds a message to further queues, so follow the
      // source.
      const isShown = this.#sourceQueues.unitAt(also.topic, also.queueId, also.queueOffset)
      if (!wasPlain && isShown === undefined) continue
      const { topic: lmq, queueId: lmqId, queueOffset: lmqOffset } = also
      this.#queues.append(lmq, lmqId, lmqOffset, physicalOffset, sizeBytes, tagsCode)
    }
  }

  #hasBatchQueues(topic: string): boolean {
    if (this.#batchTopics.has(topic)) return true
    return isBatchTopic(this.#state.topics.get(topic))
  }

  /** A delayed message keeps its delivery time, even if the levels have changed since. */
  #tagsCode(topic: string): number {
    const { message, tagsCode } = this.#plan
    if (topic !== SystemTopic.SCHEDULE) return tagsCode
    const given = this.#sourceQueues.unitAt(topic, message.queueId, message.queueOffset)
    return given?.sizeBytes === message.sizeBytes ? given.tagsCode : tagsCode
  }

  /** A queue whose messages have all expired continues at its offset, not at 0. */
  #keepEnds(sourceEnd: number): { expiredQueues: number; shortQueues: string[] } {
    const shortQueues: string[] = []
    let expiredQueues = 0
    const belowLog = Math.max(0, this.#options.logFirstOffset - 1)
    for (const { topic, queueId, maxOffset, lastUnit } of this.#sourceQueues.ends(sourceEnd)) {
      const ours = this.#queues.maxOffset(topic, queueId)
      if (ours >= maxOffset) continue
      if (this.#options.dropTimers === true && topic === SystemTopic.TIMER) continue
      if (this.#hasBatchQueues(topic)) continue
      if (ours > 0 || lastUnit.physicalOffset >= this.#options.logFirstOffset) {
        shortQueues.push(
          `${topic}/${queueId} ends at offset ${ours}, but the source queue at ${maxOffset}`,
        )
        continue
      }
      this.#queues.append(topic, queueId, maxOffset - 1, belowLog, 1, 0)
      expiredQueues++
    }
    return { expiredQueues, shortQueues }
  }

  /**
   * Apache's broker reads a level's queue from its saved progress, and skips units that it cannot
   * decode. Messages that were delivered out of order get such a unit.
   */
  #settleDelays(): number {
    let pending = 0
    this.#queues.forEachQueueOf(SystemTopic.SCHEDULE, (queue) => {
      const from = this.#state.delayOffset(queue.queueId + 1)
      pending += Math.max(0, queue.maxOffset - Math.max(from, queue.minOffset))
    })
    for (const mark of this.#deliveredEarly) {
      const level = levelOfMark(mark)
      const queueOffset = queueOffsetOfMark(mark)
      const queue = this.#queues.find(SystemTopic.SCHEDULE, level - 1)
      const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
      if (queue === undefined || queueOffset < this.#state.delayOffset(level)) continue
      if (!queue.unitAt(queueOffset, unit) || unit.sizeBytes === CQ_FILLER_SIZE) continue
      queue.rewriteUnit(queueOffset, unit.physicalOffset, DELIVERED_UNIT_BYTES, unit.tagsCode)
      pending--
    }
    return pending
  }

  /** Otherwise a later migration would start histories, on replicas that may have no bucket. */
  #dropHistories(): void {
    const topics = [...this.#state.topics.values()]
    const kept = topics.filter(({ attributes }) => HISTORY_RETENTION in attributes)
    for (const config of kept) this.#state.change({ kind: 'topic', config: withoutHistory(config) })
    if (kept.length > 0) this.#stateFiles.save(this.#state)
  }

  /**
   * The messages have moved to lower positions. After another migration, retention would delete
   * unconsumed ones, and a consumer group would start after some that followed its creation.
   */
  #dropPositions(): void {
    const state = this.#state
    const created = [...state.groups.values()].filter(({ creation }) => creation !== undefined)
    if (created.length === 0 && !state.hasOffsets(SystemTopic.STATE, KEPT_POSITION_GROUP)) return
    state.change({ kind: 'deleteGroup', group: KEPT_POSITION_GROUP, cleanOffset: true })
    for (const config of created) {
      const creation = { atMs: 0, ...config.creation, position: this.#options.logFirstOffset }
      // Only the record that creates a consumer group sets its creation.
      state.change({ kind: 'deleteGroup', group: config.groupName, cleanOffset: false })
      state.change({ kind: 'group', config: { ...config, creation } })
    }
    this.#stateFiles.save(state)
  }

  #removeOurs(): void {
    const directory = join(this.#options.rootDirectory, 'config')
    for (const name of disk.list(directory)) {
      if (name.startsWith('ringledger-')) disk.remove(join(directory, name))
    }
  }

  #writeCheckpoint(): void {
    const bytes = Buffer.alloc(APACHE_CHECKPOINT_BYTES)
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    setInt64(view, 0, this.#lastStoreTimestampMs)
    setInt64(view, 8, this.#lastStoreTimestampMs)
    setInt64(view, 16, this.#index.lastUpdateTimestampMs)
    replaceFile(disk, join(this.#options.rootDirectory, 'checkpoint'), bytes)
  }
}

function copyBatchQueues(from: string, to: string): void {
  if (!disk.exists(from)) return
  const directories = new NamedDirectories(disk, to, true)
  for (const topic of disk.list(from)) copyAll(join(from, topic), directories.pathOf(topic))
}

function copyTables(from: string, to: string): void {
  disk.removeAll(to)
  copyAll(from, to, (path) => path === from || !LEFT_OUT.test(path.slice(from.length + 1)))
}

/** Keeps the times and permissions of the files. Does nothing if `from` does not exist. */
function copyAll(from: string, to: string, filter: (path: string) => boolean = () => true): void {
  if (!disk.exists(from)) return
  try {
    cpSync(from, to, { recursive: true, preserveTimestamps: true, filter })
  } catch (error) {
    const { code = 'UNKNOWN', message } = error as NodeJS.ErrnoException
    throw new DiskError('copy', from, code, message)
  }
}

function syncFiles(path: string): void {
  const stats = disk.stat(path)
  if (stats === undefined) return
  if (stats.isDirectory) {
    for (const name of disk.list(path)) syncFiles(join(path, name))
    disk.syncDirectory(path)
  } else {
    const mode = SYNC_ONLY_FLAGS === 'r' ? OpenMode.READ : OpenMode.WRITE
    withFile(disk, path, mode, (file) => file.syncMetadata())
  }
}
