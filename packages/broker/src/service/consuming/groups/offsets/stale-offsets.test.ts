import assert from 'node:assert/strict'
import { test } from 'node:test'
import { offsetMessageIdOfHost, RequestCode, ResponseCode } from '@ringledger/protocol'
import {
  CHECK_ALL_MS,
  defaultConsumerGroupConfig,
  defaultTopicConfig,
  restoredGroupOf,
} from '@ringledger/store/state'
import { TestBroker } from '../../../broker-agent-fake.ts'
import { messagesOf } from '../../../producing/transactions/transactions-fake.ts'
import { poppedIn, popRequest } from '../../pop/pop-client-fake.ts'
import { CHECK_IDLE_MS } from './stale-offsets.ts'
import { RETURN_WITHIN_MS } from './unclean-stop.ts'

const { SUCCESS, PULL_OFFSET_MOVED, PULL_RETRY_IMMEDIATELY, INVALID_PARAMETER } = ResponseCode
const QUEUE = { topic: 'T', queueId: '0' }
const LATE = { consumerGroup: 'Late' }

/** The backup has 4 messages, of which G has consumed 2. Then 8 new ones arrive. */
function restored(t, accessMessageInMemoryMaxRatio = 0) {
  // By default no queue counts as recent, so new consumer groups choose where they start.
  const broker = withFourMessages(t, { accessMessageInMemoryMaxRatio })
  failOver(broker, 2, 'a1')
  send(broker, 8)
  return broker
}

/** The same for a single replica that is killed instead. */
function restarted(t, settings = {}, isClean = false) {
  const peers = [{ id: 'n0', host: '127.0.0.1', port: 40_911 }]
  const defaults = { accessMessageInMemoryMaxRatio: 0, flushDiskType: 'ASYNC_FLUSH', peers }
  const broker = withFourMessages(t, { ...defaults, ...settings })
  broker.restart(isClean)
  broker.lead(2)
  send(broker, 8)
  return broker
}

function withFourMessages(t, settings) {
  const broker = new TestBroker(settings).lead()
  t.after(() => broker.close())
  broker.writeRecord({ kind: 'topic', config: defaultTopicConfig('T', 2) })
  for (const name of ['G', 'Late']) {
    broker.writeRecord({ kind: 'group', config: defaultConsumerGroupConfig(name) })
  }
  broker.port.commit()
  broker.run()
  send(broker, 4)
  commit(broker, 2)
  return broker
}

function failOver(broker, term, groupId) {
  broker.follow(term)
  const restored = restoredGroupOf(groupId, broker.clock.wallMs())
  broker.writeRecord({ kind: 'barrier', term, nodeId: 'n0', restored })
  broker.port.role('leader', term)
  broker.port.commit()
  broker.run()
}

function close(broker, connectionId) {
  broker.port.close(connectionId)
  broker.run()
}

function send(broker, count, queueId = '0') {
  const ext = { a: 'P', b: 'T', c: 'TBW102', d: '4', e: queueId, f: '0', g: '1', h: '0' }
  for (let at = 0; at < count; at++) {
    assert.equal(broker.request({ code: RequestCode.SEND_MESSAGE_V2, ext, body: 'x' }).code, 0)
  }
}

function responseToPull(broker, offset, more = {}, connectionId = 1) {
  const ext = {
    ...{ ...QUEUE, consumerGroup: 'G', queueOffset: `${offset}`, maxMsgNums: '3', sysFlag: '4' },
    ...{ commitOffset: '0', suspendTimeoutMillis: '0', subVersion: '0', subscription: '*' },
    ...more,
  }
  const opaque = broker.post({ code: RequestCode.PULL_MESSAGE, ext, connectionId })
  broker.run()
  // A rewind can wait for a record.
  for (const passedMs of [1, 20]) broker.advance(passedMs)
  return broker.responseFor(opaque)
}

/** Returns the code and the next offset. */
function pull(broker, offset, more = {}, connectionId = 1) {
  const response = responseToPull(broker, offset, more, connectionId)
  return [response.code, Number(response.ext.nextBeginOffset)]
}

function commit(broker, offset, consumerGroup = 'G', more = {}) {
  const ext = { ...QUEUE, consumerGroup, commitOffset: `${offset}` }
  const opaque = broker.post({ code: RequestCode.UPDATE_CONSUMER_OFFSET, ext, ...more })
  broker.run()
  broker.advance(200)
  return broker.responseFor(opaque).code
}

