/** The options of a BrokerStore, and the events that it reports. */
import type { Clock, EventLog, LogTerms, Random } from '@ringledger/base'
import type { MessagePacker, WorkModule } from '@ringledger/hot-path'
import type { Disk } from '@ringledger/io/readers'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'
import type { StateRecord } from '../state/records.ts'
import type { StateLimits } from '../state/replicated-state.ts'
import type { RangeReader } from './cache/range-reader.ts'
import type { Reads } from './cache/reads.ts'
import type { WriteBackIntervals } from './dispatch/write-back.ts'
import type { LocateLog, LogFiles } from './log/log-files.ts'
import type { ConsumeQueue } from './queues/consume-queue.ts'
import type { WriterLink } from './writer/jobs.ts'

export interface StoreListener {
  /**
   * A unit was appended to a queue whose `waiters` is above 0. This is called during dispatch, so
   * respond to clients after the duty.
   */
  onMessage(queue: ConsumeQueue, queueOffset: number, tagsCode: number): void
  /**
   * A committed state record was applied. `state` contains it, and the queues of a deleted topic
   * are gone.
   */
  onRecord(record: StateRecord, position: number, endPosition: number): void
  /**
   * Invalidate cached queues and tables: the log was reset, or a snapshot or a replay replaced the
   * tables. Only a reset leaves a gap in the records that `onRecord` has got.
   */
  onReplaced(cause: 'reset' | 'snapshot' | 'replay'): void
}

export interface BrokerStoreOptions {
  /** storePathRootDir */
  rootDirectory: string
  arena: LogArena
  /** Parses entries in batches; without it they are parsed one by one. */
  work?: WorkModule | undefined
  /** For the pieces of `arena`, `recentLog` and `rangeReader`; without it messages are copied singly. */
  packer?: MessagePacker | undefined
  files: LogFiles
  /** Reads for the store without blocking. Without it, or without `locate`, reads block. */
  rangeReader?: RangeReader
  locate?: LocateLog
  /** Writes for the store after its start. Without it, writes block. */
  writer?: WriterLink | undefined
  /** Memory for the recent log; default: none. */
  recentLog?: SharedArrayBuffer
  /** The log after recovery: where it begins, including a plain part, and its durable end. */
  logFirstPosition: number
  logEndPosition: number
  /** Of the Raft log after recovery. Without them, saved state is checked only against its end. */
  logTerms?: LogTerms | undefined
  /**
   * The current start of the log: `logFirstPosition` unless the log was reset, and LOG_RESETTING
   * during a reset. Called before every duty.
   */
  logStart?: () => number
  /** mappedFileSizeConsumeQueue, default 6,000,000 */
  consumeQueueFileBytes?: number
  /** Open consume queue files, unless `writer` has them; default 256 */
  maxOpenFiles?: number
  /** With up to this many queues a start opens them all; default 1,000. */
  eagerQueues?: number
  /** How many bytes of outdated rows the queue list may always have; default 256 KiB. */
  queueListSlackBytes?: number
  /** flushDiskType=ASYNC_FLUSH: a power loss may lose committed messages. */
  asyncFlush?: boolean
  /** maxHashSlotNum, default 5,000,000 */
  indexSlots?: number
  /** maxIndexNum, default 20,000,000 */
  indexEntries?: number
  /** messageDelayLevel in ms, level 1 first; default Apache's 18 levels */
  delayLevelsMs?: readonly number[]
  /** Light queues are enabled, so those that an older release omitted are built once. */
  lightQueues?: boolean
  limits?: StateLimits
  intervals?: WriteBackIntervals
  /** Holds queues, key index, tables and checkpoints; the real disk by default. */
  disk?: Disk
  clock?: Clock
  random?: Random
  /**
   * Identifies the host's current boot; by default the kernel's boot id. On a disk without `/proc`,
   * every start is treated as one after a power loss.
   */
  bootId?: string
  log?: EventLog
  /**
   * Another broker's queues and key index are reused if its log is at least this long (default 1
   * GiB), and rebuilt otherwise.
   */
  reuseLegacyFromBytes?: number
  /** Reports the progress of dispatch towards the end of the log after a restart. */
  onProgress?: (position: number, endPosition: number) => void
}

/** The options, with defaults applied for disk and clock. */
export interface ResolvedStoreOptions extends BrokerStoreOptions {
  disk: Disk
  clock: Clock
  reads: Reads
}
