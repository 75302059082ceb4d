import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeMessage, encodeBatch, ResponseCode, type StoredMessage } from '@ringledger/protocol'
import { defaultConsumerGroupConfig, defaultTopicConfig } from '@ringledger/store/state'
import { TestBroker, type TestRequest } from '../../broker-agent-fake.ts'

interface Send {
  topic: string
  queueId?: number
  properties?: string
  body?: string | Buffer
  defaultTopic?: string
  reconsumeTimes?: number
  maxReconsumeTimes?: number
  batch?: boolean
  sysFlag?: number
}

function sendRequest(send: Send): TestRequest {
  const ext: Record<string, string> = {
    a: 'P',
    b: send.topic,
    c: send.defaultTopic ?? 'TBW102',
    d: '4',
    e: String(send.queueId ?? 0),
    f: String(send.sysFlag ?? 0),
    g: '1795407239331',
    h: '0',
    i: send.properties ?? 'UNIQ_KEY\u0001KEY1\u0002TAGS\u0001A\u0002',
    j: String(send.reconsumeTimes ?? 0),
    m: String(send.batch ?? false),
  }
  if (send.maxReconsumeTimes !== undefined) ext.l = String(send.maxReconsumeTimes)
  return { code: send.batch ? 320 : 310, ext, body: send.body ?? 'hello' }
}

function messageAt(broker: TestBroker, topic: string, queueId: number, offset = 0): StoredMessage {
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  const queue = broker.store.queues.find(topic, queueId)
  assert.ok(queue?.unitAt(offset, unit), `there is a message in ${topic} ${queueId} ${offset}`)
  const bytes = Buffer.alloc(unit.sizeBytes)
  assert.ok(broker.store.reader.read(unit.physicalOffset, unit.sizeBytes, bytes, 0))
  return decodeMessage(bytes, 0)
}

function leader(t: { after(callback: () => void): void }, ...settings: object[]): TestBroker {
  const broker = new TestBroker(Object.assign({}, ...settings)).lead()
  t.after(() => broker.close())
  return broker
}

test('a send to an unknown topic creates it from the default topic', (t) => {
  const broker = leader(t)
  const response = broker.request(sendRequest({ topic: 'New', queueId: 3 }))
  assert.equal(response?.code, 0)
  assert.equal(response?.ext.transactionId, 'KEY1')
  const config = broker.agent.context.topics.get('New')
  assert.deepEqual([config?.readQueueNums, config?.writeQueueNums, config?.perm], [4, 4, 6])
  const published = broker.port.published.get('New')
  assert.equal(published?.fast, true)
  const stored = messageAt(broker, 'New', 3)
  assert.equal(stored.body.toString(), 'hello')
  assert.equal(stored.properties.get('MSG_REGION'), 'DefaultRegion')
  assert.equal(stored.properties.get('CLUSTER'), 'DefaultCluster')
})

test('several sends to the same new topic write one record, and all are stored', (t) => {
  const broker = leader(t)
  broker.port.autoCommit = false
  const opaques = [0, 1, 2].map((queueId) => broker.post(sendRequest({ topic: 'New', queueId })))
  broker.run()
  assert.deepEqual(
    opaques.map((opaque) => broker.responseFor(opaque)),
    [undefined, undefined, undefined],
  )
  broker.port.commit()
  broker.run()
  broker.port.commit()
  broker.run()
  assert.deepEqual(
    opaques.map((opaque) => broker.responseFor(opaque)?.code),
    [0, 0, 0],
  )
})

test('a send that waits for its topic fails when this node loses leadership', (t) => {
  const broker = leader(t)
  broker.port.autoCommit = false
  const opaque = broker.post(sendRequest({ topic: 'New' }))
  broker.run()
  broker.port.abort('LEADERSHIP_LOST')
  broker.follow(2)
  const response = broker.responseFor(opaque)
  assert.equal(response?.code, 14)
  assert.equal(response?.ext.MSG_REGION, 'DefaultRegion')
})

