/** Quotas as clients and tools see them, on the broker thread. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  RequestCode as Code,
  decodeMessage,
  jsonBody,
  parseJsonBody,
  ResponseCode,
} from '@ringledger/protocol'
import { parseRate } from '@ringledger/store/state'
import { sendHeader, Tenants } from '../../access/tenants-fake.ts'
import {
  ack,
  pop,
  popLeader,
  poppedIn,
  popRequest,
  send,
} from '../../consuming/pop/pop-client-fake.ts'

function setTopic(broker, attributes) {
  const ext = {
    topic: 'T',
    defaultTopic: 'TBW102',
    readQueueNums: '2',
    writeQueueNums: '2',
    perm: '6',
    topicFilterType: 'SINGLE_TAG',
    order: 'false',
    attributes,
  }
  return broker.request({ code: Code.UPDATE_AND_CREATE_TOPIC, ext })
}

function setGroup(broker, attributes) {
  const body = jsonBody({ groupName: 'G', attributes })
  assert.equal(broker.request({ code: Code.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body }).code, 0)
}

/** The codes of the responses that have arrived. */
function burst(broker, count, { topic = 'T', oneWay = false } = {}) {
  const request = { code: Code.SEND_MESSAGE_V2, ext: sendHeader(topic), body: 'x', oneWay }
  const opaques = Array.from({ length: count }, () => broker.post(request))
  broker.run()
  return () => opaques.flatMap((opaque) => broker.responseFor(opaque) ?? [])
}

const usageOf = (broker, name) =>
  parseJsonBody(broker.request({ code: Code.GET_QUOTAS }).body).rows.find(
    (row) => row.name === name,
  )

function pullRequest(queueId, queueOffset) {
  const place = {
    consumerGroup: 'G',
    topic: 'T',
    queueId: `${queueId}`,
    queueOffset: `${queueOffset}`,
  }
  const ext = {
    ...place,
    maxMsgNums: '32',
    sysFlag: '6',
    commitOffset: '0',
    suspendTimeoutMillis: '15000',
    subscription: '*',
    subVersion: '0',
  }
  return { code: Code.PULL_MESSAGE, ext }
}

test('rates are numbers, sizes with a unit, or unlimited', () => {
  const sizes = {
    10: 10,
    '10MiB': 10 << 20,
    '1.5 kib': 1_536,
    '2GB': 2e9,
    '7B': 7,
    unlimited: Infinity,
  }
  for (const [text, rate] of Object.entries(sizes))
    assert.equal(parseRate(text, 'bytes'), rate, text)
  for (const text of ['', '0', '-1', '10M', '1e3', 'MiB', '0.1'])
    assert.equal(parseRate(text, 'bytes'), undefined, text)
  for (const text of ['10MiB', '1.5', '0'])
    assert.equal(parseRate(text, 'messages'), undefined, text)
})

test('a bad value or name gets an error with the accepted forms', (t) => {
  const broker = popLeader(t)
  assert.match(setTopic(broker, '+quota.send.bytes=fast').remark, /512KiB, 10MiB.*or unlimited/)
  assert.match(
    setTopic(broker, '+quota.receive.bytes=1').remark,
    /use quota.send.messages or quota.send.bytes/,
  )
})

test('a burst is stored, then delayed, then rejected, and one-way sends are dropped', (t) => {
  const broker = popLeader(t)
  setTopic(broker, '+quota.send.messages=10')
  const responses = burst(broker, 20)
  const first = responses()
  assert.deepEqual(
    first.map(({ code }) => code),
    [...Array(10).fill(0), ...Array(4).fill(ResponseCode.SYSTEM_BUSY)],
  )
  assert.match(first.at(-1).remark, /^the topic T has exceeded its send quota/)
  burst(broker, 3, { oneWay: true })
  assert.equal(broker.store.queues.maxOffset('T', 0), 16)
  broker.advance(500)
  assert.deepEqual(
    responses().map(({ ext }) => ext.queueOffset),
    ['10', '11', '12', '13', '14', '15'],
  )
  const { messageLimit, delayed, rejected, dropped, throttling } = usageOf(broker, 'T')
  assert.deepEqual([messageLimit, delayed, rejected, dropped, throttling], [10, 6, 4, 3, 'dropped'])
  for (let sample = 0; sample < 2; sample++) broker.advance(10_000)
  const later = usageOf(broker, 'T')
  assert.deepEqual([later.throttling, later.messageRate], [undefined, 0])
  assert.ok(later.peakMessageRate > 1)
})

test('another limit applies at once and forgives the debt, but another change does not', (t) => {
  const broker = popLeader(t)
  setTopic(broker, '+quota.send.messages=1')
  burst(broker, 2)
  setTopic(broker, '+retention.time=2h')
  assert.equal(burst(broker, 1)()[0].code, ResponseCode.SYSTEM_BUSY)
  setTopic(broker, '-quota.send.messages')
  assert.deepEqual(
    burst(broker, 50)().map(({ code }) => code),
    Array(50).fill(0),
  )
})

for (const [name, end] of [
  ['loses leadership', (broker) => broker.follow(2)],
  ['is drained', (broker) => void broker.agent.drain() || broker.run()],
]) {
  test(`delayed successes are sent at once when the replica ${name}`, (t) => {
    const broker = popLeader(t)
    setTopic(broker, '+quota.send.messages=10')
    const responses = burst(broker, 13)
    assert.equal(responses().length, 10)
    end(broker)
    assert.deepEqual(
      responses().map(({ code }) => code),
      [0, 0, 0],
    )
  })
}

