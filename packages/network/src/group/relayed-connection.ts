/**
 * A forwarded connection whose remoting frames are read, so that it can be held between two
 * requests and moved to another broker without the client noticing. Invariants: requests reach a
 * broker in the client's order; only a long poll is ever sent twice.
 */

import type { Socket } from 'node:net'
import {
  encodeCommand,
  isOneway,
  isResponse,
  ONEWAY_FLAG,
  RESPONSE_FLAG,
  type RemotingCommand,
  RequestCode,
} from '@ringledger/protocol'
import type { RequestInit } from '../client.ts'
import { remotingFrameLength } from '../connection.ts'
import { FrameReader, type ReadBudget } from '../frame-reader.ts'
import { hostText } from '../remote-host.ts'
import { reset } from '../reset-on-kill.ts'
import { TLS_HANDSHAKE } from '../tls/acceptor.ts'
import { ForwardedConnection, type ForwardTarget } from './forwarded-connection.ts'
import { HOLD_MS } from './group-port.ts'
import { decoded, LONG_POLLS } from './requests.ts'

const READ_BUFFER_BYTES = 16 * 1024
/** Beyond this, a held client's requests stay in its socket. */
const MAX_WAITING_BYTES = 64 * 1024
const MAX_IN_FLIGHT = 65_536
/** A client has long given up a request of this age, so a hold does not wait for it. */
const ABANDONED_MS = 10_000
/** Clients count upwards from 0. */
const FIRST_OWN_OPAQUE = -(2 ** 30)
const NO_BODY = Buffer.alloc(0)

export interface RelayOwner {
  readonly budget: ReadBudget
  /** Undefined while requests are held. */
  target(): ForwardTarget | undefined
  /** Takes a request. The owner passes it to `forward` or `respond`, now or later. */
  onRequest(connection: RelayedConnection, request: RemotingCommand, frame: Buffer): void
  /** Returns another body for the response, if it needs one. */
  onResponse(
    connection: RelayedConnection,
    request: RemotingCommand,
    response: RemotingCommand,
  ): Buffer | undefined
  onProgress(): void
  onClose(connection: RelayedConnection): void
}

interface Request {
  readonly command: RemotingCommand
  readonly frame: Buffer
  sentMs: number
}

export class RelayedConnection {
  readonly address: string
  /** The client uses TLS, so its bytes are spliced, and it can be neither held nor moved. */
  isEncrypted = false
  /** The client has pulled or popped. */
  hasPolled = false
  readonly #client: Socket
  readonly #owner: RelayOwner
  readonly #inFlight = new Map<number, Request>()
  readonly #own = new Map<number, () => void>()
  #waiting: Request[] = []
  #waitingBytes = 0
  #forwarded: ForwardedConnection | undefined
  #broker: Socket | undefined
  #onCoupled: () => void = () => {}
  #nextOpaque = FIRST_OWN_OPAQUE

