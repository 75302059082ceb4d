/**
 * Parses committed entries into dispatch plans for the consume queues and the key index. A plan
 * must equal the broker's `EntryPlan`. Planning stops at any entry that is not a message in one
 * queue of a known topic, which JavaScript then handles. The writer may overwrite the bytes
 * concurrently: every length is bounds-checked, and the caller verifies afterwards that the entries
 * were still there.
 */

import {
  MAX_PLAN_KEYS,
  NAME_DELAY,
  NAME_LIGHT_OFFSETS,
  PLAN_BYTES,
  PLAN_HASH_SEED,
  PLAN_TOPIC_MASK,
  PLAN_TOPICS,
  PLAN_VALUES,
  PLANS,
  SCHEDULE_TOPIC,
  TIMER_TOPIC,
} from '../src/layout'
import { cell, readInt32, readInt64, setCell } from './bytes'
import { BORN_HOST_IS_IPV6, bornHostExtraBytes, hostsExtraBytes, STORE_HOST_IS_IPV6 } from './hosts'
import { beginHashes, continueHash, isAscii, nonNegative } from './java-hash'
import { findNamed, has, isAmbiguous, numberOf } from './texts'
import { timerDueMs, WAITING_MARK } from './timer-due'
import { findTopic } from './topics'

const ENTRY_HEADER_BYTES: u32 = 48
const MESSAGE_MAGIC: u32 = 0xdaa320a7
/** With IPv4 hosts. */
const BODY_AT: u32 = 88
/** Legacy half messages, rollbacks and state records; inner batches. */
const UNUSUAL_SYS_FLAGS: u32 = 0xc4
const COMMIT_FLAG: u32 = 0x08

const TAGS: u32 = 0x53474154
const KEYS: u32 = 0x5359454b
const UNIQ_KEY: u64 = 0x59454b5f51494e55
const NAME_END: u8 = 1
const VALUE_END: u8 = 2
const KEY_SEPARATOR: u8 = 0x20

/** Values of a topic's cell. */
const TOPIC_NUMBER_AT: usize = 8
const KEY_PREFIX_HASH_AT: usize = 12
/** The number of a waiting topic plus 1, else 0. */
const WAITING_TOPIC_AT: usize = 16

/** Values of a plan. */
const MARK_AT: usize = 64
const WAIT_AT: usize = 72
/** In place of the mark: a committed message, or a retry in the schedule topic. */
const UNMARKED_COPY: f64 = -1

/** Where the values of the last message's properties are; 0 for those it lacks. */
let tags: usize = 0
let tagsEnd: usize = 0
let keys: usize = 0
let keysEnd: usize = 0
let uniqueKey: usize = 0
let uniqueKeyEnd: usize = 0

/**
 * Plans the entries that begin in [start, lapEnd) and end at or before `end`, at most `limit` of
 * them; the first one stands at `position` of the log. Returns how many plans were written.
 */
export function planEntries(
  start: usize,
  end: usize,
  lapEnd: usize,
  position: f64,
  limit: u32,
): u32 {
  let at = start
  let logPosition = <u64>position
  let count: u32 = 0
  while (count < limit && at < lapEnd && end - at >= ENTRY_HEADER_BYTES + BODY_AT) {
    const entryBytes = readInt32(at + 4)
    if (entryBytes > <u32>(end - at) || readInt64(at + 24) !== logPosition) break
    if (readInt32(at) !== 1 || entryBytes < ENTRY_HEADER_BYTES + BODY_AT + 3) break
    const messageBytes = entryBytes - ENTRY_HEADER_BYTES
    const physicalOffset = logPosition + ENTRY_HEADER_BYTES
    const plan: usize = PLANS + count * PLAN_BYTES
    if (!planMessage(at + ENTRY_HEADER_BYTES, messageBytes, physicalOffset, plan)) break
    at += entryBytes
    logPosition += entryBytes
    count++
  }
  return count
}

