/**
 * How long a relay repeats a request whose broker is gone, and the responses that it makes itself.
 * Invariant: none of those is a success, or an error that the client takes for one.
 */

import type { RequestInit } from '@ringledger/network'
import { LOCK_TIMEOUT_MS, LONG_POLL_TIMEOUT_MS, PULL_TIMEOUT_MS } from '@ringledger/network'
import {
  isOneway,
  PullSysFlag,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  relayActionOf,
  takesFailureForSuccess,
} from '@ringledger/protocol'

/** The part of a client's timeout that is left for the response. */
const RESPONSE_SHARE = 1 / 6

/** For how long after its arrival a request may be sent to a broker. */
export function patienceMsOf(request: RemotingCommand, clientTimeoutMs: number): number {
  const usable = (timeoutMs: number): number => timeoutMs * (1 - RESPONSE_SHARE)
  // A lock that its client does not know of would block the queue. A late release only helps.
  if (request.code === RequestCode.LOCK_BATCH_MQ) {
    return usable(Math.min(LOCK_TIMEOUT_MS, clientTimeoutMs))
  }
  if (relayActionOf(request.code) !== 'poll') return usable(clientTimeoutMs)
  if (!isSuspended(request)) return usable(PULL_TIMEOUT_MS)
  const askedMs = Math.max(Number(request.ext.suspendTimeoutMillis) || 0, usable(clientTimeoutMs))
  return Math.min(askedMs, usable(LONG_POLL_TIMEOUT_MS))
}

/** A pull that the broker keeps until a message arrives. */
export function isSuspended({ code, ext }: RemotingCommand): boolean {
  return (
    relayActionOf(code) === 'poll' &&
    (Number(ext.sysFlag) & PullSysFlag.SUSPEND) !== 0 &&
    /^\d{1,19}$/.test(ext.queueOffset ?? '')
  )
}

/** A pull that also commits an offset. */
export function commitsOffset({ code, ext }: RemotingCommand): boolean {
  return relayActionOf(code) === 'poll' && (Number(ext.sysFlag) & PullSysFlag.COMMIT_OFFSET) !== 0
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
  if (relayActionOf(request.code) === 'end') {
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