test('without auto-creation an unknown topic is rejected', (t) => {
  const broker = leader(t, { autoCreateTopicEnable: false })
  const response = broker.request(sendRequest({ topic: 'New' }))
  assert.equal(response?.code, 17)
  assert.match(response?.remark ?? '', /topic\[New\] not exist, apply first please/)
})

test('a follower takes no sends', (t) => {
  const broker = leader(t)
  broker.follow(2)
  assert.equal(broker.request(sendRequest({ topic: 'New' }))?.code, 14)
})

test("when the core thread is busy, the response is that of RocketMQ's flow control", (t) => {
  const broker = leader(t)
  broker.request(sendRequest({ topic: 'New' }))
  broker.port.rejects = true
  const busy = broker.request(sendRequest({ topic: 'New' }))
  assert.equal(busy?.code, 2)
  assert.match(busy?.remark ?? '', /broker busy/)
  assert.equal(broker.request(sendRequest({ topic: 'Another' }))?.code, 2)
  broker.port.rejects = false
  broker.port.failWith = () => 'DISK_FULL'
  assert.equal(broker.request(sendRequest({ topic: 'New' }))?.code, 14)
})

test('a delayed message goes to the schedule topic and remembers its own', (t) => {
  const broker = leader(t)
  broker.request(sendRequest({ topic: 'New' }))
  const response = broker.request(
    sendRequest({ topic: 'New', queueId: 2, properties: 'DELAY\u000199\u0002' }),
  )
  assert.deepEqual([response?.code, response?.ext.queueId], [0, '2'])
  const stored = messageAt(broker, 'SCHEDULE_TOPIC_XXXX', 17)
  assert.equal(stored.properties.get('DELAY'), '18')
  assert.equal(stored.properties.get('REAL_TOPIC'), 'New')
  assert.equal(stored.properties.get('REAL_QID'), '2')
})

test('a client cannot write how a transaction ended, nor a transaction in a batch', (t) => {
  const broker = leader(t)
  for (const sysFlag of [8, 12]) {
    assert.equal(broker.request(sendRequest({ topic: 'New', sysFlag }))?.code, 16)
  }
  const half = sendRequest({ topic: 'New', properties: 'TRAN_MSG\u0001true\u0002', sysFlag: 4 })
  assert.equal(broker.request({ ...half, ext: { ...half.ext, m: 'true' } })?.code, 13)
})

test('a delay level counts more than a time of delivery, and a batch has neither', (t) => {
  const broker = leader(t)
  const withLevel = (level: number): TestRequest =>
    sendRequest({
      topic: 'New',
      properties: `TIMER_DELAY_SEC\u00015\u0002DELAY\u0001${level}\u0002`,
    })
  assert.equal(broker.request(withLevel(0))?.code, 0)
  assert.equal(messageAt(broker, 'rmq_sys_wheel_timer', 0).properties.get('REAL_TOPIC'), 'New')
  assert.equal(broker.request(withLevel(2))?.code, 0)
  const { properties } = messageAt(broker, 'SCHEDULE_TOPIC_XXXX', 1)
  assert.equal(properties.has('TIMER_DELAY_SEC'), false)
  const batch = { topic: 'New', properties: 'TIMER_DELAY_SEC\u00015\u0002', batch: true }
  assert.equal(broker.request(sendRequest(batch))?.code, 13)
})

test('a message above a limit is illegal', (t) => {
  const broker = leader(t, { maxMessageSize: 1000 })
  broker.request(sendRequest({ topic: 'New' }))
  assert.equal(broker.request(sendRequest({ topic: 'New', body: Buffer.alloc(1001) }))?.code, 13)
  const properties = `a\u0001${'x'.repeat(33_000)}\u0002`
  assert.equal(broker.request(sendRequest({ topic: 'New', properties }))?.code, 13)
})

