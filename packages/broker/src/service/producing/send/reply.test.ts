import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeCommand, decodeMessage, encodeCommand, parseProperties } from '@ringledger/protocol'
import { TestBroker } from '../../broker-agent-fake.ts'
import type { SentFrame } from '../../common/port/core-port-fake.ts'
import { compareResponses, recorded, replay, replayAndCompare } from '../../recorded-frames-fake.ts'

const ASKED = 'br-324or325-send-reply-v2-ok'
const ASKER = '192.0.2.2@cap'
const REPLY_TOPIC = 'DefaultCluster_REPLY_TOPIC'

/** A leader, a client that replies at connection 1, and one that asks at connection 2. */
function brokerWithAsker(t: { after(end: () => void): void }, settings: object = {}): TestBroker {
  const broker = new TestBroker(settings).lead()
  t.after(() => broker.close())
  broker.connect(2)
  joinProducer(broker, 2)
  return broker
}

function joinProducer(broker: TestBroker, connectionId: number): void {
  const body = JSON.stringify({ clientID: ASKER, producerDataSet: [{ groupName: 'P' }] })
  assert.equal(broker.request({ code: 34, body, connectionId })?.code, 0)
}

function pushed(broker: TestBroker): SentFrame {
  const found = broker.frames().find(({ command }) => command.code === 326)
  assert.ok(found, 'the reply is sent to the client')
  return found
}

function stored(broker: TestBroker, offset = 0): ReturnType<typeof decodeMessage> {
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  assert.ok(broker.store.queues.find(REPLY_TOPIC, 0)?.unitAt(offset, unit), 'the reply is stored')
  const bytes = Buffer.alloc(unit.sizeBytes)
  assert.ok(broker.store.reader.read(unit.physicalOffset, unit.sizeBytes, bytes, 0))
  return decodeMessage(bytes, 0)
}

const opaqueOf = (name: string): number => decodeCommand(recorded(name).request).opaque

test('a reply goes to the client that asked, is stored, and gets the recorded response', (t) => {
  const broker = brokerWithAsker(t)
  assert.equal(replay(broker, ASKED), undefined, 'the answer waits for the client')
  const { connectionId, command } = pushed(broker)
  assert.equal(connectionId, 2)
  assert.equal(command.flag, 0, 'the client must answer')
  assert.equal(command.body.toString(), 'pong')
  const theirs = decodeCommand(recorded('br-326-push-reply-to-client').request)
  const times = { bornHost: '', storeTimestamp: '', properties: '' }
  assert.deepEqual({ ...command.ext, ...times }, { ...theirs.ext, ...times })
  assert.equal(command.ext.bornHost, '127.0.0.1:40001')
  const ours = parseProperties(command.ext.properties ?? '')
  assert.equal(ours.get('PUSH_REPLY_TIME'), String(broker.clock.wallMs()))
  const recordedProperties = parseProperties(theirs.ext.properties ?? '')
  ours.delete('PUSH_REPLY_TIME')
  recordedProperties.delete('PUSH_REPLY_TIME')
  assert.deepEqual(new Map([...ours].sort()), new Map([...recordedProperties].sort()))

  broker.respondToCall(2, command.opaque, Buffer.alloc(0))
  const reply = broker.responseFor(opaqueOf(ASKED))
  assert.ok(reply)
  const response = recorded(ASKED).response
  assert.ok(response)
  compareResponses(ASKED, reply, response, { anyValue: ['msgId', 'queueOffset'] })
  const message = stored(broker)
  assert.equal(message.body.toString(), 'pong')
  assert.equal(message.properties.get('REPLY_TO_CLIENT'), ASKER)
  assert.match(reply.ext.msgId ?? '', /^7F000001000051AF[0-9A-F]{16}$/)
  assert.equal(reply.ext.queueOffset, '0')
})

test('a reply with long field names (324) is the same', (t) => {
  const broker = brokerWithAsker(t)
  const ext = {
    producerGroup: 'R',
    topic: REPLY_TOPIC,
    defaultTopic: 'TBW102',
    defaultTopicQueueNums: '4',
    queueId: '-1',
    sysFlag: '1',
    bornTimestamp: '5',
    flag: '7',
    properties: `REPLY_TO_CLIENT\u0001${ASKER}\u0002`,
    unitMode: 'true',
  }
  const asked = broker.post({ code: 324, ext, body: 'x' })
  broker.run()
  const { command } = pushed(broker)
  const { unitMode, flag, sysFlag, queueId } = command.ext
  assert.deepEqual([unitMode, flag, sysFlag, queueId], ['true', '7', '1', '0'])
  assert.equal(stored(broker).sysFlag, 1, 'whoever reads it from the topic can decompress it')
  broker.respondToCall(2, command.opaque, Buffer.alloc(0))
  assert.equal(broker.responseFor(asked)?.code, 0)
})

