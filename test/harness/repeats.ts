/**
 * Why consumers got a message twice. Three things may do that: a producer that had no response from
 * a leader that died sends again, what a member had when it left returns, and so does what the dead
 * leader had given out and nobody began to work on in time. Everything else is a fault of the
 * broker.
 */
import type { Delivery } from './messages.ts'
import { type PopHistory, type PopReceipt, readPopReceipt } from './pop-history.ts'

/** A message in the log. */
export interface Copy {
  readonly queue: number
  readonly offset: number
  readonly storedMs: number
  /** The leader that took it. */
  readonly leader: string
}

export interface Evidence {
  readonly group: string
  /** Of one topic, in the order in which they came. */
  readonly deliveries: readonly Delivery[]
  /** The messages of that topic by key. */
  readonly copies: ReadonlyMap<string, readonly Copy[]>
  readonly pops: PopHistory
  /** When members were told to leave. */
  readonly leftMs: ReadonlyMap<string, number>
  /** When the leader was killed. */
  readonly killedMs?: number | undefined
}

export interface Repeat {
  readonly key: string
  readonly reason: 'sent twice' | 'left behind' | 'too late' | 'unknown'
  /** When, by whom, and what the log says of it. */
  readonly history: string
}

export function repeatsIn(evidence: Evidence): Repeat[] {
  const byKey = Map.groupBy(evidence.deliveries, ({ key }) => key)
  return [...byKey]
    .filter(([, deliveries]) => deliveries.length > 1)
    .map(([key, deliveries]) => {
      const copies = evidence.copies.get(key) ?? []
      const events = [
        ...copies.map(({ queue, offset, storedMs, leader }) => {
          return `stored ${time(storedMs)} by ${leader} in queue ${queue} at ${offset}`
        }),
        ...deliveries.map((delivery) => timelineOf(delivery, evidence)),
      ]
      return { key, reason: reasonOf(deliveries, copies, evidence), history: events.join('; ') }
    })
}

function reasonOf(
  deliveries: readonly Delivery[],
  copies: readonly Copy[],
  evidence: Evidence,
): Repeat['reason'] {
  // Each copy comes once; whatever comes more often was not acknowledged in time.
  const again = deliveries.length - copies.length
  const leaders = new Set(copies.map(({ leader }) => leader))
  if (leaders.size < copies.length) return 'unknown'
  const left = deliveries.filter((delivery) => wasLeft(delivery, evidence))
  const late = deliveries.filter((delivery) => wasLate(delivery, evidence))
  if (again === 0) return 'sent twice'
  if (left.length >= again) return 'left behind'
  return late.length >= again ? 'too late' : 'unknown'
}

/**
 * Its time was over when its consumer came to it, and the leader that would have renewed it dead.
 */
function wasLate(delivery: Delivery, { group, pops, killedMs }: Evidence): boolean {
  const receipt = receiptOf(delivery)
  const popped = pops.find(delivery.topic, group, receipt)
  if (popped === undefined || killedMs === undefined || receipt.popTimeMs > killedMs) return false
  return popped.returnsMs >= killedMs && (delivery.atMs ?? 0) > popped.returnsMs
}

/** Its consumer was told to leave and did not acknowledge it, so it was to return. */
function wasLeft(delivery: Delivery, { group, pops, leftMs }: Evidence): boolean {
  const popped = pops.find(delivery.topic, group, receiptOf(delivery))
  const memberLeftMs = leftMs.get(delivery.member)
  if (popped === undefined || memberLeftMs === undefined) return false
  const { acknowledgedMs = Number.POSITIVE_INFINITY, returnsMs } = popped
  return acknowledgedMs >= returnsMs && returnsMs >= memberLeftMs
}

function timelineOf(delivery: Delivery, { group, pops }: Evidence): string {
  const { member, atMs = 0, receipt = '' } = delivery
  const popped = pops.find(delivery.topic, group, receiptOf(delivery))
  const got = `${member} got it ${time(atMs)} with '${receipt}'`
  if (popped === undefined) return `${got}, of which the log knows nothing`
  const { acknowledgedMs, returnsMs, changedMs } = popped
  const changed = changedMs === undefined ? '' : ` as was asked ${time(changedMs)}`
  const done = acknowledgedMs === undefined ? 'never' : time(acknowledgedMs)
  return `${got}, invisible until ${time(returnsMs)}${changed}, done ${done}`
}

function receiptOf({ receipt = '' }: Delivery): PopReceipt {
  return readPopReceipt(receipt)
}

function time(ms: number): string {
  return new Date(ms).toISOString().slice(11, 23)
}
