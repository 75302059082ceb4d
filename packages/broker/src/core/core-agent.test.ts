import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CoreAgent } from './core-agent.ts'

test('a state record is appended only in the term whose state it is based on', () => {
  const outcomes = []
  const replica = { leading: true, term: 1 }
  const agent = new CoreAgent({
    throttled: { release: () => {}, setOwner: () => {} },
    replica,
    turn: { onEnd() {} },
    sendTimes: { skip() {} },
    brokerPort: { appendFailed: (sequence, code) => outcomes.push(`${sequence} ${code}`) },
    appender: {
      pending: { size: 0 },
      beginTurn() {},
      appendAll: (sequence) => outcomes.push(`${sequence} appended`),
    },
  })
  const record = Buffer.from([0, 0, 0, 4])
  const propose = (sequence) => agent.onAppend(sequence, -1, record, 0, record.length, 'record')
  agent.onCaughtUp(1)
  propose(1)
  // Another replica led in term 2 while the broker thread was stalled.
  replica.term = 3
  propose(2)
  agent.onCaughtUp(3)
  propose(3)
  assert.deepEqual(outcomes, ['1 appended', '2 NOT_SERVING', '3 appended'])
})
