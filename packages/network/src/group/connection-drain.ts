/**
 * Moves the client of a served connection to a new connection without failing its sends. Java
 * clients after 5.3.1 and gRPC clients are asked to reconnect. Other clients only notice a reset,
 * which fails a request in flight, so it comes when the next send is least likely: directly behind
 * the response to the last one, or after a silence. Long polls get an error first, because Java
 * waits 30 s for those on a connection that it has already replaced. A caller does not reconnect
 * while it waits for a reply, so its request gets the reset in place of a response. Invariants:
 * such a request, and a send that it rejects, are not stored; the connection is reset within
 * `limitMs`.
 */
import {
  encodeCommand,
  isOneway,
  isResponse,
  PropertyName,
  parseProperties,
  RESPONSE_FLAG,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  RocketMqVersion,
} from '@ringledger/protocol'
import { type Connection, type FrameObserver, remotingFrameLength } from '../connection.ts'
import { decoded, LONG_POLLS } from './requests.ts'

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
  /** Responds to the connection's suspended long polls with an error. */
  endLongPolls(connection: Connection): void
}

export const DRAIN_TIMES: DrainTimes = { settleMs: 100, quietMs: 500, limitMs: 2_000 }

const SENDS: ReadonlySet<number> = new Set([
  RequestCode.SEND_MESSAGE,
  RequestCode.SEND_MESSAGE_V2,
  RequestCode.SEND_BATCH_MESSAGE,
  RequestCode.SEND_REPLY_MESSAGE,
  RequestCode.SEND_REPLY_MESSAGE_V2,
])
const MAX_TRACKED = 65_536
const CHECK_MS = 10

export class ConnectionDrain implements FrameObserver {
  readonly #connection: Connection
  readonly #reason: string
  readonly #times: DrainTimes
  readonly #server: DrainedServer
  readonly #startMs = performance.now()
  /** By opaque: whether the request is a send. */
  readonly #pending = new Map<number, boolean>()
  /** Pops without a response. The server cannot end one that is waiting for a read. */
  readonly #pops = new Set<number>()
  readonly #timer: NodeJS.Timeout
  #lastSendMs = this.#startMs
  /** When the client was asked to reconnect. Once is enough, and some clients ignore it. */
  #askedMs: number | undefined
  /** Since when long polls get an error. */
  #pollsEndedMs: number | undefined
  #hasDroppedRequest = false

  constructor(connection: Connection, reason: string, times: DrainTimes, server: DrainedServer) {
    this.#connection = connection
    this.#reason = reason
    this.#times = times
    this.#server = server
    connection.observe(this)
    if (connection.goAway()) this.#askedMs = this.#startMs
    this.#timer = setInterval(() => setImmediate(() => this.#check()), CHECK_MS).unref()
  }

