/**
 * The dispatch checkpoint, `ringledger-dispatch`: up to where queues and key index are valid after
 * a restart. The file has two checksummed slots. The slot that was synced last is not overwritten
 * until the other one is synced, so a power loss cannot tear both. Invariants: everything below
 * `handedOver` is in the page cache, and everything below `synced` is on disk.
 */
import { dirname } from 'node:path'
import {
  type Disk,
  type DiskFile,
  NodeDisk,
  openOrCreate,
  syncOrFail,
} from '@ringledger/io/readers'
import { crc32 } from '@ringledger/protocol'

const SLOT_BYTES = 4096
const HEADER_BYTES = 8

/**
 * A position in the index: the name of the newest file ('' if there is none) and the number of its
 * next entry.
 */
export interface IndexMark {
  fileName: string
  indexCount: number
}

/** A prefix of one of the two files of the queue list. */
export interface ListMark {
  /** 0 or 1 */
  readonly file: number
  readonly sizeBytes: number
  readonly crc: number
  /** The size after the last rewrite. */
  readonly baseBytes: number
}

/** What queues and key index contain when everything below `position` has been dispatched. */
export interface DispatchMark {
  position: number
  unitTotal: number
  queueTotal: number
  index: IndexMark
  /** Absent in the checkpoints of releases without a queue list. */
  list?: ListMark | undefined
  /** End of the newest state record below `position`. */
  stateEnd: number
  /** Of the entry before `position`; see `LogPoint`. */
  term?: number
}

export interface Checkpoint {
  sequence: number
  /** Identifies the host's current boot; see `readBootId`. */
  bootId: string
  handedOver: DispatchMark
  synced: DispatchMark
  /** Light queues are complete. 0.1.0+f644394 did not build them, and omits this field. */
  hasLightQueues?: boolean
}

export class CheckpointFile {
  readonly #disk: Disk
  readonly #file: DiskFile
  #last: Checkpoint | undefined
  /** The slot to write. */
  #slot: number
  #isSlotWritten = false
  /** The file's content when it was opened; undefined if it was missing or corrupt. */
  readonly found: Checkpoint | undefined

  constructor(path: string, disk: Disk = new NodeDisk()) {
    this.#disk = disk
    this.#file = openOrCreate(disk, path)
    const slots = [0, 1].map((slot) => readSlot(this.#file, slot))
    this.found = newest(slots)
    this.#last = this.found
    this.#slot = this.found === slots[1] ? 0 : 1
    // A killed process may have left the newer slot unsynced.
    syncOrFail(this.#file)
  }

  /** Writes the checkpoint without syncing it. */
  write(checkpoint: Omit<Checkpoint, 'sequence'>): void {
    const next = { ...checkpoint, sequence: (this.#last?.sequence ?? 0) + 1 }
    const text = Buffer.from(JSON.stringify(next))
    const slot = Buffer.alloc(SLOT_BYTES)
    slot.writeInt32BE(text.length, 0)
    slot.writeInt32BE(crc32(text, 0, text.length) | 0, 4)
    text.copy(slot, HEADER_BYTES)
    this.#file.writeAt(slot, 0, SLOT_BYTES, this.#slot * SLOT_BYTES)
    this.#isSlotWritten = true
    this.#last = next
  }

  /**
   * Makes the next start resume at the synced mark, as after a host crash. After a failed fsync the
   * kernel may keep pages that never reach the disk, and report later fsyncs as successful.
   */
  distrustPageCache(): void {
    if (this.#last !== undefined) this.write({ ...this.#last, bootId: '' })
  }

  /** Also syncs the parent directory, which lists this file and the queue and index directories. */
  sync(): void {
    this.#disk.syncDirectory(dirname(this.#file.path))
    syncOrFail(this.#file)
    if (this.#isSlotWritten) this.#slot = 1 - this.#slot
    this.#isSlotWritten = false
  }

  close(): void {
    this.#file.close()
  }
}

function readSlot(file: DiskFile, slot: number): Checkpoint | undefined {
  const bytes = Buffer.alloc(SLOT_BYTES)
  file.readAt(bytes, 0, SLOT_BYTES, slot * SLOT_BYTES)
  const length = bytes.readInt32BE(0)
  if (length <= 0 || length > SLOT_BYTES - HEADER_BYTES) return undefined
  const end = HEADER_BYTES + length
  if ((crc32(bytes, HEADER_BYTES, end) | 0) !== bytes.readInt32BE(4)) return undefined
  return JSON.parse(bytes.toString('utf8', HEADER_BYTES, end)) as Checkpoint
}

function newest(slots: (Checkpoint | undefined)[]): Checkpoint | undefined {
  const [first, second] = slots
  if (first === undefined || second === undefined) return first ?? second
  return first.sequence > second.sequence ? first : second
}
