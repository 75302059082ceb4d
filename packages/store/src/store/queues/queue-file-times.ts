/**
 * Sets each consume queue file's modification time to the store time of its last message, because
 * Apache RocketMQ 4.9.4 uses it to search by timestamp. Idempotent.
 */

import { join } from 'node:path'
import { firstNotBefore } from '@ringledger/base'
import { type Disk, OpenMode, withFile } from '@ringledger/io/readers'
import {
  CQ_UNIT_BYTES,
  cqPhysicalOffset,
  cqSizeBytes,
  fileNameOfOffset,
  getInt64,
  MIN_MESSAGE_BYTES,
  SYS_FLAG_AT,
  storeTimestampAt,
} from '@ringledger/protocol'

const scratch: Buffer = Buffer.alloc(MIN_MESSAGE_BYTES)
const view: DataView = new DataView(scratch.buffer, scratch.byteOffset, scratch.length)

/** For the plain store below `root`, whose log must be complete. */
export function setQueueFileTimes(disk: Disk, root: string): void {
  const log = join(root, 'commitlog')
  const [first] = disk.list(log)
  if (first === undefined) return
  const segmentBytes = disk.stat(join(log, first))?.sizeBytes ?? 0
  const visit = (path: string): void => {
    const stats = disk.stat(path)
    if (stats === undefined) return
    if (stats.isDirectory) {
      for (const name of disk.list(path)) visit(join(path, name))
      return
    }
    const offset = lastOffset(disk, path, stats.sizeBytes)
    const timeMs = offset < 0 ? 0 : storeTimeMs(disk, log, segmentBytes, offset)
    if (timeMs > 0) disk.setModifiedMs(path, timeMs)
  }
  visit(join(root, 'consumequeue'))
}

/** The physical offset of a file's last unit; -1 when it has none. */
function lastOffset(disk: Disk, path: string, fileBytes: number): number {
  const count = firstNotBefore(0, fileBytes / CQ_UNIT_BYTES, (at) => {
    read(disk, path, at * CQ_UNIT_BYTES, CQ_UNIT_BYTES)
    return cqSizeBytes(view, 0) > 0
  })
  if (count === 0 || !read(disk, path, (count - 1) * CQ_UNIT_BYTES, CQ_UNIT_BYTES)) return -1
  return cqPhysicalOffset(view, 0)
}

function storeTimeMs(disk: Disk, log: string, segmentBytes: number, offset: number): number {
  const start = offset - (offset % segmentBytes)
  if (!read(disk, join(log, fileNameOfOffset(start)), offset - start, MIN_MESSAGE_BYTES)) return 0
  return getInt64(view, storeTimestampAt(view.getInt32(SYS_FLAG_AT)))
}

/** False when the file is missing or ends before. */
function read(disk: Disk, path: string, at: number, sizeBytes: number): boolean {
  if (!disk.exists(path)) return false
  const count = withFile(disk, path, OpenMode.READ, (file) =>
    file.readAt(scratch, 0, sizeBytes, at),
  )
  return count === sizeBytes
}
