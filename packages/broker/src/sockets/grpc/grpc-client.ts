/**
 * A client that speaks gRPC, as the broker sees its others: its calls become requests that take the
 * way of all frames, also to the leader, and their answers become messages of gRPC. Owns these
 * invariants: a request that finds no room stays here, and nothing more is read until it has some;
 * each call is answered once.
 */
import { randomUUID } from 'node:crypto'
import {
  type Call,
  type CallHandler,
  GrpcStatus,
  Http2Connection,
  type MemoryBudget,
  MessageWriter,
  prefixed,
  timeoutOf,
} from '@ringledger/grpc'
import type { Connection, Http2Taker } from '@ringledger/network'
import {
  decodeCommand,
  encodeCommand,
  isResponse,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import { unsubscribeLite } from '../../shared/grpc/lite-command.ts'
import { missesNotFound, statusOf } from '../../shared/grpc/status.ts'
import type { ClientConnection } from '../client-connection.ts'
import { AnswerOutbox } from './answer-outbox.ts'
import { groupIn, handlesIn, isTimeChanged, receivedHandles } from './call-handles.ts'
import { languageOf, versionOf } from './client-release.ts'
import type { PlainSends, PlainTopic } from './plain-sends.ts'
import { type ReceivedMessages, Renewals } from './renewals.ts'
import { StoredAnswer, sendResponse } from './stored-answer.ts'

/** What takes the frames of all clients. */
export interface FrameGate {
  /** Takes frames from the front, and returns where the first one begins that it leaves. */
  onFrames(client: ClientConnection, frames: Buffer, start: number, end: number): number
  onFrame(client: ClientConnection, frame: Buffer, start: number, end: number): boolean
}

export interface GrpcLimits {
  readonly maxMessageBytes: number
  readonly maxWaitingBytes: number
  readonly budget: MemoryBudget
  readonly sends: PlainSends
  /** The broker thread looks at all sends then. */
  readonly needsSignatures: boolean
}

const LENGTH_BYTES = 4
const MAX_OPAQUE = 0x7fff_fffe
const SERVICE = '/apache.rocketmq.v2.MessagingService/'
const SEND_PATH = `${SERVICE}SendMessage`
const TELEMETRY = 'Telemetry'
/** Any node answers these. */
const OF_ANY_NODE: ReadonlySet<string> = new Set([
  TELEMETRY,
  'Heartbeat',
  'NotifyClientTermination',
  'QueryRoute',
  'QueryAssignment',
])
const RECEIVE = 'ReceiveMessage'
/**
 * The C++ client ends without a word, and its process goes on with the connection. What is left of
 * it is that it has closed its telemetry and calls nothing. Others that lost it poll at once.
 */
const SILENT_MS = 500
/** Properties and numbers beside the body. */
const MESSAGE_ROOM_BYTES = 256 * 1_024
const INTERNAL_SERVER_ERROR = 50_001
/** Why a call got no answer of its handler: too many requests, no right, or the leader has gone. */
const REFUSALS: ReadonlyMap<number, number> = new Map<number, number>([
  [ResponseCode.SYSTEM_BUSY, 42_900],
  [ResponseCode.NO_PERMISSION, 40_300],
  [ResponseCode.POLLING_TIMEOUT, 40_401],
])
/** Differs from that of every other thread with clients, also of other nodes. */
const NODE_NAME = randomUUID()
const HEADERS = {
  clientId: 'x-mq-client-id',
  language: 'x-mq-language',
  clientVersion: 'x-mq-client-version',
  authorization: 'authorization',
  dateTime: 'x-mq-date-time',
} as const

/** A call that waits for messages. */
interface Receive {
  /** By which the leader knows it. */
  readonly name: string
  readonly group: string
}

/** What an answer belongs to: a call, or a renewal that this node has begun. */
type Pending =
  | {
      readonly call: Call
      readonly method: string
      readonly receive?: Receive | undefined
    }
  /** A receive that the client has given up: its messages go back. */
  | { readonly givenUp: Receive }
  | { readonly onAnswer: (isDone: boolean) => void }

export class GrpcClient implements ClientConnection, CallHandler, Http2Taker {
  readonly outbox: AnswerOutbox = new AnswerOutbox((frames, start, end) => {
    this.#onFrame(frames, start, end)
  })
  readonly #connection: Connection
  readonly #gate: FrameGate
  readonly #limits: GrpcLimits
  readonly #http2: Http2Connection
  /** Only of clients that get messages. */
  #renewals: Renewals | undefined
  /**
   * By the numbers of their requests, which are even. A send that takes the fast path has the
   * number of its call, which is odd, and needs no place here.
   */
  readonly #pending = new Map<number, Pending>()
  #lastOpaque = 0
  /**
   * On which clients hear what the broker asks, by their id: those of one process may share the
   * connection.
   */
  readonly #telemetry = new Map<string, Call>()
  /** Clients without telemetry, until they call or have been silent. */
  readonly #silent = new Map<string, NodeJS.Timeout>()
  #isClosed = false
  /** Frames that found no room. */
  #frames: Buffer[] = []

  constructor(connection: Connection, gate: FrameGate, limits: GrpcLimits) {
    this.#connection = connection
    this.#gate = gate
    this.#limits = limits
    const { maxWaitingBytes, budget } = limits
    const maxMessageBytes = limits.maxMessageBytes + MESSAGE_ROOM_BYTES
    this.#http2 = new Http2Connection({
      sink: connection.outbox,
      handler: this,
      limits: { maxMessageBytes, maxWaitingBytes, budget },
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

  take(bytes: Buffer, start: number, end: number): number {
    return this.#http2.take(bytes, start, end)
  }

  /** Before the broker hears that the connection is closed. */
  closed(): void {
    this.#isClosed = true
    for (const timer of this.#silent.values()) clearTimeout(timer)
    this.#renewals?.close()
    this.#http2.close()
    this.onReadEnd()
    this.#frames = []
  }

  close(reason: string): void {
    this.#connection.close(reason)
  }

  resume(): void {
    this.onReadEnd()
    if (this.#frames.length === 0) this.#connection.resume()
  }

  onLeaderRequest({ code, ext }: RemotingCommand): void {
    if (code !== RequestCode.NOTIFY_UNSUBSCRIBE_LITE) return
    this.#telemetry.get(ext.clientId ?? '')?.write(unsubscribeLite(ext.liteTopic ?? ''))
  }

  onMessage(call: Call, bytes: Buffer, start: number, end: number): void {
    const { path } = call
    if (path === SEND_PATH && !this.#limits.needsSignatures) {
      const topic = this.#limits.sends.add(bytes, start, end, call.id)
      call.attachment = topic
      if (topic !== undefined) return
    }
    const method = path.startsWith(SERVICE) ? path.slice(SERVICE.length) : ''
    if (method === '') {
      call.end(GrpcStatus.UNIMPLEMENTED, `there is no ${path}`)
      return
    }
    if (this.#silent.size > 0) this.#onSign(idOf(call), method)
    if (method === TELEMETRY) this.#telemetry.set(idOf(call), call)
    if (method === 'NotifyClientTermination') this.#onTermination(idOf(call))
    const renewals = this.#renewals
    if (renewals !== undefined) {
      for (const handle of handlesOf(method, bytes, start, end)) renewals.done(handle)
    }
    const ext: Record<string, string> = { method }
    for (const [field, name] of Object.entries(HEADERS)) {
      const value = call.header(name)
      if (value !== undefined) ext[field] = value
    }
    const timeoutMs = timeoutOf(call.header('grpc-timeout'))
    if (timeoutMs < Number.MAX_SAFE_INTEGER) ext.timeoutMs = String(Math.floor(timeoutMs))
    const receive =
      method === RECEIVE
        ? { name: `${NODE_NAME} ${this.id} ${call.id}`, group: groupIn(bytes, start, end) }
        : undefined
    if (receive !== undefined) ext.callName = receive.name
    this.#send(method, ext, bytes.subarray(start, end), { call, method, receive })
  }

  onLastMessage(call: Call): void {
    if (call.path !== `${SERVICE}${TELEMETRY}`) return
    this.#forgetTelemetry(call)
    call.end()
  }

  onCancel(call: Call): void {
    this.#forgetTelemetry(call)
    for (const [opaque, pending] of this.#pending) {
      if (!('call' in pending) || pending.call !== call) continue
      this.#pending.delete(opaque)
      if (pending.receive !== undefined) this.#giveUp(opaque, pending.receive)
    }
  }

  /** The client takes no more messages, though it may wait for the answers, to end its process. */
  #onTermination(clientId: string): void {
    this.#renewals?.leave(clientId)
    this.#endReceives(clientId)
  }

  #endReceives(clientId: string): void {
    for (const [opaque, pending] of this.#pending) {
      if (!('call' in pending) || pending.receive === undefined) continue
      if (idOf(pending.call) !== clientId) continue
      this.#giveUp(opaque, pending.receive)
      pending.call.write(
        refusal(pending.call, ResponseCode.POLLING_TIMEOUT, 'the client has ended'),
      )
      pending.call.end()
    }
  }

  /** What it waits for would be given to nobody. It may be under way already. */
  #giveUp(opaque: number, receive: Receive): void {
    this.#pending.set(opaque, { givenUp: receive })
    this.#send('Cancel', { method: 'Cancel', callName: receive.name }, NO_BODY, NOBODY)
  }

  #forgetTelemetry(call: Call): void {
    const clientId = idOf(call)
    if (this.#telemetry.get(clientId) !== call) return
    this.#telemetry.delete(clientId)
    if (this.#isClosed) return
    this.#endReceives(clientId)
    this.onReadEnd()
    const renewals = this.#renewals
    if (renewals === undefined) return
    const onSilent = (): void => {
      this.#silent.delete(clientId)
      renewals.leave(clientId)
    }
    this.#silent.set(clientId, setTimeout(onSilent, SILENT_MS).unref())
  }

  /** A client that has ended may still acknowledge what it had. */
  #onSign(clientId: string, method: string): void {
    const timer = this.#silent.get(clientId)
    if (method !== TELEMETRY && method !== RECEIVE) timer?.refresh()
    else {
      clearTimeout(timer)
      this.#silent.delete(clientId)
    }
  }

  /** Gives the broker all requests of one read together, as other connections do. */
  onReadEnd(): void {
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
    if (end < all.length) this.#frames = [Buffer.from(all.subarray(end))]
  }

  /** Returns where the first frame begins that found no room. Nothing more is read then. */
  #offer(frames: Buffer, end: number): number {
    for (let at = 0; at < end; ) {
      at = this.#gate.onFrames(this, frames, at, end)
      if (at === end) break
      const next = at + LENGTH_BYTES + frames.readInt32BE(at)
      if (!this.#gate.onFrame(this, frames, at, next)) {
        this.#connection.pause()
        return at
      }
      at = next
    }
    return end
  }

  #send(method: string, ext: Record<string, string>, body: Buffer, pending: Pending): void {
    const opaque = this.#takeOpaque()
    this.#pending.set(opaque, pending)
    const code = OF_ANY_NODE.has(method) ? RequestCode.GRPC_CALL : RequestCode.GRPC_CALL_FOR_LEADER
    const language = languageOf(ext.language)
    const version = versionOf(ext.clientVersion)
    this.#frames.push(encodeCommand({ code, opaque, ext, body, language, version }))
  }

  #takeOpaque(): number {
    this.#lastOpaque = (this.#lastOpaque % MAX_OPAQUE) + 2
    return this.#lastOpaque
  }

  get #ownRenewals(): Renewals {
    this.#renewals ??= new Renewals({
      nowMs: () => performance.now(),
      changeTime: (message, onAnswer) => this.#changeTime(message, onAnswer),
    })
    return this.#renewals
  }

  #changeTime(message: Buffer, onAnswer: (isDone: boolean) => void): void {
    const method = 'ChangeInvisibleDuration'
    this.#send(method, { method }, message, { onAnswer })
    this.onReadEnd()
  }

  #onFrame(frames: Buffer, start: number, end: number): void {
    if (!stored.read(frames, start)) {
      this.#onOtherFrame(frames.subarray(start, end))
      return
    }
    const call = this.#http2.callOf(stored.opaque)
    call?.answer(stored.bytes, 0, stored.end)
  }

  /** The answer to a send that took the fast path, in other words than most. */
  #onSent(call: Call, { code, remark, ext }: RemotingCommand): void {
    // The topic may have fewer queues than before.
    const topic = call.attachment as PlainTopic
    if (code !== ResponseCode.SUCCESS) this.#limits.sends.topics.delete(topic.name)
    const status = statusOf({ code, remark: remark ?? '' })
    call.write(sendResponse(ext.transactionId ?? '', status, Number(ext.queueOffset ?? 0)))
    call.end()
  }

  #onOtherFrame(frame: Buffer): void {
    const command = decodeCommand(frame)
    const { code, opaque, ext, remark, body } = command
    if (!isResponse(command)) {
      if (code === RequestCode.GRPC_CALL) this.#telemetry.get(ext.clientId ?? '')?.write(body)
      return
    }
    const sent = opaque % 2 === 0 ? undefined : this.#http2.callOf(opaque)
    if (sent !== undefined) this.#onSent(sent, command)
    const pending = this.#pending.get(opaque)
    this.#pending.delete(opaque)
    if (pending === undefined) return
    if ('givenUp' in pending) {
      const { group } = pending.givenUp
      if (code !== ResponseCode.SUCCESS) return
      for (const given of receivedHandles(body)) this.#ownRenewals.giveBack({ group, ...given })
      return
    }
    if (!('call' in pending)) {
      pending.onAnswer(code === ResponseCode.SUCCESS && isTimeChanged(body))
      return
    }
    const { call, method } = pending
    if (code === ResponseCode.SUCCESS) call.write(body)
    else call.write(refusal(call, code, remark ?? ''))
    if (method !== TELEMETRY) call.end()
    if (ext.writeQueues !== undefined) {
      this.#limits.sends.topics.set(ext.topic ?? '', Number(ext.writeQueues))
    }
    if (ext.renewed !== undefined) {
      this.#ownRenewals.add(JSON.parse(ext.renewed) as ReceivedMessages, idOf(call))
    }
  }
}

function idOf(call: Call): string {
  return call.header(HEADERS.clientId) ?? ''
}

const NO_BODY = Buffer.alloc(0)
const NOBODY: Pending = { onAnswer: () => {} }
const writer = new MessageWriter()
/** Each answer is read and written before the next one. */
const stored = new StoredAnswer()

/** Of the messages with which the client is done. */
function handlesOf(method: string, bytes: Buffer, start: number, end: number): readonly string[] {
  try {
    return handlesIn(method, bytes, start, end)
  } catch {
    // The handler of the call says what is wrong with it.
    return []
  }
}

/** The answers to all calls begin with a status. */
function refusal(call: Call, code: number, remark: string): Buffer {
  const isMissed =
    code === ResponseCode.POLLING_TIMEOUT && missesNotFound(call.header(HEADERS.language))
  const status = (isMissed ? undefined : REFUSALS.get(code)) ?? INTERNAL_SERVER_ERROR
  writer.begin().text(2, remark).int(1, status)
  return prefixed(writer.wrap(1, 0).finish())
}
