import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultTopicConfig, encodeStateMessage } from '@ringledger/store/state'
import { encodeStored } from '../../common/messages/put-message.ts'
import { OFFSETS_FLUSH_MS } from '../groups/offsets/offsets.ts'
import { reviveTopicOf } from '../groups/revive-queue.ts'
import {
  ack,
  ackRequest,
  changeTime,
  changeTimeRequest,
  pop,
  popLeader,
  poppedIn,
  popRequest,
  send,
  texts,
} from './pop-client-fake.ts'
import { encodeDone } from './records/revive-records.ts'

test('popped messages are invisible, and gone once they are acknowledged', (t) => {
  const broker = popLeader(t)
  for (const [body, queueId] of [
    ['a', 0],
    ['b', 0],
    ['c', 1],
  ] as const) {
    send(broker, body, 'A', queueId)
  }
  const popped = pop(broker)
  assert.deepEqual(texts(popped), ['a', 'b', 'c'])
  assert.deepEqual(pop(broker), [])
  for (const message of popped) assert.equal(ack(broker, message), 0)
  broker.advance(60_000)
  assert.deepEqual(pop(broker), [])
  assert.deepEqual(
    popped.map((message) => ack(broker, message)),
    [0, 0, 0],
    'also once more',
  )
})

test('an unacknowledged message is redelivered after its invisible time, as a further attempt', (t) => {
  const broker = popLeader(t)
  for (const body of ['kept', 'lost']) send(broker, body)
  const popped = pop(broker)
  assert.equal(ack(broker, popped.find(({ text }) => text === 'kept')!), 0)
  broker.advance(9_999)
  assert.deepEqual(pop(broker), [])
  broker.advance(1)
  const [again, ...others] = pop(broker)
  assert.ok(again)
  assert.deepEqual(others, [])
  const { topic, reconsumeTimes, properties, queueId } = again.message
  assert.deepEqual([again.text, topic, reconsumeTimes, queueId], ['lost', 'T', 1, 0])
  assert.equal(properties.get('TAGS'), 'A')
  assert.match(again.receipt, /^0 \d+ 10000 0 1 broker-a 0 0$/)
  broker.advance(10_000)
  const [third] = pop(broker)
  assert.equal(third?.message.reconsumeTimes, 2)
  assert.equal(ack(broker, third), 0)
  broker.advance(60_000)
  assert.deepEqual(pop(broker), [])
})

test('a consumer extends or shortens the invisible time', (t) => {
  const broker = popLeader(t)
  send(broker, 'long')
  const [first] = pop(broker)
  assert.ok(first)
  const renewed = changeTime(broker, first, 30_000)
  broker.advance(29_999)
  assert.deepEqual(pop(broker), [])
  const shortened = changeTime(broker, renewed, 1_000)
  broker.advance(1_000)
  const [again] = pop(broker)
  assert.equal(again?.text, 'long')
  assert.equal(ack(broker, shortened), 0)
  assert.equal(ack(broker, again), 0)
  broker.advance(60_000)
  assert.deepEqual(pop(broker), [])
})

for (const when of ['now', 'while its time changes again', 'at the next leader']) {
  test(`a consumer that did not learn the new receipt acknowledges with the old one: ${when}`, (t) => {
    const broker = popLeader(t)
    for (const body of ['a', 'b']) send(broker, body)
    const popped = pop(broker)
    // The responses get lost, so it asks again.
    for (const _ of [1, 2]) for (const message of popped) changeTime(broker, message, 30_000)
    if (when === 'at the next leader') {
      broker.restart(false)
      broker.lead(2)
      broker.connect(1)
    }
    broker.port.autoCommit = when !== 'while its time changes again'
    const requests = popped.flatMap((message) => [
      ...(broker.port.autoCommit ? [] : [changeTimeRequest(message, 40_000)]),
      ackRequest(message),
    ])
    const asked = requests.map((request) => broker.post(request))
    broker.run()
    broker.port.autoCommit = true
    broker.port.commit()
    broker.run()
    const codes = asked.map((opaque) => broker.responseFor(opaque)?.code)
    assert.deepEqual(new Set(codes), new Set([0]))
    broker.advance(60_000)
    assert.deepEqual(pop(broker), [])
  })
}

test('a message that its consumer suspends is redelivered without counting an attempt', (t) => {
  const broker = popLeader(t)
  send(broker, 'x')
  const [first] = pop(broker)
  changeTime(broker, first!, 30_000, { suspend: 'true' })
  broker.advance(1_000)
  broker.restart(false)
  broker.lead(3)
  broker.advance(30_000)
  const [again] = pop(broker)
  assert.deepEqual([again?.text, again?.message.reconsumeTimes], ['x', 0])
  broker.advance(60_000)
  assert.equal(pop(broker)[0]?.message.reconsumeTimes, 1)
})

