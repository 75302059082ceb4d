/** Reads a message of the timer topic, and encodes its delivered copy or its tombstone. */

import type { MessageView } from '@ringledger/protocol'
import { formatProperties, PropertyName, SystemTopic } from '@ringledger/protocol'
import { TIMER_STEP_MS } from '@ringledger/store'
import {
  CARRIED_DELAY,
  carriedMarkOf,
  delayMark,
  isWaitingMark,
  timerMark,
} from '@ringledger/store/state'
import type { LightOffsets } from '../../common/messages/light-queues.ts'
import { encodeStored, plainCopy, tryEncodeCopy } from '../../common/messages/put-message.ts'
import { reusedBuffer } from '../../common/messages/read-message.ts'
import { type Missing, readWaiting } from '../../common/messages/read-or-repair.ts'
import { isDiscarded, realQueueOf } from '../../common/messages/real-queue.ts'
import type { Needs } from '../context.ts'
import { dropTimerProperties } from './timer-message.ts'

/** Append it before the next one is made. */
export interface TimerCopy {
  readonly topic: string
  readonly queueId: number
  readonly bytes: Buffer
  /** Its offsets in light queues. */
  readonly lightOffsets?: LightOffsets | undefined
}

/** Also returns `gone` for a message that is not a pending timer message. See `reusedBuffer`. */
export function readTimer(
  context: Needs<'log' | 'settings' | 'store'>,
  queueOffset: number,
): MessageView | Missing {
  const message = readWaiting(context, SystemTopic.TIMER, 0, queueOffset, reusedBuffer)
  if (typeof message === 'string') return message
  return isWaitingMark(message.preparedTransactionOffset) ? message : 'gone'
}

/** The message for its real topic; undefined when it cannot be stored there. */
export function deliveredCopy(
  context: Needs<'lightQueues' | 'store' | 'storeHost' | 'topics'>,
  waiting: MessageView,
  deliveredMs: number,
): TimerCopy | undefined {
  const target = realQueueOf(waiting, SystemTopic.TIMER, context)
  if (target === undefined || isDiscarded(waiting, context)) return undefined
  const { topic, queueId } = target
  const copy = plainCopy(waiting, topic, queueId)
  const { properties } = copy
  if (carriedMarkOf(properties) > 0) {
    // It arrives as its delay level would have delivered it.
    properties.delete(CARRIED_DELAY)
    properties.delete(PropertyName.TIMER_OUT_MS)
    properties.delete(PropertyName.TIMER_ROLL_TIMES)
  } else {
    properties.delete(PropertyName.REAL_TOPIC)
    properties.delete(PropertyName.REAL_QUEUE_ID)
    properties.set(PropertyName.TIMER_ENQUEUE_MS, String(waiting.storeTimestampMs))
    properties.set(PropertyName.TIMER_DEQUEUE_MS, String(deliveredMs))
  }
  copy.preparedTransactionOffset = timerMark(false, waiting.queueOffset)
  const lightOffsets = context.lightQueues.place(copy)
  const bytes = tryEncodeCopy(context, copy)
  return bytes && { topic, queueId, bytes, lightOffsets }
}

/** The timer message that replaces a delayed message; undefined if its properties are too long. */
export function carriedCopy(
  context: Needs<'storeHost'>,
  delayed: MessageView,
  dueMs: number,
): Buffer | undefined {
  const level = delayed.queueId + 1
  const copy = plainCopy(delayed, SystemTopic.TIMER, 0)
  const { properties } = copy
  dropTimerProperties(properties)
  // Without a time of the producer, a timer message is due one step after this.
  properties.set(PropertyName.TIMER_OUT_MS, String(dueMs - TIMER_STEP_MS))
  properties.set(PropertyName.DELAY, String(level))
  properties.set(CARRIED_DELAY, String(delayMark(level, delayed.queueOffset)))
  copy.preparedTransactionOffset = timerMark(true, -1)
  return tryEncodeCopy(context, copy)
}

/** Logs an undeliverable message as dropped, and returns its tombstone. */
export function timerTombstoneOf(
  context: Needs<'clock' | 'log' | 'storeHost'>,
  { queueOffset, properties }: MessageView,
): TimerCopy {
  const topic = properties.get(PropertyName.REAL_TOPIC)
  const reason = topic ? `it cannot be stored in topic ${topic}` : 'it has no REAL_TOPIC property'
  context.log(`dropped timer message ${queueOffset}: ${reason}`, 'timer.message_dropped', {
    topic,
    queueOffset,
  })
  const bytes = timerTombstoneMessage(context, queueOffset, '')
  return { topic: SystemTopic.TIMER, queueId: 0, bytes }
}

/**
 * A tombstone: a message of the timer topic that marks another one as done and is never delivered.
 * RocketMQ's timer stalls at a message without a time, so this is a cancellation that matches
 * nothing.
 */
export function timerTombstoneMessage(
  { clock, storeHost }: Needs<'clock' | 'storeHost'>,
  doneOffset: number,
  uniqueKey: string,
  body = '0',
): Buffer {
  const properties = new Map<string, string>([
    [PropertyName.TIMER_OUT_MS, '0'],
    [PropertyName.TIMER_DEL_UNIQKEY, 'none'],
    [PropertyName.REAL_TOPIC, SystemTopic.TIMER],
    [PropertyName.REAL_QUEUE_ID, '0'],
  ])
  if (uniqueKey !== '') properties.set(PropertyName.UNIQ_KEY, uniqueKey)
  return encodeStored(
    { storeHost },
    {
      topic: SystemTopic.TIMER,
      queueId: 0,
      body,
      properties: formatProperties(properties),
      flag: 0,
      sysFlag: 0,
      bornTimestampMs: clock.wallMs(),
      bornHost: storeHost,
      reconsumeTimes: 0,
      preparedTransactionOffset: timerMark(false, doneOffset),
    },
  )
}
