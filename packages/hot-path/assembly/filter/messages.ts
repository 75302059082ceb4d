/**
 * Applies a filter to stored messages. The result must equal that of the broker's `passesFilter`,
 * and bytes from a file count only if their checksum matches. Unusual messages are deferred to
 * JavaScript. The bytes may be overwritten concurrently: see `parts.ts`.
 */
import { ROOT_AT, UNDECIDED } from '../../src/filter-kinds'
import {
  ARENA,
  FILTER,
  FILTER_MESSAGE_BYTES,
  FILTER_MESSAGES,
  FILTER_QUEUE_ID,
  FILTER_TOPIC,
  FILTER_TOPIC_BYTES,
} from '../../src/layout'
import { areEqual, readInt32, readInt64 } from '../bytes'
import { combineCrc, continueCrc, crc32 } from '../crc32'
import { ENTRY_HEADER_BYTES } from '../entry'
import { evaluate } from './evaluate'
import { bodyAt, findParts, findProperties, propertiesAt, topicAt, topicBytes } from './parts'

/** Inner batches. */
const UNUSUAL_SYS_FLAGS: u32 = 0xc0

/**
 * The checksum of a shorter body is computed faster than joined to those of the parts around it.
 */
const MIN_SKIPPED_BYTES: u32 = 384

/** Of a message's record: where its bytes are, how many, and the result. */
const QUEUE_OFFSET_AT: usize = 8
const ADDRESS_AT: usize = 16
const SIZE_AT: usize = 20
const RESPONSE_AT: usize = 24

/** Writes the result into the record of each of the first `count` messages. */
export function filterMessages(count: u32): void {
  const end: usize = FILTER_MESSAGES + count * FILTER_MESSAGE_BYTES
  for (let record: usize = FILTER_MESSAGES; record < end; record += FILTER_MESSAGE_BYTES) {
    store<u32>(record, responseFor(record), RESPONSE_AT)
  }
}

function responseFor(record: usize): u32 {
  const message: usize = load<u32>(record, ADDRESS_AT)
  const messageBytes = load<u32>(record, SIZE_AT)
  const physicalOffset = offsetAt(record)
  if (message === 0) return UNDECIDED
  if (!findParts(message, messageBytes, physicalOffset, UNUSUAL_SYS_FLAGS)) return UNDECIDED
  if (readInt64(message + 20) !== offsetAt(record + QUEUE_OFFSET_AT)) return UNDECIDED
  if (readInt32(message + 12) !== load<u32>(FILTER_QUEUE_ID)) return UNDECIDED
  if (topicBytes !== load<u32>(FILTER_TOPIC_BYTES)) return UNDECIDED
  if (!areEqual(topicAt + 1, FILTER_TOPIC, topicBytes)) return UNDECIDED
  // What the arena has was checked on its way there.
  if (message < <usize>ARENA && !isRight(message, messageBytes, physicalOffset)) return UNDECIDED
  findProperties(propertiesAt, message + messageBytes)
  return evaluate(FILTER + load<u32>(FILTER + ROOT_AT))
}

/**
 * A float64 as in a cell. No offset has a sign, and the processor converts signed numbers faster.
 */
function offsetAt(at: usize): u64 {
  return <u64>(<i64>load<f64>(at))
}

/**
 * Whether the entry around a message from a file is the expected one and intact, except possibly
 * for a long body. The result does not depend on the body, so it is not read: the message's body
 * checksum substitutes for it in the entry's checksum. Delivery verifies the whole entry.
 */
function isRight(message: usize, messageBytes: u32, physicalOffset: u64): bool {
  const entry = message - ENTRY_HEADER_BYTES
  if (readInt32(entry) !== 1 || readInt32(entry + 44) !== messageBytes) return false
  if (readInt64(entry + 24) !== physicalOffset - ENTRY_HEADER_BYTES) return false
  const end = message + messageBytes
  const bodyBytes = <u32>(topicAt - bodyAt)
  const entryCrc = readInt32(entry + 40)
  if (bodyBytes < MIN_SKIPPED_BYTES) return crc32(message, end, 0) === entryCrc
  const head = ~continueCrc(message, bodyAt, ~0)
  const upToBody = combineCrc(head, readInt32(message + 8), bodyBytes)
  const difference = crc32(topicAt, end, upToBody) ^ entryCrc
  // Messages keep 31 bits of their body's checksum. The second number is what the last bit adds.
  return difference === 0 || difference === combineCrc(0x80000000, 0, <u32>(end - topicAt))
}
