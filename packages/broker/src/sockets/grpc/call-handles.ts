/**
 * Extracts receipt handles from the gRPC calls that settle messages, and from receive responses.
 */

import { MESSAGE_PREFIX_BYTES, proto } from '@ringledger/grpc'
import { type AckFields, readAck } from '../../shared/grpc/ack-fields.ts'
import type { DeliveredMessage } from './renewals.ts'

/** Undefined for a malformed AckMessage, which its handler rejects. */
export function ackIn(request: Buffer): AckFields | undefined {
  try {
    return readAck(request)
  } catch {
    return undefined
  }
}

/** `ack`: from `ackIn`. None for calls that settle nothing, and for malformed ones. */
export function handlesIn(method: string, request: Buffer, ack: AckFields | undefined): string[] {
  if (ack) return ack.entries.map((one) => request.toString('utf8', one.handleStart, one.handleEnd))
  if (method !== 'ChangeInvisibleDuration' && method !== 'ForwardMessageToDeadLetterQueue') {
    return []
  }
  try {
    return [proto.decode(`${method}Request`, request).receiptHandle]
  } catch {
    return []
  }
}

/** The messages in the response to a `ReceiveMessage`, which has them with their prefixes. */
export function receivedIn(request: Buffer, response: Buffer): DeliveredMessage[] {
  const found: DeliveredMessage[] = []
  for (let at = 0; at < response.length;) {
    const start = at + MESSAGE_PREFIX_BYTES
    at = start + response.readUInt32BE(at + 1)
    const { message } = proto.decode('ReceiveMessageResponse', response.subarray(start, at))
    if (message === undefined) continue
    const group = proto.decode('ReceiveMessageRequest', request).group.name
    const { receiptHandle: handle, liteTopic } = message.systemProperties
    found.push({ group, topic: message.topic.name, handle, liteTopic })
  }
  return found
}
