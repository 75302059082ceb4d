/**
 * Requests from the broker to clients. Invariant: every call completes exactly once: with the
 * client's response, at its deadline, or when the connection closes.
 */
import type { Clock } from '@ringledger/base'
import { type RemotingCommand, ResponseCode } from '@ringledger/protocol'
import { type Deadlined, DeadlineHeap } from '../../../shared/collections/deadline-heap.ts'
import type { CorePort } from '../../../shared/core-port-api.ts'
import { requestFrame } from '../../../shared/response-frames.ts'
import type { BrokerService } from '../context/broker-service.ts'
import type { Connections } from './connections.ts'

export interface ClientCall {
  readonly code: number
  readonly ext: Readonly<Record<string, string>>
  readonly body?: Buffer
  readonly timeoutMs: number
}

export type ClientResponse = Pick<RemotingCommand, 'opaque' | 'code' | 'ext' | 'body' | 'remark'>

/** Undefined: the call timed out, or the connection closed. */
export type OnClientResponse = (response: ClientResponse | undefined) => void

export interface ClientRequest {
  readonly code: number
  readonly opaque: number
  readonly ext: Readonly<Record<string, string>>
  readonly body: Buffer
}

/** Translates a request to the client's protocol; undefined if that has no equivalent. */
export type ForClient = (connectionId: number, request: ClientRequest) => ClientRequest | undefined

const NO_BODY = Buffer.alloc(0)

interface PendingCall extends Deadlined {
  readonly connectionId: number
  readonly opaque: number
  readonly onResponse: OnClientResponse
}

const MAX_CALLS = 10_000
const UNKNOWN = {
  code: ResponseCode.REQUEST_CODE_NOT_SUPPORTED,
  ext: {},
  body: NO_BODY,
  remark: 'the client does not support this request',
}
const MAX_OPAQUE = 0x7fff_ffff

export interface ClientCallsDependencies {
  readonly port: Pick<CorePort, 'send'>
  readonly clock: Clock
  readonly connections: Pick<Connections, 'has'>
}

export class ClientCalls implements BrokerService {
  readonly runsOn = 'every node'
  readonly #dependencies: ClientCallsDependencies
  readonly #calls = new Map<number, PendingCall>()
  readonly #deadlines = new DeadlineHeap<PendingCall>()
  #lastOpaque = 0
  /** Set once, by the gRPC service. */
  forClient: ForClient = (_connectionId, request) => request
  speaksGrpc: (connectionId: number) => boolean = () => false

  constructor(dependencies: ClientCallsDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Sends a request to a client and calls back once. The response body is valid only during the
   * callback. False: nothing was sent.
   */
  call(connectionId: number, call: ClientCall, onResponse: OnClientResponse): boolean {
    const { port, clock, connections } = this.#dependencies
    if (!connections.has(connectionId) || this.#calls.size >= MAX_CALLS) return false
    const opaque = this.#nextOpaque()
    const deadlineMs = clock.monotonicMs() + call.timeoutMs
    const pending: PendingCall = { connectionId, opaque, deadlineMs, heapIndex: -1, onResponse }
    this.#calls.set(opaque, pending)
    this.#deadlines.add(pending)
    const { code, ext, body = NO_BODY } = call
    const request = this.forClient(connectionId, { code, opaque, ext, body })
    if (request === undefined) {
      this.#end(pending, { ...UNKNOWN, opaque })
      return true
    }
    port.send(connectionId, requestFrame(request.code, opaque, false, request.ext, request.body))
    return true
  }

  /** Sends a one-way request. */
  notify(
    connectionId: number,
    code: number,
    ext: Readonly<Record<string, string>>,
    body: Buffer = NO_BODY,
  ): void {
    const opaque = this.#nextOpaque()
    const request = this.forClient(connectionId, { code, opaque, ext, body })
    if (request === undefined) return
    const frame = requestFrame(request.code, opaque, true, request.ext, request.body)
    this.#dependencies.port.send(connectionId, frame)
  }

  /** Handles a client's response; an unexpected one is ignored. */
  onResponse(connectionId: number, response: ClientResponse): void {
    const call = this.#calls.get(response.opaque)
    if (call?.connectionId !== connectionId) return
    this.#end(call, response)
  }

  get nextMs(): number {
    return this.#deadlines.nextMs
  }

  duty(nowMs: number): boolean {
    let due = this.#deadlines.takeDue(nowMs)
    if (due === undefined) return false
    while (due !== undefined) {
      this.#end(due, undefined)
      due = this.#deadlines.takeDue(nowMs)
    }
    return true
  }

  onClosed(connectionId: number): void {
    for (const call of [...this.#calls.values()]) {
      if (call.connectionId === connectionId) this.#end(call, undefined)
    }
  }

  #end(call: PendingCall, response: ClientResponse | undefined): void {
    this.#calls.delete(call.opaque)
    this.#deadlines.remove(call)
    call.onResponse(response)
  }

  #nextOpaque(): number {
    this.#lastOpaque = (this.#lastOpaque + 1) & MAX_OPAQUE
    return this.#lastOpaque
  }
}

/** The tables that tools expect, for a client that cannot fill them. */
export const EMPTY_RUNNING_INFO: object = {
  properties: {},
  subscriptionSet: [],
  mqTable: {},
  statusTable: {},
}
