import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InjectedDefect } from '@ringledger/base'
import { parseJsonBody, RequestCode } from '@ringledger/protocol'
import { defaultTopicConfig } from '@ringledger/store/state'
import { sendHeader } from '../../access/tenants-fake.ts'
import {
  COMMIT,
  connectProducer,
  end,
  sendHalf,
  transactionLeader,
} from '../transactions/transactions-fake.ts'

const read = (broker, code) => parseJsonBody(broker.request({ code }).body)

function counts(broker) {
  const report = read(broker, RequestCode.GET_PENDING_MESSAGES)
  assert.ok(report.isComplete)
  broker.agent.checkInvariants()
  return Object.fromEntries(report.counts.map(({ kind, messages }) => [kind, messages]))
}

function send(broker, properties, count = 1) {
  const request = { code: RequestCode.SEND_MESSAGE_V2, ext: sendHeader('T', properties), body: 'm' }
  for (let at = 0; at < count; at++) assert.equal(broker.request(request).code, 0)
}

test('messages count until they are delivered, or their topic is deleted', (t) => {
  const broker = transactionLeader(t)
  send(broker, { TIMER_DELAY_SEC: '3600' }, 137)
  send(broker, { TIMER_DELAY_SEC: '2' })
  send(broker, { DELAY: '1' }, 2)
  const half = sendHalf(broker, 'half')
  broker.makeCold()
  assert.deepEqual(counts(broker), { timer: 138, delayed: 2, half: 1 })
  end(broker, half, COMMIT)
  broker.advance(3_000)
  broker.agent.metrics.request(100)
  broker.run()
  const series = broker.metricPieces.flatMap(
    (piece) => piece.get('ringledger_pending_messages') ?? [],
  )
  assert.match(JSON.stringify(series), /^(?=.*timer)(?=.*137)/)
  assert.deepEqual(counts(broker), { timer: 137 })
  broker.request({ code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic: 'T' } })
  broker.agent.context.topics.create(defaultTopicConfig('T', 2), () => {})
  broker.run()
  send(broker, { TIMER_DELAY_SEC: '3600' })
  assert.deepEqual(counts(broker), { timer: 1 })
  broker.follow(2)
  assert.deepEqual(counts(broker.lead(3)), { timer: 1 })
})

test('counts pass a message on which they throw, and say that they are incomplete', (t) => {
  const broker = transactionLeader(t)
  send(broker, { DELAY: '18' }, 3)
  const defect = t.mock.method(broker.store.state.deletions, 'covers')
  defect.mock.mockImplementationOnce(() => {
    throw new InjectedDefect('a property')
  })
  const { counts: found, isComplete } = read(broker, RequestCode.GET_PENDING_MESSAGES)
  assert.deepEqual([found[0].messages, isComplete], [2, false])
})

test('a count that a slow disk cuts short says so, and continues', (t) => {
  const broker = transactionLeader(t)
  send(broker, { DELAY: '18' }, 3)
  broker.makeCold()
  broker.disk.isPaused = true
  const opaque = broker.post({ code: RequestCode.GET_PENDING_MESSAGES })
  broker.run()
  broker.advance(1_500)
  broker.disk.isPaused = false
  broker.run()
  assert.equal(parseJsonBody(broker.responseFor(opaque).body).isComplete, false)
  assert.deepEqual(counts(broker), { delayed: 3 })
})

test('an abandoned transaction counts until it is committed, resumed or discarded', (t) => {
  const broker = transactionLeader(t, { transactionCheckMax: 1 })
  connectProducer(broker, 1)
  const [late] = ['late', 'resumed', 'discarded'].map((body) => sendHalf(broker, body))
  for (let round = 0; round < 4; round++) broker.advance(30_000)
  assert.deepEqual(counts(broker), { abandoned: 3 })
  end(broker, late, COMMIT)
  assert.deepEqual(counts(broker), { abandoned: 2 })
  const { transactions, endOffset } = read(broker, RequestCode.GET_ABANDONED_TRANSACTIONS)
  assert.deepEqual(
    transactions.map(({ messageId }) => messageId),
    ['resumed', 'discarded'],
  )
  const msgId = transactions[0].offsetMessageId
  broker.request({ code: RequestCode.RESUME_CHECK_HALF_MESSAGE, ext: { msgId } })
  assert.deepEqual(counts(broker), { abandoned: 1, half: 1 })
  const ext = { endOffset: String(endOffset) }
  broker.request({ code: RequestCode.DISCARD_ABANDONED_TRANSACTIONS, ext })
  assert.deepEqual(counts(broker), { half: 1 })
  broker.restart(false)
  assert.deepEqual(counts(broker.lead(2)), { half: 1 })
})
