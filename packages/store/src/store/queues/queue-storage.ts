/**
 * State shared by all consume queues of a store: their paths, scratch memory, the limit on buffered
 * units, the flush list, and the totals by which recovery detects a missing queue.
 * Invariant: `unitTotal` is the sum of maxOffset over all queues, and `queueTotal` the number of
 * queues with units.
 */

import { join } from 'node:path'
import { assert, type EventLog, LedgerError, type Random } from '@ringledger/base'
import { type Disk, NamedDirectories } from '@ringledger/io/readers'
import { CQ_UNIT_BYTES, fileNameOfOffset } from '@ringledger/protocol'
import type { Reads } from '../cache/reads.ts'
import { StoreFiles } from '../writer/store-files.ts'
import { AddedMessages } from './added-messages.ts'
import { QueueList } from './queue-list.ts'
import { type ChecksumLayout, MAX_BLOCK_UNITS } from './unit-checksums.ts'

export const DEFAULT_CONSUME_QUEUE_FILE_BYTES = 6_000_000
const DEFAULT_BUFFER_LIMIT_BYTES = 16 * 1024 * 1024
const SCRATCH_UNITS = 800
/** Precedes the queue id in the name of a directory that Apache must not load. */
const APART_PREFIX = 'b'
const QUEUE_NAME = /^\d{1,9}$/
const APART_NAME = /^b\d{1,9}$/

/**
 * Memory to read units into. Each nested read has its own, because a visitor may read another
 * queue.
 */
export interface Scratch {
  readonly bytes: Buffer
  readonly view: DataView
  /** Where the units are that were found last: in `view`, or in the cache. */
  found: DataView
  foundAt: number
}

/** The queue operations that write-back needs. */
export interface WritableQueue {
  readonly topic: string
  readonly queueId: number
  readonly maxOffset: number
  listedOffset: number
  writeOut(): void
}

export interface QueueStorageOptions {
  /** `<storePathRootDir>/consumequeue` */
  directory: string
  /** The path of the queue list's files, without their number. Absent: no list is kept. */
  listPath?: string
  /** How many bytes of outdated rows the list may always have. */
  listSlackBytes?: number | undefined
  /** False for a store that only Apache will open. */
  keepsChecksums?: boolean
  /** A topic that cannot have the directory in which Apache looks is an error. */
  isForApache?: boolean
  files?: StoreFiles
  /** Seeds the hash of topic names. */
  random?: Random | undefined
  /** mappedFileSizeConsumeQueue; a multiple of 20. */
  fileBytes?: number
  /**
   * Limit for all unwritten units together. Above it, queues write more often instead of growing.
   */
  bufferLimitBytes?: number
  log?: EventLog
}

export class QueueStorage {
  readonly disk: Disk
  readonly reads: Reads
  readonly directory: string
  readonly topicDirectories: NamedDirectories
  readonly fileBytes: number
  readonly unitsPerFile: number
  /** Undefined: no checksums are kept. */
  readonly checksumLayout: ChecksumLayout | undefined
  readonly files: StoreFiles
  readonly list: QueueList | undefined
  readonly log: EventLog
  readonly bufferLimitBytes: number
  bufferBytes = 0
  unitTotal = 0
  queueTotal = 0
  /** The log's first position. The messages of units below it are gone. */
  logMinPosition = 0
  /** Where a queue's history in the bucket begins; Infinity if it has none. */
  historyFirstOffset: (topic: string, queueId: number) => number = () => Number.POSITIVE_INFINITY
  /** Queues with units that are not in their files yet. */
  unwritten: WritableQueue[] = []
  /** Topics with messages that statistics have not counted yet. */
  readonly added: AddedMessages[] = []
  /** Called before an empty queue gets a unit. */
  beforeFirstUnit: (queue: WritableQueue) => void = () => {}
  /** Queues whose end may differ from that in the queue list. */
  readonly unlisted: Set<WritableQueue> = new Set()
  /** Startup did not open the queue files, so each queue opens its own on first use. */
  opensLazily = false
  /** Set when a queue's files lack units. Only a rebuild from the log fixes that. */
  corruption: LedgerError | undefined
  /**
   * Topics for which Apache keeps batch queues in `batchconsumequeue`. It does not start when such
   * a topic has an ordinary queue in `consumequeue`, but ignores directories there whose names are
   * no numbers.
   */
  readonly batchTopics: Set<string> = new Set()
  readonly #addedByTopic = new Map<string, AddedMessages>()
  readonly #scratch: Scratch[] = []
  #scratchDepth = 0

