/**
 * The fast path for sends: parses the frames of one socket read and appends their messages to the
 * log in one call. A send is accepted completely or not at all: an unusual one is deferred to the
 * broker thread before anything is written.
 */

import {
  BROKER_PROPERTIES,
  BROKER_PROPERTIES_BYTES,
  CONNECTION_ID,
  FIRST_TOPIC_TEXT,
  HASH_SEED,
  IS_GRPC,
  KEY_HASH_FLAG,
  LEFT_COUNT,
  LEFT_FRAMES,
  MAX_BODY_BYTES,
  MAX_PROPERTIES_BYTES,
  NEEDS_SIGNATURES,
  PENDING_CAPACITY,
  PENDING_CONNECTION_ID,
  PENDING_DUE_MS,
  PENDING_END_POSITION,
  PENDING_KEY_BYTES,
  PENDING_KEY_START,
  PENDING_KIND,
  PENDING_NEXT,
  PENDING_OPAQUE,
  PENDING_PHYSICAL_OFFSET,
  PENDING_QUEUE_ID,
  PENDING_QUEUE_OFFSET,
  PENDING_SENDS,
  PENDING_SEQUENCE,
  PENDING_STORE_TIMESTAMP,
  ROUTED_PROPERTIES,
  SIGNED_HEADER_BYTES,
  SIGNED_HEADERS,
  TIMER_TOPIC,
  TOPIC_MASK,
  TOPICS,
  UNIQUE_ID_COUNT,
} from '../src/layout'
import {
  appendMessage,
  beginEntry,
  claimQueueOffset,
  closeRun,
  fixedMessageBytes,
  hasCapacity,
  headerBytes,
  isEntrySizeAllowed,
  logEnd,
  openRun,
  shareParts,
} from './append-entries'
import {
  appendBatch,
  batchMessages,
  chargedBatchBytes,
  firstPhysicalOffset,
  isPlainKey,
  mayHaveRepeated,
  readBatch,
} from './batch'
import { cell, setCell } from './bytes'
import { noteAppended, queueOfKey, wasAppended } from './key-queue'
import {
  isTerminated,
  keyBytes,
  keyStart,
  needsRoute,
  propertiesAt,
  propertiesBytes,
} from './properties'
import { charge, isExhausted, reject } from './quota'
import {
  firstSlotOf,
  NO_ROUTE,
  OWN_TOPIC,
  outMs,
  PREPARED_FLAG,
  realTopicAt,
  route,
  routedEnd,
  routedQueueId,
} from './route'
import { mayBeRepeated } from './seen-keys'
import {
  bodyOf,
  bornTimestampMs,
  endOfFrame,
  flag,
  isBatch,
  messageFlag,
  opaque,
  previousCall,
  queueId,
  readSendHeader,
  reconsumeTimes,
  restoreHeader,
  sysFlag,
  topicEnd,
  topicStart,
} from './send-header'
import { endOfSigned, meterOfSigner } from './signature'
import { textAt, textBytes } from './texts'
import { WAITING_MARK } from './timer-due'
import { findTopic } from './topics'

/** What became of a send: it was appended, or a quota has rejected it. */
const TAKEN = 0
/** The broker thread has to look at it. */
const LEFT = 1
/** It needs more space than was claimed, or too many wait for their commit. */
const NO_ROOM = 2

const MAX_TOPIC_BYTES: u32 = 127
/** The end of a transaction, inner batches. */
const UNUSUAL_SYS_FLAGS: u32 = 0xc8
const ONE_WAY_FLAG = 2
/** Who waits. */
const CLIENT = 0
const NOBODY = 1
const BATCH_CLIENT = 3
const TIMER_CLIENT = 4
/** `UNIQ_KEY` and its separator, the id, the end of the value. */
const KEY_NAME_BYTES: u32 = 9
const UNIQUE_ID_BYTES: u32 = 32
const WITH_KEY_BYTES: u32 = 42

/** Values of a topic's cell. */
const QUEUE_SLOT_AT: usize = 8
const QUEUE_COUNT_AT: usize = 12
/** The lowest bit is set with deduplication, and the others are the key route. */
const ONCE_AND_ROUTE_AT: usize = 16
const KEY_PREFIX_HASH_AT: usize = 20
const WRITE_QUEUES_AT: usize = 24
const METER_AT: usize = 28

