/**
 * Reads a message through its consume queue, and repairs a corrupt unit from the log. Only the
 * broker group can repair a corrupt message; a `RepairPolicy` says how long a reader waits for it.
 * Invariant: a message that is in the log counts as gone only if the policy has given up on it.
 */

import type { Clock } from '@ringledger/base'
import { rethrowIfBroken } from '@ringledger/base'
import type { ConsumeQueueUnit } from '@ringledger/protocol'
import { MessageView } from '@ringledger/protocol'
import { isAlone } from '@ringledger/settings'
import { orWhenCorrupt, rethrowIfPending } from '@ringledger/store'
import type { Needs } from '../context/context.ts'
import { type QueueView, unitOf } from '../context/store-view.ts'
import { type Allocate, isOfQueue } from './read-message.ts'

/** A corrupt unit may name any size. */
const MAX_MESSAGE_BYTES = 256 * 1024 * 1024

/** `gone`: no longer in the log, or given up. `unreadable`: retry later. */
export type Missing = 'gone' | 'unreadable'

export interface QueuePosition {
  readonly topic: string
  readonly queueId: number
  readonly queueOffset: number
}

export interface RepairPolicy {
  /** Whether to keep waiting for the repair of an unreadable message. */
  awaits(at: QueuePosition): boolean
  /** An error of the disk counts as corruption, instead of being thrown. */
  readonly includesDiskErrors?: boolean
}

export const ALWAYS_WAIT: RepairPolicy = { awaits: () => true }

/** A single replica has no peer to repair from. */
export function waitUnlessAlone(context: Needs<'log' | 'settings'>): RepairPolicy {
  return {
    awaits: ({ topic, queueId, queueOffset }) => {
      const isLost = isAlone(context.settings)
      context.log(
        `reading the message of ${topic}, queue ${queueId}, offset ${queueOffset} failed: ` +
          (isLost ? 'there is no other replica, so it is lost' : 'waiting for its repair'),
        'store.read_failed',
        { topic, queueId, queueOffset },
      )
      return !isLost
    },
  }
}

export function waitAtMost(
  limitMs: number,
  scope: 'per offset' | 'in total',
  clock: Clock,
  onSkipped: (at: QueuePosition) => void,
): RepairPolicy {
  let first: { readonly offset: number; readonly atMs: number } | undefined
  return {
    awaits: (at) => {
      const nowMs = clock.monotonicMs()
      if (first === undefined || (scope === 'per offset' && first.offset !== at.queueOffset)) {
        first = { offset: at.queueOffset, atMs: nowMs }
      }
      if (nowMs - first.atMs < limitMs) return true
      onSkipped(at)
      return false
    },
  }
}

/** Without a repair. `readAhead` names a reader that will continue with the next offsets. */
export function readQueued(
  { store }: Needs<'store'>,
  at: QueuePosition,
  readAhead: string | false,
  allocate: Allocate = Buffer.allocUnsafe,
): Buffer | Missing {
  const { reader } = store
  const { queueOffset } = at
  const queue = store.queues.find(at.topic, at.queueId)
  const unit = unitOf(queue, queueOffset)
  if (!queue || !unit || unit.physicalOffset < store.logFirstPosition) return 'gone'
  const { physicalOffset, sizeBytes } = unit
  if (sizeBytes <= 0 || sizeBytes > MAX_MESSAGE_BYTES) return 'unreadable'
  const bytes = allocate(sizeBytes)
  const isRead = orWhenCorrupt(false, () => reader.read(physicalOffset, sizeBytes, bytes, 0))
  if (!isRead || !isOfQueue(bytes, 0, queue, queueOffset)) return 'unreadable'
  if (readAhead !== false && reader.isCold(physicalOffset, sizeBytes)) {
    store.readAhead.advance(queue, readAhead, queueOffset, queueOffset + 1)
  }
  return bytes
}

/** The bytes of a queue's message, verified. */
export function readOrRepair(
  context: Needs<'log' | 'store'>,
  at: QueuePosition,
  policy: RepairPolicy,
  readAhead: string | false = '',
  allocate?: Allocate,
): Buffer | Missing {
  const { store } = context
  const { topic, queueId, queueOffset } = at
  try {
    do {
      const bytes = readQueued(context, at, readAhead, allocate)
      if (bytes !== 'unreadable') return bytes
      // Bytes that are still on their way from the disk are not corrupt.
      store.reads.abortIfMissed()
    } while (store.repairUnit(topic, queueId, queueOffset))
  } catch (error) {
    rethrowIfPending(error)
    rethrowIfBroken(error)
    if (!policy.includesDiskErrors || store.reads.hasMissed) throw error
    const line = `reading record ${queueOffset} of ${topic} failed: ${String(error)}`
    context.log(line, 'store.read_failed', { topic, queueId, queueOffset })
  }
  return policy.awaits(at) ? 'unreadable' : 'gone'
}

/** The unit at this offset, after an attempt to repair it if it is not plausible. */
export function checkedUnit(
  { store }: Needs<'store'>,
  queue: QueueView,
  offset: number,
  isPlausible: (unit: ConsumeQueueUnit) => boolean,
): ConsumeQueueUnit | undefined {
  const unit = unitOf(queue, offset)
  if (unit === undefined || isPlausible(unit)) return unit
  store.reads.abortIfMissed()
  return store.repairUnit(queue.topic, queue.queueId, offset) ? unitOf(queue, offset) : unit
}

/** Starts to fetch a message that will be read soon, or at least its unit. */
export function prefetchQueued(
  { store }: Needs<'store'>,
  topic: string,
  queueId: number,
  queueOffset: number,
): void {
  store.reads.prefetch(() => {
    const unit = unitOf(store.queues.find(topic, queueId), queueOffset)
    if (unit !== undefined) store.reader.readAhead(unit.physicalOffset, unit.sizeBytes)
  })
}

/** A message that waits in a system topic until the broker writes it elsewhere. */
export function readWaiting(
  context: Needs<'log' | 'settings' | 'store'>,
  topic: string,
  queueId: number,
  queueOffset: number,
  allocate?: Allocate,
): MessageView | Missing {
  const bytes = readOrRepair(
    context,
    { topic, queueId, queueOffset },
    waitUnlessAlone(context),
    '',
    allocate,
  )
  return typeof bytes === 'string' ? bytes : new MessageView(bytes)
}
