/** Converts errors to responses, for all handlers. */
import { LedgerError } from '@ringledger/base'
import { ResponseCode } from '@ringledger/protocol'
import type { TopicConfig } from '@ringledger/store/state'
import type { Needs } from './context.ts'
import { invalid, RequestError, type Response, type Ticket } from './request.ts'
import type { ChangeFailure } from './state-changes.ts'

/**
 * The response for anything that a handler threw. The guard gets the unexpected errors.
 * @throws InvariantError if `error` is one
 */
export function failureResponse(context: Needs<'guard'>, error: unknown): Response {
  if (error instanceof RequestError) {
    const isMisdirected = error.reason === 'NOT_LEADER' || error.reason === 'NOT_SERVING'
    const { code, message: remark, ext } = error
    return { code, remark, ...(ext && { ext }), ...(isMisdirected && { isMisdirected }) }
  }
  if (error instanceof LedgerError && error.code === 'BAD_REQUEST') {
    return { code: ResponseCode.SYSTEM_ERROR, remark: error.message }
  }
  const remark = context.guard.contain(error, 'request', { protocol: 'remoting' })
  return { code: ResponseCode.SYSTEM_ERROR, remark }
}

/** Runs the deferred part of a request. An error that it throws becomes the response. */
export function respondLater(
  context: Needs<'respond' | 'guard'>,
  ticket: Ticket,
  run: () => void,
): void {
  try {
    run()
  } catch (error) {
    failRequest(context, ticket, error)
  }
}

/** `respondLater` for a `catch`, which needs no closure. */
export function failRequest(
  context: Needs<'respond' | 'guard'>,
  ticket: Ticket,
  error: unknown,
): void {
  context.respond(ticket, failureResponse(context, error))
}

/** For an exception that no response can report: the request is unknown, or its response failed. */
export function failConnection(
  { connections, guard, port }: Needs<'connections' | 'guard' | 'port'>,
  connectionId: number,
  error: unknown,
): void {
  const client = connections.addressOf(connectionId)
  guard.contain(error, `the connection of ${client}`, { client })
  if (connections.has(connectionId)) port.close(connectionId)
}

/** The error for a client that wants a filter while `enablePropertyFilter` is false. */
export function filtersDisabled(expressionType: string | undefined): RequestError {
  return new RequestError(
    ResponseCode.SYSTEM_ERROR,
    `The broker does not support consumer to filter message by ${expressionType}`,
  )
}

/** The error for a client whose state change was not made. */
export function changeError(failure: NonNullable<ChangeFailure>): RequestError {
  switch (failure.code) {
    case 'BAD_REQUEST':
      return invalid(failure.message)
    case 'BUSY':
      return new RequestError(
        ResponseCode.SYSTEM_BUSY,
        '[PCBUSY_CLEAN_QUEUE]broker busy, start flow control for a while',
      )
    default:
      return new RequestError(
        ResponseCode.SERVICE_NOT_AVAILABLE,
        `service not available now, ${failure.message}`,
        failure.code,
      )
  }
}

/** A topic's configuration as RocketMQ writes it in remarks. */
export function topicText(config: TopicConfig): string {
  const perm = `${config.perm & 4 ? 'R' : '-'}${config.perm & 2 ? 'W' : '-'}${config.perm & 1 ? 'X' : '-'}`
  const attributes = Object.entries(config.attributes).map(([name, value]) => `${name}=${value}`)
  return (
    `TopicConfig [topicName=${config.topicName}, readQueueNums=${config.readQueueNums}, ` +
    `writeQueueNums=${config.writeQueueNums}, perm=${perm}, topicFilterType=${config.topicFilterType}, ` +
    `topicSysFlag=${config.topicSysFlag}, order=${config.order}, attributes={${attributes.join(', ')}}]`
  )
}
