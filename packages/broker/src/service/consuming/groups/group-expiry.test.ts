import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode as Code, ResponseCode } from '@ringledger/protocol'
import {
  commit,
  createGroup,
  createTopic,
  heartbeat,
  pull,
  sendBack,
  sendTo,
  succeed,
} from '../../admin/metrics/limits-fake.ts'
import { popLeader } from '../pop/pop-client-fake.ts'
import { GROUP_EXPIRY_MS } from './group-expiry.ts'

const BEAT = heartbeat('pod', 'BROADCASTING')

function visit(broker, ...requests) {
  broker.connect(2)
  for (const request of requests) broker.request({ ...request, connectionId: 2 })
  broker.disconnect(2)
  broker.advance(60_000)
}

const remains = ({ store: { state } }) => [state.groups.has('pod'), state.topics.has('%RETRY%pod')]

test('a broadcasting consumer group expires an hour after its last use, and can return', (t) => {
  const broker = popLeader(t)
  succeed(broker, sendTo('T'))
  visit(broker, BEAT)
  broker.advance(GROUP_EXPIRY_MS - 1)
  visit(broker, pull('T', 'pod'))
  broker.advance(GROUP_EXPIRY_MS - 1)
  assert.deepEqual(remains(broker), [true, true])
  broker.advance(60_000)
  assert.deepEqual(remains(broker), [false, false])
  assert.deepEqual(broker.store.state.deletions.rows(), [])
  visit(broker, BEAT)
  assert.deepEqual(remains(broker), [true, true])
})

test('it also expires after a restart, and tools do not see its mark', (t) => {
  const broker = popLeader(t)
  visit(broker, BEAT)
  for (const code of [Code.GET_SUBSCRIPTIONGROUP_CONFIG, Code.GET_ALL_SUBSCRIPTIONGROUP_CONFIG]) {
    assert.doesNotMatch(String(succeed(broker, { code, ext: { group: 'pod' } }).body), /Transient/)
  }
  broker.restart(true)
  broker.lead(2)
  broker.advance(GROUP_EXPIRY_MS)
  assert.deepEqual(remains(broker), [false, false])
})

const KEPT = {
  'an operator has created it': () => [createGroup('pod'), BEAT],
  'an operator has confirmed its settings': () => [BEAT, createGroup('pod')],
  'an operator has created its retry topic': () => [createTopic('%RETRY%pod'), BEAT],
  'an operator has changed its retry topic': () => [BEAT, createTopic('%RETRY%pod', '', '2')],
  'a clustering consumer has created it': () => [heartbeat('pod', 'CLUSTERING'), BEAT],
  'it has an offset': () => [BEAT, heartbeat('pod', 'CLUSTERING'), commit('T', 'pod')],
  'it has a retry': (sent) => [BEAT, sendBack('pod', sent, '1')],
  'a retry is due in two hours': (sent) => [BEAT, sendBack('pod', sent, '18')],
  'it has a dead letter': (sent) => [BEAT, sendBack('pod', sent, '-1')],
  'it would not be created again': () => [
    BEAT,
    { code: Code.UPDATE_BROKER_CONFIG, body: 'autoCreateSubscriptionGroup=false' },
  ],
}

for (const [reason, requests] of Object.entries(KEPT)) {
  test(`it stays if ${reason}`, (t) => {
    const broker = popLeader(t)
    visit(broker, ...requests(succeed(broker, sendTo('T'))))
    broker.advance(GROUP_EXPIRY_MS)
    broker.advance(60_000)
    assert.deepEqual(remains(broker), [true, true])
  })
}

test("it stays if an operator's change is in flight", (t) => {
  const broker = popLeader(t)
  visit(broker, BEAT)
  broker.port.autoCommit = false
  broker.request(createGroup('pod'))
  broker.advance(GROUP_EXPIRY_MS)
  broker.port.autoCommit = true
  broker.port.commit()
  broker.advance(60_000)
  assert.deepEqual(remains(broker), [true, true])
})

test('a consumer that returns during the deletion must retry', (t) => {
  const broker = popLeader(t)
  succeed(broker, sendTo('T'))
  visit(broker, BEAT)
  broker.port.autoCommit = false
  broker.advance(GROUP_EXPIRY_MS)
  assert.equal(broker.request(pull('T', 'pod')).code, ResponseCode.SYSTEM_BUSY)
  broker.port.autoCommit = true
  broker.port.commit()
  broker.run()
  succeed(broker, pull('T', 'pod'))
  assert.deepEqual(remains(broker), [true, true])
})