let pendingNext: u32 = 0
let pendingRoom: u32 = 0
/** The queue that the response names. */
let respondedQueueId: u32 = 0
/** What the send that is being taken is charged to, and for. */
let topicMeter: usize = 0
let userMeter: usize = 0
let chargedBytes: u32 = 0

/**
 * Processes the frames in [start, end) in order, and records the deferred ones as far as the caller
 * allows. Returns the address of the first frame that was neither accepted nor recorded.
 */
export function takeSends(start: usize, end: usize): usize {
  openRun()
  pendingNext = <u32>cell(PENDING_NEXT)
  pendingRoom = <u32>cell(PENDING_CAPACITY)
  const mostLeft = <u32>cell(LEFT_COUNT)
  let left: u32 = 0
  // Without authentication, no signature is needed.
  let signedEnd = cell(NEEDS_SIGNATURES) === 0 ? end : start
  let keptHeader: usize = 0
  let at = start
  while (at !== end) {
    const frameEnd = endOfFrame(at, end)
    if (frameEnd === 0) break
    if (at === signedEnd) {
      signedEnd = endOfSigned(at, end)
      keptHeader = SIGNED_HEADERS
    }
    const result = at === signedEnd ? LEFT : takeSend(at, frameEnd, keptHeader)
    if (result === NO_ROOM || (result === LEFT && left === mostLeft)) break
    if (result === LEFT) store<u32>(LEFT_FRAMES + (left++ << 2), <u32>at)
    // After a frame that was not signed, signatures are looked at again.
    if (at === signedEnd) signedEnd = frameEnd
    at = frameEnd
    if (keptHeader !== 0) keptHeader += SIGNED_HEADER_BYTES
  }
  closeRun()
  setCell(PENDING_NEXT, pendingNext)
  setCell(PENDING_CAPACITY, pendingRoom)
  setCell(LEFT_COUNT, left)
  return at
}

/** `keptHeader`: where its header is kept, 0 if it was not read yet. */
function takeSend(frame: usize, frameEnd: usize, keptHeader: usize): i32 {
  const body = bodyOf(frame, frameEnd)
  if (body === 0) return LEFT
  const bodyBytes = <u32>(frameEnd - body)
  if (bodyBytes > <u32>cell(MAX_BODY_BYTES)) return LEFT
  if (keptHeader !== 0) restoreHeader(keptHeader)
  else if (!readSendHeader(frame, body)) return LEFT
  if (reconsumeTimes !== 0 || <u32>sysFlag & UNUSUAL_SYS_FLAGS) return LEFT
  const topicBytes = <u32>(topicEnd - topicStart)
  const mask = <u32>cell(TOPIC_MASK)
  const topic = findTopic(TOPICS, mask, <u32>cell(HASH_SEED), topicStart, topicBytes)
  if (topic === 0) return LEFT
  const hasKey = (sysFlag & KEY_HASH_FLAG) !== 0
  respondedQueueId = hasKey ? keyQueueIn(topic) : queueId
  if (respondedQueueId >= load<u32>(topic, QUEUE_COUNT_AT) || topicBytes > MAX_TOPIC_BYTES)
    return LEFT
  topicMeter = load<u32>(topic, METER_AT)
  userMeter = keptHeader === 0 ? 0 : meterOfSigner(keptHeader)
  chargedBytes = bodyBytes
  const exhausted = isExhausted(topicMeter) ? topicMeter : isExhausted(userMeter) ? userMeter : 0
  if (exhausted !== 0) return reject(exhausted, opaque, (flag & ONE_WAY_FLAG) !== 0) ? TAKEN : LEFT
  if (pendingRoom === 0) return NO_ROOM
  const isStoredOnce = (load<u32>(topic, ONCE_AND_ROUTE_AT) & 1) !== 0
  if (needsRoute) {
    const waitingTopic = isBatch ? NO_ROUTE : route(load<u32>(topic, WRITE_QUEUES_AT))
    if (waitingTopic === NO_ROUTE) return LEFT
    // The broker thread looks for an earlier message in both topics.
    if (waitingTopic !== OWN_TOPIC)
      return isStoredOnce ? LEFT : takeWaiting(body, frameEnd, waitingTopic)
    respondedQueueId = routedQueueId
  }
  if (sysFlag & PREPARED_FLAG) return LEFT
  shareParts(topicStart, topicBytes, respondedQueueId, sysFlag & ~KEY_HASH_FLAG, bornTimestampMs, 0)
  const queueSlot = load<u32>(topic, QUEUE_SLOT_AT) + respondedQueueId
  const onceTopic = isStoredOnce ? topic : 0
  if (isBatch) return takeMany(body, frameEnd, topicBytes, queueSlot, onceTopic)
  const addedBytes = <u32>cell(BROKER_PROPERTIES_BYTES) + (keyStart === 0 ? WITH_KEY_BYTES : 0)
  return takeOne(body, frameEnd, topicBytes, queueSlot, onceTopic, BROKER_PROPERTIES, addedBytes)
}

