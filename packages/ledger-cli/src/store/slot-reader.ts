/**
 * Reads the records of a stopped store that are kept in two slots: `ringledger-hardstate`,
 * `ringledger-durable`, `ringledger-lost` and `ringledger-identity` (docs/reference/files.md).
 */
import { readFileSync } from 'node:fs'
import { sequenceOfSlot } from '@ringledger/io'
import { getInt64 } from '@ringledger/protocol'

const SLOT_BYTES = 4096
const SLOTS = 2
const PAYLOAD_BYTES_AT = 16
const PAYLOAD_AT = 24
const HARD_STATE_MAGIC = 0x52_4c_48_53
const MARK_MAGIC = 0x52_4c_44_4d
const MARK_BYTES = 64
const LOST_MAGIC = 0x52_4c_4c_4c
const LOST_BYTES = 40
const IDENTITY_MAGIC = 0x52_4c_49_44
const MIN_HARD_STATE_BYTES = 10
const NO_VOTE = 0xffff

export interface SlotRecord {
  readonly exists: boolean
  /** The slots (0, 1) that fail their checksum. */
  readonly badSlots: readonly number[]
  /** The content of the newest valid slot. */
  readonly payload: Buffer | undefined
}

export interface HardStateRecord extends SlotRecord {
  readonly term: number | undefined
  readonly votedFor: string | undefined
}

export interface MarkRecord extends SlotRecord {
  readonly state: 'running' | 'truncating' | 'clean' | undefined
  readonly position: number
  readonly index: number
  readonly committedIndex: number
  readonly segmentBytes: number | undefined
}

export interface LostRecord extends SlotRecord {
  /**
   * The replica had the log up to this position and has not yet recovered all of it. Undefined if
   * nothing is missing.
   */
  readonly untilPosition: number | undefined
}

export function readLost(path: string): LostRecord {
  const record = readSlots(path, LOST_MAGIC, LOST_BYTES)
  const { payload } = record
  const isMissing = payload !== undefined && payload.readUInt32BE(0) !== 0
  return { ...record, untilPosition: isMissing ? getInt64(viewOf(payload), 8) : undefined }
}

export function readIdentitySlots(path: string): SlotRecord {
  return readSlots(path, IDENTITY_MAGIC, 1)
}

export function readHardState(path: string): HardStateRecord {
  const record = readSlots(path, HARD_STATE_MAGIC, MIN_HARD_STATE_BYTES)
  const { payload } = record
  if (payload === undefined) return { ...record, term: undefined, votedFor: undefined }
  const voteBytes = payload.readUInt16BE(8)
  const voteEnd = MIN_HARD_STATE_BYTES + voteBytes
  const hasVote = voteBytes !== NO_VOTE
  const votedFor = hasVote ? payload.toString('utf8', MIN_HARD_STATE_BYTES, voteEnd) : undefined
  return { ...record, term: getInt64(viewOf(payload), 0), votedFor }
}

export function readMark(path: string): MarkRecord {
  const record = readSlots(path, MARK_MAGIC, MARK_BYTES)
  const { payload } = record
  if (payload === undefined) {
    const nothing = { state: undefined, position: 0, index: -1, committedIndex: -1 }
    return { ...record, ...nothing, segmentBytes: undefined }
  }
  const view = viewOf(payload)
  return {
    ...record,
    state: (['running', 'truncating', 'clean'] as const)[payload.readUInt32BE(0)],
    position: getInt64(view, 8),
    index: getInt64(view, 16),
    committedIndex: getInt64(view, 40),
    segmentBytes: getInt64(view, 56),
  }
}

function readSlots(path: string, magic: number, minPayloadBytes: number): SlotRecord {
  let file: Buffer
  try {
    file = readFileSync(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    return { exists: false, badSlots: [], payload: undefined }
  }
  const badSlots: number[] = []
  let newest = 0
  let payload: Buffer | undefined
  for (let slot = 0; slot < SLOTS; slot++) {
    const bytes = file.subarray(slot * SLOT_BYTES, (slot + 1) * SLOT_BYTES)
    const found = payloadOf(bytes, magic)
    if (found === undefined || found.length < minPayloadBytes) {
      badSlots.push(slot)
      continue
    }
    const sequence = sequenceOfSlot(bytes)
    if (sequence > newest) payload = found
    newest = Math.max(newest, sequence)
  }
  return { exists: true, badSlots, payload }
}

/** Undefined when the slot is corrupt. */
function payloadOf(slot: Buffer, magic: number): Buffer | undefined {
  if (sequenceOfSlot(slot) === 0 || slot.readUInt32BE(0) !== magic) return undefined
  return slot.subarray(PAYLOAD_AT, PAYLOAD_AT + slot.readUInt32BE(PAYLOAD_BYTES_AT))
}

function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}