test('a batch acknowledges messages by their position in the checkpoint', (t) => {
  const broker = popLeader(t)
  for (const body of ['a', 'b', 'c']) send(broker, body)
  const [first] = pop(broker)
  assert.ok(first)
  const [so, pt, it, rq] = first.receipt.split(' ').map(Number)
  const bits = Buffer.from([0b101]).toString('base64')
  const element = { c: 'G', t: 'T', r: '0', so, q: 0, rq, pt, it, b: bits }
  const body = JSON.stringify({ brokerName: 'broker-a', acks: [element] })
  assert.equal(broker.request({ code: 200151, body })?.code, 0)
  broker.advance(10_000)
  assert.deepEqual(texts(pop(broker)), ['b'])
  assert.equal(broker.request({ code: 200151, body: '{"acks":[]}' })?.code, 208)
  assert.equal(broker.request({ code: 200151, body: '{"acks":[{"c":"G"}]}' })?.code, 1)
  const huge = { ...element, b: Buffer.alloc(129).toString('base64') }
  assert.equal(broker.request({ code: 200151, body: JSON.stringify({ acks: [huge] }) })?.code, 1)
})

test('only messages that pass the tag or the filter are popped', (t) => {
  const broker = popLeader(t)
  for (const tag of ['A', 'B', 'C', 'B']) send(broker, tag.toLowerCase(), tag)
  assert.deepEqual(texts(pop(broker, { exp: 'B || D' })), ['b', 'b'])
  const filter = { exp: "TAGS IN ('C')", expType: 'SQL92', consumerGroup: 'F' }
  assert.deepEqual(texts(pop(broker, filter)), ['c'])
  assert.deepEqual(pop(broker, filter), [])
  assert.equal(broker.request(popRequest({ ...filter, exp: 'a >' }))?.code, 23)
})

test('a pop waits for a message, and one message wakes one pop of each group', (t) => {
  const broker = popLeader(t)
  const waits = { pollTime: '5000' }
  const first = broker.post(popRequest(waits))
  const second = broker.post(popRequest(waits))
  const other = broker.post(popRequest({ ...waits, consumerGroup: 'H' }))
  broker.run()
  assert.equal(broker.agent.context.popLongPolls.size, 3)
  send(broker, 'a', 'A', 1)
  const responses = [first, second, other].map((opaque) => broker.responseFor(opaque))
  assert.deepEqual(
    responses.map((response) => response?.code),
    [0, undefined, 0],
  )
  assert.deepEqual(texts(poppedIn(responses[0]!)), ['a'])
  broker.advance(5_000)
  const late = broker.responseFor(second)
  const { startOffsetInfo, msgOffsetInfo, restNum, reviveQid } = late?.ext ?? {}
  assert.deepEqual(
    [late?.code, startOffsetInfo, msgOffsetInfo, restNum, reviveQid],
    [210, '', '', '0', '0'],
  )
  assert.equal(broker.agent.context.popLongPolls.size, 0)
})

test('a redelivered message wakes a waiting pop', (t) => {
  const broker = popLeader(t)
  send(broker, 'a')
  assert.deepEqual(texts(pop(broker)), ['a'])
  const waiting = broker.post(popRequest({ pollTime: '20000' }))
  broker.advance(10_000)
  const response = broker.responseFor(waiting)
  assert.ok(response)
  assert.deepEqual(texts(poppedIn(response)), ['a'])
})

test('messages of a store of RocketMQ return under the name that it gave their topic', (t) => {
  const broker = popLeader(t)
  const topic = '%RETRY%G+T'
  // Nobody can create a topic with such a name here.
  const record = { kind: 'topic' as const, config: defaultTopicConfig(topic, 1) }
  const stateMessage = encodeStateMessage(record, broker.storeHost, broker.clock.wallMs())
  broker.port.write(-1, stateMessage)
  broker.port.commit()
  broker.run()
  const slot = broker.agent.context.topics.slotOf(topic, 0)
  broker.port.write(slot, encodeStored(broker.agent.context, { topic, body: 'old' }))
  broker.port.commit()
  broker.run()
  const [first] = pop(broker)
  assert.match(first?.receipt ?? '', / 2 broker-a 0 0$/)
  broker.advance(10_000)
  const [again] = pop(broker)
  assert.deepEqual([again?.text, again?.topic], ['old', topic])
  assert.equal(ack(broker, again!), 0)
  broker.advance(10_000)
  assert.deepEqual(pop(broker), [])
})

