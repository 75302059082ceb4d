/**
 * Finds out what the files of a queue contain after a restart. Owns the rules: a queue ends at its
 * first unit that is empty, or whose message is at or above the limit. Fillers at its end are
 * dropped, except one with a position in the log (`ConsumeQueue.raise`). Everything behind the end
 * is zeroed.
 */
import {
  closeSync,
  fstatSync,
  ftruncateSync,
  futimesSync,
  openSync,
  readdirSync,
  rmSync,
  type Stats,
  statSync,
  unlinkSync,
} from 'node:fs'
import { join, sep } from 'node:path'
import { LedgerError } from '@ringledger/base'
import { onDisk, readFully } from '@ringledger/base/internal'
import {
  CQ_FILLER_SIZE,
  CQ_UNIT_BYTES,
  cqPhysicalOffset,
  cqSizeBytes,
  offsetOfFileName,
} from '@ringledger/protocol'
import type { QueueStorage } from './queue-storage.ts'

const CHUNK_UNITS = 800
/** The unit of `Stats.blocks`. */
const BLOCK_BYTES = 512

export interface RecoveredQueue {
  first: number
  max: number
}

interface QueueFile {
  path: string
  start: number
}

/**
 * Reads the directory of one queue. Undefined when it has no unit; then its files are deleted.
 * Units from offset `knownEnd` on do not count. Throws LedgerError `CORRUPT` when the files do not
 * fit together: the queues must be built again from the log.
 */
export function recoverQueue(
  storage: QueueStorage,
  directory: string,
  limitPosition: number,
  pagesTrusted: boolean,
  knownEnd: number = Number.POSITIVE_INFINITY,
): RecoveredQueue | undefined {
  const files = listFiles(storage, directory)
  for (let file = files.pop(); file !== undefined; file = files.pop()) {
    const { path, start } = file
    const mostUnits = Math.min(storage.unitsPerFile, knownEnd - start / CQ_UNIT_BYTES)
    const units = withFile(path, (descriptor) => {
      const stats = fstatSync(descriptor)
      if (stats.size > storage.fileBytes) throw misfit(storage, path, stats.size)
      const found = unitsOf(descriptor, stats, mostUnits, limitPosition)
      if (found > 0) clearBehind(storage, descriptor, stats, found * CQ_UNIT_BYTES, pagesTrusted)
      return found
    })
    if (units > 0) {
      const first = (files[0] ?? file).start / CQ_UNIT_BYTES
      return { first, max: start / CQ_UNIT_BYTES + units }
    }
    onDisk(`removal of ${path}`, () => unlinkSync(path))
  }
  onDisk(`removal of ${directory}`, () => rmSync(directory, { recursive: true, force: true }))
  return undefined
}

function listFiles(storage: QueueStorage, directory: string): QueueFile[] {
  const files: QueueFile[] = []
  for (const name of readdirSync(directory).sort()) {
    const start = offsetOfFileName(name)
    if (start === undefined) {
      storage.log(`${join(directory, name)} is no file of a consume queue; left alone`)
      continue
    }
    files.push({ path: `${directory}${sep}${name}`, start })
  }
  for (const [at, file] of files.entries()) {
    const isLast = at === files.length - 1
    const expectedStart = files[0]!.start + at * storage.fileBytes
    const isInPlace = file.start === expectedStart && file.start % storage.fileBytes === 0
    // The last file may be shorter. Its size is checked when it is open.
    if (isInPlace && isLast) break
    const sizeBytes = statSync(file.path).size
    if (!isInPlace || sizeBytes !== storage.fileBytes) throw misfit(storage, file.path, sizeBytes)
  }
  return files
}

function misfit({ fileBytes }: QueueStorage, path: string, sizeBytes: number): LedgerError {
  const reason = `${path} (${sizeBytes} bytes) does not fit into a queue of ${fileBytes}-byte files`
  return new LedgerError('CORRUPT', reason)
}

