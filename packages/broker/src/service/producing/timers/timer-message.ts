/**
 * The format of timer messages: the properties that request a delivery time, routing to the timer
 * topic, and the recall handle. Remarks and properties match RocketMQ's.
 */

import type { Properties } from '@ringledger/protocol'
import { isRetryTopic, PropertyName, ResponseCode, SystemTopic } from '@ringledger/protocol'
import { TIMER_STEP_MS } from '@ringledger/store'
import { timerMark } from '@ringledger/store/state'
import { RequestError } from '../../common/context/request.ts'
import type { OutgoingMessage } from '../../common/messages/put-message.ts'
import type { Needs } from '../context.ts'

const HANDLE_VERSION = 'v1'

/** The decoded fields of a recall handle. */
export interface RecallHandle {
  readonly topic: string
  readonly brokerName: string
  /** TIMER_OUT_MS plus 1 ms, which rounds down to TIMER_OUT_MS again. */
  readonly timeMs: number
  readonly uniqueKey: string
}

/** In order of precedence. */
const WANTED = [
  PropertyName.TIMER_DELAY_SEC,
  PropertyName.TIMER_DELAY_MS,
  PropertyName.TIMER_DELIVER_MS,
] as const

/** A message with TIMER_OUT_MS was already delivered by a timer, and is being forwarded. */
export function isTimerMessage(properties: ReadonlyMap<string, string>): boolean {
  return !properties.has(PropertyName.TIMER_OUT_MS) && WANTED.some((name) => properties.has(name))
}

/** Whether the message cancels another one with the same delivery time. */
export function isTimerCancellation(properties: ReadonlyMap<string, string>): boolean {
  return properties.has(PropertyName.TIMER_DEL_UNIQKEY)
}

/**
 * Lets a forwarded timer message wait again if it has a new delivery time. A new relative delay
 * cannot be told from the one that has elapsed, and is ignored as in RocketMQ.
 */
export function dropElapsedTimer(properties: Map<string, string>): void {
  const outMs = Number(properties.get(PropertyName.TIMER_OUT_MS))
  const hasNewTime = Number(properties.get(PropertyName.TIMER_DELIVER_MS)) > outMs + TIMER_STEP_MS
  if (!hasNewTime) return
  properties.delete(PropertyName.TIMER_OUT_MS)
  properties.delete(PropertyName.TIMER_ROLL_TIMES)
  properties.delete(PropertyName.TIMER_DELAY_SEC)
  properties.delete(PropertyName.TIMER_DELAY_MS)
}

export function dropTimerProperties(properties: Properties): void {
  for (const name of WANTED) properties.delete(name)
}

/**
 * Routes a timer message to the timer topic, with its real topic in its properties. A message that
 * is already due is unchanged.
 * @throws RequestError when its time is not a number or too far ahead
 */
export function routeTimer(
  message: OutgoingMessage,
  { clock, settings }: Needs<'clock' | 'settings'>,
): void {
  const { properties } = message
  if (message.topic === SystemTopic.TIMER || !isTimerMessage(properties)) return
  if (!settings.timerWheelEnable) {
    throw new RequestError(
      ResponseCode.SYSTEM_ERROR,
      'accurate timer message is not enabled, timerWheelEnable is false',
    )
  }
  const nowMs = clock.wallMs()
  const deliverMs = deliverTimeMs(properties, nowMs)
  const maxDelayMs = settings.timerMaxDelaySec * 1000
  if (!Number.isSafeInteger(deliverMs) || deliverMs - nowMs > maxDelayMs) throw illegal(maxDelayMs)
  if (deliverMs <= nowMs) {
    if (isTimerCancellation(properties)) throw illegal(maxDelayMs)
    return
  }
  const outMs = (Math.ceil(deliverMs / TIMER_STEP_MS) - 1) * TIMER_STEP_MS
  properties.set(PropertyName.TIMER_OUT_MS, String(outMs))
  properties.set(PropertyName.REAL_TOPIC, message.topic)
  properties.set(PropertyName.REAL_QUEUE_ID, String(message.queueId))
  message.topic = SystemTopic.TIMER
  message.queueId = 0
  message.preparedTransactionOffset = timerMark(true, -1)
}

/** NaN if the property is not a number. */
function deliverTimeMs(properties: ReadonlyMap<string, string>, nowMs: number): number {
  const name = WANTED.find((wanted) => properties.has(wanted))
  const text = name === undefined ? '' : (properties.get(name) ?? '')
  if (!/^[+-]?\d{1,15}$/.test(text)) return Number.NaN
  switch (name) {
    case PropertyName.TIMER_DELAY_SEC:
      return nowMs + Number(text) * 1000
    case PropertyName.TIMER_DELAY_MS:
      return nowMs + Number(text)
    default:
      return Number(text)
  }
}

function illegal(maxDelayMs: number): RequestError {
  return new RequestError(
    ResponseCode.MESSAGE_ILLEGAL,
    `timer message illegal, the delay time should not be bigger than the max delay ${maxDelayMs}ms; ` +
      'or if set del msg, the delay time should be bigger than the current time',
  )
}

/** For a message that `routeTimer` sent to the timer topic; undefined for any other. */
export function recallHandleOf(
  message: Pick<OutgoingMessage, 'topic'> & { readonly properties: ReadonlyMap<string, string> },
  { settings }: Needs<'settings'>,
): string | undefined {
  const { properties } = message
  const topic = properties.get(PropertyName.REAL_TOPIC)
  const outMs = Number(properties.get(PropertyName.TIMER_OUT_MS))
  if (message.topic !== SystemTopic.TIMER || topic === undefined || isRetryTopic(topic)) {
    return undefined
  }
  const uniqueKey = properties.get(PropertyName.UNIQ_KEY)
  const text = [HANDLE_VERSION, topic, settings.brokerName, outMs + 1, uniqueKey].join(' ')
  const base64 = Buffer.from(text).toString('base64')
  return base64.replaceAll('+', '-').replaceAll('/', '_')
}

/** Undefined for an invalid handle. */
export function readRecallHandle(text: string): RecallHandle | undefined {
  if (!/^[\w-]+={0,2}$/.test(text)) return undefined
  const parts = Buffer.from(text, 'base64url').toString().split(' ')
  const [version, topic, brokerName, time, uniqueKey] = parts
  if (version !== HANDLE_VERSION || !topic || !brokerName || !time || !uniqueKey) return undefined
  const timeMs = /^\d{1,15}$/.test(time) ? Number(time) : -1
  return { topic, brokerName, timeMs, uniqueKey }
}
