import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskLevel } from '@ringledger/base'
import { ResponseCode } from '@ringledger/protocol'
import {
  ack,
  changeTime,
  pop,
  popLeader,
  poppedIn,
  popRequest,
} from '../../consuming/pop/pop-client-fake.ts'
import {
  at,
  call,
  oneMessage,
  postCall,
  receiving,
  resource,
  responseTo,
} from '../../grpc/grpc-client-fake.ts'
import { BUCKET, FakeHistory, OUTAGE, range, sendNumbers } from './history-fake.ts'

const GRPC_OK = 20_000

function archived(t, count = 6, settings = {}) {
  const broker = popLeader(t, { ...BUCKET, ...settings })
  const history = new FakeHistory(broker).keep('T')
  sendNumbers(broker, 0, count)
  history.archive()
  return { broker, history, fetch: (more) => poppedIn(history.request(popRequest(more))) }
}

function numbers(popped) {
  return popped.map(({ text }) => Number(text)).sort((a, b) => a - b)
}

test('popped history is acknowledged, extended and redelivered', (t) => {
  const { broker, history, fetch } = archived(t)
  const popped = fetch()
  assert.deepEqual(numbers(popped), range(0, 6))
  assert.equal(ack(broker, popped[0]), 0)
  assert.equal(ack(broker, changeTime(broker, popped[1], 20_000)), 0)
  changeTime(broker, popped[2], 100_000)
  broker.advance(10_000)
  const again = pop(broker)
  assert.deepEqual(numbers(again), [3, 4, 5])
  for (const one of again) assert.equal(ack(broker, one), 0)
  // The cache has dropped the run by then.
  broker.advance(70_000)
  broker.advance(20_000)
  history.respond()
  const [last, ...others] = pop(broker)
  assert.deepEqual([last.text, last.message.reconsumeTimes, others], ['2', 1, []])
})

test('a created consumer group starts at its creation, also if that is in the history', (t) => {
  const broker = popLeader(t, BUCKET)
  const history = new FakeHistory(broker).keep('T')
  sendNumbers(broker, 0, 3)
  broker.advance(1_000)
  assert.equal(broker.request({ code: 200, body: '{"groupName":"G"}' })?.code, 0)
  sendNumbers(broker, 3, 6)
  history.archive()
  const ext = { consumerGroup: 'G', topic: 'T', queueId: '0' }
  assert.equal(history.request({ code: 14, ext })?.code, ResponseCode.QUERY_NOT_FOUND)
  assert.equal(broker.request({ code: 30, ext })?.ext.offset, '3')
  assert.deepEqual(numbers(poppedIn(history.request(popRequest({ initMode: '1' })))), [3, 4, 5])
})

test('in the history too, a pop leaves a message to the consumer with its tag', (t) => {
  const { fetch } = archived(t)
  const turns = ['B', 'A', 'B', 'A'].map((exp) => numbers(fetch({ exp, maxMsgNums: '1' })))
  assert.deepEqual(turns, [[1], [2], [3], [4]])
  assert.deepEqual(fetch({ exp: 'A' }), [])
})

test('a pop filters the history by tag', (t) => {
  assert.deepEqual(numbers(archived(t).fetch({ exp: 'B' })), [1, 3, 5])
})

test('an orderly pop repeats the history in order', (t) => {
  const { broker, fetch } = archived(t)
  const ordered = { order: 'true', maxMsgNums: '4' }
  const [first] = fetch(ordered)
  assert.equal(ack(broker, first), 0)
  broker.advance(10_000)
  assert.deepEqual(numbers(fetch(ordered)), range(1, 5))
})

test('during an outage a pop gets the local queues, then an error, and skips nothing', (t) => {
  const { broker, history, fetch } = archived(t)
  for (const number of range(100, 110)) {
    sendNumbers(broker, number, number + 1, 1)
    const popped = pop(broker)
    assert.deepEqual(numbers(popped), [number])
    ack(broker, popped[0])
  }
  assert.equal(history.request(popRequest(), OUTAGE).code, ResponseCode.SERVICE_NOT_AVAILABLE)
  broker.advance(1_000)
  assert.deepEqual(numbers(fetch()), range(0, 6))
})

test('redeliveries that hang or fail stop no others, and complete after the outage', (t) => {
  const { broker, history, fetch } = archived(t, 40)
  for (const _ of range(0, 40)) fetch({ maxMsgNums: '1', invisibleTime: '100000' })
  sendNumbers(broker, 100, 101, 1)
  assert.deepEqual(numbers(pop(broker, { invisibleTime: '100000' })), [100])
  broker.advance(70_000)
  broker.advance(30_000)
  assert.equal(broker.lookups.length, 16)
  const [local, ...others] = pop(broker)
  assert.deepEqual([local.text, others], ['100', []])
  ack(broker, local)
  history.respond(OUTAGE)
  assert.deepEqual(pop(broker), [])
  broker.advance(2_000)
  history.respond()
  assert.deepEqual(numbers([...pop(broker), ...pop(broker)]), range(0, 40))
})

