/** A gRPC consumer of the topic T in the consumer group G, for tests of broadcasting. */
import { assert } from '@ringledger/base'
import { GrpcCode, type MessageName, proto } from '@ringledger/grpc'
import type { TestBroker } from '../broker-agent-fake.ts'
import { at, type Message, postCall, responseTo } from './grpc-client-fake.ts'

export const NAMES = { group: { name: 'G' }, topic: { name: 'T' } }

interface Received {
  readonly text: string
  readonly receiptHandle: string
}

/** A simple consumer. All of them share one connection. */
export class Client {
  readonly broker: TestBroker
  readonly clientId: string

  constructor(broker: TestBroker, clientId: string) {
    this.broker = broker
    this.clientId = clientId
  }

  post(method: string, request: object, type = `${method}Request`): number {
    const bytes = Buffer.from(proto.encode(type as MessageName, request))
    return postCall(this.broker, method, (writer) => writer.raw(bytes), { clientId: this.clientId })
  }

  call(method: string, request: object, type?: string): Message[] | undefined {
    const opaque = this.post(method, request, type)
    this.broker.run()
    this.broker.advance(5)
    return responseTo(this.broker, opaque)
  }

  request(longPollingTimeout: number): object {
    const wanted = { batchSize: 16, invisibleDuration: 10_000, longPollingTimeout }
    return { group: NAMES.group, messageQueue: { topic: NAMES.topic }, ...wanted }
  }

  receive(): Received[] {
    return messagesIn(this.call('ReceiveMessage', this.request(5)) as Message[])
  }

  /** Returns the status code. */
  ack({ receiptHandle }: Received): unknown {
    const response = this.call('AckMessage', { ...NAMES, entries: [{ receiptHandle }] })
    return at(response?.[0] as Message, 1, 1)
  }

  consume(): string {
    const messages = this.receive()
    for (const message of messages) assert(this.ack(message) === GrpcCode.OK, 'an ack succeeds')
    return textsOf(messages)
  }

  terminate(): void {
    this.call('NotifyClientTermination', { group: NAMES.group })
  }
}

export function messagesIn(response: readonly Message[]): Received[] {
  return response
    .filter((one) => one.has(2))
    .map((one) => ({ text: `${at(one, 2, 4)}`, receiptHandle: `${at(one, 2, 3, 12)}` }))
}

export function textsOf(messages: readonly Received[]): string {
  return messages.map(({ text }) => text).join(' ')
}
