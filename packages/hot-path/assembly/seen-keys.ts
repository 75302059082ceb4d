/**
 * Hashes of recently sent keys, in two alternating tables: when the newer reaches
 * `SEEN_KEYS_LIMIT`, the older is cleared and becomes the newer. Two threads insert concurrently.
 * If both insert the same new key, at most one sees it as new.
 */
import {
  SEEN_COUNT,
  SEEN_KEYS_LIMIT,
  SEEN_NEWER,
  SEEN_TABLE_BYTES,
  SEEN_TABLES,
  SEEN_UNPUBLISHED,
} from '../src/layout'
import { beginHashes, continueHash, isAscii, nonNegative } from './java-hash'

const MASK: u32 = SEEN_TABLE_BYTES / 4 - 1
/** Spreads hashes of texts that are nearly the same. */
const SPREAD: u32 = 0x9e3779b1
const UNUSED_BITS: u32 = 11

/** `keyHash` is not negative. True: the key was there, or may have been. */
export function meetKey(keyHash: i32): bool {
  // 0 is an empty cell.
  const value = <u32>keyHash + 1
  const newer = atomic.load<u32>(SEEN_NEWER)
  const isInOlder = find(tableOf(newer ^ 1), value, false)
  if (find(tableOf(newer), value, true)) return true
  // The tables have changed places, so another thread may have looked elsewhere.
  if (atomic.load<u32>(SEEN_NEWER) !== newer) return true
  if (atomic.add<u32>(SEEN_COUNT, 1) === SEEN_KEYS_LIMIT - 1) changePlaces(newer)
  return isInOlder
}

/**
 * Whether the broker thread has to look for an earlier message with this key. Other threads see
 * what is taken now only at the end of the turn, which they are told before they see the key.
 */
export function mayBeRepeated(topicHash: i32, key: usize, keyBytes: u32): bool {
  beginHashes()
  const hash = nonNegative(continueHash(topicHash, key, key + keyBytes))
  if (!isAscii) return true
  atomic.store<u32>(SEEN_UNPUBLISHED, 1)
  return meetKey(hash)
}

/** Adds a key that precedes all others since `forgetKeys`. False: it is outside of the window. */
export function addEarlierKey(keyHash: i32): bool {
  if (atomic.load<u32>(SEEN_NEWER) !== 0) return false
  find(tableOf(1), <u32>keyHash + 1, true)
  return true
}

/** No other thread may insert meanwhile. */
export function forgetKeys(): void {
  memory.fill(SEEN_TABLES, 0, 2 * SEEN_TABLE_BYTES)
  atomic.store<u32>(SEEN_COUNT, 0)
  atomic.store<u32>(SEEN_NEWER, 0)
}

function tableOf(number: u32): usize {
  return SEEN_TABLES + number * SEEN_TABLE_BYTES
}

function find(table: usize, value: u32, mayAdd: bool): bool {
  let place = (value * SPREAD) >>> UNUSED_BITS
  let found = look(table + (place << 2), value, mayAdd)
  while (found !== 0 && found !== value) {
    place = (place + 1) & MASK
    found = look(table + (place << 2), value, mayAdd)
  }
  return found !== 0
}

/** What was in the cell; if that was nothing, `value` is in it now, if it may be. */
function look(cellAt: usize, value: u32, mayAdd: bool): u32 {
  const found = atomic.load<u32>(cellAt)
  return found === 0 && mayAdd ? atomic.cmpxchg<u32>(cellAt, 0, value) : found
}

function changePlaces(newer: u32): void {
  const older = newer ^ 1
  memory.fill(tableOf(older), 0, SEEN_TABLE_BYTES)
  atomic.store<u32>(SEEN_COUNT, 0)
  atomic.store<u32>(SEEN_NEWER, older)
}
