/**
 * Routes client frames: a request to the handler for its code, a response to the pending call. An
 * error that a handler throws becomes the response. Invariant: with authentication, no handler sees
 * a request that the access gate has not admitted, or that no prepared request covers.
 */

import { LedgerError } from '@ringledger/base'
import {
  codesWhere,
  decodeCommand,
  isOneway,
  isResponse,
  notSupportedRemark,
  REPEATED_FLAG,
  type RemotingCommand,
  ResponseCode,
} from '@ringledger/protocol'
import { CallRecordReader, type OnCall } from '../shared/grpc/call-records.ts'
import {
  ignoresFailure,
  isGrpcCall,
  isSend,
  RETURNED_FLAG,
  wasForwarded,
} from '../shared/leader-requests.ts'
import type { PreparedCall } from '../shared/pop/prepared-calls.ts'
import type { ClientCommand } from './access/access-gate.ts'
import type { PreparedRequests, Proof } from './access/prepared-requests.ts'
import { afterReads } from './common/context/after-reads.ts'
import { clientRoleOf, topicIn } from './common/context/client-subject.ts'
import { failureResponse } from './common/context/failures.ts'
import type { BrokerRequest, Caller, Response, Ticket } from './common/context/request.ts'
import type { WholeContext } from './create-context.ts'
import { CallSignatures } from './grpc/call-signature.ts'
import type { Handler } from './registry.ts'

/** Their permission depends on the topic of a stored message, which may have to be fetched. */
const READS_TO_ADMIT = codesWhere(({ reads }) => reads === 'gate' || reads === 'gate+attempt')

/** The router fills in who signed it. */
type NewRequest = { -readonly [Name in keyof BrokerRequest]: BrokerRequest[Name] }

type RoutedCommand = ClientCommand & Pick<RemotingCommand, 'code' | 'version' | 'language'>

interface ProvenCall {
  readonly call: PreparedCall
  readonly proof: Proof
}

export class RequestRouter {
  /** The frames of this round that contained only prepared requests, all of them served. */
  preparedFrameCount = 0
  /** When the first of those requests arrived. Reading the clock costs as much as serving one. */
  #preparedReceivedMs: number | undefined
  readonly #preparedRequests: PreparedRequests
  readonly #context: WholeContext
  readonly #handlers: ReadonlyMap<number, Handler>
  readonly #callSignatures = new CallSignatures()
  /** By connection. */
  readonly #callReaders = new Map<number, CallRecordReader>()

  constructor(
    context: WholeContext,
    handlers: ReadonlyMap<number, Handler>,
    preparedRequests: PreparedRequests,
  ) {
    this.#preparedRequests = preparedRequests
    this.#context = context
    this.#handlers = handlers
  }

  beginRound(): void {
    this.preparedFrameCount = 0
    this.#preparedReceivedMs = undefined
  }

