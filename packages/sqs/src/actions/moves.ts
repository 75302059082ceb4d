/**
 * Moves a received message to its dead-letter queue, or from there to another queue. Invariant: it
 * is acknowledged only after its copy is stored.
 */
import type { Proto } from '@ringledger/grpc'
import type { User } from '../cluster/broker-group.ts'
import type { Queue } from '../cluster/queues.ts'
import { attempted, isJob, onlyResult, outcomesOf } from './batches.ts'
import type { Services } from './context.ts'
import { contentOf, MAX_ATTRIBUTES_BYTES, md5, newMessageId, propertiesOf } from './messages.ts'
import { removeMoved } from './receipts.ts'
import { type Send, store } from './sends.ts'

export interface Move {
  readonly source: Queue
  readonly target: Queue
  /** A dead letter keeps its id and its receive count. Any other copy is a new message. */
  readonly isDead: boolean
}

/** The brokers take so much more than a send may have, beside the ids and names of a message. */
const SPARE_PROPERTY_BYTES = 352

/** @throws SqsError if the copy is not stored */
export async function moveMessage(
  message: Proto<'Message'>,
  move: Move,
  user: User,
  services: Services,
): Promise<void> {
  const { source, target } = move
  const sends = [copyOf(message, move)]
  await store(sends, target, user, services)
  onlyResult(outcomesOf(sends))
  await removeMoved(message.systemProperties.receiptHandle, source, user, services)
}

/** @throws SqsError */
function copyOf(message: Proto<'Message'>, { source, target, isDead }: Move): Send {
  const system = message.systemProperties
  const { messageId, messageGroup, bornTimestamp, bodyEncoding, deliveryAttempt } = system
  const { attributes, earlierReceives = 0, ...extras } = contentOf(message)
  const own = { traceHeader: extras.traceHeader, messageGroup: extras.messageGroup }
  const origin = {
    sourceQueue: source.name,
    earlierReceives: earlierReceives + deliveryAttempt - 1,
  }
  const names = messageId + (messageGroup || JSON.stringify(own.messageGroup ?? '')) + target.topic
  const mostBytes = MAX_ATTRIBUTES_BYTES + SPARE_PROPERTY_BYTES - Buffer.byteLength(names)
  const full = attempted(() =>
    propertiesOf(attributes, { ...own, ...(isDead && origin) }, mostBytes),
  )
  // A message whose attributes leave no space for its origin must move all the same.
  const { userProperties, ...labels } = isJob(full) ? full : propertiesOf(attributes, own)
  // Another producer may use one id for several messages, so their place identifies them.
  const place = system.receiptHandle.split(' ').slice(5).join(' ')
  const deduplicationId = target.isFifo ? md5(`${source.name} ${messageId} ${place}`) : undefined
  const identity = isDead
    ? { messageId, bornTimestamp }
    : { messageId: newMessageId(), bornTimestamp: Date.now() }
  const systemProperties = { ...labels, ...identity, messageGroup, bodyEncoding, deduplicationId }
  const { body } = message
  return { message: { topic: { name: target.topic }, userProperties, systemProperties, body } }
}
