/** Lite topic clients for tests: the parent topic is `P`, and its consumer group is `G`. */
import assert from 'node:assert/strict'
import { decodeMessage } from '@ringledger/protocol'
import type { NodeSettings } from '@ringledger/settings'
import { TestBroker, type TestRequest } from '../../broker-agent-fake.ts'

const ON = { enableLmq: true, enableMultiDispatch: true }

type Response = ReturnType<TestBroker['request']>
export type Fields = Readonly<Record<string, string>>

interface LeaderOptions {
  /** Further attributes of the parent, each with a comma before it. */
  readonly topic?: string
  readonly group?: Fields
  readonly settings?: Partial<NodeSettings>
}

/** A leader with the parent topic `P` and its consumer group `G`. */
export function leader(
  t: { after(callback: () => void): void },
  { topic = '', group = {}, settings = {} }: LeaderOptions = {},
): TestBroker {
  const broker = new TestBroker({ ...ON, ...settings }).lead()
  t.after(() => broker.close())
  createParent(broker, 'P', `+message.type=LITE${topic}`)
  assert.equal(updateGroup(broker, { 'lite.bind.topic': 'P', ...group })?.code, 0)
  return broker
}

export function createParent(
  broker: TestBroker,
  name: string,
  attributes: string,
  perm = '6',
): void {
  const ext = { topic: name, readQueueNums: '2', writeQueueNums: '2', perm, attributes }
  const more = { defaultTopic: 'TBW102', topicFilterType: 'SINGLE_TAG', order: 'false' }
  assert.equal(broker.request({ code: 17, ext: { ...ext, ...more } })?.code, 0)
}

export function updateGroup(broker: TestBroker, attributes: Fields): Response {
  const signed = Object.entries(attributes).map(([name, value]) => [`+${name}`, value])
  const body = JSON.stringify({ groupName: 'G', attributes: Object.fromEntries(signed) })
  return broker.request({ code: 200, body })
}

export function send(broker: TestBroker, liteTopic: string, body: string): Response {
  const ext = { a: 'P', b: 'P', c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0' }
  const i = liteTopic === '' ? '' : `__LITE_TOPIC\u0001${liteTopic}\u0002`
  return broker.request({ code: 310, ext: { ...ext, i }, body })
}

export function subscribe(
  broker: TestBroker,
  clientId: string,
  names: string[],
  more = {},
): Response {
  const change = { action: 'PARTIAL_ADD', clientId, group: 'G', topic: 'P', liteTopicSet: names }
  const body = JSON.stringify({ subscriptionSet: [{ ...change, ...more }] })
  return broker.request({ code: 200_071, body })
}

export function popRequest(clientId = 'c1', more: Fields = {}): TestRequest {
  const ext = { clientId, consumerGroup: 'G', topic: 'P', maxMsgNum: '8', invisibleTime: '10000' }
  return { code: 200_070, ext: { ...ext, pollTime: '0', bornTime: '0', ...more } }
}

export interface Got {
  readonly text: string
  readonly liteTopic: string
  /** What a client sends to acknowledge it. */
  readonly receipt: Fields
  readonly count: string
}

/** Finds the offsets of the messages as RocketMQ's client does. */
export function got(response: Response): Got[] {
  if (response?.code !== 0) return []
  const { popTime, invisibleTime, reviveQid, orderCountInfo = '' } = response.ext ?? {}
  const counts = orderCountInfo.split(';')
  const body = Buffer.from(response.body ?? '')
  const found: Got[] = []
  for (let at = 0; at < body.length; at += body.readInt32BE(at)) {
    const message = decodeMessage(body, at)
    const liteTopic = message.properties.get('__LITE_TOPIC') ?? ''
    const offset = message.properties.get('INNER_MULTI_QUEUE_OFFSET') ?? ''
    const extraInfo = `0 ${popTime} ${invisibleTime} ${reviveQid} 0 broker-a 0 ${offset}`
    const receipt = { consumerGroup: 'G', topic: 'P', queueId: '0', offset, extraInfo, liteTopic }
    found.push({ text: message.body.toString(), liteTopic, receipt, count: counts[found.length]! })
  }
  return found
}

export function pop(broker: TestBroker, clientId?: string, more?: Fields): Got[] {
  return got(broker.request(popRequest(clientId, more)))
}

export function texts(messages: readonly Got[]): string[] {
  return messages.map(({ text }) => text).sort()
}

export function ack(broker: TestBroker, { receipt }: Got): number | undefined {
  return broker.request({ code: 200_051, ext: receipt })?.code
}

/** The body of the response, of any form. */
// biome-ignore lint/suspicious/noExplicitAny: tests look at what they expect
export function ask(broker: TestBroker, code: number, ext: Fields): any {
  const response = broker.request({ code, ext })
  assert.equal(response?.code, 0, response?.remark ?? 'no answer')
  return JSON.parse(String(response?.body))
}
