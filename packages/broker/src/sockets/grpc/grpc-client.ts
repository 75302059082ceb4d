/**
 * Adapts a gRPC connection to the broker's connection interface: calls become remoting requests
 * that follow the same path as all frames, including forwarding to the leader or to other broker
 * groups. Invariants: a request for which there is no capacity stays here, and reading pauses
 * meanwhile; each call gets one response; the broker sees the connection close only when no more
 * requests are made on behalf of its clients.
 */

import { randomUUID } from 'node:crypto'
import {
  type Call,
  type CallHandler,
  GrpcStatus,
  Http2Connection,
  timeoutOf,
} from '@ringledger/grpc'
import type { Connection, Http2Taker } from '@ringledger/network'
import type { ThreadMemory } from '@ringledger/network/internal'
import {
  decodeCommand,
  encodeCommand,
  FRAME_HEADER_AT,
  frameHeaderBytes,
  isResponse,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import { NO_MEMORY_REMARK } from '../../shared/client-memory.ts'
import {
  clientKeyOf,
  type Forwarding,
  Hop,
  type ReceivedMessages,
} from '../../shared/grpc/call-header.ts'
import { GrpcCode, statusOf } from '../../shared/grpc/status.ts'
import type { ClientConnection } from '../client-connection.ts'
import type { BrokerGroupForwarder, CallResponse, ForwardedCall } from './broker-group-forwarder.ts'
import { handlesIn, receivedIn } from './call-handles.ts'
import { OPAQUE_AT, originalRequest, SendSignature } from './carried-calls.ts'
import { languageOf, versionOf } from './client-release.ts'
import type { ClientSession, ClientSessions, SessionConnection } from './client-sessions.ts'
import { PartialMessages } from './partial-messages.ts'
import type { PlainSends, PlainTopic } from './plain-sends.ts'
import { ReceiveCredits } from './receive-credits.ts'
import { type OnRenewed, redeliveryRequest } from './renewals.ts'
import { ResponseOutbox } from './response-outbox.ts'
import { bodyOf, forClient, merged, statusIn } from './responses.ts'
import { StoredResponse, sendResponse } from './stored-response.ts'

/** The consumer of all clients' frames. */
export interface FrameGate {
  /** Takes frames from the front, and returns where the first one begins that it leaves. */
  onFrames(client: ClientConnection, frames: Buffer, start: number, end: number): number
  onFrame(client: ClientConnection, frame: Buffer, start: number, end: number): boolean
  onClose(client: ClientConnection): void
}

/** What the connections of one thread share. */
export interface GrpcLimits {
  readonly maxMessageBytes: number
  readonly memory: ThreadMemory
  readonly sends: PlainSends
  readonly sessions: ClientSessions
  readonly forwarder: Pick<BrokerGroupForwarder, 'forward' | 'isIdle' | 'close'>
  /** `optional`: there are users, but no authentication. Only the broker thread checks those. */
  readonly signatures: 'required' | 'optional' | 'ignored'
}

const LENGTH_BYTES = 4
const MAX_OPAQUE = 0x7fff_fffe
const SERVICE = '/apache.rocketmq.v2.MessagingService/'
const SEND = 'SendMessage'
const SEND_PATH = `${SERVICE}${SEND}`
const TELEMETRY = 'Telemetry'
const TERMINATION = 'NotifyClientTermination'
/** Any replica serves these. */
const LOCAL_METHODS: ReadonlySet<string> = new Set([
  TELEMETRY,
  'Heartbeat',
  TERMINATION,
  'QueryRoute',
  'QueryAssignment',
])
const RECEIVE = 'ReceiveMessage'
/** Properties and numbers beside the body. */
const MESSAGE_OVERHEAD_BYTES = 256 * 1_024
/** Unique among all threads with clients, also across brokers. */
const NODE_NAME = randomUUID()
const HEADERS = {
  clientId: 'x-mq-client-id',
  language: 'x-mq-language',
  clientVersion: 'x-mq-client-version',
  authorization: 'authorization',
  dateTime: 'x-mq-date-time',
} as const

const HEADER_NAMES = Object.entries(HEADERS)
const NO_BODY = Buffer.alloc(0)
const ENDED: CallResponse = {
  code: ResponseCode.POLLING_TIMEOUT,
  remark: 'the client has shut down',
  ext: {},
  body: NO_BODY,
}
const NO_MEMORY: CallResponse = {
  ...ENDED,
  code: ResponseCode.SYSTEM_BUSY,
  remark: NO_MEMORY_REMARK,
}
/** A shorter request is not counted while it waits for its response, which a long poll may delay. */
const MIN_COUNTED_BYTES = 4 * 1_024
/** Shared, because each response is read and written before the next one. */
const stored = new StoredResponse()

type Ext = Readonly<Record<string, string>>

/** A request that waits for its response. */
interface Pending {
  readonly opaque: number
  readonly method: string
  readonly header: Ext
  readonly frame: Buffer
  /** Undefined: the client cancelled it, or this replica made the request. */
  call: Call | undefined
  readonly onResponse: ((response: CallResponse) => void) | undefined
  /** The replicas of the broker group that has it now, if that is another one. */
  replicas: readonly string[] | undefined
  /** A receive that no broker has now, because it waits for memory here. */
  awaitsCredit: boolean
}

export class GrpcClient implements ClientConnection, CallHandler, Http2Taker, SessionConnection {
  readonly isGrpc = true
  readonly sessions: Set<ClientSession> = new Set()
  readonly outbox: ResponseOutbox = new ResponseOutbox((frames, start, end) => {
    this.#onFrame(frames, start, end)
  })
  readonly #connection: Connection
  readonly #gate: FrameGate
  readonly #limits: GrpcLimits
  readonly #http2: Http2Connection
  readonly #signature = new SendSignature()
  /**
   * By request opaque, which is even. A send on the fast path uses its call id, which is odd, and
   * needs no entry here.
   */
  readonly #pending = new Map<number, Pending>()
  #lastOpaque = 0
  /** Requests of this replica that wait for their response. */
  #ownRequests = 0
  /** `lingering`: the socket is closed, and the broker does not know yet. */
  #state: 'open' | 'lingering' | 'gone' = 'open'
  /** Frames that wait for capacity. */
  #frames: Buffer[] = []
  readonly #credits: ReceiveCredits
  /** Of the frames in `#pending`. */
  #pendingBytes = 0
  /** What the budget knows of those and of `#frames`. */
  #countedBytes = 0

  constructor(connection: Connection, gate: FrameGate, limits: GrpcLimits) {
    this.#connection = connection
    this.#gate = gate
    this.#limits = limits
    this.#credits = new ReceiveCredits(connection.id, limits.memory)
    const maxMessageBytes = limits.maxMessageBytes + MESSAGE_OVERHEAD_BYTES
    this.#http2 = new Http2Connection({
      sink: connection.outbox,
      handler: this,
      limits: { maxMessageBytes, memory: new PartialMessages(connection, limits.memory) },
      onBlocked: (changeBytes) => connection.countUnread(changeBytes),
      onFailure: (reason) => connection.closeAfterFlush(reason),
    })
  }

  get id(): number {
    return this.#connection.id
  }

  get remoteAddress(): string {
    return this.#connection.remoteAddress
  }

  get remoteHost(): Buffer {
    return this.#connection.remoteHost
  }

  get unblockedBytes(): number {
    return this.#http2.unblockedBytes
  }

  take(bytes: Buffer, start: number, end: number): number {
    return this.#http2.take(bytes, start, end)
  }

  goAway(): void {
    this.#http2.rejectNewStreams()
  }

  /** Called before the broker is notified of the close. */
  closed(): void {
    this.#http2.close()
    for (const session of [...this.sessions]) session.onClosed(this)
    this.onReadEnd()
    this.#state = this.#isNeeded ? 'lingering' : 'gone'
    if (this.#state === 'gone') this.#frames = []
    this.#credits.releaseAll()
    this.#countRequests()
  }

  get lingers(): boolean {
    return this.#state === 'lingering'
  }

  get #isNeeded(): boolean {
    return this.sessions.size > 0 || this.#ownRequests > 0
  }

  onDetached(): void {
    if (!this.lingers || this.#isNeeded) return
    this.#state = 'gone'
    this.#frames = []
    this.#countRequests()
    this.#gate.onClose(this)
  }

  close(reason: string): void {
    this.#connection.close(reason)
  }

  resume(): void {
    this.onReadEnd()
    if (this.#frames.length === 0) this.#connection.resume()
  }

  onLeaderRequest(command: RemotingCommand): void {
    this.#limits.sessions.tell(command, this)
  }

  onMessage(call: Call, bytes: Buffer, start: number, end: number): void {
    const { path } = call
    if (path === SEND_PATH) {
      const topic = this.#translate(call, bytes, start, end)
      call.attachment = topic
      if (topic !== undefined) return
    }
    const method = path.startsWith(SERVICE) ? path.slice(SERVICE.length) : ''
    if (method === '') {
      call.end(GrpcStatus.UNIMPLEMENTED, `unknown method ${path}`)
      return
    }
    const header = headerOf(call, method)
    if (method === RECEIVE) {
      header.callName = `${NODE_NAME} ${this.id} ${call.id}`
      header.takesStored = 'true'
      header.creditBytes = String(this.#credits.unreservedBytes(call.id))
    }
    const request = bytes.subarray(start, end)
    const session = this.#limits.sessions.find(header)
    // The signature is not checked yet, but a receipt or the connection shows who calls.
    if (session?.hasMessages) for (const one of handlesIn(method, request)) session.done(one)
    if (session !== undefined && this.sessions.has(session)) session.onCall(method === RECEIVE)
    this.#send(header, request, call)
  }

  #translate(call: Call, bytes: Buffer, start: number, end: number): PlainTopic | undefined {
    const { sends, signatures } = this.#limits
    if (signatures === 'ignored') return sends.add(bytes, start, end, call.id)
    const signature = signatures === 'required' ? this.#signature.fieldsOf(call) : undefined
    return signature && sends.add(bytes, start, end, call.id, signature)
  }

  takeBack(frame: Buffer, start: number, end: number): boolean {
    const request = originalRequest(frame, start, end)
    if (request === undefined) return false
    const call = this.#http2.callOf(frame.readInt32BE(start + OPAQUE_AT))
    // A send that its client has cancelled need not be stored.
    if (call === undefined) return true
    this.#send(headerOf(call, SEND), request, call)
    return true
  }

  onTooLong(call: Call, reason: string): Buffer | undefined {
    const response = { ...ENDED, code: ResponseCode.MESSAGE_ILLEGAL, remark: reason }
    return call.path === SEND_PATH ? bodyOf(response, undefined) : undefined
  }

  onLastMessage(call: Call): void {
    if (call.path !== `${SERVICE}${TELEMETRY}`) return
    this.#onTelemetryEnd(call)
    call.end()
  }

  onCancel(call: Call): void {
    if (call.path === `${SERVICE}${TELEMETRY}`) this.#onTelemetryEnd(call)
    for (const pending of this.#pending.values()) if (pending.call === call) this.#giveUp(pending)
  }

  #onTelemetryEnd(call: Call): void {
    const header = headerOf(call, TELEMETRY)
    if (this.#limits.sessions.find(header)?.onTelemetryEnd(this, call)) this.#endReceives(header)
  }

  /** The client accepts no more messages, but may wait for the responses before it exits. */
  #endReceives(client: Ext): void {
    const key = clientKeyOf(client)
    for (const pending of this.#pending.values()) {
      const { call, method, header } = pending
      if (call === undefined || method !== RECEIVE || clientKeyOf(header) !== key) continue
      this.#giveUp(pending)
      call.write(bodyOf(ENDED, header.language))
      call.end()
    }
    this.onReadEnd()
  }

  /** Cancels a receive, whose messages would reach nobody. They may be in flight already. */
  #giveUp(pending: Pending): void {
    const { method, header, replicas, call } = pending
    pending.call = undefined
    if (method !== RECEIVE) return
    if (call !== undefined) this.#credits.release(call.id)
    if (pending.awaitsCredit) {
      this.#forget(pending)
      return
    }
    const cancel = { ...header, method: 'Cancel' }
    if (replicas === undefined) this.#send(cancel, NO_BODY, undefined)
    else void this.#forward(replicas, cancel, NO_BODY)
  }

  changeTime(client: Ext, request: Buffer, onDone: OnRenewed): void {
    const header = { ...client, method: 'ChangeInvisibleDuration', isRenewal: 'true' }
    this.#ownRequests += 1
    this.#send(header, request, undefined, (response) => {
      const { code } = statusIn(bodyOf(response, undefined))
      const isClosed = code === GrpcCode.INVALID_RECEIPT_HANDLE
      onDone(code === GrpcCode.OK ? 'renewed' : isClosed ? 'closed' : 'failed')
      this.#ownRequests -= 1
      this.onDetached()
    })
    this.onReadEnd()
  }

  /** Gives the broker all requests of one read together, as other connections do. */
  onReadEnd(): void {
    this.#offerAll()
    this.#countRequests()
  }

  /** Requests stay counted after their reservation has ended, so no more are read meanwhile. */
  #countRequests(): void {
    let sizeBytes = this.#state === 'gone' ? 0 : this.#pendingBytes
    for (const frames of this.#frames) sizeBytes += frames.length
    if (sizeBytes === this.#countedBytes) return
    this.#limits.memory.requests.add(this.id, sizeBytes - this.#countedBytes)
    this.#countedBytes = sizeBytes
  }

  #forget({ opaque, frame }: Pending): void {
    if (!this.#pending.delete(opaque) || frame.length < MIN_COUNTED_BYTES) return
    this.#pendingBytes -= frame.length
    this.#countRequests()
  }

  #offerAll(): void {
    const { sends } = this.#limits
    if (sends.usedBytes > 0) {
      const { bytes, usedBytes } = sends
      // Whatever happens meanwhile, they are this client's, and offered once.
      sends.clear()
      const end = this.#offer(bytes, usedBytes)
      if (end < usedBytes) {
        this.#frames.unshift(Buffer.from(bytes.subarray(end, usedBytes)))
        return
      }
    }
    if (this.#frames.length === 0) return
    const all =
      this.#frames.length === 1 ? (this.#frames[0] as Buffer) : Buffer.concat(this.#frames)
    this.#frames = []
    const end = this.#offer(all, all.length)
    if (end < all.length) this.#frames.unshift(end === 0 ? all : Buffer.from(all.subarray(end)))
  }

  /** Returns the start of the first frame without capacity. Reading then pauses. */
  #offer(frames: Buffer, end: number): number {
    for (let at = 0; at < end; ) {
      at = this.#gate.onFrames(this, frames, at, end)
      if (at === end) break
      const next = at + LENGTH_BYTES + frames.readInt32BE(at)
      if (!this.#gate.onFrame(this, frames, at, next)) {
        if (this.#state === 'open') this.#connection.pause()
        return at
      }
      at = next
    }
    return end
  }

  #send(
    header: Ext,
    body: Buffer,
    call: Call | undefined,
    onResponse?: (response: CallResponse) => void,
  ): void {
    if (this.#state === 'gone') return
    const opaque = this.#takeOpaque()
    const frame = encodeCommand({ ...requestOf(header, body), opaque })
    const { method = '' } = header
    this.#pending.set(opaque, {
      opaque,
      method,
      header,
      frame,
      call,
      onResponse,
      replicas: undefined,
      awaitsCredit: false,
    })
    if (frame.length >= MIN_COUNTED_BYTES) this.#pendingBytes += frame.length
    this.#frames.push(frame)
  }

  #forward(replicas: readonly string[], header: Ext, body: Buffer): Promise<CallResponse> {
    const request = requestOf({ ...header, hop: Hop.FORWARDED }, body)
    return this.#limits.forwarder.forward(replicas, request, this.remoteAddress)
  }

  #takeOpaque(): number {
    this.#lastOpaque = (this.#lastOpaque % MAX_OPAQUE) + 2
    return this.#lastOpaque
  }

  #onFrame(frames: Buffer, start: number, end: number): void {
    if (!stored.read(frames, start)) {
      this.#onOtherFrame(frames.subarray(start, end))
      return
    }
    const call = this.#http2.callOf(stored.opaque)
    call?.respond(stored.bytes, 0, stored.end)
  }

  /** Handles a fast-path send response that `StoredResponse` did not recognize. */
  #onSent(call: Call, { code, remark, ext }: RemotingCommand): void {
    // The topic may have fewer queues than before.
    const topic = call.attachment as PlainTopic
    const isKnown = code === ResponseCode.SUCCESS || code === ResponseCode.SYSTEM_BUSY
    if (!isKnown) this.#limits.sends.topics.delete(topic.name)
    const status = statusOf({ code, remark: remark ?? '' })
    const { transactionId = '', queueOffset = 0, recallHandle } = ext
    call.write(sendResponse(transactionId, status, Number(queueOffset), recallHandle))
    call.end()
  }

  #onOtherFrame(frame: Buffer): void {
    const command = decodeCommand(frame)
    const { code, opaque, ext } = command
    const { sessions, sends } = this.#limits
    if (!isResponse(command)) {
      sessions.tell(command, code === RequestCode.GRPC_CALL ? this : undefined)
      return
    }
    const sent = opaque % 2 === 0 ? undefined : this.#http2.callOf(opaque)
    if (sent !== undefined) this.#onSent(sent, command)
    if (ext.writeQueues !== undefined) sends.topics.set(ext.topic ?? '', Number(ext.writeQueues))
    const pending = this.#pending.get(opaque)
    if (pending === undefined) return
    if (ext.forward === undefined) this.#finish(pending, command)
    else this.#onForwarding(pending, command, JSON.parse(ext.forward) as Forwarding)
  }

  /** `own`: this broker group's response, if it has a part in the call. */
  #onForwarding(pending: Pending, own: CallResponse, forwarding: Forwarding): void {
    const { groups, queueId, registration } = forwarding
    const { method, header, call } = pending
    if (registration !== undefined) {
      const body = Buffer.from(registration, 'base64')
      for (const group of groups) void this.#forward(group, { ...header, method: TELEMETRY }, body)
    }
    if (registration !== undefined || (method === RECEIVE && call === undefined)) {
      this.#finish(pending, own)
      return
    }
    const parts = own.body.length === 0 ? [] : [{ ...own, body: Buffer.from(own.body) }]
    const routed = queueId === undefined ? header : { ...header, queueId: String(queueId) }
    pending.replicas = groups[0]
    const others = groups.map((group) => this.#forward(group, routed, requestIn(pending)))
    Promise.all(others)
      .then((more) => this.#finish(pending, merged(method, [...parts, ...more])))
      .catch((error) => this.close(`another broker group's response is unreadable: ${error}`))
  }

  #finish(pending: Pending, reply: CallResponse): void {
    const { method, header, call } = pending
    if (method === RECEIVE && call !== undefined) {
      if (reply.ext.neededBytes !== undefined) {
        this.#repeatWithCredit(pending, call, reply.ext)
        return
      }
      this.#credits.onResponse(call.id, reply.body.length)
    }
    const { response, renewed } = forClient(reply, header.language)
    const isAdmitted = response.code === ResponseCode.SUCCESS
    this.#forget(pending)
    pending.onResponse?.(response)
    if (call === undefined) {
      if (method !== RECEIVE || !isAdmitted) return
      for (const message of receivedIn(requestIn(pending), response.body)) {
        this.changeTime(header, redeliveryRequest(message), () => {})
      }
      return
    }
    if (isAdmitted) this.#onAdmitted(pending, call, renewed)
    call.write(bodyOf(response, header.language))
    if (method !== TELEMETRY) call.end()
  }

  #repeatWithCredit(pending: Pending, call: Call, { neededBytes, waitMs }: Ext): void {
    pending.awaitsCredit = true
    this.#credits.renew(call.id, naturalOf(neededBytes), naturalOf(waitMs), (fields) => {
      if (fields === undefined) {
        this.#finish(pending, NO_MEMORY)
        return
      }
      this.#forget(pending)
      this.#send({ ...pending.header, ...fields }, requestIn(pending), call)
      this.onReadEnd()
    })
  }

  /** The signature of the call is right, so it may change the state of its client. */
  #onAdmitted(
    { method, header }: Pending,
    call: Call,
    renewed: ReceivedMessages | undefined,
  ): void {
    const { sessions } = this.#limits
    if (method === TELEMETRY) {
      if (!call.isOver) sessions.obtain(header)?.onTelemetry(this, call)
    } else if (method === TERMINATION) {
      sessions.find(header)?.release()
      this.#endReceives(header)
    } else if (renewed !== undefined) {
      sessions.obtain(header)?.onReceived(this, header, renewed)
    } else sessions.find(header)?.onCall(false)
  }
}

function headerOf(call: Call, method: string): Record<string, string> {
  const header: Record<string, string> = { method, hop: Hop.FIRST }
  for (const [field, name] of HEADER_NAMES) {
    const value = call.header(name)
    if (value !== undefined) header[field] = value
  }
  const timeoutMs = timeoutOf(call.header('grpc-timeout'))
  if (timeoutMs < Number.MAX_SAFE_INTEGER) header.timeoutMs = String(Math.floor(timeoutMs))
  return header
}

function naturalOf(text: string | undefined): number {
  return Math.max(0, Number(text) | 0)
}

function requestOf(ext: Ext, body: Buffer): ForwardedCall {
  const isLocal = LOCAL_METHODS.has(ext.method ?? '')
  const code = isLocal ? RequestCode.GRPC_CALL : RequestCode.GRPC_CALL_FOR_LEADER
  const [language, version] = [languageOf(ext.language), versionOf(ext.clientVersion)]
  return { code, ext, body, language, version }
}

/** The client's message. */
function requestIn({ frame }: Pending): Buffer {
  return frame.subarray(FRAME_HEADER_AT + frameHeaderBytes(frame, 0))
}
