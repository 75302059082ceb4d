/**
 * Single attempts to reach one broker group, by gRPC for messages and by remoting for all else.
 * Invariant: after a failure the broker group counts as down until its leader has answered a probe.
 */
import { setTimeout as delay } from 'node:timers/promises'
import type { ConnectionOptions } from 'node:tls'
import { type EventLog, LedgerError } from '@ringledger/base'
import { framed, GrpcCode, type Proto, type ProtoDraft, proto, statusOf } from '@ringledger/grpc'
import type { AdminRequest, Broker } from '@ringledger/mqadmin'
import type { ConnectionPool } from '@ringledger/network'
import {
  type Credentials,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  SystemTopic,
  signed,
} from '@ringledger/protocol'
import { invalid, isError, SqsError, unavailable } from '../wire/errors.ts'
import { GrpcLink, type LinkCall } from './grpc-link.ts'

/** Undefined: the request is not signed. */
export type User = Credentials | undefined

export interface Connections {
  readonly pool: ConnectionPool
  readonly tls: (() => ConnectionOptions) | undefined
  /** The gateway's own. */
  readonly credentials: User
  readonly log: EventLog
}

const RESPONSES = {
  AckMessage: 'AckMessageResponse',
  ChangeInvisibleDuration: 'Response',
  QueryRoute: 'Response',
  RecallMessage: 'Response',
  ReceiveMessage: 'ReceiveMessageResponse',
  SendMessage: 'SendMessageResponse',
} as const
type Responses = typeof RESPONSES

const REQUEST_LIMIT_MS = 3_000
const PROBE_PAUSE_MS = 100
const LOST_AFTER_MS = 5_000
const FIRST_SERVER_CODE = 50_000
/** Cheap, and only a leader answers it. */
const PROBE: AdminRequest = {
  code: RequestCode.GET_PENDING_MESSAGES,
  ext: { topic: SystemTopic.AUTO_CREATE_TOPIC_KEY },
}

export class BrokerGroup {
  readonly name: string
  /** Why it is down; undefined while it is up. */
  problem: string | undefined
  /** It has been down for longer than an election takes. */
  isLost = false
  readonly #connections: Connections
  readonly #links = new Map<GrpcLink, string>()
  /** The group address, or else all replicas with the leader first. */
  #addresses: readonly string[] = []
  #address = ''
  #isClosed = false

  constructor(broker: Broker, connections: Connections) {
    this.name = broker.name
    this.#connections = connections
    this.update(broker)
  }

  get isUp(): boolean {
    return this.problem === undefined
  }

  update({ groupAddress, addresses }: Broker): void {
    const listed = groupAddress === undefined ? [...addresses.values()] : [groupAddress]
    const [first] = listed
    if (first === undefined) return
    if (first !== this.#addresses[0] || !listed.includes(this.#address)) this.#address = first
    this.#addresses = listed
  }

  /** Resolves with the messages of the response. @throws SqsError ServiceUnavailable */
  async call<Method extends keyof Responses>(
    method: Method,
    request: ProtoDraft<`${Method}Request`>,
    user: User,
    { waitMs = 0, onStart }: Partial<Pick<LinkCall, 'waitMs' | 'onStart'>> = {},
  ): Promise<[Proto<Responses[Method]>, ...Proto<Responses[Method]>[]]> {
    const address = this.#address
    const body = framed(`${method}Request`, request)
    let isCancelled = false
    const onOwnStart = (cancel: () => void): void =>
      onStart?.(() => {
        isCancelled = true
        cancel()
      })
    try {
      const call = { method, body, user, waitMs, onStart: onOwnStart }
      const messages = await this.#linkTo(address).call(call)
      return messages.map((bytes) => proto.decode(RESPONSES[method], bytes)) as never
    } catch (error) {
      const { message } = error as Error
      throw isCancelled ? error : this.#failed(message, address)
    }
  }

  /** @throws SqsError */
  async ask(request: AdminRequest, user: User): Promise<RemotingCommand> {
    const address = this.#address
    const { code, ext, body, accept, timeoutMs = REQUEST_LIMIT_MS } = request
    const response = await this.#connections.pool
      .request(address, signed({ code, ext, body }, user), timeoutMs)
      .catch((error) => {
        throw error instanceof LedgerError ? this.#failed(error.message, address) : error
      })
    if (response.code === ResponseCode.SUCCESS || accept?.includes(response.code)) return response
    throw this.errorOf(statusOf(response))
  }

  /** The error for a broker's status other than OK. */
  errorOf({ code, text }: Proto<'Status'>): SqsError {
    switch (code) {
      case GrpcCode.UNAUTHORIZED:
      case GrpcCode.FORBIDDEN:
        return new SqsError('AccessDenied', text)
      case GrpcCode.TOO_MANY_REQUESTS:
        return new SqsError('RequestThrottled', text)
      case GrpcCode.TOPIC_NOT_FOUND:
      case GrpcCode.CONSUMER_GROUP_NOT_FOUND:
        return new SqsError('QueueDoesNotExist', text)
      default:
        return code < FIRST_SERVER_CODE ? invalid(text) : this.#failed(text)
    }
  }

  close(): void {
    this.#isClosed = true
    for (const link of this.#links.keys()) link.close('the gateway has closed the connection')
  }

  #linkTo(address: string): GrpcLink {
    if (this.#isClosed) throw unavailable('it has left the cluster, or the gateway is stopping')
    for (const [link, linked] of this.#links) {
      if (!link.isOpen) this.#links.delete(link)
      else if (linked === address && !link.isFull) return link
    }
    const link = new GrpcLink(address, this.#connections.tls?.())
    this.#links.set(link, address)
    return link
  }

  /** `silent`: the address that gave no response. */
  #failed(problem: string, silent?: string): SqsError {
    const wasUp = this.isUp
    if (silent !== undefined) this.#leave(silent)
    this.problem = `the broker group ${this.name} is unavailable: ${problem}`
    if (wasUp) void this.#probe()
    return unavailable(this.problem)
  }

  #leave(address: string): void {
    if (address !== this.#address) return
    const all = this.#addresses
    this.#address = all[(all.indexOf(address) + 1) % all.length] as string
  }

  async #probe(): Promise<void> {
    const { credentials, log } = this.#connections
    const startMs = performance.now()
    while (!this.#isClosed) {
      const address = this.#address
      const failure = await this.ask(PROBE, credentials).catch((error: unknown) => error)
      if (!isError(failure, 'ServiceUnavailable')) break
      this.#leave(address)
      if (!this.isLost && performance.now() - startMs > LOST_AFTER_MS) {
        this.isLost = true
        log(failure.message, 'sqs.cluster_unavailable', { brokerName: this.name })
      }
      await delay(PROBE_PAUSE_MS, undefined, { ref: false })
    }
    if (this.#isClosed) return
    this.problem = undefined
    if (this.isLost) log(`the broker group ${this.name} is available again`)
    this.isLost = false
  }
}