  onRequest(frame: Buffer): boolean {
    const request = decoded(frame)
    if (request === undefined || isResponse(request)) return true
    const { opaque } = request
    if (LONG_POLLS.has(request.code)) {
      if (isOneway(request)) return true
      if (this.#pollsEndedMs === undefined) {
        const isPop = request.code === RequestCode.POP_MESSAGE
        if (isPop && this.#pops.size < MAX_TRACKED) this.#pops.add(opaque)
        return true
      }
      this.#reject(opaque, ResponseCode.SYSTEM_BUSY)
      return false
    }
    const isSend = SENDS.has(request.code)
    if (isSend) this.#lastSendMs = performance.now()
    if (isOneway(request)) {
      if (isSend) setImmediate(() => this.#afterSend())
      return true
    }
    if (isSend && this.#askedMs === undefined && reconnectsOnRequest(request)) {
      this.#askedMs = this.#lastSendMs
      this.#reject(opaque, ResponseCode.GO_AWAY)
      this.#endLongPolls()
      return false
    }
    // The reset follows this send. Java 4.x overlooks one that meets a write, like a FIN, and then
    // waits 30 s for its long polls.
    if (isSend && request.language === 'JAVA') this.#endLongPolls()
    if (isSend && awaitsReply(request)) {
      this.#hasDroppedRequest = true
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
    for (let at = 0; this.#pending.size + this.#pops.size > 0; ) {
      const sizeBytes = remotingFrameLength(frames, at, frames.length)
      if (sizeBytes <= 0) break
      const response = decoded(frames.subarray(at, at + sizeBytes))
      at += sizeBytes
      if (response === undefined || !isResponse(response)) continue
      hasSend ||= this.#pending.get(response.opaque) === true
      this.#pending.delete(response.opaque)
      this.#pops.delete(response.opaque)
    }
    if (!hasSend) return
    queueMicrotask(() => this.#afterSend())
    // A TLS socket completes its writes only at the end of the turn.
    setImmediate(() => this.#afterSend())
  }

  #reject(opaque: number, code: number): void {
    const remark = `${this.#reason}: reconnect and send again`
    this.#connection.outbox.write(encodeCommand({ code, flag: RESPONSE_FLAG, opaque, remark }))
  }

  /** Returns when that first happened. */
  #endLongPolls(): number {
    if (this.#pollsEndedMs === undefined) this.#server.endLongPolls(this.#connection)
    this.#pollsEndedMs ??= performance.now()
    return this.#pollsEndedMs
  }

  /** A client whose sends always overlap, as under a quota, would lose a response at the limit. */
  get #isOutOfTime(): boolean {
    const { settleMs, limitMs, delayMs = 0 } = this.#times
    const leftMs = this.#startMs + limitMs - performance.now()
    return leftMs < settleMs + delayMs && this.#pending.values().some((isSend) => isSend)
  }

  get #owesNothing(): boolean {
    const { settleMs, delayMs = 0, keepsDelaying } = this.#times
    if (keepsDelaying && performance.now() < this.#startMs + settleMs + delayMs) return false
    return this.#pending.size === 0 && this.#connection.isBetweenRequests
  }

  #afterSend(): void {
    const { settleMs, quietMs } = this.#times
    // A client must find this connection open when it handles GO_AWAY, or it does not retry.
    const fromMs = this.#askedMs === undefined ? this.#startMs + settleMs : this.#askedMs + quietMs
    if (performance.now() >= fromMs && this.#owesNothing) this.#end()
  }

  /** Runs after the sockets were read, so that a stall of this thread is not taken for silence. */
  #check(): void {
    const { settleMs, quietMs, limitMs } = this.#times
    const { closed, isHttp2 } = this.#connection
    const nowMs = performance.now()
    const leftMs = this.#startMs + limitMs - nowMs
    const isQuiet =
      nowMs - this.#lastSendMs >= quietMs && this.#owesNothing && this.#server.isIdle()
    if (closed || leftMs <= 0 || (isQuiet && isHttp2)) this.#end()
    else if (!isHttp2 && (isQuiet || leftMs <= settleMs)) {
      const endedMs = this.#endLongPolls()
      if (!isQuiet || nowMs - endedMs < settleMs) return
      if (this.#pops.size === 0) this.#end()
      else this.#rejectPops(nowMs)
    } else if (this.#hasDroppedRequest) this.#afterSend()
  }

  #rejectPops(nowMs: number): void {
    for (const opaque of this.#pops) this.#reject(opaque, ResponseCode.SYSTEM_BUSY)
    this.#pops.clear()
    this.#pollsEndedMs = nowMs
  }

  #end(): void {
    clearInterval(this.#timer)
    this.#connection.reset(this.#reason)
  }
}

/** A request of request-reply. One with a broker's stamp is only being sent on by a consumer. */
function awaitsReply({ code, ext }: RemotingCommand): boolean {
  if (code !== RequestCode.SEND_MESSAGE && code !== RequestCode.SEND_MESSAGE_V2) return false
  const properties = parseProperties(ext.i ?? ext.properties ?? '')
  return properties.has(PropertyName.REPLY_TO_CLIENT) && !properties.has(PropertyName.CLUSTER)
}

/** Earlier versions repeat the request without some of its fields, or not at all. */
function reconnectsOnRequest({ language, version }: RemotingCommand): boolean {
  return language === 'JAVA' && version > RocketMqVersion.V5_3_1
}
