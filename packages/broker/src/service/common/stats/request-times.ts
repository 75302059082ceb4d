/**
 * Request latency histograms, from arrival at the broker thread to the response, by request and
 * response code. Invariant: only a new pair of codes takes memory, and pairs are few because all
 * unnamed codes count as one.
 */

import type { Clock, DebugLog } from '@ringledger/base'
import {
  codesOfKind,
  LONG_POLL_CODES,
  RequestCode,
  ResponseCode,
  requestName,
  SEND_CODES,
} from '@ringledger/protocol'
import { bucketOf } from '@ringledger/store/shared'
import { Histogram } from 'sharedarraybuffer-ringbuffer'
import {
  CREATION_TIME_BOUNDS_MS,
  REQUEST_TIME_BOUNDS_MS,
  SEND_TIME_BOUNDS_MS,
} from '../../../metrics/bounds.ts'
import type { Ticket } from '../context/request.ts'
import { SendLatency } from './send-latency.ts'

/** RocketMQ writes the names like this in its labels. */
const REQUEST_NAMES = namesOf(RequestCode)
const RESPONSE_NAMES = namesOf(ResponseCode)
const UNNAMED = 'other'
const MAX_CODE = 1 << 20
const TOPIC_CREATIONS = codesOfKind('new topic')
const GROUP_CREATIONS = codesOfKind('new group')

/** Times in milliseconds. */
export interface Times {
  /** For each bound, and for slower ones. */
  readonly counts: number[]
  sumMs: number
}

export interface RequestKind extends Times {
  readonly request: string
  readonly response: string
  readonly isLongPolling: boolean
  readonly isOneWay: boolean
}

interface ClientAddresses {
  addressOf(connectionId: number): string
}

export class RequestTimes {
  /** By whether it succeeded. */
  readonly topicCreations: ReadonlyMap<boolean, Times> = creations()
  readonly groupCreations: ReadonlyMap<boolean, Times> = creations()
  /** Of the messages that were stored. */
  readonly sendLatency: SendLatency
  readonly #clock: Clock
  readonly #sends = new Histogram(Histogram.allocate(SEND_TIME_BOUNDS_MS))
  readonly #kinds = new Map<number, RequestKind>()
  /** The kind of the last success, if its request code alone decides how it is counted. */
  #lastSuccess: { readonly code: number; readonly kind: RequestKind } | undefined
  #handled: Ticket | undefined
  #debug: DebugLog | undefined
  #connections: ClientAddresses | undefined

  /** `fastSends`: the latency of fast-path sends, which bypass this thread. */
  constructor(clock: Clock, fastSends: Histogram) {
    this.#clock = clock
    this.sendLatency = new SendLatency([fastSends, this.#sends])
  }

  /** Also logs each request while debug output is on. */
  logTo(debug: DebugLog, connections: ClientAddresses): void {
    this.#debug = debug
    this.#connections = connections
  }

  kinds(): Iterable<RequestKind> {
    return this.#kinds.values()
  }

  /** Marks the start of a handler. A response after `handled` counts as deferred. */
  handling(ticket: Ticket): void {
    this.#handled = ticket
  }

  handled(): void {
    this.#handled = undefined
  }

  /** `requests`: the acknowledgements for which the ticket stands. */
  responded(ticket: Ticket, responseCode: number, requests = 1): void {
    const { code, receivedMs, oneWay } = ticket
    if (receivedMs === undefined) return
    const timeMs = this.#clock.monotonicMs() - receivedMs
    for (let line = 0; line < requests && this.#debug?.isOn; line++) {
      const client = this.#connections?.addressOf(ticket.connectionId) ?? ''
      this.#debug.request({ request: requestName(code), client, responseCode, durationMs: timeMs })
    }
    const isDone = responseCode === ResponseCode.SUCCESS
    if (isDone && !oneWay && code === this.#lastSuccess?.code) {
      count(this.#lastSuccess.kind, timeMs, REQUEST_TIME_BOUNDS_MS, requests)
      return
    }
    if (isDone && SEND_CODES.has(code)) {
      this.#sends.add(timeMs)
      return
    }
    const hasWaited = ticket !== this.#handled && LONG_POLL_CODES.has(code)
    const kind = this.#kindOf(code, responseCode, hasWaited, oneWay)
    count(kind, timeMs, REQUEST_TIME_BOUNDS_MS, requests)
    if (TOPIC_CREATIONS.has(code)) {
      count(this.topicCreations.get(isDone), timeMs, CREATION_TIME_BOUNDS_MS)
    } else if (GROUP_CREATIONS.has(code)) {
      count(this.groupCreations.get(isDone), timeMs, CREATION_TIME_BOUNDS_MS)
    } else if (isDone && !oneWay && !LONG_POLL_CODES.has(code)) this.#lastSuccess = { code, kind }
  }

  #kindOf(
    code: number,
    responseCode: number,
    isLongPolling: boolean,
    isOneWay: boolean,
  ): RequestKind {
    const request = REQUEST_NAMES.get(code)
    const response = RESPONSE_NAMES.get(responseCode)
    const pair =
      (request === undefined ? MAX_CODE - 1 : code) * MAX_CODE +
      (response === undefined ? MAX_CODE - 1 : responseCode)
    const key = pair * 4 + Number(isLongPolling) * 2 + Number(isOneWay)
    const known = this.#kinds.get(key)
    if (known !== undefined) return known
    const kind = {
      request: request ?? UNNAMED,
      response: response ?? UNNAMED,
      isLongPolling,
      isOneWay,
      ...noTimes(REQUEST_TIME_BOUNDS_MS),
    }
    this.#kinds.set(key, kind)
    return kind
  }
}

function count(
  times: Times | undefined,
  timeMs: number,
  bounds: readonly number[],
  requests = 1,
): void {
  if (times === undefined) return
  const bucket = bucketOf(timeMs, bounds)
  times.counts[bucket] = (times.counts[bucket] as number) + requests
  times.sumMs += requests * timeMs
}

function noTimes(bounds: readonly number[]): Times {
  return { counts: new Array<number>(bounds.length + 1).fill(0), sumMs: 0 }
}

function creations(): Map<boolean, Times> {
  return new Map([true, false].map((isDone) => [isDone, noTimes(CREATION_TIME_BOUNDS_MS)]))
}

function namesOf(codes: Readonly<Record<string, number>>): ReadonlyMap<number, string> {
  return new Map(Object.entries(codes).map(([name, code]) => [code, name.toLowerCase()]))
}
