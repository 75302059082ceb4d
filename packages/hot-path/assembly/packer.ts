/**
 * Copies the messages of log entries into the body of a response, and verifies them in the same
 * pass. The entries may be corrupt, and other threads may overwrite them meanwhile, so each byte of
 * a message is loaded once, and only its copy is examined. It accepts nothing that the broker's
 * `copyMessages` rejects, and leaves entries without a checksum to it.
 */

import {
  PACK_DIVISION,
  PACK_MESSAGE_BYTES,
  PACK_MESSAGES,
  PACK_OUTPUT,
  PACK_PIECE_BYTES,
  PACK_PIECES,
  PACK_TOPIC,
} from '../src/layout'
import { areEqual, cell, copyOver, readInt32, readInt64 } from './bytes'
import { beginDivision, copyAndDivide, leavesNoRemainder } from './crc-division'
import { crc32 } from './crc32'
import { ENTRY_HEADER_BYTES } from './entry'
import { hostsExtraBytes } from './hosts'

const MAGIC_V1: u32 = 0xdaa320a7
const MAGIC_V2: u32 = 0xdaa320ab
const BODY_LENGTH_AT: u32 = 84
const CACHE_LINE_BYTES: usize = 64
/** Of each piece. The CPU follows a longer one by itself. */
const PREFETCHED_BYTES: u32 = 2048
/** In a shorter body, a checksum for each message costs less than the remainder of a division. */
const MIN_DIVIDED_BYTES: u32 = 2048

/**
 * Packs `count` messages from the pieces of their entries; `area` is the calling thread's. Returns
 * 1 if each is intact, and is the one that its record describes.
 */
export function packMessages(
  area: usize,
  count: u32,
  messagesBytes: u32,
  pieceCount: u32,
  queueId: u32,
  topicBytes: u32,
): u32 {
  let piece = area + PACK_PIECES
  let copy = area + PACK_OUTPUT
  // Stored only so that the compiler keeps the loads.
  store<u32>(copy, prefetch(piece, piece + pieceCount * PACK_PIECE_BYTES))
  const division = area + PACK_DIVISION
  const divides = messagesBytes >= MIN_DIVIDED_BYTES
  let window = divides ? beginDivision(division) : 0
  let crc: u32 = ~0
  const end = area + PACK_MESSAGES + count * PACK_MESSAGE_BYTES
  for (let record = area + PACK_MESSAGES; record < end; record += PACK_MESSAGE_BYTES) {
    const physicalOffset = cell(record)
    const sizeBytes = <u32>cell(record + 16)
    const entryBytes = ENTRY_HEADER_BYTES + sizeBytes
    const isWhole = load<u32>(piece, 4) >= entryBytes
    // A split entry is joined where its copy will overwrite it, behind the bytes being read.
    const entry = isWhole ? <usize>load<u32>(piece) : copy
    piece = isWhole ? take(piece, entryBytes) : join(piece, entry, entryBytes)
    if (readInt32(entry) !== 1 || readInt32(entry + 44) !== sizeBytes) return 0
    if (readInt64(entry + 24) !== physicalOffset - ENTRY_HEADER_BYTES) return 0
    const previousCrc = crc
    crc = readInt32(entry + 40)
    const message = entry + ENTRY_HEADER_BYTES
    if (divides) window = copyAndDivide(division, window, previousCrc, message, copy, sizeBytes)
    else {
      copyOver(copy, message, sizeBytes)
      if (crc32(copy, copy + sizeBytes, 0) !== crc) return 0
    }
    if (readInt32(copy) !== sizeBytes || readInt64(copy + 28) !== physicalOffset) return 0
    if (readInt32(copy + 12) !== queueId || readInt64(copy + 20) !== cell(record + 8)) return 0
    if (!hasTopic(copy, sizeBytes, area + PACK_TOPIC, topicBytes)) return 0
    copy += sizeBytes
  }
  return !divides || leavesNoRemainder(window, crc) ? 1 : 0
}

/** Makes the CPU fetch many cache lines at a time. The copy would wait for each entry in turn. */
function prefetch(firstPiece: usize, end: usize): u32 {
  let sum: u32 = 0
  for (let piece = firstPiece; piece < end; piece += PACK_PIECE_BYTES) {
    const start = <usize>load<u32>(piece)
    const stop = start + min(PREFETCHED_BYTES, load<u32>(piece, 4))
    for (let at = start; at < stop; at += CACHE_LINE_BYTES) sum += load<u8>(at)
  }
  return sum
}

/** Removes bytes from the front of a piece. Returns the piece that has the next ones. */
function take(piece: usize, sizeBytes: u32): usize {
  const leftBytes = load<u32>(piece, 4) - sizeBytes
  store<u32>(piece, load<u32>(piece) + sizeBytes)
  store<u32>(piece, leftBytes, 4)
  return leftBytes === 0 ? piece + PACK_PIECE_BYTES : piece
}

/** Like `take`, but from several pieces, and it copies the bytes. */
function join(firstPiece: usize, target: usize, sizeBytes: u32): usize {
  let piece = firstPiece
  for (let done: u32 = 0; done < sizeBytes;) {
    const partBytes = min(sizeBytes - done, load<u32>(piece, 4))
    copyOver(target + done, load<u32>(piece), partBytes)
    piece = take(piece, partBytes)
    done += partBytes
  }
  return piece
}

function hasTopic(message: usize, sizeBytes: u32, topic: usize, topicBytes: u32): bool {
  const magic = readInt32(message + 4)
  if (magic !== MAGIC_V1 && magic !== MAGIC_V2) return false
  const lengthAt = BODY_LENGTH_AT + hostsExtraBytes(readInt32(message + 36))
  const bodyBytes = readInt32(message + lengthAt)
  if (bodyBytes > sizeBytes) return false
  const lengthBytes: u32 = magic === MAGIC_V1 ? 1 : 2
  const topicAt = lengthAt + 4 + bodyBytes + lengthBytes
  if (topicAt + topicBytes > sizeBytes) return false
  const stored = readInt32(message + topicAt - lengthBytes) >>> (32 - 8 * lengthBytes)
  return stored === topicBytes && areEqual(message + topicAt, topic, topicBytes)
}