test('with enableRetryTopicV2 messages return under the other name, and those under the first one, too', (t) => {
  const broker = popLeader(t)
  for (const body of ['first', 'second']) {
    send(broker, body)
    assert.ok(texts(pop(broker)).includes(body))
    broker.advance(10_000)
    if (body === 'first') {
      assert.equal(broker.request({ code: 25, body: 'enableRetryTopicV2=true' })?.code, 0)
    }
  }
  const marks = pop(broker).map(({ text, receipt }) => `${text} ${receipt.split(' ')[4]}`)
  assert.deepEqual(marks.sort(), ['first 1', 'second 2'])
})

test('no response is sent before its record has committed', (t) => {
  const broker = popLeader(t)
  send(broker, 'a')
  broker.port.autoCommit = false
  const waiting = broker.post(popRequest())
  broker.run()
  assert.equal(broker.responseFor(waiting), undefined)
  broker.port.commit()
  broker.run()
  const [message] = poppedIn(broker.responseFor(waiting)!)
  assert.ok(message)
  assert.equal(ack(broker, message), undefined)
  assert.equal(ack(broker, message), undefined, 'a client that got no answer asks again')
})

for (const order of ['false', 'true']) {
  test(`an acknowledgement is in the log once one of several gets a response, in order: ${order}`, (t) => {
    const broker = popLeader(t)
    send(broker, 'a')
    const [message] = pop(broker, { order })
    assert.ok(message)
    broker.port.autoCommit = false
    const asked = [1, 2, 3].map(() => {
      const opaque = broker.post(ackRequest(message))
      broker.run()
      return opaque
    })
    const codes = () => asked.map((opaque) => broker.responseFor(opaque)?.code)
    assert.deepEqual(codes(), [undefined, undefined, undefined])
    broker.port.commit()
    broker.run()
    assert.deepEqual(codes(), [0, 0, 0])
    broker.port.autoCommit = true
    assert.equal(ack(broker, message), 0)
    broker.advance(60_000)
    assert.deepEqual(pop(broker, { order }), [])
  })
}

test('the messages of an unwritable checkpoint are redelivered', (t) => {
  const broker = popLeader(t)
  send(broker, 'a')
  broker.port.failWith = () => 'DISK_FULL'
  assert.equal(broker.request(popRequest())?.code, 14)
  broker.port.failWith = () => undefined
  assert.deepEqual(texts(pop(broker)), ['a'])
})

for (const clean of [true, false]) {
  test(`the next leader knows what was popped and acknowledged, ${clean ? 'stopped' : 'killed'}`, (t) => {
    const broker = popLeader(t)
    for (const body of ['a', 'b', 'c', 'd']) send(broker, body)
    const [a, b, ...others] = pop(broker, { maxMsgNums: '3' })
    assert.ok(a && b)
    assert.equal(others.length, 1)
    assert.equal(ack(broker, a), 0)
    const renewed = changeTime(broker, b, 30_000)
    broker.restart(clean)
    broker.lead(2)
    broker.connect(1)
    assert.deepEqual(texts(pop(broker, { invisibleTime: '60000' })), ['d'])
    broker.advance(10_000)
    assert.deepEqual(texts(pop(broker, { invisibleTime: '60000' })), ['c'])
    assert.equal(ack(broker, renewed), 0)
    broker.advance(30_000)
    assert.deepEqual(pop(broker), [])
  })
}

test('a group that an administrator moves begins there, also at the next leader', (t) => {
  const broker = popLeader(t, {}, 1)
  for (const body of ['a', 'b', 'c']) send(broker, body)
  for (const message of pop(broker)) assert.equal(ack(broker, message), 0)
  const ext = { topic: 'T', group: 'G', timestamp: '0', isForce: 'true', offset: '1', queueId: '0' }
  assert.equal(broker.request({ code: 222, ext })?.code, 0)
  assert.deepEqual(texts(pop(broker, { maxMsgNums: '1' })), ['b'])
  // Offsets are written with this delay.
  broker.advance(OFFSETS_FLUSH_MS)
  broker.restart(false)
  broker.lead(2)
  broker.connect(1)
  assert.deepEqual(texts(pop(broker)), ['c'])
})

