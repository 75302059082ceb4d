/** The messages that a pop has read from one queue, and the checks that each of them gets. */

import { msgTotalSize } from '@ringledger/protocol'
import { plainBodiesOf } from '../../../../shared/grpc/plain-bodies.ts'
import type { QueueMessages } from '../../../../shared/pop/popped.ts'
import type { QueueView } from '../../../common/context/store-view.ts'
import { recover } from '../../../common/messages/queue-reader.ts'
import type { Needs } from '../../context.ts'

export interface ScannedQueue extends QueueMessages {
  /** The buffer behind `bytes`, valid until `release`. */
  readonly buffer: Buffer
  /** The consumer group's offset before this pop. */
  readonly fromOffset: number
  /** The consumer group's offset after this pop. */
  readonly nextOffset: number
  /** Bit i: the message `offsets[i]` is a suspect. */
  readonly suspectMask?: number
  /** Its only message is a suspect, and the response has no other. */
  readonly isAlone?: boolean
}

/** The first `count` messages. The next pop continues with the others. */
export function cut(queue: ScannedQueue, count: number): ScannedQueue {
  const { offsets, bytes } = queue
  let sizeBytes = 0
  for (let at = 0; at < count; at++) sizeBytes += msgTotalSize(bytes, sizeBytes)
  return {
    ...queue,
    offsets: offsets.slice(0, count),
    bytes: bytes.subarray(0, sizeBytes),
    nextOffset: offsets[count] ?? queue.nextOffset,
  }
}

/**
 * For an ordered gRPC receive, whose delivery can be released only as a whole: the messages that
 * fit into its response when they are decompressed.
 */
export function cutToPlainLimit(queues: readonly ScannedQueue[]): readonly ScannedQueue[] {
  const all = plainBodiesOf(queues)
  if (all === undefined) return queues
  const fitting = all.map((plainBodies, at) => {
    return { ...cut(queues[at] as ScannedQueue, plainBodies.length), plainBodies }
  })
  return fitting.filter(({ offsets }) => offsets.length > 0)
}

/** Skips a message that is gone. For a corrupt one, the consumer group waits for the repair. */
export function offsetAfterMissing(
  context: Needs<'log' | 'store'>,
  queue: QueueView,
  queueOffset: number,
  physicalOffset: number,
): number {
  const { topic, queueId } = queue
  const next = recover(context, { topic, queueId, queueOffset }, physicalOffset)
  if (typeof next === 'number') return next
  if (next === 'corrupt') {
    context.log(
      `pop of ${topic}, queue ${queueId}, offset ${queueOffset} failed: the message is unreadable; retrying`,
      'store.read_failed',
      { topic, queueId, queueOffset },
    )
  }
  return queueOffset
}
