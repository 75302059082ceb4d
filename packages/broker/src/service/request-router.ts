/**
 * Routes client frames: a request to the handler for its code, a response to the pending call. An
 * error that a handler throws becomes the response. Invariant: with authentication, no handler sees
 * a request that the access gate has not admitted.
 */
import { LedgerError } from '@ringledger/base'
import {
  decodeCommand,
  isOneway,
  isResponse,
  notSupportedRemark,
  type RemotingCommand,
  ResponseCode,
} from '@ringledger/protocol'
import { ignoresFailure, isGrpcCall } from '../shared/leader-requests.ts'
import type { ClientCommand } from './access/access-gate.ts'
import { forwardedFrom, isForwarded } from './access/client-host.ts'
import type { BrokerContext, Handler } from './context/context.ts'
import { failureResponse } from './context/failures.ts'
import type { BrokerRequest, Response } from './context/request.ts'
import { withSignature } from './grpc/call-signature.ts'

export class RequestRouter {
  readonly #context: BrokerContext
  readonly #handlers: ReadonlyMap<number, Handler>

  constructor(context: BrokerContext, handlers: ReadonlyMap<number, Handler>) {
    this.#context = context
    this.#handlers = handlers
  }

  onFrame(connectionId: number, frame: Buffer): void {
    let command: RemotingCommand
    try {
      command = decodeCommand(frame)
    } catch (error) {
      this.#closeUnreadable(connectionId, error)
      return
    }
    if (isResponse(command)) {
      this.#context.calls.onAnswer(connectionId, command)
      return
    }
    const { clock, requestTimes } = this.#context
    const { code, opaque, version, language, ext, body } = command
    const ticket = {
      connectionId,
      opaque,
      oneWay: isOneway(command),
      code,
      ignoresFailure: ignoresFailure(command),
      receivedMs: clock.monotonicMs(),
    }
    requestTimes.handling(ticket)
    const from = { isForwarded: isForwarded(command), forwardedFrom: forwardedFrom(command) }
    const response = this.#handle({ ticket, code, version, language, ext, body, ...from }, command)
    if (response !== undefined) this.#context.answer(ticket, response)
    requestTimes.handled()
  }

  /** Passes a request to its handler, if its user has the permission. */
  #handle(request: BrokerRequest, command: ClientCommand): Response | undefined {
    const { access } = this.#context
    try {
      if (access === undefined) return this.#dispatch(request)
      const signed = isGrpcCall(request.code) ? withSignature(request, this.#context) : request
      return this.#dispatch({ ...signed, caller: access.gate.admit(signed, command) })
    } catch (error) {
      return failureResponse(this.#context, error)
    }
  }

  #dispatch(request: BrokerRequest): Response | undefined {
    const handler = this.#handlers.get(request.code)
    if (handler !== undefined) return handler(request, this.#context)
    const remark = notSupportedRemark(request.code)
    return { code: ResponseCode.REQUEST_CODE_NOT_SUPPORTED, remark }
  }

  /**
   * Without a header there is no request to respond to. Apache's broker also closes the connection.
   */
  #closeUnreadable(connectionId: number, error: unknown): void {
    const { connections, port, log } = this.#context
    const reason = error instanceof LedgerError ? error.message : String(error)
    const client = connections.addressOf(connectionId)
    log(`closed the connection of ${client}: ${reason}`, 'network.bad_frame', { client })
    port.close(connectionId)
  }
}
