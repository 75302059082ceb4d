/** Pops and acknowledgements while commits are slow. Each `commit` stands for one round trip. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@ringledger/protocol'
import { reviveTopicOf } from '../groups/revive-queue.ts'
import {
  ackRequest,
  changeTimeRequest,
  pop,
  popLeader,
  popRequest,
  send,
  texts,
} from './pop-client-fake.ts'
import { BATCH_INTERVAL_MS } from './records/group-commit.ts'

const { SUCCESS, SYSTEM_BUSY } = ResponseCode

function setUp(t, messageCount) {
  const broker = popLeader(t, {}, 1)
  const {
    port,
    agent: { context },
  } = broker
  assert.deepEqual(pop(broker), [], 'creates the consumer group')
  for (let sent = 0; sent < messageCount; sent++) send(broker, `m${sent}`)
  const opaques = []
  /** By default, the request gets a batch of its own. */
  const post = (request, { afterMs = BATCH_INTERVAL_MS, failure } = {}) => {
    port.autoCommit = false
    broker.advance(afterMs)
    port.failWith = () => failure
    opaques.push(broker.post(request))
    broker.run()
    port.failWith = () => undefined
  }
  const codes = () => opaques.map((opaque) => broker.responseFor(opaque)?.code)
  const commit = () => {
    port.commit()
    broker.run()
  }
  const recordCount = () => context.store.queues.maxOffset(reviveTopicOf(context), 0)
  return { broker, post, codes, commit, recordCount }
}

for (const order of ['false', 'true']) {
  test(`requests do not wait for the commit of earlier ones (order=${order})`, (t) => {
    const { broker, post, codes, commit } = setUp(t, 3)
    const [first, second, third] = pop(broker, { order })
    pop(broker, { consumerGroup: 'H', exp: 'none' })
    send(broker, 'next')
    post(ackRequest(first))
    post(popRequest({ consumerGroup: 'H', order }))
    post(changeTimeRequest(second, 5_000))
    post(ackRequest(third))
    assert.deepEqual(codes(), Array(4).fill(undefined))
    commit()
    assert.deepEqual(codes(), Array(4).fill(SUCCESS))
  })
}

test('under load, 256 pops take a record each, and their acknowledgements share 9', (t) => {
  const { broker, post, codes, commit, recordCount } = setUp(t, 256)
  const popped = Array.from({ length: 256 }, () => pop(broker, { maxMsgNums: '1' })[0])
  assert.equal(recordCount(), 256)
  for (const message of popped) post(ackRequest(message), { afterMs: BATCH_INTERVAL_MS / 32 })
  assert.equal(broker.agent.waitMs(), BATCH_INTERVAL_MS / 32, 'wakes up for the last batch')
  broker.advance(BATCH_INTERVAL_MS / 32)
  commit()
  assert.deepEqual(codes(), Array(256).fill(SUCCESS))
  assert.equal(recordCount(), 256 + 9)
})

test('a repeated acknowledgement gets the outcome of its own record among several', (t) => {
  const { broker, post, codes } = setUp(t, 3)
  const [first, second, third] = pop(broker)
  post(ackRequest(first))
  post(ackRequest(second))
  post(ackRequest(third), { failure: 'BUSY' })
  post(ackRequest(first))
  post(ackRequest(second))
  broker.port.abort('LEADERSHIP_LOST')
  broker.run()
  const lost = ResponseCode.SERVICE_NOT_AVAILABLE
  assert.deepEqual(codes(), [lost, lost, SYSTEM_BUSY, lost, lost])
})

for (const hasFailover of [false, true]) {
  test(`a batch that fails between others reopens only its messages (failover=${hasFailover})`, (t) => {
    const { broker, post, codes, commit } = setUp(t, 3)
    const [first, second, third] = pop(broker)
    post(ackRequest(first))
    post(ackRequest(second), { failure: 'BUSY' })
    post(ackRequest(third))
    commit()
    assert.deepEqual(codes(), [SUCCESS, SYSTEM_BUSY, SUCCESS])
    broker.port.autoCommit = true
    if (hasFailover) {
      broker.follow(2)
      broker.lead(3)
    }
    broker.advance(10_000)
    assert.deepEqual(texts(pop(broker)), ['m1'])
  })
}

test('an ordered queue does not advance past an acknowledgement that later fails', (t) => {
  const { broker, post, codes, commit } = setUp(t, 3)
  const [first, second] = pop(broker, { order: 'true', maxMsgNums: '2' })
  post(ackRequest(first))
  post(ackRequest(second), { afterMs: 0 })
  broker.port.failWith = () => 'BUSY'
  commit()
  assert.deepEqual(codes(), [SUCCESS, SYSTEM_BUSY])
  broker.port.failWith = () => undefined
  broker.port.autoCommit = true
  assert.deepEqual(pop(broker, { order: 'true' }), [])
  broker.advance(10_000)
  assert.deepEqual(texts(pop(broker, { order: 'true' })), ['m1', 'm2'])
})
