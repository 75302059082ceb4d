/** The components of a store that repair and scrub depend on. Used only on the I/O thread. */
import type { ChainAnchor, ChainEnd, EntryScan } from '@ringledger/protocol'
import type { EntryLocator } from '../entries/entry-locator.ts'
import type { HoleList } from '../entries/hole-list.ts'
import type { IndexTable } from '../files/index-table.ts'
import type { SegmentFiles } from '../files/segment-files.ts'
import type { PaddingRepair } from './padding-repair.ts'

/** Detected corruption. */
export interface Finding {
  readonly path: string
  /** The position in the log; -1 if the corruption is in another file. */
  readonly position: number
  readonly index: number
  readonly reason: string
  /** Whether it is already repaired. */
  readonly repaired: boolean
}

export interface RepairDependencies {
  readonly data: SegmentFiles
  readonly index: SegmentFiles
  readonly table: IndexTable
  readonly scan: EntryScan
  readonly places: EntryLocator
  readonly paddingRepair: PaddingRepair
  readonly holes: HoleList
  /** The end of the durable log. */
  end(): ChainEnd
  /** From here on, the segments contain only zeros. */
  unusedFrom(): number
  /** The first entry that was not deleted. */
  first(): { readonly position: number; readonly index: number }
  saveAnchor(anchor: ChainAnchor): void
  /**
   * Rewrites corrupt copies of term, vote and resume mark. Returns the paths of the affected files.
   */
  repairSlots(): string[]
  found(finding: Finding): void
}
