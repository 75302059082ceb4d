import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeMessage } from '@ringledger/protocol'
import { ack, pop, popLeader, popRequest, send, texts } from '../pop-client-fake.ts'

const WHO = { consumerGroup: 'G', topic: 'T', queueId: '-1' }

test('a group is told when there is a message for it, at once or later, and takes none', (t) => {
  const broker = popLeader(t)
  const request = { code: 200054, ext: { ...WHO, pollTime: '5000', bornTime: '0' } }
  const notices = [broker.post(request), broker.post(request)]
  const waiting = broker.post(popRequest({ pollTime: '5000' }))
  broker.run()
  const counted = broker.request({ code: 200055, ext: WHO })
  assert.deepEqual([counted?.code, counted?.ext], [0, { pollingNum: '1' }])
  send(broker, 'a')
  for (const notice of notices) assert.ok(broker.responseFor(notice)?.ext.hasMsg)
  assert.equal(broker.responseFor(waiting)?.code, 0, 'the pop got its message all the same')
  const none = broker.post(request)
  broker.run()
  broker.advance(5_000)
  assert.deepEqual(broker.responseFor(none)?.ext, { hasMsg: 'false', pollingFull: 'false' })
  send(broker, 'b')
  assert.deepEqual(broker.request(request)?.ext, { hasMsg: 'true', pollingFull: 'false' })
  assert.deepEqual(texts(pop(broker)), ['b'])
})

test('messages can be peeked repeatedly before they are popped', (t) => {
  const broker = popLeader(t)
  for (const body of ['a', 'b', 'c']) send(broker, body)
  const peek = () => broker.request({ code: 200052, ext: { ...WHO, maxMsgNums: '2' } })
  for (let times = 0; times < 2; times++) {
    const response = peek()
    assert.deepEqual([response?.code, response?.ext.restNum], [0, '1'])
    assert.equal(decodeMessage(response!.body, 0).body.toString(), 'a')
  }
  for (const message of pop(broker)) assert.equal(ack(broker, message), 0)
  const response = peek()
  assert.deepEqual(
    [response?.code, response?.remark, response?.ext],
    [19, 'NO_MESSAGE_IN_QUEUE', { popTime: '0', invisibleTime: '0', reviveQid: '0', restNum: '0' }],
  )
})

test('a queue that another attempt holds in order has no message, until it opens', (t) => {
  const broker = popLeader(t, {}, 1)
  for (const body of ['a', 'b']) send(broker, body)
  const [held] = pop(broker, { order: 'true', attemptId: 'one', maxMsgNums: '1' })
  const ask = (attemptId: string, pollTime = '0') =>
    broker.post({
      code: 200054,
      ext: { ...WHO, order: 'true', attemptId, pollTime, bornTime: '0' },
    })
  const told = (opaque: number): string | undefined => {
    broker.run()
    return broker.responseFor(opaque)?.ext.hasMsg
  }
  assert.equal(told(ask('one')), 'true', 'it may ask for the same messages again')
  assert.equal(told(ask('two')), 'false')
  const waiting = ask('two', '5000')
  assert.equal(told(waiting), undefined)
  assert.equal(ack(broker, held!), 0)
  assert.equal(told(waiting), 'true')
  pop(broker, { order: 'true', maxMsgNums: '1' })
  const later = ask('two', '60000')
  assert.equal(told(later), undefined)
  broker.advance(10_000)
  assert.equal(told(later), 'true', 'its time is over')
})
