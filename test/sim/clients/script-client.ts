/** A client process of a script, which speaks remoting and gRPC. */

import { RemotingClient } from '@ringledger/network'
import {
  type Credentials,
  parseLenientJson,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  requestName,
  signed,
} from '@ringledger/protocol'
import { type MessageName, type Proto, proto } from '../../../packages/grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../../packages/grpc/src/rocketmq/status.ts'
import type { Broker, Cluster } from '../model/cluster.ts'
import { type Ask, encoded, type Request, type Route } from './client.ts'
import { GrpcChannel } from './grpc-channel.ts'
import { headersOf } from './grpc-client.ts'
import type { Call } from './grpc-consumer.ts'

const VERSION = 493
const TIMEOUT_MS = 20_000
const { SUCCESS, POLLING_TIMEOUT, QUERY_NOT_FOUND } = ResponseCode
const READ = 4
const WRITE = 2

export class Client {
  readonly name: string
  readonly credentials: Credentials | undefined
  /** Further header fields of its gRPC calls. */
  headers: Readonly<Record<string, string>> = {}
  /** Gets the requests of brokers. */
  onRequest: (command: RemotingCommand, address: string) => void = () => {}
  /** Gets each message of a gRPC response before it is decoded. */
  onGrpcMessage: (type: MessageName, bytes: Buffer) => void = () => {}
  readonly #cluster: Cluster
  readonly #links = new Map<string, Promise<RemotingClient>>()
  readonly #channels = new Map<string, GrpcChannel>()

  constructor(cluster: Cluster, name: string, credentials: Credentials) {
    this.#cluster = cluster
    this.name = name
    this.credentials = cluster.hasUsers ? credentials : undefined
  }

  async ask(address: string, request: Request): Promise<RemotingCommand> {
    const { code, ext = {} } = request
    const link = await this.#links.getOrInsertComputed(address, () => this.#connect(address))
    const command = signed({ ...encoded(request), version: VERSION }, this.credentials)
    const response = await link.request(command, TIMEOUT_MS)
    const isServed = [SUCCESS, POLLING_TIMEOUT, QUERY_NOT_FOUND].includes(response.code)
    if (!isServed && !response.ext.nextBeginOffset) this.noteRejection(Object.values(ext).join())
    const about = Object.values(ext).join(' ').slice(0, 70)
    const result = `${response.code} ${response.remark ?? ''}`
    this.#cluster.say(this.name, `${address} ${requestName(code)} ${about}: ${result}`)
    return response
  }

  askAt(address: string): Ask {
    return (request) => this.ask(address, request)
  }

  callAt(address: string): Call {
    return (method, request, response) => this.call(address, method, request, response)
  }

  /** The body of a successful response. */
  async read<Body>(address: string, request: Request): Promise<Body | undefined> {
    const { code, body } = await this.ask(address, request)
    return code === ResponseCode.SUCCESS ? (parseLenientJson(`${body}`) as Body) : undefined
  }

  /** How many queues of the broker group the topic's route offers. Undefined: it has no route. */
  async queuesOf(
    broker: Broker,
    topic: string,
  ): Promise<{ readable: number; writable: number } | undefined> {
    const request = { code: RequestCode.GET_ROUTEINFO_BY_TOPIC, ext: { topic } }
    const { nameServers, avoidedNameServer } = this.#cluster
    const address = nameServers.addresses.find((one) => one !== avoidedNameServer)
    const route = await this.read<Route>(address as string, request)
    if (route === undefined) return undefined
    const own = route.queueDatas.find(({ brokerName }) => brokerName === broker.name)
    return {
      readable: own && own.perm & READ ? own.readQueueNums : 0,
      writable: own && own.perm & WRITE ? own.writeQueueNums : 0,
    }
  }

  async call<Name extends MessageName>(
    address: string,
    method: string,
    request: Buffer,
    response: Name,
  ): Promise<Proto<Name>[]> {
    if (this.#channels.get(address)?.isClosed) this.#channels.delete(address)
    const channel = this.#channels.getOrInsertComputed(address, () => new GrpcChannel(address))
    const messages: Buffer[] = []
    await new Promise<void>((onEnd) => {
      const onMessage = (bytes: Buffer): void => void messages.push(bytes)
      const headers = { ...headersOf(method, this), ...this.headers }
      channel.open(headers, request, false, { onMessage, onEnd })
    })
    for (const bytes of messages) this.onGrpcMessage(response, bytes)
    const codes = messages.map((bytes) => proto.decode('Response', bytes).status.code)
    if (!codes.includes(GrpcCode.OK) && !codes.includes(GrpcCode.MESSAGE_NOT_FOUND))
      this.noteRejection(request.toString('latin1', 0, 200))
    const statuses = messages.flatMap((bytes) => proto.decode('Response', bytes).status.text || [])
    this.#cluster.say(this.name, `${address} ${method}: ${statuses[0]}`)
    return messages.map((bytes) => proto.decode(response, bytes))
  }

  noteRejection(request: string): void {
    this.#cluster.rejections.push({ request, atMs: this.#cluster.loop.nowMs })
  }

  async close(): Promise<void> {
    for (const channel of this.#channels.values()) channel.close()
    for (const link of [...this.#links.values()]) await (await link).close()
    this.#links.clear()
  }

  async #connect(address: string): Promise<RemotingClient> {
    const link = new RemotingClient({ connectTimeoutMs: 500 })
    link.onClose = () => this.#links.delete(address)
    link.onRequest = (command, reply) => {
      reply({ code: ResponseCode.SUCCESS })
      this.onRequest(command, address)
    }
    await link.connect(address).catch((error) => {
      this.#links.delete(address)
      throw error
    })
    return link
  }
}
