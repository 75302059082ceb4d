/**
 * Reads a message that waits in a system topic until the broker writes it elsewhere. Invariant:
 * local corruption loses no message while the broker group can repair it.
 */
import { decodeMessage, type StoredMessage } from '@ringledger/protocol'
import { orWhenCorrupt } from '@ringledger/store/log-files'
import { isAlone } from '../../settings/node-settings.ts'
import type { Needs } from '../context/context.ts'
import { isOfQueue } from './read-message.ts'

/** A corrupt unit may name any size. */
const MAX_MESSAGE_BYTES = 256 * 1024 * 1024

/** `gone`: no longer in the log. `unreadable`: retry later. */
export type Missing = 'gone' | 'unreadable'

/** The bytes of a queue's message, verified. Repairs its unit if that is what is corrupt. */
export function readQueued(
  context: Needs<'store'>,
  topic: string,
  queueId: number,
  queueOffset: number,
): Buffer | Missing {
  const { queues, reader, readAhead, logFirstPosition } = context.store
  const queue = queues.find(topic, queueId)
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  if (!queue?.unitAt(queueOffset, unit)) return 'gone'
  const { physicalOffset, sizeBytes } = unit
  if (physicalOffset < logFirstPosition) return 'gone'
  if (sizeBytes > 0 && sizeBytes <= MAX_MESSAGE_BYTES) {
    const bytes = Buffer.allocUnsafe(sizeBytes)
    const isRead = orWhenCorrupt(false, () => reader.read(physicalOffset, sizeBytes, bytes, 0))
    if (isRead && isOfQueue(bytes, 0, queue, queueOffset)) {
      if (reader.isCold(physicalOffset, sizeBytes)) {
        readAhead.advance(queue, '', queueOffset, queueOffset + 1)
      }
      return bytes
    }
  }
  const isRepaired = context.store.repairUnit(topic, queueId, queueOffset)
  return isRepaired ? readQueued(context, topic, queueId, queueOffset) : 'unreadable'
}

/** Starts to fetch a message that `readQueued` will read soon, or at least its unit. */
export function prefetchQueued(
  { store }: Needs<'store'>,
  topic: string,
  queueId: number,
  queueOffset: number,
): void {
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  store.reads.prefetch(() => {
    if (!store.queues.find(topic, queueId)?.unitAt(queueOffset, unit)) return
    store.reader.readAhead(unit.physicalOffset, unit.sizeBytes)
  })
}

export function readWaiting(
  context: Needs<'log' | 'settings' | 'store'>,
  topic: string,
  queueId: number,
  queueOffset: number,
): StoredMessage | Missing {
  const bytes = readQueued(context, topic, queueId, queueOffset)
  if (bytes !== 'unreadable') return bytes === 'gone' ? bytes : decodeMessage(bytes, 0)
  const isLost = isAlone(context.settings)
  context.log(
    `reading the message of ${topic}, queue ${queueId}, offset ${queueOffset} failed: ` +
      (isLost ? 'there is no other replica, so it is lost' : 'waiting for its repair'),
    'store.read_failed',
    { topic, queueId, queueOffset },
  )
  return isLost ? 'gone' : 'unreadable'
}
