/**
 * Parses and appends batch sends. Each element has its size, magic and checksum (both 0), flag,
 * length-prefixed body and length-prefixed properties. A batch is validated completely before any
 * of it is appended.
 *
 * The messages of a translated gRPC call are stored like single sends, with the broker's
 * properties. Such an element has its born time instead of magic and checksum, and its system flags
 * instead of the flag.
 */
import {
  BATCH_KEY_BYTES,
  BATCH_KEYS,
  BROKER_PROPERTIES,
  BROKER_PROPERTIES_BYTES,
  HAS_LIGHT_QUEUES,
  IS_GRPC,
  MAX_BATCH_MESSAGES,
  NEEDS_SIGNATURES,
} from '../src/layout'
import {
  appendMessage,
  beginEntry,
  claimQueueOffset,
  fixedMessageBytes,
  headerBytes,
  isEntrySizeAllowed,
  replaceParts,
} from './append-entries'
import { cell, copyOver, readInt32, readInt64 } from './bytes'
import { specialBytes } from './json'
import { keyBytes, keyStart, NAME_END, propertiesAt, UNIQ_KEY, VALUE_END } from './properties'
import { mayBeRepeated } from './seen-keys'

/** An element without body and properties. */
const ELEMENT_BYTES: u32 = 22
const BODY_AT: usize = 20
const MAX_PROPERTIES_BYTES: u32 = 32767
/** `R_MULTI_`, as in `INNER_MULTI_QUEUE_OFFSET`. */
const R_MULTI: u64 = 0x5f49544c554d5f52
/** `POP_CK`, its separator and nothing else: seven bytes. */
const POP_CK: u64 = 0x014b435f504f50
/** A popped message also has UNIQ_KEY and 1ST_POP_TIME, so shorter properties need no search. */
const MIN_POPPED_PROPERTIES_BYTES: u32 = 100

/** Messages of the batch that was read last. */
export let batchMessages: u32 = 0
/** What quotas count of it: a gRPC call's bodies, or all of another batch. */
export let chargedBatchBytes: u32 = 0
/** Of the batch that was taken last. */
export let firstPhysicalOffset: u64 = 0
/** A message without body and properties, with the header of its entry. */
let fixedEntryBytes: u32 = 0
let isGrpc: bool = false
/** Of the broker's properties in each message. `fixedEntryBytes` includes them. */
let addedBytes: u32 = 0

/**
 * Bytes that the batch in [start, end) takes in the log; 0 when the broker thread must look at it.
 */
export function readBatch(start: usize, end: usize, topicBytes: u32): u64 {
  if (<i32>keyBytes > BATCH_KEY_BYTES || !isPlainKey()) return 0
  // A grant covers one topic, and dispatch of a plain log follows any queue offsets that it finds.
  const checksQueues =
    cell(NEEDS_SIGNATURES) !== 0 || headerBytes === 0 || cell(HAS_LIGHT_QUEUES) !== 0
  let logBytes: u64 = 0
  batchMessages = 0
  isGrpc = cell(IS_GRPC) !== 0
  addedBytes = isGrpc ? <u32>cell(BROKER_PROPERTIES_BYTES) : 0
  chargedBatchBytes = 0
  fixedEntryBytes = headerBytes + fixedMessageBytes + topicBytes + addedBytes
  for (let at = start; at < end; batchMessages++) {
    const left = <u32>(end - at)
    if (left < ELEMENT_BYTES || batchMessages === MAX_BATCH_MESSAGES) return 0
    const elementBytes = readInt32(at)
    const bodyBytes = readInt32(at + 16)
    if (elementBytes < ELEMENT_BYTES || elementBytes > left) return 0
    if (bodyBytes > elementBytes - ELEMENT_BYTES) return 0
    const propertiesBytes = propertiesOf(at + BODY_AT + bodyBytes)
    if (propertiesBytes + addedBytes > MAX_PROPERTIES_BYTES) return 0
    if (elementBytes !== ELEMENT_BYTES + bodyBytes + propertiesBytes) return 0
    const next = at + elementBytes
    const isSearched = checksQueues || propertiesBytes >= MIN_POPPED_PROPERTIES_BYTES
    if (isSearched && hasBrokerProperty(next - propertiesBytes, next, checksQueues)) return 0
    const entryBytes = fixedEntryBytes + bodyBytes + propertiesBytes
    if (!isEntrySizeAllowed(entryBytes)) return 0
    logBytes += entryBytes
    chargedBatchBytes += isGrpc ? bodyBytes : elementBytes
    at = next
  }
  return logBytes
}

