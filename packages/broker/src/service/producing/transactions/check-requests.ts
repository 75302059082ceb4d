/** Selects producers for a check-back, and sends them CHECK_TRANSACTION_STATE (39). */

import type { MessageView } from '@ringledger/protocol'
import { offsetMessageIdOfHost, PropertyName, RequestCode, SystemTopic } from '@ringledger/protocol'
import { countIn } from '../../../shared/counts.ts'
import { topicNeed } from '../../common/context/authorize.ts'
import { encodeCopy } from '../../common/messages/put-message.ts'
import { readWaiting } from '../../common/messages/read-or-repair.ts'
import type { Needs } from '../context.ts'
import { movedHalf } from './half-message.ts'

/** A producer that gets more than it can read loses its connection. */
export const CHECK_BYTES_PER_MS: number = 10 * 1024
/** Half messages that are read at a time. */
export const MAX_BYTES_AT_ONCE: number = 1024 * 1024

/** The half message at this offset of the half topic; undefined when it cannot be read now. */
export function halfAt(
  context: Needs<'log' | 'settings' | 'store'>,
  offset: number,
): MessageView | undefined {
  const half = readWaiting(context, SystemTopic.TRANS_HALF, 0, offset)
  return typeof half === 'string' ? undefined : half
}

/**
 * The connections that may receive a half message's check-back. Any user can join any producer
 * group, and the request contains the whole message, so only those who may end the transaction
 * qualify. Of a client's connections only the most recently used one does: concurrent check-backs
 * on two streams can deadlock the Java gRPC client.
 */
export function producersToCheck(
  { properties }: MessageView,
  { access, producers }: Needs<'access' | 'producers'>,
  among?: ReadonlySet<number>,
): number[] {
  const group = producers.of(properties.get(PropertyName.PRODUCER_GROUP) ?? '')
  const need = topicNeed(properties.get(PropertyName.REAL_TOPIC) ?? '', ['Pub'])
  const byClient = new Map<string, { connectionId: number; lastUpdateMs: number }>()
  for (const producer of group?.values() ?? []) {
    const { caller, clientId, connectionId, lastUpdateMs } = producer
    if (among?.has(connectionId) === false) continue
    if (access?.gate.allows(caller, RequestCode.END_TRANSACTION, need) === false) continue
    const other = byClient.get(clientId)
    if (other === undefined || other.lastUpdateMs <= lastUpdateMs) byClient.set(clientId, producer)
  }
  return Array.from(byClient.values(), ({ connectionId }) => connectionId)
}

/** `checks` is the number of check-backs including this one. Returns the bytes sent. */
export function sendCheck(
  context: Needs<'calls' | 'settings' | 'storeHost'>,
  connectionId: number,
  half: MessageView,
  checks: number,
): number {
  const { calls, settings, storeHost } = context
  const { properties, physicalOffset, queueOffset } = half
  const key = properties.get(PropertyName.UNIQ_KEY) ?? ''
  const ext = {
    topic: SystemTopic.TRANS_HALF,
    tranStateTableOffset: String(queueOffset),
    commitLogOffset: String(physicalOffset),
    msgId: key,
    transactionId: key,
    offsetMsgId: offsetMessageIdOfHost(storeHost, physicalOffset),
    bname: settings.brokerName,
  }
  const copy = movedHalf(half, properties.get(PropertyName.REAL_TOPIC) ?? '', checks)
  copy.queueId = countIn(properties.get(PropertyName.REAL_QUEUE_ID))
  const body = encodeCopy(context, copy)
  calls.notify(connectionId, RequestCode.CHECK_TRANSACTION_STATE, ext, body)
  return body.length
}
