/** What a client holds from the lost part of a log must not affect the message in its place. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { restoredGroupOf } from '@ringledger/store/state'
import { RESTORED_LOCK_EXPIRY_MS } from './consuming/groups/locks.ts'
import * as lite from './consuming/lite/lite-client-fake.ts'
import {
  ack,
  changeTimeRequest,
  pop,
  popLeader,
  send,
  texts,
} from './consuming/pop/pop-client-fake.ts'
import * as grpc from './grpc/grpc-client-fake.ts'
import * as timers from './producing/timers/timer-world-fake.ts'
import * as transactions from './producing/transactions/transactions-fake.ts'

/** Two brokers whose logs have the same length. The second is restored one second later. */
function forked(create) {
  return [0, 1_000].map((laterMs) => {
    const broker = create()
    broker.advance(laterMs)
    broker.follow(2)
    const restored = restoredGroupOf('a1', broker.clock.wallMs())
    broker.writeRecord({ kind: 'barrier', term: 2, nodeId: 'n0', restored })
    broker.port.role('leader', 2)
    broker.port.commit()
    broker.run()
    return broker
  })
}

for (const order of ['false', 'true']) {
  test(`a lost receipt neither acknowledges nor hides a new message, order=${order}`, (t) => {
    const [lost, broker] = forked(() => popLeader(t))
    send(lost, 'old')
    send(broker, 'new')
    const [old] = pop(lost, { order })
    assert.equal(pop(broker, { order })[0].message.queueOffset, old.message.queueOffset)
    broker.request(changeTimeRequest(old, 3_600_000))
    ack(broker, old)
    broker.advance(15_000)
    assert.deepEqual(texts(pop(broker, { order })), ['new'])
  })
}

test('a lost receipt acknowledges no new message of a lite topic', (t) => {
  const [lost, broker] = forked(() => lite.leader(t))
  const [old, current] = [lost, broker].map((one) => {
    lite.subscribe(one, 'c1', ['a'])
    lite.send(one, 'a', one === lost ? 'old' : 'new')
    return lite.pop(one)[0]
  })
  assert.equal(old.receipt.offset, current.receipt.offset)
  lite.ack(broker, old)
  broker.advance(15_000)
  assert.deepEqual(lite.texts(lite.pop(broker)), ['new'])
})

test('a lost receipt makes no dead letter of a new message', (t) => {
  const [lost, broker] = forked(() => popLeader(t))
  send(lost, 'old')
  send(broker, 'new')
  const deadLettersAfter = ([{ receipt }]) => {
    grpc.call(broker, 'ForwardMessageToDeadLetterQueue', (writer) => {
      grpc.resource(grpc.resource(writer.text(3, `${receipt} 0`), 2, 'T'), 1, 'G')
    })
    return broker.store.queues.maxOffset('%DLQ%G', 0)
  }
  assert.deepEqual([pop(lost), pop(broker)].map(deadLettersAfter), [0, 1])
})

test('the outcome of a lost transaction does not end the one that has its offsets', (t) => {
  const { COMMIT, ROLLBACK, delivered, end, sendHalf } = transactions
  const [lost, broker] = forked(() => transactions.transactionLeader(t))
  const [old, current] = [sendHalf(lost, 'old'), sendHalf(broker, 'new')]
  assert.deepEqual({ ...old, key: 'new' }, current)
  for (const outcome of [COMMIT, ROLLBACK]) {
    assert.equal(end(broker, old, outcome), ResponseCode.SYSTEM_ERROR)
  }
  assert.deepEqual(delivered(broker), [])
  assert.equal(end(broker, current, COMMIT), ResponseCode.SUCCESS)
  assert.deepEqual(delivered(broker), ['new'])
})

test('a lost recall handle recalls no new timer message', (t) => {
  const [lost, broker] = forked(() => timers.leader(t, { recallMessageEnable: true }))
  const { recallHandle } = timers.send(lost, 'old', { TIMER_DELAY_SEC: 101 }).ext
  timers.send(broker, 'new', { TIMER_DELAY_SEC: 100 })
  const recall = { code: RequestCode.RECALL_MESSAGE, ext: { topic: 'T', recallHandle } }
  assert.equal(broker.request(recall).code, ResponseCode.SUCCESS)
  broker.advance(101_000)
  assert.deepEqual(timers.delivered(broker), ['new'])
})

test('a queue is not locked while a client may still rely on a lost grant', (t) => {
  const [, broker] = forked(() => popLeader(t))
  const mqSet = [{ topic: 'T', brokerName: 'broker-a', queueId: 0 }]
  const body = JSON.stringify({ consumerGroup: 'G', clientId: 'c', mqSet })
  const lock = () => JSON.parse(broker.request({ code: RequestCode.LOCK_BATCH_MQ, body }).body)
  broker.advance(RESTORED_LOCK_EXPIRY_MS - 1)
  assert.deepEqual(lock().lockOKMQSet, [])
  broker.advance(1)
  assert.deepEqual(lock().lockOKMQSet, mqSet)
})

test('the unique key of a lost message does not find the one in its place', (t) => {
  const [lost, broker] = forked(() => popLeader(t))
  send(lost, 'old')
  send(broker, 'new')
  const query = { topic: 'T', maxNum: '8', beginTimestamp: '0', endTimestamp: `${2 ** 50}` }
  const find = (key) => {
    const ext = { ...query, key, _UNIQUE_KEY_QUERY: 'true' }
    return broker.request({ code: RequestCode.QUERY_MESSAGE, ext }).code
  }
  assert.deepEqual(['old', 'new'].map(find), [ResponseCode.QUERY_NOT_FOUND, ResponseCode.SUCCESS])
})
