import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskLevel } from '@ringledger/base'
import { RequestCode as Code, parseLenientJson } from '@ringledger/protocol'
import { ack, pop, popLeader, popRequest, send } from '../../consuming/pop/pop-client-fake.ts'

const SEGMENT_BYTES = 16 * 1024
const HOUR_MS = 3_600_000
const MESSAGES = 20
const LONG = { invisibleTime: String(10 * HOUR_MS) }

/** The topic T has 20 messages in several segments. The second half is 2 h younger. */
function withBacklog(t) {
  const settings = { mappedFileSizeCommitLog: SEGMENT_BYTES, deleteCommitLogFilesInterval: 0 }
  const broker = popLeader(t, settings, 1)
  for (let at = 0; at < MESSAGES; at++) {
    broker.advance(at === MESSAGES / 2 ? 2 * HOUR_MS : 1_000)
    send(broker, `${at}`.padEnd(2_000, '.'))
  }
  for (let end = 0; end < broker.port.endPosition; end += SEGMENT_BYTES) {
    broker.segments.push({ endPosition: end + SEGMENT_BYTES, modifiedMs: broker.clock.wallMs() })
  }
  const ask = (code, ext = {}) => {
    const response = broker.request({ code, ext })
    assert.equal(response?.code, 0, response?.remark)
    return parseLenientJson(`${response.body}` || '{}')
  }
  const deleteBelow = (position) => {
    const { brokerName } = broker.agent.context.settings
    ask(Code.DELETE_CONSUMED_COMMITLOG, { brokerName, position: `${position}` })
  }
  const firstPositionLater = () => {
    for (let round = 0; round < 5; round++) broker.advance(10_000)
    return broker.store.logFirstPosition
  }
  return { broker, ask, deleteBelow, firstPositionLater }
}

