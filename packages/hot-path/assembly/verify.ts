/**
 * Verifies the position, sizes, checksums and order of a leader's entries before any are copied. It
 * accepts nothing that the consensus package's `checkPayload` rejects. It handles only runs of one
 * term without padding; JavaScript verifies the others.
 */
import {
  CHECKED_CHAIN_CRC,
  CHECKED_INDEX,
  CHECKED_POSITION,
  CHECKED_TERM,
  MAX_ENTRY_BYTES,
} from '../src/layout'
import { cell, readInt32, readInt64, setCell } from './bytes'
import { crc32 } from './crc32'
import { chainedCrc, ENTRY_HEADER_BYTES } from './entry'

/**
 * The cells hold the position of the first entry and the chained checksum of the one before it, and
 * then the same for what comes after. Returns the address after the last entry that is right.
 */
export function verifyEntries(start: usize, end: usize): usize {
  if (<u32>(end - start) < ENTRY_HEADER_BYTES) return start
  const maxEntryBytes = <u32>cell(MAX_ENTRY_BYTES)
  const term = readInt64(start + 16)
  let index = readInt64(start + 8)
  let position = cell(CHECKED_POSITION)
  let chainCrc = <u32>cell(CHECKED_CHAIN_CRC)
  let at = start
  while (<u32>(end - at) >= ENTRY_HEADER_BYTES) {
    const entryBytes = readInt32(at + 4)
    if (readInt32(at) !== 1 || entryBytes < ENTRY_HEADER_BYTES || entryBytes > maxEntryBytes) break
    if (entryBytes > <u32>(end - at) || readInt32(at + 44) !== entryBytes - ENTRY_HEADER_BYTES)
      break
    if (readInt64(at + 8) !== index || readInt64(at + 16) !== term) break
    if (readInt64(at + 24) !== position) break
    const nextChainCrc = chainedCrc(at, chainCrc)
    if (readInt32(at + 36) !== nextChainCrc) break
    if (readInt32(at + 40) !== crc32(at + ENTRY_HEADER_BYTES, at + entryBytes, 0)) break
    chainCrc = nextChainCrc
    position += entryBytes
    index++
    at += entryBytes
  }
  setCell(CHECKED_POSITION, position)
  setCell(CHECKED_CHAIN_CRC, chainCrc)
  setCell(CHECKED_INDEX, index - 1)
  setCell(CHECKED_TERM, term)
  return at
}