/** -1: the broker thread must look at the send. */
function keyQueueIn(topic: usize): i32 {
  if (cell(IS_GRPC) === 0 || needsRoute) return -1
  if (previousCall !== 0 && !wasAppended(previousCall)) return -1
  const keyRoute = load<u32>(topic, ONCE_AND_ROUTE_AT) >>> 1
  return queueOfKey(queueId, keyRoute, load<u32>(topic, WRITE_QUEUES_AT))
}

/** A delayed, timer or half message, after `route`. */
function takeWaiting(body: usize, bodyEnd: usize, waitingTopic: u32): i32 {
  const text = FIRST_TOPIC_TEXT + waitingTopic
  const isTimer = waitingTopic === TIMER_TOPIC
  const mark = isTimer ? WAITING_MARK : 0
  const topicBytes = textBytes(text)
  shareParts(
    textAt(text),
    topicBytes,
    routedQueueId,
    sysFlag & ~PREPARED_FLAG,
    bornTimestampMs,
    mark,
  )
  const queueSlot = firstSlotOf(waitingTopic) + routedQueueId
  const addedBytes = <u32>routedEnd - ROUTED_PROPERTIES
  const slot = pendingNext & (PENDING_SENDS - 1)
  const result = takeOne(body, bodyEnd, topicBytes, queueSlot, 0, ROUTED_PROPERTIES, addedBytes)
  if (result !== TAKEN || !isTimer || flag & ONE_WAY_FLAG) return result
  // For the recall handle: the distance of the real topic from the message's end, and its length.
  setCell(
    PENDING_SEQUENCE + (slot << 3),
    ((routedEnd - realTopicAt) << 7) | (topicEnd - topicStart),
  )
  setCell(PENDING_STORE_TIMESTAMP + (slot << 3), outMs)
  store<u8>(PENDING_KIND + slot, TIMER_CLIENT)
  return TAKEN
}

/** `onceTopic`: the topic if it has deduplication enabled, else 0. `added`: the broker's properties. */
function takeOne(
  body: usize,
  bodyEnd: usize,
  topicBytes: u32,
  queueSlot: u32,
  onceTopic: usize,
  added: usize,
  addedBytes: u32,
): i32 {
  const separatorBytes: u32 = isTerminated ? 0 : 1
  const allPropertiesBytes = propertiesBytes + separatorBytes + addedBytes
  if (<i32>allPropertiesBytes > MAX_PROPERTIES_BYTES || !isPlainKey()) return LEFT
  const messageBytes = fixedMessageBytes + <u32>(bodyEnd - body) + topicBytes + allPropertiesBytes
  const entryBytes = headerBytes + messageBytes
  if (!isEntrySizeAllowed(entryBytes)) return LEFT
  if (!hasCapacity(entryBytes, 1)) return NO_ROOM
  if (onceTopic !== 0 && keyStart !== 0) {
    const prefixHash = load<i32>(onceTopic, KEY_PREFIX_HASH_AT)
    if (mayBeRepeated(prefixHash, propertiesAt + keyStart, keyBytes)) return LEFT
  }
  if (keyStart === 0) countUniqueId()
  const physicalOffset = beginEntry(entryBytes)
  const queueOffset = claimQueueOffset(queueSlot)
  appendMessage(
    messageBytes,
    body,
    bodyEnd,
    propertiesAt,
    propertiesAt + propertiesBytes,
    !isTerminated,
    added,
    added + addedBytes,
    messageFlag,
    queueOffset,
  )
  const keyAt =
    keyStart === 0
      ? messageBytes - 1 - UNIQUE_ID_BYTES
      : messageBytes - addedBytes - separatorBytes - propertiesBytes + keyStart
  const respondedKeyBytes = keyStart === 0 ? UNIQUE_ID_BYTES : keyBytes
  notePending(CLIENT, physicalOffset, queueOffset, keyAt, respondedKeyBytes)
  return TAKEN
}

