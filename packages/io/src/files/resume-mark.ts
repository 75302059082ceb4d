/**
 * The file `ringledger-durable`: the position from which recovery has to scan the log. Invariant:
 * everything in a mark was true before the mark was written: log and index units
 * before `position` were durable. With state `TRUNCATING`, nothing after `position` counts.
 */
import { assert } from '@ringledger/base'
import { type ChainEnd, getInt64, setInt64, UNKNOWN_CHAIN } from '@ringledger/protocol'
import type { Disk } from '../disk/disk.ts'
import type { StoreLayout } from './config.ts'
import { SlotFile, SlotFileState } from './slot-file.ts'

export const MarkState = {
  /** The log continues after `position`. */
  RUNNING: 0,
  /** A truncation at `position` has started. Later bytes are not part of the log. */
  TRUNCATING: 1,
  /** The store was shut down cleanly: the log ends at `position`, and only zeros follow. */
  CLEAN: 2,
} as const
export type MarkState = (typeof MarkState)[keyof typeof MarkState]

export interface ResumeMark {
  readonly state: MarkState
  readonly end: ChainEnd
  readonly committedPosition: number
  readonly committedIndex: number
  /** The end of the zero-filled space after the log. Used only if the state is CLEAN. */
  readonly zeroedTo: number
  /** The length of the data segments. Without it, the positions have no meaning. */
  readonly segmentBytes: number
}

const MARK_MAGIC = 0x52_4c_44_4d
const MARK_BYTES = 64
/** An entry may have it, too. Then recovery only checks one entry more. */
const STORED_UNKNOWN_CHAIN = 0xffff_ffff

export class MarkFile {
  readonly #layout: StoreLayout
  readonly #slots: SlotFile
  readonly #payload: Buffer = Buffer.alloc(MARK_BYTES)
  readonly #view: DataView

  constructor(disk: Disk, layout: StoreLayout) {
    this.#layout = layout
    this.#slots = new SlotFile(disk, layout.markPath, MARK_MAGIC)
    this.#view = new DataView(this.#payload.buffer, this.#payload.byteOffset, MARK_BYTES)
  }

  read(): { state: SlotFileState; mark: ResumeMark | undefined } {
    const { state, payload } = this.#slots.read()
    if (state !== SlotFileState.VALID) return { state, mark: undefined }
    assert(payload.length === MARK_BYTES, 'a checked mark is complete')
    payload.copy(this.#payload)
    return { state, mark: this.#decode() }
  }

  create(mark: ResumeMark): void {
    this.#encode(mark)
    this.#slots.create(this.#payload, this.#layout.directory)
  }

  /** Does not sync: after a crash, an older mark is as correct as this one. */
  advance(mark: ResumeMark): void {
    this.#encode(mark)
    this.#slots.writeLazily(this.#payload)
  }

  sync(): void {
    this.#slots.sync()
  }

  /** For marks that withdraw something: no older one must remain. Durable on return. */
  replace(mark: ResumeMark): void {
    this.#encode(mark)
    this.#slots.writeBoth(this.#payload)
  }

  /** The number of corrupt copies. */
  corruptCopies(): number {
    return this.#slots.corruptCopies()
  }

  close(): void {
    this.#slots.close()
  }

  #encode(mark: ResumeMark): void {
    const view = this.#view
    view.setUint32(0, mark.state)
    view.setUint32(4, mark.end.chainCrc)
    setInt64(view, 8, mark.end.position)
    setInt64(view, 16, mark.end.index)
    setInt64(view, 24, mark.end.term)
    setInt64(view, 32, mark.committedPosition)
    setInt64(view, 40, mark.committedIndex)
    setInt64(view, 48, mark.zeroedTo)
    setInt64(view, 56, mark.segmentBytes)
  }

  #decode(): ResumeMark {
    const view = this.#view
    const state = view.getUint32(0)
    assert(state <= MarkState.CLEAN, 'a checked mark has a known state')
    const chainCrc = view.getUint32(4)
    return {
      state: state as MarkState,
      end: {
        position: getInt64(view, 8),
        index: getInt64(view, 16),
        term: getInt64(view, 24),
        chainCrc: chainCrc === STORED_UNKNOWN_CHAIN ? UNKNOWN_CHAIN : chainCrc,
      },
      committedPosition: getInt64(view, 32),
      committedIndex: getInt64(view, 40),
      zeroedTo: getInt64(view, 48),
      segmentBytes: getInt64(view, 56),
    }
  }
}
