/**
 * A gRPC call on the broker thread: an admitted request whose body is the client's message. Its
 * handler authorizes the resources that it accesses, and uses the same typed operations as the
 * remoting handlers. Invariant: a call gets at most one response.
 */

import type { Need } from '@ringledger/acl'
import {
  framed,
  GrpcCode,
  GrpcError,
  type MessageName,
  namedStatus,
  OK,
  type Proto,
  proto,
  type Status,
  statusOf,
} from '@ringledger/grpc'
import { groupNameProblem, ResponseCode, topicNameProblem } from '@ringledger/protocol'
import { routesListReplicas } from '@ringledger/settings'
import { type Link, unlink } from '../../shared/collections/linked-list.ts'
import { clientKeyOf, type Forwarding, Hop, holderOf } from '../../shared/grpc/call-header.ts'
import {
  authorize,
  consumerGroupNeed,
  type RequestOrigin,
  topicNeed,
} from '../common/context/authorize.ts'
import { type BrokerRequest, RequestError, type Response } from '../common/context/request.ts'
import type { PopOperations } from '../consuming/api.ts'
import type { ProducingServices } from '../producing/api.ts'
import type { GrpcContext } from './context.ts'

/** The operations that belong to a service; the others are functions of the context. */
export interface Operations extends PopOperations {
  readonly transactions: ProducingServices['transactions']
}

type Ext = Readonly<Record<string, string>>

/** Every renewal has it in its record. */
const MAX_HOLDER_LENGTH = 512
const NO_BODY = Buffer.alloc(0)
const OK_BODY = framed('Response', { status: OK })

export class GrpcCall {
  readonly context: GrpcContext
  readonly operations: Operations
  readonly request: BrokerRequest
  /** The client no longer waits for the response. */
  isCancelled = false
  /** Its place among the pending receives of its connection. */
  link: Link<unknown> | undefined
  #forwarding: Forwarding | undefined
  #hasResponded = false
  /** The equivalent remoting request and the names under which a failure is recorded, if it is. */
  #code: number | undefined
  #topic: string | undefined
  #group: string | undefined

  constructor(request: BrokerRequest, context: GrpcContext, operations: Operations) {
    this.request = request
    this.context = context
    this.operations = operations
  }

  get clientId(): string {
    const { clientId } = this.request.ext
    if (clientId) return clientId
    throw new GrpcError(GrpcCode.CLIENT_ID_REQUIRED, 'the header x-mq-client-id is missing')
  }

  get clientKey(): string {
    return clientKeyOf({ ...this.request.ext, clientId: this.clientId })
  }

  /**
   * The client as the holder of messages. It acknowledges one only at the endpoint that it came
   * from, so a lease lasts only while that leads here. Undefined: the endpoint is one replica's
   * host name, and ends with that replica.
   */
  get holder(): string | undefined {
    const { groupAddress } = this.context.settings
    if (groupAddress === '' && !routesListReplicas(this.context.settings)) return undefined
    const holder = holderOf(this.clientKey, groupAddress)
    return holder.length > MAX_HOLDER_LENGTH ? undefined : holder
  }

  get mayForward(): boolean {
    return this.request.ext.hop === Hop.FIRST
  }

  /** Valid only until the call's handler returns, as are fields of the type `bytes`. */
  decode<Name extends MessageName>(name: Name): Proto<Name> {
    return proto.decode(name, this.request.body)
  }

  setSubject(code: number, topic: string | undefined, group?: string): void {
    this.#code = code
    this.#topic = topic
    this.#group = group
  }

