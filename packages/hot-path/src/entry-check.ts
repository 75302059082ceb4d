/** Checks entries from a leader with the module; see `assembly/verify.ts`. */
import {
  CHECKED_CHAIN_CRC,
  CHECKED_INDEX,
  CHECKED_POSITION,
  CHECKED_TERM,
  MAX_ENTRY_BYTES,
  STAGING,
  STAGING_BYTES,
} from './layout.ts'
import type { WorkModule } from './module.ts'

export class EntryCheck {
  readonly #module: WorkModule

  constructor(module: WorkModule) {
    this.#module = module
  }

  /**
   * Whether `payload[start..end)` is a run of whole entries of one term, the first at `position`
   * after an entry with the chained checksum `previousChainCrc`. False leaves it open.
   */
  isRun(
    payload: Buffer,
    start: number,
    end: number,
    position: number,
    previousChainCrc: number,
    maxEntryBytes: number,
  ): boolean {
    const { run, bytes, cells } = this.#module
    const sizeBytes = end - start
    if (sizeBytes > STAGING_BYTES) return false
    payload.copy(bytes, STAGING, start, end)
    cells[CHECKED_POSITION / 8] = position
    cells[CHECKED_CHAIN_CRC / 8] = previousChainCrc
    cells[MAX_ENTRY_BYTES / 8] = maxEntryBytes
    return run.verifyEntries(STAGING, STAGING + sizeBytes) === STAGING + sizeBytes
  }

  /** Of the last entry of the run that was found right. */
  get lastIndex(): number {
    return this.#module.cells[CHECKED_INDEX / 8] as number
  }

  get lastTerm(): number {
    return this.#module.cells[CHECKED_TERM / 8] as number
  }

  get lastChainCrc(): number {
    return this.#module.cells[CHECKED_CHAIN_CRC / 8] as number
  }
}
