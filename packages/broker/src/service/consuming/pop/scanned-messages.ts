/** The messages that a pop has read from one queue, and the checks that each of them gets. */

import type { QueueMessages } from '../../../shared/pop/popped.ts'
import type { QueueView } from '../../common/context/store-view.ts'
import { recover } from '../../common/messages/queue-reader.ts'
import type { Needs } from '../context.ts'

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
