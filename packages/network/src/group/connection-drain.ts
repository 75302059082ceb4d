/**
 * Moves the client of a served connection to a new connection without failing its sends. Java
 * clients after 5.3.1 and gRPC clients are asked to reconnect. Other clients only notice a reset,
 * which fails a request in flight, so it comes when the next send is least likely: directly behind
 * the response to the last one, or after a silence. Long polls get an error first, because Go and
 * C++ wait 30 s for those of a lost connection, as does Java once it has replaced it. A caller does
 * not reconnect while it waits for a reply, so its request gets the reset in place of a response.
 * Invariants: such a request, and a send that it rejects, are not stored; the connection is reset
 * within `limitMs`, and earlier only if the server has responded to its long polls.
 */

import {
  codesOfKind,
  encodeCommand,
  isOneway,
  isResponse,
  LONG_POLL_CODES,
  PropertyName,
  parseProperties,
  RESPONSE_FLAG,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  RocketMqVersion,
} from '@ringledger/protocol'
import { type Connection, type FrameObserver, remotingFrameLength } from '../connection.ts'
import { decoded } from './requests.ts'
import { DRAIN_LIMIT_MS, DRAIN_QUIET_MS, DRAIN_SETTLE_MS } from './timetable.ts'

export interface DrainTimes {
  /** Sends from before the drain are not tracked, so they get this time for their responses. */
  readonly settleMs: number
  /** This server keeps delaying responses, so those sends also get `delayMs`. */
  readonly keepsDelaying?: boolean
  /** A connection without a send for this long is reset. */
  readonly quietMs: number
  readonly limitMs: number
  /** The longest that a quota delays a response, here or at the next leader. Default 0. */
  readonly delayMs?: number
}

export interface DrainedServer {
  /** Whether no request waits for the leader or for its response. */
  isIdle(): boolean
  /** Whether it is forwarding a request of this connection, which may be older than the drain. */
  forwardsFor?(connection: Connection): boolean
  /**
   * Responds to the long polls that the connection has passed on, with an error if they are
   * suspended. Calls back when those responses are in its outbox, unless it closes first.
   */
  endLongPolls(connection: Connection, onEnded: () => void): void
  /** Whether the server redirects or holds this long poll, because an error would bring the next at once. */
  redirectsPoll(request: RemotingCommand): boolean
}

export const DRAIN_TIMES: DrainTimes = {
  settleMs: DRAIN_SETTLE_MS,
  quietMs: DRAIN_QUIET_MS,
  limitMs: DRAIN_LIMIT_MS,
}

const SENDS = codesOfKind('send', 'reply')
const MAX_TRACKED = 65_536

type DrainState =
  /** The server has not yet responded to the long polls from before the drain. */
  | 'endingPolls'
  /** A reset could cross a response that is not tracked, or the client's reaction to one. */
  | 'settling'
  /** The reset follows the response to the next send. */
  | 'awaitingSend'
  /** No send has come for `quietMs`. The reset follows once the server is idle. */
  | 'silent'
  /** A request of request-reply was dropped, and the reset takes the place of its response. */
  | 'callerWaits'
  | 'over'

export class ConnectionDrain implements FrameObserver {
  readonly #connection: Connection
  readonly #reason: string
  readonly #times: DrainTimes
  readonly #server: DrainedServer
  /** By opaque: whether the request is a send. */
  readonly #pending = new Map<number, boolean>()
  /** The opaques of the long polls that the server redirects. Suspended ones fail at the reset. */
  readonly #redirectedPolls = new Set<number>()
  readonly #overAtMs: number
  #settledAtMs: number
  #silentAtMs: number
  #arePollsEnded = false
  /** The client was asked to reconnect. Once is enough, and some clients ignore it. */
  #isAsked = false
  #hasDroppedRequest = false
  #timer: NodeJS.Timeout | undefined
  #timerAtMs = Number.POSITIVE_INFINITY

  constructor(connection: Connection, reason: string, times: DrainTimes, server: DrainedServer) {
    this.#connection = connection
    this.#reason = reason
    this.#times = times
    this.#server = server
    const { settleMs, quietMs, limitMs, keepsDelaying, delayMs = 0 } = times
    const nowMs = performance.now()
    this.#overAtMs = nowMs + limitMs
    this.#settledAtMs = nowMs + settleMs + (keepsDelaying ? delayMs : 0)
    this.#silentAtMs = nowMs + quietMs
    connection.observe(this)
    this.#advanceAt(this.#settledAtMs)
    if (connection.goAway()) return
    server.endLongPolls(connection, () => {
      this.#arePollsEnded = true
      this.#settleFor(settleMs)
      this.#advanceAt(this.#settledAtMs)
    })
  }

