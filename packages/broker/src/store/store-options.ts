/** What a BrokerStore is opened with, and the events that it reports. */
import type { Clock, EventLog, Random } from '@ringledger/base'
import type { WorkModule } from '@ringledger/hot-path'
import type { Disk } from '@ringledger/io/readers'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import type { StateRecord } from '../state/records.ts'
import type { StateLimits } from '../state/replicated-state.ts'
import type { WriteBackIntervals } from './dispatch/write-back.ts'
import type { LogFiles } from './log/log-files.ts'
import type { ConsumeQueue } from './queues/consume-queue.ts'

export interface StoreListener {
  /**
   * A unit was appended to a queue whose `waiters` is above 0. This is called within dispatch, so
   * answer clients after the duty.
   */
  onMessage(queue: ConsumeQueue, queueOffset: number, tagsCode: number): void
  /**
   * A committed state record was applied. `state` contains it, and the queues of a deleted topic
   * are gone.
   */
  onRecord(record: StateRecord, position: number, endPosition: number): void
  /**
   * Forget what you remember of queues and tables: the log begins elsewhere, or the tables came
   * from a snapshot.
   */
  onReplaced(): void
}

export interface BrokerStoreOptions {
  /** storePathRootDir */
  rootDirectory: string
  arena: LogArena
  /** Looks at many entries in one call; absent: each is looked at by itself. */
  work?: WorkModule | undefined
  files: LogFiles
  /** The log after recovery: where it begins, including a plain part, and its durable end. */
  logFirstPosition: number
  logEndPosition: number
  /**
   * Where the log begins now: `logFirstPosition`, unless it was dropped and begun again elsewhere;
   * LOG_RESETTING while that is under way. Asked before every duty.
   */
  logStart?: () => number
  /** mappedFileSizeConsumeQueue, default 6,000,000 */
  consumeQueueFileBytes?: number
  /** Open consume queue files, default 256 */
  maxOpenFiles?: number
  /** With up to this many queues a start opens them all; default 1,000. */
  eagerQueues?: number
  /** How many bytes of outdated rows the queue list may always have; default 256 KiB. */
  queueListSlackBytes?: number
  /** flushDiskType=ASYNC_FLUSH: a power loss may take committed messages from the log. */
  asyncFlush?: boolean
  /** maxHashSlotNum, default 5,000,000 */
  indexSlots?: number
  /** maxIndexNum, default 20,000,000 */
  indexEntries?: number
  /** messageDelayLevel in ms, level 1 first; default Apache's 18 levels */
  delayLevelsMs?: readonly number[]
  /** Light queues are on, so those that an older release left out are built once. */
  lightQueues?: boolean
  limits?: StateLimits
  intervals?: WriteBackIntervals
  /** Holds queues, key index, tables and checkpoints; the real disk by default. */
  disk?: Disk
  clock?: Clock
  random?: Random
  /**
   * Identifies this run of the machine; by default the kernel's id. On a disk without `/proc` every
   * start then counts as one after a power loss.
   */
  bootId?: string
  log?: EventLog
  /**
   * Queues and key index that another broker left are kept when its log is at least this long,
   * default 1 GiB; for a shorter log they are built again.
   */
  useFoundFromBytes?: number
  /** After a restart: how far dispatch is on its way to where the log ended. */
  onProgress?: (position: number, endPosition: number) => void
}

/** The options with their defaults for what the store needs of its environment. */
export interface ResolvedStoreOptions extends BrokerStoreOptions {
  disk: Disk
  clock: Clock
}