function planMessage(message: usize, messageBytes: u32, physicalOffset: u64, plan: usize): bool {
  if (readInt32(message) !== messageBytes || readInt32(message + 4) !== MESSAGE_MAGIC) return false
  const sysFlag = readInt32(message + 36)
  let extraBytes: u32 = 0
  let storeTimestampAt = message + 56
  // One test for both, so that an ordinary message with IPv4 hosts pays nothing for IPv6.
  if (sysFlag & (UNUSUAL_SYS_FLAGS | BORN_HOST_IS_IPV6 | STORE_HOST_IS_IPV6)) {
    extraBytes = hostsExtraBytes(sysFlag)
    storeTimestampAt += bornHostExtraBytes(sysFlag)
    if (sysFlag & UNUSUAL_SYS_FLAGS || messageBytes < BODY_AT + extraBytes + 3) return false
  }
  setCell(plan + 16, readInt64(storeTimestampAt))
  const bodyAt = BODY_AT + extraBytes
  const moved = message + extraBytes
  if (readInt64(message + 28) !== physicalOffset) return false
  const end = message + messageBytes
  const bodyBytes = readInt32(moved + 84)
  if (bodyBytes > messageBytes - bodyAt - 3) return false
  const topicAt = message + bodyAt + bodyBytes
  const topicBytes = <u32>load<u8>(topicAt)
  const properties = topicAt + 1 + topicBytes + 2
  if (topicBytes > 127 || properties > end) return false
  const propertiesBytes = ((<u32>load<u8>(properties - 2)) << 8) | load<u8>(properties - 1)
  if (properties + propertiesBytes !== end) return false
  const mask = <u32>cell(PLAN_TOPIC_MASK)
  const seed = <u32>cell(PLAN_HASH_SEED)
  const topic = findTopic(PLAN_TOPICS, mask, seed, topicAt + 1, topicBytes)
  if (topic === 0) return false
  const mark = <i64>readInt64(moved + 76)
  const waitingTopic = load<i32>(topic, WAITING_TOPIC_AT) - 1
  store<v128>(plan, i64x2.splat(0), MARK_AT)
  if (mark !== 0 || waitingTopic === SCHEDULE_TOPIC) {
    findNamed(properties, end, PLAN_VALUES)
    if (!planWait(plan, waitingTopic, mark)) return false
    // A committed message has the offset of its half message there.
    const isCopy = mark === 0 ? readInt32(moved + 72) !== 0 : (sysFlag & COMMIT_FLAG) !== 0
    store<f64>(plan, isCopy ? UNMARKED_COPY : <f64>mark, MARK_AT)
  }
  findProperties(properties, end)
  beginHashes()
  const tagsCode = continueHash(0, tags, tagsEnd)
  const keyCount = planKeys(plan, load<i32>(topic, KEY_PREFIX_HASH_AT))
  if (!isAscii || <i32>keyCount > MAX_PLAN_KEYS) return false
  setCell(plan, readInt64(message + 20))
  setCell(plan + 8, physicalOffset)
  store<u32>(plan, messageBytes, 24)
  store<i32>(plan, tagsCode, 28)
  store<u32>(plan, readInt32(message + 12), 32)
  store<u32>(plan, load<u32>(topic, TOPIC_NUMBER_AT), 36)
  store<u32>(plan, keyCount, 40)
  return true
}

/** Writes the delay level or the delivery time of a message that waits. After `findNamed`. */
function planWait(plan: usize, waitingTopic: i32, mark: i64): bool {
  if (isAmbiguous || mark < 0 || has(NAME_LIGHT_OFFSETS)) return false
  const isWaiting = mark >= WAITING_MARK && mark < 2 * WAITING_MARK
  // It may be a delayed message that was carried forward.
  if (isWaiting && has(NAME_DELAY)) return false
  let wait: i64
  if (waitingTopic === SCHEDULE_TOPIC) wait = has(NAME_DELAY) ? numberOf(NAME_DELAY) : -1
  else if (waitingTopic === TIMER_TOPIC && isWaiting) wait = timerDueMs(cell(plan + 16))
  else return true
  if (wait <= 0) return false
  setCell(plan + WAIT_AT, wait)
  return true
}

/** Writes the hashes of the message's keys after the plan; returns how many it has. */
function planKeys(plan: usize, prefixHash: i32): u32 {
  let count: u32 = 0
  if (uniqueKeyEnd > uniqueKey) {
    store<i32>(plan, nonNegative(continueHash(prefixHash, uniqueKey, uniqueKeyEnd)), 44)
    count = 1
  }
  let at = keys
  while (at < keysEnd && <i32>count <= MAX_PLAN_KEYS) {
    let end = at
    while (end < keysEnd && load<u8>(end) !== KEY_SEPARATOR) end++
    if (end > at) {
      const hash = nonNegative(continueHash(prefixHash, at, end))
      if (<i32>count < MAX_PLAN_KEYS) store<i32>(plan + (count << 2), hash, 44)
      count++
    }
    at = end + 1
  }
  return count
}

/** Names end with byte 1, values with byte 2; no other bytes are below 3. */
function findProperties(start: usize, end: usize): void {
  tags = tagsEnd = keys = keysEnd = uniqueKey = uniqueKeyEnd = 0
  let name = start
  let nameEnd: usize = 0
  for (let block = start; block < end; block += 16) {
    let separators = i8x16.bitmask(i8x16.lt_u(v128.load(block), i8x16.splat(3)))
    while (separators !== 0) {
      const at = block + ctz(separators)
      separators &= separators - 1
      if (at >= end) break
      if (load<u8>(at) !== VALUE_END) {
        if (nameEnd === 0) nameEnd = at
        continue
      }
      if (nameEnd !== 0) noteProperty(name, nameEnd, at)
      name = at + 1
      nameEnd = 0
    }
  }
  if (nameEnd !== 0) noteProperty(name, nameEnd, end)
}

function noteProperty(name: usize, nameEnd: usize, valueEnd: usize): void {
  const value = nameEnd + 1
  if (value === valueEnd || load<u8>(nameEnd) !== NAME_END) return
  const word = load<u64>(name)
  if (nameEnd - name === 4) {
    if (<u32>word === TAGS) {
      tags = value
      tagsEnd = valueEnd
    } else if (<u32>word === KEYS) {
      keys = value
      keysEnd = valueEnd
    }
  } else if (nameEnd - name === 8 && word === UNIQ_KEY) {
    uniqueKey = value
    uniqueKeyEnd = valueEnd
  }
}
