/** Fields of every send response, including errors. */
import { offsetMessageIdOfHost } from '@ringledger/protocol'
import type { Needs } from '../context/context.ts'
import type { Response } from '../context/request.ts'

export function sendResponse(context: Needs<'settings'>, response: Response): Response {
  const { regionId, traceOn } = context.settings
  return {
    ...response,
    ext: { ...response.ext, MSG_REGION: regionId, TRACE_ON: String(traceOn) },
  }
}

export function sentMessageId(context: Needs<'storeHost'>, physicalOffset: number): string {
  return offsetMessageIdOfHost(context.storeHost, physicalOffset)
}