  onRequest(frame: Buffer): boolean {
    const request = decoded(frame)
    if (request === undefined || isResponse(request)) return true
    const { opaque } = request
    if (LONG_POLL_CODES.has(request.code)) return isOneway(request) || this.#passesPoll(request)
    const isSend = SENDS.has(request.code)
    if (isSend) this.#silentAtMs = performance.now() + this.#times.quietMs
    if (isOneway(request)) {
      if (isSend) setImmediate(this.#afterSend)
      return true
    }
    if (isSend && !this.#isAsked && reconnectsOnRequest(request)) {
      this.#isAsked = true
      // A client must find this connection open when it handles GO_AWAY, or it does not retry.
      this.#settleFor(this.#times.quietMs)
      this.#reject(opaque, ResponseCode.GO_AWAY)
      return false
    }
    if (isSend && awaitsReply(request)) {
      this.#hasDroppedRequest = true
      this.#advanceAt(this.#settledAtMs)
      return false
    }
    if (isSend && this.#isOutOfTime) {
      this.#reject(opaque, ResponseCode.SYSTEM_BUSY)
      return false
    }
    if (this.#pending.size < MAX_TRACKED) this.#pending.set(opaque, isSend)
    return true
  }

  onWritten(frames: Buffer): void {
    let hasSend = false
    for (let at = 0; this.#pending.size + this.#redirectedPolls.size > 0;) {
      const sizeBytes = remotingFrameLength(frames, at, frames.length)
      if (sizeBytes <= 0) break
      const response = decoded(frames.subarray(at, at + sizeBytes))
      at += sizeBytes
      if (response === undefined || !isResponse(response)) continue
      hasSend ||= this.#pending.get(response.opaque) === true
      this.#pending.delete(response.opaque)
      if (this.#redirectedPolls.delete(response.opaque)) this.#settleFor(this.#times.settleMs)
    }
    if (!hasSend) return
    queueMicrotask(this.#afterSend)
    // A TLS socket completes its writes only at the end of the turn.
    setImmediate(this.#afterSend)
  }

  #reject(opaque: number, code: number): void {
    const remark = `${this.#reason}: reconnect and send again`
    this.#connection.outbox.write(encodeCommand({ code, flag: RESPONSE_FLAG, opaque, remark }))
  }

  #passesPoll(request: RemotingCommand): boolean {
    if (this.#server.redirectsPoll(request) && this.#redirectedPolls.size < MAX_TRACKED) {
      this.#redirectedPolls.add(request.opaque)
      this.#settleFor(this.#times.settleMs)
      return true
    }
    this.#reject(request.opaque, ResponseCode.SYSTEM_BUSY)
    return false
  }

  /** For example, so that the poll that follows a response with messages arrives before the reset. */
  #settleFor(waitMs: number): void {
    this.#settledAtMs = Math.max(this.#settledAtMs, performance.now() + waitMs)
  }

  /** A client whose sends always overlap, as under a quota, would lose a response at the limit. */
  get #isOutOfTime(): boolean {
    const { settleMs, delayMs = 0 } = this.#times
    const leftMs = this.#overAtMs - performance.now()
    return leftMs < settleMs + delayMs && this.#pending.values().some((isSend) => isSend)
  }

  get #owesNothing(): boolean {
    if (this.#server.forwardsFor?.(this.#connection)) return false
    return this.#pending.size === 0 && this.#connection.isBetweenRequests
  }

  get #state(): DrainState {
    const { closed, isHttp2 } = this.#connection
    const nowMs = performance.now()
    if (closed || nowMs >= this.#overAtMs) return 'over'
    if (!this.#arePollsEnded && !isHttp2) return 'endingPolls'
    if (nowMs < this.#settledAtMs) return 'settling'
    if (this.#hasDroppedRequest) return 'callerWaits'
    return nowMs < this.#silentAtMs ? 'awaitingSend' : 'silent'
  }

  readonly #afterSend = (): void => this.#advance(true)
  readonly #afterEvent = (): void => this.#advance(false)

  /** Resets the connection, or waits for what can change the state. */
  #advance(isBehindSend: boolean): void {
    const state = this.#state
    if (state === 'over' || (this.#isDue(state, isBehindSend) && this.#owesNothing)) this.#end()
    else if (state === 'settling') this.#advanceAt(this.#settledAtMs)
    else if (state === 'awaitingSend') this.#advanceAt(this.#silentAtMs)
    else {
      if (state !== 'endingPolls') this.#connection.afterNextTurn(this.#afterEvent)
      this.#advanceAt(this.#overAtMs)
    }
  }

  #isDue(state: DrainState, isBehindSend: boolean): boolean {
    if (state === 'awaitingSend') return isBehindSend
    if (state === 'silent') return isBehindSend || this.#server.isIdle()
    return state === 'callerWaits'
  }

  /** An earlier timer stays, and then finds the next time itself. */
  #advanceAt(wantedMs: number): void {
    const atMs = Math.min(wantedMs, this.#overAtMs)
    if (atMs >= this.#timerAtMs) return
    clearTimeout(this.#timer)
    this.#timerAtMs = atMs
    const onTime = (): void => {
      this.#timerAtMs = Number.POSITIVE_INFINITY
      // After the sockets were read, so that a stall of this thread is not taken for silence.
      setImmediate(this.#afterEvent)
    }
    this.#timer = setTimeout(onTime, Math.max(1, Math.ceil(atMs - performance.now()))).unref()
  }

  #end(): void {
    clearTimeout(this.#timer)
    const { closed, outbox } = this.#connection
    const reset = (): void => this.#connection.reset(this.#reason)
    if (!closed && this.#redirectedPolls.size > 0) {
      for (const opaque of this.#redirectedPolls) this.#reject(opaque, ResponseCode.SYSTEM_BUSY)
      this.#redirectedPolls.clear()
      outbox.flush()
      // As with TLS, whose write completes at the end of the turn.
      if (outbox.queuedBytes > 0) return void setImmediate(reset)
    }
    reset()
  }
}

/** A request of request-reply. One with a broker's stamp is only being sent on by a consumer. */
function awaitsReply({ code, ext }: RemotingCommand): boolean {
  if (code !== RequestCode.SEND_MESSAGE && code !== RequestCode.SEND_MESSAGE_V2) return false
  const properties = parseProperties(ext.i ?? ext.properties ?? '')
  return properties.has(PropertyName.REPLY_TO_CLIENT) && !properties.has(PropertyName.CLUSTER)
}

/** Earlier Java clients repeat the request without some of its fields, or not at all. */
function reconnectsOnRequest({ language, version }: RemotingCommand): boolean {
  return language === 'JAVA' && version > RocketMqVersion.V5_3_1
}