test('a batch is stored as consecutive messages, a malformed one not at all', (t) => {
  const broker = leader(t)
  const elements = ['one', 'two', 'three'].map((text) => ({
    flag: 7,
    body: Buffer.from(text),
    properties: Buffer.from(`TAGS\u0001${text}\u0002`),
  }))
  const body = encodeBatch(elements)
  const response = broker.request(sendRequest({ topic: 'New', batch: true, body, queueId: 1 }))
  assert.deepEqual([response?.code, response?.ext.queueOffset], [0, '0'])
  assert.equal(response?.ext.msgId?.split(',').length, 3)
  for (const [offset, { body: expected }] of elements.entries()) {
    const stored = messageAt(broker, 'New', 1, offset)
    assert.deepEqual([stored.body.toString(), stored.flag], [expected.toString(), 7])
    assert.equal(stored.properties.size, 1)
  }
  const torn = broker.request(
    sendRequest({ topic: 'New', batch: true, body: body.subarray(0, -1), queueId: 1 }),
  )
  assert.equal(torn?.code, 13)
  assert.equal(broker.store.queues.maxOffset('New', 1), 3)
})

test('a retry goes to the dead letters after its limit, or if the group consumes in order', (t) => {
  const broker = leader(t)
  const retry = { topic: '%RETRY%G', properties: 'DELAY\u00013\u0002RETRY_TOPIC\u0001New\u0002' }
  assert.equal(broker.request(sendRequest({ ...retry, reconsumeTimes: 16 }))?.code, 0)
  assert.equal(broker.store.queues.maxOffset('SCHEDULE_TOPIC_XXXX', 2), 1)
  assert.equal(broker.request(sendRequest({ ...retry, reconsumeTimes: 17 }))?.code, 0)
  assert.equal(broker.store.queues.maxOffset('%DLQ%G', 0), 1)
  assert.equal(
    broker.request(sendRequest({ ...retry, reconsumeTimes: 3, maxReconsumeTimes: 2 }))?.code,
    0,
  )
  assert.equal(broker.store.queues.maxOffset('%DLQ%G', 0), 2)
  broker.agent.context.locks.lock(
    'G',
    'c',
    [{ topic: 'New', brokerName: 'broker-a', queueId: 0 }],
    broker.clock.monotonicMs(),
  )
  assert.equal(broker.request(sendRequest({ ...retry, reconsumeTimes: 1 }))?.code, 0)
  assert.equal(broker.store.queues.maxOffset('%DLQ%G', 0), 3)
})

test('a message that is sent back waits longer each time, then goes to the dead letters', (t) => {
  const broker = leader(t)
  broker.request(sendRequest({ topic: 'New' }))
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  broker.store.queues.find('New', 0)?.unitAt(0, unit)
  const back = (ext: Record<string, string>): number | undefined =>
    broker.request({
      code: 36,
      ext: { offset: String(unit.physicalOffset), group: 'G', delayLevel: '0', ...ext },
    })?.code
  assert.equal(back({}), 0)
  assert.equal(messageAt(broker, 'SCHEDULE_TOPIC_XXXX', 2).reconsumeTimes, 1)
  assert.equal(back({ delayLevel: '7' }), 0)
  assert.equal(broker.store.queues.maxOffset('SCHEDULE_TOPIC_XXXX', 6), 1)
  assert.equal(back({ delayLevel: '-1' }), 0)
  assert.equal(messageAt(broker, '%DLQ%G', 0).properties.get('DLQ_ORIGIN_TOPIC'), 'New')
  assert.equal(back({ maxReconsumeTimes: '0' }), 0)
  assert.equal(broker.store.queues.maxOffset('%DLQ%G', 0), 2)
  assert.equal(back({ offset: '12345' }), 1)
  const config = { ...defaultConsumerGroupConfig('Quiet'), retryQueueNums: 0 }
  broker.agent.context.changes.propose({ kind: 'group', config }, () => {})
  broker.run()
  assert.equal(back({ group: 'Quiet' }), 0)
  assert.equal(broker.agent.context.topics.get('%RETRY%Quiet'), undefined)
})