function withFile<Result>(path: string, use: (descriptor: number) => Result): Result {
  return onDisk(`recovery of ${path}`, () => {
    const descriptor = openSync(path, 'r+')
    try {
      return use(descriptor)
    } finally {
      closeSync(descriptor)
    }
  })
}

/**
 * How many units at the beginning of a file are in use, without fillers at the end. The file is
 * sparse, and each read of a hole costs a zeroed page of the kernel's cache. So the search begins
 * at the last unit that the allocated blocks can hold; its result does not rely on that guess.
 */
function unitsOf(
  descriptor: number,
  { blocks }: Stats,
  mostUnits: number,
  limitPosition: number,
): number {
  let low = 0
  let high = Math.max(0, mostUnits)
  let probe = Math.floor((blocks * BLOCK_BYTES) / CQ_UNIT_BYTES) - 1
  while (high - low > CHUNK_UNITS) {
    if (probe < low || probe >= high) probe = (low + high) >>> 1
    readUnits(descriptor, probe, 1)
    if (isGood(0, limitPosition)) low = probe + 1
    else high = probe
  }
  const from = low
  readUnits(descriptor, from, high - from)
  while (low < high) {
    const middle = (low + high) >>> 1
    if (isGood((middle - from) * CQ_UNIT_BYTES, limitPosition)) low = middle + 1
    else high = middle
  }
  const endsWithMessage = low > from && !isPlainFiller((low - from - 1) * CQ_UNIT_BYTES)
  return endsWithMessage ? low : withoutFillers(descriptor, low)
}

const chunk: Buffer = Buffer.alloc(CHUNK_UNITS * CQ_UNIT_BYTES)
const chunkView: DataView = new DataView(chunk.buffer, chunk.byteOffset, chunk.length)

/** Into `chunk`. Units that the file does not have whole are empty. */
function readUnits(descriptor: number, from: number, count: number): void {
  const sizeBytes = count * CQ_UNIT_BYTES
  const read = readFully(descriptor, chunk, 0, sizeBytes, from * CQ_UNIT_BYTES, 'consume queue')
  chunk.fill(0, read - (read % CQ_UNIT_BYTES), sizeBytes)
}

function isGood(offset: number, limitPosition: number): boolean {
  if (cqSizeBytes(chunkView, offset) <= 0) return false
  const physicalOffset = cqPhysicalOffset(chunkView, offset)
  return physicalOffset >= 0 && physicalOffset < limitPosition
}

function withoutFillers(descriptor: number, units: number): number {
  let end = units
  while (end > 0) {
    const from = Math.max(0, end - CHUNK_UNITS)
    readUnits(descriptor, from, end - from)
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
 * Zeroes the units that a crash left behind the end, so that no later recovery, Apache's or ours,
 * takes them for new ones. With trusted pages there are none if the first place behind the end is
 * empty.
 */
function clearBehind(
  storage: QueueStorage,
  descriptor: number,
  stats: Stats,
  endBytes: number,
  pagesTrusted: boolean,
): void {
  if (pagesTrusted && stats.size === storage.fileBytes && isEmptyAt(descriptor, endBytes)) return
  ftruncateSync(descriptor, endBytes)
  ftruncateSync(descriptor, storage.fileBytes)
  keepTimes(descriptor, stats)
}

/** The time tells since when the queue is idle (`ConsumeQueue.writtenAtMs`). */
function keepTimes(descriptor: number, { atimeMs, mtimeMs }: Stats): void {
  try {
    futimesSync(descriptor, atimeMs / 1000, mtimeMs / 1000)
  } catch (error) {
    // Only a file's owner may set its times. A later time only postpones an expiry.
    if ((error as NodeJS.ErrnoException).code !== 'EPERM') throw error
  }
}

function isEmptyAt(descriptor: number, position: number): boolean {
  chunk.fill(0, 0, CQ_UNIT_BYTES)
  readFully(descriptor, chunk, 0, CQ_UNIT_BYTES, position, 'consume queue')
  return cqSizeBytes(chunkView, 0) === 0 && cqPhysicalOffset(chunkView, 0) === 0
}