  constructor(options: QueueStorageOptions) {
    this.files = options.files ?? new StoreFiles()
    this.disk = this.files.disk
    this.reads = this.files.reads
    this.directory = options.directory
    this.fileBytes = options.fileBytes ?? DEFAULT_CONSUME_QUEUE_FILE_BYTES
    if (this.fileBytes <= 0 || this.fileBytes % CQ_UNIT_BYTES !== 0) {
      throw new LedgerError(
        'BAD_CONFIG',
        `mappedFileSizeConsumeQueue ${this.fileBytes} is not a multiple of ${CQ_UNIT_BYTES}`,
      )
    }
    this.topicDirectories = new NamedDirectories(this.disk, this.directory, options.isForApache)
    this.unitsPerFile = this.fileBytes / CQ_UNIT_BYTES
    this.checksumLayout = options.keepsChecksums
      ? { blockUnits: Math.min(MAX_BLOCK_UNITS, this.unitsPerFile), slotCount: this.unitsPerFile }
      : undefined
    const { listPath, listSlackBytes } = options
    this.list =
      listPath === undefined ? undefined : new QueueList(this.files, listPath, listSlackBytes)
    this.bufferLimitBytes = options.bufferLimitBytes ?? DEFAULT_BUFFER_LIMIT_BYTES
    this.log = options.log ?? (() => {})
  }

  /** The counter of messages dispatched to the topic. */
  addedTo(topic: string): AddedMessages {
    let added = this.#addedByTopic.get(topic)
    if (added === undefined) {
      added = new AddedMessages(topic, this.added)
      this.#addedByTopic.set(topic, added)
    }
    return added
  }

  /** The topic was deleted. */
  forgetTopic(topic: string): void {
    const added = this.#addedByTopic.get(topic)
    if (added !== undefined) added.isTopicDeleted = true
    this.#addedByTopic.delete(topic)
    this.batchTopics.delete(topic)
  }

  forgetTopics(): void {
    this.#addedByTopic.clear()
    this.batchTopics.clear()
  }

  queueDirectory(topic: string, queueId: number): string {
    const prefix = this.batchTopics.has(topic) ? APART_PREFIX : ''
    return join(this.topicDirectories.pathOf(topic), `${prefix}${queueId}`)
  }

  /** How many directories, up to `consumequeue`, lead to a file of the topic's queues. */
  depthOf(topic: string): number {
    return 1 + this.topicDirectories.depthOf(topic)
  }

  /**
   * The ids of the topic's queues that have files. If one of them has the name that Apache ignores,
   * the others get it, too.
   */
  findQueueIds(topic: string): number[] {
    const path = this.topicDirectories.pathOf(topic)
    const names = this.disk.listDirectories(path)
    const isApart = this.batchTopics.has(topic) || names.some((name) => APART_NAME.test(name))
    if (isApart) this.hideFromApache(topic)
    return (isApart ? this.disk.listDirectories(path) : names)
      .filter((name) => (isApart ? APART_NAME : QUEUE_NAME).test(name))
      .map((name) => Number(isApart ? name.slice(APART_PREFIX.length) : name))
  }

  /** Renames the topic's queue directories so that Apache ignores them. */
  hideFromApache(topic: string): void {
    const { disk } = this
    this.batchTopics.add(topic)
    const path = this.topicDirectories.pathOf(topic)
    for (const name of disk.listDirectories(path)) {
      if (!QUEUE_NAME.test(name)) continue
      const target = this.queueDirectory(topic, Number(name))
      if (disk.exists(target)) {
        throw new LedgerError(
          'CORRUPT',
          `${join(path, name)} and ${target} are directories of the same queue`,
        )
      }
      disk.rename(join(path, name), target)
    }
  }

  filePath(topic: string, queueId: number, fileStart: number): string {
    return join(this.queueDirectory(topic, queueId), fileNameOfOffset(fileStart))
  }

  /** Beside the queue's directory, in which Apache accepts no other file. */
  checksumPath(topic: string, queueId: number): string {
    return join(this.topicDirectories.pathOf(topic), `ringledger-crc-${queueId}`)
  }

  /** Byte offset of the file that holds a unit. */
  fileStartOf(queueOffset: number): number {
    return Math.floor(queueOffset / this.unitsPerFile) * this.fileBytes
  }

  takeScratch(): Scratch {
    const depth = this.#scratchDepth++
    const known = this.#scratch[depth]
    if (known !== undefined) return known
    const bytes = Buffer.allocUnsafeSlow(SCRATCH_UNITS * CQ_UNIT_BYTES)
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    const scratch = { bytes, view, found: view, foundAt: 0 }
    this.#scratch[depth] = scratch
    return scratch
  }

  returnScratch(): void {
    assert(this.#scratchDepth > 0, 'scratch memory is returned as often as it is taken')
    this.#scratchDepth--
  }
}
