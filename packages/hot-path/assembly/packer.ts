/**
 * Turns copies of log entries into the body of a response. Their source may have been corrupt, or
 * overwritten during the copy, so nothing is trusted. It accepts nothing that the broker's
 * `copyMessages` rejects, and leaves entries without a checksum to it.
 */

import {
  PACK_ENTRIES,
  PACK_MESSAGE_BYTES,
  PACK_MESSAGES,
  PACK_OUTPUT,
  PACK_TOPIC,
} from '../src/layout'
import { areEqual, cell, readInt32, readInt64 } from './bytes'
import { copyWithCrc } from './crc32'
import { ENTRY_HEADER_BYTES } from './entry'
import { hostsExtraBytes } from './hosts'

export { initializeCrc } from './crc32'

const MAGIC_V1: u32 = 0xdaa320a7
const MAGIC_V2: u32 = 0xdaa320ab
const BODY_LENGTH_AT: u32 = 84

/**
 * Moves the messages of `count` entries together, without their headers. Returns 1 if each is
 * intact, and is the one that its record describes.
 */
export function packMessages(count: u32, queueId: u32, topicBytes: u32): u32 {
  let entry: usize = PACK_ENTRIES
  let target: usize = PACK_OUTPUT
  const end: usize = PACK_MESSAGES + count * PACK_MESSAGE_BYTES
  for (let record: usize = PACK_MESSAGES; record < end; record += PACK_MESSAGE_BYTES) {
    const physicalOffset = cell(record)
    const sizeBytes = <u32>cell(record + 16)
    const message = entry + ENTRY_HEADER_BYTES
    if (readInt32(entry) !== 1 || readInt32(entry + 44) !== sizeBytes) return 0
    if (readInt64(entry + 24) !== physicalOffset - ENTRY_HEADER_BYTES) return 0
    if (readInt32(message) !== sizeBytes || readInt64(message + 28) !== physicalOffset) return 0
    if (readInt32(message + 12) !== queueId || readInt64(message + 20) !== cell(record + 8))
      return 0
    if (!hasTopic(message, sizeBytes, topicBytes)) return 0
    // Read first: the copy overwrites the header.
    const entryCrc = readInt32(entry + 40)
    if (copyWithCrc(message, message + sizeBytes, target) !== entryCrc) return 0
    entry = message + sizeBytes
    target += sizeBytes
  }
  return 1
}

function hasTopic(message: usize, sizeBytes: u32, topicBytes: u32): bool {
  const magic = readInt32(message + 4)
  if (magic !== MAGIC_V1 && magic !== MAGIC_V2) return false
  const lengthAt = BODY_LENGTH_AT + hostsExtraBytes(readInt32(message + 36))
  const bodyBytes = readInt32(message + lengthAt)
  if (bodyBytes > sizeBytes) return false
  const lengthBytes: u32 = magic === MAGIC_V1 ? 1 : 2
  const topicAt = lengthAt + 4 + bodyBytes + lengthBytes
  if (topicAt + topicBytes > sizeBytes) return false
  const stored = readInt32(message + topicAt - lengthBytes) >>> (32 - 8 * lengthBytes)
  return stored === topicBytes && areEqual(message + topicAt, PACK_TOPIC, topicBytes)
}
