/**
 * One consume queue in Apache's format: unit k is the message with queue offset k. Invariants: the
 * units [first, max) are contiguous; those below the buffer's first unit are read from files, the
 * others from memory; the writer has got every unit below the buffer's `written`. Appends are
 * idempotent.
 */
import { assert, LedgerError } from '@ringledger/base'
import {
  type ConsumeQueueUnit,
  CQ_FILLER_SIZE,
  CQ_UNIT_BYTES,
  crc32,
  writeConsumeQueueUnit,
} from '@ringledger/protocol'
import { MISSING } from '../cache/page-cache.ts'
import type { AddedMessages } from './added-messages.ts'
import type { QueueReaders } from './queue-readers.ts'
import { openListedQueue } from './queue-recovery.ts'
import { findOffsetByTime, findOldestReadable, type TimeBoundary } from './queue-search.ts'
import type { QueueStorage, Scratch } from './queue-storage.ts'
import { LARGEST_BUFFER_UNITS, SMALLEST_BUFFER_UNITS, UnitBuffer } from './unit-buffer.ts'
import { type UnitCheck, UnitChecksums } from './unit-checksums.ts'
import { readUnit, type UnitVisitor, visitUnits } from './units.ts'

/** A gap of more than this many files gets no fillers: the queue restarts after it. */
const MAX_GAP_FILES = 2

export class ConsumeQueue {
  readonly topic: string
  readonly queueId: number
  /**
   * The number of long polls on this queue, maintained by their owner. Dispatch reports new
   * messages only while it is above 0.
   */
  waiters = 0
  /** Absent until a consumer reads it from this replica. */
  readers: QueueReaders | undefined
  /** Until this monotonic time, the broker thread copies its messages into responses itself. */
  copiesUntilMs = 0
  /** Messages below this offset have exceeded the topic's own retention period. */
  expiredOffset = 0
  /** An administrator has removed the messages below it. */
  removedOffset = 0
  /** The end offset according to the queue list. */
  listedOffset = 0
  /** Statistics of dispatched messages, shared by the topic's queues. */
  readonly added: AddedMessages
  readonly #storage: QueueStorage
  #buffer: UnitBuffer | undefined
  #checksums: UnitChecksums | undefined
  #first = 0
  #max = 0
  #min = 0
  #minFor = -1
  #deleted = false
  /** The files have not been opened yet, so `#first` is unknown. */
  #isUnopened: boolean
  #listedUnwritten = false
  /** The file that was used last. */
  #pathStart = -1
  #path = ''
  /** Then the cache keeps the units that leave the buffer: a reader is often a few behind. */
  #hasReaders = false

  /** `listedOffset`: the end according to the queue list, whose totals include this queue. */
  constructor(storage: QueueStorage, topic: string, queueId: number, listedOffset = 0) {
    this.#max = listedOffset
    this.listedOffset = listedOffset
    this.#isUnopened = listedOffset > 0
    this.#storage = storage
    this.added = storage.addedTo(topic)
    this.topic = topic
    this.queueId = queueId
  }

  /** True when the topic was deleted. Then look up the queue again. */
  get deleted(): boolean {
    return this.#deleted
  }

  /** The offset of the next message. */
  get maxOffset(): number {
    return this.#max
  }

