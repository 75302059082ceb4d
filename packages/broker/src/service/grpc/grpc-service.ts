/**
 * Handles the gRPC calls of RocketMQ 5 clients. The thread that owns the client's socket passes
 * each call here as a `GRPC_CALL` request, and forwards it if the response names other broker
 * groups. Invariant: a call has exactly the permissions of the user who signed it.
 */
import { RequestCode } from '@ringledger/protocol'
import { GrpcCode, namedStatus, OK } from '../../shared/grpc/status.ts'
import type { BrokerService } from '../context/broker-service.ts'
import type { BrokerContext, Handler } from '../context/context.ts'
import type { BrokerRequest } from '../context/request.ts'
import { acknowledge, changeInvisibleTime, forwardMessage } from './acknowledgements.ts'
import { asCommand } from './broker-commands.ts'
import { GrpcClients, syncLiteSubscription } from './clients.ts'
import { GrpcCall, type Operations } from './grpc-call.ts'
import { receiveMessage } from './receives.ts'
import { queryAssignment, queryRoute } from './routes.ts'
import { endTransaction, recallMessage, sendMessage } from './sends.ts'

type CallHandler = (call: GrpcCall, service: GrpcService) => void

export class GrpcService implements BrokerService {
  readonly runsOn = 'every node'
  readonly nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: BrokerContext
  readonly #clients = new GrpcClients()
  /** Pending receives, by connection and the name that the client's replica assigned. */
  readonly #receiving = new Map<number, Map<string, GrpcCall>>()
  readonly #operations: Operations
  /** By method name. */
  static readonly calls: ReadonlyMap<string, CallHandler> = new Map<string, CallHandler>([
    ['QueryRoute', queryRoute],
    ['QueryAssignment', queryAssignment],
    ['SendMessage', sendMessage],
    ['ReceiveMessage', (call, service) => service.#receive(call)],
    ['AckMessage', acknowledge],
    ['ChangeInvisibleDuration', changeInvisibleTime],
    ['ForwardMessageToDeadLetterQueue', forwardMessage],
    ['EndTransaction', endTransaction],
    ['RecallMessage', recallMessage],
    ['SyncLiteSubscription', syncLiteSubscription],
    ['Cancel', (call, service) => service.#cancel(call)],
    ['Telemetry', (call, service) => service.#clients.telemetry(call)],
    ['Heartbeat', (call, service) => service.#clients.heartbeat(call)],
    ['NotifyClientTermination', (call, service) => service.#clients.terminate(call)],
  ])

  readonly handlers: ReadonlyMap<number, Handler> = new Map<number, Handler>([
    [RequestCode.GRPC_CALL, (request) => this.#onCall(request)],
    [RequestCode.GRPC_CALL_FOR_LEADER, (request) => this.#onCall(request)],
  ])

  constructor(context: BrokerContext, operations: Operations) {
    this.#context = context
    this.#operations = operations
    context.calls.speaksGrpc = (connectionId) => this.#clients.has(connectionId)
    context.calls.forClient = (connectionId, request) => {
      if (!this.#clients.has(connectionId)) return request
      return asCommand(request, context.settings.brokerName, (to) =>
        this.#clients.find(connectionId, ({ id, membership }) =>
          'topic' in to ? membership.topics.includes(to.topic) : id === to.clientId,
        ),
      )
    }
  }

  get clientCount(): number {
    return this.#clients.size
  }

  /** The connections of gRPC producers. */
  get producers(): ReadonlySet<number> {
    return this.#clients.producers
  }

  duty(): boolean {
    return false
  }

  /** The connection belongs to a client, or to a follower that forwarded calls. */
  onClosed(connectionId: number): void {
    this.#clients.onClosed(connectionId)
    for (const call of this.#receiving.get(connectionId)?.values() ?? []) call.isCancelled = true
    this.#receiving.delete(connectionId)
  }

  #receive(call: GrpcCall): void {
    const { ticket, ext } = call.request
    const { callName } = ext
    if (callName !== undefined) {
      const calls = this.#receiving.get(ticket.connectionId) ?? new Map<string, GrpcCall>()
      this.#receiving.set(ticket.connectionId, calls.set(callName, call))
      call.onEnd = () => {
        if (!calls.delete(callName) || calls.size > 0) return
        this.#receiving.delete(ticket.connectionId)
      }
    }
    receiveMessage(call)
  }

  /** The client cancelled the call, so no messages are delivered for it. */
  #cancel(call: GrpcCall): void {
    const { ticket, ext } = call.request
    const waiting = this.#receiving.get(ticket.connectionId)?.get(ext.callName ?? '')
    if (waiting !== undefined) {
      waiting.isCancelled = true
      const { held, popLongPolls } = this.#context
      const { poll } = waiting
      if (poll !== undefined && (popLongPolls.cancel(poll) || held.cancel(poll))) {
        waiting.respond(Buffer.alloc(0))
      }
    }
    call.reply(OK)
  }

  #onCall(request: BrokerRequest): undefined {
    const call = new GrpcCall(request, this.#context, this.#operations)
    const { method = '' } = request.ext
    const handler = GrpcService.calls.get(method)
    try {
      if (handler !== undefined) handler(call, this)
      else
        call.reply(namedStatus(GrpcCode.NOT_IMPLEMENTED, `the method ${method} is not implemented`))
    } catch (error) {
      call.fail(error)
    }
  }
}
