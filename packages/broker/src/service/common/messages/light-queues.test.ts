import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeMessage, type RemotingCommand } from '@ringledger/protocol'
import { defaultTopicConfig } from '@ringledger/store/state'
import type { NodeSettings } from '../../../../../settings/src/node-settings.ts'
import {
  type Checkpoint,
  CheckpointFile,
} from '../../../../../store/src/store/writer/checkpoint-file.ts'
import { TestBroker } from '../../broker-agent-fake.ts'

const ON = { enableLmq: true, enableMultiDispatch: true }
const NAMES = 'INNER_MULTI_DISPATCH'
const OFFSETS = 'INNER_MULTI_QUEUE_OFFSET'

function leader(
  t: { after(callback: () => void): void },
  settings: Partial<NodeSettings> = ON,
): TestBroker {
  const broker = new TestBroker({ messageDelayLevel: '1s 5s', ...settings }).lead()
  t.after(() => broker.close())
  broker.agent.context.topics.create(defaultTopicConfig('T', 2), () => {})
  broker.run()
  return broker
}

function send(
  broker: TestBroker,
  body: string,
  properties: Record<string, string>,
  topic = 'T',
): RemotingCommand | undefined {
  const ext = { a: 'P', b: topic, c: 'TBW102', d: '4', e: '1', f: '0', g: '1', h: '0' }
  const text = Object.entries({ UNIQ_KEY: body, ...properties })
    .map(([name, value]) => `${name}\u0001${value}\u0002`)
    .join('')
  return broker.request({ code: 310, ext: { ...ext, i: text }, body })
}

/** Offset and body of each message, and where it says that it is. */
function shown(broker: TestBroker, topic: string, queueId = 0): [number, string, string][] {
  const found: [number, string, string][] = []
  broker.store.queues.find(topic, queueId)?.read(0, 1000, (queueOffset, physicalOffset, size) => {
    const bytes = Buffer.alloc(size)
    assert.ok(broker.store.reader.read(physicalOffset, size, bytes, 0))
    const { body, properties } = decodeMessage(bytes, 0)
    found.push([queueOffset, body.toString(), properties.get(OFFSETS) ?? ''])
    return true
  })
  return found
}

test('a message is also in the light queues that it names', (t) => {
  const broker = leader(t)
  assert.equal(send(broker, 'm0', { [NAMES]: '%LMQ%a,%LMQ%b' })?.code, 0)
  assert.equal(send(broker, 'm1', { [NAMES]: '%LMQ%b', [OFFSETS]: '77' })?.code, 0)
  assert.equal(send(broker, 'm2', {})?.code, 0)
  assert.equal(send(broker, 'm3', { [NAMES]: 'plain,,%LMQ%a' })?.code, 0)
  assert.deepEqual(shown(broker, '%LMQ%a'), [
    [0, 'm0', '0,0'],
    [1, 'm3', ',,1'],
  ])
  assert.deepEqual(shown(broker, '%LMQ%b'), [
    [0, 'm0', '0,0'],
    [1, 'm1', '1'],
  ])
  assert.equal(shown(broker, 'T', 1).length, 4)
  assert.equal(broker.store.queues.find('plain', 1), undefined)
})

test('without the settings the property is a text like any other', (t) => {
  const broker = leader(t, { enableLmq: true })
  assert.equal(send(broker, 'm0', { [NAMES]: '%LMQ%a', [OFFSETS]: '0' })?.code, 0)
  assert.deepEqual(shown(broker, 'T', 1), [[0, 'm0', '']])
  assert.equal(broker.store.queues.find('%LMQ%a', 0), undefined)
})

test('offsets continue after a failover, and a rebuilt store has the same queues', (t) => {
  const broker = leader(t)
  for (const body of ['m0', 'm1']) send(broker, body, { [NAMES]: '%LMQ%a' })
  broker.follow(2)
  broker.lead(3)
  send(broker, 'm2', { [NAMES]: '%LMQ%a' })
  const before = shown(broker, '%LMQ%a')
  assert.deepEqual(
    before.map(([offset, body]) => [offset, body]),
    [
      [0, 'm0'],
      [1, 'm1'],
      [2, 'm2'],
    ],
  )
  broker.store.close()
  broker.removeFile('ringledger-dispatch')
  broker.restart(false)
  assert.deepEqual(shown(broker, '%LMQ%a'), before)
})

test('a corrupt unit of a light queue is repaired from the log', (t) => {
  const broker = leader(t)
  for (const body of ['m0', 'm1', 'm2']) send(broker, body, { [NAMES]: '%LMQ%a' })
  const before = shown(broker, '%LMQ%a')
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  const queue = broker.store.queues.find('%LMQ%a', 0)
  assert.ok(queue?.unitAt(0, unit))
  queue.rewriteUnit(1, unit.physicalOffset, unit.sizeBytes, unit.tagsCode)
  assert.notDeepEqual(shown(broker, '%LMQ%a'), before)
  broker.store.scrubQueues()
  assert.deepEqual(shown(broker, '%LMQ%a'), before)
})

test('a node that 0.1.0+f644394 ran before gets the light queues that it left out', (t) => {
  const broker = leader(t)
  for (const body of ['m0', 'm1']) send(broker, body, { [NAMES]: '%LMQ%a' })
  const before = shown(broker, '%LMQ%a')
  broker.store.queues.deleteTopic('%LMQ%a')
  broker.store.close()
  const file = new CheckpointFile(broker.pathOf('ringledger-dispatch'))
  const { bootId, handedOver, synced } = file.found as Checkpoint
  file.write({ bootId, handedOver, synced })
  file.close()
  broker.restart(false)
  assert.deepEqual(shown(broker, '%LMQ%a'), before)
})

