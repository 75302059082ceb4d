/**
 * Recovers one consume queue from its files. The queue ends at the first unit that is empty or
 * whose message is at or above the limit. Trailing fillers are dropped, except one with a log
 * position (`ConsumeQueue.raise`). Everything after the end is zeroed.
 */

import { join, sep } from 'node:path'
import { firstNotBefore, LedgerError } from '@ringledger/base'
import {
  type Disk,
  DiskError,
  type DiskFile,
  type DiskStats,
  OpenMode,
  withFile,
} from '@ringledger/io/readers'
import {
  CQ_FILLER_SIZE,
  CQ_UNIT_BYTES,
  cqPhysicalOffset,
  cqSizeBytes,
  offsetOfFileName,
} from '@ringledger/protocol'
import type { QueueStorage } from './queue-storage.ts'

const CHUNK_UNITS = 800

export interface RecoveredQueue {
  first: number
  max: number
}

interface QueueFile {
  path: string
  start: number
  stats: DiskStats
}

/**
 * Reads the directory of one queue, ignoring units from offset `knownEnd` on. If it has no unit,
 * deletes its files and returns undefined. Throws LedgerError `CORRUPT` if the files are
 * inconsistent: the queues must be rebuilt from the log.
 */
export function recoverQueue(
  storage: QueueStorage,
  directory: string,
  limitPosition: number,
  pagesTrusted: boolean,
  knownEnd: number = Number.POSITIVE_INFINITY,
): RecoveredQueue | undefined {
  const { disk } = storage
  const files = listFiles(storage, directory, knownEnd)
  for (let last = files.pop(); last !== undefined; last = files.pop()) {
    const { path, start, stats } = last
    const mostUnits = Math.min(storage.unitsPerFile, knownEnd - start / CQ_UNIT_BYTES)
    const units = withFile(disk, path, OpenMode.WRITE, (file) => {
      const found = unitsOf(file, stats, mostUnits, limitPosition)
      if (found > 0) clearBehind(storage, file, stats, found * CQ_UNIT_BYTES, pagesTrusted)
      return found
    })
    if (units > 0) {
      const first = (files[0] ?? last).start / CQ_UNIT_BYTES
      return { first, max: start / CQ_UNIT_BYTES + units }
    }
    disk.remove(path)
  }
  disk.removeAll(directory)
  return undefined
}

/**
 * Truncates a queue to `maxOffset`, its end in the queue list, and returns the first stored offset.
 * If units are missing, discards the list so that the next start rebuilds the queues, and throws
 * LedgerError `CORRUPT`.
 */
export function openListedQueue(
  storage: QueueStorage,
  topic: string,
  queueId: number,
  maxOffset: number,
): number {
  storage.reads.countBlocking()
  try {
    storage.findQueueIds(topic)
    const directory = storage.queueDirectory(topic, queueId)
    // If a power loss left units after a gap, dispatch rewrites the same units there.
    const found = recoverQueue(storage, directory, Number.POSITIVE_INFINITY, true, maxOffset)
    const { first = 0, max = 0 } = found ?? {}
    if (max === maxOffset) return first
    throw new LedgerError('CORRUPT', `${directory} ends at offset ${max} instead of ${maxOffset}`)
  } catch (error) {
    if (error instanceof LedgerError && error.code === 'CORRUPT') {
      storage.corruption ??= error
      storage.list?.discardNow()
    }
    throw error
  }
}

/** Removes the files after `knownEnd`: a power loss may have left them with any length. */
function listFiles(storage: QueueStorage, directory: string, knownEnd: number): QueueFile[] {
  const files: QueueFile[] = []
  for (const name of storage.disk.list(directory)) {
    const start = offsetOfFileName(name)
    if (start === undefined) {
      const path = join(directory, name)
      storage.log(`ignoring ${path}: not a consume queue file`, 'store.file_ignored', { path })
      continue
    }
    const path = `${directory}${sep}${name}`
    if (start >= knownEnd * CQ_UNIT_BYTES) {
      storage.disk.remove(path)
      continue
    }
    const stats = storage.disk.stat(path)
    if (stats !== undefined) files.push({ path, start, stats })
  }
  for (const [at, file] of files.entries()) {
    const isLast = at === files.length - 1
    const expectedStart = files[0]!.start + at * storage.fileBytes
    const isInPlace = file.start === expectedStart && file.start % storage.fileBytes === 0
    const { sizeBytes } = file.stats
    const isOfSize = isLast ? sizeBytes <= storage.fileBytes : sizeBytes === storage.fileBytes
    if (!isInPlace || !isOfSize) throw misfit(storage, file.path, sizeBytes)
  }
  return files
}