/** For a parsed batch to a topic with deduplication: false if it is not of gRPC, and all its keys are new. */
export function mayHaveRepeated(topicHash: i32, start: usize, end: usize): bool {
  if (isGrpc) return true
  for (let at = start; at < end;) {
    const next = at + readInt32(at)
    for (let name = at + ELEMENT_BYTES + readInt32(at + 16); name < next;) {
      let valueEnd = name
      while (valueEnd < next && load<u8>(valueEnd) !== VALUE_END) valueEnd++
      const value = name + 9
      const isKey =
        value < valueEnd && load<u64>(name) === UNIQ_KEY && load<u8>(name, 8) === NAME_END
      if (isKey && mayBeRepeated(topicHash, value, <u32>(valueEnd - value))) return true
      name = valueEnd + 1
    }
    at = next
  }
  return false
}

/** Appends the messages of a parsed batch. Returns the queue offset of the first. */
export function appendBatch(start: usize, end: usize, queueSlot: u32, pendingSlot: u32): u64 {
  // Its own key is in no message, but in the response.
  copyOver(BATCH_KEYS + pendingSlot * BATCH_KEY_BYTES, propertiesAt + keyStart, keyBytes)
  let firstOffset: u64 = 0
  for (let at = start; at < end;) {
    const elementBytes = readInt32(at)
    const entryBytes = fixedEntryBytes + elementBytes - ELEMENT_BYTES
    const physicalOffset = beginEntry(entryBytes)
    const queueOffset = claimQueueOffset(queueSlot)
    if (at === start) {
      firstOffset = queueOffset
      firstPhysicalOffset = physicalOffset
    }
    const body = at + BODY_AT
    const bodyEnd = body + readInt32(at + 16)
    const next = at + elementBytes
    const flag = <i32>readInt32(at + 12)
    const messageBytes = entryBytes - headerBytes
    if (isGrpc) replaceParts(flag, readInt64(at + 4))
    appendMessage(
      messageBytes,
      body,
      bodyEnd,
      bodyEnd + 2,
      next,
      false,
      BROKER_PROPERTIES,
      BROKER_PROPERTIES + addedBytes,
      isGrpc ? 0 : flag,
      queueOffset,
    )
    at = next
  }
  return firstOffset
}

/** The broker thread must look at the receipt of a pop, and at properties that reach other queues. */
function hasBrokerProperty(start: usize, end: usize, checksQueues: bool): bool {
  for (let block = start; block < end; block += 16) {
    // P and R differ in one bit.
    const letters = i8x16.eq(v128.or(v128.load(block), i8x16.splat(0x02)), i8x16.splat(0x52))
    for (let found = i8x16.bitmask(letters); found !== 0; found &= found - 1) {
      const at = block + ctz(found)
      if (at + 8 > end) return false
      const word = load<u64>(at)
      if ((word << 8) >> 8 === POP_CK || (checksQueues && word === R_MULTI)) return true
    }
  }
  return false
}

function propertiesOf(at: usize): u32 {
  return <u32>bswap<u16>(load<u16>(at))
}

/** Whether the key that was read last needs no escapes in the response. */
export function isPlainKey(): bool {
  for (let at: u32 = 0; at < keyBytes; at += 16) {
    const found = specialBytes(v128.load(propertiesAt + keyStart + at))
    if (found !== 0 && at + ctz(found) < keyBytes) return false
  }
  return true
}