test('a message that stays open for long is written again, so that a new leader reads little', (t) => {
  const broker = popLeader(t)
  for (const body of ['open', 'other']) send(broker, body)
  const day = { invisibleTime: '86400000', maxMsgNums: '1' }
  assert.deepEqual(texts(pop(broker, day)), ['open'])
  const { context } = broker.agent
  const topic = reviveTopicOf(context)
  const slot = context.topics.slotOf(topic, 0)
  const record = encodeDone(context, [{ id: 9_999_999, mask: 1 }])
  for (let count = 0; count < 20_010; count++) broker.port.write(slot, record)
  assert.deepEqual(texts(pop(broker, day)), ['other'])
  broker.advance(3_000)
  assert.ok(context.offsets.query(topic, 'CID_RMQ_SYS_REVIVE_GROUP', 0) > 19_999)
  broker.advance(1_000)
  broker.restart(false)
  broker.lead(2)
  broker.connect(1)
  assert.deepEqual(pop(broker), [])
  broker.advance(86_400_000)
  assert.deepEqual(texts(pop(broker)), ['open', 'other'])
})

test('a checkpoint is written again while a change of time fails: its message is not lost', (t) => {
  const broker = popLeader(t, {}, 1)
  for (const body of ['a', 'b', 'c']) send(broker, body)
  const hour = { invisibleTime: '3600000' }
  const [first] = pop(broker, { ...hour, maxMsgNums: '2' })
  assert.ok(first)
  const { context } = broker.agent
  const { port } = broker
  const slot = context.topics.slotOf(reviveTopicOf(context), 0)
  const record = encodeDone(context, [{ id: 9_999_999, mask: 1 }])
  for (let count = 0; count < 20_010; count++) port.write(slot, record)
  port.autoCommit = false
  broker.post(popRequest(hour))
  broker.run()
  let appends = 0
  port.failWith = () => (appends++ === 0 ? 'BUSY' : undefined)
  const change = broker.post(changeTimeRequest(first, 3_600_000))
  port.commit()
  broker.agent.duty()
  port.failWith = () => undefined
  port.autoCommit = true
  broker.run()
  port.commit()
  broker.run()
  assert.notEqual(broker.responseFor(change)?.code, 0)
  broker.restart(false)
  broker.lead(2)
  broker.connect(1)
  broker.advance(3_600_000)
  assert.deepEqual(texts(pop(broker)), ['a', 'b', 'c'])
})

test('invalid requests are rejected with their reason', (t) => {
  const broker = popLeader(t)
  send(broker, 'a')
  const code = (more: Record<string, string>) => broker.request(popRequest(more))?.code
  assert.equal(code({ topic: 'Unknown' }), 17)
  assert.equal(code({ maxMsgNums: '33' }), 29)
  assert.equal(code({ queueId: '2' }), 29)
  assert.equal(code({ invisibleTime: '-5' }), 29)
  assert.equal(code({ consumerGroup: '?' }), 26)
  const [message] = pop(broker)
  assert.ok(message)
  const acked = (more: Record<string, string>) => {
    const ext = {
      consumerGroup: 'G',
      topic: 'T',
      queueId: '0',
      offset: '0',
      extraInfo: message.receipt,
    }
    return broker.request({ code: 200051, ext: { ...ext, ...more } })
  }
  assert.equal(acked({ topic: 'Unknown' })?.code, 17)
  assert.equal(acked({ queueId: '7' })?.code, 13)
  assert.equal(acked({ extraInfo: 'x' })?.code, 1)
  const illegal = acked({ offset: '99999' })
  assert.deepEqual(
    [illegal?.code, illegal?.remark],
    [208, 'offset is illegal, key:T@0, commit:99999, store:0~1'],
  )
})

test('a follower that lags does not claim that a popped message does not exist', (t) => {
  const broker = popLeader(t)
  send(broker, 'a')
  const [known] = pop(broker)
  broker.follow(2)
  const later = [{ offset: '12' }, { queueId: '7' }, { topic: 'New' }, { liteTopic: 'new' }]
  for (const { code, ext } of [ackRequest(known), changeTimeRequest(known, 5_000)]) {
    const codes = later.map((more) => broker.request({ code, ext: { ...ext, ...more } })?.code)
    assert.deepEqual(codes, [14, 14, 14, 14])
  }
})

test('a deposed leader does not confirm a receipt of its successor', (t) => {
  const broker = popLeader(t)
  send(broker, 'a')
  const [own] = pop(broker)
  const [start, popTime, ...rest] = own.receipt.split(' ')
  const unknown = { ...own, receipt: [start, Number(popTime) + 1, ...rest].join(' ') }
  broker.port.autoCommit = false
  const opaques = [ackRequest(unknown), changeTimeRequest(unknown, 5_000)].map((request) =>
    broker.post(request),
  )
  const codes = () => opaques.map((opaque) => broker.responseFor(opaque)?.code)
  assert.deepEqual(codes(), [undefined, undefined])
  broker.port.abort('LEADERSHIP_LOST')
  broker.follow(2)
  assert.deepEqual(codes(), [14, 14])
})
