/**
 * Extracts receipt handles from the gRPC calls that settle messages, and from receive responses.
 */
import { MESSAGE_PREFIX_BYTES } from '@ringledger/grpc'
import { proto } from '../../shared/grpc/schema.ts'
import type { DeliveredMessage } from './renewals.ts'

/** None for other calls, or for malformed ones, which their handler rejects. */
export function handlesIn(method: string, request: Buffer): string[] {
  try {
    if (method === 'AckMessage') {
      return proto.decode('AckMessageRequest', request).entries.map((one) => one.receiptHandle)
    }
    if (method !== 'ChangeInvisibleDuration' && method !== 'ForwardMessageToDeadLetterQueue') {
      return []
    }
    return [proto.decode(`${method}Request`, request).receiptHandle]
  } catch {
    return []
  }
}

/** The messages in the response to a `ReceiveMessage`, which has them with their prefixes. */
export function receivedIn(request: Buffer, response: Buffer): DeliveredMessage[] {
  const found: DeliveredMessage[] = []
  for (let at = 0; at < response.length; ) {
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
