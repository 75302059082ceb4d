/** Verifies a copied log: the checksums of every entry, and its link to the entry before. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { LedgerError } from '@ringledger/base'
import { type ChainEnd, EntryScan } from '@ringledger/protocol'
import { CHUNK_BYTES, type Meter } from './copy-file.ts'
import { OpenSegments } from './open-segments.ts'

export interface LogExtent {
  readonly segmentBytes: number
  readonly endPosition: number
  readonly lastIndex: number
}

/**
 * Calls `onEntry` for each entry in `directory`.
 * @throws LedgerError CORRUPT, whose message ends with `advice`
 */
export async function checkLog(
  directory: string,
  { segmentBytes, endPosition, lastIndex }: LogExtent,
  meter: Meter,
  advice: string,
  onEntry?: (entry: EntryScan) => void,
): Promise<{ firstIndex: number; end: ChainEnd }> {
  const segments = new OpenSegments([directory])
  try {
    const log = { segmentBytes, read: segments.read.bind(segments) }
    const scan = new EntryScan(log, Math.min(CHUNK_BYTES, segmentBytes))
    let reported = segments.firstPosition
    let firstIndex = -1
    scan.begin(reported)
    while (scan.position < endPosition && scan.next()) {
      if (firstIndex < 0) firstIndex = scan.index
      onEntry?.(scan)
      if (scan.position - reported < CHUNK_BYTES) continue
      meter.add(scan.position - reported)
      reported = scan.position
      await nextTurn()
    }
    if (scan.position !== endPosition || scan.index !== lastIndex) {
      const reason = scan.position < endPosition ? scan.stop : `expected entry ${lastIndex}`
      const found = `the log is corrupt at position ${scan.nextPosition} (${reason})`
      throw new LedgerError('CORRUPT', `${found}; ${advice}`)
    }
    meter.add(endPosition - reported)
    return { firstIndex, end: scan.end }
  } finally {
    segments.close()
  }
}
