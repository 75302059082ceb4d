/** Simulates an application that uses a gRPC client on a `GrpcCluster`. */
import assert from 'node:assert/strict'
import type { MessageName, Proto, ProtoDraft } from '@ringledger/grpc'
import { GrpcCode } from '@ringledger/grpc'
import type { Channel, FakeCall, FakeGroup, GrpcCluster } from './grpc-cluster-fake.ts'

type Headers = Readonly<Record<string, string>>
type Message = Proto<'Message'>

export interface Receiving extends ProtoDraft<'ReceiveMessageRequest'> {
  readonly broker?: string
  readonly queueId?: number
}

const topic = { name: 'T' }
const group = { name: 'G' }

export class App {
  readonly #cluster: GrpcCluster
  readonly #endpoint: FakeGroup
  readonly #headers: Headers
  /** Undefined: behind a load balancer, which opens a connection for each call. */
  channel: Channel | undefined

  constructor(cluster: GrpcCluster, endpoint: FakeGroup, headers: Headers = {}) {
    this.#cluster = cluster
    this.#endpoint = endpoint
    this.#headers = headers
    this.channel = endpoint.connect()
  }

  /** Resolves when nothing more happens, with or without a response. */
  async call<Name extends MessageName>(
    method: string,
    name: Name,
    message: ProtoDraft<Name>,
  ): Promise<FakeCall> {
    const channel = this.channel ?? this.#endpoint.connect()
    const call = channel.open(method, name, message, this.#headers)
    await this.#cluster.settle()
    if (channel !== this.channel && call.isOver) channel.close()
    return call
  }

  produce(): Promise<FakeCall> {
    const settings = { clientType: 1, publishing: { topics: [topic] } }
    return this.call('Telemetry', 'TelemetryCommand', { settings })
  }

  subscribe(): Promise<FakeCall> {
    const settings = { clientType: 2, subscription: { group, subscriptions: [{ topic }] } }
    return this.call('Telemetry', 'TelemetryCommand', { settings })
  }

  /** As every push consumer does every 5 s. */
  queryAssignment(): Promise<FakeCall> {
    return this.call('QueryAssignment', 'QueryAssignmentRequest', { topic, group })
  }

  trySend(body: string, more: ProtoDraft<'SystemProperties'> = {}): Promise<FakeCall> {
    const systemProperties = { messageId: body.slice(0, 20), ...more }
    const messages = [{ topic, systemProperties, body: Buffer.from(body) }]
    return this.call('SendMessage', 'SendMessageRequest', { messages })
  }

  async send(
    body: string,
    more?: ProtoDraft<'SystemProperties'>,
  ): Promise<Proto<'SendResultEntry'>> {
    const [response] = (await this.trySend(body, more)).read('SendMessageResponse')
    assert.equal(response?.status.code, GrpcCode.OK, `${response?.status.text}`)
    return response?.entries[0] as Proto<'SendResultEntry'>
  }

  poll({ broker = this.#endpoint.name, queueId = -1, ...more }: Receiving = {}): Promise<FakeCall> {
    const messageQueue = { topic, id: queueId, broker: { name: broker } }
    const usual = { batchSize: 32, invisibleDuration: 30_000, longPollingTimeout: 0 }
    const request = { group, messageQueue, ...usual, ...more }
    return this.call('ReceiveMessage', 'ReceiveMessageRequest', request)
  }

  async receive(wanted?: Receiving): Promise<Message[]> {
    const call = await this.poll(wanted)
    const messages = messagesOf(call)
    assert.equal(call.code, messages.length > 0 ? GrpcCode.OK : GrpcCode.MESSAGE_NOT_FOUND)
    return messages
  }

  ack(...messages: Message[]): Promise<FakeCall> {
    const entries = messages.map(({ systemProperties }) => systemProperties)
    return this.call('AckMessage', 'AckMessageRequest', { group, topic, entries })
  }

  changeTime({ systemProperties }: Message, invisibleDuration: number): Promise<FakeCall> {
    const request = { ...systemProperties, group, topic, invisibleDuration }
    return this.call('ChangeInvisibleDuration', 'ChangeInvisibleDurationRequest', request)
  }

  giveUp({ systemProperties }: Message): Promise<FakeCall> {
    const method = 'ForwardMessageToDeadLetterQueue'
    return this.call(method, `${method}Request`, { ...systemProperties, group, topic })
  }

  commit(transactionId: string): Promise<FakeCall> {
    const request = { topic, transactionId, resolution: 1 }
    return this.call('EndTransaction', 'EndTransactionRequest', request)
  }

  subscribeLite(name: string, offsetOption?: ProtoDraft<'OffsetOption'>): Promise<FakeCall> {
    const request = { group, topic, liteTopicSet: [name], offsetOption }
    return this.call('SyncLiteSubscription', 'SyncLiteSubscriptionRequest', request)
  }

  async route(host = 'group-a'): Promise<readonly Proto<'MessageQueue'>[]> {
    const endpoints = { addresses: [{ host, port: 10_911 }] }
    const call = await this.call('QueryRoute', 'QueryRouteRequest', { topic, endpoints })
    return call.read('QueryRouteResponse')[0]?.messageQueues ?? []
  }
}

export function messagesOf(call: FakeCall): Message[] {
  return call.read('ReceiveMessageResponse').flatMap(({ message }) => message ?? [])
}

export function bodiesOf(messages: readonly Message[]): string[] {
  return messages.map(({ body }) => String(body))
}
