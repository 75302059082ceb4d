/** The parts of a store that repairs and scrubs use. They belong to the IO thread. */
import type { ChainAnchor, ChainEnd, EntryScan } from '@ringledger/protocol'
import type { EntryLocator } from '../entries/entry-locator.ts'
import type { HoleList } from '../entries/hole-list.ts'
import type { IndexTable } from '../files/index-table.ts'
import type { SegmentFiles } from '../files/segment-files.ts'
import type { PaddingRepair } from './padding-repair.ts'

/** Damage that was found. */
export interface Finding {
  readonly path: string
  /** Position in the log; -1 if the damage is elsewhere. */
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
  readonly blanks: PaddingRepair
  readonly holes: HoleList
  /** The end of the durable log. */
  end(): ChainEnd
  /** The first entry that was not deleted. */
  first(): { readonly position: number; readonly index: number }
  saveAnchor(anchor: ChainAnchor): void
  /**
   * Rewrites damaged copies of term, vote and resume mark. Returns the paths of the files
   * concerned.
   */
  mendSlots(): string[]
  found(finding: Finding): void
}
