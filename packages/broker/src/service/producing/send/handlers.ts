/** The handlers of requests that store messages: sends, replies and send-backs. */
import { RequestCode } from '@ringledger/protocol'
import type { Handler } from '../../common/context/context.ts'
import { REPLY_HANDLERS } from './reply.ts'
import { handleSend } from './send.ts'
import { handleSendBack } from './send-back.ts'

export const SEND_HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [RequestCode.SEND_MESSAGE, handleSend],
  [RequestCode.SEND_MESSAGE_V2, handleSend],
  [RequestCode.SEND_BATCH_MESSAGE, handleSend],
  [RequestCode.CONSUMER_SEND_MSG_BACK, handleSendBack],
  ...REPLY_HANDLERS,
])
