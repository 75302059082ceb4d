/** Producers, pull consumers and timeline requests for tests with a `TestBroker`. */
import assert from 'node:assert/strict'
import type { BrokerTimeline } from '@ringledger/protocol'
import {
  decodeMessage,
  formatProperties,
  offsetMessageIdOfHost,
  parseOffsetMessageId,
  type RemotingCommand,
  RequestCode,
  type StoredMessage,
} from '@ringledger/protocol'
import type { TestBroker } from '../../broker-agent-fake.ts'
import { readStoredMessage } from '../../common/messages/read-message.ts'

type Fields = Readonly<Record<string, string | number>>
/** Offsets are written in batches, and a commit gets its response afterwards. */
const FLUSH_MS = 250

export function must(
  broker: TestBroker,
  code: number,
  fields: Fields,
  body: Buffer | string = '',
): RemotingCommand {
  const ext = Object.fromEntries(Object.entries(fields).map(([name, text]) => [name, `${text}`]))
  const opaque = broker.post({ code, ext, body })
  broker.run()
  let response = broker.responseFor(opaque)
  if (response === undefined) broker.advance(FLUSH_MS)
  response ??= broker.responseFor(opaque)
  assert.ok(response?.code === 0, `${code}: ${response?.code} ${response?.remark}`)
  return response
}

export function propertiesText(properties: Readonly<Record<string, string>>): string {
  return formatProperties(new Map(Object.entries(properties)))
}

/** The stored messages that a send's response names. */
export function storedBy(broker: TestBroker, { ext }: RemotingCommand): StoredMessage[] {
  return (ext.msgId ?? '').split(',').map((id) => {
    const { physicalOffset } = parseOffsetMessageId(id)
    return decodeMessage(readStoredMessage(broker, physicalOffset) as Buffer, 0)
  })
}

export function sendFields(topic: string, queueId = 0): Fields {
  return { a: 'P', b: topic, c: 'TBW102', d: 2, e: queueId, f: 0, g: 1, h: 0 }
}

/** The body is also the unique key. */
export function produce(
  broker: TestBroker,
  name: string,
  properties: Readonly<Record<string, string>> = {},
  fields: Fields = {},
): StoredMessage & { readonly response: RemotingCommand } {
  const i = propertiesText({ UNIQ_KEY: name, ...properties })
  const ext = { ...sendFields('T'), i, ...fields }
  const response = must(broker, RequestCode.SEND_MESSAGE_V2, ext, name)
  return { ...(storedBy(broker, response)[0] as StoredMessage), response }
}

export function subscribe(
  broker: TestBroker,
  groupName: string,
  subString: string,
  more: {
    expressionType?: string
    messageModel?: string
    consumeType?: string
    subVersion?: number
  } = {},
): void {
  const { messageModel = 'CLUSTERING', consumeType = 'CONSUME_PASSIVELY', ...filter } = more
  const subscriptionDataSet = [
    { topic: 'T', subString, ...filter },
    { topic: `%RETRY%${groupName}`, subString: '*' },
  ]
  const consumer = {
    groupName,
    consumeType,
    messageModel,
    subscriptionDataSet,
  }
  const body = JSON.stringify({ clientID: 'client', consumerDataSet: [consumer] })
  must(broker, RequestCode.HEART_BEAT, {}, body)
}

export function commit(
  broker: TestBroker,
  consumerGroup: string,
  commitOffset: number,
  queue: Fields = {},
): void {
  const ext = { consumerGroup, topic: 'T', queueId: 0, commitOffset, ...queue }
  must(broker, RequestCode.UPDATE_CONSUMER_OFFSET, ext)
}

export function timelineFields(message: StoredMessage, topic = 'T'): Record<string, string> {
  return {
    topic,
    uniqueKey: message.properties.get('UNIQ_KEY') ?? '',
    bodyCrc: `${message.bodyCrc}`,
    offsetMsgId: offsetMessageIdOfHost(message.storeHost, message.physicalOffset),
  }
}

export function timelineOf(
  broker: TestBroker,
  message: StoredMessage,
  topic = 'T',
): BrokerTimeline {
  const ext = timelineFields(message, topic)
  return JSON.parse(String(must(broker, RequestCode.QUERY_MESSAGE_TIMELINE, ext).body))
}

/** The consumer group's status, or the reason if that is unknown. */
export function statusOf(broker: TestBroker, message: StoredMessage, group: string): unknown {
  const outcome = timelineOf(broker, message).groups.find((one) => one.group === group)
  return outcome?.reason ?? outcome?.status
}