test('a reply that nobody waits for is rejected as recorded, and still stored', (t) => {
  const broker = brokerWithAsker(t)
  const anyPlace = { anyValue: ['msgId', 'queueOffset'], remark: true }
  replayAndCompare(broker, 'br-325-send-reply-v2-no-reply-to-client', anyPlace)
  assert.equal(stored(broker).body.toString(), 'pong')
  broker.disconnect(2)
  const gone = replay(broker, ASKED)
  assert.equal(gone?.code, 1)
  assert.equal(gone?.remark, `push reply message fail, channel of <${ASKER}> not found.`)
  assert.equal(gone?.ext.queueOffset, '1')
})

test('a client that closes, fails or stays silent does not have the reply', (t) => {
  const broker = brokerWithAsker(t)
  const rejected = (end: (opaque: number) => void): void => {
    assert.equal(replay(broker, ASKED), undefined)
    end(pushed(broker).command.opaque)
    const response = broker.responseFor(opaqueOf(ASKED))
    assert.equal(response?.code, 1)
    assert.equal(response?.remark, `push reply message to ${ASKER} fail.`)
  }
  rejected((opaque) => {
    broker.deliver(encodeCommand({ code: 1, opaque, flag: 1 }), 2)
    broker.run()
  })
  rejected(() => broker.advance(10_000))
  rejected(() => broker.disconnect(2))
})

test('without storeReplyMessageEnable nothing is stored', (t) => {
  const broker = brokerWithAsker(t, { storeReplyMessageEnable: false })
  replay(broker, ASKED)
  broker.respondToCall(2, pushed(broker).command.opaque, Buffer.alloc(0))
  const { msgId, queueId, queueOffset } = broker.responseFor(opaqueOf(ASKED))?.ext ?? {}
  assert.deepEqual([msgId, queueId, queueOffset], ['0', '0', '0'])
  assert.equal(broker.store.queues.maxOffset(REPLY_TOPIC, 0), 0)
})

test('a client that has the reply counts, whether or not it could be stored', (t) => {
  const broker = brokerWithAsker(t)
  const isDelivered = (): void => {
    replay(broker, ASKED)
    broker.respondToCall(2, pushed(broker).command.opaque, Buffer.alloc(0))
    const response = broker.responseFor(opaqueOf(ASKED))
    assert.deepEqual([response?.code, response?.ext.msgId], [0, '0'])
  }
  broker.port.failWith = () => 'LEADERSHIP_LOST'
  isDelivered()
  broker.port.rejects = true
  isDelivered()
  // The node that led before still has the connections of clients that have not moved yet.
  broker.follow(2)
  isDelivered()
  assert.equal(broker.store.queues.maxOffset(REPLY_TOPIC, 0), 0)
  assert.match(broker.logLines.join('\n'), /storing a reply in DefaultCluster_REPLY_TOPIC failed/)
})

test('a follower that does not know the client says so with a code for another try', (t) => {
  const broker = brokerWithAsker(t)
  broker.disconnect(2)
  broker.follow(2)
  assert.equal(replay(broker, ASKED)?.code, 14)
})

test('wrong replies are rejected and reach nobody', (t) => {
  const broker = brokerWithAsker(t, { maxMessageSize: 1_000 })
  const { code, ext } = decodeCommand(recorded(ASKED).request)
  const codeOf = (change: object, body = 'x') =>
    broker.request({ code, ext: { ...ext, ...change }, body })?.code
  assert.equal(codeOf({ b: 'SCHEDULE_TOPIC_XXXX' }), 16)
  assert.equal(codeOf({ b: 'not a topic' }), 29)
  assert.equal(codeOf({ b: 'Unknown' }), 17)
  assert.equal(codeOf({ e: '1' }), 29)
  assert.equal(codeOf({ e: 'x' }), 1)
  assert.equal(codeOf({}, 'x'.repeat(1_001)), 13)
  assert.deepEqual(broker.frames(), [])
})

function sendRequest(broker, connectionId, more = '') {
  if (!broker.agent.context.connections.has(connectionId)) broker.connect(connectionId)
  const ext = { a: 'P', b: 'T', c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0' }
  const i = `REPLY_TO_CLIENT\u0001${ASKER}\u0002${more}`
  assert.equal(broker.request({ code: 310, ext: { ...ext, i }, body: 'x', connectionId })?.code, 0)
}

test('a new leader finds a client by its request, until a heartbeat names it', (t) => {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  const { producers } = broker.agent.context
  sendRequest(broker, 3, 'CLUSTER\u0001DefaultCluster\u0002')
  sendRequest(broker, 2)
  sendRequest(broker, 3)
  replay(broker, ASKED)
  assert.equal(pushed(broker).connectionId, 2)
  broker.disconnect(2)
  assert.equal(producers.connectionOf(ASKER), undefined)
  sendRequest(broker, 3)
  broker.connect(4)
  joinProducer(broker, 4)
  assert.equal(producers.connectionOf(ASKER), 4)
  broker.disconnect(4)
  assert.equal(producers.connectionOf(ASKER), undefined)
})
