/** A consumer group whose consumers run is deleted only by force. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode as Code, ResponseCode } from '@ringledger/protocol'
import { createGroup, heartbeat, pull, succeed } from '../../admin/metrics/limits-fake.ts'
import { failOver } from '../pop/order/key-client-fake.ts'
import { changeTime, pop, popLeader, popRequest, send } from '../pop/pop-client-fake.ts'

const CONSUMER = 2
const single = (more = {}) => ({
  code: Code.DELETE_SUBSCRIPTIONGROUP,
  ext: { groupName: 'G', ...more },
})
const listed = (more = {}) => ({
  code: Code.DELETE_SUBSCRIPTION_GROUP_LIST,
  body: JSON.stringify({ groupNameList: ['Idle', 'G'], ...more }),
})
const CHECK = {
  code: Code.GET_CONSUMER_CONNECTION_LIST,
  ext: { consumerGroup: 'G', checkDeletion: 'true' },
}

function withGroups(t, settings = {}) {
  const broker = popLeader(t, settings)
  for (const group of ['G', 'Idle']) succeed(broker, createGroup(group))
  send(broker, 'm')
  broker.connect(CONSUMER)
  return broker
}

function assertKept(broker, reason) {
  for (const request of [CHECK, single(), listed()]) {
    const { code, remark } = broker.request(request)
    assert.equal(code, ResponseCode.INVALID_PARAMETER)
    assert.match(remark, reason)
    assert.match(remark, /add --force/)
  }
  assert.ok(['G', 'Idle'].every((group) => broker.store.state.groups.has(group)))
}

function assertDeleted(broker, request = single()) {
  assert.equal(broker.request(request).code, 0)
  assert.ok(!broker.store.state.groups.has('G'))
}

const USES = {
  'a clustering consumer': [heartbeat('G', 'CLUSTERING'), /some are connected/],
  'a broadcasting consumer': [heartbeat('G', 'BROADCASTING'), /some are connected/],
  'a pull without a heartbeat': [pull('T', 'G'), /last request of one was 0 s ago/],
  'a pop without a heartbeat': [popRequest(), /last request of one was 0 s ago/],
}

for (const [name, [request, reason]] of Object.entries(USES)) {
  test(`${name} prevents the deletion, until its connection closes or the deletion is forced`, (t) => {
    for (const forced of [undefined, single({ force: 'true' }), listed({ force: true })]) {
      const broker = withGroups(t)
      broker.request({ ...request, connectionId: CONSUMER })
      assertKept(broker, reason)
      if (forced === undefined) broker.disconnect(CONSUMER)
      assertDeleted(broker, forced)
    }
  })
}

test('on a connection that stays open, a consumer counts for 60 s after its last request', (t) => {
  for (const request of [pull('T', 'G'), popRequest()]) {
    const broker = withGroups(t)
    broker.request({ ...request, connectionId: CONSUMER })
    broker.advance(59_999)
    assertKept(broker, /was 59 s ago/)
    broker.advance(1)
    assertDeleted(broker)
  }
})

test('a consumer that has unregistered does not count, although its connection stays open', (t) => {
  const broker = withGroups(t)
  const ext = { clientID: 'any', consumerGroup: 'G' }
  for (const request of [
    heartbeat('G', 'CLUSTERING'),
    pull('T', 'G'),
    { code: Code.UNREGISTER_CLIENT, ext },
  ]) {
    broker.request({ ...request, connectionId: CONSUMER })
  }
  assertDeleted(broker)
})

test('a consumer that is too busy to pop counts while it renews its message', (t) => {
  const broker = withGroups(t)
  let [popped] = pop(broker, { invisibleTime: '60000' })
  for (let round = 0; round < 5; round++) {
    broker.advance(50_000)
    popped = changeTime(broker, popped, 60_000)
  }
  assertKept(broker, /last request of one was 0 s ago/)
})

test('a new leader waits until every consumer has had the time to reach it', (t) => {
  const broker = withGroups(t)
  failOver(broker)
  assertKept(broker, /this leader is new.* Try again in \d+ s/)
  assert.equal(broker.request(single({ groupName: 'Unknown' })).code, 0)
  broker.advance(60_000)
  assertDeleted(broker)
})

test('the rejection claims no new consumer group if consumers cannot create one', (t) => {
  const broker = withGroups(t, { autoCreateSubscriptionGroup: false })
  pop(broker)
  assertKept(broker, /because they would fail/)
})