  /** For `mqadmin doctor`. */
  noteFailure(status: Status): void {
    if (this.#code === undefined || this.#hasResponded) return
    const subject = { code: this.#code, topic: this.#topic, group: this.#group }
    this.context.stats.rejectedClients.noteStatus(subject, status, this.context.clock.monotonicMs())
  }

  /** `code`: the equivalent remoting request, as allowlists name it. @throws RequestError */
  authorize(code: number, ...needs: Need[]): void {
    this.authorizeAll(code, needs)
  }

  /** For a list whose length the client chooses. */
  authorizeAll(code: number, needs: readonly Need[]): void {
    const { ticket, caller } = this.request
    try {
      for (const need of needs) authorize({ code, ticket, caller }, need, this.context)
    } catch (error) {
      this.#code = undefined
      this.context.access?.gate.deniedClients.noteNeeds(caller, code, needs)
      throw error
    }
  }

  /** @throws GrpcError, RequestError */
  authorizeConsumer(code: number, group: string, topic: string): void {
    this.setSubject(code, topic, group)
    checkTopicName(topic)
    checkGroupName(group)
    if (this.context.access === undefined) return
    this.authorize(code, consumerGroupNeed(group, ['Sub']), topicNeed(topic, ['Sub']))
  }

  /**
   * The origin for an operation. An exception in `onResponse` becomes the call's response, and
   * without `onResponse` the operation's status does.
   */
  origin(code: number, onResponse?: (response: Response) => void): RequestOrigin {
    const { ticket, caller } = this.request
    const guarded = (response: Response): void => {
      try {
        if (onResponse === undefined) this.reply(statusOf(response))
        else onResponse(response)
      } catch (error) {
        this.fail(error)
      }
    }
    const { connectionId, receivedMs } = ticket
    const own = { connectionId, opaque: 0, oneWay: false, code, receivedMs, onResponse: guarded }
    return { code, caller, ticket: own }
  }

  /** The whole call is for other broker groups. */
  forward(forwarding: Forwarding): void {
    this.forwardToo(forwarding)
    this.respond(NO_BODY)
  }

  /** Forwards the call to other broker groups in addition to handling it here. */
  forwardToo(forwarding: Forwarding): void {
    if (forwarding.groups.length > 0) this.#forwarding = forwarding
  }

  /** Responds with only a status, which is the same field in every response type. */
  reply(status: Status, isFailure: boolean = status !== OK): void {
    if (isFailure) this.noteFailure(status)
    this.respond(status === OK ? OK_BODY : framed('Response', { status }))
  }

  /** `body`: messages with their prefixes. */
  respond(body: Buffer, ext?: Ext): void {
    if (this.#hasResponded) return
    this.end()
    const forwarding = this.#forwarding
    const all = forwarding === undefined ? ext : { ...ext, forward: JSON.stringify(forwarding) }
    const code = ResponseCode.SUCCESS
    const response = all === undefined ? { code, body } : { code, body, ext: all }
    this.context.respond(this.request.ticket, response)
  }

  /** The call has got its response. */
  end(): void {
    this.#hasResponded = true
    unlink(this.link)
  }

  attempt(run: () => void): void {
    try {
      run()
    } catch (error) {
      this.fail(error)
    }
  }

  fail(error: unknown): void {
    this.reply(this.statusOfError(error))
  }

  statusOfError(error: unknown): Status {
    if (error instanceof GrpcError) return error.status
    if (error instanceof RequestError) {
      return statusOf({ code: error.code, remark: error.message })
    }
    const text = error instanceof Error ? error.message : String(error)
    const isClients = (error as { code?: unknown }).code === 'BAD_REQUEST'
    if (!isClients) this.context.guard.contain(error, 'gRPC call', { protocol: 'grpc' })
    return namedStatus(isClients ? GrpcCode.BAD_REQUEST : GrpcCode.INTERNAL_SERVER_ERROR, text)
  }
}

/** Consecutive calls mostly have the same names. */
let lastValidTopic: string | undefined
let lastValidGroup: string | undefined

/** @throws GrpcError */
export function checkTopicName(topic: string): void {
  if (topic === lastValidTopic) return
  const problem = topicNameProblem(topic)
  if (problem !== undefined) throw new GrpcError(GrpcCode.ILLEGAL_TOPIC, problem)
  lastValidTopic = topic
}

function checkGroupName(group: string): void {
  if (group === lastValidGroup) return
  const problem = groupNameProblem(group)
  if (problem !== undefined) throw new GrpcError(GrpcCode.ILLEGAL_CONSUMER_GROUP, problem)
  lastValidGroup = group
}
