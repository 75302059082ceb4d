import assert from 'node:assert/strict'
import { test } from 'node:test'
import { proto } from '../../../../grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../../../grpc/src/rocketmq/status.ts'
import { queueLag } from '../consuming/backlog/consumer-lag.ts'
import {
  bodiesOf,
  failOver,
  keyLeader,
  sendKeyed,
  setLevel,
} from '../consuming/pop/order/key-client-fake.ts'
import { pop } from '../consuming/pop/pop-client-fake.ts'
import { timelineOf } from '../consuming/timeline/timeline-client-fake.ts'
import { acknowledging, at, call, postCall, receiving, responseTo } from './grpc-client-fake.ts'

/** Starts a push consumer's long poll. The result returns its messages, once it has ended. */
function poll(broker, ext = {}) {
  const opaque = postCall(broker, 'ReceiveMessage', receiving({ queueId: 0, isRenewed: true }), ext)
  broker.run()
  return () =>
    responseTo(broker, opaque)
      ?.filter((one) => one.has(2))
      .map((one) => ({ text: at(one, 2, 4), handle: at(one, 2, 3, 12) }))
}

function acknowledge(broker, messages) {
  const [response] = call(broker, 'AckMessage', acknowledging(messages.map(({ handle }) => handle)))
  assert.equal(at(response, 1, 1), GrpcCode.OK)
}

function changeTime(broker, { handle: receiptHandle }, invisibleDuration, ext) {
  const change = { group: { name: 'G' }, topic: { name: 'T' }, receiptHandle, invisibleDuration }
  const bytes = Buffer.from(proto.encode('ChangeInvisibleDurationRequest', change))
  return at(call(broker, 'ChangeInvisibleDuration', (writer) => writer.raw(bytes), ext)[0], 1, 1)
}

test("in queue order, a batch for Go's push consumer does not repeat a key", (t) => {
  const broker = keyLeader(t, 'a0 b0 a1 a2 b1')
  setLevel(broker, 'queue')
  const first = poll(broker, { language: 'GO' })()
  assert.equal(bodiesOf(first), 'a0 b0')
  acknowledge(broker, first)
  assert.equal(bodiesOf(poll(broker, { language: 'JAVA' })()), 'a1 a2 b1')
})

test('a failed message keeps its retry delay, and its last failure releases its key', (t) => {
  const broker = keyLeader(t, 'a0 b0 a1')
  setLevel(broker, 'key', { retryMaxTimes: 1 })
  const [failed, other] = poll(broker)()
  assert.equal(changeTime(broker, failed, 1_000), GrpcCode.OK)
  acknowledge(broker, [other])
  const outcomes = pop(broker, { consumerGroup: 'H' }).map(({ message }) => {
    const { status, blockedBy } = timelineOf(broker, message).groups.find(
      (one) => one.group === 'G',
    )
    return [status, blockedBy?.messageId]
  })
  assert.deepEqual(outcomes, [
    ['RETRY_PENDING', undefined],
    ['ACKNOWLEDGED', undefined],
    ['WAITING', 'a0'],
  ])
  failOver(broker)
  assert.equal(
    changeTime(broker, failed, 60_000, { isRenewal: 'true' }),
    GrpcCode.INVALID_RECEIPT_HANDLE,
  )
  assert.equal(queueLag(broker.agent.context, 'T', 'G', 0).retrying, 1)
  broker.advance(1_000)
  const [last] = poll(broker)()
  failOver(broker)
  assert.match(setLevel(broker, 'queue').remark, /while its consumers run/)
  changeTime(broker, last, 3_600_000)
  assert.deepEqual(poll(broker)(), [])
  assert.equal(bodiesOf(poll(broker)()), 'a1')
  assert.equal(bodiesOf(pop(broker, { topic: '%DLQ%G', consumerGroup: 'H' })), 'a0')
})

test('push consumers share the keys, without those that await a retry or a stopped consumer', (t) => {
  const broker = keyLeader(t, '')
  for (let key = 0; key < 60; key++) sendKeyed(broker, `m${key}`, `${key}`)
  const slow = poll(broker, { clientId: 'slow' })()
  const fast = poll(broker, { clientId: 'fast' })()
  assert.deepEqual([slow.length, fast.length], [16, 4])
  let waiting = poll(broker, { clientId: 'slow' })
  for (const message of slow.slice(0, 4)) changeTime(broker, message, 9_000)
  assert.equal(waiting(), undefined)
  changeTime(broker, slow[4], 9_000)
  assert.equal(waiting().length, 1)
  waiting = poll(broker, { clientId: 'slow' })
  assert.equal(waiting(), undefined)
  broker.advance(1_000)
  assert.equal(waiting().length, 16)
})

test("the sharding keys of Go's remoting client and of ali-ons are message groups", (t) => {
  const broker = keyLeader(t, 'a0')
  for (const body of ['a1', 'b0', 'c0']) sendKeyed(broker, body, body[0], 'A', 'SHARDING_KEY')
  for (const body of ['b1', 'd0', 'e0']) sendKeyed(broker, body, body[0], 'A', '__SHARDING_KEY')
  const heads = poll(broker)()
  assert.equal(bodiesOf(heads), 'a0 b0 c0 d0 e0')
  changeTime(broker, heads[1], 9_000)
  const { message } = pop(broker, { consumerGroup: 'H' }).find(({ text }) => text === 'b1')
  const { blockedBy } = timelineOf(broker, message).groups.find(({ group }) => group === 'G')
  assert.deepEqual([blockedBy.key, blockedBy.messageId], ['b', 'b0'])
})
