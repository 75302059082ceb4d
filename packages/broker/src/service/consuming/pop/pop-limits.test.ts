import assert from 'node:assert/strict'
import { test } from 'node:test'
import { changeTimeRequest, pop, popLeader, popRequest, send } from './pop-client-fake.ts'

const INVALID_PARAMETER = 29

test('a batch cannot name millions of messages in a few bytes', (t) => {
  const broker = popLeader(t)
  const ack = { c: 'G', t: 'T', r: '0', so: 0, pt: 1, it: 1, rq: 0, q: 0 }
  const batchOf = (bytes: number, count: number) => {
    const b = Buffer.alloc(bytes, 0xff).toString('base64')
    const acks = Array.from({ length: count }, () => ({ ...ack, b }))
    return broker.request({ code: 200151, body: JSON.stringify({ acks }) })
  }
  assert.equal(batchOf(4, 1_000)?.code, 0)
  const rejected = batchOf(128, 10_000)
  assert.equal(rejected?.code, INVALID_PARAMETER)
  assert.match(rejected?.remark ?? '', /more than 32768 messages/)
})

test('the name of an attempt has a bound, because the broker keeps it', (t) => {
  const broker = popLeader(t)
  send(broker, 'a')
  const attempt = (length: number) =>
    broker.request(popRequest({ order: 'true', attemptId: 'x'.repeat(length) }))
  const rejected = attempt(256)
  assert.equal(rejected?.code, INVALID_PARAMETER)
  assert.match(rejected?.remark ?? '', /attemptId has 256 characters, the limit is 255/)
  assert.equal(attempt(255)?.code, 0)
})

for (const order of ['false', 'true']) {
  test(`a message cannot be postponed indefinitely (in order: ${order})`, (t) => {
    const broker = popLeader(t)
    send(broker, 'a')
    const [message] = pop(broker, { order })
    assert.ok(message)
    const rejected = broker.request(changeTimeRequest(message, 9e15))
    assert.equal(rejected?.code, INVALID_PARAMETER)
    assert.match(rejected?.remark ?? '', /must be between 0 ms and 3 days/)
    broker.advance(10_000)
    assert.equal(pop(broker, { order })[0]?.text, 'a')
  })
}
