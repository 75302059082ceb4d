/** Reads the part of a fenced log that its successor lacks. Invariant: it changes no file. */
import { ENTRY_HEADER_BYTES, EntryScan, offsetOfFileName } from '@ringledger/protocol'
import type { Disk } from '../disk/disk.ts'
import { type StoreConfig, storeLayout } from '../files/config.ts'
import { requireFence } from '../files/fence-file.ts'
import { LogFileReader } from './log-file-reader.ts'

const WINDOW_BYTES: number = 1024 ** 2

/**
 * The bodies of the entries that the successor lacks, committed or not. Each is valid until the
 * next one is read. `onGap` is called if retention has deleted the first of them.
 * @throws LedgerError BAD_REQUEST, CORRUPT
 */
export function* entriesAfterFork(
  config: StoreConfig,
  disk: Disk,
  onGap?: () => void,
): Generator<Buffer> {
  const layout = storeLayout(config)
  const { endPosition, lastTerm } = requireFence(disk, layout)
  const bases = disk.list(layout.dataDirectory).flatMap((name) => offsetOfFileName(name) ?? [])
  const [firstPosition = 0] = bases
  if (firstPosition > endPosition) onGap?.()
  const files = new LogFileReader(config, disk)
  try {
    const { segmentBytes } = layout
    const log = { segmentBytes, read: files.read.bind(files) }
    const scan = new EntryScan(log, Math.min(WINDOW_BYTES, segmentBytes))
    // A later leader may have overwritten entries before the fork that only the successor kept.
    const isShared = (base: number): boolean =>
      base <= endPosition && (scan.single(base)?.term ?? Number.POSITIVE_INFINITY) <= lastTerm
    scan.begin(bases.findLast(isShared) ?? firstPosition)
    while (scan.next()) {
      if (scan.position <= endPosition && scan.term <= lastTerm) continue
      const end = scan.offset + scan.position - scan.entryPosition
      yield scan.window.bytes.subarray(scan.offset + ENTRY_HEADER_BYTES, end)
    }
    // Only a durable entry has an index unit. Without one, this is the torn end of the log.
    if (files.isIndexed(scan.nextPosition)) throw files.damaged(scan.nextPosition, scan.stop)
  } finally {
    files.close()
  }
}
