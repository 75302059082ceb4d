/**
 * A client's connection whose remoting frames are read, so that it can be held between two requests
 * and moved to another broker without the client noticing. Invariants: it has one broker at a time;
 * a response reaches only the side that has asked, never a successor with the same opaque.
 */

import type { Socket } from 'node:net'
import type { Guard } from '@ringledger/base'
import type { RequestInit } from '@ringledger/network'
import {
  ABSENT_CLIENT_MS,
  closeInOrder,
  confirmsLeading,
  FORWARDED_IDLE_MS,
  type ForwardedClient,
  type ForwardTarget,
  hostText,
  reset,
  resetWhenKilled,
  SLOW_CLIENT_MS,
  STUCK_MEMORY_MS,
  sendProgressOf,
} from '@ringledger/network'
import {
  encodeCommand,
  isOneway,
  isResponse,
  LONG_POLL_CODES,
  RESPONSE_FLAG,
  type RemotingCommand,
} from '@ringledger/protocol'
import type { DialQueue } from './dial-queue.ts'
import { type Frame, FrameIntake } from './frame-intake.ts'
import { type PendingOptions, PendingRequests } from './pending-requests.ts'
import { MemoryAccount, type MemoryPool, Standstill } from './relay-memory.ts'

/** A leader that closes a connection twice in this time does so on purpose. */
const REJECTION_MS = 10_000
/** Of the broker's requests to the client, such as check-backs. */
const MAX_CALLS = 4_096
/** The relay's own responses have no account. A client that leaves this many unread is gone. */
const MAX_UNCHARGED_BYTES = 4 * 1024 * 1024
/** Requests on which the relay itself works for one client. Its further ones wait in its socket. */
export const MAX_DEFERRED = 256

export interface RelayOwner extends PendingOptions {
  readonly guard: Guard
  readonly requests: MemoryPool
  readonly responses: MemoryPool
  readonly dials: DialQueue
  /** During a hold, new requests wait without a limit. */
  readonly holdsIndefinitely: boolean
  nowMs(): number
  /** Undefined while no leader is known. */
  target(): ForwardTarget | undefined
  isHolding(): boolean
  /** Calls `onAccepted` once, unless the returned function is called before. */
  dial(target: ForwardTarget, client: ForwardedClient, onAccepted: (to: Socket) => void): () => void
  /** What a further broker must know of the client before its requests. */
  introduction(connection: RelayedConnection): readonly RequestInit[]
  /** Takes a request. The owner passes it to `forward` or `respond`, now or within `defer`. */
  onRequest(connection: RelayedConnection, frame: Frame): void
  /** Returns another body for the response, if it needs one. */
  onResponse(
    connection: RelayedConnection,
    request: RemotingCommand,
    response: RemotingCommand,
  ): Buffer | undefined
  onProgress(): void
  onProblem(connection: RelayedConnection, problem: string): void
  onClose(connection: RelayedConnection): void
}

interface Link {
  readonly socket: Socket
  readonly target: ForwardTarget
  readonly intake: FrameIntake
  /** The relay's own requests, by opaque. */
  readonly asked: Map<number, () => void>
  /** The opaques of the broker's requests, by those that the client sees. */
  readonly calls: Map<number, number>
  problem: string
}

