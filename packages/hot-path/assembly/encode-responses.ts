/**
 * Encodes the responses to committed sends, all of one connection in one call. The responses must
 * equal those of the broker thread, for every send that `takeSends` accepts.
 */

import {
  ARENA,
  ARENA_BYTES,
  BATCH_KEY_BYTES,
  BATCH_KEYS,
  IS_PLAIN,
  PENDING_CONNECTION_ID,
  PENDING_DUE_MS,
  PENDING_END_POSITION,
  PENDING_KEY_BYTES,
  PENDING_KEY_START,
  PENDING_KIND,
  PENDING_OPAQUE,
  PENDING_PHYSICAL_OFFSET,
  PENDING_QUEUE_ID,
  PENDING_QUEUE_OFFSET,
  PENDING_SENDS,
  PENDING_SEQUENCE,
  PENDING_STORE_TIMESTAMP,
  RESPONDED_CONNECTION,
  RESPONSE_BYTES,
  RESPONSE_TEXT_BYTES,
  RESPONSE_TEXTS,
  RESPONSES,
  RESPONSES_BYTES,
  RESPONSES_DUE_MS,
} from '../src/layout'
import { cell, copyOver, readInt32, setCell, writeInt32 } from './bytes'
import { writeDecimal, writeHex, writeSignedDecimal } from './digits'
import { ENTRY_HEADER_BYTES } from './entry'
import { writeRecallHandle } from './recall-handle'

const NOBODY_WAITS = 1
const BROKER_WAITS = 2
const BATCH_CLIENT_WAITS = 3
const TIMER_CLIENT_WAITS = 4
const ENTRY_PADDING_MAGIC: u32 = 0xffffffff
const PLAIN_PADDING_MAGIC: u32 = 0xcbd43194
const FRAME_HEADER_BYTES: usize = 8
/** More than the longest response has beside its key. */
const MAX_REST_BYTES: u32 = 2048

/** Texts by number; the last one ends the response. */
const OPENING = 0
const QUEUE_ID = 1
const MESSAGE_ID = 2
const QUEUE_OFFSET = 3
const TRANSACTION_ID = 4
const NEXT_MESSAGE_ID = 5
const RECALL_HANDLE = 6
const TAIL = 7
/** At most: a separator, an IPv6 address with its port, and the offset. */
const MESSAGE_ID_BYTES: u32 = 57

/**
 * Encodes responses for the oldest of `count` pending sends from `first` on, while they end at or
 * below `committed` and have one connection and due time. Returns how many were completed.
 */
export function answerSends(first: u32, count: u32, committed: f64): u32 {
  let done: u32 = 0
  let at: usize = RESPONSES
  let connectionId = -1
  let dueMs: f64 = 0
  for (; done < count; done++) {
    const slot = (first + done) & (PENDING_SENDS - 1)
    if (load<f64>(PENDING_END_POSITION + (slot << 3)) > committed) break
    const kind = load<u8>(PENDING_KIND + slot)
    if (kind === NOBODY_WAITS) continue
    const waiting = load<i32>(PENDING_CONNECTION_ID + (slot << 2))
    if (kind === BROKER_WAITS || (connectionId !== -1 && connectionId !== waiting)) break
    const ownDueMs = load<f64>(PENDING_DUE_MS + (slot << 3))
    if (connectionId !== -1 && ownDueMs !== dueMs) break
    dueMs = ownDueMs
    const end = writeResponse(at, slot)
    if (end === 0) break
    connectionId = waiting
    at = end
  }
  setCell(RESPONSE_BYTES, at - RESPONSES)
  store<f64>(RESPONDED_CONNECTION, connectionId)
  store<f64>(RESPONSES_DUE_MS, dueMs)
  return done
}

