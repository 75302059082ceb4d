/**
 * Appends messages to the log: as sealed entries, or unwrapped in plain mode. Holds the log's end
 * position during a call. An entry that does not fit into the current segment starts the next one,
 * after padding. JavaScript has reserved the arena space beforehand.
 */

import {
  ARENA,
  ARENA_BYTES,
  BORN_HOST,
  BORN_HOST_BYTES,
  CHAIN_CRC,
  IS_PLAIN,
  LAP_END,
  LIMIT,
  LOG_END,
  MAX_ENTRY_BYTES,
  NEEDED_BYTES,
  NEXT_INDEX,
  NOW_MS,
  QUEUE_OFFSETS,
  SEGMENT_BYTES,
  STORE_HOST,
  STORE_HOST_BYTES,
  TERM,
} from '../src/layout'
import { cell, copyOver, setCell, writeInt32, writeInt64 } from './bytes'
import { combineCrc, continueCrc, copyWithCrc, crc32 } from './crc32'
import { chainedCrc, ENTRY_HEADER_BYTES } from './entry'
import { BORN_HOST_IS_IPV6, STORE_HOST_IS_IPV6 } from './hosts'

const MESSAGE_MAGIC: u32 = 0xdaa320a7
const IPV4_HOST_BYTES: u32 = 8
const VALUE_END = 2
/** Magic and size; in plain mode they stand the other way round, and the magic is another one. */
const BLANK_HEADER_BYTES: u32 = 8
const ENTRY_PADDING_MAGIC: u32 = 0xffffffff
const PLAIN_PADDING_MAGIC: u32 = 0xcbd43194

/** Where the next entry begins. */
export let logEnd: u64 = 0
/** Bytes of an entry before its message. */
export let headerBytes: u32 = ENTRY_HEADER_BYTES
/** A message without body, topic and properties. */
export let fixedMessageBytes: u32 = 0
let nextIndex: u64 = 0
let chainCrc: u32 = 0
/** Where the segment ends, and this lap of the arena. */
let segmentEnd: u64 = 0
let lapEnd: u64 = 0

export function openRun(): void {
  logEnd = cell(LOG_END)
  nextIndex = cell(NEXT_INDEX)
  chainCrc = <u32>cell(CHAIN_CRC)
  headerBytes = cell(IS_PLAIN) === 0 ? ENTRY_HEADER_BYTES : 0
  fixedMessageBytes = 75 + <u32>cell(BORN_HOST_BYTES) + <u32>cell(STORE_HOST_BYTES)
  segmentEnd = nextMultiple(cell(SEGMENT_BYTES))
  lapEnd = nextMultiple(cell(ARENA_BYTES))
  setCell(LAP_END, 0)
  setCell(NEEDED_BYTES, 0)
}

export function closeRun(): void {
  setCell(LOG_END, logEnd)
  setCell(NEXT_INDEX, nextIndex)
  setCell(CHAIN_CRC, chainCrc)
}

/** Above the log's end. */
function nextMultiple(sizeBytes: u64): u64 {
  return logEnd - (logEnd % sizeBytes) + sizeBytes
}

/** Whether an entry of `entryBytes` is short enough for a segment, and for all who read it. */
export function isEntrySizeAllowed(entryBytes: u32): bool {
  const withPadding = <u64>entryBytes + BLANK_HEADER_BYTES
  return <u64>entryBytes <= cell(MAX_ENTRY_BYTES) && withPadding <= cell(SEGMENT_BYTES)
}

/** Whether so many entries of together `sizeBytes` end within what was claimed. */
export function hasCapacity(sizeBytes: u64, entries: u32): bool {
  let neededBytes = sizeBytes
  // Padding is shorter than the entry that did not fit, with a header of its own.
  if (logEnd + sizeBytes + BLANK_HEADER_BYTES > segmentEnd) {
    neededBytes += sizeBytes + BLANK_HEADER_BYTES * entries
  }
  if (logEnd + neededBytes <= cell(LIMIT)) return true
  setCell(NEEDED_BYTES, neededBytes)
  return false
}

/** The offset for the next message of a queue, which is thereby used up. */
export function claimQueueOffset(queueSlot: u32): u64 {
  const at: usize = QUEUE_OFFSETS + (queueSlot << 3)
  const queueOffset = cell(at)
  setCell(at, queueOffset + 1)
  return queueOffset
}

/**
 * The log position of the next message, if its entry takes `entryBytes`. Pads the segment if the
 * entry does not fit.
 */
export function beginEntry(entryBytes: u32): u64 {
  if (logEnd + entryBytes + BLANK_HEADER_BYTES > segmentEnd) layPadding()
  return logEnd + headerBytes
}

function layPadding(): void {
  const sizeBytes = <u32>(segmentEnd - logEnd)
  const blank = addressOfEnd()
  const isPlain = headerBytes === 0
  writeInt32(blank, isPlain ? sizeBytes : ENTRY_PADDING_MAGIC)
  writeInt32(blank + 4, isPlain ? PLAIN_PADDING_MAGIC : sizeBytes)
  memory.fill(blank + BLANK_HEADER_BYTES, 0, sizeBytes - BLANK_HEADER_BYTES)
  moveEnd(sizeBytes)
  segmentEnd += cell(SEGMENT_BYTES)
}