export class RelayedConnection {
  readonly client: ForwardedClient
  /** The client has pulled or popped. */
  hasPolled = false
  /** The client has sent something for a broker. */
  isForwarded = false
  /** From now on the connection ends with that of its broker, which drains it. */
  isDraining = false
  readonly #socket: Socket
  readonly #owner: RelayOwner
  readonly #requests: MemoryAccount
  readonly #responses: MemoryAccount
  readonly #intake: FrameIntake
  readonly #pending: PendingRequests
  readonly #sending = new Standstill()
  readonly #reading = new Standstill()
  #link: Link | undefined
  #dialing: { readonly target: ForwardTarget; cancel(): void } | undefined
  /** The last broker that has closed the connection. */
  #lost: { readonly target: ForwardTarget; readonly atMs: number } | undefined
  #hasHadLink = false
  /** From `move` until the next broker has accepted. */
  #isMoving = false
  #spokeMs = 0
  #deferredCount = 0
  /** Until when a former leader may respond. Meanwhile it gets no further request. */
  #leavesAtMs: number | undefined
  #onIntroduced: () => void = () => {}
  #output: Buffer[] = []
  #outputChargedBytes = 0
  /** Since when the client has taken none of the responses that wait for it. */
  #unreadSinceMs: number | undefined
  #clientLeftMs: number | undefined
  #isClosed = false

