/**
 * GET_BROKER_CONFIG (26), and UPDATE_BROKER_CONFIG (25) for settings that can change at run time.
 */
import { parseProperties } from '@ringledger/base'
import { RequestCode, ResponseCode, stringifyJson } from '@ringledger/protocol'
import { RequestError } from '../../common/context/request.ts'
import type { Handler } from '../context.ts'

export const handleBrokerConfig: Handler<'liveSettings'> = (_request, context) => {
  const lines = context.liveSettings.entries().map(([key, value]) => `${key}=${value}\n`)
  return {
    code: ResponseCode.SUCCESS,
    ext: { version: stringifyJson(context.liveSettings.version) },
    body: Buffer.from(lines.join('')),
  }
}

/** The change applies to this replica only. */
export const handleUpdateBrokerConfig: Handler<'liveSettings' | 'log' | 'topics'> = (
  request,
  context,
) => {
  const { entries, problems } = parseProperties(request.body)
  const problem =
    problems[0]?.message ??
    (entries.length > 0 ? '' : 'the request body contains no key=value pair')
  const { result, text } =
    problem === '' ? context.liveSettings.change(entries) : { result: 'refused', text: problem }
  // NO_PERMISSION would make tools ask for another user.
  if (result === 'refused') throw new RequestError(ResponseCode.SYSTEM_ERROR, text)
  context.topics.onSettings()
  context.log(`configuration changed by an administrator: ${text}`, 'config.changed')
  // RocketMQ's tools show a remark only with a code for "done, but not on disk".
  const code = result === 'kept' ? ResponseCode.SUCCESS : ResponseCode.FLUSH_DISK_TIMEOUT
  return { code, remark: text }
}

export const ADMIN_CONFIG_HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [RequestCode.GET_BROKER_CONFIG, handleBrokerConfig],
  [RequestCode.UPDATE_BROKER_CONFIG, handleUpdateBrokerConfig],
])