/** An entry that crosses the end of a lap stays whole: the arena has space for one after it. */
function addressOfEnd(): usize {
  return ARENA + <usize>(logEnd + cell(ARENA_BYTES) - lapEnd)
}

function moveEnd(sizeBytes: u32): void {
  logEnd += sizeBytes
  if (logEnd < lapEnd) return
  setCell(LAP_END, logEnd)
  lapEnd += cell(ARENA_BYTES)
}

/** What messages of one send share; the others are arguments of `appendMessage`. */
export let sharedTopic: usize = 0
let topicBytes: u32 = 0
let queueId: i32 = 0
let sysFlag: i32 = 0
let bornTimestampMs: i64 = 0
let mark: i64 = 0

export function shareParts(
  topic: usize,
  sizeBytes: u32,
  queue: i32,
  flags: i32,
  bornMs: i64,
  ownMark: i64,
): void {
  sharedTopic = topic
  topicBytes = sizeBytes
  queueId = queue
  sysFlag = flags
  bornTimestampMs = bornMs
  mark = ownMark
}

/** For a message that does not share these with the others of its send. */
export function replaceParts(flags: i32, bornMs: i64): void {
  sysFlag = flags
  bornTimestampMs = bornMs
}

/**
 * Appends one message of `messageBytes`, after `beginEntry`. Its properties are [properties,
 * propertiesEnd), a separator if `addsSeparator`, and [added, addedEnd).
 */
export function appendMessage(
  messageBytes: u32,
  body: usize,
  bodyEnd: usize,
  properties: usize,
  propertiesEnd: usize,
  addsSeparator: bool,
  added: usize,
  addedEnd: usize,
  flag: i32,
  queueOffset: u64,
): void {
  const entry = addressOfEnd()
  const message = entry + headerBytes
  const bodyBytes = <u32>(bodyEnd - body)
  const bodyAt = message + fixedMessageBytes - 3
  const bodyCrc = copyWithCrc(body, bodyEnd, bodyAt)
  const tail = bodyAt + bodyBytes
  const lengthAt = tail + 1 + topicBytes
  store<u8>(tail, topicBytes)
  copyOver(tail + 1, sharedTopic, topicBytes)
  let at = lengthAt + 2
  copyOver(at, properties, <u32>(propertiesEnd - properties))
  at += propertiesEnd - properties
  if (addsSeparator) store<u8>(at++, VALUE_END)
  copyOver(at, added, <u32>(addedEnd - added))
  at += addedEnd - added
  // Late: copies write a little after their end.
  store<u16>(lengthAt, bswap<u16>(<u16>(at - lengthAt - 2)))
  writeHead(message, messageBytes, bodyCrc, bodyBytes, flag, queueOffset)
  if (headerBytes !== 0) {
    const headCrc = ~continueCrc(message, bodyAt, ~0)
    seal(entry, messageBytes, crc32(tail, at, combineCrc(headCrc, bodyCrc, bodyBytes)))
  }
  moveEnd(headerBytes + messageBytes)
}

/** All before the body. */
function writeHead(
  message: usize,
  messageBytes: u32,
  bodyCrc: u32,
  bodyBytes: u32,
  flag: i32,
  queueOffset: u64,
): void {
  writeInt32(message, messageBytes)
  writeInt32(message + 4, MESSAGE_MAGIC)
  writeInt32(message + 8, bodyCrc & 0x7fffffff)
  writeInt32(message + 12, queueId)
  writeInt32(message + 16, flag)
  writeInt64(message + 20, queueOffset)
  writeInt64(message + 28, logEnd + headerBytes)
  const bornHostBytes = <u32>cell(BORN_HOST_BYTES)
  const storeHostBytes = <u32>cell(STORE_HOST_BYTES)
  let flags = sysFlag & ~(BORN_HOST_IS_IPV6 | STORE_HOST_IS_IPV6)
  if (bornHostBytes > IPV4_HOST_BYTES) flags |= BORN_HOST_IS_IPV6
  if (storeHostBytes > IPV4_HOST_BYTES) flags |= STORE_HOST_IS_IPV6
  writeInt32(message + 36, flags)
  writeInt64(message + 40, bornTimestampMs)
  copyOver(message + 48, BORN_HOST, bornHostBytes)
  let at = message + 48 + bornHostBytes
  writeInt64(at, cell(NOW_MS))
  copyOver(at + 8, STORE_HOST, storeHostBytes)
  at += 8 + storeHostBytes
  // It was never retried. Marks take the place of the prepared transaction offset.
  store<u32>(at, 0)
  writeInt64(at + 4, mark)
  writeInt32(at + 12, bodyBytes)
}

/** Writes the entry's header and makes it the log's last one. */
function seal(entry: usize, messageBytes: u32, bodyCrc: u32): void {
  writeInt32(entry, 1)
  writeInt32(entry + 4, ENTRY_HEADER_BYTES + messageBytes)
  writeInt64(entry + 8, nextIndex++)
  writeInt64(entry + 16, cell(TERM))
  writeInt64(entry + 24, logEnd)
  store<u32>(entry, 0, 32)
  writeInt32(entry + 40, bodyCrc)
  writeInt32(entry + 44, messageBytes)
  chainCrc = chainedCrc(entry, chainCrc)
  writeInt32(entry + 36, chainCrc)
}
