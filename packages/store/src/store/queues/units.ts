/** Reads consume queue units from the bytes of files and buffers. */
import {
  type ConsumeQueueUnit,
  CQ_FILLER_SIZE,
  CQ_UNIT_BYTES,
  cqPhysicalOffset,
  cqSizeBytes,
  cqTagsCode,
} from '@ringledger/protocol'

/** Return false to stop before this unit, as if it was not read. */
export type UnitVisitor = (
  queueOffset: number,
  physicalOffset: number,
  sizeBytes: number,
  tagsCode: number,
) => boolean

/**
 * Visits `count` units, without fillers; the first has `queueOffset`. Returns how many it passed.
 */
export function visitUnits(
  view: DataView,
  viewAt: number,
  queueOffset: number,
  count: number,
  visit: UnitVisitor,
): number {
  for (let unit = 0, at = viewAt; unit < count; unit++, at += CQ_UNIT_BYTES) {
    const sizeBytes = cqSizeBytes(view, at)
    if (sizeBytes === CQ_FILLER_SIZE) continue
    if (!visit(queueOffset + unit, positionAt(view, at), sizeBytes, cqTagsCode(view, at))) {
      return unit
    }
  }
  return count
}

/**
 * A negative position is corrupt. Below the log it would pass for a deleted message and be skipped;
 * beyond the log it is repaired.
 */
function positionAt(view: DataView, at: number): number {
  const physicalOffset = cqPhysicalOffset(view, at)
  return physicalOffset < 0 ? Number.MAX_SAFE_INTEGER : physicalOffset
}

export function readUnit(view: DataView, at: number, out: ConsumeQueueUnit): void {
  out.physicalOffset = positionAt(view, at)
  out.sizeBytes = cqSizeBytes(view, at)
  out.tagsCode = cqTagsCode(view, at)
}
