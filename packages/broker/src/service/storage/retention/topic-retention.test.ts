import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseJsonBody } from '@ringledger/protocol'
import { TestBroker } from '../../broker-agent-fake.ts'

const HOUR_MS = 3_600_000
const TOPIC = 'Short'

function leader(t, attributes: string): TestBroker {
  const broker = new TestBroker({ fileReservedTime: 48 }).lead()
  t.after(() => broker.close())
  assert.equal(setAttributes(broker, attributes)?.code, 0)
  return broker
}

function setAttributes(broker: TestBroker, attributes: string) {
  const queues = { readQueueNums: '1', writeQueueNums: '1', perm: '6' }
  const ext = { topic: TOPIC, ...queues, topicFilterType: 'SINGLE_TAG', attributes }
  return broker.request({ code: 17, ext })
}

/** Sends messages with these keys; returns their ids. */
function send(broker: TestBroker, ...keys: string[]): string[] {
  return keys.map((key) => {
    const ext = { a: 'P', b: TOPIC, c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0' }
    const response = broker.request({ code: 310, ext: { ...ext, i: `UNIQ_KEY\u0001${key}` } })
    assert.equal(response?.code, 0)
    return response.ext.msgId ?? ''
  })
}

function minOffset(broker: TestBroker): number {
  const response = broker.request({ code: 202, ext: { topic: TOPIC } })
  const { offsetTable } = parseJsonBody(response!.body) as { offsetTable: object }
  const [queue] = Object.values(offsetTable)
  return Number(queue.minOffset)
}

test('messages that are older than their topic keeps them cannot be read any more', (t) => {
  const broker = leader(t, '+retention.time=12h')
  const [old = ''] = send(broker, 'a', 'b')
  broker.advance(8 * HOUR_MS)
  send(broker, 'c')
  assert.equal(minOffset(broker), 0)
  broker.advance(5 * HOUR_MS)
  assert.equal(minOffset(broker), 2)
  const subscription = { subscription: '*', subVersion: '0', expressionType: 'TAG', sysFlag: '4' }
  const place = { consumerGroup: 'G', topic: TOPIC, queueId: '0', queueOffset: '0' }
  const more = { maxMsgNums: '32', commitOffset: '0', suspendTimeoutMillis: '0' }
  const pull = broker.request({ code: 11, ext: { ...place, ...more, ...subscription } })
  assert.deepEqual([pull?.code, pull?.ext.nextBeginOffset], [21, '2'])
  const offset = String(BigInt(`0x${old.slice(16)}`))
  assert.equal(broker.request({ code: 33, ext: { offset } })?.code, 1)
  const times = { beginTimestamp: '0', endTimestamp: '9999999999999', maxNum: '32' }
  const byKey = (key: string) =>
    broker.request({ code: 12, ext: { topic: TOPIC, key, ...times } })?.code
  assert.deepEqual([byKey('a'), byKey('c')], [22, 0])
})

test('messages that a wrong clock has hidden can be read again once it is corrected', (t) => {
  const broker = leader(t, '+retention.time=12h')
  send(broker, 'old')
  broker.advance(13 * HOUR_MS)
  send(broker, 'young')
  broker.clock.jump(24 * HOUR_MS)
  broker.advance(5_000)
  assert.equal(minOffset(broker), 2)
  broker.clock.jump(-24 * HOUR_MS)
  broker.advance(5_000)
  assert.equal(minOffset(broker), 1)
})

test('with a longer time, what the log still has can be read again', (t) => {
  const broker = leader(t, '+retention.time=1h')
  send(broker, 'a')
  broker.advance(2 * HOUR_MS)
  assert.equal(minOffset(broker), 1)
  assert.equal(setAttributes(broker, '+retention.time=3h')?.code, 0)
  assert.equal(minOffset(broker), 0)
  assert.equal(setAttributes(broker, '-retention.time')?.code, 0)
  broker.advance(10 * HOUR_MS)
  assert.equal(minOffset(broker), 0)
})

test('a retention period longer than that of the log is rejected with a remedy', (t) => {
  const broker = leader(t, '+retention.time=2d')
  const rejected = setAttributes(broker, '+retention.time=49h')
  assert.equal(rejected?.code, 29)
  assert.match(rejected?.remark ?? '', /retention period is 48 hours.*fileReservedTime=49/s)
  assert.match(setAttributes(broker, '+retention.time=12')?.remark ?? '', /such as 30m, 12h or 7d/)
})

test('a popped message can be acknowledged after its time', (t) => {
  const broker = leader(t, '+retention.time=1h')
  send(broker, 'a')
  const popTimes = { invisibleTime: String(2 * HOUR_MS), pollTime: '0', bornTime: '0' }
  const ext = { consumerGroup: 'G', topic: TOPIC, queueId: '-1', maxMsgNums: '1', initMode: '0' }
  const popped = broker.request({ code: 200050, ext: { ...ext, ...popTimes, exp: '*' } })
  assert.equal(popped?.code, 0)
  broker.advance(1.5 * HOUR_MS)
  assert.equal(minOffset(broker), 1)
  const { popTime, invisibleTime, reviveQid } = popped.ext
  const extraInfo = `0 ${popTime} ${invisibleTime} ${reviveQid} 0 broker-a 0 0`
  const ack = { consumerGroup: 'G', topic: TOPIC, queueId: '0', offset: '0', extraInfo }
  assert.equal(broker.request({ code: 200051, ext: ack })?.code, 0)
})