  /**
   * The first stored unit, whether it can be read or not: it may be a filler, or its message may be
   * deleted.
   */
  get firstStoredOffset(): number {
    if (this.#isUnopened) this.#open()
    return this.#first
  }

  /** Where readers begin; maxOffset when there is nothing to read. */
  get minOffset(): number {
    return this.#visibleFrom(this.keptMinOffset)
  }

  /** The same without the history in the bucket, for which this queue has no units. */
  get localMinOffset(): number {
    return this.#visibleFrom(this.loggedMinOffset)
  }

  /** The first message that the log or the history still has, even if it is hidden. */
  get keptMinOffset(): number {
    const logged = this.loggedMinOffset
    if (logged === 0) return 0
    return Math.min(logged, this.#storage.historyFirstOffset(this.topic, this.queueId))
  }

  /** The bucket has or will get the messages from here on. Infinity without a history. */
  get historyFirstOffset(): number {
    return this.#storage.historyFirstOffset(this.topic, this.queueId)
  }

  /** Whether only the bucket has the message at this offset. */
  isInHistory(queueOffset: number): boolean {
    const first = this.#storage.historyFirstOffset(this.topic, this.queueId)
    return queueOffset >= first && queueOffset < this.loggedMinOffset
  }

  #visibleFrom(offset: number): number {
    return Math.min(this.#max, Math.max(offset, this.expiredOffset, this.removedOffset))
  }

  /** The first unit whose message the log still has; maxOffset when there is none. */
  get loggedMinOffset(): number {
    const logMinPosition = this.#storage.logMinPosition
    if (this.#minFor !== logMinPosition) {
      const search = (): number => findOldestReadable(this, logMinPosition)
      this.#min = this.#storage.reads.mayBlock('first offset', search)
      this.#minFor = logMinPosition
    }
    return this.#min
  }

  /**
   * When the newest unit was written to its file, by the file system's clock; its message was
   * stored no later. Infinity while it is only in memory.
   */
  get writtenAtMs(): number {
    if (this.#isUnopened) this.#open()
    if (this.#max === 0 || this.#bufferWrittenEnd() < this.#max) return Number.POSITIVE_INFINITY
    const storage = this.#storage
    const path = this.#pathOf(storage.fileStartOf(this.#max - 1))
    if (storage.reads.pending.has(path)) return Number.POSITIVE_INFINITY
    return storage.disk.stat(path)?.modifiedMs ?? Number.POSITIVE_INFINITY
  }

  /**
   * Advances the queue to `nextOffset`. The lower offsets were assigned to messages below
   * `logPosition`, which are gone from the log and this queue. Newer units are kept.
   */
  raise(nextOffset: number, logPosition: number): void {
    if (nextOffset <= this.#max) return
    const last = nextOffset - 1
    if (last > this.#max) this.#fillTo(last)
    // Unlike other fillers this one has a position in the log, so that recovery keeps it.
    // Below the log it is an expired unit, because Apache adds a filler's size to its position.
    const isExpired = logPosition < this.#storage.logMinPosition
    this.append(last, logPosition, isExpired ? 1 : CQ_FILLER_SIZE, 0)
    this.#minFor = -1
  }

  /**
   * Deletes the oldest file if the log has none of its messages any more. The last file stays, and
   * so does one whose units are not written yet. False when nothing was deleted.
   */
  removeOldestFile(): boolean {
    const storage = this.#storage
    const fileStart = storage.fileStartOf(this.firstStoredOffset)
    const next = (fileStart + storage.fileBytes) / CQ_UNIT_BYTES
    // Only a unit below the log's start is certain to be synced. The next file must have one, or a
    // power loss could leave the queue without the file in which it ends.
    if (next >= this.#max || this.loggedMinOffset <= next) return false
    if (this.#bufferFirst() < next) {
      // Units that are only in memory would be written where the file was.
      if (this.#bufferWrittenEnd() < this.#max) return false
      this.#dropBuffer()
    }
    if (!storage.files.release(this.#pathOf(fileStart))) return false
    this.#first = next
    return true
  }

  /** For recovery: the files have the units [first, max). */
  restore(first: number, max: number): void {
    this.#first = first
    this.#setMax(max)
    this.listedOffset = max
  }

  /** For recovery: an earlier process wrote the units from `queueOffset` on, and did not sync. */
  noteUnsynced(queueOffset: number): void {
    const { files, fileBytes } = this.#storage
    const from = this.#storage.fileStartOf(Math.max(queueOffset, this.firstStoredOffset))
    const depth = this.#storage.depthOf(this.topic)
    for (let start = from; start < this.#max * CQ_UNIT_BYTES; start += fileBytes) {
      files.add({ kind: 'unsynced', path: this.#pathOf(start), depth })
    }
  }

  /** Adds the unit of a message. Throws LedgerError `CORRUPT` for an invalid offset. */
  append(queueOffset: number, physicalOffset: number, sizeBytes: number, tagsCode: number): void {
    if (
      queueOffset !== this.#max &&
      this.#placed(queueOffset, physicalOffset, sizeBytes, tagsCode)
    ) {
      return
    }
    let buffer = this.#buffer
    if (buffer === undefined || buffer.units === buffer.capacity) buffer = this.#reserveUnit()
    writeConsumeQueueUnit(
      buffer.view,
      buffer.units * CQ_UNIT_BYTES,
      physicalOffset,
      sizeBytes,
      tagsCode,
    )
    buffer.units++
    if (this.#max === this.listedOffset) this.#storage.unlisted.add(this)
    if (this.#max++ === this.#first) this.#storage.queueTotal++
    this.#storage.unitTotal++
    if (!this.#listedUnwritten) this.#listUnwritten()
  }

  /**
   * Visits at most `maxUnits` units from `fromOffset` on, until `visit` returns false. Fillers
   * count but are not visited. Returns the offset at which to continue: after the last visited
   * unit, or at the rejected one.
   */
  read(fromOffset: number, maxUnits: number, visit: UnitVisitor): number {
    if (this.#isUnopened) this.#open()
    this.#hasReaders ||= this.#storage.reads.isAttempting
    let at = Math.max(fromOffset, this.#first)
    const end = Math.min(this.#max, at + maxUnits)
    const scratch = this.#storage.takeScratch()
    try {
      while (at < end) {
        const buffer = this.#buffer
        const bufferFirst = this.#bufferFirst()
        const inBuffer = at >= bufferFirst
        const count = inBuffer ? end - at : this.#find(at, Math.min(end, bufferFirst), scratch)
        const view = inBuffer ? buffer!.view : scratch.found
        const viewAt = inBuffer ? (at - bufferFirst) * CQ_UNIT_BYTES : scratch.foundAt
        const seen = visitUnits(view, viewAt, at, count, visit)
        at += seen
        if (seen < count) break
      }
    } finally {
      this.#storage.returnScratch()
    }
    return at
  }

  /**
   * False when there is no unit at this offset: below the first file, from maxOffset on, or a
   * filler.
   */
  unitAt(queueOffset: number, out: ConsumeQueueUnit): boolean {
    if (this.#isUnopened) this.#open()
    this.#hasReaders ||= this.#storage.reads.isAttempting
    if (queueOffset < this.#first || queueOffset >= this.#max) return false
    const bufferFirst = this.#bufferFirst()
    if (queueOffset >= bufferFirst) {
      readUnit(this.#buffer!.view, (queueOffset - bufferFirst) * CQ_UNIT_BYTES, out)
      return out.sizeBytes !== CQ_FILLER_SIZE
    }
    const scratch = this.#storage.takeScratch()
    try {
      this.#find(queueOffset, queueOffset + 1, scratch)
      readUnit(scratch.found, scratch.foundAt, out)
    } finally {
      this.#storage.returnScratch()
    }
    return out.sizeBytes !== CQ_FILLER_SIZE
  }

  /** Whether a stored unit can be trusted without reading its message. */
  check(queueOffset: number): UnitCheck {
    if (queueOffset >= this.#bufferFirst()) return { state: 'intact', endOffset: this.#max }
    const blockUnits = this.#storage.checksumLayout?.blockUnits ?? 1
    const start = queueOffset - (queueOffset % blockUnits)
    const known = start < this.firstStoredOffset ? undefined : this.#obtainChecksums()?.find(start)
    if (known === undefined || known.endOffset > this.#bufferWrittenEnd()) {
      return { state: 'unknown', endOffset: Math.min(start + blockUnits, this.#bufferFirst()) }
    }
    const { crc, endOffset } = known
    return { state: this.#crcOf(start, endOffset) === crc ? 'intact' : 'suspect', endOffset }
  }

  /** For repairs: replaces the unit of a stored offset, in memory and in its file. */
  rewriteUnit(
    queueOffset: number,
    physicalOffset: number,
    sizeBytes: number,
    tagsCode: number,
  ): void {
    if (this.#isUnopened) this.#open()
    assert(queueOffset >= this.#first && queueOffset < this.#max, 'only stored units are repaired')
    this.#overwrite(queueOffset, physicalOffset, sizeBytes, tagsCode)
    this.#minFor = -1
  }

  /**
   * `lower`: the smallest offset whose message was stored at or after `timestampMs`. `upper`: the
   * largest one stored at or before it. After the newest message both are maxOffset.
   * `storeTimestampOf` returns -1 for an unreadable message. Ignores the history.
   */
  offsetByTime(
    timestampMs: number,
    boundary: TimeBoundary,
    storeTimestampOf: (physicalOffset: number, sizeBytes: number) => number,
  ): number {
    return findOffsetByTime(this, timestampMs, boundary, storeTimestampOf)
  }

  /** Passes the buffered units to the writer, and frees the buffer of a mostly idle queue. */
  writeOut(): void {
    const buffer = this.#buffer
    this.#listedUnwritten = false
    if (buffer === undefined) return
    this.#write(buffer)
    this.#checksums?.save()
    if (buffer.units * 4 < buffer.capacity) this.#dropBuffer()
  }

  /** Discards all state of a deleted topic's queue. The caller deletes the files. */
  drop(): void {
    this.#forget()
    this.#deleted = true
    this.#isUnopened = false
    this.#storage.unlisted.delete(this)
  }

  #open(): void {
    const storage = this.#storage
    const open = (): number => openListedQueue(storage, this.topic, this.queueId, this.#max)
    this.#first = storage.reads.blocking('start', open)
    this.#isUnopened = false
  }

  #placed(
    queueOffset: number,
    physicalOffset: number,
    sizeBytes: number,
    tagsCode: number,
  ): boolean {
    if (!Number.isSafeInteger(queueOffset) || queueOffset < 0) {
      throw new LedgerError('CORRUPT', `queue ${this.#name()}: invalid queue offset ${queueOffset}`)
    }
    if (queueOffset > this.#max) {
      this.#fillTo(queueOffset)
      return false
    }
    const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
    const known = this.unitAt(queueOffset, unit)
    // A queue whose first messages have expired begins with fillers.
    const isAfterLast = (): boolean =>
      this.unitAt(this.#max - 1, unit) && unit.physicalOffset < physicalOffset
    if (queueOffset < this.#first || (queueOffset === 0 && (known ? differs() : isAfterLast()))) {
      this.#restartAt(queueOffset, 'offsets restart in the log')
      return false
    }
    if (known && differs()) {
      const places = `${unit.physicalOffset} and ${physicalOffset}`
      this.#storage.log(
        `queue ${this.#name()}: duplicate offset ${queueOffset}, at physical offsets ${places}`,
        'store.queue_inconsistent',
        { topic: this.topic, queueId: this.queueId, queueOffset },
      )
    }
    this.#overwrite(queueOffset, physicalOffset, sizeBytes, tagsCode)
    return true

    function differs(): boolean {
      return unit.physicalOffset !== physicalOffset
    }
  }

  /**
   * Adds fillers up to `queueOffset`, as Apache does when the beginning of the log or files of a
   * queue were lost.
   */
  #fillTo(queueOffset: number): void {
    if (this.#isUnopened) this.#open()
    const storage = this.#storage
    const isEmpty = this.#max === this.#first
    if (isEmpty || queueOffset - this.#max > MAX_GAP_FILES * storage.unitsPerFile) {
      this.#restartAt(queueOffset, `begins at offset ${queueOffset}`)
      return
    }
    storage.log(
      `queue ${this.#name()}: offsets ${this.#max} to ${queueOffset - 1} are missing`,
      'store.queue_inconsistent',
      { topic: this.topic, queueId: this.queueId, queueOffset: this.#max },
    )
    this.#fillers(queueOffset)
  }

  #restartAt(queueOffset: number, why: string): void {
    const storage = this.#storage
    storage.log(`queue ${this.#name()}: ${why}`)
    const hadUnits = this.#max > this.#first
    if (hadUnits) storage.list?.discard()
    this.#forget()
    if (hadUnits) {
      const path = storage.queueDirectory(this.topic, this.queueId)
      storage.files.remove({ kind: 'remove', path, isSynced: false })
    }
    this.#first = storage.fileStartOf(queueOffset) / CQ_UNIT_BYTES
    this.#setMax(this.#first)
    storage.unlisted.add(this)
    this.#fillers(queueOffset)
  }

  #fillers(toOffset: number): void {
    while (this.#max < toOffset) this.append(this.#max, 0, CQ_FILLER_SIZE, 0)
    this.#minFor = -1
  }

  #forget(): void {
    this.#dropBuffer()
    this.#checksums = undefined
    if (this.#max > this.#first) this.#storage.queueTotal--
    this.#first = 0
    this.#setMax(0)
    this.#pathStart = -1
    this.#minFor = -1
  }

  /** Also updates the totals, and counts a queue that gets its first units. */
  #setMax(max: number): void {
    const storage = this.#storage
    if (max > this.#first && this.#max === 0) storage.queueTotal++
    storage.unitTotal += max - this.#max
    this.#max = max
    this.#minFor = -1
  }

  #overwrite(
    queueOffset: number,
    physicalOffset: number,
    sizeBytes: number,
    tagsCode: number,
  ): void {
    const buffer = this.#buffer
    const at = queueOffset - this.#bufferFirst()
    if (buffer !== undefined && at >= 0) {
      writeConsumeQueueUnit(buffer.view, at * CQ_UNIT_BYTES, physicalOffset, sizeBytes, tagsCode)
      buffer.written = Math.min(buffer.written, at)
      if (!this.#listedUnwritten) this.#listUnwritten()
      return
    }
    const storage = this.#storage
    const scratch = storage.takeScratch()
    writeConsumeQueueUnit(scratch.view, 0, physicalOffset, sizeBytes, tagsCode)
    storage.returnScratch()
    this.#writePiece(scratch.bytes, 0, queueOffset, 1)
  }

  #reserveUnit(): UnitBuffer {
    if (this.#isUnopened) this.#open()
    const storage = this.#storage
    const buffer = this.#buffer
    if (buffer === undefined) {
      if (this.#max === this.#first) storage.beforeFirstUnit(this)
      storage.bufferBytes += SMALLEST_BUFFER_UNITS * CQ_UNIT_BYTES
      return (this.#buffer = new UnitBuffer(SMALLEST_BUFFER_UNITS, this.#max))
    }
    const growth = buffer.capacity * 3
    const mayGrow = storage.bufferBytes + growth * CQ_UNIT_BYTES <= storage.bufferLimitBytes
    if (buffer.capacity < LARGEST_BUFFER_UNITS && mayGrow) {
      storage.bufferBytes += growth * CQ_UNIT_BYTES
      return (this.#buffer = buffer.grown(buffer.capacity + growth))
    }
    this.#write(buffer)
    buffer.first = this.#max
    buffer.units = 0
    buffer.written = 0
    return buffer
  }

  #write(buffer: UnitBuffer): void {
    while (buffer.written < buffer.units) {
      const queueOffset = buffer.first + buffer.written
      const leftInFile = this.#storage.unitsPerFile - (queueOffset % this.#storage.unitsPerFile)
      const count = Math.min(buffer.units - buffer.written, leftInFile)
      const byteOffset = buffer.written * CQ_UNIT_BYTES
      this.#writePiece(buffer.bytes, byteOffset, queueOffset, count)
      buffer.written += count
      this.#obtainChecksums()?.add(queueOffset, buffer.bytes, byteOffset, count)
    }
  }

  #obtainChecksums(): UnitChecksums | undefined {
    const storage = this.#storage
    const layout = storage.checksumLayout
    if (this.#checksums !== undefined || layout === undefined) return this.#checksums
    const pathOf = (): string => storage.checksumPath(this.topic, this.queueId)
    this.#checksums = new UnitChecksums(layout, storage.files, pathOf)
    return this.#checksums
  }

  /** Of the units [from, to) as the files have them. */
  #crcOf(from: number, to: number): number {
    const scratch = this.#storage.takeScratch()
    try {
      let crc = 0
      for (let at = from; at < to;) {
        const count = this.#load(at, to, scratch)
        crc = crc32(scratch.bytes, 0, count * CQ_UNIT_BYTES, crc)
        at += count
      }
      return crc
    } finally {
      this.#storage.returnScratch()
    }
  }

  #writePiece(bytes: Buffer, offset: number, queueOffset: number, units: number): void {
    const storage = this.#storage
    const fileStart = storage.fileStartOf(queueOffset)
    const job = {
      path: this.#pathOf(fileStart),
      position: queueOffset * CQ_UNIT_BYTES - fileStart,
      fileBytes: storage.fileBytes,
      depth: storage.depthOf(this.topic),
    }
    const isReadSoon = bytes === this.#buffer?.bytes && (this.#hasReaders || this.waiters > 0)
    storage.files.write(job, bytes.subarray(offset, offset + units * CQ_UNIT_BYTES), isReadSoon)
  }

  /** Like `load`, but units that one page of the cache has are not copied. See `scratch.found`. */
  #find(at: number, end: number, scratch: Scratch): number {
    const storage = this.#storage
    const { reads } = storage
    const fileStart = storage.fileStartOf(at)
    const position = at * CQ_UNIT_BYTES - fileStart
    const sizeBytes = Math.min((end - at) * CQ_UNIT_BYTES, storage.fileBytes - position)
    const offset = reads.offsetOf(this.#pathOf(fileStart), position, sizeBytes)
    scratch.found = offset === MISSING ? scratch.view : reads.cache!.view
    scratch.foundAt = Math.max(0, offset)
    return offset === MISSING ? this.#load(at, end, scratch) : sizeBytes / CQ_UNIT_BYTES
  }

  /**
   * Reads units from `at` on into scratch memory, up to `end` or the end of the file. Returns how
   * many.
   */
  #load(at: number, end: number, scratch: Scratch): number {
    const storage = this.#storage
    const fileStart = storage.fileStartOf(at)
    const leftInFile = storage.unitsPerFile - (at % storage.unitsPerFile)
    const capacityUnits = scratch.bytes.length / CQ_UNIT_BYTES
    const count = Math.min(end - at, leftInFile, capacityUnits)
    const position = at * CQ_UNIT_BYTES - fileStart
    const target = new Uint8Array(scratch.bytes.buffer, 0, count * CQ_UNIT_BYTES)
    if (storage.files.read(this.#pathOf(fileStart), target, position) < target.length) {
      throw new LedgerError('CORRUPT', `queue ${this.#name()}: the file of offset ${at} is missing`)
    }
    return count
  }

  #pathOf(fileStart: number): string {
    if (fileStart !== this.#pathStart) {
      this.#path = this.#storage.filePath(this.topic, this.queueId, fileStart)
      this.#pathStart = fileStart
    }
    return this.#path
  }

  #listUnwritten(): void {
    this.#listedUnwritten = true
    this.#storage.unwritten.push(this)
  }

  #dropBuffer(): void {
    if (this.#buffer === undefined) return
    this.#storage.bufferBytes -= this.#buffer.capacity * CQ_UNIT_BYTES
    this.#buffer = undefined
  }

  #bufferFirst(): number {
    const buffer = this.#buffer
    return buffer === undefined || buffer.units === 0 ? this.#max : buffer.first
  }

  #bufferWrittenEnd(): number {
    const buffer = this.#buffer
    return buffer === undefined ? this.#max : buffer.first + buffer.written
  }

  #name(): string {
    return `${this.topic}/${this.queueId}`
  }
}
