/**
 * Verifies one segment independently of the others. Invariant: a run contains only entries about
 * which a walk through the whole store would report nothing. That walk still checks the segment's
 * first entry, which links it to the segment before, and everything after the run.
 */
import { type ChainEnd, EntryScan } from '@ringledger/protocol'
import { entryOf } from './entry-walk.ts'
import { SegmentReader } from './segment-reader.ts'
import type { StoreDirectory } from './store-directory.ts'
import { UnitReader } from './unit-reader.ts'

const WINDOW_BYTES: number = 1024 ** 2

export interface SegmentTask {
  readonly store: StoreDirectory
  readonly segmentBytes: number
  readonly position: number
}

/** Adjacent intact entries with correct index units. */
export interface IntactRun {
  /** The position of the entry before the run. */
  readonly afterPosition: number
  readonly end: ChainEnd
  readonly sizeBytes: number
  readonly entries: number
  readonly bodyBytes: number
  readonly barriers: number
  readonly unsealed: number
}

/** The run after the segment's first entry; undefined if it would be empty. */
export function findIntactRun(task: SegmentTask): IntactRun | undefined {
  const { store, segmentBytes, position } = task
  const data = new SegmentReader(store.dataDirectory, segmentBytes)
  const units = new UnitReader(new SegmentReader(store.indexDirectory))
  try {
    const scan = new EntryScan(data, WINDOW_BYTES)
    scan.startAt(position)
    if (!scan.next() || scan.entryPosition !== position) return undefined
    const counts = { sizeBytes: 0, entries: 0, bodyBytes: 0, barriers: 0, unsealed: 0 }
    let { end } = scan
    while (scan.next() && scan.entryPosition < position + segmentBytes) {
      const entry = entryOf(scan)
      if (units.stateOf(entry) !== 'ok') break
      end = scan.end
      counts.sizeBytes += entry.sizeBytes
      counts.entries++
      counts.bodyBytes += entry.body.length
      if (entry.isBarrier) counts.barriers++
      if (entry.isUnsealed) counts.unsealed++
    }
    return counts.entries === 0 ? undefined : { afterPosition: position, end, ...counts }
  } finally {
    data.close()
    units.close()
  }
}
