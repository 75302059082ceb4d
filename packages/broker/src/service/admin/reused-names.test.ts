/** A topic or consumer group that is deleted and created again has no offsets of the former one. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { TestBroker } from '../broker-agent-fake.ts'
import { OFFSETS_FLUSH_MS } from '../groups/offsets.ts'

const QUEUE = { topic: 'T', consumerGroup: 'G', queueId: '0' }
const RESET = {
  code: RequestCode.INVOKE_BROKER_TO_RESET_OFFSET,
  ext: { topic: 'T', group: 'G', queueId: '0', offset: '2', timestamp: '-1', isForce: 'true' },
}
const DELETIONS = {
  topic: { code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic: 'T' } },
  'consumer group': {
    code: RequestCode.DELETE_SUBSCRIPTIONGROUP,
    ext: { groupName: 'G', cleanOffset: 'true' },
  },
}

function succeeds(broker, request) {
  const response = broker.request(request)
  assert.equal(response?.code, ResponseCode.SUCCESS, response?.remark)
}

function createAndSend(broker) {
  const ext = { topic: 'T', readQueueNums: '1', writeQueueNums: '1', perm: '6' }
  succeeds(broker, { code: RequestCode.UPDATE_AND_CREATE_TOPIC, ext })
  const body = JSON.stringify({ groupName: 'G' })
  succeeds(broker, { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
  const send = { a: 'P', b: 'T', c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0', i: '' }
  for (const text of 'abc')
    succeeds(broker, { code: RequestCode.SEND_MESSAGE_V2, ext: send, body: text })
}

function leader(t) {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  createAndSend(broker)
  return broker
}

function assertStartsAtZero(broker) {
  createAndSend(broker)
  broker.advance(OFFSETS_FLUSH_MS)
  assert.equal(broker.store.state.offset('T', 'G', 0), -1)
  const ext = { ...QUEUE, queueOffset: '0', maxMsgNums: '1', sysFlag: '4', subscription: '*' }
  const rest = { commitOffset: '0', suspendTimeoutMillis: '0', subVersion: '0' }
  const pulled = broker.request({ code: RequestCode.PULL_MESSAGE, ext: { ...ext, ...rest } })
  assert.deepEqual([pulled.code, pulled.ext.nextBeginOffset], [ResponseCode.SUCCESS, '1'])
}

for (const [what, deletion] of Object.entries(DELETIONS)) {
  test(`a reset that no consumer has received is deleted with its ${what}`, (t) => {
    const broker = leader(t)
    succeeds(broker, RESET)
    succeeds(broker, deletion)
    assertStartsAtZero(broker)
  })

  test(`offsets that are written while the ${what} is being deleted do not outlive it`, (t) => {
    const broker = leader(t)
    const { changes, offsets, clock } = broker.agent.context
    const record =
      what === 'topic'
        ? { kind: 'deleteTopic', topic: 'T' }
        : { kind: 'deleteGroup', group: 'G', cleanOffset: true }
    const nowMs = clock.monotonicMs()
    offsets.update('T', 'G', 0, 2, nowMs)
    offsets.update('Other', 'H', 0, 7, nowMs)
    changes.propose(record, () => {})
    offsets.duty(nowMs + OFFSETS_FLUSH_MS)
    assert.match(offsets.reset('T', 'G', [[0, 2]], () => {})?.message, /is being deleted/)
    broker.run()
    assertStartsAtZero(broker)
    assert.equal(broker.store.state.offset('Other', 'H', 0), 7)
  })
}
