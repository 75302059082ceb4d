/**
 * Finds the keys that wait for a failing or slow message, and the windows that one key has filled.
 * Invariant: it changes no window, and only `withNames` reads a message.
 */

import {
  type BlockedKey,
  type BlockingMessage,
  type FullWindow,
  MessageView,
  PropertyName,
} from '@ringledger/protocol'
import type { MetricSamples } from '../../../../metrics/samples.ts'
import type { Unnamed } from '../../../common/context/open-work.ts'
import { loaded, type Steps } from '../../../common/context/sliced-requests.ts'
import { peekKept } from '../../../common/messages/queue-reader.ts'
import type { Needs } from '../../context.ts'
import type { Checkpoint, PoppedQueue } from '../model/checkpoint.ts'
import { deliveryStateOf, lowestIndex, visibleAtMsOf } from '../model/order-state.ts'
import { KeyWindow } from './key-window.ts'
import { keyOfName, messageGroupOf } from './message-key.ts'
import type { OrderWindow } from './window.ts'
import { MAX_WINDOW_MESSAGES } from './window-budget.ts'

/** A first delivery that takes so long counts as blocking its key. */
const SLOW_MS = 30_000
/** Acknowledgements keep freeing some entries of a full window. */
const FULL_RATIO = 15 / 16

type Context = Needs<'clock' | 'store'>

export function blockedKeysOf(context: Context, window: OrderWindow): Unnamed<BlockedKey>[] {
  const offsets =
    window instanceof KeyWindow
      ? [...window.delivered()].filter((one) => !one.isSuccessor).map(({ offset }) => offset)
      : [window.firstUnfinished]
  return offsets.flatMap((offset) => blockedAt(context, window, offset) ?? [])
}

/** What blocks the message at this offset, which has this message group. */
export function blockerOf(
  context: Context,
  window: OrderWindow,
  offset: number,
  messageGroup: string,
): Unnamed<BlockedKey> | undefined {
  const first =
    window instanceof KeyWindow
      ? window.headOfKey(keyOfName(messageGroup))?.offset
      : window.firstUnfinished
  return first !== undefined && first < offset ? blockedAt(context, window, first) : undefined
}

/** The wall time of the message's first delivery; undefined if it does not count as blocking. */
function blockedSinceMs(
  delivery: Checkpoint,
  bit: number,
  nowMs: number,
  wallMs: number,
): number | undefined {
  const { order, popTimeMs } = delivery
  const sinceMs = order?.firstPopMs?.[lowestIndex(bit)] ?? popTimeMs
  const isLate = order?.counts[lowestIndex(bit)] !== 0 || wallMs - sinceMs >= SLOW_MS
  return isLate || deliveryStateOf(delivery, bit, nowMs) !== 'inflight' ? sinceMs : undefined
}

function blockedAt(
  { clock, store }: Context,
  window: OrderWindow,
  offset: number,
): Unnamed<BlockedKey> | undefined {
  const delivery = window.headAt(offset)?.delivery
  const bit = delivery?.openBit(offset) ?? 0
  if (delivery?.order === undefined || bit === 0) return undefined
  const { order } = delivery
  const [nowMs, wallMs] = [clock.monotonicMs(), clock.wallMs()]
  const sinceMs = blockedSinceMs(delivery, bit, nowMs, wallMs)
  if (sinceMs === undefined) return undefined
  const { group, topic, queueId } = window.queue
  const isKeyed = window instanceof KeyWindow
  const count = isKeyed
    ? (window.headAt(offset)?.key?.size ?? 1)
    : store.queues.maxOffset(topic, queueId) - offset
  return {
    group,
    topic,
    queueId,
    offset,
    level: isKeyed ? 'key' : 'queue',
    sinceMs,
    attempts: (order.counts[lowestIndex(bit)] ?? 0) + 1,
    state: deliveryStateOf(delivery, bit, nowMs),
    dueMs: Math.round(wallMs + visibleAtMsOf(order, bit) - nowMs),
    waitingCount: count - 1,
  }
}

/** Any large backlog fills a window, which matters only if one key is the cause. */
export function fullWindowOf(
  context: Context,
  window: OrderWindow,
): Unnamed<FullWindow> | undefined {
  if (!(window instanceof KeyWindow)) return undefined
  const { queue, size, capacity, cursor } = window
  const unreadCount = context.store.queues.maxOffset(queue.topic, queue.queueId) - cursor
  const head = unreadCount > 0 && size >= capacity * FULL_RATIO ? window.hottestHead() : undefined
  if (head?.key === undefined) return undefined
  const { offset, key } = head
  if (2 * key.size < size && blockedAt(context, window, offset) === undefined) return undefined
  const limit = capacity < MAX_WINDOW_MESSAGES ? 'budget' : 'window'
  return { ...queue, offset, size, limit, keyCount: key.size, unreadCount }
}

/** Adds the message group and the id of the message, unless that would need the bucket. */
export function* withNames<Found extends PoppedQueue & { readonly offset: number }>(
  context: Needs<'store'>,
  found: Found,
): Steps<Found & BlockingMessage> {
  const { topic, queueId, offset } = found
  const bytes = yield* loaded(context, () => {
    const queue = context.store.queues.find(topic, queueId)
    return queue && peekKept(context, queue, offset)
  })
  const properties = typeof bytes === 'object' ? new MessageView(bytes).properties : undefined
  const key = properties === undefined ? '' : messageGroupOf(properties)
  return { ...found, key, messageId: properties?.get(PropertyName.UNIQ_KEY) ?? '' }
}

/** Allocates nothing per message, because a scrape visits all deliveries in one step. */
function countBlocked(
  { clock }: Context,
  windows: readonly KeyWindow[],
): { count: number; ageMs: number } {
  const [nowMs, wallMs] = [clock.monotonicMs(), clock.wallMs()]
  let [count, oldestMs] = [0, wallMs]
  const all = windows.flatMap((window) =>
    Array.from(window.deliveries(), (one) => [window, one] as const),
  )
  for (const [window, delivery] of all) {
    // Until it commits, its messages still count in their previous deliveries.
    if (delivery.id < 0) continue
    const { offsets } = delivery
    for (let left = delivery.openMask; left !== 0; left &= left - 1) {
      const sinceMs = blockedSinceMs(delivery, left & -left, nowMs, wallMs)
      if (sinceMs === undefined) continue
      if (window.headAt(offsets[lowestIndex(left)] as number)?.isSuccessor) continue
      count += 1
      oldestMs = Math.min(oldestMs, sinceMs)
    }
  }
  return { count, ageMs: wallMs - oldestMs }
}

export function measureWindows(
  context: Context,
  all: Iterable<KeyWindow>,
  samples: MetricSamples,
): void {
  for (const windows of Map.groupBy(all, ({ queue }) => `${queue.group} ${queue.topic}`).values()) {
    const { group, topic } = (windows[0] as KeyWindow).queue
    const { count, ageMs } = countBlocked(context, windows)
    const full = windows.filter((window) => fullWindowOf(context, window))
    const size = windows.reduce((sum, window) => sum + window.size, 0)
    samples.add('ringledger_blocked_keys', count, group, topic)
    samples.add('ringledger_blocked_key_age_seconds', ageMs / 1_000, group, topic)
    samples.add('ringledger_key_windows_full', full.length, group, topic)
    samples.add('ringledger_key_window_messages', size, group, topic)
  }
}
