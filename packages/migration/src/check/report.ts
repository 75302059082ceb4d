/**
 * The format and version of a store check's report. Plain data, because reports are exchanged
 * between hosts as JSON.
 */
import type { StateProblem } from '@ringledger/plain-log'

/** To be raised with every change that an older comparison would misread. */
export const REPORT_VERSION = 1

/** A stored message, described so that a person can find it again. */
export interface MessageNote {
  /** The physical offset. */
  readonly offset: number
  readonly topic: string
  readonly queueId: number
  readonly queueOffset: number
  readonly storeTimeMs: number
}

/** A digest of everything in the file below `offset`, or of the one message that begins there. */
export interface Mark {
  /** Offset in the log, not in the file. */
  readonly offset: number
  /** xxhash64, 16 hexadecimal digits. */
  readonly digest: string
  /** Where the message begins that has the byte before `offset`. */
  readonly messageAt?: number
}

/** Bytes inside the log that are not a valid message. */
export interface CorruptionNote {
  readonly offset: number
  /** The result of the check of these bytes. */
  readonly reason: string
  /** Where valid messages resume; undefined if none follows in this file. */
  readonly resumesAt?: number
}

export interface FileReport {
  readonly name: string
  /** Offset of its first byte. */
  readonly offset: number
  readonly sizeBytes: number
  /** Where the file's data ends. Padding, zeros or invalid bytes follow. */
  readonly endOffset: number
  /** Why the data ends there. */
  readonly end: 'blank' | 'unused' | 'leftover' | 'damaged'
  /** Digest of the data, from the file's first byte up to `endOffset`. */
  readonly digest: string
  /**
   * Digests of the data up to certain offsets, ascending: every `MARK_EVERY_BYTES`, and at the
   * requested offsets.
   */
  readonly marks: readonly Mark[]
  readonly messages: number
  readonly damage: readonly CorruptionNote[]
  /**
   * Only for the last file with data: a digest of each message from the last mark but one on. With
   * these a copy that ends a little earlier can be compared message by message.
   */
  readonly tail?: readonly Mark[]
}

/** A queue according to the messages in the log, not to its consume queue. */
export interface QueueReport {
  readonly topic: string
  readonly queueId: number
  readonly firstQueueOffset: number
  readonly lastQueueOffset: number
  readonly messages: number
  /** How many messages do not have the next queue offset. */
  readonly breaks: number
}

/** How many messages use each feature. */
export interface Features {
  /**
   * Topics longer than 127 bytes. A broker older than 5.0 truncates the log at the first of them.
   */
  readonly messageV2: number
  readonly ipv6Hosts: number
  readonly compressed: number
  readonly halfMessages: number
  readonly innerBatches: number
  readonly timerMessages: number
  readonly delayedMessages: number
}

/** A table under `config/`, reduced to what the replicas of a broker group must share. */
export interface ConfigFile {
  readonly name: string
  /**
   * `backup`: the `.bak` was read instead. `unreadable`: neither of the two is JSON. `absent`: both
   * are missing.
   */
  readonly state: 'present' | 'absent' | 'backup' | 'unreadable'
  /** The table as sorted `key=value` lines. */
  readonly entries: readonly string[]
}

export interface StoreReport {
  readonly version: typeof REPORT_VERSION
  /** The checked store, as `host:/path`. */
  readonly store: string
  readonly checkedAt: string
  /** The size of a commit log file; 0 when there is none. */
  readonly segmentBytes: number
  readonly files: readonly FileReport[]
  /** The first byte of the plain commit log, and the end of its data. */
  readonly firstOffset: number
  readonly endOffset: number
  readonly messages: number
  readonly lastMessage?: MessageNote
  readonly queues: readonly QueueReport[]
  readonly features: Features
  /** The broker was killed, or is still running. */
  readonly abort: boolean
  readonly checkpoint?: { readonly physicTimeMs: number; readonly logicTimeMs: number }
  /** Only in controller mode: the latest master epoch recorded in this store. */
  readonly epoch?: number
  readonly config: readonly ConfigFile[]
  /** The consume queues on disk with their highest unit, as `topic/queue=count`. */
  readonly consumeQueues: readonly string[]
  /** `dledger-<id>` directories. They show that the store has been used in DLedger mode. */
  readonly raftDirectories: readonly string[]
  /** Files in the commit log's directory that do not come from a broker. */
  readonly foreignFiles: readonly string[]
  /** The problems of this copy, independent of the other copies. */
  readonly problems: readonly Problem[]
}

export interface Problem extends Omit<StateProblem, 'code'> {
  readonly code: ProblemCode
}

export type ProblemCode =
  | StateProblem['code']
  | 'NO_STORE'
  | 'ABORT'
  | 'FOREIGN_FILE'
  | 'FILE_SIZE'
  | 'FILE_MISSING'
  | 'DAMAGE'
  | 'LOG_ENDS_EARLY'
  | 'QUEUE_BREAK'
  | 'CONFIG_UNREADABLE'
  | 'OFFSETS_AHEAD'
  | 'ALREADY_RAFT'
  | 'V2_MESSAGES'
  | 'BATCH_QUEUES'
