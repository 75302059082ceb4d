/** A POP consumer for tests with a `TestBroker`. Builds receipts as the Java client does. */
import { decodeMessage, type RemotingCommand, type StoredMessage } from '@ringledger/protocol'
import type { NodeSettings } from '@ringledger/settings'
import { defaultTopicConfig } from '@ringledger/store/state'
import { TestBroker, type TestRequest } from '../../broker-agent-fake.ts'
import { topicMark } from './model/receipt.ts'

export interface Popped {
  readonly text: string
  readonly message: StoredMessage
  readonly receipt: string
  /** The topic to acknowledge it in. */
  readonly topic: string
}

export function popLeader(
  t: { after(callback: () => void): void },
  settings: Partial<NodeSettings> = {},
  queueCount = 2,
): TestBroker {
  const broker = new TestBroker(settings).lead()
  t.after(() => broker.close())
  broker.agent.context.topics.create(defaultTopicConfig('T', queueCount), () => {})
  broker.run()
  return broker
}

export function send(broker: TestBroker, body: string, tag = 'A', queueId = 0): void {
  const ext = { a: 'P', b: 'T', c: 'TBW102', d: '4', e: String(queueId), f: '0', g: '1', h: '0' }
  const i = `UNIQ_KEY\u0001${body}\u0002TAGS\u0001${tag}\u0002`
  const response = broker.request({ code: 310, ext: { ...ext, i }, body })
  if (response?.code !== 0) throw new Error(`not sent: ${response?.remark}`)
}

export function popRequest(more: Readonly<Record<string, string>> = {}): TestRequest {
  const ext = {
    consumerGroup: 'G',
    topic: 'T',
    queueId: '-1',
    maxMsgNums: '32',
    invisibleTime: '10000',
    pollTime: '0',
    bornTime: '0',
    initMode: '0',
    order: 'false',
    exp: '*',
    expType: 'TAG',
    ...more,
  }
  return { code: 200050, ext }
}

export function pop(broker: TestBroker, more: Readonly<Record<string, string>> = {}): Popped[] {
  const response = broker.request(popRequest(more))
  if (response === undefined) throw new Error('the pop waits')
  return poppedIn(response, more.topic)
}

/** The messages of a response; none when it has none. */
export function poppedIn(response: RemotingCommand, topic = 'T'): Popped[] {
  if (response.code === 210) return []
  if (response.code !== 0) throw new Error(`pop: ${response.code} ${response.remark}`)
  const {
    popTime,
    invisibleTime,
    reviveQid,
    startOffsetInfo = '',
    msgOffsetInfo = '',
  } = response.ext
  const starts = new Map(startOffsetInfo.split(';').map((part) => keyAndValue(part)))
  const offsets = new Map(msgOffsetInfo.split(';').map((part) => keyAndValue(part)))
  const left = new Map([...offsets].map(([key, value]) => [key, value.split(',')]))
  const popped: Popped[] = []
  for (let at = 0; at < response.body.length;) {
    const message = decodeMessage(response.body, at)
    at += message.totalSize
    const { queueId, properties } = message
    const known = properties.get('POP_CK')
    const mark = known?.split(' ')[4] ?? topicMark(message.topic)
    const offset = left.get(`${mark} ${queueId}`)?.shift()
    if (offset !== String(message.queueOffset)) throw new Error(`${offset} is another message`)
    const start = starts.get(`${mark} ${queueId}`)
    const times = `${popTime} ${invisibleTime} ${reviveQid}`
    const receipt = known ?? `${start} ${times} ${mark} broker-a ${queueId} ${offset}`
    const realTopic = mark === '0' ? topic : `%RETRY%G${mark === '1' ? '_' : '+'}${topic}`
    popped.push({ text: message.body.toString(), message, receipt, topic: realTopic })
  }
  return popped
}

function keyAndValue(part: string): [key: string, value: string] {
  const [mark, queueId, value = ''] = part.split(' ')
  return [`${mark} ${queueId}`, value]
}

export function ackRequest({ message, receipt, topic }: Popped, group = 'G'): TestRequest {
  const { queueId, queueOffset } = message
  const ext = { consumerGroup: group, topic, queueId: String(queueId), extraInfo: receipt }
  return { code: 200051, ext: { ...ext, offset: String(queueOffset) } }
}

/** The response's code; undefined when there is none yet. */
export function ack(broker: TestBroker, popped: Popped): number | undefined {
  return broker.request(ackRequest(popped))?.code
}

export function changeTimeRequest(
  popped: Popped,
  invisibleMs: number,
  more: Readonly<Record<string, string>> = {},
): TestRequest {
  const ext = { ...ackRequest(popped).ext, ...more, invisibleTime: String(invisibleMs) }
  return { code: 200053, ext }
}

/** The message with its new receipt. */
export function changeTime(
  broker: TestBroker,
  popped: Popped,
  invisibleMs: number,
  more?: Readonly<Record<string, string>>,
): Popped {
  const response = broker.request(changeTimeRequest(popped, invisibleMs, more))
  if (response?.code !== 0) throw new Error(`not changed: ${response?.remark}`)
  const { popTime, invisibleTime, reviveQid } = response.ext
  const offset = popped.message.queueOffset
  const rest = popped.receipt.split(' ').slice(4).join(' ')
  return { ...popped, receipt: `${offset} ${popTime} ${invisibleTime} ${reviveQid} ${rest}` }
}

export function texts(popped: readonly Popped[]): string[] {
  return popped.map(({ text }) => text).sort()
}
