/** Fields of every send response, including errors. */
import { offsetMessageIdOfHost } from '@ringledger/protocol'
import type { Needs } from '../context/context.ts'
import type { Response } from '../context/request.ts'

export function sendResponse(context: Needs<'settings'>, response: Response): Response {
  return { ...response, ext: addSendFields(context, { ...response.ext }) }
}

export function addSendFields(
  { settings }: Needs<'settings'>,
  ext: Record<string, string>,
): Record<string, string> {
  ext.MSG_REGION = settings.regionId
  ext.TRACE_ON = String(settings.traceOn)
  return ext
}

export function sentMessageId(context: Needs<'storeHost'>, physicalOffset: number): string {
  return offsetMessageIdOfHost(context.storeHost, physicalOffset)
}
