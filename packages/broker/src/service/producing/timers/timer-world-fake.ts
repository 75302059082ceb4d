/** A leader with the topic T in the fake world, and what its timer topic and T hold. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { decodeMessage, type RemotingCommand, type StoredMessage } from '@ringledger/protocol'
import type { NodeSettings } from '@ringledger/settings'
import { defaultTopicConfig } from '@ringledger/store/state'
import { TestBroker } from '../../broker-agent-fake.ts'

export const TIMER_TOPIC = 'rmq_sys_wheel_timer'

export function leader(t: TestContext, settings: Partial<NodeSettings> = {}): TestBroker {
  const broker = new TestBroker(settings).lead()
  t.after(() => broker.close())
  broker.agent.context.topics.create(defaultTopicConfig('T', 2), () => {})
  broker.run()
  return broker
}

type Properties = Readonly<Record<string, string | number>>

export function send(
  broker: TestBroker,
  body: string,
  properties: Properties,
  topic = 'T',
  queueId = 1,
): RemotingCommand | undefined {
  const text = Object.entries({ UNIQ_KEY: `U-${body}`, TAGS: 'A', ...properties })
    .map(([name, value]) => `${name}\u0001${value}\u0002`)
    .join('')
  const ext = { a: 'P', b: topic, c: 'TBW102', d: '4', f: '0', g: '1', h: '0', i: text }
  return broker.request({ code: 310, ext: { ...ext, e: String(queueId) }, body })
}

export function stored(broker: TestBroker, topic = 'T', queueId = 1): StoredMessage[] {
  const messages: StoredMessage[] = []
  broker.store.queues.find(topic, queueId)?.read(0, 1e6, (_, physicalOffset, sizeBytes) => {
    const bytes = Buffer.alloc(sizeBytes)
    assert.ok(broker.store.reader.read(physicalOffset, sizeBytes, bytes, 0))
    messages.push(decodeMessage(bytes, 0))
    return true
  })
  return messages
}

export function delivered(broker: TestBroker): string[] {
  return stored(broker).map(({ body }) => body.toString())
}