  constructor(client: Socket, owner: RelayOwner) {
    this.#client = client
    this.#owner = owner
    this.address = hostText(client.remoteAddress ?? '?', client.remotePort ?? 0)
    // 'close' follows.
    client.on('error', () => {}).once('close', () => this.#onClosed())
    client.on('drain', () => this.#broker?.resume())
    client.once('data', (first: Buffer) => {
      if (first[0] === TLS_HANDSHAKE) this.#splice(first)
      else this.#read(client, (command, frame) => this.#onClientFrame(command, frame))(first)
    })
    client.resume()
  }

  /** The client has sent something for a broker. */
  get isForwarded(): boolean {
    return this.#forwarded !== undefined || this.#waiting.length > 0
  }

  /** The broker owes a response other than that of a long poll. */
  get isBusy(): boolean {
    const oldestMs = performance.now() - ABANDONED_MS
    for (const { command, sentMs } of this.#inFlight.values()) {
      if (!LONG_POLLS.has(command.code) && sentMs > oldestMs) return true
    }
    return false
  }

  forward(command: RemotingCommand, frame: Buffer): void {
    this.hasPolled ||= LONG_POLLS.has(command.code)
    this.#waiting.push({ command, frame, sentMs: 0 })
    this.#waitingBytes += frame.length
    this.flush()
  }

  respond(request: RemotingCommand, response: RequestInit): void {
    if (isOneway(request)) return
    this.#toClient(encodeCommand({ ...response, flag: RESPONSE_FLAG, opaque: request.opaque }))
  }

  /** Sends the waiting requests, unless they are held. */
  flush(): void {
    if (this.isEncrypted || this.#client.destroyed) return
    const target = this.#owner.target()
    const broker = this.#broker
    if (target !== undefined && this.#waiting.length > 0) {
      if (this.#forwarded === undefined) this.#dial(target)
      else if (broker?.writableNeedDrain === false) {
        for (const request of this.#waiting.splice(0)) this.#send(broker, request)
        this.#waitingBytes = 0
      }
    }
    if (this.#waitingBytes > MAX_WAITING_BYTES) this.#client.pause()
    else this.#client.resume()
  }

  /**
   * Leaves the current broker, and resolves when `target` has accepted the connection or the client
   * is gone. The long polls are repeated at the next `flush`.
   */
  moveTo(target: ForwardTarget): Promise<void> {
    // The outcome of its request is unknown, which only a closed connection can tell the client.
    if (this.isEncrypted || this.isBusy) this.reset()
    if (this.#client.destroyed) return Promise.resolve()
    const polls = [...this.#inFlight.values()].filter(({ command }) => LONG_POLLS.has(command.code))
    this.#waiting = [...polls, ...this.#waiting]
    this.#inFlight.clear()
    this.#broker = undefined
    this.#forwarded?.release()
    this.#endWaits()
    return new Promise((resolve) => {
      this.#onCoupled = resolve
      this.#dial(target)
    })
  }

  /** Sends a request of the relay, also during a hold. Resolves when it has ended in any way. */
  ask(request: RequestInit): Promise<void> {
    const broker = this.#broker
    if (broker === undefined || broker.destroyed) return Promise.resolve()
    const opaque = this.#nextOpaque++
    broker.write(encodeCommand({ ...request, flag: 0, opaque }))
    return new Promise((resolve) => this.#own.set(opaque, resolve))
  }

  reset(): void {
    if (this.#forwarded === undefined) reset(this.#client)
    else this.#forwarded.reset()
  }

  #splice(first: Buffer): void {
    this.isEncrypted = true
    this.#client.pause().unshift(first)
    const target = this.#owner.target()
    this.#forwarded = new ForwardedConnection(this.#client, HOLD_MS, () => {})
    if (target === undefined) this.reset()
    else this.#forwarded.forwardTo(target)
  }

  #dial(target: ForwardTarget): void {
    const couple = (broker: Socket): void => {
      this.#broker = broker
      this.#read(broker, (command, frame) => {
        if (this.#broker === broker) this.#onBrokerFrame(command, frame)
      })
      broker.on('drain', () => this.flush())
      broker.once('close', () => {
        if (this.#broker === broker) this.reset()
      })
      this.#onCoupled()
      this.flush()
    }
    this.#forwarded = new ForwardedConnection(this.#client, HOLD_MS, () => {}, couple)
    this.#forwarded.forwardTo(target)
  }

  /** Returns the function that takes the socket's bytes. */
  #read(
    socket: Socket,
    onCommand: (command: RemotingCommand, frame: Buffer) => void,
  ): (bytes: Buffer) => void {
    const reader = new FrameReader({
      keptBytes: READ_BUFFER_BYTES,
      budget: this.#owner.budget,
      frameLength: remotingFrameLength,
      onFrame: (buffer, start, end) => {
        const frame = Buffer.from(buffer.subarray(start, end))
        const command = decoded(frame)
        if (command === undefined) this.reset()
        else onCommand(command, frame)
        return command !== undefined
      },
    })
    const feed = (bytes: Buffer): void => {
      if (!reader.feed(bytes)) this.reset()
    }
    socket.on('data', feed).once('close', () => reader.close())
    return feed
  }

  #onClientFrame(command: RemotingCommand, frame: Buffer): void {
    if (!isResponse(command)) this.#owner.onRequest(this, command, frame)
    else if (this.#broker?.writableNeedDrain === false) this.#broker.write(frame)
  }

  /** A one-way request is sent as an ordinary one, because only a response shows that it is done. */
  #send(broker: Socket, { command, frame }: Request): void {
    if (this.#inFlight.size >= MAX_IN_FLIGHT) {
      this.reset()
      return
    }
    const flag = command.flag & ~ONEWAY_FLAG
    broker.write(flag === command.flag ? frame : encodeCommand({ ...command, flag }))
    if (isOneway(command) && getsNoResponse(command)) return
    const sentMs = getsNoResponse(command) ? Number.NEGATIVE_INFINITY : performance.now()
    const isKept = LONG_POLLS.has(command.code) || isAboutLocks(command)
    const kept = isKept ? { command, frame } : { command: withoutBody(command), frame: NO_BODY }
    this.#inFlight.set(command.opaque, { ...kept, sentMs })
  }

  #onBrokerFrame(command: RemotingCommand, frame: Buffer): void {
    const { opaque } = command
    if (!isResponse(command)) {
      this.#toClient(frame)
      return
    }
    this.#own.get(opaque)?.()
    if (this.#own.delete(opaque)) return
    const request = this.#inFlight.get(opaque)?.command
    if (request === undefined) return
    this.#inFlight.delete(opaque)
    const body = this.#owner.onResponse(this, request, command)
    if (!isOneway(request)) this.#toClient(body ? encodeCommand({ ...command, body }) : frame)
    this.#owner.onProgress()
  }

  #toClient(frame: Buffer): void {
    if (!this.#client.destroyed && !this.#client.write(frame)) this.#broker?.pause()
  }

  #endWaits(): void {
    this.#onCoupled()
    for (const resolve of this.#own.values()) resolve()
    this.#own.clear()
  }

  #onClosed(): void {
    this.#endWaits()
    this.#owner.onClose(this)
  }
}

function withoutBody(command: RemotingCommand): RemotingCommand {
  return { ...command, body: NO_BODY }
}

function isAboutLocks({ code }: RemotingCommand): boolean {
  return code === RequestCode.LOCK_BATCH_MQ || code === RequestCode.UNLOCK_BATCH_MQ
}

/** Apache's broker does not respond to the end of a transaction whose outcome is unknown. */
function getsNoResponse({ code, ext }: RemotingCommand): boolean {
  return code === RequestCode.END_TRANSACTION && ext.commitOrRollback === '0'
}
