/**
 * A small record that is overwritten in place and survives torn writes. The file has two slots, 4
 * KiB apart, each with a copy of the record, a checksum and a sequence number. The valid copy with
 * the higher number wins. Invariant: a write never touches the only valid copy. Before one slot is
 * overwritten, the other is synced and read back, because it may be corrupt.
 */
import { assert, LedgerError } from '@ringledger/base'
import { crc32 } from '@ringledger/protocol'
import { type Disk, type DiskFile, OpenMode } from '../disk/disk.ts'

const SLOT_BYTES = 4096
const SLOTS = 2
export const SLOT_FILE_BYTES: number = SLOTS * SLOT_BYTES
const ZEROS = Buffer.alloc(SLOT_BYTES)
const MAGIC_AT = 0
const SEQUENCE_AT = 8
const PAYLOAD_BYTES_AT = 16
const CRC_AT = 20
const PAYLOAD_AT = 24
const MAX_SLOT_PAYLOAD_BYTES: number = SLOT_BYTES - PAYLOAD_AT

export const SlotFileState = {
  ABSENT: 'absent',
  /** At least one copy is valid. */
  VALID: 'valid',
  /** The file exists, but neither copy is valid. */
  LOST: 'lost',
} as const
export type SlotFileState = (typeof SlotFileState)[keyof typeof SlotFileState]

export class SlotFile {
  readonly #disk: Disk
  readonly #path: string
  readonly #magic: number
  readonly #slot: Buffer = Buffer.alloc(SLOT_BYTES)
  readonly #view: DataView
  #file: DiskFile | undefined
  #sequence = 0
  #next = 0
  #unsynced = false

  /** `magic` distinguishes the kinds of records. */
  constructor(disk: Disk, path: string, magic: number) {
    this.#disk = disk
    this.#path = path
    this.#magic = magic
    this.#view = new DataView(this.#slot.buffer, this.#slot.byteOffset, SLOT_BYTES)
  }