test('pulls of two queues share the quota, get no error, and both progress', (t) => {
  const broker = popLeader(t)
  for (let at = 0; at < 400; at++) send(broker, `m${at}`, 'A', at % 2)
  setGroup(broker, { '+quota.receive.messages': '20' })
  const offsets = [0, 0]
  const opaques = offsets.map((offset, queueId) => broker.post(pullRequest(queueId, offset)))
  for (let step = 0; step < 2_000; step++) {
    broker.advance(5)
    for (const queueId of [0, 1]) {
      const response = broker.responseFor(opaques[queueId])
      if (response === undefined) continue
      if (response.code === 0)
        assert.equal(decodeMessage(response.body, 0).queueOffset, offsets[queueId])
      else assert.equal(response.code, ResponseCode.PULL_RETRY_IMMEDIATELY)
      offsets[queueId] = Number(response.ext.nextBeginOffset)
      opaques[queueId] = broker.post(pullRequest(queueId, offsets[queueId]))
    }
  }
  // Ten seconds, and the one that was saved up.
  assert.ok(Math.abs(offsets[0] + offsets[1] - 220) <= 2, `${offsets}`)
  assert.ok(Math.min(...offsets) > 50, `${offsets}`)
})

test('a throttled pop waits or ends empty, and its acknowledgements are free', (t) => {
  const broker = popLeader(t)
  for (let at = 0; at < 30; at++) send(broker, `m${at}`)
  setGroup(broker, { '+quota.receive.messages': '10' })
  const popped = Array.from({ length: 11 }, () => pop(broker)).flat()
  assert.equal(popped.length, 11)
  assert.equal(broker.request(popRequest()).code, ResponseCode.POLLING_TIMEOUT)
  for (const one of popped) assert.equal(ack(broker, one), 0)
  const opaque = broker.post(popRequest({ pollTime: '5000', bornTime: `${broker.clock.wallMs()}` }))
  broker.run()
  broker.advance(99)
  assert.equal(broker.responseFor(opaque), undefined)
  broker.advance(11)
  assert.equal(poppedIn(broker.responseFor(opaque)).length, 1)
})

test("a user's value precedes the default, super users are exempt, and both are stored", (t) => {
  const tenants = new Tenants()
  t.after(() => tenants.close())
  const { broker } = tenants
  const update = (user, ext) => tenants.ask(user, Code.UPDATE_USER_QUOTA, ext)
  const promptSends = (user, topic = 'Own') => {
    broker.advance(2_000)
    const ask = () => tenants.ask(user, Code.SEND_MESSAGE_V2, sendHeader(topic), Buffer.from('x'))
    return Array.from({ length: 8 }, ask).filter((response) => response?.code === 0).length
  }
  const attributes = '+quota.send.messages=2'
  assert.equal(update('shop', { attributes }).code, ResponseCode.NO_PERMISSION)
  assert.match(update('bank', { attributes, username: 'nobody' }).remark, /no user nobody/)
  assert.match(update('bank', { attributes, username: 'bank' }).remark, /super user/)
  assert.equal(update('bank', { attributes }).code, 0)
  assert.deepEqual([promptSends('shop'), promptSends('bank')], [2, 8])
  assert.equal(promptSends('shop', '%RETRY%OwnGroup'), 8)
  update('bank', { username: 'shop', attributes: '+quota.send.bytes=1MiB' })
  assert.equal(promptSends('shop'), 2)
  update('bank', { username: 'shop', attributes: '+quota.send.messages=5' })
  assert.equal(promptSends('shop'), 5)
  const stored = [...broker.store.state.access.quotas.values()]
  broker.restart(true)
  assert.deepEqual([...broker.store.state.access.quotas.values()], stored)
  assert.equal(stored.length, 2)
})

test('a send that is rejected, at once or by the log, is not charged', (t) => {
  const broker = popLeader(t, { maxMessageSize: 10_000 })
  setTopic(broker, '+quota.send.bytes=100')
  const attempt = (sizeBytes, more = {}) => {
    const ext = { ...sendHeader('T'), ...more }
    return broker.request({ code: Code.SEND_MESSAGE_V2, ext, body: Buffer.alloc(sizeBytes) })?.code
  }
  assert.equal(attempt(10_001), ResponseCode.MESSAGE_ILLEGAL)
  assert.equal(attempt(5_000, { e: '9' }), ResponseCode.INVALID_PARAMETER)
  assert.equal(attempt(5_000, { m: 'true' }), ResponseCode.MESSAGE_ILLEGAL)
  broker.port.failWith = () => 'DISK_FULL'
  assert.equal(attempt(5_000), ResponseCode.SERVICE_NOT_AVAILABLE)
  broker.port.failWith = () => undefined
  assert.equal(attempt(90), ResponseCode.SUCCESS)
  const { quotas, topics } = broker.agent.context
  const { totals } = quotas.meters.ofTopic(topics.get('T'))
  assert.deepEqual(totals, { messages: 1, bytes: 90, delayed: 0, rejected: 0, dropped: 0 })
  assert.equal(attempt(20), undefined, 'the refunds have not raised the quota')
})
