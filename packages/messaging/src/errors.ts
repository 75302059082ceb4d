/** Checks options, and turns responses into errors. An error that is not transient is not retried. */
import { isDate } from 'node:util/types'
import { knownAcrossCopies } from '@ringledger/base'
import { type RemotingCommand, ResponseCode } from '@ringledger/protocol'
import { MessagingError, type MessagingErrorCode } from './api.ts'

knownAcrossCopies(MessagingError, 'MessagingError')

/** The longest time that a timer of Node.js can wait. */
const MAX_TIMER_MS = 2 ** 31 - 1
const CODES: Readonly<Record<number, MessagingErrorCode>> = {
  [ResponseCode.SYSTEM_BUSY]: 'BUSY',
  [ResponseCode.FLOW_CONTROL]: 'BUSY',
  [ResponseCode.NO_PERMISSION]: 'NO_PERMISSION',
  [ResponseCode.TOPIC_NOT_EXIST]: 'NOT_FOUND',
  [ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST]: 'NOT_FOUND',
  [ResponseCode.NO_MESSAGE]: 'NOT_FOUND',
  [ResponseCode.CONSUMER_NOT_ONLINE]: 'NOT_FOUND',
  [ResponseCode.REQUEST_CODE_NOT_SUPPORTED]: 'BAD_REQUEST',
  [ResponseCode.MESSAGE_ILLEGAL]: 'BAD_REQUEST',
  [ResponseCode.SUBSCRIPTION_PARSE_FAILED]: 'BAD_REQUEST',
  [ResponseCode.INVALID_PARAMETER]: 'BAD_REQUEST',
  [ResponseCode.NOT_LEADER_FOR_QUEUE]: 'BAD_REQUEST',
  [ResponseCode.ILLEGAL_OPERATION]: 'BAD_REQUEST',
}

export function rejection(server: string, response: RemotingCommand): MessagingError {
  const { code: responseCode, remark = '' } = response
  // Apache's brokers report an unknown attribute as an internal error.
  if (/\bunsupported key: /i.test(remark)) return unsupported('this setting', remark)
  const isTooLarge =
    responseCode === ResponseCode.MESSAGE_ILLEGAL && /bytes|size|length/.test(remark)
  const code = isTooLarge ? 'TOO_LARGE' : (CODES[responseCode] ?? 'UNAVAILABLE')
  const mayStillCommit =
    responseCode === ResponseCode.SERVICE_NOT_AVAILABLE
      ? /LEADERSHIP_LOST|CLOSED/.test(remark)
      : code === 'UNAVAILABLE' && responseCode !== ResponseCode.GO_AWAY
  const text = `${server} responded with code ${responseCode}: ${remark.slice(0, 1_000)}`
  return new MessagingError(code, text, { responseCode, mayStillCommit })
}

export function unsupported(what: string, evidence: string, more = ''): MessagingError {
  const text = `${what} needs RingLedger's brokers, 0.8.0 or newer${more}: ${evidence}`
  return new MessagingError('BAD_CONFIG', text)
}

/** For a topic or consumer group. Older releases of Apache's broker have no code for that. */
export function isMissing({ code, remark = '' }: RemotingCommand): boolean {
  return CODES[code] === 'NOT_FOUND' || /^No (group|topic) in this broker/.test(remark)
}

export function isTransient({ code }: MessagingError): boolean {
  return code === 'UNAVAILABLE' || code === 'BUSY' || code === 'TIMEOUT' || code === 'CORRUPT'
}

/** For what the application or a codec has thrown, which can be any value. */
export function wrapped(code: MessagingErrorCode, what: string, cause: unknown): MessagingError {
  return new MessagingError(code, `${what}: ${textOf(cause) ?? 'see its cause'}`, { cause })
}

export function textOf(thrown: unknown): string | undefined {
  const text = typeof thrown === 'string' ? thrown : (thrown as Error | undefined)?.message
  return text === undefined || text === null ? undefined : String(text)
}

/** Anything else than our own error comes from reading a response. */
export function asError(error: unknown): MessagingError {
  return error instanceof MessagingError ? error : wrapped('CORRUPT', 'invalid response', error)
}

export function check(isValid: unknown, problem: string): asserts isValid {
  if (!isValid) throw new MessagingError('BAD_REQUEST', problem)
}

export function checkNames(options: object, known: readonly string[]): void {
  check(typeof options === 'object' && options !== null, 'the options must be an object')
  for (const name in options) {
    if (!known.includes(name)) check(false, `unknown option ${name}; use ${known.join(', ')}`)
  }
}

export function checkName(name: string, problemOf: (name: string) => string | undefined): void {
  const problem = problemOf(typeof name === 'string' ? name : '')
  check(problem === undefined, problem ?? '')
}

export function checkOrder(order: string | undefined): void {
  check([undefined, 'key', 'queue'].includes(order), "order must be 'key' or 'queue'")
}

export function integer(
  name: string,
  value: number,
  least: number,
  most: number = MAX_TIMER_MS,
): number {
  if (Number.isInteger(value) && value >= least && value <= most) return value
  const text = `${name} must be an integer from ${least} to ${most}, not ${String(value)}`
  throw new MessagingError('BAD_REQUEST', text)
}

/** Only a `Date`, because a number of seconds would pass for a time in 1970. */
export function timeMsOf(name: string, time: Date): number {
  check(isDate(time) && time.getTime() >= 0, `${name} must be a valid Date, from 1970 on`)
  return time.getTime()
}