  onPreparedCall(
    connectionId: number,
    frame: Buffer,
    start: number,
    end: number,
    call: PreparedCall,
  ): void {
    if (this.#servePrepared(connectionId, call, call.signerId)) this.preparedFrameCount += 1
    else this.onFrame(connectionId, frame.subarray(start, end), { call, proof: call.signerId })
  }

  onFrame(connectionId: number, frame: Buffer, prepared?: ProvenCall): void {
    let command: RemotingCommand
    try {
      command = decodeCommand(frame)
      // The ring is reused while such a request waits.
      if (this.#readsToAdmit(command.code)) command = decodeCommand(Buffer.from(frame))
    } catch (error) {
      this.#closeUnreadable(connectionId, error)
      return
    }
    if (isResponse(command)) {
      this.#context.calls.onResponse(connectionId, command)
      return
    }
    const { code, opaque } = command
    const ticket = {
      connectionId,
      opaque,
      oneWay: isOneway(command),
      code,
      ignoresFailure: ignoresFailure(command),
      isRepeated: (command.flag & REPEATED_FLAG) !== 0,
      receivedMs: this.#context.clock.monotonicMs(),
      frame: isSend(code) && (command.flag & RETURNED_FLAG) === 0 ? copyOf(frame) : undefined,
      topic: undefined,
      group: undefined,
    }
    this.#route(ticket, command, command.body, prepared)
  }

  /** Returns the number of calls. */
  onCalls(connectionId: number, record: Buffer, start: number, end: number): number {
    let reader = this.#callReaders.get(connectionId)
    if (reader === undefined) {
      reader = new CallRecordReader()
      this.#callReaders.set(connectionId, reader)
    }
    let receivedMs: number | undefined
    const onCall: OnCall = (command, opaque, body, call) => {
      const { code } = command
      receivedMs ??= this.#context.clock.monotonicMs()
      const ticket = { connectionId, opaque, oneWay: false, code, receivedMs, isFromRecord: true }
      this.#route(ticket, command, body, call && { call, proof: reader.client })
    }
    const count = reader.read(record, start, end, onCall, (call) =>
      this.#servePrepared(connectionId, call, reader.client),
    )
    if (receivedMs === undefined) this.preparedFrameCount += 1
    return count
  }

  onClosed(connectionId: number): void {
    this.#callReaders.delete(connectionId)
  }

  /** False: the request must take the ordinary path. */
  #servePrepared(connectionId: number, call: PreparedCall, proof: Proof): boolean {
    const prepared = this.#preparedRequests.find(connectionId, call.number, proof)
    if (prepared === undefined) return false
    const { clock, requestTimes } = this.#context
    this.#preparedReceivedMs ??= clock.monotonicMs()
    const ticket = {
      connectionId,
      opaque: call.opaque,
      oneWay: false,
      code: prepared.code,
      receivedMs: this.#preparedReceivedMs,
      isFromRecord: typeof proof !== 'number',
      topic: undefined,
      group: undefined,
    }
    requestTimes.handling(ticket)
    try {
      return prepared.serve(ticket, call)
    } catch (error) {
      this.#context.respond(ticket, failureResponse(this.#context, error))
      return true
    } finally {
      requestTimes.handled()
    }
  }

  #route(ticket: Ticket, command: RoutedCommand, body: Buffer, prepared?: ProvenCall): void {
    const { requestTimes } = this.#context
    const { code, version, language, ext } = command
    requestTimes.handling(ticket)
    const request = {
      ticket,
      code,
      version,
      language,
      ext,
      body,
      isForwarded: wasForwarded(command),
      callSigner: undefined,
      caller: undefined,
      timeoutMs: ticket.isFromRecord ? prepared?.call.timeMs : undefined,
      grantPrepared: undefined,
    }
    const response = this.#handle(request, command, prepared)
    if (response !== undefined) this.#context.respond(ticket, response)
    requestTimes.handled()
  }

  /** Passes a request to its handler, if its user has the permission. */
  #handle(
    request: NewRequest,
    command: ClientCommand,
    prepared?: ProvenCall,
  ): Response | undefined {
    const { access } = this.#context
    try {
      if (access === undefined) return this.#dispatch(request, prepared)
      if (isGrpcCall(request.code)) {
        request.callSigner = this.#callSignatures.signerOf(request, access.gate)
      }
      const admit = (): Caller | undefined => access.gate.admit(request, command)
      const dispatch = (caller: Caller | undefined): Response | undefined => {
        request.caller = caller
        return this.#dispatch(request, prepared)
      }
      if (this.#readsToAdmit(request.code)) {
        return afterReads(this.#context, request.ticket, admit, dispatch)
      }
      return dispatch(this.#context.store.reads.blocking('administration', admit))
    } catch (error) {
      return failureResponse(this.#context, error)
    }
  }

  #readsToAdmit(code: number): boolean {
    return this.#context.access !== undefined && READS_TO_ADMIT.has(code)
  }

  #dispatch(request: NewRequest, prepared: ProvenCall | undefined): Response | undefined {
    if (prepared !== undefined) {
      const { call, proof } = prepared
      request.grantPrepared = this.#preparedRequests.onAdmitted(request, call.number, proof)
      // A gRPC signature changes every second, and only its first call needs the gate.
      const mayBeNew = request.callSigner !== undefined
      if (mayBeNew && this.#servePrepared(request.ticket.connectionId, call, proof))
        return undefined
    }
    if (clientRoleOf(request.code) !== undefined) {
      request.ticket.topic = topicIn(request)
      request.ticket.group = request.ext.consumerGroup
    }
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
    if (!(error instanceof LedgerError)) throw error
    const reason = error.message
    const client = connections.addressOf(connectionId)
    log(`closed the connection of ${client}: ${reason}`, 'network.bad_frame', { client })
    port.close(connectionId)
  }
}

/** `Buffer.from` copies unaligned shared memory byte by byte. */
function copyOf(frame: Buffer): Buffer {
  const copy = Buffer.allocUnsafe(frame.length)
  frame.copy(copy)
  return copy
}
