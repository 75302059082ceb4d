/** A gRPC client for a `TestBroker`: encodes calls and decodes responses. */
import { Fields, MESSAGE_PREFIX_BYTES, MessageWriter } from '@ringledger/grpc'
import type { NodeSettings } from '@ringledger/settings'
import { defaultTopicConfig, type TopicConfig } from '@ringledger/store/state'
import { TestBroker } from '../broker-agent-fake.ts'

type Write = (writer: MessageWriter) => void
/** Fields by number: numbers, and texts or messages as bytes. */
export type Message = ReadonlyMap<number, readonly (number | Buffer)[]>

const GRPC_CALL = 900_001

interface Sent {
  readonly topic: string
  readonly group: string
  readonly type: number
  readonly deliverAtMs: number
  readonly id: string
  /** -1: none. */
  readonly priority: number
}

interface Receiving {
  readonly topic: string
  readonly queueId: number
  readonly isRenewed: boolean
}

export function grpcLeader(
  t: { after(callback: () => void): void },
  settings: Partial<NodeSettings> = {},
  topic: Partial<TopicConfig> = {},
): TestBroker {
  const broker = new TestBroker(settings).lead()
  t.after(() => broker.close())
  broker.agent.context.topics.create({ ...defaultTopicConfig('T', 2), ...topic }, () => {})
  broker.run()
  return broker
}

export function resource(writer: MessageWriter, field: number, name: string): MessageWriter {
  const from = writer.sizeBytes
  return writer.text(2, name).wrap(field, from)
}

/** Posts a call without running the broker, and returns its opaque. */
export function postCall(
  broker: TestBroker,
  method: string,
  write: Write,
  ext: object = {},
  forwardedFrom?: string,
): number {
  const writer = new MessageWriter().begin()
  write(writer)
  const header = { method, clientId: 'client', ...ext }
  const body = Buffer.from(writer.finish())
  return broker.post({ code: GRPC_CALL, ext: header, body, forwardedFrom })
}

export function call(
  broker: TestBroker,
  method: string,
  write: Write,
  ext: object = {},
): Message[] {
  const opaque = postCall(broker, method, write, ext)
  broker.run()
  const messages = responseTo(broker, opaque)
  if (messages === undefined) throw new Error(`${method} waits`)
  return messages
}

export function responseTo(broker: TestBroker, opaque: number): Message[] | undefined {
  const response = broker.responseFor(opaque)
  if (response === undefined) return undefined
  const messages: Message[] = []
  for (let at = 0; at < response.body.length;) {
    const start = at + MESSAGE_PREFIX_BYTES
    at = start + response.body.readUInt32BE(at + 1)
    messages.push(readMessage(response.body.subarray(start, at)))
  }
  return messages
}

export function readMessage(bytes: Buffer): Message {
  const found = new Map<number, (number | Buffer)[]>()
  const fields = new Fields(bytes, 0, bytes.length)
  while (fields.next()) {
    const { number, start, end } = fields
    const values = found.getOrInsert(number, [])
    // Only numbers have a value; a text may be empty.
    values.push(fields.isNumber ? fields.signed() : Buffer.from(bytes.subarray(start, end)))
  }
  return found
}

/** What stands at a path of field numbers, the first of each. */
export function at(message: Message, ...path: number[]): number | string | undefined {
  const [field, ...rest] = path
  const value = message.get(field as number)?.[0]
  if (value === undefined || typeof value === 'number') return value
  return rest.length === 0 ? value.toString() : at(readMessage(value), ...rest)
}

/** Writes a `SendMessageRequest` with one message. */
export function oneMessage(
  body: string,
  {
    topic = 'T',
    group = '',
    type = 1,
    deliverAtMs = 0,
    id = body,
    priority = -1,
  }: Partial<Sent> = {},
): Write {
  return (writer) => {
    writer.text(4, body)
    const system = writer.sizeBytes
    if (priority >= 0) writer.int(22, priority)
    if (group !== '') writer.text(17, group)
    if (deliverAtMs > 0) writer.time(11, deliverAtMs)
    writer.time(7, 1_234_567).int(6, type).text(3, id).text(2, 'key').text(1, 'A').wrap(3, system)
    const property = writer.sizeBytes
    writer.text(2, 'red').text(1, 'colour').wrap(2, property)
    resource(writer, 1, topic).wrap(1, 0)
  }
}

/** Writes a `ReceiveMessageRequest` of group G. */
export function receiving({
  topic = 'T',
  queueId = -1,
  isRenewed = false,
}: Partial<Receiving> = {}): Write {
  return (writer) => {
    writer.time(7, 5_000).bool(6, isRenewed)
    if (!isRenewed) writer.time(5, 30_000)
    writer.int(4, 16)
    const queue = writer.sizeBytes
    resource(writer.int(2, queueId), 1, topic).wrap(2, queue)
    resource(writer, 1, 'G')
  }
}

export function acknowledging(handles: readonly string[], topic = 'T'): Write {
  return (writer) => {
    for (const handle of [...handles].reverse()) {
      const from = writer.sizeBytes
      writer.text(2, handle).text(1, 'id').wrap(3, from)
    }
    resource(resource(writer, 2, topic), 1, 'G')
  }
}
