/**
 * Decides whether a send repeats a stored message with the same unique key. The key alone does not
 * prove that: clients keep it when a `Message` object is refilled or a dead letter is resent, and
 * Go clients in two containers can generate the same one. Invariant: a repetition equals the stored
 * message in everything that its producer chose, except the queue.
 */

import type { ReadonlyProperties } from '@ringledger/protocol'
import { PropertyName } from '@ringledger/protocol'

/** Queue, born time and born host are left out: they change between the attempts of one send. */
export interface MessageContent {
  readonly body: Buffer
  readonly flag: number
  readonly reconsumeTimes: number
  readonly properties: ReadonlyProperties
}

const IGNORED: ReadonlySet<string> = new Set([
  // The broker sets or removes these.
  PropertyName.WAIT,
  PropertyName.MSG_REGION,
  PropertyName.TRACE_ON,
  PropertyName.CLUSTER,
  PropertyName.POP_CK,
  PropertyName.INNER_MULTI_QUEUE_OFFSET,
  PropertyName.TRANSACTION_CHECK_TIMES,
  PropertyName.TRANSACTION_PREPARED_QUEUE_OFFSET,
  // Tracing hooks start a new span for each attempt: W3C, Zipkin, Jaeger, SkyWalking.
  PropertyName.TRACE_CONTEXT,
  'traceparent',
  'tracestate',
  'b3',
  'X-B3-TraceId',
  'X-B3-SpanId',
  'X-B3-ParentSpanId',
  'uber-trace-id',
  'sw8',
  'sw8-x',
])

/** The broker also sets these on a delayed message. */
const IGNORED_IF_DELAYED: ReadonlySet<string> = new Set([
  ...IGNORED,
  PropertyName.REAL_TOPIC,
  PropertyName.REAL_QUEUE_ID,
  PropertyName.TIMER_OUT_MS,
  PropertyName.TIMER_ENQUEUE_MS,
  PropertyName.TIMER_DEQUEUE_MS,
  PropertyName.TIMER_ROLL_TIMES,
])

export function isSameMessage(
  sent: MessageContent,
  stored: MessageContent,
  isDelayed = false,
): boolean {
  const ignored = isDelayed ? IGNORED_IF_DELAYED : IGNORED
  return (
    sent.flag === stored.flag &&
    sent.reconsumeTimes === stored.reconsumeTimes &&
    sent.body.equals(stored.body) &&
    isSubset(sent.properties, stored.properties, ignored) &&
    isSubset(stored.properties, sent.properties, ignored)
  )
}

function isSubset(
  part: ReadonlyProperties,
  whole: ReadonlyProperties,
  ignored: ReadonlySet<string>,
): boolean {
  for (const [name, value] of part) {
    if (!ignored.has(name) && whole.get(name) !== value) return false
  }
  return true
}
