/**
 * Copies the messages that a scan has found, wherever they live, for pulls and pops alike.
 * Invariant: a consumer passes an unreadable message only if retention has deleted it.
 */

import { isOfQueue, readInto } from '../../common/messages/read-message.ts'
import type { QueuePosition } from '../../common/messages/read-or-repair.ts'
import { isLightTopic } from '../../common/topics/light-topics.ts'
import type { Needs } from '../context.ts'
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
