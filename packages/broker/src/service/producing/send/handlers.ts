/** The handlers of requests that store messages: sends and replies. */
import { RequestCode } from '@ringledger/protocol'
import type { Handler } from '../context.ts'
import { REPLY_HANDLERS } from './reply.ts'
import { handleSend } from './send.ts'

export const SEND_HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [RequestCode.SEND_MESSAGE, handleSend],
  [RequestCode.SEND_MESSAGE_V2, handleSend],
  [RequestCode.SEND_BATCH_MESSAGE, handleSend],
  ...REPLY_HANDLERS,
])
