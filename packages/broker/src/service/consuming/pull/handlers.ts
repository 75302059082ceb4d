/** Handlers for the requests that read messages, send them back, or look up queue offsets. */
import { RequestCode } from '@ringledger/protocol'
import type { Handler } from '../context.ts'
import { handleQueryMessage, handleViewMessage } from './message-query.ts'
import { handlePull } from './pull.ts'
import { QUEUE_OFFSET_HANDLERS } from './queue-offset.ts'
import { handleSendBack } from './send-back.ts'

export const PULL_HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [RequestCode.PULL_MESSAGE, handlePull],
  [RequestCode.LITE_PULL_MESSAGE, handlePull],
  [RequestCode.CONSUMER_SEND_MSG_BACK, handleSendBack],
  [RequestCode.QUERY_MESSAGE, handleQueryMessage],
  [RequestCode.VIEW_MESSAGE_BY_ID, handleViewMessage],
  ...QUEUE_OFFSET_HANDLERS,
])
