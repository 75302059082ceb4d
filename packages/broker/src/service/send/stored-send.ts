/** The result of a send, and the response that remoting clients get for it. */
import { ResponseCode } from '@ringledger/protocol'
import type { Needs } from '../context/context.ts'
import type { Answer } from '../context/request.ts'
import { sendAnswer, sentMessageId } from '../messages/send-answer.ts'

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

export function storedAnswer(context: Needs<'settings' | 'storeHost'>, stored: StoredSend): Answer {
  const { queueId, queueOffset, physicalOffsets, uniqueKey, recallHandle } = stored
  const ext = {
    msgId: physicalOffsets.map((offset) => sentMessageId(context, offset)).join(','),
    queueId: String(queueId),
    queueOffset: String(queueOffset),
    ...(uniqueKey === undefined ? {} : { transactionId: uniqueKey }),
    ...(recallHandle === undefined ? {} : { recallHandle }),
  }
  return sendAnswer(context, { code: ResponseCode.SUCCESS, ext })
}
