/**
 * Takes frames of clients: a request goes to the handler for its code, an answer to the call that
 * waits for it. Whatever a handler throws becomes an answer. Invariant: on a protected broker no
 * handler sees a request that the access gate has not admitted.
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
import { isRelayed, relayedFrom } from './access/client-host.ts'
import type { BrokerContext, Handler } from './context/context.ts'
import { failureAnswer } from './context/failures.ts'
import type { Answer, BrokerRequest } from './context/request.ts'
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
    const from = { isRelayed: isRelayed(command), relayedFrom: relayedFrom(command) }
    const answer = this.#handle({ ticket, code, version, language, ext, body, ...from }, command)
    if (answer !== undefined) this.#context.answer(ticket, answer)
    requestTimes.handled()
  }

  /** Gives a request to its handler, if its user has the right to it. */
  #handle(request: BrokerRequest, command: ClientCommand): Answer | undefined {
    const { access } = this.#context
    try {
      if (access === undefined) return this.#answer(request)
      const signed = isGrpcCall(request.code) ? withSignature(request, this.#context) : request
      return this.#answer({ ...signed, caller: access.gate.admit(signed, command) })
    } catch (error) {
      return failureAnswer(this.#context, error)
    }
  }

  #answer(request: BrokerRequest): Answer | undefined {
    const handler = this.#handlers.get(request.code)
    if (handler !== undefined) return handler(request, this.#context)
    const remark = notSupportedRemark(request.code)
    return { code: ResponseCode.REQUEST_CODE_NOT_SUPPORTED, remark }
  }

  /** Without a header it is not known which request to answer; Apache's broker closes, too. */
  #closeUnreadable(connectionId: number, error: unknown): void {
    const { connections, port, log } = this.#context
    const reason = error instanceof LedgerError ? error.message : String(error)
    log(`${connections.addressOf(connectionId)}: ${reason}; the connection is closed`)
    port.close(connectionId)
  }
}
