/** A producer of transactions and a reader of their topic, on a `TestBroker`. */
import { decodeMessage, type StoredMessage } from '@ringledger/protocol'
import type { NodeSettings } from '@ringledger/settings'
import { defaultTopicConfig } from '@ringledger/store/state'
import { TestBroker } from '../../broker-agent-fake.ts'

export const HALF_TOPIC = 'RMQ_SYS_TRANS_HALF_TOPIC'
export const OP_TOPIC = 'RMQ_SYS_TRANS_OP_HALF_TOPIC'
export const COMMIT = 8
export const ROLLBACK = 12
export const UNKNOWN = 0

/** What a producer knows of its half message. */
export interface Half {
  readonly offset: number
  readonly physicalOffset: number
  readonly key: string
}

export function transactionLeader(
  t: { after(callback: () => void): void },
  settings: Partial<NodeSettings> = {},
  logBytes?: number,
): TestBroker {
  const broker = new TestBroker(settings, logBytes).lead()
  t.after(() => broker.close())
  broker.agent.context.topics.create(defaultTopicConfig('T', 2), () => {})
  broker.run()
  return broker
}

/** Undefined: the broker rejected it. */
export function sendHalf(
  broker: TestBroker,
  body: string,
  more: Readonly<Record<string, string>> = {},
  producerAheadMs = 0,
): Half | undefined {
  const properties = { TRAN_MSG: 'true', PGROUP: 'P', UNIQ_KEY: body, TAGS: 'A', ...more }
  const text = Object.entries(properties).map(([name, value]) => `${name}\u0001${value}\u0002`)
  const bornMs = String(broker.clock.wallMs() + producerAheadMs)
  const ext = { a: 'P', b: 'T', c: 'TBW102', d: '4', e: '1', f: '4', g: bornMs, h: '7' }
  const response = broker.request({ code: 310, ext: { ...ext, i: text.join('') }, body })
  if (response?.code !== 0) return undefined
  const { queueOffset = '', msgId = '' } = response.ext
  const physicalOffset = Number.parseInt(msgId.slice(16), 16)
  return { offset: Number(queueOffset), physicalOffset, key: body }
}

/** The response's code; undefined when there is none yet. */
export function end(
  broker: TestBroker,
  half: Half,
  outcome: number,
  more: Readonly<Record<string, string>> = {},
): number | undefined {
  const ext = {
    producerGroup: 'P',
    tranStateTableOffset: String(half.offset),
    commitLogOffset: String(half.physicalOffset),
    commitOrRollback: String(outcome),
    fromTransactionCheck: 'false',
    msgId: half.key,
    ...more,
  }
  return broker.request({ code: 37, ext })?.code
}

export function messagesOf(broker: TestBroker, topic: string, queueId = 0): StoredMessage[] {
  const messages: StoredMessage[] = []
  const queue = broker.store.queues.find(topic, queueId)
  queue?.read(0, 100_000, (_, physicalOffset, sizeBytes) => {
    const bytes = Buffer.alloc(sizeBytes)
    if (!broker.store.reader.read(physicalOffset, sizeBytes, bytes, 0)) {
      throw new Error(`no message at ${physicalOffset}`)
    }
    messages.push(decodeMessage(bytes, 0))
    return true
  })
  return messages
}

/** Bodies in the topic that the transactions are for. */
export function delivered(broker: TestBroker): string[] {
  return messagesOf(broker, 'T', 1).map(({ body }) => body.toString())
}

/** A producer of the group connects. */
export function connectProducer(broker: TestBroker, connectionId: number, group = 'P'): void {
  if (connectionId !== 1) broker.connect(connectionId)
  const producerDataSet = [{ groupName: group }]
  const body = JSON.stringify({ clientID: `client-${connectionId}`, producerDataSet })
  const response = broker.request({ code: 34, connectionId, body })
  if (response?.code !== 0) throw new Error(`no heartbeat: ${response?.remark}`)
}

export interface Question extends Half {
  readonly connectionId: number
  readonly message: StoredMessage
}

/** The check-backs that producers received since the last call. */
export function questions(broker: TestBroker): Question[] {
  return broker
    .frames()
    .filter(({ command }) => command.code === 39 && (command.flag & 1) === 0)
    .map(({ connectionId, command: { ext, body } }) => ({
      connectionId,
      offset: Number(ext.tranStateTableOffset),
      physicalOffset: Number(ext.commitLogOffset),
      key: ext.msgId ?? '',
      message: decodeMessage(body, 0),
    }))
}
