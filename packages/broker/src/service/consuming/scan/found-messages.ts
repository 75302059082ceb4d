/**
 * Copies the messages that a scan has found, wherever they live, for pulls and pops alike.
 * Invariant: a consumer passes an unreadable message only if retention has deleted it.
 */
import type { Needs } from '../../common/context/context.ts'
import { offsetAfterDeleted } from '../../common/messages/queue-reader.ts'
import { isOfQueue, readInto } from '../../common/messages/read-message.ts'
import type { QueuePosition } from '../../common/messages/read-or-repair.ts'
import { isLightTopic } from '../../common/topics/light-topics.ts'
import type { PullScan } from './pull-scan.ts'

/** Without `history`, each message is local. */
type Found = Pick<PullScan, 'physicalOffsets' | 'sizesBytes' | 'queueOffsets'> &
  Partial<Pick<PullScan, 'history'>>

/** Whether one WebAssembly call can verify and copy all of them. */
export function isCopiedAtOnce(scan: PullScan, topic: string, { port }: Needs<'port'>): boolean {
  const isPlain = scan.history === undefined && scan.unitCount === scan.count
  return port.takesDeliveries && isPlain && !isLightTopic(topic)
}

/** False: the message number `at` cannot be read. */
export function copyFound(
  context: Needs<'log' | 'store'>,
  queue: Omit<QueuePosition, 'queueOffset'>,
  { history, physicalOffsets, sizesBytes, queueOffsets }: Found,
  at: number,
  target: Buffer,
  targetOffset: number,
): boolean {
  const queueOffset = queueOffsets[at] as number
  if (history !== undefined) return history.copy(queueOffset, target, targetOffset)
  return (
    readInto(
      physicalOffsets[at] as number,
      sizesBytes[at] as number,
      target,
      targetOffset,
      context,
    ) && isOfQueue(target, targetOffset, queue, queueOffset)
  )
}

/** For an unreadable message: the offset at which to continue if it was deleted meanwhile. */
export function recover(
  context: Needs<'store'>,
  { topic, queueId, queueOffset }: QueuePosition,
  physicalOffset: number = Number.POSITIVE_INFINITY,
): number | 'repaired' | 'corrupt' {
  const { store } = context
  const queue = store.queues.find(topic, queueId)
  const next = offsetAfterDeleted(context, queue, queueOffset, physicalOffset)
  if (next >= 0) return next
  return store.repairUnit(topic, queueId, queueOffset) ? 'repaired' : 'corrupt'
}
