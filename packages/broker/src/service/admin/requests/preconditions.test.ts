/** Requests that only create or only change, also while another change is in flight. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { TestBroker } from '../../broker-agent-fake.ts'

const SEND = { a: 'P', b: 'N', c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0', i: '' }
const KINDS = {
  topic: {
    put: (count, ext) => ({
      code: RequestCode.UPDATE_AND_CREATE_TOPIC,
      ext: { topic: 'N', readQueueNums: `${count}`, writeQueueNums: '1', perm: '6', ...ext },
    }),
    deletion: { code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic: 'N' } },
    firstUse: { code: RequestCode.SEND_MESSAGE_V2, ext: SEND, body: 'a' },
    read: ({ store }) => store.state.topics.get('N')?.readQueueNums,
    missing: ResponseCode.TOPIC_NOT_EXIST,
  },
  'consumer group': {
    put: (retryMaxTimes, ext) => ({
      code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
      ext,
      body: JSON.stringify({ groupName: 'N', retryMaxTimes }),
    }),
    deletion: {
      code: RequestCode.DELETE_SUBSCRIPTIONGROUP,
      ext: { groupName: 'N', force: 'true' },
    },
    firstUse: {
      code: RequestCode.HEART_BEAT,
      body: JSON.stringify({ clientID: 'c', consumerDataSet: [{ groupName: 'N' }] }),
    },
    read: ({ store }) => store.state.groups.get('N')?.retryMaxTimes,
    missing: ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST,
  },
}
const [NEW, OLD] = [{ mustBeNew: 'true' }, { mustExist: 'true' }]

function leader(t, settings = {}) {
  const broker = new TestBroker(settings).lead()
  t.after(() => broker.close())
  return broker
}

for (const [kind, { put, deletion, firstUse, read, missing }] of Object.entries(KINDS)) {
  test(`a creation never changes a ${kind}, and may be repeated`, (t) => {
    const broker = leader(t)
    const outcomeOf = (request) => {
      const { code, ext } = broker.request(request)
      return [code, ext?.existed, read(broker)]
    }
    assert.deepEqual(outcomeOf(put(3, OLD)), [missing, undefined, undefined])
    assert.deepEqual(outcomeOf(put(3, NEW)), [0, undefined, 3])
    assert.deepEqual(outcomeOf(put(3, NEW)), [0, 'true', 3])
    assert.deepEqual(outcomeOf(put(2, NEW)), [ResponseCode.INVALID_PARAMETER, 'true', 3])
    assert.deepEqual(outcomeOf(put(4, OLD)), [0, undefined, 4])
    assert.deepEqual(outcomeOf(put(5, {})), [0, undefined, 5])
  })

  test(`changes of a ${kind} that are in flight count`, (t) => {
    const broker = leader(t)
    broker.post(put(3, NEW))
    assert.match(broker.request(put(2, NEW)).remark, /already exists/)
    assert.equal(read(broker), 3)
    broker.request(deletion)
    broker.post(put(3, NEW))
    assert.equal(broker.request(put(4, OLD)).code, 0)
    assert.equal(read(broker), 4)
  })

  test(`the first use of a ${kind} keeps the settings of a creation in flight`, (t) => {
    const broker = leader(t)
    broker.post(put(3, NEW))
    broker.post(firstUse)
    assert.equal(broker.request(put(3, NEW)).code, 0)
    assert.equal(read(broker), 3)
  })
}

test('a send that names its own topic as the template does not create it', (t) => {
  const broker = leader(t)
  const send = { code: RequestCode.SEND_MESSAGE_V2, ext: { ...SEND, c: 'N' }, body: 'a' }
  assert.equal(broker.request(send).code, ResponseCode.TOPIC_NOT_EXIST)
  broker.request(KINDS.topic.put(1, NEW))
  assert.equal(broker.request(send).code, 0)
})

test('a reset creates a consumer group on request, if a consumer could', (t) => {
  const reset = (broker, more) => {
    broker.request(KINDS.topic.put(1, {}))
    const ext = { topic: 'N', group: 'G', timestamp: '0', ...more }
    const response = broker.request({ code: RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, ext })
    const { groups } = broker.store.state
    return [response.code, response.ext?.newGroup, groups.has('G')]
  }
  const rejected = [ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, undefined, false]
  const create = { createGroup: 'true' }
  assert.deepEqual(reset(leader(t, { autoCreateSubscriptionGroup: false }), create), rejected)
  const broker = leader(t)
  assert.deepEqual(reset(broker, {}), rejected)
  assert.equal(reset(broker, { ...create, queueId: '7' })[2], false)
  assert.deepEqual(reset(broker, create), [0, 'true', true])
  assert.equal(broker.store.state.offset('N', 'G', 0), 0)
  assert.deepEqual(reset(broker, create), [0, undefined, true])
})
