/**
 * What a relay does with a request whose broker is gone: the one table, and the responses that it
 * makes itself. Invariant: none of those is a success, or an error that the client takes for one.
 */
import {
  isOneway,
  PullSysFlag,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  takesFailureForSuccess,
} from '@ringledger/protocol'
import type { RequestInit } from '../client.ts'

export interface RelayRule {
  /** `poll`: a pull, which is repeated and ends in time. `end`: a pop, which ends empty. */
  readonly action: 'repeat' | 'poll' | 'end' | 'fail'
  /**
   * The request overwrites this state. It is not repeated once a later request about that state has
   * its response, because it would undo that one.
   */
  readonly sets?: 'clients' | 'offsets' | 'locks'
}

type Name = keyof typeof RequestCode

export const RELAY_RULES: readonly (readonly [RelayRule, readonly Name[]])[] = [
  [
    { action: 'repeat' },
    [
      ...['SEND_MESSAGE', 'SEND_MESSAGE_V2', 'SEND_BATCH_MESSAGE', 'CONSUMER_SEND_MSG_BACK'],
      ...['SEND_REPLY_MESSAGE', 'SEND_REPLY_MESSAGE_V2', 'END_TRANSACTION'],
      ...['ACK_MESSAGE', 'BATCH_ACK_MESSAGE', 'ACK_LITE_MESSAGE'],
      ...['QUERY_CONSUMER_OFFSET', 'GET_MAX_OFFSET', 'GET_MIN_OFFSET'],
      ...['SEARCH_OFFSET_BY_TIMESTAMP', 'GET_EARLIEST_MSG_STORETIME'],
      ...['GET_CONSUMER_LIST_BY_GROUP', 'QUERY_ASSIGNMENT', 'CHECK_CLIENT_CONFIG'],
      ...['QUERY_MESSAGE', 'VIEW_MESSAGE_BY_ID', 'PEEK_MESSAGE', 'NOTIFICATION'],
    ] as Name[],
  ],
  [{ action: 'repeat', sets: 'clients' }, ['HEART_BEAT', 'UNREGISTER_CLIENT']],
  [{ action: 'repeat', sets: 'offsets' }, ['UPDATE_CONSUMER_OFFSET']],
  [{ action: 'repeat', sets: 'locks' }, ['LOCK_BATCH_MQ', 'UNLOCK_BATCH_MQ']],
  [{ action: 'poll' }, ['PULL_MESSAGE', 'LITE_PULL_MESSAGE']],
  // A repeated pop would outlast its client's timeout, and then hide the messages that it takes.
  [{ action: 'end' }, ['POP_MESSAGE', 'POP_LITE_MESSAGE']],
]

/** Administrative changes, and whatever a later release adds. */
const OTHERS: RelayRule = { action: 'fail' }
const BY_CODE: ReadonlyMap<number, RelayRule> = new Map(
  RELAY_RULES.flatMap(([rule, names]) => names.map((name) => [RequestCode[name], rule] as const)),
)

/** The part of a client's timeout that is left for the response. */
const RESPONSE_SHARE = 1 / 6
/** Java's timeout for a pull that is no long poll, and for those that are. */
const PULL_TIMEOUT_MS = 10_000
const LONG_POLL_TIMEOUT_MS = 30_000

export function ruleOf(code: number): RelayRule {
  return BY_CODE.get(code) ?? OTHERS
}

/** For how long after its arrival a request may be sent to a broker. */
export function patienceMsOf(request: RemotingCommand, clientTimeoutMs: number): number {
  const usable = (timeoutMs: number): number => timeoutMs * (1 - RESPONSE_SHARE)
  if (ruleOf(request.code).action !== 'poll') return usable(clientTimeoutMs)
  if (!isSuspended(request)) return usable(PULL_TIMEOUT_MS)
  const askedMs = Math.max(Number(request.ext.suspendTimeoutMillis) || 0, usable(clientTimeoutMs))
  return Math.min(askedMs, usable(LONG_POLL_TIMEOUT_MS))
}

/** A pull that the broker keeps until a message arrives. */
export function isSuspended({ code, ext }: RemotingCommand): boolean {
  return (
    ruleOf(code).action === 'poll' &&
    (Number(ext.sysFlag) & PullSysFlag.SUSPEND) !== 0 &&
    /^\d{1,19}$/.test(ext.queueOffset ?? '')
  )
}

/** The relay's response to a request that it gives up. Undefined: the client has to time out. */
export function failureOf(request: RemotingCommand, wasSent: boolean): RequestInit | undefined {
  if (isOneway(request) || takesFailureForSuccess(request)) return undefined
  // Java 4.9 and C++ take any error for "no offset", and would skip to the end of the queue.
  if (request.code === RequestCode.QUERY_CONSUMER_OFFSET) return undefined
  if (isSuspended(request)) {
    // Clients pause for up to 3 s after an error. After this they pull again at the same offset.
    const offset = request.ext.queueOffset
    return {
      code: ResponseCode.PULL_RETRY_IMMEDIATELY,
      remark: 'the leader has changed: pull again',
      ext: { nextBeginOffset: offset, minOffset: 0, maxOffset: offset, suggestWhichBrokerId: 0 },
    }
  }
  if (ruleOf(request.code).action === 'end') {
    return { code: ResponseCode.POLLING_TIMEOUT, remark: 'the leader has changed: pop again' }
  }
  return wasSent
    ? {
        code: ResponseCode.SYSTEM_ERROR,
        remark:
          'the relay lost the leader before its response; the request may or may not take effect',
      }
    : {
        code: ResponseCode.SERVICE_NOT_AVAILABLE,
        remark: 'the relay reaches no leader; the request was not executed',
      }
}
