/** One of the servers that are compared, with a producer and a consumer of its own. */
import { once } from 'node:events'
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2'
import { MESSAGE_PREFIX_BYTES } from '../../../packages/grpc/src/index.ts'
import {
  framed,
  type MessageName,
  type Proto,
  type ProtoDraft,
  proto,
} from '../../../packages/grpc/src/rocketmq/schema.ts'

/** By message type. Nobody consumes `Unread`, so servers may differ in what they store there. */
export const TOPICS = {
  Normal: 'NORMAL',
  Tagged: 'NORMAL',
  Fifo: 'FIFO',
  Paid: 'TRANSACTION',
  Later: 'DELAY',
  Unread: 'NORMAL',
} as const
export type Topic = keyof typeof TOPICS

const ClientType = { PRODUCER: 1, SIMPLE_CONSUMER: 3 } as const

export interface Result {
  /** RocketMQ's status code, or gRPC's own after `grpc`. */
  readonly code: string
  readonly text: string
  readonly messages: readonly Buffer[]
}

export class Side {
  readonly name: string
  readonly brokerNames: readonly string[]
  calls = 0
  readonly #endpoint: string
  readonly #session: ClientHttp2Session

  constructor(name: string, endpoint: string, brokerNames: readonly string[]) {
    this.name = name
    this.brokerNames = brokerNames
    this.#endpoint = endpoint
    // Node.js keeps counting the unsent bytes of a body that the server has rejected early, and
    // fails all calls once they exceed this limit.
    this.#session = connect(`http://${endpoint}`, { maxSessionMemory: Number.MAX_SAFE_INTEGER })
  }

  topic(topic: string): { name: string } {
    return { name: `${this.name}-${topic}` }
  }

  group(topic: Topic): { name: string } {
    return { name: `${this.name}-${topic}-readers` }
  }

  get endpoints(): ProtoDraft<'Endpoints'> {
    const [host, port] = this.#endpoint.split(':')
    return { scheme: 1, addresses: [{ host, port: Number(port) }] }
  }

  /** The client `producer`, and one for each topic with the name of that. */
  async introduce(): Promise<void> {
    const names = Object.keys(TOPICS) as Topic[]
    const publishing = { topics: names.map((topic) => this.topic(topic)) }
    await this.#settings('producer', { clientType: ClientType.PRODUCER, publishing })
    for (const topic of names) {
      const subscriptions = [{ topic: this.topic(topic), expression: { type: 1, expression: '*' } }]
      const subscription = { group: this.group(topic), subscriptions }
      await this.#settings(topic, { clientType: ClientType.SIMPLE_CONSUMER, subscription })
    }
  }

  /** A broker closes the connection of a client that has sent no heartbeat for 2 minutes. */
  async heartbeats(): Promise<void> {
    await this.call('producer', 'Heartbeat', 'Response', {})
    // The proxy needs the consumer group, which a heartbeat has in the same field as an ack.
    for (const topic of Object.keys(TOPICS) as Topic[]) {
      const request = { group: this.group(topic) }
      const { code, text } = await this.call(topic, 'Heartbeat', 'AckMessageRequest', request)
      if (code !== '20000') throw new Error(`${this.name} rejects a heartbeat: ${code} ${text}`)
    }
  }

  async call<Name extends MessageName>(
    clientId: string,
    method: string,
    name: Name,
    request: ProtoDraft<Name>,
  ): Promise<Result> {
    this.calls += 1
    const stream = this.#open(clientId, method, { 'grpc-timeout': '30S' })
    const parts: Buffer[] = []
    let grpcStatus: unknown
    let cause = ''
    stream.on('data', (part: Buffer) => parts.push(part))
    for (const event of ['response', 'trailers']) {
      stream.on(event, (headers) => {
        grpcStatus = headers['grpc-status']
        cause = headers['grpc-message'] ?? ''
      })
    }
    // A server that rejects a call early resets the stream behind its response.
    stream.on('error', (error) => {
      cause ||= error.message
    })
    await new Promise((resolve) => stream.on('close', resolve).end(framed(name, request)))
    const messages = split(Buffer.concat(parts))
    const statuses = messages.map((bytes) => proto.decode('Response', bytes).status)
    const status = statuses.find(({ code }) => code !== 0)
    return {
      code: String(status?.code ?? `grpc ${grpcStatus}`),
      text: status?.text ?? cause,
      messages,
    }
  }

  close(): void {
    this.#session.destroy()
  }

  async #settings(clientId: string, settings: ProtoDraft<'Settings'>): Promise<void> {
    const stream = this.#open(clientId, 'Telemetry', {}).on('error', () => {})
    stream.write(framed('TelemetryCommand', { settings: { ...settings, requestTimeout: 3_000 } }))
    await once(stream, 'data')
  }

  #open(clientId: string, method: string, more: object): ClientHttp2Stream {
    return this.#session.request({
      ':method': 'POST',
      ':path': `/apache.rocketmq.v2.MessagingService/${method}`,
      'content-type': 'application/grpc',
      te: 'trailers',
      'x-mq-client-id': `${this.name}-${clientId}`,
      'x-mq-language': 'JAVA',
      'x-mq-client-version': '5.0.8',
      ...more,
    })
  }
}

function split(bytes: Buffer): Buffer[] {
  const messages: Buffer[] = []
  for (let at = 0; at < bytes.length;) {
    const start = at + MESSAGE_PREFIX_BYTES
    at = start + bytes.readUInt32BE(at + 1)
    messages.push(bytes.subarray(start, at))
  }
  return messages
}

export function messagesIn({ messages }: Result): Proto<'Message'>[] {
  return messages.flatMap((bytes) => proto.decode('ReceiveMessageResponse', bytes).message ?? [])
}