test('a message that could not be stored leaves no gap behind', (t) => {
  const broker = leader(t)
  send(broker, 'm0', { [NAMES]: '%LMQ%a' })
  broker.port.failWith = () => 'BUSY'
  assert.notEqual(send(broker, 'lost', { [NAMES]: '%LMQ%a' })?.code, 0)
  broker.port.failWith = () => undefined
  send(broker, 'm1', { [NAMES]: '%LMQ%a' })
  assert.deepEqual(shown(broker, '%LMQ%a'), [
    [0, 'm0', '0'],
    [1, 'm1', '1'],
  ])
})

test('a delayed message and a timer message are in light queues once they are delivered', (t) => {
  const broker = leader(t)
  send(broker, 'delayed', { [NAMES]: '%LMQ%a', DELAY: '1' })
  send(broker, 'timed', { [NAMES]: '%LMQ%a', TIMER_DELAY_MS: '3000' })
  send(broker, 'now', { [NAMES]: '%LMQ%a' })
  assert.deepEqual(shown(broker, '%LMQ%a'), [[0, 'now', '0']])
  broker.advance(1_500)
  broker.advance(3_000)
  assert.deepEqual(
    shown(broker, '%LMQ%a').map(([offset, body]) => [offset, body]),
    [
      [0, 'now'],
      [1, 'delayed'],
      [2, 'timed'],
    ],
  )
})

test('there are never more light queues than allowed, and none is a topic to send to', (t) => {
  const broker = leader(t, { ...ON, maxLmqConsumeQueueNum: 2 })
  send(broker, 'm0', { [NAMES]: '%LMQ%a,%LMQ%b' })
  const rejected = send(broker, 'm1', { [NAMES]: '%LMQ%c' })
  assert.equal(rejected?.code, 1)
  assert.match(rejected?.remark ?? '', /LMQ_CONSUME_QUEUE_NUM_EXCEEDED/)
  assert.equal(send(broker, 'm2', { [NAMES]: '%LMQ%a' })?.code, 0)
  assert.equal(send(broker, 'm3', {}, '%LMQ%a')?.code, 16)
  assert.deepEqual(
    shown(broker, '%LMQ%a').map(([, body]) => body),
    ['m0', 'm2'],
  )
})

test('a pull waits for the first message of a light queue', (t) => {
  const broker = leader(t)
  const ext = {
    consumerGroup: '%LMQ%g',
    topic: '%LMQ%new',
    queueId: '0',
    queueOffset: '0',
    maxMsgNums: '32',
    sysFlag: '6',
    commitOffset: '0',
    suspendTimeoutMillis: '15000',
    subVersion: '1',
    subscription: '*',
  }
  const opaque = broker.post({ code: 11, ext })
  broker.run()
  assert.equal(broker.responseFor(opaque), undefined)
  send(broker, 'm0', { [NAMES]: '%LMQ%new' })
  const response = broker.responseFor(opaque)
  assert.equal(response?.code, 0)
  assert.equal(response?.ext.nextBeginOffset, '1')
  assert.equal(decodeMessage(response?.body as Buffer, 0).body.toString(), 'm0')

  const offset = { consumerGroup: '%LMQ%g', topic: '%LMQ%new', queueId: '0' }
  const commit = broker.post({ code: 15, ext: { ...offset, commitOffset: '1' } })
  broker.run()
  broker.advance(1_000)
  assert.equal(broker.responseFor(commit)?.code, 0)
  assert.equal(broker.request({ code: 14, ext: offset })?.ext.offset, '1')
  const progress = broker.request({ code: 208, ext: offset })
  assert.match(progress?.body?.toString() ?? '', /%LMQ%new.*"brokerOffset":1,"consumerOffset":1/)
})

test('a send is rejected if one of its light queues cannot exist', (t) => {
  const broker = leader(t)
  for (const name of ['%LMQ%', '%LMQ%x/y', '%LMQ%x\\y', '%LMQ%x\ty', `%LMQ%${'x'.repeat(251)}`]) {
    for (const kind of [{}, { DELAY: '1' }, { TRAN_MSG: 'true', PGROUP: 'P' }]) {
      assert.equal(send(broker, 'm', { [NAMES]: `%LMQ%a,${name}`, ...kind })?.code, 13, name)
    }
  }
  assert.equal(send(broker, 'mail', { [NAMES]: '%LMQ%ann@example.org' })?.code, 0)
  assert.deepEqual(shown(broker, '%LMQ%ann@example.org'), [[0, 'mail', '0']])
})

test('a delayed message reaches its light queue although the limit was reached meanwhile', (t) => {
  const broker = leader(t, { ...ON, maxLmqConsumeQueueNum: 1 })
  assert.equal(send(broker, 'late', { [NAMES]: '%LMQ%a', DELAY: '1' })?.code, 0)
  broker.follow(2)
  assert.equal(send(broker.lead(3), 'now', { [NAMES]: '%LMQ%b' })?.code, 0)
  broker.advance(1_000)
  assert.deepEqual(shown(broker, '%LMQ%a'), [[0, 'late', '0']])
})