function join(broker, connectionId, groupName, messageModel, more = {}) {
  const subscriptionDataSet = [{ topic: 'T', subString: '*', subVersion: 1 }]
  const consumeFromWhere = 'CONSUME_FROM_LAST_OFFSET'
  const consumer = { groupName, messageModel, consumeFromWhere, subscriptionDataSet }
  const consumerDataSet = [{ ...consumer, consumeType: 'CONSUME_PASSIVELY', ...more }]
  const body = JSON.stringify({ clientID: more.id ?? `client${connectionId}`, consumerDataSet })
  if (connectionId !== 1) broker.connect(connectionId)
  assert.equal(broker.request({ code: RequestCode.HEART_BEAT, body, connectionId }).code, SUCCESS)
}

test('a consumer returns to its stored offset, wherever it was before the restore', (t) => {
  const broker = restored(t)
  for (const offset of [3, 4, 9, 12, 30]) {
    const withCommit = { sysFlag: '5', commitOffset: `${offset}` }
    assert.deepEqual(pull(broker, offset, withCommit), [PULL_OFFSET_MOVED, 2])
    assert.equal(commit(broker, offset), INVALID_PARAMETER)
  }
  assert.deepEqual(pull(broker, 2), [SUCCESS, 5])
  assert.deepEqual(pull(broker, 5), [SUCCESS, 8])
  assert.equal(commit(broker, 9), INVALID_PARAMETER)
  assert.equal(commit(broker, 8), SUCCESS)
})

test("after an unclean stop, a push consumer beyond that moment's end shows a lost tail", (t) => {
  const broker = restarted(t)
  assert.equal(commit(broker, 9), INVALID_PARAMETER, 'before its heartbeat')
  join(broker, 1, 'G', 'CLUSTERING')
  for (const offset of [5, 12, 30]) {
    assert.deepEqual(pull(broker, offset), [PULL_OFFSET_MOVED, 2])
    assert.equal(commit(broker, offset), INVALID_PARAMETER)
  }
  join(broker, 2, 'Late', 'BROADCASTING')
  assert.deepEqual(pull(broker, 9, LATE, 2), [PULL_RETRY_IMMEDIATELY, 4])
  assert.deepEqual(pull(broker, 4, LATE, 2), [SUCCESS, 7])
  assert.deepEqual(pull(broker, 7, LATE, 2), [SUCCESS, 10])
})

test('an unclean stop that has lost nothing rewinds nobody, and delays no lock', (t) => {
  const broker = restarted(t)
  assert.equal(commit(broker, 3), SUCCESS)
  join(broker, 1, 'G', 'CLUSTERING')
  assert.deepEqual(pull(broker, 4), [SUCCESS, 7])
  assert.deepEqual(pull(broker, 7), [SUCCESS, 10])
  assert.equal(commit(broker, 10), SUCCESS)
  join(broker, 2, 'G', 'CLUSTERING')
  assert.deepEqual(pull(broker, 10, {}, 2), [SUCCESS, 12], 'after a rebalance')
  broker.connect(3)
  assert.deepEqual(pull(broker, 9, LATE, 3), [SUCCESS, 12], 'a reader that seeks')
  assert.equal(commit(broker, 12, 'Late', { connectionId: 3 }), SUCCESS)
  assert.equal(broker.agent.context.offsets.stale.sinceRestoreMs, Number.POSITIVE_INFINITY)
})

test("only an offset beyond the queue's end counts if a follower may have served it, or later", (t) => {
  const peers = ['n0', 'n1', 'n2'].map((id) => ({ id, host: '127.0.0.1', port: 40_911 }))
  for (const [settings, passedMs] of [
    [{ peers }, 0],
    [{}, RETURN_WITHIN_MS],
  ]) {
    const broker = restarted(t, settings)
    broker.advance(passedMs)
    join(broker, 2, 'G', 'CLUSTERING')
    assert.deepEqual(pull(broker, 9, {}, 2), [SUCCESS, 12])
    assert.deepEqual(pull(broker, 30, {}, 2), [PULL_OFFSET_MOVED, 2])
    broker.advance(CHECK_ALL_MS)
    broker.connect(3)
    assert.deepEqual(pull(broker, 30, {}, 3), [PULL_OFFSET_MOVED, 12])
  }
})

test('no offset is suspected after a clean stop, or with SYNC_FLUSH', (t) => {
  for (const broker of [restarted(t, {}, true), restarted(t, { flushDiskType: 'SYNC_FLUSH' })]) {
    join(broker, 1, 'G', 'CLUSTERING')
    assert.deepEqual(pull(broker, 9), [SUCCESS, 12])
    assert.deepEqual(pull(broker, 30), [PULL_OFFSET_MOVED, 12])
  }
})