function misfit({ fileBytes }: QueueStorage, path: string, sizeBytes: number): LedgerError {
  const reason = `${path} (${sizeBytes} bytes) does not fit into a queue of ${fileBytes}-byte files`
  return new LedgerError('CORRUPT', reason)
}

/**
 * How many units at the beginning of a file are in use, without fillers at the end. The file is
 * sparse, and each read of a hole costs a zeroed page of the kernel's cache. So the search begins
 * at the last unit that the allocated blocks can hold; its result does not rely on that guess.
 */
function unitsOf(
  file: DiskFile,
  { allocatedBytes }: DiskStats,
  mostUnits: number,
  limitPosition: number,
): number {
  let low = 0
  let high = Math.max(0, mostUnits)
  let probe = Math.floor(allocatedBytes / CQ_UNIT_BYTES) - 1
  while (high - low > CHUNK_UNITS) {
    if (probe < low || probe >= high) probe = (low + high) >>> 1
    readUnits(file, probe, 1)
    if (isGood(0, limitPosition)) low = probe + 1
    else high = probe
  }
  const from = low
  readUnits(file, from, high - from)
  low = firstNotBefore(from, high, (at) => isGood((at - from) * CQ_UNIT_BYTES, limitPosition))
  const endsWithMessage = low > from && !isPlainFiller((low - from - 1) * CQ_UNIT_BYTES)
  return endsWithMessage ? low : withoutFillers(file, low)
}

const chunk: Buffer = Buffer.alloc(CHUNK_UNITS * CQ_UNIT_BYTES)
const chunkView: DataView = new DataView(chunk.buffer, chunk.byteOffset, chunk.length)

/** Into `chunk`. Units that the file does not have whole are empty. */
function readUnits(file: DiskFile, from: number, count: number): void {
  const sizeBytes = count * CQ_UNIT_BYTES
  const read = file.readAt(chunk, 0, sizeBytes, from * CQ_UNIT_BYTES)
  chunk.fill(0, read - (read % CQ_UNIT_BYTES), sizeBytes)
}

function isGood(offset: number, limitPosition: number): boolean {
  if (cqSizeBytes(chunkView, offset) <= 0) return false
  const physicalOffset = cqPhysicalOffset(chunkView, offset)
  return physicalOffset >= 0 && physicalOffset < limitPosition
}

function withoutFillers(file: DiskFile, units: number): number {
  let end = units
  while (end > 0) {
    const from = Math.max(0, end - CHUNK_UNITS)
    readUnits(file, from, end - from)
    while (end > from && isPlainFiller((end - from - 1) * CQ_UNIT_BYTES)) end--
    if (end > from) break
  }
  return end
}

function isPlainFiller(offset: number): boolean {
  return (
    cqSizeBytes(chunkView, offset) === CQ_FILLER_SIZE && cqPhysicalOffset(chunkView, offset) === 0
  )
}

/**
 * Zeroes the units that a crash left after the end, so that no later recovery, Apache's or ours,
 * mistakes them for new ones. With trusted pages there are none if the first unit after the end is
 * empty.
 */
function clearBehind(
  storage: QueueStorage,
  file: DiskFile,
  stats: DiskStats,
  endBytes: number,
  pagesTrusted: boolean,
): void {
  if (pagesTrusted && stats.sizeBytes === storage.fileBytes && isEmptyAt(file, endBytes)) return
  file.setLength(endBytes)
  file.setLength(storage.fileBytes)
  keepTime(storage.disk, file.path, stats)
}

/** The modification time shows how long the queue has been idle (`ConsumeQueue.writtenAtMs`). */
function keepTime(disk: Disk, path: string, { modifiedMs }: DiskStats): void {
  try {
    disk.setModifiedMs(path, modifiedMs)
  } catch (error) {
    // Only a file's owner may set its times. A later time only postpones an expiry.
    if (!(error instanceof DiskError) || error.errno !== 'EPERM') throw error
  }
}

function isEmptyAt(file: DiskFile, position: number): boolean {
  chunk.fill(0, 0, CQ_UNIT_BYTES)
  file.readAt(chunk, 0, CQ_UNIT_BYTES, position)
  return cqSizeBytes(chunkView, 0) === 0 && cqPhysicalOffset(chunkView, 0) === 0
}
