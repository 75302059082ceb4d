/**
 * Chooses the queue of a send with a delay level, a delivery time, a transaction or a priority, and
 * writes the properties that the broker adds to it. The result equals that of the broker thread's
 * `send.ts`, or the send is deferred to it.
 */
import {
  BROKER_PROPERTIES,
  BROKER_PROPERTIES_BYTES,
  HALF_TOPIC,
  MAX_ROUTED_BROKER_BYTES,
  MAX_ROUTED_KEY_BYTES,
  NAME_DELAY,
  NAME_DELAY_MS,
  NAME_DELAY_SEC,
  NAME_DELIVER_MS,
  NAME_OUT_MS,
  NAME_PREPARED,
  NAME_PRIORITY,
  NAME_PRODUCER_GROUP,
  NAME_REAL_QUEUE_ID,
  NAME_REAL_TOPIC,
  NAME_SHARDING_KEY,
  NAME_TRANSACTION_ID,
  NOW_MS,
  ROUTED_PROPERTIES,
  SCHEDULE_TOPIC,
  SEND_VALUES,
  TIMER_TOPIC,
  WAITING_TOPIC_BYTES,
  WAITING_TOPICS,
} from '../src/layout'
import { cell, copyOver } from './bytes'
import { writeDecimal } from './digits'
import { keyBytes, keyStart, propertiesAt, propertiesBytes } from './properties'
import { queueId, sysFlag, topicEnd, topicStart } from './send-header'
import {
  endValue,
  findNamed,
  foundProperties,
  has,
  isAmbiguous,
  numberOf,
  valueAt,
  valueBytes,
  writeName,
} from './texts'
import { TIMER_STEP_MS } from './timer-due'

export const PREPARED_FLAG: i32 = 4
/** As the results of `route`: the number of a waiting topic, or one of these. */
export const OWN_TOPIC: i32 = -1
export const NO_ROUTE: i32 = -2

const TRUE: u32 = 0x65757274
/** Of a waiting topic's cells. */
const QUEUE_COUNT_AT: usize = 8
const LIMIT_AT: usize = 16

/** In the topic that `route` has returned. */
export let routedQueueId: u32 = 0
/** The end of `ROUTED_PROPERTIES`, for a waiting topic. */
export let routedEnd: usize = 0
/** The value of REAL_TOPIC among them. */
export let realTopicAt: usize = 0
/** TIMER_OUT_MS of a timer message. */
export let outMs: u64 = 0

export function firstSlotOf(waitingTopic: u32): u32 {
  return <u32>cell(WAITING_TOPICS + waitingTopic * WAITING_TOPIC_BYTES)
}

/** For a send whose properties need it. `writeQueues` is of the send's topic. */
export function route(writeQueues: u32): i32 {
  findNamed(propertiesAt, propertiesAt + propertiesBytes, SEND_VALUES)
  const isTooLong = cell(BROKER_PROPERTIES_BYTES) > <u64>MAX_ROUTED_BROKER_BYTES
  if (isAmbiguous || isTooLong || !hasUsualKey()) return NO_ROUTE
  const found = foundProperties & ~((1 << NAME_PRODUCER_GROUP) | (1 << NAME_SHARDING_KEY))
  if (found === 1 << NAME_PREPARED) return routeHalf()
  if (sysFlag & PREPARED_FLAG) return NO_ROUTE
  if (found === 1 << NAME_DELAY) return routeDelayed()
  if (found === 1 << NAME_DELAY_SEC) return routeTimer(NAME_DELAY_SEC, 1000, cell(NOW_MS))
  if (found === 1 << NAME_DELAY_MS) return routeTimer(NAME_DELAY_MS, 1, cell(NOW_MS))
  if (found === 1 << NAME_DELIVER_MS) return routeTimer(NAME_DELIVER_MS, 1, 0)
  if (found !== 1 << NAME_PRIORITY || has(NAME_SHARDING_KEY)) return NO_ROUTE
  const priority = numberOf(NAME_PRIORITY)
  if (priority < 0 || priority > i32.MAX_VALUE || writeQueues === 0) return NO_ROUTE
  routedQueueId = min(<u32>priority, writeQueues - 1)
  return OWN_TOPIC
}

/** A recall finds its message by the key as a string, so its bytes must be valid text. */
function hasUsualKey(): bool {
  if (keyBytes === 0 || <i32>keyBytes > MAX_ROUTED_KEY_BYTES) return false
  for (let at: u32 = 0; at < keyBytes; at += 16) {
    const beyondAscii = i8x16.bitmask(v128.load(propertiesAt + keyStart + at))
    if (beyondAscii !== 0 && at + ctz(beyondAscii) < keyBytes) return false
  }
  return true
}

function routeDelayed(): i32 {
  const level = numberOf(NAME_DELAY)
  if (level < 1 || level > limitOf(SCHEDULE_TOPIC)) return NO_ROUTE
  return waitIn(SCHEDULE_TOPIC, <u32>level - 1, beginProperties())
}

function routeTimer(property: u32, unitMs: i64, fromMs: i64): i32 {
  const count = numberOf(property)
  const deliverMs = fromMs + count * unitMs
  const delayMs = deliverMs - <i64>cell(NOW_MS)
  if (count < 0 || delayMs <= 0 || delayMs > limitOf(TIMER_TOPIC)) return NO_ROUTE
  outMs = ((deliverMs - 1) / TIMER_STEP_MS) * TIMER_STEP_MS
  const end = endValue(writeDecimal(writeName(beginProperties(), NAME_OUT_MS), outMs))
  return waitIn(TIMER_TOPIC, 0, end)
}

function routeHalf(): i32 {
  const isTrue = valueBytes(NAME_PREPARED) === 4 && load<u32>(valueAt(NAME_PREPARED)) === TRUE
  if (!isTrue || !has(NAME_PRODUCER_GROUP) || limitOf(HALF_TOPIC) === 0) return NO_ROUTE
  const value = writeName(beginProperties(), NAME_TRANSACTION_ID)
  copyOver(value, propertiesAt + keyStart, keyBytes)
  return waitIn(HALF_TOPIC, 0, endValue(value + keyBytes))
}

function limitOf(waitingTopic: u32): i64 {
  return cell(WAITING_TOPICS + waitingTopic * WAITING_TOPIC_BYTES + LIMIT_AT)
}

function beginProperties(): usize {
  const sizeBytes = <u32>cell(BROKER_PROPERTIES_BYTES)
  copyOver(ROUTED_PROPERTIES, BROKER_PROPERTIES, sizeBytes)
  return ROUTED_PROPERTIES + sizeBytes
}

/** Ends the properties at `target` with the message's real topic and queue. */
function waitIn(waitingTopic: u32, queue: u32, target: usize): i32 {
  const queueCount = cell(WAITING_TOPICS + waitingTopic * WAITING_TOPIC_BYTES + QUEUE_COUNT_AT)
  if (<u64>queue >= queueCount) return NO_ROUTE
  realTopicAt = writeName(target, NAME_REAL_TOPIC)
  const topicBytes = <u32>(topicEnd - topicStart)
  copyOver(realTopicAt, topicStart, topicBytes)
  const id = writeName(endValue(realTopicAt + topicBytes), NAME_REAL_QUEUE_ID)
  routedEnd = endValue(writeDecimal(id, queueId))
  routedQueueId = queue
  return waitingTopic
}
