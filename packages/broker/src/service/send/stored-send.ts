/** The result of a send, and the response that remoting clients get for it. */
import { ResponseCode } from '@ringledger/protocol'
import type { Needs } from '../context/context.ts'
import type { Response } from '../context/request.ts'
import { sendResponse, sentMessageId } from '../messages/send-response.ts'

/** Where a message is stored, or the messages of a batch. */
export interface StoredSend {
  readonly queueId: number
  /** Of the first message. */
  readonly queueOffset: number
  /** One for each message. */
  readonly physicalOffsets: readonly number[]
  readonly uniqueKey: string | undefined
  /** Only a timer message has one. */
  readonly recallHandle?: string | undefined
}

export function storedResponse(
  context: Needs<'settings' | 'storeHost'>,
  stored: StoredSend,
): Response {
  const { queueId, queueOffset, physicalOffsets, uniqueKey, recallHandle } = stored
  const ext = {
    msgId: physicalOffsets.map((offset) => sentMessageId(context, offset)).join(','),
    queueId: String(queueId),
    queueOffset: String(queueOffset),
    ...(uniqueKey === undefined ? {} : { transactionId: uniqueKey }),
    ...(recallHandle === undefined ? {} : { recallHandle }),
  }
  return sendResponse(context, { code: ResponseCode.SUCCESS, ext })
}