test('a node or a retry topic that is not writable accepts no send-backs', (t) => {
  const drained = leader(t, { brokerPermission: 4 })
  const back = (broker: TestBroker, language: 'GO' | 'JAVA' = 'JAVA') =>
    broker.request({ code: 36, ext: { offset: '0', group: 'G', delayLevel: '0' }, language })
  assert.equal(back(drained)?.code, 16)
  assert.equal(back(drained)?.remark, 'the broker[127.0.0.1] sending message is forbidden')
  assert.equal(back(drained, 'GO'), undefined)
  const broker = leader(t)
  const config = { ...defaultTopicConfig('%RETRY%G', 1), perm: 4 }
  broker.agent.context.changes.propose({ kind: 'topic', config }, () => {})
  broker.run()
  assert.equal(back(broker)?.remark, 'the topic[%RETRY%G] sending message is forbidden')
})

test('a Go consumer gets no response when its send-back fails', (t) => {
  const broker = leader(t)
  broker.request(sendRequest({ topic: 'New' }))
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  broker.store.queues.find('New', 0)?.unitAt(0, unit)
  const ext = { offset: String(unit.physicalOffset), group: 'G', delayLevel: '0' }
  const back = (language: 'GO' | 'JAVA'): number | undefined =>
    broker.request({ code: 36, ext, language })?.code
  assert.equal(back('GO'), 0)
  for (const code of ['BUSY', 'DISK_FULL', 'LEADERSHIP_LOST'] as const) {
    broker.port.failWith = () => code
    assert.equal(back('GO'), undefined, code)
    assert.ok((back('JAVA') ?? 0) > 0, code)
  }
  broker.port.failWith = () => undefined
  broker.follow(2)
  assert.equal(back('GO'), undefined)
  assert.equal(back('JAVA'), 14)
  assert.match(broker.logLines.at(-1) ?? '', /\(36\) from .* failed; sending no response/)
})

test('a send is rejected as busy at a full log, and with the cause at a full disk', (t) => {
  const broker = leader(t)
  broker.request(sendRequest({ topic: 'New' }))
  broker.port.failWith = () => 'BUSY'
  assert.equal(broker.request(sendRequest({ topic: 'New' }))?.code, ResponseCode.SYSTEM_BUSY)
  broker.port.failWith = () => 'DISK_FULL'
  const response = broker.request(sendRequest({ topic: 'New' }))
  assert.equal(response?.code, ResponseCode.SERVICE_NOT_AVAILABLE)
  assert.match(response.remark ?? '', /the disk is full/)
})

test('a topic keeps its offsets when it gets more queues', (t) => {
  const broker = leader(t)
  for (let count = 0; count < 3; count++) broker.request(sendRequest({ topic: 'New', queueId: 1 }))
  const config = broker.agent.context.topics.get('New')
  assert.ok(config)
  const grown = { ...config, readQueueNums: 9, writeQueueNums: 9 }
  broker.agent.context.changes.propose({ kind: 'topic', config: grown }, () => {})
  broker.run()
  assert.equal(broker.request(sendRequest({ topic: 'New', queueId: 1 }))?.ext.queueOffset, '3')
  assert.equal(broker.request(sendRequest({ topic: 'New', queueId: 8 }))?.ext.queueOffset, '0')
  broker.agent.context.changes.propose({ kind: 'deleteTopic', topic: 'New' }, () => {})
  broker.run()
  assert.equal(broker.port.published.has('New'), false)
  assert.equal(broker.request(sendRequest({ topic: 'New', queueId: 1 }))?.ext.queueOffset, '0')
})

test('a paused topic rejects sends, and a read-only one accepts those of old routes', (t) => {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  const sendAfter = (perm: string, attributes: string) => {
    const ext = { topic: 'T', readQueueNums: '1', writeQueueNums: '1', perm, attributes }
    assert.equal(broker.request({ code: 17, ext })?.code, 0)
    return broker.request(sendRequest({ topic: 'T' }))
  }
  const rejection = sendAfter('6', '+sends.paused=true')
  assert.equal(rejection?.code, ResponseCode.SERVICE_NOT_AVAILABLE)
  assert.match(rejection?.remark ?? '', /paused on broker-a .* repeat it with --ordered/)
  assert.equal(sendAfter('4', '-sends.paused')?.code, ResponseCode.SUCCESS)
  assert.equal(broker.store.queues.maxOffset('T', 0), 1)
})
