import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { TestBroker } from '../../broker-agent-fake.ts'

const HISTORY = '+tiered.retention.time=90d'

function leader(t, settings = { objectStoreBucket: 'bucket' }) {
  const broker = new TestBroker(settings).lead()
  t.after(() => broker.close())
  const update = (topic, attributes) => {
    const ext = { topic, readQueueNums: '2', writeQueueNums: '2', perm: '6', attributes }
    return broker.request({ code: RequestCode.UPDATE_AND_CREATE_TOPIC, ext })
  }
  const assertRejected = (topic, attributes, reason) => {
    const { code, remark } = update(topic, attributes)
    assert.equal(code, ResponseCode.INVALID_PARAMETER)
    assert.match(remark, reason)
  }
  return { broker, update, assertRejected, history: broker.store.state.history }
}

test('the attribute gives a topic its row, and its removal discards the row', (t) => {
  const { update, history } = leader(t)
  for (const topic of ['T', '%DLQ%G']) {
    assert.equal(update(topic, HISTORY).code, ResponseCode.SUCCESS)
    assert.equal(history.topics.get(topic).retentionMs, 90 * 86_400_000)
  }
  update('T', '-tiered.retention.time')
  assert.deepEqual([...history.topics.keys()], ['%DLQ%G'])
})

test('the attribute is rejected where it would not work', (t) => {
  const { update, assertRejected, history } = leader(t)
  assertRejected('T', '+tiered.retention.time=90', /expected a duration/)
  assertRejected('T', `${HISTORY},+retention.time=1h`, /cannot have both/)
  assertRejected('T', `${HISTORY},+message.type=LITE`, /lite topics/)
  assertRejected('%RETRY%G', HISTORY, /retry topic/)
  assertRejected('SCHEDULE_TOPIC_XXXX', HISTORY, /system topic/)
  assert.equal(history.isEnabled, false)
  update('T', HISTORY)
  assertRejected('T', '+retention.time=1h', /^the change is rejected: .* both/)
  leader(t, {}).assertRejected('T', HISTORY, /Set objectStoreBucket/)
})

test('a new history is rejected while the leader has never reached the bucket', (t) => {
  const { broker, update, assertRejected } = leader(t)
  update('T', HISTORY)
  const report = (state) => {
    const status = { term: 1, state, problem: 'the secret key is wrong', failedRequests: {} }
    broker.agent.services.backup.onStatus(status)
  }
  report('unknown')
  assertRejected('U', HISTORY, /cannot use the bucket: the secret key is wrong$/)
  assert.equal(update('T', '+tiered.retention.time=7d').code, ResponseCode.SUCCESS)
  report('continuous')
  assert.equal(update('U', HISTORY).code, ResponseCode.SUCCESS)
})

test('a new history needs a write, a read and a deletion in the bucket', (t) => {
  const { broker, update, assertRejected, history } = leader(t)
  broker.bucketProblem = 'PUT failed: access is denied'
  assertRejected('T', HISTORY, /cannot use the bucket: PUT failed: access is denied$/)
  const topicConfigList = [{ topicName: 'T', attributes: { '+tiered.retention.time': '1d' } }]
  const body = Buffer.from(JSON.stringify({ topicConfigList }))
  const { remark } = broker.request({ code: RequestCode.UPDATE_AND_CREATE_TOPIC_LIST, body })
  assert.match(remark, /access is denied$/)
  assert.equal(history.isEnabled, false)
  assert.equal(update('T', '').code, ResponseCode.SUCCESS)
  broker.bucketProblem = ''
  assert.equal(update('T', HISTORY).code, ResponseCode.SUCCESS)

  broker.bucketProblem = 'PUT failed: access is denied'
  broker.advance(60_000)
  assertRejected('U', HISTORY, /access is denied$/)
  assert.equal(update('T', '+tiered.retention.time=7d').code, ResponseCode.SUCCESS)
})

test('a probe that hangs fails its request in time, and its late success counts', (t) => {
  const { broker, update } = leader(t)
  broker.bucketProblem = undefined
  assert.equal(update('T', HISTORY), undefined)
  broker.advance(4_000)
  assert.match(broker.frames()[0].command.remark, /have not ended within 4 s/)
  broker.agent.context.bucketProbe.onProbed('')
  assert.equal(update('T', HISTORY).code, ResponseCode.SUCCESS)
})
