import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TestBroker } from '../../../broker-agent-fake.ts'
import { popLeader } from '../../pop/pop-client-fake.ts'

function join(broker: TestBroker, id: number): void {
  if (id > 1) broker.connect(id)
  const consumer = { groupName: 'G', messageModel: 'CLUSTERING', subscriptionDataSet: [] }
  const body = JSON.stringify({ clientID: `c${id}`, consumerDataSet: [consumer] })
  assert.equal(broker.request({ code: 34, connectionId: id, body })?.code, 0)
}

function setMode(broker: TestBroker, more: object): number | undefined {
  const mode = { topic: 'T', consumerGroup: 'G', mode: 'POP', popShareQueueNum: 0, ...more }
  return broker.request({ code: 401, body: JSON.stringify(mode) })?.code
}

function assigned(broker: TestBroker, clientId: string, more: object = {}): string {
  const wanted = { topic: 'T', consumerGroup: 'G', clientId, messageModel: 'CLUSTERING', ...more }
  const body = JSON.stringify({ strategyName: 'AVG', ...wanted })
  const response = JSON.parse(broker.request({ code: 400, body })?.body.toString() ?? '')
  const list = response.messageQueueAssignments as {
    mode: string
    messageQueue: { queueId: number }
  }[]
  return list.map(({ mode, messageQueue }) => `${mode} ${messageQueue.queueId}`).join(', ')
}

test('an administrator lets a group pop a topic, and pull it again', (t) => {
  const broker = popLeader(t, {}, 8)
  for (const id of [1, 2, 3, 4]) join(broker, id)
  assert.equal(assigned(broker, 'c1'), 'PULL 0, PULL 1')
  assert.equal(setMode(broker, {}), 0)
  assert.equal(assigned(broker, 'c1'), 'POP -1')
  assert.equal(assigned(broker, 'c1', { messageModel: 'BROADCASTING' }).slice(0, 6), 'PULL 0')
  assert.equal(setMode(broker, { popShareQueueNum: 1 }), 0)
  assert.equal(assigned(broker, 'c4'), 'POP 6, POP 7, POP 0, POP 1')
  const config = JSON.stringify({ groupName: 'G', retryMaxTimes: 3 })
  assert.equal(broker.request({ code: 200, body: config })?.code, 0)
  assert.equal(assigned(broker, 'c1'), 'POP 0, POP 1, POP 2, POP 3', 'other changes keep it')
  const known = broker.request({ code: 352, ext: { group: 'G' } })?.body
  assert.equal(broker.request({ code: 200, body: known! })?.code, 0, 'as the tools write it back')
  assert.equal(setMode(broker, { mode: 'PULL' }), 0)
  assert.equal(assigned(broker, 'c4'), 'PULL 6, PULL 7')
  assert.equal(setMode(broker, { topic: 'Unknown' }), 17)
  assert.equal(setMode(broker, { topic: '%RETRY%G' }), 16)
  assert.equal(setMode(broker, { mode: 'PUSH' }), 1)
})
