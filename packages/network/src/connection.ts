/**
 * One client connection. Invariants:
 * - The handler receives whole frames, in order, of at most 16 MiB.
 * - While a client has too many responses unread (the high-water mark), nothing is read from it.
 * - Large frames and unread responses count against the memory budget until the connection closes.
 * - `onClose` is called exactly once.
 * - An exception of a handler resets this connection, and disturbs no other.
 */

import type { BlockList, Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import type { LogRateLimiter } from '@ringledger/base'
import { Guard } from '@ringledger/base'
import {
  encodeCommand,
  isOneway,
  isResponse,
  MAX_FRAME_BYTES,
  RESPONSE_FLAG,
  type RemotingCommand,
  ResponseCode,
} from '@ringledger/protocol'
import { FrameReader, NEED_MORE, NOT_A_FRAME, ReadBudget } from './frame-reader.ts'
import type { ClientAddress } from './group/preamble.ts'
import { LargeFrame } from './memory/large-frame.ts'
import { GUARANTEED_BYTES, Share } from './memory/memory-budget.ts'
import { ThreadMemory } from './memory/reservations.ts'
import { sendProgressOf } from './memory/send-progress.ts'
import { UnreadResponses } from './memory/unread-responses.ts'
import { Outbox } from './outbox.ts'
import type { ReadBuffers } from './read-buffers.ts'
import { hostBytes, hostText } from './remote-host.ts'
import { closeInOrder, reset, resetWhenKilled } from './reset-on-kill.ts'
import { type ByteTaker, readByEvents } from './socket-reader.ts'
import { TLS_HANDSHAKE, type TlsAcceptor } from './tls/acceptor.ts'
import { ConnectionSniffer, type ForwardedGate } from './tls/connection-sniffer.ts'
import { isLoadBalancer } from './tls/proxy-header.ts'

import type { Turn } from './turn.ts'

const LENGTH_BYTES = 4
/** The time allowed for flushing the last responses at shutdown. */
const LAST_BYTES_MS = 500
const PREFIX_BYTES = 8
/** The letters `PRI `. */
const HTTP2_BEGIN = 0x50524920
/** With which HTTP/2 begins, before its first frame. */
const HTTP2_GREETING_BYTES = 24
const HTTP2_HEADER_BYTES = 9
/** No remoting frame is so long that it begins with this. */
export const HTTP2_FIRST_BYTE: number = HTTP2_BEGIN >>> 24

export const NO_HTTP2 = 'gRPC clients are sent to another replica'

const PAUSED_BY_CALLER = 1
const PAUSED_BY_HANDLER = 2
const PAUSED_BY_OUTBOX = 4
const PAUSED_BY_MEMORY = 8
/** The reader gets large frames in pieces, so it grows only by reads that were in flight. */
const UNCOUNTED = new ReadBudget(Number.POSITIVE_INFINITY)
const TOO_SLOW = 'the request arrives too slowly, and other clients wait for its memory'

/**
 * Receives one frame, starting with its length field. The buffer is valid only during the call.
 * Return false to postpone the frame: the connection stops reading, keeps the frame, and offers it
 * again after `resume()`.
 */
export type OnConnectionFrame =
  | ((connection: Connection, buffer: Buffer, start: number, end: number) => void)
  | ((connection: Connection, buffer: Buffer, start: number, end: number) => boolean)

/** Handles a connection on which the client uses HTTP/2. */
export interface Http2Taker {
  /**
   * Takes whole frames from the front, and returns where the rest begins. The bytes are needed only
   * during the call.
   */
  take(bytes: Buffer, start: number, end: number): number
  /** Called before `onClose`. */
  closed(): void
  /** Asks the client to use a new connection for its next calls. */
  goAway?(): void
  /** False: a drain should wait. */
  readonly mayClose?: boolean
  /** Grows whenever the client lets responses pass that flow control had blocked. */
  readonly unblockedBytes?: number
}

/**
 * The socket of a new HTTP/2 connection, paused behind its PROXY header and TLS handshake. The
 * connection still counts against the limit, and closes with the socket.
 */
export interface LentSocket {
  readonly socket: Socket
  readonly client: ClientAddress
  /** What was read of HTTP/2. */
  readonly first: Buffer
  /** Serves the client here after all. Only while nothing more was read. */
  takeBack(): void
}

/** Sees the remoting frames of a connection. The bytes are valid only during the calls. */
export interface FrameObserver {
  /** May be called again for a postponed frame. False: the observer has consumed the frame. */
  onRequest(frame: Buffer): boolean
  onWritten(frames: Buffer): void
}

export interface ConnectionHandlers {
  readonly onFrame: OnConnectionFrame
  /**
   * Takes as many whole frames from the front of `buffer[start..end)` as it can in one go; returns
   * where the first one begins that it leaves, which `onFrame` then gets.
   */
  onFrames?(connection: Connection, buffer: Buffer, start: number, end: number): number
  onOpen?(connection: Connection): void
  /** Whether a large request with this header gets memory before those that wait for it. */
  isUrgent?(header: RemotingCommand): boolean
  /** If absent, HTTP/2 clients are rejected. */
  onHttp2?(connection: Connection): Http2Taker
  /** Called once for each connection that was opened. */
  onClose?(connection: Connection, reason: string): void
}

export interface ConnectionLimits {
  /** If more response bytes than this are unsent, reading pauses; earlier if memory is short. */
  readonly outboxHighWaterBytes: number
  /**
   * If more response bytes than this are unsent, the connection is closed. The requests read before
   * the pause normally do not have such long responses.
   */
  readonly outboxMaxBytes: number
  /**
   * Limit for the unsent responses of all connections together. A connection that exceeds it with a
   * large response is closed if it also exceeds its own high-water mark.
   */
  readonly backlogMaxBytes: number
  readonly readBufferBytes: number
}

/** The state shared by all connections of a listener. */
export interface ConnectionContext {
  readonly turn: Turn
  readonly handlers: ConnectionHandlers
  readonly limits: ConnectionLimits
  /** Absent: the first connection creates it, from `limits`. */
  memory?: ThreadMemory
  /** Absent where sockets cannot read into a common buffer. */
  readonly buffers: ReadBuffers | undefined
  /** Absent if the port takes only clear text. */
  readonly tls: TlsAcceptor | undefined
  /** Absent: no address but that of the socket is believed. */
  readonly balancers: BlockList | undefined
  /** Absent: no follower forwards connections to this port. */
  forwarded?: ForwardedGate
  /** Clients that speak HTTP/2 are reset at their first bytes. */
  rejectsHttp2?: boolean
  /** Is offered the HTTP/2 clients that connect directly. False: the connection serves this one. */
  borrowHttp2?: (lent: LentSocket) => boolean
  /** For log lines that clients can cause. */
  readonly lines: LogRateLimiter
  /** Absent: the first exception creates one that writes to `lines`. */
  guard?: Guard
  /** The number of the current check for idle connections. */
  readonly sweep: { count: number }
}

/**
 * The size of the remoting frame at `start`, including its length field; 0 or less if more bytes
 * are needed or the frame is invalid.
 */
export function remotingFrameLength(buffer: Buffer, start: number, end: number): number {
  if (end - start < LENGTH_BYTES) return NEED_MORE
  const length = buffer.readInt32BE(start)
  if (length < LENGTH_BYTES || length > MAX_FRAME_BYTES) return NOT_A_FRAME
  if (end - start < PREFIX_BYTES) return NEED_MORE
  if (buffer.readUIntBE(start + 5, 3) > length - LENGTH_BYTES) return NOT_A_FRAME
  return LENGTH_BYTES + length
}

/** The same for HTTP/2. */
function http2FrameLength(buffer: Buffer, start: number, end: number): number {
  if (end - start < HTTP2_HEADER_BYTES) return NEED_MORE
  if (buffer.readInt32BE(start) === HTTP2_BEGIN) return HTTP2_GREETING_BYTES
  return HTTP2_HEADER_BYTES + buffer.readUIntBE(start, 3)
}

export class Connection implements ByteTaker {
  readonly id: number
  /** Arbitrary per-client state of the owner. */
  attachment: unknown = undefined
  closed = false
  /** Whether the client may send frames. Before that, it is only checked whether it speaks TLS. */
  opened = false
  /** The client has connected to the group address, here or at a follower. */
  isForGroup = false
  /** The id of the follower that forwards the connection; empty if there is none. */
  forwarderId = ''
  /** A relay takes the client to the next leader, without a new connection. */
  isMovedByRelay = false
  /** This server has reset it, to move its client to another connection. */
  wasReset = false

  readonly #context: ConnectionContext & { readonly memory: ThreadMemory }
  readonly #reader: FrameReader
  #socket: Socket | undefined
  #outbox: Outbox | undefined
  /** Set until the first bytes show whether the client uses TLS. */
  #sniffer: ConnectionSniffer | undefined
  #http2: Http2Taker | undefined
  #observer: FrameObserver | undefined
  #client: ClientAddress = { address: '', port: 0 }
  #remoteAddress = ''
  #remoteHost: Buffer = Buffer.alloc(8)
  #paused = 0
  #taken = false
  #isLent = false
  #lastSweep: number
  /** The frame that is being read, if it is larger than the read buffer. */
  #large: LargeFrame | undefined
  /** Most connections never need it. */
  #unread: UnreadResponses | undefined
  /** The outbox's part of the unread responses. Small amounts are not counted. */
  #backlogBytes = 0
  #closeReason = ''

  constructor(id: number, context: ConnectionContext) {
    this.id = id
    const { backlogMaxBytes } = context.limits
    const memory = context.memory ?? ThreadMemory.alone(Number.POSITIVE_INFINITY, backlogMaxBytes)
    this.#context = Object.assign(context, { memory })
    this.#lastSweep = context.sweep.count
    this.#reader = new FrameReader({
      keptBytes: context.limits.readBufferBytes,
      ...(context.buffers !== undefined && { buffers: context.buffers }),
      budget: UNCOUNTED,
      frameLength: (buffer, start, end) => this.#pieceLength(buffer, start, end),
      onFrame: (buffer, start, end) => this.#offer(buffer, start, end),
      onFrames:
        context.handlers.onFrames && ((buffer, start, end) => this.#offerMany(buffer, start, end)),
    })
  }

  /**
   * Sets the socket that reads into this connection. Called once, by the creator of the connection.
   */
  attach(socket: Socket): void {
    const { tls, balancers } = this.#context
    const forwarded = this.isForGroup ? undefined : this.#context.forwarded
    const isProxied = isLoadBalancer(balancers, socket.remoteAddress)
    this.#setClient(socket.remoteAddress ?? '0.0.0.0', socket.remotePort ?? 0)
    this.#use(socket)
    if (tls === undefined && forwarded === undefined && !isProxied) {
      this.#open()
      return
    }
    this.#sniffer = new ConnectionSniffer({ acceptor: tls, balancers, forwarded }, socket, {
      onClient: (address, port) => this.#setClient(address, port),
      onForwarded: (isAccepted, forwarderId, isMovedByRelay) => {
        this.isForGroup = true
        this.forwarderId = forwarderId
        this.isMovedByRelay = isMovedByRelay === true
        if (!isAccepted) this.close('forwarded to a replica that is not the serving leader')
      },
      onSecure: (secure) => this.#onSecure(secure),
      onRejected: (reason) => {
        const client = this.#remoteAddress
        const key = `${client.replace(/:\d+$/, '')} ${reason}`
        const line = `closed the connection of ${client}: ${reason}`
        this.#context.lines.logOncePerMinute(key, line, 'network.handshake_failed', { client })
        this.close(reason)
      },
    })
  }

  #setClient(address: string, port: number): void {
    this.#client = { address, port }
    this.#remoteAddress = hostText(address, port)
    this.#remoteHost = hostBytes(address, port)
  }

  #use(socket: Socket): void {
    this.#socket = socket
    this.#outbox = new Outbox(socket, this.#context.turn, {
      onBacklog: (queuedBytes) => this.#onBacklog(queuedBytes),
    })
    if (this.#observer !== undefined) this.observe(this.#observer)
    socket.setNoDelay(true)
    socket.on('drain', () => {
      this.#countBacklog(this.outbox.queuedBytes)
      if (this.#backlogBytes === 0) this.#unpause(PAUSED_BY_OUTBOX)
    })
    socket.on('error', (error) => this.#noteReason(error.message))
    socket.on('end', () => closeInOrder(socket))
    socket.on('close', () => this.#onSocketClose())
  }

  /** Whether a whole frame has come from the client. */
  get hasSpoken(): boolean {
    return this.#taken || this.#isLent
  }

  get isHttp2(): boolean {
    return this.#http2 !== undefined
  }

  get isObserved(): boolean {
    return this.#observer !== undefined
  }

  /** No request is partly read or postponed, and the kernel has all responses. */
  get isBetweenRequests(): boolean {
    const isInFrame = this.#reader.firstByte >= 0 || this.#large !== undefined
    if (this.#http2?.mayClose === false) return false
    return this.#paused === 0 && !isInFrame && this.outbox.queuedBytes === 0
  }

  /** The server does not read from the client, for a reason other than unread responses. */
  get isHeldUp(): boolean {
    return (this.#paused & ~PAUSED_BY_OUTBOX) !== 0
  }

  /** Counts responses that wait for the client, such as those behind HTTP/2's flow control. */
  countUnread(changeBytes: number): void {
    if (changeBytes === 0 || this.closed) return
    const { limits, memory, sweep } = this.#context
    this.#unread ??= new UnreadResponses(memory.budget, this.id, {
      progressMark: () => this.#progressMark(),
      onProgress: () => {
        this.#lastSweep = sweep.count
      },
      onStalled: () => this.#closeUnread(),
    })
    this.#unread.add(changeBytes)
    const { sizeBytes } = this.#unread
    if (changeBytes < 0 || sizeBytes <= limits.outboxHighWaterBytes) return
    // The last resort, for responses that were built without asking the budget.
    const isOverTotal =
      changeBytes > GUARANTEED_BYTES &&
      memory.budget.usedBytes(Share.RESPONSES) > limits.backlogMaxBytes
    if (isOverTotal || sizeBytes > limits.outboxMaxBytes) this.#closeUnread()
  }

  /** Logs that a request has lost its reservation. */
  logSlowRequest(): void {
    const client = this.#remoteAddress
    const line = `rejected a request from ${client}: ${TOO_SLOW}`
    this.#context.lines.log(line, 'network.slow_request', { client })
  }

  /** From now on, remoting frames are handled one at a time and shown to `observer`. */
  observe(observer: FrameObserver): void {
    this.#observer = observer
    this.outbox.onWritten = (frames) => observer.onWritten(frames)
  }

  /**
   * For the observer: calls back once, when `isBetweenRequests` or anything else in this thread
   * may have changed.
   */
  afterNextTurn(callback: () => void): void {
    this.#context.turn.afterNext(callback)
    this.outbox.scheduleTurnWhenSent()
  }

  #wakeObserver(): void {
    if (this.#observer !== undefined) this.#context.turn.schedule()
  }

  /** Asks an HTTP/2 client to reconnect. False for any other client. */
  goAway(): boolean {
    this.#http2?.goAway?.()
    return this.isHttp2
  }

  get outbox(): Outbox {
    return this.#outbox!
  }

  /** `host:port`, for people and for RocketMQ's lists of connections. */
  get remoteAddress(): string {
    return this.#remoteAddress
  }

  /** The IPv4 or IPv6 address and the port as Int32, as RocketMQ stores them. */
  get remoteHost(): Buffer {
    return this.#remoteHost
  }

  /** Stops reading. A frame whose handling has begun is not affected. */
  pause(): void {
    this.#pause(PAUSED_BY_CALLER)
  }

  /** Reads again, after offering the frames that were kept. */
  resume(): void {
    this.#unpause(PAUSED_BY_CALLER | PAUSED_BY_HANDLER)
  }

  /** Closes at once. Unsent responses are lost. `onClose` will be called. */
  close(reason: string): void {
    if (this.closed) return
    this.#noteReason(reason)
    this.#reader.close()
    if (this.#socket !== undefined) closeInOrder(this.#socket)
    this.#socket?.destroy()
  }

  /**
   * For an exception in the work for this client. Nobody knows which of its requests have taken
   * effect, so it gets a reset instead of responses. @throws InvariantError if `error` is one
   */
  fail(error: unknown): void {
    this.#contain(error)
    this.reset('an internal error')
  }

  #contain(error: unknown): void {
    const client = this.#remoteAddress
    this.#context.guard ??= new Guard(this.#context.lines.log)
    this.#context.guard.contain(error, `the connection of ${client}`, { client })
  }

  /** Passes the waiting responses to the kernel, and resets the connection. */
  reset(reason: string): void {
    if (this.closed || this.#socket === undefined || this.#socket.destroyed) return
    this.#outbox?.flushAll()
    this.#noteReason(reason)
    this.#reader.close()
    this.wasReset = true
    reset(this.#socket)
  }

  /**
   * Passes everything to the kernel and closes. What the kernel does not accept at once is lost.
   */
  closeAfterSend(reason: string): void {
    this.#outbox?.flushAll()
    const socket = this.#socket
    if (!(socket instanceof TLSSocket) || socket.writableLength === 0) {
      this.close(reason)
      return
    }
    closeInOrder(socket)
    // With TLS the kernel has not got everything yet, though it would take it at once.
    this.#noteReason(reason)
    this.#reader.close()
    socket.end(() => socket.destroy())
    setTimeout(() => socket.destroy(), LAST_BYTES_MS).unref()
  }

  /** Sends everything that is waiting, then closes. */
  closeAfterFlush(reason: string): void {
    if (this.closed) return
    this.#noteReason(reason)
    this.#pause(PAUSED_BY_CALLER)
    if (this.#socket !== undefined) closeInOrder(this.#socket)
    this.#outbox?.flushAll()
    this.#socket?.end(() => this.#socket?.destroy())
  }

  place(): Buffer {
    return this.#reader.place()
  }

  received(sizeBytes: number): boolean {
    try {
      return this.#received(sizeBytes)
    } catch (error) {
      this.fail(error)
      return false
    }
  }

  #received(sizeBytes: number): boolean {
    this.#wakeObserver()
    this.#lastSweep = this.#context.sweep.count
    if (this.#sniffer !== undefined) {
      return this.#enter(this.#reader.place().subarray(0, sizeBytes))
    }
    // A socket that reads into a supplied buffer emits no data by itself.
    if (this.#isLent) return this.#socket!.push(Buffer.copyBytesFrom(this.place(), 0, sizeBytes))
    return this.#reader.received(sizeBytes) ? this.#mayReadMore() : this.#afterStop()
  }

  feed(chunk: Buffer): boolean {
    this.#wakeObserver()
    this.#lastSweep = this.#context.sweep.count
    try {
      if (this.#sniffer !== undefined) return this.#enter(chunk)
      if (this.#isLent) return true
      return this.#reader.feed(chunk) ? this.#mayReadMore() : this.#afterStop()
    } catch (error) {
      this.fail(error)
      return false
    }
  }

  /**
   * Called by each check for idle connections. Closes the connection if there was no traffic during
   * the last `maxSweeps` checks.
   */
  sweepIdle(maxSweeps: number): void {
    if (this.#isLent) return
    // A client that waits for memory is not idle.
    if (this.#large !== undefined && this.isHeldUp) this.#lastSweep = this.#context.sweep.count
    const quietSweeps = this.#context.sweep.count - this.#lastSweep
    if (quietSweeps >= maxSweeps) {
      this.close('idle')
    } else if (quietSweeps > 1) {
      this.#outbox?.trim()
    }
  }

  /** Takes the first bytes. Returns false to stop reading, as `received` does. */
  #enter(bytes: Buffer): boolean {
    const clear = this.#sniffer!.take(bytes)
    if (clear === undefined) return true
    this.#sniffer = undefined
    if (clear[0] === HTTP2_FIRST_BYTE && this.#lend(Buffer.from(clear))) return false
    return this.#serveClear(clear)
  }

  #serveClear(first: Buffer): boolean {
    this.#open()
    try {
      return this.#reader.feed(first) || this.#afterStop()
    } catch (error) {
      this.fail(error)
      return false
    }
  }

  /** From here on the connection does not differ from one in clear text, fast path included. */
  #onSecure(socket: TLSSocket): void {
    this.#sniffer = undefined
    this.#use(socket)
    if (socket.alpnProtocol !== 'h2' || !this.#lend(Buffer.alloc(0))) this.#serveSecure(socket)
  }

  #serveSecure(socket: Socket): void {
    this.#open()
    readByEvents(socket, this)
    if (this.#paused !== 0) socket.pause()
  }

  #lend(first: Buffer): boolean {
    const { borrowHttp2, rejectsHttp2 } = this.#context
    if (borrowHttp2 === undefined || rejectsHttp2 === true || this.isForGroup) return false
    const socket = this.#socket!
    const takeBack = (): void => {
      this.#isLent = false
      if (socket.destroyed) return
      if (socket instanceof TLSSocket) this.#serveSecure(socket)
      else if (this.#serveClear(first)) socket.resume()
    }
    // Otherwise it would count as silent, and be evicted for the borrower's own socket.
    this.#isLent = true
    this.#isLent = borrowHttp2({ socket, client: this.#client, first, takeBack })
    return this.#isLent
  }

  #open(): void {
    this.opened = true
    if (this.#socket !== undefined) resetWhenKilled(this.#socket)
    try {
      this.#context.handlers.onOpen?.(this)
    } catch (error) {
      this.fail(error)
    }
  }

  /** The size of what the reader offers next: a whole frame, or a piece of a large one. */
  #pieceLength(buffer: Buffer, start: number, end: number): number {
    if (this.#large !== undefined) return Math.min(this.#large.missingBytes, end - start)
    const sizeBytes = this.#frameLength(buffer, start, end)
    const { readBufferBytes } = this.#context.limits
    if (sizeBytes <= readBufferBytes || sizeBytes <= end - start) return sizeBytes
    // Merely announcing a frame reserves nothing.
    if (end - start < readBufferBytes / 2) return NEED_MORE
    this.#large = this.#newLargeFrame(sizeBytes)
    if (!this.#large.reserve(buffer.subarray(start, end))) this.#paused |= PAUSED_BY_MEMORY
    return end - start
  }

  #newLargeFrame(sizeBytes: number): LargeFrame {
    const { memory, handlers } = this.#context
    return new LargeFrame(sizeBytes, {
      connectionId: this.id,
      reservations: memory.requests,
      awaitsClient: () => !this.isHeldUp,
      isUrgent: (header) => handlers.isUrgent?.(header) === true,
      onGranted: () => this.#unpause(PAUSED_BY_MEMORY),
      onDropped: (header) => this.#rejectSlow(header),
    })
  }

  #rejectSlow(header: RemotingCommand | undefined): void {
    this.logSlowRequest()
    if (header === undefined || this.isHttp2) this.close(TOO_SLOW)
    else if (!isOneway(header) && !isResponse(header)) {
      const response = { code: ResponseCode.SYSTEM_BUSY, flag: RESPONSE_FLAG, remark: TOO_SLOW }
      this.outbox.write(encodeCommand({ ...response, opaque: header.opaque }))
    }
  }

  /** HTTP/2 begins with `PRI `, which would be the length of a frame of 1.3 GiB. */
  #frameLength(buffer: Buffer, start: number, end: number): number {
    if (this.#http2 !== undefined) return http2FrameLength(buffer, start, end)
    const sizeBytes = remotingFrameLength(buffer, start, end)
    const { onHttp2 } = this.#context.handlers
    if (sizeBytes !== NOT_A_FRAME || this.#taken || onHttp2 === undefined) return sizeBytes
    if (buffer.readInt32BE(start) !== HTTP2_BEGIN) return sizeBytes
    if (this.#context.rejectsHttp2 === true) {
      this.reset(NO_HTTP2)
      return NEED_MORE
    }
    this.#http2 = onHttp2(this)
    return http2FrameLength(buffer, start, end)
  }

  #offer(buffer: Buffer, start: number, end: number): boolean {
    if (this.#paused !== 0) return false
    const large = this.#large
    if (large === undefined) return this.#handle(buffer, start, end)
    const frame = large.add(buffer, start, end)
    if (frame === undefined) {
      if (large.missingBytes > 0) return true
    } else {
      const isTaken =
        this.#context.handlers.onFrames !== undefined &&
        this.#handleMany(frame, 0, frame.length) > 0
      if (!isTaken && !this.#handle(frame, 0, frame.length)) return false
    }
    this.#endLargeFrame()
    return true
  }

  #endLargeFrame(): void {
    this.#large?.release()
    this.#large = undefined
  }

  #handle(buffer: Buffer, start: number, end: number): boolean {
    this.#taken = true
    if (this.#http2 !== undefined) {
      this.#http2.take(buffer, start, end)
      return true
    }
    if (this.#observer?.onRequest(buffer.subarray(start, end)) === false) return true
    if (this.#context.handlers.onFrame(this, buffer, start, end) === false) {
      this.#paused |= PAUSED_BY_HANDLER
      return false
    }
    return true
  }

  #offerMany(buffer: Buffer, start: number, end: number): number {
    if (this.#paused !== 0 || this.#large !== undefined) return start
    return this.#handleMany(buffer, start, end)
  }

  #handleMany(buffer: Buffer, start: number, end: number): number {
    if (this.#http2 !== undefined) return this.#http2.take(buffer, start, end)
    if (this.#observer !== undefined) return start
    const next = this.#context.handlers.onFrames!(this, buffer, start, end)
    this.#taken ||= next > start
    return next
  }

  /** Node.js reads up to 2 MiB from each socket per turn, for which all other clients would wait. */
  #mayReadMore(): boolean {
    if (!this.#context.memory.requests.isInFlood(this.id) || this.#large?.isUrgent) return true
    this.#socket?.pause()
    setImmediate(() => {
      if (this.#paused === 0) this.#socket?.resume()
    })
    return false
  }

  #afterStop(): false {
    const { failure } = this.#reader
    if (failure === 'none') {
      this.#socket?.pause()
    } else if (failure !== 'closed') {
      this.#rejectBadFrame()
    }
    return false
  }

  #rejectBadFrame(): void {
    const reason =
      this.#reader.firstByte === TLS_HANDSHAKE && !this.#taken
        ? 'the client uses TLS, but this port does not'
        : `invalid frame length (limit ${MAX_FRAME_BYTES} bytes)`
    const client = this.#remoteAddress
    this.#context.lines.log(`closed the connection of ${client}: ${reason}`, 'network.bad_frame', {
      client,
    })
    this.close(reason)
  }

  #pause(reason: number): void {
    this.#paused |= reason
    this.#reader.stop()
    this.#socket?.pause()
  }

  #unpause(reasons: number): void {
    if (this.closed || (this.#paused & reasons) === 0) return
    this.#paused &= ~reasons
    if (this.#paused !== 0) return
    this.#wakeObserver()
    try {
      if (this.#reader.restart()) this.#socket?.resume()
      else this.#afterStop()
    } catch (error) {
      this.fail(error)
    }
  }

  #onBacklog(queuedBytes: number): void {
    const { limits, memory, sweep } = this.#context
    this.#lastSweep = sweep.count
    this.#countBacklog(queuedBytes)
    if (this.#backlogBytes === 0) return
    const allowanceBytes = memory.budget.allowanceBytes(Share.RESPONSES, 0)
    if (queuedBytes > Math.min(limits.outboxHighWaterBytes, allowanceBytes)) {
      this.#pause(PAUSED_BY_OUTBOX)
    }
  }

  #countBacklog(queuedBytes: number): void {
    const beforeBytes = this.#backlogBytes
    // Otherwise no 'drain' would report that the bytes have left.
    this.#backlogBytes = this.#socket!.writableNeedDrain ? queuedBytes : 0
    this.countUnread(this.#backlogBytes - beforeBytes)
  }

  #progressMark(): number {
    if (this.#backlogBytes > 0) return sendProgressOf(this.#socket!)
    // The client's window updates may be waiting in the socket.
    return this.isHeldUp ? Number.NaN : (this.#http2?.unblockedBytes ?? 0)
  }

  #closeUnread(): void {
    if (this.#socket!.destroyed) return
    const { lines, memory } = this.#context
    const client = this.#remoteAddress
    const totalBytes = memory.budget.usedBytes(Share.RESPONSES)
    const unread = `${this.#unread?.sizeBytes} bytes of responses unread (${totalBytes} on all connections)`
    lines.log(`closed the connection of ${client}: ${unread}`, 'network.slow_client', { client })
    this.close('responses unread')
  }

  #noteReason(reason: string): void {
    if (this.#closeReason === '') this.#closeReason = reason
  }

  #onSocketClose(): void {
    if (this.closed) return
    this.closed = true
    this.#wakeObserver()
    this.#reader.close()
    this.#endLargeFrame()
    this.#unread?.add(-this.#unread.sizeBytes)
    try {
      this.#http2?.closed()
    } catch (error) {
      this.#contain(error)
    }
    try {
      this.#context.handlers.onClose?.(this, this.#closeReason || 'closed by the client')
    } catch (error) {
      this.#contain(error)
    }
  }
}
