import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  decodeCommand,
  decodeMessage,
  offsetMessageIdOfHost,
  parseJsonBody,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import { defaultTopicConfig } from '@ringledger/store/state'
import type { TestBroker } from '../../broker-agent-fake.ts'
import { recorded, replay } from '../../recorded-frames-fake.ts'
import {
  COMMIT,
  connectProducer,
  delivered,
  end,
  HALF_TOPIC,
  type Half,
  messagesOf,
  OP_TOPIC,
  questions,
  ROLLBACK,
  sendHalf,
  transactionLeader,
} from './transactions-fake.ts'

const SETTINGS = {
  transactionTimeOut: 6_000,
  transactionCheckInterval: 1_000,
  transactionCheckMax: 3,
}
const GIVEN_UP = 'TRANS_CHECK_MAX_TIME_TOPIC'
const FROM_CHECK = { fromTransactionCheck: 'true' }

test('a producer is asked about an open transaction, and its response ends it', (t) => {
  const broker = transactionLeader(t, SETTINGS)
  connectProducer(broker, 1)
  connectProducer(broker, 2, 'Other')
  const [ended, open] = ['ended', 'open'].map((body) => sendHalf(broker, body))
  assert.ok(ended && open)
  end(broker, ended, ROLLBACK)
  broker.advance(6_000)
  assert.deepEqual(questions(broker), [])
  broker.advance(1_000)
  const [question, ...others] = questions(broker)
  assert.deepEqual(others, [])
  assert.ok(question)
  const { connectionId, message } = question
  assert.deepEqual([connectionId, question.offset, question.key], [1, open.offset, 'open'])
  assert.deepEqual(
    [message.topic, message.queueId, message.body.toString(), message.physicalOffset],
    ['T', 1, 'open', open.physicalOffset],
  )
  assert.equal(message.properties.get('TRANSACTION_CHECK_TIMES'), '1')
  assert.equal(end(broker, question, COMMIT, FROM_CHECK), 0)
  broker.advance(1_000)
  assert.deepEqual(questions(broker), [])
  assert.deepEqual(delivered(broker), ['open'])
})

test('a producer is asked in time after the clock was set back', (t) => {
  const broker = transactionLeader(t, SETTINGS)
  connectProducer(broker, 1)
  sendHalf(broker, 'open')
  broker.clock.jump(-3_600_000)
  for (let second = 0; second < 6; second++) broker.advance(1_000)
  assert.deepEqual(questions(broker), [])
  for (let second = 0; second < 2; second++) broker.advance(1_000)
  assert.deepEqual(
    questions(broker).map(({ key }) => key),
    ['open'],
  )
})

test('a commit is not repeated at the next leader, however far the clock was set back', (t) => {
  const broker = transactionLeader(t, SETTINGS)
  const half = sendHalf(broker, 'once')
  assert.ok(half)
  broker.clock.jump(-86_400_000)
  broker.port.storedOfBatch = 1
  end(broker, half, COMMIT)
  assert.deepEqual([delivered(broker), messagesOf(broker, OP_TOPIC)], [['once'], []])
  broker.follow(2)
  broker.lead(3)
  assert.equal(end(broker, half, COMMIT), 0)
  assert.deepEqual(delivered(broker), ['once'])
})

test('the check-back has the fields and properties of a recorded one', (t) => {
  const broker = transactionLeader(t, SETTINGS)
  connectProducer(broker, 1, 'GID_TX_54')
  assert.equal(replay(broker, 'br-310-send-transaction-prepared')?.code, 0)
  for (let second = 0; second < 8; second++) broker.advance(1_000)
  const ours = broker.frames().find(({ command }) => command.code === 39)?.command
  assert.ok(ours)
  const theirs = decodeCommand(recorded('br-39-check-transaction-state-to-client').request)
  assert.equal(ours.flag, theirs.flag)
  assert.deepEqual(Object.keys(ours.ext).sort(), Object.keys(theirs.ext).sort())
  assert.equal(ours.ext.topic, theirs.ext.topic)
  const [our, their] = [ours, theirs].map(({ body }) => decodeMessage(body, 0).properties)
  assert.deepEqual([...(our?.keys() ?? [])].sort(), [...(their?.keys() ?? [])].sort())

  const end = decodeCommand(recorded('br-37-end-transaction-commit-oneway').request)
  const { tranStateTableOffset = '', commitLogOffset = '' } = ours.ext
  const ext = { ...end.ext, tranStateTableOffset, commitLogOffset }
  assert.equal(broker.request({ code: end.code, oneWay: true, ext }), undefined)
  const committed = messagesOf(broker, 'Cap54Tx', 2).map(({ body }) => body.toString())
  assert.deepEqual(committed, ['tx commit'])
})

test('producers of a group take turns, and one that has left is not asked', (t) => {
  const broker = transactionLeader(t, { ...SETTINGS, transactionCheckMax: 10 })
  for (const connectionId of [1, 2, 3]) connectProducer(broker, connectionId)
  broker.disconnect(2)
  sendHalf(broker, 'open')
  broker.advance(6_001)
  const asked = [...questions(broker)]
  for (let round = 0; round < 3; round++) {
    broker.advance(1_000)
    asked.push(...questions(broker))
  }
  assert.deepEqual(asked.map(({ connectionId }) => connectionId).sort(), [1, 1, 3, 3])
})

