import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultTopicConfig } from '@ringledger/store/state'
import { TestBroker } from '../../broker-agent-fake.ts'

/** A follower with a Java and a Go consumer, which then becomes the leader. */
function newLeader(t: { after(callback: () => void): void }): TestBroker {
  const broker = new TestBroker()
  t.after(() => broker.close())
  for (const [id, language] of [
    [1, 'JAVA'],
    [2, 'GO'],
  ] as const) {
    broker.connect(id)
    const body = JSON.stringify({
      clientID: `c${id}`,
      producerDataSet: [],
      consumerDataSet: [{ groupName: 'G', messageModel: 'CLUSTERING', subscriptionDataSet: [] }],
    })
    assert.equal(broker.request({ code: 34, body, connectionId: id, language })?.code, 0)
  }
  broker.frames()
  broker.agent.services.failoverAlias.isEnabled = true
  return broker.lead(2)
}

/** Connections that were told of other members since the last call. */
function told(broker: TestBroker): number[] {
  return broker
    .frames()
    .filter(({ command }) => command.code === 40)
    .map(({ connectionId }) => connectionId)
}

test('a new leader wakes Java consumers until they take it for the leader', (t) => {
  const broker = newLeader(t)
  broker.agent.context.topics.create(defaultTopicConfig('T', 1), () => {})
  const pull = (sysFlag: number): void => {
    const queue = { consumerGroup: 'G', topic: 'T', queueId: '0', queueOffset: '0' }
    const ext = { ...queue, sysFlag: String(sysFlag), maxMsgNums: '32', subscription: '*' }
    const rest = { commitOffset: '0', subVersion: '0', suspendTimeoutMillis: '0' }
    assert.equal(broker.request({ code: 11, ext: { ...ext, ...rest } })?.code, 19)
  }
  const asFollower = 4
  pull(asFollower)
  assert.deepEqual(told(broker), [1])
  broker.advance(250)
  assert.deepEqual(told(broker), [1])
  pull(asFollower | 1)
  broker.advance(250)
  assert.deepEqual(told(broker), [])
})

test('consumers that never pull are left alone after a while', (t) => {
  const broker = newLeader(t)
  broker.advance(30_000)
  assert.deepEqual(told(broker), [1, 1])
  broker.advance(60_000)
  assert.deepEqual(told(broker), [])
})
