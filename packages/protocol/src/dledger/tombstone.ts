/**
 * Rebuilds a corrupt entry of which no copy is left (docs/design/damage.md). Invariant: the result
 * has the size and the checksums of the original, so no other entry changes, and every release
 * replicates and verifies it.
 */
import { crc32, crc32Seed } from '../crc32.ts'
import { encodeMessage, messageParts, messageSize } from '../message/encode.ts'
import { FLAG_AT, SYS_FLAG_AT } from '../message/layout.ts'
import { MessageSysFlag } from '../message/sys-flag.ts'
import { ENTRY_HEADER_BYTES, type EntryHeader, writeEntryHeader } from './entry.ts'

/** No client can use this name, and with one character it fits into every message. */
const TOMBSTONE_TOPIC = '!'
/** The topic with its length, and the length of the properties. */
const TOMBSTONE_END: number = (1 << 24) | (TOMBSTONE_TOPIC.charCodeAt(0) << 16)
const CHAIN_CRC_AT = 36
const BODY_CRC_AT = 40

export interface EntryChecksums {
  /** Undefined if the entry before it was deleted. Only then does `bodyCrc` count. */
  readonly previousChainCrc: number | undefined
  /** 0: the entry has no checksums, as Apache writes it. */
  readonly chainCrc: number
  readonly bodyCrc: number
}

export interface TombstoneContent {
  readonly physicalOffset: number
  readonly storeTimestampMs: number
  /** A record that takes the place of the tombstone. Spaces fill the rest of its body. */
  readonly record?: { readonly topic: string; readonly text: string } | undefined
}

/** For a verified message. */
export function isTombstone(bytes: Buffer, offset: number, sizeBytes: number): boolean {
  return (
    bytes[offset + SYS_FLAG_AT + 3] === MessageSysFlag.TRANSACTION_ROLLBACK_TYPE &&
    bytes.readInt32BE(offset + sizeBytes - 4) === TOMBSTONE_END
  )
}

/** The checksum of the body follows from the two ends of the chain, so none of it must be intact. */
export function rebuildHeader(entry: Buffer, header: EntryHeader, checksums: EntryChecksums): void {
  const { previousChainCrc, chainCrc, bodyCrc } = checksums
  writeEntryHeader(new DataView(entry.buffer, entry.byteOffset), 0, header)
  if (chainCrc === 0) return
  entry.writeUInt32BE(chainCrc, CHAIN_CRC_AT)
  entry.writeUInt32BE(bodyCrc, BODY_CRC_AT)
  if (previousChainCrc === undefined) return
  const before = crc32(entry, 0, CHAIN_CRC_AT, previousChainCrc)
  solveCrc(entry.subarray(BODY_CRC_AT, ENTRY_HEADER_BYTES), before, chainCrc)
}

/**
 * Replaces the body of an entry with a rolled-back message, which is in no consume queue. False:
 * the entry is too small for a message.
 */
export function writeTombstone(entry: Buffer, { record, ...place }: TombstoneContent): boolean {
  const { topic = TOMBSTONE_TOPIC, text = '' } = record ?? {}
  const init = { ...place, topic, sysFlag: MessageSysFlag.TRANSACTION_ROLLBACK_TYPE }
  const message = entry.subarray(ENTRY_HEADER_BYTES)
  const bodyBytes = message.length - messageSize(messageParts(init))
  if (bodyBytes < Buffer.byteLength(text)) return false
  const body = Buffer.alloc(bodyBytes, ' ')
  body.write(text)
  encodeMessage(message, 0, messageParts({ ...init, body }))
  solveCrc(message.subarray(FLAG_AT), crc32(message, 0, FLAG_AT), entry.readUInt32BE(BODY_CRC_AT))
  return true
}

/** Sets the first four bytes, so that the CRC-32 of `bytes` leads from `seed` to `result`. */
function solveCrc(bytes: Buffer, seed: number, result: number): void {
  bytes.writeInt32LE(0)
  bytes.writeInt32LE(seed ^ crc32Seed(bytes, 0, bytes.length, result))
}