test('a popped message that leaves the log is redelivered from the history', (t) => {
  const { broker, history } = archived(t, 0)
  sendNumbers(broker, 0, 2)
  const cursor = history.pack()
  sendNumbers(broker, 2, 4)
  assert.deepEqual(numbers(pop(broker)), range(0, 4))
  broker.store.logFirstPosition = cursor
  broker.follow(2)
  broker.lead(3)
  broker.advance(10_000)
  history.respond()
  assert.deepEqual(numbers(pop(broker)), range(0, 4))
})

test('a full disk pauses the rewriting of open pops', (t) => {
  const { broker, fetch } = archived(t, 1, { mappedFileSizeCommitLog: 8_192 })
  fetch({ invisibleTime: '3600000' })
  const { append } = broker.port
  let rejectedAtMs = -1
  t.mock.method(broker.port, 'append', (slot, message, onDone) => {
    if (!message.includes('REVIVE_LOG')) return append.call(broker.port, slot, message, onDone)
    assert.ok(broker.clock.monotonicMs() > rejectedAtMs, 'it retries without a pause')
    rejectedAtMs = broker.clock.monotonicMs()
    broker.port.diskLevel = DiskLevel.EXHAUSTED
    const isAccepted = append.call(broker.port, slot, message, onDone)
    broker.port.diskLevel = DiskLevel.OK
    return isAccepted
  })
  sendNumbers(broker, 100, 160, 1)
  assert.ok(rejectedAtMs >= 0)
})

test('retention keeps the record of an open pop, which is rewritten so that the log moves on', (t) => {
  const segmentBytes = 8_192
  const settings = { mappedFileSizeCommitLog: segmentBytes, deleteCommitLogFilesInterval: 0 }
  const { broker, history, fetch } = archived(t, 1, settings)
  assert.deepEqual(numbers(fetch({ invisibleTime: '3600000' })), [0])
  // By then the pop has its `ck`.
  broker.advance(5_000)
  const poppedAt = broker.port.endPosition
  const deleteAll = () => {
    const end = history.pack()
    // Only the open pop holds the log back.
    Object.defineProperty(broker.store, 'deletableTo', { value: end, configurable: true })
    broker.segments = [poppedAt, end, end + segmentBytes].map((endPosition) => {
      return { endPosition, modifiedMs: 0 }
    })
    broker.agent.context.retention.deleteExpiredNow()
    for (const _ of range(0, 3)) broker.advance(10_000)
  }
  broker.usedRatios = { log: 0.8, rest: 0.5 }
  deleteAll()
  assert.ok(broker.store.logFirstPosition < poppedAt)
  assert.equal(broker.agent.context.retention.obstacle, 'pops')
  broker.port.diskLevel = DiskLevel.EXHAUSTED
  broker.advance(10_000)
  assert.ok(broker.store.logFirstPosition < poppedAt, 'a full disk deletes the record')
  broker.port.diskLevel = DiskLevel.OK
  sendNumbers(broker, 100, 160, 1)
  deleteAll()
  assert.equal(broker.store.logFirstPosition, poppedAt)
  broker.follow(2)
  broker.lead(3)
  broker.advance(3_600_000)
  history.respond()
  assert.deepEqual(numbers(fetch({ queueId: '0' })), [0])
})

test('a gRPC consumer receives the history, and forwards it to the dead letters', (t) => {
  const { broker, history } = archived(t, 0)
  const ask = (method, write) => {
    const opaque = postCall(broker, method, write)
    broker.run()
    history.respond()
    return responseTo(broker, opaque)
  }
  assert.deepEqual(pop(broker), [])
  call(broker, 'SendMessage', oneMessage('old'))
  history.archive()
  const received = ask('ReceiveMessage', receiving()).find((one) => one.has(2))
  assert.equal(at(received, 2, 4), 'old')
  broker.advance(29_000)
  const [response] = ask('ForwardMessageToDeadLetterQueue', (writer) => {
    resource(resource(writer.text(3, at(received, 2, 3, 12)), 2, 'T'), 1, 'G')
  })
  assert.equal(at(response, 1, 1), GRPC_OK)
  assert.equal(broker.store.queues.maxOffset('%DLQ%G', 0), 1)
})
