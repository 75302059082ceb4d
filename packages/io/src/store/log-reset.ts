/**
 * Empties a log and restarts it at another position. A replica does this when its leader no longer
 * has the entries that it needs. Idempotent after a crash at any point.
 */
import {
  BLANK_HEADER_BYTES,
  type ChainEnd,
  endBeforeFirst,
  INDEX_UNIT_BYTES,
  writeBlank,
} from '@ringledger/protocol'
import type { LogStart } from '../files/lost-file.ts'
import type { SegmentFiles } from '../files/segment-files.ts'

/** Everything is durable on return. The resume mark must be updated by the caller. */
export function resetLog(data: SegmentFiles, index: SegmentFiles, start: LogStart): ChainEnd {
  const { position, index: firstIndex } = start
  data.removeAll()
  index.removeAll()
  data.ensure(position)
  index.ensure(firstIndex * INDEX_UNIT_BYTES)
  const paddingBytes = position - data.firstPosition
  if (paddingBytes >= BLANK_HEADER_BYTES) {
    const header = Buffer.alloc(BLANK_HEADER_BYTES)
    const view = new DataView(header.buffer, header.byteOffset, BLANK_HEADER_BYTES)
    writeBlank(header, view, 0, BLANK_HEADER_BYTES)
    view.setInt32(4, paddingBytes)
    data.writeAt(data.firstPosition, header, 0, BLANK_HEADER_BYTES)
    data.sync()
  }
  return endBeforeFirst(position, firstIndex)
}
