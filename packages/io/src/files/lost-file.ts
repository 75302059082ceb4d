/**
 * The file `ringledger-lost`. It records the possibly acknowledged part of the log that this
 * replica discarded when it had to reset its log. Invariant: the record is durable before the first
 * byte is deleted, and is kept until the replica has caught up. Without it, this replica could vote
 * for a leader that is missing committed entries.
 */
import { assert } from '@ringledger/base'
import { getInt64, setInt64 } from '@ringledger/protocol'
import type { Disk } from '../disk/disk.ts'
import type { StoreLayout } from './config.ts'
import type { LostLog } from './recovered.ts'
import { rejectLost, SlotFile, SlotFileState } from './slot-file.ts'

const LostState = {
  /** Nothing is missing. */
  NONE: 0,
  /** The old log is being deleted. Whatever is left of it does not count. */
  RESETTING: 1,
  /** The new log exists, but does not yet reach the end of the old one. */
  FILLING: 2,
} as const
type LostState = (typeof LostState)[keyof typeof LostState]

/** The start of the new log. */
export interface LogStart {
  readonly position: number
  readonly index: number
}

const LOST_MAGIC = 0x52_4c_4c_4c
const LOST_BYTES = 40
const NOTHING: LostLog = { untilPosition: 0, term: 0 }

export class LostFile {
  readonly #layout: StoreLayout
  readonly #slots: SlotFile
  readonly #payload: Buffer = Buffer.alloc(LOST_BYTES)
  readonly #view: DataView
  #state: LostState = LostState.NONE
  #isThere = false
  #lost: LostLog = NOTHING
  #start: LogStart = { position: 0, index: 0 }

  constructor(disk: Disk, layout: StoreLayout) {
    this.#layout = layout
    this.#slots = new SlotFile(disk, layout.lostPath, LOST_MAGIC)
    this.#view = new DataView(this.#payload.buffer, this.#payload.byteOffset, LOST_BYTES)
  }

  /**
   * @throws LedgerError CORRUPT if the file exists but is unreadable
   */
  open(): void {
    const { state, payload } = this.#slots.read()
    if (state === SlotFileState.LOST)
      throw rejectLost(this.#layout.lostPath, 'record of lost entries')
    this.#isThere = state === SlotFileState.VALID
    if (!this.#isThere) return
    assert(payload.length === LOST_BYTES, 'a checked record is complete')
    payload.copy(this.#payload)
    const view = this.#view
    this.#state = view.getUint32(0) as LostState
    this.#lost = { untilPosition: getInt64(view, 8), term: getInt64(view, 16) }
    this.#start = { position: getInt64(view, 24), index: getInt64(view, 32) }
  }

  /**
   * Makes the file of a new store, whose node may soon have to write down that it learns. Later the
   * disk may be full.
   */
  prepare(): void {
    if (!this.#isThere) this.#write(LostState.NONE)
  }

  /** The range that is still missing; undefined if there is none. */
  get lost(): LostLog | undefined {
    return this.#state === LostState.NONE ? undefined : this.#lost
  }

  /** The start of the new log, if an interrupted reset must be completed. */
  get resetTo(): LogStart | undefined {
    return this.#state === LostState.RESETTING ? this.#start : undefined
  }

  resetting(lost: LostLog, start: LogStart): void {
    this.#lost = lost
    this.#start = start
    this.#write(LostState.RESETTING)
  }

  /** The node began with an empty disk. */
  learns(lost: LostLog): void {
    this.#lost = lost
    this.#write(LostState.FILLING)
  }

  filling(): void {
    this.#write(LostState.FILLING)
  }

  healed(): void {
    if (this.#state !== LostState.NONE) this.#write(LostState.NONE)
  }

  /** Rewrites both copies if one is corrupt. Returns whether it did. */
  repair(): boolean {
    if (!this.#isThere || this.#slots.corruptCopies() === 0) return false
    this.#write(this.#state)
    return true
  }

  close(): void {
    this.#slots.close()
  }

  #write(state: LostState): void {
    this.#state = state
    const view = this.#view
    view.setUint32(0, state)
    setInt64(view, 8, this.#lost.untilPosition)
    setInt64(view, 16, this.#lost.term)
    setInt64(view, 24, this.#start.position)
    setInt64(view, 32, this.#start.index)
    if (this.#isThere) this.#slots.writeBoth(this.#payload)
    else this.#slots.create(this.#payload, this.#layout.directory)
    this.#isThere = true
  }
}