/** Encodes the response to the send in `slot`. Returns its end, or 0 if the buffer is full. */
function writeResponse(start: usize, slot: u32): usize {
  const keyBytes = load<u32>(PENDING_KEY_BYTES + (slot << 2))
  const areaEnd: usize = RESPONSES + RESPONSES_BYTES
  const isBatch = load<u8>(PENDING_KIND + slot) === BATCH_CLIENT_WAITS
  const messages = isBatch ? <u32>cell(PENDING_SEQUENCE + (slot << 3)) : 1
  const mostBytes = keyBytes + messages * MESSAGE_ID_BYTES + MAX_REST_BYTES
  if (start + mostBytes > areaEnd) return 0
  const physicalOffset = cell(PENDING_PHYSICAL_OFFSET + (slot << 3))
  let at = writeText(start + FRAME_HEADER_BYTES, OPENING)
  at = writeText(writeSignedDecimal(at, load<i32>(PENDING_OPAQUE + (slot << 2))), QUEUE_ID)
  at = writeText(writeDecimal(at, load<u32>(PENDING_QUEUE_ID + (slot << 2))), MESSAGE_ID)
  writeHex(at, physicalOffset)
  at = writeOtherIds(at + 16, physicalOffset, messages)
  at = writeText(at, QUEUE_OFFSET)
  at = writeDecimal(at, cell(PENDING_QUEUE_OFFSET + (slot << 3)))
  if (keyBytes !== 0) {
    at = writeText(at, TRANSACTION_ID)
    const key = isBatch
      ? BATCH_KEYS + slot * BATCH_KEY_BYTES
      : messageAt(physicalOffset) + load<u32>(PENDING_KEY_START + (slot << 2))
    copyOver(at, key, keyBytes)
    at += keyBytes
    if (load<u8>(PENDING_KIND + slot) === TIMER_CLIENT_WAITS) {
      const place = <u32>cell(PENDING_SEQUENCE + (slot << 3))
      const message = messageAt(physicalOffset)
      const topic = message + readInt32(message) - (place >>> 7)
      const outMs = cell(PENDING_STORE_TIMESTAMP + (slot << 3))
      at = writeRecallHandle(writeText(at, RECALL_HANDLE), topic, place & 127, outMs, key, keyBytes)
    }
  }
  at = writeText(at, TAIL)
  writeInt32(start, <u32>(at - start) - 4)
  writeInt32(start + 4, <u32>(at - start) - 8)
  return at
}

/** Where a byte of the log lies in the arena, if an entry or padding begins there. */
function addressOf(position: u64): usize {
  return ARENA + <usize>(position % cell(ARENA_BYTES))
}

/** Bytes before each message. */
function headerBytes(): u32 {
  return cell(IS_PLAIN) === 0 ? ENTRY_HEADER_BYTES : 0
}

/** Where a message of the log lies in the arena. */
function messageAt(physicalOffset: u64): usize {
  return addressOf(physicalOffset - headerBytes()) + headerBytes()
}

/** Of the messages after the first one of a batch, which follow one another. */
function writeOtherIds(target: usize, firstOffset: u64, messages: u32): usize {
  let at = target
  let physicalOffset = firstOffset
  for (let rest = messages - 1; rest > 0; rest--) {
    physicalOffset = nextMessage(physicalOffset + readInt32(messageAt(physicalOffset)))
    at = writeText(at, NEXT_MESSAGE_ID)
    writeHex(at, physicalOffset)
    at += 16
  }
  return at
}

/** The physical offset of the first message after `position`, where another one ends. */
function nextMessage(position: u64): u64 {
  const at = addressOf(position)
  const first = readInt32(at)
  const second = readInt32(at + 4)
  if (cell(IS_PLAIN) !== 0) return second === PLAIN_PADDING_MAGIC ? position + first : position
  return position + ENTRY_HEADER_BYTES + (first === ENTRY_PADDING_MAGIC ? second : 0)
}

/** Each text is its length in two bytes, then its letters. */
function writeText(target: usize, text: u32): usize {
  const known = RESPONSE_TEXTS + text * RESPONSE_TEXT_BYTES
  const sizeBytes = load<u16>(known)
  copyOver(target, known + 2, sizeBytes)
  return target + sizeBytes
}
