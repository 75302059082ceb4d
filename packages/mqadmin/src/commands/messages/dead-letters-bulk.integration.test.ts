import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  encodeMessage,
  jsonBody,
  messageParts,
  messageSize,
  RequestCode,
} from '@ringledger/protocol'
import { FakeCluster } from '../../cluster-fake.ts'
import { Leaders, NoLeaderError } from '../../queries/at-leader.ts'

function letterAt(queueOffset) {
  const parts = messageParts({ topic: '%DLQ%g', body: 'x', queueOffset })
  const bytes = Buffer.alloc(messageSize(parts))
  encodeMessage(bytes, 0, parts)
  return bytes
}

/** `broker-b` lists two dead letters, of which only one is still pending when it is discarded. */
async function started(t, fields = {}) {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  const queues = [{ queueId: 0, fromOffset: 0, toOffset: 2, count: 2 }]
  const letters = { code: 0, ext: { nextOffset: '2' }, body: Buffer.concat([0, 1].map(letterAt)) }
  const list = ({ ext }) =>
    ext.queueId ? letters : { code: 0, ext: fields, body: jsonBody({ queues }) }
  const discard = () => ({ code: 0, body: jsonBody({ count: 1 }) })
  const handlers = [
    [RequestCode.GET_DEAD_LETTERS, list],
    [RequestCode.DISCARD_DEAD_LETTERS, discard],
  ]
  await cluster.addBroker('broker-b', 0, [], handlers)
  return cluster
}

test('dead letters that another command has handled meanwhile are reported', async (t) => {
  const cluster = await started(t)
  const { matched, alreadyHandled } = await cluster.json('discardDeadLetters', '-g', 'g', '--yes')
  assert.deepEqual([matched, alreadyHandled], [2, 1])
})

test('a broker group without a leader is named, and does not block the others', async (t) => {
  const cluster = await started(t)
  await cluster.addBroker('broker-a', 1, [])
  const leaderless = new Set(['broker-a'])
  const { invoke } = Leaders.prototype
  // The real method waits for an election first.
  t.mock.method(Leaders.prototype, 'invoke', async function (name, request) {
    if (leaderless.has(name)) throw new NoLeaderError(`${name} has no leader`)
    return await invoke.call(this, name, request)
  })
  const { code, out } = await cluster.run('discardDeadLetters', '-g', 'g', '--yes')
  assert.equal(code, 1)
  assert.match(out, /^discarded 2 of 2 dead letters.*because it is down: broker-a/s)
  leaderless.add('broker-b')
  assert.match((await cluster.run('deadLetterList', '-g', 'g')).err, /has no leader/)
})

test('a resend warns of the order before it is confirmed, and is rejected for lite topics', async (t) => {
  const resend = async (resending) =>
    (await started(t, { resending })).run('resendDeadLetters', '-g', 'g')
  assert.match((await resend('outOfOrder')).err, /warning: g is ordered, .* after later messages/)
  assert.match(
    (await resend('impossible')).err,
    /lite topics, so its dead letters cannot be resent/,
  )
})
