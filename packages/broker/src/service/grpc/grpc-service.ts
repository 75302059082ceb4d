/**
 * Handles the gRPC calls of RocketMQ 5 clients. The thread that owns the client's socket passes
 * each call here as a `GRPC_CALL` request, and forwards it if the response names other broker
 * groups. Invariant: a call has exactly the permissions of the user who signed it.
 */

import { GrpcCode, namedStatus, OK } from '@ringledger/grpc'
import { RequestCode } from '@ringledger/protocol'
import { LinkedList } from '../../shared/collections/linked-list.ts'
import type { PoppedFrame } from '../../shared/pop/popped-frames.ts'
import type { BrokerService } from '../common/context/broker-service.ts'
import type { BrokerRequest, PreparedHandler, Ticket } from '../common/context/request.ts'
import { acknowledge, changeInvisibleTime, forwardMessage } from './acknowledgements.ts'
import { asCommand } from './broker-commands.ts'
import { GrpcClients, syncLiteSubscription } from './clients.ts'
import type { GrpcContext, Handler } from './context.ts'
import { GrpcCall, type Operations } from './grpc-call.ts'
import { adoptLeases } from './leases.ts'
import { admitReceive, deliverCopies, isUnordered, Receive, Receiver } from './receives.ts'
import { queryAssignment, queryRoute } from './routes.ts'
import { endTransaction, recallMessage, sendMessage } from './sends.ts'

type CallHandler = (call: GrpcCall, service: GrpcService) => void

const NO_BODY = Buffer.alloc(0)

export class GrpcService implements BrokerService {
  readonly runsOn = 'every node'
  readonly nextMs: number = Number.POSITIVE_INFINITY
  readonly #context: GrpcContext
  readonly #clients = new GrpcClients()
  /** Pending receives, by connection. */
  readonly #receiving = new Map<number, LinkedList<Receive>>()
  readonly #operations: Operations
  /** By method name. */
  static readonly calls: ReadonlyMap<string, CallHandler> = new Map<string, CallHandler>([
    ['QueryRoute', (call, service) => queryRoute(call, service.#clients)],
    ['QueryAssignment', queryAssignment],
    ['SendMessage', sendMessage],
    ['ReceiveMessage', (call, service) => service.#receive(call)],
    ['AckMessage', acknowledge],
    ['ChangeInvisibleDuration', changeInvisibleTime],
    ['ForwardMessageToDeadLetterQueue', forwardMessage],
    ['EndTransaction', endTransaction],
    ['RecallMessage', recallMessage],
    ['SyncLiteSubscription', syncLiteSubscription],
    ['AdoptHolds', adoptLeases],
    ['Cancel', (call, service) => service.#cancel(call)],
    ['Telemetry', (call, service) => service.#clients.telemetry(call)],
    ['Heartbeat', (call, service) => service.#clients.heartbeat(call)],
    ['NotifyClientTermination', (call, service) => service.#clients.terminate(call)],
  ])

  readonly handlers: ReadonlyMap<number, Handler> = new Map<number, Handler>([
    [RequestCode.GRPC_CALL, (request) => this.#onCall(request)],
    [RequestCode.GRPC_CALL_FOR_LEADER, (request) => this.#onCall(request)],
  ])

  constructor(context: GrpcContext, operations: Operations) {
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
    for (const { call } of this.#receiving.get(connectionId)?.items() ?? []) call.isCancelled = true
    this.#receiving.delete(connectionId)
  }

  /** The socket's thread could not send the messages of a receive. */
  onReturned(connectionId: number, popped: PoppedFrame): void {
    const { recipient } = popped
    const { opaque, language, topic, group } = recipient
    const code = RequestCode.GRPC_CALL_FOR_LEADER
    const ticket = { connectionId, opaque, oneWay: false, code }
    const request = { ticket, code, version: 0, language, ext: { language }, body: NO_BODY }
    const call = new GrpcCall(request, this.#context, this.#operations)
    call.setSubject(RequestCode.POP_MESSAGE, topic, group)
    call.isCancelled = !this.#context.connections.has(connectionId)
    this.#operations.pop.popped.noteDoubt(recipient)
    deliverCopies(call, recipient, popped)
  }

  #receive(call: GrpcCall): void {
    const wanted = call.decode('ReceiveMessageRequest')
    const code = admitReceive(call, wanted)
    const { ticket, ext, timeoutMs, grantPrepared } = call.request
    const receiver = new Receiver(call, wanted, code)
    if (isUnordered(call, wanted, code)) grantPrepared?.(this.#handlerOf(receiver))
    const leftMs = timeoutMs ?? Number(ext.timeoutMs ?? Number.POSITIVE_INFINITY)
    new Receive(receiver, ticket, leftMs, this.#pendingOf(ticket), call).start()
  }

  #handlerOf(receiver: Receiver): PreparedHandler {
    return (ticket, { timeMs }) => {
      new Receive(receiver, ticket, timeMs, this.#pendingOf(ticket)).start()
      return true
    }
  }

  #pendingOf({ connectionId }: Ticket): LinkedList<Receive> {
    let pending = this.#receiving.get(connectionId)
    if (pending === undefined) {
      pending = new LinkedList()
      this.#receiving.set(connectionId, pending)
    }
    return pending
  }

  /** The client cancelled the call, so no messages are delivered for it. */
  #cancel(call: GrpcCall): void {
    const { ticket, ext } = call.request
    const opaque = Number(ext.callOpaque)
    const waiting = this.#receiving
      .get(ticket.connectionId)
      ?.find(({ ticket: own, receiver }) =>
        own.isFromRecord
          ? own.opaque === opaque
          : receiver.request.ext.callName === (ext.callName ?? ''),
      )
    if (waiting !== undefined) {
      waiting.call.isCancelled = true
      if (this.#context.longPolls.cancel(waiting)) waiting.call.respond(NO_BODY)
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