/** A batch: its messages follow one another in one queue, and get one response. */
function takeMany(
  body: usize,
  bodyEnd: usize,
  topicBytes: u32,
  queueSlot: u32,
  onceTopic: usize,
): i32 {
  const logBytes = readBatch(body, bodyEnd, topicBytes)
  if (logBytes === 0) return LEFT
  if (!hasCapacity(logBytes, batchMessages)) return NO_ROOM
  if (onceTopic !== 0 && mayHaveRepeated(load<i32>(onceTopic, KEY_PREFIX_HASH_AT), body, bodyEnd))
    return LEFT
  const slot = pendingNext & (PENDING_SENDS - 1)
  const queueOffset = appendBatch(body, bodyEnd, queueSlot, slot)
  setCell(PENDING_SEQUENCE + (slot << 3), batchMessages)
  chargedBytes = chargedBatchBytes
  notePending(BATCH_CLIENT, firstPhysicalOffset, queueOffset, 0, keyBytes)
  return TAKEN
}

/**
 * The id that the broker gives the next message: JavaScript has written all but its last digits.
 */
function countUniqueId(): void {
  const count = <u32>cell(UNIQUE_ID_COUNT)
  setCell(UNIQUE_ID_COUNT, (count + 1) & 0xffff)
  const idEnd =
    BROKER_PROPERTIES + <u32>cell(BROKER_PROPERTIES_BYTES) + KEY_NAME_BYTES + UNIQUE_ID_BYTES
  for (let digit: u32 = 0; digit < 4; digit++) {
    const value = (count >>> (digit << 2)) & 15
    store<u8>(idEnd - 1 - digit, value < 10 ? 0x30 + value : 0x37 + value)
  }
}

/** Who waits for the commit of everything up to the log's end. */
function notePending(
  kind: u32,
  physicalOffset: u64,
  queueOffset: u64,
  keyAt: u32,
  respondedKeyBytes: u32,
): void {
  const slot = pendingNext & (PENDING_SENDS - 1)
  setCell(PENDING_END_POSITION + (slot << 3), logEnd)
  setCell(PENDING_PHYSICAL_OFFSET + (slot << 3), physicalOffset)
  setCell(PENDING_QUEUE_OFFSET + (slot << 3), queueOffset)
  store<u32>(PENDING_CONNECTION_ID + (slot << 2), <u32>cell(CONNECTION_ID))
  store<u32>(PENDING_OPAQUE + (slot << 2), opaque)
  store<u32>(PENDING_QUEUE_ID + (slot << 2), respondedQueueId)
  store<u32>(PENDING_KEY_START + (slot << 2), keyAt)
  store<u32>(PENDING_KEY_BYTES + (slot << 2), respondedKeyBytes)
  const isOneWay = (flag & ONE_WAY_FLAG) !== 0
  const messages = kind === BATCH_CLIENT ? batchMessages : 1
  const dueMs = max(
    charge(topicMeter, messages, chargedBytes, isOneWay),
    charge(userMeter, messages, chargedBytes, isOneWay),
  )
  store<f64>(PENDING_DUE_MS + (slot << 3), dueMs)
  store<u8>(PENDING_KIND + slot, isOneWay ? NOBODY : kind)
  if (sysFlag & KEY_HASH_FLAG) noteAppended(opaque)
  pendingNext++
  pendingRoom--
}