test('each level of the reserve rejects one more kind of write', (t) => {
  const { broker, ask } = withBacklog(t)
  const [first] = pop(broker, { maxMsgNums: '1' })
  const fields = { a: 'P', c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0', i: '' }
  const sendTo = (b) => ({ code: Code.SEND_MESSAGE_V2, ext: { ...fields, b }, body: 'x' })
  const offset = `${first.message.physicalOffset}`
  const requests = {
    send: sendTo('T'),
    sendBack: { code: Code.CONSUMER_SEND_MSG_BACK, ext: { offset, group: 'G', delayLevel: '0' } },
    resend: sendTo('%RETRY%G'),
    pop: popRequest({ maxMsgNums: '1' }),
  }
  const accepted = Object.values(DiskLevel).map((level) => {
    broker.port.diskLevel = level
    assert.equal(ask(Code.GET_BROKER_RUNTIME_INFO).table.diskLevel, `${level}`)
    return Object.keys(requests)
      .filter((name) => broker.request(requests[name])?.code === 0)
      .join()
  })
  assert.deepEqual(accepted, ['send,sendBack,resend,pop', 'sendBack,resend,pop', 'pop', ''])
  ask(Code.DELETE_TOPIC_IN_BROKER, { topic: 'T' })
})

test('a full disk redelivers a pop that has timed out, and takes its acknowledgement', (t) => {
  const { broker } = withBacklog(t)
  broker.port.diskLevel = DiskLevel.FULL
  assert.equal(pop(broker).length, MESSAGES)
  broker.advance(20_000)
  assert.deepEqual(
    pop(broker).map((one) => ack(broker, one)),
    Array(MESSAGES).fill(0),
  )
})

test('the log is consumed up to the oldest message that is waiting or in flight', (t) => {
  const { broker, ask, deleteBelow, firstPositionLater } = withBacklog(t)
  const popped = pop(broker, LONG)
  const [open] = popped.splice(MESSAGES / 2, 1)
  for (const one of popped) ack(broker, one)
  broker.port.diskLevel = DiskLevel.EXHAUSTED
  const { position, holder } = ask(Code.GET_CONSUMED_POSITION)
  assert.equal(position / SEGMENT_BYTES, Math.floor(open.message.physicalOffset / SEGMENT_BYTES))
  assert.deepEqual(holder, { topic: 'T', group: 'G' })
  deleteBelow(position)
  assert.equal(firstPositionLater(), position)
  broker.port.diskLevel = DiskLevel.OK
  ack(broker, open)
  assert.equal(ask(Code.GET_CONSUMED_POSITION).holder, undefined)
  pop(broker, { consumerGroup: 'Slow', maxMsgNums: '1' })
  assert.deepEqual(ask(Code.GET_CONSUMED_POSITION).holder, { topic: 'T', group: 'Slow' })
})

test('a dry run counts the consumed segments that are left', (t) => {
  const { broker, deleteBelow, firstPositionLater } = withBacklog(t)
  const { brokerName } = broker.agent.context.settings
  const ext = { brokerName, position: `${SEGMENT_BYTES}`, dryRun: 'true' }
  const poll = () => broker.request({ code: Code.DELETE_CONSUMED_COMMITLOG, ext }).ext.segmentCount
  assert.equal(poll(), '-1')
  assert.equal(firstPositionLater(), 0)
  assert.equal(poll(), '1')
  deleteBelow(SEGMENT_BYTES)
  assert.equal(firstPositionLater(), SEGMENT_BYTES)
  poll()
  assert.equal(poll(), '0')
})

test('a topic that nobody reads holds the log back, or is counted if it is ignored', (t) => {
  const { broker, ask } = withBacklog(t)
  const held = ask(Code.GET_CONSUMED_POSITION)
  assert.deepEqual([held.position, held.holder], [0, { topic: 'T', group: '' }])
  const { position, unconsumed } = ask(Code.GET_CONSUMED_POSITION, { ignoredTopics: 'T' })
  const below = pop(broker).filter(({ message }) => message.physicalOffset < position)
  assert.deepEqual(unconsumed.rows, [{ topic: 'T', group: '', messages: below.length }])
})

test('a connected consumer without offsets holds the log back, also if it is broadcasting', (t) => {
  const { broker, ask } = withBacklog(t)
  for (const one of pop(broker)) ack(broker, one)
  const subscriptionDataSet = [{ topic: 'T', subString: '*', expressionType: 'TAG', subVersion: 1 }]
  const consumer = {
    groupName: 'All',
    messageModel: 'BROADCASTING',
    consumeType: 'CONSUME_PASSIVELY',
    subscriptionDataSet,
  }
  const body = JSON.stringify({ clientID: 'c', consumerDataSet: [consumer], producerDataSet: [] })
  broker.request({ code: Code.HEART_BEAT, body })
  assert.deepEqual(ask(Code.GET_CONSUMED_POSITION).holder, { topic: 'T', group: 'All' })
})

test('a consumer group that is rejected because it does not exist here holds the log back', (t) => {
  const { broker, ask } = withBacklog(t)
  for (const one of pop(broker)) ack(broker, one)
  Object.assign(broker.agent.context.settings, { autoCreateSubscriptionGroup: false })
  assert.notEqual(broker.request(popRequest({ consumerGroup: 'Missing' })).code, 0)
  const { position, holder } = ask(Code.GET_CONSUMED_POSITION)
  assert.deepEqual([position, holder], [0, { topic: '', group: 'Missing' }])
})

test('an offset reset cancels a deletion that still waits', (t) => {
  const { broker, ask, deleteBelow, firstPositionLater } = withBacklog(t)
  for (const one of pop(broker)) ack(broker, one)
  Object.defineProperty(broker.store, 'deletableTo', { value: 0, configurable: true })
  deleteBelow(ask(Code.GET_CONSUMED_POSITION).position)
  ask(Code.INVOKE_BROKER_TO_RESET_OFFSET, {
    topic: 'T',
    group: 'G',
    timestamp: '0',
    isForce: 'true',
  })
  Reflect.deleteProperty(broker.store, 'deletableTo')
  assert.equal(firstPositionLater(), 0)
})

test('only the leader finds the position, and it applies only to its broker group', (t) => {
  const { broker } = withBacklog(t)
  const ext = { brokerName: 'other', position: '1' }
  assert.match(broker.request({ code: Code.DELETE_CONSUMED_COMMITLOG, ext }).remark, /belongs to/)
  broker.follow(2)
  assert.notEqual(broker.request({ code: Code.GET_CONSUMED_POSITION }).code, 0)
})

test('by default a change costs messages only if it asks for their deletion', (t) => {
  const { broker, ask } = withBacklog(t)
  for (const one of pop(broker, { maxMsgNums: '5' }).slice(2)) ack(broker, one)
  broker.agent.context.settings.fileReservedTime = 1
  for (const [change, count] of [
    [{}, 0],
    [{ fileReservedTime: '0' }, 0],
    [{ deletesUnconsumed: 'true' }, 7],
    [{ fileReservedTime: '0', deletesUnconsumed: 'true' }, 17],
    [{ topic: 'T', attributes: '+retention.time=90m' }, 7],
  ]) {
    assert.equal(ask(Code.GET_EXPIRING_MESSAGES, change).unconsumed.total, count)
  }
})

test('a shorter retention period counts the older messages that are waiting or in flight', (t) => {
  const { broker, ask } = withBacklog(t)
  broker.agent.context.settings.deleteUnconsumedEnable = true
  for (const one of pop(broker, { maxMsgNums: '5' }).slice(2)) ack(broker, one)
  for (const [change, count] of [
    [{}, 0],
    [{ fileReservedTime: '1' }, 7],
    [{ fileReservedTime: '0' }, 17],
    [{ topic: 'T', attributes: '+retention.time=1h' }, 7],
    [{ topic: 'T', attributes: '+retention.time=3h' }, 0],
    [{ topic: 'T', isDeleted: 'true' }, 17],
    [{ topic: 'Unknown', attributes: '+retention.time=1h' }, 0],
  ]) {
    assert.equal(ask(Code.GET_EXPIRING_MESSAGES, change).unconsumed.total, count)
  }
})

test('a longer retention period costs nothing, even if messages have expired already', (t) => {
  const { broker, ask } = withBacklog(t)
  broker.agent.context.settings.fileReservedTime = 0
  assert.equal(ask(Code.GET_EXPIRING_MESSAGES, {}).unconsumed.total, 20)
  assert.equal(ask(Code.GET_EXPIRING_MESSAGES, { fileReservedTime: '1' }).unconsumed.total, 0)
})