  /**
   * Opens the file if it exists. `payload` is a copy, and empty unless the state is VALID. It is
   * durable on return. Call this once, before any write.
   */
  read(): { state: SlotFileState; payload: Buffer } {
    const none = Buffer.alloc(0)
    if (!this.#disk.exists(this.#path)) return { state: SlotFileState.ABSENT, payload: none }
    this.#file = this.#disk.open(this.#path, OpenMode.WRITE)
    let payload: Buffer | undefined
    for (let slot = 0; slot < SLOTS; slot++) {
      const sequence = this.#readSlot(this.#file, slot)
      if (sequence <= this.#sequence) continue
      this.#sequence = sequence
      this.#next = 1 - slot
      payload = Buffer.from(this.#slot.subarray(PAYLOAD_AT, PAYLOAD_AT + this.#payloadBytes()))
    }
    if (payload === undefined) return { state: SlotFileState.LOST, payload: none }
    this.#makeDurable(this.#file, 1 - this.#next)
    return { state: SlotFileState.VALID, payload }
  }

  /**
   * A killed process, or a failed sync, may have left the newest copy in the page cache only. The
   * caller acts on it, and the next write overwrites the other one. After a failed sync the pages
   * count as clean, so the same bytes are written again.
   */
  #makeDurable(file: DiskFile, slot: number): void {
    this.#readSlot(file, slot)
    file.writeAt(this.#slot, 0, SLOT_BYTES, slot * SLOT_BYTES)
    file.sync()
  }

  /**
   * Replaces the file, if there is one, by a new one with two copies of `payload`. The content and
   * the name are durable on return.
   */
  create(payload: Buffer, directory: string): void {
    this.close()
    const temporary = `${this.#path}.tmp`
    if (this.#disk.exists(temporary)) this.#disk.remove(temporary)
    const file = this.#disk.open(temporary, OpenMode.CREATE)
    this.#file = file
    for (let slot = 0; slot < SLOTS; slot++) this.#write(file, payload)
    file.syncMetadata()
    this.#disk.rename(temporary, this.#path)
    this.#disk.syncDirectory(directory)
    this.#unsynced = false
  }

  /**
   * Overwrites the older copy. It becomes durable with the next `writeLazily` or `writeBoth`, or
   * when the kernel writes it back.
   */
  writeLazily(payload: Buffer): void {
    const file = this.#opened()
    if (this.#unsynced) file.sync()
    this.#avoidOnlyValid(file)
    this.#write(file, payload)
    this.#unsynced = true
  }

  /** Makes the last `writeLazily` durable. */
  sync(): void {
    if (this.#unsynced) this.#opened().sync()
    this.#unsynced = false
  }

  /** Overwrites both copies with `payload`. Durable on return, even if one is corrupted later. */
  writeBoth(payload: Buffer): void {
    const file = this.#opened()
    if (this.#unsynced) file.sync()
    this.#avoidOnlyValid(file)
    for (let slot = 0; slot < SLOTS; slot++) {
      this.#write(file, payload)
      file.sync()
    }
    this.#unsynced = false
  }

  close(): void {
    this.#file?.close()
    this.#file = undefined
  }

  /** The number of corrupt copies. A record that was written only once has two intact ones. */
  corruptCopies(): number {
    let corrupt = 0
    for (let slot = 0; slot < SLOTS; slot++) {
      const isRecord = this.#readSlot(this.#opened(), slot) > 0
      const end = PAYLOAD_AT + (isRecord ? this.#payloadBytes() : 0)
      if (!isRecord || !this.#slot.subarray(end).equals(ZEROS.subarray(end))) corrupt++
    }
    return corrupt
  }

  #opened(): DiskFile {
    assert(this.#file !== undefined, 'a slot file is opened or created before it is written')
    return this.#file
  }

  /** A torn write must leave a valid copy, so the corrupt copy is overwritten first. */
  #avoidOnlyValid(file: DiskFile): void {
    const other = 1 - this.#next
    if (this.#readSlot(file, other) === 0) this.#next = other
  }

  #write(file: DiskFile, payload: Buffer): void {
    assert(payload.length <= MAX_SLOT_PAYLOAD_BYTES, 'a record fits its slot')
    this.#sequence++
    this.#slot.fill(0)
    this.#view.setUint32(MAGIC_AT, this.#magic)
    this.#view.setFloat64(SEQUENCE_AT, this.#sequence)
    this.#view.setUint32(PAYLOAD_BYTES_AT, payload.length)
    payload.copy(this.#slot, PAYLOAD_AT)
    this.#view.setUint32(CRC_AT, checksumOfSlot(this.#slot, payload.length))
    file.writeAt(this.#slot, 0, SLOT_BYTES, this.#next * SLOT_BYTES)
    this.#next = 1 - this.#next
  }

  /** Sequence number of the slot now in the buffer; 0 if it is not valid. */
  #readSlot(file: DiskFile, slot: number): number {
    this.#slot.fill(0)
    file.readAt(this.#slot, 0, SLOT_BYTES, slot * SLOT_BYTES)
    if (this.#view.getUint32(MAGIC_AT) !== this.#magic) return 0
    return sequenceOfSlot(this.#slot)
  }

  #payloadBytes(): number {
    return this.#view.getUint32(PAYLOAD_BYTES_AT)
  }
}

/** Sequence number in a slot of any kind of record; 0 if the checksum or a field is wrong. */
export function sequenceOfSlot(slot: Buffer): number {
  if (slot.length < SLOT_BYTES) return 0
  const view = new DataView(slot.buffer, slot.byteOffset, slot.length)
  const payloadBytes = view.getUint32(PAYLOAD_BYTES_AT)
  if (payloadBytes > MAX_SLOT_PAYLOAD_BYTES) return 0
  if (view.getUint32(CRC_AT) !== checksumOfSlot(slot, payloadBytes)) return 0
  const sequence = view.getFloat64(SEQUENCE_AT)
  return Number.isSafeInteger(sequence) && sequence > 0 ? sequence : 0
}

/** The record in the bytes of a whole file; undefined if neither copy is valid. */
export function newestPayload(bytes: Buffer): Buffer | undefined {
  const [first, second] = [bytes.subarray(0, SLOT_BYTES), bytes.subarray(SLOT_BYTES)]
  const slot = sequenceOfSlot(first) > sequenceOfSlot(second) ? first : second
  if (sequenceOfSlot(slot) === 0) return undefined
  return slot.subarray(PAYLOAD_AT, PAYLOAD_AT + slot.readUInt32BE(PAYLOAD_BYTES_AT))
}

/** Covers everything except the checksum itself. */
function checksumOfSlot(slot: Buffer, payloadBytes: number): number {
  const head = crc32(slot, 0, CRC_AT)
  return crc32(slot, PAYLOAD_AT, PAYLOAD_AT + payloadBytes, head)
}

/** The error for a lost record without which the node must not start. */
export function rejectLost(path: string, what: string): LedgerError {
  return new LedgerError(
    'CORRUPT',
    `neither copy of the ${what} in ${path} is readable, so this replica cannot tell what it ` +
      'voted for or acknowledged. Move its directory away and restart it empty.',
  )
}

/** Reads without a lock and changes nothing. Undefined if there is no readable record. */
export function peekPayload(disk: Disk, path: string): Buffer | undefined {
  if (!disk.exists(path)) return undefined
  const bytes = Buffer.alloc(SLOT_FILE_BYTES)
  const file = disk.open(path, OpenMode.READ)
  try {
    file.readAt(bytes, 0, bytes.length, 0)
  } finally {
    file.close()
  }
  return newestPayload(bytes)
}
