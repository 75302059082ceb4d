/**
 * Replaces a corrupt entry with a peer's copy. Invariant: the copy is provably the same entry. It
 * has the same index and term, and its checksum chains to the previous or the next entry.
 */
import {
  anchorOfEntry,
  type ChainEnd,
  checkEntry,
  entryChainCrc,
  entryTerm,
  UNKNOWN_CHAIN,
} from '@ringledger/protocol'
import { possibleStarts } from '../entries/holes.ts'
import type { Hole } from '../files/recovered.ts'
import type { RepairDependencies } from './repair-dependencies.ts'

/**
 * Returns why `bytes` are rejected, or '' if the entry is now durably repaired.
 * @throws DiskError
 */
export function repairEntry(dependencies: RepairDependencies, hole: Hole, bytes: Buffer): string {
  const rejection = rejectEntry(dependencies, hole, bytes)
  if (rejection !== '') return rejection
  dependencies.data.repairAt(hole.position, bytes, bytes.length)
  dependencies.data.sync()
  if (hole.index > 0 && hole.index === dependencies.first().index) {
    // The corrupt part may have been the checksum that the anchor took from the deleted entry.
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    dependencies.saveAnchor(anchorOfEntry(bytes, view, 0))
  }
  dependencies.scan.forget()
  const written = dependencies.scan.single(hole.position)
  if (written?.position !== hole.endPosition) return 'it could not be read back'
  dependencies.holes.remove(hole.position)
  return ''
}

function rejectEntry(dependencies: RepairDependencies, hole: Hole, bytes: Buffer): string {
  const { position, endPosition, index, term } = hole
  if (endPosition > dependencies.end().position) return 'the log no longer has this entry'
  if (bytes.length !== endPosition - position) return 'its size is wrong'
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  dependencies.scan.forget()
  const before = chainBefore(dependencies, hole)
  const place = { position, index }
  const check = checkEntry(bytes, view, 0, bytes.length, place)
  if (check !== 'ok' && check !== 'legacy') return `its ${check} is wrong`
  if (entryTerm(view, 0) !== term) return 'its term is wrong'
  const next = judgeByNextEntry(dependencies, hole, entryChainCrc(view, 0))
  if (next === 'refused') return 'the next entry does not follow it'
  const chained = checkEntry(bytes, view, 0, bytes.length, { ...place, previousChainCrc: before })
  // If the next entry confirms the copy, then `before`, the previous entry's checksum, is corrupt.
  const isProven = next === 'proven' || chained === 'ok' || chained === 'legacy'
  return isProven ? '' : `its ${chained} is wrong`
}

/** The previous entry's `chainCrc`; undefined if that entry is also corrupt or was deleted. */
function chainBefore(
  { table, scan, first, holes }: RepairDependencies,
  hole: Hole,
): number | undefined {
  if (hole.index === 0) return 0
  if (hole.index === first().index || !table.read(hole.index - 1)) return undefined
  const { position } = table.unit
  if (holes.at(position) !== undefined) return undefined
  const entry = scan.single(position)
  return entry?.index === hole.index - 1 ? entry.chainCrc : undefined
}

/** Whether the entry after the hole continues one with this checksum. */
function judgeByNextEntry(
  dependencies: RepairDependencies,
  hole: Hole,
  chainCrc: number,
): 'proven' | 'refused' | 'unknown' {
  const { scan, data } = dependencies
  const last: ChainEnd = dependencies.end()
  if (hole.index === last.index) {
    if (last.chainCrc === UNKNOWN_CHAIN) return 'unknown'
    return last.chainCrc === chainCrc ? 'proven' : 'refused'
  }
  for (const start of possibleStarts(hole.endPosition, data.segmentBytes)) {
    // The next entry is intact, but does not follow this one: it belongs to another history.
    if (scan.single(start)?.index !== hole.index + 1) continue
    if (scan.single(start, chainCrc) !== undefined) return 'proven'
    return dependencies.holes.at(start) === undefined ? 'refused' : 'unknown'
  }
  return 'unknown'
}
