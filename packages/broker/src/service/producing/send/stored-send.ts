/** The result of a send, and the response that remoting clients get for it. */
import { ResponseCode } from '@ringledger/protocol'
import type { Response } from '../../common/context/request.ts'
import { addSendFields, sentMessageId } from '../../common/messages/send-response.ts'
import type { Needs } from '../context.ts'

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
  /** `queueId:queueOffset` of each message, if the duplicates of a batch were dropped. */
  readonly queueOffsets?: string | undefined
}

export function storedResponse(
  context: Needs<'settings' | 'storeHost'>,
  stored: StoredSend,
): Response {
  const { queueId, queueOffset, physicalOffsets, uniqueKey, recallHandle, queueOffsets } = stored
  const ext: Record<string, string> = {
    msgId: physicalOffsets.map((offset) => sentMessageId(context, offset)).join(','),
    queueId: String(queueId),
    queueOffset: String(queueOffset),
  }
  if (uniqueKey !== undefined) ext.transactionId = uniqueKey
  if (recallHandle !== undefined) ext.recallHandle = recallHandle
  if (queueOffsets !== undefined) ext.queueOffsets = queueOffsets
  return { code: ResponseCode.SUCCESS, ext: addSendFields(context, ext) }
}
