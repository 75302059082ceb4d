import assert from 'node:assert/strict'
import { test } from 'node:test'
import { proto } from '../../../../grpc/src/rocketmq/schema.ts'
import { Renewals } from './renewals.ts'

/** Seconds and handle of a request for another time. */
function readChange(message) {
  const request = proto.decode('ChangeInvisibleDurationRequest', message)
  return `${Math.round(request.invisibleDuration / 1_000)} ${request.receiptHandle}`
}

function setUp(t) {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  let nowMs = 0
  const asked = []
  const responses = []
  const renewals = new Renewals({
    nowMs: () => nowMs,
    changeTime: (message, onResponse) => {
      asked.push(readChange(message))
      responses.push(onResponse)
    },
  })
  const pass = (ms) => {
    nowMs += ms
    t.mock.timers.tick(ms)
  }
  return { renewals, asked, responses, pass }
}

test('a message is renewed until the client is done with it or has gone', (t) => {
  const { renewals, asked, responses, pass } = setUp(t)
  renewals.add({ group: 'G', topic: 'T', handles: ['a', 'b'] })
  pass(3_000)
  renewals.done('b')
  pass(1_000)
  assert.deepEqual(asked, ['60 a'])
  responses[0]('renewed')
  pass(40_000)
  assert.deepEqual(asked, ['60 a', '60 a'], 'the leader knows the message by its first handle')
  renewals.add({ group: 'G', topic: 'T', handles: ['c'] })
  renewals.done('a')
  responses[1]('renewed')
  renewals.close()
  assert.deepEqual(asked.slice(2), ['1 c'])
  pass(90_000)
  assert.equal(asked.length, 3)
})

test('a renewal that fails is repeated', (t) => {
  const { renewals, asked, responses, pass } = setUp(t)
  renewals.add({ group: 'G', topic: 'T', handles: ['a'] })
  pass(4_000)
  responses[0]('failed')
  pass(500)
  assert.deepEqual(asked, ['60 a', '60 a'])
})

test('renewals end after 3 hours', (t) => {
  const { renewals, asked, responses, pass } = setUp(t)
  renewals.add({ group: 'G', topic: 'T', handles: ['a'] })
  for (const ms of [4_000, ...Array(300).fill(40_000)]) {
    pass(ms)
    responses.shift()?.('renewed')
  }
  assert.deepEqual([asked.length, renewals.size], [1 + (3 * 3_600) / 40, 0])
})