test('a producer with two connections is checked on the one that it used last', (t) => {
  const broker = transactionLeader(t, SETTINGS)
  for (const connectionId of [2, 1]) {
    const body = JSON.stringify({ clientID: 'same', producerDataSet: [{ groupName: 'P' }] })
    if (connectionId !== 1) broker.connect(connectionId)
    assert.equal(broker.request({ code: 34, body, connectionId })?.code, 0)
    broker.advance(1)
  }
  for (const key of ['a', 'b', 'c']) sendHalf(broker, key)
  broker.advance(6_001)
  assert.deepEqual(
    questions(broker).map(({ connectionId }) => connectionId),
    [1, 1, 1],
  )
})

test('a message has its own time until its producer is asked', (t) => {
  const broker = transactionLeader(t, SETTINGS)
  connectProducer(broker, 1)
  sendHalf(broker, 'patient', { CHECK_IMMUNITY_TIME_IN_SECONDS: '20' })
  sendHalf(broker, 'usual')
  for (let second = 0; second < 8; second++) broker.advance(1_000)
  assert.deepEqual([...new Set(questions(broker).map(({ key }) => key))], ['usual'])
  for (let second = 0; second < 14; second++) broker.advance(1_000)
  assert.ok(questions(broker).some(({ key }) => key === 'patient'))
})

/** A transaction whose producer never says how it ended. */
function givenUp(broker: TestBroker): { half: Half; msgId: string } {
  connectProducer(broker, 1)
  const half = sendHalf(broker, 'silent')
  assert.ok(half)
  for (let second = 0; second < 20; second++) broker.advance(1_000)
  assert.equal(questions(broker).length, SETTINGS.transactionCheckMax)
  const [message, ...others] = messagesOf(broker, GIVEN_UP)
  assert.deepEqual(others, [])
  assert.equal(message?.properties.get('REAL_TOPIC'), 'T')
  return { half, msgId: offsetMessageIdOfHost(broker.storeHost, message.physicalOffset) }
}

/** An administrator brings the message back, and its producer commits it. */
function resumeAndCommit(broker: TestBroker, msgId: string): void {
  for (let time = 0; time < 2; time++) {
    assert.equal(broker.request({ code: 323, ext: { topic: GIVEN_UP, msgId } })?.code, 0)
  }
  assert.equal(messagesOf(broker, HALF_TOPIC).length, 2)
  for (let second = 0; second < 8; second++) broker.advance(1_000)
  const [question] = questions(broker)
  assert.ok(question)
  assert.equal(end(broker, question, COMMIT, FROM_CHECK), 0)
}

test('after the last check the message is abandoned, and an administrator resumes it', (t) => {
  const broker = transactionLeader(t, SETTINGS)
  const { half, msgId } = givenUp(broker)
  assert.equal(end(broker, half, ROLLBACK), 0)
  assert.deepEqual(delivered(broker), [])
  resumeAndCommit(broker, msgId)
  assert.equal(end(broker, half, COMMIT), 0)
  assert.deepEqual(delivered(broker), ['silent'])
  const wrong = offsetMessageIdOfHost(broker.storeHost, half.physicalOffset)
  assert.equal(broker.request({ code: 323, ext: { topic: GIVEN_UP, msgId: wrong } })?.code, 1)
})

test('an abandoned transaction can still be committed, once', (t) => {
  const broker = transactionLeader(t, SETTINGS)
  const { half, msgId } = givenUp(broker)
  for (let time = 0; time < 2; time++) assert.equal(end(broker, half, COMMIT), 0)
  assert.deepEqual(delivered(broker), ['silent'])
  broker.follow(2)
  broker.lead(3)
  assert.equal(end(broker, half, COMMIT), 0)
  resumeAndCommit(broker, msgId)
  assert.deepEqual(delivered(broker), ['silent'])
})

const read = (broker, code, ext = {}) => parseJsonBody(broker.request({ code, ext }).body)

test('check-backs that find no producer do not count, however long it is down', (t) => {
  const broker = transactionLeader(t, { ...SETTINGS, fileReservedTime: 1 })
  sendHalf(broker, 'paid')
  broker.advance(2_500)
  assert.deepEqual(read(broker, RequestCode.GET_PENDING_MESSAGES).unchecked, [])
  for (let round = 0; round < 20; round++) broker.advance(3_600_000)
  assert.deepEqual([messagesOf(broker, GIVEN_UP), messagesOf(broker, OP_TOPIC)], [[], []])
  assert.deepEqual(read(broker, RequestCode.GET_PENDING_MESSAGES).unchecked, [
    { topic: 'T', producerGroup: 'P', messages: 1, oldestAgeMs: 72_002_500 },
  ])
  connectProducer(broker, 2)
  broker.advance(1_000)
  const [question] = questions(broker)
  assert.equal(question.message.properties.get('TRANSACTION_CHECK_TIMES'), '1')
  assert.equal(end(broker, question, COMMIT, FROM_CHECK), 0)
  assert.deepEqual(delivered(broker), ['paid'])
  assert.deepEqual(read(broker, RequestCode.GET_PENDING_MESSAGES).unchecked, [])
})