  constructor(socket: Socket, client: ForwardedClient, owner: RelayOwner) {
    this.client = client
    this.#socket = socket
    this.#owner = owner
    this.#requests = new MemoryAccount(owner.requests, () => this.#intake.proceed())
    this.#responses = new MemoryAccount(owner.responses, () => this.#link?.intake.proceed(), true)
    this.#pending = new PendingRequests(owner, {
      respond: (request, response) => this.#queueOwn(request, response),
      release: (chargedBytes) => this.#requests.release(chargedBytes),
    })
    const events = {
      isFull: () => this.#deferredCount >= MAX_DEFERRED,
      onFrame: (frame: Frame) => this.#onClientFrame(frame),
      onBatch: () => this.flush(),
      onBroken: () => this.#giveUp('it sent bytes that are no remoting frame'),
      onException: this.fail,
      onEnd: () => this.#onClientLeft(),
    }
    this.#intake = new FrameIntake(socket, this.#requests, events, owner.nowMs)
    resetWhenKilled(socket)
    // 'close' follows an error.
    socket.on('error', () => {}).once('end', () => closeInOrder(socket))
    socket.setTimeout(FORWARDED_IDLE_MS, () => this.reset())
  }

  /** The broker owes a response other than that of a long poll. */
  get isBusy(): boolean {
    return this.#pending.isBusy(this.#owner.nowMs(), false)
  }

  /** Takes the bytes that were read to recognize the protocol. */
  start(first: Buffer): void {
    this.#socket.resume()
    this.#intake.feed(first)
  }

  /** Call `flush` afterwards, unless this happens in `onRequest`. */
  forward(frame: Frame): void {
    this.isForwarded = true
    this.#spokeMs = frame.arrivedMs
    this.hasPolled ||= LONG_POLL_CODES.has(frame.command.code)
    this.#pending.add(frame)
  }

  /** Call `flush` afterwards, unless this happens in `onRequest`. */
  respond({ command, chargedBytes }: Frame, response: RequestInit): void {
    this.#requests.release(chargedBytes)
    if (!isOneway(command)) this.#queueOwn(command, response)
  }

  /** Counts the owner's work on a request against this client's limit, until it has ended. */
  defer(work: Promise<void>): void {
    this.#deferredCount++
    void work.catch(this.fail).then(() => {
      if (this.#deferredCount-- === MAX_DEFERRED) this.#intake.proceed()
    })
  }

  /** Does whatever is possible now: leaves a former leader, dials, and writes to both sides. */
  flush(): void {
    try {
      if (!this.#isClosed) this.#flush()
    } catch (error) {
      this.fail(error)
    }
  }

  /** An exception in the work for this client costs only its connection. */
  readonly fail = (error: unknown): void => {
    const client = hostText(this.client.address, this.client.port)
    this.#owner.guard.contain(error, `the connection of ${client}`, { client })
    this.reset()
  }

  #flush(): void {
    const nowMs = this.#owner.nowMs()
    const leavesAtMs = this.#leavesAtMs
    if (leavesAtMs !== undefined && (nowMs >= leavesAtMs || !this.#pending.isBusy(nowMs, true))) {
      this.#unlink()
    }
    const link = this.#link
    if (link === undefined) this.#dial(nowMs)
    else if (this.#isOpen) this.#send(link, nowMs)
    this.#writeOutput(nowMs)
    if (this.#clientLeftMs !== undefined && this.#pending.waitingCount === 0) this.#close(true)
  }

  /**
   * Leaves the current broker when that has responded, or after `settleMs`. Resolves when the
   * owner's target knows the client, or the client is gone.
   */
  move(settleMs: number): Promise<void> {
    this.#onIntroduced()
    // It may have connected again, and its old requests must not overtake the new ones.
    if (this.#clientLeftMs !== undefined) this.reset()
    if (this.#isClosed) return Promise.resolve()
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#onIntroduced = resolve
    this.#isMoving = true
    if (this.#link !== undefined) this.#leavesAtMs ??= this.#owner.nowMs() + settleMs
    this.flush()
    return promise
  }

  /** Sends a request of the relay, also during a hold. Resolves when it has ended in any way. */
  ask(request: RequestInit): Promise<void> {
    const link = this.#link
    if (link === undefined) return Promise.resolve()
    const opaque = this.#pending.ownOpaque()
    try {
      link.socket.write(encodeCommand({ ...request, flag: 0, opaque }))
    } catch (error) {
      this.fail(error)
      return Promise.resolve()
    }
    return new Promise((resolve) => link.asked.set(opaque, resolve))
  }

  /** Call it regularly. */
  tick(nowMs: number): void {
    if (nowMs - (this.#clientLeftMs ?? nowMs) >= SLOW_CLIENT_MS) this.reset()
    else if (this.#requests.isInTheWay && this.#sendsTooSlowly(nowMs)) {
      this.#giveUp('its request arrives too slowly, and other clients wait for its memory')
    } else if (this.#readsTooSlowly(nowMs)) {
      this.#giveUp('it does not read its responses, and other clients wait for their memory')
    }
    if (this.#isClosed || (this.#pending.isEmpty && this.#leavesAtMs === undefined)) return
    // A broker that reads slowly is backpressure, and no reason to fail a request.
    const isHeld = this.#owner.holdsIndefinitely && this.#owner.isHolding()
    try {
      this.#pending.expire(nowMs, this.#isOpen || isHeld)
    } catch (error) {
      this.fail(error)
    }
    this.flush()
  }

  reset(): void {
    this.#close(false)
  }

  get #isOpen(): boolean {
    return this.#link !== undefined && this.#leavesAtMs === undefined && !this.#owner.isHolding()
  }

  #sendsTooSlowly(nowMs: number): boolean {
    const { partialSinceMs = nowMs, partialBytes } = this.#intake
    const stalledMs = this.#sending.lastsMs(partialBytes, nowMs)
    return isTooSlow(this.#requests, nowMs - partialSinceMs, stalledMs)
  }

  #readsTooSlowly(nowMs: number): boolean {
    const requests = this.#requests
    const responses = this.#responses
    // A response that cannot be read from the broker also keeps the memory of its request.
    const keepsRequests = responses.isBlocked && requests.isInTheWay
    if (this.#unreadSinceMs === undefined || !(keepsRequests || responses.isInTheWay)) return false
    const unreadMs = nowMs - this.#unreadSinceMs
    const stalledMs = this.#reading.lastsMs(sendProgressOf(this.#socket), nowMs)
    if (keepsRequests && isTooSlow(requests, unreadMs, stalledMs)) return true
    return responses.isInTheWay && isTooSlow(responses, unreadMs, stalledMs)
  }

  #dial(nowMs: number): void {
    const { dials } = this.#owner
    const mayDial = this.isForwarded && (this.#isMoving || !this.#owner.isHolding())
    const target = mayDial ? this.#owner.target() : undefined
    if (target !== undefined && target === this.#dialing?.target) return
    if (target === undefined || this.#dialing !== undefined) dials.leave(this)
    this.#dialing?.cancel()
    this.#dialing = undefined
    if (target === undefined || !dials.admits(this, this.#pending.urgency(nowMs))) return
    this.#dialing = {
      target,
      cancel: this.#owner.dial(target, this.client, (socket) => this.#onLinked(socket, target)),
    }
  }

  #onLinked(socket: Socket, target: ForwardTarget): void {
    const events = {
      onFrame: (frame: Frame) => this.#onBrokerFrame(link, frame),
      onBatch: () => {
        this.flush()
        this.#owner.onProgress()
      },
      onBroken: () => this.#giveUp('its broker sent bytes that are no remoting frame'),
      onException: this.fail,
      onEnd: () => this.#onBrokerLeft(link),
    }
    const intake = new FrameIntake(socket, this.#responses, events, this.#owner.nowMs)
    const link: Link = { socket, target, intake, asked: new Map(), calls: new Map(), problem: '' }
    socket.on('error', (error) => {
      link.problem ||= ` (${error.message})`
    })
    socket.on('drain', () => this.flush())
    this.#dialing = undefined
    this.#link = link
    const requests = this.#hasHadLink ? this.#owner.introduction(this) : []
    this.#hasHadLink = true
    this.#isMoving = false
    const introduced = Promise.all(requests.map((request) => this.ask(request)))
    void introduced.then(this.#onIntroduced)
    // The turn covers what the connection costs the broker: the handshake and the heartbeat.
    const endTurn = (): void => {
      if (this.#link === link) this.#owner.dials.leave(this)
    }
    if (requests.length === 0 && 'encrypted' in socket) socket.once('secureConnect', endTurn)
    else void introduced.then(endTurn)
    this.flush()
  }

  #send({ socket, asked }: Link, nowMs: number): void {
    if (this.#pending.waitingCount === 0 || socket.writableNeedDrain) return
    socket.cork()
    this.#pending.send(
      nowMs,
      (bytes) => socket.write(bytes),
      (opaque) => asked.has(opaque),
    )
    socket.uncork()
  }

  #onClientFrame(frame: Frame): void {
    const { command, chargedBytes } = frame
    if (!isResponse(command)) {
      this.#owner.onRequest(this, frame)
      return
    }
    const link = this.#link
    const opaque = link?.calls.get(command.opaque)
    const release = (): void => this.#requests.release(chargedBytes)
    link?.calls.delete(command.opaque)
    if (opaque === undefined) release()
    else link?.socket.write(encodeCommand({ ...command, opaque }), release)
  }

  #onBrokerFrame(link: Link, { command, bytes, chargedBytes }: Frame): void {
    const output = isResponse(command)
      ? this.#responseFor(link, command, bytes)
      : this.#callFor(link, command, bytes)
    if (output === undefined) this.#responses.release(chargedBytes)
    else {
      this.#output.push(output)
      this.#outputChargedBytes += chargedBytes
    }
  }

  #responseFor({ asked }: Link, response: RemotingCommand, bytes: Buffer): Buffer | undefined {
    asked.get(response.opaque)?.()
    if (asked.delete(response.opaque)) return undefined
    const request = this.#pending.complete(response.opaque)
    if (request === undefined) return undefined
    if (request === 'forgotten') return bytes
    const body = this.#owner.onResponse(this, request, response)
    if (isOneway(request)) return undefined
    if (body === undefined && request.opaque === response.opaque) return bytes
    return encodeCommand({ ...response, opaque: request.opaque, body: body ?? response.body })
  }

  /** Each broker numbers its requests from the start, so the client gets the relay's numbers. */
  #callFor({ calls }: Link, request: RemotingCommand, bytes: Buffer): Buffer {
    if (isOneway(request)) return bytes
    if (calls.size >= MAX_CALLS) calls.delete(calls.keys().next().value as number)
    const opaque = this.#pending.ownOpaque()
    calls.set(opaque, request.opaque)
    return encodeCommand({ ...request, opaque })
  }

  #queueOwn({ opaque }: RemotingCommand, response: RequestInit): void {
    this.#output.push(encodeCommand({ ...response, flag: RESPONSE_FLAG, opaque }))
  }

  #writeOutput(nowMs: number): void {
    if (this.#output.length === 0) return
    const socket = this.#socket
    const output = this.#output
    const chargedBytes = this.#outputChargedBytes
    this.#output = []
    this.#outputChargedBytes = 0
    if (!socket.writable) {
      this.#responses.release(chargedBytes)
      return
    }
    this.#unreadSinceMs ??= nowMs
    socket.write(output.length === 1 ? (output[0] as Buffer) : Buffer.concat(output), () => {
      this.#unreadSinceMs = socket.writableLength > 0 ? this.#owner.nowMs() : undefined
      this.#responses.release(chargedBytes)
    })
    if (socket.writableLength > this.#responses.heldBytes + MAX_UNCHARGED_BYTES) {
      this.#giveUp('it does not read its responses')
    }
  }

  #onBrokerLeft({ target, problem }: Link): void {
    const nowMs = this.#owner.nowMs()
    const isRejected = this.#lost?.target === target && nowMs - this.#lost.atMs < REJECTION_MS
    this.#lost = { target, atMs: nowMs }
    if (isRejected) this.#giveUp(`the leader keeps closing it${problem}; see the leader's log`)
    else if (this.isDraining || this.#clientLeftMs !== undefined || !confirmsLeading(target)) {
      this.reset()
    } else {
      this.#unlink()
      this.flush()
      this.#owner.onProgress()
    }
  }

  #unlink(isOrderly = false): void {
    const link = this.#link
    this.#link = undefined
    this.#leavesAtMs = undefined
    if (link === undefined) return
    this.#owner.dials.leave(this)
    link.intake.close()
    for (const resolve of link.asked.values()) resolve()
    if (!this.#isClosed) this.#pending.onBrokerLost()
    if (this.#pending.isEmpty && this.#owner.nowMs() - this.#spokeMs >= ABSENT_CLIENT_MS) {
      this.isForwarded = false
      this.#onIntroduced()
    }
    if (!isOrderly) {
      reset(link.socket)
      return
    }
    // The client's last requests may be one-way messages, which still have to reach the broker.
    closeInOrder(link.socket)
    link.socket.resume().end()
    link.socket.setTimeout(SLOW_CLIENT_MS, () => link.socket.destroy())
  }

  /** Its last requests are still sent, unless a failover has delayed them. */
  #onClientLeft(): void {
    const owner = this.#owner
    this.#clientLeftMs = owner.nowMs()
    const isBetweenBrokers = this.#isMoving || (this.#hasHadLink && this.#link === undefined)
    const isLeaderless = owner.target() === undefined
    if (isBetweenBrokers || isLeaderless) this.#close(true)
    else this.flush()
  }

  #giveUp(problem: string): void {
    if (!this.#isClosed) this.#owner.onProblem(this, problem)
    this.reset()
  }

  #close(isOrderly: boolean): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#writeOutput(this.#owner.nowMs())
    this.#dialing?.cancel()
    this.#owner.dials.leave(this)
    this.#unlink(isOrderly)
    this.#intake.close()
    this.#requests.close()
    this.#responses.close()
    // A TLS socket passes its last responses to the kernel only at the end of the turn.
    setImmediate(reset, this.#socket)
    this.#onIntroduced()
    this.#owner.onClose(this)
  }
}

/** For a client whose frame has been in the way for `frameMs`, and has not moved for `stalledMs`. */
function isTooSlow(account: MemoryAccount, frameMs: number, stalledMs: number): boolean {
  if (frameMs >= SLOW_CLIENT_MS) return true
  return Math.min(frameMs, stalledMs) >= STUCK_MEMORY_MS && account.isBlocking
}