test('a consumer group or queue without an offset in the backup returns to the restore point', (t) => {
  const broker = restored(t)
  join(broker, 1, 'Late', 'CLUSTERING')
  join(broker, 1, 'G', 'CLUSTERING')
  assert.deepEqual(pull(broker, 9, { consumerGroup: 'Late' }), [PULL_OFFSET_MOVED, 4])
  send(broker, 5, '1')
  assert.deepEqual(pull(broker, 3, { queueId: '1' }), [PULL_OFFSET_MOVED, 0])
})

test('a push consumer that is owed the backlog returns to its start, as its retries may be lost', (t) => {
  const late = { consumerGroup: 'Late' }
  const fromFirst = { consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET' }
  for (const [recentRatio, heartbeat] of [
    [0, fromFirst],
    [40, {}],
  ]) {
    const broker = restored(t, recentRatio)
    assert.equal(commit(broker, 3, 'Late'), INVALID_PARAMETER, 'before its heartbeat')
    join(broker, 1, 'Late', 'CLUSTERING', heartbeat)
    for (const offset of [3, 4, 9]) {
      assert.deepEqual(pull(broker, offset, late), [PULL_OFFSET_MOVED, 0])
      assert.equal(commit(broker, offset, 'Late'), INVALID_PARAMETER)
    }
    assert.deepEqual(pull(broker, 0, late), [SUCCESS, 3])
    assert.equal(commit(broker, 3, 'Late'), SUCCESS)
  }
})

test('a pull consumer with offsets of its own has no retries, and keeps them below the restore point', (t) => {
  const broker = restored(t, 40)
  join(broker, 1, 'Late', 'CLUSTERING', { consumeType: 'CONSUME_ACTIVELY' })
  assert.deepEqual(pull(broker, 9, { consumerGroup: 'Late' }), [PULL_OFFSET_MOVED, 4])
  assert.deepEqual(pull(broker, 3, { consumerGroup: 'Late' }), [SUCCESS, 6])
})

test('a consumer group that restarts without an offset starts at the restore point', (t) => {
  const broker = restored(t)
  const ext = { ...QUEUE, consumerGroup: 'Late' }
  join(broker, 1, 'Late', 'CLUSTERING')
  assert.equal(broker.request({ code: RequestCode.QUERY_CONSUMER_OFFSET, ext }).ext.offset, '4')
  const pop = popRequest({ ...QUEUE, consumerGroup: 'Popping', initMode: '1', maxMsgNums: '1' })
  assert.equal(poppedIn(broker.request(pop))[0].message.queueOffset, 4)
})

test('a consumer that asks for its lost offset before its heartbeat does not stay at the end', (t) => {
  const broker = restored(t)
  const ext = { ...QUEUE, consumerGroup: 'Late' }
  const { code } = broker.request({ code: RequestCode.QUERY_CONSUMER_OFFSET, ext })
  assert.equal(code, ResponseCode.QUERY_NOT_FOUND)
  assert.equal(broker.request({ code: RequestCode.GET_MAX_OFFSET, ext }).ext.offset, '12')
  assert.equal(commit(broker, 12, 'Late'), INVALID_PARAMETER)
  join(broker, 1, 'Late', 'CLUSTERING')
  assert.deepEqual(pull(broker, 12, { consumerGroup: 'Late' }), [PULL_OFFSET_MOVED, 4])
  assert.equal(commit(broker, 4, 'Late'), SUCCESS)
})

test('each broadcasting consumer continues at the restore point, also before its heartbeat', (t) => {
  const broker = restored(t)
  const group = { consumerGroup: 'Late' }
  for (const connectionId of [1, 2, 3, 4]) {
    if (connectionId === 2) broker.connect(connectionId)
    if (connectionId > 2) join(broker, connectionId, 'Late', 'BROADCASTING')
    assert.deepEqual(pull(broker, 7, group, connectionId), [PULL_RETRY_IMMEDIATELY, 4])
    assert.deepEqual(pull(broker, 4, group, connectionId), [SUCCESS, 7])
    assert.deepEqual(pull(broker, 7, group, connectionId), [SUCCESS, 10])
  }
})

test('the prefetch of one consumer validates no offset of another, even with the same id', (t) => {
  const broker = restored(t)
  join(broker, 1, 'G', 'CLUSTERING')
  join(broker, 2, 'G', 'CLUSTERING')
  join(broker, 3, 'G', 'CLUSTERING', { id: 'client1' })
  broker.connect(4)
  for (const offset of [2, 5]) pull(broker, offset)
  for (const connectionId of [2, 3, 4]) {
    for (const offset of [6, 8]) {
      assert.deepEqual(pull(broker, offset, {}, connectionId), [PULL_OFFSET_MOVED, 2])
      assert.equal(commit(broker, offset, 'G', { connectionId }), INVALID_PARAMETER)
    }
  }
  close(broker, 1)
  assert.deepEqual(pull(broker, 8, {}, 3), [SUCCESS, 11], 'a client that has reconnected continues')
})

test('a pull consumer of Java 4.4 commits on the VIP channel', (t) => {
  const broker = restored(t)
  join(broker, 1, 'G', 'CLUSTERING', { consumeType: 'CONSUME_ACTIVELY' })
  broker.connect(2)
  pull(broker, 2)
  assert.equal(commit(broker, 5, 'G', { connectionId: 2, version: 401 }), INVALID_PARAMETER)
  assert.equal(commit(broker, 6, 'G', { connectionId: 2, version: 293 }), INVALID_PARAMETER)
  assert.equal(commit(broker, 5, 'G', { connectionId: 2, version: 293 }), SUCCESS)
})

test('the stale offset in the file of a broadcasting consumer stays invalid for every leader', (t) => {
  const broker = restored(t)
  join(broker, 1, 'Late', 'BROADCASTING')
  assert.deepEqual(pull(broker, 15, LATE), [PULL_RETRY_IMMEDIATELY, 4])
  send(broker, 8)
  for (const [at, laterMs] of [CHECK_ALL_MS, CHECK_IDLE_MS].entries()) {
    broker.follow(3 + 2 * at)
    broker.restart(true)
    broker.advance(laterMs)
    failOver(broker, 4 + 2 * at, 'a1')
    join(broker, 2, 'Late', 'BROADCASTING')
    broker.store.state.forEachTopicOfGroup('Late', (topic) => assert.fail(`it lags in ${topic}`))
    assert.deepEqual(pull(broker, 16, LATE, 2), [SUCCESS, 19])
    assert.deepEqual(pull(broker, 15, LATE, 2), [PULL_RETRY_IMMEDIATELY, 4])
    for (let offset = 4; offset < 17; offset += 3) {
      assert.deepEqual(pull(broker, offset, LATE, 2), [SUCCESS, offset + 3])
    }
  }
})

test('the prefetch of a broadcasting consumer does not validate the offset in its file', (t) => {
  const broker = restored(t)
  join(broker, 1, 'Late', 'BROADCASTING')
  for (const offset of [8, 4, 7]) pull(broker, offset, LATE)
  assert.deepEqual(pull(broker, 8, LATE), [PULL_RETRY_IMMEDIATELY, 4])
  close(broker, 1)
  join(broker, 2, 'Late', 'BROADCASTING', { id: 'client1' })
  assert.deepEqual(pull(broker, 8, LATE, 2), [PULL_RETRY_IMMEDIATELY, 4])
})

test('a reader that connects for every request advances, and commits', (t) => {
  const broker = restored(t)
  let lastId = 1
  const once = (request) => {
    broker.connect(++lastId)
    const result = request(lastId)
    close(broker, lastId)
    return result
  }
  const nextAfter = (offset) => once((id) => pull(broker, offset, LATE, id))[1]
  assert.deepEqual([4, 6, 8, 7, 10].map(nextAfter), [7, 4, 4, 10, 12])
  once((id) => pull(broker, 2, {}, id))
  const code = once((connectionId) => commit(broker, 5, 'G', { connectionId }))
  assert.equal(code, SUCCESS)
})

test('a reader skips nothing if its stale offset is where another of its host has ended', (t) => {
  const broker = restored(t)
  for (const connectionId of [2, 3, 4]) broker.connect(connectionId)
  assert.deepEqual(pull(broker, 4, LATE, 2), [SUCCESS, 7])
  assert.deepEqual(pull(broker, 7, LATE, 3), [PULL_RETRY_IMMEDIATELY, 4])
  close(broker, 2)
  const nextAfter = (offset) => pull(broker, offset, LATE, 3)[1]
  assert.deepEqual([7, 10, 4, 7].map(nextAfter), [10, 4, 7, 10])
  close(broker, 3)
  assert.deepEqual(pull(broker, 10, LATE, 4), [PULL_RETRY_IMMEDIATELY, 4])
})

test('tools read at any offset, and reset to one that they have looked up', (t) => {
  const broker = restored(t)
  assert.deepEqual(pull(broker, 9, { consumerGroup: 'TOOLS_CONSUMER' }), [SUCCESS, 12])
  assert.equal(broker.request({ code: RequestCode.GET_MAX_OFFSET, ext: QUEUE }).ext.offset, '12')
  assert.equal(commit(broker, 12), SUCCESS)
})

test('a follower leaves an unknown offset to the leader', (t) => {
  const broker = restored(t)
  broker.follow(3)
  assert.deepEqual(pull(broker, 9), [PULL_RETRY_IMMEDIATELY, 9])
  const suggestedAt = (offset) => responseToPull(broker, offset).ext.suggestWhichBrokerId
  assert.notEqual(suggestedAt(2), '0', 'so soon after a failover it keeps other consumers')
  assert.equal(suggestedAt(9), '0')
})

test('only the leader says that a consumer group has no offset, because a follower may lag', (t) => {
  const broker = restored(t)
  broker.follow(3)
  const query = (consumerGroup) =>
    broker.request({ code: RequestCode.QUERY_CONSUMER_OFFSET, ext: { ...QUEUE, consumerGroup } })
  assert.equal(query('G').ext.offset, '2')
  assert.equal(query('Late').code, ResponseCode.SERVICE_NOT_AVAILABLE)
})

test('the restore point outlasts failovers and restarts, and moves with the next restore', (t) => {
  const broker = restored(t)
  const late = { consumerGroup: 'Late' }
  broker.follow(3)
  broker.restart(true)
  broker.connect(1)
  failOver(broker, 4, 'a1')
  assert.deepEqual(pull(broker, 9, late), [PULL_RETRY_IMMEDIATELY, 4])
  assert.deepEqual(pull(broker, 2), [SUCCESS, 5])
  failOver(broker, 5, 'b2')
  send(broker, 4)
  assert.deepEqual(pull(broker, 14, late), [PULL_RETRY_IMMEDIATELY, 12])
  assert.deepEqual(pull(broker, 5), [PULL_OFFSET_MOVED, 2])
})

test('later only idle consumer groups and offsets beyond the end are checked, and at last none', (t) => {
  const broker = restored(t)
  broker.advance(CHECK_ALL_MS)
  assert.deepEqual(pull(broker, 9), [PULL_OFFSET_MOVED, 2])
  assert.deepEqual(pull(broker, 2), [SUCCESS, 5])
  assert.equal(commit(broker, 5), SUCCESS)
  assert.deepEqual(pull(broker, 9), [SUCCESS, 12])
  assert.deepEqual(pull(broker, 30), [PULL_OFFSET_MOVED, 5])
  broker.advance(CHECK_IDLE_MS)
  broker.connect(2)
  assert.deepEqual(pull(broker, 30, {}, 2), [PULL_OFFSET_MOVED, 12])
})

test('a send-back from before the restore does not hit the message that has its position now', (t) => {
  const broker = restored(t)
  const { physicalOffset, storeHost, properties } = messagesOf(broker, 'T').at(-1)
  const sendBack = (originMsgId) => {
    const ext = { group: 'G', offset: `${physicalOffset}`, delayLevel: '-1', originMsgId }
    return broker.request({ code: RequestCode.CONSUMER_SEND_MSG_BACK, ext })
  }
  assert.match(sendBack('LOST').remark, /LOST is not at offset \d+: this broker group was restored/)
  assert.equal(broker.agent.context.topics.get('%DLQ%G'), undefined)
  for (const id of [properties.get('UNIQ_KEY'), offsetMessageIdOfHost(storeHost, physicalOffset)]) {
    assert.equal(sendBack(id).code, SUCCESS)
  }
  assert.equal(messagesOf(broker, '%DLQ%G').length, 2)
})

test('what was pulled from a deleted topic makes no offset of a new one valid', (t) => {
  const broker = restored(t)
  assert.deepEqual(pull(broker, 2), [SUCCESS, 5])
  broker.request({ code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic: 'T' } })
  broker.agent.context.topics.create(defaultTopicConfig('T', 2), () => {})
  broker.run()
  send(broker, 8)
  join(broker, 1, 'G', 'CLUSTERING')
  assert.deepEqual(pull(broker, 5), [PULL_OFFSET_MOVED, 0])
})