test('an operator abandons the transactions of a producer group that has no producer', (t) => {
  const broker = transactionLeader(t, SETTINGS)
  for (let at = 0; at < 300; at++) sendHalf(broker, `m${at}`, { PGROUP: at % 3 ? 'P' : 'Other' })
  connectProducer(broker, 2, 'Other')
  const code = RequestCode.ABANDON_TRANSACTIONS
  const rejected = broker.request({ code, ext: { producerGroup: 'Other' } })
  assert.match(rejected.remark, /a producer of Other is connected/)
  const first = read(broker, code, { producerGroup: 'P' })
  const second = read(broker, code, { producerGroup: 'P', fromOffset: `${first.nextOffset}` })
  assert.deepEqual([first.count + second.count, second.nextOffset], [200, second.endOffset])
  assert.equal(read(broker, code, { producerGroup: 'P' }).count, 0)
  assert.equal(messagesOf(broker, GIVEN_UP).length, 200)
  assert.equal(broker.agent.services.transactions.openCount, 100)
})

test('the transactions of a deleted topic reach neither a new topic nor its producers', (t) => {
  const broker = transactionLeader(t, SETTINGS)
  const { half: silent, msgId } = givenUp(broker)
  const [open, racing] = ['open', 'racing'].map((body) => sendHalf(broker, body))
  broker.port.autoCommit = false
  broker.request({ code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic: 'T' } })
  assert.equal(end(broker, racing, COMMIT), ResponseCode.TOPIC_NOT_EXIST)
  broker.port.autoCommit = true
  broker.port.commit()
  broker.run()
  broker.agent.context.topics.create(defaultTopicConfig('T', 2), () => {})
  broker.run()
  for (const half of [silent, open]) {
    assert.equal(end(broker, half, COMMIT), ResponseCode.TOPIC_NOT_EXIST)
  }
  assert.equal(broker.request({ code: 323, ext: { msgId } }).code, ResponseCode.TOPIC_NOT_EXIST)
  assert.deepEqual(read(broker, RequestCode.GET_PENDING_MESSAGES).counts, [])
  assert.deepEqual(read(broker, RequestCode.GET_ABANDONED_TRANSACTIONS).transactions, [])
  for (let second = 0; second < 10; second++) broker.advance(1_000)
  assert.deepEqual([questions(broker), delivered(broker)], [[], []])
  assert.equal(broker.agent.services.transactions.openCount, 0)
})

test('the next leader knows how often a producer was asked', (t) => {
  const broker = transactionLeader(t, SETTINGS)
  connectProducer(broker, 1)
  sendHalf(broker, 'silent')
  broker.advance(6_001)
  broker.advance(1_000)
  assert.equal(questions(broker).length, 2)
  broker.restart(false)
  broker.lead(3)
  connectProducer(broker, 1)
  for (let second = 0; second < 5; second++) broker.advance(1_000)
  assert.equal(questions(broker).length, 1)
  assert.equal(messagesOf(broker, GIVEN_UP).length, 1)
  // What RocketMQ reads there ends no transaction but the one that was given up.
  const bodies = messagesOf(broker, OP_TOPIC).map(({ body }) => body.toString())
  assert.deepEqual(bodies, ['-1', '-1', '-1', '0'])
})

test('many open transactions are asked for in one round, at a pace, none twice', (t) => {
  const broker = transactionLeader(t, SETTINGS)
  connectProducer(broker, 1)
  const count = 700
  for (let at = 0; at < count; at++) sendHalf(broker, `open-${at}`)
  broker.advance(6_001)
  const asked = questions(broker)
  assert.ok(asked.length < count)
  for (let step = 0; step < 80; step++) {
    broker.advance(5)
    asked.push(...questions(broker))
  }
  assert.equal(asked.length, count)
  for (const question of asked) end(broker, question, COMMIT, FROM_CHECK)
  assert.equal(new Set(delivered(broker)).size, count)
  broker.advance(1_000)
  assert.deepEqual(questions(broker), [])
})

test('a commit that arrives while its transaction is being abandoned is delivered, once', (t) => {
  const broker = transactionLeader(t, SETTINGS)
  connectProducer(broker, 1)
  sendHalf(broker, 'creates the topic of given-up messages')
  for (let second = 0; second < 15; second++) broker.advance(1_000)
  assert.equal(messagesOf(broker, GIVEN_UP).length, 1)
  const half = sendHalf(broker, 'late')
  broker.port.autoCommit = false
  for (let second = 0; second < 15; second++) broker.advance(1_000)
  end(broker, half, COMMIT)
  end(broker, half, COMMIT)
  broker.port.autoCommit = true
  broker.port.commit()
  broker.run()
  assert.equal(messagesOf(broker, GIVEN_UP).length, 2)
  assert.deepEqual(delivered(broker), ['late'])
})
